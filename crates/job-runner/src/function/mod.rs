//! Runs functions. A step fetches records, has the worker process them, and commits the results with the position.
//!
//! - `task` is the loop of one partition, and `status` is what it reports.
//! - `plan` gathers what a step depends on, `step` turns fetched records into the output of a transaction, and `commit` writes it.
//! - `redrive_guard` keeps redriven records from bringing old values back.
//! - `index_by_field` keeps a function from leaving outdated keys in an indexed topic, and `event_types` from turning one
//!   event into another.
//! - `state` is what a stateful function knows of its target, with `state_cache`. `state_position` finds where it continues, and
//!   `state_step` runs its records.
//! - `pool` gives each function a worker in turn, and `worker` talks to one process and replaces it when it ends.
//! - [`modules`] stores WebAssembly modules in a topic.

mod commit;
mod event_types;
mod index_by_field;
pub mod modules;
mod plan;
mod pool;
mod redrive_guard;
mod state;
mod state_cache;
mod state_position;
mod state_step;
mod status;
mod step;
mod task;
mod worker;

pub(crate) use index_by_field::key_objection;
pub(crate) use pool::WorkerPool;
pub(crate) use state_cache::StateMemory;
pub(crate) use task::run;
pub use worker::{FunctionWorker, WorkerError, WorkerEvents, worker_start};
