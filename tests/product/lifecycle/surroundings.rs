//! What a broker needs to run every feature: an object store, a folder for tables, and an endpoint for pushes.

use std::sync::{Arc, Mutex};

use ottla_protocol::partitioner::partition_for_key;
use ottla_tests::endpoint::{TestEndpoint, status};
use ottla_tests::wait::until;
use ottla_tests::{BrokerKind, BrokerProcess, Tool};
use tempfile::TempDir;

use crate::product::capture::lake::Lake;
use crate::product::common::job_broker::JobBroker;
use crate::product::common::link_site::Site;
use crate::product::common::run::SETTLED_WITHIN;
use crate::product::common::tiered_topic::DirectoryStore;

pub(super) struct Surroundings {
    pub(super) lake: Lake,
    store: DirectoryStore,
    folder: TempDir,
    endpoint: TestEndpoint,
    /// The bodies of the requests in their order, where a tombstone is `NULL`.
    pushed: Arc<Mutex<Vec<String>>>,
}

impl Surroundings {
    /// The broker has no topics. It backs up all topics to the store, but only when a case asks for it.
    pub(super) fn start() -> (Surroundings, JobBroker) {
        // The records of test transactions have the timestamp 0.
        Surroundings::start_with(&[("log.retention.ms", "-1")])
    }

    pub(super) fn start_with(more: &[(&str, &str)]) -> (Surroundings, JobBroker) {
        let pushed = Arc::new(Mutex::new(Vec::<String>::new()));
        let noted = Arc::clone(&pushed);
        let endpoint = TestEndpoint::start(move |request, _| {
            let is_deletion = request.headers.contains_key("ottla-tombstone");
            let value = if is_deletion { "NULL" } else { &request.body };
            noted.lock().unwrap().push(value.to_owned());
            status("204 No Content")
        });
        let around = Surroundings {
            lake: Lake(tempfile::tempdir().unwrap()),
            store: DirectoryStore::new(),
            folder: tempfile::tempdir().unwrap(),
            endpoint,
            pushed,
        };
        let tables = format!("file://{}", around.lake.0.path().display());
        let settings = around
            .store
            .settings()
            .with("ottla.remote.backup", "true")
            .with("ottla.remote.backup.interval.ms", "3600000")
            .with("ottla.remote.delete.delay.ms", "3600000")
            .with("ottla.capture.url", &tables)
            .with("ottla.push.allowed.urls", &around.endpoint.url)
            .with("log.cleaner.backoff.ms", "100");
        let settings = more.iter().fold(settings, |all, it| all.with(it.0, it.1));
        let broker = BrokerProcess::start(BrokerKind::Ottla, settings).expect("the broker starts");
        (around, JobBroker(broker))
    }

    /// A path for a backup.
    pub(super) fn file(&self, name: &str) -> String {
        self.folder.path().join(name).display().to_string()
    }

    /// Creates the subscription `p`, which sends all records of the topic in the order of their keys.
    pub(super) fn subscribe(&self, broker: &JobBroker, topic: &str) {
        broker.run(&format!(
            "push create p --topic {topic} --url {} --order key --from earliest",
            self.endpoint.url
        ));
    }

    /// Waits for that many requests, and checks that they are these.
    pub(super) fn expect_pushed(&self, expected: &[&str]) {
        let has_all = || {
            let pushed = self.pushed.lock().unwrap().clone();
            (pushed.len() >= expected.len()).then_some(pushed)
        };
        assert_eq!(
            until(&format!("{expected:?} are pushed"), SETTLED_WITHIN, has_all),
            expected
        );
    }
}

/// For links, and for the committed records of a topic.
pub(super) fn site_of(broker: &JobBroker) -> Site {
    Site(broker.0.bootstrap())
}

/// Writes a record for each `KEY:VALUE`, where the value `NULL` makes a tombstone.
pub(super) fn write(broker: &JobBroker, topic: &str, records: &[&str]) {
    broker
        .tool(&format!("produce {topic} --key-separator : --null NULL"))
        .stdin(records.join("\n"))
        .succeed();
}

/// Appends a record with the key `ann`, unless that key has a record after the expected offset.
pub(super) fn append(broker: &JobBroker, topic: &str, value: &str, expected: i64) -> Tool {
    broker.tool(&format!(
        "produce {topic} --key ann --value {value} --header ottla-expected-key-offset={expected}"
    ))
}

pub(super) fn expect_conflict(append: Tool) {
    append.fail().expect_error_text("INVALID_UPDATE_VERSION");
}

/// A key that belongs in the second of two partitions.
pub(super) fn moving_key() -> String {
    (0..)
        .map(|it| format!("k{it}"))
        .find(|it| partition_for_key(it.as_bytes(), 2) == 1)
        .unwrap()
}
