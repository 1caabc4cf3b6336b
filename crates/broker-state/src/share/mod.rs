//! The records of share groups on this node. Decisions are made in `ottla-share`.
//!
//! As share coordinator:
//!
//! - `shards`: the state machines of the partitions of `__share_group_state` that are open here;
//! - `coordinator`, `rpc`: requests to them and to the leaders of partitions, on whichever broker;
//! - `tasks`: what the group coordinator has done there;
//! - `growth`: what a topic that grows asks there.
//!
//! As leader of partitions:
//!
//! - `manager`: the sessions and share partitions of this broker;
//! - `sessions`: which partitions a member fetches, on which connection;
//! - `group_config`: a group's settings;
//! - `hosted`: a share partition, as requests and its task share it;
//! - `task`: which loads and saves it, and fires its timers;
//! - `reading`: how a fetch gets records;
//! - `dead_letters`: what is written about records that were given up;
//! - `metrics`.

mod coordinator;
mod dead_letters;
mod group_config;
mod growth;
mod hosted;
mod letter_records;
mod manager;
mod metrics;
mod reading;
mod rpc;
mod sessions;
mod shards;
mod task;
mod tasks;

pub use coordinator::{ShareFailure, StateResult, end_offset, operate_here, operate_patiently};
pub use group_config::{SHARE_VERSION, lock_duration_ms};
pub(crate) use growth::ordered_start_offsets;
pub use hosted::{HostedSharePartition, ShareWaiterRegistration};
pub use manager::{ShareManager, ShareTasks};
pub use reading::{FetchBudget, FetchedRecords, ReadInterruption};
pub use rpc::ShareService;
pub use sessions::{
    CLOSING_EPOCH, OPENING_EPOCH, SessionPartition, SessionUpdate, ShareSessionKey,
    ShareSessionView,
};
pub(crate) use shards::summaries;
pub use shards::{ShareShards, start};
pub use tasks::{forget_topics, initialize_in_background, set_start_offsets};
