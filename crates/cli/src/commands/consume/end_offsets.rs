//! Whether all records that existed at the start have been read.

use std::collections::BTreeMap;

use ottla_client::TopicPartition;
use ottla_protocol::Offset;

/// The partitions that are not read to their end yet, and their end offsets.
#[derive(Debug)]
pub(super) struct EndOffsets {
    remaining: BTreeMap<TopicPartition, Offset>,
}

impl EndOffsets {
    /// Takes each partition with its start offset and its end offset.
    pub(super) fn new(
        partitions: impl IntoIterator<Item = (TopicPartition, Offset, Offset)>,
    ) -> Self {
        let remaining = partitions.into_iter().filter(|(_, start, end)| start < end);
        EndOffsets {
            remaining: remaining
                .map(|(partition, _, end)| (partition, end))
                .collect(),
        }
    }

    /// Notes that a partition has been read up to `next_offset`.
    pub(super) fn advance(&mut self, partition: &TopicPartition, next_offset: Offset) {
        if self
            .remaining
            .get(partition)
            .is_some_and(|&end| next_offset >= end)
        {
            self.remaining.remove(partition);
        }
    }

    /// The end offset of a partition, unless it has been reached.
    pub(super) fn get(&self, partition: &TopicPartition) -> Option<Offset> {
        self.remaining.get(partition).copied()
    }

    /// The partitions whose end has not been reached.
    pub(super) fn remaining(&self) -> impl Iterator<Item = &TopicPartition> {
        self.remaining.keys()
    }

    pub(super) fn are_reached(&self) -> bool {
        self.remaining.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_partitions_are_read_from_the_start_and_others_when_their_end_is_reached() {
        let (one, two) = (TopicPartition::new("t", 1), TopicPartition::new("t", 2));
        let mut ends = EndOffsets::new([
            (one.clone(), Offset(5), Offset(5)),
            (two.clone(), Offset(0), Offset(3)),
        ]);
        assert_eq!((ends.get(&one), ends.get(&two)), (None, Some(Offset(3))));
        ends.advance(&two, Offset(2));
        assert!(!ends.are_reached());
        ends.advance(&two, Offset(4));
        assert!(ends.are_reached());
    }
}
