//! Who should have what: pure functions that compute the target assignment of a group.
//!
//! - `partitions`: the entry for consumer groups, to `uniform` or `range`;
//! - `tiers`: how many partitions each member gets;
//! - `placement`: which ones it gets;
//! - `flow`: the algorithm behind both;
//! - `counting`: a faster way to the same result, if all members have one subscription and no rack;
//! - `simple`: the assignor of share groups;
//! - `sticky_tasks`: the assignor of streams groups;
//! - `task_loads`: which of their members has the least to do.

mod counting;
mod flow;
mod partitions;
mod placement;
mod range;
mod simple;
mod sticky_tasks;
mod task_loads;
mod tiers;
mod uniform;

pub use partitions::{AssigneeConsumer, assign_partitions};
pub(crate) use simple::{AssigneeSharer, share_partitions};
pub use sticky_tasks::{AssigneeStreamsMember, SubtopologyTasks, assign_tasks};
