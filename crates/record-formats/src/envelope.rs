//! A whole record as one JSON object, as `ottla consume --json` prints it and `ottla produce --input records` reads it.
//!
//! | member | meaning |
//! |---|---|
//! | `topic`, `partition`, `offset`, `timestamp` | where and when it was written |
//! | `headers` | a list of objects with `name` and `value` |
//! | `key`, `value` | text or null; if it was decoded, any JSON value |
//! | `key_base64`, `value_base64` | in place of these, for bytes that are not UTF-8; headers have such members too |
//! | `key_format`, `value_format` | the format that it was decoded with, if that was not text |
//! | `key_schema`, `value_schema` | the schema's ID or GUID |
//! | `key_message`, `value_message` | the name of the Protobuf message or the Avro record, or the title of the JSON schema |
//! | `key_error`, `value_error` | why it could not be decoded |

use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_protocol::records::Record;
use ottla_schema::{RecordPart, SchemaName, compact_json};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::decode::{Content, DecodedPart, DecodedRecord, data_of};
use crate::format::DataFormat;
use crate::json::{check_json, children, string_of};

const INTERNAL_FORMAT: &str = "internal";
const NAME_CHARACTERS_MAX: usize = 100;

/// A name and a value.
pub type EnvelopeHeader = (String, Option<Vec<u8>>);

/// A record that was read from JSON. Its key and value are not encoded yet.
#[derive(Debug, Default, Eq, PartialEq)]
pub struct RecordEnvelope<'a> {
    pub partition: Option<i32>,
    pub timestamp: Option<i64>,
    pub headers: Vec<EnvelopeHeader>,
    pub key: EnvelopePart<'a>,
    pub value: EnvelopePart<'a>,
}

#[derive(Debug, Default, Eq, PartialEq)]
pub struct EnvelopePart<'a> {
    /// The member's JSON.
    json: Option<&'a str>,
    /// From the member in base64.
    pub bytes: Option<Vec<u8>>,
    pub format: Option<DataFormat>,
    pub schema: Option<SchemaName>,
    pub message: Option<String>,
}

/// Appends the record as it is stored, and a line feed.
pub fn write_raw((topic, partition): (&str, i32), record: &Record, out: &mut Vec<u8>) {
    write_with(topic, partition, record, out, |part, out| {
        write_bytes(part.name(), data_of(record, part), out)
    });
}

/// Appends the record with its key and value decoded, and a line feed.
pub fn write_decoded(decoded: &DecodedRecord<'_>, out: &mut Vec<u8>) {
    write_with(
        decoded.topic,
        decoded.partition,
        decoded.record,
        out,
        |part, out| {
            write_part(
                part.name(),
                decoded.part(part),
                data_of(decoded.record, part),
                out,
            );
        },
    );
}

/// The members are in alphabetical order.
fn write_with(
    topic: &str,
    partition: i32,
    record: &Record,
    out: &mut Vec<u8>,
    write_part: impl Fn(RecordPart, &mut Vec<u8>),
) {
    out.extend_from_slice(b"{\"headers\":[");
    for (index, header) in record.headers.iter().enumerate() {
        out.extend_from_slice(if index == 0 { b"{" } else { b",{" });
        write_bytes("name", Some(&header.key), out);
        write_bytes("value", header.value.as_deref(), out);
        out.push(b'}');
    }
    out.push(b']');
    write_part(RecordPart::Key, out);
    write_member(["offset", ""], &record.offset.0, out);
    write_member(["partition", ""], &partition, out);
    write_member(["timestamp", ""], &record.timestamp, out);
    write_member(["topic", ""], &topic, out);
    write_part(RecordPart::Value, out);
    out.extend_from_slice(b"}\n");
}

fn write_part(name: &str, part: &DecodedPart<'_>, data: Option<&[u8]>, out: &mut Vec<u8>) {
    let compact = |json: &str| compact_json(json.as_bytes()).ok();
    let json = match &part.content {
        Content::Json(Cow::Owned(json)) => Some(Cow::Borrowed(&**json)),
        Content::Json(Cow::Borrowed(json)) | Content::PossiblyJson(json) => {
            compact(json).map(Cow::Owned)
        }
        Content::Null | Content::Text(_) | Content::Bytes(_) => None,
    };
    let format = match (json, &part.content) {
        (Some(json), _) => {
            write_name([name, ""], out);
            out.extend_from_slice(json.as_bytes());
            if part.format == DataFormat::Auto {
                DataFormat::Json
            } else {
                part.format
            }
        }
        (None, Content::Text(text)) => {
            write_member([name, ""], text, out);
            part.format
        }
        (None, _) => {
            write_bytes(name, data, out);
            DataFormat::Text
        }
    };
    if let Some(problem) = &part.problem {
        write_member([name, "_error"], &problem.to_string(), out);
    }
    if !matches!(format, DataFormat::Auto | DataFormat::Text) {
        let format = if part.is_internal {
            INTERNAL_FORMAT
        } else {
            format.name()
        };
        write_member([name, "_format"], &format, out);
    }
    if let Some(message) = &part.message {
        write_member([name, "_message"], message, out);
    }
    match part.schema.as_ref().map(|it| it.name) {
        Some(SchemaName::Id(id)) => write_member([name, "_schema"], &id, out),
        Some(SchemaName::Guid(guid)) => write_member([name, "_schema"], &guid, out),
        None => {}
    }
}

fn write_bytes(name: &str, bytes: Option<&[u8]>, out: &mut Vec<u8>) {
    match bytes.map(str::from_utf8).transpose() {
        Ok(text) => write_member([name, ""], &text, out),
        Err(_) => write_member(
            [name, "_base64"],
            &STANDARD.encode(bytes.unwrap_or_default()),
            out,
        ),
    }
}

fn write_member(name: [&str; 2], value: &impl Serialize, out: &mut Vec<u8>) {
    write_name(name, out);
    serde_json::to_writer(out, value).expect("a vector takes all");
}

fn write_name([name, suffix]: [&str; 2], out: &mut Vec<u8>) {
    let comma = if out.last() == Some(&b'{') { "" } else { "," };
    for piece in [comma, "\"", name, suffix, "\":"] {
        out.extend_from_slice(piece.as_bytes());
    }
}

impl<'a> RecordEnvelope<'a> {
    /// Every member is optional.
    ///
    /// # Errors
    /// Names the member that is unknown or invalid.
    pub fn read(json: &'a str) -> Result<RecordEnvelope<'a>, String> {
        check_json(json)?;
        if !json.trim_ascii_start().starts_with('{') {
            return Err(
                "a record must be a JSON object, such as {\"key\": \"a\", \"value\": \"b\"}"
                    .to_owned(),
            );
        }
        let mut envelope = RecordEnvelope::default();
        for (name, json) in children(json) {
            let name = name.unwrap_or_default();
            match (&*name, name.split_once('_').unwrap_or((&name, ""))) {
                ("topic" | "offset", _) => {}
                ("partition", _) => envelope.partition = member(&name, json, "a number")?,
                ("timestamp", _) => {
                    envelope.timestamp = member(&name, json, "a number of milliseconds")?
                }
                ("headers", _) => envelope.headers = read_headers(json)?,
                (_, ("key", suffix)) => envelope.key.set(&name, suffix, json)?,
                (_, ("value", suffix)) => envelope.value.set(&name, suffix, json)?,
                _ => return Err(unknown(&name)),
            }
        }
        Ok(envelope)
    }
}

impl<'a> EnvelopePart<'a> {
    fn set(&mut self, name: &str, suffix: &str, json: &'a str) -> Result<(), String> {
        let text = || member::<String>(name, json, "a string");
        match suffix {
            "" => self.json = Some(json),
            "base64" => {
                self.bytes = Some(
                    STANDARD
                        .decode(text()?)
                        .map_err(|_| format!("{name} is not valid base64"))?,
                )
            }
            "format" if text()? == INTERNAL_FORMAT => {
                return Err(
                    "a decoded record of an internal topic cannot be encoded again".to_owned(),
                );
            }
            "format" => {
                self.format = Some(text()?.parse().map_err(|why| format!("{name}: {why}"))?)
            }
            "schema" => {
                let expected = "the ID or GUID of a schema";
                let id = member(name, json, expected).map(SchemaName::Id);
                self.schema =
                    Some(id.or_else(|_| member(name, json, expected).map(SchemaName::Guid))?);
            }
            "message" => self.message = Some(text()?),
            "error" => {}
            _ => return Err(unknown(name)),
        }
        Ok(())
    }

    /// The text to encode; `None` for null. `is_json` says that the encoder reads JSON, so a string keeps its quotes.
    pub fn input(&self, is_json: bool) -> Option<Cow<'a, str>> {
        match self.json? {
            // With a format, it is a value that was decoded to null.
            "null" if self.format.is_none() => None,
            json if is_json => Some(json.into()),
            json => Some(string_of(json).unwrap_or(json.into())),
        }
    }
}

/// A list as it is written, or an object with a member for each header.
fn read_headers(json: &str) -> Result<Vec<EnvelopeHeader>, String> {
    let invalid =
        || "headers must be a list such as [{\"name\": \"a\", \"value\": \"b\"}]".to_owned();
    let bytes_of = |part: EnvelopePart<'_>| {
        part.input(false)
            .map(|it| it.into_owned().into_bytes())
            .or(part.bytes)
    };
    if !json.starts_with(['[', '{']) && json != "null" {
        return Err(invalid());
    }
    let header = |(name, json): (Option<Cow<'_, str>>, &str)| {
        let (mut name, mut value) = (name.map(Cow::into_owned), EnvelopePart::default());
        if name.is_some() {
            value.json = Some(json);
        }
        for (key, json) in children(if name.is_some() { "" } else { json }) {
            match key.as_deref().ok_or_else(invalid)? {
                "name" | "key" => name = Some(member("the name of a header", json, "a string")?),
                "name_base64" => return Err("the name of a header must be valid UTF-8".to_owned()),
                "value" => value.set("value", "", json)?,
                "value_base64" => value.set("value_base64", "base64", json)?,
                _ => return Err(invalid()),
            }
        }
        Ok((name.ok_or_else(invalid)?, bytes_of(value)))
    };
    children(json).map(header).collect()
}

fn member<T: DeserializeOwned>(name: &str, json: &str, expected: &str) -> Result<T, String> {
    serde_json::from_str(json).map_err(|_| format!("{name} must be {expected}"))
}

fn unknown(name: &str) -> String {
    let name: String = name.chars().take(NAME_CHARACTERS_MAX).collect();
    format!(
        "a record has no member \"{name}\": its members are key, value, headers, timestamp and partition"
    )
}
