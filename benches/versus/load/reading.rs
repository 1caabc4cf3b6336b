//! Reads records.

use std::time::Duration;

use ottla_client::consumer::{Consumer, ConsumerConfig, StartFrom};
use ottla_client::{Client, TopicPartition};
use ottla_protocol::Offset;
use ottla_tests::client::end_offsets;
use tokio::time::timeout;

use super::paced::Schedule;
use crate::latencies::Latencies;

/// The time limit for the next records.
const NEXT_RECORDS_MAX: Duration = Duration::from_secs(60);

/// Reads all partitions of a topic completely. Returns the size of the batches in bytes.
pub(crate) async fn read_all(client: &Client, topic: &str, partitions: i32) -> u64 {
    let ends = end_offsets(client, topic, partitions).await;
    let partition = |number| TopicPartition::new(topic, number);
    let assignment = (0..partitions).map(|number| (partition(number), StartFrom::Earliest));
    let mut consumer = Consumer::new(client, config(), assignment);
    let mut bytes = 0;
    let is_behind = |consumer: &Consumer| {
        let mut numbers = (0..).zip(&ends);
        let position = |number| consumer.position(&partition(number)).unwrap_or_default();
        numbers.any(|(number, end)| position(number) < Offset(*end))
    };
    while is_behind(&consumer) {
        let fetched = next(&mut consumer).await;
        let sizes = fetched.batches().iter().map(|batch| batch.payload.len());
        bytes += u64::try_from(sizes.sum::<usize>()).expect("a response is small");
    }
    bytes
}

/// Reads records while they are written, from these offsets on. Returns their
/// latencies from the time at which each record was due, if they have a schedule.
pub(crate) async fn follow(
    client: Client,
    from: Vec<(TopicPartition, Offset)>,
    records: u64,
    schedule: Option<Schedule>,
) -> Latencies {
    let assignment = from
        .into_iter()
        .map(|(partition, offset)| (partition, StartFrom::Offset(offset)));
    let mut consumer = Consumer::new(&client, config(), assignment);
    let mut latencies = Latencies::default();
    let mut number = 0;
    while number < records {
        let fetched = next(&mut consumer).await;
        for record in fetched.records() {
            record.unwrap_or_else(|error| panic!("{error}"));
            if let Some(schedule) = schedule {
                latencies.add(schedule.of(number).elapsed());
            }
            number += 1;
        }
    }
    latencies
}

pub(super) fn config() -> ConsumerConfig {
    ConsumerConfig {
        check_crcs: false, // the load generator shares the cores with the broker
        ..ConsumerConfig::default()
    }
}

pub(super) async fn next(consumer: &mut Consumer) -> ottla_client::consumer::FetchedRecords {
    let fetched = timeout(NEXT_RECORDS_MAX, consumer.next()).await;
    fetched
        .unwrap_or_else(|_| panic!("no records for {NEXT_RECORDS_MAX:?}"))
        .unwrap_or_else(|error| panic!("{error}"))
}
