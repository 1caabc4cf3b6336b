//! The records of one partition from one fetch.

use std::ops::Range;

use ottla_protocol::Offset;
use ottla_protocol::records::{Batch, CompressionError, Record, RecordReaders, ResumableRecords};

use super::error::ConsumerError;
use crate::partition::TopicPartition;

/// A range of one partition. Records are decoded during the iteration; keys and values are slices of the response.
#[derive(Clone, Debug)]
pub struct FetchedRecords {
    pub partition: TopicPartition,
    /// The offset after the range, where the next fetch starts.
    pub next_offset: Offset,
    pub high_watermark: Offset,
    /// All transactions below this offset are completed.
    pub last_stable_offset: Offset,
    /// −1 if the broker does not report it.
    pub log_start_offset: Offset,
    /// Records before this offset are skipped: they were not requested, but are in the same batch.
    pub(super) from_offset: Offset,
    pub(super) batches: Vec<Batch>,
}

impl FetchedRecords {
    /// The visible batches. The first one may begin before the requested offset.
    pub fn batches(&self) -> &[Batch] {
        &self.batches
    }

    /// The visible records, in order, of any size.
    pub fn records(&self) -> FetchedRecordsIter {
        self.records_with(&RecordReaders::default())
    }

    /// The same for a reader inside a broker.
    pub fn records_with(&self, readers: &RecordReaders) -> FetchedRecordsIter {
        let batches = self.batches.clone();
        FetchedRecordsIter::new(self.partition.clone(), batches, self.from_offset, readers)
    }
}

/// Iterates over the records of several batches. It continues after [`ConsumerError::Oversized`]; any other error is the
/// last item.
#[derive(Debug)]
pub struct FetchedRecordsIter {
    partition: TopicPartition,
    readers: RecordReaders,
    from: Offset,
    batches: std::vec::IntoIter<Batch>,
    /// With the offsets of its batch.
    current: Option<(Range<Offset>, ResumableRecords)>,
}

impl FetchedRecordsIter {
    /// The records of these batches from an offset on.
    pub fn new(
        partition: TopicPartition,
        batches: Vec<Batch>,
        from: Offset,
        readers: &RecordReaders,
    ) -> FetchedRecordsIter {
        FetchedRecordsIter {
            partition,
            readers: readers.clone(),
            from,
            batches: batches.into_iter(),
            current: None,
        }
    }

    /// Makes the next read skip the records before this offset.
    pub fn skip_to(&mut self, offset: Offset) {
        self.from = self.from.max(offset);
        self.current.take_if(|it| it.0.end <= offset);
        if let Some((_, records)) = &mut self.current {
            records.skip_to(offset);
        }
    }

    /// Ends the iteration with [`ResumableRecords::pause`].
    pub fn pause(&mut self, next: Offset, unused: impl IntoIterator<Item = Record>) {
        self.batches = Default::default();
        if let Some((_, records)) = self.current.take() {
            records.pause(next, unused);
        }
    }

    fn error(&mut self, offset: Offset, error: CompressionError) -> ConsumerError {
        let partition = self.partition.clone();
        if let CompressionError::Oversized(record) = error {
            return ConsumerError::Oversized { partition, record };
        }
        (self.current, self.batches) = Default::default();
        ConsumerError::Corrupt {
            partition,
            offset,
            reason: error.to_string(),
        }
    }
}

impl Iterator for FetchedRecordsIter {
    type Item = Result<Record, ConsumerError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some((offsets, records)) = &mut self.current {
                let base_offset = offsets.start;
                match records.next() {
                    Some(read) => return Some(read.map_err(|it| self.error(base_offset, it))),
                    None => self.current = None,
                }
            }
            let batch = self
                .batches
                .find(|it| it.header.next_offset() > self.from)?;
            let offsets = batch.header.base_offset..batch.header.next_offset();
            match self.readers.records(&batch, self.from) {
                Ok(records) => self.current = Some((offsets, records)),
                Err(error) => return Some(Err(self.error(offsets.start, error))),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use ottla_protocol::records::{BatchBuilder, Compression};

    use super::*;

    fn fetched(from_offset: i64, batches: Vec<Batch>) -> FetchedRecords {
        FetchedRecords {
            partition: TopicPartition::new("t", 0),
            next_offset: Offset(0),
            high_watermark: Offset(0),
            last_stable_offset: Offset(0),
            log_start_offset: Offset(0),
            from_offset: Offset(from_offset),
            batches,
        }
    }

    fn batch(base_offset: i64, records: u8, compression: Compression) -> Batch {
        let mut builder = BatchBuilder::new(compression);
        for number in 0..records {
            builder.push(0, None, Some(&[number]), &[]);
        }
        let mut batch = builder.build().unwrap();
        batch.header.base_offset = Offset(base_offset);
        batch
    }

    #[test]
    fn records_of_several_batches_come_in_order_from_the_offset_asked_for() {
        let batches = vec![
            batch(10, 3, Compression::Zstd),
            batch(13, 2, Compression::None),
        ];
        let fetched = fetched(11, batches);
        let offsets: Vec<i64> = fetched
            .records()
            .map(|record| record.unwrap().offset.0)
            .collect();
        assert_eq!(offsets, [11, 12, 13, 14]);
    }

    #[test]
    fn a_corrupt_batch_is_an_error_and_ends_the_iteration() {
        let mut broken = batch(3, 2, Compression::Gzip);
        broken.payload = broken.payload.slice(..broken.payload.len() / 2);
        let fetched = fetched(
            0,
            vec![
                batch(0, 1, Compression::None),
                broken,
                batch(5, 1, Compression::None),
            ],
        );
        let mut records = fetched.records();
        assert!(records.next().unwrap().is_ok());
        let error = records.find_map(Result::err).unwrap();
        assert!(
            matches!(
                error,
                ConsumerError::Corrupt {
                    offset: Offset(3),
                    ..
                }
            ),
            "{error}"
        );
        assert!(records.next().is_none());
    }
}
