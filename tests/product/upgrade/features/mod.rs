//! What the archives in the subdirectories of `data` have beyond the older ones. Each module writes
//! its data for the recipe and checks it for the cases.
//!
//! Existing data must not be changed, since the archives have it.

pub(crate) mod accounts;
pub(crate) mod backup;
pub(crate) mod broker;
pub(crate) mod commands;
pub(crate) mod configs;
pub(crate) mod groups;
pub(crate) mod jobs;
pub(crate) mod links;
pub(crate) mod queue;
pub(crate) mod rounds;
pub(crate) mod store;
pub(crate) mod tenant;
