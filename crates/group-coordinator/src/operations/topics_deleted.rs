//! Topics were deleted: the committed offsets of their partitions are removed, and share groups forget them.

use std::collections::BTreeSet;

use ottla_protocol::types::TopicId;
use ottla_statemachine::Outbox;

use super::offset_fetch::belongs_to;
use super::retention::try_records;
use crate::machine::{GroupReply, GroupStateMachine};
use crate::record::{GroupRecord, ModernRecord, ModernSchema, OffsetCommitKey, ShareProtocol};
use crate::state::{GroupCoordinatorState, LoggedGroup};

#[derive(Clone, Debug)]
pub struct TopicsDeleted {
    pub topics: Vec<TopicNameAndId>,
}

/// A deleted topic. Offsets that were committed for another topic with the same name stay.
#[derive(Clone, Debug)]
pub struct TopicNameAndId {
    pub name: String,
    pub topic_id: TopicId,
}

impl TopicsDeleted {
    /// Removes as many offsets as fit the batch, and replies whether those were all.
    pub(crate) fn decide(self, state: &GroupCoordinatorState, out: &mut Outbox<GroupStateMachine>) {
        let complete = state
            .groups()
            .all(|(group_id, group)| self.forget(group_id, group, out));
        out.reply(GroupReply::TopicsDeleted { complete });
    }

    fn forget(
        &self,
        group_id: &str,
        group: &LoggedGroup,
        out: &mut Outbox<GroupStateMachine>,
    ) -> bool {
        if let Some(group) = group.share() {
            let before = group.state_partitions();
            let mut after = (*before).clone();
            self.topics.iter().for_each(|it| after.forget(it.topic_id));
            let is_same = after == *before;
            let record = ModernRecord::Source((), Some(after.into()));
            return is_same || try_records([ShareProtocol::wrap(group_id.to_owned(), record)], out);
        }
        for topic in &self.topics {
            let committed = group.offsets().get(&topic.name).into_iter().flatten();
            let committed = committed.map(|(&partition, value)| (partition, value));
            let pending = group.pending_offsets(&topic.name);
            let pending = pending.map(|(partition, offset)| (partition, &offset.value));
            let of_it = committed.chain(pending);
            let of_it = of_it.filter(|(_, value)| belongs_to(value, topic.topic_id));
            let partitions: BTreeSet<i32> = of_it.map(|(partition, _)| partition).collect();
            for partition in partitions {
                let record = GroupRecord::OffsetCommit {
                    key: OffsetCommitKey {
                        group_id: group_id.to_owned(),
                        topic: topic.name.clone(),
                        partition,
                    },
                    value: None,
                };
                if !out.fits(std::slice::from_ref(&record)) {
                    return false;
                }
                out.append(record);
            }
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;
    use crate::machine::GroupInput;
    use crate::operations::OffsetCommit;
    use crate::testing::*;

    fn id(number: u128) -> TopicId {
        TopicId(Uuid::from_u128(number))
    }

    fn deleted(harness: &mut GroupCoordinatorHarness, name: &str, number: u128) -> bool {
        let topics = vec![TopicNameAndId {
            name: name.into(),
            topic_id: id(number),
        }];
        match harness.execute(GroupInput::TopicsDeleted(TopicsDeleted { topics })) {
            GroupReply::TopicsDeleted { complete } => complete,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn the_offsets_of_a_deleted_topic_are_removed_from_every_group() {
        let mut harness = GroupCoordinatorHarness::new();
        for group_id in ["g", "h"] {
            let request = OffsetCommit {
                group_id: group_id.into(),
                ..commit(5)
            };
            harness.commit(request).unwrap();
        }
        assert!(deleted(&mut harness, "u", 1));
        assert_eq!(harness.offset(0), 5);
        assert!(deleted(&mut harness, "t", 1));
        let mut groups = harness.machine.state().groups();
        assert!(groups.all(|(_, group)| group.offsets().is_empty()));
    }

    #[test]
    fn offsets_of_a_newer_topic_with_the_same_name_stay() {
        let mut harness = GroupCoordinatorHarness::new();
        let mut request = commit(5);
        request.topics[0].topic_id = id(2);
        harness.commit(request).unwrap();
        assert!(deleted(&mut harness, "t", 1));
        assert_eq!(harness.offset(0), 5);
        assert!(deleted(&mut harness, "t", 2));
        assert_eq!(harness.offset(0), -1);
    }

    #[test]
    fn more_offsets_than_fit_one_batch_are_removed_in_parts() {
        let mut harness = GroupCoordinatorHarness::with_records_max(4);
        harness.commit(commit_many(4)).unwrap();
        harness
            .commit(OffsetCommit {
                group_id: "h".into(),
                ..commit_many(3)
            })
            .unwrap();
        assert!(!deleted(&mut harness, "t", 1));
        assert!(deleted(&mut harness, "t", 1));
    }
}
