//! Startup and shutdown of a broker.
//!
//! - [`start`]: the startup sequence; [`startup_context`]: what its steps share;
//! - [`bound_listeners`]: binds the ports;
//! - [`listener_keys`]: keys and certificates of listeners with TLS;
//! - [`peer_keys`]: the keys by which brokers know each other;
//! - [`keytabs`]: the keys of listeners with Kerberos;
//! - [`token_keys`]: the keys of authorization servers;
//! - [`metrics_users`]: who may read the metrics;
//! - [`local_administrator`]: a user for whoever can read the broker's files;
//! - [`cluster_discovery`]: finds the cluster of the seeds, or bootstraps one with them;
//! - [`peer_requests`]: routes requests of other brokers;
//! - [`storage`]: the log directory, the peer connections and the metadata partition;
//! - [`bootstrap`]: the identity of the log directory, and the registration in the cluster;
//! - [`recovery`]: starts the recovery of the broker, and lets a command reach it;
//! - [`founding_user`]: the user that a new cluster begins with;
//! - [`lost_directories`]: further log directories that are missing;
//! - [`disk_status`]: makes offline replicas and stalled disks known;
//! - [`replica_status`]: whether the replicas have caught up, and whether the broker can be stopped;
//! - [`strays`]: logs of partitions that the broker does not host any more;
//! - [`controlled_shutdown`]: controlled shutdown: leadership moves to other brokers;
//! - [`stop`]: the shutdown sequence;
//! - [`cluster_components`]: what follows the cluster metadata and acts on it;
//! - [`coordinators`]: the coordinators of groups, transactions and share groups;
//! - [`broker_tasks`]: the context of the request handlers, and the background tasks that need it;
//! - [`listeners`]: the server for Kafka requests, and the client listeners;
//! - [`subsystems`]: what runs, in the order in which it stops;
//! - [`collectors`]: metrics that are collected at a scrape; [`topic_metrics`]: those of topics.

mod bootstrap;
mod bound_listeners;
mod broker_tasks;
mod cluster_components;
mod cluster_discovery;
mod collectors;
mod controlled_shutdown;
mod coordinators;
#[cfg(test)]
mod cordon_tests;
mod disk_status;
mod founding_user;
mod http_port;
mod keytabs;
mod listener_keys;
mod listeners;
mod local_administrator;
mod lost_directories;
mod metrics_users;
mod peer_keys;
mod peer_requests;
mod permissions;
mod recovery;
mod replica_status;
mod start;
mod startup_context;
mod stop;
mod storage;
mod strays;
mod subsystems;
mod token_keys;
mod topic_metrics;

pub use recovery::recover_majority;
pub use start::{Node, NodeOptions};
pub use startup_context::StartError;

#[cfg(test)]
mod cluster_tests;
#[cfg(test)]
mod failing_disk_tests;
#[cfg(test)]
mod quorum_tests;
#[cfg(test)]
mod snapshot_tests;
#[cfg(test)]
pub(crate) mod test_cluster;
#[cfg(test)]
pub(crate) mod testing;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod throttle_tests;
