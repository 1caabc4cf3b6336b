//! OffsetDelete: removes offsets of topics that the group is not subscribed to.

use ottla_protocol::ErrorCode;
use ottla_statemachine::Outbox;

use super::OffsetPartitionResult;
use crate::machine::{GroupReply, GroupStateMachine};
use crate::record::{GroupRecord, OffsetCommitKey};
use crate::state::{GroupCoordinatorState, LoggedGroup};
use crate::volatile::{GroupPhase, GroupVolatileState};

#[derive(Clone, Debug)]
pub struct OffsetDelete {
    pub group_id: String,
    pub topics: Vec<OffsetDeleteTopic>,
}

#[derive(Clone, Debug)]
pub struct OffsetDeleteTopic {
    pub name: String,
    pub partitions: Vec<i32>,
}

/// The results for one topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetDeleteTopicResult {
    pub name: String,
    pub partitions: Vec<OffsetPartitionResult>,
}

impl OffsetDelete {
    pub(crate) fn decide(
        self,
        state: &GroupCoordinatorState,
        volatile: &GroupVolatileState,
        out: &mut Outbox<GroupStateMachine>,
    ) {
        let reply = self.check(state, volatile).and_then(|group| {
            let records = self.tombstones(group, volatile);
            if !out.fits(&records) {
                return Err(ErrorCode::UnknownServerError);
            }
            out.extend(records);
            Ok(self.results(group, volatile))
        });
        out.reply(GroupReply::OffsetDelete(reply));
    }

    fn check<'a>(
        &self,
        state: &'a GroupCoordinatorState,
        volatile: &GroupVolatileState,
    ) -> Result<&'a LoggedGroup, ErrorCode> {
        if self.group_id.is_empty() {
            return Err(ErrorCode::InvalidGroupId);
        }
        state.reject_share_group(&self.group_id)?;
        let group = state
            .group(&self.group_id)
            .ok_or(ErrorCode::GroupIdNotFound)?;
        match volatile.group(&self.group_id) {
            Some(active) if active.phase != GroupPhase::Empty && !active.are_consumers() => {
                Err(ErrorCode::NonEmptyGroup)
            }
            _ => Ok(group),
        }
    }

    fn tombstones(&self, group: &LoggedGroup, volatile: &GroupVolatileState) -> Vec<GroupRecord> {
        let topics = self.topics.iter();
        let partitions = topics
            .filter(|topic| !self.is_subscribed_to(topic, group, volatile))
            .flat_map(|topic| {
                topic
                    .partitions
                    .iter()
                    .map(|&partition| (&topic.name, partition))
            });
        partitions
            .filter(|(topic, partition)| {
                group.offset(topic, *partition).is_some()
                    || group.has_pending_offset(topic, *partition)
            })
            .map(|(topic, partition)| GroupRecord::OffsetCommit {
                key: OffsetCommitKey {
                    group_id: self.group_id.clone(),
                    topic: topic.clone(),
                    partition,
                },
                value: None,
            })
            .collect()
    }

    fn results(
        &self,
        group: &LoggedGroup,
        volatile: &GroupVolatileState,
    ) -> Vec<OffsetDeleteTopicResult> {
        let topics = self.topics.iter().map(|topic| {
            let error = if self.is_subscribed_to(topic, group, volatile) {
                ErrorCode::GroupSubscribedToTopic
            } else {
                ErrorCode::None
            };
            let partitions = topic.partitions.iter();
            let partitions =
                partitions.map(|&partition| OffsetPartitionResult { partition, error });
            OffsetDeleteTopicResult {
                name: topic.name.clone(),
                partitions: partitions.collect(),
            }
        });
        topics.collect()
    }

    /// A classic group without volatile state has no subscriptions.
    fn is_subscribed_to(
        &self,
        topic: &OffsetDeleteTopic,
        logged: &LoggedGroup,
        volatile: &GroupVolatileState,
    ) -> bool {
        if let Some(group) = logged.modern() {
            return group.is_subscribed_to(&topic.name);
        }
        let group = volatile.group(&self.group_id);
        group.is_some_and(|group| group.is_subscribed_to(&topic.name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::GroupInput;
    use crate::operations::{JoinGroup, MemberProtocol, OffsetCommitTopic};
    use crate::testing::*;

    fn deleted(
        harness: &mut GroupCoordinatorHarness,
        group_id: &str,
    ) -> Result<Vec<ErrorCode>, ErrorCode> {
        let of = |name: &str, partitions: &[i32]| OffsetDeleteTopic {
            name: name.into(),
            partitions: partitions.to_vec(),
        };
        let delete = OffsetDelete {
            group_id: group_id.into(),
            topics: vec![of("t", &[0]), of("u", &[0, 9])],
        };
        match harness.execute(GroupInput::OffsetDelete(delete)) {
            GroupReply::OffsetDelete(reply) => reply.map(|topics| {
                let partitions = topics.into_iter().flat_map(|topic| topic.partitions);
                partitions.map(|partition| partition.error).collect()
            }),
            other => panic!("{other:?}"),
        }
    }

    fn commit_both(harness: &mut GroupCoordinatorHarness, member_id: &str, generation: i32) {
        let mut request = commit_as(member_id, generation, 7);
        let other = OffsetCommitTopic {
            name: "u".into(),
            ..request.topics[0].clone()
        };
        request.topics.push(other);
        harness.commit(request).unwrap();
    }

    fn topics_with_offsets(harness: &GroupCoordinatorHarness) -> Vec<&str> {
        let group = harness.machine.state().group(GROUP).unwrap();
        group.offsets().keys().map(String::as_str).collect()
    }

    #[test]
    fn offsets_of_an_empty_group_are_deleted() {
        let mut harness = GroupCoordinatorHarness::new();
        assert_eq!(deleted(&mut harness, ""), Err(ErrorCode::InvalidGroupId));
        assert_eq!(
            deleted(&mut harness, GROUP),
            Err(ErrorCode::GroupIdNotFound)
        );
        commit_both(&mut harness, "", -1);
        assert_eq!(deleted(&mut harness, GROUP), Ok(vec![ErrorCode::None; 3]));
        assert_eq!(topics_with_offsets(&harness), [""; 0]);
        assert_eq!(harness.state(), "Empty");
    }

    #[test]
    fn offsets_of_subscribed_topics_are_not_deleted() {
        let mut harness = GroupCoordinatorHarness::new();
        let (members, generation) = harness.stable_group(1);
        commit_both(&mut harness, &members[0], generation);
        let subscribed = ErrorCode::GroupSubscribedToTopic;
        let result = deleted(&mut harness, GROUP);
        assert_eq!(
            result,
            Ok(vec![subscribed, ErrorCode::None, ErrorCode::None])
        );
        assert_eq!(topics_with_offsets(&harness), ["t"]);
        harness.fail_over();
        assert_eq!(deleted(&mut harness, GROUP).unwrap()[0], subscribed);
    }

    #[test]
    fn consumers_with_an_invalid_subscription_keep_all_offsets() {
        let mut harness = GroupCoordinatorHarness::new();
        let mut odd = JoinGroup {
            version: 3,
            ..join()
        };
        odd.protocols = vec![MemberProtocol {
            name: "range".into(),
            metadata: vec![9].into(),
        }];
        let request_id = harness.send(GroupInput::JoinGroup(odd));
        harness.advance_ms(INITIAL_DELAY_MS);
        let member_id = harness.joined(request_id).member_id;
        harness.sync_all(std::slice::from_ref(&member_id), 1);
        commit_both(&mut harness, &member_id, 1);
        let result = deleted(&mut harness, GROUP);
        assert_eq!(result, Ok(vec![ErrorCode::GroupSubscribedToTopic; 3]));
    }

    #[test]
    fn a_group_of_another_protocol_type_must_be_empty() {
        let mut harness = GroupCoordinatorHarness::new();
        let mut connect = JoinGroup {
            version: 3,
            ..join()
        };
        connect.protocol_type = "connect".into();
        let request_id = harness.send(GroupInput::JoinGroup(connect));
        harness.advance_ms(INITIAL_DELAY_MS);
        assert_eq!(deleted(&mut harness, GROUP), Err(ErrorCode::NonEmptyGroup));
        let member_id = harness.joined(request_id).member_id;
        harness.leave(&[(&member_id, None)]);
        assert_eq!(deleted(&mut harness, GROUP), Ok(vec![ErrorCode::None; 3]));
    }
}
