//! A classic group becomes a consumer group, because a member of that protocol joins it.
//!
//! The generation becomes the epoch, and each member's assignment its target, so nobody has to stop.
//! A cooperative member may still consume what the last rebalance took from it and gave to nobody
//! yet: that counts as being revoked. Kafka takes it for free, and can give it a second owner.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::ConsumerContext;
use crate::common::assignment::{PartitionSet, TopicIdPartition};
use crate::common::embedded::{EmbeddedAssignment, EmbeddedSubscription};
use crate::common::subscriptions::Subscription;
use crate::operations::GroupRejection;
use crate::record::{
    ClassicMembership, ConsumerDetails, ConsumerProtocol, CurrentAssignment, GroupEpochValue,
    MemberId, MemberState, MemberValue, ModernRecord, TargetEpochValue,
};
use crate::state::LoggedGroup;
use crate::volatile::{ClassicGroup, ClassicGroupMember, GroupPhase};

const MALFORMED: &str = "the embedded consumer protocol is malformed";

/// A classic member in the terms of a consumer group.
struct UpgradedMember {
    member_id: MemberId,
    value: MemberValue<ConsumerProtocol>,
    assigned: PartitionSet,
    owned: PartitionSet,
}

impl ConsumerContext<'_> {
    /// Takes the place of a classic group, with its members if it has any.
    pub(super) fn upgrade(&mut self, logged: &LoggedGroup) -> Result<(), GroupRejection> {
        let classic = self.step.volatile.group(self.group_id);
        let Some(classic) = classic.filter(|it| !it.members.is_empty()) else {
            self.replace_classic(logged);
            return Ok(());
        };
        let epoch = classic.generation.max(1);
        let members = self.upgraded_members(classic).map_err(|reason| {
            GroupRejection::no_group(format!(
                "Cannot upgrade classic group {} to consumer group because {reason}.",
                self.group_id
            ))
        })?;
        let is_settled = classic.phase == GroupPhase::Stable && self.is_complete(&members);
        self.replace_classic(logged);
        self.write_upgraded(epoch, members, is_settled);
        Ok(())
    }

    fn upgraded_members(
        &self,
        classic: &ClassicGroup,
    ) -> Result<Vec<UpgradedMember>, &'static str> {
        let config = self.step.state.config();
        if !config.migration_policy.allows_upgrade() {
            return Err("online upgrade is disabled");
        }
        if !classic.are_consumers() {
            return Err("the group does not use the consumer embedded protocol");
        }
        if classic.members.len() > config.consumer_max_size {
            return Err("the group size exceeds the consumer group maximum size");
        }
        let members = classic.members.iter();
        members
            .map(|(id, member)| self.upgraded_member(id, member, classic.protocol.as_deref()))
            .collect()
    }

    /// A member that joined in this rebalance may not support the protocol of the last one.
    fn upgraded_member(
        &self,
        member_id: &str,
        member: &ClassicGroupMember,
        selected: Option<&str>,
    ) -> Result<UpgradedMember, &'static str> {
        let catalog = &self.facts.topics;
        let assignment =
            EmbeddedAssignment::read(&member.assignment, catalog).map_err(|_| MALFORMED)?;
        if assignment.has_user_data {
            return Err(
                "an unsupported custom assignor is in use. Please refer to the documentation or switch to a default assignor before re-attempting the upgrade",
            );
        }
        let mut protocols = member.protocols.iter();
        let protocol = protocols.find(|it| Some(it.name.as_str()) == selected);
        let protocol = protocol.or(member.protocols.first()).ok_or(MALFORMED)?;
        let subscription =
            EmbeddedSubscription::read(&protocol.metadata, catalog).map_err(|_| MALFORMED)?;
        let value = MemberValue {
            instance_id: member.instance_id.clone(),
            rack: subscription.rack,
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            rebalance_timeout_ms: member.rebalance_timeout_ms,
            subscription: Arc::new(Subscription {
                topics: subscription.topics,
                pattern: String::new(),
            }),
            details: ConsumerDetails {
                assignor: None,
                classic: Some(ClassicMembership {
                    session_timeout_ms: member.session_timeout_ms,
                    protocols: member.protocols.clone(),
                }),
            },
        };
        Ok(UpgradedMember {
            member_id: member_id.into(),
            value,
            assigned: assignment.partitions,
            owned: subscription.owned,
        })
    }

    /// Whether each subscribed partition is assigned to a member that subscribes to it. Between the two
    /// rounds of a cooperative rebalance some are not.
    fn is_complete(&self, members: &[UpgradedMember]) -> bool {
        let catalog = &self.facts.topics;
        let (mut subscribed, mut assigned) = (BTreeMap::new(), PartitionSet::new());
        for member in members {
            let names = member.value.subscription.topics.iter();
            for topic in names.filter_map(|name| catalog.by_name(name)) {
                subscribed.insert(topic.id, topic.partition_count);
                let partitions = (topic.id, 0)..(topic.id, topic.partition_count);
                assigned.extend(member.assigned.range(partitions));
            }
        }
        usize::try_from(subscribed.values().copied().map(i64::from).sum::<i64>())
            == Ok(assigned.len())
    }

    fn write_upgraded(&mut self, epoch: i32, members: Vec<UpgradedMember>, is_settled: bool) {
        for member in &members {
            let value = Some(Arc::new(member.value.clone()));
            self.write(ModernRecord::Member(member.member_id.clone(), value));
        }
        self.write(ModernRecord::GroupEpoch(Some(Arc::new(GroupEpochValue {
            epoch,
            metadata_hash: if is_settled {
                self.group.hash_in(&self.facts.topics)
            } else {
                // Calls for a new target, even if the joiner does not.
                0
            },
            details: (),
        }))));
        for member in &members {
            let target = Some(Arc::new(member.assigned.clone()));
            self.write(ModernRecord::Target(member.member_id.clone(), target));
        }
        self.write(ModernRecord::TargetEpoch(Some(TargetEpochValue {
            epoch,
            timestamp_ms: 0,
        })));
        let mut held: PartitionSet = members
            .iter()
            .flat_map(|it| &it.assigned)
            .copied()
            .collect();
        for member in members {
            let with_epoch = |partition: TopicIdPartition| (partition, epoch);
            let unassigned = member.owned.into_iter().filter(|it| held.insert(*it));
            let revoking: BTreeMap<_, _> = unassigned.map(with_epoch).collect();
            let current = CurrentAssignment {
                epoch,
                previous_epoch: epoch,
                state: if revoking.is_empty() {
                    MemberState::Stable
                } else {
                    MemberState::Unrevoked
                },
                assigned: member.assigned.into_iter().map(with_epoch).collect(),
                revoking,
            };
            self.write(ModernRecord::Current(
                member.member_id,
                Some(Arc::new(current)),
            ));
        }
    }
}

#[cfg(test)]
mod tests;
