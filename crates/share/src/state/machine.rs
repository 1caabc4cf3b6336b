//! The share coordinator of one partition of `__share_group_state`, as a state machine.

use std::collections::{BTreeMap, BTreeSet};

use ottla_protocol::{Offset, TopicId};
use ottla_statemachine::{Outbox, StateMachine, Timestamp};

use super::{
    ShareProgress, ShareSnapshot, ShareStateChange, ShareStateError, ShareStateOperation,
    ShareStateRecord,
};
use crate::batches::{StateBatch, StateBatches};
use crate::key::SharePartitionKey;

#[derive(Debug)]
pub enum ShareStateMachine {}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShareCoordinatorConfig {
    /// `share.coordinator.snapshot.update.records.per.snapshot`
    pub updates_per_snapshot: usize,
    /// `share.coordinator.cold.partition.snapshot.interval.ms`
    pub cold_snapshot_ms: i64,
}

/// The result of replaying the log. No record reads or changes the settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareCoordinatorState {
    pub(super) config: ShareCoordinatorConfig,
    pub(super) partitions: BTreeMap<SharePartitionKey, StoredPartition>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct StoredPartition {
    /// With all updates, but without batches.
    pub(super) summary: ShareSnapshot,
    pub(super) batches: StateBatches,
    /// Where its snapshot is in the log, and how many updates follow.
    pub(super) snapshot_offset: Offset,
    pub(super) update_count: usize,
}

#[derive(Clone, Debug)]
pub enum ShareStateInput {
    Operation(SharePartitionKey, ShareStateOperation),
    /// All share partitions, without batches.
    List,
    TopicsDeleted(BTreeSet<TopicId>),
    /// These partitions are about to continue at these offsets, so what is known about later records is forgotten.
    LowerOffsets(BTreeMap<(TopicId, i32), Offset>),
    /// Writes old snapshots again, so that the log before them is not needed any more.
    Prune,
}

/// The reply to the input of the same name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShareStateReply {
    /// The state, if the operation reads it.
    Operation(Result<Option<ShareSnapshot>, ShareStateError>),
    List(Vec<(SharePartitionKey, ShareSnapshot)>),
    TopicsDeleted {
        /// If not, the rest did not fit the batch: send the input again.
        is_complete: bool,
    },
    LowerOffsets {
        /// If not, the rest did not fit the batch: send the input again.
        is_complete: bool,
    },
    Prune {
        /// No record below is needed.
        needed_from: Offset,
    },
}

impl ShareCoordinatorState {
    /// The state of an empty log.
    pub fn new(config: ShareCoordinatorConfig) -> Self {
        Self {
            config,
            partitions: BTreeMap::new(),
        }
    }
}

impl StoredPartition {
    pub(super) fn snapshot(&self) -> ShareSnapshot {
        let mut snapshot = self.summary.clone();
        snapshot.progress.batches = self.batches.iter().copied().collect();
        snapshot
    }

    /// The snapshot that follows the last one.
    pub(super) fn next_snapshot(&self, now: Timestamp) -> ShareStateChange {
        ShareStateChange::Snapshot(ShareSnapshot {
            snapshot_epoch: self.summary.snapshot_epoch.saturating_add(1),
            written_ms: now.0,
            ..self.snapshot()
        })
    }

    /// The snapshot without the records from `end` on, if that differs. Its time of creation fences an earlier leader.
    fn ending_at(&self, end: Offset, now: Timestamp) -> Option<ShareStateChange> {
        let start_offset = self.summary.progress.start_offset;
        if start_offset <= end && self.batches.iter().all(|it| it.end <= end) {
            return None;
        }
        let kept = self.batches.iter().filter(|it| it.first < end);
        let batches = Vec::from_iter(kept.map(|it| StateBatch {
            end: it.end.min(end),
            ..*it
        }));
        let finished = batches.iter().filter(|it| it.state.is_finished());
        let finished_count: i64 = finished.map(|it| it.end - it.first).sum();
        Some(ShareStateChange::Snapshot(ShareSnapshot {
            snapshot_epoch: self.summary.snapshot_epoch.saturating_add(1),
            created_ms: now.0,
            written_ms: now.0,
            progress: ShareProgress {
                start_offset: start_offset.min(end),
                finished_count: i32::try_from(finished_count).unwrap_or(i32::MAX),
                batches,
            },
            ..self.summary.clone()
        }))
    }

    pub(super) fn update(&mut self, progress: &ShareProgress) {
        let own = &mut self.summary.progress;
        own.start_offset = own.start_offset.max(progress.start_offset);
        own.finished_count = progress.finished_count;
        for batch in &progress.batches {
            self.batches.merge(*batch);
        }
        self.batches.start_at(own.start_offset);
    }
}

impl StateMachine for ShareStateMachine {
    type State = ShareCoordinatorState;
    type VolatileState = ();
    type Input = ShareStateInput;
    type Record = ShareStateRecord;
    type Reply = ShareStateReply;
    type TimerKey = ();

    fn start(_: &ShareCoordinatorState, _: Timestamp, _: &mut Outbox<Self>) {}

    fn step(
        state: &ShareCoordinatorState,
        (): &mut (),
        now: Timestamp,
        input: ShareStateInput,
        out: &mut Outbox<Self>,
    ) {
        let mut all = state.partitions.iter();
        let reply = match input {
            ShareStateInput::Operation(key, operation) => {
                let decided = operation.decide(state, &key, now);
                ShareStateReply::Operation(decided.map(|(change, read)| {
                    out.extend(change.map(|change| ShareStateRecord { key, change }));
                    read
                }))
            }
            ShareStateInput::List => {
                let summaries = all.map(|(key, stored)| (key.clone(), stored.summary.clone()));
                ShareStateReply::List(summaries.collect())
            }
            ShareStateInput::TopicsDeleted(topics) => ShareStateReply::TopicsDeleted {
                is_complete: all.all(|(key, _)| {
                    !topics.contains(&key.topic_id)
                        || try_append(key, ShareStateChange::Tombstone, out)
                }),
            },
            ShareStateInput::LowerOffsets(ends) => ShareStateReply::LowerOffsets {
                is_complete: all.all(|(key, stored)| {
                    let end = ends.get(&(key.topic_id, key.partition));
                    let change = end.and_then(|end| stored.ending_at(*end, now));
                    change.is_none_or(|change| try_append(key, change, out))
                }),
            },
            ShareStateInput::Prune => ShareStateReply::Prune {
                needed_from: prune(state, now, out),
            },
        };
        out.reply(reply);
    }

    fn apply(state: &mut ShareCoordinatorState, at: Offset, record: &ShareStateRecord) {
        match &record.change {
            ShareStateChange::Snapshot(snapshot) => {
                let mut summary = snapshot.clone();
                let batches = std::mem::take(&mut summary.progress.batches);
                let stored = StoredPartition {
                    summary,
                    batches: batches.into_iter().collect(),
                    snapshot_offset: at,
                    update_count: 0,
                };
                state.partitions.insert(record.key.clone(), stored);
            }
            ShareStateChange::Update {
                leader_epoch,
                progress,
                ..
            } => {
                // Otherwise its snapshot was pruned, and a later one follows.
                if let Some(stored) = state.partitions.get_mut(&record.key) {
                    stored.summary.leader_epoch = stored.summary.leader_epoch.max(*leader_epoch);
                    stored.update_count += 1;
                    stored.update(progress);
                }
            }
            ShareStateChange::Tombstone => _ = state.partitions.remove(&record.key),
        }
    }

    fn size_bytes(record: &ShareStateRecord) -> usize {
        record.size_bytes_max()
    }
}

/// The oldest snapshots come first, so that what does not fit is next time's turn. A log that has
/// nothing but snapshots that are in use is left alone.
fn prune(
    state: &ShareCoordinatorState,
    now: Timestamp,
    out: &mut Outbox<ShareStateMachine>,
) -> Offset {
    let end = out.next_offset();
    let mut by_age: Vec<_> = state.partitions.iter().collect();
    by_age.sort_by_key(|(_, stored)| stored.snapshot_offset);
    let oldest = by_age.first().map_or(end, |(_, it)| it.snapshot_offset);
    if oldest.plus(by_age.len()) == end {
        return oldest;
    }
    let kept = by_age.into_iter().find(|(key, stored)| {
        let age_ms = now.since_ms(Timestamp(stored.summary.written_ms));
        (0..state.config.cold_snapshot_ms).contains(&age_ms)
            || !try_append(key, stored.next_snapshot(now), out)
    });
    kept.map_or(end, |(_, stored)| stored.snapshot_offset)
}

fn try_append(
    key: &SharePartitionKey,
    change: ShareStateChange,
    out: &mut Outbox<ShareStateMachine>,
) -> bool {
    let key = key.clone();
    let record = [ShareStateRecord { key, change }];
    let fits = out.fits(&record);
    if fits {
        out.extend(record);
    }
    fits
}
