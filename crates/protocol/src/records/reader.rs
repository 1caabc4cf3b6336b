//! Reads the records of a batch as a stream.
//!
//! Logs compress a hundredfold and more, so a batch of 1 MB can hold 1 GB. A reader has one record and a window of
//! decompressed bytes in memory. Its limit is for a single record.

use std::fmt;
use std::io::{self, BufRead, Read, Take};
use std::ops::{ControlFlow, Range};

use bytes::Bytes;

use super::record::codec_of;
use super::varint::{invalid, read_u8, read_varint, read_varlong, skip, write_varlong};
use super::{Batch, BatchHeader, Compression, CompressionError, Record, RecordView};
use crate::Offset;

/// A limit that no record exceeds.
pub const RECORD_BYTES_ANY: usize = i32::MAX as usize;
/// Of a key that is read without its value.
const KEY_BYTES_MAX: usize = 64 << 20;
const WINDOW_BYTES: usize = 64 << 10;
/// The most that the fields of a record take, from its length to its offset.
const HEAD_BYTES_MAX: usize = 31;

/// A record that is larger than its reader's limit when it is decompressed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the record at offset {} has {size_bytes} bytes when it is decompressed, which exceeds the limit of {limit_bytes} bytes",
    head.offset
)]
pub struct OversizedRecord {
    /// It has no value and no headers, and no key if that alone exceeds the limit.
    pub head: Record,
    pub size_bytes: usize,
    pub limit_bytes: usize,
}

/// How much of each record is needed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordParts {
    Whole,
    /// A large value is replaced by an empty one, so no record is oversized. A key or a list of headers that alone exceeds the
    /// limit is left out.
    WithoutValue,
}

/// Iterates over the records. It continues after an [`OversizedRecord`]; any other error is the last item.
#[derive(Debug)]
pub struct RecordIter {
    header: BatchHeader,
    codec: Compression,
    window: Window,
    left: i32,
    /// Records before it are skipped. It is cleared at the first record that is not.
    from: Option<Offset>,
    limit_bytes: usize,
    parts: RecordParts,
    read_bytes: usize,
    skipped_bytes: usize,
}

/// The decompressed bytes that are in memory, and the source of the others.
struct Window {
    bytes: Bytes,
    at: usize,
    /// `None` once it has ended.
    decoder: Option<Box<dyn BufRead + Send + Sync>>,
    /// What is allocated before anything is decompressed. A claimed length never decides that.
    capacity: usize,
}

/// Where the next record is in the window, after its length.
struct RecordBody {
    range: Range<usize>,
    /// Its real size, if it has been shortened.
    real_bytes: Option<usize>,
}

impl Batch {
    /// The records. Each may have `limit_bytes` when it is decompressed, and the list of its headers may take as much again.
    /// A record without compression is in memory already, so it can have any size.
    ///
    /// # Errors
    /// The codec is unknown.
    pub fn records(&self, limit_bytes: usize) -> Result<RecordIter, CompressionError> {
        let codec = codec_of(self.header.attributes)?;
        let (bytes, decoder) = match codec {
            Compression::None => (self.payload.clone(), None),
            _ => {
                let decoder = codec.reader(self.payload.clone());
                (Bytes::new(), Some(decoder.map_err(|it| codec.corrupt(it))?))
            }
        };
        Ok(RecordIter {
            header: self.header,
            codec,
            window: Window {
                bytes,
                at: 0,
                decoder,
                capacity: self.payload.len().saturating_mul(8).min(WINDOW_BYTES),
            },
            left: self.header.record_count,
            from: None,
            limit_bytes,
            parts: RecordParts::Whole,
            read_bytes: 0,
            skipped_bytes: 0,
        })
    }

    /// Calls `visit` with each record and its index, until it breaks.
    ///
    /// # Errors
    /// The data is corrupt, or a record is oversized.
    pub fn visit_records<B>(
        &self,
        limit_bytes: usize,
        visit: impl FnMut(i32, RecordView<'_>) -> ControlFlow<B>,
    ) -> Result<ControlFlow<B>, CompressionError> {
        self.records(limit_bytes)?.visit(visit)
    }

    /// Calls `visit` with each record [without its value](RecordParts::WithoutValue), until it breaks.
    ///
    /// # Errors
    /// The data is corrupt.
    pub fn visit_keys<B>(
        &self,
        mut visit: impl FnMut(RecordView<'_>) -> ControlFlow<B>,
    ) -> Result<ControlFlow<B>, CompressionError> {
        let records = self.records(KEY_BYTES_MAX)?;
        records
            .with_parts(RecordParts::WithoutValue)
            .visit(|_, record| visit(record))
    }
}

impl RecordIter {
    #[must_use]
    pub fn with_parts(self, parts: RecordParts) -> RecordIter {
        RecordIter { parts, ..self }
    }

    /// Makes the next read skip the records before this offset, whatever their size.
    pub fn skip_to(&mut self, offset: Offset) {
        self.from = self.from.max(Some(offset));
    }

    /// The decompressed size of the records so far, including those that were skipped.
    pub fn read_bytes(&self) -> usize {
        self.read_bytes
    }

    pub fn skipped_bytes(&self) -> usize {
        self.skipped_bytes
    }

    pub(super) fn window_bytes(&self) -> usize {
        self.window.bytes.len()
    }

    /// Like [`Batch::visit_records`].
    ///
    /// # Errors
    /// The data is corrupt, or a record is oversized.
    pub fn visit<B>(
        mut self,
        mut visit: impl FnMut(i32, RecordView<'_>) -> ControlFlow<B>,
    ) -> Result<ControlFlow<B>, CompressionError> {
        while let Some(body) = self.next_body()? {
            let index = self.header.record_count - self.left - 1;
            if let ControlFlow::Break(result) = visit(index, self.view(&body)?) {
                return Ok(ControlFlow::Break(result));
            }
        }
        Ok(ControlFlow::Continue(()))
    }

    #[inline]
    fn view(&self, body: &RecordBody) -> Result<RecordView<'_>, CompressionError> {
        let bytes = &self.window.bytes[body.range.clone()];
        let omitted_bytes = body.real_bytes.map_or(0, |it| it - bytes.len());
        let view = RecordView::read(&self.header, bytes, omitted_bytes);
        let view = view.map_err(|it| self.codec.corrupt(it))?;
        match (body.real_bytes, self.parts) {
            (Some(size_bytes), RecordParts::Whole) => Err(self.oversized(&view, size_bytes)),
            _ => Ok(view),
        }
    }

    #[cold]
    fn oversized(&self, view: &RecordView<'_>, size_bytes: usize) -> CompressionError {
        CompressionError::Oversized(Box::new(OversizedRecord {
            head: Record {
                offset: view.offset,
                timestamp: view.timestamp,
                key: view.key.map(|it| self.window.bytes.slice_ref(it)),
                value: None,
                headers: Vec::new(),
            },
            size_bytes,
            limit_bytes: self.limit_bytes,
        }))
    }

    fn next_record(&mut self) -> Result<Option<Record>, CompressionError> {
        let Some(body) = self.next_body()? else {
            return Ok(None);
        };
        let view = self.view(&body)?;
        let listed_bytes = view.header_list_bytes();
        let listed_bytes = listed_bytes.map_err(|it| self.codec.corrupt(it))?;
        if listed_bytes > self.limit_bytes {
            return Err(self.oversized(&view, listed_bytes));
        }
        let record = view.to_record(&self.window.bytes);
        record.map(Some).map_err(|it| self.codec.corrupt(it))
    }

    #[inline]
    fn next_body(&mut self) -> Result<Option<RecordBody>, CompressionError> {
        while self.left > 0 {
            self.left -= 1;
            if let Some(body) = self.read_body().map_err(|it| self.codec.corrupt(it))? {
                return Ok(Some(body));
            }
        }
        Ok(None)
    }

    /// Returns `None` if the record is skipped.
    #[inline]
    fn read_body(&mut self) -> io::Result<Option<RecordBody>> {
        let mut head = self.window.fill(HEAD_BYTES_MAX)?;
        let available = head.len();
        let size_bytes = usize::try_from(read_varint(&mut head)?);
        let size_bytes = size_bytes.map_err(|_| invalid("negative record length"))?;
        let length_bytes = available - head.len();
        let is_skipped = match self.from {
            Some(from) => RecordView::offset_in(&self.header, head)? < from,
            None => false,
        };
        self.window.at += length_bytes;
        self.read_bytes = self.read_bytes.saturating_add(size_bytes);
        if is_skipped {
            self.skipped_bytes = self.skipped_bytes.saturating_add(size_bytes);
            return skip(&mut self.window, size_bytes).map(|()| None);
        }
        self.from = None;
        let whole_bytes_max = match self.parts {
            _ if self.codec == Compression::None => usize::MAX,
            RecordParts::Whole => self.limit_bytes,
            RecordParts::WithoutValue => self.limit_bytes.min(WINDOW_BYTES),
        };
        let real_bytes = (size_bytes > whole_bytes_max).then_some(size_bytes);
        let kept_bytes = if real_bytes.is_some() {
            self.window.shorten(size_bytes, self.limit_bytes)?
        } else if self.window.fill(size_bytes)?.len() < size_bytes {
            return Err(invalid("a record extends past the end of its batch"));
        } else {
            size_bytes
        };
        let range = self.window.at..self.window.at + kept_bytes;
        self.window.at = range.end;
        Ok(Some(RecordBody { range, real_bytes }))
    }
}

impl Iterator for RecordIter {
    type Item = Result<Record, CompressionError>;

    fn next(&mut self) -> Option<Self::Item> {
        let record = self.next_record();
        if matches!(record, Err(CompressionError::Corrupt { .. })) {
            self.left = 0;
        }
        record.transpose()
    }
}

impl Window {
    /// The unread bytes. They are fewer than `wanted` only at the end of the batch.
    #[inline]
    fn fill(&mut self, wanted: usize) -> io::Result<&[u8]> {
        if self.bytes.len() - self.at < wanted {
            self.decompress(wanted.max(WINDOW_BYTES))?;
        }
        Ok(&self.bytes[self.at..])
    }

    /// Records that were returned keep their window, so each one is a new allocation.
    fn decompress(&mut self, wanted: usize) -> io::Result<()> {
        let Some(decoder) = &mut self.decoder else {
            return Ok(());
        };
        let mut bytes = Vec::with_capacity(std::mem::replace(&mut self.capacity, WINDOW_BYTES));
        bytes.extend_from_slice(&self.bytes[self.at..]);
        (self.bytes, self.at) = (Bytes::new(), 0);
        let missing = (wanted - bytes.len()) as u64;
        decoder.by_ref().take(missing).read_to_end(&mut bytes)?;
        if bytes.len() < wanted {
            self.decoder = None;
        }
        self.bytes = bytes.into_boxed_slice().into();
        Ok(())
    }

    /// Replaces the next record by one with an empty value, and returns its size.
    #[cold]
    fn shorten(&mut self, size_bytes: usize, limit_bytes: usize) -> io::Result<usize> {
        let mut bytes = without_value(&mut self.by_ref().take(size_bytes as u64), limit_bytes)?;
        let kept_bytes = bytes.len();
        bytes.extend_from_slice(&self.bytes[self.at..]);
        (self.bytes, self.at) = (bytes.into(), 0);
        Ok(kept_bytes)
    }
}

/// Copies the body of a record without its value, and without a key or headers of more than `limit_bytes`. The result is
/// never longer than the body.
fn without_value(body: &mut Take<&mut Window>, limit_bytes: usize) -> io::Result<Vec<u8>> {
    let mut kept = vec![read_u8(body)?];
    write_varlong(&mut kept, read_varlong(body)?);
    write_varlong(&mut kept, read_varlong(body)?);
    let key = read_varint(body)?;
    match usize::try_from(key).unwrap_or(0) {
        length if length > limit_bytes => {
            write_varlong(&mut kept, -1);
            skip(body, length)?;
        }
        length => {
            write_varlong(&mut kept, key.into());
            body.by_ref().take(length as u64).read_to_end(&mut kept)?;
        }
    }
    let value = read_varint(body)?;
    write_varlong(&mut kept, value.min(0).into());
    skip(body, usize::try_from(value).unwrap_or(0))?;
    if body.limit() > limit_bytes as u64 {
        write_varlong(&mut kept, 0);
    } else {
        body.read_to_end(&mut kept)?;
    }
    let rest = body.limit() as usize;
    skip(body, rest).map(|()| kept)
}

impl Read for Window {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let count = self.fill(1)?.read(into)?;
        self.at += count;
        Ok(count)
    }
}

impl BufRead for Window {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        self.fill(1)
    }

    fn consume(&mut self, count: usize) {
        self.at += count;
    }
}

impl fmt::Debug for Window {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "Window({} of {} bytes)",
            self.at,
            self.bytes.len()
        )
    }
}
