//! Tracks which connection the producer of a transactional id uses.
//!
//! A client that no longer waits for a response opens another connection and sends the request again. What it sent on
//! the old connection may still be on its way and arrive during a later transaction; if the client uses one epoch for
//! all of them, nothing in the request shows that (KIP-890). So when a producer has already used a newer connection, a
//! request on an older one is not processed; its sender has to repeat it. A sender that does has read the response and
//! is alive: a producer may use several connections.
//!
//! The newer connection may have led to another coordinator. So a request also has to be repeated if it is the first
//! of its producer since this broker became the coordinator.

use ottla_platform::seed::HashMap;
use ottla_protocol::{ErrorCode, LeaderEpoch};
use parking_lot::Mutex;

use crate::limits::PRODUCER_CONNECTIONS_MAX;

/// The connections of producers, by transactional id.
#[derive(Default)]
pub struct ProducerConnections {
    producers: Mutex<HashMap<String, ProducerConnection>>,
}

/// Where and when a request has arrived.
#[derive(Clone, Copy, Debug)]
pub struct RequestArrival {
    /// Connections have ascending numbers.
    pub connection: u64,
    /// The epoch in which this broker is the producer's coordinator, if it is.
    pub coordinator_epoch: Option<LeaderEpoch>,
}

struct ProducerConnection {
    /// The other fields apply only in this epoch.
    coordinator_epoch: Option<LeaderEpoch>,
    /// The newest connection that it has used, if that is known.
    newest: Option<u64>,
    /// An older connection on which it was asked to retry.
    retry_requested_on: Option<u64>,
}

impl ProducerConnections {
    /// The producer was initialized on this connection, which replaces all others.
    pub fn register(&self, transactional_id: &str, arrival: RequestArrival) {
        let producer = ProducerConnection {
            coordinator_epoch: arrival.coordinator_epoch,
            newest: Some(arrival.connection),
            retry_requested_on: None,
        };
        self.insert(transactional_id, producer);
    }

    /// A request was answered. Only a success shows that the producer uses the connection: a request that fails may be
    /// a late one of a fenced producer.
    pub fn record_response(
        &self,
        transactional_id: &str,
        arrival: RequestArrival,
        code: ErrorCode,
    ) {
        if code == ErrorCode::None {
            if !self.is_stale(transactional_id, arrival) {
                self.register(transactional_id, arrival);
            }
            return;
        }
        // A stale request gets the first, which clients are told as the second.
        let is_retried = matches!(
            code,
            ErrorCode::NetworkException | ErrorCode::ConcurrentTransactions
        );
        let retry_requested_on = is_retried.then_some(arrival.connection);
        if let Some(producer) = self.producers.lock().get_mut(transactional_id)
            && producer.coordinator_epoch == arrival.coordinator_epoch
        {
            producer.retry_requested_on = retry_requested_on;
            return;
        }
        if is_retried {
            let producer = ProducerConnection {
                coordinator_epoch: arrival.coordinator_epoch,
                newest: None,
                retry_requested_on,
            };
            self.insert(transactional_id, producer);
        }
    }

    /// Whether the producer has to retry, because it may have abandoned this connection.
    pub fn is_stale(&self, transactional_id: &str, arrival: RequestArrival) -> bool {
        let known = self.producers.lock();
        !known.get(transactional_id).is_some_and(|producer| {
            producer.coordinator_epoch == arrival.coordinator_epoch
                && (producer.newest.is_some_and(|it| it <= arrival.connection)
                    || producer.retry_requested_on == Some(arrival.connection))
        })
    }

    /// Number of tracked transactional ids.
    pub fn known(&self) -> usize {
        self.producers.lock().len()
    }

    fn insert(&self, transactional_id: &str, producer: ProducerConnection) {
        let mut known = self.producers.lock();
        if known.len() >= PRODUCER_CONNECTIONS_MAX && !known.contains_key(transactional_id) {
            // Producers are tracked again with their next request.
            known.clear();
        }
        known.insert(transactional_id.to_owned(), producer);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn on(connection: u64) -> RequestArrival {
        RequestArrival {
            connection,
            coordinator_epoch: Some(LeaderEpoch(1)),
        }
    }

    #[test]
    fn a_request_on_an_older_connection_has_to_be_repeated() {
        let connections = ProducerConnections::default();
        connections.register("a", on(5));
        assert!(!connections.is_stale("a", on(5)));
        connections.record_response("a", on(7), ErrorCode::None);
        assert!(!connections.is_stale("a", on(7)) && connections.is_stale("a", on(5)));
        connections.record_response("a", on(5), ErrorCode::NetworkException);
        assert!(!connections.is_stale("a", on(5)));
        connections.record_response("a", on(5), ErrorCode::None);
        connections.record_response("a", on(7), ErrorCode::None);
        connections.record_response("a", on(5), ErrorCode::NetworkException);
        connections.record_response("a", on(7), ErrorCode::None);
        assert!(
            connections.is_stale("a", on(5)),
            "the previous request came on another connection"
        );
        connections.register("a", on(3));
        assert!(!connections.is_stale("a", on(3)));
    }

    #[test]
    fn the_first_request_to_a_new_coordinator_has_to_be_repeated() {
        let connections = ProducerConnections::default();
        connections.register("known", on(7));
        let later = |connection| RequestArrival {
            connection,
            coordinator_epoch: Some(LeaderEpoch(3)),
        };
        for id in ["known", "unknown"] {
            assert!(connections.is_stale(id, later(7)));
            connections.record_response(id, later(7), ErrorCode::NetworkException);
            assert!(
                connections.is_stale(id, later(8)),
                "it may be abandoned too"
            );
            assert!(!connections.is_stale(id, later(7)));
            connections.record_response(id, later(7), ErrorCode::None);
            assert!(!connections.is_stale(id, later(8)));
        }
    }

    #[test]
    fn the_request_of_a_fenced_producer_is_no_retry() {
        let connections = ProducerConnections::default();
        connections.register("a", on(7));
        connections.record_response("a", on(5), ErrorCode::NetworkException);
        connections.record_response("a", on(5), ErrorCode::ProducerFenced);
        assert!(connections.is_stale("a", on(5)) && connections.is_stale("a", on(6)));
    }

    #[test]
    fn the_number_of_tracked_producers_is_limited() {
        let connections = ProducerConnections::default();
        for number in 0..=PRODUCER_CONNECTIONS_MAX {
            connections.register(&number.to_string(), on(1));
        }
        assert_eq!(connections.known(), 1);
    }
}
