//! From fetched batches to a response with records.
//!
//! A record that cannot be shown in the format ends the page before it. If it is the first, it is an error: so nothing is
//! skipped unless the client says so.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use hyper::Response;
use hyper::header::CONTENT_LENGTH;
use ottla_broker_state::schemas::subject_of;
use ottla_client::consumer::{FetchOutcome, FetchedRecords, PartitionFetch};
use ottla_client::{ConsumerConfig, IsolationLevel, TopicPartition};
use ottla_protocol::Offset;
use ottla_protocol::records::Record;
use ottla_record_formats::decode::{SchemaSource, decode_with_schema, schema_reference};
use ottla_record_formats::{DecodeError, RecordPart};
use ottla_schema::{JsonStyle, compact_json};
use serde_json::json;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;

use super::call::GatewayCall;
use super::cloud_events::event_json;
use super::error::{GatewayError, GatewayErrorCode};
use super::format::EmbeddedFormat;
use super::limits::{FETCH_BYTES_MAX, PAGE_BYTES_MAX, READ_WAIT_MAX, RENDERED_BYTES_MAX};
use super::service::GatewayBuffer;
use crate::record_schemas::ReadableSchemas;
use crate::reply::{response, to_json};

/// The port takes the next piece of a response when it has sent the last one.
const PIECE_BYTES: usize = 64 << 10;

/// What a client asks of a response.
#[derive(Clone, Copy)]
pub(super) struct PageRequest {
    pub(super) format: EmbeddedFormat,
    /// Of keys and values. The first record may exceed it.
    bytes_max: usize,
    pub(super) deadline: Instant,
}

/// What a leader has answered, and the memory for it.
pub(super) struct BufferedFetch {
    pub(super) partitions: Vec<PartitionFetch>,
    _memory: OwnedSemaphorePermit,
}

#[derive(Default)]
pub(super) struct RecordPage {
    /// Without its closing bracket, and empty without records.
    json: String,
    pub(super) count: u64,
    record_bytes: usize,
    /// Where to go on, in the partitions in which the page has got further.
    pub(super) positions: Vec<(TopicPartition, Offset)>,
    memory: Option<OwnedSemaphorePermit>,
}

impl PageRequest {
    pub(super) fn of(
        call: &GatewayCall,
        format: EmbeddedFormat,
        default_wait: Duration,
    ) -> Result<PageRequest, GatewayError> {
        let wait = call.number("timeout")?.map(Duration::from_millis);
        Ok(PageRequest {
            format,
            bytes_max: call.number("max_bytes")?.unwrap_or(usize::MAX),
            deadline: Instant::now() + wait.unwrap_or(default_wait).min(READ_WAIT_MAX),
        })
    }

    /// For a fetch that waits until the deadline.
    pub(super) fn fetch_config(&self, isolation: IsolationLevel) -> ConsumerConfig {
        let bytes_max = self.bytes_max.clamp(1, FETCH_BYTES_MAX) as i32;
        ConsumerConfig {
            max_wait: self.deadline.saturating_duration_since(Instant::now()),
            fetch_bytes_max: bytes_max,
            partition_bytes_max: bytes_max,
            isolation,
            ..ConsumerConfig::default()
        }
    }
}

impl BufferedFetch {
    pub(super) fn new(
        buffer: &GatewayBuffer,
        partitions: Vec<PartitionFetch>,
    ) -> Result<BufferedFetch, GatewayError> {
        let batches = fetched_records(&partitions).flat_map(FetchedRecords::batches);
        Ok(BufferedFetch {
            _memory: buffer.take(batches.map(|it| it.size_bytes()).sum())?,
            partitions,
        })
    }
}

fn fetched_records(partitions: &[PartitionFetch]) -> impl Iterator<Item = &FetchedRecords> {
    partitions.iter().filter_map(|it| match &it.outcome {
        FetchOutcome::Records(records) => Some(records),
        _ => None,
    })
}

impl RecordPage {
    /// Of the partitions that have records.
    pub(super) async fn new(
        call: &Arc<GatewayCall>,
        request: PageRequest,
        fetch: BufferedFetch,
    ) -> Result<RecordPage, GatewayError> {
        if fetched_records(&fetch.partitions).next().is_none() {
            return Ok(RecordPage::default());
        }
        let fetch = Arc::new(fetch);
        let writing = || {
            let (call, fetch) = (Arc::clone(call), Arc::clone(&fetch));
            move || RecordPage::write(&call, request, &fetch)
        };
        match call.service().convert(writing()).await {
            // Another broker may just have registered it.
            Err(error) if error.code == GatewayErrorCode::SchemaUnavailable => {
                call.broker().catch_up_with_registry().await;
                call.service().convert(writing()).await
            }
            written => written,
        }
    }

    fn write(
        call: &GatewayCall,
        request: PageRequest,
        fetch: &BufferedFetch,
    ) -> Result<RecordPage, GatewayError> {
        let mut page = RecordPage::default();
        for fetched in fetched_records(&fetch.partitions) {
            let mut next = None;
            let added = page.add(call, request, fetched, &mut next);
            page.positions
                .extend(next.map(|it| (fetched.partition.clone(), it)));
            match added {
                Ok(true) => {}
                Err(error) if page.count == 0 => return Err(error),
                Ok(false) | Err(_) => break,
            }
        }
        page.json.shrink_to_fit();
        page.memory = Some(call.service().buffer.take(page.json.len())?);
        Ok(page)
    }

    /// Returns whether all have found room. `next` follows what has been added.
    fn add(
        &mut self,
        call: &GatewayCall,
        request: PageRequest,
        fetched: &FetchedRecords,
        next: &mut Option<Offset>,
    ) -> Result<bool, GatewayError> {
        let mut records = fetched.records_with(&call.broker().fetches.readers);
        while let Some(record) = records.next() {
            let record = record?;
            let parts = record.key.iter().chain(&record.value);
            self.record_bytes += parts.map(Bytes::len).sum::<usize>();
            let is_full =
                self.record_bytes > request.bytes_max || self.json.len() >= PAGE_BYTES_MAX;
            if is_full && self.count > 0 {
                records.pause(next.unwrap_or(Offset::NONE), [record]);
                return Ok(false);
            }
            let json = record_json(call, request.format, &fetched.partition, &record)?;
            self.json.push(if self.count == 0 { '[' } else { ',' });
            self.json += &json;
            self.count += 1;
            *next = Some(record.offset.saturating_add(1));
        }
        *next = Some(fetched.next_offset);
        Ok(true)
    }

    /// Its memory is given back when the client has read it, or has gone.
    pub(super) fn into_response(
        self,
        call: &GatewayCall,
        format: EmbeddedFormat,
    ) -> Response<Body> {
        call.service().consumed_records.add(self.count);
        let end = Bytes::from_static(if self.count == 0 { b"[]" } else { b"]" });
        let json = Bytes::from_owner(self);
        let size_bytes = json.len() + end.len();
        let starts = (0..json.len()).step_by(PIECE_BYTES);
        let pieces = starts.map(move |at| json.slice(at..json.len().min(at + PIECE_BYTES)));
        let pieces = futures::stream::iter(pieces.chain([end]).map(Ok::<_, Infallible>));
        let mut response = response(format.media_type(), Body::from_stream(pieces));
        response
            .headers_mut()
            .insert(CONTENT_LENGTH, size_bytes.into());
        response
    }
}

impl AsRef<[u8]> for RecordPage {
    fn as_ref(&self) -> &[u8] {
        self.json.as_bytes()
    }
}

fn record_json(
    call: &GatewayCall,
    format: EmbeddedFormat,
    TopicPartition { topic, partition }: &TopicPartition,
    record: &Record,
) -> Result<String, GatewayError> {
    let offset = record.offset.0;
    let json = match format {
        EmbeddedFormat::CloudEvents => event_json(record).map_err(mismatch),
        _ => part_json(call, format, topic, RecordPart::Key, record).and_then(|key| {
            let value = part_json(call, format, topic, RecordPart::Value, record)?;
            let message = ambiguous_message(call, format, topic, record);
            let message = message.map_or(String::new(), |it| format!(r#","value_message":{}"#, to_json(&it)));
            let topic = to_json(&&**topic);
            Ok(format!(
                r#"{{"topic":{topic},"key":{key},"value":{value}{message},"partition":{partition},"offset":{offset}}}"#
            ))
        }),
    };
    json.map_err(|error| GatewayError {
        code: error.code,
        message: format!(
            "The record at offset {offset} of {topic}-{partition} cannot be read in the \
             requested format: {}",
            error.message
        ),
        details: json!({"topic": &**topic, "partition": partition, "offset": offset}),
    })
}

/// The message type of a value, if its topic can have several that the JSON does not tell apart. Other records keep exactly the
/// form of Confluent's REST Proxy.
fn ambiguous_message(
    call: &GatewayCall,
    format: EmbeddedFormat,
    topic: &str,
    record: &Record,
) -> Option<String> {
    let part = matches!(format, EmbeddedFormat::Schema(_)).then_some(RecordPart::Value)?;
    let (name, payload) = schema_reference(record, part)?;
    let schema = ReadableSchemas(call.rights())
        .find(topic, part, name)
        .ok()?
        .schema;
    let image = call.broker().metadata_cache.current();
    let subject = subject_of(image.registry(), topic, part);
    let has_subject = image.registry().live_versions(&subject).next().is_some();
    let message = schema.message_type(&payload)?;
    (schema.has_several_messages() || !has_subject).then(|| message.to_owned())
}

fn part_json(
    call: &GatewayCall,
    format: EmbeddedFormat,
    topic: &str,
    part: RecordPart,
    record: &Record,
) -> Result<String, GatewayError> {
    let bytes = match part {
        RecordPart::Key => &record.key,
        RecordPart::Value => &record.value,
    };
    let Some(bytes) = bytes else {
        return Ok("null".to_owned());
    };
    let about = |why: &dyn std::fmt::Display| format!("record {}: {why}", part.name());
    // Many topics have values in a format, and plain strings as keys.
    let as_plain_key = |why: &dyn std::fmt::Display| match (part, str::from_utf8(bytes)) {
        (RecordPart::Key, Ok(text)) => Ok(to_json(&text)),
        _ => Err(mismatch(about(why))),
    };
    let schema_type = match format {
        EmbeddedFormat::Schema(schema_type) => schema_type,
        EmbeddedFormat::Json => return compact_json(bytes).or_else(|why| as_plain_key(&why)),
        EmbeddedFormat::Binary | EmbeddedFormat::CloudEvents => {
            return Ok(format!("\"{}\"", STANDARD.encode(bytes)));
        }
    };
    let (schemas, what) = (ReadableSchemas(call.rights()), (topic, record, part));
    match decode_with_schema(&schemas, what, JsonStyle::Standard, RENDERED_BYTES_MAX) {
        Ok((json, found)) if found.schema.schema_type() == schema_type => Ok(json),
        Ok((_, found)) => {
            let why = format!("the schema type is {}", found.schema.schema_type().name());
            Err(mismatch(about(&why)))
        }
        Err(why @ DecodeError::NoSchema) => as_plain_key(&why),
        Err(why @ DecodeError::UnknownSchema(_)) => {
            Err(GatewayErrorCode::SchemaUnavailable.because(about(&why)))
        }
        Err(why) => Err(mismatch(about(&why))),
    }
}

fn mismatch(why: String) -> GatewayError {
    GatewayErrorCode::FormatMismatch.because(why)
}
