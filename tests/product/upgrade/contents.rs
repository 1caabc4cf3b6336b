//! Fills a data directory, and checks that everything is still there.
//!
//! Existing contents must not be changed, since the archives have them; new kinds of data go into a
//! list of their own.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_client::TopicPartition;
use ottla_client::admin::{
    AlterConfigOp, CommittedOffset, ConfigOperation, ConfigResource, ListedOffset,
};
use ottla_client::consumer::{Consumer, ConsumerConfig, OffsetResetPolicy, StartFrom};
use ottla_client::{Client, IsolationLevel, OffsetSpec, Producer, ProducerConfig, ProducerRecord};
use ottla_protocol::Offset;
use ottla_protocol::records::{Compression, Record};
use ottla_tests::client::{create_topic, end_offsets};
use tokio::time::timeout;

use crate::product::upgrade::ledger;

pub(crate) struct TopicContents {
    name: &'static str,
    partitions: i32,
    /// The number of records per partition.
    records: u64,
    codec: Compression,
    /// The number of different keys, which repeat in turn; `None` for records without keys.
    key_count: Option<u64>,
    configs: &'static [(&'static str, &'static str)],
}

const TOPICS: &[TopicContents] = &[
    TopicContents {
        name: "plain",
        partitions: 2,
        records: 4_000,
        codec: Compression::None,
        key_count: None,
        configs: &[("segment.bytes", "1048576")],
    },
    compressed("gzip", Compression::Gzip),
    compressed("snappy", Compression::Snappy),
    compressed("lz4", Compression::Lz4),
    compressed("zstd", Compression::Zstd),
    TopicContents {
        name: "table",
        partitions: 1,
        records: 4_000,
        codec: Compression::None,
        key_count: Some(50),
        configs: &[
            ("segment.bytes", "1048576"),
            ("cleanup.policy", "compact"),
            ("min.cleanable.dirty.ratio", "0.01"),
        ],
    },
];
/// The records of this partition below this offset were deleted with DeleteRecords.
const DELETED_RECORDS: (&str, i32, i64) = ("plain", 1, 3_000);
const DELETED_TOPIC: &str = "gone";
const GROUP: &str = "readers";
const CHANGED_CONFIG: (&str, &str, &str) = ("plain", "retention.ms", "77700000000000");
const VALUE_BYTES: usize = 1_000;
/// The number of records that the current program adds to each partition.
const ADDED: u64 = 20;
const NEXT_RECORDS_MAX: Duration = Duration::from_secs(30);

const fn compressed(name: &'static str, codec: Compression) -> TopicContents {
    TopicContents {
        name,
        partitions: 1,
        records: 200,
        codec,
        key_count: None,
        configs: &[],
    }
}

/// Fills an empty broker.
pub(crate) async fn fill(client: &Client) {
    for topic in TOPICS {
        create_topic(client, topic.name, topic.partitions, topic.configs).await;
        topic.write(client, 0, topic.records).await;
    }
    let (topic, partition, before) = DELETED_RECORDS;
    let request = [(TopicPartition::new(topic, partition), Offset(before))];
    let response = client.admin().delete_records(request.into()).await;
    response
        .into_values()
        .for_each(|outcome| assert_eq!(outcome.ok(), Some(Offset(before))));
    create_topic(client, DELETED_TOPIC, 1, &[]).await;
    let response = client
        .admin()
        .delete_topics(&[DELETED_TOPIC])
        .await
        .expect("a response");
    response
        .into_iter()
        .for_each(|outcome| outcome.expect("the topic is deleted"));
    let (topic, name, value) = CHANGED_CONFIG;
    let change = AlterConfigOp {
        name: name.to_owned(),
        operation: ConfigOperation::Set(value.to_owned()),
    };
    let resource = ConfigResource::Topic(topic.to_owned());
    let admin = client.admin();
    let response = admin.alter_configs(&resource, &[change], false).await;
    response.expect("the config is set");
    commit(client).await;
    ledger::fill(client).await;
}

/// Panics if anything is missing or wrong. The current program has added records `times_added`
/// times.
pub(crate) async fn check(client: &Client, times_added: u64) {
    for topic in TOPICS {
        topic
            .check(client, topic.records + times_added * ADDED)
            .await;
    }
    let listed = client.admin().list_topics().await.expect("a response");
    assert!(listed.iter().all(|topic| &*topic.name != DELETED_TOPIC));
    let (topic, name, value) = CHANGED_CONFIG;
    let resource = ConfigResource::Topic(topic.to_owned());
    let configs = client.admin().describe_configs(&resource, false).await;
    let configs = configs.expect("a response");
    let set = configs.iter().find(|config| config.name == name);
    assert_eq!(set.and_then(|config| config.value.as_deref()), Some(value));
    assert_eq!(committed(client).await, offsets());
    ledger::check(client).await;
}

/// Panics if anything is missing or wrong after the restore of a backup.
pub(crate) async fn check_restored(client: &Client) {
    for topic in TOPICS {
        for partition in 0..topic.partitions {
            topic.check_restored(client, partition).await;
        }
    }
    assert_eq!(committed(client).await, offsets());
    ledger::check_restored(client).await;
}

/// Adds more records after the existing ones.
pub(crate) async fn add(client: &Client, times_added: u64) {
    for topic in TOPICS {
        let from = topic.records + times_added * ADDED;
        topic.write(client, from, from + ADDED).await;
    }
}

impl TopicContents {
    async fn write(&self, client: &Client, from: u64, to: u64) {
        let config = ProducerConfig {
            compression: self.codec,
            ..ProducerConfig::default()
        };
        let producer = Producer::new(client, config);
        let mut sent = Vec::new();
        for partition in 0..self.partitions {
            for number in from..to {
                let key = self.key(number);
                let value = self.value(partition, number);
                let record = ProducerRecord {
                    topic: self.name,
                    partition: Some(partition),
                    key: key.as_ref().map(<[u8; 8]>::as_slice),
                    value: Some(&value),
                    ..ProducerRecord::default()
                };
                let delivery = producer.send(record).await;
                sent.push(delivery.unwrap_or_else(|error| panic!("{}: {error}", self.name)));
            }
        }
        for delivery in sent {
            let outcome = delivery.wait().await;
            outcome.unwrap_or_else(|error| panic!("{}: {error}", self.name));
        }
        producer.close().await;
    }

    fn key(&self, number: u64) -> Option<[u8; 8]> {
        self.key_count.map(|keys| (number % keys).to_be_bytes())
    }

    fn value(&self, partition: i32, number: u64) -> Vec<u8> {
        let text = format!("{}-{partition} {number} ", self.name);
        let mut value = text.repeat(VALUE_BYTES / text.len() + 1).into_bytes();
        value.truncate(VALUE_BYTES);
        value
    }

    /// Every record is as it was written. Of a compacted topic, only the latest record of each key
    /// has to be there.
    async fn check(&self, client: &Client, records: u64) {
        let name = self.name;
        let ends = end_offsets(client, name, self.partitions).await;
        for (partition, end) in (0..).zip(ends) {
            assert_eq!(u64::try_from(end), Ok(records), "{name}-{partition}");
            let start = start_of(client, name, partition).await;
            let expected = if (name, partition) == (DELETED_RECORDS.0, DELETED_RECORDS.1) {
                DELETED_RECORDS.2
            } else {
                0
            };
            assert_eq!(start, expected, "{name}-{partition}");
            let read = read(client, name, partition, IsolationLevel::ReadUncommitted).await;
            for record in &read {
                let number = u64::try_from(record.offset.0).expect("not negative");
                let value = record.value.as_deref();
                assert_eq!(value, Some(&*self.value(partition, number)), "{number}");
                let key = self.key(number);
                assert_eq!(record.key.as_deref(), key.as_ref().map(<[u8; 8]>::as_slice));
            }
            let offsets: Vec<i64> = read.iter().map(|record| record.offset.0).collect();
            let newest = match self.key_count {
                None => start..end,
                Some(keys) => end - i64::try_from(keys).expect("few")..end,
            };
            let missing = newest
                .into_iter()
                .find(|it| offsets.binary_search(it).is_err());
            assert_eq!(missing, None, "{name}-{partition}");
        }
    }

    /// A compacted partition begins at its first record, if the backup does not have its start.
    async fn check_restored(&self, client: &Client, partition: i32) {
        let name = self.name;
        let mut read = read(client, name, partition, IsolationLevel::ReadUncommitted).await;
        let mut first = 0;
        if let Some(keys) = self.key_count {
            first = self.records - keys;
            read.drain(
                ..read
                    .len()
                    .saturating_sub(usize::try_from(keys).expect("few")),
            );
        } else if (name, partition) == (DELETED_RECORDS.0, DELETED_RECORDS.1) {
            first = DELETED_RECORDS.2.cast_unsigned();
        }
        let count = u64::try_from(read.len());
        assert_eq!(count, Ok(self.records - first), "{name}-{partition}");
        for (number, record) in (first..).zip(read) {
            let (key, value) = (self.key(number), self.value(partition, number));
            assert_eq!(
                record.offset.0.cast_unsigned(),
                number,
                "{name}-{partition}"
            );
            assert_eq!(record.key.as_deref(), key.as_ref().map(<[u8; 8]>::as_slice));
            assert_eq!(record.value.as_deref(), Some(&*value), "{name} {number}");
        }
    }
}

async fn start_of(client: &Client, topic: &str, partition: i32) -> i64 {
    let request = [(TopicPartition::new(topic, partition), OffsetSpec::Earliest)];
    let response = client
        .admin()
        .list_offsets(request.into(), IsolationLevel::ReadUncommitted)
        .await;
    let mut response = response.into_values();
    let found: ListedOffset = response
        .next()
        .expect("one was asked for")
        .expect("an offset");
    found.offset.0
}

/// Reads all records of a partition, up to its end.
pub(crate) async fn read(
    client: &Client,
    topic: &str,
    partition: i32,
    isolation: IsolationLevel,
) -> Vec<Record> {
    let ends = end_offsets(client, topic, partition + 1).await;
    let end = ends.last().copied().unwrap_or(0);
    let name = TopicPartition::new(topic, partition);
    let config = ConsumerConfig {
        isolation,
        offset_reset: OffsetResetPolicy::Fail,
        ..ConsumerConfig::default()
    };
    let mut consumer = Consumer::new(client, config, [(name.clone(), StartFrom::Earliest)]);
    let mut records = Vec::new();
    while consumer.position(&name).unwrap_or_default() < Offset(end) {
        let fetched = timeout(NEXT_RECORDS_MAX, consumer.next()).await;
        let fetched = fetched.unwrap_or_else(|_| panic!("{topic}-{partition} has no end"));
        let fetched = fetched.unwrap_or_else(|error| panic!("{error}"));
        for record in fetched.records() {
            records.push(record.unwrap_or_else(|error| panic!("{error}")));
        }
    }
    records
}

fn offsets() -> BTreeMap<TopicPartition, i64> {
    let offset = |(partition, offset)| (TopicPartition::new("plain", partition), offset);
    [(0, 17), (1, 3_017)].map(offset).into()
}

async fn commit(client: &Client) {
    let offsets_to_commit = offsets().into_iter();
    let offsets_to_commit =
        offsets_to_commit.map(|(at, offset)| (at, CommittedOffset::new(Offset(offset))));
    let response = client
        .admin()
        .commit_group_offsets(GROUP, &offsets_to_commit.collect())
        .await;
    for (partition, outcome) in response.expect("the group accepts offsets") {
        outcome.unwrap_or_else(|error| panic!("{partition}: {error}"));
    }
}

async fn committed(client: &Client) -> BTreeMap<TopicPartition, i64> {
    let response = client.admin().group_offsets(GROUP).await;
    let response = response.unwrap_or_else(|error| panic!("no offsets of {GROUP}: {error}"));
    let offset = |(at, outcome): (TopicPartition, Result<CommittedOffset, _>)| {
        let committed = outcome.unwrap_or_else(|error| panic!("{at}: {error}"));
        (at, committed.offset.0)
    };
    response.into_iter().map(offset).collect()
}
