//! Help, and the messages on standard error.

use std::process::Command;

use ottla_tests::broker::ottla_program;
use ottla_tests::{BrokerKind, Suite, standalone_cases};

use crate::product::common::run::{offline, ottla, ottla_line, own_broker};

pub(crate) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        messages_escape_text_and_survive_a_closed_pipe,
        commands_are_where_people_look_for_them,
    );
}

fn messages_escape_text_and_survive_a_closed_pipe() {
    let broker = own_broker(BrokerKind::Ottla);
    for status in [0, 1] {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let mut command = Command::new(ottla_program().unwrap());
        command
            .args(["topic", "create", "t", "-b", &broker.bootstrap()])
            .stdout(writer.try_clone().unwrap())
            .stderr(writer);
        assert_eq!(command.status().unwrap().code(), Some(status));
    }
    let group = "a\u{1b}[2J\nb\u{202e}";
    ottla(
        &broker,
        &[
            "group",
            "reset-offsets",
            group,
            "--topic",
            "t",
            "--to",
            "latest",
            "--execute",
        ],
    )
    .succeed();
    let deleted = ottla(&broker, &["group", "delete", "--yes", group]).succeed();
    assert_eq!(
        deleted.stderr,
        "deleted group a\\u{1b}[2J\\u{a}b\\u{202e}\n"
    );
}

fn commands_are_where_people_look_for_them() {
    assert_eq!(
        offline(&["version"]).succeed().stdout,
        offline(&["--version"]).succeed().stdout
    );
    offline(&["--help"])
        .succeed()
        .expect_text("Work with records:\n  produce ");
    let broker = own_broker(BrokerKind::Ottla);
    let run = |line| ottla_line(&broker, line).succeed();
    run("topic create in out");
    run("function create copy --topic in --to out --jq .");
    run("function list").expect_text("copy");
    for line in ["push list", "capture list"] {
        run(line).expect_lines(&[]);
    }
}
