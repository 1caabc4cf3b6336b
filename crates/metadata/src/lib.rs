//! The state machine for the cluster metadata: brokers, topics, replica assignments, configurations, blocks of
//! producer IDs, users, ACLs, quotas and schemas.
//!
//! This crate owns no log, does no network I/O and opens no replicas.
//!
//! - [`machine`] decides which records to append to the metadata log.
//! - [`image`] holds the state that results from applying the records.
//! - [`snapshot`] stores an image in the log, so that the records before it can be deleted.
//! - [`reconcile`] plans what a broker must do to match an image.
//! - [`unsettled`] finds the topics that the controller has to check.
//!
//! Invariants:
//!
//! - The crate uses no clock, randomness, files or async runtime.
//! - An image changes only by applying records.
//! - Partition leaders are not part of the metadata.

pub mod acl;
pub mod balance;
pub mod config;
pub mod doubling;
pub mod growth;
pub mod image;
pub mod machine;
pub mod operations;
pub mod placement;
pub mod policy;
pub mod quota;
pub mod reconcile;
pub mod record;
pub mod registry;
pub mod snapshot;
pub mod tenant;
#[cfg(test)]
mod testing;
pub mod topic_name;
pub mod unsettled;
