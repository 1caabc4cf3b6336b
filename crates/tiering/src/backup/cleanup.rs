//! Deletes the objects of backups.
//!
//! The name of an object has the number of the manifest that it was uploaded for. Each manifest builds on the one before
//! it, so an object that this or a later manifest does not list will never be listed again. It is marked, and deleted after
//! `ottla.remote.delete.delay.ms`, unless a kept manifest lists it or a topic is being restored from the backup. A
//! replaced manifest stays for the same delay, so that the round which names it can be restored.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};

use ottla_protocol::Offset;
use ottla_storage::ObjectId;
use uuid::Uuid;

use super::directory::BackupDirectory;
use super::manifest::BackupManifest;
use crate::empty_directories::remove_empty_directories;
use crate::layout::{
    BACKUPS, StoredName, backup_segment_key, backup_topic_directory, marker_key, parse_marker,
};
use crate::leader::Copier;
use crate::prune::PruneCandidates;
use crate::store::Store;
use crate::sweep::{SweepStep, is_due, plan};

/// What the store has of the backup of a topic.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StoredBackupTopic {
    pub has_directory: bool,
    /// The times at which the backup was marked for deletion.
    markers_ms: Vec<i64>,
}

impl StoredBackupTopic {
    /// Whether the sweep deletes the backup, if it is no longer needed.
    pub fn is_due(&self, now_ms: i64, delay_ms: i64) -> bool {
        is_due(self.markers_ms.iter().copied().max(), now_ms, delay_ms)
    }

    fn marker_deletions(&self, topic_id: Uuid) -> Vec<SweepStep> {
        let keys = self
            .markers_ms
            .iter()
            .map(|it| marker_key(&backup_topic_directory(topic_id), *it));
        keys.map(SweepStep::Delete).collect()
    }
}

/// By topic ID.
pub async fn list_topics(store: &Store) -> io::Result<BTreeMap<Uuid, StoredBackupTopic>> {
    let mut found: BTreeMap<Uuid, StoredBackupTopic> = BTreeMap::new();
    for name in store.list(BACKUPS).await? {
        let marker = parse_marker(&name);
        if let Ok(topic_id) = marker.map_or(&*name, |(marked, _)| marked).parse() {
            let topic = found.entry(topic_id).or_default();
            topic.has_directory |= marker.is_none();
            topic
                .markers_ms
                .extend(marker.map(|(_, marked_ms)| marked_ms));
        }
    }
    Ok(found)
}

pub(super) struct SweptBackup {
    /// An object that the newest manifest needs, and that the store does not have.
    pub(super) lost_object: Option<String>,
    pub(super) deletion_error: Option<io::Error>,
}

/// Whether no manifest from `newest` on can need a name. `needed` has the objects of that manifest and of the kept ones.
fn is_obsolete(name: StoredName, newest: &BackupManifest, needed: &BTreeSet<ObjectId>) -> bool {
    match name {
        StoredName::Segment(object) => object.version <= newest.number && !needed.contains(&object),
        StoredName::Manifest(number) | StoredName::Restored(number) => {
            number < newest.number && !newest.kept.contains(&number)
        }
        StoredName::Unfinished(number) => number <= newest.number,
        StoredName::Replaced(number, _) => number < newest.number,
        // The plan keeps a marker for as long as its object waits.
        StoredName::Marker(object, _) => object.version <= newest.number,
    }
}

/// What to do with the obsolete manifests and their markers. One marker serves all manifests up to its number.
fn plan_manifests(names: Vec<(String, StoredName)>, now_ms: i64, delay_ms: i64) -> Vec<SweepStep> {
    let markers = names.iter().filter_map(|it| match it.1 {
        StoredName::Replaced(number, marked_ms) => Some((number, marked_ms)),
        _ => None,
    });
    let marked = markers.clone().map(|(number, _)| number).max();
    let due = markers.filter(|(_, marked_ms)| is_due(Some(*marked_ms), now_ms, delay_ms));
    let due = due.map(|(number, _)| number).max();
    let (mut deleted, waiting): (Vec<_>, Vec<_>) = names
        .into_iter()
        .partition(|it| delay_ms == 0 || Some(it.1.version()) <= due);
    // Otherwise an interruption would leave manifests without their marker.
    deleted.sort_by_key(|it| matches!(it.1, StoredName::Replaced(..)));
    let unmarked = waiting
        .into_iter()
        .rfind(|it| Some(it.1.version()) > marked);
    let mark = unmarked.map(|(key, _)| SweepStep::Mark(marker_key(&key, now_ms)));
    let deletions = deleted.into_iter().map(|(key, _)| SweepStep::Delete(key));
    mark.into_iter().chain(deletions).collect()
}

impl Copier {
    /// # Errors
    /// `Interrupted` if the store has a newer manifest.
    pub(super) async fn sweep_backup(
        &self,
        directory: BackupDirectory,
        newest: &BackupManifest,
    ) -> io::Result<SweptBackup> {
        let names = directory.list(&self.store).await?;
        if names
            .iter()
            .any(|it| matches!(it.1, StoredName::Manifest(number) if number > newest.number))
        {
            return Err(ErrorKind::Interrupted.into());
        }
        let listed = BTreeSet::from_iter(names.iter().map(|it| it.0.clone()));
        let objects = newest
            .objects
            .iter()
            .map(|it| backup_segment_key(it.object, directory.partition));
        let keys = Vec::from_iter(objects.chain([directory.manifest_key(newest.number)]));
        for key in keys {
            if !listed.contains(&key) && self.store.size(&key).await?.is_none() {
                // An older object may be of use until the full copy is complete.
                return Ok(SweptBackup {
                    lost_object: Some(key),
                    deletion_error: None,
                });
            }
        }
        let deletion_error = self.delete_obsolete(directory, newest, names).await.err();
        Ok(SweptBackup {
            lost_object: None,
            deletion_error,
        })
    }

    async fn delete_obsolete(
        &self,
        directory: BackupDirectory,
        newest: &BackupManifest,
        mut names: Vec<(String, StoredName)>,
    ) -> io::Result<()> {
        let mut needed = BTreeSet::from_iter(newest.objects.iter().map(|it| it.object));
        for number in &newest.kept {
            let kept = directory.read_earlier(&self.store, *number).await.map_err(|error| {
                io::Error::other(format!(
                    "no object of the backup is deleted, because a kept manifest cannot be read ({error}); if it is \
                     lost, run `ottla store prune`"
                ))
            })?;
            needed.extend(kept.objects.iter().map(|it| it.object));
        }
        names.retain(|(_, name)| is_obsolete(*name, newest, &needed));
        let has_objects = names
            .iter()
            .any(|it| matches!(it.1, StoredName::Segment(_)));
        if has_objects && self.catalog.is_restore_source(directory.topic_id).await? {
            return Ok(());
        }
        let (now_ms, delay_ms) = (self.clock.now_ms(), self.settings.delete_delay_ms);
        let (manifests, others) = names
            .into_iter()
            .partition(|it| matches!(it.1, StoredName::Manifest(_) | StoredName::Replaced(..)));
        let mut steps = plan_manifests(manifests, now_ms, delay_ms);
        steps.extend(plan(others, Offset::ZERO, now_ms, delay_ms));
        self.carry_out(steps).await
    }

    /// Marks the backup of a topic that was deleted or is no longer backed up, and deletes it once the marker is due.
    pub async fn sweep_unneeded_backup(
        &self,
        topic_id: Uuid,
        stored: &StoredBackupTopic,
    ) -> io::Result<()> {
        let (path, now_ms) = (backup_topic_directory(topic_id), self.clock.now_ms());
        if !stored.is_due(now_ms, self.settings.delete_delay_ms) {
            let marks = stored
                .markers_ms
                .is_empty()
                .then(|| SweepStep::Mark(marker_key(&path, now_ms)));
            return self.carry_out(Vec::from_iter(marks)).await;
        }
        for directory in BackupDirectory::all_of(&self.store, topic_id).await? {
            let names = directory.list(&self.store).await?;
            if self.catalog.is_restore_source(topic_id).await? {
                return Ok(());
            }
            self.carry_out(plan(names, Offset::ZERO, now_ms, 0)).await?;
        }
        if self.catalog.may_write() {
            remove_empty_directories(&self.store, &path).await?;
        }
        self.carry_out(stored.marker_deletions(topic_id)).await
    }

    /// Removes the markers of a backup that is needed again, so that a later deletion waits for the whole delay.
    pub async fn unmark_backup(
        &self,
        topic_id: Uuid,
        stored: &StoredBackupTopic,
    ) -> io::Result<()> {
        self.carry_out(stored.marker_deletions(topic_id)).await
    }
}

impl BackupDirectory {
    /// The directories that the store has of a topic.
    pub async fn all_of(store: &Store, topic_id: Uuid) -> io::Result<Vec<BackupDirectory>> {
        let names = store.list(&backup_topic_directory(topic_id)).await?;
        let numbers = names.iter().filter_map(|name| name.parse().ok());
        Ok(numbers
            .map(|partition| BackupDirectory {
                topic_id,
                partition,
            })
            .collect())
    }

    /// All objects, for an operator who prunes the backup of a topic that the cluster does not know.
    pub async fn prune_candidates(self, store: &Store) -> io::Result<PruneCandidates> {
        self.list(store).await.map(PruneCandidates)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::manifest::tests::manifest;
    use crate::layout::StoredName::{Manifest, Marker, Replaced, Segment, Unfinished};

    #[test]
    fn a_replaced_manifest_stays_for_the_delay_after_a_marker_has_covered_it() {
        let names = [
            ("1", Manifest(1)),
            ("2", Manifest(2)),
            ("marker", Replaced(2, 1_000)),
            ("3", Manifest(3)),
            ("4", Manifest(4)),
        ];
        let steps = |count: usize, now_ms, delay_ms| {
            let names = names[..count].iter().map(|it| (it.0.to_owned(), it.1));
            plan_manifests(names.collect(), now_ms, delay_ms)
        };
        let delete = |key: &str| SweepStep::Delete(key.to_owned());
        let mark = |key, now_ms| SweepStep::Mark(marker_key(key, now_ms));
        assert_eq!(steps(2, 1_000, 500), [mark("2", 1_000)]);
        assert_eq!(steps(3, 1_499, 500), []);
        assert_eq!(
            steps(5, 1_500, 500),
            [mark("4", 1_500), delete("1"), delete("2"), delete("marker")]
        );
        assert_eq!(steps(2, 0, 0), [delete("1"), delete("2")]);
    }

    #[test]
    fn only_what_no_later_manifest_can_list_is_deleted() {
        let newest = BackupManifest {
            number: 5,
            kept: vec![3],
            ..manifest(&[1])
        };
        let listed = newest.objects[0].object;
        let other = |version| ObjectId {
            version,
            nonce: 8,
            ..listed
        };
        let needed = [listed, other(2)].into();
        for (what, name, expected) in [
            ("listed", Segment(listed), false),
            ("listed by a kept manifest", Segment(other(2)), false),
            ("replaced", Segment(other(1)), true),
            (
                "of a leader that has lost the race",
                Segment(other(5)),
                true,
            ),
            ("uploaded for the next manifest", Segment(other(6)), false),
            ("marked by a later leader", Marker(other(6), 0), false),
            ("running upload", Unfinished(6), false),
            ("abandoned upload", Unfinished(5), true),
            ("newest manifest", Manifest(5), false),
            ("kept manifest", Manifest(3), false),
            ("replaced manifest", Manifest(4), true),
        ] {
            assert_eq!(is_obsolete(name, &newest, &needed), expected, "{what}");
        }
    }
}
