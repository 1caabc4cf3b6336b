//! The pages that only read: a file for each, or for a few that are alike.

pub(super) mod acls;
mod activity;
pub(super) mod cluster;
pub(super) mod group;
pub(super) mod groups;
mod health;
pub(super) mod jobs;
pub(super) mod links;
pub(super) mod quotas;
pub(super) mod schema_versions;
pub(super) mod schemas;
pub(super) mod settings;
pub(super) mod tenants;
pub(super) mod topic;
pub(super) mod topics;
pub(super) mod users;
