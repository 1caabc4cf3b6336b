//! Decodes records for a program, and turns its results into records.
//!
//! The format of a target depends on the function and on the target's subject, and never on the data:
//!
//! | the target has | if the program never changes the part | otherwise |
//! |---|---|---|
//! | a subject | It is copied if its schema is a version of the subject, and else encoded. | It is encoded. |
//! | no subject | It is copied. | It has the function's format, which is JSON for `schema`. |
//!
//! To encode is to use the version of the subject that the controller has chosen for the function. If that is another
//! Avro type than the source has, and the subject has the source's too, the result keeps the version of the source.

use std::cell::{Cell, OnceCell};
use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use ottla_protocol::extensions::job_definition::{FunctionDefinition, FunctionProgram, PartFormat};
use ottla_protocol::records::{Record, RecordHeader};
use ottla_schema::{
    ExactOptions, JsonNumbers, RecordPart, Schema, SchemaName, SchemaType, SourceTexts, TextKind,
};

use super::decoding::{BYTE_ORDER_MARK, data_of, decode, schema_header, schema_name};
pub use super::decoding::{CodecError, SchemaLookup, WebhookBody, as_json, webhook_body};
pub use super::events::EventCheck;
use super::events::RecordEvents;
use super::frames::{
    FunctionResult, RESULTS_BYTES_MAX, ResultPart, check_results, record_bytes, with_types,
};
use super::state::StoredState;

/// Whether the schema that has this name in the source is a version of the subject for a part of this target.
pub type SubjectCheck<'a> = &'a dyn Fn(&str, RecordPart, SchemaName) -> bool;

/// The topic of a tombstone that has to reach every target, because the program routes records by their values.
pub const ALL_TARGETS: &str = "*";
/// The header with the message type of a value that has lost its schema.
pub(super) const VALUE_MESSAGE: &str = "ottla-value-message";
/// Why a tombstone fails.
pub const UNKNOWN_KEY: &str = "cannot tell which key this tombstone deletes in the target, because it has no value: have the \
    program take the key from the record's key, or test for `.value == null` first";
const AMBIGUOUS_TEXT: &str = "a string of the record equals the base64 of bytes in the state, or the reverse, so it is not clear \
    which one the result has: write {\"@literal\": VALUE} for a value that must not be converted";

/// The schema of a part that has the format `text`.
static TEXT: LazyLock<Schema> = LazyLock::new(|| {
    Schema::parse(SchemaType::Avro, r#""string""#, &[]).expect("the schema is valid")
});

/// The conversions for one function. They may block.
pub struct FunctionCodec<'a> {
    pub function: &'a FunctionDefinition,
    pub source: &'a str,
    pub schemas: SchemaLookup<'a>,
    pub is_in_subject: SubjectCheck<'a>,
    pub are_distinct_events: EventCheck<'a>,
}

/// The key or the value of a record of the source.
pub(super) struct SourcePart<'a> {
    pub(super) record: &'a Record,
    pub(super) part: RecordPart,
    /// The state that a stateful function has seen with this value. A result can have strings of both.
    state: Option<&'a StoredState>,
    /// All results of the record share them, and few need them.
    numbers: OnceCell<JsonNumbers>,
    texts: OnceCell<SourceTexts>,
}

/// A schema, and the bytes that it describes.
pub(super) type TypedPayload = (Arc<Schema>, Vec<u8>);

/// What becomes of a key or a value.
enum Written {
    Copied,
    New(Option<Bytes>),
}

impl FunctionCodec<'_> {
    /// Whether the record is a tombstone whose results must delete what earlier records with its key have left in the targets.
    pub fn is_forwarded(&self, record: &Record) -> bool {
        record.value.is_none() && !self.function.runs_on_tombstones
    }

    /// Returns the record as the worker receives it.
    ///
    /// # Errors
    /// It cannot be decoded.
    pub fn input(&self, record: &Record) -> Result<Record, CodecError> {
        let for_worker = |part| {
            if !self.decodes(part) {
                return Ok(data_of(record, part).cloned());
            }
            let decoded = decode(self.schemas, self.source, record, part)?;
            Ok(decoded
                .map(|it| with_types(it.schema.type_names(), it.message.as_deref(), &it.json)))
        };
        Ok(Record {
            key: for_worker(RecordPart::Key)?,
            value: for_worker(RecordPart::Value)?,
            headers: record.headers.clone(),
            ..*record
        })
    }

    /// Adds the records to write to `records`, each with the index of its target.
    ///
    /// # Errors
    /// A topic is not a target, or a result cannot be encoded. The results before that one have been added.
    pub fn outputs(
        &self,
        original: &Record,
        results: &[FunctionResult],
        records: &mut Vec<(usize, Record)>,
    ) -> Result<(), CodecError> {
        self.outputs_after(None, original, results, records)
    }

    pub(super) fn outputs_after(
        &self,
        state: Option<&StoredState>,
        original: &Record,
        results: &[FunctionResult],
        records: &mut Vec<(usize, Record)>,
    ) -> Result<(), CodecError> {
        let parts = [RecordPart::Key, RecordPart::Value].map(|part| SourcePart {
            record: original,
            part,
            state: state.filter(|_| part == RecordPart::Value),
            numbers: OnceCell::new(),
            texts: OnceCell::new(),
        });
        if self.is_forwarded(original) {
            return self.tombstones(&parts, results, records);
        }
        let mut bytes = 0;
        for (count, result) in (1..).zip(results) {
            let index = self.target_of(result)?;
            let record = self.output(&parts, index, result)?;
            bytes += record_bytes(&record);
            check_results(count, bytes).map_err(CodecError::Invalid)?;
            records.push((index, record));
        }
        Ok(())
    }

    /// Several branches of a program can lead to the same key in a target, which is deleted only once.
    fn tombstones(
        &self,
        parts: &[SourcePart<'_>; 2],
        results: &[FunctionResult],
        records: &mut Vec<(usize, Record)>,
    ) -> Result<(), CodecError> {
        let (mut deleted, mut bytes) = (BTreeSet::new(), 0);
        for result in results {
            let targets = if result.topic.as_deref() == Some(ALL_TARGETS) {
                0..self.function.targets.len()
            } else {
                self.target_of(result).map(|it| it..it + 1)?
            };
            for index in targets {
                let record = self.output(parts, index, result)?;
                if record.key.is_none() && parts[0].record.key.is_some() {
                    return Err(CodecError::Invalid(UNKNOWN_KEY.to_owned()));
                }
                if record.value.is_some() || deleted.insert((index, record.key.clone())) {
                    bytes += record_bytes(&record);
                    check_results(deleted.len(), bytes).map_err(CodecError::Invalid)?;
                    records.push((index, record));
                }
            }
        }
        Ok(())
    }

    fn target_of(&self, result: &FunctionResult) -> Result<usize, CodecError> {
        let Some(topic) = &result.topic else {
            return Ok(0);
        };
        let found = self.function.targets.iter().position(|it| it == topic);
        found.ok_or_else(|| {
            CodecError::Invalid(format!(
                "a result is for topic {topic}, which is not a target of the function"
            ))
        })
    }

    fn output(
        &self,
        [key, value]: &[SourcePart<'_>; 2],
        index: usize,
        result: &FunctionResult,
    ) -> Result<Record, CodecError> {
        let (original, target) = (key.record, &self.function.targets[index]);
        let mut headers = result.headers.as_ref().unwrap_or(&original.headers).clone();
        let mut write = |source: &SourcePart<'_>, content: &ResultPart| {
            let written = match content {
                ResultPart::Null => return Ok(None),
                ResultPart::Raw(bytes) => return Ok(Some(bytes.clone())),
                ResultPart::Unchanged => self.unchanged(source, target, true)?,
                ResultPart::Equal => self.unchanged(source, target, false)?,
                ResultPart::Json(json) => Written::New(Some(self.changed(source, target, json)?)),
            };
            Ok::<_, CodecError>(source.finish(written, result.headers.is_some(), &mut headers))
        };
        let (key, data) = (write(key, &result.key)?, write(value, &result.value)?);
        if let Some(message) = self.lost_message(value, target, &result.value)? {
            headers.retain(|it| it.key != VALUE_MESSAGE);
            headers.push(RecordHeader {
                key: VALUE_MESSAGE.into(),
                value: Some(message.into()),
            });
        }
        Ok(Record {
            offset: original.offset,
            timestamp: result.timestamp,
            key,
            value: data,
            headers,
        })
    }

    /// The message type of a value that becomes JSON, if its topic has other types too.
    fn lost_message(
        &self,
        value: &SourcePart<'_>,
        target: &str,
        content: &ResultPart,
    ) -> Result<Option<String>, CodecError> {
        let becomes_json = matches!(content, ResultPart::Equal | ResultPart::Json(_))
            && self.decodes(value.part)
            && self.chosen_schema(target, value.part)?.is_none();
        let original = if becomes_json {
            self.original(value)?
        } else {
            None
        };
        Ok(original.and_then(|(schema, payload)| {
            let own = schema.message_type(&payload)?;
            let is_branch =
                schema.schema_type() == SchemaType::Avro && schema.type_name().is_none();
            let is_one_of_several = is_branch
                || schema.has_several_messages()
                || (self.are_distinct_events)(value.part, own, own);
            is_one_of_several.then(|| own.to_owned())
        }))
    }

    /// `is_always` says that the program changes this part in no record.
    fn unchanged(
        &self,
        source: &SourcePart<'_>,
        target: &str,
        is_always: bool,
    ) -> Result<Written, CodecError> {
        let SourcePart { record, part, .. } = *source;
        let Some(data) = data_of(record, part).filter(|_| self.is_jq()) else {
            return Ok(Written::Copied);
        };
        let decoded = || as_json(self.schemas, self.source, record, part);
        let Some(chosen) = self.chosen_schema(target, part)? else {
            return Ok(if is_always {
                Written::Copied
            } else {
                Written::New(decoded()?)
            });
        };
        let name = schema_name(record, part);
        if let Some(name) = name
            && (is_always || name == chosen && schema_header(record, part).is_none())
            && (self.is_in_subject)(target, part, name)
            && self.has_named_message(source, target)?
        {
            return Ok(Written::Copied);
        }
        // A program that ignores the keys sees them as text, even if they have a schema.
        let (json, has_schema) = match (self.format_of(part), name.map(|_| decoded())) {
            (_, Some(Ok(Some(json)))) => (json, true),
            (PartFormat::Bytes, _) => (json_string(&BASE64_STANDARD.encode(data)), false),
            (_, Some(Err(error))) => return Err(error),
            (PartFormat::Text, _) => (json_string(text_of(data, part)?), false),
            _ => (
                data.slice_ref(data.strip_prefix(BYTE_ORDER_MARK).unwrap_or(data)),
                false,
            ),
        };
        let origin = Origin {
            has_schema,
            is_text: !has_schema && self.format_of(part) == PartFormat::Text,
        };
        self.encode(source, (target, chosen), &json, origin)
            .map(|it| Written::New(Some(it)))
    }

    fn changed(
        &self,
        source: &SourcePart<'_>,
        target: &str,
        json: &Bytes,
    ) -> Result<Bytes, CodecError> {
        let part = source.part;
        if let Some(chosen) = self.chosen_schema(target, part)? {
            let origin = Origin {
                has_schema: self.decodes(part),
                is_text: false,
            };
            return self.encode(source, (target, chosen), json, origin);
        }
        let string = || serde_json::from_slice::<String>(json).ok();
        match self.format_of(part) {
            PartFormat::Json | PartFormat::Schema => Ok(json.clone()),
            PartFormat::Text => Ok(string().map_or_else(|| json.clone(), Bytes::from)),
            PartFormat::Bytes => {
                let bytes = string().and_then(|it| BASE64_STANDARD.decode(it).ok());
                bytes.map(Bytes::from).ok_or_else(|| {
                    CodecError::Invalid(format!(
                        "the {} of a result must be a string in base64",
                        part.name()
                    ))
                })
            }
        }
    }

    fn encode(
        &self,
        source: &SourcePart<'_>,
        (target, name): (&str, SchemaName),
        json: &[u8],
        origin: Origin,
    ) -> Result<Bytes, CodecError> {
        let SourcePart { record, part, .. } = *source;
        let schema = (self.schemas)(target, part, name).map_err(CodecError::MissingSchema)?;
        let original = if origin.has_schema {
            self.original(source)?
        } else {
            None
        };
        let (name, schema) = self
            .own_version(source, (target, name, &schema), original.as_ref())
            .unwrap_or((name, schema));
        let mismatch = |why: String| {
            CodecError::Invalid(format!(
                "the {} of a result does not match {name} of topic {target}: {why}",
                part.name()
            ))
        };
        let source_json = || {
            let json = match self.format_of(part) {
                _ if origin.has_schema => as_json(self.schemas, self.source, record, part)
                    .ok()
                    .flatten(),
                PartFormat::Json => data_of(record, part).cloned(),
                _ => None,
            };
            json.unwrap_or_default()
        };
        let numbers = || {
            source
                .numbers
                .get_or_init(|| JsonNumbers::of(&source_json()))
        };
        let typed = original
            .as_ref()
            .map(|it| (&*it.0, it.0.message_name(&it.1)));
        let (state_texts, is_ambiguous) = (OnceCell::new(), Cell::new(false));
        let state_disagrees = |text: &str, kind| {
            let texts = state_texts.get_or_init(|| self.typed_texts(source.state?));
            let differs = |it: &SourceTexts| it.contains(text, None) && !it.contains(text, kind);
            !text.is_empty() && texts.as_ref().is_some_and(differs)
        };
        let is_source_text = |text: &str, kind: Option<TextKind>| {
            let texts = || {
                source
                    .texts
                    .get_or_init(|| SourceTexts::of(&source_json(), typed))
            };
            match kind {
                _ if origin.is_text => kind != Some(TextKind::Base64),
                Some(TextKind::Base64) if !typed.is_some_and(|it| it.0.may_have_bytes()) => false,
                _ => {
                    let is_found = texts().contains(text, kind);
                    if is_found && kind.is_some() && state_disagrees(text, kind) {
                        is_ambiguous.set(true);
                    }
                    is_found
                }
            }
        };
        let state_text = OnceCell::new();
        let state_json = || &**state_text.get_or_init(|| self.typed_json(source.state));
        let is_copied = |number: &str| {
            JsonNumbers::has_digits(state_json().as_bytes(), number)
                || JsonNumbers::has_digits(&source_json(), number)
        };
        let events = RecordEvents {
            state_json: &state_json,
            part,
            are_distinct: self.are_distinct_events,
            decode: &source_json,
            json: OnceCell::new(),
        };
        let options = ExactOptions {
            resolves_fields: false,
            events: Some(&events),
            message: self
                .message_in((name, &schema), source, original.as_ref())
                .map_err(mismatch)?,
            is_key: part == RecordPart::Key,
            source: typed
                .map(|it| it.0)
                .or_else(|| origin.is_text.then(|| &*TEXT)),
            source_message: typed.and_then(|it| it.1),
            is_source_text: Some(&is_source_text),
            is_source_number: Some(&|number| numbers().contains(number)),
            // In a state, the errors of rounding would add up.
            is_copied_number: self.function.is_stateful.then_some(&is_copied),
        };
        let payload = schema.encode_exact(&options, text_of(json, part)?, RESULTS_BYTES_MAX);
        if is_ambiguous.get() {
            return Err(CodecError::Invalid(AMBIGUOUS_TEXT.to_owned()));
        }
        let advice = "To use a newer version of the topic's subject, run `ottla function update`";
        payload
            .map(|it| name.prefix(&it).into())
            .map_err(|why| mismatch(format!("{why}. {advice}")))
    }

    /// A subject can have several types of events, and one must not become another. So a record keeps its version if the chosen
    /// one has another type.
    fn own_version(
        &self,
        source: &SourcePart<'_>,
        (target, name, chosen): (&str, SchemaName, &Schema),
        original: Option<&TypedPayload>,
    ) -> Option<(SchemaName, Arc<Schema>)> {
        let (own, own_name) = (&original?.0, schema_name(source.record, source.part)?);
        let is_kept = own_name != name
            && own.type_name()? != chosen.type_name()?
            && (self.is_in_subject)(target, source.part, own_name);
        is_kept.then(|| (own_name, Arc::clone(own)))
    }

    pub(super) fn original(
        &self,
        source: &SourcePart<'_>,
    ) -> Result<Option<TypedPayload>, CodecError> {
        let SourcePart { record, part, .. } = *source;
        let header = schema_header(record, part).and_then(|it| it.value.as_deref());
        let Some((name, payload)) = data_of(record, part).and_then(|it| SchemaName::of(it, header))
        else {
            return Ok(None);
        };
        let schema = (self.schemas)(self.source, part, name).map_err(CodecError::MissingSchema)?;
        Ok(Some((schema, payload.into_owned())))
    }

    /// The version of the target's subject that the controller has chosen.
    fn chosen_schema(
        &self,
        target: &str,
        part: RecordPart,
    ) -> Result<Option<SchemaName>, CodecError> {
        let schemas = &self.function.target_schemas;
        let id = if schemas.is_empty() {
            None
        } else {
            schemas.get(&[target, part.name()].join("-"))
        };
        if id.is_none() && self.named_message(part).is_some() && self.function.targets.len() == 1 {
            return Err(CodecError::Invalid(format!(
                "the function names a Protobuf message, but there is no subject {target}-{}: register it, and run `ottla function update`",
                part.name()
            )));
        }
        Ok(id.copied().map(SchemaName::Id))
    }

    fn is_jq(&self) -> bool {
        matches!(self.function.program, FunctionProgram::Jq(_))
    }

    fn decodes(&self, part: RecordPart) -> bool {
        self.format_of(part) == PartFormat::Schema && self.is_jq()
    }

    fn format_of(&self, part: RecordPart) -> PartFormat {
        match part {
            RecordPart::Key => self.function.key_format,
            RecordPart::Value => self.function.value_format,
        }
    }

    pub(super) fn named_message(&self, part: RecordPart) -> Option<&str> {
        match part {
            RecordPart::Key => self.function.key_message.as_deref(),
            RecordPart::Value => self.function.value_message.as_deref(),
        }
    }
}

/// Where the JSON that is to be encoded comes from.
#[derive(Clone, Copy)]
struct Origin {
    /// The part of the source was decoded with a schema.
    has_schema: bool,
    /// It is the text of the source, unchanged.
    is_text: bool,
}

impl SourcePart<'_> {
    /// Returns the data. The header that names the schema of the original goes with the original, and only with it.
    fn finish(
        &self,
        written: Written,
        has_new_headers: bool,
        headers: &mut Vec<RecordHeader>,
    ) -> Option<Bytes> {
        let is_other = |it: &RecordHeader| it.key != self.part.header().as_bytes();
        match written {
            Written::New(data) => {
                headers.retain(is_other);
                data
            }
            Written::Copied => {
                let data = data_of(self.record, self.part);
                if has_new_headers
                    && data.is_some()
                    && let Some(header) = schema_header(self.record, self.part)
                {
                    // Protobuf's message indexes are binary, so a program can damage the header by copying it.
                    if headers.iter().rfind(|it| !is_other(it)) != Some(header) {
                        headers.retain(is_other);
                        headers.push(header.clone());
                    }
                }
                data.cloned()
            }
        }
    }
}

fn text_of(data: &[u8], part: RecordPart) -> Result<&str, CodecError> {
    str::from_utf8(data).map_err(|_| {
        CodecError::Invalid(format!(
            "the {} cannot be encoded with the schema of its target, because it is not valid UTF-8: use the format bytes",
            part.name()
        ))
    })
}

pub(super) fn json_string(text: &str) -> Bytes {
    serde_json::Value::from(text).to_string().into()
}

#[cfg(test)]
#[path = "codec_tests.rs"]
mod tests;
