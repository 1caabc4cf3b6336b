//! CloudEvents 1.0, between their bindings for HTTP and for Kafka. An event keeps its mode, and so all its types.
//!
//! | mode | in HTTP | in Kafka |
//! |---|---|---|
//! | structured | `application/cloudevents+json` | the same as header `content-type`; the value is the event |
//! | batched | `application/cloudevents-batch+json` | a structured record for each event |
//! | binary | headers `ce-NAME`, percent-encoded | headers `ce_NAME` and `content-type`; the value is the data |
//!
//! The attribute `partitionkey` is also the record's key.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hyper::HeaderMap;
use hyper::header::CONTENT_TYPE;
use ottla_protocol::records::Record;
use ottla_schema::compact_json;
use percent_encoding::percent_decode;

use super::append::NewRecord;
use super::call::GatewayCall;
use super::encoder::from_base64;
use super::error::{GatewayError, GatewayErrorCode};
use super::format::{EmbeddedFormat, essence};
use super::json_slices::{JsonSlice, unprocessable};
use super::limits::MEMBERS_MAX;
use crate::registry::shown;
use crate::reply::to_json;

const STRUCTURED: &str = "application/cloudevents+json";
const ANY_EVENT_FORMAT: &str = "application/cloudevents";
const DATA_TYPE: &str = "datacontenttype";
const REQUIRED: [&str; 4] = ["specversion", "id", "source", "type"];
/// The other attributes whose values have to be strings.
const OPTIONAL: [&str; 4] = [DATA_TYPE, "dataschema", "subject", "time"];

/// Each in its form as a string.
type EventAttributes = BTreeMap<String, String>;

#[derive(Clone, Copy)]
pub(super) enum EventMode {
    Structured,
    Batched,
    Binary,
}

impl EventMode {
    /// `None` if the request has no event.
    pub(super) fn of(media_type: &str, headers: &HeaderMap) -> Result<Option<Self>, GatewayError> {
        if media_type == STRUCTURED {
            Ok(Some(EventMode::Structured))
        } else if media_type == EmbeddedFormat::CloudEvents.media_type() {
            Ok(Some(EventMode::Batched))
        } else if media_type.starts_with(ANY_EVENT_FORMAT) {
            let message = "Structured CloudEvents must use the JSON format.";
            Err(GatewayErrorCode::UnsupportedMediaType.because(message))
        } else {
            let is_event = headers.keys().any(|it| it.as_str().starts_with("ce-"));
            Ok(is_event.then_some(EventMode::Binary))
        }
    }
}

pub(super) fn records(call: &GatewayCall, mode: EventMode) -> Result<Vec<NewRecord>, GatewayError> {
    match mode {
        EventMode::Binary => Ok(vec![binary(&call.headers, &call.body.bytes)?]),
        EventMode::Structured => Ok(vec![structured(JsonSlice::parse(call.text()?)?)?]),
        EventMode::Batched => {
            let events = JsonSlice::parse(call.text()?)?.items("The request body")?;
            let events = events.into_iter().enumerate();
            let records = events.map(|(at, it)| structured(it).map_err(|why| why.in_record(at)));
            records.collect()
        }
    }
}

/// A record of either mode as a structured event, or why it is none.
pub(super) fn event_json(record: &Record) -> Result<String, String> {
    let mut attributes = EventAttributes::new();
    for header in &record.headers {
        let name = match &*header.key {
            b"content-type" => Some(DATA_TYPE.as_bytes()),
            key => key.strip_prefix(b"ce_"),
        };
        if let (Some(name), Some(value)) = (name, &header.value) {
            let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec());
            let (name, value) = text(name)
                .ok()
                .zip(text(value).ok())
                .ok_or("a record header is not valid UTF-8")?;
            attributes.insert(name, value);
        }
        if attributes.len() > MEMBERS_MAX {
            return Err(format!("the event has more than {MEMBERS_MAX} attributes"));
        }
    }
    let media_type = attributes.get(DATA_TYPE).map(|it| essence(it));
    if media_type.as_deref() == Some(STRUCTURED) {
        let json = compact_json(record.value.as_deref().unwrap_or_default()).map_err(|it| it.0)?;
        let checked = JsonSlice::parse(&json).and_then(attributes_of);
        checked.map_err(|it| it.message)?;
        return Ok(json);
    }
    check(&attributes).map_err(|it| it.message)?;
    let mut json = to_json(&attributes);
    if let Some(data) = &record.value {
        json.pop();
        json += &format!(",{}}}", data_member(media_type.as_deref(), data));
    }
    Ok(json)
}

fn data_member(media_type: Option<&str>, data: &[u8]) -> String {
    let is_json = media_type.is_none_or(|it| it.ends_with("/json") || it.ends_with("+json"));
    let is_text = media_type.is_some_and(|it| it.starts_with("text/") || it.ends_with("xml"));
    let json = if is_json {
        compact_json(data).ok()
    } else {
        str::from_utf8(data)
            .ok()
            .filter(|_| is_text)
            .map(|it| to_json(&it))
    };
    match json {
        Some(json) => format!(r#""data":{json}"#),
        None => format!(r#""data_base64":"{}""#, STANDARD.encode(data)),
    }
}

fn structured(event: JsonSlice<'_>) -> Result<NewRecord, GatewayError> {
    let attributes = attributes_of(event)?;
    let json = compact_json(event.text().as_bytes()).map_err(|why| invalid(&why.0))?;
    Ok(NewRecord {
        partition: None,
        key: key_of(&attributes),
        value: Some(json.into_bytes()),
        headers: vec![(CONTENT_TYPE.to_string(), Some(STRUCTURED.into()))],
        timestamp: None,
    })
}

fn attributes_of(event: JsonSlice<'_>) -> Result<EventAttributes, GatewayError> {
    let (mut attributes, mut has_data) = (EventAttributes::new(), false);
    for (name, value) in event.members("The event")? {
        if name == "data" || name == "data_base64" {
            if std::mem::replace(&mut has_data, true) {
                return Err(invalid("data and data_base64 cannot both be set"));
            }
            if name == "data_base64" && from_base64(value.text()).is_none() {
                return Err(invalid("data_base64 must be a base64-encoded string"));
            }
            continue;
        }
        let is_extension = !REQUIRED.contains(&&*name) && !OPTIONAL.contains(&&*name);
        let is_scalar = value.scalar::<i32>().is_some() || value.scalar::<bool>().is_some();
        let other = (is_extension && is_scalar).then(|| value.text().to_owned());
        let wrong = || {
            invalid(&format!(
                "the attribute '{}' has the wrong JSON type",
                shown(&name)
            ))
        };
        let text = value.scalar().or(other).ok_or_else(wrong)?;
        attributes.insert(name, text);
    }
    check(&attributes)?;
    Ok(attributes)
}

fn binary(headers: &HeaderMap, data: &[u8]) -> Result<NewRecord, GatewayError> {
    let mut attributes = EventAttributes::new();
    for (header, value) in headers {
        let (name, text) = match header.as_str().strip_prefix("ce-") {
            Some(DATA_TYPE) => {
                return Err(invalid(
                    "use the Content-Type header instead of ce-datacontenttype",
                ));
            }
            Some(name) => (name, header_text(value.as_bytes())),
            None if header == CONTENT_TYPE => (DATA_TYPE, value.to_str().ok().map(str::to_owned)),
            None => continue,
        };
        let wrong = |what| invalid(&format!("the header {} {what}", shown(header.as_str())));
        let text = text.ok_or_else(|| wrong("is not percent-encoded UTF-8"))?;
        if attributes.insert(name.to_owned(), text).is_some() {
            return Err(wrong("appears more than once"));
        }
    }
    check(&attributes)?;
    let key = key_of(&attributes);
    let headers = attributes.into_iter().map(|(name, text)| match &*name {
        DATA_TYPE => (CONTENT_TYPE.to_string(), Some(text.into_bytes())),
        _ => (format!("ce_{name}"), Some(text.into_bytes())),
    });
    Ok(NewRecord {
        partition: None,
        key,
        value: (!data.is_empty()).then(|| data.to_vec()),
        headers: headers.collect(),
        timestamp: None,
    })
}

/// Takes off the quotes of older senders, then one round of percent-encoding. Some senders do not encode a lone `%`.
fn header_text(value: &[u8]) -> Option<String> {
    let mut unquoted = Vec::new();
    let mut rest = value;
    if let [b'"', inner @ .., b'"'] = value {
        let mut bytes = inner.iter().copied();
        while let Some(byte) = bytes.next() {
            unquoted.push(if byte == b'\\' { bytes.next()? } else { byte });
        }
        rest = &unquoted;
    }
    String::from_utf8(percent_decode(rest).collect()).ok()
}

fn check(attributes: &EventAttributes) -> Result<(), GatewayError> {
    let is_missing = |name: &&&str| attributes.get(**name).is_none_or(String::is_empty);
    if let Some(name) = REQUIRED.iter().find(is_missing) {
        return Err(invalid(&format!(
            "the required attribute '{name}' is missing"
        )));
    }
    for (name, text) in attributes {
        let is_letter = |it: u8| it.is_ascii_lowercase() || it.is_ascii_digit();
        let why = match &**name {
            "specversion" if text != "1.0" => "must be 1.0",
            "time" if !is_timestamp(text) => "must be an RFC 3339 timestamp",
            "" | "data" => "is not a valid attribute name",
            _ if !name.bytes().all(is_letter) => {
                "is not a valid attribute name (use only a-z and 0-9)"
            }
            _ => continue,
        };
        return Err(invalid(&format!("'{}' {why}", shown(name))));
    }
    Ok(())
}

/// By its form alone.
fn is_timestamp(text: &str) -> bool {
    let form = text
        .to_ascii_uppercase()
        .replace(|it: char| it.is_ascii_digit(), "0");
    let Some(rest) = form.strip_prefix("0000-00-00T00:00:00") else {
        return false;
    };
    let zone = rest
        .strip_prefix(".0")
        .map_or(rest, |it| it.trim_start_matches('0'));
    matches!(zone, "Z" | "+00:00" | "-00:00")
}

fn key_of(attributes: &EventAttributes) -> Option<Vec<u8>> {
    attributes
        .get("partitionkey")
        .map(|it| it.clone().into_bytes())
}

fn invalid(why: &str) -> GatewayError {
    unprocessable(format!("Invalid CloudEvent: {why}."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_are_unquoted_and_decoded_once() {
        for (value, expected) in [
            ("Euro%20%E2%82%ac", Some("Euro €")),
            (r#""a \"b\" %2541""#, Some(r#"a "b" %41"#)),
            ("100%", Some("100%")),
            ("%C0%A0", None),
        ] {
            assert_eq!(header_text(value.as_bytes()).as_deref(), expected);
        }
    }

    #[test]
    fn a_time_has_a_date_seconds_and_a_zone() {
        assert!(is_timestamp("2018-04-05T17:31:00Z"));
        assert!(is_timestamp("2018-04-05t17:31:00.123456+02:00"));
        assert!(!is_timestamp("2018-04-05T17:31:00"));
        assert!(!is_timestamp("2018-04-05T17:31:00.Z"));
    }
}
