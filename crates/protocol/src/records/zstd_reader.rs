//! Decompresses zstd with a context that its thread keeps for the next batch.
//!
//! A new context asks the processor for its features, which a virtual machine has to pass to its host, and allocates
//! its window: that is a quarter of the work for a batch of 64 KiB.

use std::cell::Cell;
use std::io::{self, Read};

use zstd::zstd_safe::{DCtx, InBuffer, OutBuffer, ResetDirective, get_error_name};

/// A larger context is freed. Clients use windows of 2 MiB at their default level.
const KEPT_BYTES_MAX: usize = 4 << 20;

thread_local! {
    static KEPT_CONTEXT: Cell<Option<DCtx<'static>>> = const { Cell::new(None) };
}

/// Reads all frames of its input.
pub(super) struct ZstdReader<D> {
    context: Option<DCtx<'static>>,
    compressed: D,
    position: usize,
    is_frame_complete: bool,
}

impl<D> ZstdReader<D> {
    pub(super) fn new(compressed: D) -> ZstdReader<D> {
        ZstdReader {
            context: KEPT_CONTEXT.take(),
            compressed,
            position: 0,
            is_frame_complete: false,
        }
    }
}

impl<D: AsRef<[u8]>> Read for ZstdReader<D> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let context = self.context.get_or_insert_with(DCtx::create);
        let mut output = OutBuffer::around(into);
        while output.pos() == 0 && output.capacity() > 0 {
            let mut input = InBuffer::around(&self.compressed.as_ref()[self.position..]);
            let is_at_end = input.src.is_empty();
            if is_at_end && self.is_frame_complete {
                break;
            }
            let wanted = context.decompress_stream(&mut output, &mut input);
            self.position += input.pos;
            self.is_frame_complete =
                wanted.map_err(|code| io::Error::other(get_error_name(code)))? == 0;
            if is_at_end && !self.is_frame_complete && output.pos() == 0 {
                return Err(io::Error::new(
                    io::ErrorKind::UnexpectedEof,
                    "incomplete frame",
                ));
            }
        }
        Ok(output.pos())
    }
}

impl<D> Drop for ZstdReader<D> {
    fn drop(&mut self) {
        if let Some(mut context) = self.context.take()
            && context.sizeof() <= KEPT_BYTES_MAX
            && context.reset(ResetDirective::SessionOnly).is_ok()
        {
            KEPT_CONTEXT.set(Some(context));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    fn read(compressed: &[u8]) -> Option<Vec<u8>> {
        let mut all = Vec::new();
        ZstdReader::new(compressed).read_to_end(&mut all).ok()?;
        Some(all)
    }

    #[test]
    fn a_kept_context_reads_like_a_new_one_whatever_it_has_read_before() {
        let frames = [&b"some words ".repeat(900)[..], b"", b"and more"]
            .map(|it| zstd::encode_all(it, 3).unwrap())
            .concat();
        for at in 0..frames.len() {
            let mut changed = frames.clone();
            changed[at] ^= 0x11;
            for input in [&frames[..at], &changed, &frames] {
                assert!(read(input) == zstd::decode_all(input).ok(), "{at}");
            }
        }
        assert!(KEPT_CONTEXT.take().is_some());
    }

    #[test]
    fn a_context_with_a_large_window_is_not_kept() {
        let mut encoder = zstd::Encoder::new(Vec::new(), 1).unwrap();
        encoder.window_log(24).unwrap();
        encoder.write_all(b"little").unwrap();
        assert_eq!(read(&encoder.finish().unwrap()).unwrap(), b"little");
        assert!(KEPT_CONTEXT.take().is_none());
    }
}
