//! The remote list: which offsets of a partition are in which object of the store. Pure.
//!
//! It is changed by committed frames. Each names the version of the list that it is for, and is void for any other. So
//! frames can be applied twice, and an object whose version has passed without it will never be listed.
//!
//! | what | fields, big-endian |
//! |---|---|
//! | segment | topic id 16, first offset 8, version 8, nonce 4; next offset 8, bytes of batches 8, of the index 4, largest timestamp 8, time for retention 8 |
//! | change | topic id 16, leader epoch 4, version 8; then 0 and a segment, or 1 (local start) or 2 (drop) and an offset 8, or 3 (skip) and a version 8 |
//! | list | version 8, local start 8, count 4, segments |

use bytes::{Buf, BufMut, Bytes, BytesMut};
use ottla_protocol::{LeaderEpoch, Offset};
use uuid::Uuid;

use crate::codec::{MalformedData, get_list, put_list};

/// A list of 4.5 MiB; 64 TiB with segments of the default size.
pub const REMOTE_SEGMENTS_MAX: usize = 1 << 16;
const SEGMENT_BYTES: usize = 72;

/// With the partition's number, the name of an object. None is used twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ObjectId {
    /// The topic that uploaded it. Its clones only read it.
    pub topic_id: Uuid,
    pub base_offset: Offset,
    /// The version of the list that it was uploaded for.
    pub version: u64,
    pub nonce: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RemoteSegment {
    pub object: ObjectId,
    /// The object of a clone may go on beyond it.
    pub next_offset: Offset,
    /// Of the batches, which the index follows.
    pub size_bytes: u64,
    pub index_bytes: u32,
    pub max_timestamp: i64,
    /// What `retention.ms` goes by: the largest timestamp or, without one, the time of the upload.
    pub newest_ms: i64,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RemoteList {
    /// Counts the changes; 0 if the partition was never tiered.
    pub version: u64,
    /// Local segments below this offset may be purged. At most the end of the segments.
    pub local_start_offset: Offset,
    /// Ascending, and without holes.
    pub segments: Vec<RemoteSegment>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RemoteEdit {
    /// Void unless it begins where the list ends.
    Add(RemoteSegment),
    RaiseLocalStart(Offset),
    /// Forgets the segments that end at or before this offset.
    DropBelow(Offset),
    /// Continues with this version, beyond those that another owner of the store has used.
    SkipToVersion(u64),
}

/// The content of a frame. It is void in the log of another topic (a clone), and in another leader epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RemoteChange {
    pub topic_id: Uuid,
    pub epoch: LeaderEpoch,
    pub version: u64,
    pub edit: RemoteEdit,
}

impl RemoteList {
    pub fn end_offset(&self) -> Option<Offset> {
        self.segments.last().map(|it| it.next_offset)
    }

    pub fn size_bytes(&self) -> u64 {
        self.segments.iter().map(|it| it.size_bytes).sum()
    }

    /// The segments that end after an offset.
    pub fn segments_from(&self, offset: Offset) -> &[RemoteSegment] {
        &self.segments[self.segments.partition_point(|it| it.next_offset <= offset)..]
    }

    pub fn names(&self, object: ObjectId) -> bool {
        self.segments_from(object.base_offset)
            .first()
            .is_some_and(|it| it.object == object)
    }

    /// The lowest offset that can be read, if the local segments begin at `first_local`.
    pub(crate) fn first_offset(&self, first_local: Offset) -> Offset {
        match self.segments.first() {
            Some(first) if self.end_offset() >= Some(first_local) => {
                first.object.base_offset.min(first_local)
            }
            Some(_) | None => first_local,
        }
    }

    /// The same up to an offset.
    pub(crate) fn cut_at(&self, end: Offset) -> RemoteList {
        let begun = self
            .segments
            .iter()
            .filter(|it| it.object.base_offset < end);
        RemoteList {
            version: self.version,
            local_start_offset: self.local_start_offset.min(end),
            segments: begun
                .map(|it| RemoteSegment {
                    next_offset: it.next_offset.min(end),
                    ..*it
                })
                .collect(),
        }
    }

    pub(crate) fn apply(&mut self, edit: RemoteEdit) {
        self.version += 1;
        match edit {
            RemoteEdit::Add(segment) => {
                if self
                    .end_offset()
                    .is_none_or(|end| end == segment.object.base_offset)
                {
                    // Snapshots keep copies of the list, so spare room would be wasted several times.
                    self.segments.reserve_exact(1);
                    self.segments.push(segment);
                }
            }
            RemoteEdit::RaiseLocalStart(offset) => {
                self.local_start_offset = self.local_start_offset.max(offset)
            }
            RemoteEdit::DropBelow(offset) => self.segments.retain(|it| it.next_offset > offset),
            RemoteEdit::SkipToVersion(version) => self.version = self.version.max(version),
        }
        self.local_start_offset = self
            .local_start_offset
            .min(self.end_offset().unwrap_or_default());
    }

    pub(crate) fn encode_to(&self, to: &mut BytesMut) {
        to.put_u64(self.version);
        to.put_i64(self.local_start_offset.0);
        put_list(to, &self.segments, put_segment);
    }

    pub(crate) fn decode_from(from: &mut &[u8]) -> Result<RemoteList, MalformedData> {
        Ok(RemoteList {
            version: from.try_get_u64()?,
            local_start_offset: Offset(from.try_get_i64()?),
            segments: get_list(from, SEGMENT_BYTES, get_segment)?,
        })
    }
}

impl RemoteChange {
    pub(crate) fn encode(&self) -> Bytes {
        let mut to = BytesMut::new();
        to.put_u128(self.topic_id.as_u128());
        to.put_i32(self.epoch.0);
        to.put_u64(self.version);
        match &self.edit {
            RemoteEdit::Add(segment) => {
                to.put_u8(0);
                put_segment(&mut to, segment);
            }
            RemoteEdit::RaiseLocalStart(offset) => {
                to.put_u8(1);
                to.put_i64(offset.0);
            }
            RemoteEdit::DropBelow(offset) => {
                to.put_u8(2);
                to.put_i64(offset.0);
            }
            RemoteEdit::SkipToVersion(version) => {
                to.put_u8(3);
                to.put_u64(*version);
            }
        }
        to.freeze()
    }

    pub(crate) fn decode(mut from: &[u8]) -> Result<RemoteChange, MalformedData> {
        Ok(RemoteChange {
            topic_id: Uuid::from_u128(from.try_get_u128()?),
            epoch: LeaderEpoch(from.try_get_i32()?),
            version: from.try_get_u64()?,
            edit: match from.try_get_u8()? {
                0 => RemoteEdit::Add(get_segment(&mut from)?),
                1 => RemoteEdit::RaiseLocalStart(Offset(from.try_get_i64()?)),
                2 => RemoteEdit::DropBelow(Offset(from.try_get_i64()?)),
                3 => RemoteEdit::SkipToVersion(from.try_get_u64()?),
                _ => return Err(MalformedData),
            },
        })
    }
}

fn put_segment(to: &mut BytesMut, segment: &RemoteSegment) {
    to.put_u128(segment.object.topic_id.as_u128());
    to.put_i64(segment.object.base_offset.0);
    to.put_u64(segment.object.version);
    to.put_u32(segment.object.nonce);
    to.put_i64(segment.next_offset.0);
    to.put_u64(segment.size_bytes);
    to.put_u32(segment.index_bytes);
    to.put_i64(segment.max_timestamp);
    to.put_i64(segment.newest_ms);
}

fn get_segment(from: &mut &[u8]) -> Result<RemoteSegment, MalformedData> {
    Ok(RemoteSegment {
        object: ObjectId {
            topic_id: Uuid::from_u128(from.try_get_u128()?),
            base_offset: Offset(from.try_get_i64()?),
            version: from.try_get_u64()?,
            nonce: from.try_get_u32()?,
        },
        next_offset: Offset(from.try_get_i64()?),
        size_bytes: from.try_get_u64()?,
        index_bytes: from.try_get_u32()?,
        max_timestamp: from.try_get_i64()?,
        newest_ms: from.try_get_i64()?,
    })
}
