//! kafka-consumer-groups with all of its actions, kafka-groups, and consumers in groups.

use std::io::Write;

use ottla_tests::{BrokerProcess, Suite, Tool, ToolOutput};
use tempfile::NamedTempFile;

use crate::compat::kafka_tools::{create_topic, produce_lines, tool};

pub(crate) fn add_to(suite: &mut Suite) {
    suite
        .case("groups_continue_at_their_committed_offsets", console_group)
        .case("groups_are_listed_with_types_and_states", listed)
        .case("groups_are_described", described)
        .case("groups_offsets_are_reset_with_every_option", resets)
        .case("groups_resets_are_exported_and_imported", files)
        .case("groups_offsets_are_deleted", deleted_offsets)
        .case("groups_are_deleted", deleted)
        .case("groups_that_do_not_exist_are_not_found", unknown)
        .case("verifiable_consumer_reads_all", verifiable_consumer);
}

pub(crate) fn groups(broker: &BrokerProcess) -> Tool {
    tool("consumer.group.ConsumerGroupCommand", broker)
}

/// Reads this number of records as a group member.
pub(crate) fn consume(
    broker: &BrokerProcess,
    topic: &str,
    group: &str,
    count: usize,
) -> ToolOutput {
    tool("consumer.ConsoleConsumer", broker)
        .args(["--topic", topic, "--group", group])
        .args(["--command-property", "auto.offset.reset=earliest"])
        .args(["--timeout-ms", "60000"])
        .args(["--max-messages", &count.to_string()])
        .succeed()
}

/// The cells of each line of a table, without its header.
pub(crate) fn table_rows(printed: &ToolOutput) -> Vec<Vec<&str>> {
    let lines = printed.lines().into_iter();
    let lines = lines.skip_while(|line| !line.starts_with("GROUP "));
    lines
        .skip(1)
        .map(|line| line.split_whitespace().collect())
        .collect()
}

/// Creates a topic with one partition and ten records, and a group that has read four of them.
pub(crate) fn create_partly_read_topic(broker: &BrokerProcess, topic: &str, group: &str) {
    create_topic(broker, topic, &[]);
    produce_lines(broker, topic, "0\n1\n2\n3\n4\n5\n6\n7\n8\n9\n");
    consume(broker, topic, group, 4).expect_lines(&["0", "1", "2", "3"]);
}

/// The offsets in the output of --describe for the only partition: committed offset, end offset,
/// lag.
pub(crate) fn described_offsets(broker: &BrokerProcess, group: &str) -> [String; 3] {
    let shown = groups(broker)
        .args(["--describe", "--group", group])
        .succeed();
    let rows = table_rows(&shown);
    assert_eq!(rows.len(), 1, "{shown}");
    [3, 4, 5].map(|cell| rows[0][cell].to_owned())
}

fn console_group(broker: &BrokerProcess) {
    let (topic, group) = ("groups-console", "groups-console");
    create_partly_read_topic(broker, topic, group);
    assert_eq!(described_offsets(broker, group), ["4", "10", "6"]);
    consume(broker, topic, group, 6).expect_lines(&["4", "5", "6", "7", "8", "9"]);
    assert_eq!(described_offsets(broker, group), ["10", "10", "0"]);
}

fn listed(broker: &BrokerProcess) {
    let group = "groups-listed";
    create_partly_read_topic(broker, group, group);
    groups(broker).arg("--list").succeed().expect_text(group);
    let states = groups(broker).args(["--list", "--state"]).succeed();
    let row = states
        .lines()
        .into_iter()
        .find(|line| line.starts_with(group));
    let cells: Vec<_> = row.unwrap_or_default().split_whitespace().collect();
    assert_eq!(cells, [group, "Empty"], "{states}");
    let stable = groups(broker)
        .args(["--list", "--state", "stable"])
        .succeed();
    assert!(!stable.stdout.contains(group), "{stable}");
    let types = groups(broker).args(["--list", "--type"]).succeed();
    let row = types
        .lines()
        .into_iter()
        .find(|line| line.starts_with(group));
    let cells: Vec<_> = row.unwrap_or_default().split_whitespace().collect();
    assert_eq!(cells, [group, "Classic"], "{types}");
    let all = tool("GroupsCommand", broker).arg("--list").succeed();
    let row = all.lines().into_iter().find(|line| line.starts_with(group));
    let cells: Vec<_> = row.unwrap_or_default().split_whitespace().collect();
    assert_eq!(cells, [group, "Classic", "consumer"], "{all}");
}

fn described(broker: &BrokerProcess) {
    let group = "groups-described";
    create_partly_read_topic(broker, group, group);
    let shown = groups(broker)
        .args(["--describe", "--group", group])
        .succeed();
    let row = [group, group, "0", "4", "10", "6", "-", "-", "-"];
    assert_eq!(table_rows(&shown), [row], "{shown}");
    let state = groups(broker)
        .args(["--describe", "--group", group, "--state"])
        .succeed();
    let row = &table_rows(&state)[0];
    assert_eq!(row.last(), Some(&"0"), "no members: {state}");
    assert!(row.contains(&"Empty"), "{state}");
    let members = groups(broker)
        .args(["--describe", "--group", group, "--members"])
        .succeed();
    assert_eq!(table_rows(&members).len(), 0, "{members}");
}

fn resets(broker: &BrokerProcess) {
    let group = "groups-reset";
    create_partly_read_topic(broker, group, group);
    let reset = |how: &[&str], execute: bool| {
        let printed = groups(broker)
            .args(["--reset-offsets", "--group", group, "--topic", group])
            .args(how)
            .arg(if execute { "--execute" } else { "--dry-run" })
            .succeed();
        let rows = table_rows(&printed);
        assert_eq!(rows.len(), 1, "{printed}");
        rows[0]
            .last()
            .map(|&cell| cell.to_owned())
            .unwrap_or_default()
    };
    assert_eq!(reset(&["--to-earliest"], false), "0");
    assert_eq!(
        described_offsets(broker, group)[0],
        "4",
        "a dry run changes nothing"
    );
    for (how, expected) in [
        (&["--to-earliest"][..], "0"),
        (&["--to-latest"], "10"),
        (&["--to-offset", "7"], "7"),
        (&["--shift-by", "-2"], "5"),
        (&["--shift-by", "100"], "10"),
        (&["--to-datetime", "2001-01-01T00:00:00.000"], "0"),
        (&["--by-duration", "PT1H"], "0"),
        (&["--to-offset", "3"], "3"),
        (&["--to-current"], "3"),
    ] {
        assert_eq!(reset(how, true), expected, "{how:?}");
        assert_eq!(described_offsets(broker, group)[0], expected, "{how:?}");
    }
    consume(broker, group, group, 7).expect_lines(&["3", "4", "5", "6", "7", "8", "9"]);
}

fn files(broker: &BrokerProcess) {
    let group = "groups-files";
    create_partly_read_topic(broker, group, group);
    let exported = groups(broker)
        .args(["--reset-offsets", "--group", group, "--topic", group])
        .args(["--to-offset", "2", "--export"])
        .succeed();
    let line = format!("\"{group}\",0,2");
    assert!(
        exported.stdout.contains(&line) || exported.stdout.contains(&line.replace('"', "")),
        "{exported}"
    );
    let mut file = NamedTempFile::new().expect("a temporary file can be made");
    writeln!(file, "{group},0,6").expect("the file is ours");
    groups(broker)
        .args(["--reset-offsets", "--group", group, "--execute"])
        .arg("--from-file")
        .arg(file.path())
        .succeed();
    assert_eq!(described_offsets(broker, group)[0], "6");
}

fn deleted_offsets(broker: &BrokerProcess) {
    let group = "groups-delete-offsets";
    create_partly_read_topic(broker, group, group);
    let printed = groups(broker)
        .args(["--delete-offsets", "--group", group, "--topic", group])
        .succeed();
    printed.expect_text("Successful");
    let shown = groups(broker).args(["--describe", "--group", group]).run();
    assert!(!shown.stdout.contains("  10  "), "{shown}");
}

fn deleted(broker: &BrokerProcess) {
    let group = "groups-deleted";
    create_partly_read_topic(broker, group, group);
    groups(broker)
        .args(["--delete", "--group", group])
        .succeed()
        .expect_text("was successful");
    let list = groups(broker).arg("--list").succeed();
    assert!(!list.lines().contains(&group), "{list}");
    groups(broker)
        .args(["--delete", "--group", group])
        .run()
        .expect_text("GroupIdNotFoundException");
}

fn unknown(broker: &BrokerProcess) {
    groups(broker)
        .args(["--describe", "--group", "groups-never-was"])
        .succeed()
        .expect_text("GroupIdNotFoundException");
}

fn verifiable_consumer(broker: &BrokerProcess) {
    let topic = "groups-verifiable";
    create_topic(broker, topic, &["--partitions", "2"]);
    produce_lines(broker, topic, &"line\n".repeat(100));
    let read = tool("VerifiableConsumer", broker)
        .args(["--topic", topic, "--group-id", topic])
        .args(["--reset-policy", "earliest", "--max-messages", "100"])
        .succeed();
    read.expect_text("\"name\":\"partitions_assigned\"")
        .expect_text("\"name\":\"offsets_committed\"")
        .expect_text("\"name\":\"shutdown_complete\"");
}
