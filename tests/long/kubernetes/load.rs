//! A producer that writes all the time, and records which records are acknowledged and how long each has waited.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use ottla_client::{Address, Client, ClientConfig, Producer, ProducerConfig, ProducerRecord};
use tokio::runtime::Runtime;
use tokio::task::{JoinHandle, JoinSet};

pub(super) const TOPIC: &str = "orders";
const INTERVAL: Duration = Duration::from_millis(20);

pub(super) struct Load {
    runtime: Runtime,
    shared: Arc<Shared>,
    producing: JoinHandle<BTreeSet<u64>>,
}

#[derive(Default)]
struct Shared {
    is_stopped: AtomicBool,
    acknowledged: AtomicU64,
    longest_wait_ms: AtomicU64,
}

impl Load {
    /// The value of each record is its number.
    pub(super) fn start(host: &str, ca: &Path, user: &str) -> Load {
        let mut config = ClientConfig::new(vec![Address::new(host, 9092)]);
        for (name, value) in [
            ("security.protocol", "SASL_SSL"),
            ("ssl.ca.location", &ca.to_string_lossy()),
            ("sasl.mechanism", "SCRAM-SHA-512"),
            ("sasl.username", user),
            ("sasl.password", &format!("{user}-secret")),
        ] {
            assert!(config.set(name, value).expect("the value is valid"));
        }
        let runtime = Runtime::new().expect("a runtime starts");
        let client = runtime
            .block_on(Client::connect(config))
            .expect("the user can connect");
        let shared = Arc::new(Shared::default());
        let producing = runtime.spawn(produce(client, Arc::clone(&shared)));
        Load {
            runtime,
            shared,
            producing,
        }
    }

    /// The number of acknowledgements and the longest wait for one, since the last call.
    pub(super) fn take_figures(&self) -> (u64, Duration) {
        let longest = Duration::from_millis(self.shared.longest_wait_ms.swap(0, Relaxed));
        (self.shared.acknowledged.swap(0, Relaxed), longest)
    }

    /// Returns the numbers of the records. Panics if one was not acknowledged.
    pub(super) fn finish(self) -> BTreeSet<u64> {
        self.shared.is_stopped.store(true, Relaxed);
        self.runtime
            .block_on(self.producing)
            .expect("all records are acknowledged")
    }
}

async fn produce(client: Client, shared: Arc<Shared>) -> BTreeSet<u64> {
    let (producer, mut deliveries) = (
        Producer::new(&client, ProducerConfig::default()),
        JoinSet::new(),
    );
    for number in (0_u64..).take_while(|_| !shared.is_stopped.load(Relaxed)) {
        let (text, began, shared) = (number.to_string(), Instant::now(), Arc::clone(&shared));
        let record = ProducerRecord {
            topic: TOPIC,
            key: Some(text.as_bytes()),
            value: Some(text.as_bytes()),
            ..ProducerRecord::default()
        };
        let delivery = producer
            .send(record)
            .await
            .expect("the producer accepts the record");
        deliveries.spawn(async move {
            delivery.wait().await.expect("the record is acknowledged");
            shared
                .longest_wait_ms
                .fetch_max(began.elapsed().as_millis() as u64, Relaxed);
            shared.acknowledged.fetch_add(1, Relaxed);
            number
        });
        tokio::time::sleep(INTERVAL).await;
    }
    deliveries.join_all().await.into_iter().collect()
}
