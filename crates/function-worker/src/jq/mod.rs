//! jq programs.
//!
//! - [`program`] compiles a program and runs it on each record.
//! - [`builtins`] adds, replaces and removes some of jaq's functions.
//! - [`record`] converts a record to the program's input, and its outputs to results.
//! - [`selection`] finds the members of the value that a filtering program needs.
//! - [`kept_parts`] finds out whether a program can change the key or the value.
//! - [`reader`] reads JSON.
//! - [`json`] writes values as standard JSON.

mod builtins;
mod json;
mod kept_parts;
mod program;
mod reader;
mod record;
mod selection;

pub(crate) use program::run;
