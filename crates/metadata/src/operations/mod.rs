//! The operations of the metadata state machine, one per file: each decides from the image and its
//! input on records and a reply. Nothing here changes the image.

mod acls;
mod alter_configs;
mod bootstrap;
mod brokers;
mod client_quotas;
mod clones;
mod cluster_secret;
mod create_partitions;
mod create_topics;
mod defined_jobs;
mod delegation_tokens;
mod delete_topics;
mod doubling;
mod duplicates;
mod error;
mod forwarding;
mod function_state;
mod internal_topics;
mod job_topics;
mod limits;
mod links;
mod mutation_quota;
mod partition_plan;
mod producer_ids;
mod recovery;
mod registry;
mod rejoin;
mod replicas;
mod scram_users;
mod snapshots;
mod switchover;
mod tenants;
mod tiering;
mod topic_plan;
mod update_features;
mod voters;
mod witnesses;

pub use acls::{CreateAcls, DeleteAcls};
pub use alter_configs::{AlterConfigs, ConfigAlteration, KeyChange, ResourceChange};
pub use bootstrap::{BootstrapCluster, FoundingUser, is_founding_acl};
pub use brokers::{AdvanceGeneration, FenceBroker, RegisterBroker, UnregisterBroker};
pub use client_quotas::{AlterClientQuotas, QuotaAlteration, QuotaOutcome, RequestedEntity};
pub use clones::{CLONE_CONFIG, CloneSource, GENERATIONS_MAX};
pub use cluster_secret::CreateClusterSecret;
pub use create_partitions::{CreatePartitions, CreatePartitionsOutcome, PartitionCountIncrease};
pub use create_topics::{
    CreateTopicOutcome, CreateTopics, CreatedTopicDescription, ManualAssignment, TopicSpec,
};
pub use delegation_tokens::{CreateDelegationToken, DeleteExpiredTokens, ExpireDelegationToken};
pub use delete_topics::{DeleteTopicOutcome, DeleteTopics, TopicReference};
pub use doubling::{AlterGrowth, GrowthStep, check_moved_keys};
pub use error::MetadataError;
pub use function_state::check_state_topics;
pub use limits::{AUTO_REPLICATION_FACTOR_MAX, CreationDefaults, TopicLimits};
pub use links::LINKED_PRODUCER_IDS_MIN;
pub use mutation_quota::{MutationBuckets, MutationGrant, TakeMutations};
pub use producer_ids::{AllocateProducerIds, PRODUCER_ID_BLOCK_SIZE, ProducerIdBlock};
pub use recovery::{
    ChosenLeader, FORCED_LEADERS_PER_REQUEST_MAX, ForceLeaders, PRODUCER_IDS_SKIPPED,
    RevokeDirectories, SCHEMA_IDS_SKIPPED, is_in_service,
};
pub use registry::{
    AlterRegistry, AlterRegistrySettings, DeleteVersions, ImportSchemas, ImportedVersion,
    RegisterSchema, RegistryChange, RegistryOutcome,
};
pub use rejoin::is_set_aside_from;
pub use replicas::{
    AlterReassignments, CompleteReassignment, PARTITIONS_PER_REQUEST_MAX, ReplaceLogDirectory,
    ReportLostReplicas, TargetReplicas, replicas_in_lost_directories,
};
pub use scram_users::{AlterScramUsers, ScramDeletion, ScramUpsertion, ScramUserOutcome};
pub use snapshots::{ImageAtOffset, SnapshotStep};
pub use tiering::{AlterStore, DescribeObjectUse, ObjectUse, newest_broker_epoch};
pub use update_features::{FeatureUpdate, UpdateFeatures};
pub use voters::SetRaftVoter;
pub use witnesses::SetWitnesses;
