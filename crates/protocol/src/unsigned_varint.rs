//! Reads Kafka's unsigned varints: one to five bytes with seven bits each, the low bits first. The high bit of a byte
//! says that another one follows. As in Kafka, redundant zero groups are valid within five bytes.
//!
//! Each caller decides what to do with a value of more than 32 bits. The zig-zag varints inside records are another
//! encoding, which [`crate::records`] reads.

const BYTES_MAX: u32 = 5;

/// Reads a varint from the bytes that `next_byte` returns, and asks for no byte after its end. The value has up to 35
/// bits, and is `None` if the fifth byte is not the last one.
///
/// # Errors
/// `next_byte` has failed.
#[inline]
pub(crate) fn read<E>(mut next_byte: impl FnMut() -> Result<u8, E>) -> Result<Option<u64>, E> {
    let mut value = 0;
    for group in 0..BYTES_MAX {
        let byte = next_byte()?;
        value |= u64::from(byte & 0x7f) << (7 * group);
        if byte < 0x80 {
            return Ok(Some(value));
        }
    }
    Ok(None)
}

/// The same as [`read`], but a value of more than 32 bits is `None` too.
#[inline]
pub(crate) fn read_u32<E>(next_byte: impl FnMut() -> Result<u8, E>) -> Result<Option<u32>, E> {
    Ok(read(next_byte)?.and_then(|value| u32::try_from(value).ok()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source(bytes: &[u8]) -> impl FnMut() -> Result<u8, &'static str> {
        let mut bytes = bytes.iter().copied();
        move || bytes.next().ok_or("truncated")
    }

    #[test]
    fn a_varint_ends_at_its_first_byte_without_the_high_bit() {
        let mut next_byte = source(&[0x90, 0x4e, 0x81, 0x00, 0x07]);
        for value in [10_000, 1, 7] {
            assert_eq!(read(&mut next_byte), Ok(Some(value)));
        }
    }

    #[test]
    fn only_the_wide_reader_returns_more_than_32_bits() {
        let largest = [0xff, 0xff, 0xff, 0xff, 0x0f];
        assert_eq!(read_u32(source(&largest)), Ok(Some(u32::MAX)));
        let next = [0x80, 0x80, 0x80, 0x80, 0x10];
        assert_eq!(read(source(&next)), Ok(Some(1 << 32)));
        assert_eq!(read_u32(source(&next)), Ok(None));
    }

    #[test]
    fn four_continued_bytes_are_truncated_and_five_are_too_long() {
        assert_eq!(read(source(&[0x80; 4])), Err("truncated"));
        assert_eq!(read(source(&[0x80; 5])), Ok(None));
    }
}
