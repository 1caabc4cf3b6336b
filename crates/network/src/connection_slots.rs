//! The places for the connections of one address of the HTTP port.
//!
//! When all are taken, a new connection gets the place of one from the client address that has the most. So a client
//! that opens many connections loses its own, and cannot shut out probes or other clients.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{AbortHandle, AbortRegistration};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

pub(crate) const CONNECTIONS_MAX: usize = 512;
/// A connection keeps its place at least this long, so that a burst of short requests only has to wait.
const PLACE_TIME_MIN: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(crate) struct Places {
    /// Lock order: nothing else is locked while it is held.
    state: Mutex<PlacesState>,
    freed: Notify,
}

#[derive(Default)]
struct PlacesState {
    /// By number, so the oldest is first.
    taken: BTreeMap<u64, Occupant>,
    issued: u64,
}

struct Occupant {
    machine: IpAddr,
    since: Instant,
    is_busy: bool,
    handle: AbortHandle,
}

/// It is free again when it is dropped.
pub(crate) struct Place {
    places: Arc<Places>,
    number: u64,
}

impl Places {
    /// Takes a place. The registration aborts the connection when another one needs the place.
    pub(crate) async fn enter(self: &Arc<Self>, client: IpAddr) -> (Place, AbortRegistration) {
        loop {
            let freed = self.freed.notified();
            match self.try_enter(client) {
                Ok(entered) => return entered,
                Err(at) => _ = timeout_at(at, freed).await,
            }
        }
    }

    /// Returns when to try again if there is no place.
    fn try_enter(self: &Arc<Self>, client: IpAddr) -> Result<(Place, AbortRegistration), Instant> {
        let (mut state, now) = (self.state.lock(), Instant::now());
        if state.taken.len() >= CONNECTIONS_MAX {
            let (number, until) = state.next_to_close(now);
            if until > now {
                return Err(until);
            } else if let Some(closed) = state.taken.remove(&number) {
                closed.handle.abort();
            }
        }
        let ((handle, registration), number) = (AbortHandle::new_pair(), state.issued);
        state.issued += 1;
        let occupant = Occupant {
            machine: client,
            since: now,
            is_busy: false,
            handle,
        };
        state.taken.insert(number, occupant);
        let places = Arc::clone(self);
        Ok((Place { places, number }, registration))
    }

    pub(crate) fn taken(&self) -> usize {
        self.state.lock().taken.len()
    }
}

impl PlacesState {
    /// The oldest connection of the machine that has the most, an idle one if possible, and when it may be closed.
    fn next_to_close(&self, now: Instant) -> (u64, Instant) {
        let mut counts: BTreeMap<IpAddr, usize> = BTreeMap::new();
        for occupant in self.taken.values() {
            *counts.entry(occupant.machine).or_default() += 1;
        }
        let all = self.taken.iter();
        // Waiting until a new idle connection may be closed would delay every client that connects after it.
        let is_spare = |it: &Occupant| !it.is_busy && it.since + PLACE_TIME_MIN <= now;
        let found = all.min_by_key(|(_, it)| Reverse((counts[&it.machine], is_spare(it))));
        let (number, occupant) = found.expect("all places are taken");
        (*number, occupant.since + PLACE_TIME_MIN)
    }
}

impl Place {
    /// Records whether the connection has a request in progress.
    pub(crate) fn set_busy(&self, is_busy: bool) {
        if let Some(own) = self.places.state.lock().taken.get_mut(&self.number) {
            own.is_busy = is_busy;
        }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.places.state.lock().taken.remove(&self.number);
        self.places.freed.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_client_with_the_most_connections_loses_its_oldest_idle_one() {
        let (places, [modest, greedy, probe]) = (Arc::new(Places::default()), [1, 2, 3]);
        let enter = |host: u8| places.enter([10, 0, 0, host].into());
        let mut held = vec![enter(modest).await];
        for _ in 1..CONNECTIONS_MAX {
            held.push(enter(greedy).await);
        }
        held[1].0.set_busy(true);
        assert!(enter(probe).now_or_never().is_none(), "all are new");
        let _probe = enter(probe).await;
        let is_closed = |at: &usize| held[*at].1.handle().is_aborted();
        assert!((0..CONNECTIONS_MAX).filter(is_closed).eq([2]));
        assert_eq!(places.taken(), CONNECTIONS_MAX);
        held.iter().for_each(|(place, _)| place.set_busy(true));
        for _ in 0..3 {
            held.push(enter(greedy).now_or_never().expect("a busy one is closed"));
        }
        held.clear();
        assert_eq!(places.taken(), 1);
    }
}
