//! Classic, consumer, streams and share groups as a replicated state machine: one machine per
//! partition of `__consumer_offsets`.
//!
//! This crate does no I/O: it holds no log, does not check topics or authorization, and does not
//! depend on API versions on the wire. The broker does that; this crate decides how a group changes
//! ([`operations`]), defines the records in the log ([`record`]), the state that results from
//! replaying them ([`state`]) and the volatile state that only the partition's leader keeps
//! (`volatile`).
//!
//! Invariants: no clock, randomness, file or asynchronous runtime in here; the replicated state
//! changes only by applying records; a group that is not in the replicated state is not in the
//! volatile state either.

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
