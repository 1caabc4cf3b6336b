//! What Kafka's protocol has no field for: witnesses, and the moves of the balancer. A ListPartitionReassignments
//! request with the tagged field [`PLACEMENT_TAG`] gets this as JSON in the same field of the response. Kafka ignores it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::types::NodeId;

pub const PLACEMENT_TAG: i32 = 10_000;
pub const REPORTED_MOVES_MAX: usize = 100;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlacementReport {
    /// The broker with the witness, by topic and partition.
    pub witnesses: BTreeMap<String, BTreeMap<i32, NodeId>>,
    /// The last move of each partition; the newest [`REPORTED_MOVES_MAX`], oldest first.
    pub moves: Vec<ReportedMove>,
    /// The number of partitions that the cluster has not placed itself.
    pub fixed_partitions: usize,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportedMove {
    pub topic: String,
    pub partition: i32,
    pub time_ms: i64,
    pub explanation: String,
    pub is_complete: bool,
}

impl PlacementReport {
    pub fn witness(&self, topic: &str, partition: i32) -> Option<NodeId> {
        self.witnesses.get(topic)?.get(&partition).copied()
    }
}
