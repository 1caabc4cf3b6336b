//! `ottla acl`: one file per subcommand.
//!
//! - `list`, `create`, `delete`, `explain`: the subcommands;
//! - `broker_settings`: what is allowed without ACLs;
//! - `resources`, `operations`, `selection`: resources, operations and filters as options name them;
//! - [`change`]: creating and deleting ACLs, also for `ottla role`;
//! - [`bindings`]: ACLs as requests have them;
//! - [`text`]: ACLs for people and as JSON.

pub(super) mod bindings;
mod broker_settings;
pub(super) mod change;
mod create;
mod delete;
mod explain;
mod list;
pub(super) mod operations;
pub(super) mod resources;
mod run;
mod selection;
pub(super) mod text;

pub(crate) use run::AclCommand;
