//! The broker's client connections, HTTP port and metrics.
//!
//! The modules, in reading order:
//!
//! - [`server`] runs the listeners for Kafka clients. It reads requests from sockets and writes responses.
//! - [`http_port`] serves the HTTP port.
//! - `connection_slots` limits the number of connections, and chooses the one to close when all slots are taken.
//! - [`metrics`] collects the broker's metrics and prints them in the Prometheus text format.
//! - [`limits`] defines the connection limits that are not configurable.

mod connection_slots;
pub mod http_port;
pub mod limits;
pub mod metrics;
pub mod server;
