//! StreamsGroupHeartbeat: a member joins, stays or leaves, and is told its tasks.
//!
//! What keeps a group from working, such as a missing topic, is no error but a *status*: the member
//! stays, and gets its tasks when that is mended.

use std::sync::Arc;

use super::{EndpointPartitions, StreamsContext, StreamsHeartbeat, TaskList};
use crate::common::assignment::{TaskInRole, TaskRole, group_by_key};
use crate::operations::GroupRejection;
use crate::operations::modern::{GroupStep, Reconciled, STATIC_LEAVE_EPOCH};
use crate::operations::refusal::shortened;
use crate::record::{MemberId, MemberValue, ModernRecord, StreamsProtocol};
use crate::topology::{ConfiguredTopology, InternalTopic};

/// The first version that knows the status for missing client tags.
const CLIENT_TAGS_VERSION_MIN: i16 = 1;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamsHeartbeatReply {
    pub member_epoch: i32,
    /// 0 for a member that has left, like the next one.
    pub heartbeat_interval_ms: i32,
    pub task_offset_interval_ms: i32,
    pub acceptable_recovery_lag: Option<i64>,
    pub statuses: Vec<StreamsStatus>,
    /// In the order of [`TaskRole::ALL`]; `None` if the member knows them.
    pub tasks: Option<[TaskList; 3]>,
    pub endpoint_epoch: i32,
    /// `None` if the member knows them.
    pub endpoints: Option<Vec<EndpointPartitions>>,
    /// Work for the broker, with the rights of this member's client.
    pub topics_to_create: Vec<InternalTopic>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsStatus {
    pub code: i8,
    pub detail: String,
}

impl StreamsStatus {
    pub const STALE_TOPOLOGY: i8 = 0;
    pub const MISSING_INTERNAL_TOPICS: i8 = 3;
    pub const SHUTDOWN_APPLICATION: i8 = 4;
    pub const ASSIGNMENT_DELAYED: i8 = 5;
    pub const MISSING_CLIENT_TAGS: i8 = 6;

    pub fn new(code: i8, detail: impl Into<String>) -> Self {
        let detail = shortened(detail.into());
        Self { code, detail }
    }
}

impl StreamsHeartbeat {
    pub(crate) fn decide(
        self,
        step: GroupStep<'_>,
    ) -> Result<StreamsHeartbeatReply, GroupRejection> {
        self.check()?;
        let sender = &self.sender;
        let mut context = StreamsContext::open(step, &sender.group_id)?;
        if sender.is_leaving() {
            return self.leave(context);
        }
        let classic = context.step.volatile.group(&sender.group_id);
        let has_classic_members = classic.is_some_and(|it| !it.members.is_empty());
        match context.logged() {
            None if sender.is_joining() => {}
            Some(logged)
                if sender.is_joining() && logged.modern().is_none() && !has_classic_members =>
            {
                context.replace_classic(logged);
            }
            _ => context.require_group("Streams group")?,
        }
        self.stay(context)
    }

    fn leave(
        &self,
        mut context: StreamsContext<'_>,
    ) -> Result<StreamsHeartbeatReply, GroupRejection> {
        let sender = &self.sender;
        context.require_group("Group")?;
        let member_id = context.find_member(&sender.member_id, sender.instance_id.as_deref())?;
        match sender.member_epoch {
            STATIC_LEAVE_EPOCH => context.park_member(&member_id)?,
            _ => context.remove_member(&member_id)?,
        }
        if self.shutdown_application && !context.group.members().is_empty() {
            context
                .local_mut()
                .streams
                .shutdown_by
                .get_or_insert(member_id);
        }
        Ok(StreamsHeartbeatReply {
            member_epoch: sender.member_epoch,
            ..StreamsHeartbeatReply::default()
        })
    }

    fn stay(
        &self,
        mut context: StreamsContext<'_>,
    ) -> Result<StreamsHeartbeatReply, GroupRejection> {
        let sender = &self.sender;
        let max_size = context.step.state.config().streams_max_size;
        context.check_room(&sender.member_id, sender.instance_id.as_deref(), max_size)?;
        let delayed_until = context.delayed_until();
        let member_id = context.admit(sender, self.owned())?;
        let before = context.group.members().get(&member_id).cloned();
        let member = Arc::new(self.update(before.as_deref()));
        if before.as_ref() != Some(&member) {
            context.write(ModernRecord::Member(
                member_id.clone(),
                Some(Arc::clone(&member)),
            ));
        }
        let topology = context.settle_topology(self.topology.as_ref())?;
        let (hash, configured) = context.configure(&topology)?;
        if configured.problem.is_none() {
            self.check_owned(&configured, &context.group.current(&member_id))?;
        }
        let known = context
            .local()
            .and_then(|it| it.streams.task_offsets.get(&member_id));
        let offsets = self.offsets(known, &topology)?;
        let validated = configured.problem.is_none().then_some(topology.epoch);
        context.check_epoch_inputs(hash, validated, affects_tasks(before.as_deref(), &member));
        let own_offsets = offsets.as_ref().map(|it| (&member_id, it));
        let delay = context.update_target(&configured, delayed_until, own_offsets);
        let reconciled = context.reconcile(&member_id, self.owned(), false, |_, _| true)?;
        context.finish()?;

        context.renew_session(&member_id, context.settings().streams, Some(&reconciled));
        let topics_version = context.facts.topics.version();
        let local = context.local_mut();
        local.checked_topics = Some(topics_version);
        let local = &mut local.streams;
        local.configured = Some(Arc::clone(&configured));
        local.delayed_until = delayed_until;
        local
            .task_offsets
            .extend(offsets.map(|it| (member_id.clone(), it)));
        if self.shutdown_application {
            local.shutdown_by.get_or_insert_with(|| member_id.clone());
        }
        let endpoint = &member.details.endpoint;
        if *endpoint != before.and_then(|it| it.details.endpoint.clone())
            || (endpoint.is_some() && reconciled.has_new_assignment())
        {
            local.endpoint_epoch = local.endpoint_epoch.wrapping_add(1);
        }
        let mut reply = self.reply(&mut context, &reconciled, &configured);
        reply.statuses = self.statuses(&context, &member, delay, &configured);
        Ok(reply)
    }

    fn reply(
        &self,
        context: &mut StreamsContext<'_>,
        reconciled: &Reconciled<TaskInRole>,
        configured: &ConfiguredTopology,
    ) -> StreamsHeartbeatReply {
        let assigned = &reconciled.after.assigned;
        // Kafka sends tasks once, so a member that loses that response never runs them.
        let is_behind = self.owned().is_some_and(|owned| {
            owned.clone().count() != assigned.len()
                || !owned.into_iter().all(|it| assigned.contains_key(&it))
        });
        let tasks = (self.sender.is_joining() || reconciled.has_new_assignment() || is_behind)
            .then(|| {
                TaskRole::ALL.map(|role| {
                    let of_role = assigned.keys().filter(|(it, _)| *it == role);
                    group_by_key(of_role.map(|(_, task)| task))
                })
            });
        let endpoint_epoch = context.local_mut().streams.endpoint_epoch;
        let is_outdated = endpoint_epoch != self.endpoint_epoch;
        // The epoch that a joining member has may be that of an earlier life of the group.
        let endpoints =
            (is_outdated || self.sender.is_joining()).then(|| context.endpoints(configured));
        let settings = context.settings();
        StreamsHeartbeatReply {
            member_epoch: reconciled.after.epoch,
            heartbeat_interval_ms: settings.streams.heartbeat_interval_ms,
            task_offset_interval_ms: settings.task_offset_interval_ms,
            acceptable_recovery_lag: Some(settings.acceptable_recovery_lag),
            statuses: Vec::new(),
            tasks,
            endpoint_epoch,
            endpoints: endpoints.filter(|it| is_outdated || !it.is_empty()),
            topics_to_create: configured.topics_to_create.clone(),
        }
    }

    fn statuses(
        &self,
        context: &StreamsContext<'_>,
        member: &MemberValue<StreamsProtocol>,
        delay: Option<StreamsStatus>,
        configured: &ConfiguredTopology,
    ) -> Vec<StreamsStatus> {
        let own = member.details.topology_epoch;
        let stale = context
            .group
            .topology()
            .filter(|it| own < it.epoch)
            .map(|topology| {
                let detail = format!(
                    "The member's topology epoch {own} is behind the group's topology epoch {}.",
                    topology.epoch
                );
                StreamsStatus::new(StreamsStatus::STALE_TOPOLOGY, detail)
            });
        let problem = configured.problem.as_ref();
        let problem = problem.map(|it| StreamsStatus::new(it.status, it.detail.as_str()));
        let shutdown = context
            .local()
            .and_then(|it| it.streams.shutdown_by.as_ref());
        let shutdown = shutdown.map(|member_id| {
            let detail = format!(
                "Streams group member {member_id} encountered a fatal error and requested a shutdown for the entire application."
            );
            StreamsStatus::new(StreamsStatus::SHUTDOWN_APPLICATION, detail)
        });
        let required = context.settings().rack_aware_tags.iter();
        let missing = required.filter(|tag| !member.details.client_tags.contains_key(*tag));
        let missing: Vec<&str> = missing.map(String::as_str).collect();
        let tags = (self.version >= CLIENT_TAGS_VERSION_MIN && !missing.is_empty()).then(|| {
            let detail = format!(
                "Missing required client tags for rack-aware standby assignment: [{}]. Configure them via 'client.tag.<tagKey>' in your Streams config.",
                missing.join(", ")
            );
            StreamsStatus::new(StreamsStatus::MISSING_CLIENT_TAGS, detail)
        });
        [stale, delay, problem, shutdown, tags]
            .into_iter()
            .flatten()
            .collect()
    }
}

/// Whether a change of a member calls for a new target. A static member that restarts comes from
/// another port or host, and is not to move tasks for that.
fn affects_tasks(
    before: Option<&MemberValue<StreamsProtocol>>,
    after: &MemberValue<StreamsProtocol>,
) -> bool {
    let Some(before) = before.filter(|_| after.instance_id.is_some()) else {
        return before != Some(after);
    };
    let (old, new) = (&before.details, &after.details);
    before.rack != after.rack
        || old.topology_epoch != new.topology_epoch
        || old.process_id != new.process_id
        || old.client_tags != new.client_tags
}

impl StreamsContext<'_> {
    /// Removes a member, and finishes the step.
    pub(crate) fn remove_member(&mut self, member_id: &MemberId) -> Result<(), GroupRejection> {
        self.remove_members([member_id.clone()])
    }

    /// The same for several members.
    pub(crate) fn remove_members(
        &mut self,
        member_ids: impl IntoIterator<Item = MemberId>,
    ) -> Result<(), GroupRejection> {
        let mut had_endpoint = false;
        for member_id in member_ids {
            let member = self.group.members().get(&member_id);
            had_endpoint |= member.is_some_and(|it| it.details.endpoint.is_some());
            self.delete_member(&member_id);
        }
        let details = self.group.epoch_details().cloned().unwrap_or_default();
        self.raise_epoch(self.group.metadata_hash(), details);
        self.finish()?;
        if had_endpoint && !self.group.members().is_empty() {
            let epoch = &mut self.local_mut().streams.endpoint_epoch;
            *epoch = epoch.wrapping_add(1);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
