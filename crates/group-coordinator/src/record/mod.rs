//! The records of `__consumer_offsets`, in Kafka's format: Kafka's tools can read our log, and we
//! can read Kafka's.

mod codec;
mod consumer;
mod group_metadata;
mod modern;
mod offset_commit;
mod share;
mod streams;

#[cfg(test)]
pub(crate) mod arbitrary;

pub use codec::{
    GroupRecord, GroupRecordDecodeError, TransactionalProducer, decode, encode, into_transactional,
};
pub use consumer::{ClassicMembership, ConsumerDetails, ConsumerProtocol, ResolvedPattern};
pub use group_metadata::{GroupMetadataValue, MemberMetadata};
pub use modern::{
    CurrentAssignment, GroupEpochValue, MemberId, MemberState, MemberValue, ModernRecord,
    ModernSchema, TargetEpochValue,
};
pub use offset_commit::{OffsetCommitKey, OffsetCommitValue};
pub use share::{NamedPartitions, ShareProtocol, StatePartitions};
pub use streams::{StreamsDetails, StreamsEpochDetails, StreamsProtocol, UserEndpoint};
