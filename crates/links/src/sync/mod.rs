//! The controller's task for a link, which copies everything but records.
//!
//! - `round`: the order of the work, and its report;
//! - `topics`: topics, partitions and configs, and what the other side has promoted;
//! - `offsets`: the offsets of groups;
//! - `security`: ACLs, quotas and the names of users;
//! - `tenants`: tenants and namespaces;
//! - `schemas`: the schema registry.

mod offsets;
mod round;
mod schemas;
mod security;
mod tenants;
mod topics;

pub(crate) use round::synchronize;
