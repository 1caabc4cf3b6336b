//! Part of a frame to be sent: its bytes, and the file that has them too, if the kernel is to send them from there.

use std::borrow::Borrow;
use std::os::fd::AsFd;
use std::sync::Weak;

use bytes::{Buf, Bytes};

/// Bytes to be sent. Parts are equal if their bytes are.
#[derive(Clone, Debug)]
pub struct FramePart {
    /// With a source they are mapped, and cost no memory unless they are read.
    pub bytes: Bytes,
    pub source: Option<FilePosition>,
}

/// Where bytes are in a file.
#[derive(Clone, Debug)]
pub struct FilePosition {
    /// Weak, so that clients that do not read their responses keep no file descriptors in use.
    pub file: Weak<dyn AsFd + Send + Sync>,
    pub position: u64,
}

impl FramePart {
    pub fn len(&self) -> usize {
        self.bytes.len()
    }

    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Drops the first `count` bytes, which the part must have.
    pub fn advance(&mut self, count: usize) {
        self.bytes.advance(count);
        if let Some(source) = &mut self.source {
            source.position += count as u64;
        }
    }
}

impl From<Bytes> for FramePart {
    fn from(bytes: Bytes) -> Self {
        FramePart {
            bytes,
            source: None,
        }
    }
}

impl Borrow<[u8]> for FramePart {
    fn borrow(&self) -> &[u8] {
        &self.bytes
    }
}

impl PartialEq for FramePart {
    fn eq(&self, other: &Self) -> bool {
        self.bytes == other.bytes
    }
}

impl Eq for FramePart {}
