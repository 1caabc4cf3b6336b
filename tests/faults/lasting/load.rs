//! Idempotent and transactional producers of librdkafka with a short request timeout, and the check of what they have stored.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{JoinHandle, sleep, spawn};
use std::time::{Duration, Instant};

use futures::executor::block_on;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::error::KafkaError;
use rdkafka::producer::{DeliveryFuture, FutureRecord, Producer};
use rdkafka::{Message, Offset, TopicPartitionList};

use super::clients::{FutureProducer, config, producer};
use super::site::Site;

/// The topics of the idempotent producer, with their replication factors.
pub(super) const TOPICS: [(&str, i16); 2] = [("triples", 3), ("pairs", 2)];
pub(super) const PARTITIONS: usize = 12;
/// Each transaction writes its number to all partitions of this topic.
const BANK: &str = "bank";
const BANK_PARTITIONS: usize = 3;
const SHORT_TIMEOUT: (&str, &str) = ("request.timeout.ms", "4000");
const STEP_MAX: Duration = Duration::from_secs(30);
const READ_MAX: Duration = Duration::from_secs(300);

pub(super) struct Load {
    stop: Arc<AtomicBool>,
    /// Each returns the numbers that were acknowledged or committed.
    idempotent: JoinHandle<BTreeSet<u64>>,
    transactional: JoinHandle<BTreeSet<u64>>,
}

impl Load {
    pub(super) fn start(site: &Site) -> Load {
        for (topic, replicas) in TOPICS {
            site.create_topic(topic, PARTITIONS, replicas);
        }
        site.create_topic(BANK, BANK_PARTITIONS, 3);
        let stop = Arc::<AtomicBool>::default();
        let start = |work: fn(&str, &AtomicBool) -> BTreeSet<u64>| {
            let (bootstrap, stop) = (site.cluster.bootstrap(), Arc::clone(&stop));
            spawn(move || work(&bootstrap, &stop))
        };
        Load {
            idempotent: start(write),
            transactional: start(transact),
            stop,
        }
    }

    /// Stops the producers, and compares what they were told with what is stored.
    pub(super) fn check(self, site: &Site) -> Result<(), String> {
        self.stop.store(true, Ordering::Relaxed);
        let acknowledged = self.idempotent.join().expect("no panic");
        let committed = self.transactional.join().expect("no panic");
        let bootstrap = site.cluster.bootstrap();
        let records = read(&bootstrap, &TOPICS.map(|it| it.0), PARTITIONS)?;
        let transactions = read(&bootstrap, &[BANK], BANK_PARTITIONS)?;
        let missing = |told: &BTreeSet<u64>, stored: &BTreeMap<u64, usize>| {
            told.iter().filter(|it| !stored.contains_key(it)).count()
        };
        let lost = missing(&acknowledged, &records) + missing(&committed, &transactions);
        let duplicates = records.values().filter(|it| **it > 1).count();
        let torn = transactions
            .values()
            .filter(|it| **it != BANK_PARTITIONS)
            .count();
        let summary = format!(
            "{} records acknowledged, {} transactions committed: {lost} lost, {duplicates} duplicates, {torn} torn",
            acknowledged.len(),
            committed.len()
        );
        println!("{summary}");
        let is_good = lost + duplicates + torn == 0 && !committed.is_empty();
        is_good.then_some(()).ok_or(summary)
    }
}

fn send(
    producer: &FutureProducer,
    topic: &str,
    partition: usize,
    number: u64,
) -> Option<DeliveryFuture> {
    let value = number.to_be_bytes();
    let record = FutureRecord::<(), _>::to(topic).payload(&value[..]);
    let partition = i32::try_from(partition).ok()?;
    producer.send_result(record.partition(partition)).ok()
}

fn write(bootstrap: &str, stop: &AtomicBool) -> BTreeSet<u64> {
    let settings = [("enable.idempotence", "true"), SHORT_TIMEOUT];
    let producer = producer(bootstrap, &settings);
    let (mut deliveries, mut number) = (Vec::new(), 0);
    while !stop.load(Ordering::Relaxed) {
        for (topic, _) in TOPICS {
            for partition in 0..PARTITIONS {
                number += 1;
                deliveries.extend(send(&producer, topic, partition, number).map(|it| (number, it)));
            }
        }
        sleep(Duration::from_millis(50));
    }
    let acknowledged = |(number, it)| matches!(block_on(it), Ok(Ok(_))).then_some(number);
    let acknowledged = deliveries.into_iter().filter_map(acknowledged).collect();
    let fatal = producer.client().fatal_error();
    assert!(fatal.is_none(), "the producer has failed: {fatal:?}");
    acknowledged
}

/// Aborts a transaction after an error, and starts a new producer if that fails.
fn transact(bootstrap: &str, stop: &AtomicBool) -> BTreeSet<u64> {
    let settings = [
        ("transactional.id", BANK),
        ("transaction.timeout.ms", "10000"),
        SHORT_TIMEOUT,
    ];
    let (mut committed, mut number) = (BTreeSet::new(), 0);
    while !stop.load(Ordering::Relaxed) {
        let producer = producer(bootstrap, &settings);
        let mut works = producer.init_transactions(STEP_MAX).is_ok();
        while works && !stop.load(Ordering::Relaxed) && producer.begin_transaction().is_ok() {
            number += 1;
            let is_sent =
                (0..BANK_PARTITIONS).all(|it| send(&producer, BANK, it, number).is_some());
            if is_sent && producer.commit_transaction(STEP_MAX).is_ok() {
                committed.insert(number);
            } else {
                works = producer.abort_transaction(STEP_MAX).is_ok();
            }
        }
    }
    committed
}

/// How often each number is among the committed records of these topics.
fn read(
    bootstrap: &str,
    topics: &[&str],
    partitions: usize,
) -> Result<BTreeMap<u64, usize>, String> {
    let settings = [("group.id", "reader"), ("enable.partition.eof", "true")];
    let consumer: BaseConsumer = config(bootstrap, &settings).create().expect("settings");
    let mut all = TopicPartitionList::new();
    for (topic, partition) in topics
        .iter()
        .flat_map(|it| (0..).take(partitions).map(move |number| (it, number)))
    {
        let added = all.add_partition_offset(topic, partition, Offset::Beginning);
        added.map_err(|error| error.to_string())?;
    }
    consumer.assign(&all).map_err(|error| error.to_string())?;
    let (mut counts, mut ended, began) = (BTreeMap::new(), 0, Instant::now());
    while ended < all.count() {
        match consumer.poll(Duration::from_secs(1)) {
            Some(Ok(message)) => {
                let value = message.payload().and_then(|it| it.try_into().ok());
                *counts
                    .entry(u64::from_be_bytes(value.ok_or("a record is no number")?))
                    .or_default() += 1;
            }
            Some(Err(KafkaError::PartitionEOF(_))) => ended += 1,
            _ if began.elapsed() > READ_MAX => return Err(format!("{topics:?} cannot be read")),
            _ => {}
        }
    }
    Ok(counts)
}
