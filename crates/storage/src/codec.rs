//! Building blocks of Ottla's own binary formats: an envelope with magic, version and checksum, and
//! lists whose length is checked before anything is allocated. All integers are big-endian.
//!
//! | at | bytes | field |
//! |---|---|---|
//! | 0 | 4 | magic: what kind of file this is |
//! | 4 | 2 | version |
//! | 6 | 4 | CRC-32C of the rest |
//! | 10 | rest | body |

use bytes::{Buf, BufMut, Bytes, BytesMut, TryGetError};

pub const ENVELOPE_LEN: usize = 10;

/// Checksum, version or a length is wrong.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MalformedData;

impl From<TryGetError> for MalformedData {
    fn from(_: TryGetError) -> MalformedData {
        MalformedData
    }
}

pub fn encode_envelope(magic: [u8; 4], version: u16, body: &[u8]) -> Bytes {
    let mut bytes = BytesMut::with_capacity(ENVELOPE_LEN + body.len());
    bytes.put_slice(&magic);
    bytes.put_u16(version);
    bytes.put_u32(crc32c::crc32c(body));
    bytes.put_slice(body);
    bytes.freeze()
}

/// Returns the body of an envelope after checking its magic, version and checksum.
pub fn decode_envelope(
    magic: [u8; 4],
    version: u16,
    mut bytes: &[u8],
) -> Result<&[u8], MalformedData> {
    let mut found = [0; 4];
    bytes.try_copy_to_slice(&mut found)?;
    let version_found = bytes.try_get_u16()?;
    let crc = bytes.try_get_u32()?;
    if found != magic || version_found != version || crc32c::crc32c(bytes) != crc {
        return Err(MalformedData);
    }
    Ok(bytes)
}

/// Writes a 32-bit count and the items.
pub fn put_list<T>(to: &mut BytesMut, items: &[T], mut put: impl FnMut(&mut BytesMut, &T)) {
    to.put_u32(u32::try_from(items.len()).expect("lists of a log are bounded"));
    for item in items {
        put(to, item);
    }
}

/// Reads a list written by [`put_list`]; each item takes at least `bytes_min`.
pub fn get_list<T>(
    from: &mut &[u8],
    bytes_min: usize,
    mut get: impl FnMut(&mut &[u8]) -> Result<T, MalformedData>,
) -> Result<Vec<T>, MalformedData> {
    let count = from.try_get_u32()? as usize;
    if count > from.len() / bytes_min {
        return Err(MalformedData);
    }
    (0..count).map(|_| get(from)).collect()
}

/// Writes a flag and, if there is one, the item.
pub(crate) fn put_option<T>(
    to: &mut BytesMut,
    item: Option<T>,
    put: impl FnOnce(&mut BytesMut, T),
) {
    to.put_u8(item.is_some().into());
    if let Some(item) = item {
        put(to, item);
    }
}

/// Reads an item written by [`put_option`].
pub(crate) fn get_option<T>(
    from: &mut &[u8],
    get: impl FnOnce(&mut &[u8]) -> Result<T, MalformedData>,
) -> Result<Option<T>, MalformedData> {
    match from.try_get_u8()? {
        0 => Ok(None),
        1 => get(from).map(Some),
        _ => Err(MalformedData),
    }
}

/// Reads a 32-bit length and that many bytes.
pub fn get_bytes(from: &mut &[u8]) -> Result<Bytes, MalformedData> {
    let len = from.try_get_u32()? as usize;
    let (bytes, rest) = from.split_at_checked(len).ok_or(MalformedData)?;
    *from = rest;
    Ok(Bytes::copy_from_slice(bytes))
}

/// Writes a 32-bit length and the bytes.
pub fn put_bytes(to: &mut BytesMut, bytes: &[u8]) {
    to.put_u32(u32::try_from(bytes.len()).expect("a frame is smaller than 2 GiB"));
    to.put_slice(bytes);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_envelope_is_rejected_if_magic_version_or_any_byte_differs() {
        let sealed = encode_envelope(*b"ABCD", 3, b"body");
        assert_eq!(decode_envelope(*b"ABCD", 3, &sealed), Ok(&b"body"[..]));
        assert_eq!(decode_envelope(*b"ABCE", 3, &sealed), Err(MalformedData));
        assert_eq!(decode_envelope(*b"ABCD", 4, &sealed), Err(MalformedData));
        for at in 0..sealed.len() {
            let mut flipped = sealed.to_vec();
            flipped[at] ^= 4;
            assert_eq!(
                decode_envelope(*b"ABCD", 3, &flipped),
                Err(MalformedData),
                "byte {at}"
            );
            assert_eq!(
                decode_envelope(*b"ABCD", 3, &sealed[..at]),
                Err(MalformedData),
                "cut at {at}"
            );
        }
    }

    #[test]
    fn a_huge_count_is_rejected_before_anything_is_allocated() {
        let mut bytes = &[0xff, 0xff, 0xff, 0xff, 1, 2, 3][..];
        assert_eq!(
            get_list(&mut bytes, 1, |b| Ok(b.try_get_u8()?)),
            Err(MalformedData)
        );
        assert_eq!(get_bytes(&mut &[0, 0, 0, 2, 1][..]), Err(MalformedData));
    }
}
