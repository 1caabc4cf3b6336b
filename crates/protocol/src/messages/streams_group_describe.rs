//! StreamsGroupDescribe (KIP-1071), versions 0 and 1.
//!
//! The fields are declared in wire order. Version 1 adds the description of the topology (KIP-1331) and the
//! name of the assignor.

use kafka_protocol::messages::GroupId;
use kafka_protocol::protocol::StrBytes;

use super::declare::{declare_api, declare_structs};
pub use super::streams_group_heartbeat::{Endpoint, KeyValue, TaskIds, TaskOffset, TopicInfo};
pub use super::streams_topology_description::TopologyDescription;

declare_api!(89, StreamsGroupDescribeRequest => StreamsGroupDescribeResponse, 0..=1);

declare_structs! {
    pub struct StreamsGroupDescribeRequest {
        pub group_ids: Vec<GroupId>,
        pub include_authorized_operations: bool,
        pub include_topology_description: bool; versions 1..,
    }

    pub struct StreamsGroupDescribeResponse {
        /// How long the client is throttled.
        pub throttle_time_ms: i32,
        pub groups: Vec<DescribedGroup>,
    }

    pub struct DescribedGroup {
        pub error_code: i16,
        pub error_message: Option<StrBytes>,
        pub group_id: GroupId,
        pub group_state: StrBytes,
        pub group_epoch: i32,
        pub assignment_epoch: i32,
        pub topology: Option<Topology>,
        pub members: Vec<Member>,
        /// A bit for each operation; the default means that they were not asked for.
        pub authorized_operations: i32 = i32::MIN,
        pub topology_description: Option<TopologyDescription>; versions 1..,
        pub topology_description_status: i8; versions 1..,
        pub assignor_name: Option<StrBytes>; versions 1..,
    }

    pub struct Topology {
        pub epoch: i32,
        pub subtopologies: Option<Vec<Subtopology>>,
    }

    pub struct Subtopology {
        pub subtopology_id: StrBytes,
        pub source_topics: Vec<StrBytes>,
        pub repartition_sink_topics: Vec<StrBytes>,
        pub state_changelog_topics: Vec<TopicInfo>,
        pub repartition_source_topics: Vec<TopicInfo>,
    }

    pub struct Member {
        pub member_id: StrBytes,
        pub member_epoch: i32,
        pub instance_id: Option<StrBytes>,
        pub rack_id: Option<StrBytes>,
        pub client_id: StrBytes,
        pub client_host: StrBytes,
        pub topology_epoch: i32,
        pub process_id: StrBytes,
        pub user_endpoint: Option<Endpoint>,
        pub client_tags: Vec<KeyValue>,
        pub task_offsets: Vec<TaskOffset>,
        pub task_end_offsets: Vec<TaskOffset>,
        pub assignment: Assignment,
        pub target_assignment: Assignment,
        pub is_classic: bool,
    }

    pub struct Assignment {
        pub active_tasks: Vec<TaskIds>,
        pub standby_tasks: Vec<TaskIds>,
        pub warmup_tasks: Vec<TaskIds>,
    }
}
