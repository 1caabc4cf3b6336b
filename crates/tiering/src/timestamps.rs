//! Lookups by timestamp among remote segments. List and indexes have the largest timestamps, so few chunks are read.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use ottla_platform::work::blocking;
use ottla_protocol::Offset;
use ottla_protocol::records::{Batch, Batches};
use ottla_replication::Partition;
use ottla_storage::TimestampOffset;

use crate::object::Chunk;
use crate::reader::{CachedSegment, RemoteReader, until_cached};

impl RemoteReader {
    /// The first record of `offsets` at or after a timestamp.
    pub async fn offset_for_timestamp(
        self: &Arc<Self>,
        partition: &Partition,
        timestamp: i64,
        offsets: Range<Offset>,
    ) -> io::Result<Option<TimestampOffset>> {
        let list = partition.log().remote_list();
        for segment in list.segments_from(offsets.start) {
            if segment.max_timestamp < timestamp || segment.object.base_offset >= offsets.end {
                continue;
            }
            let cached = CachedSegment {
                reader: self,
                partition,
                segment,
            };
            let (start, end) = (offsets.start, offsets.end.min(segment.next_offset));
            let mut chunks = cached.chunks_of(start..end).await?;
            chunks.retain(|it| it.max_timestamp >= timestamp);
            for chunk in chunks {
                let batches = cached.batches_of(&chunk, start..end).await?;
                if let Some(found) =
                    blocking(move || find_record(&batches, timestamp, start)).await??
                {
                    return Ok(Some(found));
                }
            }
        }
        Ok(None)
    }

    /// The largest timestamp of the batches of `offsets`, or −1.
    pub async fn max_timestamp(
        self: &Arc<Self>,
        partition: &Partition,
        offsets: Range<Offset>,
    ) -> io::Result<i64> {
        let mut segments = partition
            .log()
            .remote_list()
            .segments_from(offsets.start)
            .to_vec();
        segments.retain(|it| it.object.base_offset < offsets.end);
        // What they say is only a bound where some of their records are outside.
        segments.sort_by_key(|it| it.max_timestamp);
        let mut largest = -1;
        while let Some(segment) = &segments.pop_if(|it| it.max_timestamp > largest) {
            let cached = CachedSegment {
                reader: self,
                partition,
                segment,
            };
            let inside = offsets.start..offsets.end.min(segment.next_offset);
            let mut chunks = cached.chunks_of(inside.clone()).await?;
            chunks.sort_by_key(|it| it.max_timestamp);
            while let Some(chunk) = chunks.pop_if(|it| it.max_timestamp > largest) {
                let batches = cached.batches_of(&chunk, inside.clone()).await?;
                largest = batches
                    .iter()
                    .map(|it| it.header.max_timestamp)
                    .fold(largest, i64::max);
            }
        }
        Ok(largest)
    }
}

impl CachedSegment<'_> {
    async fn chunks_of(self, offsets: Range<Offset>) -> io::Result<Vec<Chunk>> {
        let index = until_cached(self.partition, || self.index()).await?;
        let chunks = index.value.chunks_from(offsets.start);
        let before_last = chunks.partition_point(|it| it.next_offset < offsets.end);
        Ok(chunks.iter().take(before_last + 1).copied().collect())
    }

    async fn batches_of(self, chunk: &Chunk, offsets: Range<Offset>) -> io::Result<Vec<Batch>> {
        let bytes = until_cached(self.partition, || self.chunk(chunk)).await?;
        self.mark_read(chunk);
        Ok(Batches(bytes)
            .flatten()
            .filter(|it| offsets.contains(&it.header.last_offset()))
            .collect())
    }
}

fn find_record(
    batches: &[Batch],
    wanted: i64,
    from: Offset,
) -> io::Result<Option<TimestampOffset>> {
    for batch in batches
        .iter()
        .filter(|it| it.header.max_timestamp >= wanted)
    {
        let found = batch.find_record(|time, offset| time >= wanted && offset >= from);
        if let Some((timestamp, offset)) = found.map_err(io::Error::other)? {
            return Ok(Some(TimestampOffset {
                timestamp,
                offset,
                leader_epoch: batch.header.partition_leader_epoch,
            }));
        }
    }
    Ok(None)
}
