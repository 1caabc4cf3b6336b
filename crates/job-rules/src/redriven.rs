//! The headers that say where a redriven record was before it became a dead letter.

use ottla_protocol::Offset;
use ottla_protocol::extensions::job_definition::REDRIVE_SUFFIX;
use ottla_protocol::records::{Record, RecordHeader};

/// The topic, the partition and the offset, as in `orders-0@17`.
pub const REDRIVEN_FROM: &str = "ottla-redriven-from";
/// The ID of that topic. Only a record in the redrive topic of a job has it.
pub const REDRIVEN_TOPIC_ID: &str = "ottla-redriven-topic-id";

/// The timestamp of the record. Only a dead letter of a job and a record in its redrive topic have it. Their own
/// timestamps are new, or retention could delete them at once.
pub const RECORD_TIMESTAMP: &str = "ottla-record-timestamp";

/// Adds [`RECORD_TIMESTAMP`] to a record of this topic that is about to become the dead letter of a job.
pub fn note_timestamp(record: &mut Record, topic: &str) {
    if topic.ends_with(REDRIVE_SUFFIX) && noted_timestamp(record).is_some() {
        return;
    }
    record.headers.retain(|it| it.key != RECORD_TIMESTAMP);
    record.headers.push(RecordHeader {
        key: RECORD_TIMESTAMP.into(),
        value: Some(record.timestamp.to_string().into()),
    });
}

/// A record of a redrive topic as it was in the source. Only the header [`REDRIVEN_FROM`] shows that it was redriven.
pub fn as_in_source(record: &Record) -> Record {
    let mut restored = Record {
        offset: RecordOrigin::of(record).map_or(record.offset, |it| it.offset),
        timestamp: noted_timestamp(record).unwrap_or(record.timestamp),
        ..record.clone()
    };
    let is_own = |it: &RecordHeader| it.key == RECORD_TIMESTAMP || it.key == REDRIVEN_TOPIC_ID;
    restored.headers.retain(|it| !is_own(it));
    restored
}

/// The value of [`RECORD_TIMESTAMP`].
pub fn noted_timestamp(record: &Record) -> Option<i64> {
    let header = record
        .headers
        .iter()
        .rfind(|it| it.key == RECORD_TIMESTAMP)?;
    str::from_utf8(header.value.as_ref()?).ok()?.parse().ok()
}

/// The value of [`REDRIVEN_TOPIC_ID`].
pub fn noted_topic_id(record: &Record) -> Option<String> {
    let header = record
        .headers
        .iter()
        .rfind(|it| it.key == REDRIVEN_TOPIC_ID)?;
    String::from_utf8(header.value.as_ref()?.to_vec()).ok()
}

/// These topics, and all that their records reach through jobs. `targets_of` returns the targets of a topic's jobs.
pub fn reached_topics<'a>(
    mut topics: Vec<&'a str>,
    targets_of: impl Fn(&str) -> Vec<&'a str>,
) -> Vec<&'a str> {
    let mut position = 0;
    while let Some(&topic) = topics.get(position) {
        for next in targets_of(topic) {
            if !topics.contains(&next) {
                topics.push(next);
            }
        }
        position += 1;
    }
    topics
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct RecordOrigin {
    pub topic: String,
    /// As text.
    pub topic_id: Option<String>,
    pub partition: i32,
    pub offset: Offset,
}

impl RecordOrigin {
    /// Returns `None` if the record has no valid headers. The texts have only characters that a topic's name can have.
    pub fn of(record: &Record) -> Option<RecordOrigin> {
        let text = |name: &str| {
            let header = record
                .headers
                .iter()
                .rfind(|it| it.key == name.as_bytes())?;
            str::from_utf8(header.value.as_ref()?).ok()
        };
        let is_name = |text: &&str| {
            let is_allowed = |it: u8| it.is_ascii_alphanumeric() || b"._-".contains(&it);
            (1..=249).contains(&text.len()) && text.bytes().all(is_allowed)
        };
        let (place, offset) = text(REDRIVEN_FROM)?.rsplit_once('@')?;
        let (topic, partition) = place.rsplit_once('-').filter(|it| is_name(&it.0))?;
        Some(RecordOrigin {
            topic: topic.to_owned(),
            topic_id: text(REDRIVEN_TOPIC_ID).filter(is_name).map(str::to_owned),
            partition: partition.parse().ok()?,
            offset: Offset(offset.parse().ok()?),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn origin(text: &'static str) -> Option<RecordOrigin> {
        RecordOrigin::of(&Record {
            offset: Offset(0),
            timestamp: 0,
            key: None,
            value: None,
            headers: vec![RecordHeader {
                key: REDRIVEN_FROM.into(),
                value: Some(text.into()),
            }],
        })
    }

    #[test]
    fn a_record_keeps_its_timestamp_and_offset_however_often_it_is_redriven() {
        let from = RecordHeader {
            key: REDRIVEN_FROM.into(),
            value: Some("in-0@17".into()),
        };
        let original = Record {
            offset: Offset(17),
            timestamp: 5,
            key: None,
            value: None,
            headers: vec![from],
        };
        let mut record = original.clone();
        for topic in ["in", "dlq.f.redrive"] {
            note_timestamp(&mut record, topic);
            (record.offset, record.timestamp) = (Offset(0), record.timestamp + 100);
            assert_eq!(as_in_source(&record), original);
        }
    }

    #[test]
    fn a_cycle_of_jobs_is_followed_once() {
        let jobs = [("a", "b"), ("b", "c"), ("c", "a"), ("d", "e")];
        let targets_of = |topic: &str| {
            jobs.iter()
                .filter(|it| it.0 == topic)
                .map(|it| it.1)
                .collect()
        };
        assert_eq!(reached_topics(vec!["b"], targets_of), ["b", "c", "a"]);
    }

    #[test]
    fn an_origin_is_a_topic_a_partition_and_an_offset() {
        let found = origin("big-orders-2@17").unwrap();
        assert_eq!(
            (&*found.topic, found.partition, found.offset),
            ("big-orders", 2, Offset(17))
        );
        for wrong in ["orders", "orders@1", "a\r\nb-0@1", "orders-0@x"] {
            assert_eq!(origin(wrong), None, "{wrong}");
        }
    }
}
