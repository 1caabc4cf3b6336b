//! The header of a `.raftindex` file: where its segment begins, in both numberings.
//!
//! Kafka's offset alone is not sufficient, because raft-only frames take none. Big-endian:
//!
//! | at | bytes | field |
//! |---|---|---|
//! | 0 | 4 | magic `OTRI` |
//! | 4 | 2 | version: 1, or 2 if the segment was rewritten |
//! | 6 | 2 | 0 |
//! | 8 | 8 | Kafka offset of the first record (also the file's name) |
//! | 16 | 8 | Raft index of the first frame |
//! | 24 | 4 | term of the frame before it, −1 if there is none |
//! | 28 | 4 | length of a rewritten segment, else 0 |
//! | 32 | 8 | valid bytes of the previous segment, unless that was rewritten; bytes beyond were truncated |
//! | 40 | 8 | creation time by the wall clock, ms |
//! | 48 | 4 | 0 |
//! | 52 | 4 | CRC-32C of the 52 bytes before |
//!
//! Entries follow, 8 bytes each, ascending: Raft index relative to the first (4) and position in
//! the log (4), for some of the frames.

use ottla_protocol::{LeaderEpoch, Offset};

use crate::{LogId, LogIndex, SegmentSnapshot};

/// Length of the header.
pub(crate) const SEGMENT_HEADER_LEN: usize = 56;
const MAGIC: [u8; 4] = *b"OTRI";
const VERSION: u16 = 1;
const REWRITTEN_VERSION: u16 = 2;
const CRC_AT: usize = 52;

/// The start of a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SegmentHeader {
    pub(crate) base_offset: Offset,
    pub(crate) first_index: LogIndex,
    pub(crate) previous_term: LeaderEpoch,
    pub(crate) previous_len: u64,
    pub(crate) created_ms: i64,
    /// Set for a segment that was rewritten by compaction or repair.
    pub(crate) rewritten_len: Option<u32>,
}

impl SegmentHeader {
    /// Of a segment that begins at a snapshot.
    pub(crate) fn after(
        snapshot: &SegmentSnapshot,
        previous_len: u64,
        created_ms: i64,
    ) -> SegmentHeader {
        SegmentHeader {
            base_offset: snapshot.next_offset,
            first_index: snapshot.next_index(),
            previous_term: snapshot.last.map_or(LeaderEpoch::UNKNOWN, |id| id.term),
            previous_len,
            created_ms,
            rewritten_len: None,
        }
    }

    /// Valid bytes of this segment; `next` is the header of the following one.
    pub(crate) fn segment_len(&self, next: &SegmentHeader) -> u64 {
        self.rewritten_len.map_or(next.previous_len, u64::from)
    }

    /// The frame before the segment.
    pub(crate) fn previous_id(&self) -> Option<LogId> {
        Some(LogId {
            term: self.previous_term,
            index: self.first_index.previous()?,
        })
    }

    pub(crate) fn encode(&self) -> [u8; SEGMENT_HEADER_LEN] {
        let mut bytes = [0; SEGMENT_HEADER_LEN];
        bytes[..4].copy_from_slice(&MAGIC);
        let version = match self.rewritten_len {
            None => VERSION,
            Some(_) => REWRITTEN_VERSION,
        };
        bytes[4..6].copy_from_slice(&version.to_be_bytes());
        bytes[8..16].copy_from_slice(&self.base_offset.0.to_be_bytes());
        bytes[16..24].copy_from_slice(&self.first_index.0.to_be_bytes());
        bytes[24..28].copy_from_slice(&self.previous_term.0.to_be_bytes());
        bytes[28..32].copy_from_slice(&self.rewritten_len.unwrap_or(0).to_be_bytes());
        bytes[32..40].copy_from_slice(&self.previous_len.to_be_bytes());
        bytes[40..48].copy_from_slice(&self.created_ms.to_be_bytes());
        let crc = crc32c::crc32c(&bytes[..CRC_AT]);
        bytes[CRC_AT..].copy_from_slice(&crc.to_be_bytes());
        bytes
    }

    /// `None` if the bytes are corrupt or of another version.
    pub(crate) fn decode(bytes: &[u8]) -> Option<SegmentHeader> {
        let bytes: &[u8; SEGMENT_HEADER_LEN] = bytes.first_chunk()?;
        let crc = u32::from_be_bytes(*bytes[CRC_AT..].first_chunk()?);
        let version = u16::from_be_bytes(*bytes[4..].first_chunk()?);
        if bytes[..4] != MAGIC || crc32c::crc32c(&bytes[..CRC_AT]) != crc {
            return None;
        }
        let rewritten_len = match version {
            VERSION => None,
            REWRITTEN_VERSION => Some(u32::from_be_bytes(*bytes[28..].first_chunk()?)),
            _ => return None,
        };
        Some(SegmentHeader {
            base_offset: Offset(i64::from_be_bytes(*bytes[8..].first_chunk()?)),
            first_index: LogIndex(u64::from_be_bytes(*bytes[16..].first_chunk()?)),
            previous_term: LeaderEpoch(i32::from_be_bytes(*bytes[24..].first_chunk()?)),
            previous_len: u64::from_be_bytes(*bytes[32..].first_chunk()?),
            created_ms: i64::from_be_bytes(*bytes[40..].first_chunk()?),
            rewritten_len,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_round_trips_and_detects_corruption() {
        for rewritten_len in [None, Some(500)] {
            let head = SegmentHeader {
                base_offset: Offset(1 << 40),
                first_index: LogIndex(7),
                previous_term: LeaderEpoch(3),
                previous_len: 999,
                created_ms: 1_700_000_000_000,
                rewritten_len,
            };
            let bytes = head.encode();
            assert_eq!(SegmentHeader::decode(&bytes), Some(head));
            assert_eq!(
                head.previous_id(),
                Some(LogId {
                    term: LeaderEpoch(3),
                    index: LogIndex(6)
                })
            );
            for at in 0..SEGMENT_HEADER_LEN {
                let mut flipped = bytes;
                flipped[at] ^= 1;
                assert_eq!(SegmentHeader::decode(&flipped), None, "byte {at}");
            }
            let mut newer = bytes;
            newer[5] = 3;
            let crc = crc32c::crc32c(&newer[..CRC_AT]);
            newer[CRC_AT..].copy_from_slice(&crc.to_be_bytes());
            assert_eq!(SegmentHeader::decode(&newer), None);
        }
    }

    #[test]
    fn the_header_of_a_rewritten_segment_contains_its_length() {
        let head = |rewritten_len, previous_len| SegmentHeader {
            base_offset: Offset::ZERO,
            first_index: LogIndex(0),
            previous_term: LeaderEpoch::UNKNOWN,
            previous_len,
            created_ms: 0,
            rewritten_len,
        };
        let next = head(None, 999);
        assert_eq!(head(None, 0).segment_len(&next), 999);
        assert_eq!(head(Some(500), 0).segment_len(&next), 500);
    }
}
