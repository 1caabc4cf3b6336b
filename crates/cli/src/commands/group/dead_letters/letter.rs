//! One dead letter. Whoever may write to the topic has chosen its text, so all of it is escaped for people.

use std::fmt;

use ottla_client::TopicPartition;
use ottla_protocol::Offset;
use ottla_protocol::records::Record;
use ottla_share::dead_letter as header;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::account::LetterState;
use crate::escape::escaped;

/// Of a topic's name. A source is no longer, which bounds the entries of the ledger.
const NAME_BYTES_MAX: usize = 249;

/// The partition and offset of a letter in the dead-letter topic.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(super) struct LetterPlace(pub(super) i32, pub(super) Offset);

impl fmt::Display for LetterPlace {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "{}:{}", self.0, self.1)
    }
}

pub(super) fn parse_place(text: &str) -> Result<LetterPlace, String> {
    let numbers = text
        .split_once(':')
        .and_then(|(partition, offset)| Some((partition.parse().ok()?, offset.parse().ok()?)));
    match numbers {
        Some((partition @ 0.., offset @ 0..)) => Ok(LetterPlace(partition, Offset(offset))),
        _ => Err(format!(
            "\"{text}\" is not a letter as `list` prints it, such as 0:17"
        )),
    }
}

#[derive(Clone, Debug)]
pub(super) struct Letter {
    pub(super) place: LetterPlace,
    /// Where the record is that was given up.
    pub(super) partition: TopicPartition,
    pub(super) offset: Offset,
    /// The header `ottla-source`, or the topic's name in a letter of Apache Kafka.
    pub(super) source: String,
    pub(super) cause: String,
    pub(super) reason: String,
    pub(super) deliveries: Option<u32>,
    /// The letter itself, without the headers that the broker has added.
    pub(super) record: Record,
}

impl Letter {
    /// `None` if the record is not a letter of this group.
    pub(super) fn parse(group: &str, partition: i32, mut record: Record) -> Option<Letter> {
        let text = |name: &str| {
            let found = record
                .headers
                .iter()
                .rfind(|it| it.key == name.as_bytes())?;
            std::str::from_utf8(found.value.as_ref()?).ok()
        };
        text(header::GROUP).filter(|it| *it == group)?;
        let is_name = |text: &&str| (1..=NAME_BYTES_MAX).contains(&text.len());
        let topic = text(header::TOPIC).filter(is_name)?;
        let cause = text(header::CAUSE).unwrap_or(match text(header::MESSAGE) {
            Some(header::REJECTED_MESSAGE) => "rejected",
            _ => "unknown",
        });
        Some(Letter {
            place: LetterPlace(partition, record.offset),
            partition: TopicPartition::new(
                topic,
                text(header::PARTITION)?
                    .parse()
                    .ok()
                    .filter(|it| *it >= 0)?,
            ),
            offset: Offset(text(header::OFFSET)?.parse().ok().filter(|it| *it >= 0)?),
            source: text(header::SOURCE)
                .filter(is_name)
                .unwrap_or(topic)
                .to_owned(),
            cause: cause.to_owned(),
            reason: text(header::REASON)
                .or(text(header::MESSAGE))
                .unwrap_or_default()
                .to_owned(),
            deliveries: text(header::DELIVERY_COUNT).and_then(|it| it.parse().ok()),
            record: {
                record
                    .headers
                    .retain(|it| !header::HEADERS.iter().any(|own| it.key == own.as_bytes()));
                record
            },
        })
    }

    /// Whether it has key, value and headers of its record. The copy of an empty record cannot be told from none.
    pub(super) fn is_copy(&self) -> bool {
        self.record.key.is_some() || self.record.value.is_some() || !self.record.headers.is_empty()
    }

    /// `orders-0@17`.
    pub(super) fn origin(&self) -> String {
        format!("{}@{}", self.partition, self.offset)
    }

    pub(super) fn to_json(&self, state: LetterState) -> Map<String, Value> {
        let fields = [
            ("letter", json!(self.place.to_string())),
            ("state", json!(state.name())),
            ("timestamp", json!(self.record.timestamp)),
            ("topic", json!(self.partition.topic.as_ref())),
            ("partition", json!(self.partition.partition)),
            ("offset", json!(self.offset)),
            ("deliveries", json!(self.deliveries)),
            ("cause", json!(self.cause)),
            ("reason", json!(self.reason)),
            ("copied", json!(self.is_copy())),
        ];
        fields
            .into_iter()
            .map(|(name, value)| (name.to_owned(), value))
            .collect()
    }
}

/// At most `bytes_max` of the bytes, in a form that is safe for a terminal; a dash for none.
pub(super) fn shown(bytes: Option<&[u8]>, bytes_max: usize) -> String {
    let Some(bytes) = bytes else {
        return "-".to_owned();
    };
    let mut text = String::new();
    for chunk in bytes[..bytes.len().min(bytes_max)].utf8_chunks() {
        text += &escaped(chunk.valid());
        text += &chunk.invalid().escape_ascii().to_string();
    }
    if bytes.len() > bytes_max {
        text += &format!("… ({} bytes)", bytes.len());
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_are_escaped_and_cut() {
        assert_eq!(shown(Some(b"a\x1b\xffbcd"), 4), "a\\u{1b}\\xffb… (6 bytes)");
        assert_eq!(shown(None, 4), "-");
    }

    #[test]
    fn a_place_is_two_numbers() {
        assert_eq!(parse_place("2:17"), Ok(LetterPlace(2, Offset(17))));
        for wrong in ["", "17", "-1:0", "0:-1", "0:x", "0:1:2"] {
            assert!(parse_place(wrong).is_err(), "{wrong}");
        }
    }
}
