//! The service that runs links, which copy topics from another Kafka cluster with their offsets.
//!
//! The modules, in reading order:
//!
//! - `rules` makes the decisions, without I/O.
//! - `service` starts and stops the tasks below.
//! - `phases` makes logs read-only, and promotes them. It never contacts a source.
//! - `source` connects to a source.
//! - `follower` checks that a partition can continue, and hands it to a `fetcher`, of which there is one for each broker of
//!   the source. `copy` appends what it fetches to one partition.
//! - `sync` runs on the controller, and copies everything but records.
//! - `metrics` reports on all of them, and `error` says why something was not copied.
//! - [`operator`] is no part of the service. It has the steps of the commands that change roles, and uses only a client.

mod copy;
mod error;
mod fetcher;
mod follower;
mod metrics;
pub mod operator;
mod phases;
mod rules;
mod service;
mod source;
mod sync;

pub use service::{LinkService, SchemaParser};
