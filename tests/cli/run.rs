//! Helpers that run the program.

use ottla_tests::broker::ottla_program;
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
    let settings = BrokerSettings::default().with_quick_shares();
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
