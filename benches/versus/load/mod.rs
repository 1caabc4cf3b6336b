//! The load generator is the same for all brokers, and mostly uses Ottla's client. It shares the machine's cores with the
//! brokers, but its own CPU time is not counted.

pub(crate) mod bulk;
pub(crate) mod group;
pub(crate) mod paced;
pub(crate) mod paced_requests;
pub(crate) mod reading;
pub(crate) mod small_batches;
pub(crate) mod topics;
pub(crate) mod transactions;
pub(crate) mod values;

use ottla_client::producer::Delivery;
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::latencies::Latencies;

/// Waits for deliveries in the order in which they were sent, and collects their latencies. Ends
/// with the channel.
async fn collect_latencies(mut sent: mpsc::Receiver<(Instant, Delivery)>) -> Latencies {
    let mut latencies = Latencies::default();
    while let Some((begun, delivery)) = sent.recv().await {
        let outcome = delivery.wait().await;
        outcome.unwrap_or_else(|error| panic!("a record was not delivered: {error}"));
        latencies.add(begun.elapsed());
    }
    latencies
}
