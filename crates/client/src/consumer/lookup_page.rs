//! The result of a lookup in one partition.

use bytes::Bytes;
use ottla_protocol::Offset;
use ottla_protocol::extensions::partition_counts::EarlierCounts;
use ottla_protocol::records::Record;

use super::KeyLookup;
use crate::partition::TopicPartition;

/// A page that the client puts together ends with the record that reaches this size.
pub(super) const PAGE_BYTES_MAX: usize = 1 << 20;

/// What one partition has of a key.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct LookupPage {
    pub partition: TopicPartition,
    pub records: Vec<Record>,
    /// The answer is complete up to and including this offset. It is the `after` of the next page.
    pub read_through: Offset,
    pub more: bool,
    pub log_start_offset: Offset,
}

/// The order of a key's records in different partitions of a topic that has doubled.
#[derive(Clone, Debug, Default)]
pub struct PartitionOrder {
    pub counts: EarlierCounts,
    /// When the topic last got partitions, if that is known.
    pub grown_at_ms: Option<i64>,
    /// The present number of partitions.
    pub partitions: usize,
}

/// What a reader must know to find all records of a key without an index.
#[derive(Clone, Debug)]
pub struct KeyLayout {
    pub order: PartitionOrder,
    /// Whether a key can be in another partition than its partitioner would choose now.
    pub may_have_moved_keys: bool,
    /// The new partitions of a doubling, which take writes but look empty.
    pub held_partitions: Vec<i32>,
}

impl PartitionOrder {
    /// Whether a key that is in these partitions has moved from each to the next.
    pub fn is_ordered(&self, partitions: &[i32]) -> bool {
        partitions.is_sorted_by(|earlier, later| self.counts.is_ancestor(*earlier, *later))
    }

    /// Of the newest records of a key in several partitions, removes those that a later partition has replaced.
    ///
    /// A producer can have another partitioner, or not know of the doubling yet. A record therefore stays if its timestamp is
    /// later than both that of the other record and the last doubling.
    pub fn remove_outdated(&self, pages: &mut [LookupPage], lookup: &KeyLookup) {
        let newest = |it: &LookupPage| Some((it.partition.partition, it.records.last()?.timestamp));
        let all = Vec::from_iter(
            pages
                .iter()
                .filter_map(newest)
                .filter(|_| !lookup.is_history),
        );
        for page in pages {
            let number = page.partition.partition;
            page.records.retain(|record| {
                let mut later = all
                    .iter()
                    .filter(|it| self.counts.is_ancestor(number, it.0));
                let is_recent = self.grown_at_ms.is_some_and(|it| record.timestamp > it);
                later.all(|it| is_recent && record.timestamp > it.1)
            });
        }
    }
}

impl LookupPage {
    /// Whether the partition has no record for the lookup.
    pub fn is_empty(&self) -> bool {
        self.records.is_empty() && !self.more
    }

    /// Combines the pages of two encodings of a key. The result is complete only as far as both are.
    pub(super) fn merge(mut self, other: LookupPage, lookup: &KeyLookup) -> LookupPage {
        self.records.extend(other.records);
        self.records.sort_by_key(|it| it.offset);
        self.read_through = self.read_through.min(other.read_through);
        self.log_start_offset = self.log_start_offset.max(other.log_start_offset);
        self.more |= other.more;
        if !lookup.is_history {
            self.records = Vec::from_iter(self.records.pop());
            return self;
        }
        let mut page_bytes = 0;
        let fitting = self.records.iter().take(lookup.records_max.max(1) as usize);
        let fitting = fitting.take_while(|it| {
            let has_room = page_bytes < PAGE_BYTES_MAX;
            page_bytes += it.value.as_ref().map_or(0, Bytes::len);
            has_room && it.offset <= self.read_through
        });
        let count = fitting.count();
        if let Some(next) = self.records.get(count) {
            self.read_through = self.read_through.min(Offset(next.offset.0 - 1));
            self.more = true;
        }
        self.records.truncate(count);
        self
    }
}

#[cfg(test)]
mod tests {
    use ottla_platform::seed::Random;

    use super::*;

    /// What a broker returns from a log with the encoding of each record, which is stable up to `end`.
    fn page(log: &[u64], encoding: u64, end: usize, lookup: &KeyLookup) -> LookupPage {
        let from = lookup.first_offset().0;
        let mut offsets =
            Vec::from_iter((from..end as i64).filter(|it| log[*it as usize] == encoding));
        let next = offsets.get(lookup.records_max as usize).copied();
        let next = next.filter(|_| lookup.is_history);
        if lookup.is_history {
            offsets.truncate(lookup.records_max as usize);
        } else {
            offsets = Vec::from_iter(offsets.pop());
        }
        let record = |offset| Record {
            offset: Offset(offset),
            timestamp: 0,
            key: None,
            value: None,
            headers: Vec::new(),
        };
        LookupPage {
            partition: TopicPartition::new("t", 0),
            records: offsets.into_iter().map(record).collect(),
            read_through: Offset(next.unwrap_or(end as i64) - 1),
            more: next.is_some(),
            log_start_offset: Offset::ZERO,
        }
    }

    #[test]
    fn merged_pages_have_each_record_once_while_the_log_grows() {
        for seed in 0..500 {
            let mut random = Random::new(seed);
            let log = Vec::from_iter((0..40).map(|_| random.below(4)));
            let mut lookup = KeyLookup {
                is_history: true,
                records_max: 1 + random.below(5) as u32,
                ..KeyLookup::of("k")
            };
            let (mut end, mut found) = (random.below(40) as usize, Vec::new());
            let read_through = loop {
                let pages = (0..3).map(|encoding| {
                    end = log.len().min(end + random.below(3) as usize);
                    page(&log, encoding, end, &lookup)
                });
                let merged = pages.reduce(|a, b| a.merge(b, &lookup)).unwrap();
                assert!(merged.records.len() <= lookup.records_max as usize);
                found.extend(merged.records.iter().map(|it| it.offset.0));
                if !merged.more {
                    break merged.read_through;
                }
                lookup.after = Some(merged.read_through);
            };
            let expected = (0..=read_through.0).filter(|it| log[*it as usize] < 3);
            assert_eq!(found, Vec::from_iter(expected), "seed {seed}");

            let lookup = KeyLookup::of("k");
            let pages = (0..3).map(|encoding| page(&log, encoding, log.len(), &lookup));
            let newest = pages.reduce(|a, b| a.merge(b, &lookup)).unwrap().records;
            let newest = Vec::from_iter(newest.iter().map(|it| it.offset.0 as usize));
            assert_eq!(newest, Vec::from_iter(log.iter().rposition(|it| *it < 3)));
        }
    }
}
