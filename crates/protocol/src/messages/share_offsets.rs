//! DescribeShareGroupOffsets (KIP-932), versions 0 and 1.
//!
//! The fields are declared in wire order. Version 1 adds the lag (KIP-1226).

use kafka_protocol::messages::GroupId;
use kafka_protocol::protocol::StrBytes;

use super::declare::{declare_api, declare_structs};
use crate::TopicId;

declare_api!(90, DescribeShareGroupOffsetsRequest => DescribeShareGroupOffsetsResponse, 0..=1);

declare_structs! {
    pub struct DescribeShareGroupOffsetsRequest {
        pub groups: Vec<ShareOffsetsGroupQuery>,
    }

    pub struct ShareOffsetsGroupQuery {
        pub group_id: GroupId,
        /// `None` for all.
        pub topics: Option<Vec<ShareOffsetsTopicQuery>> = Some(Vec::new()),
    }

    pub struct ShareOffsetsTopicQuery {
        pub topic_name: StrBytes,
        pub partitions: Vec<i32>,
    }

    pub struct DescribeShareGroupOffsetsResponse {
        /// How long the client is throttled.
        pub throttle_time_ms: i32,
        pub groups: Vec<ShareOffsetsGroup>,
    }

    pub struct ShareOffsetsGroup {
        pub group_id: GroupId,
        pub topics: Vec<ShareOffsetsTopic>,
        pub error_code: i16,
        pub error_message: Option<StrBytes>,
    }

    pub struct ShareOffsetsTopic {
        pub topic_name: StrBytes,
        pub topic_id: TopicId,
        pub partitions: Vec<ShareOffsetsPartition>,
    }

    pub struct ShareOffsetsPartition {
        pub partition_index: i32,
        pub start_offset: i64,
        pub leader_epoch: i32,
        pub lag: i64 = -1; versions 1..,
        pub error_code: i16,
        pub error_message: Option<StrBytes>,
    }
}
