//! A record, and how its fields are found in a stream.
//!
//! A record is: length, attributes (unused byte), timestamp delta, offset delta, key, value,
//! headers; every number but the attributes a zig-zag varint, −1 for a null key or value.

use std::io::BufRead;

use bytes::Bytes;

use super::commands::{CommandKinds, EXPECTED_KEY_OFFSET};
use super::varint::{invalid, read_u8, read_varint, read_varlong};
use super::{Attributes, Batch, BatchHeader, Compression, CompressionError, TimestampType};
use crate::types::Offset;

/// A record. Key, value and headers are slices of the batch, or of its reader's window.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    pub offset: Offset,
    /// In ms since the epoch, or −1. With log append time, the batch's max timestamp.
    pub timestamp: i64,
    /// `None` is null.
    pub key: Option<Bytes>,
    /// `None` is null: a tombstone on a compacted topic.
    pub value: Option<Bytes>,
    /// In order; keys may repeat.
    pub headers: Vec<RecordHeader>,
}

/// Key and value of a record that is to be written to a batch, or was read from one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecordBytes {
    pub key: Option<Vec<u8>>,
    /// A record without a value is a tombstone for its key.
    pub value: Option<Vec<u8>>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordHeader {
    /// Should be UTF-8; not validated.
    pub key: Bytes,
    /// `None` is null.
    pub value: Option<Bytes>,
}

impl Record {
    /// The memory that it keeps in use.
    pub fn memory_bytes(&self) -> usize {
        let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
        let header = |it: &RecordHeader| size_of_val(it) + it.key.len() + length(&it.value);
        let header_bytes: usize = self.headers.iter().map(header).sum();
        size_of::<Record>() + length(&self.key) + length(&self.value) + header_bytes
    }
}

impl Batch {
    /// Returns timestamp and offset of the first record for which `holds` is true. Compressed batches are
    /// decompressed as a stream, never as a whole.
    ///
    /// # Errors
    /// The codec is unknown, or the data or a record is corrupt.
    pub fn find_record(
        &self,
        holds: impl Fn(i64, Offset) -> bool,
    ) -> Result<Option<(i64, Offset)>, CompressionError> {
        let codec = codec_of(self.header.attributes)?;
        let broken = |source| codec.corrupt(source);
        let mut from = codec.reader(&self.payload[..]).map_err(broken)?;
        for _ in 0..self.header.record_count {
            let length = read_varint(&mut from).map_err(broken)?;
            let record = scan_record(&mut from, length).map_err(broken)?;
            let timestamp = timestamp_of(&self.header, record.timestamp_delta);
            let offset = self.header.base_offset;
            let offset = offset.saturating_add(record.offset_delta.into());
            if holds(timestamp, offset) {
                return Ok(Some((timestamp, offset)));
            }
        }
        Ok(None)
    }
}

pub(super) fn timestamp_of(header: &BatchHeader, timestamp_delta: i64) -> i64 {
    match header.attributes.timestamp_type() {
        TimestampType::LogAppendTime => header.max_timestamp,
        TimestampType::CreateTime => header.base_timestamp.saturating_add(timestamp_delta),
    }
}

pub(super) fn codec_of(attributes: Attributes) -> Result<Compression, CompressionError> {
    attributes
        .compression()
        .ok_or(CompressionError::UnknownCodec(attributes.0 & 7))
}

/// The result of [`scan_record`].
pub(super) struct ScannedRecord {
    pub(super) timestamp_delta: i64,
    pub(super) offset_delta: i32,
    pub(super) has_key: bool,
    pub(super) commands: CommandKinds,
}

/// Skips one record of a stream, after its length field, and validates its structure.
///
/// # Errors
/// The stream fails or ends, or the lengths are inconsistent.
pub(super) fn scan_record(from: &mut impl BufRead, length: i32) -> std::io::Result<ScannedRecord> {
    let length = usize::try_from(length).map_err(|_| invalid("negative record length"))?;
    // Usually the buffer holds the whole record, and a slice is read much faster.
    if let Some(mut body) = from.fill_buf()?.get(..length) {
        let record = scan_fields(&mut body)?;
        if !body.is_empty() {
            return Err(invalid(LONGER_THAN_FIELDS));
        }
        from.consume(length);
        return Ok(record);
    }
    let mut body = std::io::Read::take(from, length as u64);
    let record = scan_fields(&mut body)?;
    if body.limit() != 0 {
        return Err(invalid(LONGER_THAN_FIELDS));
    }
    Ok(record)
}

const LONGER_THAN_FIELDS: &str = "a record has extra bytes after its last field";

fn scan_fields(body: &mut impl BufRead) -> std::io::Result<ScannedRecord> {
    read_u8(body)?;
    let timestamp_delta = read_varlong(body)?;
    let offset_delta = read_varint(body)?;
    let has_key = scan_bytes(body)?;
    scan_bytes(body)?;
    let headers = read_varint(body)?;
    if headers < 0 {
        return Err(invalid("negative header count"));
    }
    let mut commands = CommandKinds::default();
    for _ in 0..headers {
        scan_header_key(body, &mut commands)?;
        scan_bytes(body)?;
    }
    Ok(ScannedRecord {
        timestamp_delta,
        offset_delta,
        has_key,
        commands,
    })
}

fn scan_header_key(from: &mut impl BufRead, commands: &mut CommandKinds) -> std::io::Result<()> {
    let length = match read_varint(from)? {
        -1 => return Err(invalid("null header key")),
        length => usize::try_from(length).map_err(|_| invalid("negative field length"))?,
    };
    if !CommandKinds::is_length_of_command(length) {
        return super::varint::skip(from, length);
    }
    let key = &mut [0; EXPECTED_KEY_OFFSET.len()][..length];
    from.read_exact(key)?;
    commands.note(key);
    Ok(())
}

/// Skips a nullable field. Returns whether it is not null.
fn scan_bytes(from: &mut impl BufRead) -> std::io::Result<bool> {
    let length = read_varint(from)?;
    if length == -1 {
        return Ok(false);
    }
    let length = usize::try_from(length).map_err(|_| invalid("negative field length"))?;
    super::varint::skip(from, length)?;
    Ok(true)
}

#[cfg(test)]
mod tests {
    use std::io::BufReader;

    use super::*;

    #[test]
    fn a_record_is_scanned_alike_however_much_of_it_is_buffered() {
        // The key k, the value v and the header h without a value; then the next record.
        let stream = [0, 2, 4, 2, b'k', 2, b'v', 2, 2, b'h', 1, 20];
        for buffered in 1..=stream.len() {
            let scan = |length| {
                let mut stream = BufReader::with_capacity(buffered, &stream[..]);
                let record = scan_record(&mut stream, length)?;
                let next = read_u8(&mut stream)?;
                std::io::Result::Ok((record.timestamp_delta, record.offset_delta, next))
            };
            assert_eq!(scan(11).unwrap(), (1, 2, 20));
            assert!(scan(10).is_err());
            assert_eq!(scan(12).unwrap_err().to_string(), LONGER_THAN_FIELDS);
        }
    }
}
