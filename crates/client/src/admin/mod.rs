//! Operations on topics, records, configs, groups, security and the cluster. In reading order:
//!
//! - `handle`: the handle;
//! - `topics`: create, delete, add partitions;
//! - `describe`: list and describe topics;
//! - `growth`: double the partitions of a topic, and follow that;
//! - `offsets`: look up offsets;
//! - `records`: delete records;
//! - `batches`: read and append single batches;
//! - `configs`: read and change configs;
//! - `config_effects`: the old and new values of a change, and the records that it would delete;
//! - `cluster`: describe the cluster;
//! - `log_dirs`: the log directories of its brokers;
//! - `object_store`: pause, adopt and prune its object store, and restore topics from it;
//! - `features`: its features;
//! - `quorum`: the metadata quorum, and unregistering brokers;
//! - `reassignments`: partition reassignments and preferred leaders;
//! - `coordinators`: requests to group coordinators;
//! - `groups`: list, describe and delete groups;
//! - `modern_groups`: describe consumer and streams groups;
//! - `share_groups`: describe share groups, and their start offsets;
//! - `assignment`: the assignment of a group member;
//! - `group_offsets`: read, commit and delete offsets of a group;
//! - `readers`: find the groups that read a topic;
//! - `transactions`: list, describe and abort transactions;
//! - `jobs`: describe, pause and resume Ottla's jobs;
//! - `users`, `acls`, `delegation_tokens`, `quotas`: security;
//! - `authorization`: the errors of these four;
//! - `permissions`: the operations that this client is allowed.

mod acls;
mod assignment;
mod authorization;
mod batches;
mod cluster;
mod config_effects;
mod configs;
mod coordinators;
mod delegation_tokens;
mod describe;
mod features;
mod group_offsets;
mod groups;
mod growth;
mod handle;
mod job_changes;
mod jobs;
mod links;
mod log_dirs;
mod modern_groups;
mod object_store;
mod offsets;
mod permissions;
mod quorum;
mod quotas;
mod readers;
mod reassignments;
mod records;
mod recovery;
mod share_groups;
mod tenants;
mod topics;
mod transactions;
mod users;

#[cfg(test)]
mod tests;

pub use acls::{AclBinding, AclBindingFilter};
pub(crate) use batches::whole_batches;
pub use batches::{AppendFailure, ReadBatches, TransactionOutcome};
pub use cluster::{ClusterDescription, DescribedBroker};
pub use config_effects::{ConfigEffect, MovingKeys};
pub use configs::{
    AlterConfigOp, ConfigEntry, ConfigOperation, ConfigResource, ConfigSource, ConfigSynonym,
};
pub use delegation_tokens::TokenDescription;
pub use features::ClusterFeature;
pub use group_offsets::CommittedOffset;
pub use groups::{GroupDescription, GroupListing, GroupMember};
pub use handle::Admin;
pub use job_changes::{JobChangeError, JobSkip, pending_text};
pub use jobs::{Job, JobDescription, JobPartition};
pub use links::{LinkDescription, LinkedTopic};
pub use log_dirs::LogDirDescription;
pub use modern_groups::{GroupEpochs, MemberProgress};
pub use offsets::ListedOffset;
pub use permissions::AuthorizedOperations;
pub use quorum::{QuorumDescription, QuorumMember};
pub use quotas::{EntityQuotas, QuotaChange, QuotaEntityParts};
pub use readers::TopicReaders;
pub use reassignments::{OngoingReassignment, PartitionReassignment};
pub use share_groups::{SHARE_GROUP, ShareOffset};
pub use tenants::TenantConfigs;
pub use topics::{CreateTopicResult, NewPartitions, NewTopic};
pub use transactions::{ActiveProducer, TransactionDescription, TransactionListing};
pub use users::{PasswordChange, ScramAlteration, ScramUser};
