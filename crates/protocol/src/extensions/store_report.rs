//! The state of the object store as one broker sees it, for which Kafka's protocol has no field. A DescribeLogDirs request
//! with the tagged field [`STORE_REPORT_TAG`] gets it as JSON in the same field of the response. Kafka ignores the field.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

pub const STORE_REPORT_TAG: i32 = 10_000;
/// The topic config, and the broker setting that is its default.
pub const BACKUP: &str = "ottla.remote.backup";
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
    /// `None` if no topic is backed up.
    pub backup: Option<BackupReport>,
    /// The partitions whose backup has records that their log lacks.
    pub kept_backups: Vec<String>,
    /// The partitions that serve nobody until their backup is loaded.
    pub restores: BTreeMap<String, RestoreProgress>,
    /// For each topic that a restore would leave empty, the groups of this broker that depend on it.
    pub dependent_groups: BTreeMap<String, BTreeSet<String>>,
}

/// The rounds in which topics are backed up.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BackupReport {
    /// How long ago the last complete round began; `None` before the first one is complete.
    pub age_ms: Option<u64>,
    /// Whether no round has been completed for several intervals.
    pub is_overdue: bool,
    pub round: RoundProgress,
}

/// The round that is running. All is empty between rounds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RoundProgress {
    pub partitions: usize,
    /// How many of them the round is waiting for.
    pub remaining: usize,
    /// The names of some of those.
    pub delaying: Vec<String>,
    /// Why the controller cannot begin or complete the round.
    pub error: Option<String>,
}

/// How far a partition has been restored from its backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RestoreProgress {
    pub percent: u8,
    /// Why the last attempt has failed. It is repeated.
    pub error: Option<String>,
}
