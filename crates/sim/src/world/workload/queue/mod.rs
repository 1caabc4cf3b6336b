//! A share group with a dead-letter topic, whose workers fail, stall, lose responses and go.
//!
//! - `supervisor`: sets the queue up, produces, and waits until it is drained;
//! - `setup`: its topics and settings, and what its clients share;
//! - `leaders`: watches who leads, for the workers and the faults;
//! - `worker`: a member of the group, and what it decides about its records;
//! - `session`: its requests to one broker;
//! - `ending`: the lag and the dead letters at the end.

mod ending;
mod leaders;
mod session;
mod setup;
mod supervisor;
mod worker;

pub(in crate::world) use setup::queue_broker_settings;
pub(super) use supervisor::run_queue;
