//! `ottla dump`: prints files of a data directory, and backups, without a broker and without writing anything.
//!
//! - `run`: the command;
//! - `files`: the files that a path refers to;
//! - `frames`: batches and raft-only frames as lines and as JSON;
//! - `decode`: records of Kafka's internal topics;
//! - `backups`: files of `ottla backup`;
//! - `store`: an object store;
//! - `indexes`: index files.

mod backups;
mod decode;
mod files;
mod frames;
mod indexes;
mod run;
mod store;

pub(crate) use run::DumpArgs;
