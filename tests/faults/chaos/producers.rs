//! Idempotent producers, one for each codec, that send records with keys all the time.
//!
//! Two of them have a short delivery timeout, which is over long before a fault ends: some of their
//! records have an unknown outcome, and the producer has to continue with a new epoch.

use std::sync::Arc;
use std::time::Duration;

use ottla_client::producer::{Delivery, ProducerError};
use ottla_client::{Client, Producer, ProducerConfig, ProducerRecord};
use ottla_platform::seed::{Random, mix};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::MissedTickBehavior;

use crate::faults::chaos::history::{ChaosEvent, RecordId};
use crate::faults::chaos::recorder::HistoryRecorder;
use crate::faults::chaos::topics::{TOPICS, index_of};
use crate::faults::chaos::value;

/// The codec of each producer.
pub(crate) const CODECS: [&str; 5] = ["none", "gzip", "snappy", "lz4", "zstd"];
/// The delivery timeout of a record, alternating between producers.
const DELIVERY_TIMEOUTS: [Duration; 2] = [Duration::from_secs(120), Duration::from_secs(6)];
/// The number of different keys in a topic.
const KEYS: u64 = 64;
/// The interval at which each producer sends a burst of records.
const BURST_INTERVAL: Duration = Duration::from_millis(50);
/// The largest burst; half of it on average.
const BURST_MAX: u64 = 30;
/// The most records in flight per producer.
const IN_FLIGHT_MAX: usize = 8_000;
/// How long sending may block while the buffer is full.
const BLOCK_MAX: Duration = Duration::from_secs(5);

pub(crate) struct ChaosProducers {
    stop: watch::Sender<bool>,
    tasks: JoinSet<()>,
}

impl ChaosProducers {
    pub(crate) fn start(client: &Client, seed: u64, record: &HistoryRecorder) -> ChaosProducers {
        let (stop, stopped) = watch::channel(false);
        let mut tasks = JoinSet::new();
        for (number, codec) in (0..).zip(CODECS) {
            let task = ProducerTask {
                number,
                producer: Arc::new(Producer::new(client, config(number, codec))),
                random: Random::new(mix(seed ^ u64::from(number))),
                record: record.clone(),
                in_flight: JoinSet::new(),
            };
            tasks.spawn(task.run(stopped.clone()));
        }
        ChaosProducers { stop, tasks }
    }

    /// Stops sending, and waits for the outcome of all records.
    pub(crate) async fn finish(self) {
        self.stop.send_replace(true);
        self.tasks.join_all().await;
    }
}

fn config(number: u16, codec: &str) -> ProducerConfig {
    let delivery_timeout = DELIVERY_TIMEOUTS[usize::from(number) % DELIVERY_TIMEOUTS.len()];
    let mut config = ProducerConfig {
        delivery_timeout,
        block_max: BLOCK_MAX,
        ..ProducerConfig::default()
    };
    let is_set = config.set("compression.type", codec);
    assert_eq!(is_set, Ok(true), "it is a codec");
    config
}

struct ProducerTask {
    number: u16,
    producer: Arc<Producer>,
    random: Random,
    record: HistoryRecorder,
    /// One task for each record in flight.
    in_flight: JoinSet<()>,
}

impl ProducerTask {
    async fn run(mut self, stopped: watch::Receiver<bool>) {
        let mut ticks = tokio::time::interval(BURST_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        while !*stopped.borrow() {
            ticks.tick().await;
            for _ in 0..self.random.below(BURST_MAX) {
                if self.in_flight.len() < IN_FLIGHT_MAX {
                    self.send().await;
                }
            }
            while self.in_flight.try_join_next().is_some() {}
        }
        self.in_flight.join_all().await;
    }

    async fn send(&mut self) {
        let key = u32::try_from(self.random.below(KEYS)).expect("there are few keys");
        let topic = TOPICS[usize::from(self.random.chance(1, 3))].name;
        let identity = RecordId::new(self.number, self.record.next_sequence(self.number));
        let record = ProducerRecord {
            topic,
            key: Some(&key.to_be_bytes()),
            value: Some(&value::encode(identity, key)),
            ..ProducerRecord::default()
        };
        match self.producer.send(record).await {
            Ok(delivery) => {
                let outcome = outcome(delivery, identity, self.record.clone());
                self.in_flight.spawn(outcome);
            }
            Err(error) => count_rejection(&self.record, &error),
        }
    }
}

async fn outcome(delivery: Delivery, identity: RecordId, record: HistoryRecorder) {
    match delivery.wait().await {
        Ok(delivered) => {
            let partition = index_of(&delivered.partition);
            record.record(match delivered.offset {
                Some(offset) => ChaosEvent::Acknowledged {
                    partition,
                    record: identity,
                    offset: offset.0,
                },
                None => ChaosEvent::AcknowledgedWithoutOffset {
                    partition,
                    record: identity,
                },
            });
        }
        Err(ProducerError::TimedOut { .. }) => record.update_counts(|counts| counts.unknown += 1),
        Err(error) => count_rejection(&record, &error),
    }
}

/// Counts a rejected record. It may be in the log nevertheless, from an attempt whose response was
/// lost.
fn count_rejection(record: &HistoryRecorder, error: &ProducerError) {
    let reason = match error {
        ProducerError::Rejected { code, .. } => code.name().to_owned(),
        ProducerError::BufferFull(_) => "buffer full".to_owned(),
        other => other.to_string(),
    };
    record.update_counts(|counts| *counts.rejected.entry(reason).or_default() += 1);
}
