//! jq programs. A program gives the result of jq 1.8, or fails with a message that says why.
//!
//! jaq splits a program into tokens, resolves its names and runs its streams. Its grammar, its operators and its functions
//! differ from those of jq in many details, so these are our own.
//!
//! - [`program`] compiles a program and runs it on each record.
//! - [`syntax`] parses jq's grammar, and [`terms`] expresses each construct in terms that jaq runs as jq would.
//! - [`value`] and [`number`] are the data, and [`operators`] and [`paths`] are the operations on it.
//! - [`unions`] lets paths reach into the branches of Avro unions.
//! - [`builtins`] has the functions, and [`error`] the errors.
//! - [`record`] converts a record to the program's input, and its outputs to results.
//! - [`selection`] finds the members of the value that a filtering program needs.
//! - [`kept_parts`] finds out whether a program can change the key or the value.
//! - [`tombstones`] derives the program that a tombstone passes through.
//! - [`reader`] reads JSON, and [`json`] writes it.

mod builtins;
mod error;
mod json;
mod kept_parts;
mod number;
mod operators;
mod paths;
mod program;
mod reader;
mod record;
mod selection;
mod syntax;
mod terms;
#[cfg(test)]
mod tests;
mod tombstones;
mod unions;
mod value;

pub use kept_parts::keeps_keys;
pub(crate) use program::run;
