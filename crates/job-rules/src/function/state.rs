//! The keys, states and results of a stateful function.
//!
//! A program sees what a reader of the target would decode. Plain JSON is stored as the program gave it, so the worker
//! [carries](StateChain) it from record to record. In any other format, the broker encodes a result and decodes it again before
//! the next record of its key is run.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use ottla_protocol::Offset;
use ottla_protocol::extensions::function_state::KeyRule;
use ottla_protocol::extensions::job_definition::{FunctionDefinition, PartFormat};
use ottla_protocol::records::{Record, RecordHeader};
use ottla_schema::{ExactOptions, JsonStyle, RecordPart, SchemaName, SourceTexts, TypeNames};

use super::codec::{CodecError, FunctionCodec, as_json, json_string};
use super::decoding::{DECODED_BYTES_MAX, DecodedJson, decode, schema_header, schema_name};
use super::frames::{FunctionResult, RESULTS_BYTES_MAX, RecordOutcome, ResultPart, with_types};
use super::resume::SourceStamp;

const KEY_CHARACTERS_SHOWN: usize = 100;

/// The value of a key's newest result, as the target has it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct StoredState {
    pub value: Bytes,
    /// The value of the header that names its schema.
    pub schema_header: Option<Bytes>,
    /// The result has at least this offset, so it is certainly there while the target starts no later.
    pub offset_min: Offset,
}

/// What a worker is told of the state for one record.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum PreviousState {
    /// It has the [`previous_format`].
    Given(Option<Bytes>),
    /// It is the state after the record with this index, which is earlier in the batch.
    After(usize),
}

/// The state after each record of a batch that has been run.
#[derive(Default)]
pub struct StateChain(Vec<Option<Bytes>>);

/// How a worker reads states: `Json` if it can carry them, and otherwise `Schema`, which is JSON with types.
pub fn previous_format(function: &FunctionDefinition) -> Option<PartFormat> {
    let is_plain = function.value_format == PartFormat::Json && function.target_schemas.is_empty();
    function.is_stateful.then_some(if is_plain {
        PartFormat::Json
    } else {
        PartFormat::Schema
    })
}

/// librdkafka puts a record with an empty key into any partition.
pub fn has_key(record: &Record) -> bool {
    record.key.as_ref().is_some_and(|it| !it.is_empty())
}

/// A key for a message.
pub fn shown_key(key: &[u8]) -> String {
    let text = String::from_iter(
        String::from_utf8_lossy(key)
            .chars()
            .take(KEY_CHARACTERS_SHOWN),
    );
    format!("{text:?}")
}

impl StoredState {
    /// Returns `None` for a tombstone.
    pub fn of(result: &Record, offset_min: Offset) -> Option<StoredState> {
        Some(StoredState {
            value: result.value.clone()?,
            schema_header: schema_header(result, RecordPart::Value).and_then(|it| it.value.clone()),
            offset_min,
        })
    }
}

impl StateChain {
    pub fn resolve(&self, previous: &PreviousState) -> Option<Bytes> {
        match previous {
            PreviousState::Given(state) => state.clone(),
            PreviousState::After(index) => self.0.get(*index)?.clone(),
        }
    }

    /// Adds the next record. If the broker does not accept its outcome, it discards those of all later records.
    pub fn push(&mut self, previous: &PreviousState, record: &Record, outcome: &RecordOutcome) {
        let after = match outcome
            .as_ref()
            .ok()
            .and_then(|it| Some(&it.first()?.value))
        {
            None => self.resolve(previous),
            Some(ResultPart::Null) => None,
            Some(ResultPart::Unchanged | ResultPart::Equal) => record.value.clone(),
            Some(ResultPart::Json(value) | ResultPart::Raw(value)) => Some(value.clone()),
        };
        self.0.push(after);
    }
}

impl FunctionCodec<'_> {
    /// The key under which the state of a record is stored. `rule` learns from it.
    ///
    /// # Errors
    /// The record has no key, or its key could have a second state. The rule is then unchanged.
    pub fn state_key(
        &self,
        record: &Record,
        rule: &mut KeyRule,
        (partition, partitions): (usize, usize),
    ) -> Result<Bytes, String> {
        let mut key = record.key.clone().filter(|_| has_key(record)).ok_or(
            "a stateful function needs records with a key that is not empty: leave out the others with `select(.key | length > 0)`",
        )?;
        let mut learned = *rule;
        if let Some((name @ SchemaName::Id(id), payload)) = SchemaName::read(&key)
            && schema_header(record, RecordPart::Key).is_none()
            && learned.schema_id != Some(id)
            && (self.is_in_subject)(self.source, RecordPart::Key, name)
            && let first = *learned.schema_id.get_or_insert(id)
            && first != id
        {
            key = SchemaName::Id(first).prefix(payload).into();
            let renamed = Record {
                key: Some(key.clone()),
                ..record.clone()
            };
            let json = |it| as_json(self.schemas, self.source, it, RecordPart::Key).ok();
            if json(record).is_none_or(|it| Some(it) != json(&renamed))
                || !learned.admit(&key, partition, partitions)
            {
                return Err(format!(
                    "its key has {name}, but earlier keys have schema {first}, which gives a key other bytes or another partition: \
                     copy the records with a stateless function that has --key schema --partitioner murmur2 --jq '.key |= .', and \
                     read its target"
                ));
            }
        }
        if !learned.admit(&key, partition, partitions) {
            return Err(format!(
                "the key {} is not in the partition that the partitioner of the other keys would choose, so it could get a second \
                 state: give all producers the same partitioner, or put a stateless function with --partitioner murmur2 in front. If \
                 it is the earlier keys that were misplaced, run `ottla function rebuild`, which follows most of the recent keys",
                shown_key(&key)
            ));
        }
        *rule = learned;
        Ok(key)
    }

    /// Returns a state in the [`previous_format`].
    ///
    /// # Errors
    /// It cannot be decoded.
    pub fn previous(&self, state: &StoredState) -> Result<Bytes, CodecError> {
        let value = &state.value;
        let is_carried = previous_format(self.function) == Some(PartFormat::Json);
        // No JSON text begins like the ID of a schema.
        if is_carried && SchemaName::read(value).is_none() {
            return Ok(value.clone());
        }
        if let Some(it) = self.decode_state(state)? {
            return Ok(if is_carried {
                it.json.into()
            } else {
                with_types(it.schema.type_names(), it.message.as_deref(), &it.json)
            });
        }
        let json = match self.function.value_format {
            PartFormat::Json | PartFormat::Schema => value.clone(),
            PartFormat::Text => json_string(text_of(value)?),
            PartFormat::Bytes => json_string(&BASE64_STANDARD.encode(value)),
        };
        Ok(with_types(&TypeNames::default(), None, text_of(&json)?))
    }

    /// The strings of a state that has a schema.
    pub(super) fn typed_texts(&self, state: &StoredState) -> Option<SourceTexts> {
        let it = self.decode_state(state).ok()??;
        Some(SourceTexts::of(
            it.json.as_bytes(),
            Some((&it.schema, it.message.as_deref())),
        ))
    }

    /// Returns an empty text unless there is a state with a schema.
    pub(super) fn typed_json(&self, state: Option<&StoredState>) -> String {
        let decoded = state.and_then(|it| self.decode_state(it).ok()?);
        decoded.map(|it| it.json).unwrap_or_default()
    }

    /// Returns `None` if the state has no schema.
    fn decode_state(&self, state: &StoredState) -> Result<Option<DecodedJson>, CodecError> {
        let header = state.schema_header.clone().map(|it| RecordHeader {
            key: RecordPart::Value.header().into(),
            value: Some(it),
        });
        let record = Record {
            offset: state.offset_min,
            timestamp: 0,
            key: None,
            value: Some(state.value.clone()),
            headers: Vec::from_iter(header),
        };
        let may_have_schema = matches!(
            self.function.value_format,
            PartFormat::Json | PartFormat::Schema
        ) || !self.function.target_schemas.is_empty();
        if !may_have_schema || schema_name(&record, RecordPart::Value).is_none() {
            return Ok(None);
        }
        // A value that the program has not changed has a schema of the source.
        let schemas = |target: &str, part, name| {
            let is_own = (self.is_in_subject)(target, part, name);
            (self.schemas)(if is_own { target } else { self.source }, part, name)
        };
        let decoded = decode(
            &schemas,
            &self.function.targets[0],
            &record,
            RecordPart::Value,
        )?;
        Ok(decoded.map(|it| self.with_defaults(it, &record)))
    }

    /// A state with an older version of an Avro schema gets the fields of the version with which the function writes, if it fits that.
    fn with_defaults(&self, stored: DecodedJson, record: &Record) -> DecodedJson {
        let converted = || {
            let name = SchemaName::Id(*self.function.target_schemas.values().next()?);
            if schema_name(record, RecordPart::Value) == Some(name) {
                return None;
            }
            let schema = (self.schemas)(&self.function.targets[0], RecordPart::Value, name).ok()?;
            if schema.type_name()? != stored.schema.type_name()? {
                return None;
            }
            let options = ExactOptions {
                source: Some(&stored.schema),
                resolves_fields: true,
                ..ExactOptions::default()
            };
            let payload = schema
                .encode_exact(&options, &stored.json, RESULTS_BYTES_MAX)
                .ok()?;
            let json = schema
                .render_as(JsonStyle::Exact, &payload, DECODED_BYTES_MAX)
                .ok()?;
            Some((schema, json))
        };
        match converted() {
            Some((schema, json)) => DecodedJson {
                schema,
                json,
                ..stored
            },
            None => stored,
        }
    }

    /// The record that the results of `original` write to the target, under this key, which had this state.
    ///
    /// # Errors
    /// There are several results, or one has another key or cannot be encoded.
    pub fn state_result(
        &self,
        original: &Record,
        (key, state): (&Bytes, Option<&StoredState>),
        results: &[FunctionResult],
    ) -> Result<Option<Record>, CodecError> {
        let invalid = |why: &str| Err(CodecError::Invalid(why.to_owned()));
        let result = match results {
            [] => return Ok(None),
            [result] => result,
            _ => return invalid("a stateful function must give at most one result for a record"),
        };
        let mut records = Vec::with_capacity(1);
        match result.key {
            ResultPart::Unchanged => self.outputs_after(state, original, results, &mut records)?,
            ResultPart::Equal => self.outputs_after(
                state,
                original,
                &[FunctionResult {
                    key: ResultPart::Unchanged,
                    ..result.clone()
                }],
                &mut records,
            )?,
            ResultPart::Null | ResultPart::Json(_) | ResultPart::Raw(_) => {
                return invalid(
                    "the result of a stateful function must keep the key: change only .value, or set the key with a stateless function before it",
                );
            }
        }
        Ok(records.pop().map(|(_, mut record)| {
            record.key = Some(key.clone());
            SourceStamp::of(original).put_on(&mut record);
            record
        }))
    }
}

fn text_of(state: &[u8]) -> Result<&str, CodecError> {
    str::from_utf8(state).map_err(|_| {
        CodecError::Invalid(
            "the state of the key is not valid UTF-8: use the format bytes".to_owned(),
        )
    })
}
