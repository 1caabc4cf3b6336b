//! ConsumerGroupHeartbeat: a member joins, stays or leaves, and is told its partitions.
//!
//! A heartbeat that changes nothing writes no record, moves no timer, and looks at no other member.

use std::collections::BTreeSet;
use std::sync::Arc;

use ottla_protocol::{ErrorCode, TopicId};

use super::{ConsumerContext, PatternJob};
use crate::common::assignment::{TopicIdPartition, group_by_key};
use crate::common::subscriptions::Subscription;
use crate::config::GroupConfig;
use crate::operations::GroupRejection;
use crate::operations::modern::{GroupStep, HeartbeatSender, STATIC_LEAVE_EPOCH};
use crate::record::{ConsumerProtocol, MemberValue};

/// What is `None` has not changed since the member's last heartbeat.
#[derive(Clone, Debug, Default)]
pub struct ConsumerHeartbeat {
    pub sender: HeartbeatSender,
    pub topics: Option<BTreeSet<String>>,
    /// A regular expression for more topics; empty for none.
    pub pattern: Option<String>,
    /// The assignor that the member prefers.
    pub assignor: Option<String>,
    /// The partitions that it consumes.
    pub owned: Option<Vec<(TopicId, Vec<i32>)>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerHeartbeatReply {
    pub member_epoch: i32,
    /// 0 for a member that has left.
    pub heartbeat_interval_ms: i32,
    /// `None` if the member knows it.
    pub assignment: Option<Vec<(TopicId, Vec<i32>)>>,
    /// Work for the broker, with the rights of this member's client.
    pub pattern_job: Option<PatternJob>,
}

impl ConsumerHeartbeat {
    pub(crate) fn decide(
        self,
        step: GroupStep<'_>,
    ) -> Result<ConsumerHeartbeatReply, GroupRejection> {
        self.check(step.state.config())?;
        let mut context = ConsumerContext::open(step, &self.sender.group_id)?;
        if self.sender.is_leaving() {
            return self.leave(context);
        }
        match context.logged() {
            None if self.sender.is_joining() => {}
            Some(logged) if self.sender.is_joining() && logged.modern().is_none() => {
                context.upgrade(logged)?;
            }
            _ => context.require_group("Consumer group")?,
        }
        self.stay(context)
    }

    fn check(&self, config: &GroupConfig) -> Result<(), GroupRejection> {
        self.sender.check()?;
        if self.sender.member_epoch < STATIC_LEAVE_EPOCH {
            return Err(GroupRejection::invalid("MemberEpoch is invalid."));
        }
        if self.sender.is_joining() && !self.owned.as_ref().is_some_and(Vec::is_empty) {
            let message = "TopicPartitions must be empty when (re-)joining.";
            return Err(GroupRejection::invalid(message));
        }
        if self.sender.is_joining() && !self.has_subscription() {
            return Err(GroupRejection::invalid(
                "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.",
            ));
        }
        let supported = config.consumer_assignors.iter().map(|it| it.name());
        match &self.assignor {
            Some(name) if !supported.clone().any(|it| it == name) => Err(GroupRejection::new(
                ErrorCode::UnsupportedAssignor,
                format!(
                    "ServerAssignor {name} is not supported. Supported assignors: {}.",
                    supported.collect::<Vec<_>>().join(", ")
                ),
            )),
            _ => Ok(()),
        }
    }

    fn has_subscription(&self) -> bool {
        self.topics.is_some() || self.pattern.is_some()
    }

    fn owned(&self) -> Option<impl Iterator<Item = TopicIdPartition> + Clone> {
        let topics = self.owned.as_ref()?.iter();
        Some(topics.flat_map(|(id, numbers)| numbers.iter().map(|number| (*id, *number))))
    }

    fn leave(
        &self,
        mut context: ConsumerContext<'_>,
    ) -> Result<ConsumerHeartbeatReply, GroupRejection> {
        let sender = &self.sender;
        context.require_group("Group")?;
        let member_id = context.find_member(&sender.member_id, sender.instance_id.as_deref())?;
        match sender.member_epoch {
            STATIC_LEAVE_EPOCH => context.park_member(&member_id)?,
            _ => context.remove_members([member_id])?,
        }
        Ok(ConsumerHeartbeatReply {
            member_epoch: sender.member_epoch,
            heartbeat_interval_ms: 0,
            assignment: None,
            pattern_job: None,
        })
    }

    fn stay(
        &self,
        mut context: ConsumerContext<'_>,
    ) -> Result<ConsumerHeartbeatReply, GroupRejection> {
        let sender = &self.sender;
        let max_size = context.step.state.config().consumer_max_size;
        context.check_room(&sender.member_id, sender.instance_id.as_deref(), max_size)?;
        let member_id = context.admit(sender, self.owned())?;
        let member = self.update(context.group.members().get(&member_id).map(|it| &**it));
        let has_resubscribed = context.update_member(&member_id, member)?;
        context.update_target();
        let reconciled = context.reconcile_member(&member_id, self.owned(), has_resubscribed)?;
        context.finish_checked()?;
        let timing = context.settings().consumer;
        context.renew_session(&member_id, timing, Some(&reconciled));
        // A client sends everything after an error: it may have lost an assignment with it.
        let is_full =
            sender.has_rebalance_timeout() && self.has_subscription() && self.owned.is_some();
        Ok(ConsumerHeartbeatReply {
            member_epoch: reconciled.after.epoch,
            heartbeat_interval_ms: timing.heartbeat_interval_ms,
            assignment: (is_full || reconciled.has_new_assignment())
                .then(|| group_by_key(reconciled.after.assigned.keys())),
            pattern_job: context.pattern_job(&member_id),
        })
    }

    fn update(
        &self,
        before: Option<&MemberValue<ConsumerProtocol>>,
    ) -> MemberValue<ConsumerProtocol> {
        let mut member = self.sender.update(before);
        member.details.classic = None;
        member.details.assignor = self.assignor.clone().or(member.details.assignor);
        let known = &member.subscription;
        let topics = self.topics.as_ref().filter(|it| **it != known.topics);
        let pattern = self.pattern.as_ref().filter(|it| **it != known.pattern);
        if topics.is_some() || pattern.is_some() {
            member.subscription = Arc::new(Subscription {
                topics: topics.unwrap_or(&known.topics).clone(),
                pattern: pattern.unwrap_or(&known.pattern).clone(),
            });
        }
        member
    }
}

#[cfg(test)]
mod tests;
