//! The topology of a streams group, and what follows from it and the cluster's topics.
//!
//! - `declared`: the topology as members send it;
//! - `configured`: its tasks and the topics that it lacks;
//! - `checks`: what makes it invalid whatever topics exist;
//! - `partition_counts`: how many partitions its internal topics need;
//! - `problems`: what members are told.

mod checks;
mod configured;
mod declared;
mod partition_counts;
mod problems;
#[cfg(test)]
mod tests;

pub use configured::{ConfiguredSubtopology, ConfiguredTopology};
pub use declared::{CopartitionGroup, InternalTopic, Subtopology, Topology};
pub use problems::{InvalidTopology, TopologyProblem};
