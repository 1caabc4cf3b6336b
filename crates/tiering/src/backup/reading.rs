//! Reads the committed records of backups in order, for a restore that only reads the store.

use std::io;
use std::sync::Arc;

use futures::{Stream, StreamExt, TryStreamExt, stream};
use ottla_protocol::Offset;
use ottla_protocol::records::Batch;
use ottla_storage::RemoteSegment;

use super::directory::read_again;
use super::loader::ObjectBatches;
use super::manifest::BackupManifest;
use crate::layout::{backup_segment_key, segment_key};
use crate::object::{Chunk, ObjectIndex};
use crate::store::Store;

const REQUESTS_AT_ONCE: usize = 16;

/// The batches of one chunk.
pub struct StoredBatches {
    /// The position of their backup among those that are read.
    pub backup: usize,
    pub batches: Vec<Batch>,
}

struct StoredObject {
    backup: usize,
    key: String,
    segment: RemoteSegment,
    /// The offset from which its records count.
    start: Offset,
    is_tiered: bool,
}

/// Reads these backups, each with the number of its partition. Their tiered segments come first.
pub fn read_backups<'a>(
    store: &'a Store,
    backups: impl Iterator<Item = (i32, &'a BackupManifest)> + 'a,
) -> impl Stream<Item = io::Result<StoredBatches>> + 'a {
    let objects = backups
        .enumerate()
        .flat_map(|(backup, (partition, manifest))| {
            let tiered = manifest
                .tiered_segments()
                .iter()
                .map(move |it| StoredObject {
                    backup,
                    key: segment_key(it.object, partition),
                    segment: *it,
                    start: manifest.log_start(),
                    is_tiered: true,
                });
            tiered.chain(manifest.objects.iter().map(move |it| StoredObject {
                backup,
                key: backup_segment_key(it.object, partition),
                segment: *it,
                start: manifest.start,
                is_tiered: false,
            }))
        });
    let indexes = stream::iter(objects).map(move |object| async move {
        let index =
            read_again(|| ObjectIndex::download(store, &object.key, &object.segment)).await?;
        let chunks = index.chunks_from(object.start).to_vec();
        let shared = Arc::new((
            ObjectBatches::new(&index, &object.segment, object.start),
            object,
        ));
        let downloads = chunks.into_iter().map(move |chunk| {
            let shared = Arc::clone(&shared);
            io::Result::Ok(async move { shared.1.download(store, &shared.0, chunk).await })
        });
        io::Result::Ok(stream::iter(downloads))
    });
    indexes
        .buffered(REQUESTS_AT_ONCE)
        .try_flatten()
        .try_buffered(REQUESTS_AT_ONCE)
}

impl StoredObject {
    async fn download(
        &self,
        store: &Store,
        reader: &ObjectBatches,
        chunk: Chunk,
    ) -> io::Result<StoredBatches> {
        let bytes = read_again(|| chunk.download(store, &self.key)).await?;
        let fits = self.is_tiered || reader.accepts(bytes.clone());
        let mut batches = reader
            .committed(bytes)
            .filter(|_| fits)
            .ok_or_else(|| store.corrupt(&self.key))?;
        // The segment that a clone shares can go on beyond it.
        batches.retain(|it| it.header.next_offset() <= self.segment.next_offset);
        Ok(StoredBatches {
            backup: self.backup,
            batches,
        })
    }
}
