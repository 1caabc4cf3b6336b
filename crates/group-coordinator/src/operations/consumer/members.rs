//! What follows when members of a consumer group come, change or go: a new group epoch, a new target
//! assignment, and each member's way to it. Members of both protocols take these steps.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::ConsumerContext;
use crate::assignors::{AssigneeConsumer, assign_partitions};
use crate::common::assignment::{PartitionSet, TopicIdPartition};
use crate::common::topics::TopicFacts;
use crate::operations::GroupRejection;
use crate::operations::modern::Reconciled;
use crate::record::{ConsumerProtocol, MemberId, MemberValue, ModernRecord};

impl ConsumerContext<'_> {
    /// Writes a member if it has changed, and raises the group epoch if that or a change of the topics
    /// calls for it. Returns whether its subscription has changed.
    pub(super) fn update_member(
        &mut self,
        member_id: &MemberId,
        member: MemberValue<ConsumerProtocol>,
    ) -> Result<bool, GroupRejection> {
        let before = self.group.members().get(member_id).cloned();
        if before.as_deref() == Some(&member) {
            self.check_topics(false);
            return Ok(false);
        }
        let before = before.unwrap_or_default();
        let (old, new) = (&before.subscription, &Arc::clone(&member.subscription));
        let config = self.step.state.config();
        let has_voted = before.details.assignor != member.details.assignor;
        let assignor_before = has_voted.then(|| self.group.assignor(config));
        if old.pattern != new.pattern {
            self.check_pattern(&new.pattern)?;
        }
        self.write(ModernRecord::Member(
            member_id.clone(),
            Some(Arc::new(member)),
        ));
        // A new expression raises the epoch when it is resolved.
        let is_known = new.pattern.is_empty() || self.group.sources().contains_key(&new.pattern);
        if old.pattern != new.pattern {
            self.drop_unused_patterns();
        }
        self.check_topics(
            old.topics != new.topics
                || (old.pattern != new.pattern && is_known)
                || assignor_before.is_some_and(|it| it != self.group.assignor(config)),
        );
        Ok(old != new)
    }

    /// Raises the group epoch if it `must`, or if the group's topics have changed.
    pub(super) fn check_topics(&mut self, must: bool) {
        if must || self.has_unchecked_topics() {
            let hash = self.group.hash_in(&self.facts.topics);
            if must || hash != self.group.metadata_hash() {
                self.raise_epoch(hash, ());
            }
        }
    }

    /// Finishes a step that has checked the topics and leaves the group with members.
    pub(super) fn finish_checked(&mut self) -> Result<(), GroupRejection> {
        let is_upgrade = self.logged().is_some_and(|it| it.modern().is_none());
        self.finish()?;
        self.local_mut().checked_topics = Some(self.facts.topics.version());
        if is_upgrade {
            self.start_sessions(self.settings().consumer);
        }
        Ok(())
    }

    /// Computes a target assignment if one is due.
    pub(super) fn update_target(&mut self) {
        let interval_ms = self.settings().consumer.assignment_interval_ms;
        if self.is_target_stale() && !self.is_within_interval(interval_ms) {
            self.write_targets(self.assign());
        }
    }

    /// Topics that do not exist have no partitions.
    fn assign(&self) -> Vec<PartitionSet> {
        let group = &self.group;
        let mut positions = BTreeMap::new();
        let mut subscriptions: Vec<Vec<&TopicFacts>> = Vec::new();
        for subscription in group.subscriptions().iter() {
            // Members share the group's copy, and addresses are quicker to compare than names.
            positions.insert(Arc::as_ptr(subscription), subscriptions.len());
            let names: BTreeSet<&str> = group.topics_of(subscription).collect();
            let topics = names.into_iter();
            subscriptions.push(
                topics
                    .filter_map(|it| self.facts.topics.by_name(it))
                    .collect(),
            );
        }
        let nothing = PartitionSet::new();
        let members = group.members().iter().map(|(id, member)| AssigneeConsumer {
            member_id: id,
            instance_id: member.instance_id.as_deref(),
            rack: member.rack.as_deref(),
            subscription: positions[&Arc::as_ptr(&member.subscription)],
            previous: group.targets().get(id).map_or(&nothing, |it| it),
        });
        let assignor = group.assignor(self.step.state.config());
        assign_partitions(assignor, &subscriptions, &members.collect::<Vec<_>>())
    }

    /// A member gets nothing of topics that it has unsubscribed from, whatever an older target says.
    pub(super) fn reconcile_member(
        &mut self,
        member_id: &MemberId,
        owned: Option<impl Iterator<Item = TopicIdPartition> + Clone>,
        has_resubscribed: bool,
    ) -> Result<Reconciled<TopicIdPartition>, GroupRejection> {
        self.reconcile(member_id, owned, has_resubscribed, |context, partition| {
            context.is_wanted(member_id, partition)
        })
    }

    pub(super) fn is_wanted(&self, member_id: &str, (topic_id, _): &TopicIdPartition) -> bool {
        let subscription = &self.group.members()[member_id].subscription;
        let topic = self.facts.topics.by_id(*topic_id);
        topic.is_some_and(|topic| self.group.includes(subscription, &topic.name))
    }

    /// Removes members, and finishes the step.
    pub(crate) fn remove_members(
        &mut self,
        member_ids: impl IntoIterator<Item = MemberId>,
    ) -> Result<(), GroupRejection> {
        for member_id in member_ids {
            self.delete_member(&member_id);
        }
        self.drop_unused_patterns();
        self.check_topics(true);
        if self.downgrade() {
            Ok(())
        } else {
            self.finish()
        }
    }
}
