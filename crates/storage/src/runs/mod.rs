//! Runs: sorted files beside a log that list its committed records by due time, or by key.
//!
//! Each run covers a range of offsets below the last stable offset, and the runs of one kind cover the log from its start
//! without holes. They are derived from the log, so each replica builds its own, and one that is damaged or outdated is
//! deleted and built again. Whoever uses them keeps the records after the last run in memory.
//!
//! [`file`] defines the format, [`reader`] merges runs while it reads them, [`set`] keeps the runs of one log, [`build`]
//! writes new ones from a [`draft`], and [`purge`] removes the keys that compaction has deleted.

mod build;
mod draft;
mod file;
mod purge;
mod reader;
mod set;

pub(crate) use build::CUT_OFFSETS;
pub use draft::{DRAFT_BYTES_MAX, RunDraft};
pub(crate) use file::{RunEntry, RunKind, is_run_file};
pub use reader::DueCursor;
pub(crate) use reader::MergedRuns;
pub(crate) use set::RunSets;
