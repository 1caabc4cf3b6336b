//! Runs jobs inside the broker. The leader of each partition runs the jobs that read that partition.
//!
//! A job acts as a Kafka client with the permissions of its principal. The rules are in `ottla-job-rules`. The modules, in
//! reading order:
//!
//! - [`service`] starts the tasks of all jobs, and has what these tasks share. [`host`] is their way out of the broker.
//! - [`instance`] is one job in one partition that this broker leads, and [`status`] says what it is doing.
//! - [`settings`] reads what the metadata says about a job that forwards, and [`defined`] does so for the other jobs.
//! - [`forwarding`] is the loop for a waiting topic, and [`session`] its producer and position between two errors.
//! - [`mover`] finds the records that are due.
//! - [`delivery`] sends them in a transaction, and finds out which ones the target rejects.
//! - [`repeats`] finds the results that a target already has after a restore or a failover, with [`reading`].
//! - [`holds`] tells each replica which records retention and compaction must leave alone.
//! - [`function`] runs functions, [`push`] runs push subscriptions, and [`capture`] runs captures.
//! - [`ancestors`] makes functions and subscriptions read a parent partition before its child.
//! - [`clients`] lends connections, [`trust`] loads CA certificates, and [`metrics`] reports on all of this.

mod ancestors;
mod capture;
mod clients;
mod defined;
mod delivery;
mod failure;
mod forwarding;
pub mod function;
mod holds;
mod host;
mod instance;
mod metrics;
mod mover;
mod push;
mod reading;
mod repeats;
mod service;
mod session;
mod settings;
mod status;
mod trust;

pub use host::JobHost;
#[cfg(not(ottla_sim))]
pub use host::SystemHost;
pub use service::JobService;
