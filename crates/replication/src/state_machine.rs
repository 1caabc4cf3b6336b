//! The state machine of a group: watermarks, log start and membership. It never reads records.

use std::io;
use std::sync::Arc;

use futures::{Stream, TryStreamExt};
use openraft::OptionalSend;
use openraft::alias::SnapshotOf;
use openraft::storage::{EntryResponder, RaftStateMachine};
use ottla_storage::{EntryKind, EntryMeta, Log, LogIndex, RaftOnly, SegmentSnapshot};
use parking_lot::Mutex;

use crate::codec::decode_membership;
use crate::entry::Payload;
use crate::replica::ReplicaState;
use crate::snapshot::{AppliedLogState, SnapshotBuilder, to_raft_snapshot};
use crate::type_config::TypeConfig;
use crate::types::{RaftLogId, SnapshotMeta, StoredMembership, to_raft_log_id};

/// The state machine of one group.
pub(crate) struct PartitionStateMachine {
    state: Arc<ReplicaState>,
    /// Shared with the snapshot builders. Lock order: before all locks of the replica's state.
    applied: Arc<Mutex<AppliedLogState>>,
}

impl PartitionStateMachine {
    /// Starts from the last entry that the log records as committed.
    ///
    /// # Errors
    /// The log's membership cannot be decoded.
    pub(crate) fn new(state: Arc<ReplicaState>) -> io::Result<PartitionStateMachine> {
        let log = &state.log;
        let ends = log.state();
        let last = log.read_committed().min(ends.last).max(ends.purged);
        // Also an uncommitted membership: it takes effect when it is appended.
        if let Some((_, bytes)) = ends.last.and_then(|last| log.last_membership(last.index)) {
            state.membership.set_members(&decode_membership(&bytes)?);
        }
        let mut applied = AppliedLogState {
            last,
            ..AppliedLogState::default()
        };
        if let Some(last) = last {
            if let Some((id, bytes)) = log.last_membership(last.index) {
                let membership = decode_membership(&bytes)?;
                applied.membership = StoredMembership::new(Some(to_raft_log_id(id)), membership);
            }
            let offset = match log.entry(last.index) {
                Some(meta) => meta.next_offset,
                None if ends.last == Some(last) => ends.log_end_offset,
                None => ends.log_start_offset.max(log.first_local_offset()),
            };
            state.commits.applied(last, offset);
            state.direct.applied_by_raft(last);
        }
        if let Some(purged) = ends.purged {
            applied.snapshot = log.snapshot_below(purged.index)?;
        }
        Ok(PartitionStateMachine {
            state,
            applied: Arc::new(Mutex::new(applied)),
        })
    }

    async fn apply_all(
        &mut self,
        mut entries: impl Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin,
    ) -> io::Result<()> {
        let mut high_watermark = self.state.commits.high_watermark();
        let (mut last, mut opened_term) = (None, None);
        while let Some((entry, responder)) = entries.try_next().await? {
            let id = entry.id();
            match entry.payload {
                Payload::Blank => opened_term = Some(id.term),
                Payload::Membership(membership) => {
                    self.state.membership.set_members(&membership);
                    self.applied.lock().membership =
                        StoredMembership::new(Some(to_raft_log_id(id)), membership);
                }
                Payload::Header(meta) => {
                    high_watermark = high_watermark.max(meta.next_offset);
                    apply_to_log(&self.state.log, &meta);
                }
                // It was applied directly.
                Payload::Unreadable => {}
                Payload::Proposed(_)
                | Payload::Received(_)
                | Payload::Gap(_)
                | Payload::Frame(_) => {
                    unreachable!("the log hands headers to the state machine")
                }
            }
            last = Some(id);
            if let Some(responder) = responder {
                responder.send(());
            }
        }
        if let Some(last) = last {
            self.applied.lock().last = Some(last);
            // First, so that the next batch of a producer that this answers can be appended directly.
            self.state.direct.applied_by_raft(last);
            self.state.commits.applied(last, high_watermark);
        }
        if let Some(term) = opened_term {
            self.state.leadership.term_established(term);
        }
        Ok(())
    }
}

impl RaftStateMachine<TypeConfig> for PartitionStateMachine {
    type SnapshotData = SegmentSnapshot;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> io::Result<(Option<RaftLogId>, StoredMembership)> {
        let applied = self.applied.lock();
        Ok((applied.last.map(to_raft_log_id), applied.membership.clone()))
    }

    fn apply<S>(&mut self, entries: S) -> impl Future<Output = io::Result<()>>
    where
        S: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        // The task of an idle group would otherwise keep room for it.
        Box::pin(self.apply_all(entries))
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        SnapshotBuilder {
            state: Arc::clone(&self.state),
            applied: Arc::clone(&self.applied),
        }
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        boundary: SegmentSnapshot,
    ) -> io::Result<()> {
        let _turn = self.state.direct.admit_change()?;
        let reset = {
            let (boundary, state) = (boundary.clone(), Arc::clone(&self.state));
            move |log: &Log| {
                log.reset_to(&boundary)?;
                state.commits.truncated(LogIndex::ZERO);
                Ok(())
            }
        };
        let failures = &self.state.log_failures;
        Box::pin(failures.retry_while_disk_full("reset to catch up with the leader", reset))
            .await?;
        let mut applied = self.applied.lock();
        applied.last = boundary.last;
        applied.membership = meta.last_membership.clone();
        self.state
            .membership
            .set_members(applied.membership.membership());
        if let Some(last) = boundary.last {
            self.state.commits.applied(last, boundary.next_offset);
            self.state.direct.applied_by_raft(last);
        }
        applied.snapshot = Some(boundary);
        Ok(())
    }

    async fn get_current_snapshot(
        &mut self,
    ) -> io::Result<Option<SnapshotOf<TypeConfig, SegmentSnapshot>>> {
        let mut snapshot = self.applied.lock().snapshot.clone();
        // The frames that list its segments come after it, and they have to be readable at once.
        let remote = self.state.log.remote_list();
        if let Some(snapshot) = snapshot.as_mut().filter(|_| remote.version > 0) {
            (snapshot.remote, snapshot.log_start_offset) =
                (remote, self.state.log.state().log_start_offset);
        }
        snapshot.map(to_raft_snapshot).transpose()
    }
}

/// Carries out what a committed entry changes in the log: its start offset or its remote list.
pub(crate) fn apply_to_log(log: &Log, entry: &EntryMeta) {
    match &entry.kind {
        EntryKind::RaftOnly(RaftOnly::LogStart { offset }) => log.advance_log_start(*offset),
        EntryKind::RaftOnly(RaftOnly::Remote(change)) => {
            log.change_remote_list(entry.id.term, change)
        }
        _ => {}
    }
}
