//! From the topology to the target assignment: the first topology is kept, the topics give it its
//! tasks, and the sticky assignor spreads them.

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_protocol::ErrorCode;
use ottla_statemachine::Timestamp;

use super::{StreamsContext, StreamsStatus};
use crate::assignors::{AssigneeStreamsMember, SubtopologyTasks, assign_tasks};
use crate::common::assignment::TasksByRole;
use crate::operations::GroupRejection;
use crate::record::{MemberId, ModernRecord, StreamsEpochDetails};
use crate::topology::{ConfiguredTopology, Topology};
use crate::volatile::ReportedOffsets;

impl StreamsContext<'_> {
    /// The group's topology, given that of a joining member. One with an older epoch may differ.
    pub(super) fn settle_topology(
        &mut self,
        offered: Option<&Arc<Topology>>,
    ) -> Result<Arc<Topology>, GroupRejection> {
        match (self.group.topology().cloned(), offered) {
            (Some(kept), Some(new)) if new.epoch >= kept.epoch && !new.is_same_as(&kept) => Err(
                GroupRejection::invalid("Topology updates are not supported yet."),
            ),
            (Some(kept), _) => Ok(kept),
            (None, Some(first)) => {
                self.write(ModernRecord::Source((), Some(Arc::clone(first))));
                Ok(Arc::clone(first))
            }
            // The log has lost it. The member sends it when it joins again.
            (None, None) => Err(ErrorCode::FencedMemberEpoch.into()),
        }
    }

    /// The metadata hash, and the topology with the partition counts that follow from the topics.
    pub(super) fn configure(
        &self,
        topology: &Topology,
    ) -> Result<(i64, Arc<ConfiguredTopology>), GroupRejection> {
        let hash = if self.has_unchecked_topics() {
            self.facts.topics.hash(topology.required_topics())
        } else {
            self.group.metadata_hash()
        };
        let known = self.local().and_then(|it| it.streams.configured.clone());
        if let Some(known) = known.filter(|_| hash == self.group.metadata_hash()) {
            return Ok((hash, known));
        }
        Ok((hash, Arc::new(topology.configure(&self.facts.topics)?)))
    }

    /// Raises the group epoch if it `must`, or if anything has changed that the target depends on.
    pub(super) fn check_epoch_inputs(&mut self, hash: i64, validated: Option<i32>, must: bool) {
        let settings = self.settings();
        let standbys = settings.standby_replicas.to_string();
        let mut configs = BTreeMap::from([("num.standby.replicas".to_owned(), standbys)]);
        if !settings.rack_aware_tags.is_empty() {
            let tags = settings.rack_aware_tags.join(",");
            configs.insert("rack.aware.assignment.tags".to_owned(), tags);
        }
        let details = StreamsEpochDetails {
            validated_topology_epoch: validated,
            assignment_configs: configs,
        };
        if must
            || hash != self.group.metadata_hash()
            || self.group.epoch_details() != Some(&details)
        {
            self.raise_epoch(hash, details);
        }
    }

    /// The end of the initial rebalance delay, if that is still to come. It begins when a member joins
    /// a group that has none, and saves moving tasks while an application's instances start.
    pub(super) fn delayed_until(&self) -> Option<Timestamp> {
        let now = self.step.now;
        let until = if self.group.members().is_empty() {
            Some(now.plus_ms(self.settings().initial_rebalance_delay_ms.into()))
        } else {
            self.local().and_then(|it| it.streams.delayed_until)
        };
        until.filter(|until| now < *until)
    }

    /// Computes a target assignment if one is due, or returns why it has to wait. `reported` are task
    /// offsets that came with this step.
    pub(super) fn update_target(
        &mut self,
        configured: &ConfiguredTopology,
        delayed_until: Option<Timestamp>,
        reported: Option<(&MemberId, &ReportedOffsets)>,
    ) -> Option<StreamsStatus> {
        let setting = if delayed_until.is_some() {
            "initial rebalance delay"
        } else if !self.is_target_stale() {
            return None;
        } else if self.is_within_interval(self.settings().streams.assignment_interval_ms) {
            "assignment interval"
        } else {
            let targets = self.assign(configured, reported);
            self.write_targets(targets.into_iter().map(TasksByRole::into_units));
            return None;
        };
        let detail = format!("Assignment delayed due to the configured {setting}.");
        Some(StreamsStatus::new(
            StreamsStatus::ASSIGNMENT_DELAYED,
            detail,
        ))
    }

    /// While a topic is missing or wrong there are no tasks at all.
    fn assign(
        &self,
        configured: &ConfiguredTopology,
        reported: Option<(&MemberId, &ReportedOffsets)>,
    ) -> Vec<TasksByRole> {
        let ready = configured.subtopologies.iter().flatten();
        let subtopologies: Vec<_> = ready
            .filter(|_| configured.problem.is_none())
            .map(|it| SubtopologyTasks {
                id: it.id.clone(),
                task_count: it.task_count,
                is_stateful: !it.state_changelog_topics.is_empty(),
            })
            .collect();
        let members = self.group.members();
        let previous = members.keys().map(|id| self.group.targets().get(id));
        let previous = previous.map(|target| target.into_iter().flat_map(|it| it.iter()).collect());
        let previous: Vec<TasksByRole> = previous.collect();
        let no_offsets = BTreeMap::new();
        let offsets_of = |id: &MemberId| match reported {
            Some((reporter, offsets)) if reporter == id => Some(offsets),
            _ => self.local()?.streams.task_offsets.get(id),
        };
        let members = members.iter().zip(&previous);
        let members = members.map(|((id, member), previous)| AssigneeStreamsMember {
            member_id: id,
            process_id: &member.details.process_id,
            previous,
            task_offsets: offsets_of(id).map_or(&no_offsets, |it| &it.offsets),
        });
        let standbys = self.settings().standby_replicas;
        assign_tasks(&subtopologies, &members.collect::<Vec<_>>(), standbys)
    }
}
