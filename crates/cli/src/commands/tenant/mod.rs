//! `ottla tenant`.
//!
//! - `run`: the subcommands;
//! - `options`: the options that define a tenant, and the configs that they stand for. `ottla apply` uses them too;
//! - `define`: create, alter, suspend, resume and delete;
//! - `adoption`: finds what a new prefix would take over;
//! - `show`: list and describe.

mod adoption;
mod define;
pub(super) mod options;
mod run;
mod show;

pub(in crate::commands) use define::print_warnings;
pub(crate) use run::TenantCommand;
