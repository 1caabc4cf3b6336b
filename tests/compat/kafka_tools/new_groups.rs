//! Kafka's tools with consumer groups (KIP-848) and streams groups (KIP-1071).

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ottla_tests::group_member::MemberKind;
use ottla_tests::java::JavaCaseRunner;
use ottla_tests::process::ChildProcess;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Suite, Tool, ToolOutput, wait};

use crate::compat::kafka_tools::dump_log::{dump, files};
use crate::compat::kafka_tools::groups::{described_offsets, groups, table_rows};
use crate::compat::kafka_tools::{create_topic, produce_lines, tool};

/// Longer than a member needs to start, join and commit, or to leave, on a slow and busy machine.
pub(crate) const MEMBER_MAX: Duration = Duration::from_secs(90);

pub(crate) fn add_to(suite: &mut Suite) {
    suite
        .case("consumer_groups_are_described_reset_and_deleted", consumer)
        .case("streams_groups_are_listed_described_and_deleted", streams)
        .case("dump_log_decodes_consumer_and_streams_groups", decoded);
}

fn streams_groups(broker: &BrokerProcess) -> Tool {
    tool("streams.StreamsGroupCommand", broker)
}

/// Creates a topic with three records.
pub(crate) fn fill(broker: &BrokerProcess, topic: &str) {
    create_topic(broker, topic, &[]);
    produce_lines(broker, topic, "0\n1\n2\n");
}

/// Starts a member of the group `name`, and waits until it has committed all records of [`fill`].
pub(crate) fn join(
    broker: &BrokerProcess,
    kind: MemberKind,
    name: &str,
    directory: &Path,
) -> ChildProcess {
    let started = kind.start(&broker.bootstrap(), name, name, "tester", directory);
    let member = started.unwrap_or_else(|reason| panic!("{reason}"));
    let has_committed = || member.log().contains(" committed 0 3 ").then_some(());
    let committed = wait::poll(MEMBER_MAX, has_committed);
    assert!(committed.is_some(), "no commit: {}", member.log());
    member
}

pub(crate) fn leave(mut member: ChildProcess) {
    member.terminate();
    assert!(member.wait(MEMBER_MAX).is_some(), "{}", member.log());
}

/// The cells of the line about this group.
fn row<'text>(printed: &'text ToolOutput, group: &str) -> Vec<&'text str> {
    let found = table_rows(printed).into_iter().find(|row| row[0] == group);
    found.unwrap_or_else(|| panic!("no line about {group}: {printed}"))
}

fn consumer(broker: &BrokerProcess) {
    let name = "new-groups-consumer";
    let directory = tempfile::tempdir().expect("a temporary folder can be made");
    fill(broker, name);
    let member = join(broker, MemberKind::JavaConsumer, name, directory.path());
    let run = |options: &[&str]| groups(broker).args(["--group", name]).args(options).run();
    let all = tool("GroupsCommand", broker).arg("--list").succeed();
    assert_eq!(row(&all, name), [name, "Consumer", "consumer"], "{all}");
    let state = run(&["--describe", "--state", "--verbose"]);
    let expected = ["uniform", "Stable", "2", "2", "1"];
    assert!(row(&state, name).ends_with(&expected), "{state}");
    let members = run(&["--describe", "--members", "--verbose"]);
    let partition = format!("{name}:0");
    let expected = [
        "/127.0.0.1",
        "tester",
        "1",
        "2",
        &partition,
        "2",
        &partition,
    ];
    assert_eq!(row(&members, name)[2..], expected, "{members}");
    run(&["--delete"]).expect_text("GroupNotEmptyException");
    leave(member);
    run(&[
        "--reset-offsets",
        "--all-topics",
        "--to-offset=1",
        "--execute",
    ]);
    assert_eq!(described_offsets(broker, name), ["1", "3", "2"]);
    run(&["--delete"]).expect_text("was successful");
    run(&["--describe"]).expect_text("GroupIdNotFoundException");
}

fn streams(broker: &BrokerProcess) {
    let name = "new-groups-streams";
    let directory = tempfile::tempdir().expect("a temporary folder can be made");
    fill(broker, name);
    let member = join(broker, MemberKind::Streams, name, directory.path());
    let run = |options: &[&str]| {
        let tool = streams_groups(broker).args(["--group", name]);
        tool.args(options).run()
    };
    let all = tool("GroupsCommand", broker).arg("--list").succeed();
    assert_eq!(row(&all, name), [name, "Streams", "streams"], "{all}");
    let listed = streams_groups(broker).args(["--list", "--state"]).succeed();
    assert_eq!(row(&listed, name), [name, "Stable"], "{listed}");
    let members = run(&["--describe", "--members", "--verbose"]);
    members.expect_text("ACTIVE: 0:[0]").expect_text("tester-");
    let offsets = run(&["--describe"]);
    assert_eq!(row(&offsets, name), [name, name, "0", "0"], "{offsets}");
    // Kafka needs a plug-in for it.
    if broker.kind() == BrokerKind::Ottla {
        let topology = run(&["--describe", "--topology"]);
        topology
            .expect_text("Sub-topology: 0")
            .expect_text(&format!("(topics: [{name}])"));
    }
    leave(member);
    let state = run(&["--describe", "--state"]);
    assert!(row(&state, name).ends_with(&["Empty", "0"]), "{state}");
    run(&["--delete", "--delete-all-internal-topics"]).expect_text("was successful");
    let listed = streams_groups(broker).arg("--list").succeed();
    assert!(!listed.stdout.contains(name), "{listed}");
}

/// With a broker of its own, whose groups are all in one partition.
fn decoded(shared: &BrokerProcess) {
    let settings = BrokerSettings::quick()
        .with_quick_groups()
        .with("offsets.topic.num.partitions", "1");
    let broker =
        &BrokerProcess::start(shared.kind(), settings).unwrap_or_else(|reason| panic!("{reason}"));
    let directory = tempfile::tempdir().expect("a temporary folder can be made");
    fill(broker, "decoded");
    leave(join(
        broker,
        MemberKind::Streams,
        "decoded",
        directory.path(),
    ));
    let mut cases =
        JavaCaseRunner::start(&broker.bootstrap()).expect("the suite has what it needs");
    cases.run("consumer_protocol_subscribes_by_pattern");
    let logs = files(broker, "__consumer_offsets", "log");
    let logs: Vec<&Path> = logs.iter().map(PathBuf::as_path).collect();
    let printed = dump(&logs, &["--offsets-decoder"]);
    let types: BTreeSet<u32> = printed.lines().into_iter().filter_map(type_of).collect();
    let expected = [1, 3, 5, 6, 7, 8, 16, 17, 19, 20, 21, 22, 23];
    assert_eq!(types, BTreeSet::from(expected), "{printed}");
    assert!(!printed.stdout.contains("Error at offset"), "{printed}");
    printed
        .expect_text(r#""topics":["java-"#)
        .expect_text(r#""sourceTopics":["decoded"]"#)
        .expect_text(r#""name":"decoded-last-changelog""#);
}

/// The type of a record whose key and value were decoded.
fn type_of(line: &str) -> Option<u32> {
    let (_, rest) = line.split_once(r#"key: {"type":""#)?;
    let (number, rest) = rest.split_once('"')?;
    let has_value = rest.contains(r#"payload: {"version":"#);
    number.parse().ok().filter(|_| has_value)
}
