//! Which replicas of the groups led here are in sync.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ottla_platform::seed::HashMap;
use ottla_protocol::types::NodeId;
use ottla_storage::LogIndex;

use super::registry::HostedReplica;

/// The replication progress of all groups led here.
#[derive(Default)]
pub(super) struct InSyncTracker {
    groups: HashMap<u64, GroupProgress>,
}

#[derive(Default)]
struct GroupProgress {
    /// The end of the leader's log at the last check, if there was one.
    next_index: Option<LogIndex>,
    /// The followers that did not have the whole log at the last check.
    behind: Vec<NodeId>,
    /// When this broker became leader.
    leader_since: Duration,
    followers: BTreeMap<NodeId, FollowerProgress>,
}

/// A follower that has caught up with the leader's log as of one check before.
#[derive(Clone, Copy)]
struct FollowerProgress {
    /// When it last had caught up. It is `None` if its broker has restarted since, or if its log is shorter now: then it is
    /// a new replica that has started from the beginning, and what the one before it had does not count.
    caught_up: Option<Duration>,
    /// When it first had caught up. It is `None` whenever `caught_up` is.
    first_caught_up: Option<Duration>,
    /// The end of its log.
    next_index: LogIndex,
}

impl InSyncTracker {
    /// Updates those of these groups that are led here.
    pub(super) fn check(
        &mut self,
        replicas: &[(u64, Arc<HostedReplica>)],
        me: NodeId,
        now: Duration,
    ) {
        for (group, replica) in replicas {
            if replica.partition.is_sole_replica() || replica.partition.leader() != Some(me) {
                self.groups.remove(group);
                continue;
            }
            let progress = self.groups.entry(*group).or_insert_with(|| GroupProgress {
                leader_since: now,
                ..GroupProgress::default()
            });
            let next_index = replica.partition.log().state().next_index;
            progress.record(replica.partition.follower_next_indexes(), next_index, now);
        }
    }

    /// The replicas on brokers that have restarted are not in sync until they have copied what they have missed.
    pub(super) fn note_restarts(
        &mut self,
        replicas: &[(u64, Arc<HostedReplica>)],
        restarted: &BTreeSet<NodeId>,
    ) {
        for broker in restarted {
            for (group, _) in replicas {
                if let Some(progress) = self.groups.get_mut(group) {
                    progress.note_restart(*broker);
                }
            }
        }
    }

    /// Whether all live followers had the whole log at the last check, and it has not grown since.
    pub(super) fn is_fully_replicated(
        &self,
        group: u64,
        next_index: LogIndex,
        is_alive: impl Fn(NodeId) -> bool,
    ) -> bool {
        let progress = self.groups.get(&group);
        progress.is_some_and(|progress| {
            !progress.behind.iter().any(|it| is_alive(*it))
                && progress.next_index == Some(next_index)
        })
    }

    /// The group has no replica here any more.
    pub(super) fn forget(&mut self, group: u64) {
        self.groups.remove(&group);
    }

    /// Whether a replica is in sync, or may be: a new leader counts all replicas as in sync until it knows
    /// better, as in Kafka.
    pub(super) fn is_in_sync(
        &self,
        group: u64,
        node: NodeId,
        now: Duration,
        lag_max: Duration,
    ) -> bool {
        let progress = self.groups.get(&group);
        progress.is_none_or(|progress| progress.is_in_sync(node, now, lag_max))
    }

    /// Whether a replica whose log ends at `next_index` is known to be in sync.
    pub(super) fn has_caught_up(
        &self,
        group: u64,
        node: NodeId,
        next_index: LogIndex,
        now: Duration,
        lag_max: Duration,
    ) -> bool {
        let progress = self.groups.get(&group);
        progress.is_some_and(|progress| progress.has_caught_up(node, next_index, now, lag_max))
    }

    /// When a replica first had the whole log, since this broker leads and since that replica was started.
    pub(super) fn first_caught_up(&self, group: u64, node: NodeId) -> Option<Duration> {
        self.groups
            .get(&group)?
            .followers
            .get(&node)?
            .first_caught_up
    }
}

impl GroupProgress {
    /// Records the ends of the followers' logs, and of the leader's own.
    fn record(&mut self, followers: Vec<(NodeId, LogIndex)>, end: LogIndex, now: Duration) {
        let behind = followers.iter().filter(|(_, next_index)| *next_index < end);
        self.behind = behind.map(|(node, _)| *node).collect();
        // There is no earlier end to compare with at the first check.
        let known_end = self.next_index.unwrap_or(end);
        // A follower that was removed and is added again is a new replica.
        let stays = |node: &NodeId| followers.iter().any(|(follower, _)| follower == node);
        self.followers.retain(|node, _| stays(node));
        for (node, next_index) in followers {
            let before = self.followers.get(&node);
            if next_index >= known_end {
                let follower = FollowerProgress {
                    caught_up: Some(now),
                    first_caught_up: before.and_then(|it| it.first_caught_up).or(Some(now)),
                    next_index,
                };
                self.followers.insert(node, follower);
            } else if before.is_some_and(|before| next_index < before.next_index) {
                let follower = FollowerProgress {
                    caught_up: None,
                    first_caught_up: None,
                    next_index,
                };
                self.followers.insert(node, follower);
            }
        }
        self.next_index = Some(end);
    }

    fn note_restart(&mut self, node: NodeId) {
        let unknown = FollowerProgress {
            caught_up: None,
            first_caught_up: None,
            next_index: LogIndex(0),
        };
        self.followers.insert(node, unknown);
    }

    fn is_in_sync(&self, node: NodeId, now: Duration, lag_max: Duration) -> bool {
        match self.followers.get(&node) {
            Some(follower) => self.is_within_lag(follower, now, lag_max),
            None => now <= self.leader_since + lag_max,
        }
    }

    fn has_caught_up(
        &self,
        node: NodeId,
        next_index: LogIndex,
        now: Duration,
        lag_max: Duration,
    ) -> bool {
        self.followers.get(&node).is_some_and(|follower| {
            self.is_within_lag(follower, now, lag_max) && next_index >= follower.next_index
        })
    }

    /// Idle groups are not checked: a follower that has the whole log has not fallen behind.
    fn is_within_lag(&self, follower: &FollowerProgress, now: Duration, lag_max: Duration) -> bool {
        let caught_up = follower.caught_up;
        caught_up.is_some_and(|at| {
            now <= at + lag_max || self.next_index.is_none_or(|end| follower.next_index >= end)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LAG_MAX: Duration = Duration::from_secs(30);
    const ONE: NodeId = NodeId(1);

    fn second(number: u64) -> Duration {
        Duration::from_secs(number)
    }

    #[test]
    fn at_the_first_check_no_follower_is_known_to_have_caught_up() {
        let mut progress = GroupProgress::default();
        progress.record(vec![(ONE, LogIndex(0))], LogIndex(10), second(0));
        assert!(progress.is_in_sync(ONE, second(0), LAG_MAX));
        assert!(!progress.has_caught_up(ONE, LogIndex(0), second(0), LAG_MAX));
        progress.record(vec![(ONE, LogIndex(0))], LogIndex(10), second(1));
        assert!(!progress.has_caught_up(ONE, LogIndex(0), second(1), LAG_MAX));
        progress.record(vec![(ONE, LogIndex(10))], LogIndex(12), second(2));
        assert!(progress.has_caught_up(ONE, LogIndex(10), second(2), LAG_MAX));
        // The follower was removed, and a new replica was added in its place.
        progress.record(Vec::new(), LogIndex(12), second(3));
        assert!(!progress.has_caught_up(ONE, LogIndex(10), second(3), LAG_MAX));
    }

    #[test]
    fn a_follower_is_in_sync_while_it_has_the_log_of_the_previous_check() {
        let mut progress = GroupProgress::default();
        progress.record(vec![(ONE, LogIndex(10))], LogIndex(10), second(0));
        assert!(progress.has_caught_up(ONE, LogIndex(10), second(1), LAG_MAX));
        progress.record(vec![(ONE, LogIndex(10))], LogIndex(20), second(1));
        progress.record(vec![(ONE, LogIndex(10))], LogIndex(30), second(2));
        assert!(progress.has_caught_up(ONE, LogIndex(10), second(31), LAG_MAX));
        assert!(!progress.has_caught_up(ONE, LogIndex(10), second(32), LAG_MAX));
        assert!(!progress.is_in_sync(ONE, second(32), LAG_MAX));
    }

    #[test]
    fn a_restarted_follower_is_in_sync_only_when_it_has_copied_its_backlog() {
        let mut progress = GroupProgress::default();
        progress.record(vec![(ONE, LogIndex(10))], LogIndex(10), second(0));
        progress.record(vec![(ONE, LogIndex(10))], LogIndex(90), second(1));
        progress.note_restart(ONE);
        progress.record(vec![(ONE, LogIndex(50))], LogIndex(95), second(2));
        assert!(!progress.is_in_sync(ONE, second(2), LAG_MAX));
        progress.record(vec![(ONE, LogIndex(95))], LogIndex(99), second(3));
        assert!(progress.is_in_sync(ONE, second(3), LAG_MAX));
    }

    #[test]
    fn a_follower_with_the_whole_log_stays_in_sync_while_the_group_is_idle() {
        let mut progress = GroupProgress::default();
        progress.record(vec![(ONE, LogIndex(10))], LogIndex(10), second(0));
        assert!(progress.behind.is_empty());
        assert!(progress.is_in_sync(ONE, second(1000), LAG_MAX));
        assert!(progress.has_caught_up(ONE, LogIndex(10), second(1000), LAG_MAX));
        progress.record(vec![(ONE, LogIndex(10))], LogIndex(20), second(1001));
        assert_eq!(progress.behind, [ONE]);
        assert!(progress.is_in_sync(ONE, second(1031), LAG_MAX));
        assert!(!progress.is_in_sync(ONE, second(1032), LAG_MAX));
    }

    #[test]
    fn a_dead_follower_does_not_keep_a_group_from_being_fully_replicated() {
        let mut tracker = InSyncTracker::default();
        let progress = tracker.groups.entry(9).or_default();
        progress.record(vec![(ONE, LogIndex(5))], LogIndex(10), second(0));
        assert!(!tracker.is_fully_replicated(9, LogIndex(10), |_| true));
        assert!(tracker.is_fully_replicated(9, LogIndex(10), |it| it != ONE));
        assert!(!tracker.is_fully_replicated(9, LogIndex(11), |it| it != ONE));
    }

    #[test]
    fn a_new_leader_counts_all_followers_as_in_sync_but_relies_on_none() {
        let progress = GroupProgress::default();
        assert!(progress.is_in_sync(ONE, second(1), LAG_MAX));
        assert!(!progress.has_caught_up(ONE, LogIndex(0), second(1), LAG_MAX));
    }

    #[test]
    fn the_progress_of_an_earlier_replica_does_not_count_for_a_new_one() {
        let mut progress = GroupProgress::default();
        progress.record(vec![(ONE, LogIndex(5))], LogIndex(10), second(0));
        progress.record(vec![(ONE, LogIndex(10))], LogIndex(10), second(1));
        // Not even before the next check.
        assert!(!progress.has_caught_up(ONE, LogIndex(0), second(1), LAG_MAX));
        progress.record(vec![(ONE, LogIndex(3))], LogIndex(10), second(2));
        assert!(!progress.has_caught_up(ONE, LogIndex(3), second(2), LAG_MAX));
        assert!(!progress.is_in_sync(ONE, second(2), LAG_MAX));
        progress.record(vec![(ONE, LogIndex(10))], LogIndex(12), second(3));
        assert!(progress.has_caught_up(ONE, LogIndex(10), second(3), LAG_MAX));
        assert!(progress.is_in_sync(ONE, second(3), LAG_MAX));
    }
}
