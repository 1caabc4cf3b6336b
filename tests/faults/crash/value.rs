//! The value of a record identifies its channel and its sequence number, and the padding proves that
//! it is intact.
//!
//! | bytes | field |
//! |---|---|
//! | 8 | channel, big endian |
//! | 8 | sequence in the channel, big endian, from 0 |
//! | 0–1,499 | padding that follows from seed, channel and sequence |

use ottla_platform::seed::{Random, mix};
use ottla_tests::{Suite, standalone_cases};

const HEAD_BYTES: usize = 16;
const PADDING_BYTES_MAX: u64 = 1_500;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LaneRecordId {
    /// The number of the sending task, which sends to one partition.
    pub(crate) channel: u64,
    pub(crate) sequence: u64,
}

/// The value of a record.
pub(crate) fn encode(seed: u64, identity: LaneRecordId) -> Vec<u8> {
    let mut random = Random::new(mix(seed ^ mix(identity.channel ^ mix(identity.sequence))));
    let padding_bytes = usize::try_from(random.below(PADDING_BYTES_MAX)).expect("it is small");
    let mut value = Vec::with_capacity(HEAD_BYTES + padding_bytes + 8);
    value.extend(identity.channel.to_be_bytes());
    value.extend(identity.sequence.to_be_bytes());
    while value.len() < HEAD_BYTES + padding_bytes {
        value.extend(random.next_u64().to_be_bytes());
    }
    value.truncate(HEAD_BYTES + padding_bytes);
    value
}

/// The identity of a value; `None` if it is not intact.
pub(crate) fn decode(seed: u64, value: &[u8]) -> Option<LaneRecordId> {
    let number = |range: std::ops::Range<usize>| -> Option<u64> {
        Some(u64::from_be_bytes(value.get(range)?.try_into().ok()?))
    };
    let identity = LaneRecordId {
        channel: number(0..8)?,
        sequence: number(8..16)?,
    };
    (encode(seed, identity) == value).then_some(identity)
}

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        a_value_identifies_its_record_unless_it_was_changed,
    );
}

fn a_value_identifies_its_record_unless_it_was_changed() {
    let identity = LaneRecordId {
        channel: 3,
        sequence: 9,
    };
    let mut value = encode(1, identity);
    assert_eq!(decode(1, &value), Some(identity));
    value.push(0);
    assert_eq!(decode(1, &value), None);
}
