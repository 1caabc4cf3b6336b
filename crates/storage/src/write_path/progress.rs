//! How far the frames of one log are on their way to the disk, and what the log waits for.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use ottla_platform::disk::DiskFile;

use super::backlog::{LogBacklog, Route};
use super::callbacks::Submission;
use super::write_work::SegmentRoll;
use crate::LogIndex;
use crate::wal::WalPlace;

/// What a frame has passed on its way to the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
    Appended,
    Written,
    /// Synced in its segment.
    Durable,
}

/// What a log waits for from one of its directory's workers, the writer or the flusher.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum WorkerState {
    /// Nothing.
    #[default]
    Idle,
    /// The log is in the worker's queue.
    Queued,
    /// The worker is at work on it.
    Working,
    /// The same, and the log is in its queue again.
    WorkingAndQueued,
    /// The worker found no space, and will retry.
    OutOfSpace,
}

impl WorkerState {
    /// Returns whether the log has to be added to the worker's queue.
    pub(super) fn request(&mut self) -> bool {
        let (next, is_new) = match *self {
            WorkerState::Idle => (WorkerState::Queued, true),
            WorkerState::Working => (WorkerState::WorkingAndQueued, true),
            queued => (queued, false),
        };
        *self = next;
        is_new
    }

    pub(super) fn begin(&mut self) {
        *self = WorkerState::Working;
    }

    pub(super) fn end(&mut self) {
        *self = match *self {
            WorkerState::WorkingAndQueued => WorkerState::Queued,
            _ => WorkerState::Idle,
        };
    }

    pub(super) fn is_requested(self) -> bool {
        !matches!(self, WorkerState::Idle | WorkerState::Working)
    }

    fn is_working(self) -> bool {
        matches!(self, WorkerState::Working | WorkerState::WorkingAndQueued)
    }
}

/// Files and names in the log's directory that were written and not synced.
#[derive(Default)]
pub(crate) struct DirtyFiles {
    pub(crate) files: Vec<Arc<dyn DiskFile>>,
    pub(crate) directory: bool,
}

/// How far a log was written when a sync beside the flusher began.
#[derive(Clone, Copy)]
pub(super) struct SyncMark {
    written_index: LogIndex,
    resets: u64,
}

/// See the file's head. Kept under the log's lock.
#[derive(Default)]
pub(crate) struct WriteProgress {
    pub(super) writer: WorkerState,
    pub(super) flusher: WorkerState,
    /// Submissions whose frames are not written yet.
    pub(super) awaiting_write: VecDeque<Submission>,
    /// Submissions that wait for a sync, or for earlier ones.
    pub(super) awaiting_flush: VecDeque<Submission>,
    /// A thread is calling callbacks, which later ones must not overtake.
    pub(super) is_calling_back: bool,
    /// The numbers of the log's last flush rounds that were requested, have begun and have ended. One runs at a time.
    pub(super) flushes_requested: u64,
    pub(super) flushes_begun: u64,
    pub(super) flushes_ended: u64,
    /// The next flush round saves the vote.
    pub(super) has_unsaved_vote: bool,
    /// Segments to be created before the frames in them are written.
    pub(crate) rolls: VecDeque<SegmentRoll>,
    /// The first index of the first segment that the writer is creating now.
    pub(super) rolling_at: Option<LogIndex>,
    /// Write index entries even if there are few.
    pub(crate) index_write_requested: bool,
    pub(super) dirty: DirtyFiles,
    /// Frames below this index are written.
    pub(super) written_index: LogIndex,
    /// Frames below this index are durable in their segments.
    pub(crate) durable_index: LogIndex,
    /// The next flush round syncs the log's own files.
    pub(super) is_sync_requested: bool,
    /// The current flush round does.
    pub(super) is_syncing: bool,
    /// A syncer has the log, and writes new frames when its sync has ended.
    pub(super) is_with_syncer: bool,
    /// The last flush round was left to a syncer.
    pub(super) was_with_syncer: bool,
    /// The write has been requested, but the log is not in the writer's queue.
    pub(super) is_write_left_to_syncer: bool,
    /// A flush round has been requested, but the log is not in the flusher's queue.
    pub(super) is_round_left_to_syncer: bool,
    /// Frames below this index were written when such a sync was last requested.
    pub(super) sync_requested_index: LogIndex,
    /// The index after the last frame that was copied to the WAL.
    pub(crate) logged_index: LogIndex,
    /// Where that frame is.
    pub(super) wal_place: WalPlace,
    /// Bytes appended since the last submission.
    pub(crate) unsubmitted_bytes: u64,
    pub(super) backlog: LogBacklog,
    /// How often the log was truncated or replaced.
    resets: u64,
    /// Under asynchronous flush, records and bytes appended since the last sync was requested.
    pub(crate) unsynced_records: u64,
    pub(crate) unsynced_bytes: u64,
    pub(super) has_flush_timer: bool,
    /// Time of the last update in the journal.
    pub(super) journaled_at: Duration,
    /// Next index at the last run of log maintenance.
    maintained_index: LogIndex,
    /// The log was deleted: nothing is written any more.
    pub(super) is_abandoned: bool,
    /// The deletion is durable, so the log's records in the WAL are not needed.
    pub(crate) is_deleted: bool,
}

impl WriteProgress {
    /// Of a log whose frames below this index are durable.
    pub(crate) fn durable_to(next_index: LogIndex) -> WriteProgress {
        WriteProgress {
            written_index: next_index,
            durable_index: next_index,
            ..WriteProgress::default()
        }
    }

    /// Resets the state after the log was replaced by one that is durable.
    pub(crate) fn reset(&mut self, next_index: LogIndex) {
        *self = WriteProgress {
            journaled_at: self.journaled_at,
            is_calling_back: self.is_calling_back,
            logged_index: self.logged_index.min(next_index),
            resets: self.resets + 1,
            ..WriteProgress::durable_to(next_index)
        };
    }

    /// What all frames below this index have passed.
    pub(crate) fn stage_below(&self, next_index: LogIndex) -> Stage {
        if next_index <= self.durable_index {
            Stage::Durable
        } else if next_index <= self.written_index {
            Stage::Written
        } else {
            Stage::Appended
        }
    }

    /// Whether the segment that ends at this index is durable, and the writer has finished closing it. Its frames can be
    /// durable before that.
    pub(crate) fn is_segment_complete(&self, next_index: LogIndex) -> bool {
        self.stage_below(next_index) == Stage::Durable && next_index < self.first_without_files()
    }

    /// Where the first segment begins whose files are not complete, because its roll is queued or is being written.
    pub(crate) fn first_without_files(&self) -> LogIndex {
        let queued = self.rolls.front().map(|roll| roll.header.first_index);
        self.rolling_at.or(queued).unwrap_or(LogIndex::MAX)
    }

    /// Frames below this index survive a power cut after the requested syncs.
    pub(super) fn secured_index(&self) -> LogIndex {
        let in_segments = self.durable_index.max(self.sync_requested_index);
        in_segments.max(self.logged_index)
    }

    /// Whether some frames are in the WAL, and not durable in their segments yet.
    pub(crate) fn depends_on_wal(&self) -> bool {
        self.logged_index > self.durable_index
    }

    /// Whether the log does not need the WAL's records of frames below this index.
    pub(crate) fn is_checkpointed(&self, next_index: LogIndex) -> bool {
        self.is_deleted || self.durable_index >= next_index
    }

    /// Whether a log with large appends can go back to a syncer, because no other thread has work for it.
    pub(super) fn may_return_to_syncer(&self) -> bool {
        let is_unclaimed = [self.writer, self.flusher] == [WorkerState::Idle; 2];
        self.was_with_syncer && is_unclaimed && self.appends_much()
    }

    /// The simulator's appends are all small, so they count as large there in order to test the syncers.
    pub(super) fn appends_much(&self) -> bool {
        self.backlog.route == Route::Syncer || cfg!(ottla_sim)
    }

    /// Begins a sync of the dirty files on another thread than the flusher, if the log needs one. They stay dirty
    /// meanwhile, so that a flush round does not take them for synced.
    pub(super) fn begin_sync_aside(&self) -> Option<SyncMark> {
        let is_left_to_flusher = self.is_sync_requested || self.is_syncing;
        let is_needed = self.depends_on_wal() && !self.is_abandoned && !is_left_to_flusher;
        is_needed.then_some(SyncMark {
            written_index: self.written_index,
            resets: self.resets,
        })
    }

    pub(super) fn end_sync_aside(&mut self, mark: SyncMark) {
        if mark.resets != self.resets {
            return;
        }
        self.durable_index = self.durable_index.max(mark.written_index);
        if self.written_index == mark.written_index && !self.is_sync_requested {
            self.dirty.files.clear();
        }
    }

    /// Whether no write or sync is requested or in progress.
    pub(super) fn is_idle(&self) -> bool {
        self.writer == WorkerState::Idle
            && self.flusher == WorkerState::Idle
            && self.awaiting_write.is_empty()
            && self.awaiting_flush.is_empty()
    }

    /// Whether that is certain: each roll is followed by a sync.
    pub(crate) fn are_rolls_durable(&self) -> bool {
        self.is_idle() && self.rolls.is_empty()
    }

    /// Whether nothing was appended since the last call and no write or sync is pending.
    pub(crate) fn is_idle_since(&mut self, next_index: LogIndex) -> bool {
        let before = std::mem::replace(&mut self.maintained_index, next_index);
        before == next_index && self.is_idle() && self.rolls.is_empty()
    }

    /// Frees the memory that only writes need.
    pub(crate) fn shrink(&mut self) {
        self.awaiting_write.shrink_to_fit();
        self.awaiting_flush.shrink_to_fit();
    }

    /// Whether a worker found no space for something of this log.
    pub(crate) fn is_out_of_space(&self) -> bool {
        [self.writer, self.flusher].contains(&WorkerState::OutOfSpace)
    }

    /// Whether the writer or the flusher is at work on this log.
    pub(crate) fn is_in_progress(&self) -> bool {
        self.writer.is_working() || self.flusher.is_working()
    }

    /// Stops all writes and syncs from now on.
    pub(crate) fn abandon(&mut self) {
        self.is_abandoned = true;
        self.rolls.clear();
        self.dirty = DirtyFiles::default();
    }

    /// The files to sync.
    pub(crate) fn dirty_files(&self) -> &[Arc<dyn DiskFile>] {
        &self.dirty.files
    }

    /// Whether anything was written since the last flush.
    pub(crate) fn has_dirty(&self) -> bool {
        !self.dirty.files.is_empty() || self.dirty.directory
    }

    pub(crate) fn take_dirty(&mut self) -> DirtyFiles {
        std::mem::take(&mut self.dirty)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_is_in_a_queue_once() {
        let mut state = WorkerState::Idle;
        assert!(state.request());
        assert!(!state.request());
        state.begin();
        assert!(state.request() && !state.request());
        state.end();
        assert_eq!(state, WorkerState::Queued);
        state.begin();
        state.end();
        assert_eq!(state, WorkerState::Idle);
    }

    #[test]
    fn a_durable_segment_is_not_complete_while_the_writer_closes_it() {
        let mut progress = WriteProgress::durable_to(LogIndex(9));
        assert!(progress.is_segment_complete(LogIndex(9)));
        progress.rolling_at = Some(LogIndex(9));
        assert!(progress.is_segment_complete(LogIndex(4)));
        assert!(!progress.is_segment_complete(LogIndex(9)));
    }

    #[test]
    fn frames_pass_one_stage_after_the_other() {
        let mut progress = WriteProgress::durable_to(LogIndex(3));
        progress.written_index = LogIndex(5);
        let stages = [3, 4, 5, 6].map(|index| progress.stage_below(LogIndex(index)));
        let expected = [
            Stage::Durable,
            Stage::Written,
            Stage::Written,
            Stage::Appended,
        ];
        assert_eq!(stages, expected);
    }
}
