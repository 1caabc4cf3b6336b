//! Announces the last commit index to the followers of groups that become idle.
//!
//! openraft sends it with the next entries, or with an empty request of its own, but only once. If that
//! request is lost, because a connection breaks or a broker is just starting, followers would not learn of
//! the last commit until there is another. So a heartbeat follows, unless all followers have responded to that request.

use ottla_platform::seed::HashMap;
use ottla_storage::LogIndex;

use super::registry::HostedReplica;

/// The groups led here whose followers may not know the last commit index.
#[derive(Debug, Default)]
pub(super) struct CommitAnnouncer {
    groups: HashMap<u64, GroupCommit>,
}

#[derive(Debug, Clone, Copy, Default)]
struct GroupCommit {
    /// The end of the log at the last check.
    next_index: LogIndex,
    /// The followers have been sent a commit index that covers it.
    is_announced: bool,
    /// A follower may have restarted since it responded.
    must_repeat: bool,
}

impl CommitAnnouncer {
    /// Sends a heartbeat to the followers that may need one, in those groups whose log has not grown since the last check.
    pub(super) fn check(&mut self, replicas: &[(u64, HostedReplica)]) {
        for (group, replica) in replicas {
            let partition = &replica.partition;
            if partition.is_sole_replica() || !partition.is_leader() {
                self.groups.remove(group);
                continue;
            }
            let next_index = partition.log().state().next_index;
            let commit = self.groups.entry(*group).or_default();
            let has_grown = std::mem::replace(&mut commit.next_index, next_index) != next_index;
            commit.is_announced &= !has_grown;
            if commit.is_announced || !partition.has_applied_all() {
                continue;
            }
            if !commit.must_repeat && partition.is_commit_known(next_index) {
                commit.is_announced = true;
            } else if !has_grown {
                (commit.is_announced, commit.must_repeat) = (true, false);
                let partition = partition.clone();
                tokio::spawn(async move { partition.send_heartbeats().await });
            }
        }
    }

    /// Has every commit index announced again, because a broker has returned.
    pub(super) fn repeat(&mut self) {
        for commit in self.groups.values_mut() {
            (commit.is_announced, commit.must_repeat) = (false, true);
        }
    }

    /// Whether the followers were sent a commit index that covers the whole log.
    pub(super) fn is_announced(&self, group: u64, next_index: LogIndex) -> bool {
        let seal = self.groups.get(&group);
        seal.is_some_and(|seal| seal.is_announced && seal.next_index == next_index)
    }

    /// The group has no replica here any more.
    pub(super) fn forget(&mut self, group: u64) {
        self.groups.remove(&group);
    }
}
