//! Writes the records of one request, with `acks=all` and in their order within each partition.
//!
//! Each batch has an idempotent producer. If it is sent again, because its leader has failed before responding, it is still in
//! the log only once.

use std::collections::BTreeMap;

use futures::StreamExt;
use ottla_client::TopicPartition;
use ottla_client::admin::AppendFailure;
use ottla_protocol::records::{BatchBuilder, Compression};
use ottla_protocol::{ErrorCode, Offset};

use super::call::GatewayCall;
use super::error::{GatewayError, GatewayErrorCode};
use super::limits::{APPENDS_AT_ONCE_MAX, BATCH_BYTES_MAX};

/// What a record or a header takes besides its bytes, at most.
const OVERHEAD_BYTES: usize = 32;

#[derive(Debug, Default, Eq, PartialEq)]
pub(super) struct NewRecord {
    pub(super) partition: Option<i32>,
    pub(super) key: Option<Vec<u8>>,
    pub(super) value: Option<Vec<u8>>,
    pub(super) headers: Vec<(String, Option<Vec<u8>>)>,
    /// The default is the time of the request.
    pub(super) timestamp: Option<i64>,
}

pub(super) type RecordPlacement = Result<(i32, Offset), GatewayError>;

impl NewRecord {
    pub(super) fn size_bytes(&self) -> usize {
        let parts = self.key.iter().chain(&self.value).map(Vec::len);
        let headers = self.headers.iter();
        let headers = headers
            .map(|(name, value)| name.len() + value.as_ref().map_or(0, Vec::len) + OVERHEAD_BYTES);
        OVERHEAD_BYTES + parts.chain(headers).sum::<usize>()
    }
}

/// `partitions` has the partition of each record. The outcomes are in the order of the records.
pub(super) async fn append(
    call: &GatewayCall,
    records: &[NewRecord],
    partitions: Vec<TopicPartition>,
    timestamp: i64,
) -> Vec<RecordPlacement> {
    let mut indexes: BTreeMap<TopicPartition, Vec<usize>> = BTreeMap::new();
    for (index, partition) in partitions.into_iter().enumerate() {
        indexes.entry(partition).or_default().push(index);
    }
    let mut appending = Vec::new();
    for (partition, indexes) in indexes {
        appending.push(async move {
            let own: Vec<&NewRecord> = indexes.iter().map(|&it| &records[it]).collect();
            let outcomes = append_to(call, &partition, &own, timestamp).await;
            indexes.into_iter().zip(outcomes).collect::<Vec<_>>()
        });
    }
    let appending = futures::stream::iter(appending).buffer_unordered(APPENDS_AT_ONCE_MAX);
    let mut outcomes = appending.concat().await;
    outcomes.sort_by_key(|it| it.0);
    outcomes.into_iter().map(|it| it.1).collect()
}

async fn append_to(
    call: &GatewayCall,
    partition: &TopicPartition,
    records: &[&NewRecord],
    timestamp: i64,
) -> Vec<RecordPlacement> {
    let mut outcomes = Vec::new();
    let mut bytes_max = BATCH_BYTES_MAX;
    while outcomes.len() < records.len() {
        let rest = &records[outcomes.len()..];
        let (builder, size_bytes) = first_batch(rest, bytes_max, timestamp);
        let count = builder.record_count() as usize;
        match append_batch(call, partition, builder).await {
            Ok(first) => {
                let offsets = (0..count as i64).map(|it| first.saturating_add(it));
                outcomes.extend(offsets.map(|it| Ok((partition.partition, it))));
            }
            // The topic's max.message.bytes is for batches.
            Err(error) if error.code == GatewayErrorCode::TooLarge && count > 1 => {
                bytes_max = size_bytes / 2;
            }
            // Later records must not overtake those that the client will send again.
            Err(error) => outcomes.resize(records.len(), Err(error)),
        }
    }
    outcomes
}

/// With at least one record. Also returns the size of its records.
fn first_batch(records: &[&NewRecord], bytes_max: usize, timestamp: i64) -> (BatchBuilder, usize) {
    let (mut builder, mut size_bytes) = (BatchBuilder::new(Compression::None), 0);
    for record in records {
        if size_bytes > 0 && size_bytes + record.size_bytes() > bytes_max {
            break;
        }
        size_bytes += record.size_bytes();
        let headers = record.headers.iter();
        let headers: Vec<_> = headers.map(|it| (&*it.0, it.1.as_deref())).collect();
        let (key, value) = (record.key.as_deref(), record.value.as_deref());
        builder.push(record.timestamp.unwrap_or(timestamp), key, value, &headers);
    }
    (builder, size_bytes)
}

async fn append_batch(
    call: &GatewayCall,
    partition: &TopicPartition,
    builder: BatchBuilder,
) -> Result<Offset, GatewayError> {
    let (producers, count) = (&call.service().producers, builder.record_count());
    let batch = builder.build();
    let mut batch = batch.map_err(|why| GatewayErrorCode::Kafka.because(why.to_string()))?;
    let appended = loop {
        let producer = producers.take(call.broker(), partition).await?;
        batch.header.producer_id = producer.producer_id;
        batch.header.producer_epoch = producer.producer_epoch;
        batch.header.base_sequence = producer.base_sequence;
        batch = batch.with_length_and_crc();
        let appended = call.client.admin().append_batch(partition, &batch).await;
        producers.give_back(partition, producer, appended.is_ok().then_some(count));
        // The partition has lost earlier batches of the producer, as in a recovery, and so does not have this one either.
        let is_gap =
            |it: &AppendFailure| it.error.code() == Some(ErrorCode::OutOfOrderSequenceNumber);
        if producer.base_sequence == 0 || !appended.as_ref().is_err_and(is_gap) {
            break appended;
        }
    };
    appended.map_err(|failure| {
        let AppendFailure {
            error,
            may_be_written,
            ..
        } = failure;
        let mut error = GatewayError::from(error);
        if may_be_written {
            error.message += "; the record may have been written";
        }
        error
    })
}
