//! Turns records into the files of an Apache Iceberg table (format version 2). The crate does no I/O.
//!
//! The modules, in reading order:
//!
//! - [`columns`] is the schema of a table, and [`evolution`] finds or adds the column for each field. [`former_names`] tells it
//!   which fields were renamed, and which only have the name of an earlier one.
//! - [`rows`] decodes records, `levels` splits rows into columns, and [`data_file`] writes those as Parquet, with the
//!   `statistics` that a manifest needs. [`stored_file`] reads such a file again.
//! - [`manifest`] lists data files and [`manifest_list`] lists manifests, in the Avro files of `container`.
//! - [`metadata`] is the table's JSON document, and [`change`] is one commit to it.
//! - [`position`] says which records a table has, and whether a capture may continue it.
//! - [`maintenance`] chooses the files that are merged or have expired.
//! - [`view`] is the query for the newest row of each key.
//! - [`error`] has the errors of all of them.

pub mod change;
pub mod columns;
mod container;
pub mod data_file;
pub mod error;
pub mod evolution;
pub mod former_names;
mod levels;
pub mod maintenance;
pub mod manifest;
pub mod manifest_list;
pub mod metadata;
mod own_columns;
pub mod position;
pub mod rows;
mod statistics;
pub mod stored_file;
#[cfg(test)]
mod tests;
pub mod view;
