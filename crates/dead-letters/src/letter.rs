//! One dead letter. Whoever may write to the topic has chosen its text, so all of it has to be escaped for people.

use std::fmt;

use ottla_client::TopicPartition;
use ottla_job_rules::redriven::{RecordOrigin, noted_topic_id};
use ottla_job_rules::retry::{ATTEMPT, ATTEMPT_OWNER, RETURN_TO};
use ottla_protocol::Offset;
use ottla_protocol::extensions::job_definition::REDRIVE_SUFFIX;
use ottla_protocol::records::Record;
use ottla_share::dead_letter as header;
use serde::{Deserialize, Serialize};

/// Of a topic's name. A source is no longer, which bounds the entries of the ledger.
const NAME_BYTES_MAX: usize = 249;

/// The partition and offset of a letter in the dead-letter topic.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct LetterPlace(pub i32, pub Offset);

impl fmt::Display for LetterPlace {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "{}:{}", self.0, self.1)
    }
}

pub fn parse_place(text: &str) -> Result<LetterPlace, String> {
    let numbers = text
        .split_once(':')
        .and_then(|(partition, offset)| Some((partition.parse().ok()?, offset.parse().ok()?)));
    match numbers {
        Some((partition @ 0.., offset @ 0..)) => Ok(LetterPlace(partition, Offset(offset))),
        _ => Err(format!(
            "invalid dead letter \"{text}\": expected PARTITION:OFFSET, such as 0:17"
        )),
    }
}

#[derive(Clone, Debug)]
pub struct Letter {
    pub place: LetterPlace,
    /// Where the record is that was given up.
    pub partition: TopicPartition,
    pub offset: Offset,
    /// The header `ottla-source`, or the topic's name in a letter of Apache Kafka.
    pub source: String,
    pub cause: String,
    pub reason: String,
    pub deliveries: Option<u32>,
    /// In the letter of a job, the topic that the record was on its way to.
    pub return_to: Option<String>,
    /// The letter itself, without the headers that the broker has added.
    pub record: Record,
}

impl Letter {
    /// `None` if the record is not a letter of this group.
    pub(crate) fn parse(group: &str, partition: i32, mut record: Record) -> Option<Letter> {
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
        let return_to = text(RETURN_TO).filter(is_name).map(str::to_owned);
        // A record that is redriven has all its attempts again.
        let of_job: &[&str] = if return_to.is_some() {
            &[RETURN_TO, ATTEMPT, ATTEMPT_OWNER]
        } else {
            &[]
        };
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
            return_to,
            record: {
                record.headers.retain(|it| {
                    !header::HEADERS
                        .iter()
                        .chain(of_job)
                        .any(|own| it.key == own.as_bytes())
                });
                record
            },
        })
    }

    /// Whether it has key, value and headers of its record. The copy of an empty record cannot be told from none.
    pub fn is_copy(&self) -> bool {
        self.record.key.is_some() || self.record.value.is_some() || !self.record.headers.is_empty()
    }

    /// Where its record was first written. That differs from the letter's partition if the record has failed again after a
    /// redrive to a single job.
    pub(crate) fn first_place(&self, record: &Record) -> RecordOrigin {
        let is_redriven = self.partition.topic.ends_with(REDRIVE_SUFFIX);
        let earlier = RecordOrigin::of(record).filter(|_| is_redriven);
        earlier.unwrap_or_else(|| RecordOrigin {
            topic: self.partition.topic.to_string(),
            topic_id: noted_topic_id(record)
                .or_else(|| Some(self.source.rsplit_once(':')?.0.to_owned())),
            partition: self.partition.partition,
            offset: self.offset,
        })
    }

    /// `orders-0@17`.
    pub fn origin(&self) -> String {
        format!("{}@{}", self.partition, self.offset)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_place_is_two_numbers() {
        assert_eq!(parse_place("2:17"), Ok(LetterPlace(2, Offset(17))));
        for wrong in ["", "17", "-1:0", "0:-1", "0:x", "0:1:2"] {
            assert!(parse_place(wrong).is_err(), "{wrong}");
        }
    }
}
