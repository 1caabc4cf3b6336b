//! Tracks the records of share groups (KIP-932): which member holds each record, and which records are finished.
//! Group membership is in `ottla-group-coordinator`.
//!
//! - [`key`] identifies a share partition, which is the state of one group for one partition.
//! - [`batches`] defines the information that is stored about its records.
//! - [`state`] is the state machine that stores this information. Each partition of `__share_group_state` has one
//!   instance.
//! - [`partition`] manages the locks and deliveries of a share partition, on the partition's leader.
//! - [`dead_letter`] defines the headers of a record that is sent to a dead-letter queue.
//!
//! This crate uses no clock, randomness, files or async runtime.

pub mod batches;
pub mod dead_letter;
pub mod key;
pub mod partition;
pub mod state;
