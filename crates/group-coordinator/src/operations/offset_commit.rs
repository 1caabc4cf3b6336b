//! OffsetCommit: a group, or a consumer without one, commits offsets. TxnOffsetCommit: the offsets
//! become visible if the transaction is committed; generation and member id fence zombie consumers
//! (KIP-447).

use ottla_protocol::extensions::jobs::ID_PREFIX;
use ottla_protocol::fields::OLD_STRING_BYTES_MAX;
use ottla_protocol::types::TopicId;
use ottla_protocol::{ErrorCode, LeaderEpoch, Offset};
use ottla_statemachine::{Outbox, Timestamp};

use super::OperationContext;
use crate::machine::{GroupReply, GroupStateMachine};
use crate::record::{
    GroupRecord, OffsetCommitKey, OffsetCommitValue, TransactionalProducer, into_transactional,
};
use crate::state::{GroupCoordinatorState, LoggedGroup, ModernGroupView, offset_bytes};
use crate::volatile::{ClassicGroup, GroupPhase, GroupVolatileState};

/// A job keeps its position in the metadata, whatever `offset.metadata.max.bytes` is.
const JOB_METADATA_BYTES_MAX: usize = 4096;

/// From these versions on an unknown group and a stale member epoch have their own error codes.
const MEMBER_EPOCH_VERSION_MIN: i16 = 9;
const MEMBER_EPOCH_IN_TRANSACTION_VERSION_MIN: i16 = 6;
/// The value that leaves the retention of the offsets to the broker's setting.
const DEFAULT_RETENTION_TIME: i64 = -1;

#[derive(Clone, Debug)]
pub struct OffsetCommit {
    /// The version of the request.
    pub version: i16,
    pub group_id: String,
    /// Or the member epoch; −1 if the client has neither.
    pub generation: i32,
    /// Empty if the client is not a member.
    pub member_id: String,
    /// `group.instance.id`, if it is a static member.
    pub instance_id: Option<String>,
    /// The producer, if the offsets are part of a transaction.
    pub transaction: Option<TransactionalProducer>,
    /// How long to keep the offsets; −1 (always, from version 5 on) for the broker's setting.
    pub retention_time_ms: i64,
    pub topics: Vec<OffsetCommitTopic>,
    /// Whether the broker's memory for offsets is used up, so that they may only be updated.
    pub is_memory_full: bool,
}

/// The offsets of one topic, which exists.
#[derive(Clone, Debug)]
pub struct OffsetCommitTopic {
    pub name: String,
    /// Zero if it is not known.
    pub topic_id: TopicId,
    pub partitions: Vec<OffsetCommitPartition>,
}

#[derive(Clone, Debug)]
pub struct OffsetCommitPartition {
    pub partition: i32,
    /// The offset of the next record to consume.
    pub offset: Offset,
    /// The leader epoch of the last consumed record; −1 if the client does not send it.
    pub leader_epoch: LeaderEpoch,
    pub metadata: Option<String>,
}

/// The results for one topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetCommitTopicResult {
    pub name: String,
    /// As in the request.
    pub topic_id: TopicId,
    pub partitions: Vec<OffsetPartitionResult>,
}

/// The result for one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetPartitionResult {
    pub partition: i32,
    pub error: ErrorCode,
}

impl OffsetCommit {
    pub(crate) fn decide(
        self,
        state: &GroupCoordinatorState,
        volatile: &mut GroupVolatileState,
        now: Timestamp,
        out: &mut Outbox<GroupStateMachine>,
    ) {
        let allowed = match OperationContext::take(state, volatile, &self.group_id, now, out) {
            Some(mut context) => {
                let allowed = self.check(&context.group);
                if allowed.is_ok() && self.transaction.is_none() {
                    self.renew_session(&mut context);
                }
                context.put(volatile);
                allowed
            }
            None => match state.group(&self.group_id).and_then(LoggedGroup::modern) {
                Some(group) => state
                    .reject_share_group(&self.group_id)
                    .and_then(|()| self.check_in_modern(group)),
                None => self.check_without_group(),
            },
        };
        let reply = allowed.and_then(|()| {
            if let Some(producer) = self.transaction {
                state.producers().check_epoch(producer)?;
            }
            if self.is_memory_full && self.needs_memory(state) {
                return Err(ErrorCode::CoordinatorNotAvailable);
            }
            let (records, topics) = self.commit(state, now)?;
            if !out.fits(&records) {
                return Err(ErrorCode::UnknownServerError);
            }
            out.extend(records);
            Ok(topics)
        });
        out.reply(GroupReply::OffsetCommit(reply));
    }

    /// Whether an offset is new, or has longer metadata than before. Jobs are few, and their metadata varies.
    fn needs_memory(&self, state: &GroupCoordinatorState) -> bool {
        let group = state.group(&self.group_id);
        let grows = |topic: &OffsetCommitTopic, new: &OffsetCommitPartition| {
            let old = group.and_then(|it| it.offset(&topic.name, new.partition));
            let bytes = offset_bytes(new.metadata.as_deref().unwrap_or_default());
            old.is_none_or(|old| offset_bytes(&old.metadata) < bytes)
        };
        let mut topics = self.topics.iter();
        !self.group_id.starts_with(ID_PREFIX)
            && topics.any(|topic| topic.partitions.iter().any(|it| grows(topic, it)))
    }

    fn knows_member_epochs(&self) -> bool {
        self.version
            >= match self.transaction {
                Some(_) => MEMBER_EPOCH_IN_TRANSACTION_VERSION_MIN,
                None => MEMBER_EPOCH_VERSION_MIN,
            }
    }

    fn is_anonymous(&self) -> bool {
        self.generation < 0 && self.member_id.is_empty() && self.instance_id.is_none()
    }

    /// A client that is in no generation creates the group by committing.
    fn check_without_group(&self) -> Result<(), ErrorCode> {
        if self.generation < 0 {
            Ok(())
        } else if self.knows_member_epochs() {
            Err(ErrorCode::GroupIdNotFound)
        } else {
            Err(ErrorCode::IllegalGeneration)
        }
    }

    /// An older member epoch will do for partitions that the member has had since then: its epoch may
    /// rise while a commit is under way (KIP-1251). A commit does not extend the session here.
    fn check_in_modern(&self, group: &dyn ModernGroupView) -> Result<(), ErrorCode> {
        let in_transaction = self.transaction.is_some();
        if (self.generation < 0 && !group.has_members()) || (in_transaction && self.is_anonymous())
        {
            return Ok(());
        }
        let member = group.member_epoch(&self.member_id);
        let member = member.ok_or(ErrorCode::UnknownMemberId)?;
        if !in_transaction && !member.is_classic && !self.knows_member_epochs() {
            return Err(ErrorCode::UnsupportedVersion);
        }
        let has_had_all = || {
            self.topics.iter().all(|topic| {
                topic.partitions.iter().all(|it| {
                    let topic = (topic.name.as_str(), topic.topic_id);
                    let since = group.assignment_epoch(&self.member_id, topic, it.partition);
                    since.is_some_and(|since| since <= self.generation)
                })
            })
        };
        if self.generation == member.epoch || (self.generation < member.epoch && has_had_all()) {
            Ok(())
        } else if self.knows_member_epochs() {
            Err(member.mismatch())
        } else {
            Err(ErrorCode::IllegalGeneration)
        }
    }

    fn check(&self, group: &ClassicGroup) -> Result<(), ErrorCode> {
        if self.generation < 0 && group.phase == GroupPhase::Empty {
            return Ok(());
        }
        if self.is_anonymous() {
            // Old clients do not send the member id when they commit in a transaction.
            return match self.transaction {
                Some(_) => Ok(()),
                None => Err(ErrorCode::UnknownMemberId),
            };
        }
        group.validate_member(&self.member_id, self.instance_id.as_deref())?;
        if self.generation != group.generation {
            return Err(ErrorCode::IllegalGeneration);
        }
        if group.phase == GroupPhase::CompletingRebalance && self.transaction.is_none() {
            return Err(ErrorCode::RebalanceInProgress);
        }
        Ok(())
    }

    /// A commit counts as a heartbeat.
    fn renew_session(&self, context: &mut OperationContext<'_>) {
        match context.group.phase {
            GroupPhase::Stable | GroupPhase::PreparingRebalance { .. } => {
                context.restart_session(&self.member_id)
            }
            GroupPhase::Empty | GroupPhase::CompletingRebalance => {}
        }
    }

    fn commit(
        self,
        state: &GroupCoordinatorState,
        now: Timestamp,
    ) -> Result<(Vec<GroupRecord>, Vec<OffsetCommitTopicResult>), ErrorCode> {
        let expire_timestamp_ms = (self.retention_time_ms != DEFAULT_RETENTION_TIME)
            .then(|| now.plus_ms(self.retention_time_ms).0.max(0));
        let mut metadata_units_max = state.config().offset_metadata_max_bytes;
        if self.group_id.starts_with(ID_PREFIX) {
            metadata_units_max = metadata_units_max.max(JOB_METADATA_BYTES_MAX);
        }
        let mut records = Vec::new();
        let mut topics = Vec::new();
        for topic in self.topics {
            let mut results = Vec::new();
            for partition in topic.partitions {
                let metadata = partition.metadata.unwrap_or_default();
                let error = if metadata.encode_utf16().count() > metadata_units_max {
                    ErrorCode::OffsetMetadataTooLarge
                } else {
                    let key = OffsetCommitKey {
                        group_id: self.group_id.clone(),
                        topic: topic.name.clone(),
                        partition: partition.partition,
                    };
                    let value = OffsetCommitValue {
                        offset: partition.offset,
                        leader_epoch: partition.leader_epoch,
                        metadata,
                        commit_timestamp_ms: now.0,
                        expire_timestamp_ms,
                        topic_id: topic.topic_id,
                    };
                    let record = record(key, value)?;
                    records.push(match self.transaction {
                        Some(producer) => into_transactional(record, producer),
                        None => record,
                    });
                    ErrorCode::None
                };
                results.push(OffsetPartitionResult {
                    partition: partition.partition,
                    error,
                });
            }
            topics.push(OffsetCommitTopicResult {
                name: topic.name,
                topic_id: topic.topic_id,
                partitions: results,
            });
        }
        Ok((records, topics))
    }
}

/// The record, without the fields that its schema version does not have.
fn record(key: OffsetCommitKey, mut value: OffsetCommitValue) -> Result<GroupRecord, ErrorCode> {
    let expires = value.expire_timestamp_ms.is_some();
    if expires {
        value.leader_epoch = LeaderEpoch::UNKNOWN;
        value.topic_id = TopicId::ZERO;
    }
    let too_long = key.group_id.len() > OLD_STRING_BYTES_MAX
        || key.topic.len() > OLD_STRING_BYTES_MAX
        || (expires && value.metadata.len() > OLD_STRING_BYTES_MAX);
    if too_long {
        return Err(ErrorCode::UnknownServerError);
    }
    Ok(GroupRecord::OffsetCommit {
        key,
        value: Some(value),
    })
}

#[cfg(test)]
mod tests {
    use ottla_protocol::ProducerEpoch;
    use uuid::Uuid;

    use super::*;
    use crate::machine::GroupInput;
    use crate::operations::JoinGroup;
    use crate::testing::*;

    #[test]
    fn offsets_can_only_be_updated_while_their_memory_is_full() {
        let mut harness = GroupCoordinatorHarness::new();
        harness.commit(commit(5)).unwrap();
        let mut longer = commit(6);
        longer.topics[0].partitions[0].metadata = Some("m".repeat(100));
        let mut when_full = |commit| {
            harness.commit(OffsetCommit {
                is_memory_full: true,
                ..commit
            })
        };
        assert_eq!(when_full(commit(6)), Ok(vec![ErrorCode::None]));
        for commit in [commit_many(2), longer] {
            assert_eq!(when_full(commit), Err(ErrorCode::CoordinatorNotAvailable));
        }
    }

    #[test]
    fn a_commit_without_a_generation_creates_the_group() {
        let mut harness = GroupCoordinatorHarness::new();
        assert_eq!(harness.commit(commit(5)), Ok(vec![ErrorCode::None]));
        assert_eq!((harness.offset(0), harness.state()), (5, "Empty"));
        harness.fail_over();
        assert_eq!(harness.offset(0), 5);
        let nameless = OffsetCommit {
            group_id: String::new(),
            ..commit(6)
        };
        assert_eq!(harness.commit(nameless), Ok(vec![ErrorCode::None]));
    }

    #[test]
    fn a_commit_with_a_generation_to_an_unknown_group_fails_depending_on_the_version() {
        let mut harness = GroupCoordinatorHarness::new();
        let new = commit_as("m", 3, 5);
        assert_eq!(harness.commit(new.clone()), Err(ErrorCode::GroupIdNotFound));
        let old = OffsetCommit {
            version: 8,
            ..new.clone()
        };
        assert_eq!(harness.commit(old), Err(ErrorCode::IllegalGeneration));
        let in_transaction = |version| OffsetCommit {
            version,
            transaction: Some(TransactionalProducer {
                id: 7,
                epoch: ProducerEpoch(0),
            }),
            ..new.clone()
        };
        let result = harness.commit(in_transaction(6));
        assert_eq!(result, Err(ErrorCode::GroupIdNotFound));
        let result = harness.commit(in_transaction(5));
        assert_eq!(result, Err(ErrorCode::IllegalGeneration));
        assert_eq!(harness.records(), 0);
    }

    #[test]
    fn only_members_of_the_current_generation_may_commit_to_a_group_with_members() {
        let mut harness = GroupCoordinatorHarness::new();
        let (members, generation) = harness.stable_group(1);
        let member = members[0].as_str();
        assert_eq!(harness.commit(commit(5)), Err(ErrorCode::UnknownMemberId));
        let stranger = commit_as("m", generation, 5);
        assert_eq!(harness.commit(stranger), Err(ErrorCode::UnknownMemberId));
        for stale in [generation - 1, -1] {
            let stale = commit_as(member, stale, 5);
            assert_eq!(harness.commit(stale), Err(ErrorCode::IllegalGeneration));
        }
        let ours = commit_as(member, generation, 5);
        assert_eq!(harness.commit(ours.clone()), Ok(vec![ErrorCode::None]));
        harness.send(GroupInput::JoinGroup(JoinGroup {
            version: 3,
            ..join()
        }));
        assert_eq!(harness.state(), "PreparingRebalance");
        assert_eq!(harness.commit(ours), Ok(vec![ErrorCode::None]));
        harness.send(GroupInput::JoinGroup(rejoin(member)));
        assert_eq!(harness.state(), "CompletingRebalance");
        let ours = commit_as(member, generation + 1, 6);
        assert_eq!(harness.commit(ours), Err(ErrorCode::RebalanceInProgress));
        assert_eq!(harness.offset(0), 5);
    }

    #[test]
    fn after_the_last_member_left_only_commits_without_a_generation_succeed() {
        let mut harness = GroupCoordinatorHarness::new();
        let (members, generation) = harness.stable_group(1);
        harness.leave(&[(&members[0], None)]);
        let late = commit_as(&members[0], generation, 5);
        assert_eq!(harness.commit(late), Err(ErrorCode::UnknownMemberId));
        assert_eq!(harness.commit(commit(6)), Ok(vec![ErrorCode::None]));
    }

    #[test]
    fn a_commit_keeps_a_session_alive() {
        let mut harness = GroupCoordinatorHarness::new();
        let (members, generation) = harness.stable_group(1);
        for offset in 0..3 {
            harness.advance_ms(i64::from(SESSION_MS) - 1);
            let ours = commit_as(&members[0], generation, offset);
            assert_eq!(harness.commit(ours), Ok(vec![ErrorCode::None]));
        }
    }

    #[test]
    fn the_metadata_limit_counts_utf16_units_as_kafka_does() {
        let mut harness = GroupCoordinatorHarness::new();
        let mut request = commit_many(3);
        let texts = [
            Some("\u{e4}".repeat(4_096)),
            Some("\u{1f980}".repeat(2_049)),
            None,
        ];
        for (partition, text) in request.topics[0].partitions.iter_mut().zip(texts) {
            partition.metadata = text;
        }
        let result = harness.commit(request).unwrap();
        assert_eq!(
            result,
            [
                ErrorCode::None,
                ErrorCode::OffsetMetadataTooLarge,
                ErrorCode::None
            ]
        );
        assert_eq!(
            (harness.offset(0), harness.offset(1), harness.offset(2)),
            (7, -1, 7)
        );
    }

    #[test]
    fn a_commit_is_written_with_the_fields_that_its_record_version_has() {
        let mut harness = GroupCoordinatorHarness::new();
        harness.advance_ms(1_234);
        let mut request = commit(5);
        request.topics[0].topic_id = TopicId(Uuid::from_u128(9));
        request.topics[0].partitions[0].leader_epoch = LeaderEpoch(3);
        request.topics[0].partitions[0].metadata = Some("md".into());
        harness.commit(request.clone()).unwrap();
        let written = |harness: &GroupCoordinatorHarness| match harness.last_record() {
            GroupRecord::OffsetCommit {
                value: Some(value), ..
            } => value,
            other => panic!("{other:?}"),
        };
        let expected = OffsetCommitValue {
            offset: Offset(5),
            leader_epoch: LeaderEpoch(3),
            metadata: "md".into(),
            commit_timestamp_ms: 1_234,
            expire_timestamp_ms: None,
            topic_id: TopicId(Uuid::from_u128(9)),
        };
        assert_eq!(written(&harness), expected);
        request.retention_time_ms = 1_000;
        harness.commit(request).unwrap();
        let expected = OffsetCommitValue {
            leader_epoch: LeaderEpoch::UNKNOWN,
            topic_id: TopicId::ZERO,
            expire_timestamp_ms: Some(2_234),
            ..expected
        };
        assert_eq!(written(&harness), expected);
    }

    #[test]
    fn a_commit_that_does_not_fit_one_batch_fails_as_a_whole() {
        let mut harness = GroupCoordinatorHarness::with_records_max(4);
        assert_eq!(
            harness.commit(commit_many(5)),
            Err(ErrorCode::UnknownServerError)
        );
        assert_eq!(harness.state(), "Dead");
        assert_eq!(
            harness.commit(commit_many(4)).map(|result| result.len()),
            Ok(4)
        );
    }

    #[test]
    fn a_name_too_long_for_the_log_is_an_error() {
        let mut harness = GroupCoordinatorHarness::new();
        let long = OffsetCommit {
            group_id: "g".repeat(32_768),
            ..commit(1)
        };
        assert_eq!(harness.commit(long), Err(ErrorCode::UnknownServerError));
    }
}
