//! The headers of a dead letter. All values are text. The first six are Kafka's (KIP-1191).

use std::fmt::Display;

use ottla_protocol::Offset;

use crate::batches::FailureKind;

/// Where the record is that was given up.
pub const TOPIC: &str = "__dlq.errors.topic";
pub const PARTITION: &str = "__dlq.errors.partition";
pub const OFFSET: &str = "__dlq.errors.offset";
pub const GROUP: &str = "__dlq.errors.group";
pub const DELIVERY_COUNT: &str = "__dlq.errors.delivery.count";
/// One of the two messages below.
pub const MESSAGE: &str = "__dlq.errors.message";
/// How the last delivery ended: a [`FailureKind::name`].
pub const CAUSE: &str = "ottla-cause";
/// How each delivery ended, when, and with which client: for people.
pub const REASON: &str = "ottla-reason";
/// `topic id:time`, with the time at which the group's start offset was last set. Letters that agree in
/// this, the group, the partition and the offset are repetitions of one.
pub const SOURCE: &str = "ottla-source";

/// The headers above. A letter has those of its record before them, if the record was copied.
pub const HEADERS: [&str; 9] = [
    TOPIC,
    PARTITION,
    OFFSET,
    GROUP,
    DELIVERY_COUNT,
    MESSAGE,
    CAUSE,
    REASON,
    SOURCE,
];

pub const REJECTED_MESSAGE: &str = "Offset rejected by client.";
pub const DELIVERY_LIMIT_MESSAGE: &str = "Offset delivery count exceeded the threshold.";

/// Where the record of a dead letter comes from, and why it was given up.
pub struct LetterHeaders<'a> {
    pub topic: &'a str,
    pub partition: &'a dyn Display,
    pub offset: Offset,
    pub group: &'a str,
    pub delivery_count: i64,
    pub cause: FailureKind,
    pub reason: &'a str,
    pub source: &'a str,
}

impl LetterHeaders<'_> {
    /// The names and values, in the order of [`HEADERS`].
    pub fn entries(&self) -> [(&'static str, String); HEADERS.len()] {
        [
            (TOPIC, self.topic.to_owned()),
            (PARTITION, self.partition.to_string()),
            (OFFSET, self.offset.to_string()),
            (GROUP, self.group.to_owned()),
            (DELIVERY_COUNT, self.delivery_count.to_string()),
            (MESSAGE, message_of(self.cause).to_owned()),
            (CAUSE, self.cause.name().to_owned()),
            (REASON, self.reason.to_owned()),
            (SOURCE, self.source.to_owned()),
        ]
    }
}

fn message_of(cause: FailureKind) -> &'static str {
    match cause {
        FailureKind::Rejected => REJECTED_MESSAGE,
        _ => DELIVERY_LIMIT_MESSAGE,
    }
}
