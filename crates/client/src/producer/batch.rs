//! A batch of records, and its outcome.
//!
//! Invariant: every batch gets an outcome. One that is dropped without, as when the runtime shuts down, fails as
//! `Closed`.

use std::sync::{Arc, OnceLock};

use ottla_protocol::records::{Batch, BatchBuilder, Compression, ProducerStamp};
use ottla_protocol::{Offset, ProducerEpoch};
use tokio::sync::Notify;
use tokio::time::Instant;

use super::error::ProducerError;
use super::record::{Delivery, ProducerRecord};
use crate::partition::TopicPartition;

/// Where a batch was appended.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct BatchAppendInfo {
    /// The first record's offset, if the broker reported it.
    pub(super) base_offset: Option<Offset>,
    /// The broker's timestamp for all records, if the topic uses it.
    pub(super) log_append_time_ms: Option<i64>,
}

impl BatchAppendInfo {
    /// Appended as far as is known, at an unknown offset.
    pub(super) const UNKNOWN: BatchAppendInfo = BatchAppendInfo {
        base_offset: None,
        log_append_time_ms: None,
    };
}

/// The outcome of a batch, for the deliveries of its records.
#[derive(Debug)]
pub(super) struct BatchOutcome {
    partition: TopicPartition,
    result: OnceLock<Result<BatchAppendInfo, ProducerError>>,
    done: Notify,
}

impl BatchOutcome {
    pub(super) fn partition(&self) -> &TopicPartition {
        &self.partition
    }

    pub(super) async fn wait(&self) -> Result<BatchAppendInfo, ProducerError> {
        loop {
            let done = self.done.notified();
            if let Some(result) = self.result.get() {
                return result.clone();
            }
            done.await;
        }
    }

    /// Sets the result, unless it is set.
    fn settle(&self, result: Result<BatchAppendInfo, ProducerError>) {
        let _ = self.result.set(result);
        self.done.notify_waiters();
    }
}

/// Producer id and epoch.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct ProducerIdentity {
    pub(crate) id: i64,
    pub(crate) epoch: ProducerEpoch,
}

/// Producer id, epoch and first sequence of a batch, by which brokers recognize duplicates.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Stamp {
    pub(super) identity: ProducerIdentity,
    pub(super) base_sequence: i32,
}

/// A batch in a partition's queue or in flight.
#[derive(Debug)]
pub(super) struct PendingBatch {
    /// Its position among the partition's batches: a lower one was opened earlier.
    pub(super) order: u64,
    pub(super) opened: Instant,
    /// Failed attempts.
    pub(super) failures: u32,
    pub(super) last_failure: Option<String>,
    /// Whether it may have been appended: it was written to a socket, and nothing proves that it was not appended.
    pub(super) is_in_doubt: bool,
    /// Earliest time of the next attempt.
    pub(super) not_before: Option<Instant>,
    /// Assigned when the batch is first sent.
    pub(super) stamp: Option<Stamp>,
    /// Memory accounted for the batch.
    pub(super) charged_bytes: usize,
    content: BatchContent,
    outcome: Arc<BatchOutcome>,
}

#[derive(Debug)]
enum BatchContent {
    Open(BatchBuilder),
    /// Encoded for a stamp; another stamp needs another header.
    Built(Batch, Option<Stamp>),
    /// Taken out to be encoded, which failed.
    Gone,
}

impl PendingBatch {
    pub(super) fn new(
        partition: TopicPartition,
        order: u64,
        opened: Instant,
        compression: Compression,
        level: Option<i32>,
    ) -> Self {
        PendingBatch {
            order,
            opened,
            failures: 0,
            last_failure: None,
            is_in_doubt: false,
            not_before: None,
            stamp: None,
            charged_bytes: 0,
            content: BatchContent::Open(BatchBuilder::new(compression).with_level(level)),
            outcome: Arc::new(BatchOutcome {
                partition,
                result: OnceLock::new(),
                done: Notify::new(),
            }),
        }
    }

    /// Allocates the memory for this many more bytes of records, if the batch is open.
    pub(super) fn reserve(&mut self, bytes: usize) {
        if let BatchContent::Open(builder) = &mut self.content {
            builder.reserve(bytes);
        }
    }

    /// Adds a record. Only for a batch that is still open.
    pub(super) fn push(
        &mut self,
        record: &ProducerRecord<'_>,
        timestamp: i64,
        charge_bytes: usize,
    ) -> Delivery {
        let BatchContent::Open(builder) = &mut self.content else {
            unreachable!("records are pushed to the open batch of a queue only");
        };
        let index = builder.record_count();
        builder.push(timestamp, record.key, record.value, record.headers);
        self.charged_bytes += charge_bytes;
        Delivery {
            outcome: self.outcome.clone(),
            index,
            timestamp,
        }
    }

    /// The uncompressed size of an open batch, and the size on the wire of an encoded one.
    pub(super) fn size_bytes(&self) -> usize {
        match &self.content {
            BatchContent::Open(builder) => builder.uncompressed_size_bytes(),
            BatchContent::Built(batch, _) => batch.size_bytes(),
            BatchContent::Gone => 0,
        }
    }

    pub(super) fn record_count(&self) -> i32 {
        match &self.content {
            BatchContent::Open(builder) => builder.record_count(),
            BatchContent::Built(batch, _) => batch.header.record_count,
            BatchContent::Gone => 0,
        }
    }

    pub(super) fn partition(&self) -> &TopicPartition {
        self.outcome.partition()
    }

    /// The batch to send: encoded by the first call, and with a new header if the stamp has changed.
    pub(super) fn encode(&mut self) -> Result<Batch, ProducerError> {
        let stamp = self.stamp;
        let batch = match std::mem::replace(&mut self.content, BatchContent::Gone) {
            BatchContent::Open(builder) => {
                let builder = match stamp {
                    Some(stamp) => builder.with_producer(record_stamp(stamp)),
                    None => builder,
                };
                builder
                    .build()
                    .map_err(|error| ProducerError::Compression(error.to_string()))?
            }
            BatchContent::Built(batch, known) if known == stamp => batch,
            BatchContent::Built(batch, _) => restamped(batch, stamp),
            BatchContent::Gone => return Err(ProducerError::Closed),
        };
        self.content = BatchContent::Built(batch.clone(), stamp);
        Ok(batch)
    }

    /// Completes the deliveries of all its records.
    pub(super) fn complete(self, result: Result<BatchAppendInfo, ProducerError>) {
        self.outcome.settle(result);
    }
}

impl Drop for PendingBatch {
    fn drop(&mut self) {
        self.outcome.settle(Err(ProducerError::Closed));
    }
}

fn record_stamp(stamp: Stamp) -> ProducerStamp {
    ProducerStamp {
        producer_id: stamp.identity.id,
        producer_epoch: stamp.identity.epoch,
        base_sequence: stamp.base_sequence,
        transactional: false,
    }
}

fn restamped(mut batch: Batch, stamp: Option<Stamp>) -> Batch {
    use ottla_protocol::records::{NO_PRODUCER_ID, NO_SEQUENCE};
    let header = &mut batch.header;
    (
        header.producer_id,
        header.producer_epoch,
        header.base_sequence,
    ) = match stamp {
        Some(stamp) => (stamp.identity.id, stamp.identity.epoch, stamp.base_sequence),
        None => (NO_PRODUCER_ID, ProducerEpoch::NONE, NO_SEQUENCE),
    };
    batch.with_length_and_crc()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn batch() -> PendingBatch {
        PendingBatch::new(
            TopicPartition::new("t", 0),
            0,
            Instant::now(),
            Compression::Lz4,
            None,
        )
    }

    fn stamp(epoch: i16, base_sequence: i32) -> Stamp {
        Stamp {
            identity: ProducerIdentity {
                id: 7,
                epoch: ProducerEpoch(epoch),
            },
            base_sequence,
        }
    }

    fn record(value: &[u8]) -> ProducerRecord<'_> {
        ProducerRecord {
            value: Some(value),
            ..ProducerRecord::default()
        }
    }

    #[tokio::test]
    async fn each_record_gets_its_own_offset_and_timestamp() {
        let mut batch = batch();
        let first = batch.push(&record(b"a"), 5, 1);
        let second = batch.push(&record(b"b"), 6, 1);
        batch.complete(Ok(BatchAppendInfo {
            base_offset: Some(Offset(40)),
            log_append_time_ms: None,
        }));
        let (first, second) = (first.wait().await.unwrap(), second.wait().await.unwrap());
        assert_eq!((first.offset, first.timestamp), (Some(Offset(40)), 5));
        assert_eq!((second.offset, second.timestamp), (Some(Offset(41)), 6));
    }

    #[tokio::test]
    async fn a_dropped_batch_fails_its_records() {
        let mut batch = batch();
        let delivery = batch.push(&record(b"a"), 5, 1);
        drop(batch);
        assert!(matches!(delivery.wait().await, Err(ProducerError::Closed)));
    }

    #[test]
    fn a_batch_is_encoded_once_and_restamped_without_changing_its_records() {
        let mut batch = batch();
        batch.push(&record(b"a"), 5, 1);
        batch.stamp = Some(stamp(0, 3));
        let first = batch.encode().unwrap();
        assert_eq!(batch.encode().unwrap(), first);
        batch.stamp = Some(stamp(1, 0));
        let second = batch.encode().unwrap();
        second.verify_crc().unwrap();
        assert_eq!(second.payload, first.payload);
        assert_eq!(
            (second.header.producer_epoch, second.header.base_sequence),
            (ProducerEpoch(1), 0)
        );
    }
}
