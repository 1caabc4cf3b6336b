//! Reads below a log's local segments. A read never waits: it returns what the cache has, and starts the downloads of what it
//! lacks and of what follows. Their end wakes the partition's waiters, as new records do.

use std::io::{self, ErrorKind};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ottla_protocol::Offset;
use ottla_protocol::fetch::FetchAbortedTransaction;
use ottla_protocol::records::{Batch, Batches};
use ottla_replication::{FetchIsolation, Partition, PartitionWaiter, ReadData};
use ottla_storage::{ReadSlices, RemoteSegment};
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

use crate::cache::{Cache, CacheKey, Content, Reservation, Reserved};
use crate::layout::segment_key;
use crate::object::{Chunk, ObjectIndex};
use crate::store::Store;
use crate::throttle::Throttle;

const CHUNKS_AHEAD: usize = 16;
/// Nobody is woken when the cache has room again.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const WARNING_INTERVAL: Duration = Duration::from_secs(10);

pub struct RemoteReader {
    store: Store,
    runtime: Handle,
    cache: Mutex<Cache>,
    downloads: Semaphore,
    throttle: Throttle,
    warned_at: Mutex<Option<Instant>>,
}

/// One of a partition's remote segments. Its parts fail with `WouldBlock` until they are in the cache.
#[derive(Clone, Copy)]
pub(crate) struct CachedSegment<'a> {
    pub(crate) reader: &'a Arc<RemoteReader>,
    pub(crate) partition: &'a Partition,
    pub(crate) segment: &'a RemoteSegment,
}

impl RemoteReader {
    pub fn new(
        store: Store,
        runtime: Handle,
        cache_bytes: usize,
        at_once: usize,
        bytes_per_second: u64,
    ) -> Arc<RemoteReader> {
        Arc::new(RemoteReader {
            store,
            runtime,
            cache: Mutex::new(Cache::new(cache_bytes)),
            downloads: Semaphore::new(at_once),
            throttle: Throttle::new(bytes_per_second),
            warned_at: Mutex::default(),
        })
    }

    pub fn cached_bytes(&self) -> usize {
        self.cache.lock().used_bytes()
    }

    /// Frees what nobody has read for a minute.
    pub fn expire(&self) {
        self.cache.lock().expire(Instant::now());
    }

    /// Like [`Partition::read`], from one chunk; no batches while that is on its way.
    pub fn read(
        self: &Arc<Self>,
        partition: &Partition,
        offset: Offset,
        max_bytes: usize,
        min_one: bool,
        isolation: FetchIsolation,
    ) -> io::Result<ReadData> {
        match self.try_read(partition, offset, (max_bytes, min_one), isolation) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(partition.read_data(
                ReadSlices::nothing_at(offset),
                Vec::new(),
                partition.watermarks(),
            )),
            read => read,
        }
    }

    /// Waits for the batch with an offset.
    pub async fn read_batch(
        self: &Arc<Self>,
        partition: &Partition,
        offset: Offset,
    ) -> io::Result<ReadSlices> {
        let read = || {
            self.try_read(
                partition,
                offset,
                (1, true),
                FetchIsolation::ReadUncommitted,
            )
        };
        Ok(until_cached(partition, read).await?.records)
    }

    /// Waits for the chunk with an offset. Returns its batches from there on, without markers and aborted batches, and the
    /// offset after them.
    pub async fn read_committed(
        self: &Arc<Self>,
        partition: &Partition,
        offset: Offset,
    ) -> io::Result<(Vec<Batch>, Offset)> {
        let read = || {
            let list = partition.log().remote_list();
            let [segment, following @ ..] = list.segments_from(offset) else {
                return Err(io::Error::other(
                    "the records are no longer in the object store",
                ));
            };
            let cached = CachedSegment {
                reader: self,
                partition,
                segment,
            };
            let index = cached.index()?;
            let [chunk, later @ ..] = index.value.chunks_from(offset) else {
                return Ok((Vec::new(), segment.next_offset));
            };
            let bytes = cached.chunk(chunk);
            cached.read_ahead(later, following);
            let mut batches = Batches(bytes?)
                .collect::<Result<Vec<_>, _>>()
                .map_err(io::Error::other)?;
            cached.mark_read(chunk);
            batches.retain(|Batch { header, .. }| {
                let is_aborted = || index.value.aborted.iter().any(|it| it.contains(header));
                header.next_offset() <= segment.next_offset
                    && !header.attributes.is_control()
                    && !is_aborted()
            });
            Ok((batches, chunk.next_offset.min(segment.next_offset)))
        };
        until_cached(partition, read).await
    }

    fn try_read(
        self: &Arc<Self>,
        partition: &Partition,
        mut offset: Offset,
        limit: (usize, bool),
        isolation: FetchIsolation,
    ) -> io::Result<ReadData> {
        let (list, marks) = (partition.log().remote_list(), partition.watermarks());
        let below = marks.readable_end(isolation);
        while let [segment, following @ ..] = list.segments_from(offset)
            && segment.object.base_offset <= offset
        {
            let cached = CachedSegment {
                reader: self,
                partition,
                segment,
            };
            let index = cached.index()?;
            if let [chunk, later @ ..] = index.value.chunks_from(offset) {
                let bytes = cached.chunk(chunk);
                if limit.0 > 1 {
                    cached.read_ahead(later, following);
                }
                if let Some(records) = select(&bytes?, offset..segment.next_offset, below, limit) {
                    if records.next_offset >= chunk.next_offset {
                        cached.mark_read(chunk);
                    }
                    let aborted = index.value.aborted.iter().filter(|it| {
                        isolation == FetchIsolation::ReadCommitted
                            && it.marker_offset >= records.first_offset
                            && it.first_offset < records.next_offset
                    });
                    let aborted = aborted
                        .map(|it| FetchAbortedTransaction {
                            producer_id: it.producer_id,
                            first_offset: it.first_offset,
                        })
                        .collect();
                    let records = match isolation {
                        FetchIsolation::Visible => {
                            let offsets = records.first_offset..records.next_offset;
                            let all = index.value.aborted.iter();
                            records.without_job_aborts(all.filter(|it| {
                                it.marker_offset >= offsets.start && it.first_offset < offsets.end
                            }))
                        }
                        FetchIsolation::ReadCommitted | FetchIsolation::ReadUncommitted => records,
                    };
                    return Ok(partition.read_data(records, aborted, marks));
                }
            }
            // The topic was compacted once, which has left nothing up to the segment's end.
            offset = segment.next_offset;
        }
        partition
            .read(offset, limit.0, limit.1, isolation)
            .map_err(io::Error::other)
    }

    async fn download(
        &self,
        partition: &Partition,
        segment: RemoteSegment,
        chunk: Option<Chunk>,
        memory: Reservation,
    ) -> Content {
        let number = partition.log().identity().partition;
        let _turn = self.downloads.acquire().await;
        let error = match chunk {
            Some(chunk) => {
                self.throttle.take(chunk.size_bytes as usize).await;
                match chunk
                    .download(&self.store, &segment_key(segment.object, number))
                    .await
                {
                    Ok(bytes) => return Content::Chunk(Bytes::from_owner(memory.hold(bytes))),
                    Err(error) => error,
                }
            }
            None => match ObjectIndex::download(
                &self.store,
                &segment_key(segment.object, number),
                &segment,
            )
            .await
            {
                Ok(index) => return Content::Index(Arc::new(memory.hold(index))),
                Err(error) => error,
            },
        };
        let mut warned_at = self.warned_at.lock();
        if partition.log().remote_list().names(segment.object)
            && warned_at.is_none_or(|at| at.elapsed() > WARNING_INTERVAL)
        {
            *warned_at = Some(Instant::now());
            tracing::warn!(partition = %partition.log().name(), %error, "Records cannot be read from the object store; consumers get KAFKA_STORAGE_ERROR and try again");
        }
        Content::Failed(Arc::new(memory.hold(error.to_string())))
    }
}

impl CachedSegment<'_> {
    pub(crate) fn index(self) -> io::Result<Arc<Reserved<ObjectIndex>>> {
        match self.request(None, false) {
            Some(Content::Index(index)) => Ok(index),
            other => Err(missing(other)),
        }
    }

    pub(crate) fn chunk(self, chunk: &Chunk) -> io::Result<Bytes> {
        match self.request(Some(*chunk), false) {
            Some(Content::Chunk(bytes)) => Ok(bytes),
            other => Err(missing(other)),
        }
    }

    pub(crate) fn mark_read(self, chunk: &Chunk) {
        self.reader.cache.lock().mark_read(self.key(chunk.position));
    }

    fn key(self, position: u64) -> CacheKey {
        (
            self.segment.object,
            self.partition.log().identity().partition,
            position,
        )
    }

    fn read_ahead(self, later: &[Chunk], following: &[RemoteSegment]) {
        let mut wanted = CHUNKS_AHEAD;
        let mut request = |of: CachedSegment<'_>, chunk: Option<Chunk>| {
            wanted = wanted.checked_sub(1)?;
            of.request(chunk, true)
        };
        if !later
            .iter()
            .all(|chunk| request(self, Some(*chunk)).is_some())
        {
            return;
        }
        let first_local = self.partition.log().first_local_offset();
        for segment in following
            .iter()
            .take_while(|it| it.object.base_offset < first_local)
        {
            let next = CachedSegment { segment, ..self };
            let Some(Content::Index(index)) = request(next, None) else {
                return;
            };
            if !index
                .value
                .chunks
                .iter()
                .all(|chunk| request(next, Some(*chunk)).is_some())
            {
                return;
            }
        }
    }

    /// A chunk or the index; `None` if the cache has no room for it.
    fn request(self, chunk: Option<Chunk>, is_ahead: bool) -> Option<Content> {
        let (segment, now) = (*self.segment, Instant::now());
        let (position, size) = chunk.map_or((segment.size_bytes, segment.index_bytes), |it| {
            (it.position, it.size_bytes)
        });
        let (key, mut cache) = (self.key(position), self.reader.cache.lock());
        if let Some(content) = cache.get(key, now) {
            return Some(content);
        }
        let memory = cache.reserve(key, size as usize, is_ahead, now)?;
        drop(cache);
        let (reader, partition) = (Arc::clone(self.reader), self.partition.clone());
        self.reader.runtime.spawn(async move {
            let content = reader.download(&partition, segment, chunk, memory).await;
            reader.cache.lock().finish(key, content, Instant::now());
            partition.wake_waiters();
        });
        Some(Content::Loading)
    }
}

fn missing(content: Option<Content>) -> io::Error {
    match content {
        Some(Content::Failed(reason)) => io::Error::other(reason.value.clone()),
        _ => ErrorKind::WouldBlock.into(),
    }
}

/// The first batches of a chunk that end within `offsets`, as far as `below` and the limit allow; `None` if it has none.
fn select(
    chunk: &Bytes,
    offsets: Range<Offset>,
    below: Offset,
    (max_bytes, min_one): (usize, bool),
) -> Option<ReadSlices> {
    let (mut found, mut start) = (ReadSlices::nothing_at(offsets.start), 0);
    let mut headers = Batches(chunk.clone())
        .flatten()
        .map(|it| it.header)
        .take_while(|it| it.next_offset() <= offsets.end)
        .peekable();
    while let Some(before) = headers.next_if(|it| it.next_offset() <= offsets.start) {
        start += before.size_bytes();
    }
    let first_offset = headers.peek()?.base_offset;
    for header in headers.take_while(|it| it.next_offset() <= below) {
        if found.size_bytes + header.size_bytes() > max_bytes && !(min_one && found.size_bytes == 0)
        {
            break;
        }
        found.size_bytes += header.size_bytes();
        (found.first_offset, found.next_offset) = (first_offset, header.next_offset());
    }
    if found.size_bytes > 0 {
        found
            .slices
            .push(chunk.slice(start..start + found.size_bytes).into());
    }
    Some(found)
}

pub(crate) async fn until_cached<T>(
    partition: &Partition,
    attempt: impl Fn() -> io::Result<T>,
) -> io::Result<T> {
    let waiter = PartitionWaiter::new();
    let _registration = partition.register_waiter(&waiter);
    loop {
        match attempt() {
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            done => return done,
        }
        let _ = timeout(POLL_INTERVAL, waiter.wait_for_progress()).await;
    }
}
