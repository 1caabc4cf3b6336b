//! What a replica does when its disk or its memory has no room, or when the disk of another member has none.
//!
//! A follower without room rejects records, and its leader sends them again. A leader stops accepting records while no
//! majority has space for them. That leaves the followers the space for what the leader has accepted already, and so a
//! deletion can still be committed behind it.
//!
//! A new leader cannot commit its first entry if its majority includes a follower that has no space to catch up. It has
//! every committed record, so it serves reads of those that it knows to be committed. See [`Partition::can_serve_reads`].
//!
//! A new replica stops copying earlier, so that it leaves space to the producers of other partitions. After a rejection,
//! its leader asks it for room before it sends records again.
//!
//! A replica on a full disk does not wait for the frame that raises its log start, because that frame can be behind
//! records for which it has no space. See [`Partition::free_space`].

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ottla_platform::work::blocking;
use ottla_protocol::Offset;
use ottla_protocol::types::NodeId;
use ottla_storage::NoRoom;
use parking_lot::Mutex;

use crate::entry::{LogEntry, Payload};
use crate::log_conflict::has_entry;
use crate::partition::{Partition, RetentionError};

/// A leader pauses before it sends records to a follower that will probably reject them: for this long for each replica
/// on its broker, within the limits that follow.
const PAUSE_PER_REPLICA: Duration = Duration::from_millis(10);
const PAUSE_MIN: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_secs(10);

/// What a replica knows about the disks of its group's members. These are hints, and safety does not depend on them.
#[derive(Default)]
pub(crate) struct FullMembers {
    lacks_majority: AtomicBool,
    /// The replica's records that cannot be deleted take too much of its own disk.
    is_over_hold: AtomicBool,
    has_exhausted: AtomicBool,
    /// The members that reject records from their leader.
    exhausted: Mutex<Vec<NodeId>>,
}

impl FullMembers {
    pub(crate) fn set(&self, lacks_majority: bool, exhausted: Vec<NodeId>) {
        self.lacks_majority.store(lacks_majority, Ordering::Relaxed);
        self.has_exhausted
            .store(!exhausted.is_empty(), Ordering::Relaxed);
        *self.exhausted.lock() = exhausted;
    }

    /// Whether a majority needs a member that rejects records.
    fn prevent_commits(&self) -> bool {
        self.lacks_majority.load(Ordering::Relaxed) && self.has_exhausted.load(Ordering::Relaxed)
    }

    /// How long to wait before entries are sent to a member, if at all.
    pub(crate) fn pause(
        &self,
        member: NodeId,
        entries: &[LogEntry],
        replicas: impl Fn() -> usize,
    ) -> Option<Duration> {
        let is_records =
            |it: &LogEntry| matches!(&it.payload, Payload::Frame(frame) if !frame.is_raft_only());
        let is_rejected = self.has_exhausted.load(Ordering::Relaxed)
            && self.exhausted.lock().contains(&member)
            && entries.iter().any(is_records);
        let pause =
            || PAUSE_PER_REPLICA.saturating_mul(u32::try_from(replicas()).unwrap_or(u32::MAX));
        is_rejected.then(|| pause().clamp(PAUSE_MIN, PAUSE_MAX))
    }
}

/// Whether full disks are the reason why no majority of a group can store records. `is_full` and `is_alive` describe a voter.
pub(crate) fn lacks_majority_with_space(
    voters: &[NodeId],
    is_full: impl Fn(NodeId) -> bool,
    is_alive: impl Fn(NodeId) -> bool,
) -> bool {
    let with_space = voters.iter().filter(|it| !is_full(**it) && is_alive(**it));
    voters.iter().any(|it| is_full(*it)) && with_space.count() * 2 <= voters.len()
}

impl Partition {
    /// Checks whether this leader may propose a batch.
    pub(crate) fn check_room(&self, size_bytes: usize) -> Result<(), NoRoom> {
        if self
            .state
            .full_members
            .lacks_majority
            .load(Ordering::Relaxed)
        {
            return Err(NoRoom::DiskFull);
        }
        if self.state.full_members.is_over_hold.load(Ordering::Relaxed) {
            return Err(NoRoom::Held);
        }
        self.log().check_room(size_bytes)
    }

    /// Sets whether this replica rejects records, because its holds keep too many. Returns the previous value.
    pub fn set_over_hold(&self, is_over: bool) -> bool {
        let flag = &self.state.full_members.is_over_hold;
        flag.swap(is_over, Ordering::Relaxed)
    }

    /// Whether this leader may propose a transaction marker although [`check_room`](Self::check_room) fails. Followers
    /// that are merely full still accept it.
    pub(crate) fn has_room_for_marker(&self) -> bool {
        !self.state.full_members.prevent_commits() && self.log().has_space_for_marker()
    }

    /// Whether this replica has been elected, but full disks keep it from committing its first entry.
    pub(crate) fn leads_without_space(&self) -> bool {
        self.state.full_members.prevent_commits() && self.state.leadership.is_only_elected()
    }

    /// Whether this replica serves reads as the leader. Unless it also [can serve as the leader](Self::can_serve_as_leader),
    /// its high watermark may be lower than that of its predecessor.
    pub fn can_serve_reads(&self) -> bool {
        self.can_serve_as_leader()
            || self.leads_without_space() && self.state.leadership.reaches_majority()
    }

    /// Whether this follower has room for entries from its leader. Only records that it does not have yet need any.
    pub(crate) fn has_room_for(&self, entries: &[LogEntry]) -> bool {
        let is_records = |it: &&LogEntry| matches!(&it.payload, Payload::Received(frame) if frame.raft_only().is_none());
        let Some(last) = entries.iter().rfind(is_records) else {
            return true;
        };
        self.log().check_room_to_follow().is_ok() && !self.is_copy_paused()
            || has_entry(self.log(), last.id())
    }

    /// Whether this is a new replica that waits for space on its disk.
    pub(crate) fn is_copy_paused(&self) -> bool {
        let catch_up = &self.state.catch_up;
        // One that has lost entries is a voter already, and the group may need it.
        catch_up.is_pending() && catch_up.may_vote() && !self.log().has_room_to_copy()
    }

    /// Raises the log start of this replica alone: as far as retention requires at `now_ms`, and to `leader_start`, the
    /// log start of its leader. Returns the new log start if it moved. [`Partition::purge`] removes the files.
    ///
    /// # Errors
    /// The disk fails.
    pub async fn free_space(
        &self,
        now_ms: i64,
        leader_start: Option<Offset>,
    ) -> Result<Option<Offset>, RetentionError> {
        let (log, high_watermark) = (self.log().clone(), self.state.commits.high_watermark());
        let expired = if self.state.is_held.load(Ordering::Acquire) || self.is_half_restored() {
            None
        } else {
            blocking(move || log.retention_target(now_ms, high_watermark)).await??
        };
        let target = expired.max(leader_start).map(|it| it.min(high_watermark));
        let target = target.filter(|it| *it > self.log().state().log_start_offset);
        Ok(target.inspect(|it| self.log().advance_log_start(*it)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lacks(full: &[i32], dead: &[i32]) -> bool {
        let voters = [1, 2, 3].map(NodeId);
        lacks_majority_with_space(
            &voters,
            |it| full.contains(&it.0),
            |it| !dead.contains(&it.0),
        )
    }

    #[test]
    fn a_leader_stops_only_if_full_disks_cost_it_the_majority() {
        assert!(!lacks(&[3], &[]));
        assert!(!lacks(&[3], &[3]));
        assert!(lacks(&[2, 3], &[]));
        assert!(lacks(&[3], &[2]));
        assert!(!lacks(&[], &[2, 3]), "the lease deals with that");
    }
}
