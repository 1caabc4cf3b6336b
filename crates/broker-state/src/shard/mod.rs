//! A replicated state machine on the partition that holds its log.
//!
//! - [`machine`]: what a state machine has to provide to run on a partition, and who observes its
//!   state;
//! - [`log`]: reading and writing its records;
//! - [`handle`]: how it receives requests;
//! - [`task`]: the one task that owns it;
//! - [`placement`]: which partition of a topic a key belongs to;
//! - [`manager`]: the machines of all partitions of a topic that are open on this node.

mod handle;
mod log;
mod machine;
mod manager;
mod placement;
mod task;
#[cfg(test)]
pub(crate) mod tests;

pub use handle::{ShardHandle, ShardRequestQueue, ShardUnavailable, request_queue};
pub(crate) use log::{READ_BYTES, UNPACKED_BYTES_MAX, batch_of_step};
pub use log::{ShardLogError, read_local_state};
pub use machine::{BatchKind, LoggedStateMachine, MetadataFeed, StateObserver, UndecodableRecord};
pub use manager::{LoadedShard, ShardManager, ShardManagerOptions, ShardManagerTask};
pub use placement::partition_of;
pub(crate) use task::SteadyTime;
pub use task::{Shard, ShardOptions};
