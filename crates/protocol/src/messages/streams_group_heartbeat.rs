//! StreamsGroupHeartbeat (KIP-1071), versions 0 and 1, and the structs that it shares with
//! StreamsGroupDescribe.
//!
//! The fields are declared in wire order. Version 1 widens the acceptable recovery lag, and can ask for a
//! description of the topology; its request is encoded like version 0.

use kafka_protocol::messages::GroupId;
use kafka_protocol::protocol::StrBytes;

use super::declare::{declare_api, declare_structs};

declare_api!(88, StreamsGroupHeartbeatRequest => StreamsGroupHeartbeatResponse, 0..=1);

declare_structs! {
    /// Null fields have not changed since the member's last heartbeat.
    pub struct StreamsGroupHeartbeatRequest {
        pub group_id: GroupId,
        pub member_id: StrBytes,
        /// 0 joins, -1 leaves, and -2 leaves as a static member that will return.
        pub member_epoch: i32,
        /// The epoch of the partitions by endpoint that the member has.
        pub endpoint_information_epoch: i32,
        pub instance_id: Option<StrBytes>,
        pub rack_id: Option<StrBytes>,
        /// -1 if it has not changed.
        pub rebalance_timeout_ms: i32 = -1,
        /// Only in the heartbeat that joins.
        pub topology: Option<Topology>,
        pub active_tasks: Option<Vec<TaskIds>>,
        pub standby_tasks: Option<Vec<TaskIds>>,
        pub warmup_tasks: Option<Vec<TaskIds>>,
        pub process_id: Option<StrBytes>,
        pub user_endpoint: Option<Endpoint>,
        pub client_tags: Option<Vec<KeyValue>>,
        pub task_offsets: Option<Vec<TaskOffset>>,
        pub task_end_offsets: Option<Vec<TaskOffset>>,
        /// Asks all members of the group to stop.
        pub shutdown_application: bool,
    }

    pub struct Topology {
        pub epoch: i32,
        pub subtopologies: Vec<Subtopology>,
    }

    pub struct Subtopology {
        pub subtopology_id: StrBytes,
        pub source_topics: Vec<StrBytes>,
        pub source_topic_regex: Vec<StrBytes>,
        pub state_changelog_topics: Vec<TopicInfo>,
        pub repartition_sink_topics: Vec<StrBytes>,
        pub repartition_source_topics: Vec<TopicInfo>,
        pub copartition_groups: Vec<CopartitionGroup>,
    }

    /// Topics that need equal partition counts, as indexes into the subtopology's fields of the same names.
    pub struct CopartitionGroup {
        pub source_topics: Vec<i16>,
        pub source_topic_regex: Vec<i16>,
        pub repartition_source_topics: Vec<i16>,
    }

    /// An internal topic of the application.
    pub struct TopicInfo {
        pub name: StrBytes,
        /// 0 if it follows from the topology.
        pub partitions: i32,
        /// 0 for the broker's default.
        pub replication_factor: i16,
        pub topic_configs: Vec<KeyValue>,
    }

    pub struct KeyValue {
        pub key: StrBytes,
        pub value: StrBytes,
    }

    /// Where a member answers interactive queries.
    pub struct Endpoint {
        pub host: StrBytes,
        pub port: u16,
    }

    pub struct TaskIds {
        pub subtopology_id: StrBytes,
        pub partitions: Vec<i32>,
    }

    /// The sum of the offsets of a task's changelogs.
    pub struct TaskOffset {
        pub subtopology_id: StrBytes,
        pub partition: i32,
        pub offset: i64,
    }

    /// Null fields have not changed since the last response.
    pub struct StreamsGroupHeartbeatResponse {
        /// How long the client is throttled.
        pub throttle_time_ms: i32,
        pub error_code: i16,
        pub error_message: Option<StrBytes>,
        pub member_id: StrBytes,
        pub member_epoch: i32,
        pub heartbeat_interval_ms: i32,
        pub acceptable_recovery_lag_legacy: i32; versions 0,
        pub task_offset_interval_ms: i32,
        pub acceptable_recovery_lag: i64 = -1; versions 1..,
        pub status: Option<Vec<Status>> = Some(Vec::new()),
        pub active_tasks: Option<Vec<TaskIds>>,
        pub standby_tasks: Option<Vec<TaskIds>>,
        pub warmup_tasks: Option<Vec<TaskIds>>,
        pub topology_description_required: bool; versions 1..,
        pub endpoint_information_epoch: i32,
        pub partitions_by_user_endpoint: Option<Vec<EndpointToPartitions>>,
    }

    /// Something that the member should know about the group, such as a missing source topic.
    pub struct Status {
        pub status_code: i8,
        pub status_detail: StrBytes,
    }

    pub struct EndpointToPartitions {
        pub user_endpoint: Endpoint,
        pub active_partitions: Vec<TopicPartition>,
        pub standby_partitions: Vec<TopicPartition>,
    }

    pub struct TopicPartition {
        pub topic: StrBytes,
        pub partitions: Vec<i32>,
    }
}
