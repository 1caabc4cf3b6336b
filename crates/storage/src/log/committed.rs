//! Reads a log's records inside the broker, as a consumer with `read_committed` would get them.

use std::io;
use std::ops::ControlFlow;

use ottla_protocol::Offset;
use ottla_protocol::records::{Batch, Batches, RecordParts, RecordView};

use super::handle::Log;
use super::types::ReadError;

const READ_BYTES: usize = 256 << 10;
/// Of what is held of one decompressed record. Only delayed records are read whole, and Produce rejects larger ones.
const RECORD_BYTES_MAX: usize = 64 << 20;

impl Log {
    /// Calls `visit` with the records from an offset up to `stable_end`, the last stable offset. It leaves out markers and
    /// aborted records. Returns the offset of the record at which `visit` has stopped, or else `stable_end`. Blocks.
    ///
    /// # Errors
    /// The disk fails, or the log is corrupt.
    pub fn visit_committed(
        &self,
        from: Offset,
        stable_end: Offset,
        parts: RecordParts,
        mut visit: impl FnMut(RecordView<'_>) -> ControlFlow<()>,
    ) -> io::Result<Offset> {
        let mut next = from;
        while let Some(batches) = self.read_batches(next, READ_BYTES, stable_end)? {
            let (first, end) = (
                batches[0].header.base_offset,
                batches[batches.len() - 1].header.next_offset(),
            );
            let has_transactions = batches
                .iter()
                .any(|it| it.header.attributes.is_transactional());
            let aborted = if has_transactions {
                self.shared.aborted(first, end)?
            } else {
                Vec::new()
            };
            for batch in batches {
                if batch.header.attributes.is_control()
                    || aborted
                        .iter()
                        .any(|it| it.transaction.contains(&batch.header))
                {
                    continue;
                }
                let mut records = batch
                    .records(RECORD_BYTES_MAX)
                    .map_err(io::Error::other)?
                    .with_parts(parts);
                records.skip_to(from);
                let flow = records.visit(|_, record| visit(record).map_break(|()| record.offset));
                if let ControlFlow::Break(offset) = flow.map_err(io::Error::other)? {
                    return Ok(offset);
                }
            }
            next = end;
        }
        Ok(stable_end.max(from))
    }

    /// Calls `visit` with the records at these ascending offsets that still exist, until it stops. Blocks.
    ///
    /// # Errors
    /// The disk fails, or the log is corrupt.
    pub fn visit_at(
        &self,
        mut offsets: &[Offset],
        parts: RecordParts,
        mut visit: impl FnMut(RecordView<'_>) -> ControlFlow<()>,
    ) -> io::Result<()> {
        while let [first, ..] = offsets {
            let Some(batches) = self.read_batches(*first, 1, Offset::MAX)? else {
                break;
            };
            let end = batches[0].header.next_offset();
            let (wanted, later) = offsets.split_at(offsets.partition_point(|it| *it < end).max(1));
            let mut records = batches[0]
                .records(RECORD_BYTES_MAX)
                .map_err(io::Error::other)?
                .with_parts(parts);
            records.skip_to(*first);
            let flow = records.visit(|_, record| match wanted.binary_search(&record.offset) {
                Ok(_) => visit(record).map_break(|()| true),
                Err(at) if at == wanted.len() => ControlFlow::Break(false),
                Err(_) => ControlFlow::Continue(()),
            });
            if flow.map_err(io::Error::other)? == ControlFlow::Break(true) {
                break;
            }
            offsets = later;
        }
        Ok(())
    }

    /// The next batches that have not been deleted, and end at or below an offset. Returns `None` if there are none.
    pub(crate) fn read_batches(
        &self,
        mut from: Offset,
        bytes_max: usize,
        below: Offset,
    ) -> io::Result<Option<Vec<Batch>>> {
        while from < below {
            let read = match self.read(from, bytes_max, true, below) {
                Err(ReadError::OffsetOutOfRange {
                    log_start_offset, ..
                }) if from < log_start_offset => {
                    from = log_start_offset;
                    continue;
                }
                Err(ReadError::Io(error)) => return Err(error),
                read => read.map_err(io::Error::other)?,
            };
            if !read.slices.is_empty() {
                let batches = read.slices.into_iter().flat_map(|it| Batches(it.bytes));
                return batches
                    .collect::<Result<_, _>>()
                    .map(Some)
                    .map_err(io::Error::other);
            }
            if read.next_offset <= from {
                break;
            }
            from = read.next_offset;
        }
        Ok(None)
    }
}
