//! One side of a link, for the tests of links.

use ottla_tests::transactional::TestTransactionalProducer;
use ottla_tests::wait::until;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Tool, ToolOutput};
use serde_json::Value;

use crate::product::common::records::RecordAccess;
use crate::product::common::run::{SETTLED_WITHIN, json_lines, ottla_at};
use crate::product::common::tiered_topic::eventually;

/// The bootstrap servers of a cluster.
pub(crate) struct Site(pub(crate) String);

pub(crate) fn settings() -> BrokerSettings {
    BrokerSettings::quick()
        .with_quick_shares()
        .with("log.cleaner.backoff.ms", "200")
}

/// Anonymous clients may still do everything.
pub(crate) fn with_authorizer() -> BrokerSettings {
    settings()
        .with(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .with("super.users", "User:ANONYMOUS")
}

pub(crate) fn start(settings: BrokerSettings) -> (BrokerProcess, Site) {
    start_kind(BrokerKind::Ottla, settings)
}

pub(crate) fn start_kind(kind: BrokerKind, settings: BrokerSettings) -> (BrokerProcess, Site) {
    let broker = BrokerProcess::start(kind, settings).expect("the broker starts");
    let site = Site(broker.bootstrap());
    (broker, site)
}

impl Site {
    pub(crate) fn tool(&self, line: &str) -> Tool {
        ottla_at(&self.0, line)
    }

    pub(crate) fn run(&self, line: &str) -> ToolOutput {
        self.tool(line).succeed()
    }

    pub(crate) fn expect_error(&self, line: &str, text: &str) {
        self.tool(line).fail().expect_error_text(text);
    }

    /// Creates the link `dr`, which copies all topics and groups.
    pub(crate) fn link_to(&self, source: &Site, options: &str) {
        self.run(
            format!(
                "link create dr --source {} --topic * --group * {options}",
                source.0
            )
            .trim(),
        );
    }

    pub(crate) fn link(&self) -> Value {
        json_lines(&self.run("link describe dr --json")).remove(0)
    }

    /// Waits until the output of a command has this text.
    pub(crate) fn wait_for(&self, line: &str, text: &str) {
        let mut last = String::new();
        let found = ottla_tests::wait::poll(SETTLED_WITHIN, || {
            last = self.tool(line).run().stdout;
            last.contains(text).then_some(())
        });
        assert!(found.is_some(), "`{line}` does not print {text:?}:\n{last}");
    }

    pub(crate) fn wait_until_caught_up(&self) {
        until("the link has no lag", SETTLED_WITHIN, || {
            (self.link()["lag"] == 0).then_some(())
        });
    }

    /// Each committed record with its partition, offset, timestamp, key, value and headers.
    pub(crate) fn records(&self, topic: &str) -> Vec<String> {
        let output = self
            .tool(&format!(
                "consume {topic} -f earliest -e --isolation read_committed --json"
            ))
            .run();
        let without_topic = |mut it: Value| {
            it["topic"].take();
            it["leader_epoch"].take();
            it.to_string()
        };
        let mut all = Vec::from_iter(json_lines(&output).into_iter().map(without_topic));
        all.sort();
        all
    }

    pub(crate) fn expect_records_of(&self, source: &Site, topic: &str) {
        let expected = source.records(topic);
        assert!(!expected.is_empty());
        eventually(&format!("{topic} equals its source"), || {
            self.records(topic) == expected
        });
    }

    pub(crate) fn values(&self, topic: &str) -> Vec<String> {
        let output = self.run(&format!(
            "consume {topic} -f earliest -e --isolation read_committed"
        ));
        output.lines().into_iter().map(str::to_owned).collect()
    }

    /// Writes its ID to partition 0 in a transaction, which stays open without an outcome.
    pub(crate) fn transaction(&self, id: &str, topic: &str, commits: Option<bool>) {
        let access = RecordAccess::at(&self.0);
        access.runtime.block_on(async {
            let mut producer = TestTransactionalProducer::begin(&access.client, id, topic, 0).await;
            producer.write(1, id.as_bytes()).await;
            if let Some(commits) = commits {
                producer.end(commits).await;
            }
        });
    }

    /// The committed offset of a group in partition 0 of its only topic.
    pub(crate) fn offset_of(&self, group: &str) -> Option<i64> {
        let access = RecordAccess::at(&self.0);
        let offsets = access
            .runtime
            .block_on(access.client.admin().group_offsets(group))
            .ok()?;
        Some(offsets.into_values().next()?.ok()?.offset.0)
    }
}
