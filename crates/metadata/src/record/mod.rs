//! The records of the metadata log: Kafka's own records in Kafka's frame, so that Kafka's tools can
//! read our log.
//!
//! What Kafka has no field for is in tagged fields from [`OWN_TAG_MIN`] on, which Kafka's readers
//! skip.

mod access_control_entry;
mod broker_change;
mod client_quota;
mod cluster;
mod cluster_secret;
mod config;
mod delegation_token;
mod feature_level;
mod frame;
mod level;
mod partition;
mod producer_ids;
mod recovery;
mod register_broker;
mod registry;
mod remove_access_control_entry;
mod remove_delegation_token;
mod remove_topic;
mod remove_user_scram_credential;
mod snapshot;
mod tiering;
mod topic;
mod unregister_broker;
mod user_scram_credential;

#[cfg(test)]
pub(crate) mod arbitrary;

pub use access_control_entry::AccessControlEntryRecord;
pub use broker_change::BrokerRegistrationChangeRecord;
pub use client_quota::ClientQuotaRecord;
pub use cluster::ClusterRecord;
pub use cluster_secret::{ClusterSecret, ClusterSecretRecord};
pub use config::ConfigRecord;
pub use delegation_token::DelegationTokenRecord;
pub use feature_level::FeatureLevelRecord;
pub use frame::{MetadataDecodeError, MetadataRecord, OWN_TAG_MIN, decode, encode};
pub use level::{BACKUP_CONTINUATION_LEVEL, RECORD_LEVEL, RECORD_LEVEL_MIN};
pub(crate) use level::{
    EARLIER_COUNTS_LEVEL, STATEFUL_FUNCTIONS_LEVEL, SWITCHOVER_LEVEL, TIERED_BACKUPS_LEVEL,
};
pub use partition::PartitionRecord;
pub use producer_ids::ProducerIdsRecord;
pub use recovery::RecoveryRecord;
pub use register_broker::{BrokerEndpoint, FeatureRange, RegisterBrokerRecord, VoterPolicy};
pub use registry::{
    RegistrySettingRecord, SchemaContextRecord, SchemaRecord, SubjectVersionRecord,
};
pub use remove_access_control_entry::RemoveAccessControlEntryRecord;
pub use remove_delegation_token::RemoveDelegationTokenRecord;
pub use remove_topic::RemoveTopicRecord;
pub use remove_user_scram_credential::RemoveUserScramCredentialRecord;
pub use snapshot::{LogShorteningRecord, SnapshotPart, SnapshotRecord, SnapshotSummary};
pub use tiering::{
    StoreBackupsRecord, StoreOwnershipRecord, StoreProof, StoreState, StoreStateRecord,
    TopicOriginRecord,
};
pub use topic::TopicRecord;
pub use unregister_broker::UnregisterBrokerRecord;
pub use user_scram_credential::UserScramCredentialRecord;
