//! The clients of all features in one cluster. Most of their topics are tiered, and all are copied to a standby cluster.
//!
//! - `run`: starts the clients of each feature, and connects the features;
//! - `schemas`: a schema, and a writer whose records are validated;
//! - `standby`: a broker with a link, and the comparison of both clusters.

mod run;
mod schemas;
mod standby;

pub(in crate::world) use run::start_everything;
pub(in crate::world) use schemas::SchemaRegistrar;
