//! Leadership announcements: the groups that this broker leads, with a version for each change, so that a
//! peer is only sent what it does not know yet.

use std::collections::{BTreeMap, BTreeSet};

use crate::group_leaders::GroupLeader;

/// Resignations that are kept for peers that missed them; a peer that missed more is sent everything.
const RESIGNED_MAX: usize = 10_000;

/// All changes after one version, up to another.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct LeadershipUpdate {
    /// The version that the peer must have already; 0: none, and all groups that are not listed are not led
    /// here.
    pub(super) base_version: u64,
    /// The version that the peer has afterwards.
    pub(super) version: u64,
    /// Groups with this broker as their leader, or `None` if it does not lead them any more.
    pub(super) changes: Vec<(u64, Option<GroupLeader>)>,
}

/// The groups that this broker leads.
#[derive(Debug, Default)]
pub(super) struct LeadershipAnnouncements {
    version: u64,
    led_groups: BTreeMap<u64, (u64, GroupLeader)>,
    resigned: BTreeMap<u64, u64>,
    /// The version and the group of each entry in the two maps above.
    by_version: BTreeSet<(u64, u64)>,
    /// Resignations up to this version may have been dropped.
    dropped_version: u64,
}

impl LeadershipAnnouncements {
    /// Updates which of some groups this broker leads. Returns whether anything changed.
    pub(super) fn update(
        &mut self,
        now: impl IntoIterator<Item = (u64, Option<GroupLeader>)>,
    ) -> bool {
        let next = self.version + 1;
        let mut changed = false;
        for (group, leader) in now {
            let known = self.led_groups.get(&group).map(|(_, leader)| leader);
            if known == leader.as_ref() {
                continue;
            }
            changed = true;
            let led_since = self.led_groups.remove(&group).map(|(version, _)| version);
            if let Some(version) = led_since.or_else(|| self.resigned.remove(&group)) {
                self.by_version.remove(&(version, group));
            }
            self.by_version.insert((next, group));
            match leader {
                Some(leader) => drop(self.led_groups.insert(group, (next, leader))),
                None => drop(self.resigned.insert(group, next)),
            }
        }
        if self.resigned.len() > RESIGNED_MAX {
            self.dropped_version = next;
            for (group, version) in std::mem::take(&mut self.resigned) {
                self.by_version.remove(&(version, group));
            }
        }
        if changed {
            self.version = next;
        }
        changed
    }

    /// What a peer that has version `known` must be sent.
    pub(super) fn updates_since(&self, known: u64) -> LeadershipUpdate {
        if known == self.version {
            return LeadershipUpdate {
                base_version: known,
                version: known,
                changes: Vec::new(),
            };
        }
        let full = known == 0 || known < self.dropped_version || known > self.version;
        let after = if full { 0 } else { known };
        let changes = self.by_version.range((after + 1, 0)..).map(|(_, group)| {
            (
                *group,
                self.led_groups.get(group).map(|(_, leader)| leader.clone()),
            )
        });
        LeadershipUpdate {
            base_version: after,
            version: self.version,
            changes: changes
                .filter(|(_, leader)| !full || leader.is_some())
                .collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use ottla_protocol::LeaderEpoch;
    use ottla_protocol::types::NodeId;

    use super::*;

    /// An update: the epochs in which some groups are led here, or `None` for those that are not.
    fn leads(groups: &[(u64, Option<i32>)]) -> Vec<(u64, Option<GroupLeader>)> {
        let leader = |epoch| GroupLeader {
            node: NodeId(1),
            epoch: LeaderEpoch(epoch),
            in_sync: [NodeId(1)].into(),
        };
        let groups = groups.iter();
        groups
            .map(|(group, epoch)| (*group, epoch.map(leader)))
            .collect()
    }

    fn sent(news: &LeadershipUpdate) -> Vec<(u64, Option<i32>)> {
        let epoch = |leader: &Option<GroupLeader>| leader.as_ref().map(|leader| leader.epoch.0);
        let changes = news.changes.iter();
        changes
            .map(|(group, leader)| (*group, epoch(leader)))
            .collect()
    }

    #[test]
    fn only_changes_are_sent_but_a_new_peer_is_sent_everything() {
        let mut claims = LeadershipAnnouncements::default();
        assert!(claims.update(leads(&[(1, Some(1)), (2, Some(1))])));
        assert!(!claims.update(leads(&[(2, Some(1)), (3, None)])));
        let first = claims.updates_since(0);
        assert_eq!(sent(&first), [(1, Some(1)), (2, Some(1))]);
        assert!(claims.update(leads(&[(1, Some(3)), (2, None)])));
        let second = claims.updates_since(first.version);
        assert_eq!(second.base_version, first.version);
        assert_eq!(sent(&second), [(1, Some(3)), (2, None)]);
        assert_eq!(sent(&claims.updates_since(second.version)), []);
        let to_new_peer = claims.updates_since(0);
        assert_eq!(
            (to_new_peer.base_version, sent(&to_new_peer)),
            (0, vec![(1, Some(3))])
        );
    }

    #[test]
    fn a_peer_that_missed_dropped_resignations_is_sent_everything() {
        let mut claims = LeadershipAnnouncements::default();
        let many = 0..RESIGNED_MAX as u64 + 2;
        let all = |epoch| many.clone().map(|group| (group, epoch)).collect::<Vec<_>>();
        claims.update(leads(&all(Some(1))));
        let known = claims.updates_since(0).version;
        claims.update(leads(&all(None)));
        claims.update(leads(&[(7, Some(1))]));
        let news = claims.updates_since(known);
        assert_eq!((news.base_version, sent(&news)), (0, vec![(7, Some(1))]));
    }
}
