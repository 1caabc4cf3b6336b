//! Tracks which connection the producer of a transactional id uses.
//!
//! A client that no longer waits for a response opens another connection and sends the request again. What it sent on
//! the old connection may still be on its way and arrive during a later transaction; if the client uses one epoch for
//! all of them, nothing in the request shows that (KIP-890). So when a producer has already used a newer connection, a
//! request on an older one is not processed; its sender has to repeat it. A sender that does has read the response and
//! is alive: a producer may use several connections. This works on the broker that received both requests: one for a
//! coordinator that has moved is rejected anyway.

use ottla_platform::seed::HashMap;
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

    /// The producer has sent a request on this connection.
    pub fn record_request(&self, transactional_id: &str, connection: u64) {
        let newest = self.newest(transactional_id);
        if newest.is_none_or(|newest| newest <= connection) {
            self.register(transactional_id, connection);
        }
    }

    /// Whether the producer has to retry: it has used a newer connection, and may have abandoned this one.
    pub fn is_stale(&self, transactional_id: &str, connection: u64) -> bool {
        let mut known = self.producers.lock();
        let producer = known.get_mut(transactional_id);
        let Some(producer) = producer.filter(|producer| connection < producer.newest) else {
            return false;
        };
        let is_retry = producer.retry_requested_on.take() == Some(connection);
        if is_retry {
            producer.newest = connection;
        }
        !is_retry
    }

    /// The producer was told to repeat its request. After any other error, the next request on the connection is no
    /// retry, and shows nothing.
    pub fn request_retry(&self, transactional_id: &str, connection: u64) {
        if let Some(producer) = self.producers.lock().get_mut(transactional_id) {
            producer.retry_requested_on = Some(connection);
        }
    }

    fn newest(&self, transactional_id: &str) -> Option<u64> {
        let known = self.producers.lock();
        known.get(transactional_id).map(|producer| producer.newest)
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
        connections.record_request("a", 7);
        assert!(!connections.is_stale("a", 7) && !connections.is_stale("b", 5));
        assert!(connections.is_stale("a", 5));
        assert!(connections.is_stale("a", 5), "it was not told to retry");
        connections.request_retry("a", 5);
        assert!(!connections.is_stale("a", 5));
        connections.record_request("a", 5);
        connections.record_request("a", 7);
        assert!(connections.is_stale("a", 5));
        connections.request_retry("a", 5);
        connections.record_request("a", 7);
        assert!(
            connections.is_stale("a", 5),
            "the previous request came on another connection"
        );
        connections.register("a", 3);
        assert!(!connections.is_stale("a", 3));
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
