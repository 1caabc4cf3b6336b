//! The records of one partition that a member of a share group has acquired. They stay compressed until their turn.

use std::collections::VecDeque;
use std::ops::RangeInclusive;

use ottla_protocol::messages::share_fetch::ShareFetchedPartition;
use ottla_protocol::records::{Batches, Compression, OversizedRecord, Record, RecordReaders};
use ottla_protocol::{ErrorCode, Offset, TopicId};

use super::{ConsumerError, FetchedRecordsIter};
use crate::admin::whole_batches;
use crate::error::ClientError;
use crate::partition::TopicPartition;

/// Iterates over what is at the acquired offsets, in their order. An error is the last item.
#[derive(Debug)]
pub struct AcquiredPartition {
    pub name: TopicPartition,
    pub topic_id: TopicId,
    /// Whether reading it can take long.
    pub is_compressed: bool,
    /// The offsets that are left, with their delivery counts.
    ranges: VecDeque<(RangeInclusive<i64>, i16)>,
    records: FetchedRecordsIter,
    /// The record that was found after a gap.
    ahead: Option<Result<Record, Box<OversizedRecord>>>,
}

#[derive(Debug, PartialEq)]
pub enum AcquiredItem {
    /// With its delivery count.
    Record(Record, i16),
    Oversized(Box<OversizedRecord>),
    /// These offsets have no records.
    Gap(RangeInclusive<i64>),
}

impl AcquiredPartition {
    pub(super) fn new(
        name: TopicPartition,
        topic_id: TopicId,
        fetched: ShareFetchedPartition,
        readers: &RecordReaders,
    ) -> Result<AcquiredPartition, ClientError> {
        let mut batches = Vec::new();
        for slice in fetched.records.into_iter().flat_map(|it| it.0) {
            batches.extend(whole_batches(Batches(slice.bytes)).map_err(|it| {
                ClientError::rejected(
                    name.to_string(),
                    ErrorCode::InvalidRecord,
                    Some(it.message()),
                )
            })?);
        }
        batches.retain(|it| !it.header.attributes.is_control());
        let mut acquired = fetched.acquired_records;
        acquired.retain(|it| it.first_offset <= it.last_offset);
        acquired.sort_unstable_by_key(|it| it.first_offset);
        let ranges = acquired
            .iter()
            .map(|it| (it.first_offset..=it.last_offset, it.delivery_count));
        let mut codecs = batches.iter().map(|it| it.header.attributes.compression());
        Ok(AcquiredPartition {
            is_compressed: codecs.any(|it| it != Some(Compression::None)),
            ranges: ranges.collect(),
            records: FetchedRecordsIter::new(name.clone(), batches, Offset::ZERO, readers),
            ahead: None,
            name,
            topic_id,
        })
    }

    /// The offsets that it has not returned yet.
    pub fn unread(&self) -> impl Iterator<Item = RangeInclusive<i64>> {
        self.ranges.iter().map(|it| it.0.clone())
    }

    /// Sets `ahead` to the first record from an offset on, and returns that record's offset.
    fn look_ahead(&mut self, from: Offset) -> Result<Option<Offset>, ConsumerError> {
        let offset_of = |it: &Result<Record, Box<OversizedRecord>>| match it {
            Ok(record) => record.offset,
            Err(oversized) => oversized.head.offset,
        };
        if self.ahead.as_ref().is_none_or(|it| offset_of(it) < from) {
            self.records.skip_to(from);
            self.ahead = match self.records.next() {
                Some(Err(ConsumerError::Oversized { record, .. })) => Some(Err(record)),
                read => read.transpose()?.map(Ok),
            };
        }
        Ok(self.ahead.as_ref().map(offset_of))
    }
}

impl Iterator for AcquiredPartition {
    type Item = Result<AcquiredItem, ConsumerError>;

    fn next(&mut self) -> Option<Self::Item> {
        let (offsets, count) = self.ranges.pop_front()?;
        let (first, last) = offsets.into_inner();
        let found = match self.look_ahead(Offset(first)) {
            Ok(found) => found.map_or(i64::MAX, |it| it.0),
            Err(error) => {
                self.ranges.clear();
                return Some(Err(error));
            }
        };
        let (item, end) = match self.ahead.take_if(|_| found == first) {
            Some(Ok(record)) => (AcquiredItem::Record(record, count), first),
            Some(Err(oversized)) => (AcquiredItem::Oversized(oversized), first),
            None => {
                let end = last.min(found.saturating_sub(1)).max(first);
                (AcquiredItem::Gap(first..=end), end)
            }
        };
        if end < last {
            self.ranges.push_front((end + 1..=last, count));
        } else if self.ranges.is_empty() {
            let unused = self.ahead.take().and_then(Result::ok);
            self.records.pause(Offset(last.saturating_add(1)), unused);
        }
        Some(Ok(item))
    }
}

#[cfg(test)]
mod tests {
    use ottla_protocol::records::BatchBuilder;

    use super::*;

    #[test]
    fn each_acquired_offset_has_a_record_or_is_in_a_gap() {
        let mut builder = BatchBuilder::new(Compression::Zstd);
        for size in [1, 1, 1, 2000, 1, 1, 1, 1, 1, 1] {
            builder.push(0, None, Some(&vec![0; size]), &[]);
        }
        let batch = builder.build().unwrap();
        let batch = batch.retain(1 << 20, None, |index, _| ![0, 4, 5].contains(&index));
        let (name, readers) = (TopicPartition::new("t", 0), RecordReaders::new(1000));
        let acquired = AcquiredPartition {
            topic_id: TopicId::default(),
            is_compressed: true,
            ranges: [(0..=5, 1), (8..=11, 2)].into(),
            records: FetchedRecordsIter::new(
                name.clone(),
                vec![batch.unwrap()],
                Offset(0),
                &readers,
            ),
            ahead: None,
            name,
        };
        let items = acquired.map(|it| match it.unwrap() {
            AcquiredItem::Record(record, count) => format!("{}#{count}", record.offset),
            AcquiredItem::Oversized(it) => format!("{}!", it.head.offset),
            AcquiredItem::Gap(offsets) => format!("{offsets:?}"),
        });
        assert_eq!(
            Vec::from_iter(items).join(" "),
            "0..=0 1#1 2#1 3! 4..=5 8#2 9#2 10..=11"
        );
    }
}
