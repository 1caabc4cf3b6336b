//! Which brokers are alive. Pure. A peer is alive while it has responded to a heartbeat that was sent
//! within `silence_max`, so both directions work. If this broker was itself delayed, it declares nobody
//! dead until the others have had time to respond.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::time::Duration;

use ottla_protocol::types::NodeId;

/// Tracks the responses of peers. Times are of the clock that goes on while this machine is suspended.
#[derive(Debug)]
pub(super) struct Liveness {
    silence_max: Duration,
    last_responses: BTreeMap<NodeId, Duration>,
    /// The peers that have responded after a silence, until they are taken.
    returned: BTreeSet<NodeId>,
    /// Those that respond from a new process.
    restarted: BTreeSet<NodeId>,
    last_check: Option<Duration>,
    /// No peer is declared dead before this.
    grace_until: Duration,
}

impl Liveness {
    /// Starts now: every peer has `silence_max` to respond first.
    pub(super) fn new(silence_max: Duration, now: Duration) -> Liveness {
        Liveness {
            silence_max,
            last_responses: BTreeMap::new(),
            returned: BTreeSet::new(),
            restarted: BTreeSet::new(),
            last_check: None,
            grace_until: now + silence_max,
        }
    }

    /// A peer has just responded to a heartbeat that was sent at `sent`.
    pub(super) fn heartbeat_answered(&mut self, node: NodeId, sent: Duration, now: Duration) {
        if !self.is_alive(node, now) {
            self.returned.insert(node);
        }
        let heard = self.last_responses.entry(node).or_default();
        *heard = sent.max(*heard);
    }

    /// A new process of a peer has accepted a connection.
    pub(super) fn peer_restarted(&mut self, node: NodeId) {
        self.returned.insert(node);
        self.restarted.insert(node);
    }

    /// The peers that have come alive since the last call, however short their silence was, and those of them that have restarted.
    pub(super) fn take_returned(&mut self) -> (BTreeSet<NodeId>, BTreeSet<NodeId>) {
        (take(&mut self.returned), take(&mut self.restarted))
    }

    /// The peer's connections broke: it is dead until it responds again. Returns whether it was alive
    /// before.
    pub(super) fn connection_lost(&mut self, node: NodeId) -> bool {
        self.last_responses.remove(&node).is_some()
    }

    /// To be called at least twice in each `silence_max`: it notices when this broker was delayed.
    pub(super) fn check_delay(&mut self, now: Duration) {
        let held_up = self
            .last_check
            .is_some_and(|looked| now > looked + self.silence_max / 2);
        if held_up {
            self.grace_until = now + self.silence_max;
        }
        self.last_check = Some(now);
    }

    /// Whether a peer has responded recently, so that it can be relied on.
    pub(super) fn is_alive(&self, node: NodeId, now: Duration) -> bool {
        let heard = self.last_responses.get(&node);
        heard.is_some_and(|heard| now <= *heard + self.silence_max)
    }

    /// The peers that have responded recently.
    pub(super) fn alive(&self, now: Duration) -> BTreeSet<NodeId> {
        let nodes = self.last_responses.keys().copied();
        nodes.filter(|node| self.is_alive(*node, now)).collect()
    }

    /// Whether a peer counts as dead: it did not respond although this broker was running.
    pub(super) fn is_dead(&self, node: NodeId, now: Duration) -> bool {
        now >= self.grace_until && !self.is_alive(node, now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEER: NodeId = NodeId(2);

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    #[test]
    fn a_peer_is_alive_as_long_as_it_responds() {
        let mut liveness = Liveness::new(ms(400), ms(0));
        assert!(!liveness.is_alive(PEER, ms(10)) && !liveness.is_dead(PEER, ms(10)));
        liveness.heartbeat_answered(PEER, ms(100), ms(100));
        assert!(liveness.is_alive(PEER, ms(500)));
        assert!(liveness.is_dead(PEER, ms(501)));
        liveness.heartbeat_answered(PEER, ms(600), ms(600));
        liveness.heartbeat_answered(PEER, ms(550), ms(600));
        assert!(liveness.is_alive(PEER, ms(1000)));
    }

    #[test]
    fn a_peer_whose_connection_breaks_is_dead_at_once() {
        let mut liveness = Liveness::new(ms(400), ms(0));
        liveness.heartbeat_answered(PEER, ms(500), ms(500));
        assert!(liveness.connection_lost(PEER));
        assert!(!liveness.connection_lost(PEER));
        assert!(liveness.is_dead(PEER, ms(501)));
    }

    #[test]
    fn a_return_is_reported_once_even_after_a_short_absence() {
        let mut liveness = Liveness::new(ms(400), ms(0));
        liveness.heartbeat_answered(PEER, ms(100), ms(101));
        assert_eq!(liveness.take_returned(), ([PEER].into(), [].into()));
        liveness.heartbeat_answered(PEER, ms(200), ms(201));
        assert!(liveness.take_returned().0.is_empty());
        liveness.connection_lost(PEER);
        liveness.heartbeat_answered(PEER, ms(250), ms(251));
        assert_eq!(liveness.take_returned(), ([PEER].into(), [].into()));
        liveness.peer_restarted(PEER);
        assert_eq!(liveness.take_returned(), ([PEER].into(), [PEER].into()));
        liveness.heartbeat_answered(PEER, ms(350), ms(700));
        assert_eq!(liveness.take_returned(), ([PEER].into(), [].into()));
    }

    #[test]
    fn a_delayed_broker_declares_nobody_dead() {
        let mut liveness = Liveness::new(ms(400), ms(0));
        liveness.heartbeat_answered(PEER, ms(1000), ms(1000));
        liveness.check_delay(ms(1000));
        liveness.check_delay(ms(3000));
        assert!(!liveness.is_dead(PEER, ms(3000)) && !liveness.is_alive(PEER, ms(3000)));
        (3100..=3400)
            .step_by(100)
            .for_each(|at| liveness.check_delay(ms(at)));
        assert!(liveness.is_dead(PEER, ms(3400)));
    }
}
