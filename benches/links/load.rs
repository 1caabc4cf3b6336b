//! What is written to the source.

use std::time::Duration;

use ottla_client::{
    Client, Consumer, ConsumerConfig, Producer, ProducerConfig, ProducerRecord, StartFrom,
    TopicPartition,
};
use ottla_platform::clock;
use ottla_protocol::Offset;
use ottla_protocol::records::{BatchBuilder, Compression};

use crate::{PARTITIONS, TOPIC};

const VALUE: &[u8] = &[b'v'; 1024];
const BATCH_RECORDS: i64 = 64;

/// Writes uncompressed batches of 64 KiB.
pub(crate) async fn fill(client: &Client, partitions: i32, records: i64) {
    const LANES: i64 = 6;
    let mut builder = BatchBuilder::new(Compression::None);
    (0..BATCH_RECORDS).for_each(|_| builder.push(clock::system().now_ms(), None, Some(VALUE), &[]));
    let batch = &builder.build().expect("it is not compressed");
    let lanes = (0..LANES).map(|lane| async move {
        for number in (lane..records / BATCH_RECORDS).step_by(LANES as usize) {
            let partition = TopicPartition::new(TOPIC, (number % i64::from(partitions)) as i32);
            client
                .admin()
                .append_batch(&partition, batch)
                .await
                .expect("the batch is appended");
        }
    });
    futures::future::join_all(lanes).await;
}

/// The median, the 99th percentile and the maximum at 5,000 records per second. The copy ends at `ends`.
pub(crate) async fn lag_ms(source: &Client, destination: &Client, ends: &[i64]) -> [i64; 3] {
    const RATE: usize = 5_000;
    const SECONDS: usize = 45;
    const WARM_UP_SECONDS: usize = 15;
    let starts = (0..).zip(ends).map(|(number, end)| {
        (
            TopicPartition::new(TOPIC, number),
            StartFrom::Offset(Offset(*end)),
        )
    });
    let mut consumer = Consumer::new(destination, ConsumerConfig::default(), starts);
    let writing = async {
        let producer = Producer::new(
            source,
            ProducerConfig {
                linger: Duration::ZERO,
                ..ProducerConfig::default()
            },
        );
        let mut ticks = tokio::time::interval(Duration::from_secs(1) / RATE as u32);
        for number in 0..RATE * SECONDS {
            ticks.tick().await;
            let partition = Some(number as i32 % PARTITIONS);
            let record = ProducerRecord {
                topic: TOPIC,
                partition,
                value: Some(VALUE),
                ..ProducerRecord::default()
            };
            producer.send(record).await.expect("it is accepted");
        }
        producer.close().await;
    };
    let reading = async {
        let mut lags = Vec::new();
        while lags.len() < RATE * SECONDS {
            let fetched = consumer.next().await.expect("the copy can be read");
            let now_ms = clock::system().now_ms();
            lags.extend(
                fetched
                    .records()
                    .map(|it| now_ms - it.expect("it is intact").timestamp),
            );
        }
        lags.split_off(RATE * WARM_UP_SECONDS)
    };
    let ((), mut lags) = tokio::join!(writing, reading);
    lags.sort_unstable();
    [50, 99, 100].map(|it| lags[(lags.len() - 1) * it / 100])
}
