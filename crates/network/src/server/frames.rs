//! Reads frames from a socket without copying large ones.
//!
//! Small frames share a buffer, several of them per read; a frame over
//! [`SHARED_READ_BYTES_MAX`](crate::limits::SHARED_READ_BYTES_MAX) gets its own buffer of exactly its size. The size of
//! the last frame predicts that of the next, so a steady client costs one read per frame: the buffer has room for a
//! little more than the frame, because a short read tells the reactor that the socket is empty, which saves a second
//! call.
//!
//! No buffer is allocated for a frame before its memory is granted: [`RequestFrameReader::next_frame_size`] returns the size of the next
//! frame, and the owner continues to read only when it holds a permit for it.

use std::io;
use std::pin::pin;
use std::task::{Context, Poll};

use bytes::{Bytes, BytesMut};
use ottla_protocol::frame::{FrameDecoder, FrameError, SIZE_BYTES};
use tokio::io::{AsyncRead, AsyncReadExt};

use crate::limits::SHARED_READ_BYTES_MAX;

/// Buffer space for the first read, which a connection keeps while it has read something.
const FIRST_READ_BYTES: usize = 4 * 1024;

/// Extra buffer space beyond a frame, so that the read that completes it is short.
const SLACK_BYTES: usize = 64;

/// A connection keeps a small buffer between requests after this many of them, until its next timer tick.
const BUSY_FRAMES: usize = 16;

/// Splits the bytes of one connection into frames.
pub(super) struct RequestFrameReader {
    decoder: FrameDecoder,
    buffer: BytesMut,
    /// More than [`FIRST_READ_BYTES`] may have been allocated for it.
    has_grown: bool,
    last_frame_bytes: usize,
    recent_frames: usize,
}

impl RequestFrameReader {
    pub(super) fn new(frame_bytes_max: usize) -> Self {
        RequestFrameReader {
            decoder: FrameDecoder::new(frame_bytes_max),
            buffer: BytesMut::new(),
            has_grown: false,
            last_frame_bytes: 0,
            recent_frames: 0,
        }
    }

    /// The size of the next frame, once its size field has been read.
    pub(super) fn next_frame_size(&self) -> Result<Option<usize>, FrameError> {
        self.decoder.frame_size(&self.buffer)
    }

    /// Returns the next frame, if all of it has been read.
    pub(super) fn next_frame(&mut self) -> Result<Option<Bytes>, FrameError> {
        let frame = self.decoder.decode(&mut self.buffer)?;
        if let Some(frame) = &frame {
            self.last_frame_bytes = frame.len();
            self.recent_frames += 1;
        }
        Ok(frame)
    }

    /// Whether a frame has been received only in part.
    pub(super) fn is_mid_frame(&self) -> bool {
        !self.buffer.is_empty()
    }

    /// Reads once. `Ok(0)` is the end of the stream.
    pub(super) fn poll_read(
        &mut self,
        context: &mut Context<'_>,
        socket: &mut (impl AsyncRead + Unpin),
    ) -> Poll<io::Result<usize>> {
        self.make_room();
        pin!(socket.read_buf(&mut self.buffer)).poll(context)
    }

    /// Releases the buffer of a connection without requests, unless it is small and likely to be needed soon.
    pub(super) fn shrink(&mut self) {
        if self.buffer.is_empty() && (self.has_grown || self.recent_frames < BUSY_FRAMES) {
            self.buffer = BytesMut::new();
            self.has_grown = false;
        }
    }

    /// To be called from time to time, so that a connection that has become idle keeps no buffer.
    pub(super) fn tick(&mut self) {
        self.recent_frames = 0;
    }

    fn make_room(&mut self) {
        let missing_bytes = match self.decoder.frame_size(&self.buffer) {
            Ok(Some(size_bytes)) => {
                (SIZE_BYTES + size_bytes).saturating_sub(self.buffer.len()) + SLACK_BYTES
            }
            // The owner gets the error from `due` and stops reading.
            Ok(None) | Err(_) => self.expected_bytes(),
        };
        let room_bytes = self.buffer.capacity() - self.buffer.len();
        if room_bytes < missing_bytes {
            self.buffer.reserve(missing_bytes);
            self.has_grown |= self.buffer.capacity() > FIRST_READ_BYTES;
        }
    }

    /// The expected size of a frame whose size is not known yet: that of the last one, unless it was so large that a
    /// wrong guess, and copying the bytes read by then, would cost more than a short first read.
    fn expected_bytes(&self) -> usize {
        let as_last = SIZE_BYTES + self.last_frame_bytes + SLACK_BYTES;
        if as_last <= SHARED_READ_BYTES_MAX {
            as_last.max(FIRST_READ_BYTES)
        } else {
            FIRST_READ_BYTES
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A socket that delivers a limited number of bytes per read, and counts the reads.
    struct TrickleSocket<'a> {
        bytes: &'a [u8],
        per_read: usize,
        reads: usize,
    }

    impl AsyncRead for TrickleSocket<'_> {
        fn poll_read(
            mut self: std::pin::Pin<&mut Self>,
            _: &mut Context<'_>,
            room: &mut tokio::io::ReadBuf<'_>,
        ) -> Poll<io::Result<()>> {
            let taken = self.bytes.len().min(self.per_read).min(room.remaining());
            let (now, later) = self.bytes.split_at(taken);
            room.put_slice(now);
            self.bytes = later;
            self.reads += 1;
            Poll::Ready(Ok(()))
        }
    }

    fn frame(fill: u8, bytes: usize) -> Vec<u8> {
        let mut framed = u32::try_from(bytes).unwrap().to_be_bytes().to_vec();
        framed.resize(SIZE_BYTES + bytes, fill);
        framed
    }

    fn read_all(per_read: usize, stream: &[u8]) -> (Vec<Bytes>, usize) {
        let mut reader = RequestFrameReader::new(1 << 24);
        let mut socket = TrickleSocket {
            bytes: stream,
            per_read,
            reads: 0,
        };
        let mut context = Context::from_waker(std::task::Waker::noop());
        let mut frames = Vec::new();
        while !socket.bytes.is_empty() {
            assert!(reader.poll_read(&mut context, &mut socket).is_ready());
            while let Some(frame) = reader.next_frame().unwrap() {
                frames.push(frame);
            }
        }
        assert!(!reader.is_mid_frame());
        (frames, socket.reads)
    }

    #[test]
    fn frames_are_complete_however_the_bytes_arrive() {
        let sizes = [0, 1, 100, 5_000, SHARED_READ_BYTES_MAX, 300_000, 7];
        let stream: Vec<u8> = sizes
            .iter()
            .flat_map(|&size| frame(size as u8, size))
            .collect();
        for per_read in [1, 3, 4_096, 10_000, usize::MAX] {
            let (frames, _) = read_all(per_read, &stream);
            let got: Vec<usize> = frames.iter().map(Bytes::len).collect();
            assert_eq!(got, sizes, "{per_read} bytes a read");
            assert!(
                frames
                    .iter()
                    .all(|frame| frame.iter().all(|&b| b == frame.len() as u8))
            );
        }
    }

    #[test]
    fn a_steady_client_costs_one_read_per_frame() {
        let mut reader = RequestFrameReader::new(1 << 24);
        let mut context = Context::from_waker(std::task::Waker::noop());
        let bytes = frame(7, 16_500);
        for round in 0..5 {
            let mut socket = TrickleSocket {
                bytes: &bytes,
                per_read: usize::MAX,
                reads: 0,
            };
            while reader.next_frame().unwrap().is_none() {
                assert!(reader.poll_read(&mut context, &mut socket).is_ready());
            }
            assert_eq!(socket.reads, if round == 0 { 2 } else { 1 });
        }
    }

    #[test]
    fn only_a_busy_connection_keeps_its_buffer_and_only_a_small_one() {
        let keeps_buffer = |reader: &mut RequestFrameReader, size| {
            let mut context = Context::from_waker(std::task::Waker::noop());
            let mut socket = io::Cursor::new(frame(7, size));
            while reader.next_frame().unwrap().is_none() {
                assert!(reader.poll_read(&mut context, &mut socket).is_ready());
            }
            reader.shrink();
            reader.buffer.capacity() > 0
        };
        let mut reader = RequestFrameReader::new(1 << 24);
        for count in 1..100 {
            assert_eq!(keeps_buffer(&mut reader, 100), count >= BUSY_FRAMES);
        }
        assert!(!keeps_buffer(&mut reader, 100_000));
        assert!(keeps_buffer(&mut reader, 100));
        reader.tick();
        assert!(!keeps_buffer(&mut reader, 100));
    }

    #[test]
    fn a_large_frame_has_its_own_buffer() {
        let mut reader = RequestFrameReader::new(1 << 24);
        let mut context = Context::from_waker(std::task::Waker::noop());
        let bytes = frame(7, 1_000_000);
        let mut socket = TrickleSocket {
            bytes: &bytes,
            per_read: usize::MAX,
            reads: 0,
        };
        while reader.next_frame().unwrap().is_none() {
            assert!(reader.poll_read(&mut context, &mut socket).is_ready());
        }
        assert_eq!(socket.reads, 2);
        assert!(reader.buffer.capacity() <= SLACK_BYTES);
    }

    #[test]
    fn an_oversized_frame_is_rejected_as_soon_as_its_size_is_read() {
        let mut reader = RequestFrameReader::new(1_000);
        let mut context = Context::from_waker(std::task::Waker::noop());
        let bytes = frame(7, 1_001);
        let mut socket = TrickleSocket {
            bytes: &bytes,
            per_read: SIZE_BYTES,
            reads: 0,
        };
        assert_eq!(reader.next_frame_size(), Ok(None));
        assert!(reader.poll_read(&mut context, &mut socket).is_ready());
        assert!(matches!(
            reader.next_frame_size(),
            Err(FrameError::TooLarge {
                size_bytes: 1_001,
                ..
            })
        ));
    }
}
