//! The leader of each group, as announced by the leaders themselves. Invariant: the leader epoch of a group
//! never goes back.

use std::sync::Arc;

use ottla_platform::seed::HashMap;
use ottla_platform::work::ReadMostly;
use ottla_protocol::LeaderEpoch;
use ottla_protocol::types::NodeId;
use tokio::sync::watch;

use crate::active_groups::ActiveGroups;

/// A group's leader, as announced by itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupLeader {
    pub node: NodeId,
    /// The leader epoch, which is the Raft term.
    pub epoch: LeaderEpoch,
    /// The in-sync replicas, including the leader.
    pub in_sync: Arc<[NodeId]>,
}

/// The leaders of all groups of the cluster.
#[derive(Debug, Default)]
pub struct GroupLeaders {
    active_groups: Arc<ActiveGroups>,
    /// Leaders that have resigned are kept, so that old announcements stay rejected.
    known: ReadMostly<HashMap<u64, KnownLeader>>,
    changes: watch::Sender<u64>,
}

#[derive(Debug)]
struct KnownLeader {
    leader: GroupLeader,
    has_resigned: bool,
}

impl KnownLeader {
    fn leads(&self, node: NodeId) -> bool {
        !self.has_resigned && self.leader.node == node
    }
}

impl GroupLeaders {
    /// Starts empty. Groups whose leader changes are woken.
    pub(crate) fn new(attention: Arc<ActiveGroups>) -> GroupLeaders {
        GroupLeaders {
            active_groups: attention,
            ..GroupLeaders::default()
        }
    }

    /// The leader of a group, if one is known and has not resigned. It may be dead.
    pub fn get(&self, group: u64) -> Option<GroupLeader> {
        let all = self.known.read();
        let known = all.get(&group).filter(|known| !known.has_resigned)?;
        Some(known.leader.clone())
    }

    /// The last known leader of a group, even if it has resigned.
    pub fn last_known(&self, group: u64) -> Option<GroupLeader> {
        Some(self.known.read().get(&group)?.leader.clone())
    }

    /// Notifies of each change.
    pub fn watch(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }

    /// Records a leader's announcement. The newest epoch wins.
    pub(crate) fn record_leader(&self, group: u64, leader: GroupLeader) {
        let mut all = self.known.write();
        let is_newer = all.get(&group).is_none_or(|known| {
            let same_leader = !known.has_resigned && known.leader == leader;
            known.leader.epoch <= leader.epoch && !same_leader
        });
        // The group monitor has nothing to do if only the in-sync replicas have changed.
        let is_same_term =
            |known: &KnownLeader| known.leads(leader.node) && known.leader.epoch == leader.epoch;
        let keeps_leader = all.get(&group).is_some_and(is_same_term);
        if is_newer {
            let known = KnownLeader {
                leader,
                has_resigned: false,
            };
            all.insert(group, known);
            drop(all);
            if !keeps_leader {
                self.active_groups.wake(group);
            }
            self.notify();
        }
    }

    /// Records that a broker does not lead a group any more.
    pub(crate) fn record_resignation(&self, group: u64, node: NodeId) {
        let mut all = self.known.write();
        if let Some(known) = all.get_mut(&group).filter(|known| known.leads(node)) {
            known.has_resigned = true;
            drop(all);
            self.active_groups.wake(group);
            self.notify();
        }
    }

    /// Records that a broker leads only the groups for which `leads` is true: it has restarted, or we
    /// missed announcements.
    pub(crate) fn retain_led_groups(&self, node: NodeId, leads: impl Fn(u64) -> bool) {
        let all = self.known.read();
        let gone: Vec<u64> = all
            .iter()
            .filter(|(group, known)| known.leads(node) && !leads(**group))
            .map(|(group, _)| *group)
            .collect();
        drop(all);
        gone.into_iter()
            .for_each(|group| self.record_resignation(group, node));
    }

    /// The number of groups that have or had a leader.
    pub fn count(&self) -> usize {
        self.known.read().len()
    }

    /// Forgets the resigned leaders of groups that do not exist any more.
    pub fn forget_deleted_groups(&self, is_there: impl Fn(u64) -> bool) {
        let mut all = self.known.write();
        all.retain(|group, known| !known.has_resigned || is_there(*group));
    }

    fn notify(&self) {
        self.changes.send_modify(|moves| *moves += 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn leader(node: i32, epoch: i32) -> GroupLeader {
        GroupLeader {
            node: NodeId(node),
            epoch: LeaderEpoch(epoch),
            in_sync: [NodeId(node)].into(),
        }
    }

    #[test]
    fn the_newest_epoch_wins_whatever_the_order() {
        let leaders = GroupLeaders::default();
        leaders.record_leader(1, leader(1, 5));
        leaders.record_leader(1, leader(2, 4));
        assert_eq!(leaders.get(1), Some(leader(1, 5)));
        leaders.record_leader(1, leader(3, 6));
        leaders.record_resignation(1, NodeId(1));
        assert_eq!(leaders.get(1), Some(leader(3, 6)));
    }

    #[test]
    fn an_old_announcement_does_not_undo_a_resignation() {
        let leaders = GroupLeaders::default();
        leaders.record_leader(1, leader(1, 5));
        leaders.record_resignation(1, NodeId(1));
        leaders.record_leader(1, leader(2, 4));
        assert_eq!(leaders.get(1), None);
        assert_eq!(leaders.last_known(1), Some(leader(1, 5)));
        leaders.record_leader(1, leader(1, 5));
        assert_eq!(leaders.get(1), Some(leader(1, 5)));
    }

    #[test]
    fn deleted_groups_are_forgotten_once_their_leader_has_resigned() {
        let leaders = GroupLeaders::default();
        (1..=3).for_each(|group| leaders.record_leader(group, leader(1, 1)));
        leaders.record_resignation(1, NodeId(1));
        leaders.record_resignation(2, NodeId(1));
        leaders.forget_deleted_groups(|group| group == 1);
        assert_eq!(leaders.get(3), Some(leader(1, 1)));
        let mut known: Vec<u64> = leaders.known.read().keys().copied().collect();
        known.sort_unstable();
        assert_eq!(known, [1, 3]);
    }

    #[test]
    fn a_full_announcement_resigns_all_groups_it_does_not_contain() {
        let leaders = GroupLeaders::default();
        (1..=3).for_each(|group| leaders.record_leader(group, leader(1, 1)));
        leaders.record_leader(4, leader(2, 1));
        leaders.retain_led_groups(NodeId(1), |group| group == 2);
        let left: Vec<u64> = (1..=4).filter(|it| leaders.get(*it).is_some()).collect();
        assert_eq!(left, [2, 4]);
    }
}
