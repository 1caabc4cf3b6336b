//! The commands, one file each, and their dispatch.

pub(crate) mod acl;
pub(crate) mod apply;
pub(crate) mod backup;
pub(crate) mod cluster;
pub(crate) mod completions;
pub(crate) mod config;
pub(crate) mod consume;
pub(crate) mod dev;
pub(crate) mod doctor;
pub(crate) mod dump;
pub(crate) mod group;
pub(crate) mod health;
pub(crate) mod job;
pub(crate) mod kafka_tools;
pub(crate) mod link;
pub(crate) mod man;
pub(crate) mod partition;
pub(crate) mod perf;
pub(crate) mod plan;
pub(crate) mod produce;
pub(crate) mod profile;
pub(crate) mod quota;
pub(crate) mod recover;
pub(crate) mod restore;
pub(crate) mod role;
pub(crate) mod run;
pub(crate) mod schema;
pub(crate) mod serve;
pub(crate) mod store;
pub(crate) mod token;
pub(crate) mod topic;
pub(crate) mod transaction;
pub(crate) mod user;

pub(crate) use run::run;
