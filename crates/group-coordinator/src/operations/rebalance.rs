//! The rebalance: all members join, the leader assigns, each member gets its assignment.
//!
//! | phase | ends when | or after |
//! |---|---|---|
//! | join, of a group that was empty | no member was added during the initial delay | the rebalance timeout |
//! | join | all members have joined | the rebalance timeout: members that did not join are removed |
//! | sync | the leader has assigned | the rebalance timeout: members that did not send SyncGroup are removed |
//!
//! A group is written to the log at the end of the sync phase and when it becomes empty: a new
//! leader restores the last generation that had an assignment.

use bytes::Bytes;
use ottla_protocol::ErrorCode;

use super::limits::JOIN_RETRY_MS_MIN;
use super::{JoinedGroup, JoinedMember, OperationContext, SyncedGroup};
use crate::machine::{GroupInput, GroupReply, GroupTimer};
use crate::volatile::{AwaitedReply, GroupPhase};

impl OperationContext<'_> {
    /// Starts a rebalance; if one is in progress, checks whether the join phase is complete.
    pub(crate) fn rebalance_or_complete_join(&mut self) {
        match self.group.phase {
            GroupPhase::Empty | GroupPhase::CompletingRebalance | GroupPhase::Stable => {
                self.prepare_rebalance()
            }
            GroupPhase::PreparingRebalance { .. } => self.maybe_complete_join(),
        }
    }

    /// Ends the join phase if all members have joined. The initial one also waits for its delay.
    pub(super) fn maybe_complete_join(&mut self) {
        let phase = self.group.phase;
        if matches!(phase, GroupPhase::PreparingRebalance { initial: false, .. })
            && self.group.all_joined()
        {
            self.complete_join();
        }
    }

    pub(crate) fn prepare_rebalance(&mut self) {
        if self.group.phase == GroupPhase::CompletingRebalance {
            self.clear_assignments(ErrorCode::RebalanceInProgress);
        }
        self.group.pending_syncs.clear();
        self.out.cancel_timer(self.sync_key());
        let initial = self.group.phase == GroupPhase::Empty;
        self.transition_to(GroupPhase::PreparingRebalance {
            initial,
            new_member_added: false,
        });
        if initial {
            let delay_ms = i64::from(self.config.initial_rebalance_delay_ms);
            let timeout_ms = i64::from(self.group.rebalance_timeout_ms());
            self.set_initial_delay(delay_ms, (timeout_ms - delay_ms).max(0));
        } else if self.group.all_joined() {
            self.complete_join();
        } else {
            self.set_join_timeout(0);
        }
    }

    /// Sets the timer of the initial rebalance delay; `remaining_ms` is how much longer it may be
    /// extended.
    pub(super) fn set_initial_delay(&mut self, delay_ms: i64, remaining_ms: i64) {
        let input = GroupInput::Timer(GroupTimer::InitialJoin {
            group_id: self.group_id.to_owned(),
            delay_ms,
            remaining_ms,
        });
        self.out
            .set_timer(self.join_key(), self.now.plus_ms(delay_ms), input);
    }

    fn set_join_timeout(&mut self, timeout_ms_min: i64) {
        let timeout_ms = i64::from(self.group.rebalance_timeout_ms());
        let deadline = self.now.plus_ms(timeout_ms.max(timeout_ms_min));
        let input = GroupInput::Timer(GroupTimer::Join {
            group_id: self.group_id.to_owned(),
        });
        self.out.set_timer(self.join_key(), deadline, input);
    }

    /// Ends the join phase. Dynamic members that did not join are removed; static ones stay members
    /// and may return. If no member joined at all, the join phase gets another timeout.
    pub(super) fn complete_join(&mut self) {
        self.out.cancel_timer(self.join_key());
        let members = self.group.members.iter();
        let missing = members
            .filter(|(_, member)| !member.has_joined() && member.instance_id.is_none())
            .map(|(member_id, _)| member_id.clone());
        for member_id in missing.collect::<Vec<_>>() {
            self.remove_member(&member_id);
        }
        if self.group.members.is_empty() {
            self.become_empty();
        } else if self.group.elect_joined_leader() {
            self.begin_generation();
        } else {
            self.set_join_timeout(JOIN_RETRY_MS_MIN);
        }
    }

    fn become_empty(&mut self) {
        self.next_generation(GroupPhase::Empty);
        let record = self.metadata_record();
        self.out.append(record);
    }

    fn begin_generation(&mut self) {
        self.next_generation(GroupPhase::CompletingRebalance);
        let member_ids: Vec<String> = self.group.members.keys().cloned().collect();
        for member_id in member_ids {
            let joined = self.join_response(&member_id);
            let member = self.group.members.get_mut(&member_id);
            let member = member.expect("it was listed above");
            member.is_new = false;
            if let AwaitedReply::Join(ticket) = member.awaited_reply {
                member.awaited_reply = AwaitedReply::Nothing;
                self.out.reply_to(ticket, GroupReply::JoinGroup(Ok(joined)));
            }
            self.restart_session(&member_id);
            self.group.pending_syncs.insert(member_id);
        }
        let deadline = self
            .now
            .plus_ms(i64::from(self.group.rebalance_timeout_ms()));
        let input = GroupInput::Timer(GroupTimer::Sync {
            group_id: self.group_id.to_owned(),
            generation: self.group.generation,
        });
        self.out.set_timer(self.sync_key(), deadline, input);
    }

    fn next_generation(&mut self, phase: GroupPhase) {
        let group = &mut self.group;
        group.generation = group.generation.checked_add(1).unwrap_or(0);
        group.protocol = group.select_protocol();
        group.subscribed_topics = group.read_subscribed_topics();
        group.pending_syncs.clear();
        self.transition_to(phase);
    }

    pub(super) fn transition_to(&mut self, phase: GroupPhase) {
        self.group.phase = phase;
        self.group.phase_since_ms = Some(self.now.0);
    }

    /// The JoinGroup response for a member. Only the leader gets the list of members.
    pub(super) fn join_response(&self, member_id: &str) -> JoinedGroup {
        let group = &self.group;
        let members = if group.is_leader(member_id) {
            self.joined_members()
        } else {
            Vec::new()
        };
        JoinedGroup {
            member_id: member_id.to_owned(),
            generation: group.generation,
            protocol_type: group.protocol_type.clone(),
            protocol: group.protocol.clone(),
            leader: group.leader.clone().unwrap_or_default(),
            members,
            skip_assignment: false,
        }
    }

    fn joined_members(&self) -> Vec<JoinedMember> {
        let protocol = self.group.protocol.as_deref().unwrap_or_default();
        let members = self.group.members.iter();
        let members = members.map(|(member_id, member)| JoinedMember {
            member_id: member_id.clone(),
            instance_id: member.instance_id.clone(),
            metadata: member.metadata(protocol),
        });
        members.collect()
    }

    /// Clears all assignments; members that wait for one get the error.
    pub(super) fn clear_assignments(&mut self, error: ErrorCode) {
        for member in self.group.members.values_mut() {
            member.assignment = Bytes::new();
        }
        self.reply_to_syncs(Some(error));
    }

    /// Replies to all members that wait for their assignment.
    pub(super) fn reply_to_syncs(&mut self, error: Option<ErrorCode>) {
        let mut answered = Vec::new();
        for (member_id, member) in &mut self.group.members {
            if let AwaitedReply::Sync(ticket) = member.awaited_reply {
                member.awaited_reply = AwaitedReply::Nothing;
                answered.push((member_id.clone(), ticket));
            }
        }
        for (member_id, ticket) in answered {
            let reply = match error {
                Some(error) => Err(error),
                None => Ok(self.sync_response(&member_id)),
            };
            self.out.reply_to(ticket, GroupReply::SyncGroup(reply));
            self.restart_session(&member_id);
        }
    }

    /// The SyncGroup response for a member.
    pub(super) fn sync_response(&self, member_id: &str) -> SyncedGroup {
        let member = self.group.members.get(member_id);
        SyncedGroup {
            protocol_type: self.group.protocol_type.clone(),
            protocol: self.group.protocol.clone(),
            assignment: member
                .map(|member| member.assignment.clone())
                .unwrap_or_default(),
        }
    }
}
