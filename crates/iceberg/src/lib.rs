//! Turns records into the files of an Apache Iceberg table (format version 2). The crate does no I/O.
//!
//! The modules, in reading order:
//!
//! - [`columns`] is the schema of a table, and [`evolution`] finds or adds the column for each field.
//! - [`rows`] decodes records, `levels` splits rows into columns, and [`data_file`] writes those as Parquet.
//! - [`manifest`] lists data files and manifests, in the Avro files of `container`.
//! - [`metadata`] is the table's JSON document, and [`change`] is one commit to it.
//! - [`position`] says which records a table has, and whether a capture may continue it.

pub mod change;
pub mod columns;
mod container;
pub mod data_file;
pub mod evolution;
mod levels;
pub mod manifest;
pub mod metadata;
pub mod position;
pub mod rows;
#[cfg(test)]
mod tests;
