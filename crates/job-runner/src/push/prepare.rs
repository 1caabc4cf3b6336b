//! Decides whether a record is sent, and builds its request. All calls may block.

use std::sync::Arc;

use aws_lc_rs::digest;
use ottla_job_rules::function::codec::{SchemaLookup, WebhookBody, webhook_body};
use ottla_job_rules::push::request::record_headers;
use ottla_job_rules::redriven::{RecordOrigin, as_in_source};
use ottla_protocol::TopicId;
use ottla_protocol::extensions::job_definition::{PartFormat, PushDefinition};
use ottla_protocol::records::Record;
use ottla_record_formats::decode::schema_reference;
use ottla_record_formats::{
    DataFormat, DecodeError, DecodedRecord, FoundSchema, RecordFilter, RecordFormats, SchemaSource,
};
use ottla_schema::{RecordPart, SchemaName};

use super::target::PushRequest;

/// How the records of one topic become requests.
pub(super) struct RequestRules {
    /// The source of the subscription, also if the records come from its redrive topic.
    source: Arc<str>,
    input_id: TopicId,
    is_redrive: bool,
    format: PartFormat,
    requires_json: bool,
    filter: RecordFilter,
}

struct Schemas<'a>(SchemaLookup<'a>);

impl SchemaSource for Schemas<'_> {
    fn find(
        &self,
        topic: &str,
        part: RecordPart,
        name: SchemaName,
    ) -> Result<FoundSchema, DecodeError> {
        let schema = (self.0)(topic, part, name).map_err(DecodeError::WrongFormat)?;
        Ok(FoundSchema { name, schema })
    }
}

/// # Errors
/// The expression is invalid.
pub(super) fn parse_filter(definition: &PushDefinition) -> Result<RecordFilter, String> {
    let expression = definition.filter.as_deref().map(str::parse).transpose();
    let expression = expression.map_err(|why| format!("the filter is invalid: {why}"))?;
    Ok(RecordFilter::new(None, None, [], expression))
}

impl RequestRules {
    pub(super) fn new(
        definition: &PushDefinition,
        source: Arc<str>,
        (input_id, is_redrive): (TopicId, bool),
    ) -> Result<RequestRules, String> {
        Ok(RequestRules {
            source,
            input_id,
            is_redrive,
            format: definition.value_format,
            requires_json: definition.requires_json,
            filter: parse_filter(definition)?,
        })
    }

    /// Returns `None` if the filter leaves the record out. The error is the reason for its dead letter.
    pub(super) fn request(
        &self,
        schemas: SchemaLookup<'_>,
        (partition, attempt): (i32, i16),
        record: &Record,
    ) -> Result<Option<PushRequest>, String> {
        // A redriven record keeps its ID, so that the endpoint recognizes one that it has processed after all.
        let origin = self.is_redrive.then(|| RecordOrigin::of(record)).flatten();
        let topic_id = origin.as_ref().and_then(|it| it.topic_id.clone());
        let topic_id = topic_id.unwrap_or_else(|| self.input_id.to_string());
        let (partition, offset) =
            origin.map_or((partition, record.offset), |it| (it.partition, it.offset));
        let moved = self.is_redrive.then(|| as_in_source(record));
        let record = moved.as_ref().unwrap_or(record);
        if !self.is_selected(schemas, partition, record)? {
            return Ok(None);
        }
        let body = self.body(schemas, record)?;
        let kind = (body.format, body.message.as_deref());
        Ok(Some(PushRequest {
            id: format!(
                "{topic_id}_{partition}_{offset}_{:016x}",
                fingerprint(record)
            ),
            headers: record_headers((&self.source, partition), record, kind, attempt)?,
            body: body.content,
        }))
    }

    /// A record that the filter cannot read is never left out silently.
    fn is_selected(
        &self,
        schemas: SchemaLookup<'_>,
        partition: i32,
        record: &Record,
    ) -> Result<bool, String> {
        if self.filter.is_empty() {
            return Ok(true);
        }
        let value = match self.format_of(record) {
            PartFormat::Json => DataFormat::Json,
            PartFormat::Schema => DataFormat::Schema,
            PartFormat::Text | PartFormat::Bytes => DataFormat::Auto,
        };
        let (formats, schemas) = (
            RecordFormats {
                key: DataFormat::Auto,
                value,
            },
            Schemas(schemas),
        );
        let decoded = DecodedRecord::new((&self.source, partition), record, formats, &schemas);
        let is_selected = match record.value {
            Some(_) => self.filter.matches(&decoded),
            None => self.filter.may_have_matched(&decoded),
        };
        let problem = decoded.problems().next().filter(|_| !is_selected);
        problem.map_or(Ok(is_selected), |(part, why)| {
            Err(format!("the filter cannot read the {}: {why}", part.name()))
        })
    }

    /// The first schema of a topic can be younger than its subscription, or have a subject of another name.
    fn format_of(&self, record: &Record) -> PartFormat {
        let is_default = self.format == PartFormat::Json && !self.requires_json;
        if is_default && schema_reference(record, RecordPart::Value).is_some() {
            PartFormat::Schema
        } else {
            self.format
        }
    }

    /// A subscription that has JSON only as its default also sends other values, but does not call them JSON.
    fn body(&self, schemas: SchemaLookup<'_>, record: &Record) -> Result<WebhookBody, String> {
        let in_format = |format| webhook_body(schemas, &self.source, record, format);
        let format = self.format_of(record);
        let is_lenient = format == PartFormat::Json && !self.requires_json;
        let mut body = in_format(format);
        if is_lenient {
            body = body
                .or_else(|_| in_format(PartFormat::Text))
                .or_else(|_| in_format(PartFormat::Bytes));
        }
        body.map_err(|why| why.to_string())
    }
}

/// Tells a record from one that had its offset before a recovery or a failover.
fn fingerprint(record: &Record) -> u64 {
    let mut hash = digest::Context::new(&digest::SHA256);
    hash.update(&record.timestamp.to_be_bytes());
    for part in [&record.key, &record.value] {
        let length = part.as_ref().map_or(u64::MAX, |it| it.len() as u64);
        hash.update(&length.to_be_bytes());
        hash.update(part.as_deref().unwrap_or_default());
    }
    let hash = hash.finish();
    u64::from_be_bytes(*hash.as_ref().first_chunk().expect("a hash has 32 bytes"))
}

#[cfg(test)]
mod tests {
    use ottla_job_rules::redriven::{REDRIVEN_FROM, REDRIVEN_TOPIC_ID};
    use ottla_protocol::Offset;
    use ottla_protocol::records::RecordHeader;

    use super::*;

    fn request(
        change: impl FnOnce(&mut PushDefinition),
        is_redrive: bool,
        value: &'static str,
    ) -> Result<Option<PushRequest>, String> {
        let mut definition = PushDefinition {
            url: String::new(),
            concurrency: 1,
            timeout_ms: 1,
            value_format: PartFormat::Json,
            requires_json: false,
            filter: None,
            oauth: None,
        };
        change(&mut definition);
        let headers =
            [(REDRIVEN_FROM, "in-2@17"), (REDRIVEN_TOPIC_ID, "old")].map(|it| RecordHeader {
                key: it.0.into(),
                value: Some(it.1.into()),
            });
        let record = Record {
            offset: Offset(4),
            timestamp: 1,
            key: None,
            value: Some(value.into()),
            headers: headers.into(),
        };
        let rules = RequestRules::new(&definition, "in".into(), (TopicId::ZERO, is_redrive))?;
        rules.request(
            &|_, _, _| Err("it is not registered".to_owned()),
            (0, 1),
            &record,
        )
    }

    #[test]
    fn only_json_is_sent_as_json() {
        let content_type = |value| {
            let headers = request(|_| {}, false, value).unwrap().unwrap().headers;
            headers
                .into_iter()
                .find(|it| it.0 == "content-type")
                .unwrap()
                .1
        };
        assert_eq!(content_type("1"), "application/json");
        assert!(content_type("not json").starts_with("text/plain"));
        assert!(request(|it| it.requires_json = true, false, "not json").is_err());
        assert!(
            request(|_| {}, false, "\0\0\0\0\x01a")
                .is_err_and(|it| it.contains("it is not registered"))
        );
    }

    #[test]
    fn a_filter_leaves_out_only_what_it_can_read() {
        let is_sent = |value| {
            request(|it| it.filter = Some(".total > 5".to_owned()), false, value)
                .map(|it| it.is_some())
        };
        assert_eq!(is_sent(r#"{"total":6}"#), Ok(true));
        assert_eq!(is_sent(r#"{"total":5}"#), Ok(false));
        for unreadable in ["\0\0\0\0\x01a", r#"{"n":oops,"total":6}"#] {
            let error = is_sent(unreadable).unwrap_err();
            assert!(
                error.contains("the filter cannot read the value"),
                "{error}"
            );
        }
    }

    #[test]
    fn only_a_record_from_the_redrive_topic_has_the_id_of_its_original() {
        let id = |is_redrive| request(|_| {}, is_redrive, "1").unwrap().unwrap().id;
        assert!(id(true).starts_with("old_2_17_"));
        assert!(id(false).starts_with(&format!("{}_0_4_", TopicId::ZERO)));
    }

    #[test]
    fn another_record_at_the_same_offset_has_another_id() {
        let id = |value| request(|_| {}, false, value).unwrap().unwrap().id;
        assert_eq!(id("1"), id("1"));
        assert_ne!(id("1"), id("2"));
    }
}
