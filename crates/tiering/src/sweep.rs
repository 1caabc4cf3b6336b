//! The only way in which segments are deleted, unless an operator [prunes](crate::prune) them.
//!
//! A segment is deleted only for a recorded reason: its topic was deleted or is no longer tiered, the committed log start
//! offset has passed it, or a listed object has the same records. Any other segment is kept and reported.
//!
//! In addition, a committed list of a later version must not name the segment, that list must be in the store as a
//! manifest, and the controller must say *afterwards* that no clone shares the segment. A clone that is created later begins
//! with a later list. All of this stays true, so a former leader that acts late does no harm. Nothing is concluded from what
//! a listing lacks.
//!
//! A sweep first writes a dated marker. After `ottla.remote.delete.delay.ms`, another sweep decides again and deletes.

use std::collections::BTreeMap;
use std::io;

use ottla_platform::planted::PlantedBug;
use ottla_protocol::Offset;
use ottla_replication::Partition;
use ottla_storage::{ObjectId, RemoteList};
use uuid::Uuid;

use crate::definitions::DefinitionStatus;
use crate::layout::{StoredName, definition_key, generation, marker_key, topic_directory};
use crate::leader::{Copier, LeaderProgress};
use crate::manifest::list;

impl Copier {
    /// Returns whether objects are left that can go only after another change of the list.
    pub(crate) async fn sweep(
        &self,
        partition: &Partition,
        progress: &mut LeaderProgress,
    ) -> io::Result<bool> {
        let log = partition.log().identity();
        let ours = self.write_manifest(partition, progress).await?;
        let mut names = list(&self.store, log.topic_id, log.partition).await?;
        let is_blind = PlantedBug::SweepNewerObjects.is_active();
        if names.iter().any(|it| it.1.version() > ours.version) && !is_blind {
            return Err(
                if partition.confirm_leadership().await
                    && partition.log().remote_list().version == ours.version
                {
                    io::Error::other(
                        "this replica's list of the segments in the object store is out of date. If it has lost its \
                         remote.list file, move leadership to another replica. After a recovery, or if the partition \
                         had no leader when the store was adopted, run `ottla store pause` and `ottla store adopt`",
                    )
                } else {
                    io::ErrorKind::Interrupted.into()
                },
            );
        }
        if progress.manifest.is_none()
            && !names.is_empty()
            && !self.is_switched_off(partition).await?
        {
            return Ok(false);
        }
        // Without a manifest, tiering is switched off.
        let log_start = progress.manifest.map(|(_, log_start)| log_start);
        let mut has_undecided = false;
        progress.has_unexplained_objects = false;
        names.retain(|(_, name)| match verdict(*name, &ours, log_start) {
            SweepVerdict::Keep => false,
            SweepVerdict::Delete => true,
            SweepVerdict::Unexplained => {
                progress.has_unexplained_objects = true;
                false
            }
            SweepVerdict::Undecided => {
                has_undecided |= !is_blind;
                is_blind
            }
        });
        let shared_below = if names
            .iter()
            .any(|it| matches!(it.1, StoredName::Segment(_)))
        {
            self.catalog
                .status(log.topic_id, log.partition)
                .await?
                .shared_below
        } else {
            Offset::ZERO
        };
        let steps = plan(
            names,
            shared_below,
            self.clock.now_ms(),
            self.settings.delete_delay_ms,
        );
        progress.deletion_error = self
            .carry_out(steps)
            .await
            .err()
            .map(|error| error.to_string());
        Ok(has_undecided)
    }

    /// Deletes the objects of a topic whose deletion is recorded. Its definition and its manifests get one marker
    /// together, before any segment does. Nothing is deleted until that marker is due, so the topic can be restored.
    pub async fn sweep_deleted_topic(
        &self,
        topic_id: Uuid,
        definition: &DefinitionStatus,
    ) -> io::Result<()> {
        let (key, delay_ms) = (definition_key(topic_id), self.settings.delete_delay_ms);
        let is_over = definition.is_due(self.clock.now_ms(), delay_ms);
        let mut needs_marker = !is_over && definition.markers_ms.is_empty();
        let mark = || vec![SweepStep::Mark(marker_key(&key, self.clock.now_ms()))];
        if definition.exists && std::mem::take(&mut needs_marker) {
            self.carry_out(mark()).await?;
        }
        for name in self.store.list(&topic_directory(topic_id)).await? {
            let Ok(partition) = name.parse() else {
                continue;
            };
            let status = self.catalog.status(topic_id, partition).await?;
            if status.exists {
                return Ok(());
            }
            let mut names = list(&self.store, topic_id, partition).await?;
            let is_manifest = |name: &StoredName| matches!(name, StoredName::Manifest(_));
            let is_kept = !is_over && names.iter().any(|(_, name)| is_manifest(name));
            if is_kept && std::mem::take(&mut needs_marker) {
                self.carry_out(mark()).await?;
            }
            names.retain(|(_, name)| !(is_kept && is_manifest(name)));
            let delay_ms = if is_kept { i64::MAX } else { delay_ms };
            self.carry_out(plan(
                names,
                status.shared_below,
                self.clock.now_ms(),
                delay_ms,
            ))
            .await?;
        }
        if !is_over {
            return Ok(());
        }
        let markers = definition
            .markers_ms
            .iter()
            .map(|marked_ms| marker_key(&key, *marked_ms));
        let keys = definition
            .exists
            .then(|| key.clone())
            .into_iter()
            .chain(markers);
        let steps = keys.map(SweepStep::Delete).collect();
        self.carry_out(steps).await
    }

    pub(crate) async fn carry_out(&self, steps: Vec<SweepStep>) -> io::Result<()> {
        for step in steps {
            match step {
                _ if !self.catalog.may_write() => break,
                SweepStep::Mark(key) => self.store.put(&key, Vec::new()).await?,
                SweepStep::Delete(key) => self.store.delete(&key).await?,
            }
        }
        Ok(())
    }
}

/// What the committed remote list says about a name in its partition's directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SweepVerdict {
    Keep,
    /// No later list can name it. A clone may still need it.
    Delete,
    /// The next change of the list may add it.
    Undecided,
    /// It may have records that the log lacks, and nothing says that they are deleted.
    Unexplained,
}

/// `log_start` is the committed log start offset, or `None` if tiering is switched off.
pub(crate) fn verdict(
    name: StoredName,
    list: &RemoteList,
    log_start: Option<Offset>,
) -> SweepVerdict {
    let is_old = name.version() < list.version;
    match name {
        StoredName::Segment(object) if list.names(object) => SweepVerdict::Keep,
        StoredName::Segment(object) if is_old => verdict_of_unlisted(object, list, log_start),
        // The plan keeps a marker for as long as its segment waits.
        StoredName::Marker(..) => SweepVerdict::Delete,
        // Only the directory of a backup has them.
        StoredName::Replaced(..) | StoredName::Restored(_) => SweepVerdict::Keep,
        _ if is_old => SweepVerdict::Delete,
        StoredName::Manifest(_) if log_start.is_some() => SweepVerdict::Keep,
        StoredName::Manifest(_) => SweepVerdict::Delete,
        StoredName::Segment(_) | StoredName::Unfinished(_) => SweepVerdict::Undecided,
    }
}

fn verdict_of_unlisted(
    object: ObjectId,
    list: &RemoteList,
    log_start: Option<Offset>,
) -> SweepVerdict {
    if log_start.is_none_or(|start| object.base_offset < start) {
        return SweepVerdict::Delete;
    }
    let is_same_cluster = |version| generation(version) == generation(object.version);
    match list.segments_from(object.base_offset).first() {
        Some(listed) if is_same_cluster(listed.object.version) => SweepVerdict::Delete,
        // Its upload was not committed. Until these offsets are uploaded again, a restore can use it.
        None if is_same_cluster(list.version) => SweepVerdict::Keep,
        Some(_) | None => SweepVerdict::Unexplained,
    }
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum SweepStep {
    Mark(String),
    Delete(String),
}

pub(crate) fn is_due(marked_ms: Option<i64>, now_ms: i64, delay_ms: i64) -> bool {
    delay_ms == 0 || marked_ms.is_some_and(|marked| now_ms.saturating_sub(marked) >= delay_ms)
}

/// What to do now, and in which order, with the names that the partition no longer needs.
pub(crate) fn plan(
    names: Vec<(String, StoredName)>,
    shared_below: Offset,
    now_ms: i64,
    delay_ms: i64,
) -> Vec<SweepStep> {
    let (mut steps, mut segments) = (Vec::new(), Vec::new());
    let mut markers: BTreeMap<ObjectId, Vec<(i64, String)>> = BTreeMap::new();
    for (key, name) in names {
        match name {
            StoredName::Segment(object)
                if object.base_offset < shared_below && !PlantedBug::IgnoreClones.is_active() => {}
            StoredName::Segment(object) => segments.push((key, object)),
            StoredName::Marker(object, marked_ms) => {
                markers.entry(object).or_default().push((marked_ms, key))
            }
            // Manifests go first, so that none of them names a deleted segment.
            StoredName::Manifest(_)
            | StoredName::Unfinished(_)
            | StoredName::Replaced(..)
            | StoredName::Restored(_) => steps.push(SweepStep::Delete(key)),
        }
    }
    for (key, object) in segments {
        let times = markers.get(&object).into_iter().flatten();
        if is_due(
            times.map(|(marked_ms, _)| *marked_ms).max(),
            now_ms,
            delay_ms,
        ) {
            steps.push(SweepStep::Delete(key));
        } else if markers.remove(&object).is_none() {
            steps.push(SweepStep::Mark(marker_key(&key, now_ms)));
        }
    }
    let obsolete = markers.into_values().flatten();
    steps.extend(obsolete.map(|(_, key)| SweepStep::Delete(key)));
    steps
}

#[cfg(test)]
mod tests {
    use ottla_storage::RemoteSegment;

    use super::SweepVerdict::{Delete, Keep, Undecided, Unexplained};
    use super::*;
    use crate::layout::StoredName::{Manifest, Marker, Segment, Unfinished};
    use crate::layout::VERSIONS_PER_RESTORE;

    fn object(base_offset: i64, version: u64, nonce: u32) -> ObjectId {
        ObjectId {
            topic_id: Uuid::nil(),
            base_offset: Offset(base_offset),
            version,
            nonce,
        }
    }

    /// Version 5, with the offsets from 100 to 299 in two segments.
    fn remote_list() -> RemoteList {
        let segment = |object: ObjectId| RemoteSegment {
            object,
            next_offset: object.base_offset + 100,
            size_bytes: 1,
            index_bytes: 1,
            max_timestamp: 0,
            newest_ms: 0,
        };
        RemoteList {
            version: 5,
            local_start_offset: Offset(300),
            segments: vec![segment(object(100, 2, 7)), segment(object(200, 3, 7))],
        }
    }

    #[test]
    fn only_what_no_later_list_can_name_is_deleted() {
        for (what, name, expected) in [
            ("listed", Segment(object(100, 2, 7)), Keep),
            ("listed last", Segment(object(200, 3, 7)), Keep),
            ("expired", Segment(object(0, 1, 7)), Delete),
            (
                "another upload of listed offsets",
                Segment(object(100, 2, 8)),
                Delete,
            ),
            ("not uploaded again yet", Segment(object(300, 4, 7)), Keep),
            (
                "about to be committed",
                Segment(object(300, 5, 7)),
                Undecided,
            ),
            ("of a newer leader", Segment(object(300, 6, 7)), Undecided),
            ("abandoned upload", Unfinished(4), Delete),
            ("running upload", Unfinished(5), Undecided),
            ("replaced manifest", Manifest(4), Delete),
            ("current manifest", Manifest(5), Keep),
            ("newer manifest", Manifest(6), Keep),
        ] {
            assert_eq!(
                verdict(name, &remote_list(), Some(Offset(100))),
                expected,
                "{what}"
            );
        }
    }

    #[test]
    fn the_last_manifest_is_deleted_when_tiering_is_switched_off() {
        let empty = RemoteList {
            segments: Vec::new(),
            ..remote_list()
        };
        assert_eq!(verdict(Manifest(5), &empty, None), Delete);
        assert_eq!(verdict(Segment(object(200, 3, 7)), &empty, None), Delete);
        assert_eq!(verdict(Unfinished(5), &empty, None), Undecided);
    }

    #[test]
    fn segments_are_deleted_last_and_only_if_no_clone_shares_them() {
        let names = [
            ("0", Segment(object(0, 1, 7))),
            ("manifest", Manifest(1)),
            ("100", Segment(object(100, 2, 7))),
            ("upload", Unfinished(2)),
        ];
        for (shared_below, expected) in [
            (0, &["manifest", "upload", "0", "100"][..]),
            (1, &["manifest", "upload", "100"]),
            (100, &["manifest", "upload", "100"]),
            (101, &["manifest", "upload"]),
        ] {
            let names = names.map(|(key, name)| (key.to_owned(), name)).into();
            let expected: Vec<_> = expected.iter().copied().map(delete).collect();
            assert_eq!(
                plan(names, Offset(shared_below), 0, 0),
                expected,
                "{shared_below}"
            );
        }
    }

    fn delete(key: &str) -> SweepStep {
        SweepStep::Delete(key.to_owned())
    }

    #[test]
    fn what_a_lost_cluster_wrote_beyond_the_restored_end_is_kept_until_it_expires() {
        // The partition was restored up to offset 200.
        let mut list = remote_list();
        list.version += VERSIONS_PER_RESTORE;
        list.segments[1].object.version += VERSIONS_PER_RESTORE;
        for (base_offset, log_start, expected) in [
            (100, 100, Delete),
            (200, 100, Unexplained),
            (300, 100, Unexplained),
            (200, 250, Delete),
        ] {
            let name = Segment(object(base_offset, 3, 8));
            assert_eq!(
                verdict(name, &list, Some(Offset(log_start))),
                expected,
                "{base_offset}"
            );
        }
    }

    #[test]
    fn a_segment_is_marked_and_is_deleted_before_its_marker_after_the_delay() {
        let segment = || ("segment".to_owned(), Segment(object(0, 1, 7)));
        let marker = || ("marker".to_owned(), Marker(object(0, 1, 7), 1_000));
        let steps = |names, now_ms| plan(names, Offset::ZERO, now_ms, 500);
        assert_eq!(
            steps(vec![segment()], 1_000),
            [SweepStep::Mark(marker_key("segment", 1_000))]
        );
        assert_eq!(steps(vec![segment(), marker()], 0), []);
        assert_eq!(steps(vec![segment(), marker()], 1_499), []);
        assert_eq!(
            steps(vec![marker(), segment()], 1_500),
            [delete("segment"), delete("marker")]
        );
        // The segment is gone, or is needed after all.
        assert_eq!(steps(vec![marker()], 1_000), [delete("marker")]);
    }
}
