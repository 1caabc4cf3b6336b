//! Appends that do not pass through openraft. `docs/internals/direct-replication.md` explains why they are safe.
//!
//! While nothing happens in a group but writes, its leader appends a batch on the caller's thread, sends the new entries of
//! all groups to a follower's broker in one request, and commits them itself. The follower appends them on the
//! connection's task. openraft is told later, many entries at a time, with placeholders that append nothing.
//!
//! Whoever makes openraft vote or append holds a [`RaftTurn`]. Taking one first tells openraft of all direct appends, and
//! no more are made until every turn has ended. Independently of that, the log store fails any vote or change of the log
//! that openraft makes without knowing all entries, and the replica is reopened.
//!
//! - [`rules`] makes the decisions, as a pure state machine.
//! - [`leader`] and [`follower`] carry them out, and [`handover`] passes a group back to openraft.
//! - [`outbox`] sends the requests for one other broker, and [`bundle`] encodes them.

mod bundle;
mod follower;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
mod handover;
mod leader;
mod outbox;
mod rules;

pub(crate) use self::follower::{handle_bundle, handle_request};
pub use self::handover::AppendCounters;
pub(crate) use self::handover::{DirectAppends, DirectContext, RaftTurn, first_and_last};
pub(crate) use self::outbox::Outboxes;
