//! Frames to be sent: encoded bytes, with slices of the log between them that are not copied.

use bytes::{BufMut, Bytes, BytesMut};

use crate::frame::SIZE_BYTES;
use crate::frame_part::FramePart;

/// A complete frame: size, header and body.
#[derive(Clone, Debug, Default)]
pub struct ResponseFrame {
    /// To be written in order. None of them is empty.
    pub parts: Vec<FramePart>,
    /// The size of the buffer with the encoded bytes. The inserted slices of the log are not in it.
    pub buffer_bytes: usize,
}

impl ResponseFrame {
    pub fn size_bytes(&self) -> usize {
        self.parts.iter().map(FramePart::len).sum()
    }

    /// All parts in one buffer. This copies if there is more than one.
    pub fn to_bytes(&self) -> Bytes {
        match self.parts.as_slice() {
            [only] => only.bytes.clone(),
            parts => parts.concat().into(),
        }
    }
}

/// Slices smaller than this are copied, which is cheaper than a part of their own.
const COPIED_BYTES_MAX: usize = 256;

pub(crate) struct FrameWriter {
    /// The encoded bytes, the size field first.
    written: BytesMut,
    /// Inserted slices, each with its position in `written`, in order.
    inserted: Vec<(usize, FramePart)>,
    inserted_bytes: usize,
}

impl FrameWriter {
    /// An empty frame with capacity for `expected_bytes`.
    pub(crate) fn new(expected_bytes: usize) -> Self {
        let mut written = BytesMut::with_capacity(SIZE_BYTES + expected_bytes);
        written.put_bytes(0, SIZE_BYTES);
        FrameWriter {
            written,
            inserted: Vec::new(),
            inserted_bytes: 0,
        }
    }

    /// The buffer to write to.
    #[inline]
    pub(crate) fn buffer(&mut self) -> &mut BytesMut {
        &mut self.written
    }

    /// Appends a slice, without a copy if it is large.
    pub(crate) fn insert(&mut self, slice: FramePart) {
        if slice.len() < COPIED_BYTES_MAX {
            self.written.put_slice(&slice.bytes);
        } else {
            self.inserted_bytes += slice.len();
            self.inserted.push((self.written.len(), slice));
        }
    }

    /// Fills in the size and splits the frame into parts.
    pub(crate) fn finish(mut self) -> Result<ResponseFrame, FrameTooLarge> {
        let size_bytes = self.written.len() - SIZE_BYTES + self.inserted_bytes;
        let size_field = i32::try_from(size_bytes).map_err(|_| FrameTooLarge { size_bytes })?;
        self.written[..SIZE_BYTES].copy_from_slice(&size_field.to_be_bytes());
        let buffer_bytes = self.written.capacity();
        let mut rest = self.written.freeze();
        let mut parts = Vec::with_capacity(2 * self.inserted.len() + 1);
        let mut split_at = 0;
        for (position, slice) in self.inserted {
            if position > split_at {
                parts.push(rest.split_to(position - split_at).into());
                split_at = position;
            }
            parts.push(slice);
        }
        if !rest.is_empty() {
            parts.push(rest.into());
        }
        Ok(ResponseFrame {
            parts,
            buffer_bytes,
        })
    }
}

/// The frame's size does not fit the 4-byte size field.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error("a request or response of {size_bytes} bytes is too large to send")]
pub struct FrameTooLarge {
    pub size_bytes: usize,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn memory(bytes: &[u8]) -> FramePart {
        Bytes::copy_from_slice(bytes).into()
    }

    #[test]
    fn a_frame_without_slices_is_one_part() {
        let mut frame = FrameWriter::new(2);
        frame.buffer().put_slice(b"ab");
        let frame = frame.finish().expect("a small frame");
        assert_eq!(frame.parts, [memory(b"\0\0\0\x02ab")]);
    }

    #[test]
    fn large_slices_are_parts_and_small_ones_are_copied() {
        let large = Bytes::from(vec![b'L'; COPIED_BYTES_MAX]);
        let mut frame = FrameWriter::new(0);
        frame.buffer().put_slice(b"a");
        frame.insert(large.clone().into());
        frame.insert(large.clone().into());
        frame.buffer().put_slice(b"b");
        frame.insert(memory(b"small"));
        frame.insert(large.clone().into());
        let frame = frame.finish().expect("a small frame");
        let size = (3 * COPIED_BYTES_MAX + 7) as u32;
        let head = [&size.to_be_bytes()[..], b"a"].concat();
        let expected = [&head[..], &large, &large, b"bsmall", &large].map(memory);
        assert_eq!(frame.parts, expected);
        assert_eq!(frame.size_bytes(), size as usize + SIZE_BYTES);
        assert_eq!(frame.parts[1].bytes.as_ptr(), large.as_ptr(), "not copied");
        assert_eq!(frame.to_bytes().len(), frame.size_bytes());
    }
}
