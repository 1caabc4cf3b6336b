//! Filters the records of a batch.

use std::io;
use std::ops::ControlFlow;

use ottla_platform::seed::HashMap;
use ottla_protocol::records::{Batch, BatchHeader, RecordView};
use ottla_protocol::{Offset, ProducerEpoch};

use super::transactions::MarkerStatus;
use super::{CleanedTransactions, OffsetMap};
use crate::DeliveredRecords;
use crate::producer_states::ProducerStateEntry;
use crate::transactions::AbortedTxn;

/// What is retained of a batch.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum FilteredBatch {
    /// The batch is retained unchanged.
    Unchanged,
    /// The batch is replaced by this one.
    Rewritten(Batch),
    Removed,
}

/// Filters the batches of a compaction pass, in their order.
pub(crate) struct CompactionFilter {
    /// The newest record of each key below `end`; records at or above `end` are retained.
    pub(crate) offset_map: OffsetMap,
    pub(crate) end: Offset,
    /// End offset of the pass.
    pub(crate) pass_end: Offset,
    pub(crate) now_ms: i64,
    /// The largest size to which a batch is decompressed.
    pub(crate) record_bytes_max: usize,
    /// How long tombstones, and markers without data, are retained after their first compaction.
    pub(crate) delete_retention_ms: i64,
    /// Tombstones and markers at or above this offset are retained: a replica may still have the
    /// records that they delete.
    pub(crate) deletable_below: Offset,
    /// Whether a record replaces the earlier ones with its key.
    pub(crate) is_by_key: bool,
    /// A waiting topic keeps records without a key.
    pub(crate) is_waiting: bool,
    /// The records that are removed because a job has delivered them.
    pub(crate) delivered: Option<DeliveredRecords>,
    pub(crate) transactions: CleanedTransactions,
    /// The newest batch of each producer.
    last_batches: HashMap<i64, LastBatch>,
}

enum LastBatch {
    Records { last_offset: Offset },
    Marker { epoch: ProducerEpoch },
}

/// Properties of a batch that decide what is retained.
struct BatchProperties {
    /// All of its records are removed.
    is_discarded: bool,
    /// A marker whose transaction has no data left: it is retained for a while.
    has_no_data: bool,
    /// The newest batch of its producer, whose epoch and sequence are needed to rebuild the
    /// producer state, or the last batch of the pass, so that readers reach its end.
    is_last: bool,
    aborted: Option<AbortedTxn>,
}

impl CompactionFilter {
    pub(crate) fn new(newest: OffsetMap, end: Offset) -> CompactionFilter {
        CompactionFilter {
            offset_map: newest,
            end,
            pass_end: end,
            now_ms: 0,
            record_bytes_max: usize::MAX,
            delete_retention_ms: 0,
            deletable_below: Offset::ZERO,
            is_by_key: true,
            is_waiting: false,
            delivered: None,
            transactions: CleanedTransactions::default(),
            last_batches: HashMap::default(),
        }
    }

    /// Sets the current producer state of the log.
    pub(crate) fn set_producers(&mut self, producers: &[ProducerStateEntry]) {
        let last = producers.iter().map(|producer| {
            let last = match producer.batches.last() {
                Some(batch) => LastBatch::Records {
                    last_offset: batch.last_offset,
                },
                None => LastBatch::Marker {
                    epoch: producer.epoch,
                },
            };
            (producer.producer_id, last)
        });
        self.last_batches = last.collect();
    }

    /// Filters the next batch. Also returns its entry for the transaction index, if it is a marker
    /// that is retained and needs one.
    ///
    /// # Errors
    /// Its records cannot be read.
    pub(crate) fn filter(
        &mut self,
        batch: &Batch,
    ) -> io::Result<(FilteredBatch, Option<AbortedTxn>)> {
        let properties = self.properties(batch);
        let filtered = if properties.is_discarded {
            FilteredBatch::Removed
        } else if batch.header.attributes.is_control() {
            self.retained_marker(batch, &properties)?
        } else {
            self.newest_records(batch)?
        };
        let filtered = match filtered {
            FilteredBatch::Removed if properties.is_last && batch.header.record_count == 0 => {
                FilteredBatch::Unchanged
            }
            FilteredBatch::Removed if properties.is_last => {
                FilteredBatch::Rewritten(batch.without_records())
            }
            filtered => filtered,
        };
        Ok((filtered, properties.aborted))
    }

    fn properties(&mut self, batch: &Batch) -> BatchProperties {
        let header = &batch.header;
        let is_last = self.is_last(header) || header.next_offset() == self.pass_end;
        if !header.attributes.is_control() {
            return BatchProperties {
                is_discarded: self.transactions.on_batch_read(header),
                has_no_data: false,
                is_last,
                aborted: None,
            };
        }
        let (has_no_data, aborted) = match self.transactions.on_marker_read(batch) {
            MarkerStatus::WithoutData => (true, None),
            MarkerStatus::WithData(aborted) => (false, aborted),
        };
        let may_go = delete_horizon(header).is_some_and(|horizon_ms| horizon_ms <= self.now_ms)
            && header.base_offset < self.deletable_below;
        BatchProperties {
            is_discarded: has_no_data && (may_go || header.record_count == 0),
            has_no_data,
            is_last,
            aborted,
        }
    }

    fn is_last(&self, header: &BatchHeader) -> bool {
        match self.last_batches.get(&header.producer_id) {
            Some(LastBatch::Records { last_offset }) => header.last_offset() == *last_offset,
            Some(LastBatch::Marker { epoch }) => {
                header.attributes.is_control() && header.producer_epoch == *epoch
            }
            None => false,
        }
    }

    /// Filters a marker that is retained.
    fn retained_marker(
        &self,
        batch: &Batch,
        properties: &BatchProperties,
    ) -> io::Result<FilteredBatch> {
        if !properties.has_no_data || delete_horizon(&batch.header).is_some() {
            return Ok(FilteredBatch::Unchanged);
        }
        let horizon_ms = self.now_ms.saturating_add(self.delete_retention_ms);
        Ok(FilteredBatch::Rewritten(batch.retain(
            self.record_bytes_max,
            Some(horizon_ms),
            |_, _| true,
        )?))
    }

    fn newest_records(&self, batch: &Batch) -> io::Result<FilteredBatch> {
        let header = &batch.header;
        let horizon_ms = delete_horizon(header);
        let tombstones_stay = horizon_ms.is_none_or(|horizon_ms| self.now_ms < horizon_ms);
        let (mut kept, mut has_tombstones) = (Vec::new(), false);
        let _ = batch.visit_records(self.record_bytes_max, |_, record| {
            let is_delivered = self
                .delivered
                .is_some_and(|it| it.contains(record.offset, record.timestamp));
            let is_kept = !is_delivered && self.is_retained(&record, tombstones_stay);
            has_tombstones |= is_kept && self.is_by_key && record.value.is_none();
            kept.push(is_kept);
            ControlFlow::<()>::Continue(())
        })?;
        let new_horizon_ms = (has_tombstones && horizon_ms.is_none())
            .then(|| self.now_ms.saturating_add(self.delete_retention_ms));
        if !kept.contains(&true) {
            return Ok(FilteredBatch::Removed);
        }
        if !kept.contains(&false) && new_horizon_ms.is_none() {
            return Ok(FilteredBatch::Unchanged);
        }
        Ok(FilteredBatch::Rewritten(batch.retain(
            self.record_bytes_max,
            new_horizon_ms,
            |index, _| kept[index as usize],
        )?))
    }

    /// Records without a key are removed: they were written before the topic was compacted.
    fn is_retained(&self, record: &RecordView<'_>, tombstones_stay: bool) -> bool {
        let offset = record.offset;
        if offset >= self.end || !self.is_by_key {
            return true;
        }
        let Some(key) = record.key else {
            return self.is_waiting;
        };
        let is_newest = !self.offset_map.is_superseded(key, offset);
        is_newest && (record.value.is_some() || tombstones_stay || offset >= self.deletable_below)
    }
}

/// The delete horizon of a batch: the time from which on its tombstones may be removed.
fn delete_horizon(header: &BatchHeader) -> Option<i64> {
    let is_set = header.attributes.has_delete_horizon();
    is_set.then_some(header.base_timestamp)
}

#[cfg(test)]
mod tests {
    use ottla_protocol::LeaderEpoch;
    use ottla_protocol::records::{
        BatchBuilder, Compression, EndTransactionMarker, ProducerStamp, Record,
    };

    use super::*;

    const NOW: i64 = 10_000;
    const RETENTION: i64 = 1_000;

    /// A batch at offset 100 with these keys and values; `None` is a tombstone.
    fn batch(records: &[(&str, Option<&str>)], stamp: Option<ProducerStamp>) -> Batch {
        let mut builder = BatchBuilder::new(Compression::None);
        if let Some(stamp) = stamp {
            builder = builder.with_producer(stamp);
        }
        for (key, value) in records {
            builder.push(5, Some(key.as_bytes()), value.map(str::as_bytes), &[]);
        }
        let mut batch = builder.build().unwrap();
        batch.header.base_offset = Offset(100);
        batch
    }

    fn stamp(transactional: bool) -> ProducerStamp {
        ProducerStamp {
            producer_id: 7,
            producer_epoch: ProducerEpoch(2),
            base_sequence: 0,
            transactional,
        }
    }

    fn filter(newest: &[(&str, i64)]) -> CompactionFilter {
        let mut map = OffsetMap::with_capacity(100, 0.5);
        for (key, offset) in newest {
            assert_eq!(map.put_keys([key.as_bytes()], *offset), None);
        }
        let mut filter = CompactionFilter::new(map, Offset(1_000));
        (filter.now_ms, filter.delete_retention_ms) = (NOW, RETENTION);
        filter.deletable_below = Offset(1_000);
        filter
    }

    fn offsets(left: &FilteredBatch) -> Vec<i64> {
        let FilteredBatch::Rewritten(batch) = left else {
            panic!("{left:?}")
        };
        batch.verify_crc().unwrap();
        let records = batch.records(1 << 20).unwrap().map(Result::unwrap);
        records.map(|record: Record| record.offset.0).collect()
    }

    fn set_known_batches(filter: &mut CompactionFilter, batches: Vec<crate::BatchMetadata>) {
        filter.set_producers(&[ProducerStateEntry {
            producer_id: 7,
            epoch: ProducerEpoch(2),
            coordinator_epoch: LeaderEpoch::UNKNOWN,
            last_timestamp: 0,
            transaction_start: None,
            batches,
        }]);
    }

    #[test]
    fn the_newest_record_of_a_key_is_retained() {
        let batch = batch(
            &[("a", Some("1")), ("b", Some("2")), ("a", Some("3"))],
            None,
        );
        let mut all = filter(&[]);
        assert_eq!(all.filter(&batch).unwrap().0, FilteredBatch::Unchanged);
        let mut some = filter(&[("a", 102), ("b", 300)]);
        assert_eq!(offsets(&some.filter(&batch).unwrap().0), [102]);
        let mut none = filter(&[("a", 200), ("b", 300)]);
        assert_eq!(none.filter(&batch).unwrap().0, FilteredBatch::Removed);
        none.end = Offset(102);
        assert_eq!(offsets(&none.filter(&batch).unwrap().0), [102]);
    }

    #[test]
    fn the_last_batch_of_a_pass_is_retained_without_its_records() {
        let batch = batch(&[("a", Some("1"))], None);
        let mut filter = filter(&[("a", 200)]);
        filter.pass_end = Offset(101);
        let (left, _) = filter.filter(&batch).unwrap();
        assert_eq!(left, FilteredBatch::Rewritten(batch.without_records()));
        filter.pass_end = Offset(300);
        assert_eq!(
            filter.filter(&batch.without_records()).unwrap().0,
            FilteredBatch::Removed
        );
    }

    #[test]
    fn a_batch_is_not_decompressed_beyond_the_limit() {
        let mut builder = BatchBuilder::new(Compression::Zstd);
        builder.push(5, Some(b"a"), Some(&[0; 2_000]), &[]);
        let (batch, mut filter) = (builder.build().unwrap(), filter(&[]));
        filter.record_bytes_max = 1_000;
        let error = filter.filter(&batch).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::FileTooLarge);
    }

    #[test]
    fn records_without_keys_are_removed() {
        let mut builder = BatchBuilder::new(Compression::None);
        builder.push(5, None, Some(b"v"), &[]);
        let unkeyed = builder.build().unwrap();
        assert_eq!(
            filter(&[]).filter(&unkeyed).unwrap().0,
            FilteredBatch::Removed
        );
    }

    #[test]
    fn tombstones_are_retained_for_a_while_and_as_long_as_a_replica_may_need_them() {
        let batch = batch(&[("a", None), ("b", Some("2"))], None);
        let mut filter = filter(&[("a", 100)]);
        let (left, _) = filter.filter(&batch).unwrap();
        assert_eq!(offsets(&left), [100, 101]);
        let FilteredBatch::Rewritten(marked) = left else {
            panic!()
        };
        assert_eq!(delete_horizon(&marked.header), Some(NOW + RETENTION));
        filter.now_ms = NOW + RETENTION - 1;
        assert_eq!(filter.filter(&marked).unwrap().0, FilteredBatch::Unchanged);
        filter.now_ms = NOW + RETENTION;
        filter.deletable_below = Offset(100);
        assert_eq!(filter.filter(&marked).unwrap().0, FilteredBatch::Unchanged);
        filter.deletable_below = Offset(101);
        let (left, _) = filter.filter(&marked).unwrap();
        assert_eq!(offsets(&left), [101]);
        let FilteredBatch::Rewritten(without) = left else {
            panic!()
        };
        assert_eq!(delete_horizon(&without.header), Some(NOW + RETENTION));
    }

    #[test]
    fn the_last_batch_of_a_producer_is_retained_without_its_records() {
        let batch = batch(&[("a", Some("1")), ("a", Some("2"))], Some(stamp(false)));
        let mut filter = filter(&[("a", 500)]);
        assert_eq!(filter.filter(&batch).unwrap().0, FilteredBatch::Removed);
        let last = |last_offset| crate::BatchMetadata {
            last_sequence: 1,
            last_offset,
            offset_delta: 1,
            timestamp: 5,
        };
        set_known_batches(&mut filter, vec![last(Offset(101))]);
        let (left, _) = filter.filter(&batch).unwrap();
        assert_eq!(left, FilteredBatch::Rewritten(batch.without_records()));
        assert_eq!(
            filter.filter(&batch.without_records()).unwrap().0,
            FilteredBatch::Unchanged
        );
        set_known_batches(&mut filter, vec![last(Offset(101)), last(Offset(600))]);
        assert_eq!(
            filter.filter(&batch.without_records()).unwrap().0,
            FilteredBatch::Removed
        );
    }

    #[test]
    fn a_marker_is_removed_after_its_transaction() {
        let marker = EndTransactionMarker {
            commits: true,
            coordinator_epoch: LeaderEpoch(1),
        };
        let mut marker = marker.batch(7, ProducerEpoch(2), 5);
        marker.header.base_offset = Offset(200);
        let data = batch(&[("a", Some("1"))], Some(stamp(true)));
        let mut filter = filter(&[]);
        assert_eq!(filter.filter(&data).unwrap().0, FilteredBatch::Unchanged);
        assert_eq!(filter.filter(&marker).unwrap().0, FilteredBatch::Unchanged);
        // in the next pass there is no data before it
        let (left, _) = filter.filter(&marker).unwrap();
        let FilteredBatch::Rewritten(marked) = left else {
            panic!("{left:?}")
        };
        assert_eq!(delete_horizon(&marked.header), Some(NOW + RETENTION));
        assert!(EndTransactionMarker::read(&marked).is_some());
        assert_eq!(filter.filter(&marked).unwrap().0, FilteredBatch::Unchanged);
        filter.now_ms = NOW + RETENTION;
        filter.deletable_below = Offset(200);
        assert_eq!(filter.filter(&marked).unwrap().0, FilteredBatch::Unchanged);
        filter.deletable_below = Offset(201);
        assert_eq!(filter.filter(&marked).unwrap().0, FilteredBatch::Removed);
        // unless it is the only batch with its producer's epoch
        set_known_batches(&mut filter, Vec::new());
        assert_eq!(
            filter.filter(&marked).unwrap().0,
            FilteredBatch::Rewritten(marked.without_records())
        );
        assert_eq!(
            filter.filter(&marked.without_records()).unwrap().0,
            FilteredBatch::Unchanged
        );
    }
}
