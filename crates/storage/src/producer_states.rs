//! Producer state: detects duplicate batches of idempotent producers.
//!
//! For each producer id: its epoch and its last five batches, by Kafka offset. The rules are
//! Kafka's (KIP-98, KIP-890): an unknown producer may begin with any sequence; a new epoch begins
//! at sequence 0; otherwise sequences are consecutive, or the batch is one of the last five.
//! Unlike in Kafka, a batch is never the duplicate of one whose transaction has ended.

use ottla_platform::seed::HashMap;
use ottla_protocol::records::{BatchHeader, EndTransactionMarker, NO_SEQUENCE};
use ottla_protocol::{LeaderEpoch, Offset, ProducerEpoch};

use crate::append_outcome::{AppendInfo, Rejection};

/// Batches kept per producer: as many as clients have in flight.
pub const BATCHES_KEPT: usize = 5;

/// Most producers kept per log, which take some 150 bytes each. Beyond this limit those that were
/// idle longest are evicted before `producer.id.expiration.ms` is over.
const PRODUCERS_MAX: usize = 1 << 20;
/// Number of producers from which on a warning is logged.
pub(crate) const PRODUCERS_WARNING: usize = PRODUCERS_MAX / 4 * 3;

/// State of one producer id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProducerStateEntry {
    pub producer_id: i64,
    pub epoch: ProducerEpoch,
    /// Newest coordinator epoch, or −1.
    pub coordinator_epoch: LeaderEpoch,
    /// Timestamp of its newest batch, used for expiration.
    pub last_timestamp: i64,
    /// First offset of its open transaction.
    pub transaction_start: Option<Offset>,
    /// Newest batches of this epoch, oldest first, at most [`BATCHES_KEPT`].
    pub batches: Vec<BatchMetadata>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BatchMetadata {
    pub last_sequence: i32,
    pub last_offset: Offset,
    /// Number of records minus one.
    pub offset_delta: i32,
    pub timestamp: i64,
}

/// Result of checking a batch before it is appended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SequenceCheck {
    Valid,
    Duplicate(BatchMetadata),
    Rejected(Rejection),
}

impl BatchMetadata {
    fn of(header: &BatchHeader) -> BatchMetadata {
        BatchMetadata {
            last_sequence: header.last_sequence(),
            last_offset: header.last_offset(),
            offset_delta: header.last_offset_delta,
            timestamp: header.max_timestamp,
        }
    }

    /// Position of the batch in the log.
    pub(crate) fn append_info(&self) -> AppendInfo {
        AppendInfo {
            base_offset: self.last_offset - i64::from(self.offset_delta),
            next_offset: self.last_offset + 1,
            log_append_time_ms: self.timestamp,
        }
    }
}

impl ProducerStateEntry {
    fn new(producer_id: i64) -> ProducerStateEntry {
        ProducerStateEntry {
            producer_id,
            epoch: ProducerEpoch::NONE,
            coordinator_epoch: LeaderEpoch::UNKNOWN,
            last_timestamp: -1,
            transaction_start: None,
            batches: Vec::new(),
        }
    }

    fn enter_epoch(&mut self, epoch: ProducerEpoch) {
        if self.epoch != epoch {
            self.epoch = epoch;
            self.batches.clear();
        }
    }

    fn push(&mut self, batch: BatchMetadata) {
        match self.batches.len() {
            BATCHES_KEPT => _ = self.batches.remove(0),
            // in a log with many producers, most write little
            _ => self.batches.reserve_exact(1),
        }
        self.batches.push(batch);
    }

    fn find(&self, header: &BatchHeader) -> Option<BatchMetadata> {
        if self.epoch != header.producer_epoch || header.base_sequence == NO_SEQUENCE {
            return None;
        }
        let same = |batch: &&BatchMetadata| {
            batch.last_sequence == header.last_sequence()
                && batch.offset_delta == header.last_offset_delta
        };
        self.batches.iter().find(same).copied()
    }

    /// Whether a transactional batch begins with a sequence that an ended transaction has used.
    /// librdkafka sends one if it has aborted a transaction without learning that a batch was stored.
    fn reuses_sequence(&self, header: &BatchHeader) -> bool {
        let has_ended = |batch: &&BatchMetadata| {
            self.transaction_start
                .is_none_or(|start| batch.last_offset < start)
        };
        let contains_first = |batch: &BatchMetadata| {
            (batch.last_sequence.wrapping_sub(header.base_sequence) & i32::MAX)
                <= batch.offset_delta
        };
        header.attributes.is_transactional()
            && header.producer_epoch == self.epoch
            && header.base_sequence != NO_SEQUENCE
            && self.batches.iter().filter(has_ended).any(contains_first)
    }

    fn check_epoch(&self, header: &BatchHeader) -> Result<(), Rejection> {
        if header.producer_epoch < self.epoch {
            return Err(Rejection::StaleProducerEpoch {
                producer_id: self.producer_id,
                current: self.epoch,
                found: header.producer_epoch,
            });
        }
        Ok(())
    }

    fn check_sequence(&self, header: &BatchHeader) -> Result<(), Rejection> {
        let found = header.base_sequence;
        let last = self.batches.last().map(|batch| batch.last_sequence);
        let expected = match last {
            _ if found == NO_SEQUENCE || self.epoch == ProducerEpoch::NONE => return Ok(()),
            _ if self.epoch != header.producer_epoch => 0,
            None | Some(NO_SEQUENCE | i32::MAX) => 0,
            Some(last) => last + 1,
        };
        if found != expected {
            return Err(Rejection::OutOfOrderSequence {
                producer_id: self.producer_id,
                expected,
                found,
            });
        }
        Ok(())
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ProducerStates {
    by_id: HashMap<i64, ProducerStateEntry>,
}

impl ProducerStates {
    pub(crate) fn from_entries(entries: &[ProducerStateEntry]) -> ProducerStates {
        let by_id = entries
            .iter()
            .map(|entry| (entry.producer_id, entry.clone()));
        ProducerStates {
            by_id: by_id.collect(),
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.by_id.len()
    }

    pub(crate) fn entries(&self) -> Vec<ProducerStateEntry> {
        let mut entries: Vec<ProducerStateEntry> = self.by_id.values().cloned().collect();
        entries.sort_unstable_by_key(|entry| entry.producer_id);
        entries
    }

    #[cfg(test)]
    pub(crate) fn get(&self, producer_id: i64) -> Option<&ProducerStateEntry> {
        self.by_id.get(&producer_id)
    }

    /// Whether a batch of records may be appended now. An unknown producer that uses an epoch for
    /// each transaction has to begin with sequence 0.
    pub(crate) fn check_batch(
        &self,
        header: &BatchHeader,
        epoch_per_transaction: bool,
    ) -> SequenceCheck {
        let unknown = ProducerStateEntry::new(header.producer_id);
        let producer = self.by_id.get(&header.producer_id).unwrap_or(&unknown);
        if epoch_per_transaction
            && producer.epoch == ProducerEpoch::NONE
            && header.base_sequence > 0
        {
            return SequenceCheck::Rejected(Rejection::OutOfOrderSequence {
                producer_id: header.producer_id,
                expected: 0,
                found: header.base_sequence,
            });
        }
        if producer.reuses_sequence(header) {
            return SequenceCheck::Rejected(Rejection::SequenceOfEndedTransaction {
                producer_id: header.producer_id,
                found: header.base_sequence,
            });
        }
        if let Some(original) = producer.find(header) {
            return SequenceCheck::Duplicate(original);
        }
        let open = match producer.transaction_start {
            Some(first_offset) if !header.attributes.is_transactional() => {
                Err(Rejection::TransactionOpen {
                    producer_id: header.producer_id,
                    first_offset,
                })
            }
            _ => Ok(()),
        };
        let checked = producer
            .check_epoch(header)
            .and_then(|()| producer.check_sequence(header))
            .and(open);
        checked.map_or_else(SequenceCheck::Rejected, |()| SequenceCheck::Valid)
    }

    /// Whether a marker may be appended now. If each transaction has its own epoch, its marker has
    /// the next one: a marker with the epoch of the open transaction is a duplicate that belongs to
    /// the transaction before (KAFKA-19999).
    pub(crate) fn check_marker(
        &self,
        header: &BatchHeader,
        marker: EndTransactionMarker,
        epoch_per_transaction: bool,
    ) -> Result<(), Rejection> {
        let Some(producer) = self.by_id.get(&header.producer_id) else {
            return Ok(());
        };
        producer.check_epoch(header)?;
        let has_epoch_of_open = producer.transaction_start.is_some()
            && header.producer_epoch == producer.epoch
            && header.producer_epoch != ProducerEpoch::MAX;
        if epoch_per_transaction && has_epoch_of_open {
            return Err(Rejection::StaleProducerEpoch {
                producer_id: header.producer_id,
                current: producer.epoch,
                found: header.producer_epoch,
            });
        }
        if marker.coordinator_epoch < producer.coordinator_epoch {
            return Err(Rejection::StaleCoordinatorEpoch {
                current: producer.coordinator_epoch,
                found: marker.coordinator_epoch,
            });
        }
        Ok(())
    }

    /// Updates the state with a batch of records in the log. Returns whether the batch begins a
    /// transaction.
    pub(crate) fn apply_batch(&mut self, header: &BatchHeader) -> bool {
        self.evict_idle(header.producer_id, PRODUCERS_MAX);
        let producer = self.entry(header.producer_id);
        producer.enter_epoch(header.producer_epoch);
        producer.push(BatchMetadata::of(header));
        producer.last_timestamp = header.max_timestamp;
        let begins_transaction =
            header.attributes.is_transactional() && producer.transaction_start.is_none();
        if begins_transaction {
            producer.transaction_start = Some(header.base_offset);
        }
        begins_transaction
    }

    /// Updates the state with a marker in the log. Returns the first offset of the transaction that
    /// it ends.
    pub(crate) fn apply_marker(
        &mut self,
        header: &BatchHeader,
        marker: EndTransactionMarker,
    ) -> Option<Offset> {
        self.evict_idle(header.producer_id, PRODUCERS_MAX);
        let producer = self.entry(header.producer_id);
        producer.enter_epoch(header.producer_epoch);
        producer.coordinator_epoch = marker.coordinator_epoch;
        producer.last_timestamp = header.max_timestamp;
        producer.transaction_start.take()
    }

    /// Removes producers that were idle for `expiration_ms` and have no open transaction.
    pub(crate) fn expire(&mut self, now_ms: i64, expiration_ms: i64) {
        let since = now_ms.saturating_sub(expiration_ms);
        let keep = |producer: &ProducerStateEntry| {
            producer.transaction_start.is_some() || producer.last_timestamp > since
        };
        self.by_id.retain(|_, producer| keep(producer));
        self.by_id.shrink_to(self.by_id.len() * 2);
    }

    fn entry(&mut self, producer_id: i64) -> &mut ProducerStateEntry {
        let entry = self.by_id.entry(producer_id);
        entry.or_insert_with(|| ProducerStateEntry::new(producer_id))
    }

    /// If a new producer would exceed the limit, evicts a sixteenth of all, those idle longest, so
    /// that this search is rare.
    fn evict_idle(&mut self, producer_id: i64, limit: usize) {
        if self.by_id.len() >= limit && !self.by_id.contains_key(&producer_id) {
            self.evict(limit / 16);
        }
    }

    /// Evicts the producers that were idle longest, except those with an open transaction. Returns their number.
    pub(crate) fn evict(&mut self, count: usize) -> usize {
        let idle = self
            .by_id
            .values()
            .filter(|p| p.transaction_start.is_none());
        let mut idle: Vec<(i64, i64)> = idle.map(|p| (p.last_timestamp, p.producer_id)).collect();
        let count = count.min(idle.len());
        if count < idle.len() {
            idle.select_nth_unstable(count);
        }
        for (_, producer_id) in &idle[..count] {
            self.by_id.remove(producer_id);
        }
        self.by_id.shrink_to(self.by_id.len() * 2);
        count
    }
}

#[cfg(test)]
mod tests {
    use ottla_protocol::records::ProducerStamp;

    use super::*;
    use crate::testing::batch;

    fn header(epoch: i16, sequence: i32, records: i32, base_offset: i64) -> BatchHeader {
        let stamp = ProducerStamp {
            producer_id: 7,
            producer_epoch: ProducerEpoch(epoch),
            base_sequence: sequence,
            transactional: false,
        };
        let mut header = batch(records, 1_000, Some(stamp)).header;
        header.base_offset = Offset(base_offset);
        header
    }

    fn transactional(mut header: BatchHeader) -> BatchHeader {
        header.attributes = header.attributes.with_transactional(true);
        header
    }

    fn producers_with(headers: &[BatchHeader]) -> ProducerStates {
        let mut producers = ProducerStates::default();
        for header in headers {
            assert_eq!(producers.check_batch(header, false), SequenceCheck::Valid);
            producers.apply_batch(header);
        }
        producers
    }

    fn rejected_sequence(check: SequenceCheck) -> Option<(i32, i32)> {
        match check {
            SequenceCheck::Rejected(Rejection::OutOfOrderSequence {
                expected, found, ..
            }) => Some((expected, found)),
            _ => None,
        }
    }

    #[test]
    fn an_unknown_producer_may_begin_with_any_sequence() {
        assert_eq!(
            ProducerStates::default().check_batch(&header(3, 500, 2, 0), false),
            SequenceCheck::Valid
        );
    }

    #[test]
    fn sequences_are_consecutive_and_wrap_around() {
        let mut producers = producers_with(&[header(0, 0, 3, 0), header(0, 3, 2, 3)]);
        assert_eq!(
            rejected_sequence(producers.check_batch(&header(0, 6, 1, 5), false)),
            Some((5, 6))
        );
        assert_eq!(
            rejected_sequence(producers.check_batch(&header(0, 4, 1, 5), false)),
            Some((5, 4))
        );
        producers.apply_batch(&header(0, i32::MAX - 1, 2, 5));
        assert_eq!(
            producers.check_batch(&header(0, 0, 1, 7), false),
            SequenceCheck::Valid
        );
        producers.apply_batch(&header(0, i32::MAX, 3, 7));
        assert_eq!(
            producers.check_batch(&header(0, 2, 1, 10), false),
            SequenceCheck::Valid
        );
    }

    #[test]
    fn the_last_five_batches_are_detected_as_duplicates_with_their_offsets() {
        let all: Vec<_> = (0..7)
            .map(|n| header(0, n * 2, 2, i64::from(n) * 10))
            .collect();
        let producers = producers_with(&all);
        for (n, header) in all.iter().enumerate() {
            match producers.check_batch(header, false) {
                SequenceCheck::Duplicate(original) => {
                    assert!(n >= 2);
                    let placed = original.append_info();
                    assert_eq!(placed.base_offset, Offset(n as i64 * 10));
                    assert_eq!(placed.next_offset, Offset(n as i64 * 10 + 2));
                }
                other => assert!(
                    n < 2 && rejected_sequence(other).is_some(),
                    "{n}: {other:?}"
                ),
            }
        }
        // the same first sequence with another length is not the same batch
        assert!(rejected_sequence(producers.check_batch(&header(0, 12, 1, 0), false)).is_some());
    }

    #[test]
    fn a_new_epoch_begins_at_sequence_zero_and_fences_the_old_one() {
        let mut producers = producers_with(&[header(4, 0, 3, 0)]);
        assert_eq!(
            rejected_sequence(producers.check_batch(&header(5, 3, 1, 3), false)),
            Some((0, 3))
        );
        assert_eq!(
            producers.check_batch(&header(5, 0, 1, 3), false),
            SequenceCheck::Valid
        );
        producers.apply_batch(&header(5, 0, 1, 3));
        let stale = Rejection::StaleProducerEpoch {
            producer_id: 7,
            current: ProducerEpoch(5),
            found: ProducerEpoch(4),
        };
        assert_eq!(
            producers.check_batch(&header(4, 0, 3, 4), false),
            SequenceCheck::Rejected(stale)
        );
    }

    #[test]
    fn a_transaction_is_open_from_its_first_batch_to_its_marker() {
        let mut producers = ProducerStates::default();
        assert!(producers.apply_batch(&transactional(header(0, 0, 2, 10))));
        assert!(!producers.apply_batch(&transactional(header(0, 2, 2, 12))));
        let plain = producers.check_batch(&header(0, 4, 1, 14), false);
        assert!(matches!(
            plain,
            SequenceCheck::Rejected(Rejection::TransactionOpen {
                first_offset: Offset(10),
                ..
            })
        ));
        producers.expire(i64::MAX, 0);
        let marker = EndTransactionMarker {
            commits: true,
            coordinator_epoch: LeaderEpoch(3),
        };
        let ending = header(0, -1, 1, 14);
        producers.check_marker(&ending, marker, false).unwrap();
        assert_eq!(producers.apply_marker(&ending, marker), Some(Offset(10)));
        assert_eq!(producers.apply_marker(&ending, marker), None);
        let zombie = EndTransactionMarker {
            coordinator_epoch: LeaderEpoch(2),
            ..marker
        };
        producers.check_marker(&ending, zombie, false).unwrap_err();
        // sequences continue after a marker of the same epoch
        assert_eq!(
            producers.check_batch(&transactional(header(0, 4, 1, 15)), false),
            SequenceCheck::Valid
        );
        // and restart at 0 after a marker that raised the epoch
        producers.apply_marker(&header(1, -1, 1, 16), marker);
        assert_eq!(
            producers.check_batch(&transactional(header(1, 0, 1, 17)), false),
            SequenceCheck::Valid
        );
    }

    #[test]
    fn a_batch_is_no_duplicate_of_one_whose_transaction_has_ended() {
        let check = |producers: &ProducerStates, sequence, records| {
            producers.check_batch(&transactional(header(0, sequence, records, 9)), false)
        };
        let mut producers = producers_with(&[transactional(header(0, i32::MAX, 3, 0))]);
        assert!(matches!(
            check(&producers, i32::MAX, 3),
            SequenceCheck::Duplicate(_)
        ));
        let abort = EndTransactionMarker {
            commits: false,
            coordinator_epoch: LeaderEpoch(1),
        };
        producers.apply_marker(&header(0, -1, 1, 3), abort);
        assert_eq!(check(&producers, 2, 1), SequenceCheck::Valid);
        producers.apply_batch(&transactional(header(0, 2, 1, 4)));
        for (found, records) in [(i32::MAX, 3), (i32::MAX, 1), (1, 5)] {
            let rejection = Rejection::SequenceOfEndedTransaction {
                producer_id: 7,
                found,
            };
            assert_eq!(
                check(&producers, found, records),
                SequenceCheck::Rejected(rejection)
            );
        }
        assert!(matches!(
            check(&producers, 2, 1),
            SequenceCheck::Duplicate(_)
        ));
    }

    #[test]
    fn idle_producers_expire() {
        let mut producers = producers_with(&[header(0, 0, 1, 0)]); // at time 1,000
        producers.expire(1_999, 1_000);
        assert!(producers.get(7).is_some());
        producers.expire(2_000, 1_000);
        assert!(producers.get(7).is_none());
    }

    #[test]
    fn the_number_of_producers_is_bounded() {
        let mut producers = ProducerStates::default();
        for id in 0..160 {
            let mut header = header(0, 0, 1, id);
            (header.producer_id, header.max_timestamp) = (id, 1_000 - id);
            producers.apply_batch(&header);
        }
        producers.evict_idle(160, 161);
        producers.evict_idle(7, 160);
        assert_eq!(producers.len(), 160);
        producers.evict_idle(160, 160);
        assert_eq!(producers.len(), 150);
        assert!(producers.get(149).is_some() && producers.get(150).is_none());
    }

    #[test]
    fn a_hundred_thousand_producers_are_kept_until_they_expire() {
        let mut producers = ProducerStates::default();
        for id in 0..100_000 {
            let mut header = header(0, 0, 1, id);
            header.producer_id = id;
            producers.apply_batch(&header);
        }
        assert_eq!(producers.len(), 100_000);
        producers.expire(2_000, 1_000);
        assert_eq!(producers.len(), 0);
    }
}
