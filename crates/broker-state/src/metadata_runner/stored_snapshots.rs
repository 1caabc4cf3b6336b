//! Finds and reads the [snapshots](ottla_metadata::snapshot) in a replica's metadata log. All calls block.

use std::ops::ControlFlow;

use ottla_metadata::image::MetadataImage;
use ottla_metadata::machine::MetadataStateMachine;
use ottla_metadata::record::{self, MetadataDecodeError, MetadataRecord, SnapshotRecord};
use ottla_metadata::snapshot::{SnapshotProgress, SnapshotReader};
use ottla_protocol::Offset;
use ottla_protocol::records::{Batch, Batches, SnapshotControl};
use ottla_statemachine::Replay;
use ottla_storage::Log;

use crate::shard::{READ_BYTES, ShardLogError, UNPACKED_BYTES_MAX, UndecodableRecord};

/// The image in the newest snapshot that is complete below `end`, at the offset of its begin.
pub(super) fn read_newest(
    log: &Log,
    end: Offset,
) -> Result<Option<Replay<MetadataStateMachine>>, ShardLogError> {
    let state = log.state();
    let later = log.segment_extents().into_iter().map(|it| it.base_offset);
    let later = later.filter(|begin| state.log_start_offset < *begin && *begin < end);
    // The snapshot at the log start is committed, even if a crash has made this replica forget that.
    let first = (state.log_start_offset, state.log_end_offset);
    for (begin, end) in later.rev().map(|begin| (begin, end)).chain([first]) {
        if let Some(image) = read(log, (begin, end), MetadataImage::default())? {
            return Ok(Some(Replay::new(image, begin)));
        }
    }
    Ok(None)
}

/// The image in the snapshot that begins at this offset, if one does and it is complete below `end`. It shares its
/// schemas with `known`.
pub(super) fn read(
    log: &Log,
    (begin, end): (Offset, Offset),
    known: MetadataImage,
) -> Result<Option<MetadataImage>, ShardLogError> {
    if begin >= end || begin_time_ms(log, begin)?.is_none() {
        return Ok(None);
    }
    let mut reader = SnapshotReader::new(begin, known);
    let found = visit_records(log, (begin.next(), end), READ_BYTES, |record| {
        Ok(match reader.read(record)? {
            SnapshotProgress::Incomplete => ControlFlow::Continue(()),
            SnapshotProgress::Complete(image) => ControlFlow::Break(Some(*image)),
            SnapshotProgress::Abandoned => ControlFlow::Break(None),
        })
    });
    Ok(found?.flatten())
}

/// The time of the snapshot that begins at this offset, if one does.
pub(super) fn begin_time_ms(log: &Log, offset: Offset) -> Result<Option<i64>, ShardLogError> {
    visit_records(log, (offset, offset.next()), 1, |record| {
        Ok(match record {
            SnapshotRecord::Begin { time_ms } => ControlFlow::Break(time_ms),
            SnapshotRecord::Part(_) | SnapshotRecord::End(_) => ControlFlow::Continue(()),
        })
    })
}

/// Passes the snapshot records between two offsets to `visit`, until it has found what it looks for.
fn visit_records<T>(
    log: &Log,
    (mut from, end): (Offset, Offset),
    read_bytes: usize,
    mut visit: impl FnMut(SnapshotRecord) -> Result<ControlFlow<T>, MetadataDecodeError>,
) -> Result<Option<T>, ShardLogError> {
    while from < end {
        let read = log.read(from, read_bytes, true, end)?;
        if read.next_offset <= from {
            break;
        }
        for batch in read.slices.into_iter().flat_map(|it| Batches(it.bytes)) {
            let offset = from;
            let batch = batch.map_err(|source| ShardLogError::Batch { offset, source })?;
            let undecodable = |error: MetadataDecodeError| ShardLogError::Record {
                offset: batch.header.base_offset,
                source: UndecodableRecord(error.to_string()),
            };
            if let Some(record) = snapshot_record(&batch).map_err(undecodable)?
                && let ControlFlow::Break(found) = visit(record).map_err(undecodable)?
            {
                return Ok(Some(found));
            }
        }
        from = read.next_offset;
    }
    Ok(None)
}

fn snapshot_record(batch: &Batch) -> Result<Option<SnapshotRecord>, MetadataDecodeError> {
    let value = SnapshotControl::of(batch)
        .and_then(|_| batch.records(UNPACKED_BYTES_MAX).ok()?.next()?.ok()?.value);
    Ok(match value.map(|it| record::decode(&it)).transpose()? {
        Some(MetadataRecord::Snapshot(record)) => Some(record),
        _ => None,
    })
}
