//! `ottla group`.

use ottla_tests::{BrokerProcess, Suite, idle_member};

use crate::product::common::run::{
    create_topic_with, expect_usage_error, json_lines, offline, ottla,
};

pub(crate) fn add(suite: &mut Suite) {
    suite
        .case("groups_are_listed_by_state", listed)
        .case("a_group_is_described_with_member_and_lag", described)
        .case(
            "consumer_and_streams_groups_are_described_and_guarded",
            modern,
        )
        .case("lag_is_printed_per_partition_and_in_total", lag)
        .case("lag_is_watched_until_interrupted", watched)
        .case("a_reset_is_a_dry_run_until_executed", reset)
        .case("a_reset_goes_to_the_requested_offset", targets)
        .case("a_group_with_members_is_neither_reset_nor_deleted", busy)
        .case("a_deletion_needs_confirmation", deleted)
        .case("single_offsets_are_deleted", offsets_deleted);
}

/// Creates a group that has only committed this offset of partition 0.
fn group(broker: &BrokerProcess, group: &str, topic: &str, offset: &str) {
    let selection = format!("{topic}:0");
    let line = [
        "group",
        "reset-offsets",
        group,
        "--topic",
        &selection,
        "--to",
        offset,
        "--execute",
    ];
    ottla(broker, &line).succeed();
}

fn committed(broker: &BrokerProcess, group: &str) -> Option<i64> {
    let described = ottla(broker, &["group", "describe", group, "--json"]).succeed();
    json_lines(&described)[0]["partitions"][0]["committed_offset"].as_i64()
}

fn listed(broker: &BrokerProcess) {
    create_topic_with(broker, "listed", 1, "a\n");
    group(broker, "listed-idle", "listed", "earliest");
    idle_member::join(broker, "listed-busy", "listed");
    let all = ottla(broker, &["group", "list", "--json"]).succeed();
    let all = json_lines(&all);
    let of = |id: &str| {
        all.iter()
            .find(|group| group["id"] == id)
            .expect("the group is listed")
    };
    assert_eq!(of("listed-idle")["state"], "Empty");
    assert_eq!(
        (&of("listed-busy")["state"], &of("listed-busy")["protocol"]),
        (&"Stable".into(), &"consumer".into())
    );
    let stable = ottla(broker, &["group", "list", "--state", "stable"]).succeed();
    stable.expect_text("listed-busy");
    assert!(!stable.stdout.contains("listed-idle"), "{stable}");
}

fn modern(broker: &BrokerProcess) {
    create_topic_with(broker, "modern", 2, "a\nb\nc\n");
    for (group_type, join, shown) in [
        (
            "consumer",
            idle_member::join_as_consumer as fn(&BrokerProcess, &str, &str),
            "modern-0 modern-1  (reached)",
        ),
        ("streams", idle_member::join_as_streams, "0_0 0_1"),
    ] {
        let id = &format!("modern-{group_type}");
        group(broker, id, "modern", "earliest");
        join(broker, id, "modern");
        let output = ottla(broker, &["group", "describe", id, "--json"]).succeed();
        let output = &json_lines(&output)[0];
        assert_eq!(
            (&output["type"], &output["state"]),
            (&group_type.into(), &"Stable".into())
        );
        assert_eq!(output["members"][0]["epoch"], output["target_epoch"]);
        assert_eq!(
            output["members"][0]["target"],
            output["members"][0]["assigned"]
        );
        assert_eq!(output["partitions"][1]["member"], "a");
        ottla(broker, &["group", "describe", id])
            .succeed()
            .expect_text(shown);
        ottla(broker, &["group", "lag", id])
            .succeed()
            .expect_text("(all)");
        let reset = [
            "group",
            "reset-offsets",
            id,
            "--topic",
            "modern",
            "--to",
            "latest",
            "--execute",
        ];
        ottla(broker, &reset)
            .fail()
            .expect_error_text("with 1 member:");
        ottla(broker, &["group", "delete", id, "--yes"])
            .fail()
            .expect_error_text("NON_EMPTY_GROUP");
    }
    let dumped = offline(&["dump", "--records"])
        .arg(broker.data_directory())
        .succeed();
    dumped
        .expect_text("consumer_group_current_assignment")
        .expect_text("streams_group_topology");
}

fn described(broker: &BrokerProcess) {
    create_topic_with(broker, "described", 2, "a\nb\nc\n");
    group(broker, "described", "described", "1");
    idle_member::join(broker, "described", "described");
    let output = ottla(broker, &["group", "describe", "described", "--json"]).succeed();
    let output = &json_lines(&output)[0];
    assert_eq!(output["members"][0]["client_id"], "by-hand");
    assert_eq!(output["members"][0]["assigned"][0]["topic"], "described");
    let partition = &output["partitions"][0];
    assert_eq!(
        (&partition["committed_offset"], &partition["lag"]),
        (&1.into(), &2.into())
    );
    assert_eq!(partition["member"], output["members"][0]["id"]);
    ottla(broker, &["group", "describe", "described"])
        .succeed()
        .expect_text("Stable, 1 member,");
    ottla(broker, &["group", "describe", "no-such-group"])
        .fail()
        .expect_error_text("GROUP_ID_NOT_FOUND");
}

fn lag(broker: &BrokerProcess) {
    create_topic_with(broker, "lagging", 1, "a\nb\nc\n");
    group(broker, "lagging", "lagging", "earliest");
    let output = ottla(broker, &["group", "lag", "lagging", "--json"]).succeed();
    assert_eq!(json_lines(&output)[0]["lag"], 3);
    ottla(broker, &["group", "lag"])
        .succeed()
        .expect_text("lagging");
    ottla(broker, &["group", "lag", "no-such-group"])
        .fail()
        .expect_error_text("GROUP_ID_NOT_FOUND");

    create_topic_with(broker, "half-read", 2, "a\n");
    let reset = ["group", "reset-offsets", "half-read", "--execute"];
    let to = ["--topic", "half-read:0", "--to", "earliest"];
    ottla(broker, &[&reset[..], &to].concat()).succeed();
    let output = ottla(broker, &["group", "lag", "half-read", "--json"]).succeed();
    let unread = &json_lines(&output)[0]["partitions"][1];
    assert!(unread["committed_offset"].is_null() && unread["lag"].is_null());
    assert!(unread["end_offset"].is_number());
}

fn watched(broker: &BrokerProcess) {
    create_topic_with(broker, "watched", 1, "a\n");
    group(broker, "watched", "watched", "earliest");
    let directory = tempfile::tempdir().expect("a temporary folder can be made");
    let mut command = std::process::Command::new(
        ottla_tests::broker::ottla_program().expect("the program can be built"),
    );
    command.args([
        "group",
        "lag",
        "watched",
        "--watch",
        "--interval",
        "10ms",
        "--json",
    ]);
    command.args(["-b", &broker.bootstrap()]);
    let log = directory.path().join("lag.log");
    let mut watcher =
        ottla_tests::process::ChildProcess::spawn(&mut command, &log).expect("the program starts");
    let within = std::time::Duration::from_secs(60);
    ottla_tests::wait::until("a lag of 1", within, || {
        watcher.log().contains("\"lag\":1").then_some(())
    });
    ottla(broker, &["produce", "watched"])
        .stdin("b\n")
        .succeed();
    ottla_tests::wait::until("a lag of 2", within, || {
        watcher.log().contains("\"lag\":2").then_some(())
    });
    watcher.signal(rustix::process::Signal::INT);
    assert_eq!(
        watcher.wait(within).and_then(|status| status.code()),
        Some(0)
    );
}

fn reset(broker: &BrokerProcess) {
    create_topic_with(broker, "reset", 1, "a\nb\nc\n");
    group(broker, "reset", "reset", "latest");
    let line = [
        "group",
        "reset-offsets",
        "reset",
        "--all-topics",
        "--to",
        "earliest",
    ];
    let dry = ottla(broker, &line).arg("--json").succeed();
    assert_eq!(json_lines(&dry)[0]["new_offset"], 0);
    assert!(dry.stderr.contains("--execute"), "{dry}");
    assert_eq!(committed(broker, "reset"), Some(3));
    ottla(broker, &line).arg("--execute").succeed();
    assert_eq!(committed(broker, "reset"), Some(0));
}

fn targets(broker: &BrokerProcess) {
    create_topic_with(broker, "targets", 1, "a\nb\nc\n");
    group(broker, "targets", "targets", "1");
    for (flag, value, expected) in [
        ("--shift-by", "1", 2),
        ("--shift-by", "-9", 0),
        ("--to", "99", 3),
        ("--to", "@2001-01-01", 0),
        ("--to", "@2999-01-01", 3),
        ("--by-duration", "1d", 0),
    ] {
        let line = [
            "group",
            "reset-offsets",
            "targets",
            "--topic",
            "targets:0",
            flag,
            value,
            "--execute",
        ];
        let done = ottla(broker, &line).succeed();
        assert_eq!(
            committed(broker, "targets"),
            Some(expected),
            "{flag} {value}: {done}"
        );
        let is_clamped = matches!(value, "-9" | "99" | "@2999-01-01");
        assert_eq!(
            done.stderr.contains("warning"),
            is_clamped,
            "{flag} {value}: {done}"
        );
    }
    let beyond = [
        "group",
        "reset-offsets",
        "targets",
        "--topic",
        "targets:7",
        "--to",
        "latest",
    ];
    ottla(broker, &beyond)
        .fail()
        .expect_error_text("partition 7 does not exist");
}

fn busy(broker: &BrokerProcess) {
    create_topic_with(broker, "busy", 1, "a\n");
    group(broker, "busy", "busy", "latest");
    idle_member::join(broker, "busy", "busy");
    let line = [
        "group",
        "reset-offsets",
        "busy",
        "--all-topics",
        "--to",
        "earliest",
        "--execute",
    ];
    let rejected = ottla(broker, &line).fail();
    assert!(rejected.stderr.contains("Stable"), "{rejected}");
    assert_eq!(committed(broker, "busy"), Some(1));
    ottla(broker, &["group", "delete", "busy", "--dry-run"])
        .fail()
        .expect_error_text("NON_EMPTY_GROUP");
    let rejected = ottla(broker, &["group", "delete", "busy", "--yes"]).fail();
    assert!(rejected.stderr.contains("NON_EMPTY_GROUP"), "{rejected}");
}

fn deleted(broker: &BrokerProcess) {
    create_topic_with(broker, "deleted", 1, "a\n");
    group(broker, "deleted", "deleted", "latest");
    expect_usage_error(ottla(broker, &["group", "delete", "deleted"]), "--yes");
    let dry = |line: &str| crate::product::common::run::ottla_line(broker, line).arg("--dry-run");
    dry("group delete deleted")
        .succeed()
        .expect_error_text("would delete group deleted");
    dry("group delete never-was")
        .fail()
        .expect_error_text("GROUP_ID_NOT_FOUND");
    dry("group delete-offsets deleted --topic deleted")
        .succeed()
        .expect_error_text("would delete the offset of deleted-0");
    assert_eq!(committed(broker, "deleted"), Some(1));
    ottla(broker, &["group", "delete", "deleted", "--yes"]).succeed();
    ottla(broker, &["group", "delete", "deleted", "--yes"])
        .fail()
        .expect_error_text("GROUP_ID_NOT_FOUND");
    ottla(
        broker,
        &["group", "delete", "deleted", "--yes", "--if-exists"],
    )
    .succeed();
}

fn offsets_deleted(broker: &BrokerProcess) {
    create_topic_with(broker, "forgotten", 1, "a\n");
    group(broker, "forgotten", "forgotten", "latest");
    let line = [
        "group",
        "delete-offsets",
        "forgotten",
        "--topic",
        "forgotten:0",
    ];
    expect_usage_error(ottla(broker, &line), "--yes");
    ottla(broker, &line).arg("--yes").succeed();
    let left = ottla(broker, &["group", "list"]).succeed();
    // A group without members and offsets may be deleted; if it still exists, it must have no
    // offset.
    if left.stdout.contains("forgotten") {
        assert_eq!(committed(broker, "forgotten"), None);
    }
}
