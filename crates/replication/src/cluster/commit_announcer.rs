//! Announces the last commit index to the followers of groups that become idle.
//!
//! openraft sends it with the next entries, or with an empty request of its own, but only once. If that
//! request is lost, because a connection breaks or a broker is just starting, followers would not learn of
//! the last commit until there is another. So a heartbeat follows, unless all live followers have responded to that request.

use std::sync::Arc;

use futures::{StreamExt, stream};
use ottla_platform::seed::HashMap;
use ottla_protocol::types::NodeId;
use ottla_storage::LogIndex;
use tokio::sync::Mutex;

use super::registry::HostedReplica;
use crate::partition::Partition;

/// The groups that wait for the response to their heartbeat at the same time.
const IN_FLIGHT_MAX: usize = 64;

/// The groups led here whose followers may not know the last commit index.
#[derive(Default)]
pub(super) struct CommitAnnouncer {
    groups: HashMap<u64, GroupCommit>,
    due: Vec<Partition>,
    /// Held while the heartbeats of one check are sent.
    turn: Arc<Mutex<()>>,
}

#[derive(Debug, Clone, Copy, Default)]
struct GroupCommit {
    /// The end of the log at the last check.
    next_index: LogIndex,
    /// The followers have been sent a commit index that covers it.
    is_announced: bool,
}

impl CommitAnnouncer {
    /// Finds the groups whose followers may need a heartbeat, among those whose log has not grown since the last check.
    pub(super) fn check(
        &mut self,
        replicas: &[(u64, Arc<HostedReplica>)],
        is_alive: impl Fn(NodeId) -> bool,
    ) {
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
            let ends = partition.followers_without_commit(next_index, &is_alive);
            // A follower that is behind gets the commit index with the entries.
            let needs_heartbeat = !has_grown && ends.iter().any(|end| *end >= next_index);
            commit.is_announced = ends.is_empty() || needs_heartbeat;
            if needs_heartbeat {
                self.due.push(partition.clone());
            }
        }
    }

    /// Sends the heartbeats that the check has found to be due. They share a connection with the brokers' own heartbeats,
    /// which thousands at once would delay until a broker counted as dead.
    pub(super) fn end_check(&mut self) {
        if self.due.is_empty() {
            return;
        }
        let (due, turn) = (std::mem::take(&mut self.due), Arc::clone(&self.turn));
        tokio::spawn(async move {
            let _turn = turn.lock().await;
            let send = async |partition: Partition| partition.send_heartbeats().await;
            stream::iter(due)
                .for_each_concurrent(IN_FLIGHT_MAX, send)
                .await;
        });
    }

    /// Announces each commit index again unless all followers have acknowledged it, because a broker has returned.
    pub(super) fn repeat(&mut self) {
        for commit in self.groups.values_mut() {
            commit.is_announced = false;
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
