//! `GET /topics/{topic}/lookup`: the newest record of a key, or a page of its history.

use std::io::Write;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use bytes::Bytes;
use futures::TryStreamExt;
use ottla_client::cluster::TopicMetadata;
use ottla_client::consumer::{KeyLookup, KeyPlace, LookupError, LookupPage};
use ottla_protocol::Offset;
use ottla_protocol::extensions::lookup::{LookupProblem, PAGE_RECORDS_MAX};
use ottla_record_formats::envelope::{write_decoded, write_raw};
use ottla_record_formats::{DataFormat, DecodeError, DecodedRecord, RecordFormats};
use tokio::sync::OwnedSemaphorePermit;

use super::call::{GatewayCall, partition_of};
use super::error::{GatewayError, GatewayErrorCode, GatewayResult};
use super::limits::{READ_WAIT_MAX, RENDERED_BYTES_MAX};
use crate::record_schemas::{ReadableSchemas, encode_key};
use crate::registry::shown;
use crate::reply::response;

pub(super) const PARAMETERS: &[&str] = &[
    "key",
    "key_base64",
    "key_format",
    "value_format",
    "decode",
    "history",
    "after",
    "min_offset",
    "limit",
    "partition",
    "partitioner",
    "timeout",
];
/// It outlasts the election of a leader.
const WAIT_DEFAULT: Duration = Duration::from_secs(5);

/// The response so far, and its share of the gateway's memory.
#[derive(Default)]
struct LookupJson {
    bytes: Vec<u8>,
    memory: Vec<OwnedSemaphorePermit>,
}

impl AsRef<[u8]> for LookupJson {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

pub(super) async fn look_up(call: Arc<GatewayCall>) -> GatewayResult {
    let formats = RecordFormats {
        key: format_of(&call, "key_format")?,
        value: format_of(&call, "value_format")?,
    };
    let decoding = flag(&call, "decode")?.unwrap_or(true).then_some(formats);
    let turns = match call.query("min_offset") {
        Some(_) => &call.service().reads,
        None => &call.service().lookups,
    };
    let _turn = turns.begin(&call)?;
    let topic = call.topic(call.segment("topic")).await?;
    let offset = |name| {
        Ok::<_, GatewayError>(
            call.number::<u64>(name)?
                .map(|it| Offset(i64::try_from(it).unwrap_or(i64::MAX))),
        )
    };
    let lookup = KeyLookup {
        is_history: flag(&call, "history")?.unwrap_or(false),
        after: offset("after")?,
        min_offset: offset("min_offset")?,
        records_max: call.number::<u64>("limit")?.map_or(PAGE_RECORDS_MAX, |it| {
            it.min(PAGE_RECORDS_MAX.into()) as u32
        }),
        timeout: call
            .number("timeout")?
            .map_or(WAIT_DEFAULT, Duration::from_millis)
            .min(READ_WAIT_MAX),
        ..KeyLookup::of_encodings(keys_of(&call, &topic, formats.key).await?)
    };
    if lookup.records_max == 0 {
        return Err(bad_request("The parameter 'limit' must be at least 1."));
    }
    let mut pages = call
        .client
        .look_up(&topic.name, place_of(&call, &topic)?, &lookup)
        .await?
        .pages;
    let mut json = LookupJson::default();
    while let Some(page) = pages.try_next().await? {
        let part = render(&call, page, decoding).await?;
        json.memory.push(call.service().buffer.take(part.len())?);
        let separator: &[u8] = if json.bytes.is_empty() {
            br#"{"partitions":["#
        } else {
            b","
        };
        json.bytes.extend(separator.iter().chain(&part));
    }
    json.bytes.extend(b"]}");
    Ok(response(
        "application/json",
        Body::from(Bytes::from_owner(json)),
    ))
}

fn bad_request(message: impl Into<String>) -> GatewayError {
    GatewayErrorCode::BadRequest.because(message)
}

fn flag(call: &GatewayCall, name: &str) -> Result<Option<bool>, GatewayError> {
    let value = call.query(name).map(|it| it.to_ascii_lowercase().parse());
    value
        .transpose()
        .map_err(|_| bad_request(format!("The parameter '{name}' must be true or false.")))
}

fn format_of(call: &GatewayCall, name: &str) -> Result<DataFormat, GatewayError> {
    let format = call.query(name).map(str::parse::<DataFormat>).transpose();
    Ok(format
        .map_err(|why| {
            bad_request(format!(
                "The parameter '{name}' is invalid: {}.",
                shown(&why.to_string())
            ))
        })?
        .unwrap_or_default())
}

fn place_of(call: &GatewayCall, topic: &TopicMetadata) -> Result<KeyPlace, GatewayError> {
    match (call.number("partition")?, call.query("partitioner")) {
        (None, None) => Ok(KeyPlace::Anywhere),
        (Some(number), None) => Ok(KeyPlace::Partition(partition_of(topic, number)?.partition)),
        (None, Some(name)) => name
            .parse()
            .map(KeyPlace::Partitioner)
            .map_err(|why| bad_request(format!("The parameter 'partitioner' is invalid: {why}."))),
        (Some(_), Some(_)) => Err(bad_request(
            "Give either 'partition' or 'partitioner', but not both.",
        )),
    }
}

async fn keys_of(
    call: &Arc<GatewayCall>,
    topic: &TopicMetadata,
    format: DataFormat,
) -> Result<Vec<Vec<u8>>, GatewayError> {
    if call.query_count("key") + call.query_count("key_base64") > 1 {
        return Err(bad_request(
            "A lookup takes only one key, in one of the parameters 'key' and 'key_base64'.",
        ));
    }
    let text = match (call.query("key"), call.query("key_base64")) {
        (Some(text), None) if text.contains(char::REPLACEMENT_CHARACTER) => {
            return Err(bad_request(
                "The parameter 'key' is not valid UTF-8. Send a binary key as 'key_base64'.",
            ));
        }
        (Some(text), None) => text.to_owned(),
        (None, Some(text)) => {
            // A plus sign that was not escaped has become a space.
            let standard = text
                .trim_end_matches('=')
                .replace([' ', '-'], "+")
                .replace('_', "/");
            return STANDARD_NO_PAD
                .decode(standard)
                .map(|it| vec![it])
                .map_err(|_| bad_request("The parameter 'key_base64' is not valid Base64."));
        }
        _ => {
            return Err(bad_request(
                "Give the key in one of the parameters 'key' and 'key_base64'.",
            ));
        }
    };
    if matches!(format, DataFormat::Auto | DataFormat::Text) {
        return Ok(vec![text.into()]);
    }
    let (caller, topic) = (Arc::clone(call), Arc::clone(&topic.name));
    let encode = move || {
        encode_key(caller.rights(), &topic, format, &text).map_err(|why| {
            bad_request(format!(
                "The key cannot be encoded: {}",
                shown(&why.to_string())
            ))
        })
    };
    call.service().convert(encode).await
}

async fn render(
    call: &Arc<GatewayCall>,
    page: LookupPage,
    decoding: Option<RecordFormats>,
) -> Result<Vec<u8>, GatewayError> {
    if page.records.is_empty() {
        return Ok(page_json(call, &page, decoding).0);
    }
    call.service()
        .consumed_records
        .add(page.records.len() as u64);
    let page = Arc::new(page);
    let writing = || {
        let (call, page) = (Arc::clone(call), Arc::clone(&page));
        move || Ok(page_json(&call, &page, decoding))
    };
    let (json, lacks_schema) = call.service().convert(writing()).await?;
    if !lacks_schema {
        return Ok(json);
    }
    // Another broker may just have registered it.
    call.broker().catch_up_with_registry().await;
    Ok(call.service().convert(writing()).await?.0)
}

/// Also returns whether the schema of a record is unknown. Decoding can make a page so large that it has to end early.
fn page_json(
    call: &GatewayCall,
    page: &LookupPage,
    decoding: Option<RecordFormats>,
) -> (Vec<u8>, bool) {
    let (schemas, place) = (
        ReadableSchemas(call.rights()),
        (&*page.partition.topic, page.partition.partition),
    );
    let mut json = format!(r#"{{"partition":{},"records":["#, place.1).into_bytes();
    let (mut read_through, mut more, mut lacks_schema) = (page.read_through, page.more, false);
    for record in &page.records {
        if json.len() >= RENDERED_BYTES_MAX {
            (read_through, more) = (Offset(record.offset.0 - 1), true);
            break;
        }
        if let Some(formats) = decoding {
            let decoded = DecodedRecord::new(place, record, formats, &schemas);
            write_decoded(&decoded, &mut json);
            lacks_schema |= decoded
                .problems()
                .any(|it| matches!(it.1, DecodeError::UnknownSchema(_)));
        } else {
            write_raw(place, record, &mut json);
        }
        json.pop_if(|it| *it == b'\n');
        json.push(b',');
    }
    json.pop_if(|it| *it == b',');
    write!(
        json,
        r#"],"read_through":{read_through},"more":{more},"log_start_offset":{}}}"#,
        page.log_start_offset
    )
    .expect("memory can be written");
    (json, lacks_schema)
}

impl From<LookupError> for GatewayError {
    fn from(error: LookupError) -> GatewayError {
        let code = match error {
            LookupError::Client(ref cause) if error.is_retriable() && !cause.is_unsupported() => {
                GatewayErrorCode::Busy
            }
            LookupError::Client(error) => return error.into(),
            LookupError::Consumer(error) => return error.into(),
            LookupError::Unsupported
            | LookupError::Problem(
                _,
                LookupProblem::Building { .. } | LookupProblem::Unavailable { .. },
            ) => GatewayErrorCode::Busy,
            LookupError::Problem(_, LookupProblem::NotStable { .. }) => {
                GatewayErrorCode::RequestTimeout
            }
            LookupError::Problem(..) => GatewayErrorCode::Rejected,
        };
        code.because(error.to_string())
    }
}
