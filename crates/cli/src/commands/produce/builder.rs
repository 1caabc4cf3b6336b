//! Encodes keys and values, and makes a record from the JSON that `ottla consume --json` prints.

use std::borrow::Cow;
use std::time::Duration;

use clap::Args;
use ottla_record_formats::encode::PartEncoder;
use ottla_record_formats::envelope::{EnvelopePart, RecordEnvelope};
use ottla_record_formats::key_encodings::{KEY_VERSIONS_MAX, key_encodings};
use ottla_record_formats::{DataFormat, RecordPart, SchemaName, SchemaSource};
use tokio::time::timeout;

use crate::commands::schema::cache::SchemaCache;
use crate::failure::CommandError;

#[derive(Args, Debug, Default)]
#[command(next_help_heading = "Encoding")]
pub(super) struct EncodingArgs {
    /// Encode JSON values with the latest schema of the subject TOPIC-value, and keys with that of TOPIC-key if it
    /// exists
    #[arg(short, long)]
    encode: bool,

    /// Encode keys with this format [default: text]
    #[arg(long, value_name = "FORMAT", conflicts_with = "key_schema")]
    key_format: Option<DataFormat>,

    /// Encode values with this format [default: text]
    #[arg(long, value_name = "FORMAT", conflicts_with = "value_schema")]
    value_format: Option<DataFormat>,

    /// Encode keys with this schema: an ID, SUBJECT or SUBJECT:VERSION
    #[arg(long, value_name = "SCHEMA")]
    key_schema: Option<String>,

    /// Encode values with this schema: an ID, SUBJECT or SUBJECT:VERSION
    #[arg(long, value_name = "SCHEMA")]
    value_schema: Option<String>,

    /// The Protobuf message type of keys [default: the first in the schema]
    #[arg(long, value_name = "NAME")]
    key_message: Option<String>,

    /// The Protobuf message type of values [default: the first in the schema]
    #[arg(long, value_name = "NAME")]
    value_message: Option<String>,
}

/// The options for a key that has a schema, in a command that takes only a key.
#[derive(Args, Debug)]
#[command(next_help_heading = "Encoding")]
pub(in crate::commands) struct KeyEncodingArgs {
    /// Encode the key, which is JSON, with each version of the subject TOPIC-key that it matches
    #[arg(short, long, conflicts_with = "key_format")]
    encode: bool,

    /// Encode the key with this schema: an ID, SUBJECT or SUBJECT:VERSION
    #[arg(long, value_name = "SCHEMA", conflicts_with = "key_format")]
    key_schema: Option<String>,

    /// The Protobuf message type of the key [default: each that it matches]
    #[arg(long, value_name = "NAME")]
    key_message: Option<String>,
}

impl KeyEncodingArgs {
    pub(in crate::commands) fn encodes(&self) -> bool {
        self.encode
    }

    /// Returns the bytes that `ottla produce` would send, and then the other [encodings](key_encodings) of a key with a schema.
    pub(in crate::commands) async fn encodings(
        &self,
        topic: &str,
        key: &str,
        format: Option<DataFormat>,
        schemas: &mut SchemaCache,
    ) -> Result<Vec<Vec<u8>>, CommandError> {
        let args = EncodingArgs {
            key_format: format.or(self.encode.then_some(DataFormat::Schema)),
            key_schema: self.key_schema.clone(),
            key_message: self.key_message.clone(),
            ..EncodingArgs::default()
        };
        let encoder = args
            .encoder(topic, RecordPart::Key, schemas)
            .await?
            .unwrap_or(PartEncoder::Format(DataFormat::Text));
        let failed = |why: &str| CommandError::Failed(failure(RecordPart::Key, why));
        let PartEncoder::Schema(found, message) = encoder else {
            let encoded = encoder.encode(key.as_bytes()).map_err(|why| failed(&why))?;
            return Ok(vec![encoded.into()]);
        };
        let mut versions = vec![found];
        if self.key_schema.is_none() {
            let ids = schemas
                .ids_of(&format!("{topic}-key"), KEY_VERSIONS_MAX)
                .await?;
            let ids = ids.ok_or_else(|| {
                CommandError::Failed(format!(
                    "the subject {topic}-key has more than {KEY_VERSIONS_MAX} versions: choose one with --key-schema"
                ))
            })?;
            for id in ids.into_iter().rev() {
                if SchemaName::Id(id) != versions[0].name {
                    let found = schemas.named(&id.to_string()).await?;
                    versions.push(
                        found.ok_or_else(|| failed(&format!("schema {id} no longer exists")))?,
                    );
                }
            }
        }
        key_encodings(&versions, message.as_deref(), key).map_err(|why| failed(&why.to_string()))
    }
}

/// A record whose key and value are encoded.
#[derive(Default)]
pub(super) struct BuiltRecord<'a> {
    pub(super) partition: Option<i32>,
    pub(super) timestamp: Option<i64>,
    pub(super) key: Option<Cow<'a, [u8]>>,
    pub(super) value: Option<Cow<'a, [u8]>>,
    pub(super) headers: Vec<(String, Option<Vec<u8>>)>,
}

pub(super) struct RecordBuilder {
    topic: String,
    /// For the key and the value, if the options name one.
    encoders: [Option<PartEncoder>; 2],
    schemas: SchemaCache,
}

impl EncodingArgs {
    pub(super) fn names_value_format(&self) -> bool {
        self.encode
            || self.value_format.is_some()
            || self.value_schema.is_some()
            || self.value_message.is_some()
    }

    async fn encoder(
        &self,
        topic: &str,
        part: RecordPart,
        schemas: &mut SchemaCache,
    ) -> Result<Option<PartEncoder>, CommandError> {
        let (format, schema, message) = match part {
            RecordPart::Key => (self.key_format, &self.key_schema, &self.key_message),
            RecordPart::Value => (self.value_format, &self.value_schema, &self.value_message),
        };
        let is_asked_for =
            schema.is_some() || message.is_some() || format == Some(DataFormat::Schema);
        match format {
            Some(DataFormat::Schema) => {}
            Some(_) if message.is_some() => {
                return Err(CommandError::Usage(format!(
                    "--{}-message needs a schema as the format",
                    part.name()
                )));
            }
            None if is_asked_for || self.encode => {}
            _ => return Ok(format.map(PartEncoder::Format)),
        }
        let name = schema
            .clone()
            .unwrap_or_else(|| format!("{topic}-{}", part.name()));
        match schemas.named(&name).await? {
            Some(found) => Ok(Some(PartEncoder::Schema(found, message.clone()))),
            None if part == RecordPart::Key && !is_asked_for => Ok(None),
            None => Err(CommandError::Failed(format!(
                "the registry has no schema {name}: run `ottla schema register`, or choose another one with --{}-schema",
                part.name()
            ))),
        }
    }
}

impl RecordBuilder {
    /// `value_format` applies if the options name none.
    pub(super) async fn new(
        args: &EncodingArgs,
        topic: &str,
        value_format: Option<DataFormat>,
        mut schemas: SchemaCache,
    ) -> Result<RecordBuilder, CommandError> {
        let key = args.encoder(topic, RecordPart::Key, &mut schemas).await?;
        let value = args.encoder(topic, RecordPart::Value, &mut schemas).await?;
        let encoders = [key, value.or(value_format.map(PartEncoder::Format))];
        Ok(RecordBuilder {
            topic: topic.to_owned(),
            encoders,
            schemas,
        })
    }

    /// Fails if the topic's values have a schema. Call it before a value is sent for which the user has named no format.
    pub(super) async fn check_without_schema(&mut self) -> Result<(), CommandError> {
        const LOOKUP_MAX: Duration = Duration::from_secs(2);
        let subject = format!("{}-value", self.topic);
        // Many clusters have no registry that this user can read.
        if let Ok(Ok(Some(_))) = timeout(LOOKUP_MAX, Box::pin(self.schemas.named(&subject))).await {
            return Err(CommandError::Usage(format!(
                "nothing was sent, because consumers expect the schema of the subject {subject}: add --encode to use it, or \
                 --value-format text to send the values as they are"
            )));
        }
        Ok(())
    }

    /// Whether values are sent as they are.
    pub(super) fn is_verbatim(&self) -> bool {
        self.encoders[RecordPart::Value as usize]
            .as_ref()
            .is_none_or(PartEncoder::is_verbatim)
    }

    pub(super) fn encode<'a>(
        &self,
        part: RecordPart,
        input: Option<&'a [u8]>,
    ) -> Result<Option<Cow<'a, [u8]>>, String> {
        match (&self.encoders[part as usize], input) {
            (Some(encoder), Some(input)) => encoder
                .encode(input)
                .map(Some)
                .map_err(|why| failure(part, &why)),
            (_, input) => Ok(input.map(Cow::Borrowed)),
        }
    }

    pub(super) async fn read_envelope(
        &mut self,
        json: &[u8],
    ) -> Result<BuiltRecord<'static>, String> {
        let json = str::from_utf8(json)
            .map_err(|_| "the text is not valid UTF-8: save the input as UTF-8")?;
        let RecordEnvelope {
            partition,
            timestamp,
            mut headers,
            key,
            value,
        } = RecordEnvelope::read(json)?;
        self.schemas.make_room();
        let mut parts = [None, None];
        for (part, given) in [(RecordPart::Key, key), (RecordPart::Value, value)] {
            let is_json = matches!(given.format, Some(DataFormat::Json | DataFormat::Schema));
            let Some(input) = given.input(is_json) else {
                parts[part as usize] = given.bytes.map(Cow::Owned);
                continue;
            };
            let encoder = self
                .encoder_of(part, &given)
                .await
                .map_err(|why| failure(part, &why))?;
            if matches!(encoder, PartEncoder::Schema(..)) {
                // The schema's ID is in front of the data now.
                headers.retain(|it| it.0 != part.header());
            }
            let encoded = encoder
                .encode(input.as_bytes())
                .map_err(|why| failure(part, &why))?;
            parts[part as usize] = Some(Cow::Owned(encoded.into_owned()));
        }
        let [key, value] = parts;
        Ok(BuiltRecord {
            partition,
            timestamp: timestamp.filter(|it| *it >= 0),
            key,
            value,
            headers,
        })
    }

    /// The options take precedence over what the record says.
    async fn encoder_of(
        &mut self,
        part: RecordPart,
        given: &EnvelopePart<'_>,
    ) -> Result<PartEncoder, String> {
        // In the other languages, the schema and the JSON decide the type.
        let with_message = |found: ottla_record_formats::FoundSchema| {
            let is_protobuf = found.schema.schema_type() == ottla_schema::SchemaType::Protobuf;
            PartEncoder::Schema(found, given.message.clone().filter(|_| is_protobuf))
        };
        Ok(match (self.encoders[part as usize].clone(), given.schema) {
            (Some(PartEncoder::Schema(found, None)), _) => with_message(found),
            (Some(encoder), _) => encoder,
            (None, Some(name)) => {
                self.schemas.load(&self.topic, part, name).await;
                let found = self
                    .schemas
                    .find(&self.topic, part, name)
                    .map_err(|it| it.to_string())?;
                with_message(found)
            }
            (None, None) => PartEncoder::Format(given.format.unwrap_or_default()),
        })
    }
}

fn failure(part: RecordPart, why: &str) -> String {
    format!("the {} cannot be encoded: {why}", part.name())
}
