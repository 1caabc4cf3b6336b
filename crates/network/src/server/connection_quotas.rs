//! Connection quotas: the maximum number of connections in total and from each IP address, and how many may be opened a
//! second.
//!
//! At the total limit, accepting waits until a connection is closed, as in Kafka: clients queue in the listen
//! backlog. At the limit of an address, its new connections are closed immediately. An address that opens connections too
//! quickly has to wait before they are closed, so that it does not try again at once.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use ottla_config::NetworkLimits;
use ottla_platform::net::Socket;
use ottla_platform::seed::HashMap;
use ottla_protocol::token_bucket::TokenBucket;
use parking_lot::Mutex;
use tokio::sync::{Notify, Semaphore};
use tokio::time::{Instant, sleep};

use crate::limits::{CREATING_ADDRESSES_MAX, CREATIONS_SAVED_MS, DELAYED_SOCKETS_MAX};

/// The connection counts and their limits, shared by all listeners.
pub(super) struct ConnectionQuotas {
    state: Mutex<QuotaState>,
    /// Notified when a connection is closed or the limits change.
    freed: Notify,
    started: Instant,
    /// Sockets that are closed later.
    delayed: Arc<Semaphore>,
}

struct QuotaState {
    limits: QuotaLimits,
    /// All connections, including those that are about to be accepted.
    all: usize,
    open: HashMap<IpAddr, usize>,
    /// What is left of `max.connection.creation.rate`.
    creations: Option<TokenBucket>,
    /// What addresses have left of their quotas for new connections.
    creations_by_address: HashMap<IpAddr, TokenBucket>,
}

struct QuotaLimits {
    total: usize,
    per_address: usize,
    overrides: BTreeMap<IpAddr, usize>,
    creations_per_second: Option<f64>,
}

/// Counts one connection toward the total limit until it is dropped; acquired before the connection is accepted.
pub(super) struct ConnectionSlot(Arc<ConnectionQuotas>);

/// Counts a connection toward all limits until it is dropped.
pub(super) struct AdmittedConnection {
    admission: Arc<ConnectionQuotas>,
    address: IpAddr,
    _slot: ConnectionSlot,
}

impl ConnectionQuotas {
    pub(super) fn new(limits: &NetworkLimits) -> Self {
        ConnectionQuotas {
            state: Mutex::new(QuotaState {
                limits: QuotaLimits::of(limits),
                all: 0,
                open: HashMap::default(),
                creations: None,
                creations_by_address: HashMap::default(),
            }),
            freed: Notify::new(),
            started: Instant::now(),
            delayed: Arc::new(Semaphore::new(DELAYED_SOCKETS_MAX)),
        }
    }

    /// Changes the limits. Existing connections stay open.
    pub(super) fn set_limits(&self, limits: &NetworkLimits) {
        self.state.lock().limits = QuotaLimits::of(limits);
        self.freed.notify_waiters();
    }

    /// Waits until the total limits allow another connection.
    pub(super) async fn acquire_slot(self: &Arc<Self>) -> ConnectionSlot {
        let slot = loop {
            let freed = self.freed.notified();
            if let Some(slot) = self.try_slot() {
                break slot;
            }
            freed.await;
        };
        let delay = self.count_creation();
        if !delay.is_zero() {
            sleep(delay).await;
        }
        slot
    }

    /// Counts a connection that is about to be accepted; returns how long that has to wait.
    fn count_creation(&self) -> Duration {
        let now_ms = self.now_ms();
        let state = &mut *self.state.lock();
        let Some(rate) = state.limits.creations_per_second else {
            return Duration::ZERO;
        };
        let creations = &mut state.creations;
        let bucket =
            creations.get_or_insert_with(|| TokenBucket::new(rate, CREATIONS_SAVED_MS, now_ms));
        bucket.refill(rate, CREATIONS_SAVED_MS, now_ms);
        bucket.take(1.0);
        creation_delay(bucket, rate)
    }

    /// Counts a new connection of an address that may open so many a second. If it has opened too many, returns when the
    /// connection is to be closed.
    pub(super) fn reject_creation(&self, address: IpAddr, rate: f64) -> Option<Duration> {
        let now_ms = self.now_ms();
        let known = &mut self.state.lock().creations_by_address;
        if known.len() >= CREATING_ADDRESSES_MAX {
            known.retain(|_, bucket| !bucket.is_idle(CREATIONS_SAVED_MS, now_ms));
            if known.len() >= CREATING_ADDRESSES_MAX {
                known.clear();
            }
        }
        let bucket = known
            .entry(address.to_canonical())
            .or_insert_with(|| TokenBucket::new(rate, CREATIONS_SAVED_MS, now_ms));
        bucket.refill(rate, CREATIONS_SAVED_MS, now_ms);
        let delay = creation_delay(bucket, rate);
        if delay.is_zero() {
            bucket.take(1.0);
            return None;
        }
        Some(delay)
    }

    /// Closes a connection later, so that its client does not try again at once; now, if too many wait for that.
    pub(super) fn close_later(&self, socket: Socket, delay: Duration) {
        if let Ok(place) = Arc::clone(&self.delayed).try_acquire_owned() {
            tokio::spawn(async move {
                sleep(delay).await;
                drop((socket, place));
            });
        }
    }

    fn now_ms(&self) -> f64 {
        self.started.elapsed().as_secs_f64() * 1000.0
    }

    fn try_slot(self: &Arc<Self>) -> Option<ConnectionSlot> {
        let mut state = self.state.lock();
        let has_room = state.all < state.limits.total;
        has_room.then(|| {
            state.all += 1;
            ConnectionSlot(Arc::clone(self))
        })
    }

    /// Admits a connection, unless its address has reached its limit.
    pub(super) fn admit(
        self: &Arc<Self>,
        address: IpAddr,
        slot: ConnectionSlot,
    ) -> Option<AdmittedConnection> {
        let address = address.to_canonical();
        let mut state = self.state.lock();
        let QuotaLimits {
            per_address,
            overrides,
            ..
        } = &state.limits;
        let max = *overrides.get(&address).unwrap_or(per_address);
        if state.open.get(&address).copied().unwrap_or(0) >= max {
            return None;
        }
        *state.open.entry(address).or_default() += 1;
        Some(AdmittedConnection {
            admission: Arc::clone(self),
            address,
            _slot: slot,
        })
    }
}

impl QuotaLimits {
    fn of(limits: &NetworkLimits) -> QuotaLimits {
        QuotaLimits {
            total: limits.connections_max,
            per_address: limits.connections_per_ip_max,
            overrides: canonical(&limits.connections_per_ip_overrides),
            creations_per_second: limits.connection_rate_max,
        }
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        self.0.state.lock().all -= 1;
        self.0.freed.notify_waiters();
    }
}

impl Drop for AdmittedConnection {
    fn drop(&mut self) {
        let open = &mut self.admission.state.lock().open;
        if let Some(count) = open.get_mut(&self.address) {
            *count -= 1;
            if *count == 0 {
                open.remove(&self.address);
            }
        }
    }
}

/// Like Kafka's, at most a second.
fn creation_delay(bucket: &TokenBucket, rate: f64) -> Duration {
    Duration::from_secs_f64(bucket.debt_ms(rate).min(1000.0) / 1000.0)
}

/// Converts IPv4-mapped IPv6 addresses to IPv4, since a dual-stack socket reports IPv4 clients as such.
fn canonical(overrides: &BTreeMap<IpAddr, usize>) -> BTreeMap<IpAddr, usize> {
    overrides
        .iter()
        .map(|(address, &max)| (address.to_canonical(), max))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limits(total: usize, per_address: usize, overrides: &[(&str, usize)]) -> NetworkLimits {
        let overrides = overrides
            .iter()
            .map(|&(address, max)| (address.parse().unwrap(), max));
        NetworkLimits {
            connections_max: total,
            connections_per_ip_max: per_address,
            connections_per_ip_overrides: overrides.collect(),
            ..crate::server::tests::limits()
        }
    }

    fn admission(
        total: usize,
        per_address: usize,
        overrides: &[(&str, usize)],
    ) -> Arc<ConnectionQuotas> {
        Arc::new(ConnectionQuotas::new(&limits(
            total,
            per_address,
            overrides,
        )))
    }

    fn enter(admission: &Arc<ConnectionQuotas>, address: &str) -> Option<AdmittedConnection> {
        let slot = admission.try_slot()?;
        admission.admit(address.parse().unwrap(), slot)
    }

    #[test]
    fn twice_as_many_addresses_as_are_remembered_can_connect() {
        let admission = admission(10, 1, &[]);
        for number in (0_u32..).take(2 * CREATING_ADDRESSES_MAX) {
            let address = IpAddr::from(number.to_be_bytes());
            assert_eq!(admission.reject_creation(address, 1.0), None);
        }
        assert!(admission.state.lock().creations_by_address.len() <= CREATING_ADDRESSES_MAX);
    }

    #[test]
    fn each_address_has_its_own_limit() {
        let admission = admission(10, 1, &[("10.0.0.2", 2), ("10.0.0.3", 0)]);
        let first = enter(&admission, "10.0.0.1").unwrap();
        assert!(enter(&admission, "10.0.0.1").is_none());
        assert!(enter(&admission, "::ffff:10.0.0.1").is_none());
        let _second = enter(&admission, "10.0.0.2").unwrap();
        let _third = enter(&admission, "10.0.0.2").unwrap();
        assert!(enter(&admission, "10.0.0.2").is_none());
        assert!(enter(&admission, "10.0.0.3").is_none());
        drop(first);
        assert!(enter(&admission, "10.0.0.1").is_some());
        assert_eq!(admission.state.lock().open.len(), 1);
    }

    #[test]
    fn a_refused_connection_releases_its_slot() {
        let admission = admission(2, 1, &[]);
        let _first = enter(&admission, "10.0.0.1").unwrap();
        assert!(enter(&admission, "10.0.0.1").is_none());
        assert!(enter(&admission, "10.0.0.2").is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn connections_are_opened_at_the_rate_of_the_quota() {
        let admission = Arc::new(ConnectionQuotas::new(&NetworkLimits {
            connection_rate_max: Some(10.0),
            ..limits(usize::MAX, usize::MAX, &[])
        }));
        let started = Instant::now();
        for _ in 0..60 {
            admission.acquire_slot().await;
        }
        // The first ten are those of the first second.
        let elapsed = started.elapsed().as_secs_f64();
        assert!((4.9..5.1).contains(&elapsed), "{elapsed}");
    }

    #[tokio::test(start_paused = true)]
    async fn an_address_that_opens_too_many_connections_is_refused_for_a_while() {
        let admission = admission(10, 10, &[]);
        let open = |address: &str| admission.reject_creation(address.parse().unwrap(), 2.0);
        assert_eq!([(); 3].map(|()| open("10.0.0.1")), [None; 3]);
        let rejected = open("::ffff:10.0.0.1");
        assert_eq!(rejected, Some(Duration::from_millis(500)));
        assert_eq!(open("10.0.0.2"), None);
        sleep(Duration::from_millis(500)).await;
        assert_eq!(open("10.0.0.1"), None);
        assert!(open("10.0.0.1").is_some());
    }

    #[tokio::test]
    async fn a_higher_limit_admits_waiting_connections_and_a_lower_one_closes_none() {
        let admission = admission(1, 10, &[]);
        let first = enter(&admission, "10.0.0.1").unwrap();
        let waiting = tokio::spawn({
            let admission = Arc::clone(&admission);
            async move { admission.acquire_slot().await }
        });
        tokio::task::yield_now().await;
        assert!(!waiting.is_finished());
        admission.set_limits(&limits(2, 10, &[]));
        let second = waiting.await.unwrap();
        admission.set_limits(&limits(1, 10, &[]));
        drop(second);
        assert!(enter(&admission, "10.0.0.1").is_none());
        drop(first);
        assert!(enter(&admission, "10.0.0.1").is_some());
    }
}
