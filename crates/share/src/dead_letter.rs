//! The headers of a dead letter. All values are text. The first six are Kafka's (KIP-1191).

/// Where the record is that was given up.
pub const TOPIC: &str = "__dlq.errors.topic";
pub const PARTITION: &str = "__dlq.errors.partition";
pub const OFFSET: &str = "__dlq.errors.offset";
pub const GROUP: &str = "__dlq.errors.group";
pub const DELIVERY_COUNT: &str = "__dlq.errors.delivery.count";
/// One of the two messages below.
pub const MESSAGE: &str = "__dlq.errors.message";
/// How the last delivery ended: a [`FailureKind::name`](crate::batches::FailureKind::name).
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
