//! Looks at keys, values and headers of a batch without copying them.

use std::io;

use bytes::Bytes;

use super::record::timestamp_of;
use super::varint::{invalid, read_u8, read_varint, read_varlong};
use super::{BatchHeader, Compression, Record, RecordHeader};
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
    /// The encoded record from its offset on.
    pub(super) after_timestamp: &'a [u8],
    /// The size of what its reader has left out.
    omitted_bytes: usize,
}

impl<'a> RecordView<'a> {
    #[inline]
    pub(super) fn read(
        batch: &BatchHeader,
        mut body: &'a [u8],
        omitted_bytes: usize,
    ) -> io::Result<RecordView<'a>> {
        read_u8(&mut body)?;
        Ok(RecordView {
            timestamp: timestamp_of(batch, read_varlong(&mut body)?),
            after_timestamp: body,
            offset: batch.base_offset.saturating_add(read_varlong(&mut body)?),
            key: read_slice(&mut body)?,
            value: read_slice(&mut body)?,
            compression: batch.attributes.compression().unwrap_or(Compression::None),
            headers: body,
            omitted_bytes,
        })
    }

    /// The offset of the record whose body begins with these bytes.
    pub(super) fn offset_in(batch: &BatchHeader, mut head: &[u8]) -> io::Result<Offset> {
        read_u8(&mut head)?;
        read_varlong(&mut head)?;
        Ok(batch.base_offset.saturating_add(read_varlong(&mut head)?))
    }

    /// The memory for the list of headers in a [`Record`]. A header can take two bytes in a batch, and 32 times as much there.
    pub(super) fn header_list_bytes(&self) -> io::Result<usize> {
        let mut rest = self.headers;
        let count = usize::try_from(read_varint(&mut rest)?).ok();
        let count = count.filter(|it| *it <= rest.len() / 2);
        let count = count.ok_or_else(|| invalid("the header count does not fit the record"))?;
        Ok(count * size_of::<RecordHeader>())
    }

    /// `window` is the buffer from which it is borrowed.
    pub(super) fn to_record(self, window: &Bytes) -> io::Result<Record> {
        let (mut rest, share) = (self.headers, |it| window.slice_ref(it));
        let count = usize::try_from(read_varint(&mut rest)?).unwrap_or(0);
        let mut headers = Vec::with_capacity(count.min(rest.len() / 2));
        for _ in 0..count {
            headers.push(RecordHeader {
                key: share(read_slice(&mut rest)?.ok_or_else(|| invalid("null header key"))?),
                value: read_slice(&mut rest)?.map(share),
            });
        }
        Ok(Record {
            offset: self.offset,
            timestamp: self.timestamp,
            key: self.key.map(share),
            value: self.value.map(share),
            headers,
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
        let length = |it: Option<&[u8]>| it.map_or(0, <[u8]>::len);
        length(self.key) + length(self.value) + self.headers.len() + self.omitted_bytes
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
