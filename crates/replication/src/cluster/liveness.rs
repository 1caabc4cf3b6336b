//! Which brokers are alive. Pure. A peer is alive while it has responded to a heartbeat that was sent
//! within its timeout, so both directions work. If this broker was itself delayed, it declares nobody
//! dead until the others have had time to respond. The same holds when one peer responds after all have
//! been silent, because the likely cause was the network.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use ottla_protocol::types::NodeId;

use crate::peer_delays::PeerDelays;

/// A longer time between two checks means that this broker was not scheduled.
const CHECK_INTERVAL_MAX: Duration = Duration::from_millis(100);

/// Tracks the responses of peers. Times are of the clock that goes on while this machine is suspended.
#[derive(Debug)]
pub(super) struct Liveness {
    delays: Arc<PeerDelays>,
    last_responses: BTreeMap<NodeId, Duration>,
    /// The peers that have responded after a silence, until they are taken.
    returned: BTreeSet<NodeId>,
    /// Those that respond from a new process.
    restarted: BTreeSet<NodeId>,
    last_check: Option<Duration>,
    /// No peer is declared dead within its timeout after this.
    running_since: Duration,
    /// When a peer last responded after all had been silent.
    reconnected_at: Option<Duration>,
}

impl Liveness {
    /// Starts now: every peer has its timeout to respond first.
    pub(super) fn new(delays: Arc<PeerDelays>, now: Duration) -> Liveness {
        Liveness {
            delays,
            last_responses: BTreeMap::new(),
            returned: BTreeSet::new(),
            restarted: BTreeSet::new(),
            last_check: None,
            running_since: now,
            reconnected_at: None,
        }
    }

    /// A peer has just responded to a heartbeat that was sent at `sent`.
    pub(super) fn heartbeat_answered(&mut self, node: NodeId, sent: Duration, now: Duration) {
        if !self.is_alive(node, now) {
            self.returned.insert(node);
            if self.last_responses.contains_key(&node) && self.alive(now).is_empty() {
                self.reconnected_at = Some(now);
            }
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

    /// To be called at least once in each [`CHECK_INTERVAL_MAX`]: it notices when this broker was delayed.
    pub(super) fn check_delay(&mut self, now: Duration) {
        let interval = now.saturating_sub(self.last_check.replace(now).unwrap_or(now));
        let stall = interval.saturating_sub(CHECK_INTERVAL_MAX);
        if interval > self.delays.own_timeout() / 2 {
            self.running_since = now;
        }
        self.delays.record_own_stall(stall, now);
    }

    /// Whether a peer has responded recently, so that it can be relied on.
    pub(super) fn is_alive(&self, node: NodeId, now: Duration) -> bool {
        let heard = self.last_responses.get(&node);
        heard.is_some_and(|heard| now <= *heard + self.delays.timeout_of(node))
    }

    /// The peers that have responded recently.
    pub(super) fn alive(&self, now: Duration) -> BTreeSet<NodeId> {
        let nodes = self.last_responses.keys().copied();
        nodes.filter(|node| self.is_alive(*node, now)).collect()
    }

    /// Whether a peer counts as dead: it did not respond although this broker was running.
    pub(super) fn is_dead(&self, node: NodeId, now: Duration) -> bool {
        let is_expected = self.last_responses.contains_key(&node)
            && self
                .reconnected_at
                .is_some_and(|it| now < it + self.delays.timeout());
        !self.is_alive(node, now)
            && !is_expected
            && now >= self.running_since + self.delays.timeout_of(node)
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
        let mut liveness = Liveness::new(Arc::default(), ms(0));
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
        let mut liveness = Liveness::new(Arc::default(), ms(0));
        liveness.heartbeat_answered(PEER, ms(500), ms(500));
        assert!(liveness.connection_lost(PEER));
        assert!(!liveness.connection_lost(PEER));
        assert!(liveness.is_dead(PEER, ms(501)));
    }

    #[test]
    fn a_return_is_reported_once_even_after_a_short_absence() {
        let mut liveness = Liveness::new(Arc::default(), ms(0));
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
    fn a_slow_peer_stays_alive_for_longer_unless_its_connection_breaks() {
        let delays = Arc::<PeerDelays>::default();
        let mut liveness = Liveness::new(Arc::clone(&delays), ms(0));
        delays.record_round_trips(PEER, ms(1_000));
        liveness.heartbeat_answered(PEER, ms(5_000), ms(6_000));
        assert!(liveness.is_alive(PEER, ms(9_000)) && liveness.is_dead(PEER, ms(9_001)));
        liveness.connection_lost(PEER);
        assert!(liveness.is_dead(PEER, ms(6_001)));
    }

    #[test]
    fn after_a_silence_of_all_peers_the_first_response_gives_the_others_time() {
        let (delays, other) = (Arc::<PeerDelays>::default(), NodeId(3));
        let mut liveness = Liveness::new(Arc::clone(&delays), ms(0));
        liveness.heartbeat_answered(PEER, ms(1_000), ms(1_000));
        liveness.heartbeat_answered(other, ms(1_000), ms(1_000));
        assert!(liveness.is_dead(other, ms(2_000)));
        delays.record_round_trips(PEER, ms(1_000));
        liveness.heartbeat_answered(PEER, ms(5_000), ms(6_000));
        assert!(!liveness.is_dead(other, ms(9_999)) && liveness.is_dead(other, ms(10_000)));
        liveness.connection_lost(other);
        assert!(liveness.is_dead(other, ms(6_001)));
    }

    #[test]
    fn a_stall_of_this_broker_gives_its_peers_more_time() {
        let mut liveness = Liveness::new(Arc::default(), ms(0));
        liveness.heartbeat_answered(PEER, ms(1_000), ms(1_000));
        liveness.check_delay(ms(1_000));
        liveness.check_delay(ms(1_600));
        assert!(liveness.is_alive(PEER, ms(1_800)));
    }

    #[test]
    fn a_delayed_broker_declares_nobody_dead() {
        let mut liveness = Liveness::new(Arc::default(), ms(0));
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
