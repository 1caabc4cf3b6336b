//! `ottla restore`.
//!
//! - `run`: the command;
//! - `listing`: what can be restored;
//! - `own_store`: topics that the brokers restore from their own store, and the `positions` of their groups;
//! - `plan`: the order of its steps, and their checks;
//! - `source`: reading the file, or a `store` that looks like one with its `store_manifest`;
//! - `contents`: what the records of a backup will be in the new cluster. Pure;
//! - `target`: what the cluster has already;
//! - `schemas`: selecting and importing schemas;
//! - `settings`: the configs of a topic during and after the restore. Pure;
//! - `topics`: creating topics;
//! - `batches`: writing their records with the offsets that they had;
//! - `records`: producing their records with new offsets;
//! - `jobs`: the jobs, and their positions;
//! - `rest`: groups' offsets, configs, users, quotas and ACLs;
//! - `report`: the warnings and the result.

mod batches;
mod contents;
mod jobs;
mod listing;
mod own_store;
mod plan;
mod positions;
mod records;
mod report;
mod rest;
mod run;
mod schemas;
mod settings;
mod source;
mod store;
mod store_manifest;
mod target;
mod topics;

pub(crate) use run::RestoreArgs;
