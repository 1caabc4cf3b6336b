//! Decodes records for a program, and turns its results into records. What the program leaves unchanged keeps its bytes.

use std::sync::Arc;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use ottla_protocol::extensions::job_definition::{FunctionDefinition, FunctionProgram, PartFormat};
use ottla_protocol::records::Record;
use ottla_schema::{JsonStyle, RecordPart, Schema, SchemaName};

use super::frames::{FunctionResult, RESULTS_BYTES_MAX, ResultPart};

/// The limit for the JSON of one key or value.
const DECODED_BYTES_MAX: usize = 16 << 20;

/// Finds the schema with this name for a part of a topic's records, or says why it cannot be used.
pub type SchemaLookup<'a> = &'a dyn Fn(&str, RecordPart, SchemaName) -> Result<Arc<Schema>, String>;

/// The conversions for one function. They may block.
pub struct FunctionCodec<'a> {
    pub function: &'a FunctionDefinition,
    pub source: &'a str,
    pub schemas: SchemaLookup<'a>,
}

/// Converts a key or a value that has a schema to JSON. Null stays null.
///
/// # Errors
/// The schema is not known, or the data does not match it.
pub fn as_json(
    schemas: SchemaLookup<'_>,
    topic: &str,
    record: &Record,
    part: RecordPart,
) -> Result<Option<Bytes>, String> {
    let Some(data) = data_of(record, part) else {
        return Ok(None);
    };
    let header = record
        .headers
        .iter()
        .rfind(|it| it.key == part.header().as_bytes());
    let reference = SchemaName::of(data, header.and_then(|it| it.value.as_deref()));
    let (name, payload) =
        reference.ok_or_else(|| format!("the {} has no schema ID", part.name()))?;
    let json =
        schemas(topic, part, name)?.render_as(JsonStyle::Readable, &payload, DECODED_BYTES_MAX);
    json.map(|it| Some(it.into()))
        .map_err(|why| format!("the {} cannot be decoded with {name}: {why}", part.name()))
}

fn data_of(record: &Record, part: RecordPart) -> Option<&Bytes> {
    match part {
        RecordPart::Key => record.key.as_ref(),
        RecordPart::Value => record.value.as_ref(),
    }
}

impl FunctionCodec<'_> {
    /// Whether the record goes to all targets without the program. A filter on the value would otherwise drop deletions.
    pub fn bypasses_program(&self, record: &Record) -> bool {
        record.value.is_none() && !self.function.runs_on_tombstones
    }

    /// Returns the record as the worker receives it.
    ///
    /// # Errors
    /// It cannot be decoded.
    pub fn input(&self, record: &Record) -> Result<Record, String> {
        let is_jq = matches!(self.function.program, FunctionProgram::Jq(_));
        let decode = |part| match self.format_of(part) {
            PartFormat::Schema if is_jq => as_json(self.schemas, self.source, record, part),
            _ => Ok(data_of(record, part).cloned()),
        };
        Ok(Record {
            key: decode(RecordPart::Key)?,
            value: decode(RecordPart::Value)?,
            headers: record.headers.clone(),
            ..*record
        })
    }

    /// Returns the index of the result's target, and the record to write there.
    ///
    /// # Errors
    /// The topic is not a target, or the result cannot be encoded.
    pub fn output(
        &self,
        original: &Record,
        result: FunctionResult,
    ) -> Result<(usize, Record), String> {
        let targets = &self.function.targets;
        let index = result.topic.map_or(Ok(0), |topic| {
            let found = targets.iter().position(|it| *it == topic);
            found.ok_or_else(|| {
                format!("a result is for topic {topic}, which is not a target of the function")
            })
        })?;
        let mut headers = result.headers.unwrap_or_else(|| original.headers.clone());
        let mut encode = |part: RecordPart, content| match content {
            ResultPart::Unchanged => Ok(data_of(original, part).cloned()),
            ResultPart::Null => Ok(None),
            ResultPart::Raw(bytes) => Ok(Some(bytes)),
            ResultPart::Json(json) => {
                // This header would name the schema of the original data.
                headers.retain(|it| it.key != part.header().as_bytes());
                self.encode(&targets[index], part, json).map(Some)
            }
        };
        let (key, value) = (
            encode(RecordPart::Key, result.key)?,
            encode(RecordPart::Value, result.value)?,
        );
        Ok((
            index,
            Record {
                offset: original.offset,
                timestamp: result.timestamp,
                key,
                value,
                headers,
            },
        ))
    }

    fn encode(&self, target: &str, part: RecordPart, json: Bytes) -> Result<Bytes, String> {
        let schemas = &self.function.target_schemas;
        let id = if schemas.is_empty() {
            None
        } else {
            schemas.get(&[target, part.name()].join("-"))
        };
        if let Some(name) = id.copied().map(SchemaName::Id) {
            let (schema, json) = (
                (self.schemas)(target, part, name)?,
                String::from_utf8_lossy(&json),
            );
            let payload = schema.encode_as(JsonStyle::Readable, None, &json, RESULTS_BYTES_MAX);
            let mismatch = |why| {
                format!(
                    "the {} of a result does not match {name} of topic {target}: {why}",
                    part.name()
                )
            };
            return payload.map(|it| name.prefix(&it).into()).map_err(mismatch);
        }
        let string = || serde_json::from_slice::<String>(&json).ok();
        match self.format_of(part) {
            PartFormat::Json | PartFormat::Schema => Ok(json),
            PartFormat::Text => Ok(string().map_or_else(|| json.clone(), Bytes::from)),
            PartFormat::Bytes => {
                let bytes = string().and_then(|it| BASE64_STANDARD.decode(it).ok());
                bytes.map(Bytes::from).ok_or_else(|| {
                    format!("the {} of a result must be a string in base64", part.name())
                })
            }
        }
    }

    fn format_of(&self, part: RecordPart) -> PartFormat {
        match part {
            RecordPart::Key => self.function.key_format,
            RecordPart::Value => self.function.value_format,
        }
    }
}

#[cfg(test)]
mod tests {
    use ottla_protocol::Offset;
    use ottla_protocol::records::RecordHeader;
    use ottla_schema::SchemaType;

    use super::*;

    fn with_codec(check: impl FnOnce(&FunctionCodec<'_>, &Record)) {
        let function = FunctionDefinition {
            targets: vec!["plain".to_owned(), "typed".to_owned()],
            program: FunctionProgram::Jq(".".to_owned()),
            env: [].into(),
            key_format: PartFormat::Text,
            value_format: PartFormat::Schema,
            runs_on_tombstones: false,
            target_schemas: [("typed-value".to_owned(), 2)].into(),
        };
        let schemas = |_: &str, _, _| {
            Ok(Arc::new(
                Schema::parse_stored(SchemaType::Avro, r#""long""#, &[]).unwrap(),
            ))
        };
        let header = RecordHeader {
            key: "__value_schema_id".into(),
            value: Some(SchemaName::Id(1).prefix(&[]).into()),
        };
        let (key, value) = (Some(vec![0xff].into()), Some(vec![6].into()));
        let record = Record {
            offset: Offset(4),
            timestamp: 5,
            key,
            value,
            headers: vec![header],
        };
        check(
            &FunctionCodec {
                function: &function,
                source: "in",
                schemas: &schemas,
            },
            &record,
        );
    }

    fn result(topic: &str, key: ResultPart, value: ResultPart) -> FunctionResult {
        FunctionResult {
            topic: Some(topic.to_owned()),
            timestamp: 5,
            key,
            value,
            headers: None,
        }
    }

    #[test]
    fn what_is_unchanged_keeps_its_bytes_even_if_the_target_has_a_schema() {
        with_codec(|codec, record| {
            assert_eq!(codec.input(record).unwrap().value.unwrap(), "3");
            let unchanged = result("typed", ResultPart::Unchanged, ResultPart::Unchanged);
            assert_eq!(codec.output(record, unchanged), Ok((1, record.clone())));
        });
    }

    #[test]
    fn a_changed_part_gets_the_schema_of_its_target_or_the_format_of_the_function() {
        with_codec(|codec, record| {
            let json = |text: &'static str| ResultPart::Json(text.into());
            let output = |topic, value| {
                codec
                    .output(record, result(topic, json(r#""k""#), json(value)))
                    .map(|it| it.1)
            };
            let typed = output("typed", "4").unwrap();
            assert_eq!(
                (typed.key.unwrap(), typed.value.unwrap()),
                ("k".into(), vec![0, 0, 0, 0, 2, 8].into())
            );
            assert_eq!(typed.headers, []);
            assert_eq!(output("plain", "4").unwrap().value.unwrap(), "4");
            assert!(
                output("typed", "true")
                    .unwrap_err()
                    .contains("does not match schema 2 of topic typed")
            );
            assert!(output("other", "4").unwrap_err().contains("not a target"));
        });
    }
}
