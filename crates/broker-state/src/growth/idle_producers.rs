//! Makes an idle librdkafka producer learn of a doubling before it writes.
//!
//! When librdkafka loses a connection, it requests metadata only if it has another one, or if all brokers are down. A producer
//! with a single connection just opens a new one, and would use the old partitions until its next refresh, five minutes later. It
//! never moves a record to another partition, so an error cannot correct it either.
//!
//! It does connect to one more broker for each second in which none has answered. All brokers therefore close its new connection,
//! let the next ones wait until it has several, and close those one after the other. A client that has requested the metadata of
//! any topic is left alone.

use std::time::Duration;

use ottla_network::metrics::ClientConnections;
use ottla_network::server::ClientSoftware;
use tokio::time::{Instant, sleep_until};

// These times count from the moment at which the doubling has closed the connections.

/// Busy clients have reconnected by now, also over a slow link.
const DELAY_BEGINS: Duration = Duration::from_millis(2_000);
/// All brokers have begun the delay by now.
const FIRST_CLOSING: Duration = Duration::from_millis(2_300);
const DELAY_ENDS: Duration = Duration::from_millis(4_000);
/// The last turn is well within the default of `ottla.partitions.quiet.ms`.
const SECOND_CLOSING: Duration = Duration::from_millis(6_000);
const TURN: Duration = Duration::from_millis(150);
const TURNS: usize = 16;

/// `position` is that of this broker among all brokers.
pub(super) async fn refresh(connections: ClientConnections, position: usize) {
    let closed = Instant::now();
    sleep_until(closed + DELAY_BEGINS).await;
    connections.delay_new_connections(closed + DELAY_ENDS);
    for closing in [
        FIRST_CLOSING,
        SECOND_CLOSING + TURN * (position % TURNS) as u32,
    ] {
        sleep_until(closed + closing).await;
        // Another broker may have been a little earlier.
        connections.close_unused(
            closed.checked_sub(DELAY_BEGINS).unwrap_or(closed),
            is_librdkafka,
        );
    }
}

/// Libraries that are built on it give their own names.
fn is_librdkafka(software: &ClientSoftware) -> bool {
    let (name, version) = software.get();
    name.starts_with("confluent-kafka") || name.contains("rdkafka") || version.contains("rdkafka")
}
