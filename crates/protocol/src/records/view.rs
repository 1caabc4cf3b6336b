//! Looks at keys, values and headers of a batch without copying them.

use std::io::{self, BufRead, Read};
use std::ops::ControlFlow;

use super::record::{codec_of, timestamp_of};
use super::varint::{invalid, read_u8, read_varint, read_varlong};
use super::{Batch, BatchHeader, Compression, CompressionError};
use crate::Offset;

/// A record, borrowed from its batch or from a buffer.
#[derive(Clone, Copy, Debug)]
pub struct RecordView<'a> {
    pub offset: Offset,
    /// With log append time, that of the batch.
    pub timestamp: i64,
    pub key: Option<&'a [u8]>,
    pub value: Option<&'a [u8]>,
    /// That of its batch.
    pub compression: Compression,
    /// Their count, then the headers.
    headers: &'a [u8],
}

impl<'a> RecordView<'a> {
    #[inline]
    fn read(batch: &BatchHeader, mut body: &'a [u8]) -> io::Result<RecordView<'a>> {
        read_u8(&mut body)?;
        Ok(RecordView {
            timestamp: timestamp_of(batch, read_varlong(&mut body)?),
            offset: batch.base_offset.saturating_add(read_varlong(&mut body)?),
            key: read_slice(&mut body)?,
            value: read_slice(&mut body)?,
            compression: batch.attributes.compression().unwrap_or(Compression::None),
            headers: body,
        })
    }

    /// The key and the value of each header, in order.
    pub fn headers(&self) -> impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)> + use<'a> {
        let mut rest = self.headers;
        let count = read_varint(&mut rest).unwrap_or(0);
        (0..count)
            .map_while(move |_| Some((read_slice(&mut rest).ok()??, read_slice(&mut rest).ok()?)))
    }

    /// The size of the key, the value and the headers.
    pub fn size_bytes(&self) -> usize {
        self.key.map_or(0, <[u8]>::len) + self.value.map_or(0, <[u8]>::len) + self.headers.len()
    }

    /// The value of the last header with this key.
    #[inline]
    pub fn last_header(&self, key: &[u8]) -> Option<&'a [u8]> {
        let (mut rest, mut found) = (self.headers, None);
        for _ in 0..read_varint(&mut rest).ok()? {
            let (own, value) = (read_slice(&mut rest).ok()?, read_slice(&mut rest).ok()?);
            if own == Some(key) {
                found = value;
            }
        }
        found
    }
}

impl Batch {
    /// Calls `visit` with each record and its index, until it breaks. Compressed batches are decompressed as a stream, with
    /// one record in memory.
    ///
    /// # Errors
    /// The data is corrupt, or a decompressed record is larger than `record_bytes_max`.
    pub fn visit_records<B>(
        &self,
        record_bytes_max: usize,
        visit: impl FnMut(i32, RecordView<'_>) -> ControlFlow<B>,
    ) -> Result<ControlFlow<B>, CompressionError> {
        let header = &self.header;
        match codec_of(self.header.attributes)? {
            codec @ Compression::None => {
                visit_stream(&mut &self.payload[..], codec, header, usize::MAX, visit)
            }
            codec => {
                let stream = codec.reader(&self.payload);
                let mut stream = stream.map_err(|source| codec.corrupt(source))?;
                visit_stream(&mut stream, codec, header, record_bytes_max, visit)
            }
        }
    }
}

fn visit_stream<B>(
    from: &mut impl BufRead,
    codec: Compression,
    header: &BatchHeader,
    limit_bytes: usize,
    mut visit: impl FnMut(i32, RecordView<'_>) -> ControlFlow<B>,
) -> Result<ControlFlow<B>, CompressionError> {
    let broken = |source| codec.corrupt(source);
    let mut buffer = Vec::new();
    for index in 0..header.record_count {
        let length = usize::try_from(read_varint(from).map_err(broken)?);
        let length = length.map_err(|_| broken(invalid("negative record length")))?;
        if length > limit_bytes {
            return Err(CompressionError::TooLarge { limit_bytes });
        }
        let flow = match from.fill_buf().map_err(broken)?.get(..length) {
            Some(body) => {
                let flow = visit(index, RecordView::read(header, body).map_err(broken)?);
                from.consume(length);
                flow
            }
            None => {
                buffer.clear();
                let mut body = Read::take(&mut *from, length as u64);
                body.read_to_end(&mut buffer).map_err(broken)?;
                visit(index, RecordView::read(header, &buffer).map_err(broken)?)
            }
        };
        if flow.is_break() {
            return Ok(flow);
        }
    }
    Ok(ControlFlow::Continue(()))
}

#[inline]
fn read_slice<'a>(from: &mut &'a [u8]) -> io::Result<Option<&'a [u8]>> {
    let length = read_varint(from)?;
    if length == -1 {
        return Ok(None);
    }
    let split = usize::try_from(length)
        .ok()
        .and_then(|it| from.split_at_checked(it));
    let (field, rest) =
        split.ok_or_else(|| invalid("a field extends past the end of its record"))?;
    *from = rest;
    Ok(Some(field))
}
