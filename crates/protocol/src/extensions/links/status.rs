//! What brokers report about a link. DescribeConfigs returns it as read-only configs whose values are JSON.

use serde::{Deserialize, Serialize};

use super::selects;
use crate::extensions::state::StateKind;
use crate::{LeaderEpoch, Offset};

/// Followed by a topic's name: a [`LinkedTopicStatus`].
pub const TOPIC_STATUS_PREFIX: &str = "status.topic.";
/// Followed by `TOPIC-PARTITION`: a [`MirrorStatus`]. Each broker describes the partitions that it leads.
pub const PARTITION_STATUS_PREFIX: &str = "status.partition.";
/// A [`LinkReport`]. Only the controller has it.
pub const REPORT: &str = "status.report";

/// A topic that is or was a mirror of the link.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default)]
pub struct LinkedTopicStatus {
    pub is_mirror: bool,
    pub partitions: usize,
    /// The ID of the topic that it copies or has copied.
    pub source_id: Option<String>,
}

#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default)]
pub struct MirrorStatus {
    pub state: MirrorState,
    /// Why it is waiting or has stopped.
    pub reason: Option<String>,
    /// Only the link can write to the partition, and no transaction of a local producer is open.
    pub is_read_only: bool,
    pub leader_epoch: LeaderEpoch,
    /// If it has stopped because it has records that the source lacks: the leader epoch of its last batch.
    pub diverged_epoch: Option<LeaderEpoch>,
    /// It waits because the source has no such partition, or one that is no copy of this one.
    pub is_unrelated: bool,
    /// The high watermark here. After a promotion, where the copied records end.
    pub end_offset: Offset,
    /// The source's high watermark when it last responded.
    pub source_end_offset: Option<Offset>,
    /// How long ago that was.
    pub contact_age_ms: Option<i64>,
    /// The age of the newest copied record if the source has more, or else 0. It is `None` if the lag is unknown.
    pub lag_ms: Option<i64>,
}

impl MirrorStatus {
    /// Whether it can follow the source only after its records have been set aside.
    pub fn needs_rejoin(&self) -> bool {
        self.state == MirrorState::Stopped || (self.is_unrelated && self.is_read_only)
    }

    /// The offsets that are still to be copied. It is `None` unless the source is responding.
    pub fn lag(&self) -> Option<u64> {
        self.last_known_lag()
            .filter(|_| self.state == MirrorState::Following)
    }

    pub fn last_known_lag(&self) -> Option<u64> {
        Some(
            self.source_end_offset?
                .0
                .saturating_sub(self.end_offset.0)
                .try_into()
                .unwrap_or(0),
        )
    }
}

/// Ordered by how much attention each needs.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum MirrorState {
    Promoted,
    Following,
    Promoting,
    Paused,
    #[default]
    Starting,
    /// It continues by itself when the cause is gone.
    Waiting,
    /// It needs a failover or a rejoin.
    Stopped,
}

impl MirrorState {
    pub const ALL: [MirrorState; 7] = [
        MirrorState::Promoted,
        MirrorState::Following,
        MirrorState::Promoting,
        MirrorState::Paused,
        MirrorState::Starting,
        MirrorState::Waiting,
        MirrorState::Stopped,
    ];

    pub fn name(self) -> &'static str {
        match self {
            MirrorState::Promoted => "promoted",
            MirrorState::Following => "following",
            MirrorState::Promoting => "promoting",
            MirrorState::Paused => "paused",
            MirrorState::Starting => "starting",
            MirrorState::Waiting => "waiting",
            MirrorState::Stopped => "stopped",
        }
    }
}

/// The result of the controller's latest round, in which it copies everything but records.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default)]
pub struct LinkReport {
    /// The value of the config `request` when the round began. It has the kind `check` if an ordinary round has run instead.
    pub request: String,
    /// Why the source could not be read at all.
    pub source_error: Option<String>,
    /// The ID of the cluster at the source's address, if that is another one.
    pub other_cluster_id: Option<String>,
    /// What should have been copied, and was not.
    pub problems: Vec<String>,
    /// What the link leaves out on purpose.
    pub notes: Vec<String>,
    /// The offsets of groups were read in this round and have been committed here.
    pub has_copied_offsets: bool,
    /// Some of the groups that have members in the source.
    pub active_in_source: Vec<String>,
    /// Some of the groups whose offsets were not copied because they have members here.
    pub active_here: Vec<String>,
    /// In what the clusters still differ. Each is also among the problems or the notes.
    pub differences: Vec<LinkDifference>,
    /// Whether the link treats the clusters as a primary and its standby. `None` until a round has found that out.
    pub is_paired: Option<bool>,
    /// The source's link to this cluster has the role of the primary.
    pub is_source_primary: bool,
    /// Both clusters have a part in a switchover that has not ended.
    pub has_unfinished_switchover: bool,
    /// When the offsets that all groups have here were read, by the controller's clock. It is `None` if none are copied.
    pub offsets_read_ms: Option<i64>,
    /// How long ago that was when the link was described.
    pub offsets_age_ms: Option<i64>,
    /// Otherwise, this controller has not copied any yet, and they are older than the two fields above say.
    pub knows_offsets_age: bool,
    /// A topic that both clusters have is writable here.
    pub leads_shared_topics: bool,
    /// Why newer offsets are not committed yet.
    pub offsets_obstacle: Option<String>,
    /// If this round has left no difference in the schemas: when it began to read them, by the cluster's time.
    pub schemas_read_ms: Option<i64>,
}

/// Something that an application would find changed after a promotion.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct LinkDifference {
    pub kind: StateKind,
    /// The mirror that it concerns. Without one, it concerns all.
    pub topic: Option<String>,
    pub remedy: Remedy,
    /// What differs, and what to do.
    pub text: String,
}

/// What ends a difference, as far as a command has to know.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Remedy {
    /// It usually ends by itself.
    Wait,
    Rejoin,
    /// The operator chooses between the offsets of the source and those here.
    ChooseOffsets,
    /// Records name schemas that this cluster lacks, so that even a failover needs the operator's consent.
    CopySchemas,
    #[serde(other)]
    Other,
}

impl LinkDifference {
    /// Whether it concerns a topic that fits one of a command's patterns.
    pub fn concerns(&self, patterns: &[String]) -> bool {
        self.topic.as_ref().is_none_or(|it| selects(patterns, it))
    }
}
