//! An idempotent producer whose requests each have a batch of one record for every partition of a topic, with five
//! requests in flight. All batches of a request are the same bytes, so that it needs far less CPU time than a broker.
//! It can also send full batches in the same way.

use std::collections::VecDeque;
use std::time::{Duration, Instant, SystemTime};

use bytes::Bytes;
use ottla_client::{BrokerConnection, Client};
use ottla_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use ottla_protocol::messages::{InitProducerIdRequest, ProduceRequest, ProduceResponse, StrBytes};
use ottla_protocol::records::{BatchBuilder, Compression, ProducerStamp};
use ottla_protocol::{NodeId, ProducerEpoch};
use tokio::time::sleep;

use crate::latencies::Latencies;

/// The size of a batch with one record of 100 bytes.
pub(crate) const BATCH_BYTES: u64 = 170;
/// This many records of 1 KiB fill a batch of 64 KiB.
const FULL_BATCH_RECORDS: i32 = 63;
/// The same for Kafka's default of 16 KiB.
const DEFAULT_BATCH_RECORDS: i32 = 15;
const IN_FLIGHT: usize = 5;
pub(super) const PRODUCE_VERSION: i16 = 12;
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

pub(crate) struct SmallBatchProducer {
    connection: BrokerConnection,
    request: ProduceRequest,
    stamp: ProducerStamp,
    partitions: u64,
    /// From the sending of each request to its response.
    pub(crate) latencies: Latencies,
}

impl SmallBatchProducer {
    /// Connects to the only broker. Returns when each partition has acknowledged a record.
    pub(crate) async fn start(
        client: &Client,
        topic: &str,
        partitions: i32,
    ) -> Result<Self, String> {
        let broker = client.view().brokers.keys().next().copied();
        let all = Vec::from_iter(0..partitions);
        Self::start_at(client, broker.ok_or("there is no broker")?, topic, &all).await
    }

    /// The same for the partitions that one of several brokers leads.
    pub(crate) async fn start_at(
        client: &Client,
        leader: NodeId,
        topic: &str,
        partitions: &[i32],
    ) -> Result<Self, String> {
        let connection = client.connection(leader).await.map_err(text)?;
        let asking = InitProducerIdRequest::default()
            .with_transactional_id(None)
            .with_transaction_timeout_ms(i32::MAX);
        let assigned = loop {
            match connection.call(&asking).await.map_err(text)? {
                response if response.error_code == 0 => break response,
                _ => sleep(RETRY_INTERVAL).await,
            }
        };
        let data = partitions
            .iter()
            .map(|it| PartitionProduceData::default().with_index(*it));
        let topic = TopicProduceData::default()
            .with_name(StrBytes::from_string(topic.to_owned()).into())
            .with_partition_data(data.collect());
        let mut producer = SmallBatchProducer {
            connection,
            request: ProduceRequest::default()
                .with_acks(-1)
                .with_timeout_ms(30_000)
                .with_topic_data(vec![topic]),
            stamp: ProducerStamp {
                producer_id: assigned.producer_id.0,
                producer_epoch: ProducerEpoch(assigned.producer_epoch),
                base_sequence: 0,
                transactional: false,
            },
            partitions: partitions.len() as u64,
            latencies: Latencies::default(),
        };
        producer.fill_request();
        // A new partition may not accept records yet. The others take the repeated batch for a duplicate.
        loop {
            let response = producer
                .connection
                .call_with_version(&producer.request, PRODUCE_VERSION);
            if check(&response.await.map_err(text)?).is_ok() {
                return Ok(producer);
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    /// Its request, and the stamp of each partition's next batch.
    pub(super) fn into_parts(self) -> (ProduceRequest, ProducerStamp) {
        (self.request, self.stamp)
    }

    /// The number of records that it has sent.
    pub(crate) fn records(&self) -> u64 {
        u64::from(self.stamp.base_sequence.unsigned_abs()) * self.partitions
    }

    /// Sends requests for this long, and waits for their responses. Returns the number of records.
    pub(crate) async fn send_for(&mut self, duration: Duration) -> Result<u64, String> {
        let begun = Instant::now();
        self.send_while(|_| begun.elapsed() < duration, Self::fill_request)
            .await
    }

    /// Sends about this many records of 1 KiB in full batches, and waits for the responses. Returns their exact number.
    pub(crate) async fn send_full_batches(&mut self, records: u64) -> Result<u64, String> {
        let fill = |it: &mut Self| it.fill_with_kibibytes(FULL_BATCH_RECORDS);
        self.send_while(|sent| sent < records, fill).await
    }

    /// Sends records of 1 KiB in full batches of the default size for this long. Returns their number.
    pub(crate) async fn send_default_batches(&mut self, duration: Duration) -> Result<u64, String> {
        let (begun, fill) = (Instant::now(), |it: &mut Self| {
            it.fill_with_kibibytes(DEFAULT_BATCH_RECORDS)
        });
        self.send_while(|_| begun.elapsed() < duration, fill).await
    }

    fn fill_with_kibibytes(&mut self, records: i32) {
        let batch = batch_of_many(self.stamp, &[b'v'; 1_024], records);
        self.put_batch(&batch, records);
    }

    /// `continues` gets the number of records that this call has sent.
    async fn send_while(
        &mut self,
        continues: impl Fn(u64) -> bool,
        fill: impl Fn(&mut Self),
    ) -> Result<u64, String> {
        let (before, mut pending) = (self.records(), VecDeque::new());
        loop {
            while pending.len() < IN_FLIGHT && continues(self.records() - before) {
                fill(self);
                let sent_at = Instant::now();
                let sent = self.connection.send(&self.request, PRODUCE_VERSION).await;
                pending.push_back((sent_at, sent.map_err(text)?));
            }
            let Some((sent_at, oldest)) = pending.pop_front() else {
                return Ok(self.records() - before);
            };
            check(&oldest.response().await.map_err(text)?)?;
            self.latencies.add(sent_at.elapsed());
        }
    }

    fn fill_request(&mut self) {
        let batch = batch_of(self.stamp, &[b'v'; 100]);
        assert_eq!(batch.len() as u64, BATCH_BYTES);
        self.put_batch(&batch, 1);
    }

    fn put_batch(&mut self, batch: &Bytes, records: i32) {
        for partition in &mut self.request.topic_data[0].partition_data {
            partition.records = Some(batch.clone());
        }
        self.stamp.base_sequence += records;
    }
}

/// A batch with one record.
pub(super) fn batch_of(stamp: ProducerStamp, value: &[u8]) -> Bytes {
    batch_of_many(stamp, value, 1)
}

fn batch_of_many(stamp: ProducerStamp, value: &[u8], records: i32) -> Bytes {
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    let mut batch = BatchBuilder::new(Compression::None).with_producer(stamp);
    for _ in 0..records {
        batch.push(now.as_millis() as i64, None, Some(value), &[]);
    }
    batch.build().expect("it is not compressed").to_bytes()
}

pub(super) fn check(response: &ProduceResponse) -> Result<(), String> {
    let mut partitions = response
        .responses
        .iter()
        .flat_map(|it| &it.partition_responses);
    match partitions.find(|it| it.error_code != 0) {
        Some(failed) => Err(format!(
            "partition {} returned error {}",
            failed.index, failed.error_code
        )),
        None => Ok(()),
    }
}

pub(crate) fn text(error: impl std::fmt::Display) -> String {
    error.to_string()
}
