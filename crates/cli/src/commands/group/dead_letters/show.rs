//! `ottla group dead-letters show`.

use clap::Args;
use ottla_dead_letters::{Letter, LetterPlace, LetterState, parse_place};
use ottla_protocol::records::Record;
use ottla_record_formats::decode::schema_reference;
use ottla_record_formats::{DecodedRecord, RecordFormats};
use ottla_schema::RecordPart;
use serde_json::{Map, Value};

use super::options::open_queue;
use super::text::{letter_json, shown};
use crate::commands::group::positions::number_or_dash;
use crate::commands::schema::cache::SchemaCache;
use crate::commands::schema::registry::RegistryUrlArg;
use crate::connect::ConnectArgs;
use crate::encoding::insert_bytes;
use crate::failure::CommandError;
use crate::output::Output;
use crate::timestamps::format_timestamp;

const FIELD_BYTES_MAX: usize = 4096;
const HEADERS_MAX: usize = 100;

/// Show one dead letter: why the record failed, and its key, value and headers
///
/// If the dead letter has no copy of the record, the record is read from its original topic. Keys and values with a
/// schema are decoded, and long fields are truncated, unless you use --json.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla group dead-letters show mailers 0:17
  ottla group dead-letters show mailers 0:17 --json | jq -r .value")]
pub(crate) struct ShowLetterArgs {
    /// The group ID; that of a job is ottla.job.NAME
    #[arg(value_name = "GROUP")]
    group: String,

    /// The position of the dead letter, as shown by `list`
    #[arg(value_name = "PARTITION:OFFSET", value_parser = parse_place)]
    letter: LetterPlace,

    /// Print a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,

    #[command(flatten)]
    registry: RegistryUrlArg,
}

impl ShowLetterArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let mut queue = open_queue(&self.connect, &self.group).await?;
        let letter = queue.letter_at(self.letter).await?.ok_or_else(|| {
            CommandError::Failed(format!(
                "{} has no dead letter for group {} at {}",
                queue.topic, self.group, self.letter
            ))
        })?;
        let state = queue.state(&letter);
        let record = queue.record_of(&letter).await?;
        if record.is_none() {
            message!(
                "warning: cannot show the original record: it is no longer in its topic, and the dead letter has \
                 no copy of it"
            );
        }
        let mut output = Output::new();
        if self.json {
            let mut object = letter_json(&letter, state);
            object.extend(record.iter().flat_map(record_json));
            output.json(&object)?;
        } else {
            let mut record = record;
            let mut schemas = SchemaCache::new(&queue.client, &self.connect, &self.registry);
            let mut labels = Vec::new();
            if let Some(record) = &mut record {
                labels = decode(&mut schemas, &letter, record).await;
            }
            for (name, text) in fields(&letter, state, record.as_ref())
                .into_iter()
                .chain(labels)
            {
                output.line(&format!("{name:<12}{text}"))?;
            }
        }
        Ok(output.finish()?)
    }
}

/// Replaces each part that has a schema with its JSON. Returns the fields that name the schemas.
async fn decode(
    schemas: &mut SchemaCache,
    letter: &Letter,
    record: &mut Record,
) -> Vec<(&'static str, String)> {
    let (topic, mut labels) = (&*letter.partition.topic, Vec::new());
    for (part, field) in [
        (RecordPart::Key, "key type"),
        (RecordPart::Value, "value type"),
    ] {
        let Some((name, _)) = schema_reference(record, part) else {
            continue;
        };
        schemas.load(topic, part, name).await;
        let stored = record.clone();
        let decoded = DecodedRecord::new((topic, 0), &stored, RecordFormats::default(), schemas);
        let decoded = decoded.part(part);
        if let Some((label, json)) = decoded.schema_label().zip(decoded.content.text()) {
            labels.push((field, shown(Some(label.as_bytes()), FIELD_BYTES_MAX)));
            let data = Some(json.into_owned().into());
            match part {
                RecordPart::Key => record.key = data,
                RecordPart::Value => record.value = data,
            }
        }
    }
    labels
}

fn record_json(record: &Record) -> Map<String, Value> {
    let pair = |key: Option<&[u8]>, value: Option<&[u8]>| {
        let mut object = Map::new();
        insert_bytes(&mut object, "key", key);
        insert_bytes(&mut object, "value", value);
        object
    };
    let mut object = pair(record.key.as_deref(), record.value.as_deref());
    let headers = record
        .headers
        .iter()
        .map(|it| pair(Some(&it.key), it.value.as_deref()));
    object.insert("headers".to_owned(), headers.collect());
    object
}

fn fields(
    letter: &Letter,
    state: LetterState,
    record: Option<&Record>,
) -> Vec<(&'static str, String)> {
    let bytes = |bytes: Option<&[u8]>| shown(bytes, FIELD_BYTES_MAX);
    let text = |text: &str| bytes(Some(text.as_bytes()));
    let mut fields = vec![
        ("letter", letter.place.to_string()),
        ("time", format_timestamp(letter.record.timestamp)),
        ("record", text(&letter.origin())),
        ("state", state.name().to_owned()),
        ("deliveries", number_or_dash(letter.deliveries)),
        ("cause", text(&letter.cause)),
        ("reason", text(&letter.reason)),
    ];
    if let Some(record) = record {
        fields.push(("key", bytes(record.key.as_deref())));
        for header in record.headers.iter().take(HEADERS_MAX) {
            fields.push((
                "header",
                format!(
                    "{}={}",
                    bytes(Some(&header.key)),
                    bytes(header.value.as_deref())
                ),
            ));
        }
        if record.headers.len() > HEADERS_MAX {
            fields.push(("header", format!("… ({} headers)", record.headers.len())));
        }
        fields.push(("value", bytes(record.value.as_deref())));
    }
    fields
}
