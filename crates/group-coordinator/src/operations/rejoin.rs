//! JoinGroup from a client that has a member id.

use ottla_protocol::ErrorCode;

use super::{JoinGroup, OperationContext};
use crate::machine::GroupReply;
use crate::volatile::{AwaitedReply, GroupPhase};

impl OperationContext<'_> {
    pub(super) fn join_with_id(&mut self, request: JoinGroup) {
        let member_id = request.member_id.clone();
        if self.group.pending_joins.contains(&member_id) {
            return self.join_pending(&member_id, request);
        }
        let valid = self
            .group
            .validate_member(&member_id, request.instance_id.as_deref());
        if let Err(error) = valid {
            return self.reply_join_error(error, &member_id);
        }
        let changed = self.group.members[&member_id].protocols != request.protocols;
        match self.group.phase {
            GroupPhase::Empty => unreachable!("an empty group has no members"),
            GroupPhase::PreparingRebalance { .. } => self.update_member(&member_id, request),
            // A retry with unchanged protocols: the member did not get our response.
            GroupPhase::CompletingRebalance if !changed => self.resend_generation(&member_id),
            GroupPhase::CompletingRebalance => self.update_member(&member_id, request),
            // A leader that rejoins wants to compute a new assignment, for reasons of its own.
            GroupPhase::Stable if changed || self.group.is_leader(&member_id) => {
                self.update_member(&member_id, request);
            }
            GroupPhase::Stable => self.resend_generation(&member_id),
        }
    }

    /// Only dynamic members are given ids before they join.
    fn join_pending(&mut self, member_id: &str, request: JoinGroup) {
        if request.instance_id.is_some() {
            self.reply_join_error(ErrorCode::UnknownServerError, member_id);
        } else {
            self.add_member(member_id, request);
        }
    }

    /// Sends the current generation again: the member is already in it.
    fn resend_generation(&mut self, member_id: &str) {
        let joined = self.join_response(member_id);
        self.out.reply(GroupReply::JoinGroup(Ok(joined)));
    }

    /// Updates the member from the request; it waits for the others to join.
    fn update_member(&mut self, member_id: &str, request: JoinGroup) {
        let ticket = self.ticket();
        self.await_reply(member_id, AwaitedReply::Join(ticket));
        let member = self.group.members.get_mut(member_id);
        let member = member.expect("it was validated");
        member.protocols = request.protocols;
        member.rebalance_timeout_ms = request.rebalance_timeout_ms;
        member.session_timeout_ms = request.session_timeout_ms;
        self.rebalance_or_complete_join();
    }
}
