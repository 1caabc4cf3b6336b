//! Starts brokers, and runs the program.

use ottla_tests::broker::ottla_program;
use ottla_tests::registry::RegistryClient;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Tool};
use serde_json::Value;

pub(crate) const NO_BODY: &Value = &Value::Null;

pub(crate) fn start() -> (BrokerProcess, RegistryClient) {
    start_with(BrokerSettings::quick())
}

pub(crate) fn start_with(settings: BrokerSettings) -> (BrokerProcess, RegistryClient) {
    let broker = BrokerProcess::start(BrokerKind::Ottla, settings).expect("the broker starts");
    let registry = RegistryClient::of(&broker);
    (broker, registry)
}

/// For arguments without spaces, in one line.
pub(crate) fn ottla(line: &str) -> Tool {
    Tool::program(ottla_program().expect("the program can be built")).args(line.split(' '))
}

/// The object with more fields.
pub(crate) fn and(mut object: Value, more: &Value) -> Value {
    for (name, value) in more.as_object().expect("it is an object") {
        object[name] = value.clone();
    }
    object
}
