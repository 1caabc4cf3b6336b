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
