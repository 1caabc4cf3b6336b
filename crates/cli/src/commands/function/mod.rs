//! `ottla function`.
//!
//! - `run`: the subcommands, and creating and updating a function;
//! - `program`: the options that say what a function does;
//! - `placement`: keeps the keys of an existing target in their partitions;
//! - `state`: the target of a stateful function, and the commands that rebuild or keep it;
//! - `modules`: uploading, listing and deleting WebAssembly modules;
//! - `trial`: `ottla function test`, which gets its records from `samples`.

mod modules;
pub(super) mod placement;
mod program;
mod run;
pub(super) mod samples;
mod state;
mod targets;
pub(super) mod trial;

pub(crate) use run::FunctionCommand;
