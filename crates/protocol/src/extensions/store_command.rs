//! The requests behind `ottla store` and `ottla restore`, for which Kafka's protocol has no API. A DescribeLogDirs request carries a
//! [`StoreCommand`] as JSON in the tagged field [`STORE_COMMAND_TAG`]. The same field of the response has the result as
//! JSON, or the text of the error if the response has an error code. Kafka ignores the field.
//!
//! Each request does a bounded amount of work on segments and can be repeated. The command line drives the steps.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::{NodeId, Offset, TopicId};

pub const STORE_COMMAND_TAG: i32 = 10_002;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum StoreCommand {
    /// Returns a [`StoreDescription`].
    Describe,
    /// Returns each [`StoreDirectory`] that the store has or should have, except those of deleted topics.
    ListDirectories,
    Pause,
    /// For the partition's leader. Returns a [`SegmentCheck`].
    CheckSegments {
        directory: DirectoryId,
        from: Offset,
    },
    /// The first step of an adoption, which leaves the store paused. It fails unless the store still has this owner.
    Claim {
        owner: Option<StoredOwner>,
    },
    /// The second step, for the leader of each partition that has newer objects in the store.
    Supersede(DirectoryId),
    /// The last step, for every broker.
    Resume,
    /// For the partition's leader, if the directory is used. Returns a [`PrunedDirectory`]. Without `dry_run`, repeat it
    /// until nothing more is deleted.
    Prune {
        directory: DirectoryId,
        dry_run: bool,
        /// The kept backups that are deleted although they were never restored.
        #[serde(default)]
        kept: Vec<u64>,
    },
    /// Returns a [`RestoredTopic`].
    RestoreTopic(RestoreTopic),
    /// Returns each [`RestorableTopic`].
    ListTopics,
    /// For the leader of a partition whose restore waits for a lost object. Returns an [`AbandonedRestore`]. With `at`, the
    /// partition continues there, provided that this is still the end of its log.
    AbandonRestore {
        directory: DirectoryId,
        at: Option<Offset>,
    },
    /// Notes that the kept backup with this number has been restored completely, so that it may be pruned.
    MarkRestored {
        directory: DirectoryId,
        number: u64,
    },
    /// Returns the number and the [`RestoreProgress`](super::store_report::RestoreProgress) of each partition of a topic
    /// that the broker leads.
    DescribeRestore(String),
    /// Asks for a round of backups that begins at or after a time, or now. Returns a [`RequestedRound`].
    BackUp {
        since_ms: Option<i64>,
    },
}

impl StoreCommand {
    /// What the command changes, for the audit log; `None` if it only reads.
    pub fn change(&self) -> Option<String> {
        match self {
            StoreCommand::Describe
            | StoreCommand::ListDirectories
            | StoreCommand::CheckSegments { .. }
            | StoreCommand::DescribeRestore(_)
            | StoreCommand::ListTopics
            | StoreCommand::AbandonRestore { at: None, .. }
            | StoreCommand::BackUp { since_ms: Some(_) }
            | StoreCommand::Prune { dry_run: true, .. }
            | StoreCommand::RestoreTopic(RestoreTopic { dry_run: true, .. }) => None,
            StoreCommand::BackUp { since_ms: None } => Some("back up".to_owned()),
            StoreCommand::Pause => Some("pause".to_owned()),
            StoreCommand::Claim { .. } => Some("adopt".to_owned()),
            StoreCommand::Supersede(directory) => Some(format!("adopt {directory}")),
            StoreCommand::Resume => Some("resume".to_owned()),
            StoreCommand::Prune { directory, .. } => Some(format!("prune {directory}")),
            StoreCommand::AbandonRestore {
                directory,
                at: Some(end),
            } => Some(format!("end the restore of {directory} at offset {end}")),
            StoreCommand::MarkRestored { directory, number } => {
                Some(format!("mark backup {number} in {directory} as restored"))
            }
            StoreCommand::RestoreTopic(restore) => Some(format!(
                "restore topic {} as {}",
                restore.topic, restore.name
            )),
        }
    }
}

/// The store as one broker finds it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreDescription {
    pub url: String,
    pub owner: Option<StoredOwner>,
    pub relation: StoreRelation,
    /// Whether this broker writes to the store.
    pub is_writable: bool,
    pub is_paused: bool,
    /// For how much longer the owner counts as running.
    pub owner_alive_ms: u64,
    /// Changes whenever the owner says that it is running.
    pub owner_alive_until_ms: i64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredOwner {
    pub cluster_id: String,
    pub generation: u64,
}

/// How the owner in the store compares with the cluster's metadata.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StoreRelation {
    Owned,
    NoOwner,
    OtherCluster,
    /// The store has a proof that the metadata lacks.
    ClusterBehind,
    /// The store lacks proofs that the cluster has written.
    StoreBehind,
}

/// The directory of a partition in the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct DirectoryId {
    pub topic_id: TopicId,
    pub partition: i32,
    /// It has the partition's backup, and not its tiered segments.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_backup: bool,
}

impl std::fmt::Display for DirectoryId {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            formatter,
            "v1/{}/{}/{}",
            if self.is_backup { "backups" } else { "topics" },
            self.topic_id.0.simple(),
            self.partition
        )
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreDirectory {
    pub id: DirectoryId,
    /// The topic's name, if the cluster or the store knows it.
    pub topic: Option<String>,
    /// Whether it belongs to a partition of the cluster that is or was tiered, or is backed up.
    pub is_used: bool,
    pub leader: Option<NodeId>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SegmentCheck {
    pub checked: usize,
    /// The keys of the objects that are missing or damaged.
    pub missing: Vec<String>,
    /// Where the check continues; `None` at the end of the partition.
    pub next: Option<Offset>,
    pub log_end: Offset,
    /// At the end of the partition: if the store has objects that are newer than the cluster's list, the offset at
    /// which its newest manifest ends.
    pub newer_end: Option<Offset>,
}

/// The objects that were deleted from a directory, or that would be.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PrunedDirectory {
    pub objects: usize,
    /// How many of the objects contain records.
    pub segments: usize,
    pub first_offset: Option<Offset>,
    /// The kept backups that stay, because they were neither restored nor named.
    #[serde(default)]
    pub spared: Vec<KeptBackup>,
}

/// An earlier backup of a partition, which its log did not continue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptBackup {
    /// That of its manifest.
    pub number: u64,
    /// `None` if the manifest is missing or damaged.
    pub offsets: Option<Range<Offset>>,
    pub time_ms: i64,
    pub was_restored: bool,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct RestoreTopic {
    pub topic: String,
    /// Selects the topic instead of its name.
    pub id: Option<TopicId>,
    /// The name of the new topic.
    pub name: String,
    /// Overrides of the saved configs.
    pub configs: Vec<(String, String)>,
    pub accepts_loss: bool,
    /// Selects the kept backup that reaches furthest in each partition.
    #[serde(default)]
    pub uses_kept: bool,
    /// Selects kept backups by their partition and number.
    #[serde(default)]
    pub kept: Vec<(i32, u64)>,
    /// Selects the last round of backups that was complete at this time.
    #[serde(default)]
    pub time_ms: Option<i64>,
    pub dry_run: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoredTopic {
    pub source_id: TopicId,
    pub source_state: SourceState,
    /// An earlier request has created the topic. `configs` is then empty, and `partitions` has a default entry for each
    /// partition if the topic is still being loaded from a backup.
    pub was_restored_before: bool,
    pub partitions: Vec<RestoredPartition>,
    pub configs: Vec<(String, String)>,
    /// The `retention.ms` that is turned off, because it would delete restored records at once.
    #[serde(default)]
    pub disabled_retention_ms: Option<i64>,
    /// The beginning of the round that was selected, or else of the round that `positions` are from.
    #[serde(default)]
    pub round_ms: Option<i64>,
    /// Empty unless the topic gets its former name. The command line commits them.
    #[serde(default)]
    pub positions: Vec<RestoredPosition>,
}

/// What is left of a partition whose backup has lost an object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AbandonedRestore {
    /// It is empty if the loaded records are only a part of a compacted log, with outdated values.
    pub offsets: Range<Offset>,
    pub backup_end: Offset,
}

/// A topic that the store or its cluster knows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestorableTopic {
    /// `None` if the topic was deleted before its name was saved.
    pub name: Option<String>,
    pub id: TopicId,
    pub state: SourceState,
    /// It is up to a few minutes after the deletion.
    pub deleted_ms: Option<i64>,
    /// Whether the store has a backup or tiered segments of it.
    pub has_records: bool,
    pub rounds: Option<TopicRounds>,
}

/// The rounds of backups that have a topic, by the times at which they were complete.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicRounds {
    pub count: usize,
    pub first_ms: i64,
    pub last_ms: i64,
}

/// Where a group, a share group or a job continues in a partition of a restored topic.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoredPosition {
    pub group: String,
    pub is_share: bool,
    pub partition: i32,
    pub offset: Offset,
    pub metadata: String,
}

/// What the cluster knows of a topic in the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SourceState {
    Existing,
    Deleted,
    Unknown,
}

impl std::fmt::Display for SourceState {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(match self {
            SourceState::Existing => "still exists",
            SourceState::Deleted => "deleted",
            SourceState::Unknown => "unknown to this cluster",
        })
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoredPartition {
    pub start: Offset,
    pub end: Offset,
    /// The time of the newest record; `None` without records.
    pub newest_ms: Option<i64>,
    /// The time from which retention counts for the object that expires first.
    #[serde(default)]
    pub oldest_ms: Option<i64>,
    pub missing_segments: usize,
    /// If the records come from a backup, the time at which the partition had them.
    #[serde(default)]
    pub backup_ms: Option<i64>,
    /// A sentence that names the first object of the backup that is missing or damaged.
    #[serde(default)]
    pub damage: Option<String>,
    #[serde(default)]
    pub kept: Vec<KeptBackup>,
    /// The number of the manifest that is restored, unless that is the newest.
    #[serde(default)]
    pub selected: Option<u64>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestedRound {
    /// The time to name in the next request.
    pub since_ms: i64,
    pub is_complete: bool,
    /// How many partitions are backed up.
    pub partitions: usize,
    pub progress: super::store_report::RoundProgress,
}
