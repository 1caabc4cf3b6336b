//! Runs push subscriptions. Each broker is a member of the subscription's share group, and pushes the records of the
//! partitions that it leads.
//!
//! - `task` follows the configs and the leadership, and reports the status.
//! - `target` has the endpoint and the secrets, and sends one request.
//! - `prepare` applies the filter, and builds the request for a record.
//! - `session` acquires and acknowledges records while the requests run.

mod prepare;
mod session;
mod target;
mod task;

pub(crate) use target::check;
pub(crate) use task::run;
