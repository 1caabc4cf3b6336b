//! ShareAcknowledge (KIP-932), versions 1 and 2, and what ShareFetch has in common with it.
//!
//! The fields are declared in wire order. Version 2 adds the renewal of locks (KIP-1222).

use kafka_protocol::protocol::StrBytes;

use super::declare::{declare_api, declare_structs};
use crate::TopicId;

declare_api!(79, ShareAcknowledgeRequest => ShareAcknowledgeResponse, 1..=2);

declare_structs! {
    pub struct ShareAcknowledgeRequest {
        pub group_id: Option<StrBytes>,
        pub member_id: Option<StrBytes> = Some(StrBytes::new()),
        /// −1 closes the session.
        pub share_session_epoch: i32,
        pub is_renew_ack: bool; versions 2..,
        pub topics: Vec<AcknowledgeTopic>,
    }

    pub struct AcknowledgeTopic {
        pub topic_id: TopicId,
        pub partitions: Vec<AcknowledgePartition>,
    }

    pub struct AcknowledgePartition {
        pub partition_index: i32,
        pub acknowledgement_batches: Vec<AcknowledgementBatch>,
    }

    pub struct AcknowledgementBatch {
        pub first_offset: i64,
        pub last_offset: i64,
        /// One for all offsets, or one for each: 0 gap, 1 accept, 2 release, 3 reject, 4 renew.
        pub acknowledge_types: Vec<i8>,
    }

    pub struct ShareAcknowledgeResponse {
        /// How long the client is throttled.
        pub throttle_time_ms: i32,
        pub error_code: i16,
        pub error_message: Option<StrBytes>,
        pub acquisition_lock_timeout_ms: i32; versions 2..,
        pub responses: Vec<AcknowledgedTopic>,
        /// Of the leaders that partitions name.
        pub node_endpoints: Vec<ShareNodeEndpoint>,
    }

    pub struct AcknowledgedTopic {
        pub topic_id: TopicId,
        pub partitions: Vec<AcknowledgedPartition>,
    }

    pub struct AcknowledgedPartition {
        pub partition_index: i32,
        pub error_code: i16,
        pub error_message: Option<StrBytes>,
        pub current_leader: ShareLeader,
    }

    /// Only means something beside NOT_LEADER_OR_FOLLOWER; −1 if the leader is not known.
    pub struct ShareLeader {
        pub leader_id: i32,
        pub leader_epoch: i32,
    }

    pub struct ShareNodeEndpoint {
        pub node_id: i32,
        pub host: StrBytes,
        pub port: i32,
        pub rack: Option<StrBytes>,
    }
}
