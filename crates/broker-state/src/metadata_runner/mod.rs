//! The cluster's metadata on this node: the replicated state machine that decides on changes.
//!
//! - [`handle`], [`recovery_requests`]: how the rest of the node changes the metadata;
//! - [`admin_wait`]: how admin requests wait for a controller;
//! - [`controller_service`]: how other brokers do;
//! - [`controller`]: the controller: fencing of brokers, and members of the metadata quorum; [`voters`]: which of them vote;
//! - [`balancer`], [`load_report`]: moves of replicas and leaders by the load of brokers;
//! - [`growth_controller`]: doubling the partitions of topics;
//! - [`quorum`]: state of the metadata quorum, as its leader sees it;
//! - [`reassignment_tracker`]: completion of reassignments, as the partitions' leaders see it;
//! - [`records`]: encoding of the metadata's records;
//! - [`snapshotter`]: taking snapshots and shortening the log; [`stored_snapshots`]: reading them;
//! - [`known_brokers`]: which brokers to connect to, and where; [`peer_discovery`]: keeps the connections so;
//! - [`publisher`]: what happens with each new image.

mod admin_wait;
mod balancer;
mod controller;
mod controller_service;
mod growth_controller;
mod handle;
mod known_brokers;
mod load_report;
mod peer_discovery;
mod publisher;
mod quorum;
mod reassignment_tracker;
mod records;
mod recovery_requests;
#[cfg(test)]
mod snapshot_tests;
mod snapshotter;
mod stored_snapshots;
mod voters;

pub use balancer::Balancer;
pub use controller::Controller;
pub use controller_service::ControllerService;
pub(crate) use controller_service::{ControllerRequest, ask_peer, encode_request};
pub use growth_controller::GrowthController;
pub use handle::{ControllerRoute, MetadataHandle, MetadataResult};
pub use load_report::LoadReporter;
pub use peer_discovery::{BootstrapState, DiscoveryOptions, PeerDiscovery};
pub use publisher::{MetadataPublisher, ReplicaPlanner};
pub use quorum::{QuorumReplicaState, QuorumState, QuorumTracker};
pub use reassignment_tracker::ReassignmentTracker;
pub use snapshotter::Snapshotter;
pub use voters::plan_voters;

/// The metadata's Raft group; those of partitions have higher ids.
pub const METADATA_GROUP_ID: u64 = 0;
/// Topic name of the metadata log, as in Kafka.
pub const METADATA_TOPIC: &str = "__cluster_metadata";
/// Its topic ID, as in Kafka.
pub const METADATA_TOPIC_ID: ottla_protocol::TopicId =
    ottla_protocol::TopicId(uuid::Uuid::from_u128(1));
/// Name of the endpoint that a broker registers for its inter-broker listener. No client listener
/// has this name: theirs are in upper case.
pub const PEER_LISTENER: &str = "peer";
