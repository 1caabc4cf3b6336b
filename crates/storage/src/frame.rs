//! Frames: the contents of a `.log` file, one per Raft index.
//!
//! A frame is a Kafka v2 batch, or a *raft-only* frame: a v2 header with the control bit, record
//! count 0 and last offset delta −1, so that it takes no Kafka offset and Kafka's tools skip it,
//! followed by private bytes. The CRC covers those bytes as it covers records.
//!
//! Private bytes, big-endian, after the 61 bytes of the header:
//!
//! | at | bytes | field |
//! |---|---|---|
//! | 0 | 1 | version, 1 |
//! | 1 | 1 | kind: 0 blank, 1 membership, 2 log start, 3 rejected entry, 4 gap, 5 remote change, 6 forget producers, 7 mirror |
//! | 2 | 8 | Raft index of this frame |
//! | 10 | rest | blank: its leader epoch, 4 bytes; membership: as encoded by the caller; log start: the offset, 8 bytes; remote change: see [`crate::remote_list`]; mirror: see [`crate::mirror`]; the others: nothing |
//!
//! A *gap* replaces adjacent frames of one epoch that compaction removed: its base sequence is
//! their number, and its last offset delta covers the offsets that they had. So positions are
//! derived as if the frames were still there.
//!
//! A header's leader epoch is not covered by the checksum, but it can still be verified: only a
//! blank frame may have another epoch than the frame before it, and it repeats its epoch under its
//! checksum.
//!
//! Older programs reject a new kind (it is replicated state) and a new version.

use std::ops::Range;

use bytes::{BufMut, Bytes, BytesMut};
use ottla_protocol::records::{
    Attributes, Batch, BatchError, BatchHeader, HEADER_LEN, MAGIC, NO_PRODUCER_ID, NO_SEQUENCE,
};
use ottla_protocol::{LeaderEpoch, Offset, ProducerEpoch};

use crate::append_outcome::FollowerAppendError;
use crate::{LogId, LogIndex, MirrorChange, RemoteChange};

const VERSION: u8 = 1;
const BLANK: u8 = 0;
const MEMBERSHIP: u8 = 1;
const LOG_START: u8 = 2;
const VOID: u8 = 3;
const GAP: u8 = 4;
const REMOTE: u8 = 5;
const FORGET_PRODUCERS: u8 = 6;
const MIRROR: u8 = 7;
/// Length of version, kind and index.
const PREFIX_LEN: usize = 10;

/// Content of a raft-only frame.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RaftOnly {
    /// Opens a leader's term.
    Blank,
    /// The group's members from this frame on, encoded by the replication layer.
    Membership(Bytes),
    /// Records below this Kafka offset are deleted once the frame is committed.
    LogStart { offset: Offset },
    /// Replaces a proposal that was rejected or was a duplicate.
    RejectedEntry,
    /// Replaces frames that compaction removed.
    Gap,
    /// Changes the remote list once the frame is committed.
    Remote(Box<RemoteChange>),
    /// A clone begins: the producers of its source are not its own.
    ForgetProducers,
    /// Changes who may append to the log of a mirror.
    Mirror(Box<MirrorChange>),
}

/// A Kafka batch or a raft-only frame. `header.batch_length` counts exactly header and payload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Frame {
    pub header: BatchHeader,
    pub payload: Bytes,
}

/// A frame from another replica whose length, checksum and private bytes were checked. Whether it
/// follows the end of a log is not checked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CheckedFrame {
    index: LogIndex,
    frame: Frame,
}

/// Why a frame's private bytes cannot be decoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum RaftOnlyError {
    #[error("the log is corrupt: an entry that holds replication state is too short ({0} bytes)")]
    TooShort(usize),
    /// Written by a newer program.
    #[error(
        "a log entry that holds replication state has an unknown version ({version}) or type ({kind}): \
         it may have been written by a newer version of Ottla"
    )]
    Unknown { version: u8, kind: u8 },
}

impl Frame {
    /// A raft-only frame at `id`, before the record with offset `next_offset`.
    pub fn raft_only(id: LogId, next_offset: Offset, private: &RaftOnly) -> Frame {
        let (kind, body): (u8, Bytes) = match private {
            RaftOnly::Blank => (BLANK, Bytes::copy_from_slice(&id.term.0.to_be_bytes())),
            RaftOnly::Membership(body) => (MEMBERSHIP, body.clone()),
            RaftOnly::LogStart { offset } => {
                (LOG_START, Bytes::copy_from_slice(&offset.0.to_be_bytes()))
            }
            RaftOnly::RejectedEntry => (VOID, Bytes::new()),
            RaftOnly::Gap => (GAP, Bytes::new()),
            RaftOnly::Remote(change) => (REMOTE, change.encode()),
            RaftOnly::ForgetProducers => (FORGET_PRODUCERS, Bytes::new()),
            RaftOnly::Mirror(change) => (MIRROR, change.encode()),
        };
        let mut payload = BytesMut::with_capacity(PREFIX_LEN + body.len());
        payload.put_u8(VERSION);
        payload.put_u8(kind);
        payload.put_u64(id.index.0);
        payload.put_slice(&body);
        let header = BatchHeader {
            base_offset: next_offset,
            batch_length: 0,
            partition_leader_epoch: id.term,
            magic: MAGIC,
            crc: 0,
            attributes: Attributes::default().with_control(true),
            last_offset_delta: -1,
            base_timestamp: -1,
            max_timestamp: -1,
            producer_id: NO_PRODUCER_ID,
            producer_epoch: ProducerEpoch::NONE,
            base_sequence: NO_SEQUENCE,
            record_count: 0,
        };
        let payload = payload.freeze();
        Frame::from(Batch { header, payload }.with_length_and_crc())
    }

    /// A gap that replaces `indexes` frames, the first at `id`, which covered these offsets.
    ///
    /// # Panics
    /// `indexes` is 0, or there are more frames or offsets than a segment can hold.
    pub fn gap(id: LogId, indexes: u32, offsets: Range<Offset>) -> Frame {
        let Frame {
            mut header,
            payload,
        } = Frame::raft_only(id, offsets.start, &RaftOnly::Gap);
        let few = "a gap lies in one segment";
        assert!(indexes > 0, "{few}");
        header.base_sequence = i32::try_from(indexes).expect(few);
        header.last_offset_delta = i32::try_from(offsets.end - offsets.start - 1).expect(few);
        Frame::from(Batch { header, payload }.with_length_and_crc())
    }

    /// The frame at `index` as a witness has it: a gap in place of a batch.
    #[must_use]
    pub fn without_records(self, index: LogIndex) -> Frame {
        if self.is_raft_only() {
            return self;
        }
        let term = self.header.partition_leader_epoch;
        let offsets = self.header.base_offset..self.header.next_offset();
        Frame::gap(LogId { term, index }, 1, offsets)
    }

    /// Number of Raft indexes that the frame covers: one, or more for a gap.
    pub fn index_count(&self) -> u32 {
        index_count(&self.header)
    }

    /// The frame at `index`, clipped to a range of indexes that it overlaps. Only a gap can be
    /// clipped. Each part keeps all offsets of the gap, because the offsets of the single frames
    /// are no longer known.
    pub(crate) fn clipped(self, index: LogIndex, range: &Range<LogIndex>) -> Frame {
        let end = index + u64::from(self.index_count());
        if range.start <= index && end <= range.end {
            return self;
        }
        let first = index.max(range.start);
        let id = LogId {
            term: self.header.partition_leader_epoch,
            index: first,
        };
        let indexes = (end.min(range.end) - first) as u32;
        Frame::gap(
            id,
            indexes,
            self.header.base_offset..self.header.next_offset(),
        )
    }

    /// Whether this is a raft-only frame.
    pub fn is_raft_only(&self) -> bool {
        is_raft_only_header(&self.header)
    }

    /// The Raft index and content of a raft-only frame; `None` for a Kafka batch.
    ///
    /// # Errors
    /// The private bytes have an unknown version or kind.
    pub fn as_raft_only(&self) -> Option<Result<(LogIndex, RaftOnly), RaftOnlyError>> {
        self.is_raft_only()
            .then(|| decode_raft_only(&self.header, &self.payload))
    }

    /// Whether the frame's leader epoch is valid after a frame of epoch `last`. After no frame any
    /// epoch is valid, unless the frame contradicts its own header.
    pub(crate) fn may_follow(&self, last: Option<LeaderEpoch>) -> bool {
        let epoch = self.header.partition_leader_epoch;
        let is_blank = self.is_raft_only() && self.payload.starts_with(&[VERSION, BLANK]);
        // the first versions of Ottla wrote blanks without it
        let named = self.payload.get(PREFIX_LEN..).and_then(<[u8]>::first_chunk);
        let named = named.map(|bytes| LeaderEpoch(i32::from_be_bytes(*bytes)));
        let opens = is_blank && named.is_none_or(|named| named == epoch);
        match last {
            Some(last) if epoch < last => false,
            Some(last) if epoch > last => opens,
            Some(_) | None => opens || !is_blank,
        }
    }

    /// Total size, including the header.
    pub fn size_bytes(&self) -> usize {
        HEADER_LEN + self.payload.len()
    }

    /// Compares the stored CRC with the one computed over the frame.
    ///
    /// # Errors
    /// [`BatchError::BadCrc`].
    pub fn verify_crc(&self) -> Result<(), BatchError> {
        let (stored, computed) = (self.header.crc, self.header.crc_with(&self.payload));
        if stored == computed {
            Ok(())
        } else {
            Err(BatchError::BadCrc { stored, computed })
        }
    }
}

impl CheckedFrame {
    /// Checks a frame that was sent as the one at this Raft index.
    ///
    /// # Errors
    /// [`FollowerAppendError::Corrupt`], or [`FollowerAppendError::WrongIndex`] if the frame contains another
    /// index.
    pub fn check(index: LogIndex, frame: Frame) -> Result<CheckedFrame, FollowerAppendError> {
        let header = &frame.header;
        let whole = header.size_bytes() == frame.size_bytes()
            && header.magic == MAGIC
            && has_valid_offset_delta(header);
        if !whole || frame.verify_crc().is_err() {
            return Err(FollowerAppendError::Corrupt);
        }
        match frame.as_raft_only() {
            Some(Err(_)) => Err(FollowerAppendError::Corrupt),
            Some(Ok((own, _))) if own != index => Err(FollowerAppendError::WrongIndex {
                expected: own,
                found: index,
            }),
            Some(Ok(_)) | None => Ok(CheckedFrame { index, frame }),
        }
    }

    /// Its position: the term is the leader epoch in its header.
    pub fn id(&self) -> LogId {
        LogId {
            term: self.frame.header.partition_leader_epoch,
            index: self.index,
        }
    }

    /// Raft index of the frame that follows it.
    pub fn next_index(&self) -> LogIndex {
        self.index + u64::from(self.frame.index_count())
    }

    /// The Kafka offsets that it covers. Those of a gap may overlap with frames before it.
    pub fn offsets(&self) -> Range<Offset> {
        self.frame.header.base_offset..self.frame.header.next_offset()
    }

    pub fn raft_only(&self) -> Option<RaftOnly> {
        let read = self.frame.as_raft_only()?;
        read.ok().map(|(_, private)| private)
    }

    /// See [`Frame::without_records`].
    #[must_use]
    pub fn without_records(self) -> CheckedFrame {
        CheckedFrame {
            frame: self.frame.without_records(self.index),
            ..self
        }
    }

    pub(crate) fn into_parts(self) -> (LogId, Frame) {
        (self.id(), self.frame)
    }
}

impl From<Batch> for Frame {
    fn from(batch: Batch) -> Frame {
        Frame {
            header: batch.header,
            payload: batch.payload,
        }
    }
}

impl From<Frame> for Batch {
    fn from(frame: Frame) -> Batch {
        Batch {
            header: frame.header,
            payload: frame.payload,
        }
    }
}

/// Whether this is the header of a raft-only frame. Kafka's control batches have a producer id,
/// even after compaction has emptied them.
pub(crate) fn is_raft_only_header(header: &BatchHeader) -> bool {
    header.record_count == 0 && header.attributes.is_control() && !header.has_producer()
}

/// Whether the header's last offset delta is valid.
pub(crate) fn has_valid_offset_delta(header: &BatchHeader) -> bool {
    let least = if is_raft_only_header(header) { -1 } else { 0 };
    header.last_offset_delta >= least
}

/// Number of Raft indexes that the frame with this header covers.
pub(crate) fn index_count(header: &BatchHeader) -> u32 {
    match u32::try_from(header.base_sequence) {
        Ok(indexes) if is_raft_only_header(header) => indexes.max(1),
        Ok(_) | Err(_) => 1,
    }
}

pub(crate) fn decode_raft_only(
    header: &BatchHeader,
    payload: &Bytes,
) -> Result<(LogIndex, RaftOnly), RaftOnlyError> {
    let short = RaftOnlyError::TooShort(payload.len());
    let prefix: &[u8; PREFIX_LEN] = payload.first_chunk().ok_or(short)?;
    let [version, kind, index @ ..] = *prefix;
    let body = payload.slice(PREFIX_LEN..);
    let private = match (version, kind) {
        (VERSION, BLANK) => RaftOnly::Blank,
        // A log keeps its memberships, and a slice would keep the whole buffer in which the frame arrived.
        (VERSION, MEMBERSHIP) => RaftOnly::Membership(Bytes::copy_from_slice(&body)),
        (VERSION, LOG_START) => RaftOnly::LogStart {
            offset: Offset(i64::from_be_bytes(*body.first_chunk().ok_or(short)?)),
        },
        (VERSION, VOID) => RaftOnly::RejectedEntry,
        (VERSION, REMOTE) => {
            RaftOnly::Remote(Box::new(RemoteChange::decode(&body).map_err(|_| short)?))
        }
        (VERSION, MIRROR) => {
            RaftOnly::Mirror(Box::new(MirrorChange::decode(&body).map_err(|_| short)?))
        }
        (VERSION, FORGET_PRODUCERS) => RaftOnly::ForgetProducers,
        (VERSION, GAP) if header.base_sequence > 0 => RaftOnly::Gap,
        (version, kind) => return Err(RaftOnlyError::Unknown { version, kind }),
    };
    Ok((LogIndex(u64::from_be_bytes(index)), private))
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: LogId = LogId {
        term: LeaderEpoch(3),
        index: LogIndex(77),
    };

    #[test]
    fn raft_only_frames_round_trip_and_take_no_offset() {
        let members = Bytes::from_static(b"voters 1,2,3");
        for private in [
            RaftOnly::Blank,
            RaftOnly::Membership(members),
            RaftOnly::LogStart {
                offset: Offset(1 << 40),
            },
            RaftOnly::RejectedEntry,
        ] {
            let frame = Frame::raft_only(ID, Offset(500), &private);
            frame.verify_crc().unwrap();
            assert_eq!(frame.header.next_offset(), Offset(500));
            assert_eq!(frame.header.partition_leader_epoch, LeaderEpoch(3));
            assert_eq!(frame.header.size_bytes(), frame.size_bytes());
            let reread = Batch::split_from(&mut Batch::from(frame).to_bytes()).unwrap();
            let reread = Frame::from(reread).as_raft_only().unwrap().unwrap();
            assert_eq!(reread, (LogIndex(77), private));
        }
    }

    #[test]
    fn a_blank_frame_has_a_fixed_encoding() {
        let bytes = Batch::from(Frame::raft_only(ID, Offset(2), &RaftOnly::Blank)).to_bytes();
        assert_eq!(
            &bytes[..17],
            &[0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 63, 0, 0, 0, 3, 2]
        );
        assert_eq!(&bytes[21..27], &[0, 0x20, 0xff, 0xff, 0xff, 0xff]);
        assert_eq!(
            &bytes[57..],
            &[0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 77, 0, 0, 0, 3]
        );
    }

    #[test]
    fn a_wrong_leader_epoch_is_detected() {
        let blank = Frame::raft_only(ID, Offset::ZERO, &RaftOnly::Blank);
        let void = Frame::raft_only(ID, Offset::ZERO, &RaftOnly::RejectedEntry);
        for (last, opens, continues) in [
            (None, true, true),
            (Some(2), true, false),
            (Some(3), true, true),
            (Some(4), false, false),
        ] {
            let last = last.map(LeaderEpoch);
            assert_eq!(blank.may_follow(last), opens, "{last:?}");
            assert_eq!(void.may_follow(last), continues, "{last:?}");
        }
        let other = |frame: &Frame, epoch| {
            let mut frame = frame.clone();
            frame.header.partition_leader_epoch = epoch;
            frame
        };
        for epoch in [2, 7] {
            assert!(!other(&blank, LeaderEpoch(epoch)).may_follow(None));
            assert!(!other(&blank, LeaderEpoch(epoch)).may_follow(Some(LeaderEpoch(2))));
        }
        let mut unnamed = blank.clone();
        unnamed.payload.truncate(PREFIX_LEN);
        assert!(
            unnamed.may_follow(Some(LeaderEpoch(2))) && !unnamed.may_follow(Some(LeaderEpoch(4)))
        );
    }

    #[test]
    fn a_gap_covers_the_indexes_and_offsets_of_the_frames_it_replaces() {
        let gap = Frame::gap(ID, 5, Offset(500)..Offset(530));
        gap.verify_crc().unwrap();
        assert_eq!(gap.as_raft_only(), Some(Ok((LogIndex(77), RaftOnly::Gap))));
        assert_eq!(
            (gap.index_count(), gap.header.next_offset()),
            (5, Offset(530))
        );
        assert!(gap.may_follow(Some(LeaderEpoch(3))) && !gap.may_follow(Some(LeaderEpoch(2))));
        let checked = CheckedFrame::check(LogIndex(77), gap.clone()).unwrap();
        assert_eq!(
            (checked.next_index(), checked.offsets()),
            (LogIndex(82), Offset(500)..Offset(530))
        );
        CheckedFrame::check(LogIndex(78), gap.clone()).unwrap_err();
        // rejected proposals had no offsets
        let rejected = Frame::gap(ID, 2, Offset(500)..Offset(500));
        assert_eq!(
            (rejected.index_count(), rejected.header.next_offset()),
            (2, Offset(500))
        );
        CheckedFrame::check(LogIndex(77), rejected).unwrap();
        for (range, index, indexes) in [(0..79, 77, 2), (79..81, 79, 2), (81..99, 81, 1)] {
            let range = LogIndex(range.start)..LogIndex(range.end);
            let cut = gap.clone().clipped(LogIndex(77), &range);
            assert_eq!(
                cut.as_raft_only(),
                Some(Ok((LogIndex(index), RaftOnly::Gap)))
            );
            assert_eq!(
                (cut.index_count(), cut.header.next_offset()),
                (indexes, Offset(530))
            );
        }
        assert_eq!(
            gap.clone()
                .clipped(LogIndex(77), &(LogIndex(0)..LogIndex(99))),
            gap
        );
        let mut uncounted = gap;
        uncounted.header.base_sequence = NO_SEQUENCE;
        uncounted.as_raft_only().unwrap().unwrap_err();
    }

    #[test]
    fn an_emptied_marker_is_not_a_raft_only_frame() {
        let marker = ottla_protocol::records::EndTransactionMarker {
            commits: true,
            coordinator_epoch: LeaderEpoch(1),
        };
        let mut emptied = Frame::from(marker.batch(8, ProducerEpoch(0), 0));
        emptied.header.record_count = 0;
        assert!(!emptied.is_raft_only());
        assert_eq!(emptied.index_count(), 1);
    }

    #[test]
    fn unknown_kinds_and_short_bodies_are_rejected() {
        let header = Frame::raft_only(ID, Offset::ZERO, &RaftOnly::RejectedEntry).header;
        let read =
            |bytes: &[u8]| decode_raft_only(&header, &Bytes::copy_from_slice(bytes)).unwrap_err();
        assert_eq!(read(&[1, 0, 0]), RaftOnlyError::TooShort(3));
        assert_eq!(
            read(&[1, 2, 0, 0, 0, 0, 0, 0, 0, 0, 1]),
            RaftOnlyError::TooShort(11)
        );
        let unknown = |version, kind| RaftOnlyError::Unknown { version, kind };
        assert_eq!(read(&[1, 9, 0, 0, 0, 0, 0, 0, 0, 0]), unknown(1, 9));
        assert_eq!(read(&[2, 0, 0, 0, 0, 0, 0, 0, 0, 0]), unknown(2, 0));
    }
}
