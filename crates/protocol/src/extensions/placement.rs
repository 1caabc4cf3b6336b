//! What Kafka's protocol has no field for: witnesses, and the moves of the balancer. A ListPartitionReassignments
//! request with the tagged field [`PLACEMENT_TAG`] gets this as JSON in the same field of the response. Kafka ignores it.
//!
//! An AlterPartitionReassignments request can have a [`ReplicaChoice`] as JSON in the same field.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::types::NodeId;

pub const PLACEMENT_TAG: i32 = 10_000;
pub const REPORTED_MOVES_MAX: usize = 100;

/// Who has chosen the brokers of a reassignment, and so whether the balancer may change them later.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ReplicaChoice {
    /// An administrator has. The balancer leaves the partition alone from now on.
    #[default]
    Manual,
    /// The placement rule has. The partition stays as automatic or as manual as it was.
    Planned,
    /// The replicas stay where they are, and the balancer may move them from now on.
    Released,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlacementReport {
    /// The broker with the witness, by topic and partition.
    pub witnesses: BTreeMap<String, BTreeMap<i32, NodeId>>,
    /// The last move of each partition; the newest [`REPORTED_MOVES_MAX`], oldest first.
    pub moves: Vec<ReportedMove>,
    /// The number of partitions that the cluster has not placed itself.
    pub fixed_partitions: usize,
    /// The topics of those partitions.
    #[serde(default)]
    pub fixed_topics: BTreeSet<String>,
    /// For each broker that is down, whether and when its replicas are rebuilt, in words.
    #[serde(default)]
    pub outages: BTreeMap<i32, String>,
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
