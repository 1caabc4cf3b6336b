//! How slow the other brokers are, and the time limits that follow from that. Pure.
//!
//! The *delay* of a peer is the longest time that it has recently taken to respond to a heartbeat, or the longest time for
//! which this broker has recently not been scheduled. Its *timeout* is four times its delay, within the configured bounds.
//!
//! These limits only decide when to give up waiting. No guarantee depends on them: the lease ([`crate::limits::LEASE`]) is
//! the same on every broker, whatever it has measured.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ottla_protocol::types::NodeId;
use parking_lot::Mutex;

/// A peer has to respond within this many delays. Heartbeats are sent one after the other, so the last one with a response
/// can be two round trips and a pause old.
const DELAYS_PER_TIMEOUT: u32 = 4;
/// The fixed times of leases and elections allow for a delay of up to this.
const QUICK_DELAY: Duration = Duration::from_millis(100);
/// A silence of more than this many timeouts is an outage, and says nothing about the next response.
const TIMEOUTS_PER_OUTAGE: u32 = 3;
/// A measurement counts until the end of the next period of this length.
const PERIOD: Duration = Duration::from_secs(30);

/// The bounds of the time that a peer may take to respond.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimeoutBounds {
    pub min: Duration,
    pub max: Duration,
}

impl Default for TimeoutBounds {
    fn default() -> TimeoutBounds {
        TimeoutBounds {
            min: QUICK_DELAY * DELAYS_PER_TIMEOUT,
            max: Duration::from_secs(10),
        }
    }
}

impl TimeoutBounds {
    fn timeout_for(self, delay: Duration) -> Duration {
        let timeout = delay.saturating_mul(DELAYS_PER_TIMEOUT);
        timeout.min(self.max).max(self.min)
    }
}

/// The recent delays of a broker and its peers.
#[derive(Debug, Default)]
pub struct PeerDelays {
    bounds: TimeoutBounds,
    /// Lock order: nothing else is locked while it is held.
    peaks: Mutex<Peaks>,
    /// The longest of all delays, which the groups read without the lock.
    longest_micros: AtomicU64,
}

/// What a broker has measured, for operators.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MeasuredDelays {
    /// The peer with the longest response time, and that time.
    pub slowest_peer: Option<(NodeId, Duration)>,
    /// The longest time for which this broker was not scheduled.
    pub own_stall: Duration,
    /// The timeout of the slowest peer.
    pub timeout: Duration,
}

#[derive(Debug, Default)]
struct Peaks {
    period_end: Duration,
    own: Peak,
    /// A peer is removed when its measurements have expired.
    peers: BTreeMap<NodeId, Peak>,
}

/// The longest measurements of two periods.
#[derive(Debug, Default, Clone, Copy)]
struct Peak {
    current: Duration,
    previous: Duration,
}

impl PeerDelays {
    pub fn new(bounds: TimeoutBounds) -> PeerDelays {
        PeerDelays {
            bounds,
            ..PeerDelays::default()
        }
    }

    pub fn bounds(&self) -> TimeoutBounds {
        self.bounds
    }

    /// How long a peer may take to respond before it counts as dead.
    pub(crate) fn timeout_of(&self, peer: NodeId) -> Duration {
        self.bounds.timeout_for(self.delay_of(peer))
    }

    /// The timeout of a peer that responds at once.
    pub(crate) fn own_timeout(&self) -> Duration {
        self.bounds.timeout_for(self.peaks.lock().own.get())
    }

    /// The timeout of the slowest peer.
    pub(crate) fn timeout(&self) -> Duration {
        self.bounds.timeout_for(self.longest())
    }

    /// The time limit of a request to a peer: `usual`, or the timeout of the slowest peer if that is longer.
    pub fn at_least(&self, usual: Duration) -> Duration {
        usual.max(self.timeout())
    }

    /// How much longer a round trip may take than the fixed times allow for. It is zero on a quick network.
    pub fn excess(&self) -> Duration {
        let delay = self.longest().min(self.bounds.max / DELAYS_PER_TIMEOUT);
        delay.saturating_sub(QUICK_DELAY)
    }

    /// Whether a peer's response may come too late to renew a lease.
    pub(crate) fn is_slow(&self, peer: NodeId) -> bool {
        self.longest() > QUICK_DELAY && self.delay_of(peer) > QUICK_DELAY
    }

    pub fn report(&self) -> MeasuredDelays {
        let peaks = self.peaks.lock();
        let peers = peaks.peers.iter().map(|(node, peak)| (*node, peak.get()));
        MeasuredDelays {
            slowest_peer: peers.max_by_key(|(_, delay)| *delay),
            own_stall: peaks.own.get(),
            timeout: self.timeout(),
        }
    }

    /// A peer has responded after this time, which may include heartbeats that timed out.
    pub(crate) fn record_response(&self, peer: NodeId, waited: Duration) {
        self.change(|peaks| {
            let peak = peaks.peers.entry(peer).or_default();
            peak.record_once(waited, self.bounds);
        });
    }

    /// Several round trips in a row have each taken this long, which no single stall explains.
    pub(crate) fn record_round_trips(&self, peer: NodeId, each: Duration) {
        self.change(|peaks| peaks.peers.entry(peer).or_default().record(each));
    }

    /// This broker's timer was late by `stall`. Call this regularly, because it also lets old measurements expire.
    pub(crate) fn record_own_stall(&self, stall: Duration, now: Duration) {
        self.change(|peaks| {
            if now >= peaks.period_end {
                peaks.period_end = now + PERIOD;
                peaks.own.begin_period();
                peaks.peers.values_mut().for_each(Peak::begin_period);
                peaks.peers.retain(|_, peak| !peak.get().is_zero());
            }
            peaks.own.record_once(stall, self.bounds);
        });
    }

    fn delay_of(&self, peer: NodeId) -> Duration {
        let peaks = self.peaks.lock();
        let peak = peaks.peers.get(&peer).copied().unwrap_or_default();
        peak.get().max(peaks.own.get())
    }

    fn longest(&self) -> Duration {
        Duration::from_micros(self.longest_micros.load(Ordering::Relaxed))
    }

    fn change(&self, change: impl FnOnce(&mut Peaks)) {
        let mut peaks = self.peaks.lock();
        change(&mut peaks);
        let all = peaks.peers.values().map(|peak| peak.get());
        let longest = all.fold(peaks.own.get(), Duration::max).as_micros();
        let longest = u64::try_from(longest).unwrap_or(u64::MAX);
        self.longest_micros.store(longest, Ordering::Relaxed);
    }
}

impl Peak {
    fn get(self) -> Duration {
        self.current.max(self.previous)
    }

    fn record(&mut self, delay: Duration) {
        self.current = self.current.max(delay);
    }

    /// Records a single wait. It at most doubles the timeout, so that one incident does not slow the next failover much.
    fn record_once(&mut self, waited: Duration, bounds: TimeoutBounds) {
        let timeout = bounds.timeout_for(self.get());
        if waited <= timeout.saturating_mul(TIMEOUTS_PER_OUTAGE) {
            self.record(waited.min(timeout / DELAYS_PER_TIMEOUT * 2));
        }
    }

    fn begin_period(&mut self) {
        self.previous = std::mem::take(&mut self.current);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NEAR: NodeId = NodeId(2);
    const FAR: NodeId = NodeId(3);

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    #[test]
    fn a_quick_network_changes_no_limit() {
        let delays = PeerDelays::default();
        delays.record_response(NEAR, ms(100));
        delays.record_own_stall(ms(100), ms(0));
        assert_eq!(delays.timeout_of(NEAR), ms(400));
        assert_eq!(delays.at_least(ms(2_000)), ms(2_000));
        assert!(delays.excess().is_zero() && !delays.is_slow(NEAR));
    }

    #[test]
    fn a_slow_peer_gets_more_time_and_the_others_do_not() {
        let delays = PeerDelays::default();
        delays.record_response(NEAR, ms(1));
        delays.record_round_trips(FAR, ms(1_000));
        assert_eq!(delays.timeout_of(FAR), ms(4_000));
        assert_eq!(delays.timeout_of(NEAR), ms(400));
        assert!(delays.is_slow(FAR) && !delays.is_slow(NEAR));
        assert_eq!(delays.at_least(ms(2_000)), ms(4_000));
        assert_eq!(delays.excess(), ms(900));
        assert_eq!(delays.report().slowest_peer, Some((FAR, ms(1_000))));
    }

    #[test]
    fn each_late_response_at_most_doubles_the_timeout() {
        let delays = PeerDelays::default();
        let timeouts = [(); 5].map(|()| {
            delays.record_response(FAR, ms(1_100));
            delays.timeout_of(FAR).as_millis()
        });
        assert_eq!(timeouts, [800, 1_600, 3_200, 4_400, 4_400]);
    }

    #[test]
    fn an_outage_is_not_a_delay() {
        let delays = PeerDelays::default();
        delays.record_response(FAR, ms(1_201));
        delays.record_own_stall(ms(60_000), ms(60_000));
        assert_eq!(delays.timeout(), ms(400));
    }

    #[test]
    fn a_stall_of_this_broker_counts_once_for_all_peers() {
        let delays = PeerDelays::default();
        delays.record_own_stall(ms(500), ms(0));
        delays.record_response(FAR, ms(500));
        assert_eq!([NEAR, FAR].map(|it| delays.timeout_of(it)), [ms(800); 2]);
    }

    #[test]
    fn a_delay_is_forgotten_after_one_to_two_periods() {
        let delays = PeerDelays::default();
        delays.record_own_stall(ms(0), ms(0));
        delays.record_round_trips(FAR, ms(1_000));
        delays.record_own_stall(ms(0), PERIOD);
        assert_eq!(delays.timeout(), ms(4_000));
        delays.record_own_stall(ms(0), PERIOD * 2);
        assert_eq!(delays.timeout(), ms(400));
        assert_eq!(delays.report().slowest_peer, None);
    }

    #[test]
    fn the_limits_stay_within_the_bounds() {
        let (min, max) = (ms(1_000), ms(2_000));
        let delays = PeerDelays::new(TimeoutBounds { min, max });
        assert_eq!(delays.timeout_of(FAR), min);
        delays.record_round_trips(FAR, ms(2_500));
        assert_eq!((delays.timeout_of(FAR), delays.excess()), (max, ms(400)));
    }
}
