//! Checks a backup before a restore, and writes the *plan*: the manifest from which the leader of a new log loads it.

use std::io::{self, ErrorKind};
use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use ottla_protocol::Offset;
use ottla_storage::{LogId, LogIndex, RemoteSegment, SegmentSnapshot};

use super::directory::{BackupDirectory, read_again};
use super::loader::ObjectBatches;
use super::manifest::BackupManifest;
use crate::layout::{VERSIONS_PER_RESTORE, backup_segment_key, generation};
use crate::object::ObjectIndex;
use crate::store::Store;

const CHECKS_AT_ONCE: usize = 4;

/// An object that is missing or damaged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DamagedObject {
    pub key: String,
    pub base_offset: Offset,
}

impl BackupManifest {
    /// Checks the size and the index of each object, and with `reads_records` all of its bytes.
    pub async fn damaged_objects(
        &self,
        store: &Store,
        partition: i32,
        reads_records: bool,
    ) -> io::Result<Vec<DamagedObject>> {
        let checks = stream::iter(self.objects.clone()).map(|segment| async move {
            let key = backup_segment_key(segment.object, partition);
            match self
                .check_object(store, &key, &segment, reads_records)
                .await
            {
                Err(error)
                    if matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::NotFound) =>
                {
                    Ok(vec![DamagedObject {
                        key,
                        base_offset: segment.object.base_offset,
                    }])
                }
                checked => checked.map(|()| Vec::new()),
            }
        });
        checks.buffered(CHECKS_AT_ONCE).try_concat().await
    }

    async fn check_object(
        &self,
        store: &Store,
        key: &str,
        segment: &RemoteSegment,
        reads_records: bool,
    ) -> io::Result<()> {
        let index = read_index(store, key, segment).await?;
        let batches = ObjectBatches::new(&index, segment, self.start);
        for chunk in index.chunks.into_iter().filter(|_| reads_records) {
            if !batches.accepts(read_again(|| chunk.download(store, key)).await?) {
                return Err(store.corrupt(key));
            }
        }
        Ok(())
    }

    /// Whether the records below an offset are a state that the partition had, although compaction has removed some.
    pub fn can_end_at(&self, end: Offset) -> bool {
        end >= self.exact_from
    }

    /// Lets the backup end before an object. It becomes empty if the rest is not a state that the partition had.
    pub fn cut_before(&mut self, damaged: &DamagedObject) {
        self.end = damaged.base_offset.max(self.start);
        self.objects
            .retain(|it| it.next_offset <= damaged.base_offset);
        if !self.can_end_at(self.end) {
            self.advance_start(self.end);
        }
        if let Some(last) = self.objects.last() {
            self.time_ms = self.time_ms.min(last.newest_ms);
        }
    }

    /// Writes the manifest as the plan for a partition that is about to be created. Its number is beyond all that the
    /// lost cluster has used, so a late write of that cluster does not replace it.
    pub async fn write_plan(
        &self,
        store: &Store,
        source: BackupDirectory,
        target: BackupDirectory,
    ) -> io::Result<()> {
        let names = target.list(store).await?;
        let used = names
            .iter()
            .map(|it| it.1.version())
            .fold(self.number, u64::max);
        let number = (generation(used) + 1)
            .checked_mul(VERSIONS_PER_RESTORE)
            .ok_or_else(|| {
                io::Error::other(format!(
                    "an object in {} has the invalid number {used}: move it out of the store",
                    target.path()
                ))
            })?;
        let plan = BackupManifest {
            number,
            is_restore_plan: true,
            kept: if source == target {
                self.kept.clone()
            } else {
                Vec::new()
            },
            ..self.clone()
        };
        target.create(store, &plan).await
    }

    /// Makes the outline of a log that of one into which this plan is loaded. It has only the plan's tiered segments.
    pub fn begin_log(&self, outline: &mut SegmentSnapshot) {
        let list = Arc::make_mut(&mut outline.remote);
        list.segments = self.tiered_segments().to_vec();
        if let Some(tiered) = self.tiered.as_ref().filter(|_| !list.segments.is_empty()) {
            list.version = list.version.max(tiered.remote.version);
            (outline.log_start_offset, outline.next_offset) =
                (tiered.log_start_offset, tiered.next_offset);
            outline.epochs.clone_from(&tiered.epochs);
            outline.last = outline.last.max(tiered.last);
        } else {
            let first = self
                .objects
                .first()
                .map_or(self.start, |it| it.object.base_offset);
            (outline.log_start_offset, outline.next_offset) = (first, first);
            outline.epochs.clear();
        }
        outline.last = outline.last.max(Some(LogId {
            term: self.last_batch.epoch,
            index: LogIndex::ZERO,
        }));
    }
}

/// # Errors
/// `NotFound` or `InvalidData` if the object is missing or damaged. Otherwise, the store's error.
pub(super) async fn read_index(
    store: &Store,
    key: &str,
    segment: &RemoteSegment,
) -> io::Result<ObjectIndex> {
    match store.size(key).await? {
        None => Err(io::Error::new(
            ErrorKind::NotFound,
            format!("{key} is missing from the object store"),
        )),
        Some(size) if size != segment.size_bytes + u64::from(segment.index_bytes) => {
            Err(store.corrupt(key))
        }
        Some(_) => read_again(|| ObjectIndex::download(store, key, segment)).await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::manifest::tests::manifest;

    #[test]
    fn a_backup_is_cut_only_where_the_rest_is_a_state_that_the_partition_had() {
        // The start, the end of the compacted full copy, and the damaged object.
        for (start, exact_from, damaged, expected) in [
            (0, 20, 30, 0..30),
            (0, 20, 20, 0..20),
            (0, 20, 10, 10..10),
            (0, 0, 10, 0..10),
            (5, 0, 0, 5..5),
        ] {
            let mut backup = BackupManifest {
                start: Offset(start),
                exact_from: Offset(exact_from),
                ..manifest(&[1; 4])
            };
            backup.cut_before(&DamagedObject {
                key: String::new(),
                base_offset: Offset(damaged),
            });
            assert_eq!(backup.start.0..backup.end.0, expected);
            assert!(backup.is_complete());
        }
    }
}
