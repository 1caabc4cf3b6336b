//! Produces with Ottla's client and payloads that follow from a seed; the Java consumer must
//! compute the same checksums as the producer.

use std::collections::VecDeque;
use std::sync::Arc;

use ottla_client::{Client, Producer, ProducerConfig, ProducerRecord};
use ottla_platform::seed::{Random, mix};
use ottla_tests::BrokerProcess;
use ottla_tests::client::{connect, create_topic};

use crate::bulk::{BulkOptions, TOPIC, print_cost, read_back};

/// The most records in flight per partition.
const WINDOW: usize = 4_096;

/// The records that were sent to a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct SentRecords {
    records: u64,
    crc32c: u32,
}

/// Produces, reads back, and fails unless all checksums are equal.
pub(crate) fn prove(options: &BulkOptions) -> Result<(), String> {
    let broker = options.start_broker()?;
    let runtime = tokio::runtime::Runtime::new()
        .map_err(|error| format!("cannot start a runtime: {error}"))?;
    let produce = || runtime.block_on(produce(&broker, options));
    let sent = print_cost("produced by Ottla's client", &broker, options.gib, produce)??;
    let found: Vec<SentRecords> = read_back::read_back(&broker, options)?
        .iter()
        .map(|partition| SentRecords {
            records: partition.records,
            crc32c: partition.crc32c,
        })
        .collect();
    if sent != found {
        return Err(format!("sent {sent:x?}, found {found:x?}"));
    }
    println!("the checksums of all partitions are correct");
    Ok(())
}

async fn produce(
    broker: &BrokerProcess,
    options: &BulkOptions,
) -> Result<Vec<SentRecords>, String> {
    let client = connect(broker).await;
    create_topic(&client, TOPIC, options.partitions, &[]).await;
    let producer = Arc::new(Producer::new(&client, config(options)?));
    let tasks: Vec<_> = (0..options.partitions)
        .map(|partition| {
            let task = PartitionProducer::new(producer.clone(), partition, options);
            tokio::spawn(task.run())
        })
        .collect();
    let mut sent = Vec::new();
    for task in tasks {
        sent.push(task.await.map_err(|error| error.to_string())??);
    }
    Client::close(&client);
    Ok(sent)
}

fn config(options: &BulkOptions) -> Result<ProducerConfig, String> {
    let mut config = ProducerConfig::default();
    for (key, value) in &options.producer {
        match config.set(key, value) {
            Ok(true) => {}
            Ok(false) => return Err(format!("{key} is not a producer setting")),
            Err(invalid) => return Err(invalid.to_string()),
        }
    }
    Ok(config)
}

/// Produces one partition's share of the records.
struct PartitionProducer {
    producer: Arc<Producer>,
    partition: i32,
    records: u64,
    random: Random,
    value: Vec<u8>,
}

impl PartitionProducer {
    fn new(producer: Arc<Producer>, partition: i32, options: &BulkOptions) -> PartitionProducer {
        let number = u64::try_from(partition).expect("partitions are counted from 0");
        let count = u64::try_from(options.partitions).expect("there are some partitions");
        let total = options.record_count();
        PartitionProducer {
            producer,
            partition,
            records: total / count + u64::from(number < total % count),
            random: Random::new(mix(options.seed ^ mix(number))),
            value: vec![0; options.record_bytes],
        }
    }

    async fn run(mut self) -> Result<SentRecords, String> {
        let mut in_flight = VecDeque::with_capacity(WINDOW);
        let mut crc32c = 0;
        for _ in 0..self.records {
            if in_flight.len() == WINDOW {
                let oldest: ottla_client::producer::Delivery =
                    in_flight.pop_front().expect("the window is full");
                oldest.wait().await.map_err(|error| error.to_string())?;
            }
            self.fill();
            crc32c = crc32c::crc32c_append(crc32c, &self.value);
            let record = ProducerRecord {
                topic: TOPIC,
                partition: Some(self.partition),
                value: Some(&self.value),
                ..ProducerRecord::default()
            };
            let delivery = self.producer.send(record).await;
            in_flight.push_back(delivery.map_err(|error| error.to_string())?);
        }
        for delivery in in_flight {
            delivery.wait().await.map_err(|error| error.to_string())?;
        }
        Ok(SentRecords {
            records: self.records,
            crc32c,
        })
    }

    /// Fills the next value with random bytes.
    fn fill(&mut self) {
        for chunk in self.value.chunks_mut(8) {
            let bytes = self.random.next_u64().to_be_bytes();
            chunk.copy_from_slice(&bytes[..chunk.len()]);
        }
    }
}
