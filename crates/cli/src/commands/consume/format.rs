//! Formats a record: by a template with kcat's tokens, or as JSON.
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

use std::io;

use bytes::Bytes;
use ottla_client::TopicPartition;
use ottla_protocol::records::Record;
use serde_json::{Map, Value};

use crate::encoding::insert_bytes;
use crate::output::Output;

/// The text for a null key or value.
const NULL: &[u8] = b"null";

#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum RecordFormat {
    Template(Vec<FormatToken>),
    Json,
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
                plain.push(escaped(rest.next())?);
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

fn escaped(symbol: Option<char>) -> Result<u8, String> {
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
    pub(super) fn write(
        &self,
        partition: &TopicPartition,
        record: &Record,
        output: &mut Output,
    ) -> io::Result<()> {
        match self {
            RecordFormat::Json => output.json(&json(partition, record)),
            RecordFormat::Template(pieces) => pieces
                .iter()
                .try_for_each(|piece| output.bytes(&piece.bytes(partition, record))),
        }
    }
}

impl FormatToken {
    fn bytes<'a>(
        &'a self,
        partition: &'a TopicPartition,
        record: &'a Record,
    ) -> std::borrow::Cow<'a, [u8]> {
        use std::borrow::Cow::{Borrowed, Owned};
        let number = |number: i64| Owned(number.to_string().into_bytes());
        let size =
            |field: &Option<Bytes>| number(field.as_ref().map_or(-1, |bytes| bytes.len() as i64));
        match self {
            FormatToken::Text(text) => Borrowed(text),
            FormatToken::Value => Borrowed(record.value.as_deref().unwrap_or(NULL)),
            FormatToken::ValueSize => size(&record.value),
            FormatToken::Key => Borrowed(record.key.as_deref().unwrap_or(NULL)),
            FormatToken::KeySize => size(&record.key),
            FormatToken::Topic => Borrowed(partition.topic.as_bytes()),
            FormatToken::Partition => number(partition.partition.into()),
            FormatToken::Offset => number(record.offset.0),
            FormatToken::Timestamp => number(record.timestamp),
            FormatToken::Headers => Owned(headers(record)),
        }
    }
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

fn json(partition: &TopicPartition, record: &Record) -> Value {
    let mut object = Map::new();
    object.insert("topic".to_owned(), partition.topic.as_ref().into());
    object.insert("partition".to_owned(), partition.partition.into());
    object.insert("offset".to_owned(), record.offset.0.into());
    object.insert("timestamp".to_owned(), record.timestamp.into());
    insert_bytes(&mut object, "key", record.key.as_deref());
    insert_bytes(&mut object, "value", record.value.as_deref());
    let headers = record.headers.iter().map(|header| {
        let mut object = Map::new();
        insert_bytes(&mut object, "name", Some(&header.key));
        insert_bytes(&mut object, "value", header.value.as_deref());
        Value::Object(object)
    });
    object.insert("headers".to_owned(), headers.collect());
    Value::Object(object)
}

#[cfg(test)]
mod tests {
    use ottla_protocol::Offset;
    use ottla_protocol::records::RecordHeader;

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

    fn formatted(template: &str) -> String {
        let RecordFormat::Template(pieces) = parse_template(template).unwrap() else {
            panic!("a template is a template");
        };
        let partition = TopicPartition::new("t", 3);
        let record = record();
        let text = pieces
            .iter()
            .flat_map(|piece| piece.bytes(&partition, &record).into_owned());
        String::from_utf8(text.collect()).unwrap()
    }

    #[test]
    fn a_template_takes_every_token_and_escape() {
        assert_eq!(formatted("%t/%p@%o %T [%h]"), "t/3@42 1000 [a=1,b=null]");
        assert_eq!(formatted("%k:%K %s:%S"), "null:-1 v:1");
        assert_eq!(formatted("ü %%\\t\\\\\\n"), "ü %\t\\\n");
    }

    #[test]
    fn invalid_templates_are_errors() {
        for template in ["%", "%x", "\\", "\\q"] {
            assert!(parse_template(template).is_err(), "{template}");
        }
    }

    #[test]
    fn json_has_all_of_a_record() {
        let json = json(&TopicPartition::new("t", 3), &record());
        let expected = r#"{"headers":[{"name":"a","value":"1"},{"name":"b","value":null}],"key":null,"offset":42,"partition":3,"timestamp":1000,"topic":"t","value":"v"}"#;
        assert_eq!(json.to_string(), expected);
    }
}
