//! A share group with a dead-letter topic on a single broker, for tests of `ottla group dead-letters`.
//!
//! The group and its topic have one name, and the letters go to `dlq.NAME`. Record `n` is in partition `n` modulo the
//! number of partitions, with the value `n`, the key `k` and the last digit of `n`, and the header `trace=t`.

use std::time::Duration;

use ottla_client::{Client, Producer, ProducerConfig, ProducerRecord};
use ottla_protocol::records::Record;
use tokio::runtime::Runtime;

use crate::client::{configure_group, connect, create_topic, end_offsets, read_from};
use crate::share_member::{ShareAnswer, ShareMember};
use crate::{BrokerProcess, wait};

const PATIENCE: Duration = Duration::from_secs(120);

pub struct FailingQueue {
    client: Client,
    runtime: Runtime,
    name: String,
    partitions: i32,
    /// Of the topic, after its records were written.
    ends: Vec<i64>,
}

impl FailingQueue {
    /// Writes the records. A record is given up after two deliveries, and copied into its letter if `copies`.
    pub fn create(
        broker: &BrokerProcess,
        name: &str,
        partitions: i32,
        records: i32,
        copies: bool,
    ) -> FailingQueue {
        let runtime = Runtime::new().expect("a runtime starts");
        let client = runtime.block_on(connect(broker));
        let letters = format!("dlq.{name}");
        let configs = [
            ("share.auto.offset.reset", "earliest"),
            ("share.delivery.count.limit", "2"),
            ("errors.deadletterqueue.topic.name", &letters),
            (
                "errors.deadletterqueue.copy.record.enable",
                &copies.to_string(),
            ),
        ];
        let ends = runtime.block_on(async {
            create_topic(&client, name, partitions, &[]).await;
            create_topic(
                &client,
                &letters,
                partitions,
                &[("errors.deadletterqueue.group.enable", "true")],
            )
            .await;
            configure_group(&client, name, &configs).await;
            write(&client, name, partitions, records).await;
            end_offsets(&client, name, partitions).await
        });
        FailingQueue {
            client,
            runtime,
            name: name.to_owned(),
            partitions,
            ends,
        }
    }

    /// A queue with copies, all of whose records were rejected.
    pub fn rejected(
        broker: &BrokerProcess,
        name: &str,
        partitions: i32,
        records: i32,
    ) -> FailingQueue {
        let queue = FailingQueue::create(broker, name, partitions, records, true);
        queue.reject_all(broker);
        queue
    }

    pub fn reject_all(&self, broker: &BrokerProcess) {
        let count = self.ends.iter().sum();
        let mut member = ShareMember::join(broker, &self.name, &self.name);
        member.answer(count, |_| ShareAnswer::Reject);
        member.leave();
        self.wait_for_letters(count);
    }

    pub fn wait_for_letters(&self, count: i64) {
        let topic = format!("dlq.{}", self.name);
        wait::until("the letters are written", PATIENCE, || {
            (self.count(&topic) >= count).then_some(())
        });
    }

    /// How many records the topic has got since it was filled.
    pub fn redriven_count(&self) -> i64 {
        self.count(&self.name) - self.ends.iter().sum::<i64>()
    }

    /// These records, by partition.
    pub fn redriven(&self) -> Vec<Vec<Record>> {
        self.runtime
            .block_on(read_from(&self.client, &self.name, &self.ends))
    }

    /// Their values, sorted.
    pub fn redriven_numbers(&self) -> Vec<i32> {
        let number = |record: Record| std::str::from_utf8(&record.value?).ok()?.parse().ok();
        let numbers = self.redriven().into_iter().flatten().map(number);
        let mut numbers: Vec<i32> = numbers.map(|it| it.expect("values are numbers")).collect();
        numbers.sort_unstable();
        numbers
    }

    fn count(&self, topic: &str) -> i64 {
        self.runtime
            .block_on(end_offsets(&self.client, topic, self.partitions))
            .iter()
            .sum()
    }
}

async fn write(client: &Client, topic: &str, partitions: i32, records: i32) {
    let producer = Producer::new(client, ProducerConfig::default());
    let mut sent = Vec::new();
    for number in 0..records {
        let (key, value) = (format!("k{}", number % 10), number.to_string());
        let record = ProducerRecord {
            topic,
            partition: Some(number % partitions),
            key: Some(key.as_bytes()),
            value: Some(value.as_bytes()),
            headers: &[("trace", Some(b"t"))],
            ..ProducerRecord::default()
        };
        sent.push(producer.send(record).await.expect("the record is valid"));
    }
    for delivery in sent {
        delivery.wait().await.expect("the record is delivered");
    }
    producer.close().await;
}
