//! The lookup of a key, which is a Fetch request for one partition with a tagged field.
//!
//! The partition's fetch offset is the first offset of interest. The field of the request is binary, because it has the
//! key. Its integers are big-endian:
//!
//! | bytes | field |
//! |---|---|
//! | 1 | [`LookupKind`] |
//! | 1 | [`PartitionChoice`] |
//! | 4 | the most records to return |
//! | 8 | the offset that must be stable, or −1 |
//! | the rest | the key, or for [`LookupKind::Many`], each key after its length in 4 bytes |
//!
//! The response has each record in a batch of its own, and a [`LookupReport`] as JSON under the same tag. Kafka ignores
//! the field and returns other records, so a client must discard a response without the tag.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use serde::{Deserialize, Serialize};

use super::partition_counts::EarlierCounts;
use crate::{ErrorCode, Offset};

pub const LOOKUP_TAG: i32 = 10_000;
/// The topic config that switches the index on.
pub const KEY_INDEX: &str = "ottla.key.index";
/// The most records in one response.
pub const PAGE_RECORDS_MAX: u32 = 1000;
/// The most keys in one request.
pub const KEYS_MAX: usize = 10_000;

/// What the index of a topic can answer.
#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub enum KeyIndex {
    #[default]
    None,
    Latest,
    History,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum LookupKind {
    /// No records, but only the [`IndexStatus`].
    Status = 0,
    Latest = 1,
    History = 2,
    /// The newest record of each of any number of keys. It waits for all transactions that are open in the partition.
    Many = 3,
}

/// Why the client asks this partition.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum PartitionChoice {
    /// The user has named it, or the client asks all partitions.
    Named = 0,
    /// The user has named a partitioner.
    Partitioner = 1,
    /// It is the partition of murmur2. The client asks the others unless [`LookupReport::is_only_partition`] is set.
    First = 2,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct LookupRequest {
    pub kind: LookupKind,
    pub choice: PartitionChoice,
    pub records_max: u32,
    /// The request waits until the record at this offset is stable.
    pub min_offset: Offset,
    pub key: Bytes,
}

#[derive(Clone, Debug, Default, Eq, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct LookupReport {
    /// The answer is complete up to and including this offset.
    pub read_through: i64,
    /// Whether the key may have further stable records.
    pub more: bool,
    /// The number of partitions of the topic.
    pub partitions: usize,
    /// Whether the topic rejects the key in all other partitions.
    pub is_only_partition: bool,
    #[serde(skip_serializing_if = "EarlierCounts::is_empty")]
    pub earlier_counts: EarlierCounts,
    /// When the topic last got partitions.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub grown_at_ms: Option<i64>,
    /// Whether a key can be in another partition than its partitioner would choose now.
    pub may_have_moved_keys: bool,
    /// The new partitions of a doubling that consumers cannot read yet.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub held_partitions: Vec<i32>,
    /// What the broker has read to find the records.
    pub read_bytes: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<IndexStatus>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<LookupProblem>,
}

/// The index of one replica.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq, Serialize, Deserialize)]
pub struct IndexStatus {
    pub size_bytes: u64,
    /// The offsets that are to be indexed.
    pub offsets: u64,
    /// Those that are in no index file yet, although there are enough of them for one.
    pub pending_offsets: u64,
}

/// Why a partition's leader has no answer.
#[derive(Clone, Debug, Eq, PartialEq, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub enum LookupProblem {
    #[error("the topic has no key index: set its config ottla.key.index to latest or history")]
    NoIndex,
    #[error(
        "the key index has only the newest record of each key: set the topic config ottla.key.index to history"
    )]
    NoHistory,
    #[error("the key index is being built, and is {percent}% complete: try again later")]
    Building { percent: u8 },
    #[error(
        "an offset belongs to one partition, but the key can be in any: name a partition or a partitioner"
    )]
    NeedsPartition,
    #[error(
        "an offset belongs to one partition, but keys move when this topic gets more partitions: name the partition"
    )]
    KeysMove,
    #[error("the offset {offset} is beyond the partition's last offset, which is {last}")]
    BeyondEnd { offset: i64, last: i64 },
    #[error(
        "the offset {offset} is not readable yet, because it has not been written or a transaction is open; the last \
         readable offset is {last}"
    )]
    NotStable { offset: i64, last: i64 },
    #[error("the key cannot be looked up now: {reason}")]
    Unavailable { reason: String },
}

impl KeyIndex {
    /// The value of [`KEY_INDEX`], in any letter case.
    pub fn of_config(value: &str) -> KeyIndex {
        match value.trim() {
            it if it.eq_ignore_ascii_case("latest") => KeyIndex::Latest,
            it if it.eq_ignore_ascii_case("history") => KeyIndex::History,
            _ => KeyIndex::None,
        }
    }
}

/// The key field of a request for [`LookupKind::Many`].
pub fn pack_keys<'a>(keys: impl IntoIterator<Item = &'a Bytes>) -> Bytes {
    let mut to = BytesMut::new();
    for key in keys {
        to.put_u32(key.len() as u32);
        to.put_slice(key);
    }
    to.freeze()
}

impl LookupRequest {
    /// The different keys, in ascending order. Returns `None` if they are malformed or too many.
    pub fn keys(&self) -> Option<Vec<Bytes>> {
        let (mut rest, mut keys) = (self.key.clone(), Vec::new());
        if self.kind != LookupKind::Many {
            return Some(vec![rest]);
        }
        while !rest.is_empty() {
            let length = rest.try_get_u32().ok()? as usize;
            keys.push(
                (length <= rest.len() && keys.len() < KEYS_MAX).then(|| rest.split_to(length))?,
            );
        }
        keys.sort_unstable();
        keys.dedup();
        Some(keys)
    }

    pub fn encode(&self) -> Bytes {
        let mut to = BytesMut::with_capacity(14 + self.key.len());
        to.put_slice(&[self.kind as u8, self.choice as u8]);
        to.put_u32(self.records_max);
        to.put_i64(self.min_offset.0);
        to.put_slice(&self.key);
        to.freeze()
    }

    /// Returns `None` if the field is malformed.
    pub fn decode(mut from: Bytes) -> Option<LookupRequest> {
        let kinds = [
            LookupKind::Status,
            LookupKind::Latest,
            LookupKind::History,
            LookupKind::Many,
        ];
        let choices = [
            PartitionChoice::Named,
            PartitionChoice::Partitioner,
            PartitionChoice::First,
        ];
        Some(LookupRequest {
            kind: *kinds.get(usize::from(from.try_get_u8().ok()?))?,
            choice: *choices.get(usize::from(from.try_get_u8().ok()?))?,
            records_max: from.try_get_u32().ok()?,
            min_offset: Offset(from.try_get_i64().ok()?),
            key: from,
        })
    }
}

impl LookupReport {
    /// What quotas count besides the returned records. A user cannot choose the size of the batches, so a lookup in one of
    /// 1 MiB counts as much as fetching one of the producers' default size.
    pub fn charged_bytes(&self) -> usize {
        self.read_bytes / 64
    }
}

impl IndexStatus {
    /// It is 100 only if nothing is pending.
    pub fn percent(&self) -> u8 {
        let pending = (u128::from(self.pending_offsets) * 100).div_ceil(self.offsets.max(1).into());
        100 - pending.min(100) as u8
    }
}

impl LookupProblem {
    /// The partition's error code in the response.
    pub fn code(&self) -> ErrorCode {
        match self {
            LookupProblem::NoIndex
            | LookupProblem::NoHistory
            | LookupProblem::NeedsPartition
            | LookupProblem::KeysMove => ErrorCode::InvalidRequest,
            LookupProblem::Building { .. } | LookupProblem::Unavailable { .. } => {
                ErrorCode::OffsetNotAvailable
            }
            LookupProblem::BeyondEnd { .. } => ErrorCode::OffsetOutOfRange,
            LookupProblem::NotStable { .. } => ErrorCode::RequestTimedOut,
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::TestRunner;

    use super::*;

    #[test]
    fn packed_keys_come_back_sorted_unless_they_are_cut_off_or_too_many() {
        let keys_of = |key| {
            let request = LookupRequest::decode(vec![0; 14].into()).unwrap();
            LookupRequest {
                kind: LookupKind::Many,
                key,
                ..request
            }
            .keys()
        };
        let packed = pack_keys(&["b", "", "a", "b"].map(Bytes::from));
        assert_eq!(keys_of(packed.clone()).unwrap(), ["", "a", "b"]);
        assert_eq!(keys_of(packed.slice(..packed.len() - 1)), None);
        assert_eq!(keys_of(pack_keys(&vec![Bytes::new(); KEYS_MAX + 1])), None);
    }

    #[test]
    fn a_field_is_rejected_or_is_encoded_again_unchanged() {
        let fields = (
            0..5_u8,
            0..4_u8,
            proptest::collection::vec(any::<u8>(), 0..30),
        );
        let check = |(kind, choice, rest): (u8, u8, Vec<u8>)| {
            let field = Bytes::from([&[kind, choice], &rest[..]].concat());
            let is_valid = kind < 4 && choice < 3 && rest.len() >= 12;
            prop_assert_eq!(
                LookupRequest::decode(field.clone()).map(|it| it.encode()),
                is_valid.then_some(field)
            );
            Ok(())
        };
        TestRunner::deterministic().run(&fields, check).unwrap();
    }

    #[test]
    fn an_index_is_complete_only_if_nothing_is_pending() {
        let percent = |offsets, pending_offsets| {
            IndexStatus {
                size_bytes: 0,
                offsets,
                pending_offsets,
            }
            .percent()
        };
        assert_eq!(
            [
                percent(0, 0),
                percent(1000, 1),
                percent(1000, 750),
                percent(1, 5)
            ],
            [100, 99, 25, 0]
        );
    }
}
