//! Runs jobs inside the broker. The leader of each partition of a waiting topic forwards that partition's records.
//!
//! A job reads its partition directly, and writes as a Kafka client with the permissions of its principal. The rules are
//! in `ottla-jobs`. The modules, in reading order:
//!
//! - [`service`] starts a task for each replica of a waiting topic, and has what these tasks share.
//! - [`settings`] reads what the metadata says about one job.
//! - [`instance`] is the loop of a leader, and [`session`] its producer and position between two errors.
//! - [`mover`] finds the records that are due.
//! - [`delivery`] sends them in a transaction, and finds out which ones the target rejects.
//! - [`cleanup`] tells each replica which records it may delete.
//! - [`clients`] lends connections, and [`metrics`] reports on all of this.

mod cleanup;
mod clients;
mod delivery;
mod instance;
mod metrics;
mod mover;
mod service;
mod session;
mod settings;

pub use service::JobService;
