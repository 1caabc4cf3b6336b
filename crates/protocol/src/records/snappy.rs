//! Snappy in two forms: the framing of the Java client (a 16-byte header, then blocks with a 4-byte length)
//! and a single raw block, which some other clients send. Like Java, a header between blocks is skipped, and
//! trailing bytes that are too short for a length are ignored.

use std::io::{self, BufRead, Read};

use super::varint::invalid;

const SNAPPY_MAGIC: [u8; 8] = [0x82, b'S', b'N', b'A', b'P', b'P', b'Y', 0];
const SNAPPY_VERSION: i32 = 1;
const SNAPPY_HEADER_LEN: usize = 16;
const SNAPPY_BLOCK_BYTES: usize = 32 * 1024;
/// A 3-byte copy element yields at most 64 bytes, so no valid block grows by more than this factor.
const SNAPPY_MAX_RATIO: usize = 22;

/// Compresses blocks of 32 KiB and frames each of them.
pub(super) struct SnappyWriter {
    framed: Vec<u8>,
    block: Vec<u8>,
}

impl SnappyWriter {
    pub(super) fn new() -> SnappyWriter {
        let mut framed = SNAPPY_MAGIC.to_vec();
        framed.extend_from_slice(&SNAPPY_VERSION.to_be_bytes());
        framed.extend_from_slice(&SNAPPY_VERSION.to_be_bytes()); // the oldest compatible version
        SnappyWriter {
            framed,
            block: Vec::new(),
        }
    }

    pub(super) fn write(&mut self, uncompressed: &[u8]) -> io::Result<usize> {
        let taken = uncompressed
            .len()
            .min(SNAPPY_BLOCK_BYTES - self.block.len());
        self.block.extend_from_slice(&uncompressed[..taken]);
        if self.block.len() == SNAPPY_BLOCK_BYTES {
            self.frame_block()?;
        }
        Ok(taken)
    }

    fn frame_block(&mut self) -> io::Result<()> {
        let block = snap::raw::Encoder::new().compress_vec(&self.block)?;
        let length = u32::try_from(block.len()).expect("a block is some 32 KiB");
        self.framed.extend_from_slice(&length.to_be_bytes());
        self.framed.extend_from_slice(&block);
        self.block.clear();
        Ok(())
    }

    pub(super) fn compressed_bytes(&self) -> usize {
        self.framed.len()
    }

    pub(super) fn finish(mut self) -> io::Result<Vec<u8>> {
        if !self.block.is_empty() {
            self.frame_block()?;
        }
        Ok(self.framed)
    }
}

/// Decompresses block by block; only one is in memory.
pub(super) struct SnappyReader<D> {
    compressed: D,
    /// The number of compressed bytes that are left.
    left: usize,
    framed: bool,
    block: Vec<u8>,
    at: usize,
}

impl<D: AsRef<[u8]>> SnappyReader<D> {
    pub(super) fn new(compressed: D) -> SnappyReader<D> {
        let data = compressed.as_ref();
        SnappyReader {
            framed: data.len() >= SNAPPY_HEADER_LEN && data.starts_with(&SNAPPY_MAGIC),
            left: data.len(),
            compressed,
            block: Vec::new(),
            at: 0,
        }
    }

    fn next_block(&mut self) -> io::Result<()> {
        let all = self.compressed.as_ref();
        let mut compressed = &all[all.len() - std::mem::take(&mut self.left)..];
        if self.framed {
            if compressed.starts_with(&SNAPPY_MAGIC) {
                compressed = compressed.get(SNAPPY_HEADER_LEN..).unwrap_or_default();
            }
            let Some((length, rest)) = compressed.split_first_chunk() else {
                return Ok(());
            };
            let split = rest.split_at_checked(u32::from_be_bytes(*length) as usize);
            let (block, rest) = split.ok_or_else(|| invalid("a snappy block is truncated"))?;
            (compressed, self.left) = (block, rest.len());
        }
        let uncompressed_len = snap::raw::decompress_len(compressed)?;
        if uncompressed_len > compressed.len().saturating_mul(SNAPPY_MAX_RATIO) {
            return Err(invalid(
                "a snappy block declares an invalid decompressed size",
            ));
        }
        self.block.resize(uncompressed_len, 0);
        self.at = 0;
        snap::raw::Decoder::new().decompress(compressed, &mut self.block)?;
        Ok(())
    }
}

impl<D: AsRef<[u8]>> Read for SnappyReader<D> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let available = self.fill_buf()?;
        let taken = available.len().min(into.len());
        into[..taken].copy_from_slice(&available[..taken]);
        self.consume(taken);
        Ok(taken)
    }
}

impl<D: AsRef<[u8]>> BufRead for SnappyReader<D> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        while self.at == self.block.len() && self.left > 0 {
            self.next_block()?;
        }
        Ok(&self.block[self.at..])
    }

    fn consume(&mut self, count: usize) {
        self.at += count;
    }
}
