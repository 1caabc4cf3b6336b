//! Finds a key among the records after the last stable offset, which no index has.

use std::io;
use std::ops::Range;

use ottla_protocol::Offset;
use ottla_protocol::records::CompressionError;

use super::KeyQuery;
use crate::Log;

/// After decompression. If there are more records, any of them may have the key.
const READ_BYTES_MAX: usize = 4 << 20;

#[derive(Clone, Copy, Debug)]
pub struct UnstableKey {
    /// No later record has the key. It is negative if none has.
    pub offset: Offset,
    pub read_bytes: usize,
}

impl UnstableKey {
    pub const NONE: UnstableKey = UnstableKey {
        offset: Offset::NONE,
        read_bytes: 0,
    };
}

impl Log {
    /// Blocks.
    ///
    /// # Errors
    /// The disk fails, or the log is corrupt.
    pub fn unstable_key(
        &self,
        query: &KeyQuery,
        mut offsets: Range<Offset>,
    ) -> io::Result<UnstableKey> {
        let mut found = UnstableKey::NONE;
        while let Some(batches) = self.read_batches(offsets.start, 1 << 20, offsets.end)? {
            for batch in batches {
                offsets.start = batch.header.next_offset();
                if batch.header.attributes.is_control() {
                    continue;
                }
                let (mut records, before) =
                    (batch.records(query.record_bytes_max)?, found.read_bytes);
                while let Some(record) = records.next() {
                    let record = match record {
                        Err(CompressionError::Oversized(it)) => it.head,
                        record => record?,
                    };
                    found.read_bytes = before + records.read_bytes();
                    if found.read_bytes > READ_BYTES_MAX {
                        found.offset = offsets.end.saturating_add(-1);
                        return Ok(found);
                    } else if query.has(record.key.as_ref()) {
                        found.offset = record.offset;
                    }
                }
            }
        }
        Ok(found)
    }
}
