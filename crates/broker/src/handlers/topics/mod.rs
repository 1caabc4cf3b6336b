//! Handlers of the APIs that change topics.

pub mod alter_partition_reassignments;
mod clone_ends;
pub mod create_partitions;
pub mod create_topics;
mod creation;
pub mod delete_topics;
pub mod elect_leaders;
pub mod list_partition_reassignments;
mod mutation_quota;

pub(crate) use creation::{auto_create, create_for_client, new_topic_id};

#[cfg(test)]
mod tests;
