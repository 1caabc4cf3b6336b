//! What each broker does for topics that grow. `ottla_metadata::doubling` has the decisions and the terms, and
//! `metadata_runner/growth_controller.rs` has the controller's part. In reading order:
//!
//! - `survey`: the controller's questions, and this broker's answers;
//! - `readers`: the answers of its group coordinators;
//! - `idle_producers`: how it makes librdkafka request metadata;
//! - `parent_log`: what it reads from the log of a parent;
//! - `cut_watcher`: the task that searches for the cuts of the parents that it leads;
//! - `board`: what these share, and the status of each topic for clients and metrics.
//!
//! Nothing runs while no topic has a config of growth.

mod board;
mod cut_watcher;
mod idle_producers;
mod parent_log;
mod readers;
mod survey;

pub use board::GrowthBoard;
pub use cut_watcher::watch_cuts;
pub(crate) use survey::{GrowthAnswer, GrowthQuestion, ParentQuestion, TopicSize, answer};

/// The logger of growth, by which users set its level.
pub(crate) const LOGGER: &str = "ottla_broker::growth";
