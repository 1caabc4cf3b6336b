//! `ottla schema`: its subcommands; [`registry`] for the way to a registry; [`file`] for schemas in files; and [`cache`]
//! for the schemas that records need.

pub(super) mod cache;
mod delete;
mod export;
pub(super) mod file;
pub(super) mod import;
mod register;
pub(super) mod registry;
mod run;
mod settings;
mod show;

pub(in crate::commands) use import::imports_in_parts;
pub(crate) use run::SchemaCommand;
