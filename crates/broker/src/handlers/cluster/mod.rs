//! Handlers of the APIs that describe the cluster.

pub mod alter_replica_log_dirs;
pub mod api_versions;
mod cluster_view;
pub mod describe_cluster;
pub mod describe_log_dirs;
pub mod describe_quorum;
pub mod describe_topic_partitions;
pub mod metadata;
pub mod sasl;
pub mod store_command;
pub mod unregister_broker;
pub mod unregister_controller;
pub mod update_features;
pub mod voters;

#[cfg(test)]
mod tests;
