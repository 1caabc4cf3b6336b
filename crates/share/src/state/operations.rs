//! What can be done with the stored state of one share partition.
//!
//! A new leader reads the state, which stores its leader epoch: so its read comes after the last write of
//! the leader before. Of these operations, only an initialization lowers the start offset, or changes the state epoch.

use std::cmp::Ordering;

use ottla_protocol::fields::OLD_STRING_BYTES_MAX;
use ottla_protocol::{ErrorCode, LeaderEpoch, Offset};
use ottla_statemachine::Timestamp;
use serde::{Deserialize, Serialize};

use super::machine::StoredPartition;
use super::{ShareCoordinatorState, ShareProgress, ShareSnapshot, ShareStateChange};
use crate::batches::StateBatches;
use crate::key::SharePartitionKey;

/// More than the limits of locks and of waiting records can lead to; a snapshot of them fits a batch.
const STATE_BATCHES_MAX: usize = 200_000;

/// The names are part of the protocol between brokers.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum ShareStateOperation {
    /// Forgets all deliveries, and starts at an offset.
    Initialize {
        state_epoch: i32,
        start_offset: Offset,
        /// Whether a state of the same epoch stays. Then a request that comes twice does no harm.
        is_idempotent: bool,
    },
    Read {
        leader_epoch: LeaderEpoch,
    },
    Write(StateWrite),
    /// Reads the state without batches, if there is one.
    Summarize,
    /// Deletes the state, unless it was initialized after this epoch.
    Delete {
        state_epoch: i32,
    },
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StateWrite {
    pub state_epoch: i32,
    pub leader_epoch: LeaderEpoch,
    /// Of the state that the writer has read: epochs begin again when a group is deleted.
    pub created_ms: Option<i64>,
    pub progress: ShareProgress,
}

/// With Kafka's messages. The names are part of the protocol between brokers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ShareStateError {
    #[error("The group id is too long.")]
    LongGroupId,
    #[error("The partition id cannot be a negative number.")]
    NegativePartition,
    #[error("The leader epoch cannot be a negative number.")]
    NegativeLeaderEpoch,
    #[error("The state epoch cannot be a negative number.")]
    NegativeStateEpoch,
    #[error(
        "The share group's progress was not saved: a range of records has invalid offsets, an invalid \
         delivery state or an invalid delivery count."
    )]
    MalformedBatch,
    #[error(
        "The share group's progress was not saved: the partition has too many separate ranges of \
         records to track."
    )]
    TooManyBatches,
    #[error("Operation on uninitialized share partition not allowed.")]
    Uninitialized,
    #[error("The leader epoch in the request is older than the epoch on the broker.")]
    FencedLeaderEpoch,
    #[error("The share coordinator rejected the request because the state epoch did not match.")]
    FencedStateEpoch,
}

impl ShareStateError {
    pub fn code(self) -> ErrorCode {
        match self {
            Self::FencedLeaderEpoch => ErrorCode::FencedLeaderEpoch,
            Self::FencedStateEpoch => ErrorCode::FencedStateEpoch,
            _ => ErrorCode::InvalidRequest,
        }
    }
}

/// What is written, and what was read.
type StateDecision = (Option<ShareStateChange>, Option<ShareSnapshot>);

impl ShareStateOperation {
    /// What is wrong with a request, whatever is stored.
    pub fn check(&self, key: &SharePartitionKey) -> Result<(), ShareStateError> {
        let (leader_epoch, state_epoch) = match self {
            Self::Initialize { state_epoch, .. } => (0, *state_epoch),
            Self::Read { leader_epoch } => (leader_epoch.0, 0),
            Self::Write(write) => (write.leader_epoch.0, write.state_epoch),
            Self::Summarize | Self::Delete { .. } => (0, 0),
        };
        let faults = [
            (key.partition < 0, ShareStateError::NegativePartition),
            (leader_epoch < 0, ShareStateError::NegativeLeaderEpoch),
            (state_epoch < 0, ShareStateError::NegativeStateEpoch),
            (
                key.group_id.len() > OLD_STRING_BYTES_MAX,
                ShareStateError::LongGroupId,
            ),
        ];
        let fault = faults.into_iter().find(|(has_it, _)| *has_it);
        fault.map_or(Ok(()), |(_, error)| Err(error))
    }

    pub(super) fn decide(
        self,
        state: &ShareCoordinatorState,
        key: &SharePartitionKey,
        now: Timestamp,
    ) -> Result<StateDecision, ShareStateError> {
        self.check(key)?;
        let stored = state.partitions.get(key);
        let summary = stored.map(|it| &it.summary);
        match self {
            Self::Initialize {
                state_epoch,
                start_offset,
                is_idempotent,
            } => match summary.map(|it| it.state_epoch.cmp(&state_epoch)) {
                Some(Ordering::Greater) => Err(ShareStateError::FencedStateEpoch),
                Some(Ordering::Equal) if is_idempotent => Ok((None, None)),
                _ => {
                    let first = first_snapshot(summary, state_epoch, start_offset, now);
                    Ok((Some(ShareStateChange::Snapshot(first)), None))
                }
            },
            Self::Read { leader_epoch } => {
                let stored = led_in(stored, leader_epoch)?;
                let is_new = leader_epoch > stored.summary.leader_epoch;
                let same = || stored.summary.progress.clone();
                let change = is_new.then(|| change(state, stored, leader_epoch, same(), now));
                Ok((change, Some(stored.snapshot())))
            }
            Self::Write(write) => {
                let stored = led_in(stored, write.leader_epoch)?;
                let progress = write.progress_after(stored)?;
                // A leader writes nothing to learn whether it still may.
                let is_news = progress != stored.summary.progress;
                let epoch = stored.summary.leader_epoch;
                let change = is_news.then(|| change(state, stored, epoch, progress, now));
                Ok((change, None))
            }
            Self::Summarize => Ok((None, summary.cloned())),
            Self::Delete { state_epoch } => {
                let is_meant = summary.is_some_and(|it| it.state_epoch <= state_epoch);
                Ok((is_meant.then_some(ShareStateChange::Tombstone), None))
            }
        }
    }
}

fn first_snapshot(
    before: Option<&ShareSnapshot>,
    state_epoch: i32,
    start_offset: Offset,
    now: Timestamp,
) -> ShareSnapshot {
    ShareSnapshot {
        snapshot_epoch: before.map_or(0, |it| it.snapshot_epoch.saturating_add(1)),
        state_epoch,
        leader_epoch: before.map_or(LeaderEpoch(0), |it| it.leader_epoch),
        created_ms: now.0,
        written_ms: now.0,
        progress: ShareProgress {
            start_offset,
            finished_count: if start_offset == Offset::NONE { -1 } else { 0 },
            batches: Vec::new(),
        },
    }
}

fn led_in(
    stored: Option<&StoredPartition>,
    leader_epoch: LeaderEpoch,
) -> Result<&StoredPartition, ShareStateError> {
    match stored {
        None => Err(ShareStateError::Uninitialized),
        Some(stored) if stored.summary.leader_epoch > leader_epoch => {
            Err(ShareStateError::FencedLeaderEpoch)
        }
        Some(stored) => Ok(stored),
    }
}

/// An update, or after many of them a snapshot that includes it.
fn change(
    state: &ShareCoordinatorState,
    stored: &StoredPartition,
    leader_epoch: LeaderEpoch,
    progress: ShareProgress,
    now: Timestamp,
) -> ShareStateChange {
    if stored.update_count < state.config.updates_per_snapshot {
        return ShareStateChange::Update {
            snapshot_epoch: stored.summary.snapshot_epoch,
            leader_epoch,
            progress,
        };
    }
    let mut after = stored.clone();
    after.summary.leader_epoch = leader_epoch;
    after.update(&progress);
    after.next_snapshot(now)
}

impl StateWrite {
    /// The start offset and count after this write, and those of its batches that still matter.
    fn progress_after(self, stored: &StoredPartition) -> Result<ShareProgress, ShareStateError> {
        let summary = &stored.summary;
        if summary.state_epoch > self.state_epoch
            || self.created_ms.is_some_and(|it| it != summary.created_ms)
        {
            return Err(ShareStateError::FencedStateEpoch);
        }
        // Each new batch can split one in two.
        if stored.batches.len() + 2 * self.progress.batches.len() > STATE_BATCHES_MAX {
            return Err(ShareStateError::TooManyBatches);
        }
        let position = |of: &ShareProgress| (of.start_offset, of.finished_count);
        let (start_offset, finished_count) =
            position(&summary.progress).max(position(&self.progress));
        let mut batches: StateBatches = self.progress.batches.into_iter().collect();
        batches.start_at(start_offset);
        Ok(ShareProgress {
            start_offset,
            finished_count,
            batches: batches.iter().copied().collect(),
        })
    }
}
