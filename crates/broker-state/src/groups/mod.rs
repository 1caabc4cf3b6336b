//! Consumer groups on this node.
//!
//! - [`facts`]: the topics and settings that they depend on;
//! - [`lag`]: their number and lag, for the metrics, with [`log_probes`] of the partitions;
//! - [`offset_times`]: the age of a lag; [`expiry`]: the records that a group has lost;
//! - [`patterns`]: matching their regular expressions;
//! - [`records`]: encoding of the records in `__consumer_offsets`;
//! - [`shards`]: the state machines of the partitions that are open here;
//! - [`topology_descriptions`]: what tools show of streams groups.

mod expiry;
mod facts;
mod lag;
pub(crate) mod log_probes;
mod offset_times;
mod patterns;
mod records;
mod shards;
mod topology_descriptions;

pub(crate) use lag::committed_offsets;
pub use lag::{GroupLags, GroupPartitionLag, LagMeter};
pub use patterns::PatternResolver;
pub use shards::{GroupShards, start};
pub use topology_descriptions::TopologyDescriptions;
