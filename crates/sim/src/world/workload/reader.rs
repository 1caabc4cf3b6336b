//! A client that reads all partitions from the beginning.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_client::consumer::{ConsumerError, FetchedRecords, OffsetResetPolicy};
use ottla_client::{Client, Consumer, ConsumerConfig, IfMissing, StartFrom, TopicPartition};
use ottla_protocol::Offset;
use tokio::time::{Instant, sleep, timeout};

use super::connect::{RETRY_DELAY, connect};
use super::start::AFTER_HEAL_MAX;
use crate::history::{self, HistoryEvent, RecordValue};
use crate::world::evidence::LossEpoch;
use crate::world::shared::{PARTITIONS, RunState, TOPIC, partition_name};

/// More readers than any run has at a time.
const READERS_MAX: history::ClientNumber = 100;
/// How often the reader checks whether it has read everything.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(super) async fn read(shared: RunState, number: history::ClientNumber) -> turmoil::Result {
    let client = connect(&shared).await;
    while client.topic(TOPIC, IfMissing::Fail).await.is_err() {
        sleep(RETRY_DELAY).await;
    }
    let mut reader = ReaderClient::begin(shared, number);
    let mut consumer = reader.consumer_at_positions(&client);
    let mut deadline = None;
    loop {
        if reader.asked != current_loss_epochs(&reader.shared) {
            reader = ReaderClient::begin(reader.shared, reader.number + READERS_MAX);
            consumer = reader.consumer_at_positions(&client);
        }
        if let Some(goal) = reader.shared.read_goal() {
            let position = |partition| reader.positions.get(partition).copied().unwrap_or(0);
            // A partition whose records were all deleted returns nothing that would move the position.
            let reached = |it| position(it).max(reader.shared.deleted_below(*it));
            if goal.iter().all(|(it, end)| reached(it) >= *end) {
                break;
            }
            if Instant::now() > *deadline.get_or_insert_with(|| Instant::now() + AFTER_HEAL_MAX) {
                let positions = &reader.positions;
                reader.shared.report_no_progress(format!(
                    "reader {number} has read up to {positions:?} of {goal:?}"
                ));
                break;
            }
        }
        match timeout(POLL_INTERVAL, consumer.next()).await {
            Ok(Ok(fetched)) => reader.take(&fetched),
            Ok(Err(error)) => {
                reader.failed(&error);
                sleep(RETRY_DELAY).await;
                consumer = reader.consumer_at_positions(&client);
            }
            Err(_nothing) => {}
        }
    }
    for (partition, offset) in &reader.positions {
        reader
            .shared
            .set_read_to(reader.number, *partition, *offset);
    }
    Ok(())
}

/// The loss epochs of the partitions that have valid evidence.
fn current_loss_epochs(shared: &RunState) -> BTreeMap<i32, LossEpoch> {
    let all =
        (0..PARTITIONS).map(|partition| Some((partition, shared.current_loss_epoch(partition)?)));
    all.flatten().collect()
}

/// A reader that starts at the earliest offsets. After a loss of data it is replaced by a new one,
/// with another number, that starts again.
struct ReaderClient {
    shared: RunState,
    number: history::ClientNumber,
    /// The loss epochs in which it reads each partition.
    asked: BTreeMap<i32, LossEpoch>,
    /// The next offset to read of each partition.
    positions: BTreeMap<i32, i64>,
}

impl ReaderClient {
    fn begin(shared: RunState, number: history::ClientNumber) -> ReaderClient {
        ReaderClient {
            asked: current_loss_epochs(&shared),
            shared,
            number,
            positions: (0..PARTITIONS).map(|partition| (partition, 0)).collect(),
        }
    }

    fn consumer_at_positions(&self, client: &Client) -> Consumer {
        let config = ConsumerConfig {
            offset_reset: OffsetResetPolicy::Fail,
            ..ConsumerConfig::default()
        };
        let start = self.positions.iter().map(|(partition, position)| {
            let from = match position {
                0 => StartFrom::Earliest,
                at => StartFrom::Offset(Offset(*at)),
            };
            (TopicPartition::new(TOPIC, *partition), from)
        });
        Consumer::new(client, config, start)
    }

    fn take(&mut self, fetched: &FetchedRecords) {
        let number = fetched.partition.partition;
        let asked = self.asked.get(&number).copied();
        let watermark = HistoryEvent::HighWatermark {
            reader: self.number,
            partition: partition_name(number),
            offset: fetched.high_watermark.0,
        };
        self.shared.record_if_valid(number, asked, watermark);
        self.shared
            .raise_committed(number, fetched.next_offset.0, asked);
        for record in fetched.records() {
            match record {
                Ok(record) => {
                    let read = HistoryEvent::Read {
                        reader: self.number,
                        partition: partition_name(number),
                        offset: record.offset.0,
                        value: value_of(record.value.as_deref().unwrap_or_default()),
                    };
                    self.shared.record_if_valid(number, asked, read);
                }
                Err(error) => self.failed(&error),
            }
        }
        self.positions.insert(number, fetched.next_offset.0);
    }

    /// Ignores errors that a retry can fix, and records those that must never occur.
    fn failed(&mut self, error: &ConsumerError) {
        match error {
            ConsumerError::OutOfRange { partition, .. } => {
                let number = partition.partition;
                let trimmed = self.shared.deleted_below(number);
                let is_gone = !self
                    .shared
                    .is_valid(number, self.asked.get(&number).copied());
                let position = self.positions.entry(number).or_default();
                if *position < trimmed || is_gone {
                    *position = 0;
                    return;
                }
            }
            ConsumerError::Corrupt { .. } | ConsumerError::Oversized { .. } => {}
            ConsumerError::Lookup { .. }
            | ConsumerError::Rejected { .. }
            | ConsumerError::Finished => {
                tracing::debug!(%error, "A fetch failed and is retried");
                return;
            }
        }
        let reason = error.to_string();
        self.shared.record(HistoryEvent::ReadFailed { reason });
    }
}

/// The value at the start of a record; `u64::MAX`, which is never written, if it has none.
pub(in crate::world) fn value_of(bytes: &[u8]) -> RecordValue {
    let digits = bytes.split(|byte| *byte == b':').next().unwrap_or_default();
    let text = std::str::from_utf8(digits).unwrap_or_default();
    text.parse().unwrap_or(RecordValue::MAX)
}
