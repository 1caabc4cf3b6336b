//! State derived from the frames of a log in order: positions, epochs, terms, producers,
//! transactions, memberships. It is changed only by [`DerivedState::apply`], for appends, in recovery and
//! when frames are replayed after a truncation, so that all three get the same result.

use bytes::Bytes;
use ottla_protocol::Offset;
use ottla_protocol::records::{Batch, EndTransactionMarker};

use crate::entry::{EntryKind, EntryMeta};
use crate::epochs::{EpochTable, TermTable};
use crate::frame::{Frame, RaftOnly, RaftOnlyError};
use crate::producer_states::ProducerStates;
use crate::transactions::{AbortedTxn, CompletedTransaction, UnstableTransactions};
use crate::{LogId, LogIndex, MirrorLog, MirrorPhase, SegmentSnapshot};

#[derive(Debug, Clone, Default)]
pub(crate) struct DerivedState {
    pub(crate) last: Option<LogId>,
    pub(crate) next_offset: Offset,
    pub(crate) epochs: EpochTable,
    pub(crate) terms: TermTable,
    pub(crate) producers: ProducerStates,
    pub(crate) transactions: UnstableTransactions,
    /// Ascending; the oldest may be before the log's start.
    pub(crate) memberships: Vec<(LogId, Bytes)>,
    /// Among the frames that were applied to this value.
    pub(crate) last_remote_change: Option<LogIndex>,
    /// Set if the log is or was that of a mirror.
    pub(crate) mirror: Option<Box<MirrorLog>>,
}

/// Result of applying a frame.
#[derive(Debug)]
pub(crate) struct AppliedFrame {
    pub(crate) meta: EntryMeta,
    /// Set for a marker that aborts a transaction.
    pub(crate) aborted: Option<AbortedTxn>,
}

impl DerivedState {
    pub(crate) fn from_snapshot(snapshot: &SegmentSnapshot) -> DerivedState {
        let producers = &snapshot.producers;
        DerivedState {
            last: snapshot.last,
            next_offset: snapshot.next_offset,
            epochs: EpochTable::from_entries(snapshot.epochs.clone()),
            terms: TermTable::from_entries(snapshot.terms.clone()),
            producers: ProducerStates::from_entries(producers),
            transactions: UnstableTransactions::from_entries(producers, &snapshot.completed),
            memberships: snapshot.membership.iter().cloned().collect(),
            last_remote_change: None,
            mirror: snapshot.mirror.clone(),
        }
    }

    pub(crate) fn snapshot(&self, log_start_offset: Offset) -> SegmentSnapshot {
        SegmentSnapshot {
            last: self.last,
            next_offset: self.next_offset,
            log_start_offset,
            membership: self.memberships.last().cloned(),
            epochs: self.epochs.entries().to_vec(),
            terms: self.terms.entries().to_vec(),
            producers: self.producers.entries(),
            completed: self.transactions.completed().to_vec(),
            remote: Default::default(),
            mirror: self.mirror.clone(),
        }
    }

    pub(crate) fn next_index(&self) -> LogIndex {
        self.last.map_or(LogIndex::ZERO, |id| id.index + 1)
    }

    /// Applies the frame at the next index. The caller has checked its position and checksum.
    ///
    /// # Errors
    /// The private bytes of a raft-only frame are unknown; nothing was changed.
    pub(crate) fn apply(&mut self, frame: &Frame) -> Result<AppliedFrame, RaftOnlyError> {
        let header = &frame.header;
        let meta = EntryMeta::from_frame(self.next_index(), frame)?;
        let aborted = match &meta.kind {
            EntryKind::RaftOnly(RaftOnly::Membership(members)) => {
                self.memberships.push((meta.id, members.clone()));
                None
            }
            EntryKind::RaftOnly(RaftOnly::Remote(_)) => {
                self.last_remote_change = Some(meta.id.index);
                None
            }
            EntryKind::RaftOnly(RaftOnly::ForgetProducers) => {
                (self.producers, self.mirror) = (ProducerStates::default(), None);
                None
            }
            EntryKind::RaftOnly(RaftOnly::Mirror(change)) => {
                if let Some(after) = change.apply(self.mirror.as_deref(), meta.id, meta.base_offset)
                {
                    if after.mark.phase == MirrorPhase::Promoted {
                        self.producers = ProducerStates::default();
                    }
                    self.mirror = Some(Box::new(after));
                }
                None
            }
            EntryKind::RaftOnly(_) => None,
            EntryKind::Marker => self.note_marker(frame),
            EntryKind::Batch => {
                if header.has_producer() && self.producers.apply_batch(header) {
                    let first_offset = header.base_offset;
                    self.transactions.begin(header.producer_id, first_offset);
                }
                None
            }
        };
        self.epochs.assign(meta.id.term, meta.base_offset);
        self.terms.assign(meta.id);
        self.last = Some(LogId {
            term: meta.id.term,
            index: meta.next_index() - 1,
        });
        self.next_offset = meta.next_offset;
        Ok(AppliedFrame { meta, aborted })
    }

    fn note_marker(&mut self, frame: &Frame) -> Option<AbortedTxn> {
        let header = &frame.header;
        let marker = EndTransactionMarker::read(&Batch {
            header: *header,
            payload: frame.payload.clone(),
        })?;
        let first_offset = self.producers.apply_marker(header, marker)?;
        let entry = self.transactions.end(CompletedTransaction {
            producer_id: header.producer_id,
            first_offset,
            marker_offset: header.base_offset,
        });
        (!marker.commits).then_some(entry)
    }

    /// The newest membership at or below an index, if it is still in memory.
    pub(crate) fn membership_at(&self, index: LogIndex) -> Option<&(LogId, Bytes)> {
        let after = self
            .memberships
            .partition_point(|(id, _)| id.index <= index);
        self.memberships.get(after.checked_sub(1)?)
    }

    /// Removes state that only frames up to `purged` needed.
    pub(crate) fn trim_start(&mut self, purged: LogIndex) {
        self.terms.trim_start(purged);
        let after = self
            .memberships
            .partition_point(|(id, _)| id.index <= purged);
        self.memberships.drain(..after.saturating_sub(1));
    }
}

#[cfg(test)]
mod tests {
    use ottla_protocol::LeaderEpoch;
    use ottla_protocol::ProducerEpoch;
    use ottla_protocol::records::ProducerStamp;

    use super::*;
    use crate::testing::{batch, frame_at};

    #[test]
    fn state_continued_from_a_segment_snapshot_is_the_same() {
        let stamp = |base_sequence| ProducerStamp {
            producer_id: 5,
            producer_epoch: ProducerEpoch(0),
            base_sequence,
            transactional: true,
        };
        let members = |n: u8| RaftOnly::Membership(Bytes::copy_from_slice(&[n]));
        let private = |term, index, offset, private: &RaftOnly| {
            let id = LogId {
                term: LeaderEpoch(term),
                index: LogIndex(index),
            };
            Frame::raft_only(id, Offset(offset), private)
        };
        let frames = [
            private(1, 0, 0, &members(1)),
            private(1, 1, 0, &RaftOnly::Blank),
            frame_at(batch(3, 10, Some(stamp(0))), 1, 0),
            private(2, 3, 3, &RaftOnly::Blank),
            frame_at(batch(2, 20, Some(stamp(3))), 2, 3),
            private(2, 5, 5, &members(2)),
            frame_at(batch(1, 30, None), 2, 5),
        ];
        let mut complete = DerivedState::default();
        for (n, frame) in frames.iter().enumerate() {
            let mut continued = DerivedState::from_snapshot(&complete.snapshot(Offset::ZERO));
            for frame in &frames[n..] {
                continued.apply(frame).unwrap();
            }
            let applied = complete.apply(frame).unwrap();
            assert_eq!(applied.meta.id.index, LogIndex(n as u64));
            let mut all = complete.clone();
            for frame in &frames[n + 1..] {
                all.apply(frame).unwrap();
            }
            assert_eq!(
                continued.snapshot(Offset::ZERO),
                all.snapshot(Offset::ZERO),
                "split before {n}"
            );
        }
        assert_eq!(complete.next_offset, Offset(6));
        assert_eq!(complete.membership_at(LogIndex(4)).unwrap().1, &[1][..]);
        assert_eq!(complete.membership_at(LogIndex(5)).unwrap().1, &[2][..]);
        assert_eq!(complete.epochs.epoch_at(Offset(2)), Some(LeaderEpoch(1)));
        assert_eq!(
            complete.transactions.last_stable_offset(Offset(6)),
            Offset::ZERO
        );
    }
}
