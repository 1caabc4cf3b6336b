//! The requests that the group coordinator handles, one file each, and the rebalance that many of
//! them lead to. The newer protocols have directories: `consumer`, `streams`, `share`, and `modern`
//! for what they have in common.

mod complete_transaction;
mod consumer;
mod context;
mod delete_groups;
mod describe_group;
mod expire;
mod heartbeat;
mod join_group;
mod leave_group;
mod limits;
mod list_groups;
mod lower_offsets;
mod modern;
mod offset_commit;
mod offset_delete;
mod offset_fetch;
mod rebalance;
mod refusal;
mod rejoin;
mod retention;
mod share;
mod static_member;
mod streams;
mod sync_group;
mod topic_readers;
mod topics_deleted;

pub use complete_transaction::CompleteTransaction;
pub use consumer::{
    ConsumerHeartbeat, ConsumerHeartbeatReply, DescribeConsumerGroup, DescribedConsumerGroup,
    PatternJob, PatternsResolved,
};
pub(crate) use context::OperationContext;
pub use delete_groups::{DeleteGroupResult, DeleteGroups};
pub use describe_group::{DescribeGroup, DescribedGroup, DescribedMember};
pub(crate) use expire::{expire_join, expire_session, expire_sync, extend_initial_rebalance};
pub use heartbeat::Heartbeat;
pub use join_group::{JoinGroup, JoinGroupError, JoinedGroup, JoinedMember};
pub use leave_group::{LeaveGroup, LeaveMemberResult, LeavingMember};
pub use limits::PENDING_MEMBERS_MAX;
pub use list_groups::{ListGroups, ListedGroup};
pub use lower_offsets::{LowerOffsets, PartitionEnds};
pub(crate) use modern::{GroupStep, expire_member, start_sessions};
pub use modern::{HeartbeatSender, JOIN_EPOCH, LEAVE_EPOCH, STATIC_LEAVE_EPOCH};
pub use offset_commit::{
    OffsetCommit, OffsetCommitPartition, OffsetCommitTopic, OffsetCommitTopicResult,
    OffsetPartitionResult,
};
pub use offset_delete::{OffsetDelete, OffsetDeleteTopic, OffsetDeleteTopicResult};
pub use offset_fetch::{
    OffsetFetch, OffsetFetchPartitionResult, OffsetFetchTopic, OffsetFetchTopicResult,
};
pub use refusal::GroupRejection;
pub(crate) use retention::{expire_offsets, set_retention_timer};
pub use share::{
    AlterShareOffsets, DescribeShareGroup, ForgetShareTopics, ShareDeletion, ShareHeartbeat,
    ShareHeartbeatReply, ShareInitialization, ShareInitialized, ShareTopicsDeleted,
};
pub use streams::{
    DescribeStreamsGroup, DescribedStreamsGroup, EndpointPartitions, StreamsHeartbeat,
    StreamsHeartbeatReply, StreamsStatus, TaskList,
};
pub use sync_group::{MemberAssignment, SyncGroup, SyncedGroup};
pub use topic_readers::{FindTopicReaders, ReaderKind, TopicReader};
pub use topics_deleted::{TopicNameAndId, TopicsDeleted};

pub use crate::volatile::MemberProtocol;
