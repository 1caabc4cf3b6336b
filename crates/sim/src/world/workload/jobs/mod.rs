//! The clients of delayed records, retries and expected offsets.
//!
//! - `run`: creates the topics, and starts and ends the clients;
//! - `link`: how they write and read;
//! - `scheduler`: schedules, replaces and cancels records, and receives them;
//! - `failing`: a consumer that fails at every attempt;
//! - `counters`: writers that compete for a few keys;
//! - `functions`: a run of its own, with a function and a push subscription;
//! - `capture`: another one, with a capture;
//! - `state`: another one, with a stateful function.

mod capture;
mod counters;
mod failing;
mod functions;
mod link;
mod run;
mod scheduler;
mod state;

pub(super) use capture::capture_delivered_records;
pub(in crate::world) use capture::run_capture;
pub(super) use functions::run_functions;
pub(super) use link::{PartitionWriter, now_ms, numbers_in};
pub(super) use run::{create_topics, run_jobs};
pub(super) use state::run_state;

pub(in crate::world) const WAITING_TOPICS: [&str; 2] = [scheduler::WAITING, failing::RETRY];
