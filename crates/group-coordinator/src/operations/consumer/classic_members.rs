//! The requests of classic members in a consumer group.
//!
//! | request | does |
//! |---|---|
//! | JoinGroup | what a heartbeat of the consumer protocol does; the member epoch is the generation, and nobody is leader |
//! | SyncGroup | returns the member's partitions |
//! | Heartbeat | answers `REBALANCE_IN_PROGRESS` if joining again would take the member further |
//! | LeaveGroup | removes members of either protocol |
//!
//! A member that does not join when told to, or does not sync after joining, is removed after its
//! rebalance timeout.

use std::collections::BTreeSet;
use std::sync::Arc;

use ottla_protocol::ErrorCode;

use super::ConsumerContext;
use crate::common::embedded::{CONSUMER_PROTOCOL_TYPE, EmbeddedSubscription, write_assignment};
use crate::common::subscriptions::Subscription;
use crate::config::MigrationPolicy;
use crate::operations::modern::{GroupStep, HeartbeatSender};
use crate::operations::{
    GroupRejection, Heartbeat, JoinGroup, JoinGroupError, JoinedGroup, LeaveGroup,
    LeaveMemberResult, SyncGroup, SyncedGroup,
};
use crate::record::{ClassicMembership, ConsumerProtocol, MemberId, MemberState, MemberValue};

impl JoinGroup {
    pub(crate) fn in_consumer_group(
        self,
        step: GroupStep<'_>,
    ) -> Result<JoinedGroup, JoinGroupError> {
        let rejected = |error| JoinGroupError::new(error, "");
        let mut context = ConsumerContext::open(step, &self.group_id).map_err(rejected)?;
        let member_id: MemberId = if self.member_id.is_empty() {
            self.new_member_id().into()
        } else {
            self.member_id.as_str().into()
        };
        self.check_joinable(&context, &member_id)
            .map_err(rejected)?;
        if self.member_id.is_empty() && self.must_repeat_with_id() {
            return Err(JoinGroupError::new(ErrorCode::MemberIdRequired, &member_id));
        }
        let generation = self.enter(&mut context, &member_id);
        Ok(JoinedGroup {
            generation: generation.map_err(|rejection| rejected(rejection.error))?,
            member_id: member_id.to_string(),
            protocol_type: Some(CONSUMER_PROTOCOL_TYPE.to_owned()),
            protocol: self.protocols.first().map(|it| it.name.clone()),
            leader: String::new(),
            members: Vec::new(),
            skip_assignment: false,
        })
    }

    fn check_joinable(
        &self,
        context: &ConsumerContext<'_>,
        member_id: &str,
    ) -> Result<(), ErrorCode> {
        let config = context.step.state.config();
        if config.migration_policy == MigrationPolicy::Disabled {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        context
            .check_room(
                member_id,
                self.instance_id.as_deref(),
                config.consumer_max_size,
            )
            .map_err(|rejection| rejection.error)?;
        let mut protocols = self.protocols.iter();
        let is_supported = self.protocol_type == CONSUMER_PROTOCOL_TYPE
            && protocols.any(|it| context.group.all_support(&it.name));
        is_supported
            .then_some(())
            .ok_or(ErrorCode::InconsistentGroupProtocol)
    }

    /// Returns the member's epoch.
    fn enter(
        &self,
        context: &mut ConsumerContext<'_>,
        member_id: &MemberId,
    ) -> Result<i32, GroupRejection> {
        let instance_id = self.instance_id.as_deref();
        if instance_id.is_some() && !self.member_id.is_empty() {
            context.find_member(member_id, instance_id)?;
        } else if let Some(old_id) = instance_id.and_then(|it| context.group.static_member(it)) {
            context.replace_member(&old_id.clone(), member_id);
        }
        let subscription = self.protocols.first().map(|it| &it.metadata[..]);
        let EmbeddedSubscription {
            topics,
            owned,
            rack,
        } = EmbeddedSubscription::read(subscription.unwrap_or_default(), &context.facts.topics)
            .map_err(|_| ErrorCode::InconsistentGroupProtocol)?;
        let before = context.group.members().get(member_id).map(|it| &**it);
        let member = self.update(before, topics, rack);
        let has_resubscribed = context.update_member(member_id, member)?;
        // A classic group's leader computes the next assignment.
        if !context.may_downgrade() {
            context.update_target();
        }
        let owned = Some(owned.iter().copied());
        let reconciled = context.reconcile_member(member_id, owned, has_resubscribed)?;
        if !context.downgrade() {
            context.finish_checked()?;
            context.renew_session(member_id, context.settings().consumer, Some(&reconciled));
            let sync_by = context.step.now.plus_ms(self.rebalance_timeout_ms.into());
            context.update_deadlines(member_id, |it| it.rebalance = Some(sync_by));
        }
        Ok(reconciled.after.epoch)
    }

    fn update(
        &self,
        before: Option<&MemberValue<ConsumerProtocol>>,
        topics: BTreeSet<String>,
        rack: Option<String>,
    ) -> MemberValue<ConsumerProtocol> {
        let sender = HeartbeatSender {
            instance_id: self.instance_id.clone(),
            rack,
            rebalance_timeout_ms: self.rebalance_timeout_ms,
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            ..HeartbeatSender::default()
        };
        let mut member = sender.update(before);
        let pattern = String::new();
        member.subscription = Arc::new(Subscription { topics, pattern });
        member.details.classic = Some(ClassicMembership {
            session_timeout_ms: self.session_timeout_ms,
            protocols: self.protocols.clone(),
        });
        member
    }
}

impl SyncGroup {
    pub(crate) fn in_consumer_group(self, step: GroupStep<'_>) -> Result<SyncedGroup, ErrorCode> {
        let mut context = ConsumerContext::open(step, &self.group_id)?;
        let (member_id, member) = context.classic_member(
            &self.member_id,
            self.instance_id.as_deref(),
            self.generation,
        )?;
        let classic = member.details.classic.as_ref();
        let protocol = classic.and_then(|it| it.protocols.first());
        let protocol = protocol.ok_or(ErrorCode::InconsistentGroupProtocol)?;
        let differs = |given: &Option<String>, ours| given.as_deref().is_some_and(|it| it != ours);
        if differs(&self.protocol_type, CONSUMER_PROTOCOL_TYPE)
            || differs(&self.protocol, &protocol.name)
        {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        let current = context.group.current(&member_id);
        if current.epoch < context.group.target_epoch() && current.state != MemberState::Unrevoked {
            return Err(context.require_join(&member_id));
        }
        context.renew_session(&member_id, context.settings().consumer, None);
        context.update_deadlines(&member_id, |it| it.rebalance = None);
        let assigned = current.assigned.keys().copied().collect();
        Ok(SyncedGroup {
            assignment: write_assignment(&assigned, &protocol.metadata, &context.facts.topics),
            protocol_type: self.protocol_type,
            protocol: self.protocol,
        })
    }
}

impl Heartbeat {
    /// Also follows the topics and computes a target that is due: there may be no other member to.
    pub(crate) fn in_consumer_group(self, step: GroupStep<'_>) -> Result<(), ErrorCode> {
        let mut context = ConsumerContext::open(step, &self.group_id)?;
        let (member_id, _) = context.classic_member(
            &self.member_id,
            self.instance_id.as_deref(),
            self.generation,
        )?;
        context.check_topics(false);
        context.update_target();
        context
            .finish_checked()
            .map_err(|rejection| rejection.error)?;
        context.renew_session(&member_id, context.settings().consumer, None);
        if context.can_advance(&member_id) {
            Err(context.require_join(&member_id))
        } else {
            Ok(())
        }
    }
}

impl LeaveGroup {
    pub(crate) fn in_consumer_group(
        self,
        step: GroupStep<'_>,
    ) -> Result<Vec<LeaveMemberResult>, ErrorCode> {
        let mut context = ConsumerContext::open(step, &self.group_id)?;
        let mut leaving = BTreeSet::new();
        let results = self.members.into_iter().map(|member| {
            let instance_id = member.instance_id.as_deref();
            // An operator names a static member by its instance id alone.
            let named = instance_id.filter(|_| member.member_id.is_empty());
            let found = match named.and_then(|it| context.group.static_member(it)) {
                Some(member_id) => Ok(member_id.clone()),
                None => context.find_member(&member.member_id, instance_id),
            };
            let found = found.map(|member_id| _ = leaving.insert(member_id));
            member.left(found.map_err(|rejection| rejection.error))
        });
        let results = results.collect();
        if !leaving.is_empty() {
            context
                .remove_members(leaving)
                .map_err(|rejection| rejection.error)?;
        }
        Ok(results)
    }
}

impl ConsumerContext<'_> {
    fn classic_member(
        &self,
        member_id: &str,
        instance_id: Option<&str>,
        generation: i32,
    ) -> Result<(MemberId, Arc<MemberValue<ConsumerProtocol>>), ErrorCode> {
        let member_id = self.find_member(member_id, instance_id);
        let member_id = member_id.map_err(|rejection| rejection.error)?;
        let member = Arc::clone(&self.group.members()[&member_id]);
        if member.details.classic.is_none() {
            Err(ErrorCode::UnknownMemberId)
        } else if self.group.current(&member_id).epoch != generation {
            Err(ErrorCode::IllegalGeneration)
        } else {
            Ok((member_id, member))
        }
    }

    /// A member that waits for partitions is left alone until all are free: each join stops an eager
    /// member.
    fn can_advance(&self, member_id: &str) -> bool {
        let current = self.group.current(member_id);
        let target = self.group.targets().get(member_id);
        let mut target = target.into_iter().flat_map(|it| it.iter());
        match current.state {
            _ if current.epoch < self.group.target_epoch() => true,
            MemberState::Stable => false,
            MemberState::Unrevoked | MemberState::Unknown => true,
            MemberState::Unreleased => target.all(|it| self.is_free(member_id, it)),
        }
    }

    /// Starts the time for a member's next JoinGroup, and returns the error that asks for it.
    fn require_join(&mut self, member_id: &MemberId) -> ErrorCode {
        let timeout_ms = self.group.members()[member_id].rebalance_timeout_ms;
        let join_by = self.step.now.plus_ms(timeout_ms.into());
        self.update_deadlines(member_id, |it| _ = it.rebalance.get_or_insert(join_by));
        ErrorCode::RebalanceInProgress
    }
}
