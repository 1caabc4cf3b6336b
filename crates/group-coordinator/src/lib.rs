//! The replicated state machine for classic, consumer, streams and share groups. Each partition of
//! `__consumer_offsets` has one instance.
//!
//! This crate does no I/O. The broker owns the log, checks topics and authorization, and handles the API versions
//! on the wire.
//!
//! - [`operations`] decides how a group changes.
//! - [`record`] defines the records in the log.
//! - [`state`] holds the state that results from replaying the records.
//! - `volatile` holds the state that only the partition's leader keeps.
//!
//! Invariants:
//!
//! - The crate uses no clock, randomness, files or async runtime.
//! - The replicated state changes only by applying records.
//! - A group has volatile state only if it exists in the replicated state.

pub mod assignors;
pub mod common;
pub mod config;
pub mod machine;
pub mod operations;
pub mod record;
pub mod state;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod testing_modern;
pub mod topic_pattern;
pub mod topology;
pub mod volatile;
