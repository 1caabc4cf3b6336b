//! Reads for clients: whole batches by Kafka offset, as slices of the file.
//!
//! A batch that is not written yet is copied from memory. It is in the WAL, or a majority of other replicas has committed it.
//! Many small batches between gaps are copied too. Copies count against the memory for responses, and a read ends early
//! when that is short.

use std::io;

use ottla_platform::disk::is_out_of_descriptors;
use ottla_protocol::Offset;
use ottla_protocol::fetch::FetchAbortedTransaction;
use ottla_protocol::frame_part::{FilePosition, FramePart};

use super::handle::Log;
use super::locate::{BatchRanges, LARGE_READ_BYTES, ReadLimits, is_copied};
use super::shared::LogShared;
use super::types::{ReadError, ReadSlices};
use crate::dir::DirShared;
use crate::segment::{Segment, SegmentView};
use crate::transactions::AbortedTxn;

/// How often a read is retried if a file was deleted or replaced meanwhile, or cannot be opened.
const TRIES_MAX: usize = 3;

impl Log {
    /// Reads whole batches from the one that contains `offset`, or the next one if that was
    /// compacted, up to `max_bytes` and ending at or before offset `below`. With `min_one` the
    /// first batch is returned whatever its size. Checksums are verified unless the batches were
    /// written recently and are in the page cache. Blocks; the result is in the page cache.
    ///
    /// # Errors
    /// See [`ReadError`]; for a corrupt log, an IO error of the kind
    /// [`std::io::ErrorKind::InvalidData`].
    pub fn read(
        &self,
        offset: Offset,
        max_bytes: usize,
        min_one: bool,
        below: Offset,
    ) -> Result<ReadSlices, ReadError> {
        self.read_within(
            offset,
            &ReadLimits {
                max_bytes,
                min_one,
                below,
                may_block: true,
                copied_bytes_max: self.shared.dir.memory.copy_allowance(min_one),
            },
        )
    }

    /// Like [`Log::read`], for a thread that must not block.
    ///
    /// # Errors
    /// Also [`std::io::ErrorKind::WouldBlock`], if batches would have to be verified or read from the disk.
    pub fn read_cached(
        &self,
        offset: Offset,
        max_bytes: usize,
        min_one: bool,
        below: Offset,
    ) -> Result<ReadSlices, ReadError> {
        self.read_within(
            offset,
            &ReadLimits {
                max_bytes,
                min_one,
                below,
                may_block: false,
                copied_bytes_max: self.shared.dir.memory.copy_allowance(min_one),
            },
        )
    }

    fn read_within(&self, offset: Offset, limits: &ReadLimits) -> Result<ReadSlices, ReadError> {
        self.shared
            .dir
            .retry_reads(|| match self.try_read(offset, limits) {
                Err(ReadError::Io(error)) => Err(error),
                result => Ok(result),
            })?
    }

    fn try_read(&self, mut offset: Offset, limits: &ReadLimits) -> Result<ReadSlices, ReadError> {
        // compaction may have left no batch up to the end of the segment: then continue there
        let (view, found, first_offset) = loop {
            let Some((view, found)) = self.shared.locate(offset, limits)? else {
                return Ok(ReadSlices::nothing_at(offset));
            };
            match found.first_offset {
                Some(first_offset) => break (view, found, first_offset),
                None if found.gap_end > offset => offset = found.gap_end,
                None => return Ok(ReadSlices::nothing_at(offset)),
            }
        };
        if found.is_shortened {
            self.shared.dir.memory.note_shortened_response();
        }
        let slices = self.shared.dir.slices_of(&view, &found)?;
        Ok(ReadSlices {
            slices,
            first_offset,
            next_offset: found.next_offset,
            size_bytes: found.size_bytes,
        })
    }

    /// Aborted transactions with records in `from..to`, ascending by marker. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn aborted_transactions(
        &self,
        from: Offset,
        to: Offset,
    ) -> io::Result<Vec<FetchAbortedTransaction>> {
        let aborted = self.shared.aborted(from, to)?.into_iter();
        let transactions = aborted.map(|entry| FetchAbortedTransaction {
            producer_id: entry.transaction.producer_id,
            first_offset: entry.transaction.first_offset,
        });
        Ok(transactions.collect())
    }
}

impl LogShared {
    /// The entries of the transaction indexes for [`Log::aborted_transactions`].
    pub(super) fn aborted(&self, from: Offset, to: Offset) -> io::Result<Vec<AbortedTxn>> {
        self.dir.retry_reads(|| {
            let (mut aborted, mut searched_to) = (Vec::new(), from);
            while let Some(segment) = self.next_with_aborted(searched_to)? {
                // Compaction may have merged it with a segment that was searched already.
                let entries = segment.aborted()?.into_iter();
                for entry in entries.filter(|it| it.transaction.marker_offset >= searched_to) {
                    if entry.overlaps(from, to) {
                        aborted.push(entry);
                    }
                    if entry.last_stable_offset >= to {
                        // every transaction that ends later begins at or after `to`
                        return Ok(aborted);
                    }
                }
                searched_to = segment.next_offset;
            }
            Ok(aborted)
        })
    }

    /// The first segment that ends after an offset and may have aborted transactions.
    fn next_with_aborted(&self, from: Offset) -> io::Result<Option<Segment>> {
        let inner = self.inner.lock();
        // purged since the batches were read, which clients may still read from the object store
        if inner
            .segment_of_offset(from.max(inner.log_start_offset))
            .is_none()
        {
            return Err(io::ErrorKind::NotFound.into());
        }
        let first = inner.segments.partition_point(|s| s.next_offset <= from);
        let mut later = inner.segments[first..].iter();
        Ok(later.find(|it| it.may_have_aborted()).cloned())
    }
}

impl DirShared {
    /// The bytes of the batches that a read has found.
    fn slices_of(&self, view: &SegmentView, found: &BatchRanges) -> io::Result<Vec<FramePart>> {
        let (mut slices, mut copied) = (Vec::new(), Vec::new());
        let end_copy = |copied: &mut Vec<u8>| {
            let buffer = (!copied.is_empty()).then(|| std::mem::take(copied).into_boxed_slice());
            buffer.map(|it| FramePart::from(self.memory.responses.attach(it)))
        };
        if !found.ranges.is_empty() {
            let bytes = view.bytes(&self.mappings)?;
            for (number, range) in found.ranges.iter().enumerate() {
                let bytes = bytes.view(range.start, range.len())?;
                if is_copied(number, range) {
                    copied.extend_from_slice(&bytes);
                    continue;
                }
                let file = if range.len() >= LARGE_READ_BYTES {
                    view.log_file()?.descriptor()
                } else {
                    None
                };
                let position = range.start.into();
                let source = file.map(|file| FilePosition { file, position });
                slices.extend(end_copy(&mut copied));
                slices.push(FramePart { bytes, source });
            }
        }
        copied.reserve_exact(found.in_memory.iter().map(|it| it.frame.size_bytes()).sum());
        for unwritten in &found.in_memory {
            copied.extend_from_slice(&unwritten.header_with_crc().encode());
            copied.extend_from_slice(&unwritten.frame.payload);
        }
        slices.extend(end_copy(&mut copied));
        Ok(slices)
    }

    /// Runs a read of files, and retries it a few times if a file was deleted after the log's state
    /// was read, or could not be opened because too many files are open.
    pub(crate) fn retry_reads<T>(&self, mut read: impl FnMut() -> io::Result<T>) -> io::Result<T> {
        for _ in 0..TRIES_MAX {
            match read() {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) if is_out_of_descriptors(&error) => self.close_files(),
                result => return result,
            }
        }
        read()
    }
}

impl ReadSlices {
    pub fn nothing_at(offset: Offset) -> ReadSlices {
        ReadSlices {
            first_offset: offset,
            next_offset: offset,
            ..ReadSlices::default()
        }
    }
}
