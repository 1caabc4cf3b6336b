//! The decisions of this crate. The suite `capture` and `tests/long/capture` read its files with other programs.
//!
//! - `columns` has the rules for columns, and `sequences` tries them with random changes of a schema.
//! - `files` has data files, and `tables` has the metadata, the position and manifests.

mod columns;
mod files;
mod sequences;
mod tables;
