//! Ottla's own administration protocol. It adds no API to Kafka's protocol, but uses tagged fields and configs.
//!
//! - [`table`] lists every extension with its carrier and permission, and has the rule for adding one.
//! - [`backlog_report`], [`connection_report`], [`delay_report`], [`disk_report`], [`lag`], [`network_report`], [`placement`],
//!   [`recovery`], [`store_report`], [`store_command`] and [`traffic_report`] define the JSON in tagged fields.
//! - [`links`] and [`tenants`] define two more types of config resources.
//! - [`jobs`], [`job_kind`], [`job_definition`] and [`growth`] define configs of groups and topics, and the status
//!   that they return. `capture_definition` has the part for captures, and [`function_state`] that for stateful functions.
//! - [`lookup`] defines the Fetch request that finds the records of a key, and [`partition_counts`] says where the
//!   earlier ones are after a topic has grown.
//! - [`state`] lists the kinds of state, and which of them backups and links contain.

pub mod backlog_report;
mod capture_definition;
pub mod connection_report;
pub mod delay_report;
pub mod disk_report;
pub mod function_state;
pub mod growth;
pub mod job_definition;
pub mod job_kind;
pub mod jobs;
pub mod lag;
pub mod links;
pub mod lookup;
pub mod memory_report;
pub mod network_report;
pub mod partition_counts;
pub mod placement;
pub mod recovery;
pub mod state;
pub mod store_command;
pub mod store_report;
pub mod table;
pub mod tenants;
pub mod traffic_report;
