//! Which brokers are alive. Pure. A peer is alive while it has responded to a heartbeat that was sent within its timeout,
//! and its own heartbeats arrive. So both brokers can open connections, and its announcements are current.
//!
//! If this broker was itself delayed, it declares nobody dead until the others have had time to respond. The same holds when
//! one peer responds after all have been silent, because the likely cause was the network.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use ottla_platform::planted::PlantedBug;
use ottla_protocol::types::NodeId;

use super::rules::Fitness;
use crate::peer_delays::PeerDelays;

/// A longer time between two checks means that this broker was not scheduled.
const CHECK_INTERVAL_MAX: Duration = Duration::from_millis(100);
/// A peer's heartbeats may pause for this many of its timeouts, because it sends other requests between them.
const TIMEOUTS_PER_HEARTBEAT: u32 = 2;
/// A process comes and goes if it has returned twice within this time, ...
const FLAPPING_PERIOD: Duration = Duration::from_secs(300);
/// ... after an absence that may have cost it its leaderships.
const ABSENCE_MIN: Duration = Duration::from_secs(1);

/// Tracks the heartbeats of peers. Times are of the clock that goes on while this machine is suspended.
#[derive(Debug)]
pub(super) struct Liveness {
    delays: Arc<PeerDelays>,
    peers: BTreeMap<NodeId, Peer>,
    /// The peers that have responded or come alive after a silence, until they are taken.
    returned: BTreeSet<NodeId>,
    /// Those that respond from a new process.
    restarted: BTreeSet<NodeId>,
    last_check: Option<Duration>,
    /// No peer is declared dead within its timeout after this.
    running_since: Duration,
    /// When a peer last came alive after all had been silent.
    reconnected_at: Option<Duration>,
}

#[derive(Debug, Default)]
struct Peer {
    /// When the last heartbeat was sent that it has responded to, unless the connection has broken since.
    answered: Option<Duration>,
    /// When its last heartbeat arrived.
    received: Option<Duration>,
    /// When its present process was last found alive.
    alive_at: Option<Duration>,
    /// When that process last returned after an absence, and the time before.
    returns: [Option<Duration>; 2],
}

impl Liveness {
    /// Starts now: every peer has its timeout to respond first.
    pub(super) fn new(delays: Arc<PeerDelays>, now: Duration) -> Liveness {
        Liveness {
            delays,
            peers: BTreeMap::new(),
            returned: BTreeSet::new(),
            restarted: BTreeSet::new(),
            last_check: None,
            running_since: now,
            reconnected_at: None,
        }
    }

    /// A peer has just responded to a heartbeat that was sent at `sent`.
    pub(super) fn heartbeat_answered(&mut self, node: NodeId, sent: Duration, now: Duration) {
        // A peer that does not know this broker sends no heartbeats until it has got the metadata from it.
        if !self.directions(node, now).0 {
            self.returned.insert(node);
        }
        self.record(node, now, |peer| {
            peer.answered = peer.answered.max(Some(sent))
        });
    }

    /// A heartbeat of a peer has arrived, and its announcements have been recorded.
    pub(super) fn heartbeat_received(&mut self, node: NodeId, now: Duration) {
        self.record(node, now, |peer| peer.received = Some(now));
    }

    fn record(&mut self, node: NodeId, now: Duration, change: impl FnOnce(&mut Peer)) {
        let was_alive = self.is_alive(node, now);
        let was_alone = !was_alive && !self.peers.keys().any(|it| self.is_alive(*it, now));
        change(self.peers.entry(node).or_default());
        if !self.is_alive(node, now) {
            return;
        }
        let peer = self.peers.entry(node).or_default();
        let alive_before = peer.alive_at.replace(now);
        if was_alive {
            return;
        }
        self.returned.insert(node);
        if alive_before.is_some_and(|it| now >= it + ABSENCE_MIN) {
            peer.returns = [Some(now), peer.returns[0]];
        }
        if alive_before.is_some() && was_alone {
            self.reconnected_at = Some(now);
        }
    }

    /// A new process of a peer has accepted a connection.
    pub(super) fn peer_restarted(&mut self, node: NodeId) {
        let peer = self.peers.entry(node).or_default();
        (peer.alive_at, peer.returns) = (None, [None; 2]);
        self.returned.insert(node);
        self.restarted.insert(node);
    }

    /// The peers that have come alive since the last call, however short their silence was, and those of them that have restarted.
    pub(super) fn take_returned(&mut self) -> (BTreeSet<NodeId>, BTreeSet<NodeId>) {
        (take(&mut self.returned), take(&mut self.restarted))
    }

    /// The peer's connections broke: it is dead until it responds again. Returns whether it had responded before.
    pub(super) fn connection_lost(&mut self, node: NodeId) -> bool {
        let peer = self.peers.get_mut(&node);
        peer.is_some_and(|it| it.answered.take().is_some())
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

    /// Whether a peer has responded recently, and whether its heartbeats arrive.
    pub(super) fn directions(&self, node: NodeId, now: Duration) -> (bool, bool) {
        let Some(peer) = self.peers.get(&node) else {
            return (false, false);
        };
        let timeout = self.delays.timeout_of(node);
        let is_within = |at: Option<Duration>, time| at.is_some_and(|it| now <= it + time);
        let sends = is_within(peer.received, timeout * TIMEOUTS_PER_HEARTBEAT);
        (is_within(peer.answered, timeout), sends)
    }

    /// Whether a peer can be relied on.
    pub(super) fn is_alive(&self, node: NodeId, now: Duration) -> bool {
        let (responds, sends) = self.directions(node, now);
        responds && (sends || PlantedBug::OneDirectionIsEnough.is_active())
    }

    /// Whether at least one direction works, so that the peer's status is current.
    pub(super) fn is_heard_at_all(&self, node: NodeId, now: Duration) -> bool {
        let (responds, sends) = self.directions(node, now);
        responds || sends
    }

    /// Whether a peer counts as dead: it was not heard although this broker was running.
    pub(super) fn is_dead(&self, node: NodeId, now: Duration) -> bool {
        let is_expected = self
            .peers
            .get(&node)
            .is_some_and(|it| it.answered.is_some())
            && self
                .reconnected_at
                .is_some_and(|it| now < it + self.delays.timeout());
        !self.is_alive(node, now)
            && !is_expected
            && now >= self.running_since + self.delays.timeout_of(node)
    }

    /// A peer's fitness, as far as the heartbeats tell.
    pub(super) fn fitness(&self, node: NodeId, now: Duration) -> Fitness {
        let earlier_return = || self.peers.get(&node)?.returns[1];
        if !self.is_alive(node, now) {
            if self.is_dead(node, now) {
                Fitness::Dead
            } else {
                Fitness::Silent
            }
        } else if earlier_return().is_some_and(|it| now < it + FLAPPING_PERIOD) {
            Fitness::Hindered
        } else {
            Fitness::Fit
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEER: NodeId = NodeId(2);

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    impl Liveness {
        fn exchange(&mut self, node: NodeId, sent: Duration, now: Duration) {
            self.heartbeat_received(node, now);
            self.heartbeat_answered(node, sent, now);
        }
    }

    #[test]
    fn a_peer_that_only_responds_or_only_sends_is_dead() {
        let (mut liveness, other) = (Liveness::new(Arc::default(), ms(0)), NodeId(3));
        liveness.exchange(PEER, ms(100), ms(100));
        liveness.heartbeat_answered(PEER, ms(1_000), ms(1_000));
        liveness.heartbeat_received(other, ms(1_000));
        for node in [PEER, other] {
            assert!(liveness.is_dead(node, ms(1_000)) && liveness.is_heard_at_all(node, ms(1_000)));
        }
    }

    #[test]
    fn a_peer_that_comes_and_goes_is_hindered_until_it_restarts() {
        let mut liveness = Liveness::new(Arc::default(), ms(0));
        let fitnesses = [0, 2_000, 2_600, 5_000].map(|at| {
            liveness.exchange(PEER, ms(at), ms(at));
            liveness.fitness(PEER, ms(at))
        });
        let fit = Fitness::Fit;
        assert_eq!(fitnesses, [fit, fit, fit, Fitness::Hindered]);
        liveness.peer_restarted(PEER);
        assert_eq!(liveness.fitness(PEER, ms(5_000)), fit);
    }

    #[test]
    fn a_peer_is_alive_as_long_as_it_responds() {
        let mut liveness = Liveness::new(Arc::default(), ms(0));
        assert!(!liveness.is_alive(PEER, ms(10)) && !liveness.is_dead(PEER, ms(10)));
        liveness.exchange(PEER, ms(100), ms(100));
        assert!(liveness.is_alive(PEER, ms(500)));
        assert!(liveness.is_dead(PEER, ms(501)));
        liveness.exchange(PEER, ms(600), ms(600));
        liveness.exchange(PEER, ms(550), ms(600));
        assert!(liveness.is_alive(PEER, ms(1000)));
    }

    #[test]
    fn a_peer_whose_connection_breaks_is_dead_at_once() {
        let mut liveness = Liveness::new(Arc::default(), ms(0));
        liveness.exchange(PEER, ms(500), ms(500));
        assert!(liveness.connection_lost(PEER));
        assert!(!liveness.connection_lost(PEER));
        assert!(liveness.is_dead(PEER, ms(501)));
    }

    #[test]
    fn a_return_is_reported_once_even_after_a_short_absence() {
        let mut liveness = Liveness::new(Arc::default(), ms(0));
        liveness.exchange(PEER, ms(100), ms(101));
        assert_eq!(liveness.take_returned(), ([PEER].into(), [].into()));
        liveness.exchange(PEER, ms(200), ms(201));
        assert!(liveness.take_returned().0.is_empty());
        liveness.connection_lost(PEER);
        liveness.exchange(PEER, ms(250), ms(251));
        assert_eq!(liveness.take_returned(), ([PEER].into(), [].into()));
        liveness.peer_restarted(PEER);
        assert_eq!(liveness.take_returned(), ([PEER].into(), [PEER].into()));
        liveness.exchange(PEER, ms(350), ms(700));
        assert_eq!(liveness.take_returned(), ([PEER].into(), [].into()));
    }

    #[test]
    fn a_slow_peer_stays_alive_for_longer_unless_its_connection_breaks() {
        let delays = Arc::<PeerDelays>::default();
        let mut liveness = Liveness::new(Arc::clone(&delays), ms(0));
        delays.record_round_trips(PEER, ms(1_000));
        liveness.exchange(PEER, ms(5_000), ms(6_000));
        assert!(liveness.is_alive(PEER, ms(9_000)) && liveness.is_dead(PEER, ms(9_001)));
        liveness.connection_lost(PEER);
        assert!(liveness.is_dead(PEER, ms(6_001)));
    }

    #[test]
    fn after_a_silence_of_all_peers_the_first_response_gives_the_others_time() {
        let (delays, other) = (Arc::<PeerDelays>::default(), NodeId(3));
        let mut liveness = Liveness::new(Arc::clone(&delays), ms(0));
        liveness.exchange(PEER, ms(1_000), ms(1_000));
        liveness.exchange(other, ms(1_000), ms(1_000));
        assert!(liveness.is_dead(other, ms(2_000)));
        delays.record_round_trips(PEER, ms(1_000));
        liveness.exchange(PEER, ms(5_000), ms(6_000));
        assert!(!liveness.is_dead(other, ms(9_999)) && liveness.is_dead(other, ms(10_000)));
        liveness.connection_lost(other);
        assert!(liveness.is_dead(other, ms(6_001)));
    }

    #[test]
    fn a_stall_of_this_broker_gives_its_peers_more_time() {
        let mut liveness = Liveness::new(Arc::default(), ms(0));
        liveness.exchange(PEER, ms(1_000), ms(1_000));
        liveness.check_delay(ms(1_000));
        liveness.check_delay(ms(1_600));
        assert!(liveness.is_alive(PEER, ms(1_800)));
    }

    #[test]
    fn a_delayed_broker_declares_nobody_dead() {
        let mut liveness = Liveness::new(Arc::default(), ms(0));
        liveness.exchange(PEER, ms(1000), ms(1000));
        liveness.check_delay(ms(1000));
        liveness.check_delay(ms(3000));
        assert!(!liveness.is_dead(PEER, ms(3000)) && !liveness.is_alive(PEER, ms(3000)));
        (3100..=3400)
            .step_by(100)
            .for_each(|at| liveness.check_delay(ms(at)));
        assert!(liveness.is_dead(PEER, ms(3400)));
    }
}
