//! Consumers and brokers that are killed: the remaining members continue at the committed offsets.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use ottla_tests::process::ChildProcess;
use ottla_tests::{BrokerProcess, BrokerSettings, Suite, wait};

use crate::compat::kafka_tools::groups::{
    consume, create_partly_read_topic, described_offsets, groups, table_rows,
};
use crate::compat::kafka_tools::{create_topic, tool};

/// Longer than a session timeout and a rebalance take on a slow and busy machine.
const TAKEOVER_MAX: Duration = Duration::from_secs(90);

pub(crate) fn add_to(suite: &mut Suite) {
    suite
        .case(
            "groups_a_consumer_takes_over_when_the_other_one_dies",
            takeover,
        )
        .case(
            "groups_offsets_survive_sigkill_of_the_broker",
            broker_killed,
        );
}

fn takeover(broker: &BrokerProcess) {
    let name = "groups-takeover";
    create_topic(broker, name, &["--partitions", "6"]);
    let directory = tempfile::tempdir().expect("a temporary folder can be made");
    let logs = [
        directory.path().join("first"),
        directory.path().join("second"),
    ];
    let mut first = console_consumer(broker, name, &logs[0]);
    let _second = console_consumer(broker, name, &logs[1]);
    wait::until("two members share six partitions", TAKEOVER_MAX, || {
        (owners(broker, name).len() == 2).then_some(())
    });
    produce_keyed(broker, name, 0..60);
    wait_until_read(&logs, 0..60);
    first.kill();
    produce_keyed(broker, name, 60..120);
    wait_until_read(&logs[1..], 60..120);
    assert_eq!(owners(broker, name).len(), 1);
}

/// Starts a consumer that prints values to `log`, with the shortest session timeout that a broker
/// allows.
fn console_consumer(broker: &BrokerProcess, name: &str, log: &Path) -> ChildProcess {
    tool("consumer.ConsoleConsumer", broker)
        .args(["--topic", name, "--group", name])
        .args(["--command-property", "auto.offset.reset=earliest"])
        .args(["--command-property", "session.timeout.ms=6000"])
        .spawn(log)
        .expect("java starts")
}

/// The members that own the six partitions; none while some partition has no owner.
fn owners(broker: &BrokerProcess, group: &str) -> BTreeSet<String> {
    let shown = groups(broker).args(["--describe", "--group", group]).run();
    let rows = table_rows(&shown);
    let owned: Vec<&str> = rows.iter().filter_map(|row| row.get(6)).copied().collect();
    if owned.len() < 6 || owned.contains(&"-") {
        return BTreeSet::new();
    }
    owned.into_iter().map(str::to_owned).collect()
}

/// Produces numbers, distributed over the partitions by their keys.
fn produce_keyed(broker: &BrokerProcess, topic: &str, numbers: std::ops::Range<u32>) {
    let lines: String = numbers
        .map(|number| format!("{number}:n{number}\n"))
        .collect();
    tool("ConsoleProducer", broker)
        .args(["--topic", topic])
        .args(["--reader-property", "parse.key=true"])
        .args(["--reader-property", "key.separator=:"])
        .stdin(lines)
        .succeed();
}

/// Waits until all of these numbers are in the logs.
fn wait_until_read<P: AsRef<Path>>(logs: &[P], numbers: std::ops::Range<u32>) {
    let expected: BTreeSet<String> = numbers.map(|number| format!("n{number}")).collect();
    wait::until("all records are read", TAKEOVER_MAX, || {
        let texts = logs
            .iter()
            .map(|log| std::fs::read_to_string(log).unwrap_or_default());
        let texts: Vec<String> = texts.collect();
        let read: BTreeSet<&str> = texts.iter().flat_map(|text| text.lines()).collect();
        expected
            .iter()
            .all(|line| read.contains(line.as_str()))
            .then_some(())
    });
}

fn broker_killed(like: &BrokerProcess) {
    let mut broker =
        BrokerProcess::start(like.kind(), BrokerSettings::quick()).expect("a broker starts");
    let name = "groups-killed";
    create_partly_read_topic(&broker, name, name);
    broker.kill();
    broker.start_again().expect("the broker comes back");
    assert_eq!(described_offsets(&broker, name), ["4", "10", "6"]);
    consume(&broker, name, name, 6).expect_lines(&["4", "5", "6", "7", "8", "9"]);
}
