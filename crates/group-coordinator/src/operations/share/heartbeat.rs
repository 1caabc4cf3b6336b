//! ShareGroupHeartbeat: a member joins, stays or leaves, and is told its partitions.
//!
//! Nothing has to be revoked, so a member has its target at once. A heartbeat that changes nothing writes no
//! record, and looks at no other member.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ottla_protocol::TopicId;

use super::{ShareContext, ShareInitialization};
use crate::assignors::{AssigneeSharer, share_partitions};
use crate::common::assignment::{PartitionSet, group_by_key};
use crate::common::subscriptions::Subscription;
use crate::operations::GroupRejection;
use crate::operations::modern::{GroupStep, HeartbeatSender, LEAVE_EPOCH, Reconciled};
use crate::record::{CurrentAssignment, MemberId, ModernRecord};

/// The heartbeat interval of a member that has no partitions and is about to get some.
const WAITING_INTERVAL_MS: i32 = 200;

#[derive(Clone, Debug, Default)]
pub struct ShareHeartbeat {
    /// Without instance id, and with rebalance timeout 0.
    pub sender: HeartbeatSender,
    /// `None` if unchanged.
    pub topics: Option<BTreeSet<String>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareHeartbeatReply {
    pub member_epoch: i32,
    /// 0 for a member that has left.
    pub heartbeat_interval_ms: i32,
    /// `None` if the member knows it.
    pub assignment: Option<Vec<(TopicId, Vec<i32>)>>,
    /// Work for the broker.
    pub initialization: Option<ShareInitialization>,
}

impl ShareHeartbeat {
    pub(crate) fn decide(self, step: GroupStep<'_>) -> Result<ShareHeartbeatReply, GroupRejection> {
        self.check()?;
        let sender = &self.sender;
        let mut context = ShareContext::open(step, &sender.group_id)?;
        if sender.is_leaving() {
            context.require_group("Group")?;
            context.remove_member(&context.find_member(&sender.member_id, None)?)?;
            return Ok(ShareHeartbeatReply {
                member_epoch: LEAVE_EPOCH,
                heartbeat_interval_ms: 0,
                assignment: None,
                initialization: None,
            });
        }
        if !sender.is_joining() || context.logged().is_some() {
            context.require_group("Share group")?;
        }
        self.stay(context)
    }

    fn check(&self) -> Result<(), GroupRejection> {
        if self.sender.member_epoch < LEAVE_EPOCH {
            return Err(GroupRejection::invalid("MemberEpoch is invalid."));
        }
        self.sender.check()?;
        if self.sender.is_joining() && self.topics.as_ref().is_none_or(BTreeSet::is_empty) {
            let message = "SubscribedTopicNames must be set in first request.";
            return Err(GroupRejection::invalid(message));
        }
        Ok(())
    }

    fn stay(&self, mut context: ShareContext<'_>) -> Result<ShareHeartbeatReply, GroupRejection> {
        let sender = &self.sender;
        let max_size = context.step.state.config().share_max_size;
        context.check_room(&sender.member_id, None, max_size)?;
        let member_id = context.admit(sender, Some(std::iter::empty()))?;
        let has_resubscribed = self.update_member(&mut context, &member_id);
        let timing = context.settings().share;
        let is_overdue = context.is_initialization_overdue();
        let is_due = has_resubscribed || is_overdue || context.has_unchecked_topics();
        let initialization = is_due
            .then(|| context.check_topics(has_resubscribed))
            .flatten();
        if context.is_target_stale() && !context.is_within_interval(timing.assignment_interval_ms) {
            context.write_targets(context.assign());
        }
        let reconciled = context.give_target(&member_id, has_resubscribed);
        context.finish()?;
        context.renew_session(&member_id, timing, None);
        let (now, version) = (context.step.now, context.facts.topics.version());
        let local = context.local_mut();
        local.checked_topics = Some(version);
        if is_overdue || initialization.is_some() {
            local.initialization = initialization.as_ref().map(|task| (task.state_epoch, now));
        }
        let assigned = &reconciled.after.assigned;
        let is_waiting =
            assigned.is_empty() && (local.initialization.is_some() || context.is_target_stale());
        Ok(ShareHeartbeatReply {
            member_epoch: reconciled.after.epoch,
            heartbeat_interval_ms: if is_waiting {
                timing.heartbeat_interval_ms.min(WAITING_INTERVAL_MS)
            } else {
                timing.heartbeat_interval_ms
            },
            // A client sends its topics again after an error: it may have lost an assignment with it.
            assignment: (self.topics.is_some() || reconciled.has_new_assignment())
                .then(|| group_by_key(assigned.keys())),
            initialization,
        })
    }

    /// Writes the member if it has changed. Returns whether its subscription has.
    fn update_member(&self, context: &mut ShareContext<'_>, member_id: &MemberId) -> bool {
        let before = context.group.members().get(member_id).cloned();
        let mut member = self.sender.update(before.as_deref());
        let topics = self.topics.as_ref();
        let topics = topics.filter(|it| **it != member.subscription.topics);
        if let Some(topics) = topics {
            member.subscription = Arc::new(Subscription {
                topics: topics.clone(),
                pattern: String::new(),
            });
        }
        if before.as_deref() != Some(&member) {
            context.write(ModernRecord::Member(
                member_id.clone(),
                Some(Arc::new(member)),
            ));
        }
        topics.is_some()
    }
}

impl ShareContext<'_> {
    /// Raises the group epoch if it `must`, if the group's topics have changed, or for the
    /// initialization that it returns.
    fn check_topics(&mut self, must: bool) -> Option<ShareInitialization> {
        let missing = self.begin_missing();
        let hash = self.group.hash_in(&self.facts.topics);
        if must || !missing.is_empty() || hash != self.group.metadata_hash() {
            self.raise_epoch(hash, ());
        }
        (!missing.is_empty()).then(|| self.initialization(missing))
    }

    fn assign(&self) -> Vec<PartitionSet> {
        let states = self.group.state_partitions();
        let subscribed = self.group.subscribed_topics().into_iter();
        let topics: BTreeMap<&str, _> = subscribed
            .filter_map(|name| {
                let id = self.facts.topics.by_name(name)?.id;
                Some((name, (id, &states.initialized.get(&id)?.partitions)))
            })
            .collect();
        let nothing = PartitionSet::new();
        let members = self
            .group
            .members()
            .iter()
            .map(|(id, member)| AssigneeSharer {
                topics: &member.subscription.topics,
                previous: self.group.targets().get(id).map_or(&nothing, |it| it),
            });
        share_partitions(&topics, &members.collect::<Vec<_>>())
    }

    /// A member gets nothing of topics that it has unsubscribed from, whatever an older target says.
    fn give_target(
        &mut self,
        member_id: &MemberId,
        has_resubscribed: bool,
    ) -> Reconciled<(TopicId, i32)> {
        let (before, epoch) = (self.group.current(member_id), self.group.target_epoch());
        if before.epoch == epoch && !has_resubscribed {
            let after = Arc::clone(&before);
            return Reconciled { before, after };
        }
        let topics = &self.group.members()[member_id].subscription.topics;
        let is_wanted = |(id, _): &&(TopicId, i32)| {
            let topic = self.facts.topics.by_id(*id);
            topic.is_some_and(|topic| topics.contains(&*topic.name))
        };
        let target = self.group.targets().get(member_id).into_iter();
        let target = target.flat_map(|it| it.iter()).filter(is_wanted);
        let after = Arc::new(CurrentAssignment {
            epoch,
            previous_epoch: before.epoch,
            assigned: target.map(|partition| (*partition, epoch)).collect(),
            ..CurrentAssignment::default()
        });
        self.write(ModernRecord::Current(
            member_id.clone(),
            Some(Arc::clone(&after)),
        ));
        Reconciled { before, after }
    }

    /// Removes a member, and finishes the step.
    pub(crate) fn remove_member(&mut self, member_id: &MemberId) -> Result<(), GroupRejection> {
        self.delete_member(member_id);
        self.raise_epoch(self.group.hash_in(&self.facts.topics), ());
        self.finish()
    }
}
