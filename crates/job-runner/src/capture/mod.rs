//! Runs captures. A writer reads its partitions, writes Parquet files, and commits them to the table together with the next
//! offsets. The rules and the file formats are in `ottla-iceberg`.
//!
//! - `task` is the loop of one writer, and `round` is what it does when a commit is due.
//! - `reading` fetches records, and `files` turns them into data files, on `threads` of their own.
//! - `table` loads and changes a table, which is in a `folder` or in a `rest` catalog. `commit` adds a snapshot to it.
//! - `sweep` deletes the files that a table does not need, and `hold` makes retention wait.
//! - `shared` has what all captures on a broker share.

mod commit;
mod files;
mod folder;
mod hold;
mod reading;
mod rest;
mod round;
mod shared;
mod sweep;
mod table;
mod task;
mod threads;

pub(crate) use hold::hold_retention;
pub(crate) use shared::{Captures, check, newest_metadata};
pub(crate) use task::run;
