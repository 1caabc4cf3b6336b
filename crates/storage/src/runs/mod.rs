//! Runs: sorted files beside a log that list its committed records by due time, or by key.
//!
//! Each run covers a range of offsets below the last stable offset, and the runs of one kind cover the log from its start
//! without holes. They are derived from the log, so each replica builds its own, and one that is damaged or outdated is
//! deleted and built again. Whoever uses them keeps the records after the last run in memory.
//!
//! [`file`] defines the format, [`reader`] merges runs while it reads them, [`set`] keeps the runs of one log, and
//! [`build`] writes new ones.

mod build;
mod file;
mod reader;
mod set;

pub(crate) use file::{RunKind, is_run_file};
pub use reader::DueCursor;
pub(crate) use set::RunSets;
