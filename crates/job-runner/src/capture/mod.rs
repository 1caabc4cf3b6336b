//! Runs captures. A writer reads its partitions, writes Parquet files, and commits them to the table together with the next
//! offsets. The rules and the file formats are in `ottla-iceberg`.
//!
//! - `task` is the loop of one writer, and `round` is what it does when a commit is due.
//! - `reading` fetches records, and `schemas` finds their schemas and adds the columns for them.
//! - `files` turns records into data files, on `threads` of their own, and `upload` stores those.
//! - `table` loads and changes a table, which is in a `folder` or in a `rest` catalog. `commit` adds a snapshot to it.
//! - `maintenance` merges small files and removes expired ones, and `sweep` deletes the files that no snapshot needs.
//! - `shared` has what all captures on a broker share, and `error` has their errors.

mod commit;
mod error;
mod files;
mod folder;
mod maintenance;
mod reading;
mod rest;
mod round;
mod schemas;
mod shared;
mod sweep;
mod table;
mod task;
mod threads;
mod upload;

pub(crate) use shared::{Captures, check, newest_metadata};
pub(crate) use task::run;
