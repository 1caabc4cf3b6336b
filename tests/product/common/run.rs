//! Helpers that run the program.

use std::ops::Range;
use std::time::Duration;

use ottla_tests::broker::ottla_program;
use ottla_tests::wait::until;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Tool, ToolOutput};
use serde_json::Value;

/// The command `ottla` with these arguments, without a broker.
pub(crate) fn offline(arguments: &[&str]) -> Tool {
    let program = ottla_program().expect("the program can be built");
    Tool::program(program).args(arguments)
}

/// The command `ottla` with these arguments and this broker.
pub(crate) fn ottla(broker: &BrokerProcess, arguments: &[&str]) -> Tool {
    offline(arguments).args(["-b", &broker.bootstrap()])
}

/// Like [`ottla`], for arguments without spaces in one line.
pub(crate) fn ottla_line(broker: &BrokerProcess, line: &str) -> Tool {
    ottla(broker, &line.split(' ').collect::<Vec<_>>())
}

/// Like [`ottla_line`], with the brokers at these addresses.
pub(crate) fn ottla_at(bootstrap: &str, line: &str) -> Tool {
    offline(&line.split(' ').collect::<Vec<_>>()).args(["-b", bootstrap])
}

/// A broker for one case alone.
pub(crate) fn own_broker(kind: BrokerKind) -> BrokerProcess {
    let settings = BrokerSettings::quick().with_quick_shares();
    BrokerProcess::start(kind, settings).expect("the broker starts")
}

/// What the command prints with `--json`.
pub(crate) fn json_of(broker: &BrokerProcess, line: &str) -> Vec<Value> {
    json_lines(&ottla_line(broker, line).arg("--json").succeed())
}

/// Creates a topic, and produces each line as a record to partition 0.
pub(crate) fn create_topic_with(broker: &BrokerProcess, name: &str, partitions: u32, lines: &str) {
    let count = partitions.to_string();
    ottla(broker, &["topic", "create", name, "--partitions", &count]).succeed();
    ottla(broker, &["produce", name, "--partition", "0"])
        .stdin(lines)
        .succeed();
}

/// The lines of stdout, parsed as JSON.
pub(crate) fn json_lines(finished: &ToolOutput) -> Vec<Value> {
    let parse = |line: &&str| {
        serde_json::from_str(line).unwrap_or_else(|error| panic!("{line:?}: {error}: {finished}"))
    };
    finished.lines().iter().map(parse).collect()
}

/// Runs a tool and expects a usage error with this text.
pub(crate) fn expect_usage_error(tool: Tool, text: &str) {
    let finished = tool.run();
    assert_eq!(finished.code, Some(2), "{finished}");
    assert!(finished.stderr.contains(text), "no {text:?}: {finished}");
}

/// How long a cluster may take for what it does by itself.
pub(crate) const SETTLED_WITHIN: Duration = Duration::from_secs(90);

/// The partitions of a topic, as `topic describe` has them; none while it cannot be described.
pub(crate) fn partitions_of(bootstrap: &str, topic: &str) -> Vec<Value> {
    let output = ottla_at(bootstrap, &format!("topic describe {topic} --json")).run();
    let partitions = json_lines(&output)
        .first()
        .and_then(|it| it["partitions"].as_array().cloned());
    partitions.unwrap_or_default()
}

/// Waits until each partition of a topic has so many replicas in sync.
pub(crate) fn wait_for_in_sync(bootstrap: &str, topic: &str, count: usize) {
    until(
        &format!("{topic} has {count} replicas in sync"),
        SETTLED_WITHIN,
        || {
            let partitions = partitions_of(bootstrap, topic);
            let is_in_sync = |it: &Value| {
                !it["leader"].is_null()
                    && it["in_sync"]
                        .as_array()
                        .is_some_and(|all| all.len() == count)
            };
            (!partitions.is_empty() && partitions.iter().all(is_in_sync)).then_some(())
        },
    );
}

/// Produces these numbers, spread over the partitions by key.
pub(crate) fn produce_numbers(bootstrap: &str, topic: &str, numbers: Range<u32>) {
    let lines: String = numbers
        .map(|number| format!("{number}:{number}\n"))
        .collect();
    ottla_at(bootstrap, &format!("produce {topic} --key-separator :"))
        .stdin(lines)
        .succeed();
}

/// Checks that the topic has each of these numbers once.
pub(crate) fn expect_numbers(bootstrap: &str, topic: &str, numbers: Range<u32>) {
    let output = ottla_at(
        bootstrap,
        &format!("consume {topic} --from earliest --exit-at-end"),
    )
    .succeed();
    let mut found: Vec<u32> = output
        .lines()
        .iter()
        .filter_map(|line| line.parse().ok())
        .collect();
    found.sort_unstable();
    assert!(
        found.iter().copied().eq(numbers.clone()),
        "{} records instead of {numbers:?}",
        found.len()
    );
}
