//! Checks and writes one record.

use std::collections::BTreeSet;

use futures::future::join_all;
use hyper::StatusCode;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::schemas::BatchValidation;
use ottla_client::text::quantities::format_bytes;
use ottla_client::{OffsetSpec, Producer, ProducerConfig, ProducerRecord, TopicPartition};
use ottla_metadata::image::TopicImage;
use ottla_protocol::Offset;
use ottla_protocol::partitioner::key_hashes;
use ottla_protocol::records::{BatchBuilder, Compression};

use crate::console::error::PageError;
use crate::console::figures::{LedPartitions, partitions_of, soon};
use crate::console::pages::topic::{topic_config, visible_topic};
use crate::console::paths;
use crate::console::visit::PageRequest;

/// The keys of the newest records of some partitions show which partitioner the topic's producers use.
const SAMPLED_PARTITIONS_MAX: usize = 8;
const SAMPLED_OFFSETS: i64 = 50;

/// Fails where the leader would. Returns the partition, unless any will do.
pub(in crate::console) async fn check(
    visit: &PageRequest,
    record: &ProducerRecord<'_>,
) -> Result<Option<i32>, PageError> {
    if !visit.may(Operation::Write, AclResource::Topic(record.topic)) {
        return Err(PageError::new(
            StatusCode::FORBIDDEN,
            "You do not have WRITE permission on the target topic.",
        ));
    }
    let topic = visible_topic(visit, record.topic)?;
    let (config, mut batch) = (
        topic_config(visit, topic),
        BatchBuilder::new(Compression::None),
    );
    batch.push(
        visit.broker().clock.now_ms(),
        record.key,
        record.value,
        record.headers,
    );
    let batch = batch.build().map_err(PageError::sentence)?;
    if record
        .partition
        .is_some_and(|it| topic.partition(it).is_none())
    {
        let last = topic.partitions.len() - 1;
        return Err(PageError::invalid(format!(
            "The partition must be a number from 0 to {last}."
        )));
    } else if config.cleanup.compact && record.key.is_none() {
        return Err(PageError::invalid(
            "The topic is compacted, so a record needs a key.",
        ));
    } else if batch.size_bytes() > config.max_message_bytes.unsigned_abs() as usize {
        let allowed = format_bytes(config.max_message_bytes.into());
        return Err(PageError::invalid(format!(
            "The record is larger than the topic's max.message.bytes ({allowed})."
        )));
    }
    let rules = BatchValidation {
        topic: topic.name.clone(),
        key: config.key_schema,
        value: config.value_schema,
    };
    if let Err(error) = rules
        .validate(&visit.admission.services.broker, &batch)
        .await
    {
        return Err(PageError::invalid(format!(
            "The topic rejects the record: {}",
            error.message.as_deref().unwrap_or(error.code.name())
        )));
    }
    Ok(match (record.partition, record.key) {
        (None, Some(key)) => Some(partition_of(
            key_hashes(key)[partitioner(visit, topic).await],
            topic.partitions.len(),
        )),
        (partition, _) => partition,
    })
}

fn partition_of(hash: u32, count: usize) -> i32 {
    i32::try_from(hash as usize % count).unwrap_or_default()
}

/// The index in [`key_hashes`] that fits most keys. Without keys that the visitor may read, it is that of Java's producer.
async fn partitioner(visit: &PageRequest, topic: &TopicImage) -> usize {
    let count = topic.partitions.len();
    if count == 1 || !visit.may(Operation::Read, AclResource::Topic(&topic.name)) {
        return 0;
    }
    let led = LedPartitions::find(visit, partitions_of(topic));
    let (starts, ends) = tokio::join!(
        led.offsets(visit, OffsetSpec::Earliest),
        led.offsets(visit, OffsetSpec::Latest)
    );
    let from = |(partition, start): (TopicPartition, i64)| {
        let end = ends.get(&partition).filter(|it| **it > start)?;
        Some((Offset(start.max(end - SAMPLED_OFFSETS)), partition))
    };
    let sampled = BTreeSet::from_iter(
        starts
            .into_iter()
            .filter_map(from)
            .take(SAMPLED_PARTITIONS_MAX),
    );
    let admin = visit.client().admin();
    let reading = Vec::from_iter(
        sampled
            .iter()
            .map(|(from, partition)| soon(admin.read_batches_with_outcomes(partition, *from))),
    );
    let (read, readers) = (
        join_all(reading).await,
        visit.broker().fetches.readers.clone(),
    );
    let vote = move || {
        let mut votes = [0_usize; 3];
        for ((from, partition), batches) in sampled.into_iter().zip(read) {
            let batches = batches
                .iter()
                .flatten()
                .filter(|it| !it.0.header.attributes.is_control());
            let records = batches
                .filter_map(|it| readers.records(&it.0, from).ok())
                .flat_map(|mut it| std::iter::from_fn(move || it.next()?.ok()));
            for key in records
                .take(SAMPLED_OFFSETS as usize)
                .filter_map(|it| it.key)
            {
                for (votes, hash) in votes.iter_mut().zip(key_hashes(&key)) {
                    *votes += usize::from(partition_of(hash, count) == partition.partition);
                }
            }
        }
        // Of equals, the last counts.
        (0..votes.len()).rev().max_by_key(|it| votes[*it])
    };
    visit
        .broker()
        .schemas
        .run(vote)
        .await
        .flatten()
        .unwrap_or(0)
}

/// Returns the link to the new record.
pub(in crate::console) async fn send(
    visit: &PageRequest,
    mut record: ProducerRecord<'_>,
) -> Result<String, PageError> {
    record.partition = check(visit, &record).await?;
    let config = ProducerConfig {
        create_topics: false,
        request_bytes_max: 8 << 20,
        ..ProducerConfig::default()
    };
    let producer = Producer::new(visit.client(), config);
    let delivered = async { producer.send(record).await?.wait().await }.await;
    let delivered = delivered
        .map_err(|why| PageError::invalid(format!("The record was not acknowledged: {why}")))?;
    Ok(match delivered.offset {
        Some(offset) if visit.may(Operation::Read, AclResource::Topic(record.topic)) => {
            paths::record(record.topic, delivered.partition.partition, offset)
        }
        _ => paths::topic(record.topic),
    })
}
