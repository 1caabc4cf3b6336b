//! Topics in which each key has ten records, spread over the whole log.

use std::time::Duration;

use ottla_client::{Client, TopicPartition};
use ottla_platform::clock;
use ottla_protocol::records::{BatchBuilder, Compression};
use ottla_tests::client::create_topic;

pub(crate) const RECORDS_PER_KEY: u64 = 10;
const RECORD_BYTES: u64 = 200;
const KEY_BYTES: usize = 12;
/// With their headers, they make 16 KiB.
const BATCH_RECORDS: u64 = 78;
/// The batches that are on their way at the same time.
const LANES: u64 = 64;

pub(crate) struct Table {
    pub(crate) partition: TopicPartition,
    pub(crate) keys: u64,
}

pub(crate) fn key(number: u64) -> Vec<u8> {
    let mut key = *b"key-00000000";
    let mut rest = number;
    for digit in key[4..].iter_mut().rev() {
        (*digit, rest) = (b'0' + (rest % 10) as u8, rest / 10);
    }
    key.to_vec()
}

impl Table {
    pub(crate) async fn create(client: &Client, name: &str, keys: u64, index: &str) -> Table {
        create_topic(client, name, 1, &[("ottla.key.index", index)]).await;
        Table {
            partition: TopicPartition::new(name, 0),
            keys,
        }
    }

    pub(crate) fn records(&self) -> u64 {
        self.keys * RECORDS_PER_KEY
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.records() * RECORD_BYTES
    }

    pub(crate) async fn fill(&self, client: &Client) {
        const VALUE: &[u8] = &[b'v'; RECORD_BYTES as usize - KEY_BYTES];
        let lanes = (0..LANES).map(|lane| async move {
            let step = (LANES * BATCH_RECORDS) as usize;
            for first in (lane * BATCH_RECORDS..self.records()).step_by(step) {
                let (mut builder, now_ms) = (
                    BatchBuilder::new(Compression::None),
                    clock::system().now_ms(),
                );
                for number in first..self.records().min(first + BATCH_RECORDS) {
                    builder.push(now_ms, Some(&key(number % self.keys)), Some(VALUE), &[]);
                }
                let batch = builder.build().expect("it is not compressed");
                let appended = client.admin().append_batch(&self.partition, &batch).await;
                appended.expect("the batch is appended");
            }
        });
        futures::future::join_all(lanes).await;
    }

    pub(crate) async fn wait_for_index(&self, client: &Client) {
        loop {
            let status = client.key_index_status(&self.partition).await;
            if status.expect("the leader responds").pending_offsets == 0 {
                return;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }
}
