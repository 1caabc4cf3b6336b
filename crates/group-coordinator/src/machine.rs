//! The group coordinator of one partition of `__consumer_offsets`, as a state machine.

use std::sync::Arc;

use ottla_protocol::ErrorCode;
use ottla_statemachine::{Offset, Outbox, StateMachine, Timestamp};

use crate::common::cluster::ClusterFacts;
use crate::operations::{
    AlterShareOffsets, CompleteTransaction, ConsumerHeartbeat, ConsumerHeartbeatReply,
    DeleteGroupResult, DeleteGroups, DescribeConsumerGroup, DescribeGroup, DescribeShareGroup,
    DescribeStreamsGroup, DescribedConsumerGroup, DescribedGroup, DescribedStreamsGroup,
    FindTopicReaders, ForgetShareTopics, GroupRejection, GroupStep, Heartbeat, JoinGroup,
    JoinGroupError, JoinedGroup, LeaveGroup, LeaveMemberResult, ListGroups, ListedGroup,
    LowerOffsets, OffsetCommit, OffsetCommitTopicResult, OffsetDelete, OffsetDeleteTopicResult,
    OffsetFetch, OffsetFetchTopicResult, OperationContext, PatternsResolved, ShareDeletion,
    ShareHeartbeat, ShareHeartbeatReply, ShareInitialization, ShareInitialized, ShareTopicsDeleted,
    StreamsHeartbeat, StreamsHeartbeatReply, SyncGroup, SyncedGroup, TopicReader, TopicsDeleted,
    expire_join, expire_member, expire_offsets, expire_session, expire_sync,
    extend_initial_rebalance, set_retention_timer, start_sessions,
};
use crate::record::GroupRecord;
use crate::state::{GroupCoordinatorState, ShareGroup};
use crate::volatile::GroupVolatileState;

/// The state machine of consumer groups and their committed offsets.
#[derive(Debug)]
pub enum GroupStateMachine {}

/// Requests to the group coordinator, and its timers.
#[derive(Clone, Debug)]
pub enum GroupInput {
    JoinGroup(JoinGroup),
    SyncGroup(SyncGroup),
    Heartbeat(Heartbeat),
    LeaveGroup(LeaveGroup),
    DescribeGroup(DescribeGroup),
    ConsumerHeartbeat(Box<ConsumerHeartbeat>),
    DescribeConsumerGroup(DescribeConsumerGroup),
    /// The result of the job in the reply to a heartbeat.
    PatternsResolved(PatternsResolved),
    StreamsHeartbeat(Box<StreamsHeartbeat>),
    DescribeStreamsGroup(DescribeStreamsGroup),
    ShareHeartbeat(ShareHeartbeat),
    DescribeShareGroup(DescribeShareGroup),
    AlterShareOffsets(AlterShareOffsets),
    /// The result of the job in the reply to one of these two.
    ShareInitialized(ShareInitialized),
    ForgetShareTopics(ForgetShareTopics),
    /// The result of the job in the reply to that.
    ShareTopicsDeleted(ShareTopicsDeleted),
    ListGroups(ListGroups),
    DeleteGroups(DeleteGroups),
    /// OffsetCommit and TxnOffsetCommit.
    OffsetCommit(OffsetCommit),
    /// A transaction that has offsets in this partition, or may have, is committed or aborted.
    CompleteTransaction(CompleteTransaction),
    OffsetFetch(OffsetFetch),
    OffsetDelete(OffsetDelete),
    /// Topics were deleted: their offsets are removed.
    TopicsDeleted(TopicsDeleted),
    /// Partitions are about to lose their last records in an unclean election.
    LowerOffsets(LowerOffsets),
    /// A topic grows, or is about to.
    FindTopicReaders(FindTopicReaders),
    /// The topics and settings as they are now; it gets no reply. Modern groups are
    /// served from the first one on.
    Cluster(Arc<ClusterFacts>),
    /// A timer of this machine fired. Only the machine itself sends this.
    Timer(GroupTimer),
}

/// The input that a timer sends when it fires.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GroupTimer {
    /// A member's session timed out, or a member id that was handed out was not used in time.
    Session { group_id: String, member_id: String },
    /// The timeout of the join phase is over.
    Join { group_id: String },
    /// The initial rebalance delay of a group that was empty is over.
    InitialJoin {
        group_id: String,
        /// The delay that has just passed.
        delay_ms: i64,
        /// How much longer it may be extended.
        remaining_ms: i64,
    },
    /// The timeout of the sync phase is over.
    Sync { group_id: String, generation: i32 },
    /// The next check for expired offsets is due.
    Retention,
}

/// Identifies a timer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum GroupTimerKey {
    /// The session of a member or of a pending member.
    Session { group_id: String, member_id: String },
    /// The join phase of a group.
    Join { group_id: String },
    /// The sync phase of a group.
    Sync { group_id: String },
    /// The next check for expired offsets.
    Retention,
}

/// The reply to the input of the same name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GroupReply {
    /// Sent when the join phase is over, which may take as long as the rebalance timeout.
    JoinGroup(Result<JoinedGroup, JoinGroupError>),
    /// Sent when the leader has assigned, which may take as long as the rebalance timeout.
    SyncGroup(Result<SyncedGroup, ErrorCode>),
    /// For the SyncGroup of the leader: the members and their assignments do not fit in a record.
    OversizedGroup {
        size_bytes: usize,
        bytes_max: usize,
    },
    Heartbeat(Result<(), ErrorCode>),
    /// One result for each member, in the order of the request.
    LeaveGroup(Result<Vec<LeaveMemberResult>, ErrorCode>),
    /// `INCONSISTENT_GROUP_PROTOCOL` for a group of another type.
    DescribeGroup(Result<DescribedGroup, ErrorCode>),
    ConsumerHeartbeat(Result<ConsumerHeartbeatReply, GroupRejection>),
    DescribeConsumerGroup(Result<DescribedConsumerGroup, GroupRejection>),
    PatternsResolved(Result<(), GroupRejection>),
    StreamsHeartbeat(Result<Box<StreamsHeartbeatReply>, GroupRejection>),
    DescribeStreamsGroup(Result<DescribedStreamsGroup, GroupRejection>),
    ShareHeartbeat(Result<ShareHeartbeatReply, GroupRejection>),
    /// It shares its data with the coordinator's.
    DescribeShareGroup(Result<Box<ShareGroup>, GroupRejection>),
    AlterShareOffsets(Result<ShareInitialization, GroupRejection>),
    ShareInitialized(Result<(), GroupRejection>),
    ForgetShareTopics(Result<ShareDeletion, GroupRejection>),
    ShareTopicsDeleted(Result<(), GroupRejection>),
    /// By group id.
    ListGroups(Vec<ListedGroup>),
    /// One result for each group, in the order of the request.
    DeleteGroups(Vec<DeleteGroupResult>),
    /// One result for each offset, in the order of the request.
    OffsetCommit(Result<Vec<OffsetCommitTopicResult>, ErrorCode>),
    /// Whether the end of the transaction was written to the log.
    CompleteTransaction(Result<(), ErrorCode>),
    /// In the order of the request, or all offsets of the group.
    OffsetFetch(Result<Vec<OffsetFetchTopicResult>, ErrorCode>),
    /// One result for each offset, in the order of the request.
    OffsetDelete(Result<Vec<OffsetDeleteTopicResult>, ErrorCode>),
    TopicsDeleted {
        /// Whether all offsets were removed. If not, they did not fit one batch: send the input
        /// again.
        complete: bool,
    },
    LowerOffsets {
        /// If not, send the input again.
        complete: bool,
    },
    /// It is `None` if the offsets of the new partitions did not fit one batch: send the input again.
    TopicReaders(Option<Vec<TopicReader>>),
}

impl StateMachine for GroupStateMachine {
    type State = GroupCoordinatorState;
    type VolatileState = GroupVolatileState;
    type Input = GroupInput;
    type Record = GroupRecord;
    type Reply = GroupReply;
    type TimerKey = GroupTimerKey;

    /// Restarts the session of every classic member in the log. A group that exceeds `group.max.size` (the
    /// setting was lowered) rebalances, and the last members to join are rejected. So does a group
    /// whose record has no leader: it was a consumer group, and its assignment is incomplete.
    fn start(
        state: &GroupCoordinatorState,
        now: Timestamp,
        out: &mut Outbox<Self>,
    ) -> GroupVolatileState {
        let mut volatile = GroupVolatileState::default();
        let with_members = state.groups().filter(|(_, group)| {
            group
                .metadata()
                .is_some_and(|value| !value.members.is_empty())
        });
        for (group_id, logged) in with_members {
            let context = OperationContext::take(state, &mut volatile, group_id, now, out);
            let mut context = context.expect("the group is in the replicated state");
            context.restart_sessions(logged.metadata().is_some_and(|it| it.leader.is_none()));
            context.put(&mut volatile);
        }
        set_retention_timer(now, state.config().offsets_retention_check_interval_ms, out);
        volatile
    }

    fn step(
        state: &GroupCoordinatorState,
        volatile: &mut GroupVolatileState,
        now: Timestamp,
        input: GroupInput,
        out: &mut Outbox<Self>,
    ) {
        let step = GroupStep::new(state, volatile, now, out);
        match input {
            GroupInput::ConsumerHeartbeat(heartbeat) => {
                let reply = heartbeat.decide(step);
                out.reply(GroupReply::ConsumerHeartbeat(reply));
            }
            GroupInput::DescribeConsumerGroup(describe) => {
                let reply = describe.decide(step);
                out.reply(GroupReply::DescribeConsumerGroup(reply));
            }
            GroupInput::PatternsResolved(resolved) => {
                let reply = resolved.decide(step);
                out.reply(GroupReply::PatternsResolved(reply));
            }
            GroupInput::StreamsHeartbeat(heartbeat) => {
                let reply = heartbeat.decide(step).map(Box::new);
                out.reply(GroupReply::StreamsHeartbeat(reply));
            }
            GroupInput::DescribeStreamsGroup(describe) => {
                let reply = describe.decide(step);
                out.reply(GroupReply::DescribeStreamsGroup(reply));
            }
            GroupInput::ShareHeartbeat(heartbeat) => {
                let reply = heartbeat.decide(step);
                out.reply(GroupReply::ShareHeartbeat(reply));
            }
            GroupInput::DescribeShareGroup(describe) => {
                let reply = describe.decide(step);
                out.reply(GroupReply::DescribeShareGroup(reply));
            }
            GroupInput::AlterShareOffsets(alter) => {
                let reply = alter.decide(step);
                out.reply(GroupReply::AlterShareOffsets(reply));
            }
            GroupInput::ShareInitialized(initialized) => {
                let reply = initialized.decide(step);
                out.reply(GroupReply::ShareInitialized(reply));
            }
            GroupInput::ForgetShareTopics(forget) => {
                let reply = forget.decide(step);
                out.reply(GroupReply::ForgetShareTopics(reply));
            }
            GroupInput::ShareTopicsDeleted(deleted) => {
                let reply = deleted.decide(step);
                out.reply(GroupReply::ShareTopicsDeleted(reply));
            }
            GroupInput::LowerOffsets(lower) => {
                let complete = lower.decide(step);
                out.reply(GroupReply::LowerOffsets { complete });
            }
            GroupInput::Cluster(facts) => {
                if step.volatile.set_facts(facts) {
                    start_sessions(step);
                }
            }
            GroupInput::JoinGroup(join) => join.decide(state, volatile, now, out),
            GroupInput::SyncGroup(sync) => sync.decide(state, volatile, now, out),
            GroupInput::Heartbeat(heartbeat) => heartbeat.decide(state, volatile, now, out),
            GroupInput::LeaveGroup(leave) => leave.decide(state, volatile, now, out),
            GroupInput::DescribeGroup(describe) => {
                out.reply(GroupReply::DescribeGroup(describe.decide(state, volatile)));
            }
            GroupInput::ListGroups(list) => {
                out.reply(GroupReply::ListGroups(list.decide(state, volatile)))
            }
            GroupInput::DeleteGroups(delete) => delete.decide(state, volatile, now, out),
            GroupInput::OffsetCommit(commit) => commit.decide(state, volatile, now, out),
            GroupInput::CompleteTransaction(end) => end.decide(state, out),
            GroupInput::OffsetFetch(fetch) => {
                out.reply(GroupReply::OffsetFetch(fetch.decide(state)))
            }
            GroupInput::OffsetDelete(delete) => delete.decide(state, volatile, out),
            GroupInput::TopicsDeleted(deleted) => deleted.decide(state, out),
            GroupInput::FindTopicReaders(find) => find.decide(state, volatile, now, out),
            GroupInput::Timer(GroupTimer::Retention) => expire_offsets(state, volatile, now, out),
            GroupInput::Timer(timer) => handle_group_timer(timer, state, volatile, now, out),
        }
    }

    fn apply(state: &mut GroupCoordinatorState, at: Offset, record: &GroupRecord) {
        state.apply(at, record);
    }

    fn size_bytes(record: &GroupRecord) -> usize {
        record.size_bytes_max()
    }
}

/// Handles the timer of a group; ignored if the group no longer exists.
fn handle_group_timer(
    timer: GroupTimer,
    state: &GroupCoordinatorState,
    volatile: &mut GroupVolatileState,
    now: Timestamp,
    out: &mut Outbox<GroupStateMachine>,
) {
    let group_id = match &timer {
        GroupTimer::Session { group_id, .. }
        | GroupTimer::Join { group_id }
        | GroupTimer::InitialJoin { group_id, .. }
        | GroupTimer::Sync { group_id, .. } => group_id,
        GroupTimer::Retention => return,
    };
    if let GroupTimer::Session { member_id, .. } = &timer
        && volatile.modern(group_id).is_some()
    {
        return expire_member(
            GroupStep::new(state, volatile, now, out),
            group_id,
            member_id,
        );
    }
    let Some(mut context) = OperationContext::take(state, volatile, group_id, now, out) else {
        return;
    };
    match &timer {
        GroupTimer::Session { member_id, .. } => expire_session(&mut context, member_id),
        GroupTimer::Join { .. } => expire_join(&mut context),
        GroupTimer::InitialJoin {
            delay_ms,
            remaining_ms,
            ..
        } => extend_initial_rebalance(&mut context, *delay_ms, *remaining_ms),
        GroupTimer::Sync { generation, .. } => expire_sync(&mut context, *generation),
        GroupTimer::Retention => {}
    }
    context.put(volatile);
}
