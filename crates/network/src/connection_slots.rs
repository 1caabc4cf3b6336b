//! A limited number of slots for connections that anyone can open.
//!
//! When all slots are taken, a new connection gets the slot of one from the machine that has the most. So a client that
//! opens many connections loses its own, and cannot shut out probes or other clients. Of that machine's connections, the
//! oldest idle one is closed, or else the oldest one. No connection is closed for another before its minimum time is over. A
//! connection that reports progress counts as new.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{AbortHandle, AbortRegistration};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

#[derive(Clone, Copy)]
pub(crate) struct SlotLimits {
    pub(crate) slots_max: usize,
    /// A connection keeps its slot at least this long, so that a burst of short connections only has to wait.
    pub(crate) time_min: Duration,
    /// Whether a connection that has lost its slot still counts until its task has ended.
    pub(crate) counts_closing: bool,
}

pub(crate) struct ConnectionSlots {
    limits: SlotLimits,
    /// Lock order: nothing else is locked while it is held.
    state: Mutex<SlotsState>,
    freed: Notify,
}

#[derive(Default)]
struct SlotsState {
    /// The keys are serial numbers, so the oldest connection is first.
    occupants: BTreeMap<u64, Occupant>,
    /// The number of connections that have lost their slots, and whose tasks have not ended yet.
    closing: usize,
    issued: u64,
}

struct Occupant {
    machine: Option<IpAddr>,
    since: Instant,
    is_busy: bool,
    handle: AbortHandle,
}

/// The slot of one connection. It is free again when it is dropped.
pub(crate) struct ConnectionSlot {
    slots: Arc<ConnectionSlots>,
    number: u64,
}

impl ConnectionSlots {
    pub(crate) fn new(limits: SlotLimits) -> Arc<ConnectionSlots> {
        assert!(limits.slots_max > 0, "no connection could ever enter");
        Arc::new(ConnectionSlots {
            limits,
            state: Mutex::default(),
            freed: Notify::new(),
        })
    }

    /// Waits for a slot. The registration aborts the connection when another one needs the slot. All connections without
    /// a `machine` count as those of one machine.
    pub(crate) async fn enter(
        self: &Arc<Self>,
        machine: Option<IpAddr>,
    ) -> (ConnectionSlot, AbortRegistration) {
        loop {
            let freed = self.freed.notified();
            match self.try_enter(machine) {
                Ok(entered) => return entered,
                Err(at) => _ = timeout_at(at, freed).await,
            }
        }
    }

    /// Returns when to try again if there is no slot.
    fn try_enter(
        self: &Arc<Self>,
        machine: Option<IpAddr>,
    ) -> Result<(ConnectionSlot, AbortRegistration), Instant> {
        let mut state = self.state.lock();
        let now = Instant::now();
        if state.taken(self.limits) >= self.limits.slots_max {
            state.make_room(self.limits.time_min, now)?;
        }
        let (handle, registration) = AbortHandle::new_pair();
        let number = state.issued;
        state.issued += 1;
        let occupant = Occupant {
            machine,
            since: now,
            is_busy: false,
            handle,
        };
        state.occupants.insert(number, occupant);
        let slots = Arc::clone(self);
        Ok((ConnectionSlot { slots, number }, registration))
    }

    /// The number of connections that count against the limit.
    pub(crate) fn taken(&self) -> usize {
        self.state.lock().taken(self.limits)
    }

    /// Aborts all connections that have a slot.
    pub(crate) fn close_all(&self) {
        for occupant in self.state.lock().occupants.values() {
            occupant.handle.abort();
        }
    }
}

impl SlotsState {
    fn taken(&self, limits: SlotLimits) -> usize {
        let closing = if limits.counts_closing {
            self.closing
        } else {
            0
        };
        self.occupants.len() + closing
    }

    /// Aborts one connection, or returns when to try again.
    fn make_room(&mut self, time_min: Duration, now: Instant) -> Result<(), Instant> {
        // If all connections are closing already, one of them ends soon.
        let (number, until) = self.next_to_close(time_min, now).ok_or(now + time_min)?;
        if until > now {
            return Err(until);
        }
        let closed = self.occupants.remove(&number).expect("it was just found");
        closed.handle.abort();
        self.closing += 1;
        Ok(())
    }

    /// The oldest connection of the machine that has the most, an idle one if possible, and when it may be closed.
    fn next_to_close(&self, time_min: Duration, now: Instant) -> Option<(u64, Instant)> {
        let mut counts: BTreeMap<Option<IpAddr>, usize> = BTreeMap::new();
        for occupant in self.occupants.values() {
            *counts.entry(occupant.machine).or_default() += 1;
        }
        let all = self.occupants.iter();
        // Waiting until a new idle connection may be closed would delay every client that connects after it.
        let is_spare = |it: &Occupant| !it.is_busy && it.since + time_min <= now;
        let (number, occupant) =
            all.min_by_key(|(_, it)| (Reverse((counts[&it.machine], is_spare(it))), it.since))?;
        Some((*number, occupant.since + time_min))
    }
}

impl ConnectionSlot {
    pub(crate) fn note_progress(&self) {
        if let Some(own) = self.slots.state.lock().occupants.get_mut(&self.number) {
            own.since = Instant::now();
        }
    }

    /// Records whether the connection has a request in progress.
    pub(crate) fn set_busy(&self, is_busy: bool) {
        if let Some(own) = self.slots.state.lock().occupants.get_mut(&self.number) {
            own.is_busy = is_busy;
        }
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        let mut state = self.slots.state.lock();
        if state.occupants.remove(&self.number).is_none() {
            state.closing -= 1;
        }
        drop(state);
        self.slots.freed.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    fn slots(slots_max: usize, counts_closing: bool) -> Arc<ConnectionSlots> {
        ConnectionSlots::new(SlotLimits {
            slots_max,
            time_min: Duration::from_secs(1),
            counts_closing,
        })
    }

    #[tokio::test(start_paused = true)]
    async fn the_client_with_the_most_connections_loses_its_oldest_idle_one() {
        const SLOTS_MAX: usize = 512;
        let slots = slots(SLOTS_MAX, false);
        let [modest, greedy, probe] = [1, 2, 3];
        let enter = |host: u8| slots.enter(Some([10, 0, 0, host].into()));
        let mut held = vec![enter(modest).await];
        for _ in 1..SLOTS_MAX {
            held.push(enter(greedy).await);
        }
        held[1].0.set_busy(true);
        assert!(enter(probe).now_or_never().is_none(), "all are new");
        let _probe = enter(probe).await;
        let is_closed = |at: &usize| held[*at].1.handle().is_aborted();
        assert!((0..SLOTS_MAX).filter(is_closed).eq([2]));
        assert_eq!(slots.taken(), SLOTS_MAX);
        held.iter().for_each(|(slot, _)| slot.set_busy(true));
        for _ in 0..3 {
            held.push(enter(greedy).now_or_never().expect("a busy one is closed"));
        }
        held.clear();
        assert_eq!(slots.taken(), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn a_closing_connection_can_count_until_it_has_ended() {
        let slots = slots(1, true);
        let first = slots.enter(None).await;
        let second = slots.enter(None).await;
        assert!(first.1.handle().is_aborted());
        assert_eq!(slots.taken(), 2);
        drop(second);
        assert!(slots.enter(None).now_or_never().is_none());
        drop(first);
        assert_eq!(slots.taken(), 0);
        assert!(slots.enter(None).now_or_never().is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn closing_all_connections_does_not_wait_for_their_minimum_time() {
        let slots = slots(2, true);
        let held = [slots.enter(None).await, slots.enter(None).await];
        slots.close_all();
        assert!(held.iter().all(|(_, it)| it.handle().is_aborted()));
        drop(held);
        assert_eq!(slots.taken(), 0);
    }
}
