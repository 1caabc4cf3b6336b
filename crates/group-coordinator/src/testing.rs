//! A group coordinator in the state machine test harness, and helpers that act as clients, for the
//! tests of the operations: every record is encoded and decoded, and after every step a replay of
//! the log must give the same state.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use ottla_protocol::types::TopicId;
use ottla_protocol::{ErrorCode, LeaderEpoch, Offset};
use ottla_statemachine::harness::{RequestOutcome, StateMachineHarness};
use ottla_statemachine::{BatchLimits, RunnerLimits};
use uuid::Uuid;

use crate::config::GroupConfig;
use crate::machine::{GroupInput, GroupReply, GroupStateMachine};
use crate::operations::*;
use crate::record::{self, GroupRecord};
use crate::state::GroupCoordinatorState;

pub(crate) const GROUP: &str = "g";
pub(crate) const SESSION_MS: i32 = 10_000;
pub(crate) const REBALANCE_MS: i32 = 60_000;
pub(crate) const INITIAL_DELAY_MS: i64 = 3_000;

/// Encodes and decodes a record, as writing it to disk and reading it back does.
pub(crate) fn persist(record: &GroupRecord) -> GroupRecord {
    if let GroupRecord::TransactionMarker { .. } = record {
        return record.clone();
    }
    let encoded = record::encode(record);
    let decoded = record::decode(encoded.key.as_deref(), encoded.value.as_deref());
    let decoded = decoded.unwrap().unwrap();
    match record {
        GroupRecord::TransactionalOffset { producer, .. } => {
            record::into_transactional(decoded, *producer)
        }
        _ => decoded,
    }
}

/// A group coordinator and the replies that it has sent.
pub(crate) struct GroupCoordinatorHarness {
    pub(crate) machine: StateMachineHarness<GroupStateMachine>,
    answers: BTreeMap<u64, RequestOutcome<GroupReply>>,
}

impl GroupCoordinatorHarness {
    pub(crate) fn new() -> Self {
        Self::with(GroupConfig::default())
    }

    pub(crate) fn with(config: GroupConfig) -> Self {
        Self::with_limits(config, RunnerLimits::default())
    }

    /// With a limit on the number of records that one step may write.
    pub(crate) fn with_records_max(records_max: usize) -> Self {
        let batch = BatchLimits {
            records_max,
            ..RunnerLimits::default().batch
        };
        let limits = RunnerLimits {
            batch,
            ..RunnerLimits::default()
        };
        Self::with_limits(GroupConfig::default(), limits)
    }

    pub(crate) fn with_limits(config: GroupConfig, limits: RunnerLimits) -> Self {
        Self {
            machine: StateMachineHarness::new(
                GroupCoordinatorState::new(Arc::new(config)),
                limits,
                persist,
            ),
            answers: BTreeMap::new(),
        }
    }

    pub(crate) fn send(&mut self, input: GroupInput) -> u64 {
        self.machine.submit(input)
    }

    /// Commits everything, and returns the reply to a request if there is one.
    pub(crate) fn reply_to(&mut self, request_id: u64) -> Option<GroupReply> {
        self.machine.commit_all();
        let replies = self.machine.take_completed().into_iter();
        self.answers
            .extend(replies.map(|answer| (answer.request_id, answer.outcome)));
        match self.answers.get(&request_id) {
            Some(RequestOutcome::Reply(reply)) => Some(reply.clone()),
            _ => None,
        }
    }

    #[track_caller]
    pub(crate) fn execute(&mut self, input: GroupInput) -> GroupReply {
        let request_id = self.send(input);
        self.reply_to(request_id).expect("an answer")
    }

    pub(crate) fn advance_ms(&mut self, duration_ms: i64) {
        self.machine.advance_ms(duration_ms);
    }

    /// A new leader takes over; everything is committed before.
    pub(crate) fn fail_over(&mut self) {
        self.machine.commit_all();
        self.machine.lose_leader(0);
    }

    pub(crate) fn records(&self) -> usize {
        self.machine.records().len()
    }

    #[track_caller]
    pub(crate) fn last_record(&self) -> GroupRecord {
        self.machine.records().last().unwrap().clone()
    }

    #[track_caller]
    pub(crate) fn joined(&mut self, request_id: u64) -> JoinedGroup {
        match self.reply_to(request_id) {
            Some(GroupReply::JoinGroup(Ok(joined))) => joined,
            other => panic!("{other:?}"),
        }
    }

    #[track_caller]
    pub(crate) fn join_error(&mut self, request_id: u64) -> JoinGroupError {
        match self.reply_to(request_id) {
            Some(GroupReply::JoinGroup(Err(rejected))) => rejected,
            other => panic!("{other:?}"),
        }
    }

    /// Whether a request has no reply yet.
    pub(crate) fn is_waiting(&mut self, request_id: u64) -> bool {
        self.reply_to(request_id).is_none()
    }

    #[track_caller]
    pub(crate) fn execute_join(&mut self, join: JoinGroup) -> Result<JoinedGroup, JoinGroupError> {
        match self.execute(GroupInput::JoinGroup(join)) {
            GroupReply::JoinGroup(reply) => reply,
            other => panic!("{other:?}"),
        }
    }

    /// Gets a member id, as a dynamic member must before it joins.
    #[track_caller]
    pub(crate) fn member_id(&mut self, join: &JoinGroup) -> String {
        let rejected = self.execute_join(join.clone()).unwrap_err();
        assert_eq!(rejected.error, ErrorCode::MemberIdRequired);
        rejected.member_id
    }

    /// Joins as a new dynamic member: returns the member id and the request that waits.
    #[track_caller]
    pub(crate) fn join_new(&mut self) -> (String, u64) {
        let member_id = self.member_id(&join());
        let request_id = self.send(GroupInput::JoinGroup(rejoin(&member_id)));
        (member_id, request_id)
    }

    #[track_caller]
    pub(crate) fn execute_sync(&mut self, sync: SyncGroup) -> Result<SyncedGroup, ErrorCode> {
        match self.execute(GroupInput::SyncGroup(sync)) {
            GroupReply::SyncGroup(reply) => reply,
            GroupReply::OversizedGroup { .. } => Err(ErrorCode::UnknownServerError),
            other => panic!("{other:?}"),
        }
    }

    #[track_caller]
    pub(crate) fn synced(&mut self, request_id: u64) -> Result<SyncedGroup, ErrorCode> {
        match self.reply_to(request_id) {
            Some(GroupReply::SyncGroup(reply)) => reply,
            other => panic!("{other:?}"),
        }
    }

    #[track_caller]
    pub(crate) fn heartbeat(&mut self, member_id: &str, generation: i32) -> Result<(), ErrorCode> {
        let heartbeat = Heartbeat {
            group_id: GROUP.into(),
            generation,
            member_id: member_id.into(),
            instance_id: None,
        };
        match self.execute(GroupInput::Heartbeat(heartbeat)) {
            GroupReply::Heartbeat(reply) => reply,
            other => panic!("{other:?}"),
        }
    }

    #[track_caller]
    pub(crate) fn leave(&mut self, members: &[(&str, Option<&str>)]) -> Vec<ErrorCode> {
        let members = members
            .iter()
            .map(|(member_id, instance_id)| LeavingMember {
                member_id: (*member_id).into(),
                instance_id: instance_id.map(str::to_owned),
            });
        let leave = LeaveGroup {
            group_id: GROUP.into(),
            members: members.collect(),
        };
        match self.execute(GroupInput::LeaveGroup(leave)) {
            GroupReply::LeaveGroup(Ok(left)) => {
                left.into_iter().map(|member| member.error).collect()
            }
            other => panic!("{other:?}"),
        }
    }

    #[track_caller]
    pub(crate) fn describe(&mut self) -> Result<DescribedGroup, ErrorCode> {
        let describe = DescribeGroup {
            group_id: GROUP.into(),
        };
        match self.execute(GroupInput::DescribeGroup(describe)) {
            GroupReply::DescribeGroup(reply) => reply,
            other => panic!("{other:?}"),
        }
    }

    #[track_caller]
    pub(crate) fn state(&mut self) -> &'static str {
        self.describe().map_or("Dead", |group| group.state)
    }

    #[track_caller]
    pub(crate) fn commit(&mut self, commit: OffsetCommit) -> Result<Vec<ErrorCode>, ErrorCode> {
        match self.execute(GroupInput::OffsetCommit(commit)) {
            GroupReply::OffsetCommit(reply) => reply.map(|topics| {
                let partitions = topics.into_iter().flat_map(|topic| topic.partitions);
                partitions.map(|partition| partition.error).collect()
            }),
            other => panic!("{other:?}"),
        }
    }

    /// The committed offset of one partition of "t"; −1 if there is none.
    #[track_caller]
    pub(crate) fn offset(&mut self, partition: i32) -> i64 {
        let fetch = fetch(Some(vec![OffsetFetchTopic {
            name: "t".into(),
            topic_id: TopicId::ZERO,
            partitions: vec![partition],
        }]));
        match self.execute(GroupInput::OffsetFetch(fetch)) {
            GroupReply::OffsetFetch(Ok(topics)) => topics[0].partitions[0].offset.0,
            other => panic!("{other:?}"),
        }
    }

    /// A stable group of dynamic members, the leader first; the n-th has the assignment [n].
    #[track_caller]
    pub(crate) fn stable_group(&mut self, count: u8) -> (Vec<String>, i32) {
        let waiting: Vec<(String, u64)> = (0..count).map(|_| self.join_new()).collect();
        self.advance_ms(INITIAL_DELAY_MS);
        self.advance_ms(INITIAL_DELAY_MS);
        let joined: Vec<JoinedGroup> = waiting
            .iter()
            .map(|(_, request_id)| self.joined(*request_id))
            .collect();
        let generation = joined[0].generation;
        let leader = joined[0].leader.clone();
        let mut member_ids: Vec<String> = waiting.into_iter().map(|(id, _)| id).collect();
        member_ids.sort_by_key(|id| *id != leader);
        self.sync_all(&member_ids, generation);
        (member_ids, generation)
    }

    /// The first member is the leader and assigns; the others request their assignment.
    #[track_caller]
    pub(crate) fn sync_all(&mut self, member_ids: &[String], generation: i32) {
        let assignments = (0u8..).zip(member_ids);
        let assignments = assignments
            .map(|(part, id)| (id.as_str(), vec![part]))
            .collect();
        let mut leaders = sync(&member_ids[0], generation);
        leaders.assignments = assign(assignments);
        self.execute_sync(leaders).unwrap();
        for (part, member_id) in (0u8..).zip(member_ids).skip(1) {
            let synced = self.execute_sync(sync(member_id, generation)).unwrap();
            assert_eq!(synced.assignment, vec![part]);
        }
    }
}

/// A subscription as consumers encode it.
pub(crate) fn subscription(topics: &[&str]) -> Bytes {
    let mut bytes = vec![0, 1, 0, 0, 0, u8::try_from(topics.len()).unwrap()];
    for topic in topics {
        bytes.extend([0, u8::try_from(topic.len()).unwrap()]);
        bytes.extend(topic.bytes());
    }
    bytes.extend([0xff; 4]);
    bytes.extend([0; 4]);
    bytes.into()
}

pub(crate) fn protocol(name: &str) -> MemberProtocol {
    MemberProtocol {
        name: name.into(),
        metadata: subscription(&["t"]),
    }
}

/// A new consumer of the topic "t".
pub(crate) fn join() -> JoinGroup {
    static NEXT: AtomicU64 = AtomicU64::new(1);
    JoinGroup {
        version: 9,
        group_id: GROUP.into(),
        member_id: String::new(),
        instance_id: None,
        client_id: "client".into(),
        client_host: "/127.0.0.1".into(),
        session_timeout_ms: SESSION_MS,
        rebalance_timeout_ms: REBALANCE_MS,
        protocol_type: "consumer".into(),
        protocols: vec![protocol("range")],
        member_uuid: Uuid::from_u64_pair(0, NEXT.fetch_add(1, Ordering::Relaxed)),
    }
}

pub(crate) fn rejoin(member_id: &str) -> JoinGroup {
    JoinGroup {
        member_id: member_id.into(),
        ..join()
    }
}

pub(crate) fn join_static(instance_id: &str) -> JoinGroup {
    JoinGroup {
        instance_id: Some(instance_id.into()),
        ..join()
    }
}

pub(crate) fn sync(member_id: &str, generation: i32) -> SyncGroup {
    SyncGroup {
        group_id: GROUP.into(),
        generation,
        member_id: member_id.into(),
        instance_id: None,
        protocol_type: Some("consumer".into()),
        protocol: Some("range".into()),
        assignments: Vec::new(),
    }
}

pub(crate) fn assign(parts: Vec<(&str, Vec<u8>)>) -> Vec<MemberAssignment> {
    let parts = parts.into_iter();
    parts
        .map(|(member_id, assignment)| MemberAssignment {
            member_id: member_id.into(),
            assignment: assignment.into(),
        })
        .collect()
}

/// A commit by a consumer without a group: partition 0 of "t" at this offset.
pub(crate) fn commit(offset: i64) -> OffsetCommit {
    OffsetCommit {
        version: 9,
        group_id: GROUP.into(),
        generation: -1,
        member_id: String::new(),
        instance_id: None,
        transaction: None,
        retention_time_ms: -1,
        is_memory_full: false,
        topics: vec![OffsetCommitTopic {
            name: "t".into(),
            topic_id: TopicId::ZERO,
            partitions: vec![OffsetCommitPartition {
                partition: 0,
                offset: Offset(offset),
                leader_epoch: LeaderEpoch::UNKNOWN,
                metadata: None,
            }],
        }],
    }
}

pub(crate) fn commit_as(member_id: &str, generation: i32, offset: i64) -> OffsetCommit {
    OffsetCommit {
        generation,
        member_id: member_id.into(),
        ..commit(offset)
    }
}

/// A commit for that many partitions of "t".
pub(crate) fn commit_many(count: i32) -> OffsetCommit {
    let mut many = commit(7);
    let first = many.topics[0].partitions[0].clone();
    many.topics[0].partitions = (0..count)
        .map(|partition| OffsetCommitPartition {
            partition,
            ..first.clone()
        })
        .collect();
    many
}

pub(crate) fn fetch(topics: Option<Vec<OffsetFetchTopic>>) -> OffsetFetch {
    OffsetFetch {
        group_id: GROUP.into(),
        member_id: None,
        member_epoch: -1,
        require_stable: true,
        topics,
    }
}
