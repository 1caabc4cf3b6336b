//! The deadlines of members: set by their requests, started anew by a new coordinator, and the
//! removal of a member that has missed one.

use super::{GroupStep, ModernContext, Reconciled};
use crate::common::sessions::MemberDeadlines;
use crate::config::GroupTiming;
use crate::record::{ConsumerProtocol, MemberId, ShareProtocol, StreamsProtocol};
use crate::state::ModernProtocol;

/// When the removal of a member is tried again that did not fit the batch.
const REMOVAL_RETRY_MS: i64 = 1_000;

/// Starts the sessions of all members in the log, in full.
pub(crate) fn start_sessions(step: GroupStep<'_>) {
    let GroupStep {
        state,
        volatile,
        now,
        out,
    } = step;
    for (group_id, logged) in state.groups() {
        if !logged.modern().is_some_and(|group| group.has_members()) {
            continue;
        }
        let step = GroupStep::new(state, volatile, now, out);
        if logged.consumer().is_some() {
            if let Ok(mut context) = ModernContext::<ConsumerProtocol>::open(step, group_id) {
                context.start_sessions(context.settings().consumer);
            }
        } else if logged.share().is_some() {
            if let Ok(mut context) = ModernContext::<ShareProtocol>::open(step, group_id) {
                context.start_sessions(context.settings().share);
            }
        } else if let Ok(mut context) = ModernContext::<StreamsProtocol>::open(step, group_id) {
            context.start_sessions(context.settings().streams);
            context.renew_endpoint_epoch();
        }
    }
}

/// The timer of a member of a modern group has fired.
pub(crate) fn expire_member(step: GroupStep<'_>, group_id: &str, member_id: &str) {
    let sessions = &mut step.volatile.modern_mut(group_id).sessions;
    if !sessions.has_expired(group_id, member_id, step.now, step.out) {
        return;
    }
    let member_id = MemberId::from(member_id);
    let logged = step.state.group(group_id);
    if logged.is_some_and(|it| it.consumer().is_some()) {
        if let Ok(mut context) = ModernContext::<ConsumerProtocol>::open(step, group_id)
            && context.remove_members([member_id.clone()]).is_err()
        {
            context.retry_removal(&member_id);
        }
    } else if logged.is_some_and(|it| it.share().is_some()) {
        if let Ok(mut context) = ModernContext::<ShareProtocol>::open(step, group_id)
            && context.remove_member(&member_id).is_err()
        {
            context.retry_removal(&member_id);
        }
    } else if let Ok(mut context) = ModernContext::<StreamsProtocol>::open(step, group_id)
        && context.remove_member(&member_id).is_err()
    {
        context.retry_removal(&member_id);
    }
}

impl<P: ModernProtocol> ModernContext<'_, P> {
    /// Starts the session of each member, and the time for what it has to revoke.
    pub(crate) fn start_sessions(&mut self, timing: GroupTiming) {
        for member_id in self.group.members().clone().keys() {
            let reconciled = Reconciled {
                before: Default::default(),
                after: self.group.current(member_id),
            };
            self.renew_session(member_id, timing, Some(&reconciled));
        }
    }

    /// After a request of a member. The time for a revocation is not extended while any part of it
    /// is still owed.
    pub(crate) fn renew_session(
        &mut self,
        member_id: &MemberId,
        timing: GroupTiming,
        reconciled: Option<&Reconciled<P::Unit>>,
    ) {
        let member = &self.group.members()[member_id];
        let rebalance_ms = i64::from(member.rebalance_timeout_ms);
        let classic_ms = P::classic(member).map(|it| i64::from(it.session_timeout_ms));
        // A classic member has to sync, hear of the rebalance, and join, before it can report.
        let revocation_ms = classic_ms.map_or(rebalance_ms, |it| 2 * rebalance_ms + it);
        let session_ms = classic_ms.unwrap_or(timing.session_timeout_ms.into());
        let now = self.step.now;
        self.update_deadlines(member_id, |deadlines| {
            deadlines.heartbeat = Some(now.plus_ms(session_ms));
            if classic_ms.is_none() {
                deadlines.rebalance = None;
            }
            let is_new = |it: &&Reconciled<_>| deadlines.revocation.is_none() || it.has_revoked();
            if let Some(reconciled) = reconciled.filter(is_new) {
                let owes = !reconciled.after.revoking.is_empty();
                deadlines.revocation = owes.then(|| now.plus_ms(revocation_ms));
            }
        });
    }

    pub(crate) fn update_deadlines(
        &mut self,
        member_id: &MemberId,
        change: impl FnOnce(&mut MemberDeadlines),
    ) {
        let sessions = &mut self.step.volatile.modern_mut(self.group_id).sessions;
        sessions.update(self.group_id, member_id, self.step.out, change);
    }

    fn retry_removal(&mut self, member_id: &MemberId) {
        let at = self.step.now.plus_ms(REMOVAL_RETRY_MS);
        self.update_deadlines(member_id, |deadlines| deadlines.postpone_to(at));
    }
}
