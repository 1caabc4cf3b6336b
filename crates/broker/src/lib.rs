//! The request handlers, and the node that starts all parts of a broker.
//!
//! Handlers own no state. All state that outlives a request is in `ottla-broker-state`. The modules, in reading
//! order:
//!
//! - [`node`] starts and stops a broker.
//! - [`dispatch`] passes each request to one of the [`handlers`].
//! - [`audited_changes`] defines which requests the audit log records as changes.
//! - [`features`] defines Kafka's feature levels.
//! - [`log_maintenance`] runs periodic maintenance, such as retention and compaction.
//! - `observer` logs slow requests and rejected batches, and exports traces. `partition_traffic` reports the busiest partitions.
//! - [`reference`] generates the reference pages of the manual.
//!
//! Sockets, the HTTP port and metrics are in `ottla-network`.

mod audited_changes;
pub mod dispatch;
mod features;
mod full_disk;
pub mod handlers;
pub mod log_maintenance;
mod lowered_retention;
mod memory_monitor;
pub mod node;
mod observer;
mod partition_traffic;
pub mod reference;
