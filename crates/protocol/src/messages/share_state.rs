//! The five APIs of the share coordinator (KIP-932), with which Kafka's brokers store the state of share partitions.
//!
//! The fields are declared in wire order. Version 1 of two of them adds the number of finished records (KIP-1226).

use kafka_protocol::protocol::StrBytes;

use super::declare::{declare_api, declare_structs};
use crate::TopicId;

declare_api!(83, InitializeShareGroupStateRequest => InitializeShareGroupStateResponse, 0..=0);
declare_api!(84, ReadShareGroupStateRequest => ReadShareGroupStateResponse, 0..=0);
declare_api!(85, WriteShareGroupStateRequest => WriteShareGroupStateResponse, 0..=1);
declare_api!(86, DeleteShareGroupStateRequest => DeleteShareGroupStateResponse, 0..=0);
declare_api!(87, ReadShareGroupStateSummaryRequest => ReadShareGroupStateSummaryResponse, 0..=1);

declare_structs! {
    pub struct InitializeShareGroupStateRequest {
        pub group_id: StrBytes,
        pub topics: Vec<InitializeStateTopic>,
    }

    pub struct InitializeStateTopic {
        pub topic_id: TopicId,
        pub partitions: Vec<InitializeStatePartition>,
    }

    pub struct InitializeStatePartition {
        pub partition: i32,
        pub state_epoch: i32,
        pub start_offset: i64,
    }

    pub struct InitializeShareGroupStateResponse {
        pub results: Vec<StateTopicResult>,
    }

    pub struct StateTopicResult {
        pub topic_id: TopicId,
        pub partitions: Vec<StatePartitionResult>,
    }

    pub struct StatePartitionResult {
        pub partition: i32,
        pub error_code: i16,
        pub error_message: Option<StrBytes>,
    }

    pub struct ReadShareGroupStateRequest {
        pub group_id: StrBytes,
        pub topics: Vec<ReadStateTopic>,
    }

    pub struct ReadStateTopic {
        pub topic_id: TopicId,
        pub partitions: Vec<ReadStatePartition>,
    }

    pub struct ReadStatePartition {
        pub partition: i32,
        pub leader_epoch: i32,
    }

    pub struct ReadShareGroupStateResponse {
        pub results: Vec<ReadStateTopicResult>,
    }

    pub struct ReadStateTopicResult {
        pub topic_id: TopicId,
        pub partitions: Vec<ReadStatePartitionResult>,
    }

    pub struct ReadStatePartitionResult {
        pub partition: i32,
        pub error_code: i16,
        pub error_message: Option<StrBytes>,
        pub state_epoch: i32,
        pub start_offset: i64,
        pub state_batches: Vec<StateBatchFields>,
    }

    pub struct StateBatchFields {
        pub first_offset: i64,
        pub last_offset: i64,
        pub delivery_state: i8,
        pub delivery_count: i16,
    }

    pub struct WriteShareGroupStateRequest {
        pub group_id: StrBytes,
        pub topics: Vec<WriteStateTopic>,
    }

    pub struct WriteStateTopic {
        pub topic_id: TopicId,
        pub partitions: Vec<WriteStatePartition>,
    }

    pub struct WriteStatePartition {
        pub partition: i32,
        pub state_epoch: i32,
        pub leader_epoch: i32,
        pub start_offset: i64,
        pub delivery_complete_count: i32 = -1; versions 1..,
        pub state_batches: Vec<StateBatchFields>,
    }

    pub struct WriteShareGroupStateResponse {
        pub results: Vec<StateTopicResult>,
    }

    pub struct DeleteShareGroupStateRequest {
        pub group_id: StrBytes,
        pub topics: Vec<DeleteStateTopic>,
    }

    pub struct DeleteStateTopic {
        pub topic_id: TopicId,
        pub partitions: Vec<DeleteStatePartition>,
    }

    pub struct DeleteStatePartition {
        pub partition: i32,
    }

    pub struct DeleteShareGroupStateResponse {
        pub results: Vec<StateTopicResult>,
    }

    pub struct ReadShareGroupStateSummaryRequest {
        pub group_id: StrBytes,
        pub topics: Vec<ReadStateTopic>,
    }

    pub struct ReadShareGroupStateSummaryResponse {
        pub results: Vec<StateSummaryTopicResult>,
    }

    pub struct StateSummaryTopicResult {
        pub topic_id: TopicId,
        pub partitions: Vec<StateSummaryPartitionResult>,
    }

    pub struct StateSummaryPartitionResult {
        pub partition: i32,
        pub error_code: i16,
        pub error_message: Option<StrBytes>,
        pub state_epoch: i32,
        pub leader_epoch: i32,
        pub start_offset: i64,
        pub delivery_complete_count: i32 = -1; versions 1..,
    }
}
