//! The state of a broker that outlives a request, and the tasks that maintain it.
//!
//! The request handlers and the node that starts these tasks are in `ottla-broker`. The modules, in reading order:
//!
//! - [`topic_settings`] holds the configuration of a topic. The broker's configuration is in `ottla-config`, and
//!   all other limits are in [`limits`].
//! - [`context`] brings together the components that the following modules define.
//! - [`metadata_cache`] holds the cluster metadata, and [`dynamic_config`] the configuration that is stored in it.
//! - [`partitions`] manages the replicas on this broker.
//! - [`tiering`] moves their old segments to an object store, and sets up restored and cloned partitions.
//! - [`shard`] runs a replicated state machine on a partition.
//! - [`metadata_runner`], [`groups`] and [`transactions`] run the state machines for the cluster metadata, groups
//!   and transactions.
//! - [`share`] runs the state machine for share groups, and manages their record locks and sessions.
//! - [`growth`] does this broker's part when a topic doubles its partitions.
//! - [`recovery`] keeps copies of log directories out of the cluster, and recovers from the loss of a majority.
//! - [`internal_topics`] creates the topics that the broker itself needs, such as those of the coordinators.
//! - [`min_in_sync`] waits for the replicas that `acks=all` requires.
//! - [`leader`] finds the current leader of a partition, and [`preferred_leader`] returns leadership to the
//!   preferred replica.
//! - [`fetch_session`], [`purgatory`], [`shared_responses`] and [`producer_ids`] hold state that the handlers share.
//! - [`key_lookup`] finds the records of a key.
//! - [`stored_users`] looks up users, and [`authorizer`] and [`access`] check their permissions.
//! - [`errors`] maps errors to Kafka's error codes.
//! - [`schemas`] holds parsed schemas, checks permissions for subjects, and validates records.
//! - [`audit`] writes the audit log.
//! - [`client_quotas`] measures how much of their quotas clients use.
//! - [`tenants`] enforces the rates, connections and storage of tenants.
//! - [`previews`] makes a confirmation in the console valid once.
//! - [`telemetry`] receives the metrics that clients push.
//! - [`loggers`] manages log levels.
//!
//! Each log line names its logger, which is a module path that begins with `ottla_broker`. Users set log levels by
//! these names.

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
pub mod growth;
pub mod internal_topics;
pub mod jobs;
pub mod key_lookup;
pub mod leader;
pub mod limits;
pub mod links;
pub mod loggers;
pub mod metadata_cache;
pub mod metadata_runner;
pub mod min_in_sync;
pub mod partitions;
pub mod preferred_leader;
pub mod previews;
pub mod producer_ids;
pub mod purgatory;
pub mod recovery;
pub mod schemas;
pub mod shard;
pub mod share;
pub mod shared_responses;
pub mod stored_users;
pub mod telemetry;
pub mod tenants;
pub mod tiering;
pub mod topic_settings;
pub mod transactions;
