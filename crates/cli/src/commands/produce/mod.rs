//! `ottla produce`. In reading order:
//!
//! - [`run`]: the command;
//! - [`encoding`]: conversion of the input to UTF-8;
//! - [`lines`]: splitting the input into lines, on a thread of its own;
//! - [`json_values`]: splitting it into JSON values instead, and [`csv_rows`]: into the rows of a table;
//! - [`record`]: parsing a line as a key and a value;
//! - [`builder`]: encoding them, or a record that is given as JSON;
//! - [`schedule`]: the options that delay records;
//! - [`hints`]: what looks like a mistake in the input;
//! - [`deliveries`]: the results of the records.

pub(super) mod builder;
pub(super) mod csv_rows;
mod deliveries;
mod encoding;
mod hints;
pub(super) mod json_values;
pub(super) mod lines;
mod record;
mod run;
mod schedule;

pub(crate) use run::{CompressionArg, ProduceArgs};
