//! The controller's task for a link, which copies everything but records. Each round compares the source with this cluster.
//!
//! - `round`: the order of the work;
//! - `report`: what a round says of itself;
//! - `pair`: whether the source is the primary of this cluster, and what the link owns;
//! - `coverage`: the topics and groups that the link selects, but does not copy;
//! - `topics` and `topic_configs`: topics, partitions and configs, and what the other side has promoted;
//! - `set_aside`: mirrors that cannot follow the source any more;
//! - `schemas`: the schema registry;
//! - `tenants`: tenants and namespaces;
//! - `security`: ACLs, quotas and the names of users;
//! - `configs`: the configs of groups, and those of brokers;
//! - `jobs`: the definitions of jobs;
//! - `offsets` and `commits`: the offsets of groups, when they may be committed and how.

mod commits;
mod configs;
mod coverage;
mod jobs;
mod offsets;
mod pair;
mod report;
mod round;
mod schemas;
mod security;
mod set_aside;
mod tenants;
mod topic_configs;
mod topics;

pub(crate) use offsets::ends;
pub(crate) use round::synchronize;
