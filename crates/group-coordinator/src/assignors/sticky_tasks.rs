//! The assignor `sticky` of streams groups. First the active tasks, then the standbys, go to a
//! member that has their state and is below its quota; what remains goes to the least loaded one.
//!
//! Invariants: each task is active on exactly one member, and the numbers of active tasks differ by
//! one at most; no process has a task twice; only stateful tasks have standbys, as many as were
//! asked for if there are enough processes; there are no warm-ups.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use super::task_loads::TaskLoads;
use crate::common::assignment::{TaskId, TasksByRole};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SubtopologyTasks {
    pub id: Arc<str>,
    pub task_count: i32,
    pub is_stateful: bool,
}

/// A member of a streams group, as the assignor sees it.
#[derive(Clone, Copy, Debug)]
pub struct AssigneeStreamsMember<'a> {
    pub member_id: &'a str,
    pub process_id: &'a str,
    pub previous: &'a TasksByRole,
    /// What it has on disk: for each task, the sum of its changelog offsets.
    pub task_offsets: &'a BTreeMap<TaskId, i64>,
}

/// The target of each member, in their order.
pub fn assign_tasks(
    subtopologies: &[SubtopologyTasks],
    members: &[AssigneeStreamsMember<'_>],
    standby_replicas: usize,
) -> Vec<TasksByRole> {
    if members.is_empty() {
        return Vec::new();
    }
    let mut loads = TaskLoads::new(members.iter().map(|member| member.process_id));
    let mut tasks = open_tasks(subtopologies, members);
    let mut tasks: Vec<_> = tasks.iter_mut().collect();

    let active_count = tasks.len();
    loads.share_out(active_count);
    // By partition, so that a member above its quota keeps some tasks of each subtopology.
    tasks.sort_by_key(|(id, _)| id.1);
    for weakest in [StateTie::Active, StateTie::OnDisk] {
        for (_, task) in &mut tasks {
            task.give_to_claimants(1, weakest, &mut loads);
        }
    }
    tasks.sort_by_key(|(id, _)| *id);
    for (_, task) in &mut tasks {
        task.give_to_least_loaded(1, &mut loads);
    }

    let standbys = standby_replicas.min(loads.process_count() - 1);
    let mut stateful: Vec<_> = tasks.iter_mut().filter(|it| it.1.is_stateful).collect();
    loads.share_out(active_count + stateful.len() * standbys);
    // From the end, where the tasks are that have just moved: their old members come first.
    stateful.sort_by_key(|(id, _)| id.1);
    for (_, task) in stateful.iter_mut().rev() {
        task.give_to_claimants(1 + standbys, StateTie::OnDisk, &mut loads);
    }
    stateful.sort_by_key(|(id, _)| *id);
    for (_, task) in stateful.iter_mut().rev() {
        task.give_to_least_loaded(1 + standbys, &mut loads);
    }

    let mut targets = vec![TasksByRole::default(); members.len()];
    for (id, task) in tasks {
        for (at, &member) in task.holders.iter().enumerate() {
            match at {
                0 => targets[member].active.insert(id.clone()),
                _ => targets[member].standby.insert(id.clone()),
            };
        }
    }
    targets
}

#[derive(Default)]
struct OpenTask {
    is_stateful: bool,
    claims: Vec<TaskClaim>,
    /// The active member, then the standbys.
    holders: Vec<usize>,
}

struct TaskClaim {
    member: usize,
    tie: StateTie,
    offset: i64,
}

/// Why a member has the state of a task; the strongest reason is first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum StateTie {
    Active,
    Standby,
    OnDisk,
}

fn open_tasks(
    subtopologies: &[SubtopologyTasks],
    members: &[AssigneeStreamsMember<'_>],
) -> BTreeMap<TaskId, OpenTask> {
    let mut tasks = BTreeMap::<TaskId, OpenTask>::new();
    for subtopology in subtopologies {
        for partition in 0..subtopology.task_count {
            let task = tasks.entry((Arc::clone(&subtopology.id), partition));
            task.or_default().is_stateful = subtopology.is_stateful;
        }
    }
    for (member, assignee) in members.iter().enumerate() {
        let (previous, offsets) = (assignee.previous, assignee.task_offsets);
        let active = previous.active.iter().map(|id| (id, StateTie::Active));
        let standby = previous.standby.iter().map(|id| (id, StateTie::Standby));
        let on_disk = previous.warmup.iter().chain(offsets.keys());
        let on_disk = on_disk.map(|id| (id, StateTie::OnDisk));
        for (id, tie) in active.chain(standby).chain(on_disk) {
            if let Some(task) = tasks.get_mut(id) {
                let offset = offsets.get(id).copied().unwrap_or(0);
                task.claims.push(TaskClaim {
                    member,
                    tie,
                    offset,
                });
            }
        }
    }
    tasks
}

impl OpenTask {
    fn give_to_claimants(&mut self, holder_count: usize, weakest: StateTie, loads: &mut TaskLoads) {
        while self.holders.len() < holder_count {
            let eligible = self.claims.iter().filter(|claim| {
                claim.tie <= weakest
                    && loads.has_room(claim.member)
                    && loads.is_apart(claim.member, &self.holders)
            });
            let best =
                eligible.min_by_key(|it| (it.tie, Reverse(it.offset), loads.load(it.member)));
            let Some(claim) = best else { return };
            loads.add_task(claim.member);
            self.holders.push(claim.member);
        }
    }

    fn give_to_least_loaded(&mut self, holder_count: usize, loads: &mut TaskLoads) {
        while self.holders.len() < holder_count
            && let Some(member) = loads.least_loaded(&self.holders)
        {
            loads.add_task(member);
            self.holders.push(member);
        }
    }
}

#[cfg(test)]
mod tests;
