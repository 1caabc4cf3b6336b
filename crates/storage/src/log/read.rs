//! Reads for clients: whole batches by Kafka offset, as slices of the file.
//!
//! A batch that is not written yet is copied from memory. It is in the WAL, or a majority of other replicas has committed it.

use std::io;

use bytes::Bytes;
use ottla_platform::disk::is_out_of_descriptors;
use ottla_protocol::Offset;
use ottla_protocol::fetch::FetchAbortedTransaction;
use ottla_protocol::frame_part::{FilePosition, FramePart};

use super::handle::Log;
use super::locate::{LARGE_READ_BYTES, ReadLimits};
use super::shared::LogShared;
use super::types::{ReadError, ReadSlices};
use crate::dir::DirShared;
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
        let mut slices = Vec::with_capacity(found.ranges.len() + 1);
        if !found.ranges.is_empty() {
            let bytes = view.bytes(&self.shared.dir.mappings)?;
            for range in found.ranges {
                let file = if range.len() >= LARGE_READ_BYTES {
                    view.log_file()?.descriptor()
                } else {
                    None
                };
                let position = range.start.into();
                slices.push(FramePart {
                    bytes: bytes.view(range.start, range.len())?,
                    source: file.map(|file| FilePosition { file, position }),
                });
            }
        }
        if !found.in_memory.is_empty() {
            let sizes = found.in_memory.iter().map(|it| it.frame.size_bytes());
            let mut bytes = Vec::with_capacity(sizes.sum());
            for unwritten in &found.in_memory {
                bytes.extend_from_slice(&unwritten.header_with_crc().encode());
                bytes.extend_from_slice(&unwritten.frame.payload);
            }
            slices.push(Bytes::from(bytes).into());
        }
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
            let segments: Vec<_> = {
                let inner = self.inner.lock();
                // purged since the batches were read, which clients may still read from the object store
                if inner
                    .segment_of_offset(from.max(inner.log_start_offset))
                    .is_none()
                {
                    return Err(io::ErrorKind::NotFound.into());
                }
                let first = inner.segments.partition_point(|s| s.next_offset <= from);
                inner.segments[first..].to_vec()
            };
            let mut aborted = Vec::new();
            for segment in segments {
                for entry in segment.aborted()? {
                    if entry.overlaps(from, to) {
                        aborted.push(entry);
                    }
                    if entry.last_stable_offset >= to {
                        // every transaction that ends later begins at or after `to`
                        return Ok(aborted);
                    }
                }
            }
            Ok(aborted)
        })
    }
}

impl DirShared {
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
