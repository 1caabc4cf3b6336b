//! A group of the consumer or the streams protocol, whose members come, stall, lose responses and go.
//!
//! - `supervisor`: creates the topics, restarts members, and waits for the group to settle;
//! - `group`: what the members of the group share;
//! - `member`: what a member of any protocol holds, and its offsets;
//! - `modern`, `heartbeats`: a member of the consumer or streams protocol, and its messages;
//! - `classic`, `embedded`: a member of the classic protocol, and its subscriptions and assignments;
//! - `link`: a member's connection to the coordinator.

mod classic;
mod embedded;
mod group;
mod heartbeats;
mod link;
mod member;
mod modern;
mod supervisor;

pub(in crate::world) use group::{broker_settings, chance, now, random_below, random_duration};
pub(super) use group::{group_id, pick, text};
pub(super) use link::{CoordinatorLink, REQUEST_MAX, open};
pub(super) use supervisor::run_group;
