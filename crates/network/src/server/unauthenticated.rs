//! The connections that have not authenticated themselves yet. Whoever reaches the port can open them, so their number is
//! limited. When all slots are taken, a connection is closed only if it has been silent for a while, and first one from the
//! address that has the most. Logins that make progress keep their slots, and new connections wait for them.

use std::net::IpAddr;
use std::sync::Arc;

use futures::future::AbortRegistration;

use crate::connection_slots::{ConnectionSlot, ConnectionSlots, SlotLimits};
use crate::limits::{
    UNAUTHENTICATED_BYTES, UNAUTHENTICATED_MAX, UNAUTHENTICATED_MIN, UNAUTHENTICATED_SILENCE_MAX,
};

/// The slots for connections that have not authenticated themselves yet.
pub(super) struct UnauthenticatedConnections(Arc<ConnectionSlots>);

/// The slot of one such connection.
pub(super) struct UnauthenticatedSlot {
    pub(super) slot: ConnectionSlot,
    /// Aborts its greeting when another connection needs the slot.
    pub(super) registration: AbortRegistration,
}

impl UnauthenticatedConnections {
    /// With as many slots as fit into this much memory.
    pub(super) fn new(memory_bytes: usize) -> UnauthenticatedConnections {
        let slots = memory_bytes / UNAUTHENTICATED_BYTES;
        UnauthenticatedConnections(ConnectionSlots::new(SlotLimits {
            slots_max: slots.clamp(UNAUTHENTICATED_MIN, UNAUTHENTICATED_MAX),
            time_min: UNAUTHENTICATED_SILENCE_MAX,
            // A connection holds the memory of its handshake until its task has ended.
            counts_closing: true,
        }))
    }

    /// Waits for a slot.
    pub(super) async fn enter(&self, address: IpAddr) -> UnauthenticatedSlot {
        let (slot, registration) = self.0.enter(Some(address)).await;
        UnauthenticatedSlot { slot, registration }
    }

    /// Closes all of them.
    pub(super) fn close(&self) {
        self.0.close_all();
    }

    /// The number of connections that have not authenticated themselves yet.
    pub(super) fn count(&self) -> usize {
        self.0.taken()
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_connection_that_has_been_silent_makes_room() {
        let connections = UnauthenticatedConnections::new(0);
        let enter = || connections.enter([10, 0, 0, 1].into());
        let mut held = Vec::new();
        for _ in 0..UNAUTHENTICATED_MIN {
            held.push(enter().await);
        }
        for _ in 0..3 {
            tokio::time::advance(UNAUTHENTICATED_SILENCE_MAX / 2).await;
            held.iter().for_each(|it| it.slot.note_progress());
            assert!(enter().now_or_never().is_none());
        }
        let silent = held.remove(7);
        tokio::time::advance(UNAUTHENTICATED_SILENCE_MAX).await;
        held.iter().for_each(|it| it.slot.note_progress());
        assert!(enter().now_or_never().is_some());
        assert!(silent.registration.handle().is_aborted());
        assert!(held.iter().all(|it| !it.registration.handle().is_aborted()));
        drop((held, silent));
        assert_eq!(connections.count(), 0);
    }
}
