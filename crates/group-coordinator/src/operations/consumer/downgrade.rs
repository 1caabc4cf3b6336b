//! A consumer group becomes a classic group again, because only classic members are left.
//!
//! Each keeps what it has, and the target epoch becomes the generation. Unless all had reached an
//! up-to-date target, the group then rebalances. Its record has no leader in that case, so that a new
//! coordinator rebalances too: otherwise the partitions of the member that left would stay unowned.

use super::ConsumerContext;
use crate::common::embedded::{CONSUMER_PROTOCOL_TYPE, write_assignment};
use crate::operations::OperationContext;
use crate::record::{GroupMetadataValue, GroupRecord};
use crate::volatile::{AwaitedReply, ClassicGroup, ClassicGroupMember, GroupPhase};

impl ConsumerContext<'_> {
    /// Ends the step with a classic group in the place of this one, if that is due and possible.
    /// Otherwise nothing happens, and the step has to be finished.
    pub(super) fn downgrade(&mut self) -> bool {
        let Some((logged, classic)) = self.logged().zip(self.as_classic()) else {
            return false;
        };
        let must_rebalance = !self.group.is_reconciled();
        let mut value = classic.to_value();
        value.leader.take_if(|_| must_rebalance);
        let (group_id, step) = (self.group_id, &mut self.step);
        let mut records = logged.tombstones(group_id);
        records.push(GroupRecord::GroupMetadata {
            group_id: group_id.to_owned(),
            value: Some(value),
        });
        if !step.out.fits(&records) {
            return false;
        }
        step.out.extend(records);
        step.volatile.end_modern(group_id, step.out);
        let mut context = OperationContext::of(step.state, group_id, classic, step.now, step.out);
        context.restart_sessions(must_rebalance);
        context.put(step.volatile);
        true
    }

    pub(super) fn may_downgrade(&self) -> bool {
        let config = self.step.state.config();
        let members = self.group.members();
        config.migration_policy.allows_downgrade()
            && members.len() <= config.max_size
            && members.values().all(|it| it.details.classic.is_some())
    }

    fn as_classic(&self) -> Option<ClassicGroup> {
        let mut protocols = self.group.classic_members().next()?.protocols.iter();
        // Joining checks this, but the log may be another program's.
        if !self.may_downgrade() || !protocols.any(|it| self.group.all_support(&it.name)) {
            return None;
        }
        let mut group = ClassicGroup::from_value(&GroupMetadataValue {
            generation: self.group.target_epoch(),
            current_state_timestamp_ms: self.step.now.0,
            ..GroupMetadataValue::default()
        });
        for (member_id, member) in self.group.members() {
            let classic = member.details.classic.as_ref()?;
            let assigned = self
                .group
                .current(member_id)
                .assigned
                .keys()
                .copied()
                .collect();
            let subscription = &classic.protocols.first()?.metadata;
            let instance_id = member.instance_id.clone();
            let member = ClassicGroupMember {
                instance_id: instance_id.filter(|it| group.static_member(it).is_none()),
                client_id: member.client_id.clone(),
                client_host: member.client_host.clone(),
                rebalance_timeout_ms: member.rebalance_timeout_ms,
                session_timeout_ms: classic.session_timeout_ms,
                protocols: classic.protocols.clone(),
                assignment: write_assignment(&assigned, subscription, &self.facts.topics),
                awaited_reply: AwaitedReply::Nothing,
                is_new: false,
            };
            group.add(member_id, member, CONSUMER_PROTOCOL_TYPE);
        }
        group.phase = GroupPhase::Stable;
        group.protocol = group.select_protocol();
        group.subscribed_topics = group.read_subscribed_topics();
        Some(group)
    }
}
