//! `ottla group dead-letters list`, `show` and `discard`, and what all four subcommands reject.

use ottla_tests::dead_letters::FailingQueue;
use ottla_tests::share_member::{ShareAnswer, ShareMember};
use ottla_tests::{BrokerKind, BrokerProcess, Suite, Tool};
use serde_json::{Value, json};

use crate::product::common::run::{expect_usage_error, json_lines, json_of, ottla_line};

pub(crate) fn add(suite: &mut Suite) {
    suite
        .case("dead_letters_are_selected_by_reason_time_and_key", selected)
        .case("a_dead_letter_is_shown_with_its_record", shown)
        .case("discarded_dead_letters_are_not_redriven", discarded)
        .case("text_in_dead_letters_is_escaped_and_cut", escaped)
        .case("dead_letter_commands_refuse_bad_input", rejected);
}

pub(crate) fn letters(broker: &BrokerProcess, line: &str) -> Tool {
    ottla_line(broker, &format!("group dead-letters {line}"))
}

/// One field of each letter that `list` prints with these arguments.
pub(crate) fn listed(broker: &BrokerProcess, arguments: &str, field: &str) -> Vec<Value> {
    let all = json_of(broker, &format!("group dead-letters list {arguments}"));
    all.iter().map(|it| it[field].clone()).collect()
}

/// Writes a letter as a producer can, with these headers after those that name offset 0 of partition 0 of a topic.
pub(crate) fn write_letter(
    broker: &BrokerProcess,
    group: &str,
    topic: &str,
    headers: &[&str],
    line: &str,
) {
    let named = [
        format!("group={group}"),
        format!("topic={topic}"),
        "partition=0".to_owned(),
        "offset=0".to_owned(),
    ];
    ottla_line(
        broker,
        &format!("produce dlq.{group} --key-separator : --null NULL"),
    )
    .args(named.map(|it| format!("--header=__dlq.errors.{it}")))
    .args(headers.iter().map(|it| format!("--header={it}")))
    .stdin(line)
    .succeed();
}

fn selected(broker: &BrokerProcess) {
    if broker.kind() == BrokerKind::Kafka {
        return; // its letters do not say how a delivery ended
    }
    let queue = FailingQueue::create(broker, "picked", 1, 14, true);
    ShareMember::join(broker, "picked", "picked").answer(16, |offset| match offset {
        1 | 11 => ShareAnswer::Reject,
        2 | 13 => ShareAnswer::Release,
        _ => ShareAnswer::Accept,
    });
    queue.wait_for_letters(4);
    for (selection, offsets) in [
        ("--since -1h", &[1, 11, 2, 13][..]),
        ("--until -1h", &[]),
        ("--since 2999-01-01", &[]),
        ("--cause released", &[2, 13]),
        ("--cause released --cause rejected -n 3", &[1, 11, 2]),
        ("--reason REJECTED", &[1, 11]),
        ("--key k1", &[1, 11]),
        ("--key k1 --cause released", &[]),
        ("--letter 0:2", &[2]),
    ] {
        assert_eq!(
            listed(broker, &format!("picked {selection}"), "offset"),
            offsets,
            "{selection}"
        );
    }
    assert_eq!(listed(broker, "picked", "deliveries"), [1, 1, 2, 2]);
    letters(broker, "list picked")
        .succeed()
        .expect_text("picked-0@13")
        .expect_text("released by \"by-hand\"");
}

fn shown(broker: &BrokerProcess) {
    for (name, copies) in [("shown-copied", true), ("shown-named", false)] {
        FailingQueue::create(broker, name, 1, 3, copies).reject_all(broker);
        let letter = &json_of(broker, &format!("group dead-letters show {name} 0:2"))[0];
        let fields =
            ["state", "cause", "copied", "key", "value", "headers"].map(|it| letter[it].clone());
        assert_eq!(
            json!(fields),
            json!(["open", "rejected", copies, "k2", "2", [{"key": "trace", "value": "t"}]])
        );
        letters(broker, &format!("show {name} 0:2"))
            .succeed()
            .expect_text("trace=t");
        assert_eq!(listed(broker, &format!("{name} --key k1"), "offset"), [1]);
    }
}

fn discarded(broker: &BrokerProcess) {
    let queue = FailingQueue::rejected(broker, "dropped", 1, 3);
    let trial = letters(broker, "discard dropped --key k1").succeed();
    trial
        .expect_text("1 dead letter to discard")
        .expect_error_text("--execute");
    ottla_line(broker, "topic describe dlq.dropped.handled")
        .fail()
        .expect_error_text("UNKNOWN_TOPIC_OR_PARTITION");
    for count in [1, 0] {
        let done = json_of(
            broker,
            "group dead-letters discard dropped --key k1 --execute",
        );
        assert_eq!(done[0]["discarded"], count);
    }
    assert_eq!(listed(broker, "dropped", "offset"), [0, 2]);
    letters(broker, "redrive dropped --execute").succeed();
    assert_eq!(queue.redriven_numbers(), [0, 2]);
    assert_eq!(
        listed(broker, "dropped --all", "state"),
        ["redriven", "discarded", "redriven"]
    );
}

fn escaped(broker: &BrokerProcess) {
    FailingQueue::create(broker, "odd", 1, 0, true);
    let line = format!("\u{1b}[2J:\u{7}{}\n", "x".repeat(10_000));
    write_letter(
        broker,
        "odd",
        "t\u{1b}",
        &[
            "ottla-reason=\u{1b}[31m\n",
            "ottla-cause=\u{202e}",
            "\u{1b}=\r",
        ],
        &line,
    );
    // None of these is a letter of the group.
    write_letter(broker, "odd", "odd", &["__dlq.errors.offset=-1"], "k:v\n");
    write_letter(broker, "odd", "odd", &["__dlq.errors.group=other"], "k:v\n");
    write_letter(broker, "odd", &"t".repeat(40_000), &[], "k:v\n");
    ottla_line(broker, "produce dlq.odd")
        .stdin("plain\n")
        .succeed();
    assert_eq!(listed(broker, "odd", "letter"), ["0:0"]);
    for line in ["list odd", "show odd 0:0", "redrive odd"] {
        let output = letters(broker, line).succeed();
        let text = format!("{}{}", output.stdout, output.stderr);
        assert!(
            text.len() < 5000 && !text.contains(['\u{1b}', '\u{7}', '\r', '\u{202e}']),
            "{output}"
        );
    }
    letters(broker, "show odd 0:0")
        .succeed()
        .expect_text("\\u{1b}[2J")
        .expect_text("… (10001 bytes)");
    let whole = json_lines(&letters(broker, "show odd 0:0 --json").succeed());
    assert_eq!(whole[0]["value"].as_str().map(str::len), Some(10_001));
}

fn rejected(broker: &BrokerProcess) {
    let queue = FailingQueue::rejected(broker, "misused", 1, 1);
    for (line, text) in [
        ("list misused --cause bored", "rejected"),
        ("list misused --since yesterday", "--since"),
        ("list misused --limit many", "--limit"),
        ("show misused 17", "such as 0:17"),
        ("redrive misused --rate 0", "records per second"),
        (
            "redrive misused --to dlq.misused --execute",
            "stores the group's dead letters",
        ),
        (
            "redrive misused --to dlq.misused.handled --execute",
            "stores the group's dead letters",
        ),
    ] {
        expect_usage_error(letters(broker, line), text);
    }
    ottla_line(
        broker,
        "config alter group homeless --set errors.deadletterqueue.topic.name=dlq.gone",
    )
    .succeed();
    for (line, text) in [
        ("list never-was", "has no dead-letter topic"),
        ("list homeless", "dlq.gone"),
        ("show misused 0:1", "no dead letter"),
        ("show misused 0:99", "no dead letter"),
        ("show misused 7:0", "no dead letter"),
        ("redrive misused --to never-was --execute", "never-was"),
    ] {
        letters(broker, line).fail().expect_error_text(text);
    }
    ottla_line(broker, "topic create dlq.misused.handled").succeed();
    ottla_line(broker, "produce dlq.misused.handled --key-separator :")
        .stdin("misused:junk\n")
        .succeed();
    letters(broker, "redrive misused --execute")
        .fail()
        .expect_error_text("at offset 0");
    assert_eq!(queue.redriven_count(), 0);
}
