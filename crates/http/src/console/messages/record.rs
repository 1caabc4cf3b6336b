//! A record on a page: one line, which opens to show all of it. Keys and values that name a schema are shown as JSON.

use std::cell::OnceCell;

use maud::{Markup, html};
use ottla_broker_state::schemas::{
    RecordPart, RenderError, RenderedPart, SubjectRights, render_record_part,
};
use ottla_client::text::quantities::format_bytes;
use ottla_client::text::timestamps::format_timestamp;
use ottla_protocol::records::Record;

use crate::console::text::{DASH, indented_json, number, shown, shown_lines, shown_message};
use crate::console::widgets::{Tone, badge};
use crate::routes::Admission;

/// Of a key, of a value, and of all headers.
pub(in crate::console) const SHOWN_BYTES_MAX: usize = 64 << 10;
const DECODED_BYTES_MAX: usize = 4 << 20;
const LINE_BYTES_MAX: usize = 200;
const HEADERS_MAX: usize = 64;

/// Decodes when it is first asked, which may block.
pub(in crate::console) struct DecodedRecord<'a> {
    admission: &'a Admission,
    topic: &'a str,
    pub(super) record: &'a Record,
    rendered: [OnceCell<Result<RenderedPart, RenderError>>; 2],
}

impl<'a> DecodedRecord<'a> {
    pub(in crate::console) fn new(
        admission: &'a Admission,
        topic: &'a str,
        record: &'a Record,
    ) -> Self {
        let rendered = Default::default();
        DecodedRecord {
            admission,
            topic,
            record,
            rendered,
        }
    }

    pub(super) fn key(&self) -> Option<&[u8]> {
        self.readable(RecordPart::Key)
    }

    pub(super) fn value(&self) -> Option<&[u8]> {
        self.readable(RecordPart::Value)
    }

    fn stored(&self, part: RecordPart) -> Option<&[u8]> {
        match part {
            RecordPart::Key => self.record.key.as_deref(),
            RecordPart::Value => self.record.value.as_deref(),
        }
    }

    fn rendered(&self, part: RecordPart, bytes: &[u8]) -> &Result<RenderedPart, RenderError> {
        self.rendered[part as usize].get_or_init(|| {
            let rights = SubjectRights {
                broker: &self.admission.services.broker,
                peer: &self.admission.caller.peer,
                api: "Console",
            };
            render_record_part(
                rights,
                self.topic,
                part,
                &self.record.headers,
                bytes,
                DECODED_BYTES_MAX,
            )
        })
    }

    fn readable(&self, part: RecordPart) -> Option<&[u8]> {
        let bytes = self.stored(part)?;
        Some(
            self.rendered(part, bytes)
                .as_ref()
                .map_or(bytes, |it| it.json.as_bytes()),
        )
    }

    pub(super) fn markup(&self, partition: i32, bytes_max: usize) -> Markup {
        html! {
            details.record {
                summary {
                    (time(self.record.timestamp))
                    span title="Partition and offset" { (partition) ":" (self.record.offset.0) }
                    (self.key_line())
                    (line(self.value()))
                }
                dl {
                    dt { "Position" } dd { "Partition " (partition) ", offset " (number(self.record.offset.0)) }
                    (self.fields(bytes_max))
                }
            }
        }
    }

    pub(in crate::console) fn key_line(&self) -> Markup {
        line(self.key())
    }

    /// For a `dl`.
    pub(in crate::console) fn fields(&self, bytes_max: usize) -> Markup {
        let headers = &self.record.headers;
        let header_bytes_max = bytes_max / headers.len().clamp(1, HEADERS_MAX) / 2;
        html! {
            dt { "Key" } dd { (self.part(RecordPart::Key, bytes_max)) }
            @if !headers.is_empty() {
                dt { "Headers" }
                dd {
                    @for header in headers.iter().take(HEADERS_MAX) {
                        pre {
                            (text(&header.key, header_bytes_max)) ": "
                            @match &header.value { Some(value) => (text(value, header_bytes_max)), None => em { "null" } }
                        }
                    }
                    @if headers.len() > HEADERS_MAX { small.muted { "and " (number(headers.len() - HEADERS_MAX)) " more" } }
                }
            }
            dt { "Value" } dd { (self.part(RecordPart::Value, bytes_max)) }
        }
    }

    fn part(&self, part: RecordPart, bytes_max: usize) -> Markup {
        let Some((stored, bytes)) = self.stored(part).zip(self.readable(part)) else {
            return html! { em.muted { "null" } };
        };
        let json = std::str::from_utf8(bytes).ok();
        let json = json.filter(|it| serde_json::from_str::<serde::de::IgnoredAny>(it).is_ok());
        html! {
            pre {
                @match json {
                    Some(json) => (shown_lines(&indented_json(json, bytes_max), bytes_max)),
                    None => (text(bytes, bytes_max)),
                }
            }
            small.muted { (format_bytes(stored.len() as f64)) " " }
            @match self.rendered(part, stored) {
                Ok(it) => (badge(Tone::Plain, &format!("{} schema {}", it.schema_type.name(), it.schema.id))),
                Err(RenderError::NoSchema) => {},
                Err(why) => small.muted { "Not decoded: " (shown_message(&why.to_string())) },
            }
        }
    }
}

pub(in crate::console) fn time(timestamp: i64) -> Markup {
    html! { time { @if timestamp < 0 { (DASH) } @else { (format_timestamp(timestamp)) } } }
}

fn line(bytes: Option<&[u8]>) -> Markup {
    html! {
        @match bytes {
            Some(bytes) => code { (shown(&text(bytes, LINE_BYTES_MAX).replace(['\n', '\t'], " "))) },
            None => em.muted { "null" },
        }
    }
}

/// Bytes that are no UTF-8 become `\xff`.
fn text(bytes: &[u8], bytes_max: usize) -> String {
    let mut text = String::new();
    for chunk in bytes[..bytes.len().min(bytes_max)].utf8_chunks() {
        text += &shown_lines(chunk.valid(), usize::MAX);
        text += &chunk.invalid().escape_ascii().to_string();
    }
    if bytes.len() > bytes_max {
        text + "…"
    } else {
        text
    }
}
