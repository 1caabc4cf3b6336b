//! The maximum throughput: all partitions are written at the same time, with acks=all and
//! idempotence.

use std::sync::Arc;
use std::time::Duration;

use ottla_client::{Client, Producer, ProducerConfig, ProducerRecord};
use ottla_protocol::records::Compression;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::deliveries::collect_latencies;
use super::values;
use crate::latencies::Latencies;

/// The bytes of record values in flight, for all partitions together.
const WINDOW_BYTES: usize = 16 << 20;
/// Only one of this many records is awaited, and the last one, so that the load generator leaves the CPU to the broker.
const SAMPLE_INTERVAL_MAX: u64 = 16;

/// The parameters of the load.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BulkLoad {
    pub(crate) partitions: i32,
    pub(crate) record_bytes: usize,
    /// For all partitions together.
    pub(crate) records: u64,
    pub(crate) batch_bytes: usize,
    pub(crate) compression: Compression,
    /// The number of different keys, which are chosen at random; `None` for records without keys.
    pub(crate) keys: Option<u64>,
    /// Values are Avro that names this schema, which is [`values::avro_schema`].
    pub(crate) schema_id: Option<i32>,
}

#[derive(Debug)]
pub(crate) struct BulkResult {
    /// The uncompressed size of the values.
    pub(crate) bytes: u64,
    pub(crate) records: u64,
    /// The time until everything was acknowledged.
    pub(crate) elapsed: Duration,
    /// From the call of the producer to the acknowledgement.
    pub(crate) latencies: Latencies,
}

impl BulkLoad {
    /// Records of 1 KiB in batches of 64 KiB to six partitions.
    pub(crate) fn of_gib(gib: f64) -> BulkLoad {
        BulkLoad {
            partitions: 6,
            record_bytes: 1_024,
            records: (gib * f64::from(1 << 20)) as u64,
            batch_bytes: 65_536,
            compression: Compression::None,
            keys: None,
            schema_id: None,
        }
    }

    /// The same load with a fraction of the records.
    pub(crate) fn fraction(self, part: f64) -> BulkLoad {
        BulkLoad {
            records: (self.records as f64 * part) as u64,
            ..self
        }
    }

    /// Sends the records to an existing topic.
    pub(crate) async fn send(self, client: &Client, topic: &str) -> BulkResult {
        let config = ProducerConfig {
            batch_bytes: self.batch_bytes,
            compression: self.compression,
            ..ProducerConfig::default()
        };
        let producer = Arc::new(Producer::new(client, config));
        let partitions = u64::from(self.partitions.unsigned_abs());
        let records_per_partition = self.records.div_ceil(partitions);
        let begun = Instant::now();
        let mut running = JoinSet::new();
        for partition in 0..self.partitions {
            let task = self.fill(
                producer.clone(),
                topic.to_owned(),
                partition,
                records_per_partition,
            );
            running.spawn(task);
        }
        let mut latencies = Latencies::default();
        while let Some(task) = running.join_next().await {
            latencies.merge(task.expect("a lane does not panic"));
        }
        BulkResult {
            bytes: partitions * records_per_partition * self.record_bytes as u64,
            records: partitions * records_per_partition,
            elapsed: begun.elapsed(),
            latencies,
        }
    }

    async fn fill(
        self,
        producer: Arc<Producer>,
        topic: String,
        partition: i32,
        records: u64,
    ) -> Latencies {
        let make_value = match self.compression {
            Compression::None => values::incompressible,
            _ => values::text,
        };
        let value = match self.schema_id {
            Some(id) => values::avro(id, self.record_bytes),
            None => make_value(self.record_bytes, u64::from(partition.unsigned_abs())),
        };
        let record = ProducerRecord {
            topic: &topic,
            partition: Some(partition),
            value: Some(&value),
            ..ProducerRecord::default()
        };
        let partitions = usize::try_from(self.partitions).expect("there are some partitions");
        let window = WINDOW_BYTES / self.record_bytes / partitions;
        let interval = (window as u64 / 16).clamp(1, SAMPLE_INTERVAL_MAX);
        let (deliveries, sent) = mpsc::channel((window / interval as usize).max(1));
        let collector = tokio::spawn(collect_latencies(sent));
        for number in 0..records {
            let begun = Instant::now();
            let key = self.keys.map(|keys| values::key(number, keys));
            let record = ProducerRecord {
                key: key.as_ref().map(<[u8; 8]>::as_slice),
                ..record
            };
            let delivery = producer.send(record).await;
            let delivery = delivery.unwrap_or_else(|error| panic!("{topic}-{partition}: {error}"));
            if (records - 1 - number).is_multiple_of(interval) {
                let sent = deliveries.send((begun, delivery)).await;
                sent.expect("the collector waits for all deliveries");
            }
        }
        drop(deliveries);
        collector.await.expect("a collector does not panic")
    }
}
