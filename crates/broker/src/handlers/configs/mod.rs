//! Handlers of the APIs about configurations of topics, brokers, groups and loggers.
//!
//! - `resource`: the kinds of resources, and who may see or change them;
//! - [`describe_configs`], `entries`: reading configurations;
//! - [`alter_configs`], [`incremental_alter_configs`], `alteration`: changing them;
//! - [`list_config_resources`]: the resources that have any.

pub mod alter_configs;
mod alteration;
pub mod describe_configs;
mod entries;
mod growth;
pub mod incremental_alter_configs;
mod jobs;
mod key_stores;
pub(super) mod links;
pub mod list_config_resources;
mod resource;
pub(crate) mod restoring;
mod tenants;

#[cfg(test)]
mod tests;
