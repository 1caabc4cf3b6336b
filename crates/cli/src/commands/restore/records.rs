//! Produces the records of a backup, one topic after the other, and checks that each gets the offset that it should.

use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use ottla_client::producer::Delivery;
use ottla_client::{Client, Producer, ProducerConfig, ProducerRecord, TopicPartition};
use ottla_protocol::records::Record;

use super::contents::{BackupContents, TopicContents};
use super::source::RestoreSource;
use super::target::RestoreProgress;
use crate::countdown::Countdown;
use crate::failure::CommandError;

const BATCH_BYTES: usize = 256 * 1024;
/// Records whose acknowledgement has not been looked at.
const UNCHECKED_MAX: usize = 100_000;

/// Twice the largest batch: compression can make it larger.
pub(super) fn request_bytes_max(topic: &TopicContents) -> usize {
    2 * (topic.record_bytes_max + 2 * BATCH_BYTES)
}

pub(super) async fn produce(
    client: &Client,
    source: RestoreSource<'_>,
    contents: &BackupContents,
    progress: &RestoreProgress,
) -> Result<(), CommandError> {
    let mut countdown = Countdown::start("restoring", progress.records_left(contents));
    let mut reader = source.batches()?;
    let mut counts: BTreeMap<TopicPartition, i64> = BTreeMap::new();
    let mut loader: Option<TopicLoader> = None;
    while let Some(scanned) = reader.next_batch()? {
        let partition = &scanned.partition;
        let done = progress.records.get(partition).copied().unwrap_or(0);
        let Some(topic) = contents
            .topics
            .get(&partition.topic)
            .filter(|_| done < contents.records_of(partition))
        else {
            continue;
        };
        if let Some(finished) = loader.take_if(|it| it.topic != partition.topic) {
            finished.finish().await?;
        }
        let loader =
            loader.get_or_insert_with(|| TopicLoader::new(client, partition.topic.clone(), topic));
        let count = counts.entry(partition.clone()).or_default();
        let before = (*count).max(done);
        for record in scanned.records() {
            let record = record.map_err(|error| reader.damaged(error.to_string()))?;
            if *count >= done {
                loader.send(partition.partition, *count, &record).await?;
            }
            *count += 1;
        }
        countdown.add((*count - before).max(0) as u64);
        // Lets an interruption be noticed also while nothing has to be waited for.
        tokio::task::yield_now().await;
    }
    match loader {
        Some(last) => last.finish().await,
        None => Ok(()),
    }
}

struct TopicLoader {
    topic: Arc<str>,
    producer: Producer,
    /// With the offsets that they have to get.
    unchecked: VecDeque<(Delivery, i64)>,
}

impl TopicLoader {
    fn new(client: &Client, topic: Arc<str>, contents: &TopicContents) -> Self {
        let defaults = ProducerConfig::default();
        let config = ProducerConfig {
            compression: contents.compression,
            batch_bytes: BATCH_BYTES,
            request_bytes_max: request_bytes_max(contents),
            buffer_bytes: defaults.buffer_bytes.max(2 * request_bytes_max(contents)),
            create_topics: false,
            ..defaults
        };
        TopicLoader {
            topic,
            producer: Producer::new(client, config),
            unchecked: VecDeque::new(),
        }
    }

    async fn send(
        &mut self,
        partition: i32,
        offset: i64,
        record: &Record,
    ) -> Result<(), CommandError> {
        self.check_all_but(UNCHECKED_MAX).await?;
        let names: Vec<Cow<'_, str>> = record
            .headers
            .iter()
            .map(|it| String::from_utf8_lossy(&it.key))
            .collect();
        let headers: Vec<_> = names
            .iter()
            .zip(&record.headers)
            .map(|(name, it)| (&**name, it.value.as_deref()))
            .collect();
        let sent = self.producer.send(ProducerRecord {
            topic: &self.topic,
            partition: Some(partition),
            timestamp: Some(record.timestamp),
            key: record.key.as_deref(),
            value: record.value.as_deref(),
            headers: &headers,
        });
        let delivery = sent
            .await
            .map_err(|error| CommandError::failed(format!("topic {}: {error}", self.topic)))?;
        self.unchecked.push_back((delivery, offset));
        Ok(())
    }

    async fn finish(mut self) -> Result<(), CommandError> {
        self.check_all_but(0).await
    }

    async fn check_all_but(&mut self, left: usize) -> Result<(), CommandError> {
        while self.unchecked.len() > left
            && let Some((delivery, expected)) = self.unchecked.pop_front()
        {
            let delivered = delivery.wait().await.map_err(CommandError::failed)?;
            if let Some(offset) = delivered.offset.filter(|offset| offset.0 != expected) {
                return Err(CommandError::failed(format!(
                    "a record restored to {} was assigned offset {offset} instead of {expected}, because another \
                     producer is writing to the topic: stop that producer, delete the topic, and restore it \
                     again",
                    delivered.partition
                )));
            }
        }
        Ok(())
    }
}
