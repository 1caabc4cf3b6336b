//! One file per API: authorize, call, convert the response. Handlers have no state. A reply needs the
//! [`Access`](ottla_broker_state::access::Access) that comes with an answer about a right.
//!
//! - [`records`]: producing, fetching and looking up offsets;
//! - [`topics`]: creating, changing and deleting topics;
//! - [`groups`]: consumer groups and their offsets;
//! - [`share`]: share groups;
//! - [`transactions`]: transactions, for their coordinator and for the partitions that they write to;
//! - [`cluster`]: versions, brokers, topics and log directories;
//! - [`configs`]: settings of topics, brokers and groups;
//! - [`security`]: users with passwords, and quotas;
//! - [`telemetry`]: the metrics of clients.

pub mod cluster;
pub mod configs;
pub mod groups;
pub mod records;
pub mod security;
pub mod share;
pub mod telemetry;
pub mod topics;
pub mod transactions;
