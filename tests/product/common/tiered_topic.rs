//! What the cases of tiered storage and clones share: a directory as the store, and topics with known records.

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ottla_client::{
    Client, IsolationLevel, OffsetSpec, Producer, ProducerConfig, ProducerRecord, TopicPartition,
};
use ottla_tests::client::connect_to;
use ottla_tests::wait::poll_at;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::product::common::run::{SETTLED_WITHIN, json_lines, offline, ottla_at};

/// Segments of 100 records, which leave the disk as soon as they are copied.
pub(crate) const TIERED: &str = "-c remote.storage.enable=true -c local.retention.bytes=0 -c internal.segment.bytes=105000 -c retention.ms=-1";
/// Each batch has so many records.
pub(crate) const BATCH: i64 = 10;

pub(crate) fn eventually(what: &str, mut holds: impl FnMut() -> bool) {
    let held = poll_at(Duration::from_millis(100), SETTLED_WITHIN, || {
        holds().then_some(())
    });
    assert!(held.is_some(), "timed out waiting for: {what}");
}

/// All files below a directory, with their sizes.
pub(crate) fn files_in(directory: &Path) -> Vec<(PathBuf, u64)> {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    entries
        .flat_map(|entry| match entry.metadata() {
            Ok(found) if found.is_file() => vec![(entry.path(), found.len())],
            _ => files_in(&entry.path()),
        })
        .collect()
}

pub(crate) fn local_bytes(broker: &BrokerProcess, topic: &str) -> u64 {
    files_in(&broker.partition_directory(topic, 0))
        .iter()
        .map(|it| it.1)
        .sum()
}

pub(crate) struct DirectoryStore(pub(crate) TempDir);

impl DirectoryStore {
    pub(crate) fn new() -> DirectoryStore {
        DirectoryStore(
            tempfile::Builder::new()
                .prefix("a store ")
                .tempdir()
                .expect("there is room"),
        )
    }

    pub(crate) fn url(&self) -> String {
        format!("file://{}", self.0.path().display())
    }

    pub(crate) fn settings(&self) -> BrokerSettings {
        let settings = BrokerSettings::quick()
            .with_store(&self.url())
            .with_quick_shares();
        settings
            .with("log.retention.check.interval.ms", "200")
            .with("transaction.state.log.num.partitions", "1")
    }

    pub(crate) fn broker(&self) -> BrokerProcess {
        BrokerProcess::start(BrokerKind::Ottla, self.settings()).expect("the broker starts")
    }

    /// The files of topics whose names have this in them.
    pub(crate) fn files(&self, kind: &str) -> BTreeSet<PathBuf> {
        let all = files_in(&self.0.path().join("v1/topics")).into_iter();
        all.map(|it| it.0)
            .filter(|it| it.to_string_lossy().contains(kind))
            .collect()
    }

    /// Waits until it has so many manifests, and exactly the segments that they name.
    pub(crate) fn expect_exactly(&self, manifests: usize, segments: usize) {
        eventually(
            &format!("the store has {manifests} manifests and their {segments} segments"),
            || {
                let listed = json_lines(&offline(&["dump", &self.url(), "--json"]).run());
                let named: BTreeSet<_> = listed
                    .iter()
                    .filter_map(|it| Some(self.0.path().join(it["object"].as_str()?)))
                    .collect();
                (self.files(".manifest").len(), named.len()) == (manifests, segments)
                    && named == self.files(".segment")
            },
        );
    }
}

pub(crate) fn value(number: i64) -> String {
    format!("{number:.<1000}")
}

/// Of 2020, a second apart.
pub(crate) fn timestamp(number: i64) -> i64 {
    1_600_000_000_000 + number * 1_000
}

/// Partition 0 of a topic.
pub(crate) struct TestTopic {
    pub(crate) at: String,
    pub(crate) name: &'static str,
    pub(crate) client: Client,
    pub(crate) runtime: Runtime,
}

impl TestTopic {
    pub(crate) fn existing(at: &str, name: &'static str) -> TestTopic {
        let runtime = Runtime::new().expect("a runtime");
        TestTopic {
            at: at.to_owned(),
            name,
            client: runtime.block_on(connect_to(at)),
            runtime,
        }
    }

    pub(crate) fn create(at: &str, name: &'static str, options: &str) -> TestTopic {
        ottla_at(at, &format!("topic create {name} {options}")).succeed();
        TestTopic::existing(at, name)
    }

    /// With 1,050 records, of which 1,000 are to be only in the store.
    pub(crate) fn filled(at: &str, name: &'static str) -> TestTopic {
        let topic = TestTopic::create(at, name, TIERED);
        topic.produce(0..1_050);
        topic.wait_for(OffsetSpec::EarliestLocal, 1_000);
        topic
    }

    pub(crate) fn produce(&self, numbers: Range<i64>) {
        self.runtime.block_on(async {
            let config = ProducerConfig {
                batch_bytes: 10_500,
                linger: Duration::from_secs(10),
                ..ProducerConfig::default()
            };
            let (producer, mut deliveries) = (Producer::new(&self.client, config), Vec::new());
            for number in numbers {
                let value = value(number);
                let record = ProducerRecord {
                    topic: self.name,
                    partition: Some(0),
                    value: Some(value.as_bytes()),
                    timestamp: Some(timestamp(number)),
                    ..ProducerRecord::default()
                };
                deliveries.push(producer.send(record).await.expect("it is accepted"));
            }
            producer.close().await;
            for delivery in deliveries {
                delivery.wait().await.expect("it is acknowledged");
            }
        });
    }

    pub(crate) fn offset(&self, spec: OffsetSpec) -> i64 {
        let (admin, asked) = (
            self.client.admin(),
            [(TopicPartition::new(self.name, 0), spec)].into(),
        );
        let mut found = self
            .runtime
            .block_on(admin.list_offsets(asked, IsolationLevel::ReadCommitted));
        found
            .pop_first()
            .expect("one answer")
            .1
            .expect("an offset")
            .offset
            .0
    }

    pub(crate) fn wait_for(&self, spec: OffsetSpec, offset: i64) {
        eventually(&format!("{spec:?} of {} is {offset}", self.name), || {
            self.offset(spec) == offset
        });
    }

    pub(crate) fn set(&self, configs: &str) -> ottla_tests::Tool {
        ottla_at(
            &self.at,
            &format!(
                "config alter topic {} --yes --set {}",
                self.name,
                configs.replace(' ', " --set ")
            ),
        )
    }

    pub(crate) fn values(&self) -> Vec<String> {
        let line = format!(
            "consume {} --from earliest --exit-at-end -X isolation.level=read_committed",
            self.name
        );
        ottla_at(&self.at, &line)
            .succeed()
            .stdout
            .lines()
            .map(str::to_owned)
            .collect()
    }

    pub(crate) fn expect(&self, numbers: impl Iterator<Item = i64>) {
        let (found, wanted): (_, Vec<_>) = (self.values(), numbers.map(value).collect());
        assert!(
            found == wanted,
            "{} has {} records, which are not the {} expected",
            self.name,
            found.len(),
            wanted.len()
        );
    }
}
