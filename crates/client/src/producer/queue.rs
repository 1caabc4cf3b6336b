//! The batches of one partition: their order, their sequences and their retries. Pure.
//!
//! Invariants:
//! - Batches are sent in the order in which they were opened. A batch that failed returns to its position.
//! - A batch keeps its sequence until it is *known* not to be in the log with it. OUT_OF_ORDER_SEQUENCE_NUMBER
//!   proves that once every earlier batch is complete.
//! - While a batch is retried, no other is in flight (Kafka remembers five batches; more would be in doubt).
//! - The first batch is sent alone until it is in the log: a broker that does not know the producer yet accepts any
//!   first sequence, so that a second batch could overtake it.
//! - After a batch that may be in the log was discarded, the next one may meet a gap. Then the partition restarts
//!   with the next epoch and sequence 0 (KIP-360). Epochs are per partition, as is the broker's producer state.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use ottla_protocol::records::Compression;
use ottla_protocol::{ErrorCode, ProducerEpoch};
use tokio::time::Instant;

use super::batch::{BatchAppendInfo, PendingBatch, ProducerIdentity, Stamp};
use super::error::ProducerError;
use super::record::{Delivery, ProducerRecord};
use crate::partition::TopicPartition;

/// The producer's settings that a queue needs.
#[derive(Clone, Debug)]
pub(super) struct QueueSettings {
    pub(super) batch_bytes: usize,
    pub(super) compression: Compression,
    pub(super) compression_level: Option<i32>,
    pub(super) in_flight_max: usize,
    pub(super) delivery_timeout: Duration,
}

/// How a record was added.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum PushResult {
    Joined,
    Opened,
    /// It opened a batch after closing the one before, which can be sent now.
    ClosedAndOpened,
}

/// The result of sending a batch.
#[derive(Clone, Debug)]
pub(super) enum SendResult {
    Appended(BatchAppendInfo),
    Rejected {
        code: ErrorCode,
        detail: Option<String>,
    },
    /// There was no response, or it did not include this batch.
    Lost(String),
    /// The request was not sent.
    NotSent(String),
    /// The batch could not be encoded.
    Unsendable(ProducerError),
}

/// A completed batch and the result for its records; `None` if it waits in the queue for a retry.
pub(super) type CompletedBatch = Option<(PendingBatch, Result<BatchAppendInfo, ProducerError>)>;

#[derive(Debug)]
pub(super) struct PartitionQueue {
    partition: TopicPartition,
    open: Option<PendingBatch>,
    waiting: VecDeque<PendingBatch>,
    /// The `order` of each batch in flight.
    in_flight: BTreeSet<u64>,
    next_order: u64,
    identity: Option<ProducerIdentity>,
    next_sequence: i32,
    /// Whether a batch of `identity` is in the log.
    is_producer_known: bool,
    /// A producer id whose epochs are used up in this partition.
    exhausted_id: Option<i64>,
    /// The last discarded batch with a sequence: after it the broker may see a gap.
    gap: Option<u64>,
    /// Restart with the next epoch as soon as nothing is in flight.
    must_restart: bool,
}

impl PartitionQueue {
    pub(super) fn new(partition: TopicPartition) -> Self {
        PartitionQueue {
            partition,
            open: None,
            waiting: VecDeque::new(),
            in_flight: BTreeSet::new(),
            next_order: 0,
            identity: None,
            next_sequence: 0,
            is_producer_known: false,
            exhausted_id: None,
            gap: None,
            must_restart: false,
        }
    }

    /// Whether a record of this size would open a new batch.
    pub(super) fn would_open(&self, size_bytes: usize, settings: &QueueSettings) -> bool {
        match &self.open {
            None => true,
            Some(open) => open.size_bytes() + size_bytes > settings.batch_bytes,
        }
    }

    /// Adds a record of about `size_bytes`. `now` is called only if the record opens a batch.
    pub(super) fn push(
        &mut self,
        record: &ProducerRecord<'_>,
        size_bytes: usize,
        timestamp: i64,
        now: impl FnOnce() -> Instant,
        settings: &QueueSettings,
    ) -> (Delivery, PushResult) {
        let pushed = match (self.would_open(size_bytes, settings), self.open.is_some()) {
            (false, _) => PushResult::Joined,
            (true, true) => PushResult::ClosedAndOpened,
            (true, false) => PushResult::Opened,
        };
        // A batch that follows a full one will probably be as large, and is then not copied while it grows.
        let expected_bytes = self.open.as_ref().map(PendingBatch::size_bytes);
        if pushed != PushResult::Joined {
            self.close_open_batch();
        }
        let partition = &self.partition;
        let next_order = &mut self.next_order;
        let open = self.open.get_or_insert_with(|| {
            *next_order += 1;
            PendingBatch::new(
                partition.clone(),
                *next_order,
                now(),
                settings.compression,
                settings.compression_level,
            )
        });
        if let (PushResult::ClosedAndOpened, Some(bytes)) = (pushed, expected_bytes) {
            open.reserve(bytes.min(settings.batch_bytes));
        }
        (open.push(record, timestamp, size_bytes), pushed)
    }

    /// Closes the open batch, which can be sent from now on.
    pub(super) fn close_open_batch(&mut self) {
        self.waiting.extend(self.open.take());
    }

    pub(super) fn open_batch(&self) -> Option<&PendingBatch> {
        self.open.as_ref()
    }

    pub(super) fn has_closed_batches(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Whether the next batch may be sent now; the open one counts if it `is_due`.
    pub(super) fn may_send(&self, now: Instant, is_due: bool, settings: &QueueSettings) -> bool {
        let Some(next) = self.next(is_due) else {
            return false;
        };
        if next.not_before.is_some_and(|moment| moment > now) {
            return false;
        }
        let is_first = self.identity.is_some() && !self.is_producer_known;
        if self.must_restart || is_first || next.stamp.is_some() {
            return self.in_flight.is_empty();
        }
        // A broker recognizes the last five batches. One that hangs on its way to a former leader must still be
        // among them when it is retried, whatever the next leader has appended meanwhile.
        let oldest = self.in_flight.first().copied().unwrap_or(next.order);
        let is_known_again = next.order.saturating_sub(oldest) < settings.in_flight_max as u64;
        // A retried batch without a sequence may be older than all that are in flight.
        is_known_again && self.in_flight.len() < settings.in_flight_max
    }

    /// The size of the next batch; the open one counts if it `is_due`.
    pub(super) fn next_size_bytes(&self, is_due: bool) -> usize {
        self.next(is_due).map_or(0, PendingBatch::size_bytes)
    }

    fn next(&self, is_due: bool) -> Option<&PendingBatch> {
        let open = self.open.as_ref().filter(|_| is_due);
        self.waiting.front().or(open)
    }

    /// Whether the epochs of this producer id are used up in this partition.
    pub(super) fn is_producer_id_exhausted(&self, identity: ProducerIdentity) -> bool {
        self.exhausted_id == Some(identity.id)
    }

    /// Takes the next batch to send it, stamped if the producer has an identity. Only if
    /// [`may_send`](Self::may_send).
    pub(super) fn take(&mut self, identity: Option<ProducerIdentity>) -> Option<PendingBatch> {
        if self.waiting.is_empty() {
            self.close_open_batch();
        }
        if self.must_restart {
            self.restart();
        }
        let mut batch = self.waiting.pop_front()?;
        if let (Some(identity), None) = (identity, batch.stamp) {
            let identity = *self.identity.get_or_insert(identity);
            batch.stamp = Some(Stamp {
                identity,
                base_sequence: self.next_sequence,
            });
            self.next_sequence = following(self.next_sequence, batch.record_count());
        }
        self.in_flight.insert(batch.order);
        Some(batch)
    }

    /// Applies the result of a batch that was taken.
    pub(super) fn complete(
        &mut self,
        mut batch: PendingBatch,
        response: SendResult,
        now: Instant,
        retry_at: Instant,
        settings: &QueueSettings,
    ) -> CompletedBatch {
        let is_first = self.is_first(batch.order);
        self.in_flight.remove(&batch.order);
        match response {
            SendResult::Appended(appended) => {
                self.is_producer_known = true;
                // There was no gap after all, or the broker accepts it.
                self.gap = self.gap.filter(|&gap| gap > batch.order);
                Some((batch, Ok(appended)))
            }
            SendResult::NotSent(failure) => {
                batch.last_failure = Some(failure);
                self.retry(batch, now, retry_at, settings)
            }
            SendResult::Lost(failure) => {
                batch.last_failure = Some(failure);
                batch.is_in_doubt = true;
                self.retry(batch, now, retry_at, settings)
            }
            SendResult::Unsendable(error) => {
                self.leave_gap(&batch);
                Some((batch, Err(error)))
            }
            // The first attempt was appended, but its response was lost, and the offset with it.
            SendResult::Rejected {
                code: ErrorCode::DuplicateSequenceNumber,
                ..
            } if batch.stamp.is_some() => Some((batch, Ok(BatchAppendInfo::UNKNOWN))),
            SendResult::Rejected { code, detail } => {
                batch.last_failure = Some(match &detail {
                    Some(detail) => format!("{detail} ({})", code.name()),
                    None => code.name().to_owned(),
                });
                batch.is_in_doubt |= may_be_appended(code);
                let expects_gap = self.gap.is_some() || self.must_restart;
                match action_for(code, batch.stamp.is_some(), is_first, expects_gap) {
                    ErrorAction::Retry => self.retry(batch, now, retry_at, settings),
                    ErrorAction::RestartAndRetry => {
                        self.must_restart = true;
                        batch.is_in_doubt = false;
                        self.retry(batch, now, retry_at, settings)
                    }
                    ErrorAction::RestartAndFail => {
                        self.must_restart = true;
                        Some(rejected(batch, code, detail))
                    }
                    ErrorAction::Fail => {
                        self.leave_gap(&batch);
                        Some(rejected(batch, code, detail))
                    }
                }
            }
        }
    }

    /// Whether all earlier batches are complete.
    fn is_first(&self, order: u64) -> bool {
        let is_next = self.waiting.front().is_none_or(|next| next.order > order);
        is_next && self.in_flight.first() == Some(&order)
    }

    fn retry(
        &mut self,
        mut batch: PendingBatch,
        now: Instant,
        retry_at: Instant,
        settings: &QueueSettings,
    ) -> CompletedBatch {
        batch.failures = batch.failures.saturating_add(1);
        batch.not_before = Some(retry_at);
        if now.duration_since(batch.opened) >= settings.delivery_timeout {
            self.leave_gap(&batch);
            let error = timed_out(&batch, now);
            return Some((batch, Err(error)));
        }
        let place = self
            .waiting
            .partition_point(|other| other.order < batch.order);
        self.waiting.insert(place, batch);
        None
    }

    /// Removes the expired batches, the open one included.
    pub(super) fn expire(
        &mut self,
        now: Instant,
        settings: &QueueSettings,
    ) -> Vec<(PendingBatch, ProducerError)> {
        let is_expired =
            |batch: &PendingBatch| now.duration_since(batch.opened) >= settings.delivery_timeout;
        if self.open.as_ref().is_some_and(is_expired) {
            self.close_open_batch();
        }
        let mut expired = Vec::new();
        while let Some(batch) = self.waiting.pop_front_if(|batch| is_expired(batch)) {
            self.leave_gap(&batch);
            let error = timed_out(&batch, now);
            expired.push((batch, error));
        }
        expired
    }

    /// Removes all batches that are not in flight.
    pub(super) fn discard_unsent(&mut self) -> VecDeque<PendingBatch> {
        self.close_open_batch();
        let batches = std::mem::take(&mut self.waiting);
        for batch in &batches {
            self.leave_gap(batch);
        }
        batches
    }

    /// When the oldest batch expires or the next one may be retried, whichever is earlier.
    pub(super) fn next_deadline(&self, now: Instant, settings: &QueueSettings) -> Option<Instant> {
        let front = self.waiting.front()?;
        let expiry = front.opened + settings.delivery_timeout;
        match front.not_before {
            Some(moment) if moment > now => Some(moment.min(expiry)),
            _ => Some(expiry),
        }
    }

    /// Notes that the broker may never see the sequence of a discarded batch.
    fn leave_gap(&mut self, batch: &PendingBatch) {
        let Some(stamp) = batch.stamp else {
            return;
        };
        let is_last =
            self.in_flight.is_empty() && self.waiting.iter().all(|other| other.stamp.is_none());
        if is_last && !batch.is_in_doubt && !self.must_restart {
            // Certainly not in the log, and no batch after it: its sequence can be used again.
            self.next_sequence = stamp.base_sequence;
        } else {
            self.gap = self.gap.max(Some(batch.order));
        }
    }

    /// Restarts at sequence 0 with the next epoch. Only when nothing is in flight, so that every batch with a
    /// sequence is known not to be in the log.
    fn restart(&mut self) {
        debug_assert!(self.in_flight.is_empty());
        self.must_restart = false;
        self.gap = None;
        self.next_sequence = 0;
        self.is_producer_known = false;
        for batch in &mut self.waiting {
            batch.stamp = None;
        }
        if let Some(identity) = self.identity.take() {
            match identity.epoch {
                ProducerEpoch::MAX => self.exhausted_id = Some(identity.id),
                epoch => {
                    let epoch = epoch.next();
                    self.identity = Some(ProducerIdentity { epoch, ..identity });
                }
            }
        }
    }
}

/// How to react to an error code.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum ErrorAction {
    Retry,
    RestartAndRetry,
    RestartAndFail,
    Fail,
}

fn action_for(code: ErrorCode, is_stamped: bool, is_first: bool, expects_gap: bool) -> ErrorAction {
    match code {
        // An earlier batch is still missing and has to be sent first.
        ErrorCode::OutOfOrderSequenceNumber if is_stamped && !is_first => ErrorAction::Retry,
        ErrorCode::OutOfOrderSequenceNumber if is_stamped && expects_gap => {
            ErrorAction::RestartAndRetry
        }
        // The gap is not this producer's: the broker has lost acknowledged records, which has to be reported.
        ErrorCode::OutOfOrderSequenceNumber if is_stamped => ErrorAction::RestartAndFail,
        // The broker has forgotten this producer, so it cannot take this batch for a duplicate.
        ErrorCode::UnknownProducerId if is_stamped => ErrorAction::RestartAndRetry,
        ErrorCode::InvalidProducerEpoch | ErrorCode::ProducerFenced if is_stamped => {
            ErrorAction::RestartAndFail
        }
        code if code.retriable() => ErrorAction::Retry,
        _ => ErrorAction::Fail,
    }
}

/// Whether a batch may be in the log in spite of this error.
fn may_be_appended(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::RequestTimedOut
            | ErrorCode::NotEnoughReplicasAfterAppend
            | ErrorCode::UnknownServerError
    )
}

fn rejected(
    batch: PendingBatch,
    code: ErrorCode,
    detail: Option<String>,
) -> (PendingBatch, Result<BatchAppendInfo, ProducerError>) {
    let error = ProducerError::Rejected {
        partition: batch.partition().clone(),
        code,
        detail,
    };
    (batch, Err(error))
}

fn timed_out(batch: &PendingBatch, now: Instant) -> ProducerError {
    ProducerError::TimedOut {
        partition: batch.partition().clone(),
        after: now.duration_since(batch.opened),
        last: batch.last_failure.clone(),
        is_in_doubt: batch.is_in_doubt,
    }
}

/// The sequence `count` records later; wraps from `i32::MAX` to 0.
fn following(sequence: i32, count: i32) -> i32 {
    sequence.wrapping_add(count) & i32::MAX
}

#[cfg(test)]
mod tests;
