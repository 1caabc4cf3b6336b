//! Replaces segments of the log by the one that was rewritten from them.
//!
//! The new files are first written next to the log under temporary names. Then the replacement is
//! recorded durably in a file, which invalidates the old segments. If a crash interrupts the
//! replacement, the next start completes it from that file; without the file it removes the new
//! segment. Readers that have the old files open keep them.
//!
//! An envelope (see [`crate::codec`]) with magic `OTSW` and version 1; the body, big-endian:
//!
//! | bytes | field |
//! |---|---|
//! | 8 | base offset of the first old segment, which is also that of the new one |
//! | 1 | whether the new segment has a transaction index |
//! | [] 8 | base offsets of the other old segments |

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use ottla_protocol::Offset;

use super::segment_rewriter::RewrittenSegment;
use super::shared::{LogInner, LogShared};
use crate::codec::{MalformedData, decode_envelope, encode_envelope, get_list, put_list};
use crate::dir::DirShared;
use crate::segment::{AbortedIndex, Segment, SegmentFileKind, file_name};
use crate::{LogIndex, small_file};

const FILE: &str = "swap";
const MAGIC: [u8; 4] = *b"OTSW";
const VERSION: u16 = 1;
/// Suffix of the files of a rewritten segment. They are valid only together with the file above.
pub(super) const REWRITTEN_SUFFIX: &str = ".cleaned";

/// The files that are rewritten. The snapshot at the segment's start stays.
const KINDS: [SegmentFileKind; 5] = [
    SegmentFileKind::Log,
    SegmentFileKind::OffsetIndex,
    SegmentFileKind::TimeIndex,
    SegmentFileKind::TransactionIndex,
    SegmentFileKind::RaftIndex,
];

/// The temporary name of a file until it replaces the old one.
pub(super) fn rewritten_path(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(REWRITTEN_SUFFIX);
    name.into()
}

/// Content of the file that records a replacement.
#[derive(Debug, PartialEq, Eq)]
struct SegmentSwap {
    base_offset: Offset,
    has_aborted: bool,
    others: Vec<Offset>,
}

impl LogShared {
    /// Replaces adjacent segments by one that covers them, unless one of them is no longer part of
    /// the log. Returns whether it did. Blocks.
    ///
    /// # Errors
    /// The disk fails or is full.
    pub(super) fn swap(
        self: &Arc<Self>,
        old: &[Segment],
        new: RewrittenSegment,
    ) -> io::Result<bool> {
        self.release_from_wal(old.last().map_or(LogIndex::ZERO, |it| it.next_index))?;
        let mut is_replaced = false;
        let swapped = self.with_exclusive_access("swap", false, |log, inner| {
            if let Some(at) = inner.position_of(old) {
                log.install(inner, at, old.len(), new)?;
                is_replaced = true;
            }
            Ok(())
        });
        swapped.map(|()| is_replaced)
    }

    /// Removes the files of a rewritten segment that did not replace any.
    pub(super) fn remove_rewritten(&self, base_offset: Offset) {
        for kind in KINDS {
            let path = rewritten_path(&self.directory.join(file_name(base_offset, kind)));
            // files that remain are removed by the next start
            let _ = self.dir.disk.remove_file(&path);
        }
    }

    fn install(
        &self,
        inner: &mut LogInner,
        at: usize,
        count: usize,
        new: RewrittenSegment,
    ) -> io::Result<()> {
        let old = &inner.segments[at..at + count];
        let base_offsets = old.iter().map(|segment| segment.header.base_offset);
        let swap = SegmentSwap {
            base_offset: new.segment.header.base_offset,
            has_aborted: new.has_aborted,
            others: base_offsets.skip(1).collect(),
        };
        // A start scans from the newest segment below the durable index. Save that index first, so
        // that no rewritten segment is scanned: it contains less producer state than the old ones.
        self.sync_journaled_state(inner)?;
        let old = &inner.segments[at..at + count];
        let disk = &*self.dir.disk;
        // make the names of the new files durable before recording the replacement
        disk.sync_dir(&self.directory)?;
        small_file::replace(disk, &self.directory.join(FILE), &swap.encode())?;
        disk.sync_dir(&self.directory)?;
        old.iter().for_each(|segment| segment.files.retire());
        swap.apply(&self.dir, &self.directory)?;
        let next = inner.segments[at + count].header;
        let closed = Segment {
            aborted: AbortedIndex::closed(new.has_aborted),
            ..Segment::closed(new.segment.header, new.segment.files, &next)
        };
        inner.tail.discard_below(closed.next_index);
        inner.segments.splice(at..at + count, [closed]);
        self.note_change(inner);
        Ok(())
    }
}

impl LogInner {
    /// Position of these segments in the log, if all of them are still there and none is the active
    /// one.
    pub(super) fn position_of(&self, old: &[Segment]) -> Option<usize> {
        let first = old.first()?;
        let is_first = |it: &Segment| Arc::ptr_eq(&it.files, &first.files);
        let at = self.segments.iter().position(is_first)?;
        let here = self.segments.get(at..at + old.len())?;
        let mut pairs = here.iter().zip(old);
        let same = pairs.all(|(here, old)| {
            Arc::ptr_eq(&here.files, &old.files) && here.next_index == old.next_index
        });
        (same && at + old.len() < self.segments.len()).then_some(at)
    }
}

/// Completes a replacement that a crash interrupted, if there is one.
pub(super) fn finish_swap(dir: &DirShared, directory: &Path) -> io::Result<()> {
    let Some(bytes) = small_file::read(&*dir.disk, &directory.join(FILE))? else {
        return Ok(());
    };
    let text = |MalformedData| format!("{} is corrupt", directory.join(FILE).display());
    let invalid = |error| io::Error::new(ErrorKind::InvalidData, text(error));
    let swap = SegmentSwap::decode(&bytes).map_err(invalid)?;
    // the file's name may not be durable yet, and the old segments are removed next
    dir.disk.sync_dir(directory)?;
    swap.apply(dir, directory)
}

impl SegmentSwap {
    fn encode(&self) -> Bytes {
        let mut body = BytesMut::new();
        body.put_i64(self.base_offset.0);
        body.put_u8(self.has_aborted.into());
        put_list(&mut body, &self.others, |to, base| to.put_i64(base.0));
        encode_envelope(MAGIC, VERSION, &body)
    }

    fn decode(bytes: &[u8]) -> Result<SegmentSwap, MalformedData> {
        let mut body = decode_envelope(MAGIC, VERSION, bytes)?;
        let from = &mut body;
        Ok(SegmentSwap {
            base_offset: Offset(from.try_get_i64()?),
            has_aborted: from.try_get_u8()? == 1,
            others: get_list(from, 8, |from| Ok(Offset(from.try_get_i64()?)))?,
        })
    }

    /// Carries out the replacement, which may have been done in part already.
    fn apply(&self, dir: &DirShared, directory: &Path) -> io::Result<()> {
        let disk = &*dir.disk;
        let absent_is_fine = |result: io::Result<()>| match result {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            result => result,
        };
        for base in &self.others {
            for kind in SegmentFileKind::ALL {
                absent_is_fine(disk.remove_file(&directory.join(file_name(*base, kind))))?;
            }
        }
        for kind in KINDS {
            let path = directory.join(file_name(self.base_offset, kind));
            match kind {
                SegmentFileKind::TransactionIndex if !self.has_aborted => {
                    absent_is_fine(disk.remove_file(&path))
                }
                _ => absent_is_fine(disk.rename(&rewritten_path(&path), &path)),
            }?;
        }
        disk.sync_dir(directory)?;
        disk.remove_file(&directory.join(FILE))?;
        disk.sync_dir(directory)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replacement_record_round_trips_and_detects_corruption() {
        let swap = SegmentSwap {
            base_offset: Offset(1 << 40),
            has_aborted: true,
            others: vec![Offset(1 << 41), Offset(1 << 42)],
        };
        let bytes = swap.encode();
        assert_eq!(SegmentSwap::decode(&bytes), Ok(swap));
        for at in 0..bytes.len() {
            let mut flipped = bytes.to_vec();
            flipped[at] ^= 1;
            assert_eq!(
                SegmentSwap::decode(&flipped),
                Err(MalformedData),
                "byte {at}"
            );
        }
    }
}
