//! The context of an operation on one classic group: the group is taken out of the volatile state, changed,
//! and put back.

use ottla_protocol::ErrorCode;
use ottla_statemachine::{Outbox, Timestamp};

use super::JoinGroupError;
use crate::common::sessions::{cancel_session_timer, set_session_timer};
use crate::config::GroupConfig;
use crate::machine::{GroupReply, GroupStateMachine, GroupTimerKey};
use crate::record::GroupRecord;
use crate::state::GroupCoordinatorState;
use crate::volatile::{AwaitedReply, ClassicGroup, ClassicGroupMember, GroupVolatileState};

/// A group, and what an operation needs to change it.
pub(crate) struct OperationContext<'a> {
    pub(super) group_id: &'a str,
    pub(super) group: ClassicGroup,
    pub(super) config: &'a GroupConfig,
    pub(super) now: Timestamp,
    pub(super) out: &'a mut Outbox<GroupStateMachine>,
}

impl<'a> OperationContext<'a> {
    /// Takes the group out of the volatile state; `None` if it does not exist. The caller must put
    /// it back.
    pub(crate) fn take(
        state: &'a GroupCoordinatorState,
        volatile: &mut GroupVolatileState,
        group_id: &'a str,
        now: Timestamp,
        out: &'a mut Outbox<GroupStateMachine>,
    ) -> Option<Self> {
        let group = volatile.take(state, group_id)?;
        Some(Self::of(state, group_id, group, now, out))
    }

    /// The context for a group that is not in the volatile state.
    pub(super) fn of(
        state: &'a GroupCoordinatorState,
        group_id: &'a str,
        group: ClassicGroup,
        now: Timestamp,
        out: &'a mut Outbox<GroupStateMachine>,
    ) -> Self {
        Self {
            group_id,
            group,
            config: state.config(),
            now,
            out,
        }
    }

    /// Ends the group, because one of another type takes its place. Members that wait for a response
    /// are told to join again.
    pub(super) fn dissolve(mut self) {
        self.out.cancel_timer(self.join_key());
        self.out.cancel_timer(self.sync_key());
        for member_id in std::mem::take(&mut self.group.pending_joins) {
            self.cancel_session(&member_id);
        }
        for (member_id, member) in std::mem::take(&mut self.group.members) {
            self.cancel_session(&member_id);
            self.fail_awaited_reply(&member, &member_id, ErrorCode::RebalanceInProgress);
        }
    }

    /// Puts the group back into the volatile state.
    pub(crate) fn put(self, volatile: &mut GroupVolatileState) {
        volatile.put(self.group_id, self.group);
    }

    /// Restarts the sessions of a group that was restored from the log, or was a consumer group.
    pub(crate) fn restart_sessions(&mut self, must_rebalance: bool) {
        for member_id in self.group.members.keys().cloned().collect::<Vec<_>>() {
            self.restart_session(&member_id);
        }
        if must_rebalance || self.group.members.len() > self.config.max_size {
            self.prepare_rebalance();
        }
    }

    pub(super) fn metadata_record(&self) -> GroupRecord {
        GroupRecord::GroupMetadata {
            group_id: self.group_id.to_owned(),
            value: Some(self.group.to_value()),
        }
    }

    /// Restarts a member's session: it sent a request, or is about to get a response.
    pub(crate) fn restart_session(&mut self, member_id: &str) {
        let Some(member) = self.group.members.get(member_id) else {
            return;
        };
        let timeout_ms = i64::from(member.session_timeout_ms);
        self.set_session(member_id, timeout_ms);
    }

    pub(super) fn set_session(&mut self, member_id: &str, timeout_ms: i64) {
        let at = self.now.plus_ms(timeout_ms);
        set_session_timer(self.group_id, member_id, at, self.out);
    }

    pub(super) fn cancel_session(&mut self, member_id: &str) {
        cancel_session_timer(self.group_id, member_id, self.out);
    }

    pub(super) fn join_key(&self) -> GroupTimerKey {
        GroupTimerKey::Join {
            group_id: self.group_id.to_owned(),
        }
    }

    pub(super) fn sync_key(&self) -> GroupTimerKey {
        GroupTimerKey::Sync {
            group_id: self.group_id.to_owned(),
        }
    }

    /// Removes a member or a pending member, and its session. If it waits for a response it gets
    /// `UNKNOWN_MEMBER_ID`, on which a client that is still there joins again as a new member.
    pub(super) fn remove_member(&mut self, member_id: &str) {
        self.cancel_session(member_id);
        if let Some(member) = self.group.remove(member_id) {
            self.fail_awaited_reply(&member, "", ErrorCode::UnknownMemberId);
        }
    }

    /// Fails the request that a member waits for, if any.
    pub(super) fn fail_awaited_reply(
        &mut self,
        member: &ClassicGroupMember,
        member_id: &str,
        error: ErrorCode,
    ) {
        match member.awaited_reply {
            AwaitedReply::Nothing => {}
            AwaitedReply::Join(ticket) => {
                let rejected = JoinGroupError::new(error, member_id);
                self.out
                    .reply_to(ticket, GroupReply::JoinGroup(Err(rejected)));
            }
            AwaitedReply::Sync(ticket) => {
                self.out.reply_to(ticket, GroupReply::SyncGroup(Err(error)))
            }
        }
    }

    /// Keeps the sender of this step's input waiting on behalf of a member. If the member already
    /// waits, its client gave up on the older request: that one gets `REBALANCE_IN_PROGRESS`, which
    /// is harmless to clients, so that every request gets a response.
    pub(super) fn await_reply(&mut self, member_id: &str, waiting: AwaitedReply) {
        let member = self.group.members.get_mut(member_id);
        let member = member.expect("only members wait");
        let before = std::mem::replace(&mut member.awaited_reply, waiting);
        let error = ErrorCode::RebalanceInProgress;
        match before {
            AwaitedReply::Nothing => {}
            AwaitedReply::Join(ticket) => {
                let rejected = JoinGroupError::new(error, member_id);
                self.out
                    .reply_to(ticket, GroupReply::JoinGroup(Err(rejected)));
            }
            AwaitedReply::Sync(ticket) => {
                self.out.reply_to(ticket, GroupReply::SyncGroup(Err(error)))
            }
        }
    }
}
