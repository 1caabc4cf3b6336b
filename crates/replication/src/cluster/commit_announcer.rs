//! Announces the last commit index to the followers of groups that become idle.
//!
//! openraft sends it with the next entries, or with an empty request of its own, but only once. If that
//! request is lost, because a connection breaks or a broker is just starting, followers would not learn of
//! the last commit until there is another.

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
    /// The end of the log at the last pass.
    next_index: LogIndex,
    /// A heartbeat was sent to the followers since everything below it was committed.
    is_announced: bool,
}

impl CommitAnnouncer {
    /// Sends a heartbeat to the followers of those groups whose log has not grown since the last pass.
    pub(super) fn run_pass(&mut self, replicas: &[(u64, HostedReplica)]) {
        for (group, replica) in replicas {
            let partition = &replica.partition;
            if partition.is_sole_replica() || !partition.is_leader() {
                self.groups.remove(group);
                continue;
            }
            let next_index = partition.log().state().next_index;
            let seal = self.groups.entry(*group).or_default();
            if seal.next_index != next_index {
                *seal = GroupCommit {
                    next_index,
                    is_announced: false,
                };
            } else if !seal.is_announced && partition.has_applied_all() {
                seal.is_announced = true;
                let partition = partition.clone();
                tokio::spawn(async move { partition.send_heartbeats().await });
            }
        }
    }

    /// The groups whose log has grown since their followers were last sent a commit index.
    pub(super) fn unannounced_groups(&self) -> impl Iterator<Item = u64> {
        let unannounced = self
            .groups
            .iter()
            .filter(|(_, commit)| !commit.is_announced);
        unannounced.map(|(group, _)| *group)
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
