//! Sends the requests, one at a time.

use std::time::Duration;

use clap::ValueEnum;
use ottla_client::consumer::{Consumer, ConsumerConfig, StartFrom};
use ottla_client::{Client, Producer, ProducerConfig, ProducerRecord, TopicPartition};
use ottla_tests::BrokerProcess;
use ottla_tests::client::{connect, create_topic};

pub(crate) const TOPIC: &str = "counted";
pub(crate) const WARM_UP_TOPIC: &str = "warm-up";
const WARM_UP_REQUESTS: u32 = 200;
const SETTLING_TIME: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum CountedRequest {
    /// Metadata of one topic
    Metadata,
    /// Produce with one record of 100 B
    ProduceSmall,
    /// Produce with a batch of 64 KiB
    ProduceBatch,
    /// Produce with a batch of 64 KiB, and the Fetch that reads it
    ProduceAndFetchBatch,
    /// Produce with one record of 100 B, and the Fetch that waited for it
    EndToEnd,
}

impl CountedRequest {
    pub(crate) fn name(self) -> String {
        let value = self.to_possible_value().expect("none is hidden");
        value.get_name().to_owned()
    }

    pub(crate) fn title(self) -> String {
        let value = self.to_possible_value().expect("none is hidden");
        let help = value.get_help().map(ToString::to_string);
        format!("{}: {}", value.get_name(), help.unwrap_or_default())
    }

    /// The budget of an optimised build, with some room for timers.
    pub(crate) fn allocations_max(self, is_synced: bool) -> u32 {
        let produce = if is_synced { 52 } else { 44 };
        match self {
            CountedRequest::Metadata => 20,
            CountedRequest::ProduceSmall => produce,
            CountedRequest::ProduceBatch => produce + 4,
            CountedRequest::ProduceAndFetchBatch => produce + 32,
            CountedRequest::EndToEnd => produce + 20,
        }
    }

    /// Creates the topic, and waits until the work that follows a start and a first write has ended.
    pub(crate) async fn prepare(self, broker: &BrokerProcess) -> Client {
        let client = connect(broker).await;
        create_topic(&client, TOPIC, 1, &[]).await;
        if self != CountedRequest::Metadata {
            create_topic(&client, WARM_UP_TOPIC, 1, &[]).await;
            let producer = producer(&client);
            for _ in 0..WARM_UP_REQUESTS {
                write(&producer, WARM_UP_TOPIC, &[b'v'; 100]).await;
            }
            producer.close().await;
        }
        tokio::time::sleep(SETTLING_TIME).await;
        client
    }

    /// Sends `count` requests, each after the response to the previous one.
    pub(crate) async fn send(self, client: &Client, count: u32) {
        match self {
            CountedRequest::Metadata => metadata(client, count).await,
            CountedRequest::ProduceSmall => produce(client, count, 100).await,
            CountedRequest::ProduceBatch => produce(client, count, 65_000).await,
            CountedRequest::ProduceAndFetchBatch => {
                produce(client, count, 65_000).await;
                let mut consumer = consumer(client);
                for _ in 0..count {
                    next(&mut consumer).await;
                }
            }
            CountedRequest::EndToEnd => end_to_end(client, count).await,
        }
        Client::close(client);
    }
}

async fn metadata(client: &Client, count: u32) {
    for _ in 0..count {
        let topic = client.admin().describe_topic(TOPIC).await;
        topic.unwrap_or_else(|error| panic!("{TOPIC}: {error}"));
    }
}

async fn produce(client: &Client, count: u32, bytes: usize) {
    let producer = producer(client);
    let value = vec![b'v'; bytes];
    for _ in 0..count {
        write(&producer, TOPIC, &value).await;
    }
    producer.close().await;
}

async fn end_to_end(client: &Client, count: u32) {
    let producer = producer(client);
    let mut consumer = consumer(client);
    for _ in 0..count {
        write(&producer, TOPIC, &[b'v'; 100]).await;
        next(&mut consumer).await;
    }
    producer.close().await;
}

fn producer(client: &Client) -> Producer {
    let config = ProducerConfig {
        linger: Duration::ZERO,
        ..ProducerConfig::default()
    };
    Producer::new(client, config)
}

/// A consumer that fetches one batch at a time.
fn consumer(client: &Client) -> Consumer {
    let config = ConsumerConfig {
        partition_bytes_max: 1,
        ..ConsumerConfig::default()
    };
    let partition = TopicPartition::new(TOPIC, 0);
    Consumer::new(client, config, [(partition, StartFrom::Earliest)])
}

async fn write(producer: &Producer, topic: &str, value: &[u8]) {
    let record = ProducerRecord {
        topic,
        partition: Some(0),
        value: Some(value),
        ..ProducerRecord::default()
    };
    let outcome = async { producer.send(record).await?.wait().await };
    if let Err(error) = outcome.await {
        panic!("{topic}: {error}");
    }
}

async fn next(consumer: &mut Consumer) {
    if let Err(error) = consumer.next().await {
        panic!("{TOPIC}: {error}");
    }
}
