//! An open loop: records are sent at fixed times, whether the broker is fast or not. Latencies are
//! measured from the time at which a record was due, so that they include the wait behind other
//! records.

use std::time::Duration;

use ottla_client::{Client, Producer, ProducerConfig, ProducerRecord};
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::deliveries::collect_latencies;
use crate::brokers::ContenderBrokers;
use crate::latencies::Latencies;

/// The largest number of deliveries that are not processed yet. Beyond it the loop would no longer
/// be open, and it panics.
const WAITING_MAX: usize = 1 << 20;
const WARM_UP_STEP: Duration = Duration::from_secs(3);

/// One record per request, at a fixed rate, to each partition in turn.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PacedLoad {
    pub(crate) partitions: i32,
    pub(crate) record_bytes: usize,
    pub(crate) per_second: u32,
    pub(crate) duration: Duration,
}

/// The times at which records are due.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Schedule {
    begins: Instant,
    per_second: u32,
}

impl Schedule {
    pub(crate) fn of(self, number: u64) -> Instant {
        self.begins + Duration::from_secs_f64(number as f64 / f64::from(self.per_second))
    }
}

impl PacedLoad {
    pub(crate) fn records(self) -> u64 {
        (f64::from(self.per_second) * self.duration.as_secs_f64()) as u64
    }

    /// The schedule of the records, from now on.
    pub(crate) fn schedule(self) -> Schedule {
        Schedule {
            begins: Instant::now() + Duration::from_millis(10),
            per_second: self.per_second,
        }
    }

    /// Sends this load in short steps until the brokers' figures are stable.
    pub(crate) async fn warm_up(
        self,
        brokers: &ContenderBrokers,
        client: &Client,
        topic: &str,
    ) -> Result<(), String> {
        let step = self.warm_up_step();
        let send = async || {
            step.send(client, topic, step.schedule()).await;
            Ok(step.records())
        };
        brokers.warm_up(send).await
    }

    pub(crate) fn warm_up_step(self) -> PacedLoad {
        PacedLoad {
            duration: WARM_UP_STEP,
            ..self
        }
    }

    /// Sends the records to an existing topic and returns their latencies. A value starts with the
    /// record's number.
    pub(crate) async fn send(self, client: &Client, topic: &str, schedule: Schedule) -> Latencies {
        self.send_in_batches(client, topic, schedule, 1).await
    }

    /// The same, but the records that wait for a free request share a batch of up to this size.
    pub(crate) async fn send_in_batches(
        self,
        client: &Client,
        topic: &str,
        schedule: Schedule,
        batch_bytes: usize,
    ) -> Latencies {
        let mut lanes: Vec<PacedProducer> = Vec::new();
        for partition in 0..self.partitions {
            lanes.push(PacedProducer::start(client, partition, batch_bytes));
        }
        let topic = topic.to_owned();
        let runtime = Handle::current();
        // This is a separate thread, because the runtime's timers only have a resolution of a
        // millisecond.
        let sending = std::thread::spawn(move || {
            let mut value = vec![0; self.record_bytes];
            for number in 0..self.records() {
                let due = schedule.of(number);
                std::thread::sleep(due.saturating_duration_since(Instant::now()));
                value[..8].copy_from_slice(&number.to_be_bytes());
                let lane = number % lanes.len() as u64;
                let lane = &mut lanes[usize::try_from(lane).expect("lanes are few")];
                runtime.block_on(lane.send(&topic, &value, due));
            }
            lanes
                .into_iter()
                .map(PacedProducer::end)
                .collect::<Vec<_>>()
        });
        let ended = tokio::task::spawn_blocking(|| sending.join()).await;
        let ended = ended.expect("waiting for a thread does not panic");
        let mut latencies = Latencies::default();
        for lane in ended.unwrap_or_else(|panic| std::panic::resume_unwind(panic)) {
            let of_lane = lane.await.expect("a collector does not panic");
            latencies.merge(of_lane);
        }
        latencies
    }
}

/// A partition with a producer of its own, so that records of two partitions never share a request.
struct PacedProducer {
    producer: Producer,
    partition: i32,
    waiting: mpsc::Sender<(Instant, ottla_client::producer::Delivery)>,
    collector: JoinHandle<Latencies>,
}

impl PacedProducer {
    fn start(client: &Client, partition: i32, batch_bytes: usize) -> PacedProducer {
        let config = ProducerConfig {
            batch_bytes,
            linger: Duration::ZERO,
            ..ProducerConfig::default()
        };
        let (waiting, sent) = mpsc::channel(WAITING_MAX);
        PacedProducer {
            producer: Producer::new(client, config),
            partition,
            waiting,
            collector: tokio::spawn(collect_latencies(sent)),
        }
    }

    async fn send(&mut self, topic: &str, value: &[u8], due: Instant) {
        let record = ProducerRecord {
            topic,
            partition: Some(self.partition),
            value: Some(value),
            ..ProducerRecord::default()
        };
        let delivery = self.producer.send(record).await;
        let delivery =
            delivery.unwrap_or_else(|error| panic!("{topic}-{}: {error}", self.partition));
        self.waiting
            .try_send((due, delivery))
            .expect("the broker is far slower than the rate");
    }

    fn end(self) -> JoinHandle<Latencies> {
        self.collector
    }
}

/// Sends one record per request to a single partition, as fast as possible with five requests in
/// flight.
pub(crate) async fn send_single_records(
    client: &Client,
    topic: &str,
    partition: i32,
    records: u64,
    value: &[u8],
) {
    /// The most records in flight: enough to always have five requests in flight.
    const WINDOW: usize = 64;
    let config = ProducerConfig {
        batch_bytes: 1,
        linger: Duration::ZERO,
        ..ProducerConfig::default()
    };
    let producer = Producer::new(client, config);
    let (waiting, sent) = mpsc::channel(WINDOW);
    let collector = tokio::spawn(collect_latencies(sent));
    let record = ProducerRecord {
        topic,
        partition: Some(partition),
        value: Some(value),
        ..ProducerRecord::default()
    };
    for _ in 0..records {
        let begun = Instant::now();
        let delivery = producer.send(record).await;
        let delivery = delivery.unwrap_or_else(|error| panic!("{topic}: {error}"));
        let is_collected = waiting.send((begun, delivery)).await;
        is_collected.expect("the collector waits for all deliveries");
    }
    drop(waiting);
    collector.await.expect("a collector does not panic");
}
