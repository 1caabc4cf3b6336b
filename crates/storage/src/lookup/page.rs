//! Reads the records at the offsets that a search has found.

use std::collections::VecDeque;
use std::io;

use ottla_platform::planted::PlantedBug;
use ottla_protocol::Offset;
use ottla_protocol::records::{Batch, BatchBuilder, Compression, CompressionError, Record};

use super::KeyQuery;
use crate::Log;

/// A page ends with the record that reaches one of these sizes.
const RESULT_BYTES_MAX: usize = 1 << 20;
const READ_BYTES_MAX: usize = 32 << 20;
/// The same for several keys, each of which may be in another batch.
const RESULT_BYTES_MAX_OF_MANY: usize = 4 << 20;
const READ_BYTES_MAX_OF_MANY: usize = 1 << 30;

pub struct KeyPage {
    query: KeyQuery,
    /// The offsets whose records have not been read yet, ascending.
    unread: VecDeque<Offset>,
    /// The last stable offset of the search.
    stable_end: Offset,
    /// The offset of the key's next record, if the page has no room for it.
    beyond: Option<Offset>,
    found: Vec<Batch>,
    found_bytes: usize,
    read_bytes: usize,
}

#[derive(Debug)]
pub struct KeyAnswer {
    /// Each record is in a batch of its own.
    pub records: Vec<Batch>,
    /// The answer is complete up to and including this offset.
    pub read_through: Offset,
    pub more: bool,
    /// The size of the batches that were read, after decompression.
    pub read_bytes: usize,
}

impl KeyPage {
    pub(super) fn new(query: KeyQuery, mut offsets: Vec<Offset>, stable_end: Offset) -> KeyPage {
        let beyond = offsets.get(query.records_max).copied();
        offsets.truncate(query.records_max);
        KeyPage {
            query,
            unread: offsets.into(),
            stable_end,
            beyond,
            found: Vec::new(),
            found_bytes: 0,
            read_bytes: 0,
        }
    }

    fn is_full(&self) -> bool {
        let is_large = match self.query.keys.len() {
            1 => self.found_bytes >= RESULT_BYTES_MAX || self.read_bytes >= READ_BYTES_MAX,
            _ => {
                self.found_bytes >= RESULT_BYTES_MAX_OF_MANY
                    || self.read_bytes >= READ_BYTES_MAX_OF_MANY
            }
        };
        is_large && !self.found.is_empty()
    }

    /// Reads until the page is complete, or returns the offset of a record that is only in the object store. Blocks.
    ///
    /// # Errors
    /// The disk fails, or the log is corrupt.
    pub fn read_local(&mut self, log: &Log) -> io::Result<Option<Offset>> {
        while let Some(offset) = self.unread.front().copied().filter(|_| !self.is_full()) {
            if (log.state().log_start_offset..log.first_local_offset()).contains(&offset) {
                return Ok(Some(offset));
            }
            self.add(
                log.read_batches(offset, 1, self.stable_end)?
                    .as_deref()
                    .and_then(<[Batch]>::first),
            )?;
        }
        Ok(None)
    }

    /// Takes the batch at the next unread offset. If the record has been deleted, that is a later batch or none. Blocks.
    ///
    /// # Errors
    /// The batch is corrupt, or a record of the key is oversized.
    pub fn add(&mut self, batch: Option<&Batch>) -> io::Result<()> {
        let (Some(batch), Some(first)) = (batch, self.unread.front().copied()) else {
            self.unread.pop_front();
            return Ok(());
        };
        let (end, read_before) = (
            batch.header.next_offset().max(first.saturating_add(1)),
            self.read_bytes,
        );
        let mut records = batch
            .records(self.query.record_bytes_max)
            .map_err(io::Error::other)?;
        while let Some(wanted) = self.unread.front().copied().filter(|it| *it < end) {
            records.skip_to(wanted);
            let read = records.next();
            self.read_bytes = read_before + records.read_bytes().max(batch.size_bytes());
            let (record, oversized) = match read {
                Some(Err(CompressionError::Oversized(it))) => (it.head.clone(), Some(it)),
                Some(record) => (record.map_err(io::Error::other)?, None),
                None => break,
            };
            while let Some(offset) = self.unread.pop_front_if(|it| *it <= record.offset) {
                if offset == record.offset && self.query.has(record.key.as_ref()) {
                    if let Some(oversized) = oversized {
                        return Err(CompressionError::Oversized(oversized).into());
                    }
                    self.keep(&record);
                    if self.is_full() {
                        return Ok(());
                    }
                }
            }
        }
        while self.unread.pop_front_if(|it| *it < end).is_some() {}
        Ok(())
    }

    fn keep(&mut self, record: &Record) {
        let headers = record
            .headers
            .iter()
            .map(|it| (&*it.key, it.value.as_deref()));
        let mut builder = BatchBuilder::new(Compression::None);
        builder.push_with(
            record.timestamp,
            record.key.as_deref(),
            record.value.as_deref(),
            &Vec::from_iter(headers),
        );
        let mut batch = builder.build().expect("nothing is compressed");
        batch.header.base_offset = record.offset;
        self.found_bytes += batch.size_bytes();
        self.found.push(batch);
    }

    /// Returns `None` if the search must be repeated. `stable_end` is the last stable offset after the records were read.
    ///
    /// Compaction may have replaced the key's record with one that the search could not see yet. It uses only stable
    /// records in closed segments, so "not found" is certain only if none of those lies beyond the search.
    pub fn finish(mut self, log: &Log, stable_end: Offset) -> Option<KeyAnswer> {
        let (log_start, closed_end) = {
            let inner = &mut *log.shared.inner.lock();
            (inner.log_start_offset, inner.active().header.base_offset)
        };
        self.found.retain(|it| it.header.base_offset >= log_start);
        let may_be_replaced =
            stable_end.min(closed_end) > self.stable_end && !PlantedBug::NoSecondSearch.is_active();
        if self.found.len() < self.query.keys.len() && may_be_replaced {
            return None;
        }
        let next = self.unread.front().copied().or(self.beyond);
        Some(KeyAnswer {
            records: self.found,
            read_through: Offset(next.unwrap_or(self.stable_end).0 - 1),
            more: next.is_some(),
            read_bytes: self.read_bytes,
        })
    }
}
