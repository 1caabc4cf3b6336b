//! The service that runs links, which copy topics from another Kafka cluster with their offsets.
//!
//! The modules, in reading order:
//!
//! - `plan` makes the decisions, without I/O.
//! - `service` starts and stops the tasks below.
//! - `phases` makes logs read-only, and promotes them. It never contacts a source.
//! - `source` connects to a source.
//! - `follower` checks that a partition can continue, and hands it to a `fetcher`, of which there is one for each broker of
//!   the source. `copy` appends what it fetches to one partition.
//! - `sync` runs on the controller, and copies everything but records.
//! - `metrics` reports on all of them.

mod copy;
mod fetcher;
mod follower;
mod metrics;
mod phases;
mod plan;
mod service;
mod source;
mod sync;

pub use service::{LinkService, SchemaParser};
