//! Conflicts between the leader's log and entries that are committed here.
//!
//! They cannot occur while every disk keeps what it has synced. With asynchronous flushes, or disks that
//! lie about syncs, machines that lose power may elect a leader without records that were committed. The
//! others have then lost these records, and a replica that still has them has to truncate them, since the
//! log must be the same everywhere. openraft does not truncate committed entries, so the log is truncated
//! while the replica is closed, and reopened with nothing marked as committed.

use std::io;
use std::sync::OnceLock;

use openraft::entry::RaftEntry;
use openraft::raft::AppendEntriesRequest;
use ottla_protocol::LeaderEpoch;
use ottla_storage::{Log, LogId, LogIndex, SegmentSnapshot};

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

/// Whether the log has this entry, and not another one at its index.
pub(crate) fn has_entry(log: &Log, id: LogId) -> bool {
    id.index < log.state().next_index && term_at(&log.terms(), id.index) == Some(id.term)
}

/// `terms` has the first entry of each term.
pub(crate) fn term_at(terms: &[LogId], index: LogIndex) -> Option<LeaderEpoch> {
    let begun = terms.partition_point(|term| term.index <= index);
    begun.checked_sub(1).map(|newest| terms[newest].term)
}

/// The index up to which openraft treats the log as committed. It also includes all memberships except the
/// newest.
fn committed_index(log: &Log) -> Option<LogIndex> {
    let newest = log.last_membership(LogIndex::MAX);
    let before = newest.and_then(|(id, _)| log.last_membership(id.index.previous()?));
    let settled = before.map(|(id, _)| id.index);
    settled.max(log.read_committed().map(|id| id.index))
}

/// The first entry of the leader's log that conflicts with a committed one here, once one has been found.
#[derive(Debug, Default)]
pub(crate) struct ConflictingEntry(OnceLock<LogId>);

impl ConflictingEntry {
    /// Notes that the leader has this entry in place of one that is committed in `log`.
    pub(crate) fn set(&self, log: &Log, theirs: LogId) {
        if self.0.set(theirs).is_ok() {
            tracing::error!(
                partition = %log.name(),
                %theirs,
                committed = log.read_committed().map(tracing::field::display),
                "The leader's log conflicts with committed records on this replica, which will be truncated; \
                 the likely cause is that brokers lost power before syncing the records to disk",
            );
        }
    }

    pub(crate) fn get(&self) -> Option<LogId> {
        self.0.get().copied()
    }
}

/// Truncates the log from the first conflicting entry on. Only for a log that is about to be closed.
/// Blocks.
///
/// # Errors
/// The disk fails or is full: the conflict is then found again after the replica has been reopened.
pub(crate) fn truncate_conflict(log: &Log, theirs: LogId) -> io::Result<()> {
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
