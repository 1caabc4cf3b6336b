//! What a StreamsGroupHeartbeat says, and which are valid.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::common::assignment::{TaskId, TaskInRole, TaskRole};
use crate::operations::GroupRejection;
use crate::operations::modern::{HeartbeatSender, STATIC_LEAVE_EPOCH};
use crate::record::{CurrentAssignment, MemberValue, StreamsProtocol, UserEndpoint};
use crate::topology::{ConfiguredTopology, Topology};
use crate::volatile::ReportedOffsets;

/// How many task offsets are kept for a member. They only guide the assignor.
const TASK_OFFSETS_MAX: usize = 10_000;

/// The partition numbers of each subtopology.
pub type TaskList = Vec<(Arc<str>, Vec<i32>)>;

/// What is `None` has not changed since the member's last heartbeat.
#[derive(Clone, Debug, Default)]
pub struct StreamsHeartbeat {
    /// The version of the request.
    pub version: i16,
    pub sender: HeartbeatSender,
    /// The endpoint epoch of the endpoints that the member knows.
    pub endpoint_epoch: i32,
    /// Only when it joins.
    pub topology: Option<Arc<Topology>>,
    /// The tasks that it runs, in the order of [`TaskRole::ALL`].
    pub owned: [Option<TaskList>; 3],
    pub process_id: Option<String>,
    /// When it joins, `None` means that it has none.
    pub endpoint: Option<UserEndpoint>,
    pub client_tags: Option<BTreeMap<String, String>>,
    pub task_offsets: Option<Vec<(TaskId, i64)>>,
    pub task_end_offsets: Option<Vec<(TaskId, i64)>>,
    /// Whether it asks all members to stop.
    pub shutdown_application: bool,
}

impl StreamsHeartbeat {
    pub(super) fn check(&self) -> Result<(), GroupRejection> {
        let mut subtopologies = self.topology.iter().flat_map(|it| &it.subtopologies);
        if subtopologies.any(|it| !it.source_topic_regex.is_empty()) {
            let message = "Regular expressions for source topics are not supported yet.";
            return Err(GroupRejection::invalid(message));
        }
        self.sender.check()?;
        let epoch = self.sender.member_epoch;
        if epoch < STATIC_LEAVE_EPOCH {
            return Err(GroupRejection::invalid(format!(
                "MemberEpoch is {epoch}, but must be greater than or equal to -2."
            )));
        }
        if self.sender.is_joining() {
            return self.check_join();
        }
        if self.owned.iter().any(Option::is_some) && self.owned.iter().any(Option::is_none) {
            let message = "If one task-type is non-null, all must be non-null.";
            return Err(GroupRejection::invalid(message));
        }
        match self.topology {
            Some(_) => Err(GroupRejection::invalid(
                "Topology can only be provided when (re-)joining.",
            )),
            None => Ok(()),
        }
    }

    fn check_join(&self) -> Result<(), GroupRejection> {
        let fields = ["ActiveTasks", "StandbyTasks", "WarmupTasks"];
        for (field, owned) in fields.into_iter().zip(&self.owned) {
            if !owned.as_ref().is_some_and(Vec::is_empty) {
                let message = format!("{field} must be empty when (re-)joining.");
                return Err(GroupRejection::invalid(message));
            }
        }
        let Some(topology) = &self.topology else {
            return Err(GroupRejection::invalid(
                "Topology must be non-null when (re-)joining.",
            ));
        };
        Ok(topology.check()?)
    }

    /// Rejects tasks that a topology does not have whose topics are all there, unless the member was
    /// given them: a topic may have been recreated since, or this broker may not know yet that it grew.
    pub(super) fn check_owned(
        &self,
        configured: &ConfiguredTopology,
        current: &CurrentAssignment<TaskInRole>,
    ) -> Result<(), GroupRejection> {
        for (role, tasks) in TaskRole::ALL.into_iter().zip(self.owned.iter().flatten()) {
            for (id, numbers) in tasks {
                let Some(subtopology) = configured.subtopology(id) else {
                    let message = format!("Subtopology {id} does not exist in the topology.");
                    return Err(GroupRejection::invalid(message));
                };
                let count = subtopology.task_count;
                let is_invalid = |number: &&i32| {
                    !(0..count).contains(*number) && !current.holds(&(role, (id.clone(), **number)))
                };
                if let Some(number) = numbers.iter().find(is_invalid) {
                    return Err(GroupRejection::invalid(format!(
                        "Task {number} for subtopology {id} is invalid. Number of tasks for this subtopology: {count}"
                    )));
                }
            }
        }
        Ok(())
    }

    pub(super) fn owned(&self) -> Option<impl Iterator<Item = TaskInRole> + Clone> {
        self.owned[0].as_ref()?;
        let roles = TaskRole::ALL.into_iter().zip(self.owned.iter().flatten());
        Some(roles.flat_map(|(role, tasks)| {
            tasks.iter().flat_map(move |(id, numbers)| {
                numbers.iter().map(move |it| (role, (id.clone(), *it)))
            })
        }))
    }

    /// The member with what this heartbeat says about it.
    pub(super) fn update(
        &self,
        before: Option<&MemberValue<StreamsProtocol>>,
    ) -> MemberValue<StreamsProtocol> {
        let mut member = self.sender.update(before);
        let details = &mut member.details;
        if let Some(topology) = &self.topology {
            details.topology_epoch = topology.epoch;
        }
        if let Some(process_id) = &self.process_id {
            details.process_id.clone_from(process_id);
        }
        if let Some(tags) = &self.client_tags {
            details.client_tags.clone_from(tags);
        }
        if self.sender.is_joining() || self.endpoint.is_some() {
            details.endpoint.clone_from(&self.endpoint);
        }
        member
    }

    /// The member's task offsets, if this heartbeat changes them.
    pub(super) fn offsets(
        &self,
        before: Option<&ReportedOffsets>,
        topology: &Topology,
    ) -> Result<Option<ReportedOffsets>, GroupRejection> {
        if self.task_offsets.is_none() && self.task_end_offsets.is_none() {
            return Ok(None);
        }
        let ids = topology.subtopologies.iter().map(|it| &it.id).collect();
        let mut reported = before.cloned().unwrap_or_default();
        if let Some(offsets) = &self.task_offsets {
            reported.offsets = Arc::new(by_task(offsets, &ids)?);
        }
        if let Some(offsets) = &self.task_end_offsets {
            reported.end_offsets = Arc::new(by_task(offsets, &ids)?);
        }
        Ok(Some(reported))
    }
}

/// Keeps only offsets of known subtopologies, and so no name that a client made up.
fn by_task(
    offsets: &[(TaskId, i64)],
    ids: &BTreeSet<&Arc<str>>,
) -> Result<BTreeMap<TaskId, i64>, GroupRejection> {
    let mut by_task = BTreeMap::new();
    for ((id, number), offset) in offsets.iter().take(TASK_OFFSETS_MAX) {
        if let Some(id) = ids.get(id)
            && by_task.insert((Arc::clone(id), *number), *offset).is_some()
        {
            return Err(GroupRejection::invalid(format!(
                "Task offsets contain a duplicate entry for subtopology {id} and partition {number}."
            )));
        }
    }
    Ok(by_task)
}
