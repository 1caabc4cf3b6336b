//! `ottla backup`.
//!
//! - `run`: the command;
//! - [`manifest`]: everything but records;
//! - [`collect`]: reading that from a cluster;
//! - [`file`]: the file's format.

pub(super) mod collect;
pub(super) mod file;
pub(super) mod manifest;
mod run;

pub(crate) use run::BackupArgs;
