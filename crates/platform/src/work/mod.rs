//! Threads, as an abstraction: blocking work, workers with a thread of their own, and tasks that must not
//! wait behind others.
//!
//! There are two implementations with the same interface. [`threads`] is the real one. The simulator has
//! one thread for all brokers: what would run on another thread there is a task that takes a seeded time,
//! and executes the same code.

#[cfg(not(ottla_sim))]
mod threads;
#[cfg(not(ottla_sim))]
use threads as form;

#[cfg(ottla_sim)]
mod tasks;
#[cfg(ottla_sim)]
use tasks as form;

mod action;
mod lanes;
mod runtime;

pub use action::WorkerAction;
pub use form::{DedicatedRuntime, HAS_THREADS, Notifier, Worker, blocking, may_block_here};
pub use lanes::{ReadMostly, lane_of};
pub use runtime::runtime_builder;
