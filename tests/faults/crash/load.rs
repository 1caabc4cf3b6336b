//! Producers that keep running through crashes, and a record of their acknowledgements.
//!
//! A *channel* is a task that sends to one partition, and counts its records. All lanes of a load
//! share an idempotent producer. A record may wait for any time until the broker is back; a failed
//! one fails the test, because a crash is no reason for an idempotent producer to fail.

use std::collections::{BTreeMap, VecDeque};
use std::num::NonZeroU32;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use ottla_client::{Client, Producer, ProducerConfig, ProducerRecord};
use tokio::task::JoinSet;

use crate::faults::crash::run::CrashPlan;
use crate::faults::crash::value::{self, LaneRecordId};

/// The most records in flight per channel.
const WINDOW: usize = 200;
/// The number of records after which a channel with a limited rate checks the time.
const RECORDS_PER_PAUSE: u64 = 20;

/// The offsets of a channel's acknowledged records, by sequence number. `None`: the offset is unknown,
/// because the first acknowledgement was lost in a crash.
pub(crate) type Acknowledged = Vec<Option<i64>>;

/// The acknowledgements of all lanes so far, by channel number.
#[derive(Clone, Default)]
pub(crate) struct AcknowledgementLog {
    lanes: Arc<Mutex<Vec<Acknowledged>>>,
    waits: Arc<Mutex<AckWaits>>,
}

/// How long lanes had to wait for their next acknowledgement.
#[derive(Default)]
struct AckWaits {
    last: BTreeMap<u64, Instant>,
    longest: Duration,
}

impl AcknowledgementLog {
    /// A log that begins with the acknowledgements of channels that have ended.
    pub(crate) fn continue_after(ended: Vec<Acknowledged>) -> AcknowledgementLog {
        AcknowledgementLog {
            lanes: Arc::new(Mutex::new(ended)),
            waits: Arc::default(),
        }
    }

    /// A copy of the acknowledgements so far.
    pub(crate) fn copy(&self) -> Vec<Acknowledged> {
        self.lanes.lock().expect("no panic while locked").clone()
    }

    /// The number of acknowledgements so far, by channel number.
    pub(crate) fn counts(&self) -> Vec<usize> {
        let lanes = self.lanes.lock().expect("no panic while locked");
        lanes.iter().map(Vec::len).collect()
    }

    /// Starts to measure the longest wait for an acknowledgement.
    pub(crate) fn reset_longest_wait(&self) {
        let mut waits = self.waits.lock().expect("no panic while locked");
        waits.longest = Duration::ZERO;
    }

    /// The longest time that a channel has waited for an acknowledgement since the last reset.
    pub(crate) fn longest_wait(&self) -> Duration {
        let waits = self.waits.lock().expect("no panic while locked");
        let ongoing = waits.last.values().map(Instant::elapsed);
        ongoing.fold(waits.longest, Duration::max)
    }

    fn open_lane(&self) -> u64 {
        let mut lanes = self.lanes.lock().expect("no panic while locked");
        lanes.push(Vec::new());
        u64::try_from(lanes.len() - 1).expect("there are few lanes")
    }

    fn acknowledge(&self, channel: u64, offset: Option<i64>) {
        let now = Instant::now();
        let mut waits = self.waits.lock().expect("no panic while locked");
        if let Some(last) = waits.last.insert(channel, now) {
            waits.longest = waits.longest.max(now - last);
        }
        drop(waits);
        let mut lanes = self.lanes.lock().expect("no panic while locked");
        lanes[usize::try_from(channel).expect("there are few lanes")].push(offset);
    }
}

/// A producer with one channel for each partition.
pub(crate) struct ProducerLoad {
    stop: Arc<AtomicBool>,
    lanes: JoinSet<()>,
}

impl ProducerLoad {
    pub(crate) fn start(
        client: &Client,
        topic: &'static str,
        partitions: i32,
        plan: &CrashPlan,
        book: &AcknowledgementLog,
    ) -> ProducerLoad {
        let producer = Arc::new(Producer::new(client, ProducerConfig::default()));
        let stop = Arc::new(AtomicBool::new(false));
        let mut lanes = JoinSet::new();
        for partition in 0..partitions {
            let channel = ProducerLane {
                producer: producer.clone(),
                stop: stop.clone(),
                topic,
                partition,
                seed: plan.seed,
                rate: plan.rate,
                number: book.open_lane(),
                book: book.clone(),
            };
            lanes.spawn(channel.run());
        }
        ProducerLoad { stop, lanes }
    }

    /// Stops sending, and waits until everything is acknowledged.
    pub(crate) async fn finish(self) {
        self.stop.store(true, Ordering::Relaxed);
        self.lanes.join_all().await;
    }
}

struct ProducerLane {
    producer: Arc<Producer>,
    stop: Arc<AtomicBool>,
    topic: &'static str,
    partition: i32,
    seed: u64,
    /// The most records per second.
    rate: Option<NonZeroU32>,
    number: u64,
    book: AcknowledgementLog,
}

impl ProducerLane {
    async fn run(self) {
        let mut in_flight = VecDeque::with_capacity(WINDOW);
        let mut sequence = 0;
        let began = tokio::time::Instant::now();
        while !self.stop.load(Ordering::Relaxed) {
            if in_flight.len() == WINDOW {
                let oldest = in_flight.pop_front().expect("the window is full");
                self.acknowledged(oldest).await;
            }
            in_flight.push_back(self.send(sequence).await);
            sequence += 1;
            if let Some(rate) = self
                .rate
                .filter(|_| sequence.is_multiple_of(RECORDS_PER_PAUSE))
            {
                let due_time = Duration::from_secs(sequence) / rate.get();
                tokio::time::sleep_until(began + due_time).await;
            }
        }
        for delivery in in_flight {
            self.acknowledged(delivery).await;
        }
    }

    async fn send(&self, sequence: u64) -> ottla_client::producer::Delivery {
        let identity = LaneRecordId {
            channel: self.number,
            sequence,
        };
        let record = ProducerRecord {
            topic: self.topic,
            partition: Some(self.partition),
            value: Some(&value::encode(self.seed, identity)),
            ..ProducerRecord::default()
        };
        let sent = self.producer.send(record).await;
        sent.unwrap_or_else(|error| panic!("{identity:?} could not be sent: {error}"))
    }

    /// The acknowledgements of a partition arrive in the order of sending.
    async fn acknowledged(&self, delivery: ottla_client::producer::Delivery) {
        let outcome = delivery.wait().await;
        let delivered = outcome
            .unwrap_or_else(|error| panic!("a record of channel {} failed: {error}", self.number));
        let offset = delivered.offset.map(|offset| offset.0);
        self.book.acknowledge(self.number, offset);
    }
}
