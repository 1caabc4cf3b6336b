//! Tiered storage and clones on a broker. What concerns one partition's objects is in `ottla-tiering`.
//!
//! In reading order: the `service` that handlers read through; the `task` that writes; who has the `ownership` of the store;
//! the `checkpoint` of metadata and offsets in it; the `restore` from it; the `foundations` of logs that do not begin empty.

mod checkpoint;
mod foundations;
mod ownership;
mod restore;
mod service;
mod task;

pub use checkpoint::read_metadata;
pub use foundations::Foundations;
pub use ownership::check_at_start;
pub use restore::restore;
pub use service::{ByTime, TieredStorage};
pub use task::start;

/// By which users set the level of these log lines.
const LOGGER: &str = "ottla_broker::tiering";
