//! Which replicas in the cluster are offline, or on a bad or full disk. Pure.
//!
//! Each broker reports its own replicas to all others, whenever the list changes. A broker without such replicas sends
//! nothing. The reports are hints for choosing leaders and for Metadata responses; safety never depends on them.
//!
//! A report is a heartbeat request for the group [`REPORT_GROUP`]. Big-endian:
//!
//! | bytes | field |
//! |---|---|
//! | 20 | all bits set |
//! | for each replica 8 | group id |
//! | 1 | [`ReplicaCondition`]; unknown values are skipped |

use std::collections::{BTreeMap, BTreeSet};

use bytes::{Buf, BufMut, Bytes, BytesMut};
use ottla_protocol::types::NodeId;
use uuid::Uuid;

use crate::witness::group_of;

pub(super) const REPORT_GROUP: u64 = 1;
/// No heartbeat begins like this.
pub(super) const MARK: [u8; 20] = [0xff; 20];

/// What is wrong with a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplicaCondition {
    /// It works, but its disk is slow, or was slow or stalled a short while ago. Others should lead.
    Suspect = 1,
    /// Its disk does not respond.
    Stalled = 2,
    /// Its log cannot be used.
    Offline = 3,
    /// Its disk is full, but it still accepts records from its leader.
    Full = 4,
    /// It rejects those too.
    Exhausted = 5,
    /// It builds its key index from the object store, and cannot look up keys until then. Others should lead.
    Indexing = 6,
}

impl ReplicaCondition {
    /// Whether the replica can neither vote nor acknowledge entries.
    pub fn is_unusable(self) -> bool {
        matches!(self, ReplicaCondition::Stalled | ReplicaCondition::Offline)
    }

    pub fn is_full(self) -> bool {
        matches!(self, ReplicaCondition::Full | ReplicaCondition::Exhausted)
    }
}

/// The replicas of one broker that have a condition, by group id.
pub(super) type Conditions = BTreeMap<u64, ReplicaCondition>;

#[derive(Debug, Default)]
pub(super) struct ReplicaConditions {
    /// Of this broker's open replicas, according to their disks.
    open: Conditions,
    /// This broker's replicas that are not open, but should be.
    offline: BTreeSet<u64>,
    indexing: BTreeSet<u64>,
    /// Counts the changes of these three.
    version: u64,
    /// The last report of each peer, and the incarnation that sent it.
    peers: BTreeMap<NodeId, (Uuid, Conditions)>,
}

impl ReplicaConditions {
    /// The condition of an open replica here.
    pub(super) fn of_open(&self, group: u64) -> Option<ReplicaCondition> {
        self.open.get(&group).copied()
    }

    /// The condition of a member of a group, which may be a witness. `me` is this broker.
    pub(super) fn of(&self, me: NodeId, member: NodeId, group: u64) -> Option<ReplicaCondition> {
        let group = group_of(member, group);
        if member.host() != me {
            self.peers.get(&member.host())?.1.get(&group).copied()
        } else if self.offline.contains(&group) {
            Some(ReplicaCondition::Offline)
        } else {
            let indexing = || {
                self.indexing
                    .contains(&group)
                    .then_some(ReplicaCondition::Indexing)
            };
            self.of_open(group).or_else(indexing)
        }
    }

    /// This and the next three methods return the groups that are affected.
    pub(super) fn set_open(&mut self, open: Conditions) -> Vec<u64> {
        let changed = differences(&self.open, &open);
        self.open = open;
        self.version += u64::from(!changed.is_empty());
        changed
    }

    pub(super) fn set_offline(&mut self, offline: BTreeSet<u64>) -> Vec<u64> {
        let changed = Vec::from_iter(&self.offline ^ &offline);
        self.offline = offline;
        self.version += u64::from(!changed.is_empty());
        changed
    }

    pub(super) fn set_indexing(&mut self, indexing: BTreeSet<u64>) -> Vec<u64> {
        let changed = Vec::from_iter(&self.indexing ^ &indexing);
        self.indexing = indexing;
        self.version += u64::from(!changed.is_empty());
        changed
    }

    pub(super) fn set_peer(
        &mut self,
        node: NodeId,
        incarnation: Uuid,
        report: Conditions,
    ) -> Vec<u64> {
        let (_, before) = self.peers.remove(&node).unwrap_or_default();
        let changed = differences(&before, &report);
        if !report.is_empty() {
            self.peers.insert(node, (incarnation, report));
        }
        changed
    }

    /// The groups that have a member on a full disk.
    pub(super) fn groups_with_full_members(&self) -> BTreeSet<u64> {
        let all = self.peers.values().flat_map(|it| &it.1).chain(&self.open);
        all.filter(|it| it.1.is_full()).map(|it| *it.0).collect()
    }

    /// Whether the peer's report is from an earlier process.
    pub(super) fn is_outdated(&self, node: NodeId, incarnation: Uuid) -> bool {
        self.peers
            .get(&node)
            .is_some_and(|(of, _)| *of != incarnation)
    }

    /// This broker's report with its version, unless a peer that has version `known` needs none.
    pub(super) fn report_since(&self, known: u64) -> Option<(u64, Bytes)> {
        if known == self.version {
            return None;
        }
        let mut to = BytesMut::from(&MARK[..]);
        let open = self.open.iter().map(|(group, it)| (group, *it));
        let offline = self
            .offline
            .iter()
            .map(|it| (it, ReplicaCondition::Offline));
        let indexing = self
            .indexing
            .iter()
            .map(|it| (it, ReplicaCondition::Indexing));
        // A later condition of a group replaces an earlier one.
        for (group, condition) in indexing.chain(open).chain(offline) {
            to.put_u64(*group);
            to.put_u8(condition as u8);
        }
        Some((self.version, to.freeze()))
    }
}

/// `None` if it is malformed.
pub(super) fn decode_report(body: &[u8]) -> Option<Conditions> {
    use ReplicaCondition::{Exhausted, Full, Indexing, Offline, Stalled, Suspect};
    let (mut from, mut report) = (body.strip_prefix(&MARK[..])?, Conditions::new());
    while !from.is_empty() {
        let (group, code) = (from.try_get_u64().ok()?, from.try_get_u8().ok()?);
        let known = [Suspect, Stalled, Offline, Full, Exhausted, Indexing].into_iter();
        report.extend(known.filter(|it| *it as u8 == code).map(|it| (group, it)));
    }
    Some(report)
}

fn differences(one: &Conditions, other: &Conditions) -> Vec<u64> {
    let groups: BTreeSet<u64> = one.keys().chain(other.keys()).copied().collect();
    let differs = |group: &u64| one.get(group) != other.get(group);
    groups.into_iter().filter(differs).collect()
}

#[cfg(test)]
mod tests {
    use super::ReplicaCondition::{Offline, Stalled, Suspect};
    use super::*;
    use crate::cluster::heartbeat;

    const ONE: NodeId = NodeId(1);
    const TWO: NodeId = NodeId(2);

    #[test]
    fn a_peer_learns_the_conditions_until_their_broker_restarts() {
        let (mut own, mut peer) = <(ReplicaConditions, ReplicaConditions)>::default();
        assert!(own.set_offline([].into()).is_empty() && own.report_since(0).is_none());
        let witness = group_of(ONE.witness(), 9);
        own.set_open([(7, Stalled), (8, Stalled), (witness, Suspect)].into());
        assert_eq!(own.set_offline([8].into()), [8]);
        let (version, body) = own.report_since(0).unwrap();
        assert!(own.report_since(version).is_none());

        let process = Uuid::from_u128(1);
        peer.set_peer(ONE, process, decode_report(&body).unwrap());
        for (me, view) in [(ONE, &own), (TWO, &peer)] {
            let conditions = [7, 8, 9].map(|group| view.of(me, ONE, group));
            assert_eq!(conditions, [Some(Stalled), Some(Offline), None]);
            assert_eq!(view.of(me, ONE.witness(), 9), Some(Suspect));
            assert_eq!(view.of(me, TWO, 7), None);
        }
        assert!(!peer.is_outdated(ONE, process) && peer.is_outdated(ONE, Uuid::nil()));
        assert_eq!(peer.set_peer(ONE, Uuid::nil(), [].into()), [7, 8, witness]);
    }

    #[test]
    fn a_report_is_not_mistaken_for_a_heartbeat_and_a_truncated_one_is_rejected() {
        let mut own = ReplicaConditions::default();
        for count in [5, 0] {
            own.set_offline((0..count).collect());
            let (_, body) = own.report_since(0).unwrap();
            assert_eq!(decode_report(&body[..body.len() - 1]), None);
            assert_eq!(heartbeat::decode(body, ONE), None);
        }
    }
}
