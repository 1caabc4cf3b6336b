//! What brokers and commands tell each other about disaster recovery, for which Kafka's protocol has no fields.
//!
//! A ListPartitionReassignments request with the tagged field [`RECOVERY_TAG`] gets a [`RecoveryReport`] as JSON in the
//! same field of the response. If the request's field is [`PLAN_ELECTIONS`], the report also says what unclean
//! elections would do. Kafka ignores the field.

use serde::{Deserialize, Serialize};

use crate::types::{LeaderEpoch, NodeId, Offset};

pub const RECOVERY_TAG: i32 = 10_001;
pub const PLAN_ELECTIONS: &[u8] = b"plan";

/// The decision that one replica continues its partition alone, although no majority has elected it. The other replicas
/// neither vote nor lead until their logs have an entry of `term`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForcedLeader {
    /// [`NodeId::NONE`] if the chosen replica has been lost since.
    pub node: NodeId,
    /// The term in which the replica makes itself the only voter. It is far above all terms of the former members.
    pub term: LeaderEpoch,
    /// The term and Raft index of the replica's last entry when it was chosen, or `None` if its log was empty.
    pub last_entry: Option<(LeaderEpoch, u64)>,
}

/// The decision that a partition serves no clients until its leader has loaded a manifest of its backup up to an offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupContinuation {
    pub manifest: u64,
    pub end_offset: Offset,
}

/// A backup that reaches beyond the surviving replicas of its partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlannedBackup {
    #[serde(flatten)]
    pub continuation: BackupContinuation,
    /// When the partition had these records.
    pub time_ms: i64,
    /// Why the partition cannot continue from it. It then becomes a kept backup.
    pub obstacle: Option<String>,
}

/// What a recovery does with a partition that cannot elect a leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionPlan {
    pub topic: String,
    pub partition: i32,
    pub action: PlannedAction,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<PlannedBackup>,
}

impl PartitionPlan {
    /// The offset at which the partition continues, if records beyond it may be lost.
    pub fn lossy_end(&self) -> Option<Offset> {
        let loaded = self.loaded_backup().map(|it| it.continuation.end_offset);
        loaded.or(self.lossy_end_of_replicas())
    }

    /// The backup that supplies the records beyond the surviving replica.
    pub fn loaded_backup(&self) -> Option<&PlannedBackup> {
        self.backup.as_ref().filter(|it| it.obstacle.is_none())
    }

    /// Like [`lossy_end`](Self::lossy_end), without the backup.
    pub fn lossy_end_of_replicas(&self) -> Option<Offset> {
        match self.action {
            PlannedAction::Continue {
                end_offset,
                is_lossless,
                ..
            } => (!is_lossless).then_some(end_offset),
            PlannedAction::StartEmpty { .. } => Some(Offset::ZERO),
            PlannedAction::StayOffline { .. } => None,
        }
    }
}

/// A committed offset that is beyond the end at which its partition would continue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupBeyondEnd {
    pub group: String,
    pub topic: String,
    pub partition: i32,
    pub offset: Offset,
    pub end: Offset,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PlannedAction {
    /// The most up-to-date surviving replica becomes the leader.
    Continue {
        broker: NodeId,
        end_offset: Offset,
        /// The newest timestamp among its records.
        newest_timestamp_ms: Option<i64>,
        /// The first offset of the oldest transaction that is open at the end of its log.
        open_transaction_offset: Option<Offset>,
        /// The end of the committed records at the latest, if enough voters survive to tell.
        committed_end_max: Option<Offset>,
        /// Whether the surviving voters prove that it has every committed record.
        is_lossless: bool,
    },
    /// No replica survives, and the partition starts again with an empty log.
    StartEmpty {
        broker: NodeId,
    },
    StayOffline {
        reason: String,
    },
}

/// What one broker knows about copies, lost records and recoveries.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RecoveryReport {
    /// The directories in which this broker has saved records that were truncated although they had been committed.
    pub saved_logs: Vec<String>,
    /// Whether `ottla.peer.seeds` names no other broker.
    pub lacks_seeds: bool,
    /// Another cluster that has recently expected one of its brokers at this broker's address.
    pub calling_cluster: Option<String>,
    /// The brokers whose copies this broker has recently rejected.
    pub rejected_copies: Vec<NodeId>,
    /// The partitions whose leader was forced, and whose other replicas have not caught up yet.
    pub forced: Vec<(String, i32)>,
    /// The partitions that cannot elect a leader, if the request asked for them.
    pub elections: Vec<PartitionPlan>,
}
