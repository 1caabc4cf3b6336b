//! Topics in which each key has ten records, spread over the whole log.

use std::time::Duration;

use ottla_client::{Client, TopicPartition};
use ottla_platform::clock;
use ottla_protocol::records::{Batch, BatchBuilder, Compression};
use ottla_tests::client::create_topic;

pub(crate) const RECORDS_PER_KEY: u64 = 10;
const RECORD_BYTES: u64 = 200;
const KEY_BYTES: usize = 12;
/// With their headers, they make 16 KiB.
const BATCH_RECORDS: u64 = 78;
/// The batches that are on their way at the same time.
const LANES: usize = 64;

pub(crate) struct Table {
    pub(crate) partition: TopicPartition,
    pub(crate) keys: u64,
    /// They have each key once. They are built beforehand, so that the load generator does not limit the rate.
    batches: Vec<Batch>,
}

pub(crate) fn key(number: u64) -> String {
    format!("key-{number:08}")
}

impl Table {
    pub(crate) async fn create(client: &Client, name: &str, keys: u64, index: &str) -> Table {
        create_topic(client, name, 1, &[("ottla.key.index", index)]).await;
        const VALUE: &[u8] = &[b'v'; RECORD_BYTES as usize - KEY_BYTES];
        let now_ms = clock::system().now_ms();
        let batches = (0..keys).step_by(BATCH_RECORDS as usize).map(|first| {
            let mut builder = BatchBuilder::new(Compression::None);
            for number in first..keys.min(first + BATCH_RECORDS) {
                builder.push(now_ms, Some(key(number).as_bytes()), Some(VALUE), &[]);
            }
            builder.build().expect("it is not compressed")
        });
        Table {
            batches: batches.collect(),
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

    /// Appends the batches once for each record of a key.
    pub(crate) async fn fill(&self, client: &Client) {
        let lanes = (0..LANES).map(|lane| async move {
            let all = (0..RECORDS_PER_KEY).flat_map(|_| &self.batches);
            for batch in all.skip(lane).step_by(LANES) {
                let appended = client.admin().append_batch(&self.partition, batch).await;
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
