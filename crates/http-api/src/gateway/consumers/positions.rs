//! Where a consumer is in its partitions, and what may be committed without being asked. Pure.
//!
//! A client is done with the records of a response when it asks for more. Only then are they due to be committed, so a client
//! that fails loses none.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::TopicPartition;
use ottla_protocol::Offset;

pub(super) type OffsetsByPartition = BTreeMap<TopicPartition, Offset>;

#[derive(Default)]
pub(super) struct ConsumerPositions {
    /// `None` until it has been looked up.
    next: BTreeMap<TopicPartition, Option<Offset>>,
    /// Those whose position has changed since the client last asked for records or committed.
    moved: BTreeSet<TopicPartition>,
    due: OffsetsByPartition,
}

impl ConsumerPositions {
    pub(super) fn partitions(&self) -> impl Iterator<Item = &TopicPartition> {
        self.next.keys()
    }

    pub(super) fn has(&self, partition: &TopicPartition) -> bool {
        self.next.contains_key(partition)
    }

    pub(super) fn is_at(&self, partition: &TopicPartition, offset: Offset) -> bool {
        self.next.get(partition) == Some(&Some(offset))
    }

    /// Whether the client may still be at work on records of the partition.
    pub(super) fn is_in_use(&self, partition: &TopicPartition) -> bool {
        self.moved.contains(partition)
    }

    pub(super) fn known(&self) -> OffsetsByPartition {
        let known = self.next.iter();
        known
            .filter_map(|(it, at)| Some((it.clone(), (*at)?)))
            .collect()
    }

    pub(super) fn unknown(&self) -> Vec<TopicPartition> {
        let unknown = self.next.iter().filter(|it| it.1.is_none());
        unknown.map(|it| it.0.clone()).collect()
    }

    pub(super) fn due(&self) -> OffsetsByPartition {
        self.due.clone()
    }

    pub(super) fn add(&mut self, partition: TopicPartition) {
        self.next.entry(partition).or_default();
    }

    pub(super) fn retain(&mut self, is_kept: impl Fn(&TopicPartition) -> bool) {
        self.next.retain(|it, _| is_kept(it));
        self.moved.retain(&is_kept);
        self.due.retain(|it, _| is_kept(it));
    }

    /// At an offset that the group has committed.
    pub(super) fn resume(&mut self, partition: TopicPartition, offset: Offset) {
        self.next.insert(partition, Some(offset));
    }

    /// By `auto.offset.reset`. It is due at once: another member would start at a later end.
    pub(super) fn reset(&mut self, partition: TopicPartition, offset: Offset) {
        if !self.is_in_use(&partition) {
            self.due.insert(partition.clone(), offset);
        }
        self.resume(partition, offset);
    }

    /// By records or a seek.
    pub(super) fn move_to(&mut self, partition: TopicPartition, offset: Offset) {
        self.moved.insert(partition.clone());
        self.resume(partition, offset);
    }

    /// The client is done with all that it has got.
    pub(super) fn confirm(&mut self) {
        for partition in std::mem::take(&mut self.moved) {
            if let Some(&Some(offset)) = self.next.get(&partition) {
                self.due.insert(partition, offset);
            }
        }
    }

    pub(super) fn committed(&mut self, partition: &TopicPartition, offset: Offset) {
        self.due.remove(partition);
        if self.is_at(partition, offset) {
            self.moved.remove(partition);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_are_due_when_the_client_asks_for_more_and_not_after_its_own_commit() {
        let (mut positions, partition) =
            (ConsumerPositions::default(), TopicPartition::new("t", 0));
        positions.resume(partition.clone(), Offset(3));
        positions.move_to(partition.clone(), Offset(5));
        assert!(positions.due().is_empty() && positions.is_in_use(&partition));
        positions.confirm();
        positions.move_to(partition.clone(), Offset(9));
        assert_eq!(positions.due()[&partition], Offset(5));
        positions.committed(&partition, Offset(9));
        assert!(positions.due().is_empty() && !positions.is_in_use(&partition));
    }
}
