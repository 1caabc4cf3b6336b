//! What each broker tells the others about itself, and whether this one is *out of touch*. Pure.
//!
//! A broker is out of touch if it has had no metadata for the session timeout, although a peer has a controller. It no longer
//! knows who may do what, so it has to stop serving. If no peer has a controller, the metadata cannot change, and it goes on.
//!
//! A status is a heartbeat request for the group [`STATUS_GROUP`], which is sent when it has changed. The response is the
//! receiver's status, so one working direction informs both brokers. Each is 20 bytes with all bits set, followed by JSON.
//! Release 0.3.0 rejects a status as malformed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use ottla_protocol::types::NodeId;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::replica_conditions::MARK;
use super::rules::Fitness;

pub(super) const STATUS_GROUP: u64 = 3;
/// A new metadata offset alone changes the status at most this often.
pub(super) const STATUS_INTERVAL: Duration = Duration::from_secs(1);

/// The names of the fields are part of the protocol.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct BrokerStatus {
    /// Counts the changes since the process started.
    pub(super) version: u64,
    pub(super) has_controller: bool,
    /// The high watermark of its replica of the metadata.
    pub(super) metadata_offset: i64,
    pub(super) is_out_of_touch: bool,
    pub(super) is_stopping: bool,
    /// The brokers that it is connected to without a relay.
    pub(super) reaches: Vec<NodeId>,
}

impl BrokerStatus {
    pub(super) fn encode(&self) -> Bytes {
        let json = serde_json::to_vec(self).expect("numbers and flags can be written");
        [&MARK[..], &json].concat().into()
    }

    pub(super) fn decode(from: &[u8]) -> Option<BrokerStatus> {
        serde_json::from_slice(from.strip_prefix(&MARK[..])?).ok()
    }
}

/// The statuses of this broker and its peers.
#[derive(Debug, Default)]
pub(super) struct Statuses {
    own: BrokerStatus,
    changed_at: Duration,
    /// Each with the incarnation that sent it.
    peers: BTreeMap<NodeId, (Uuid, BrokerStatus)>,
    /// According to this broker's metadata.
    fenced: BTreeSet<NodeId>,
    /// The metadata offset at which this broker lacks what a peer has, and since when.
    behind: Option<(i64, Duration)>,
}

impl Statuses {
    pub(super) fn own(&self) -> &BrokerStatus {
        &self.own
    }

    pub(super) fn set_fenced(&mut self, fenced: BTreeSet<NodeId>) {
        self.fenced = fenced;
    }

    /// Takes this broker's present state, without the version and the flag that follow from it. `is_heard` tells whose status
    /// is current. Returns whether the own status has changed.
    pub(super) fn update(
        &mut self,
        mut next: BrokerStatus,
        is_heard: impl Fn(NodeId) -> bool,
        session_timeout: Duration,
        now: Duration,
    ) -> bool {
        let is_ahead = |peer: &BrokerStatus| {
            peer.has_controller
                && (!next.has_controller || peer.metadata_offset > next.metadata_offset)
        };
        let mut peers = self.peers.iter();
        let is_behind = peers.any(|(node, (_, status))| is_ahead(status) && is_heard(*node));
        let since = match self.behind {
            Some((offset, since)) if offset == next.metadata_offset || !next.has_controller => {
                since
            }
            _ => now,
        };
        self.behind = is_behind.then_some((next.metadata_offset, since));
        next.is_out_of_touch =
            is_behind && (self.own.is_out_of_touch || now >= since + session_timeout);
        next.version = self.own.version;
        if now < self.changed_at + STATUS_INTERVAL {
            next.metadata_offset = self.own.metadata_offset;
        }
        let has_changed = next != self.own;
        if has_changed {
            next.version += 1;
            (self.own, self.changed_at) = (next, now);
        }
        has_changed
    }

    /// Records a peer's status. Returns false if a later one has arrived on the other connection.
    pub(super) fn set_peer(&mut self, node: NodeId, incarnation: Uuid, next: BrokerStatus) -> bool {
        let known = self.peers.get(&node).filter(|(of, _)| *of == incarnation);
        let is_new = known.is_none_or(|(_, known)| known.version < next.version);
        if is_new {
            self.peers.insert(node, (incarnation, next));
        }
        is_new
    }

    /// Whether the status of a peer is from an earlier process.
    pub(super) fn is_outdated(&self, node: NodeId, incarnation: Uuid) -> bool {
        self.peers
            .get(&node)
            .is_some_and(|(of, _)| *of != incarnation)
    }

    /// Whether another peer has links, but none to this one.
    pub(super) fn is_unreached(&self, node: NodeId) -> bool {
        let mut others = self.peers.iter().filter(|(other, _)| **other != node);
        others.any(|(_, (_, it))| !it.reaches.is_empty() && !it.reaches.contains(&node))
    }

    /// Two of these peers that can connect only through this broker.
    pub(super) fn depending_on_relay(&self, alive: &[NodeId]) -> Option<(NodeId, NodeId)> {
        // Release 0.3.0 reports nothing, and uses no relay.
        let reaches = |from: NodeId, to: NodeId| {
            let reached = self.peers.get(&from).map(|(_, it)| &it.reaches);
            from == to || reached.is_none_or(|it| it.is_empty() || it.contains(&to))
        };
        let mut pairs = alive
            .iter()
            .flat_map(|a| alive.iter().map(move |b| (*a, *b)));
        pairs.find(|(a, b)| {
            !alive
                .iter()
                .any(|relay| reaches(*a, *relay) && reaches(*relay, *b))
        })
    }

    /// The fitness of a broker that is alive, as far as the statuses and the metadata tell. `me` is this broker.
    pub(super) fn fitness(&self, me: NodeId, node: NodeId) -> Fitness {
        let status = if node == me {
            Some(&self.own)
        } else {
            self.peers.get(&node).map(|(_, status)| status)
        };
        if status.is_some_and(|it| it.is_stopping) {
            Fitness::Stopping
        } else if status.is_some_and(|it| it.is_out_of_touch) || self.fenced.contains(&node) {
            Fitness::OutOfService
        } else {
            Fitness::Fit
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::heartbeat;

    const ME: NodeId = NodeId(1);
    const PEER: NodeId = NodeId(2);

    fn status(has_controller: bool, metadata_offset: i64) -> BrokerStatus {
        BrokerStatus {
            has_controller,
            metadata_offset,
            ..BrokerStatus::default()
        }
    }

    /// The seconds of the first twenty in which a broker with these states is out of touch.
    fn out_of_touch(
        own: impl Fn(u64) -> BrokerStatus,
        peer: BrokerStatus,
        heard: bool,
    ) -> Vec<u64> {
        let mut statuses = Statuses::default();
        statuses.set_peer(PEER, Uuid::nil(), peer);
        let seconds = (0..20).filter(|at| {
            let now = Duration::from_secs(*at);
            statuses.update(own(*at), |_| heard, Duration::from_secs(9), now);
            statuses.fitness(ME, ME) == Fitness::OutOfService
        });
        seconds.collect()
    }

    #[test]
    fn a_broker_is_out_of_touch_until_it_has_the_metadata_that_a_peer_has() {
        let returns = |at| status(at >= 11, if at >= 13 { 8 } else { 5 + i64::from(at >= 12) });
        assert_eq!(
            out_of_touch(returns, status(true, 8), true),
            [9, 10, 11, 12]
        );
        let is_stuck = |_| status(true, 5);
        assert_eq!(out_of_touch(is_stuck, status(true, 8), true)[0], 9);
    }

    #[test]
    fn a_broker_goes_on_while_it_catches_up_hears_nobody_or_nobody_has_a_controller() {
        let catches_up = |at: u64| status(true, at.cast_signed());
        assert!(out_of_touch(catches_up, status(true, 99), true).is_empty());
        assert!(out_of_touch(|_| status(false, 5), status(true, 8), false).is_empty());
        assert!(out_of_touch(|_| status(false, 5), status(false, 8), true).is_empty());
    }

    #[test]
    fn two_peers_depend_on_this_relay_unless_they_have_a_link_or_another_one() {
        let mut statuses = Statuses::default();
        for (node, reaches) in [(2, [1, 4]), (3, [1, 4]), (4, [2, 3])] {
            let reaches = reaches.map(NodeId).to_vec();
            statuses.set_peer(
                NodeId(node),
                Uuid::nil(),
                BrokerStatus {
                    reaches,
                    ..status(true, 0)
                },
            );
        }
        let depending = |alive: &[i32]| {
            statuses.depending_on_relay(&Vec::from_iter(alive.iter().copied().map(NodeId)))
        };
        assert_eq!(depending(&[2, 3]), Some((NodeId(2), NodeId(3))));
        assert_eq!([depending(&[2, 3, 4]), depending(&[2, 4])], [None, None]);
    }

    #[test]
    fn a_status_round_trips_and_is_not_mistaken_for_a_heartbeat() {
        let status = BrokerStatus {
            reaches: vec![PEER],
            ..status(true, 7)
        };
        assert_eq!(heartbeat::decode(status.encode(), ME), None);
        assert_eq!(BrokerStatus::decode(&status.encode()), Some(status));
    }
}
