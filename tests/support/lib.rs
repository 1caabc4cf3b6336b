//! Shared by the suites and the benches: brokers as real processes, Kafka's tools and clients, and
//! a test runner that reports why a case cannot run.
//!
//! Brokers are processes here; the only code of Ottla that is used is the client, in [`client`].

mod archive;
pub mod broker;
pub mod client;
pub mod client_program;
pub mod cluster;
pub mod compat;
pub mod dead_letters;
pub mod document;
pub mod endpoint;
pub mod folders;
pub mod group_member;
pub mod idle_member;
pub mod java;
pub mod metrics_page;
pub mod ports;
pub mod probe;
pub mod process;
pub mod queue;
pub mod registry;
mod requirement;
pub mod s3;
pub mod share_member;
pub mod suite;
pub mod tool;
pub mod transactional;
pub mod wait;

pub use broker::{BrokerKind, BrokerProcess, BrokerSettings};
pub use cluster::ClusterProcesses;
pub use requirement::Requirement;
// Only the suites use it, but a dependency of tests alone cannot be optional.
#[cfg(feature = "rdkafka")]
use rdkafka as _;
pub use suite::Suite;
pub use tool::{Tool, ToolOutput};
