//! Turns text into the bytes of a key or a value.

use std::borrow::Cow;
use std::str::FromStr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_schema::{ExactOptions, compact_json};
use uuid::Uuid;

use crate::decode::FoundSchema;
use crate::format::DataFormat;
use crate::json::check_json;

/// Of a key or a value that is encoded with a schema. Brokers reject much smaller records by default.
const ENCODED_BYTES_MAX: usize = 64 << 20;

#[derive(Clone)]
pub enum PartEncoder {
    /// Any format but [`DataFormat::Schema`].
    Format(DataFormat),
    /// With the name of a Protobuf message, if it is not the first one in the schema.
    Schema(FoundSchema, Option<String>),
}

impl PartEncoder {
    /// Whether it leaves the input as it is.
    pub fn is_verbatim(&self) -> bool {
        matches!(
            self,
            PartEncoder::Format(DataFormat::Auto | DataFormat::Text)
        )
    }

    /// May block if it has a schema.
    ///
    /// # Errors
    /// Says what is wrong with the input.
    pub fn encode<'a>(&self, input: &'a [u8]) -> Result<Cow<'a, [u8]>, String> {
        if self.is_verbatim() {
            return Ok(input.into());
        }
        let text = str::from_utf8(input)
            .map_err(|_| "the text is not valid UTF-8: save the input as UTF-8")?;
        match self {
            PartEncoder::Format(format) => in_format(*format, text.trim()).map(Cow::Owned),
            PartEncoder::Schema(found, message) => {
                let options = ExactOptions {
                    message: message.as_deref(),
                    is_key: true,
                    ..ExactOptions::default()
                };
                let encode =
                    |json: &str| found.schema.encode_exact(&options, json, ENCODED_BYTES_MAX);
                let encoded = encode(text).or_else(|why| {
                    // A string, which many keys are, needs no quotes.
                    let is_bare = !text.trim_start().starts_with(['{', '[', '"']);
                    let quoted =
                        is_bare.then(|| encode(&serde_json::Value::from(text).to_string()));
                    quoted.and_then(Result::ok).ok_or(why)
                });
                encoded
                    .map(|it| found.name.prefix(&it).into())
                    .map_err(|why| format!("it does not match {}: {why}", found.name))
            }
        }
    }
}

fn in_format(format: DataFormat, text: &str) -> Result<Vec<u8>, String> {
    Ok(match format {
        DataFormat::Auto | DataFormat::Text => text.into(),
        DataFormat::Schema => return Err("no schema was chosen".to_owned()),
        DataFormat::Json if text.contains(['\n', '\r']) => {
            compact_json(text.as_bytes()).map_err(|it| it.0)?.into()
        }
        DataFormat::Json => check_json(text).map(|()| text.into())?,
        DataFormat::Int16 => parsed::<i16>(format, text)?.to_be_bytes().into(),
        DataFormat::Int32 => parsed::<i32>(format, text)?.to_be_bytes().into(),
        DataFormat::Int64 => parsed::<i64>(format, text)?.to_be_bytes().into(),
        DataFormat::Float => parsed::<f32>(format, text)?.to_be_bytes().into(),
        DataFormat::Double => parsed::<f64>(format, text)?.to_be_bytes().into(),
        DataFormat::Uuid => parsed::<Uuid>(format, text)?.into_bytes().into(),
        DataFormat::Hex => hex::decode(text.replace(' ', "")).map_err(|_| invalid(format))?,
        DataFormat::Base64 => STANDARD.decode(text).map_err(|_| invalid(format))?,
    })
}

fn parsed<T: FromStr>(format: DataFormat, text: &str) -> Result<T, String> {
    text.parse().map_err(|_| invalid(format))
}

fn invalid(format: DataFormat) -> String {
    format!("it is not a valid {} value", format.name())
}
