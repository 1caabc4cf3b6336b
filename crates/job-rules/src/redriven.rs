//! The headers that say where a redriven record was before it became a dead letter.

use ottla_protocol::Offset;
use ottla_protocol::records::Record;

/// The topic, the partition and the offset, as in `orders-0@17`.
pub const REDRIVEN_FROM: &str = "ottla-redriven-from";
/// The ID of that topic. Only a record in the redrive topic of a job has it.
pub const REDRIVEN_TOPIC_ID: &str = "ottla-redriven-topic-id";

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
    use ottla_protocol::records::RecordHeader;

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
