//! `ottla restore`.
//!
//! - `run`: the command, and the order of its steps;
//! - `contents`: what the records of a backup will be in the new cluster. Pure;
//! - `target`: what the cluster has already;
//! - `topics`: creating topics, with configs that let every record in;
//! - `records`: producing them;
//! - `rest`: groups' offsets, configs, users, quotas and ACLs.

mod contents;
mod records;
mod rest;
mod run;
mod target;
mod topics;

pub(crate) use run::RestoreArgs;
