//! The schema registry, the console and the gateway, which the HTTP port serves in addition to metrics and health
//! probes. Every broker handles these requests itself.
//!
//! - [`service`] lets the broker start and stop this crate's routes.
//! - [`routes`] passes a request through the guard against other sites and authentication to the handler for its path.
//! - [`body`] reads request bodies up to a size limit, and [`reply`] builds responses.
//! - [`kept_client`] holds the Kafka client that acts as the user of a request.
//! - [`share`] says how much one user may take of what all share.
//! - [`record_schemas`] finds the schemas of records for the console and the gateway.
//! - [`registry`] implements the Confluent Schema Registry API.
//! - [`console`] implements the web console.
//! - [`gateway`] produces and consumes records over HTTP.
//! - [`iceberg`] is a read-only Iceberg REST catalog for the tables of captures.
//! - [`schemas_topic`] reads and writes the records in which other registries store their state.
//!
//! Connections, TLS and authentication are in `ottla-network`. The state of the registry is in `ottla-metadata`.

mod body;
mod console;
mod gateway;
mod iceberg;
mod kept_client;
mod record_schemas;
mod registry;
mod reply;
#[cfg(test)]
mod route_rules;
mod routes;
pub mod schemas_topic;
mod service;
mod share;

pub use service::HttpService;
