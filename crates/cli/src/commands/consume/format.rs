//! Formats a record: by a template with kcat's tokens, as JSON, as CSV, or for people.
//!
//! | token | what |
//! |---|---|
//! | `%s` `%S` | value, its size (−1 if null) |
//! | `%k` `%K` | key, its size (−1 if null) |
//! | `%t` `%p` `%o` | topic, partition, offset |
//! | `%T` | timestamp, milliseconds since the epoch |
//! | `%h` | headers, `name=value` joined by commas |
//! | `%%` | a percent sign |
//! | `\n` `\r` `\t` `\0` `\\` | line feed, carriage return, tab, NUL, backslash |

use std::io::Write;

use ottla_protocol::records::Record;
use ottla_record_formats::envelope::{write_decoded, write_raw};
use ottla_record_formats::json::indented_json;
use ottla_record_formats::table::write_csv;
use ottla_record_formats::{Content, DecodedRecord, RecordPart};

use crate::escape::{escaped, escaped_lines};
use crate::timestamps::format_timestamp_ms;

/// Of the indented JSON of one key or value.
const INDENTED_BYTES_MAX: usize = 64 << 20;
/// The text for a null key or value.
const NULL: &[u8] = b"null";

#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum RecordFormat {
    Template(Vec<FormatToken>),
    Json,
    Csv,
    Pretty,
}

/// How keys and values are printed by a template and as JSON. The other formats always decode them.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum PartStyle {
    Raw,
    Decoded,
    /// For a terminal.
    DecodedAndEscaped,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum FormatToken {
    Text(Vec<u8>),
    Value,
    ValueSize,
    Key,
    KeySize,
    Topic,
    Partition,
    Offset,
    Timestamp,
    Headers,
}

pub(super) fn parse_template(text: &str) -> Result<RecordFormat, String> {
    if text == "json" {
        return Ok(RecordFormat::Json);
    }
    let mut pieces = Vec::new();
    let mut plain = Vec::new();
    let mut rest = text.chars();
    while let Some(symbol) = rest.next() {
        let piece = match symbol {
            '%' => match token(rest.next())? {
                Some(piece) => piece,
                None => {
                    plain.push(b'%');
                    continue;
                }
            },
            '\\' => {
                plain.push(escape_sequence(rest.next())?);
                continue;
            }
            other => {
                plain.extend_from_slice(other.encode_utf8(&mut [0; 4]).as_bytes());
                continue;
            }
        };
        if !plain.is_empty() {
            pieces.push(FormatToken::Text(std::mem::take(&mut plain)));
        }
        pieces.push(piece);
    }
    if pieces.is_empty() {
        return Err("the template has no token, such as %s for the value; for other formats, use --json, --csv or --pretty".to_owned());
    }
    if !plain.is_empty() {
        pieces.push(FormatToken::Text(plain));
    }
    Ok(RecordFormat::Template(pieces))
}

/// The token after a percent sign; `None` is the sign itself.
fn token(symbol: Option<char>) -> Result<Option<FormatToken>, String> {
    Ok(Some(match symbol {
        Some('s') => FormatToken::Value,
        Some('S') => FormatToken::ValueSize,
        Some('k') => FormatToken::Key,
        Some('K') => FormatToken::KeySize,
        Some('t') => FormatToken::Topic,
        Some('p') => FormatToken::Partition,
        Some('o') => FormatToken::Offset,
        Some('T') => FormatToken::Timestamp,
        Some('h') => FormatToken::Headers,
        Some('v') => return Err("unknown format token %v; the value is %s".to_owned()),
        Some('%') => return Ok(None),
        Some(other) => {
            return Err(format!(
                "unknown format token %{other}; valid tokens are %s %S %k %K %t %p %o %T %h and %%"
            ));
        }
        None => {
            return Err("the template ends with a single %: use %% for a percent sign".to_owned());
        }
    }))
}

fn escape_sequence(symbol: Option<char>) -> Result<u8, String> {
    match symbol {
        Some('n') => Ok(b'\n'),
        Some('r') => Ok(b'\r'),
        Some('t') => Ok(b'\t'),
        Some('0') => Ok(0),
        Some('\\') => Ok(b'\\'),
        Some(other) => Err(format!(
            "unknown escape sequence \\{other}; valid escapes are \\n \\r \\t \\0 and \\\\"
        )),
        None => Err("the template ends with a single \\: use \\\\ for a backslash".to_owned()),
    }
}

impl RecordFormat {
    /// Appends the record to `out`.
    pub(super) fn write(&self, decoded: &DecodedRecord<'_>, style: PartStyle, out: &mut Vec<u8>) {
        match self {
            RecordFormat::Template(pieces) => {
                pieces.iter().for_each(|it| it.write(decoded, style, out))
            }
            RecordFormat::Json if style == PartStyle::Raw => {
                write_raw((decoded.topic, decoded.partition), decoded.record, out)
            }
            RecordFormat::Json => write_decoded(decoded, out),
            RecordFormat::Csv if style == PartStyle::DecodedAndEscaped => {
                let mut row = Vec::new();
                self.write(decoded, PartStyle::Decoded, &mut row);
                let row = String::from_utf8_lossy(row.strip_suffix(b"\r\n").unwrap_or(&row));
                out.extend_from_slice((escaped_lines(&row) + "\r\n").as_bytes());
            }
            RecordFormat::Csv => write_csv(
                decoded,
                &format_timestamp_ms(decoded.record.timestamp),
                &[],
                out,
            ),
            RecordFormat::Pretty => out.extend_from_slice(pretty(decoded).as_bytes()),
        }
    }
}

impl FormatToken {
    fn write(&self, decoded: &DecodedRecord<'_>, style: PartStyle, out: &mut Vec<u8>) {
        let record = decoded.record;
        let size = |field: Option<&[u8]>| field.map_or(-1, |bytes| bytes.len() as i64);
        let mut write_part = |part, stored: Option<&[u8]>| match style {
            PartStyle::Raw => out.extend_from_slice(stored.unwrap_or(NULL)),
            PartStyle::Decoded | PartStyle::DecodedAndEscaped => {
                match decoded.part(part).content.text() {
                    Some(text) if style == PartStyle::Decoded => {
                        out.extend_from_slice(text.as_bytes())
                    }
                    Some(text) => out.extend_from_slice(escaped_lines(&text).as_bytes()),
                    None => out.extend_from_slice(NULL),
                }
            }
        };
        let number = match self {
            FormatToken::Value => return write_part(RecordPart::Value, record.value.as_deref()),
            FormatToken::Key => return write_part(RecordPart::Key, record.key.as_deref()),
            FormatToken::Text(text) => return out.extend_from_slice(text),
            FormatToken::Topic => return out.extend_from_slice(decoded.topic.as_bytes()),
            FormatToken::Headers if style == PartStyle::DecodedAndEscaped => {
                return out.extend_from_slice(shown(&headers(record)).as_bytes());
            }
            FormatToken::Headers => return out.extend(headers(record)),
            FormatToken::ValueSize => size(record.value.as_deref()),
            FormatToken::KeySize => size(record.key.as_deref()),
            FormatToken::Partition => decoded.partition.into(),
            FormatToken::Offset => record.offset.0,
            FormatToken::Timestamp => record.timestamp,
        };
        write!(out, "{number}").expect("a vector takes all");
    }
}

fn shown(bytes: &[u8]) -> String {
    escaped(&Content::of(bytes).text().unwrap_or_default())
}

/// Several lines, with indented JSON, and an empty line at the end.
fn pretty(decoded: &DecodedRecord<'_>) -> String {
    let DecodedRecord {
        topic,
        partition,
        record,
        ..
    } = decoded;
    let mut lines = vec![format!(
        "{topic}-{partition}, offset {}, {}",
        record.offset,
        format_timestamp_ms(record.timestamp)
    )];
    let part_line = |part: RecordPart| {
        let decoded = decoded.part(part);
        let text = match (decoded.content.text(), decoded.content.json()) {
            (Some(text), Some(_)) => indented_json(&text, INDENTED_BYTES_MAX),
            (text, _) => text.map_or("null".to_owned(), String::from),
        };
        let note = match (decoded.schema_label(), &decoded.problem) {
            (Some(label), _) => format!(" ({label})"),
            (None, Some(problem)) => format!(" (not decoded: {problem})"),
            (None, None) => String::new(),
        };
        escaped_lines(&format!("  {}{note}: {text}", part.name())).replace('\n', "\n  ")
    };
    lines.push(part_line(RecordPart::Key));
    let header_line = |it: &ottla_protocol::records::RecordHeader| {
        format!(
            "  header {}: {}",
            shown(&it.key),
            shown(it.value.as_deref().unwrap_or(NULL))
        )
    };
    lines.extend(record.headers.iter().map(header_line));
    lines.push(part_line(RecordPart::Value));
    lines.join("\n") + "\n\n"
}

fn headers(record: &Record) -> Vec<u8> {
    let header = |header: &ottla_protocol::records::RecordHeader| {
        [
            header.key.as_ref(),
            b"=",
            header.value.as_deref().unwrap_or(NULL),
        ]
        .concat()
    };
    let headers: Vec<Vec<u8>> = record.headers.iter().map(header).collect();
    headers.join(&b',')
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use ottla_protocol::Offset;
    use ottla_protocol::records::RecordHeader;
    use ottla_record_formats::{DecodeError, FoundSchema, RecordFormats, SchemaName, SchemaSource};

    use super::*;

    fn record() -> Record {
        let header = |key: &'static str, value: Option<&'static str>| RecordHeader {
            key: key.into(),
            value: value.map(Bytes::from),
        };
        Record {
            offset: Offset(42),
            timestamp: 1000,
            key: None,
            value: Some("v".into()),
            headers: vec![header("a", Some("1")), header("b", None)],
        }
    }

    struct NoSchemas;

    impl SchemaSource for NoSchemas {
        fn find(
            &self,
            _: &str,
            _: RecordPart,
            name: SchemaName,
        ) -> Result<FoundSchema, DecodeError> {
            Err(DecodeError::UnknownSchema(name))
        }
    }

    fn written(format: &RecordFormat, style: PartStyle, record: &Record) -> String {
        let (decoded, mut out) = (
            DecodedRecord::new(("t", 3), record, RecordFormats::default(), &NoSchemas),
            Vec::new(),
        );
        format.write(&decoded, style, &mut out);
        String::from_utf8(out).unwrap()
    }

    fn formatted(template: &str) -> String {
        written(
            &parse_template(template).unwrap(),
            PartStyle::Raw,
            &record(),
        )
    }

    #[test]
    fn decoded_text_cannot_change_a_terminal() {
        let record = Record {
            value: Some("[\"\\u00fc\u{202e}\"]".into()),
            ..record()
        };
        assert_eq!(
            written(
                &parse_template("%s").unwrap(),
                PartStyle::DecodedAndEscaped,
                &record
            ),
            "[\"ü\\u{202e}\"]"
        );
        let expected = "t-3, offset 42, 1970-01-01T00:00:01.000Z\n  key: null\n  header a: 1\n  header b: null\n  \
                        value: [\n    \"ü\\u{202e}\"\n  ]\n\n";
        assert_eq!(
            written(&RecordFormat::Pretty, PartStyle::Decoded, &record),
            expected
        );
    }

    #[test]
    fn a_template_takes_every_token_and_escape() {
        assert_eq!(formatted("%t/%p@%o %T [%h]"), "t/3@42 1000 [a=1,b=null]");
        assert_eq!(formatted("%k:%K %s:%S"), "null:-1 v:1");
        assert_eq!(formatted("ü %%%s\\t\\\\\\n"), "ü %v\t\\\n");
    }

    #[test]
    fn invalid_templates_are_errors() {
        for template in ["%", "%x", "\\", "\\q", "text", "%%"] {
            assert!(parse_template(template).is_err(), "{template}");
        }
    }

    #[test]
    fn json_has_all_of_a_record() {
        let json = written(&RecordFormat::Json, PartStyle::Raw, &record());
        let expected = r#"{"headers":[{"name":"a","value":"1"},{"name":"b","value":null}],"key":null,"offset":42,"partition":3,"timestamp":1000,"topic":"t","value":"v"}"#;
        assert_eq!(json.trim_end(), expected);
    }
}
