//! Segment snapshot: the complete state of a log between two frames, so that a log can begin there.
//! Stored at the start of each segment and at the end of a log that was shut down cleanly, and sent
//! to replicas that are too far behind.
//!
//! An envelope (see [`crate::codec`]) with magic `OTLB` and version 1; the body, big-endian. `?` is
//! a byte, 0 or 1, that tells whether the following field is present; `[]` is a 32-bit count
//! followed by that many items:
//!
//! | bytes | field |
//! |---|---|
//! | ? 4 + 8 | term and index of the last frame |
//! | 8 | next Kafka offset |
//! | 8 | log start offset |
//! | ? 4 + 8 + 4 + n | membership: term, index, length, bytes |
//! | [] 4 + 8 | leader epoch, its start offset |
//! | [] 4 + 8 | Raft term, its first index |
//! | [] 8 + 2 + 4 + 8 + ? 8 + [] (4 + 8 + 4 + 8) | producer id, epoch, coordinator epoch, last timestamp, transaction start; batches: last sequence, last offset, offset delta, timestamp |
//! | [] 8 + 8 + 8 | completed transaction: producer id, first offset, marker offset |
//! | n | only in version 3, which is for mirrors: the [mirror's state](crate::mirror) |
//! | n | only in version 3 and in version 2, which is for tiered logs: the [remote list](crate::remote_list) |

use std::sync::Arc;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use ottla_protocol::{LeaderEpoch, Offset, ProducerEpoch};

use crate::codec::{
    MalformedData, decode_envelope, encode_envelope, get_bytes, get_list, get_option, put_bytes,
    put_list, put_option,
};
use crate::epochs::EpochStart;
use crate::producer_states::{BATCHES_KEPT, BatchMetadata, ProducerStateEntry};
use crate::transactions::CompletedTransaction;
use crate::{LogId, LogIndex, MirrorLog, RemoteList};

const MAGIC: [u8; 4] = *b"OTLB";
const VERSION: u16 = 1;
const TIERED_VERSION: u16 = 2;
const MIRROR_VERSION: u16 = 3;

/// The state of a log just before a frame.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SegmentSnapshot {
    /// The last frame before the snapshot; `None` for a new partition.
    pub last: Option<LogId>,
    /// Kafka offset of the next record.
    pub next_offset: Offset,
    /// Kafka offset below which records are deleted. A log that is reset to a snapshot starts at
    /// `next_offset`, or lower as far as the remote list reaches.
    pub log_start_offset: Offset,
    /// The newest membership before the snapshot, and the log entry that set it.
    pub membership: Option<(LogId, Bytes)>,
    /// Kafka's leader epochs, ascending.
    pub epochs: Vec<EpochStart>,
    /// Each Raft term with its first index, ascending.
    pub terms: Vec<LogId>,
    /// Known producers, ascending by id.
    pub producers: Vec<ProducerStateEntry>,
    /// Transactions that ended so recently that their marker may not be committed yet.
    pub completed: Vec<CompletedTransaction>,
    /// Empty in the files of segments. In a snapshot that is sent, the list as it is then.
    pub remote: Arc<RemoteList>,
    /// Set if the log is or was that of a mirror.
    pub mirror: Option<Box<MirrorLog>>,
}

/// The bytes are not a valid segment snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "the snapshot of a segment's producer state and leader epochs has an invalid checksum, version or \
     length"
)]
pub struct InvalidSegmentSnapshot;

impl From<MalformedData> for InvalidSegmentSnapshot {
    fn from(_: MalformedData) -> InvalidSegmentSnapshot {
        InvalidSegmentSnapshot
    }
}

impl SegmentSnapshot {
    /// Raft index of the first frame after the snapshot.
    pub fn next_index(&self) -> LogIndex {
        self.last.map_or(LogIndex::ZERO, |id| id.index + 1)
    }

    /// Encodes the snapshot, with version and checksum.
    pub fn encode(&self) -> Bytes {
        let mut body = BytesMut::new();
        self.encode_to(&mut body);
        let version = match &self.mirror {
            None if self.remote.version == 0 => return encode_envelope(MAGIC, VERSION, &body),
            None => TIERED_VERSION,
            Some(mirror) => {
                mirror.encode_to(&mut body);
                MIRROR_VERSION
            }
        };
        self.remote.encode_to(&mut body);
        encode_envelope(MAGIC, version, &body)
    }

    /// Decodes a snapshot encoded by [`SegmentSnapshot::encode`].
    ///
    /// # Errors
    /// The bytes are corrupt or of another version.
    pub fn decode(bytes: &[u8]) -> Result<SegmentSnapshot, InvalidSegmentSnapshot> {
        let mut versions = [VERSION, TIERED_VERSION, MIRROR_VERSION].into_iter();
        let opened = versions.find_map(|it| Some((it, decode_envelope(MAGIC, it, bytes).ok()?)));
        let (version, mut body) = opened.ok_or(InvalidSegmentSnapshot)?;
        let mut snapshot = SegmentSnapshot::decode_from(&mut body)?;
        if version == MIRROR_VERSION {
            snapshot.mirror = Some(Box::new(MirrorLog::decode_from(&mut body)?));
        }
        if version != VERSION {
            snapshot.remote = Arc::new(RemoteList::decode_from(&mut body)?);
        }
        if body.is_empty() {
            Ok(snapshot)
        } else {
            Err(InvalidSegmentSnapshot)
        }
    }

    pub(crate) fn encode_to(&self, to: &mut BytesMut) {
        put_option(to, self.last, put_log_id);
        to.put_i64(self.next_offset.0);
        to.put_i64(self.log_start_offset.0);
        put_option(to, self.membership.as_ref(), |to, (id, members)| {
            put_log_id(to, *id);
            put_bytes(to, members);
        });
        put_list(to, &self.epochs, |to, entry| {
            to.put_i32(entry.epoch.0);
            to.put_i64(entry.start_offset.0);
        });
        put_list(to, &self.terms, |to, id| put_log_id(to, *id));
        put_list(to, &self.producers, put_producer);
        put_list(to, &self.completed, |to, it| it.encode_to(to));
    }

    pub(crate) fn decode_from(from: &mut &[u8]) -> Result<SegmentSnapshot, MalformedData> {
        Ok(SegmentSnapshot {
            remote: Arc::default(),
            mirror: None,
            last: get_option(from, get_log_id)?,
            next_offset: Offset(from.try_get_i64()?),
            log_start_offset: Offset(from.try_get_i64()?),
            membership: get_option(from, |from| Ok((get_log_id(from)?, get_bytes(from)?)))?,
            epochs: get_list(from, 12, |from| {
                Ok(EpochStart {
                    epoch: LeaderEpoch(from.try_get_i32()?),
                    start_offset: Offset(from.try_get_i64()?),
                })
            })?,
            terms: get_list(from, 12, get_log_id)?,
            producers: get_list(from, 27, get_producer)?,
            completed: get_list(from, 24, CompletedTransaction::decode_from)?,
        })
    }
}

impl CompletedTransaction {
    pub fn encode_to(&self, to: &mut BytesMut) {
        to.put_i64(self.producer_id);
        to.put_i64(self.first_offset.0);
        to.put_i64(self.marker_offset.0);
    }

    pub fn decode_from(from: &mut &[u8]) -> Result<CompletedTransaction, MalformedData> {
        Ok(CompletedTransaction {
            producer_id: from.try_get_i64()?,
            first_offset: Offset(from.try_get_i64()?),
            marker_offset: Offset(from.try_get_i64()?),
        })
    }
}

pub(crate) fn put_log_id(to: &mut BytesMut, id: LogId) {
    to.put_i32(id.term.0);
    to.put_u64(id.index.0);
}

pub(crate) fn get_log_id(from: &mut &[u8]) -> Result<LogId, MalformedData> {
    Ok(LogId {
        term: LeaderEpoch(from.try_get_i32()?),
        index: LogIndex(from.try_get_u64()?),
    })
}

fn put_producer(to: &mut BytesMut, producer: &ProducerStateEntry) {
    to.put_i64(producer.producer_id);
    to.put_i16(producer.epoch.0);
    to.put_i32(producer.coordinator_epoch.0);
    to.put_i64(producer.last_timestamp);
    put_option(to, producer.transaction_start, |to, offset| {
        to.put_i64(offset.0)
    });
    put_list(to, &producer.batches, |to, batch| {
        to.put_i32(batch.last_sequence);
        to.put_i64(batch.last_offset.0);
        to.put_i32(batch.offset_delta);
        to.put_i64(batch.timestamp);
    });
}

fn get_producer(from: &mut &[u8]) -> Result<ProducerStateEntry, MalformedData> {
    let producer = ProducerStateEntry {
        producer_id: from.try_get_i64()?,
        epoch: ProducerEpoch(from.try_get_i16()?),
        coordinator_epoch: LeaderEpoch(from.try_get_i32()?),
        last_timestamp: from.try_get_i64()?,
        transaction_start: get_option(from, |from| Ok(Offset(from.try_get_i64()?)))?,
        batches: get_list(from, 24, |from| {
            Ok(BatchMetadata {
                last_sequence: from.try_get_i32()?,
                last_offset: Offset(from.try_get_i64()?),
                offset_delta: from.try_get_i32()?,
                timestamp: from.try_get_i64()?,
            })
        })?,
    };
    if producer.batches.len() > BATCHES_KEPT {
        return Err(MalformedData);
    }
    Ok(producer)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample() -> SegmentSnapshot {
        let id = |term, index| LogId {
            term,
            index: LogIndex(index),
        };
        SegmentSnapshot {
            last: Some(id(LeaderEpoch(3), 99)),
            next_offset: Offset(500),
            remote: Arc::default(),
            mirror: None,
            log_start_offset: Offset(20),
            membership: Some((id(LeaderEpoch(1), 0), Bytes::from_static(b"members"))),
            epochs: vec![EpochStart {
                epoch: LeaderEpoch(3),
                start_offset: Offset(20),
            }],
            terms: vec![id(LeaderEpoch(1), 0), id(LeaderEpoch(3), 50)],
            producers: vec![ProducerStateEntry {
                producer_id: 8,
                epoch: ProducerEpoch(2),
                coordinator_epoch: LeaderEpoch::UNKNOWN,
                last_timestamp: 1_000,
                transaction_start: Some(Offset(400)),
                batches: vec![BatchMetadata {
                    last_sequence: 5,
                    last_offset: Offset(405),
                    offset_delta: 5,
                    timestamp: 999,
                }],
            }],
            completed: vec![CompletedTransaction {
                producer_id: 9,
                first_offset: Offset(300),
                marker_offset: Offset(310),
            }],
        }
    }

    #[test]
    fn a_segment_snapshot_round_trips() {
        for snapshot in [sample(), SegmentSnapshot::default()] {
            assert_eq!(SegmentSnapshot::decode(&snapshot.encode()), Ok(snapshot));
        }
        assert_eq!(
            (
                sample().next_index(),
                SegmentSnapshot::default().next_index()
            ),
            (LogIndex(100), LogIndex::ZERO)
        );
    }

    #[test]
    fn corruption_of_any_byte_is_detected() {
        let bytes = sample().encode();
        for at in 0..bytes.len() {
            let mut flipped = bytes.to_vec();
            flipped[at] ^= 0x10;
            assert_eq!(
                SegmentSnapshot::decode(&flipped),
                Err(InvalidSegmentSnapshot),
                "byte {at}"
            );
            assert_eq!(
                SegmentSnapshot::decode(&bytes[..at]),
                Err(InvalidSegmentSnapshot),
                "cut at {at}"
            );
        }
    }
}
