//! The connections that have not authenticated themselves yet. Whoever reaches the port can open them, so their number is
//! limited: when all slots are taken, the oldest connection is closed, once it has had time for a handshake.

use std::future::Future;
use std::sync::Arc;

use futures::future::{AbortRegistration, Abortable, Aborted};

use crate::connection_slots::{ConnectionSlot, ConnectionSlots, SlotLimits};
use crate::limits::{UNAUTHENTICATED_MAX, UNAUTHENTICATED_TIME_MIN};

/// The slots for connections that have not authenticated themselves yet.
pub(super) struct UnauthenticatedConnections(Arc<ConnectionSlots>);

/// The slot of one such connection.
pub(super) struct UnauthenticatedSlot {
    slot: ConnectionSlot,
    registration: AbortRegistration,
}

impl Default for UnauthenticatedConnections {
    fn default() -> UnauthenticatedConnections {
        UnauthenticatedConnections(ConnectionSlots::new(SlotLimits {
            slots_max: UNAUTHENTICATED_MAX,
            time_min: UNAUTHENTICATED_TIME_MIN,
            // A connection holds the memory of its handshake until its task has ended.
            counts_closing: true,
        }))
    }
}

impl UnauthenticatedConnections {
    /// Takes a slot. If there is none, the oldest connection of any address is closed when its time is over.
    pub(super) async fn enter(&self) -> UnauthenticatedSlot {
        let (slot, registration) = self.0.enter(None).await;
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

impl UnauthenticatedSlot {
    /// Runs the greeting of this slot's connection, until another one needs the slot.
    pub(super) async fn run<F: Future>(self, greeting: F) -> Result<F::Output, Aborted> {
        let _slot = self.slot;
        Abortable::new(greeting, self.registration).await
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use futures::FutureExt;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_oldest_connection_makes_room_after_its_time() {
        let connections = UnauthenticatedConnections::default();
        let mut greetings = Vec::new();
        for _ in 0..UNAUTHENTICATED_MAX {
            let slot = connections.enter().await;
            greetings.push(Box::pin(slot.run(pending::<()>())));
        }
        assert!(connections.enter().now_or_never().is_none());
        tokio::time::advance(UNAUTHENTICATED_TIME_MIN).await;
        let slot = connections.enter().now_or_never().expect("a slot");
        assert_eq!((&mut greetings[0]).now_or_never(), Some(Err(Aborted)));
        assert!((&mut greetings[1]).now_or_never().is_none());
        assert_eq!(slot.run(ready(7)).await, Ok(7));
        // A slot that is given back can be taken at once.
        drop(greetings.remove(1));
        assert!(connections.enter().now_or_never().is_some());
        drop(greetings);
        assert_eq!(connections.count(), 0);
    }
}
