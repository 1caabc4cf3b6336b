//! A broker for tests of jobs, with short forms of the commands that they repeat.

use std::time::Duration;

use ottla_tests::wait::until;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Tool, ToolOutput};
use serde_json::Value;

use crate::product::common::run::{SETTLED_WITHIN, json_of, ottla_line};

/// Long enough for a job to do what it should not.
pub(crate) const QUIET: Duration = Duration::from_millis(700);

pub(crate) struct JobBroker(pub(crate) BrokerProcess);

impl JobBroker {
    pub(crate) fn start() -> JobBroker {
        let settings = BrokerSettings::quick()
            .with("log.retention.check.interval.ms", "500")
            .with("log.cleaner.backoff.ms", "200");
        JobBroker(BrokerProcess::start(BrokerKind::Ottla, settings).expect("the broker starts"))
    }

    /// With the topics `now` and `later`, which has these further options.
    pub(crate) fn with_topics(options: &str) -> JobBroker {
        let broker = JobBroker::start();
        broker.run("topic create now");
        broker.run(format!("topic create later -c ottla.forward.to=now {options}").trim());
        broker
    }

    pub(crate) fn tool(&self, line: &str) -> Tool {
        ottla_line(&self.0, line)
    }

    pub(crate) fn run(&self, line: &str) -> ToolOutput {
        self.tool(line).succeed()
    }

    pub(crate) fn expect_error(&self, line: &str, text: &str) {
        self.tool(line).fail().expect_error_text(text);
    }

    /// As a consumer with `read_uncommitted` sees them.
    pub(crate) fn records(&self, topic: &str) -> Vec<Value> {
        json_of(
            &self.0,
            &format!("consume {topic} -f earliest -e --property isolation.level=read_uncommitted"),
        )
    }

    pub(crate) fn values(&self, topic: &str) -> Vec<String> {
        self.records(topic)
            .iter()
            .map(|it| it["value"].as_str().unwrap_or("null").to_owned())
            .collect()
    }

    /// Waits for that many records, and checks that they are these.
    pub(crate) fn expect_values(&self, topic: &str, expected: &[&str]) {
        let has_all = || Some(self.values(topic)).filter(|it| it.len() >= expected.len());
        assert_eq!(
            until(
                &format!("{topic} has {expected:?}"),
                SETTLED_WITHIN,
                has_all
            ),
            expected
        );
    }

    /// Waits until a field of the job's description has this value, and returns the description.
    pub(crate) fn wait_for(&self, topic: &str, field: &str, value: impl Into<Value>) -> Value {
        let (value, line) = (value.into(), format!("job describe forward.{topic}"));
        until(&format!("{field} is {value}"), SETTLED_WITHIN, || {
            json_of(&self.0, &line)
                .pop()
                .filter(|it| it[field] == value)
        })
    }

    pub(crate) fn expect_waiting(&self, topic: &str, reason: &str) {
        until(
            &format!("the job waits because {reason}"),
            SETTLED_WITHIN,
            || {
                self.run(&format!("job describe forward.{topic}"))
                    .stdout
                    .contains(reason)
                    .then_some(())
            },
        );
    }
}
