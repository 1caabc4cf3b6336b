//! What is assigned to members: partitions in consumer groups, tasks in streams groups.

use std::collections::BTreeSet;
use std::sync::Arc;

use ottla_protocol::types::TopicId;

/// A topic's id and a partition number.
pub type TopicIdPartition = (TopicId, i32);

pub type PartitionSet = BTreeSet<TopicIdPartition>;

/// A subtopology's id and a partition number.
pub type TaskId = (Arc<str>, i32);

pub type TaskSet = BTreeSet<TaskId>;

/// The tasks of a member of a streams group, by their role.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TasksByRole {
    pub active: TaskSet,
    pub standby: TaskSet,
    /// No assignor here makes these, but a log that Kafka wrote may have them.
    pub warmup: TaskSet,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TaskRole {
    Active,
    Standby,
    Warmup,
}

/// A task in one role: what a member of a streams group holds.
pub type TaskInRole = (TaskRole, TaskId);

impl TaskRole {
    /// In the order in which records and messages list them.
    pub const ALL: [TaskRole; 3] = [TaskRole::Active, TaskRole::Standby, TaskRole::Warmup];
}

impl TasksByRole {
    pub fn into_units(self) -> BTreeSet<TaskInRole> {
        let roles = TaskRole::ALL.into_iter();
        let roles = roles.zip([self.active, self.standby, self.warmup]);
        roles
            .flat_map(|(role, tasks)| tasks.into_iter().map(move |task| (role, task)))
            .collect()
    }
}

impl<'a> FromIterator<&'a TaskInRole> for TasksByRole {
    fn from_iter<I: IntoIterator<Item = &'a TaskInRole>>(units: I) -> Self {
        let mut tasks = Self::default();
        for (role, task) in units {
            let of_role = match role {
                TaskRole::Active => &mut tasks.active,
                TaskRole::Standby => &mut tasks.standby,
                TaskRole::Warmup => &mut tasks.warmup,
            };
            of_role.insert(task.clone());
        }
        tasks
    }
}

/// The partition numbers of each topic or subtopology, as messages and records list them. Equal
/// keys must be adjacent.
pub fn group_by_key<'a, K: Clone + PartialEq + 'a>(
    sorted: impl IntoIterator<Item = &'a (K, i32)>,
) -> Vec<(K, Vec<i32>)> {
    let mut grouped: Vec<(K, Vec<i32>)> = Vec::new();
    for (key, number) in sorted {
        match grouped.last_mut() {
            Some((last, numbers)) if last == key => numbers.push(*number),
            _ => grouped.push((key.clone(), vec![*number])),
        }
    }
    grouped
}
