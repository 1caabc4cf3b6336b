//! `ottla job` and `ottla retry`.
//!
//! - `run`: the subcommands of `ottla job`, and finding a job by its name;
//! - `show`: list and describe;
//! - `change`: pause, resume, skip and delete;
//! - `retry`: create the topics for the retries of a group.

mod change;
mod retry;
mod run;
mod show;

pub(crate) use retry::RetryCommand;
pub(crate) use run::JobCommand;
pub(crate) use show::{stopped_jobs, warn_of_pending_records};
