//! Runs in which an operator copies, moves and recovers brokers while a client writes. The seed chooses the incident, the
//! brokers and the times.
//!
//! - `incidents`: what happens, step by step;
//! - `site`: the hosts, and what the operator can do with them;
//! - `clients`: the writer, the reader and the operator's commands.

mod clients;
mod incidents;
mod site;

pub(super) use incidents::run;
