//! The timers after which members are removed: one for each member, in every type of group.

use std::collections::BTreeMap;

use ottla_statemachine::{Outbox, Timestamp};

use crate::machine::{GroupInput, GroupStateMachine, GroupTimer, GroupTimerKey};
use crate::record::MemberId;

/// Sets a member's timer, or moves it.
pub(crate) fn set_session_timer(
    group_id: &str,
    member_id: &str,
    at: Timestamp,
    out: &mut Outbox<GroupStateMachine>,
) {
    let input = GroupInput::Timer(GroupTimer::Session {
        group_id: group_id.to_owned(),
        member_id: member_id.to_owned(),
    });
    out.set_timer(timer_key(group_id, member_id), at, input);
}

pub(crate) fn cancel_session_timer(
    group_id: &str,
    member_id: &str,
    out: &mut Outbox<GroupStateMachine>,
) {
    out.cancel_timer(timer_key(group_id, member_id));
}

fn timer_key(group_id: &str, member_id: &str) -> GroupTimerKey {
    GroupTimerKey::Session {
        group_id: group_id.to_owned(),
        member_id: member_id.to_owned(),
    }
}

/// The deadlines of the members of a consumer or streams group. A timer is never moved to a later
/// time: it fires early and is set again, so that a heartbeat only stores a number.
#[derive(Debug, Default)]
pub(crate) struct MemberSessions(BTreeMap<MemberId, MemberDeadlines>);

/// A member is removed at the first of these.
#[derive(Debug, Default)]
pub(crate) struct MemberDeadlines {
    /// For its next heartbeat.
    pub(crate) heartbeat: Option<Timestamp>,
    /// For giving up what it was told to revoke.
    pub(crate) revocation: Option<Timestamp>,
    /// For the JoinGroup or SyncGroup that a classic member owes.
    pub(crate) rebalance: Option<Timestamp>,
    timer: Option<Timestamp>,
}

impl MemberSessions {
    /// Changes the deadlines of a member; the first change begins its session.
    pub(crate) fn update(
        &mut self,
        group_id: &str,
        member_id: &MemberId,
        out: &mut Outbox<GroupStateMachine>,
        change: impl FnOnce(&mut MemberDeadlines),
    ) {
        let deadlines = self.0.entry(member_id.clone()).or_default();
        change(deadlines);
        deadlines.keep_timer(group_id, member_id, out);
    }

    pub(crate) fn end(
        &mut self,
        group_id: &str,
        member_id: &str,
        out: &mut Outbox<GroupStateMachine>,
    ) {
        if self.0.remove(member_id).is_some() {
            cancel_session_timer(group_id, member_id, out);
        }
    }

    pub(crate) fn end_all(self, group_id: &str, out: &mut Outbox<GroupStateMachine>) {
        for member_id in self.0.keys() {
            cancel_session_timer(group_id, member_id, out);
        }
    }

    /// The timer of a member has fired: returns whether it has missed a deadline.
    pub(crate) fn has_expired(
        &mut self,
        group_id: &str,
        member_id: &str,
        now: Timestamp,
        out: &mut Outbox<GroupStateMachine>,
    ) -> bool {
        let Some(deadlines) = self.0.get_mut(member_id) else {
            return false;
        };
        deadlines.timer = None;
        let has_expired = deadlines.first().is_some_and(|first| first <= now);
        if !has_expired {
            deadlines.keep_timer(group_id, member_id, out);
        }
        has_expired
    }
}

impl MemberDeadlines {
    /// Moves the deadlines that are before `at` there.
    pub(crate) fn postpone_to(&mut self, at: Timestamp) {
        let all = [
            &mut self.heartbeat,
            &mut self.revocation,
            &mut self.rebalance,
        ];
        all.into_iter().flatten().for_each(|it| *it = at.max(*it));
    }

    fn first(&self) -> Option<Timestamp> {
        let all = [self.heartbeat, self.revocation, self.rebalance];
        all.into_iter().flatten().min()
    }

    /// Makes sure that the timer fires no later than at the first deadline.
    fn keep_timer(&mut self, group_id: &str, member_id: &str, out: &mut Outbox<GroupStateMachine>) {
        if let Some(first) = self.first()
            && self.timer.is_none_or(|timer| first < timer)
        {
            self.timer = Some(first);
            set_session_timer(group_id, member_id, first, out);
        }
    }
}
