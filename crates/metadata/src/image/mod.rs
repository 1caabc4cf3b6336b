//! The state of the cluster as recorded in the metadata log: an immutable value that is cheap to
//! clone.

mod apply;
mod broker;
mod defined_jobs;
mod delegation_token;
mod delta;
mod growth;
#[expect(
    clippy::module_inception,
    reason = "the image is what this module is about"
)]
mod image;
mod job_placement;
mod links;
mod partitions;
mod recovery;
mod scram;
mod snapshot;
#[cfg(test)]
mod snapshot_tests;
mod topic;

pub use broker::{BrokerRegistration, HTTP_LISTENER};
pub use delegation_token::DelegationToken;
pub use delta::{MetadataDelta, TopicChange};
pub use image::{AclsById, ConfigResourceId, Configs, MetadataImage, ResourceType};
pub(crate) use job_placement::{WritingJob, stored_bases};
pub use partitions::TopicPartitions;
pub use scram::{ScramCredential, ScramCredentials, UserAccount};
pub use topic::{
    BalanceMove, LOST_DIRECTORY, PartitionRegistration, TopicImage, TopicOrigin, Witness,
};
