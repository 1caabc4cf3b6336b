//! The decisions by which a topic doubles its partitions and keeps the order of each key.
//!
//! Clients choose a partition by the hash of the key modulo the number of partitions. When `n` partitions become `2n`, a key
//! of partition `p`, the *parent*, therefore stays there or moves to `p + n`, its *child*. A child is *held* until the active
//! groups have read the records that its keys left in the parent. In reading order:
//!
//! - `load`: when a topic should grow;
//! - `obstacle`: why it does not;
//! - `hold`: the held partitions, which are all that the metadata stores of a doubling;
//! - `keys`: whether the keys in a partition belong there;
//! - `cut`: the offset of a parent after which it has no keys of its child;
//! - `release`: when a child becomes readable.
//!
//! `operations/doubling.rs` writes the records. `crate::growth` is about the number of replicas.

mod cut;
mod hold;
mod keys;
mod load;
mod obstacle;
mod release;

pub use cut::CutSearch;
pub use hold::PartitionHold;
pub use keys::KeySample;
pub use load::{LoadTrend, TopicLoad};
pub use obstacle::GrowthObstacle;
pub use release::{
    GroupPosition, HoldReason, ParentReport, ReaderReport, ReleasePlan, UnreadRecords,
    plan_doubling, plan_release,
};
