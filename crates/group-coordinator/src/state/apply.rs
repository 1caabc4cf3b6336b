//! Applying records to the replicated state.
//!
//! An offset creates its group if it does not exist: so simple consumers have groups without a
//! group record. Only the last tombstone of a group removes it; if offsets are left (a group of another
//! type took over the name, or compaction has not removed them yet), they stay.

use ottla_statemachine::Offset;

use super::{GroupCoordinatorState, LoggedGroup, ModernGroup, PendingOffset};
use crate::record::{GroupRecord, ModernRecord, ModernSchema};

impl GroupCoordinatorState {
    /// Applies one record, which is at offset `at` of the log.
    pub fn apply(&mut self, at: Offset, record: &GroupRecord) {
        match record {
            GroupRecord::OffsetCommit {
                key,
                value: Some(value),
            } => {
                self.groups.entry(key.group_id.clone()).or_default();
                self.change_offsets(&key.group_id, |group| {
                    group.commit(&key.topic, key.partition, at, value.clone());
                });
            }
            GroupRecord::OffsetCommit { key, value: None } => {
                self.change_offsets(&key.group_id, |it| it.forget(&key.topic, key.partition));
            }
            GroupRecord::TransactionalOffset {
                producer,
                key,
                value,
            } => {
                let pending = PendingOffset {
                    record_offset: at,
                    value: value.clone(),
                    is_superseded: false,
                };
                self.groups.entry(key.group_id.clone()).or_default();
                self.change_offsets(&key.group_id, |group| {
                    group.add_pending(&key.topic, key.partition, producer.id, pending);
                });
                self.producers.add_group(*producer, &key.group_id);
            }
            GroupRecord::TransactionMarker { producer, marker } => {
                let groups =
                    self.producers
                        .end_transaction(*producer, marker.coordinator_epoch, at);
                for group_id in groups {
                    self.end_transaction(&group_id, producer.id, marker.commits);
                }
            }
            GroupRecord::GroupMetadata {
                group_id,
                value: Some(value),
            } => {
                let group = self.groups.entry(group_id.clone()).or_default();
                group.metadata = Some(value.clone());
            }
            GroupRecord::GroupMetadata {
                group_id,
                value: None,
            } => self.end(group_id),
            GroupRecord::Consumer { group_id, record } => {
                self.apply_modern(group_id, record, |group| &mut group.consumer);
            }
            GroupRecord::Streams { group_id, record } => {
                self.apply_modern(group_id, record, |group| &mut group.streams);
            }
            GroupRecord::Share { group_id, record } => {
                self.apply_modern(group_id, record, |group| &mut group.share);
            }
            GroupRecord::PartitionMetadataTombstone { .. } => {}
        }
    }

    fn apply_modern<P: ModernSchema>(
        &mut self,
        group_id: &str,
        record: &ModernRecord<P>,
        part_of: impl FnOnce(&mut LoggedGroup) -> &mut Option<Box<ModernGroup<P>>>,
    ) {
        let group = self.groups.entry(group_id.to_owned()).or_default();
        let part = part_of(group);
        part.get_or_insert_default().apply(record);
        part.take_if(|modern| modern.is_deleted());
        if group.is_empty() {
            self.groups.remove(group_id);
        }
    }

    /// Commits or discards the offsets that the transaction has for a group. An offset is not
    /// committed if a later record has already been.
    fn end_transaction(&mut self, group_id: &str, producer_id: i64, commits: bool) {
        self.change_offsets(group_id, |group| {
            for (topic, partition, pending) in group.take_pending(producer_id) {
                if commits && !pending.is_superseded {
                    group.commit(&topic, partition, pending.record_offset, pending.value);
                }
            }
        });
    }

    /// Changes the offsets of a group, if it exists, and keeps count of their memory.
    fn change_offsets(&mut self, group_id: &str, change: impl FnOnce(&mut LoggedGroup)) {
        if let Some(group) = self.groups.get_mut(group_id) {
            self.offsets_bytes -= group.offsets_bytes(group_id);
            change(group);
            self.offsets_bytes += group.offsets_bytes(group_id);
        }
    }

    fn end(&mut self, group_id: &str) {
        let Some(group) = self.groups.get_mut(group_id) else {
            return;
        };
        group.metadata = None;
        if group.is_empty() {
            self.groups.remove(group_id);
        }
    }
}

#[cfg(test)]
mod tests {
    use ottla_protocol::LeaderEpoch;
    use ottla_protocol::ProducerEpoch;
    use ottla_protocol::records::EndTransactionMarker;
    use ottla_protocol::types::TopicId;

    use super::*;
    use crate::record::{
        GroupMetadataValue, OffsetCommitKey, OffsetCommitValue, TransactionalProducer,
    };

    fn key(partition: i32) -> OffsetCommitKey {
        OffsetCommitKey {
            group_id: "g".into(),
            topic: "t".into(),
            partition,
        }
    }

    fn commit(partition: i32, offset: i64) -> GroupRecord {
        let value = OffsetCommitValue {
            offset: Offset(offset),
            leader_epoch: LeaderEpoch::UNKNOWN,
            metadata: String::new(),
            commit_timestamp_ms: 0,
            expire_timestamp_ms: None,
            topic_id: TopicId::ZERO,
        };
        GroupRecord::OffsetCommit {
            key: key(partition),
            value: Some(value),
        }
    }

    fn forget(partition: i32) -> GroupRecord {
        GroupRecord::OffsetCommit {
            key: key(partition),
            value: None,
        }
    }

    fn group(value: Option<GroupMetadataValue>) -> GroupRecord {
        GroupRecord::GroupMetadata {
            group_id: "g".into(),
            value,
        }
    }

    fn replay(records: &[GroupRecord]) -> GroupCoordinatorState {
        let mut state = GroupCoordinatorState::default();
        for (record, at) in records.iter().zip(0..) {
            state.apply(Offset(at), record);
        }
        state
    }

    #[test]
    fn the_last_offset_of_a_partition_wins() {
        let state = replay(&[commit(0, 1), commit(1, 5), commit(0, 2)]);
        let group = state.group("g").unwrap();
        assert_eq!(group.offset("t", 0).unwrap().offset, Offset(2));
        assert_eq!(group.offset("t", 1).unwrap().offset, Offset(5));
        assert_eq!(group.offset("t", 2), None);
        assert_eq!(group.metadata(), None);
    }

    #[test]
    fn the_memory_of_offsets_grows_with_their_number_and_not_with_commits() {
        let bytes = |records: &[GroupRecord]| replay(records).offsets_bytes();
        let one = bytes(&[commit(0, 1)]);
        assert_eq!(bytes(&[commit(0, 1), commit(0, 2)]), one);
        assert!(bytes(&[commit(0, 1), commit(1, 1)]) > one);
        assert_eq!(bytes(&[commit(0, 1), commit(1, 1), forget(1)]), one);
        assert_eq!(bytes(&[commit(0, 1), forget(0)]), 0);
    }

    #[test]
    fn a_group_outlives_its_last_offset_until_its_tombstone() {
        let mut state = replay(&[commit(0, 1), forget(0)]);
        assert!(state.group("g").unwrap().offsets().is_empty());
        state.apply(Offset(2), &group(None));
        assert_eq!(state, GroupCoordinatorState::default());
    }

    #[test]
    fn offsets_outlive_the_tombstone_of_their_group() {
        let state = replay(&[
            group(Some(GroupMetadataValue::default())),
            commit(0, 1),
            group(None),
        ]);
        let group = state.group("g").unwrap();
        assert_eq!(group.metadata(), None);
        assert_eq!(group.offset("t", 0).unwrap().offset, Offset(1));
    }

    #[test]
    fn tombstones_of_what_is_not_there_change_nothing() {
        assert_eq!(
            replay(&[forget(0), group(None)]),
            GroupCoordinatorState::default()
        );
        let state = replay(&[commit(0, 1), forget(3)]);
        assert!(state.group("g").unwrap().offset("t", 0).is_some());
    }

    fn pending(producer_id: i64, partition: i32, offset: i64) -> GroupRecord {
        let producer = TransactionalProducer {
            id: producer_id,
            epoch: ProducerEpoch(0),
        };
        crate::record::into_transactional(commit(partition, offset), producer)
    }

    fn end(producer_id: i64, commits: bool) -> GroupRecord {
        GroupRecord::TransactionMarker {
            producer: TransactionalProducer {
                id: producer_id,
                epoch: ProducerEpoch(0),
            },
            marker: EndTransactionMarker {
                commits,
                coordinator_epoch: LeaderEpoch(1),
            },
        }
    }

    fn offset_after(records: &[GroupRecord]) -> Option<i64> {
        let state = replay(records);
        let group = state.group("g")?;
        group.offset("t", 0).map(|value| value.offset.0)
    }

    #[test]
    fn offsets_of_a_transaction_become_visible_when_it_is_committed() {
        assert_eq!(offset_after(&[commit(0, 1), pending(7, 0, 2)]), Some(1));
        let ended = |commits| offset_after(&[commit(0, 1), pending(7, 0, 2), end(7, commits)]);
        assert_eq!((ended(true), ended(false)), (Some(2), Some(1)));
        assert_eq!(offset_after(&[pending(7, 0, 2), end(8, true)]), None);
    }

    #[test]
    fn the_last_committed_record_wins_in_whatever_order_transactions_end() {
        let late = [pending(7, 0, 2), commit(0, 3), end(7, true)];
        assert_eq!(offset_after(&late), Some(3));
        let crossed = [
            pending(7, 0, 2),
            pending(8, 0, 3),
            end(8, true),
            end(7, true),
        ];
        assert_eq!(offset_after(&crossed), Some(3));
        let in_turn = [
            pending(7, 0, 2),
            pending(8, 0, 3),
            end(7, true),
            end(8, true),
        ];
        assert_eq!(offset_after(&in_turn), Some(3));
        let aborted = [
            pending(7, 0, 2),
            pending(8, 0, 3),
            end(8, false),
            end(7, true),
        ];
        assert_eq!(offset_after(&aborted), Some(2));
    }

    #[test]
    fn an_offset_is_unstable_while_its_transaction_is_open_despite_later_commits() {
        let open = replay(&[pending(7, 0, 2), commit(0, 3)]);
        assert!(open.group("g").unwrap().has_pending_offset("t", 0));
        let ended = replay(&[pending(7, 0, 2), commit(0, 3), end(7, false)]);
        assert!(!ended.group("g").unwrap().has_pending_offset("t", 0));
    }

    #[test]
    fn a_group_exists_while_an_open_transaction_has_offsets_for_it() {
        let open = replay(&[pending(7, 0, 2), group(None)]);
        assert!(open.group("g").unwrap().has_pending_offset("t", 0));
        let forgotten = replay(&[pending(7, 0, 2), forget(0), group(None), end(7, true)]);
        assert!(forgotten.group("g").is_none());
    }
}
