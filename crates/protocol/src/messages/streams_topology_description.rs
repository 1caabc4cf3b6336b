//! The description of the processors in a topology (KIP-1331), which StreamsGroupDescribe can carry, and
//! StreamsGroupTopologyDescriptionUpdate, version 0.
//!
//! The fields are declared in wire order.

use kafka_protocol::messages::GroupId;
use kafka_protocol::protocol::StrBytes;

use super::declare::{declare_api, declare_structs};

declare_api!(93, StreamsGroupTopologyDescriptionUpdateRequest => StreamsGroupTopologyDescriptionUpdateResponse, 0..=0);

declare_structs! {
    pub struct StreamsGroupTopologyDescriptionUpdateRequest {
        pub group_id: GroupId,
        pub member_id: StrBytes,
        pub topology_epoch: i32,
        pub topology_description: TopologyDescription,
    }

    pub struct StreamsGroupTopologyDescriptionUpdateResponse {
        pub throttle_time_ms: i32,
        pub error_code: i16,
        pub error_message: Option<StrBytes>,
    }

    pub struct TopologyDescription {
        pub subtopologies: Vec<TopologyDescriptionSubtopology>,
        pub global_stores: Vec<TopologyDescriptionGlobalStore>,
    }

    pub struct TopologyDescriptionSubtopology {
        pub subtopology_id: StrBytes,
        pub nodes: Vec<TopologyDescriptionNode>,
    }

    pub struct TopologyDescriptionGlobalStore {
        pub source: TopologyDescriptionNode,
        pub processor: TopologyDescriptionNode,
    }

    /// A source, processor or sink.
    pub struct TopologyDescriptionNode {
        pub name: StrBytes,
        pub node_type: i8,
        pub source_topics: Vec<StrBytes>,
        pub sink_topic: Option<StrBytes>,
        pub stores: Vec<StrBytes>,
        pub successors: Vec<StrBytes>,
    }
}
