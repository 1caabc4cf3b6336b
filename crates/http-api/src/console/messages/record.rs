//! A record on a page: one line, which opens to show all of it.

use maud::{Html, html};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::schemas::{SubjectRights, readable_schema_key};
use ottla_client::admin::TransactionOutcome;
use ottla_client::text::quantities::format_bytes;
use ottla_record_formats::decode::data_of;
use ottla_record_formats::filter::RecordColumns;
use ottla_record_formats::json::{indented_json, split_value};
use ottla_record_formats::{
    Content, DecodeError, DecodedRecord, FoundSchema, RecordPart, SchemaName, SchemaSource,
};

use super::query::RECORD;
use crate::console::paths;
use crate::console::text::{DASH, number, shown, shown_lines, shown_message};
use crate::console::widgets::{Tone, badge, time};
use crate::record_schemas::ReadableSchemas;
use crate::routes::Admission;

/// Of a key, of a value, and of all headers.
pub(in crate::console) const SHOWN_BYTES_MAX: usize = 64 << 10;
/// Larger JSON is shown without colors, which make it several times as large.
const COLORED_BYTES_MAX: usize = 4 << 10;
const LINE_BYTES_MAX: usize = 200;
const HEADERS_MAX: usize = 64;

/// Showing it decodes it, which may block.
pub(in crate::console) struct ShownRecord<'a> {
    admission: &'a Admission,
    decoded: DecodedRecord<'a>,
    /// Whether it was read from its topic, and is not the copy in a dead letter.
    is_in_topic: bool,
}

impl SchemaSource for Admission {
    fn find(
        &self,
        topic: &str,
        part: RecordPart,
        name: SchemaName,
    ) -> Result<FoundSchema, DecodeError> {
        ReadableSchemas(rights_of(self)).find(topic, part, name)
    }
}

pub(super) fn rights_of(admission: &Admission) -> SubjectRights<'_> {
    SubjectRights {
        broker: &admission.services.broker,
        peer: &admission.caller.peer,
        api: "Console",
    }
}

impl<'a> ShownRecord<'a> {
    pub(in crate::console) fn new(admission: &'a Admission, decoded: DecodedRecord<'a>) -> Self {
        ShownRecord {
            admission,
            decoded,
            is_in_topic: false,
        }
    }

    pub(super) fn markup(
        mut self,
        outcome: TransactionOutcome,
        (is_open, columns): (bool, &RecordColumns),
        bytes_max: usize,
    ) -> Html {
        self.is_in_topic = true;
        let DecodedRecord {
            topic,
            partition,
            record,
            ..
        } = self.decoded;
        let position = format!("{partition}:{}", record.offset);
        let (mark, transaction) = match outcome {
            TransactionOutcome::NotTransactional => (None, None),
            TransactionOutcome::Committed => (None, Some("Committed")),
            TransactionOutcome::Aborted => (
                Some(badge(Tone::Bad, "aborted")),
                Some("Aborted. Consumers with read_committed skip this record."),
            ),
            TransactionOutcome::Undecided => (
                Some(badge(Tone::Warning, "open")),
                Some(
                    "This transaction or an earlier one is still open. Consumers with read_committed wait for it.",
                ),
            ),
        };
        let (authorizer, peer) = (
            &self.admission.services.broker.security.authorizer,
            &self.admission.caller.peer,
        );
        let may_write = authorizer.is_trial()
            || authorizer.allows(peer, Operation::Write, AclResource::AnyTopic);
        let resend = paths::with_query(
            &paths::action_on("resend-record", topic),
            &[(RECORD, &position)],
        );
        html! {
            details.record open[is_open] {
                summary {
                    (time(record.timestamp))
                    span title="Partition and offset" { (position) @if let Some(mark) = mark { " " (mark) } }
                    (self.key_line())
                    (self.cells(columns))
                }
                dl {
                    dt { "Position" } dd { "Partition " (partition) ", offset " (number(record.offset.0)) }
                    @if let Some(text) = transaction { dt { "Transaction" } dd { (text) } }
                    (self.fields(bytes_max))
                }
                .buttons {
                    a.button.small href=(paths::record(topic, partition, record.offset)) { "Link to this record" }
                    @if may_write { a.button.small href=(resend) { "Resend" } }
                }
            }
        }
    }

    pub(in crate::console) fn key_line(&self) -> Html {
        self.line(RecordPart::Key)
    }

    fn cells(&self, columns: &RecordColumns) -> Html {
        let cells = columns.cells(&self.decoded, LINE_BYTES_MAX);
        if cells.is_empty() {
            return self.line(RecordPart::Value);
        }
        html! {
            span.cells {
                @for (heading, cell) in columns.headings().zip(cells) {
                    code title=(shown(heading)) { (cell.map_or(DASH.to_owned(), |it| shown(&shown_lines(&it, LINE_BYTES_MAX).replace(['\n', '\t'], " ")))) }
                }
            }
        }
    }

    fn line(&self, part: RecordPart) -> Html {
        let decoded = self.decoded.part(part);
        let format = decoded
            .schema
            .as_ref()
            .map(|it| it.schema.schema_type().name());
        html! {
            @match excerpt(&decoded.content, LINE_BYTES_MAX) {
                Some(text) => code data-format=[format] { (shown(&text.replace(['\n', '\t'], " "))) },
                None => em.muted { "null" },
            }
        }
    }

    /// For a `dl`.
    pub(in crate::console) fn fields(&self, bytes_max: usize) -> Html {
        let headers = &self.decoded.record.headers;
        let header_bytes_max = bytes_max / headers.len().clamp(1, HEADERS_MAX) / 2;
        let text = |bytes| excerpt(&Content::of(bytes), header_bytes_max).unwrap_or_default();
        html! {
            dt { "Key" } dd { (self.part(RecordPart::Key, bytes_max)) }
            @if !headers.is_empty() {
                dt { "Headers" }
                dd {
                    @for header in headers.iter().take(HEADERS_MAX) {
                        pre {
                            (text(&header.key)) ": "
                            @match &header.value { Some(value) => (text(value)), None => em { "null" } }
                        }
                    }
                    @if headers.len() > HEADERS_MAX { small.muted { "and " (number(headers.len() - HEADERS_MAX)) " more" } }
                }
            }
            dt { "Value" } dd { (self.part(RecordPart::Value, bytes_max)) }
        }
    }

    fn part(&self, part: RecordPart, bytes_max: usize) -> Html {
        let decoded = self.decoded.part(part);
        let Some(stored) = data_of(self.decoded.record, part) else {
            return html! { em.muted { "null" } };
        };
        let json = decoded.content.json().and_then(|_| decoded.content.text());
        let json = json.map(|it| indented_json(&it, bytes_max));
        let text = match &json {
            Some(json) => shown_lines(json, bytes_max),
            None => excerpt(&decoded.content, bytes_max).unwrap_or_default(),
        };
        // The script fetches what the page has cut or escaped.
        let source =
            (text.len() >= bytes_max || text.contains("\\u{")).then(|| self.text_link(part));
        html! {
            pre {
                @match &json {
                    Some(json) if json.len() <= COLORED_BYTES_MAX.min(bytes_max / 8) => (colored(json)),
                    _ => (text),
                }
            }
            .about {
                small.muted { (format_bytes(stored.len() as f64)) }
                @if let Some(found) = &decoded.schema { (self.schema_badge(part, found)) }
                @if let Some(why) = &decoded.problem { small.muted { "Not decoded: " (shown_message(&why.to_string())) } }
                @if source.is_none() || self.is_in_topic { button.small type="button" data-copy=(source.unwrap_or_default()) { "Copy" } }
            }
        }
    }

    fn text_link(&self, part: RecordPart) -> String {
        let DecodedRecord {
            topic,
            partition,
            record,
            formats,
            ..
        } = &self.decoded;
        let position = format!("{partition}:{}", record.offset);
        let query = [
            (RECORD, &*position),
            ("format", part.name()),
            ("key-format", formats.key.name()),
            ("value-format", formats.value.name()),
        ];
        paths::with_query(&(paths::topic(topic) + "/export"), &query)
    }

    /// It links to a version that has this schema, if the visitor may see one.
    fn schema_badge(&self, part: RecordPart, found: &FoundSchema) -> Html {
        let (rights, label) = (
            rights_of(self.admission),
            shown(&self.decoded.part(part).schema_label().unwrap_or_default()).to_string(),
        );
        let image = rights.broker.metadata_cache.current();
        let key = readable_schema_key(
            rights,
            image.registry(),
            self.decoded.topic,
            part,
            found.name,
        );
        let mut versions = key.iter().flat_map(|it| image.registry().versions_with(it));
        html! {
            @match versions.find(|(subject, it)| !it.is_deleted && rights.shows(subject)) {
                Some((subject, it)) => {
                    a.badge href=(paths::with_query(&paths::subject(subject.as_str()), &[("version", &it.version.to_string())])) { (label) }
                },
                None => (badge(Tone::Plain, &label)),
            }
        }
    }
}

/// The beginning of the content, escaped for `pre`; `None` for null.
fn excerpt(content: &Content<'_>, length_max: usize) -> Option<String> {
    let text = match content {
        Content::Bytes(bytes) => Content::Bytes(&bytes[..bytes.len().min(length_max + 1)])
            .text()?
            .into_owned()
            .into(),
        _ => content.text()?,
    };
    Some(shown_lines(&text, length_max))
}

/// Indented JSON with a class for each name, string and other value.
fn colored(json: &str) -> Html {
    let (mut pieces, mut rest) = (Vec::new(), json);
    while let Some(start) =
        rest.find(|it: char| !it.is_ascii_whitespace() && !"{}[],:".contains(it))
    {
        let Some((value, after)) = split_value(&rest[start..]) else {
            break;
        };
        let class = match (value.starts_with('"'), after.starts_with(':')) {
            (true, true) => "json-name",
            (true, false) => "json-string",
            (false, _) => "json-number",
        };
        pieces.push((&rest[..start], class, value));
        rest = after;
    }
    let text = |text| shown_lines(text, usize::MAX);
    html! { @for (before, class, value) in pieces { (before) span class=(class) { (text(value)) } } (text(rest)) }
}
