//! What a run with all features has observed, beyond what the clients of each feature record.

use std::collections::{BTreeMap, BTreeSet};

use crate::history::{PartitionName, RecordValue};
use crate::link_history::LinkedLog;

#[derive(Debug, Clone, Default)]
pub struct EverythingHistory {
    /// The committed records of each tiered partition at the end, in the cluster and in its standby.
    pub copies: BTreeMap<PartitionName, (LinkedLog, LinkedLog)>,
    /// Whether each record that was sent to the topic with schema validation is valid.
    pub is_valid: BTreeMap<RecordValue, bool>,
    /// Those that the topic has acknowledged.
    pub accepted: BTreeSet<RecordValue>,
}
