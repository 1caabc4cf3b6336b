//! Runs commands of the program under test.

use std::time::Duration;

use ottla_tests::broker::ottla_program;
use ottla_tests::{BrokerProcess, Tool, wait};
use serde_json::Value;

const SETTLED_WITHIN: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A command that needs no broker. Its arguments are separated by spaces.
pub(crate) fn offline(line: &str) -> Tool {
    Tool::program(ottla_program().expect("the program can be built")).args(line.split(' '))
}

/// A command that connects to this broker.
pub(crate) fn ottla(broker: &BrokerProcess, line: &str) -> Tool {
    offline(line).args(["-b", &broker.bootstrap()])
}

/// The objects that a successful command prints with `--json`.
pub(crate) fn objects(command: Tool) -> Vec<Value> {
    let output = command.arg("--json").succeed();
    let parse = |line| serde_json::from_str(line).unwrap_or_else(|_| panic!("{output}"));
    output.lines().into_iter().map(parse).collect()
}

/// An array with a row for each object, which has the values at these JSON pointers.
pub(crate) fn table(command: Tool, pointers: &[&str]) -> Value {
    let row = |object: Value| -> Value {
        let cell = |pointer: &&str| object.pointer(pointer).cloned().unwrap_or_default();
        pointers.iter().map(cell).collect()
    };
    objects(command).into_iter().map(row).collect()
}

/// Waits until `actual` returns the expected value, and panics with the last one otherwise.
#[track_caller]
pub(crate) fn eventually(expected: &Value, mut actual: impl FnMut() -> Value) {
    let mut last = Value::Null;
    wait::poll_at(POLL_INTERVAL, SETTLED_WITHIN, || {
        last = actual();
        (last == *expected).then_some(())
    });
    assert_eq!(last, *expected);
}
