//! `ottla dev --temporary`. The script packages/check tests the packages that use it.

use std::fs;
use std::net::TcpStream;
use std::path::Path;

use ottla_tests::broker::ottla_program;
use ottla_tests::{Suite, Tool, standalone_cases, wait};
use serde_json::Value;

use crate::product::common::run::{
    SETTLED_WITHIN, expect_numbers, expect_usage_error, offline, produce_numbers,
};

pub(crate) fn add(suite: &mut Suite) {
    standalone_cases!(
        suite;
        a_temporary_cluster_responds_to_each_command,
        a_temporary_cluster_ends_with_its_parent,
        a_temporary_cluster_with_sasl_applies_its_files,
        a_temporary_cluster_that_cannot_start_leaves_nothing,
    );
}

fn temporary(directory: &Path) -> Tool {
    offline(&["dev", "--temporary"]).env("TMPDIR", directory)
}

fn is_empty(directory: &Path) -> bool {
    fs::read_dir(directory).unwrap().next().is_none()
}

fn a_temporary_cluster_responds_to_each_command() {
    let (directory, files) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let file = files.path().join("topics, and schemas.toml");
    let text = "[[topic]]\nname = 't'\n[[schema]]\nsubject = 't-value'\ntext = '\"int\"'\n";
    fs::write(&file, text).unwrap();
    let apply = format!("apply {}", file.display());
    // Each with the brokers that run afterwards, or with a part of its error.
    let steps: [(&str, Result<&[u64], &str>); 10] = [
        ("kill 1", Ok(&[2, 3])),
        (&apply, Ok(&[2, 3])),
        ("kill 2", Ok(&[3])),
        ("kill 3", Ok(&[])),
        ("restart 2", Ok(&[2])),
        (&apply, Err("too few brokers")),
        ("restart 1", Ok(&[1, 2])),
        ("restart 4", Err("from 1 to 3")),
        ("apply missing.toml", Err("missing.toml")),
        ("restart 3", Ok(&[1, 2, 3])),
    ];
    let output = temporary(directory.path())
        .args(["--control", "--brokers=3"])
        .env("KAFKA_NUM_PARTITIONS", "many")
        .stdin(steps.map(|it| it.0).join("\n"))
        .succeed();
    let lines = output.lines().into_iter();
    let lines = Vec::from_iter(lines.map(|it| serde_json::from_str::<Value>(it).unwrap()));
    assert_eq!(lines.len(), 1 + steps.len(), "{output}");
    for ((command, expected), line) in steps.iter().zip(&lines[1..]) {
        let Some(brokers) = line["brokers"].as_array() else {
            let error = line["error"].as_str().unwrap();
            assert!(
                expected.is_err_and(|it| error.contains(it)),
                "{command}: {error}"
            );
            continue;
        };
        let running = brokers.iter().filter(|it| !it["pid"].is_null());
        let running = Vec::from_iter(running.map(|it| it["id"].as_u64().unwrap()));
        assert_eq!(Ok(&*running), *expected, "{command}");
        assert_eq!(line["bootstrap_servers"], lines[0]["bootstrap_servers"]);
    }
    assert!(is_empty(directory.path()));
}

fn a_temporary_cluster_ends_with_its_parent() {
    let (directory, logs) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    // The command gets a session of its own, so only its parent is killed below.
    let mut parent = Tool::program("sh")
        .args([
            "-c",
            "setsid \"$0\" dev --temporary --topic numbers:3 & wait",
        ])
        .arg(ottla_program().unwrap())
        .env("TMPDIR", directory.path())
        .spawn(&logs.path().join("output"))
        .unwrap();
    let line: Value = wait::until("the cluster is ready", SETTLED_WITHIN, || {
        serde_json::from_str(parent.log().lines().last()?).ok()
    });
    let at = line["bootstrap_servers"].as_str().unwrap();
    produce_numbers(at, "numbers", 0..10);
    expect_numbers(at, "numbers", 0..10);
    assert!(!is_empty(directory.path()));
    parent.kill();
    wait::until("the directory is deleted", SETTLED_WITHIN, || {
        is_empty(directory.path()).then_some(())
    });
    assert!(TcpStream::connect(at).is_err());
}

fn a_temporary_cluster_with_sasl_applies_its_files() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("topics.toml");
    fs::write(&file, "[[topic]]\nname = 't'").unwrap();
    let sasl = [
        "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms=SCRAM-SHA-512",
        "ottla.founding.user=admin",
        "ottla.founding.password=secret",
    ];
    let cluster = temporary(directory.path()).args(sasl.map(|it| format!("--set={it}")));
    let output = cluster
        .args(["--control", "--apply"])
        .arg(file)
        .stdin("")
        .succeed();
    assert_eq!(output.lines().len(), 1, "{output}");
}

fn a_temporary_cluster_that_cannot_start_leaves_nothing() {
    let directory = tempfile::tempdir().unwrap();
    for (option, error) in [
        ("--set=num.partitions=many", "num.partitions"),
        ("--apply=missing.toml", "missing.toml"),
        ("--set=super.users=Group:ops", "for a group or a role"),
    ] {
        let output = temporary(directory.path()).arg(option).fail();
        output.expect_error_text(error).expect_lines(&[]);
        assert!(is_empty(directory.path()));
    }
    let missing = directory.path().join("missing");
    temporary(&missing).fail().expect_error_text("TMPDIR");
    expect_usage_error(temporary(directory.path()).arg("--port=9092"), "--port");
    let replicated = temporary(directory.path()).arg("--topic=orders:1:3");
    expect_usage_error(replicated, "has 3 replicas");
    let by_default =
        temporary(directory.path()).args(["--topic=a", "--set=default.replication.factor=3"]);
    expect_usage_error(by_default, "leave out default.replication.factor");
    let (file, with_comma) = (
        directory.path().join("a.toml"),
        directory.path().join("job,1"),
    );
    fs::write(&file, "[[topic]]\nname = 'a'").unwrap();
    let twice = temporary(directory.path()).args(["--topic=a:1:1:compact", "--apply"]);
    expect_usage_error(twice.arg(file), "remove one of the definitions");
    fs::create_dir(&with_comma).unwrap();
    temporary(&with_comma).fail().expect_error_text("comma");
    assert!(is_empty(&with_comma));
}
