//! The state of one replica, which openraft's tasks write through the log store and the state machine, and
//! everyone reads. Each part has one job, and its invariants at the head of its file.
//!
//! - [`state`]: all parts of a replica;
//! - [`observers`]: who is notified when something happens to it;
//! - [`leadership_state`]: who leads the group, and whether this replica can serve as the leader;
//! - [`election_progress`]: whether an election is still under way;
//! - [`group_membership`]: the group's members, and the role of this replica among them;
//! - [`catch_up`]: whether a replica that started empty has all that was committed before;
//! - [`append_order`]: the order in which the requests of leaders reach openraft;
//! - [`commit_tracker`]: the high watermark, and the appends that wait for it;
//! - [`compacted_offset`]: up to where all replicas are compacted;
//! - [`purge_request`]: up to where the log is to be purged;
//! - [`log_failures`]: what to do while the log's disk is full or has lost data.
//!
//! Lock order: the lock of the vote promise comes first. No other part holds its lock while it calls another one.

mod append_order;
mod catch_up;
mod commit_tracker;
mod compacted_offset;
mod election_progress;
mod group_membership;
mod leadership_state;
mod log_failures;
mod observers;
mod purge_request;
mod state;

pub(crate) use append_order::FirstInOrder;
pub(crate) use catch_up::record_caught_up;
pub(crate) use log_failures::is_retriable;
pub(crate) use purge_request::PurgeRequest;
pub(crate) use state::ReplicaState;
