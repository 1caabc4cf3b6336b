//! The suites that test Ottla's own commands, services and features, its manual, and its compatibility with earlier releases.

pub(crate) mod cli;
pub(crate) mod console;
pub(crate) mod examples;
pub(crate) mod gateway;
pub(crate) mod kerberos;
pub(crate) mod machine;
pub(crate) mod manual;
pub(crate) mod monitoring;
pub(crate) mod registry;
pub(crate) mod released;
pub(crate) mod security;
pub(crate) mod tenants;
pub(crate) mod upgrade;
