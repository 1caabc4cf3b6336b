//! `ottla backup`.
//!
//! - `run`: the command;
//! - [`manifest`]: everything but records;
//! - [`collect`]: reading that from a cluster;
//! - `jobs`: the positions of jobs, and the records that match them;
//! - `ranges`: the offsets that are saved;
//! - `size`: whether they fit on the disk;
//! - [`brokers`] and [`registry`]: finding the cluster's schema registry;
//! - [`file`]: the file's format.

pub(super) mod brokers;
pub(super) mod collect;
pub(super) mod file;
mod jobs;
pub(super) mod manifest;
mod overtaken;
mod ranges;
pub(super) mod registry;
mod run;
mod size;

pub(crate) use run::BackupArgs;
