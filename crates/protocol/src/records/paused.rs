//! Lets a reader continue in the middle of a compressed batch, although it fetches the batch again for each step.
//!
//! Without that, the time for a batch would grow with the square of its size. A paused reader is found by the bytes of its
//! batch, so it serves only those who have been given that batch.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;

use super::{Batch, Compression, CompressionError, RECORD_BYTES_ANY, Record, RecordIter};
use crate::Offset;

/// The memory of a decoder. Clients use zstd with windows of 2 MiB at their default level, and other codecs need less.
const DECODER_BYTES: usize = 5 << 19;
/// Paused readers may take twice the limit for a record, within these bounds. The oldest ones are dropped.
const PAUSED_BYTES: (usize, usize) = (16 << 20, 128 << 20);

/// The limit for a record, and the readers that are paused. Clones share them.
#[derive(Clone, Debug)]
pub struct RecordReaders {
    record_bytes_max: usize,
    paused: Arc<Mutex<VecDeque<PausedReader>>>,
}

#[derive(Debug)]
struct PausedReader {
    batch: Batch,
    /// It has all records from this offset on.
    next: Offset,
    unread: VecDeque<Record>,
    records: RecordIter,
    size_bytes: usize,
}

/// Iterates like [`RecordIter`], and can be paused.
#[derive(Debug)]
pub struct ResumableRecords {
    unread: VecDeque<Record>,
    records: RecordIter,
    /// `None` if a pause would save nothing, or is impossible.
    home: Option<(RecordReaders, Batch)>,
    /// It cannot return to an offset before this one.
    earliest: Offset,
}

impl Default for RecordReaders {
    fn default() -> RecordReaders {
        RecordReaders::new(RECORD_BYTES_ANY)
    }
}

impl RecordReaders {
    pub fn new(record_bytes_max: usize) -> RecordReaders {
        RecordReaders {
            record_bytes_max,
            paused: Arc::default(),
        }
    }

    pub fn record_bytes_max(&self) -> usize {
        self.record_bytes_max
    }

    /// The estimated memory of the paused readers.
    pub fn paused_bytes(&self) -> usize {
        self.lock().iter().map(|it| it.size_bytes).sum()
    }

    /// The records of a batch from an offset on.
    ///
    /// # Errors
    /// The codec is unknown.
    pub fn records(
        &self,
        batch: &Batch,
        from: Offset,
    ) -> Result<ResumableRecords, CompressionError> {
        // Most batches are read in one step, and their readers pay nothing for the pauses of others.
        let is_plain = batch.header.attributes.compression() == Some(Compression::None);
        let (unread, records, kept) = if is_plain || from <= batch.header.base_offset {
            (VecDeque::new(), batch.records(self.record_bytes_max)?, None)
        } else if let Some(paused) = self.take(batch, from) {
            (paused.unread, paused.records, Some(paused.batch))
        } else {
            // The original can be part of a large response, or of a file that is to be deleted.
            let copy = Batch {
                header: batch.header,
                payload: Bytes::copy_from_slice(&batch.payload),
            };
            let records = copy.records(self.record_bytes_max)?;
            (VecDeque::new(), records, Some(copy))
        };
        let mut records = ResumableRecords {
            unread,
            records,
            home: kept.map(|it| (self.clone(), it)),
            earliest: batch.header.base_offset,
        };
        records.skip_to(from);
        Ok(records)
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<PausedReader>> {
        self.paused.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The reader of this batch that has the least to skip.
    fn take(&self, batch: &Batch, from: Offset) -> Option<PausedReader> {
        let mut paused = self.lock();
        let all = paused.iter().enumerate();
        let usable = all.filter(|(_, it)| it.next <= from && it.batch == *batch);
        let (index, _) = usable.max_by_key(|(_, it)| it.next)?;
        paused.remove(index)
    }

    fn keep(&self, reader: PausedReader) {
        let bytes_max = self.record_bytes_max.saturating_mul(2);
        let bytes_max = bytes_max.clamp(PAUSED_BYTES.0, PAUSED_BYTES.1);
        if reader.size_bytes <= bytes_max {
            let mut paused = self.lock();
            paused.push_back(reader);
            while paused.iter().map(|it| it.size_bytes).sum::<usize>() > bytes_max {
                paused.pop_front();
            }
        }
    }
}

impl ResumableRecords {
    /// Like [`RecordIter::skip_to`].
    pub fn skip_to(&mut self, offset: Offset) {
        if offset > self.earliest {
            self.earliest = offset;
            while self.unread.pop_front_if(|it| it.offset < offset).is_some() {}
            self.records.skip_to(offset);
        }
    }

    /// Like [`RecordIter::skipped_bytes`], since the start of the batch.
    pub fn skipped_bytes(&self) -> usize {
        self.records.skipped_bytes()
    }

    /// Keeps the reader for a step that begins at `next`. `unused` must be all records from that offset on that it has returned.
    pub fn pause(self, next: Offset, unused: impl IntoIterator<Item = Record>) {
        let Some((readers, batch)) = self.home else {
            return;
        };
        if (self.earliest..batch.header.next_offset()).contains(&next) {
            let unread = VecDeque::from_iter(unused.into_iter().chain(self.unread));
            let unread_bytes: usize = unread.iter().map(Record::memory_bytes).sum();
            let own_bytes = DECODER_BYTES + batch.size_bytes() + self.records.window_bytes();
            readers.keep(PausedReader {
                batch,
                next,
                unread,
                records: self.records,
                size_bytes: own_bytes + unread_bytes,
            });
        }
    }
}

impl Iterator for ResumableRecords {
    type Item = Result<Record, CompressionError>;

    fn next(&mut self) -> Option<Self::Item> {
        let next = self.unread.pop_front().map(Ok);
        let next = next.or_else(|| self.records.next())?;
        match &next {
            Ok(_) => {}
            Err(CompressionError::Oversized(it)) => {
                self.earliest = it.head.offset.saturating_add(1)
            }
            Err(_) => self.home = None,
        }
        Some(next)
    }
}
