//! Whether a replica that started empty, later than its group, has everything that was committed before.
//!
//! Until a leader has confirmed that, the replica must not lead. Its copy of the membership may be outdated,
//! and name an earlier replica of this broker as a voter.
//!
//! A replica that has lost acknowledged entries catches up in the same way. It must not vote meanwhile either: it could
//! help to elect a candidate that lacks them.

use std::io;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use ottla_platform::planted::PlantedBug;
use ottla_platform::work::blocking;
use ottla_storage::{Log, LogIndex};
use parking_lot::Mutex;

use crate::types::{RaftLogId, Term};

pub(crate) struct CatchUp {
    log: Log,
    is_pending: AtomicBool,
    has_lost_entries: bool,
    /// A damaged write-ahead log is the only reason for that.
    is_only_in_doubt: bool,
    /// The replica may vote for candidates whose logs end here or later. See [`crate::lost_in_wal`].
    eligible_from: Mutex<Option<RaftLogId>>,
    /// The log has everything once it has this length.
    enough: OnceLock<LogIndex>,
}

impl CatchUp {
    /// The replica has everything, unless its log has lost entries or [`CatchUp::start`] is called.
    pub(super) fn new(log: Log) -> io::Result<CatchUp> {
        let has_lost_entries = log.has_lost_frames()?;
        Ok(CatchUp {
            is_only_in_doubt: has_lost_entries && log.has_lost_frames_only_in_wal()?,
            eligible_from: Mutex::default(),
            log,
            is_pending: AtomicBool::new(has_lost_entries),
            has_lost_entries,
            enough: OnceLock::new(),
        })
    }

    /// Notes that this replica started empty, now or earlier, and may not have caught up yet. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub(crate) fn start(&self) -> io::Result<()> {
        if let Some(index) = self
            .log
            .caught_up_index()?
            .filter(|_| !self.has_lost_entries)
        {
            self.enough.get_or_init(|| index);
        }
        let lacks = !self.is_long_enough() && !PlantedBug::InitializeAfterWipe.is_active();
        self.is_pending.fetch_or(lacks, Ordering::Relaxed);
        Ok(())
    }

    /// Notes that the group continues from this log, whatever it lacks. Blocks.
    ///
    /// # Errors
    /// The disk fails or is full.
    pub(crate) fn finish(&self) -> io::Result<()> {
        self.log.mark_caught_up(self.log.state().next_index)?;
        self.is_pending.store(false, Ordering::Relaxed);
        Ok(())
    }

    /// Lets the only voter of a group continue if it may have lost entries with a damaged write-ahead log, because no
    /// other replica is certain to have them. Blocks.
    ///
    /// # Errors
    /// The disk fails or is full.
    pub(crate) fn accept_loss_in_wal(&self) -> io::Result<()> {
        if !self.is_only_in_doubt {
            return Ok(());
        }
        tracing::error!(
            partition = %self.log.name(), log_end_offset = self.log.state().log_end_offset.0,
            "The partition may have lost its newest acknowledged records, because the write-ahead log was corrupt \
             and no other replica has them; it continues at its current end offset"
        );
        self.finish()
    }

    /// Whether this replica may lack something that was committed before it was added.
    pub(crate) fn is_pending(&self) -> bool {
        self.is_pending.load(Ordering::Relaxed) && !self.is_long_enough()
    }

    fn is_long_enough(&self) -> bool {
        self.enough
            .get()
            .is_some_and(|index| *index <= self.log.state().next_index)
    }

    pub(crate) fn may_vote(&self) -> bool {
        !(self.has_lost_entries && self.is_pending())
    }

    /// Whether this replica may vote for a candidate whose log ends with this entry.
    pub(crate) fn may_vote_for(&self, last: Option<RaftLogId>) -> bool {
        self.may_vote() || self.eligible_from.lock().is_some_and(|it| last >= Some(it))
    }

    pub(crate) fn allow_votes_from(&self, last: Option<RaftLogId>) {
        *self.eligible_from.lock() = last;
    }

    pub(crate) fn is_only_in_doubt(&self) -> bool {
        self.is_only_in_doubt
    }

    /// The leader of `term` has found its log and this one equal up to `next_index`, and reports its commit
    /// index. That covers everything from earlier terms once an entry of its own term is committed. Returns
    /// whether this replica has caught up by that, which then has to be persisted.
    pub(crate) fn log_matched(
        &self,
        term: Term,
        next_index: LogIndex,
        committed: Option<RaftLogId>,
    ) -> bool {
        let is_all = |id: RaftLogId| {
            id.committed_leader_id().term == term && LogIndex(id.index) < next_index
        };
        committed.is_some_and(is_all)
            && self.is_pending.swap(false, Ordering::Relaxed)
            && !self.is_long_enough()
    }
}

/// Persists that a replica, with all entries below `next_index`, has everything that was committed before it
/// was added, so that it may lead after a restart.
pub(crate) async fn record_caught_up(log: Log, next_index: LogIndex) {
    let marked = log.clone();
    let recorded = blocking(move || marked.mark_caught_up(next_index)).await;
    if let Err(error) = recorded.and_then(std::convert::identity) {
        tracing::warn!(partition = %log.name(), %error,
            "Could not record that a new replica has caught up; if this broker restarts, the replica must \
             catch up again before it can become leader");
    }
}
