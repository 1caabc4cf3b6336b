//! Reads each backup and each round at the moment when the simulated store gets it.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use ottla_broker_state::tiering::SavedRound;
use ottla_protocol::records::Batches;
use ottla_tiering::backup::BackupManifest;
use ottla_tiering::layout::{BACKUP_OFFSETS, BACKUPS, backup_directory, backup_segment_key};
use ottla_tiering::object::ObjectIndex;

use super::workload::value_of;
use crate::backup_history::{BackupHistory, SeenBackup, Table};

type Objects = BTreeMap<String, Bytes>;

/// Every topic has one partition.
fn newest_manifest<'a>(
    objects: &'a Objects,
    directory: &str,
) -> Option<(&'a String, BackupManifest)> {
    let (key, bytes) = objects
        .iter()
        .rfind(|(key, _)| key.starts_with(directory) && key.ends_with(".manifest"))?;
    Some((
        key,
        BackupManifest::decode(bytes).expect("the store does not damage what it has"),
    ))
}

fn directory_of(key: &str) -> Option<&str> {
    Some(key.rsplit_once('/')?.0).filter(|it| it.starts_with(BACKUPS) && it.ends_with("/0"))
}

/// Call it after an object was written.
pub(super) fn note_write(objects: &Objects, key: &str, seen: &mut BackupHistory) {
    if key == BACKUP_OFFSETS {
        let round = SavedRound::decode(&objects[key]).expect("a round is readable");
        for commit in round.offsets.commits.values() {
            let newest = newest_manifest(objects, &seen.table_directory);
            seen.rounds
                .push((commit.offset.0, newest.map_or(0, |it| it.1.end.0)));
        }
    } else if let Some(directory) = directory_of(key)
        && let Some((_, manifest)) = newest_manifest(objects, directory).filter(|it| it.0 == key)
    {
        match read_table(objects, &manifest) {
            Ok(table) => seen.backups.push(SeenBackup {
                directory: directory.to_owned(),
                offsets: manifest.start.0..manifest.end.0,
                table,
                has_kept: !manifest.kept.is_empty(),
            }),
            Err(key) => seen.lost_objects.push(key),
        }
    }
}

/// Call it after an object was deleted.
pub(super) fn note_deletion(objects: &Objects, key: &str, seen: &mut BackupHistory) {
    let newest = directory_of(key).and_then(|it| newest_manifest(objects, it));
    if newest.is_some_and(|(_, it)| {
        it.objects
            .iter()
            .any(|it| backup_segment_key(it.object, 0) == key)
    }) {
        seen.lost_objects.push(key.to_owned());
    }
}

/// The error is the key of an object that is missing or damaged.
fn read_table(objects: &Objects, manifest: &BackupManifest) -> Result<Table, String> {
    let mut newest = BTreeMap::new();
    for segment in &manifest.objects {
        let key = backup_segment_key(segment.object, 0);
        let mut batches = objects.get(&key).ok_or_else(|| key.clone())?.clone();
        ObjectIndex::decode(&batches.split_off(segment.size_bytes as usize))
            .map_err(|_| key.clone())?;
        for batch in Batches(batches) {
            let batch = batch.map_err(|_| key.clone())?;
            let records = batch.records(1 << 20).map_err(|_| key.clone())?.flatten();
            let keyed = records
                .filter(|_| !batch.header.attributes.is_control())
                .filter_map(|it| Some((it.key?, it.value)));
            newest.extend(
                keyed.map(|(key, value)| (String::from_utf8_lossy(&key).into_owned(), value)),
            );
        }
    }
    Ok(newest
        .into_iter()
        .filter_map(|(key, value)| Some((key, value_of(&value?))))
        .collect())
}

/// The objects in the directories of these topics that their newest manifests do not need.
pub(super) fn surplus(objects: &Objects, topics: &[uuid::Uuid]) -> Vec<String> {
    let mut needed = BTreeSet::from([BACKUP_OFFSETS.to_owned()]);
    for (key, manifest) in topics
        .iter()
        .filter_map(|it| newest_manifest(objects, &backup_directory(*it, 0)))
    {
        needed.extend(
            manifest
                .objects
                .iter()
                .map(|it| backup_segment_key(it.object, 0))
                .chain([key.clone()]),
        );
    }
    objects
        .keys()
        .filter(|it| it.starts_with(BACKUPS) && !needed.contains(*it))
        .cloned()
        .collect()
}
