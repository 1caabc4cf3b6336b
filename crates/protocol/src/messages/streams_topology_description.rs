//! The description of the processors in a topology (KIP-1331), which StreamsGroupDescribe can carry.
//!
//! The fields are declared in wire order.

use kafka_protocol::protocol::StrBytes;

use super::declare::declare_structs;

declare_structs! {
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
