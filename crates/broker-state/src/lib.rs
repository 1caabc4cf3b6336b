//! The state of a broker: whatever outlives a request, and the tasks that work on it.
//!
//! The request handlers, and the node that starts all this, are above it in `ottla-broker`. In reading order:
//!
//! - [`topic_settings`]: a topic's configuration (the broker's is in `ottla-config`); [`limits`]: all other limits;
//! - [`context`]: the components of a broker, which are in the following modules;
//! - [`metadata_cache`], [`dynamic_config`]: the cluster metadata, and the configuration that it contains;
//! - [`partitions`]: the replicas that this broker hosts;
//! - [`tiering`]: their old segments in an object store; restores and clones;
//! - [`shard`]: a replicated state machine on top of a partition;
//! - [`metadata_runner`], [`groups`], [`transactions`]: three of them, for changes of the metadata, consumer groups and
//!   transactions;
//! - [`share`]: a fourth, and the locks and sessions of share groups;
//! - [`internal_topics`]: the topics of those;
//! - [`min_in_sync`]: what acks=all waits for;
//! - [`leader`], [`preferred_leader`]: who leads a partition, and who should;
//! - [`fetch_session`], [`purgatory`], [`producer_ids`]: state that handlers share;
//! - [`stored_users`], [`authorizer`], [`errors`]: who clients are, what they may do, and Kafka's error codes;
//! - [`schemas`]: parsed schemas, rights for subjects, and the validation of records;
//! - [`audit`]: the audit log;
//! - [`client_quotas`]: what clients use of their quotas;
//! - [`telemetry`]: the metrics that they push;
//! - [`loggers`]: log levels.
//!
//! Log lines name their logger, a module below `ottla_broker`: users set levels for these names.

pub mod access;
mod acl_authorizer;
pub mod audit;
pub mod authorizer;
pub mod client_quotas;
pub mod context;
pub mod dynamic_config;
pub mod errors;
pub mod fetch_session;
pub mod groups;
pub mod internal_topics;
pub mod leader;
pub mod limits;
pub mod loggers;
pub mod metadata_cache;
pub mod metadata_runner;
pub mod min_in_sync;
pub mod partitions;
pub mod preferred_leader;
pub mod producer_ids;
pub mod purgatory;
pub mod schemas;
pub mod shard;
pub mod share;
pub mod stored_users;
pub mod telemetry;
pub mod tiering;
pub mod topic_settings;
pub mod transactions;
