//! How the clients of jobs write and read. A write is repeated until its result is known.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use ottla_client::{Client, Consumer, ConsumerConfig, IsolationLevel, StartFrom, TopicPartition};
use ottla_platform::clock::Clock;
use ottla_platform::sim::SimClock;
use ottla_protocol::records::{BatchBuilder, Compression, ProducerStamp, Record};
use ottla_protocol::{ErrorCode, Offset};
use tokio::time::sleep;

use crate::world::shared::RunState;
use crate::world::workload::connect::{RETRY_DELAY, connect};

pub(in crate::world::workload) fn now_ms() -> i64 {
    SimClock::default().now_ms()
}

/// The numbers in a key, a value or a header, which are separated by spaces.
pub(in crate::world::workload) fn numbers_in(bytes: Option<&[u8]>) -> Vec<u64> {
    let text = String::from_utf8_lossy(bytes.unwrap_or_default());
    text.split_whitespace()
        .map(|it| it.parse().expect("the clients write only numbers"))
        .collect()
}

/// An idempotent producer for one partition.
pub(in crate::world::workload) struct PartitionWriter {
    client: Client,
    partition: TopicPartition,
    stamp: ProducerStamp,
}

impl PartitionWriter {
    pub(in crate::world::workload) async fn new(
        shared: &RunState,
        topic: &str,
        partition: i32,
    ) -> PartitionWriter {
        let client = connect(shared).await;
        PartitionWriter {
            stamp: new_producer(&client).await,
            client,
            partition: TopicPartition::new(topic, partition),
        }
    }

    /// Returns `None` if the batch has an unexpected offset.
    pub(in crate::world::workload) async fn append(
        &mut self,
        fill: impl FnOnce(&mut BatchBuilder),
    ) -> Option<Offset> {
        let mut builder = BatchBuilder::new(Compression::None).with_producer(self.stamp);
        fill(&mut builder);
        let batch = builder.build().expect("it is not compressed");
        loop {
            match self
                .client
                .admin()
                .append_batch(&self.partition, &batch)
                .await
            {
                Ok(offset) => {
                    self.stamp.base_sequence += batch.header.record_count;
                    return Some(offset);
                }
                Err(failure) if failure.error.code() == Some(ErrorCode::InvalidUpdateVersion) => {
                    // Kafka's clients also go on with another epoch.
                    (self.stamp.producer_epoch.0, self.stamp.base_sequence) =
                        (self.stamp.producer_epoch.0 + 1, 0);
                    return None;
                }
                Err(failure) => {
                    tracing::debug!(partition = %self.partition, error = %failure.error, "A batch is sent again")
                }
            }
            sleep(RETRY_DELAY).await;
        }
    }
}

async fn new_producer(client: &Client) -> ProducerStamp {
    loop {
        match client.admin().new_producer().await {
            Ok(stamp) => return stamp,
            Err(_) => sleep(RETRY_DELAY).await,
        }
    }
}

/// Reads partitions from their start.
pub(super) struct RecordReader {
    client: Client,
    isolation: IsolationLevel,
    positions: BTreeMap<TopicPartition, Offset>,
    consumer: Option<Consumer>,
    fetched: VecDeque<(Arc<str>, Record)>,
}

impl RecordReader {
    pub(super) async fn new(
        shared: &RunState,
        partitions: impl IntoIterator<Item = (&str, i32)>,
        isolation: IsolationLevel,
    ) -> RecordReader {
        let positions = partitions
            .into_iter()
            .map(|(topic, number)| (TopicPartition::new(topic, number), Offset::ZERO))
            .collect();
        RecordReader {
            client: connect(shared).await,
            isolation,
            positions,
            consumer: None,
            fetched: VecDeque::new(),
        }
    }

    /// Returns the next record with its topic. It can be canceled.
    pub(super) async fn next(&mut self) -> (Arc<str>, Record) {
        loop {
            if let Some(next) = self.fetched.pop_front() {
                return next;
            }
            let config = ConsumerConfig {
                isolation: self.isolation,
                ..ConsumerConfig::default()
            };
            let starts = self
                .positions
                .iter()
                .map(|(partition, offset)| (partition.clone(), StartFrom::Offset(*offset)));
            match self
                .consumer
                .get_or_insert_with(|| Consumer::new(&self.client, config, starts))
                .next()
                .await
            {
                Ok(fetched) => {
                    let records = fetched.records().map(|it| {
                        (
                            Arc::clone(&fetched.partition.topic),
                            it.expect("the batch is intact"),
                        )
                    });
                    self.fetched.extend(records);
                    self.positions
                        .insert(fetched.partition.clone(), fetched.next_offset);
                }
                Err(error) => {
                    tracing::debug!(%error, "A consumer starts again");
                    self.consumer = None;
                    sleep(RETRY_DELAY).await;
                }
            }
        }
    }
}
