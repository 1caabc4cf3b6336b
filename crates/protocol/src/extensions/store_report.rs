//! The state of the object store as one broker sees it, for which Kafka's protocol has no field. A DescribeLogDirs request
//! with the tagged field [`STORE_REPORT_TAG`] gets it as JSON in the same field of the response. Kafka ignores the field.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub const STORE_REPORT_TAG: i32 = 10_000;
/// The longest list in a report.
pub const REPORTED_NAMES_MAX: usize = 100;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct StoreReport {
    /// Why the broker cannot use the store at all.
    pub unusable: Option<String>,
    /// Whether that is because the cluster does not own the store.
    pub is_not_owner: bool,
    /// The broker has just started, and does not write until the controller has confirmed the ownership.
    pub is_waiting: bool,
    /// An operator has paused the store.
    pub is_paused: bool,
    /// Whether the broker is writing to the store, or may begin to.
    pub is_writing: bool,
    /// The error of each partition or checkpoint whose last update has failed.
    pub errors: BTreeMap<String, String>,
    /// The partitions that exceed `ottla.remote.max.lag.ms`, with the age in milliseconds of the oldest record that is
    /// not in the store.
    pub overdue: BTreeMap<String, u64>,
    /// The directories of the store with segments that are neither part of a log nor known to be deleted.
    pub unexplained: Vec<String>,
}
