//! Conflicts between the leader's log and entries that are committed here.
//!
//! They cannot occur while every disk keeps what it has synced. But machines that lose power with asynchronous
//! flushes, an old copy of a log directory, or an unclean election can bring about a leader without records that were
//! committed. A replica that still has them saves a copy of its log, and then truncates them, since the log must be
//! the same everywhere. openraft does not truncate committed entries, so the log is truncated while the replica is
//! closed, and reopened with nothing marked as committed.

use std::io;
use std::sync::OnceLock;

use openraft::entry::RaftEntry;
use openraft::raft::AppendEntriesRequest;
use ottla_platform::planted::PlantedBug;
use ottla_protocol::LeaderEpoch;
use ottla_storage::{Log, LogId, LogIndex, SegmentSnapshot};

use crate::partition::Partition;
use crate::type_config::TypeConfig;
use crate::types::to_log_id;

/// The first entry of the leader's log that conflicts with a committed entry here.
pub(crate) fn find_conflict(
    log: &Log,
    request: &AppendEntriesRequest<TypeConfig>,
) -> Option<LogId> {
    let last = log.state().last?;
    let entries = request.entries.iter().map(RaftEntry::log_id);
    let leader_ids = request.prev_log_id.into_iter().chain(entries);
    let leader_ids = leader_ids.map(|id| to_log_id(&id));
    let mut leader_ids = leader_ids
        .take_while(|id| id.index <= last.index)
        .peekable();
    // There is almost always no further entry, or only the last one.
    leader_ids.next_if_eq(&last);
    leader_ids.peek()?;
    let terms = log.terms();
    let other =
        leader_ids.find(|id| term_at(&terms, id.index).is_some_and(|term| term != id.term))?;
    (other.index <= committed_index(log)?).then_some(other)
}

/// An entry of the leader's log that conflicts with a committed entry here, as far as its snapshot tells.
pub(crate) fn find_conflict_in_snapshot(log: &Log, snapshot: &SegmentSnapshot) -> Option<LogId> {
    let last = log.state().last?.index;
    let index = committed_index(log)?.min(last).min(snapshot.last?.index);
    let term = term_at(&snapshot.terms, index)?;
    (term_at(&log.terms(), index)? != term).then_some(LogId { term, index })
}

/// The leader's entry in place of the first uncommitted entry here whose term is later than the snapshot's, if the log ends
/// before the snapshot does. openraft expects that such a snapshot is later than every entry.
pub(crate) fn find_later_term(log: &Log, snapshot: &SegmentSnapshot) -> Option<LogId> {
    let (last, theirs) = (log.state().last?, snapshot.last?);
    let index = log.terms().iter().find(|it| it.term > theirs.term)?.index;
    let term = term_at(&snapshot.terms, index)?;
    let is_uncommitted = Some(index) > committed_index(log);
    (is_uncommitted && last.index < theirs.index).then_some(LogId { term, index })
}

/// Whether the log has this entry, and not another one at its index.
pub(crate) fn has_entry(log: &Log, id: LogId) -> bool {
    id.index < log.state().next_index && term_at(&log.terms(), id.index) == Some(id.term)
}

/// `terms` has the first entry of each term.
pub(crate) fn term_at(terms: &[LogId], index: LogIndex) -> Option<LeaderEpoch> {
    let begun = terms.partition_point(|term| term.index <= index);
    begun.checked_sub(1).map(|newest| terms[newest].term)
}

/// The index up to which openraft treats the log as committed. It also includes the purged entries and all
/// memberships except the newest.
fn committed_index(log: &Log) -> Option<LogIndex> {
    let newest = log.last_membership(LogIndex::MAX);
    let before = newest.and_then(|(id, _)| log.last_membership(id.index.previous()?));
    let settled = before.map(|(id, _)| id.index);
    let known = [log.read_committed(), log.state().purged].map(|it| it.map(|id| id.index));
    settled.max(known[0]).max(known[1])
}

/// A conflict, once one has been found.
#[derive(Debug, Default)]
pub(crate) struct ConflictingEntry(OnceLock<LogConflict>);

#[derive(Debug, Clone, Copy)]
pub(crate) struct LogConflict {
    /// The entry of the leader's log.
    theirs: LogId,
    /// The term of that leader.
    leader_term: LeaderEpoch,
}

impl ConflictingEntry {
    pub(crate) fn get(&self) -> Option<LogConflict> {
        self.0.get().copied()
    }
}

impl Partition {
    /// Stops the replica because the leader of `leader_term` has this entry in place of one that is committed here.
    /// The owner of the replica then closes and reopens it.
    pub(crate) fn stop_for_conflict(&self, theirs: LogId, leader_term: LeaderEpoch) {
        let conflict = LogConflict {
            theirs,
            leader_term,
        };
        if self.state.conflicting_entry.0.set(conflict).is_err() {
            return;
        }
        tracing::error!(
            partition = %self.log().name(),
            %theirs,
            committed = self.log().read_committed().map(tracing::field::display),
            "The leader's log conflicts with committed records on this replica, which will be saved and then \
             truncated. The cause is an unclean leader election, a broker that was started from an old copy of \
             its log directory, or brokers that lost power before syncing the records to disk",
        );
        self.stop_direct_appends();
        let raft = self.raft.clone();
        tokio::spawn(async move { raft.shutdown().await });
    }
}

/// Saves the log and truncates it from the first conflicting entry on. Only for a log that is about to be closed.
/// Blocks.
///
/// # Errors
/// The disk fails or is full: the conflict is then found again after the replica has been reopened.
pub(crate) fn resolve_conflict(log: &Log, conflict: LogConflict) -> io::Result<()> {
    let end_offset = log.state().log_end_offset;
    let has_records = !log.identity().is_witness() && end_offset > log.first_local_offset();
    if has_records && !PlantedBug::TruncateWithoutSaving.is_active() {
        let saved = log.save_copy(conflict.theirs.index, conflict.leader_term)?;
        tracing::warn!(
            partition = %log.name(), directory = %saved.display(), %end_offset,
            "Saved a copy of the log before truncating it. `ottla dump --records` prints the records in this \
             directory; delete it when you no longer need them"
        );
    }
    truncate_conflict(log, conflict.theirs)
}

fn truncate_conflict(log: &Log, theirs: LogId) -> io::Result<()> {
    log.forget_committed();
    match log.state().purged {
        // Nothing is left of what the logs have in common, so the leader has to send all of its own.
        Some(purged) if theirs.index <= purged.index => log.reset_to(&SegmentSnapshot::default()),
        Some(_) | None => log.truncate_after(theirs.index.previous()),
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use openraft::vote::RaftVote;
    use ottla_storage::{LogConfig, OnCorruption, PartitionIdentity, RaftOnly};
    use uuid::Uuid;

    use super::*;
    use crate::entry::{LogEntry, Payload};
    use crate::testing::new_log_dir;
    use crate::types::{LeaderId, RaftNodeId, Term, Vote, to_raft_log_id};

    fn id(term: i32, index: u64) -> LogId {
        LogId {
            term: LeaderEpoch(term),
            index: LogIndex(index),
        }
    }

    /// Entries of terms 1, 1, 2, 2, 4, all but the last committed.
    fn log() -> Log {
        let dir = new_log_dir(Path::new("/data"));
        let identity = PartitionIdentity {
            topic_id: Uuid::from_u128(1),
            partition: 0,
            group_id: 1,
        };
        let config = LogConfig::default();
        let (log, _) = Log::open(&dir, "t-0", identity, config, OnCorruption::Reject).unwrap();
        for (term, index) in [1, 1, 2, 2, 4].into_iter().zip(0..) {
            log.append_raft_only(id(term, index), &RaftOnly::Blank);
        }
        log.save_committed(id(2, 3));
        log
    }

    fn request(prev: Option<LogId>, entries: &[LogId]) -> AppendEntriesRequest<TypeConfig> {
        let leader = LeaderId {
            term: Term(LeaderEpoch(9)),
            voted_for: RaftNodeId(2),
        };
        let entry = |id: &LogId| LogEntry::new(to_raft_log_id(*id), Payload::Blank);
        AppendEntriesRequest {
            vote: Vote::from_leader_id(leader, true),
            prev_log_id: prev.map(to_raft_log_id),
            entries: entries.iter().map(entry).collect(),
            leader_commit: None,
        }
    }

    #[test]
    fn equal_or_uncommitted_entries_do_not_conflict() {
        let log = log();
        let found = |prev, entries: &[LogId]| find_conflict(&log, &request(prev, entries));
        assert_eq!(found(None, &[]), None);
        assert_eq!(found(Some(id(2, 3)), &[id(9, 4)]), None);
        assert_eq!(found(Some(id(9, 4)), &[id(9, 5)]), None);
        assert_eq!(found(Some(id(1, 1)), &[id(2, 2), id(2, 3), id(4, 4)]), None);
        assert_eq!(found(None, &[id(1, 0), id(1, 1)]), None);
    }

    #[test]
    fn a_different_entry_in_place_of_a_committed_one_conflicts() {
        let log = log();
        let found = |prev, entries: &[LogId]| find_conflict(&log, &request(prev, entries));
        assert_eq!(found(Some(id(3, 3)), &[]), Some(id(3, 3)));
        assert_eq!(found(Some(id(1, 1)), &[id(3, 2)]), Some(id(3, 2)));
        assert_eq!(found(Some(id(1, 1)), &[id(2, 2), id(9, 3)]), Some(id(9, 3)));
        assert_eq!(found(None, &[id(3, 0)]), Some(id(3, 0)));
    }

    #[test]
    fn a_different_entry_in_place_of_a_membership_that_is_not_the_newest_conflicts() {
        let log = log();
        let members = || RaftOnly::Membership(bytes::Bytes::from_static(b"members"));
        log.append_raft_only(id(4, 5), &members());
        let found = |entry| find_conflict(&log, &request(Some(id(4, 4)), &[entry]));
        assert_eq!(found(id(9, 5)), None);
        log.append_raft_only(id(4, 6), &members());
        assert_eq!(found(id(9, 5)), Some(id(9, 5)));
        assert_eq!(found(id(4, 5)), None);
    }

    #[test]
    fn a_later_term_before_the_end_of_a_snapshot_is_found() {
        let snapshot = |last| SegmentSnapshot {
            last: Some(last),
            terms: vec![id(1, 0), id(2, 2)],
            ..SegmentSnapshot::default()
        };
        let log = log();
        assert_eq!(find_later_term(&log, &snapshot(id(2, 9))), Some(id(2, 4)));
        assert_eq!(find_later_term(&log, &snapshot(id(2, 4))), None);
        assert_eq!(find_later_term(&log, &snapshot(id(4, 9))), None);

        log.purge_through(id(4, 4)).unwrap();
        log.forget_committed();
        assert_eq!(find_later_term(&log, &snapshot(id(2, 9))), None);
        assert_eq!(
            find_conflict_in_snapshot(&log, &snapshot(id(2, 9))),
            Some(id(2, 4))
        );
    }

    #[test]
    fn a_log_has_an_entry_only_with_its_term_and_up_to_its_end() {
        let found = [id(2, 3), id(4, 4), id(1, 3), id(4, 5)].map(|it| has_entry(&log(), it));
        assert_eq!(found, [true, true, false, false]);
    }

    #[test]
    fn conflicting_entries_are_truncated() {
        let log = log();
        truncate_conflict(&log, id(3, 3)).unwrap();
        assert_eq!(log.state().last, Some(id(2, 2)));
        assert_eq!(log.read_committed(), None);
        truncate_conflict(&log, id(3, 0)).unwrap();
        assert_eq!(log.state().last, None);
    }

    #[test]
    fn a_conflict_with_a_purged_entry_empties_the_log() {
        let log = log();
        log.purge_through(id(2, 3)).unwrap();
        truncate_conflict(&log, id(3, 3)).unwrap();
        assert_eq!((log.state().purged, log.state().last), (None, None));
    }
}
