//! The primitive encodings of Kafka's protocol, with bounds-checked reads.
//!
//! | encoding | bytes |
//! |---|---|
//! | int8 … int64, uuid | big endian, fixed |
//! | unsigned varint | 1–5 bytes, seven bits each, low bits first, high bit = more follow |
//! | string | int16 length, bytes; −1 = null |
//! | compact string, bytes, array | unsigned varint of length + 1; 0 = null |
//!
//! Reading never goes past the end and never allocates; every failure is a [`WireError`] with its position.

use bytes::BufMut;

use crate::unsigned_varint;

/// Reads a slice of bytes from front to back.
#[derive(Clone, Debug)]
pub struct WireReader<'a> {
    bytes: &'a [u8],
    position: usize,
}

impl<'a> WireReader<'a> {
    pub fn new(bytes: &'a [u8]) -> Self {
        WireReader { bytes, position: 0 }
    }

    /// Bytes read so far.
    pub fn position(&self) -> usize {
        self.position
    }

    /// Bytes not yet read.
    pub fn remaining(&self) -> usize {
        self.bytes.len() - self.position
    }

    /// Reads `count` bytes.
    #[inline]
    pub fn take(&mut self, count: usize) -> Result<&'a [u8], WireError> {
        if count > self.remaining() {
            return Err(WireError::Truncated {
                at: self.position,
                wanted: count,
                left: self.remaining(),
            });
        }
        let taken = &self.bytes[self.position..self.position + count];
        self.position += count;
        Ok(taken)
    }

    #[inline]
    pub fn int8(&mut self) -> Result<i8, WireError> {
        Ok(i8::from_be_bytes(self.array()?))
    }

    #[inline]
    pub fn int16(&mut self) -> Result<i16, WireError> {
        Ok(i16::from_be_bytes(self.array()?))
    }

    #[inline]
    pub fn int32(&mut self) -> Result<i32, WireError> {
        Ok(i32::from_be_bytes(self.array()?))
    }

    /// Reads an unsigned varint of at most 32 bits; longer ones are an error. Like in Kafka, redundant zero
    /// groups are valid within five bytes.
    #[inline]
    pub fn unsigned_varint(&mut self) -> Result<u32, WireError> {
        match self.bytes.get(self.position) {
            Some(&byte) if byte < 0x80 => {
                self.position += 1;
                Ok(u32::from(byte))
            }
            _ => self.unsigned_varint_of_many(),
        }
    }

    fn unsigned_varint_of_many(&mut self) -> Result<u32, WireError> {
        let at = self.position;
        unsigned_varint::read_u32(|| self.array().map(u8::from_be_bytes))?
            .ok_or(WireError::VarintTooLong { at })
    }

    #[inline]
    fn array<const COUNT: usize>(&mut self) -> Result<[u8; COUNT], WireError> {
        let bytes = self.take(COUNT)?;
        Ok(*bytes.first_chunk().expect("take returned COUNT bytes"))
    }
}

/// Why a primitive value cannot be read.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum WireError {
    /// The value needs more bytes than are left.
    #[error(
        "the data is truncated: expected {wanted} bytes at position {at}, but only {left} remain"
    )]
    Truncated {
        at: usize,
        wanted: usize,
        left: usize,
    },
    /// A varint of more than five bytes or 32 bits.
    #[error("the varint at position {at} is too long")]
    VarintTooLong {
        /// Position of its first byte.
        at: usize,
    },
}

#[inline]
pub fn put_unsigned_varint<B: BufMut>(buffer: &mut B, mut value: u32) {
    while value >= 0x80 {
        buffer.put_u8((value as u8) | 0x80);
        value >>= 7;
    }
    buffer.put_u8(value as u8);
}

#[cfg(test)]
mod tests {
    use bytes::BytesMut;

    use super::*;

    fn read(bytes: &[u8]) -> Result<u32, WireError> {
        WireReader::new(bytes).unsigned_varint()
    }

    #[test]
    fn varints_round_trip_at_every_length() {
        for value in [
            0,
            1,
            0x7f,
            0x80,
            0x3fff,
            0x4000,
            0x1f_ffff,
            0x20_0000,
            0xfff_ffff,
            0x1000_0000,
            u32::MAX,
        ] {
            let mut buffer = BytesMut::new();
            put_unsigned_varint(&mut buffer, value);
            let bits = (u32::BITS - value.leading_zeros()).max(1);
            assert_eq!(buffer.len(), bits.div_ceil(7) as usize, "{value}");
            assert_eq!(read(&buffer), Ok(value));
        }
    }

    #[test]
    fn redundant_zero_groups_are_valid_within_five_bytes() {
        assert_eq!(read(&[0x81, 0x00]), Ok(1));
        assert_eq!(read(&[0x81, 0x80, 0x80, 0x80, 0x00]), Ok(1));
    }

    #[test]
    fn varints_over_five_bytes_or_32_bits_are_rejected() {
        assert_eq!(
            read(&[0x80, 0x80, 0x80, 0x80, 0x80, 0x00]),
            Err(WireError::VarintTooLong { at: 0 })
        );
        assert_eq!(
            read(&[0xff, 0xff, 0xff, 0xff, 0x1f]),
            Err(WireError::VarintTooLong { at: 0 })
        );
    }

    #[test]
    fn an_incomplete_varint_is_truncated() {
        assert_eq!(
            read(&[0x80]),
            Err(WireError::Truncated {
                at: 1,
                wanted: 1,
                left: 0
            })
        );
        assert_eq!(
            read(&[]),
            Err(WireError::Truncated {
                at: 0,
                wanted: 1,
                left: 0
            })
        );
    }

    #[test]
    fn a_read_past_the_end_does_not_advance() {
        let mut reader = WireReader::new(&[1, 2, 3]);
        assert_eq!(
            reader.int32(),
            Err(WireError::Truncated {
                at: 0,
                wanted: 4,
                left: 3
            })
        );
        assert_eq!(reader.int16(), Ok(0x0102));
        assert_eq!(
            reader.int16(),
            Err(WireError::Truncated {
                at: 2,
                wanted: 2,
                left: 1
            })
        );
        assert_eq!(
            (reader.int8(), reader.remaining(), reader.position()),
            (Ok(3), 0, 3)
        );
    }
}
