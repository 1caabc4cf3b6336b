//! `ottla apply`: topics, ACLs, quotas, group settings and schemas that are kept as files.
//!
//! - `run`: the command;
//! - `definitions`: what the files or the cluster have;
//! - `files`, `export`: reading and writing them as TOML;
//! - `diff`: the changes between the two. Pure;
//! - `dependents`: the topics that are not pruned, and `pruning`: the same for what tenants own;
//! - `execute`: checking and making the changes;
//! - `rules`: checking topics against the tenants of the same files;
//! - `schemas`: the same for schemas, which are in the registry;
//! - `function_schemas`: the functions that must take up new schemas of their targets;
//! - `state_targets`: the topics in which stateful functions keep their state;
//! - `initial`: what a broker applies when a new cluster starts.

mod definitions;
mod dependents;
mod diff;
mod execute;
mod export;
mod files;
mod function_schemas;
mod initial;
mod pruning;
mod rules;
mod run;
mod schemas;
mod state_targets;
mod tenants;

pub(crate) use initial::{InitialDefinitions, defined_topics, defines_schemas};
pub(crate) use run::ApplyArgs;
