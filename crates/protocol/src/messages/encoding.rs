//! The primitives of the messages defined here: strings, counts and tagged fields, in versions with and
//! without compact encodings.
//!
//! Reading past the end is an error. Counts are trusted, because every body has passed the bounded walk
//! before.

use std::collections::BTreeMap;

use anyhow::Context;
use bytes::{Buf, BufMut, Bytes};
use kafka_protocol::protocol::StrBytes;
use kafka_protocol::protocol::buf::ByteBuf;

use crate::wire::put_unsigned_varint;

/// The encoding of lengths and of the end of structs.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Encoding {
    /// 16-bit lengths, 32-bit counts.
    Classic,
    /// Compact lengths and counts; tagged fields at the end of each struct.
    Flexible,
}

impl Encoding {
    /// The encoding of `version` in a message that is flexible from `first_flexible` on.
    pub(super) fn of(version: i16, first_flexible: i16) -> Encoding {
        if version >= first_flexible {
            Encoding::Flexible
        } else {
            Encoding::Classic
        }
    }

    pub(super) fn put_string<B: BufMut>(
        self,
        buffer: &mut B,
        text: Option<&StrBytes>,
    ) -> anyhow::Result<()> {
        match (self, text) {
            (Encoding::Classic, None) => buffer.put_i16(-1),
            (Encoding::Classic, Some(text)) => {
                let size_bytes = i16::try_from(text.len()).context("a string is too long")?;
                buffer.put_i16(size_bytes);
            }
            (Encoding::Flexible, None) => put_unsigned_varint(buffer, 0),
            (Encoding::Flexible, Some(text)) => {
                put_unsigned_varint(buffer, length(text.len().saturating_add(1))?);
            }
        }
        buffer.put_slice(text.map_or(b"", |text| text.as_bytes()));
        Ok(())
    }

    pub(super) fn put_count<B: BufMut>(self, buffer: &mut B, count: usize) -> anyhow::Result<()> {
        match self {
            Encoding::Classic => {
                buffer.put_i32(i32::try_from(count).context("an array is too long")?);
            }
            Encoding::Flexible => put_unsigned_varint(buffer, length(count.saturating_add(1))?),
        }
        Ok(())
    }

    pub(super) fn put_null_array<B: BufMut>(self, buffer: &mut B) {
        match self {
            Encoding::Classic => buffer.put_i32(-1),
            Encoding::Flexible => put_unsigned_varint(buffer, 0),
        }
    }

    pub(super) fn put_tagged_fields<B: BufMut>(
        self,
        buffer: &mut B,
        fields: &BTreeMap<i32, Bytes>,
    ) -> anyhow::Result<()> {
        if self == Encoding::Classic {
            return Ok(());
        }
        put_unsigned_varint(buffer, length(fields.len())?);
        for (&tag, value) in fields {
            put_unsigned_varint(buffer, tag.cast_unsigned());
            put_unsigned_varint(buffer, length(value.len())?);
            buffer.put_slice(value);
        }
        Ok(())
    }

    pub(super) fn string<B: ByteBuf>(self, buffer: &mut B) -> anyhow::Result<StrBytes> {
        self.nullable_string(buffer)?
            .context("a required string is null")
    }

    pub(super) fn nullable_string<B: ByteBuf>(
        self,
        buffer: &mut B,
    ) -> anyhow::Result<Option<StrBytes>> {
        let size_bytes = match self {
            Encoding::Classic => usize::try_from(buffer.try_get_i16()?).ok(),
            Encoding::Flexible => decode_compact_length(unsigned_varint(buffer)?),
        };
        let Some(size_bytes) = size_bytes else {
            return Ok(None);
        };
        Ok(Some(StrBytes::from_utf8(
            buffer.try_get_bytes(size_bytes)?,
        )?))
    }

    /// Reads an array, and each element with `read`.
    pub(super) fn array<B: ByteBuf, T>(
        self,
        buffer: &mut B,
        mut read: impl FnMut(&mut B) -> anyhow::Result<T>,
    ) -> anyhow::Result<Vec<T>> {
        self.nullable_array(buffer, &mut read)?
            .context("a required array is null")
    }

    pub(super) fn nullable_array<B: ByteBuf, T>(
        self,
        buffer: &mut B,
        mut read: impl FnMut(&mut B) -> anyhow::Result<T>,
    ) -> anyhow::Result<Option<Vec<T>>> {
        let Some(count) = self.nullable_count(buffer)? else {
            return Ok(None);
        };
        (0..count)
            .map(|_| read(buffer))
            .collect::<Result<_, _>>()
            .map(Some)
    }

    /// The length of an array or of bytes; `None` for null.
    pub(super) fn nullable_count<B: ByteBuf>(
        self,
        buffer: &mut B,
    ) -> anyhow::Result<Option<usize>> {
        Ok(match self {
            Encoding::Classic => usize::try_from(buffer.try_get_i32()?).ok(),
            Encoding::Flexible => decode_compact_length(unsigned_varint(buffer)?),
        })
    }

    pub(super) fn tagged_fields<B: ByteBuf>(
        self,
        buffer: &mut B,
    ) -> anyhow::Result<BTreeMap<i32, Bytes>> {
        let mut fields = BTreeMap::new();
        if self == Encoding::Classic {
            return Ok(fields);
        }
        for _ in 0..unsigned_varint(buffer)? {
            let tag = unsigned_varint(buffer)?.cast_signed();
            let size_bytes = unsigned_varint(buffer)? as usize;
            fields.insert(tag, buffer.try_get_bytes(size_bytes)?);
        }
        Ok(fields)
    }
}

/// Compact lengths are stored plus one, so that 0 is null.
fn decode_compact_length(value: u32) -> Option<usize> {
    value.checked_sub(1).map(|value| value as usize)
}

/// Drops the bits beyond the 32nd, as the kafka-protocol crate does in the other messages.
fn unsigned_varint<B: Buf>(buffer: &mut B) -> anyhow::Result<u32> {
    let value = crate::unsigned_varint::read(|| buffer.try_get_u8())?;
    Ok(value.context("a varint is longer than five bytes")? as u32)
}

fn length(count: usize) -> anyhow::Result<u32> {
    u32::try_from(count).context("a length field does not fit in 32 bits")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_varint_loses_its_excess_bits_but_may_not_have_a_sixth_byte() {
        let read = |mut bytes: &[u8]| unsigned_varint(&mut bytes).map_err(|it| it.to_string());
        assert_eq!(read(&[0x81, 0x80, 0x80, 0x80, 0x70]), Ok(1));
        assert_eq!(
            read(&[0x80, 0x80, 0x80, 0x80, 0x80, 0]),
            Err("a varint is longer than five bytes".to_owned())
        );
        assert!(read(&[0x80]).is_err());
    }
}
