//! The manifest of a backup: an envelope `OTBM` with these fields, big-endian. It has version 2 if it has the last field, and
//! otherwise version 1.
//!
//! | field | bytes |
//! |---|---|
//! | a segment snapshot with the start, the end and the objects; the version of its list is the manifest's number | 4 + its size |
//! | the leader epoch of the last offset; whether the last batch is as it was written; its checksum | 4, 1, 4 |
//! | the time of the manifest and that of the full copy, in ms | 8, 8 |
//! | `exact_from` and `compacted_to` | 8, 8 |
//! | whether it is the plan of a restore | 1 |
//! | the numbers of the kept manifests | 4 + 8 each |
//! | the manifest of the tiered segments that precede the objects | 4 + its size |

use std::sync::Arc;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use ottla_protocol::{LeaderEpoch, Offset};
use ottla_storage::codec::{
    MalformedData, decode_envelope, encode_envelope, get_bytes, get_list, put_bytes, put_list,
};
use ottla_storage::{RemoteList, RemoteSegment, SegmentSnapshot};

const MAGIC: [u8; 4] = *b"OTBM";
const VERSION: u16 = 1;
/// A program that took such a backup for the whole log would restore only its end.
const TIERED_VERSION: u16 = 2;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BackupManifest {
    pub number: u64,
    /// The log start offset, or the end of the tiered segments. The first object can begin before it.
    pub start: Offset,
    pub end: Offset,
    /// Ascending, and without gaps between them.
    pub objects: Vec<RemoteSegment>,
    pub(super) last_batch: LastBatch,
    /// When the partition had this state.
    pub time_ms: i64,
    pub(super) full_copy_ms: i64,
    /// If the backup is cut before this offset, it is not a state that the partition had, because compaction has removed
    /// records whose successors come later.
    pub(super) exact_from: Offset,
    /// How far the leader had compacted its log when it made the full copy.
    pub(super) compacted_to: Offset,
    /// A restore has written the manifest, for a log that is to be filled from it.
    pub is_restore_plan: bool,
    /// Earlier manifests that the log did not continue. They may have the only copy of their records.
    pub kept: Vec<u64>,
    /// The tiered segments that the log had, which end at `start`. The backup only names them.
    pub tiered: Option<SegmentSnapshot>,
}

/// Tells whether a log has the same records as a backup, or only the same offsets.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct LastBatch {
    pub(super) epoch: LeaderEpoch,
    /// 0 if the log no longer has the batch.
    pub(super) crc: u32,
    /// Otherwise compaction may have changed or removed the batch.
    pub(super) is_original: bool,
}

/// How the records of a log compare with those of a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogHistory {
    /// The log has all records of the backup, except those that it has deleted or compacted.
    Same,
    Different,
    /// Compaction has removed the evidence.
    Unknown,
}

impl LastBatch {
    /// Equal epochs prove nothing, because a cluster that starts from old log directories uses its epochs again.
    pub(super) fn compare(self, other: LastBatch) -> LogHistory {
        match () {
            () if self.epoch != other.epoch => LogHistory::Different,
            () if self.crc == other.crc => LogHistory::Same,
            () if self.is_original && other.is_original => LogHistory::Different,
            () => LogHistory::Unknown,
        }
    }
}

impl BackupManifest {
    /// Describes a log that has only tiered segments.
    pub fn of_segments(tiered: SegmentSnapshot) -> BackupManifest {
        BackupManifest {
            start: tiered.next_offset,
            end: tiered.next_offset,
            tiered: Some(tiered),
            ..BackupManifest::default()
        }
    }

    /// The log start offset.
    pub fn log_start(&self) -> Offset {
        self.tiered
            .as_ref()
            .map_or(self.start, |it| it.log_start_offset)
    }

    /// The tiered segments that have records of the log.
    pub fn tiered_segments(&self) -> &[RemoteSegment] {
        self.tiered
            .as_ref()
            .map_or(&[], |it| it.remote.segments_from(it.log_start_offset))
    }

    /// Lets the backup continue the newest tiered segments in the store, if they end within it. Those that it names itself
    /// may have expired since.
    pub fn follow(&mut self, stored: &SegmentSnapshot) {
        if stored.remote.version > 0 && (self.start..self.end).contains(&stored.next_offset) {
            self.advance_start(stored.next_offset);
            self.exact_from = self.exact_from.min(self.start);
            self.tiered = Some(stored.clone());
        }
    }

    pub fn size_bytes(&self) -> u64 {
        self.objects.iter().map(|it| it.size_bytes).sum()
    }

    /// Raises the start, and leaves out the objects below it.
    pub(super) fn advance_start(&mut self, start: Offset) {
        self.start = self.start.max(start);
        self.objects.retain(|it| it.next_offset > start);
    }

    pub(super) fn encode(&self) -> Bytes {
        let outline = SegmentSnapshot {
            log_start_offset: self.start,
            next_offset: self.end,
            remote: Arc::new(RemoteList {
                version: self.number,
                local_start_offset: Offset::ZERO,
                segments: self.objects.clone(),
            }),
            ..SegmentSnapshot::default()
        };
        let mut body = BytesMut::new();
        put_bytes(&mut body, &outline.encode());
        body.put_i32(self.last_batch.epoch.0);
        body.put_u8(self.last_batch.is_original.into());
        body.put_u32(self.last_batch.crc);
        for number in [
            self.time_ms,
            self.full_copy_ms,
            self.exact_from.0,
            self.compacted_to.0,
        ] {
            body.put_i64(number);
        }
        body.put_u8(self.is_restore_plan.into());
        put_list(&mut body, &self.kept, |to, number| to.put_u64(*number));
        let Some(tiered) = &self.tiered else {
            return encode_envelope(MAGIC, VERSION, &body);
        };
        put_bytes(&mut body, &tiered.encode());
        encode_envelope(MAGIC, TIERED_VERSION, &body)
    }

    pub fn decode(bytes: &[u8]) -> Result<BackupManifest, MalformedData> {
        let tiered = decode_envelope(MAGIC, TIERED_VERSION, bytes);
        let is_tiered = tiered.is_ok();
        let from = &mut tiered.or_else(|_| decode_envelope(MAGIC, VERSION, bytes))?;
        let outline = get_snapshot(from)?;
        let manifest = BackupManifest {
            number: outline.remote.version,
            start: outline.log_start_offset,
            end: outline.next_offset,
            objects: outline.remote.segments.clone(),
            last_batch: LastBatch {
                epoch: LeaderEpoch(from.try_get_i32()?),
                is_original: from.try_get_u8()? != 0,
                crc: from.try_get_u32()?,
            },
            time_ms: from.try_get_i64()?,
            full_copy_ms: from.try_get_i64()?,
            exact_from: Offset(from.try_get_i64()?),
            compacted_to: Offset(from.try_get_i64()?),
            is_restore_plan: from.try_get_u8()? != 0,
            kept: get_list(from, 8, |from| Ok(from.try_get_u64()?))?,
            tiered: is_tiered.then(|| get_snapshot(from)).transpose()?,
        };
        manifest
            .is_complete()
            .then_some(manifest)
            .ok_or(MalformedData)
    }

    /// Whether the objects cover exactly the offsets up to the end.
    pub(super) fn is_complete(&self) -> bool {
        let first = self
            .objects
            .first()
            .map_or(self.start, |it| it.object.base_offset);
        let covered = self.objects.iter().try_fold(first, |end, it| {
            (it.object.base_offset == end && end < it.next_offset).then_some(it.next_offset)
        });
        (Offset::ZERO..=self.start).contains(&first)
            && self.start <= self.end
            && covered == Some(self.end)
            && self
                .tiered
                .as_ref()
                .is_none_or(|it| it.next_offset == self.start)
    }
}

fn get_snapshot(from: &mut &[u8]) -> Result<SegmentSnapshot, MalformedData> {
    SegmentSnapshot::decode(&get_bytes(from)?).map_err(|_| MalformedData)
}

#[cfg(test)]
pub(super) mod tests {
    use ottla_storage::ObjectId;
    use uuid::Uuid;

    use super::*;

    /// The objects have ten offsets each, and these sizes.
    pub(in crate::backup) fn manifest(sizes: &[u64]) -> BackupManifest {
        let object = |(index, size_bytes): (i64, &u64)| RemoteSegment {
            object: ObjectId {
                topic_id: Uuid::nil(),
                base_offset: Offset(index * 10),
                version: index.unsigned_abs() + 1,
                nonce: 7,
            },
            next_offset: Offset(index * 10 + 10),
            size_bytes: *size_bytes,
            index_bytes: 1,
            max_timestamp: 2,
            newest_ms: 2,
        };
        BackupManifest {
            number: sizes.len() as u64 + 1,
            end: Offset(sizes.len() as i64 * 10),
            objects: (0..).zip(sizes).map(object).collect(),
            ..BackupManifest::default()
        }
    }

    #[test]
    fn a_manifest_is_decoded_only_if_every_bit_is_intact() {
        let written = BackupManifest {
            start: Offset(3),
            last_batch: LastBatch {
                epoch: LeaderEpoch(4),
                crc: 9,
                is_original: true,
            },
            time_ms: 5,
            full_copy_ms: 6,
            exact_from: Offset(7),
            compacted_to: Offset(8),
            is_restore_plan: true,
            kept: vec![1, 2],
            ..manifest(&[100, 200])
        };
        let bytes = written.encode();
        assert_eq!(BackupManifest::decode(&bytes).ok(), Some(written));
        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.to_vec();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(BackupManifest::decode(&flipped).is_err(), "bit {bit}");
            assert!(BackupManifest::decode(&bytes[..bit / 8]).is_err());
        }
    }

    /// One segment for each ten offsets.
    pub(in crate::backup) fn tiered(start: i64, end: i64) -> SegmentSnapshot {
        SegmentSnapshot {
            log_start_offset: Offset(start),
            next_offset: Offset(end),
            remote: Arc::new(RemoteList {
                version: 1,
                local_start_offset: Offset::ZERO,
                segments: manifest(&vec![1; end as usize / 10]).objects,
            }),
            ..SegmentSnapshot::default()
        }
    }

    #[test]
    fn a_backup_follows_only_tiered_segments_that_end_within_it() {
        for (end, expected) in [(0, (10, 2)), (10, (3, 2)), (20, (3, 1)), (30, (10, 2))] {
            let mut backup = manifest(&[1; 3]);
            backup.advance_start(Offset(10));
            backup.follow(&tiered(end.min(3), end));
            assert_eq!(
                (backup.log_start().0, backup.objects.len()),
                expected,
                "{end}"
            );
            let bytes = backup.encode();
            let is_released = decode_envelope(MAGIC, VERSION, &bytes).is_ok();
            assert_eq!(is_released, backup.tiered.is_none());
            assert_eq!(BackupManifest::decode(&bytes).ok(), Some(backup));
        }
    }

    #[test]
    fn a_manifest_that_lacks_an_object_is_malformed() {
        for index in 0..3 {
            let mut lacking = manifest(&[1, 1, 1]);
            lacking.objects.remove(index);
            assert!(
                BackupManifest::decode(&lacking.encode()).is_err(),
                "{index}"
            );
        }
        assert!(BackupManifest::decode(&manifest(&[]).encode()).is_ok());
    }

    #[test]
    fn only_equal_checksums_prove_the_same_history() {
        let batch = |epoch, crc, is_original| LastBatch {
            epoch: LeaderEpoch(epoch),
            crc,
            is_original,
        };
        for (other, expected) in [
            (batch(1, 5, true), LogHistory::Same),
            (batch(1, 6, true), LogHistory::Different),
            (batch(2, 5, true), LogHistory::Different),
            (batch(1, 6, false), LogHistory::Unknown),
            (batch(1, 0, false), LogHistory::Unknown),
        ] {
            assert_eq!(batch(1, 5, true).compare(other), expected, "{other:?}");
        }
        let compacted = batch(1, 6, false);
        assert_eq!(compacted.compare(compacted), LogHistory::Same);
    }
}
