//! `ottla job` and `ottla retry`.
//!
//! - `run`: the subcommands of `ottla job`, and finding a job by its name;
//! - `show`: list and describe;
//! - `change`: pause, resume, skip and delete;
//! - `transfer`: give a job another user;
//! - `logs`: the output of a function;
//! - `definition`: what creating a function and creating a push subscription have in common;
//! - `retry`: create the topics for the retries of a group.

pub(super) mod change;
pub(super) mod definition;
mod logs;
mod retry;
mod run;
mod show;
mod transfer;

pub(crate) use retry::RetryCommand;
pub(crate) use run::{JobArgs, JobCommand, JobOfKindCommand};
pub(crate) use show::{ListJobsArgs, warn_of_pending_records};
