//! What a doubling reads from the log of a parent. All of it blocks.

use std::ops::Range;

use ottla_metadata::doubling::{KeySample, UnreadRecords};
use ottla_protocol::Offset;
use ottla_protocol::records::{Batch, Batches};
use ottla_replication::{FetchIsolation, Partition, ReadData};

use crate::partitions::committed::CommittedFilter;

const SAMPLE_RECORDS: i64 = 256;
const READ_BYTES: usize = 1 << 20;
/// How much of markers and aborted records is passed over in search of a record. The first read has a single batch.
const SKIPPING_READS_MAX: usize = 64;

/// Calls `visit` with the batches in a range of offsets, until it has had `bytes_max`. Returns whether the log could be read.
pub(super) fn visit_batches(
    partition: &Partition,
    mut offsets: Range<Offset>,
    mut bytes_max: usize,
    mut visit: impl FnMut(&Batch),
) -> bool {
    let first = partition
        .watermarks()
        .log_start_offset
        .max(partition.log().first_local_offset());
    offsets.start = offsets.start.max(first);
    while !offsets.is_empty() && bytes_max > 0 {
        let wanted = bytes_max.min(READ_BYTES);
        let Ok(data) = partition.read(offsets.start, wanted, true, FetchIsolation::ReadUncommitted)
        else {
            return false;
        };
        batches_of(&data)
            .take_while(|it| it.header.base_offset < offsets.end)
            .for_each(|it| visit(&it));
        if data.records.next_offset <= offsets.start {
            break;
        }
        offsets.start = data.records.next_offset;
        bytes_max = bytes_max.saturating_sub(data.records.size_bytes);
    }
    true
}

/// Judges the newest records of partition `number` of `count`.
pub(super) fn sample_keys(partition: &Partition, number: usize, count: usize) -> KeySample {
    let end = partition.watermarks().high_watermark;
    let mut sample = KeySample::NoRecords;
    let is_read = visit_batches(
        partition,
        end.saturating_add(-SAMPLE_RECORDS)..end,
        READ_BYTES,
        |batch| {
            sample = sample.max(KeySample::of(batch, number, count));
        },
    );
    // A partition that cannot be read may have keys.
    if is_read {
        sample
    } else {
        sample.max(KeySample::KnownPartitioners)
    }
}

/// What a group that has committed `position` has not read. Records that cannot be inspected count as unread.
pub(super) fn unread_records(partition: &Partition, position: Offset) -> UnreadRecords {
    let watermarks = partition.watermarks();
    let end = watermarks.last_stable_offset;
    let mut offset = position.max(watermarks.log_start_offset);
    let unread = |offset: Offset, timestamp_ms, record_bytes: usize| UnreadRecords {
        offset,
        timestamp_ms,
        size_bytes: end
            .saturating_sub(offset)
            .max(0)
            .unsigned_abs()
            .saturating_mul(record_bytes as u64),
    };
    if offset < partition.log().first_local_offset() {
        // This is not worth a download: the record is at least as old as its segment.
        let list = partition.log().remote_list();
        let segments = list.segments_from(offset);
        return UnreadRecords {
            offset,
            timestamp_ms: segments.first().map(|it| it.newest_ms),
            size_bytes: segments.iter().map(|it| it.size_bytes).sum::<u64>()
                + partition.log().size_bytes(),
        };
    }
    for reads in 0..SKIPPING_READS_MAX {
        let bytes = if reads == 0 { 1 } else { READ_BYTES };
        let read = (offset < end)
            .then(|| partition.read(offset, bytes, true, FetchIsolation::ReadCommitted));
        let Some(Ok(data)) = read else {
            break;
        };
        if let Some(batch) = first_committed(&data) {
            let header = &batch.header;
            let record_bytes = batch.size_bytes().div_ceil(header.record_count as usize);
            return unread(
                offset.max(header.base_offset),
                Some(header.max_timestamp),
                record_bytes,
            );
        }
        offset = data.records.next_offset;
    }
    unread(offset, None, 1)
}

/// The first batch with records that a consumer with `read_committed` receives.
fn first_committed(data: &ReadData) -> Option<Batch> {
    let mut filter = CommittedFilter::new(data);
    batches_of(data).find(|it| filter.is_visible(&it.header))
}

fn batches_of(data: &ReadData) -> impl Iterator<Item = Batch> {
    let slices = data.records.slices.iter();
    slices.flat_map(|it| Batches(it.bytes.clone()).map_while(Result::ok))
}
