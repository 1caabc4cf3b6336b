//! Identifiers used on the wire and by all other crates.
//!
//! They are plain values; none of them checks that the object exists.

use std::fmt;
use std::ops::{Add, AddAssign, Sub};

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

/// A broker id, which clients see as node id; negative values mean "none".
#[derive(
    Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd, Serialize, Deserialize,
)]
pub struct NodeId(pub i32);

impl NodeId {
    /// The value on the wire for "no node".
    pub const NONE: NodeId = NodeId(-1);

    /// The id under which this broker's witnesses are members of Raft groups; clients never see it. A witness is another
    /// member than a replica on the same broker, so that neither is ever taken for the other.
    #[must_use]
    pub const fn witness(self) -> NodeId {
        NodeId((-2_i32).wrapping_sub(self.0))
    }

    pub const fn is_witness(self) -> bool {
        self.0 < NodeId::NONE.0
    }

    /// The broker that this member of a Raft group is on.
    #[must_use]
    pub const fn host(self) -> NodeId {
        // The mapping is its own inverse.
        if self.is_witness() {
            self.witness()
        } else {
            self
        }
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

impl From<i32> for NodeId {
    fn from(id: i32) -> Self {
        NodeId(id)
    }
}

/// The position of a record in its partition.
#[derive(
    Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd, Serialize, Deserialize,
)]
pub struct Offset(pub i64);

impl Offset {
    /// The first record of a partition.
    pub const ZERO: Offset = Offset(0);
    /// The value on the wire for "unknown" or "none".
    pub const NONE: Offset = Offset(-1);
    /// Above all records.
    pub const MAX: Offset = Offset(i64::MAX);

    /// The offset after `count` more records in memory.
    #[must_use]
    pub fn plus(self, count: usize) -> Offset {
        let count = i64::try_from(count).expect("a count of records in memory fits an i64");
        Offset(self.0.checked_add(count).expect("offsets stay below 2^63"))
    }

    /// The offset after this one; saturates.
    #[must_use]
    pub fn next(self) -> Offset {
        self.saturating_add(1)
    }

    /// The offset `records` further on; saturates, for numbers that come from others.
    #[must_use]
    pub fn saturating_add(self, records: i64) -> Offset {
        Offset(self.0.saturating_add(records))
    }

    /// The number of records from `earlier` up to here, negative if `earlier` is later; saturates.
    pub fn saturating_sub(self, earlier: Offset) -> i64 {
        self.0.saturating_sub(earlier.0)
    }
}

impl Add<i64> for Offset {
    type Output = Offset;

    fn add(self, records: i64) -> Offset {
        Offset(self.0 + records)
    }
}

impl AddAssign<i64> for Offset {
    fn add_assign(&mut self, records: i64) {
        self.0 += records;
    }
}

impl Sub<i64> for Offset {
    type Output = Offset;

    fn sub(self, records: i64) -> Offset {
        Offset(self.0 - records)
    }
}

impl Sub for Offset {
    type Output = i64;

    fn sub(self, earlier: Offset) -> i64 {
        self.0 - earlier.0
    }
}

impl fmt::Display for Offset {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

/// How often a partition has changed its leader: the Raft term in which a batch was appended.
#[derive(
    Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd, Serialize, Deserialize,
)]
pub struct LeaderEpoch(pub i32);

impl LeaderEpoch {
    /// The value on the wire for "unknown".
    pub const UNKNOWN: LeaderEpoch = LeaderEpoch(-1);
}

impl fmt::Display for LeaderEpoch {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

/// How often a producer id has been given to another producer, which fences those before it.
#[derive(
    Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd, Serialize, Deserialize,
)]
pub struct ProducerEpoch(pub i16);

impl ProducerEpoch {
    /// The value on the wire for a producer without idempotence.
    pub const NONE: ProducerEpoch = ProducerEpoch(-1);
    /// Never given to a producer: it fences the last one of a producer id.
    pub const MAX: ProducerEpoch = ProducerEpoch(i16::MAX);

    /// The epoch after this one; saturates.
    #[must_use]
    pub fn next(self) -> ProducerEpoch {
        ProducerEpoch(self.0.saturating_add(1))
    }
}

impl fmt::Display for ProducerEpoch {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

/// Identifies a start of a broker: the offset at which the metadata log has its registration.
#[derive(
    Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd, Serialize, Deserialize,
)]
pub struct BrokerEpoch(pub i64);

impl BrokerEpoch {
    /// The value of a broker that is not registered.
    pub const NONE: BrokerEpoch = BrokerEpoch(-1);
}

impl fmt::Display for BrokerEpoch {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

/// A topic's unique id; a topic that is deleted and created again gets another one.
///
/// Formatted as by Kafka's tools: 22 characters of URL-safe base64.
#[derive(
    Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd, Serialize, Deserialize,
)]
pub struct TopicId(pub Uuid);

impl TopicId {
    /// The value on the wire for "no topic id".
    pub const ZERO: TopicId = TopicId(Uuid::nil());

    /// Whether this is [`TopicId::ZERO`].
    pub fn is_zero(self) -> bool {
        self.0.is_nil()
    }
}

impl From<Uuid> for TopicId {
    fn from(id: Uuid) -> Self {
        TopicId(id)
    }
}

/// A new id for a cluster, log directory, topic or token. As in Kafka, its base64 form never starts with a dash, which
/// Kafka's tools would take for an option.
pub fn uuid_from_random_bytes(mut bytes: [u8; 16]) -> Uuid {
    if BASE64_URL_SAFE_NO_PAD.encode(bytes).starts_with('-') {
        bytes[0] += 1 << 2;
    }
    uuid::Builder::from_random_bytes(bytes).into_uuid()
}

impl fmt::Display for TopicId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&BASE64_URL_SAFE_NO_PAD.encode(self.0))
    }
}

impl std::str::FromStr for TopicId {
    type Err = InvalidTopicId;

    fn from_str(text: &str) -> Result<Self, InvalidTopicId> {
        let bytes = BASE64_URL_SAFE_NO_PAD.decode(text).ok();
        let id = bytes.and_then(|it| Uuid::from_slice(&it).ok());
        id.map(TopicId).ok_or(InvalidTopicId)
    }
}

/// The text is not a topic id in the format of [`TopicId`].
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error("a topic ID must be 22 characters of URL-safe base64")]
pub struct InvalidTopicId;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topic_ids_are_formatted_like_kafka() {
        assert_eq!(TopicId::ZERO.to_string(), "AAAAAAAAAAAAAAAAAAAAAA");
        let one = TopicId(Uuid::from_u128(1));
        assert_eq!(one.to_string(), "AAAAAAAAAAAAAAAAAAAAAQ");
        let all = TopicId(Uuid::from_u128(u128::MAX));
        assert_eq!(all.to_string(), "_____________________w");
    }

    #[test]
    fn a_new_id_never_starts_with_a_dash() {
        for byte in 0..=u8::MAX {
            let id = TopicId(uuid_from_random_bytes([byte; 16]));
            assert!(!id.to_string().starts_with('-'), "{id}");
        }
    }

    #[test]
    fn formatted_topic_ids_round_trip() {
        for bits in [0, 1, u128::MAX, 0x0123_4567_89ab_cdef_0011_2233_4455_6677] {
            let id = TopicId(Uuid::from_u128(bits));
            assert_eq!(id.to_string().parse(), Ok(id));
        }
    }

    #[test]
    fn invalid_topic_ids_are_rejected() {
        for text in [
            "",
            "AAAA",
            "AAAAAAAAAAAAAAAAAAAAAB",
            "AAAAAAAAAAAAAAAAAAAAA=",
            "ÄAAAAAAAAAAAAAAAAAAAA",
        ] {
            assert_eq!(text.parse::<TopicId>(), Err(InvalidTopicId), "{text}");
        }
    }
}
