//! `ottla dump`: prints files of a data directory, without a broker and without writing anything.
//!
//! - `run`: the command;
//! - `files`: the files that a path refers to;
//! - `frames`: batches and raft-only frames as lines and as JSON;
//! - `decode`: records of Kafka's internal topics;
//! - `indexes`: index files.

mod decode;
mod files;
mod frames;
mod indexes;
mod modern_groups;
mod run;
mod share_state;

pub(crate) use run::DumpArgs;
