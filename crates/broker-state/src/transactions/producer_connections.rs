//! Tracks which connection the producer of a transactional id uses.
//!
//! A client that no longer waits for a response opens another connection and sends the request again. What it sent on
//! the old connection may still be on its way and arrive during a later transaction; if the client uses one epoch for
//! all of them, nothing in the request shows that (KIP-890). So when a producer has already used a newer connection, a
//! request on an older one is not processed; its sender has to repeat it. A sender that does has read the response and
//! is alive: a producer may use several connections. This works on the broker that received both requests: one for a
//! coordinator that has moved is rejected anyway.

use ottla_platform::seed::HashMap;
use ottla_protocol::ErrorCode;
use parking_lot::Mutex;

use crate::limits::PRODUCER_CONNECTIONS_MAX;

/// The connections of producers, by transactional id. Connections have ascending numbers.
#[derive(Default)]
pub struct ProducerConnections {
    producers: Mutex<HashMap<String, ProducerConnection>>,
}

struct ProducerConnection {
    /// The newest connection that it has used.
    newest: u64,
    /// An older connection on which it was asked to retry.
    retry_requested_on: Option<u64>,
}

impl ProducerConnections {
    /// The producer was initialized on this connection, which replaces all others.
    pub fn register(&self, transactional_id: &str, connection: u64) {
        let mut known = self.producers.lock();
        if known.len() >= PRODUCER_CONNECTIONS_MAX {
            // Producers are tracked again with their next request.
            known.clear();
        }
        let producer = ProducerConnection {
            newest: connection,
            retry_requested_on: None,
        };
        known.insert(transactional_id.to_owned(), producer);
    }

    /// A request on this connection was answered. Only a success shows that the producer uses the connection: a
    /// request that fails may be a late one of a fenced producer.
    pub fn record_response(&self, transactional_id: &str, connection: u64, code: ErrorCode) {
        if code == ErrorCode::None {
            if !self.is_stale(transactional_id, connection) {
                self.register(transactional_id, connection);
            }
        } else if let Some(producer) = self.producers.lock().get_mut(transactional_id) {
            // A stale request gets the first, which clients are told as the second.
            let is_retried = matches!(
                code,
                ErrorCode::NetworkException | ErrorCode::ConcurrentTransactions
            );
            producer.retry_requested_on = is_retried.then_some(connection);
        }
    }

    /// Whether the producer has to retry: it has used a newer connection, and may have abandoned this one.
    pub fn is_stale(&self, transactional_id: &str, connection: u64) -> bool {
        let known = self.producers.lock();
        known.get(transactional_id).is_some_and(|producer| {
            connection < producer.newest && producer.retry_requested_on != Some(connection)
        })
    }

    /// Number of tracked transactional ids.
    pub fn known(&self) -> usize {
        self.producers.lock().len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_on_an_older_connection_has_to_be_repeated() {
        let connections = ProducerConnections::default();
        assert!(!connections.is_stale("a", 5));
        connections.record_response("a", 7, ErrorCode::None);
        assert!(!connections.is_stale("a", 7) && !connections.is_stale("b", 5));
        assert!(connections.is_stale("a", 5));
        connections.record_response("a", 5, ErrorCode::NetworkException);
        assert!(!connections.is_stale("a", 5));
        connections.record_response("a", 5, ErrorCode::None);
        connections.record_response("a", 7, ErrorCode::None);
        connections.record_response("a", 5, ErrorCode::NetworkException);
        connections.record_response("a", 7, ErrorCode::None);
        assert!(
            connections.is_stale("a", 5),
            "the previous request came on another connection"
        );
        connections.register("a", 3);
        assert!(!connections.is_stale("a", 3));
    }

    #[test]
    fn the_request_of_a_fenced_producer_is_no_retry() {
        let connections = ProducerConnections::default();
        connections.register("a", 7);
        connections.record_response("a", 5, ErrorCode::NetworkException);
        connections.record_response("a", 5, ErrorCode::ProducerFenced);
        assert!(connections.is_stale("a", 5) && connections.is_stale("a", 6));
    }

    #[test]
    fn the_number_of_tracked_producers_is_limited() {
        let connections = ProducerConnections::default();
        for number in 0..=PRODUCER_CONNECTIONS_MAX {
            connections.register(&number.to_string(), 1);
        }
        assert_eq!(connections.known(), 1);
    }
}
