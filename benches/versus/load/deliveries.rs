//! Collects the latencies of a producer's records.

use ottla_client::producer::Delivery;
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::latencies::Latencies;

/// Waits for deliveries in the order in which they were sent, and collects their latencies. Ends
/// with the channel.
pub(super) async fn collect_latencies(mut sent: mpsc::Receiver<(Instant, Delivery)>) -> Latencies {
    let mut latencies = Latencies::default();
    while let Some((begun, delivery)) = sent.recv().await {
        let outcome = delivery.wait().await;
        outcome.unwrap_or_else(|error| panic!("a record was not delivered: {error}"));
        latencies.add(begun.elapsed());
    }
    latencies
}
