//! Makes keys and values readable. What cannot be decoded stays bytes, with the reason.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_protocol::records::Record;
use ottla_schema::{JsonStyle, Mismatch, RecordPart, Schema, SchemaName};
use serde_json::Value;
use uuid::Uuid;

use crate::format::{DataFormat, RecordFormats};
use crate::internal::InternalTopic;
use crate::json::{check_json, is_structure, unescaped};

/// Of the JSON for one key or value.
const DECODED_BYTES_MAX: usize = 16 << 20;

/// Finds schemas: in the broker's metadata, or among those that a command has fetched.
pub trait SchemaSource {
    /// May block.
    ///
    /// # Errors
    /// The schema is not known, or cannot be used.
    fn find(
        &self,
        topic: &str,
        part: RecordPart,
        name: SchemaName,
    ) -> Result<FoundSchema, DecodeError>;
}

#[derive(Clone)]
pub struct FoundSchema {
    pub name: SchemaName,
    pub schema: Arc<Schema>,
}

#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum DecodeError {
    #[error("the data has no schema ID")]
    NoSchema,
    #[error(
        "the data uses {0}, but either that schema is not registered or you do not have permission to read it"
    )]
    UnknownSchema(SchemaName),
    #[error("{0} cannot be read: {1}")]
    UnreadableSchema(SchemaName, String),
    #[error("the data cannot be decoded with {0}: {1}")]
    Mismatch(SchemaName, Mismatch),
    #[error("{0}")]
    WrongFormat(String),
}

/// A key or a value as it is shown.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Content<'a> {
    Null,
    Text(Cow<'a, str>),
    /// Text that begins like an object or an array. A filter does not need to know whether all of it is valid.
    PossiblyJson(&'a str),
    Json(Cow<'a, str>),
    Bytes(&'a [u8]),
}

pub struct DecodedPart<'a> {
    pub content: Content<'a>,
    /// The format that was applied. It is `Auto` if the content is the data itself.
    pub format: DataFormat,
    pub schema: Option<FoundSchema>,
    /// See [`Schema::message_type`].
    pub message: Option<String>,
    /// The content is that of an internal topic, and cannot be encoded again.
    pub is_internal: bool,
    /// Why the content is the data itself.
    pub problem: Option<DecodeError>,
}

/// Decodes each part when it is first asked for it.
pub struct DecodedRecord<'a> {
    pub topic: &'a str,
    pub partition: i32,
    pub record: &'a Record,
    pub formats: RecordFormats,
    schemas: &'a dyn SchemaSource,
    parts: [OnceCell<DecodedPart<'a>>; 2],
}

pub fn data_of(record: &Record, part: RecordPart) -> Option<&[u8]> {
    match part {
        RecordPart::Key => record.key.as_deref(),
        RecordPart::Value => record.value.as_deref(),
    }
}

/// The schema that a key or a value seems to refer to, and the bytes that the schema describes.
pub fn schema_reference(record: &Record, part: RecordPart) -> Option<(SchemaName, Cow<'_, [u8]>)> {
    let data = data_of(record, part)?;
    let header = record
        .headers
        .iter()
        .rfind(|it| it.key == part.header().as_bytes());
    SchemaName::of(data, header.and_then(|it| it.value.as_deref()))
}

/// The key or the value as JSON without white space. May block.
///
/// # Errors
/// Also for JSON of more than `json_bytes_max`.
pub fn decode_with_schema(
    schemas: &dyn SchemaSource,
    (topic, record, part): (&str, &Record, RecordPart),
    style: JsonStyle,
    json_bytes_max: usize,
) -> Result<(String, FoundSchema), DecodeError> {
    let (name, payload) = schema_reference(record, part).ok_or(DecodeError::NoSchema)?;
    let found = schemas.find(topic, part, name)?;
    let json = found.schema.render_as(style, &payload, json_bytes_max);
    Ok((
        json.map_err(|why| DecodeError::Mismatch(found.name, why))?,
        found,
    ))
}

impl<'a> Content<'a> {
    /// The data itself.
    pub fn of(data: &'a [u8]) -> Content<'a> {
        match str::from_utf8(data) {
            Ok(text) if is_structure(text) => Content::PossiblyJson(text),
            Ok(text) => Content::Text(text.into()),
            Err(_) => Content::Bytes(data),
        }
    }

    /// The content, if it is valid JSON.
    pub fn json(&self) -> Option<&str> {
        match self {
            Content::Json(json) => Some(json),
            Content::PossiblyJson(text) => check_json(text).is_ok().then_some(text),
            Content::Null | Content::Text(_) | Content::Bytes(_) => None,
        }
    }

    /// What people see, and what a search for text looks at. In JSON, `\u00fc` becomes `ü`. Binary data has escapes
    /// such as `\x00`. Returns `None` for null.
    pub fn text(&self) -> Option<Cow<'_, str>> {
        Some(match self {
            Content::Null => return None,
            Content::Text(text) => Cow::Borrowed(text),
            Content::PossiblyJson(json) => unescaped(json),
            Content::Json(json) => unescaped(json),
            Content::Bytes(bytes) => escaped_bytes(bytes).into(),
        })
    }
}

fn escaped_bytes(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        for character in chunk.valid().chars() {
            if character.is_ascii_control() {
                text.extend((character as u8).escape_ascii().map(char::from));
            } else {
                text.push(character);
            }
        }
        text.extend(chunk.invalid().escape_ascii().map(char::from));
    }
    text
}

impl<'a> DecodedPart<'a> {
    /// Names the schema and the message type for people, as in `AVRO schema 3, shop.Paid`.
    pub fn schema_label(&self) -> Option<String> {
        let found = self.schema.as_ref()?;
        let mut label = format!("{} {}", found.schema.schema_type().name(), found.name);
        label.extend(self.message.iter().map(|it| format!(", {it}")));
        Some(label)
    }

    fn new(content: Content<'a>, format: DataFormat) -> DecodedPart<'a> {
        DecodedPart {
            content,
            format,
            schema: None,
            message: None,
            is_internal: false,
            problem: None,
        }
    }
}

impl<'a> DecodedRecord<'a> {
    pub fn new(
        (topic, partition): (&'a str, i32),
        record: &'a Record,
        formats: RecordFormats,
        schemas: &'a dyn SchemaSource,
    ) -> DecodedRecord<'a> {
        DecodedRecord {
            topic,
            partition,
            record,
            formats,
            schemas,
            parts: Default::default(),
        }
    }

    /// May block.
    pub fn part(&self, part: RecordPart) -> &DecodedPart<'a> {
        self.parts[part as usize].get_or_init(|| {
            let Some(data) = data_of(self.record, part) else {
                return DecodedPart::new(Content::Null, DataFormat::Auto);
            };
            self.decode(part, data).unwrap_or_else(|problem| {
                // Binary data, such as a schema's ID, is often valid UTF-8 by chance.
                let is_binary = data.iter().any(|it| *it < b'\t');
                let content = if is_binary {
                    Content::Bytes(data)
                } else {
                    Content::of(data)
                };
                DecodedPart {
                    problem: Some(problem),
                    ..DecodedPart::new(content, DataFormat::Auto)
                }
            })
        })
    }

    /// Why the parts that have been asked for could not be decoded.
    pub fn problems(&self) -> impl Iterator<Item = (RecordPart, &DecodeError)> {
        let parts = [RecordPart::Key, RecordPart::Value]
            .into_iter()
            .zip(&self.parts);
        parts.filter_map(|(part, it)| Some((part, it.get()?.problem.as_ref()?)))
    }

    fn decode(&self, part: RecordPart, data: &'a [u8]) -> Result<DecodedPart<'a>, DecodeError> {
        let format = self.formats.of(part);
        let text = || {
            str::from_utf8(data)
                .map_err(|_| DecodeError::WrongFormat("the data is not valid UTF-8".to_owned()))
        };
        let json = |json: String| Content::Json(json.into());
        let content = match format {
            DataFormat::Auto => return self.detect(part, data),
            DataFormat::Schema => return self.with_schema(part),
            DataFormat::Json => {
                check_json(text()?).map_err(DecodeError::WrongFormat)?;
                Content::Json(text()?.into())
            }
            DataFormat::Text => Content::Text(text()?.into()),
            DataFormat::Int16 => json(i16::from_be_bytes(sized(data, format)?).to_string()),
            DataFormat::Int32 => json(i32::from_be_bytes(sized(data, format)?).to_string()),
            DataFormat::Int64 => json(i64::from_be_bytes(sized(data, format)?).to_string()),
            DataFormat::Float => {
                fraction(format!("{:?}", f32::from_be_bytes(sized(data, format)?)))
            }
            DataFormat::Double => {
                fraction(format!("{:?}", f64::from_be_bytes(sized(data, format)?)))
            }
            DataFormat::Uuid => {
                Content::Text(Uuid::from_bytes(sized(data, format)?).to_string().into())
            }
            DataFormat::Hex => Content::Text(hex::encode(data).into()),
            DataFormat::Base64 => Content::Text(STANDARD.encode(data).into()),
        };
        Ok(DecodedPart::new(content, format))
    }

    fn detect(&self, part: RecordPart, data: &'a [u8]) -> Result<DecodedPart<'a>, DecodeError> {
        if let Some(topic) = InternalTopic::named(self.topic) {
            let mut key = topic
                .decode(self.record)
                .map_err(DecodeError::WrongFormat)?;
            let value = key.as_object_mut().and_then(|it| it.remove("value"));
            let json = match part {
                RecordPart::Key => key,
                RecordPart::Value => value.unwrap_or(Value::Null),
            };
            let content = Content::Json(json.to_string().into());
            return Ok(DecodedPart {
                is_internal: true,
                ..DecodedPart::new(content, DataFormat::Json)
            });
        }
        match self.with_schema(part) {
            Err(DecodeError::NoSchema) if data.first() == Some(&0) => {
                Ok(DecodedPart::new(Content::Bytes(data), DataFormat::Auto))
            }
            Err(DecodeError::NoSchema) => Ok(DecodedPart::new(Content::of(data), DataFormat::Auto)),
            decoded => decoded,
        }
    }

    fn with_schema(&self, part: RecordPart) -> Result<DecodedPart<'a>, DecodeError> {
        let what = (self.topic, self.record, part);
        let (json, found) =
            decode_with_schema(self.schemas, what, JsonStyle::Exact, DECODED_BYTES_MAX)?;
        let payload = schema_reference(self.record, part)
            .map(|it| it.1)
            .unwrap_or_default();
        Ok(DecodedPart {
            message: found.schema.message_type(&payload).map(str::to_owned),
            schema: Some(found),
            ..DecodedPart::new(Content::Json(json.into()), DataFormat::Schema)
        })
    }
}

fn sized<const SIZE: usize>(data: &[u8], format: DataFormat) -> Result<[u8; SIZE], DecodeError> {
    data.try_into().map_err(|_| {
        let (name, size) = (format.name(), data.len());
        DecodeError::WrongFormat(format!(
            "the format {name} needs {SIZE} bytes, but the data has {size}"
        ))
    })
}

/// JSON has no numbers for NaN and the infinities.
fn fraction(text: String) -> Content<'static> {
    if text.ends_with(|it: char| it.is_ascii_digit()) {
        Content::Json(text.into())
    } else {
        Content::Text(text.into())
    }
}
