//! Access to a segment's log: from a memory mapping, or by reads if it is not mapped.

use std::io;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use ottla_platform::disk::{DiskFile, Mapping, is_unreadable};

/// Access to the written bytes of a log.
#[derive(Debug, Clone)]
pub(crate) enum LogBytes {
    Mapped(Arc<dyn Mapping>),
    File(Arc<dyn DiskFile>),
    /// Only what the page cache holds of the file: fetching anything else fails with `WouldBlock`.
    Cached(Arc<dyn DiskFile>),
}

impl LogBytes {
    /// `len` bytes from `position`. They must have been written, and fetched before if they may not
    /// be in the page cache.
    ///
    /// # Errors
    /// The disk fails. If these bytes are unreadable, they are corrupt ([`crate::is_corruption`]).
    pub(crate) fn view(&self, position: u32, len: usize) -> io::Result<Bytes> {
        let view = match self {
            LogBytes::Mapped(mapping) => mapping.slice(position.into(), len),
            LogBytes::File(file) | LogBytes::Cached(file) => {
                let mut buffer = BytesMut::zeroed(len);
                let read = file.read_exact_at(&mut buffer, position.into());
                read.map(|()| buffer.freeze())
            }
        };
        view.map_err(|error| corrupt_if_unreadable(error, position))
    }

    /// Reads these bytes into the page cache; errors are those of [`LogBytes::view`].
    pub(crate) fn fetch(&self, position: u32, len: usize) -> io::Result<()> {
        match self {
            LogBytes::Mapped(mapping) => mapping
                .prefetch(position.into(), len)
                .map_err(|error| corrupt_if_unreadable(error, position)),
            LogBytes::Cached(file) if !file.is_cached(position.into(), len) => {
                Err(io::ErrorKind::WouldBlock.into())
            }
            LogBytes::File(_) | LogBytes::Cached(_) => Ok(()),
        }
    }

    /// Whether a view costs the same for any length.
    pub(crate) fn is_zero_copy(&self) -> bool {
        match self {
            LogBytes::Mapped(mapping) => mapping.is_zero_copy(),
            LogBytes::File(_) | LogBytes::Cached(_) => false,
        }
    }
}

fn corrupt_if_unreadable(error: io::Error, position: u32) -> io::Error {
    if is_unreadable(&error) {
        let text = format!("disk read error at or after position {position} of the log");
        io::Error::new(io::ErrorKind::InvalidData, text)
    } else {
        error
    }
}
