//! One group as it is in the log.

use std::collections::{BTreeMap, BTreeSet};

use ottla_statemachine::Offset;

use super::{ConsumerGroup, ModernGroupView, ShareGroup, StreamsGroup};
use crate::record::{
    ConsumerProtocol, GroupMetadataValue, GroupRecord, ModernSchema, OffsetCommitKey,
    OffsetCommitValue, ShareProtocol, StreamsProtocol,
};

/// The last membership in the log, and the offsets.
///
/// It has the records of one type of group, except while a change of its type is replayed, and if a
/// release that skipped the newer types has taken over a log of Kafka's. Then the first one counts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LoggedGroup {
    pub(super) metadata: Option<GroupMetadataValue>,
    pub(super) consumer: Option<Box<ConsumerGroup>>,
    pub(super) streams: Option<Box<StreamsGroup>>,
    pub(super) share: Option<Box<ShareGroup>>,
    pub(super) offsets: BTreeMap<String, BTreeMap<i32, OffsetCommitValue>>,
    /// By topic, partition and producer id.
    pub(super) pending: BTreeMap<String, BTreeMap<i32, BTreeMap<i64, PendingOffset>>>,
    /// The sum of [`offset_bytes`] over both kinds of offsets.
    value_bytes: usize,
}

/// The memory of a group that has offsets, and of each topic in it, which is mostly the first node of each map.
const GROUP_BYTES: usize = 2048;
const TOPIC_BYTES: usize = 1280;

/// The estimated memory of an offset with this metadata. Small differences in the metadata do not change it.
pub(crate) fn offset_bytes(metadata: &str) -> usize {
    192 + metadata.len() / 64 * 64
}

/// An offset of an open transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PendingOffset {
    /// The offset of its record in `__consumer_offsets`: of all offsets committed for a partition,
    /// the last record wins, no matter in which order the transactions ended.
    pub record_offset: Offset,
    /// The value to commit if the transaction is committed.
    pub value: OffsetCommitValue,
    /// A later record has already been committed: this one has no effect any more, but its
    /// transaction is still open.
    pub is_superseded: bool,
}

impl LoggedGroup {
    /// The membership of a classic group; `None` for other types, and if the group never had members
    /// and exists only for its offsets.
    pub fn metadata(&self) -> Option<&GroupMetadataValue> {
        self.metadata.as_ref()
    }

    pub fn consumer(&self) -> Option<&ConsumerGroup> {
        self.consumer.as_deref().filter(|_| self.metadata.is_none())
    }

    pub fn streams(&self) -> Option<&StreamsGroup> {
        let is_other = self.metadata.is_some() || self.consumer.is_some();
        self.streams.as_deref().filter(|_| !is_other)
    }

    pub fn share(&self) -> Option<&ShareGroup> {
        let is_other = self.metadata.is_some() || self.consumer.is_some() || self.streams.is_some();
        self.share.as_deref().filter(|_| !is_other)
    }

    /// `None` for a classic group.
    pub fn modern(&self) -> Option<&dyn ModernGroupView> {
        let consumer = self.consumer().map(|group| group as _);
        consumer
            .or_else(|| self.streams().map(|group| group as _))
            .or_else(|| self.share().map(|group| group as _))
    }

    /// The records that delete the membership, of whatever type. Offsets stay.
    pub(crate) fn tombstones(&self, group_id: &str) -> Vec<GroupRecord> {
        let id = || group_id.to_owned();
        let mut records = Vec::new();
        if let Some(group) = &self.consumer {
            records.extend(
                group
                    .tombstones()
                    .map(|it| ConsumerProtocol::wrap(id(), it)),
            );
            // Kafka replays the tombstone of the group epoch only as the last.
            let topics = GroupRecord::PartitionMetadataTombstone { group_id: id() };
            records.insert(records.len() - 1, topics);
        }
        if let Some(group) = &self.streams {
            records.extend(group.tombstones().map(|it| StreamsProtocol::wrap(id(), it)));
        }
        if let Some(group) = &self.share {
            records.extend(group.tombstones().map(|it| ShareProtocol::wrap(id(), it)));
        }
        if self.modern().is_none() {
            records.push(GroupRecord::GroupMetadata {
                group_id: id(),
                value: None,
            });
        }
        records
    }

    /// The committed offsets by topic and partition. There is no topic without partitions.
    pub fn offsets(&self) -> &BTreeMap<String, BTreeMap<i32, OffsetCommitValue>> {
        &self.offsets
    }

    pub fn offset(&self, topic: &str, partition: i32) -> Option<&OffsetCommitValue> {
        self.offsets.get(topic)?.get(&partition)
    }

    /// Whether an open transaction has an offset for a partition.
    pub fn has_pending_offset(&self, topic: &str, partition: i32) -> bool {
        let partitions = self.pending.get(topic);
        partitions.is_some_and(|partitions| partitions.contains_key(&partition))
    }

    /// Whether an open transaction has any offset.
    pub fn has_pending_offsets(&self) -> bool {
        !self.pending.is_empty()
    }

    /// The offsets that open transactions have for a topic, with their partitions.
    pub fn pending_offsets(&self, topic: &str) -> impl Iterator<Item = (i32, &PendingOffset)> {
        let partitions = self.pending.get(topic).into_iter().flatten();
        partitions.flat_map(|(&partition, pending)| pending.values().map(move |it| (partition, it)))
    }

    /// The offsets that open transactions would give a partition, with their producer IDs.
    pub(crate) fn effective_pending_offsets(
        &self,
        key: &OffsetCommitKey,
    ) -> impl Iterator<Item = (i64, &OffsetCommitValue)> {
        let partitions = self.pending.get(&key.topic);
        let pending = partitions.and_then(|it| it.get(&key.partition));
        let effective = pending
            .into_iter()
            .flatten()
            .filter(|(_, it)| !it.is_superseded);
        effective.map(|(producer_id, it)| (*producer_id, &it.value))
    }

    /// The keys of all offsets, including those of open transactions.
    pub fn offset_keys(&self, group_id: &str) -> BTreeSet<OffsetCommitKey> {
        let committed = self.offsets.iter();
        let committed = committed.flat_map(|(topic, it)| it.keys().map(move |key| (topic, *key)));
        let pending = self.pending.iter();
        let pending = pending.flat_map(|(topic, it)| it.keys().map(move |key| (topic, *key)));
        let keys = committed
            .chain(pending)
            .map(|(topic, partition)| OffsetCommitKey {
                group_id: group_id.to_owned(),
                topic: topic.clone(),
                partition,
            });
        keys.collect()
    }

    /// The estimated memory of its offsets.
    pub(super) fn offsets_bytes(&self, group_id: &str) -> usize {
        match self.offsets.len() + self.pending.len() {
            0 => 0,
            topics => GROUP_BYTES + group_id.len() + topics * TOPIC_BYTES + self.value_bytes,
        }
    }

    /// Whether it has neither membership nor offsets.
    pub(super) fn is_empty(&self) -> bool {
        let has_membership = self.metadata.is_some()
            || self.consumer.is_some()
            || self.streams.is_some()
            || self.share.is_some();
        !has_membership && self.offsets.is_empty() && self.pending.is_empty()
    }

    /// Stores an offset that is committed by the record at `at`.
    pub(super) fn commit(
        &mut self,
        topic: &str,
        partition: i32,
        at: Offset,
        value: OffsetCommitValue,
    ) {
        let partitions = self.pending.get_mut(topic);
        let pending = partitions.and_then(|partitions| partitions.get_mut(&partition));
        for pending in pending.into_iter().flat_map(BTreeMap::values_mut) {
            pending.is_superseded |= pending.record_offset < at;
        }
        self.value_bytes += offset_bytes(&value.metadata);
        let replaced = match self.offsets.get_mut(topic) {
            Some(partitions) => partitions.insert(partition, value),
            None => {
                let partitions = [(partition, value)].into();
                self.offsets.insert(topic.to_owned(), partitions);
                None
            }
        };
        self.release(replaced.as_ref());
    }

    /// Removes an offset, and those that open transactions have for its partition.
    pub(super) fn forget(&mut self, topic: &str, partition: i32) {
        self.drop_pending(topic, partition);
        let Some(partitions) = self.offsets.get_mut(topic) else {
            return;
        };
        let removed = partitions.remove(&partition);
        if partitions.is_empty() {
            self.offsets.remove(topic);
        }
        self.release(removed.as_ref());
    }

    fn release<'a>(&mut self, values: impl IntoIterator<Item = &'a OffsetCommitValue>) {
        for value in values {
            self.value_bytes -= offset_bytes(&value.metadata);
        }
    }

    /// Adds an offset of an open transaction.
    pub(super) fn add_pending(
        &mut self,
        topic: &str,
        partition: i32,
        producer_id: i64,
        offset: PendingOffset,
    ) {
        let partitions = self.pending.entry(topic.to_owned()).or_default();
        let pending = partitions.entry(partition).or_default();
        self.value_bytes += offset_bytes(&offset.value.metadata);
        let replaced = pending.insert(producer_id, offset);
        self.release(replaced.as_ref().map(|it| &it.value));
    }

    /// Discards the offsets that open transactions have for a partition.
    fn drop_pending(&mut self, topic: &str, partition: i32) {
        let Some(partitions) = self.pending.get_mut(topic) else {
            return;
        };
        let removed = partitions.remove(&partition).unwrap_or_default();
        if partitions.is_empty() {
            self.pending.remove(topic);
        }
        self.release(removed.values().map(|it| &it.value));
    }

    /// Removes and returns the offsets of one transaction.
    pub(super) fn take_pending(&mut self, producer_id: i64) -> Vec<(String, i32, PendingOffset)> {
        let mut taken = Vec::new();
        self.pending.retain(|topic, partitions| {
            partitions.retain(|&partition, pending| {
                let offset = pending.remove(&producer_id);
                taken.extend(offset.map(|offset| (topic.clone(), partition, offset)));
                !pending.is_empty()
            });
            !partitions.is_empty()
        });
        self.release(taken.iter().map(|it| &it.2.value));
        taken
    }
}
