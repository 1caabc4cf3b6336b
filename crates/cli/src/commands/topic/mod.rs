//! `ottla topic`: one file per subcommand, and the pure [`statistics`] and [`advice`] of [`analyze`].

mod advice;
mod alter;
mod analyze;
mod clone;
mod create;
pub(super) mod delete;
mod describe;
mod grow;
mod list;
mod period;
mod run;
mod sizes;
mod statistics;
mod trim;
mod two_replicas;

pub(crate) use create::{ReplicaAssignmentArg, parse_assignment};
pub(crate) use run::TopicCommand;
