//! Uploads a range of a log as one object. The batches are checked, and go out as slices of the mapped segment.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use ottla_platform::work::blocking;
use ottla_protocol::records::Batch;
use ottla_protocol::{LeaderEpoch, Offset};
use ottla_replication::Partition;
use ottla_storage::{ObjectId, ReadError, RemoteSegment};
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::layout::segment_key;
use crate::leader::Copier;
use crate::object::{CHUNK_BYTES, Chunk, ObjectIndex, is_stored};
use crate::store::{MultipartUpload, Store, count};
use crate::upload_window::UploadWindow;

/// Exactly, but for the last one: S3 wants at least 5 MiB, and some stores equal sizes.
const PART_BYTES: usize = 8 * CHUNK_BYTES;
const PARTS_AT_ONCE: usize = 3;

/// Which batches an object gets.
#[derive(Clone)]
pub(crate) struct ObjectContent {
    pub(crate) offsets: Range<Offset>,
    /// The object ends before the chunk that would exceed this size.
    pub(crate) bytes_max: u64,
    /// Whether the upload is given up unless each offset has a record or a marker.
    pub(crate) needs_every_offset: bool,
}

impl ObjectContent {
    fn all_of(offsets: Range<Offset>) -> ObjectContent {
        ObjectContent {
            offsets,
            bytes_max: u64::MAX,
            needs_every_offset: false,
        }
    }
}

pub(crate) struct CopiedObject {
    pub(crate) segment: RemoteSegment,
    /// Whether an offset has neither a record nor a marker.
    pub(crate) has_holes: bool,
}

/// What was read of the log for an object.
struct ScannedBatches {
    index: ObjectIndex,
    end: Offset,
    has_holes: bool,
}

impl Copier {
    /// Uploads a segment of a tiered log.
    pub(crate) async fn copy(
        &self,
        partition: &Partition,
        object: ObjectId,
        end: Offset,
    ) -> io::Result<RemoteSegment> {
        let key = segment_key(object, partition.log().identity().partition);
        let content = ObjectContent::all_of(object.base_offset..end);
        let copied = self.copy_as(partition, key, object, &content).await?;
        Ok(copied.expect("the object may have holes").segment)
    }

    /// Returns once the store has confirmed the object, and its index was read back from where it has to be. Returns
    /// `None` if the content needs every offset, but the log has a hole.
    pub(crate) async fn copy_as(
        &self,
        partition: &Partition,
        key: String,
        object: ObjectId,
        content: &ObjectContent,
    ) -> io::Result<Option<CopiedObject>> {
        let mut writer = ObjectWriter {
            store: self.store.clone(),
            window: Arc::clone(&self.upload_window),
            key,
            part: Vec::new(),
            part_bytes: 0,
            upload: None,
            sending: JoinSet::new(),
        };
        let written = self.write(partition, content, Some(&mut writer)).await;
        let ScannedBatches {
            index,
            end,
            has_holes,
        } = match written {
            Ok(scanned) if !(scanned.has_holes && content.needs_every_offset) => scanned,
            given_up => {
                writer.abort().await;
                return given_up.map(|_| None);
            }
        };
        let segment = index.describe(object, end, self.clock.now_ms())?;
        if ObjectIndex::download(&self.store, &writer.key, &segment).await? != index {
            return Err(self.store.corrupt(&writer.key));
        }
        count(&self.store.stats().copied_bytes, segment.size_bytes);
        Ok(Some(CopiedObject { segment, has_holes }))
    }

    /// Checks that a listed object is still in the store, and uploads it again if it is missing or its end is damaged.
    pub(crate) async fn ensure_stored(
        &self,
        partition: &Partition,
        segment: &RemoteSegment,
    ) -> io::Result<()> {
        let (log, object, end) = (
            partition.log().identity(),
            segment.object,
            segment.next_offset,
        );
        let key = segment_key(object, log.partition);
        if is_stored(&self.store, &key, segment).await? {
            return Ok(());
        }
        // The remote list has the sizes of the object, so only an equal one can replace it.
        let content = ObjectContent::all_of(object.base_offset..end);
        let scanned = self.write(partition, &content, None).await;
        let again = scanned.and_then(|it| it.index.describe(object, end, segment.newest_ms));
        if object.topic_id != log.topic_id || again.ok() != Some(*segment) {
            return Err(io::Error::other(format!(
                "{key} is missing or damaged in the object store, and this broker cannot upload an identical \
                 object. The local segments are kept until you restore the object or delete the records below \
                 offset {end}"
            )));
        }
        tracing::warn!(
            object = key,
            "A segment is missing from the object store or is damaged; uploading it again"
        );
        self.copy(partition, object, end).await.map(drop)
    }

    /// Without a writer, only computes the index.
    async fn write(
        &self,
        partition: &Partition,
        content: &ObjectContent,
        mut writer: Option<&mut ObjectWriter>,
    ) -> io::Result<ScannedBatches> {
        let offsets = content.offsets.clone();
        let (mut end, mut has_holes) = (offsets.end, false);
        let (log, all) = (partition.log().clone(), offsets.clone());
        let mut index = ObjectIndex {
            chunks: Vec::new(),
            aborted: blocking(move || log.aborted_in(all)).await??,
        };
        let mut admitted_bytes = 0;
        loop {
            let last = index.chunks.last();
            let (from, position) = last.map_or((offsets.start, 0), |it| (it.next_offset, it.end()));
            let reading = partition.clone();
            let (chunk, slices, is_dense) =
                blocking(move || read_chunk(&reading, from..offsets.end, position)).await??;
            if position > 0 && !slices.is_empty() && chunk.end() > content.bytes_max {
                end = from;
                index.aborted.retain(|it| it.first_offset < end);
                break;
            }
            has_holes |= !is_dense || slices.is_empty() && from < offsets.end;
            if has_holes && content.needs_every_offset {
                writer = None;
                break;
            } else if slices.is_empty() {
                break;
            }
            index.chunks.push(chunk);
            if chunk.end() > admitted_bytes {
                // Up to a part at a time, so that the uploads of several partitions do not send their parts together.
                let bytes = chunk.end() - admitted_bytes + position.min(PART_BYTES as u64);
                admitted_bytes += bytes;
                let delay = partition.log().directory().background_delay(bytes);
                if !delay.is_zero() {
                    sleep(delay).await;
                }
            }
            if let Some(writer) = &mut writer {
                self.throttle.take(chunk.size_bytes as usize).await;
                for slice in slices {
                    writer.write(slice).await?;
                }
            }
        }
        if let Some(writer) = writer {
            writer.write(index.encode()).await?;
            writer.finish().await?;
        }
        Ok(ScannedBatches {
            index,
            end,
            has_holes,
        })
    }
}

/// No slices at the end. Also returns whether the batches have a record or a marker at every offset. Blocks.
fn read_chunk(
    partition: &Partition,
    offsets: Range<Offset>,
    position: u64,
) -> io::Result<(Chunk, Vec<Bytes>, bool)> {
    let log = partition.log();
    let corrupt = || {
        partition.report_corruption();
        io::Error::other(format!(
            "the local segment is corrupt after offset {}, and cannot be uploaded until it is repaired",
            offsets.start
        ))
    };
    if !partition.is_leader() {
        return Err(io::Error::other("this broker is no longer the leader"));
    }
    let read = log
        .read(offsets.start, CHUNK_BYTES, true, offsets.end)
        .map_err(|error| match error {
            error if error.is_corruption() => corrupt(),
            ReadError::OffsetOutOfRange { .. } | ReadError::Remote => {
                io::ErrorKind::Interrupted.into()
            }
            error => io::Error::other(error),
        })?;
    let slices: Vec<Bytes> = read.slices.into_iter().map(|it| it.bytes).collect();
    // No checksum covers offset and leader epoch.
    let (epochs, mut next_offset) = (log.outline().epochs, read.first_offset);
    let mut is_dense = slices.is_empty() || read.first_offset <= offsets.start;
    let chunk = Chunk::of(position, &slices, |batch: &Batch| {
        let header = &batch.header;
        is_dense &= header.base_offset == next_offset
            && i64::from(header.record_count) == header.next_offset() - header.base_offset;
        let begun = &epochs[..epochs.partition_point(|it| it.start_offset <= header.base_offset)];
        let epoch: Option<LeaderEpoch> = begun.last().map(|it| it.epoch);
        std::mem::replace(&mut next_offset, header.next_offset()) <= header.base_offset
            && epoch.is_none_or(|it| it == header.partition_leader_epoch)
    });
    let chunk = chunk.filter(|it| slices.is_empty() || it.next_offset == read.next_offset);
    Ok((chunk.ok_or_else(corrupt)?, slices, is_dense))
}

/// Sends an object in one request or, if it is large, in parts.
struct ObjectWriter {
    store: Store,
    window: Arc<UploadWindow>,
    key: String,
    part: Vec<Bytes>,
    part_bytes: usize,
    upload: Option<Box<dyn MultipartUpload>>,
    sending: JoinSet<io::Result<()>>,
}

impl ObjectWriter {
    async fn write(&mut self, mut bytes: Bytes) -> io::Result<()> {
        while !bytes.is_empty() {
            if self.part_bytes == PART_BYTES {
                self.send_part().await?;
            }
            let piece = bytes.split_to(bytes.len().min(PART_BYTES - self.part_bytes));
            self.part_bytes += piece.len();
            self.part.push(piece);
        }
        Ok(())
    }

    async fn send_part(&mut self) -> io::Result<()> {
        assert!(
            (1..=PART_BYTES).contains(&self.part_bytes),
            "a part is neither empty nor larger than the others"
        );
        self.wait_until_at_most(PARTS_AT_ONCE - 1).await?;
        let upload = match &mut self.upload {
            Some(upload) => upload,
            none => none.insert(self.store.begin_upload(&self.key).await?),
        };
        let (store, key) = (self.store.clone(), self.key.clone());
        let slot = self.window.enter().await;
        let part = upload.put_part(std::mem::take(&mut self.part));
        self.part_bytes = 0;
        self.sending.spawn(async move {
            store
                .call("written", &key, part)
                .await
                .map(|()| slot.succeed())
        });
        Ok(())
    }

    async fn wait_until_at_most(&mut self, parts: usize) -> io::Result<()> {
        while self.sending.len() > parts
            && let Some(sent) = self.sending.join_next().await
        {
            sent??;
        }
        Ok(())
    }

    async fn finish(&mut self) -> io::Result<()> {
        if self.upload.is_some() {
            self.send_part().await?;
            self.wait_until_at_most(0).await?;
        }
        match &mut self.upload {
            Some(upload) => {
                self.store
                    .call("written", &self.key, upload.complete())
                    .await
            }
            // The time that a small object takes says nothing about the speed of the connection.
            None if self.part_bytes < CHUNK_BYTES => {
                self.store
                    .put(&self.key, std::mem::take(&mut self.part))
                    .await
            }
            None => {
                let slot = self.window.enter().await;
                let written = self.store.put(&self.key, std::mem::take(&mut self.part));
                written.await.map(|()| slot.succeed())
            }
        }
    }

    async fn abort(&mut self) {
        self.sending.shutdown().await;
        if let Some(upload) = &mut self.upload {
            // Otherwise the bucket's lifecycle rule removes the parts.
            let _ = self.store.call("aborted", &self.key, upload.abort()).await;
        }
    }
}
