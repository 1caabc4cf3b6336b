//! The value of a record identifies its producer and its sequence number; the padding and the
//! checksum prove that it is intact.
//!
//! | bytes | field |
//! |---|---|
//! | 8 | identity: 16 bits of producer, 48 of sequence, big endian |
//! | 4 | key, big endian, the same as the record's key |
//! | 0–399 | padding that follows from the identity |
//! | 4 | CRC-32C of everything before, big endian |

use ottla_platform::seed::{Random, mix};

use crate::faults::chaos::history::RecordId;

const HEAD_BYTES: usize = 12;
const CHECKSUM_BYTES: usize = 4;
const PADDING_BYTES_MAX: u64 = 400;

/// The value of a record.
pub(crate) fn encode(identity: RecordId, key: u32) -> Vec<u8> {
    let mut random = Random::new(mix(identity.bits()));
    let padding_bytes = usize::try_from(random.below(PADDING_BYTES_MAX)).expect("it is small");
    let mut value = Vec::with_capacity(HEAD_BYTES + padding_bytes + CHECKSUM_BYTES);
    value.extend(identity.bits().to_be_bytes());
    value.extend(key.to_be_bytes());
    // Half of the padding is a single repeated byte, so that codecs can compress it.
    let byte = random.next_u64().to_be_bytes()[0];
    value.resize(HEAD_BYTES + padding_bytes / 2, byte);
    while value.len() < HEAD_BYTES + padding_bytes {
        value.push(random.next_u64().to_be_bytes()[0]);
    }
    value.extend(crc32c::crc32c(&value).to_be_bytes());
    value
}

/// The identity of a record; `None` if its key and value are not what a producer has sent.
pub(crate) fn decode(key: Option<&[u8]>, value: Option<&[u8]>) -> Option<RecordId> {
    let (key, value) = (key?, value?);
    let (body, checksum) = value.split_last_chunk::<CHECKSUM_BYTES>()?;
    if crc32c::crc32c(body) != u32::from_be_bytes(*checksum) {
        return None;
    }
    let (bits, rest) = body.split_first_chunk::<8>()?;
    (rest.get(..4)? == key).then(|| RecordId::from_bits(u64::from_be_bytes(*bits)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_identifies_its_record_unless_it_was_changed() {
        let identity = RecordId::new(3, 9);
        let mut value = encode(identity, 7);
        let key = 7_u32.to_be_bytes();
        assert_eq!(decode(Some(&key), Some(&value)), Some(identity));
        assert_eq!(decode(Some(&[0; 4]), Some(&value)), None);
        value[9] ^= 1;
        assert_eq!(decode(Some(&key), Some(&value)), None);
    }
}
