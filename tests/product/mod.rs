//! The suites that test Ottla's own commands, services and features, its manual, and its compatibility with earlier releases.

pub(crate) mod backups;
pub(crate) mod capture;
pub(crate) mod cli;
pub(crate) mod common;
pub(crate) mod console;
pub(crate) mod disks;
pub(crate) mod examples;
pub(crate) mod functions;
pub(crate) mod gateway;
pub(crate) mod growth;
pub(crate) mod jobs;
pub(crate) mod kerberos;
pub(crate) mod lifecycle;
pub(crate) mod lookups;
pub(crate) mod machine;
pub(crate) mod manual;
pub(crate) mod mirrors;
pub(crate) mod monitoring;
pub(crate) mod recovery;
pub(crate) mod registry;
pub(crate) mod released;
pub(crate) mod replicas;
pub(crate) mod security;
pub(crate) mod tenants;
pub(crate) mod tiering;
pub(crate) mod upgrade;
