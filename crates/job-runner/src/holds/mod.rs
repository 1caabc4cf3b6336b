//! Keeps the holds on this broker's replicas up to date, and keeps them from filling a disk or a tenant's storage.
//!
//! - `task` is the loop, which carries out what the others find.
//! - `positions` asks how far each job has come, and which dead letters are still open.
//! - `held_log` measures what the holds keep in one replica, and finds the jobs whose time is over.
//! - `state_times` keeps states from expiring while their function is behind.

mod held_log;
mod positions;
mod state_times;
mod task;

pub(crate) use task::run;
