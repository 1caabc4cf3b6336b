//! What the store has of a partition, for a restore and for `ottla dump`.
//!
//! The newest manifest describes the log. It can be missing or outdated, because the cluster was lost just after an upload,
//! or because the bucket was copied only in part. Segments contain only committed records and describe themselves, so those
//! that are not marked for deletion complete the manifest.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::sync::Arc;

use ottla_protocol::Offset;
use ottla_protocol::records::Batches;
use ottla_storage::{LogId, LogIndex, ObjectId, RemoteSegment, SegmentSnapshot};
use uuid::Uuid;

use crate::layout::{StoredName, generation, manifest_key, segment_key};
use crate::manifest::{list, read_manifest};
use crate::object::ObjectIndex;
use crate::store::Store;

/// A partition, with what the saved metadata says about it.
#[derive(Debug, Clone, Copy)]
pub struct StoredPartition {
    pub topic_id: Uuid,
    pub partition: i32,
    pub unlisted: UnlistedSegments,
    /// Where the log ends if the store has nothing of it.
    pub empty_at: Offset,
}

/// What to do with the segments that no manifest names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UnlistedSegments {
    /// They are left from a time when the topic was tiered.
    Ignore,
    /// A gap is an error, unless it follows the expired segments that clones keep, up to this offset.
    Check { shared_below: Offset },
    /// They have been checked, so the log begins after the last gap.
    Accept,
    /// The topic was deleted, so marked segments count too. Without a manifest, the log begins after the last gap.
    AcceptMarked,
}

#[derive(Debug, Clone, Default)]
pub struct StoredLog {
    /// The log as a restore begins it.
    pub manifest: SegmentSnapshot,
    /// How many of its segments no manifest in the store names.
    pub recovered_segments: usize,
    /// How many of the partition's own segments the manifest names, although they are not in the store.
    pub missing_segments: usize,
}

/// Offsets that lie between two segments.
#[derive(Debug, PartialEq, Eq)]
struct Gap {
    start: Offset,
    next: ObjectId,
}

impl StoredLog {
    /// Looks for all segments, including those of other topics, and lets the log begin with the first one that the
    /// store has. Returns how many are missing.
    pub async fn skip_missing_start(&mut self, store: &Store, partition: i32) -> io::Result<usize> {
        let SegmentSnapshot {
            remote,
            log_start_offset,
            next_offset,
            ..
        } = &mut self.manifest;
        let segments = &mut Arc::make_mut(remote).segments;
        segments.retain(|segment| segment.next_offset > *log_start_offset);
        let topics: BTreeSet<Uuid> = segments.iter().map(|it| it.object.topic_id).collect();
        let mut present = BTreeSet::new();
        for topic_id in topics {
            for (_, name) in list(store, topic_id, partition).await? {
                if let StoredName::Segment(object) = name {
                    present.insert(object);
                }
            }
        }
        let is_missing = |segment: &&RemoteSegment| !present.contains(&segment.object);
        let missing = segments.iter().filter(is_missing).count();
        let leading = segments.iter().take_while(is_missing).count();
        segments.drain(..leading);
        let first = segments
            .first()
            .map_or(*next_offset, |it| it.object.base_offset);
        *log_start_offset = first.max(*log_start_offset);
        Ok(missing)
    }

    /// Writes the first manifest of a topic that is about to be created. Its founder begins the log with it.
    pub async fn write_for(&self, store: &Store, topic_id: Uuid, partition: i32) -> io::Result<()> {
        let key = manifest_key(topic_id, partition, self.manifest.remote.version);
        store.put(&key, vec![self.manifest.encode()]).await
    }
}

impl StoredPartition {
    /// # Errors
    /// `InvalidInput` if the segments that no manifest names have a gap or are damaged. Otherwise, the store's error.
    pub async fn read(self, store: &Store, now_ms: i64) -> io::Result<StoredLog> {
        let manifest = read_manifest(store, self.topic_id, self.partition).await?;
        let (mut present, mut marked) = (BTreeSet::new(), BTreeSet::new());
        for (_, name) in list(store, self.topic_id, self.partition).await? {
            match name {
                StoredName::Segment(object) => present.insert(object),
                StoredName::Marker(object, _) => marked.insert(object),
                StoredName::Manifest(_)
                | StoredName::Unfinished(_)
                | StoredName::Replaced(..)
                | StoredName::Restored(_) => false,
            };
        }
        if self.unlisted == UnlistedSegments::AcceptMarked {
            marked.clear();
        }
        let mut found = Vec::new();
        for &object in present.difference(&marked) {
            if self.unlisted != UnlistedSegments::Ignore
                && manifest
                    .as_ref()
                    .is_none_or(|known| may_follow(known, object))
            {
                found.extend(self.describe(store, object, now_ms).await?);
            }
        }
        let known_end = manifest.as_ref().map(|known| known.next_offset);
        let recovered = chain(found, known_end, self.unlisted).map_err(|Gap { start, next }| {
            let text = format!(
                "the object store is incomplete: it has {}, but no segment with the offsets {start} to {} before it. \
                 Copy the missing objects into the store. If they are lost, move the segments on one side of the gap out \
                 of the store",
                segment_key(next, self.partition),
                next.base_offset.0 - 1,
            );
            io::Error::new(ErrorKind::InvalidInput, text)
        })?;
        let mut manifest = manifest.unwrap_or_else(|| SegmentSnapshot {
            log_start_offset: self.empty_at,
            next_offset: self.empty_at,
            ..SegmentSnapshot::default()
        });
        self.append(store, &mut manifest, &recovered).await?;
        let objects = manifest
            .remote
            .segments
            .iter()
            .map(|segment| segment.object);
        let missing =
            objects.filter(|object| object.topic_id == self.topic_id && !present.contains(object));
        Ok(StoredLog {
            missing_segments: missing.count(),
            recovered_segments: recovered.len(),
            manifest,
        })
    }

    async fn describe(
        self,
        store: &Store,
        object: ObjectId,
        now_ms: i64,
    ) -> io::Result<Option<RemoteSegment>> {
        let Some(index) = ObjectIndex::search(store, &segment_key(object, self.partition)).await?
        else {
            return Ok(None);
        };
        let last = index.chunks.last();
        last.map(|chunk| index.describe(object, chunk.next_offset, now_ms))
            .transpose()
    }

    async fn append(
        self,
        store: &Store,
        manifest: &mut SegmentSnapshot,
        segments: &[RemoteSegment],
    ) -> io::Result<()> {
        let (Some(first), Some(last)) = (segments.first(), segments.last()) else {
            return Ok(());
        };
        // The restored log continues with a higher leader epoch than that of its last batch.
        let key = segment_key(last.object, self.partition);
        let index = ObjectIndex::download(store, &key, last).await?;
        if let Some(chunk) = index.chunks.last() {
            let batches = Batches(chunk.download(store, &key).await?).flatten();
            let term = batches
                .map(|batch| batch.header.partition_leader_epoch)
                .max();
            manifest.last = manifest.last.max(term.map(|term| LogId {
                term,
                index: LogIndex::ZERO,
            }));
        }
        let list = Arc::make_mut(&mut manifest.remote);
        // Then all listed segments, if there are any, have expired.
        if list.end_offset() != Some(first.object.base_offset) {
            list.segments.clear();
            manifest.log_start_offset = first.object.base_offset;
        }
        list.segments.extend(segments);
        list.version = list.version.max(last.object.version.saturating_add(1));
        manifest.next_offset = last.next_offset;
        Ok(())
    }
}

/// Whether an object has records that follow those of a manifest.
fn may_follow(manifest: &SegmentSnapshot, object: ObjectId) -> bool {
    let version = manifest.remote.version;
    if object.version >= version {
        return object.base_offset >= manifest.next_offset;
    }
    // The list has passed over this upload, so it is no evidence that anything is missing.
    object.base_offset == manifest.next_offset && generation(object.version) == generation(version)
}

/// The consecutive segments that end with the newest one, in ascending order. Offsets can have been uploaded several
/// times, and the last upload counts. The segments must begin at `known_end`, if a manifest has the log up to there.
fn chain(
    mut found: Vec<RemoteSegment>,
    known_end: Option<Offset>,
    unlisted: UnlistedSegments,
) -> Result<Vec<RemoteSegment>, Gap> {
    found.sort_by_key(|segment| (segment.object.version, segment.next_offset));
    let mut chain = Vec::from_iter(found.pop());
    while let (Some(segment), Some(next)) = (found.pop(), chain.last().map(|next| next.object)) {
        if segment.object.base_offset >= next.base_offset {
            continue;
        } else if segment.next_offset >= next.base_offset {
            chain.push(RemoteSegment {
                next_offset: next.base_offset,
                ..segment
            });
        } else if let UnlistedSegments::Check { shared_below } = unlisted
            && !(segment.object.base_offset < shared_below && shared_below <= segment.next_offset)
        {
            return Err(Gap {
                start: segment.next_offset,
                next,
            });
        } else {
            break;
        }
    }
    chain.reverse();
    match known_end.zip(chain.first()) {
        Some((start, first)) if start < first.object.base_offset => Err(Gap {
            start,
            next: first.object,
        }),
        Some(_) | None => Ok(chain),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first offset, the next offset and the version of a segment.
    type Described = (i64, i64, u64);

    /// Returns the chain, or the offsets of the gap.
    fn chained(
        found: &[Described],
        known_end: Option<i64>,
        shared_below: i64,
    ) -> Result<Vec<Described>, (i64, i64)> {
        let segment = |&(base, next, version): &Described| RemoteSegment {
            object: ObjectId {
                topic_id: Uuid::nil(),
                base_offset: Offset(base),
                version,
                nonce: 0,
            },
            next_offset: Offset(next),
            size_bytes: 1,
            index_bytes: 1,
            max_timestamp: 0,
            newest_ms: 0,
        };
        let described = |segment: RemoteSegment| {
            (
                segment.object.base_offset.0,
                segment.next_offset.0,
                segment.object.version,
            )
        };
        chain(
            found.iter().map(segment).collect(),
            known_end.map(Offset),
            UnlistedSegments::Check {
                shared_below: Offset(shared_below),
            },
        )
        .map(|chain| chain.into_iter().map(described).collect())
        .map_err(|gap| (gap.start.0, gap.next.base_offset.0))
    }

    #[test]
    fn the_last_upload_of_each_offset_is_used() {
        let found = [
            (0, 10, 1),
            (10, 15, 2),
            (10, 25, 3),
            (10, 20, 3),
            (20, 30, 4),
        ];
        assert_eq!(
            chained(&found, None, 0),
            Ok(vec![(0, 10, 1), (10, 20, 3), (20, 30, 4)])
        );
        assert_eq!(chained(&[], Some(5), 0), Ok(vec![]));
    }

    #[test]
    fn offsets_that_were_written_again_after_a_restore_replace_the_old_ones() {
        let found = [(0, 10, 1), (10, 20, 2), (20, 30, 3), (10, 12, 1 << 33)];
        assert_eq!(
            chained(&found, None, 0),
            Ok(vec![(0, 10, 1), (10, 12, 1 << 33)])
        );
    }

    #[test]
    fn a_gap_is_an_error_unless_the_older_segments_are_left_for_a_clone() {
        let found = [(0, 10, 1), (20, 30, 3)];
        assert_eq!(chained(&found, None, 0), Err((10, 20)));
        assert_eq!(chained(&found, None, 30), Err((10, 20)));
        assert_eq!(chained(&found, None, 5), Ok(vec![(20, 30, 3)]));
        assert_eq!(chained(&found[1..], Some(10), 0), Err((10, 20)));
        assert_eq!(chained(&found[1..], Some(20), 0), Ok(vec![(20, 30, 3)]));
    }
}
