//! The rules of jobs. This crate is pure; `ottla-job-runner` carries its decisions out.
//!
//! A *waiting topic* holds records until they are due, which is at their timestamp. A job then copies each to the topic's
//! target, in a transaction that also commits the job's position. The modules, in reading order:
//!
//! - [`intake`] carries out the command headers of a batch before it is appended.
//! - [`retry`] computes the backoff of a failed record.
//! - [`position`] tells which records have been delivered, and [`saved`] stores that with a committed offset.
//! - [`output`] builds the batches of one transaction, and [`placement`] chooses their partitions.
//! - [`open_transaction`] notices what holds a source back, and [`redriven`] tells where a redriven record comes from.
//! - [`repeats`] stamps the results that reach a stateful function.
//! - [`hold`] decides when retention and compaction stop waiting for a job.
//! - [`clock`] derives the cluster's time from the clocks of the brokers.
//! - [`function`] and [`push`] have the rules of functions and of push subscriptions.

pub mod clock;
pub mod function;
pub mod hold;
pub mod intake;
pub mod open_transaction;
pub mod output;
pub mod placement;
pub mod position;
pub mod push;
pub mod redriven;
pub mod repeats;
pub mod retry;
pub mod saved;
