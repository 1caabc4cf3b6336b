//! Partitions are about to continue without their last records, so a group must not stay beyond their new ends.
//!
//! Members have positions of their own, and would commit them again. They are removed, so that they join again and start
//! from the committed offsets. The step that completes a group leaves neither a member nor an offset beyond an end.

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_protocol::{LeaderEpoch, Offset};

use super::modern::ModernContext;
use super::retention::try_records;
use super::{GroupStep, OperationContext};
use crate::record::{
    ConsumerProtocol, GroupRecord, MemberId, OffsetCommitKey, OffsetCommitValue, StreamsProtocol,
    TransactionalProducer, into_transactional,
};
use crate::state::{LoggedGroup, ModernGroup, ModernProtocol};

/// The records that remove this many members fit one batch.
const REMOVALS_PER_STEP_MAX: usize = 100;

/// The offset at which each partition continues, by topic and partition.
pub type PartitionEnds = BTreeMap<String, BTreeMap<i32, Offset>>;

#[derive(Clone, Debug)]
pub struct LowerOffsets {
    pub group_id: String,
    pub ends: Arc<PartitionEnds>,
}

impl LowerOffsets {
    /// Returns whether the group is complete. Otherwise the input has to be sent again.
    pub(crate) fn decide(self, step: GroupStep<'_>) -> bool {
        let GroupStep {
            state,
            volatile,
            now,
            out,
        } = step;
        let Some(group) = state.group(&self.group_id) else {
            return true;
        };
        let keys = group.offset_keys(&self.group_id).into_iter();
        let affected = Vec::from_iter(keys.filter_map(|key| {
            let end = *self.ends.get(&key.topic)?.get(&key.partition)?;
            Some((key, end))
        }));
        if affected.is_empty() {
            return true;
        }
        // An offset of an open transaction is replaced within that transaction, which needs a batch of its own.
        for (key, end) in &affected {
            let mut pending = group.effective_pending_offsets(key);
            if let Some((id, value)) = pending.find(|(_, value)| value.offset > *end)
                && let Some(epoch) = state.producers().epoch(id)
            {
                let producer = TransactionalProducer { id, epoch };
                out.append(into_transactional(lowered(key, value, *end), producer));
                return false;
            }
        }
        let step = GroupStep::new(state, volatile, now, out);
        remove_members(step, &self.group_id, group)
            && affected.iter().all(|(key, end)| {
                let committed = group.offset(&key.topic, key.partition);
                let beyond = committed.filter(|it| it.offset > *end);
                beyond.is_none_or(|value| try_records([lowered(key, value, *end)], out))
            })
    }
}

/// The metadata stays, because a job keeps the rest of its position there. The epoch was that of a lost record.
fn lowered(key: &OffsetCommitKey, value: &OffsetCommitValue, end: Offset) -> GroupRecord {
    GroupRecord::OffsetCommit {
        key: key.clone(),
        value: Some(OffsetCommitValue {
            offset: end,
            leader_epoch: LeaderEpoch::UNKNOWN,
            ..value.clone()
        }),
    }
}

/// Returns whether no member is left.
fn remove_members(step: GroupStep<'_>, group_id: &str, group: &LoggedGroup) -> bool {
    if group.modern().is_some_and(|it| !it.has_members()) {
        true
    } else if let Some(consumers) = group.consumer() {
        ModernContext::<ConsumerProtocol>::open(step, group_id).is_ok_and(|mut context| {
            context.remove_members(next_members(consumers)).is_ok()
                && context.group.members().is_empty()
        })
    } else if let Some(streams) = group.streams() {
        ModernContext::<StreamsProtocol>::open(step, group_id).is_ok_and(|mut context| {
            context.remove_members(next_members(streams)).is_ok()
                && context.group.members().is_empty()
        })
    } else {
        let taken = OperationContext::take(step.state, step.volatile, group_id, step.now, step.out);
        if let Some(mut context) = taken {
            let members = Vec::from_iter(context.group.members.keys().cloned());
            members.iter().for_each(|it| context.remove_member(it));
            if !members.is_empty() {
                context.rebalance_after_leave();
            }
            context.put(step.volatile);
        }
        true
    }
}

fn next_members<P: ModernProtocol>(group: &ModernGroup<P>) -> Vec<MemberId> {
    Vec::from_iter(group.members().keys().take(REMOVALS_PER_STEP_MAX).cloned())
}

#[cfg(test)]
mod tests {
    use ottla_protocol::{ErrorCode, ProducerEpoch};

    use super::*;
    use crate::machine::{GroupInput, GroupReply};
    use crate::operations::OffsetCommit;
    use crate::testing::*;

    /// Lets partition 0 of a topic end at offset 10.
    fn lower(harness: &mut GroupCoordinatorHarness, topic: &str) {
        let input = GroupInput::LowerOffsets(LowerOffsets {
            group_id: GROUP.into(),
            ends: Arc::new([(topic.into(), [(0, Offset(10))].into())].into()),
        });
        let complete = GroupReply::LowerOffsets { complete: true };
        assert!((0..3).any(|_| harness.execute(input.clone()) == complete));
    }

    #[test]
    fn a_member_cannot_commit_its_old_position_again() {
        for (committed, expected) in [(50, 10), (5, 5)] {
            let mut harness = GroupCoordinatorHarness::new();
            let (members, generation) = harness.stable_group(2);
            let commit = |offset| commit_as(&members[0], generation, offset);
            harness.commit(commit(committed)).unwrap();
            lower(&mut harness, "other");
            assert_eq!((harness.state(), harness.offset(0)), ("Stable", committed));
            lower(&mut harness, "t");
            assert_eq!(harness.commit(commit(50)), Err(ErrorCode::UnknownMemberId));
            harness.fail_over();
            assert_eq!((harness.state(), harness.offset(0)), ("Empty", expected));
        }
    }

    #[test]
    fn the_offset_of_an_open_transaction_is_lowered_within_it() {
        let mut harness = GroupCoordinatorHarness::new();
        harness.commit(commit(5)).unwrap();
        let transaction = Some(TransactionalProducer {
            id: 7,
            epoch: ProducerEpoch(1),
        });
        let pending = OffsetCommit {
            transaction,
            ..commit(50)
        };
        harness.commit(pending).unwrap();
        lower(&mut harness, "t");
        let group = harness.machine.state().group(GROUP).unwrap();
        let pending = group.pending_offsets("t");
        let pending = pending.map(|(_, it)| (it.value.offset, it.is_superseded));
        assert_eq!(Vec::from_iter(pending), [(Offset(10), false)]);
        assert_eq!(group.offset("t", 0).unwrap().offset, Offset(5));
    }
}
