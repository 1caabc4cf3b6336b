//! `POST /topics/{topic}` and `…/partitions/{partition}`. Nothing is written unless all records can be converted.

use std::ops::Range;
use std::sync::Arc;

use hyper::header::CONTENT_TYPE;
use ottla_broker_state::schemas::subject_of;
use ottla_client::cluster::TopicMetadata;
use ottla_client::producer::partition_for_key;
use ottla_client::{IfMissing, TopicPartition};
use ottla_protocol::ErrorCode;
use ottla_record_formats::RecordPart;
use serde::Serialize;
use serde_json::json;

use super::append::{NewRecord, RecordPlacement, append};
use super::call::{GatewayCall, kafka_json, partition_of};
use super::cloud_events::{self, EventMode};
use super::encoder::{NamedSchema, PartEncoder, find_schema};
use super::envelope::ProduceEnvelope;
use super::error::{GatewayError, GatewayErrorCode, GatewayResult};
use super::format::{EmbeddedFormat, essence};
use super::json_slices::unprocessable;
use super::limits::{PARSED_AT_ONCE_BYTES_MAX, PRODUCED_BYTES_MAX};

#[derive(Serialize)]
struct ProduceReport<'a> {
    offsets: Vec<RecordReport<'a>>,
    key_schema_id: Option<i32>,
    value_schema_id: Option<i32>,
}

#[derive(Serialize)]
struct RecordReport<'a> {
    partition: Option<i32>,
    offset: Option<i64>,
    error_code: Option<u16>,
    error: Option<&'a str>,
}

/// The records of a request, ready to be written.
struct Production {
    topic: Arc<TopicMetadata>,
    records: Vec<NewRecord>,
    /// Of keys, and of values.
    schema_ids: [Option<i32>; 2],
}

pub(super) async fn produce(call: Arc<GatewayCall>) -> GatewayResult {
    let media_type = call.headers.get(CONTENT_TYPE).map(|it| it.to_str());
    let media_type = essence(media_type.and_then(Result::ok).unwrap_or_default());
    let mode = EventMode::of(&media_type, &call.headers)?;
    let production = match (mode, EmbeddedFormat::from_media_type(&media_type)) {
        (Some(mode), _) => from_events(&call, mode).await?,
        (None, Some(format)) => from_envelope(&call, format).await?,
        (None, None) => {
            return Err(GatewayErrorCode::UnsupportedMediaType.because(
                "Unless the request is a CloudEvent, Content-Type must be \
                 application/vnd.kafka.FORMAT.v2+json, where FORMAT is json, binary, avro, \
                 jsonschema or protobuf.",
            ));
        }
    };
    let records = &production.records;
    let partitions = partitions(&call, &production.topic, records)?;
    // The batches are copies.
    let size_bytes: usize = records.iter().map(NewRecord::size_bytes).sum();
    let _memory = call.service().buffer.take(2 * size_bytes)?;
    let timestamp = call.broker().clock.now_ms();
    let outcomes = append(&call, records, partitions, timestamp).await;

    let written = outcomes.iter().flatten().count();
    call.service().produced_records.add(written as u64);
    let [key_schema_id, value_schema_id] = production.schema_ids;
    let report = ProduceReport {
        offsets: outcomes.iter().map(RecordReport::of).collect(),
        key_schema_id,
        value_schema_id,
    };
    // Senders of events look only at the status. So may senders of one record, for whom the REST Proxy's 200 would hide a loss.
    let fails_request =
        |it: &&GatewayError| written == 0 || mode.is_some() || it.code == GatewayErrorCode::Denied;
    match outcomes
        .iter()
        .filter_map(|it| it.as_ref().err())
        .find(fails_request)
    {
        Some(error) => Err(GatewayError {
            details: json!(report),
            ..error.clone()
        }),
        None => kafka_json(&report),
    }
}

async fn from_events(call: &Arc<GatewayCall>, mode: EventMode) -> Result<Production, GatewayError> {
    let parsing = move |call: &GatewayCall| cloud_events::records(call, mode);
    Ok(Production {
        records: with_body(call, false, parsing).await?,
        topic: topic(call).await?,
        schema_ids: [None; 2],
    })
}

async fn from_envelope(
    call: &Arc<GatewayCall>,
    format: EmbeddedFormat,
) -> Result<Production, GatewayError> {
    let parsing = move |call: &GatewayCall| ProduceEnvelope::parse(call.text()?, format);
    let envelope = with_body(call, false, parsing).await?;
    let topic = topic(call).await?;
    let keys = encoder(call, format, RecordPart::Key, &envelope.key_schema).await?;
    let values = encoder(call, format, RecordPart::Value, &envelope.value_schema).await?;
    let schema_ids = [keys.schema_id(), values.schema_id()];
    let encoding = move |call: &GatewayCall| encode(call.text()?, &envelope, &keys, &values);
    Ok(Production {
        records: with_body(call, schema_ids != [None; 2], encoding).await?,
        topic,
        schema_ids,
    })
}

/// Does work whose time follows from the size of the body, unless `may_block`.
async fn with_body<T: Send + 'static>(
    call: &Arc<GatewayCall>,
    may_block: bool,
    work: impl FnOnce(&GatewayCall) -> Result<T, GatewayError> + Send + 'static,
) -> Result<T, GatewayError> {
    if !may_block && call.body.bytes.len() <= PARSED_AT_ONCE_BYTES_MAX {
        return work(call);
    }
    let shared = Arc::clone(call);
    call.service().convert(move || work(&shared)).await
}

/// It is created where that of any producer would be.
pub(super) async fn topic(call: &GatewayCall) -> Result<Arc<TopicMetadata>, GatewayError> {
    let name = call.segment("topic");
    let missing = match call.topic(name).await {
        Err(error) if error.code == GatewayErrorCode::TopicNotFound => error,
        found => return found,
    };
    if !call.broker().config.topics.auto_create {
        return Err(missing);
    }
    let created = call.client.topic(name, IfMissing::Create).await;
    created.map_err(|error| match error.code() {
        Some(ErrorCode::InvalidTopicException) => missing,
        _ => error.into(),
    })
}

async fn encoder(
    call: &Arc<GatewayCall>,
    format: EmbeddedFormat,
    part: RecordPart,
    schema: &Option<NamedSchema>,
) -> Result<PartEncoder, GatewayError> {
    match (format, schema) {
        (EmbeddedFormat::Schema(schema_type), Some(named)) => {
            let subject = subject_of(
                call.broker().metadata_cache.current().registry(),
                call.segment("topic"),
                part,
            );
            let (found, _) = find_schema(call, &subject, Some(schema_type), named).await?;
            Ok(PartEncoder::Schema(found))
        }
        (EmbeddedFormat::Binary, _) => Ok(PartEncoder::Base64),
        _ => Ok(PartEncoder::Json),
    }
}

fn encode(
    text: &str,
    envelope: &ProduceEnvelope,
    keys: &PartEncoder,
    values: &PartEncoder,
) -> Result<Vec<NewRecord>, GatewayError> {
    let (mut records, mut size_bytes) = (Vec::new(), 0);
    for (index, record) in envelope.records.iter().enumerate() {
        let encode = |encoder: &PartEncoder, part, range: &Option<Range<usize>>| {
            let message = record
                .value_message
                .as_deref()
                .filter(|_| part == RecordPart::Value);
            let encoded = range
                .clone()
                .map(|it| encoder.encode(part, message, &text[it]));
            encoded.transpose().map_err(|why| why.in_record(index))
        };
        let record = NewRecord {
            partition: record.partition,
            key: encode(keys, RecordPart::Key, &record.key)?,
            value: encode(values, RecordPart::Value, &record.value)?,
            ..NewRecord::default()
        };
        // Defaults of a schema can make records larger than their JSON.
        size_bytes += record.size_bytes();
        if size_bytes > PRODUCED_BYTES_MAX {
            let message = format!(
                "The total size of the serialized records exceeds \
                 {PRODUCED_BYTES_MAX} bytes."
            );
            return Err(GatewayErrorCode::TooLarge.because(message));
        }
        records.push(record);
    }
    Ok(records)
}

/// By the path, the record or its key. The others of a request share one at random, which keeps their order.
fn partitions(
    call: &GatewayCall,
    topic: &TopicMetadata,
    records: &[NewRecord],
) -> Result<Vec<TopicPartition>, GatewayError> {
    let of_path = match call.segment("partition") {
        "" => None,
        _ => Some(call.partition(topic)?.partition),
    };
    let any = random_partition(call, topic);
    let partition = |record: &NewRecord| match (of_path, record.partition) {
        (Some(one), Some(other)) if one != other => Err(unprocessable(
            "The record's partition does not match the partition in the URL.",
        )),
        (Some(number), _) => partition_of(topic, number),
        (None, _) => partition_for(record, topic, any),
    };
    let records = records.iter().enumerate();
    let partitions = records.map(|(at, it)| partition(it).map_err(|why| why.in_record(at)));
    partitions.collect()
}

/// One that has a leader, if there is any.
pub(super) fn random_partition(call: &GatewayCall, topic: &TopicMetadata) -> usize {
    let led = Vec::from_iter(
        (0..topic.partitions.len()).filter(|&it| topic.partitions[it].leader.is_some()),
    );
    let chance = call.broker().random_uuid().as_u64_pair().1 as usize;
    led.get(chance % led.len().max(1)).copied().unwrap_or(0)
}

/// The partition that the record names, or that of its key, or `any`.
pub(super) fn partition_for(
    record: &NewRecord,
    topic: &TopicMetadata,
    any: usize,
) -> Result<TopicPartition, GatewayError> {
    let by_key = || {
        record
            .key
            .as_ref()
            .map_or(any, |key| partition_for_key(key, topic.partitions.len())) as i32
    };
    partition_of(topic, record.partition.unwrap_or_else(by_key))
}

impl RecordReport<'_> {
    fn of(outcome: &RecordPlacement) -> RecordReport<'_> {
        let (written, error) = (outcome.as_ref().ok(), outcome.as_ref().err());
        RecordReport {
            partition: written.map(|it| it.0),
            offset: written.map(|it| it.1.0),
            error_code: error.map(|it| match it.code {
                GatewayErrorCode::KafkaRetriable | GatewayErrorCode::Denied => it.code as u16,
                _ => GatewayErrorCode::Kafka as u16,
            }),
            error: error.map(|it| &*it.message),
        }
    }
}
