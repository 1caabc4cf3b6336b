//! Compares the remote lists on the disks with what the store has.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::path::Path;

use bytes::Bytes;
use ottla_storage::RemoteSegment;
use ottla_tiering::layout::{StoredName, TOPICS, manifest_key, segment_key};
use ottla_tiering::object::ObjectIndex;

use super::clients::TieredRun;
use crate::oracle::tiering::{log_is_covered, store_holds_no_more};
use crate::tiering_history::TieredReplica;
use crate::world::replicas::{open, open_directory};
use crate::world::store::{UNKNOWN_OBJECT, without_postponed};
use crate::world::trace::ignoring_logs;

impl TieredRun {
    /// Records what it finds of these topics. Returns whether all is as it has to become.
    pub(super) fn inspect(&self, topics: &[String]) -> bool {
        let are_equal = ignoring_logs(|| self.record_replicas(topics)).unwrap_or_else(|error| {
            tracing::info!(%error, "The disks have not settled");
            false
        });
        are_equal
            && self.shared.with_history(|it| {
                log_is_covered(it).is_empty() && store_holds_no_more(it).is_empty()
            })
    }

    /// Returns whether the replicas have the same lists and ends, and each list has its manifest.
    fn record_replicas(&self, topics: &[String]) -> Result<bool, Box<dyn Error>> {
        let store = self.store.lock();
        let (mut named, mut states, mut has_manifests) = (BTreeSet::new(), BTreeSet::new(), true);
        topics
            .iter()
            .for_each(|name| self.topic(name, |it| it.replicas.clear()));
        for (broker, disk) in &self.disks {
            let directory = open_directory(&disk.copy())?;
            let directories = directory.partition_directories()?;
            for name in topics {
                let folder = directories
                    .iter()
                    .find(|it| it.name == format!("{name}-0"))
                    .ok_or("a replica is missing")?;
                let log = open(&directory, folder)?;
                let (list, state) = (log.remote_list(), log.state());
                let manifest = manifest_key(log.identity().topic_id, 0, list.version);
                has_manifests &= list.segments.is_empty() || store.objects.contains_key(&manifest);
                named.extend(
                    list.segments
                        .iter()
                        .map(|it| segment_key(it.object, 0))
                        .chain([manifest]),
                );
                states.insert((name, list.version, list.end_offset(), state.last));
                let objects = list.segments.iter().map(|it| {
                    (
                        it.object.base_offset.0..it.next_offset.0,
                        is_intact(&store.objects, it),
                    )
                });
                let replica = TieredReplica {
                    broker: *broker,
                    log_start_offset: state.log_start_offset.0,
                    first_local_offset: log.first_local_offset().0,
                    objects: objects.collect(),
                };
                self.topic(name, |it| it.replicas.push(replica));
            }
        }
        let cuts = topics
            .iter()
            .filter_map(|name| self.topic(name, |it| it.cloned_at));
        let shared_below = cuts.max().unwrap_or(0);
        let may_be_shared = |key: &str| {
            let name = StoredName::parse(
                Default::default(),
                key.rsplit('/').next().unwrap_or_default(),
            );
            matches!(name, Some(StoredName::Segment(object)) if object.base_offset.0 < shared_below)
        };
        let surplus = store
            .objects
            .keys()
            .filter(|key| *key != UNKNOWN_OBJECT)
            .filter(|key| key.starts_with(TOPICS) && !named.contains(*key) && !may_be_shared(key));
        self.shared.with_history(|it| {
            it.tiering.surplus_objects = without_postponed(surplus.cloned().collect());
            let is_gone = !store.objects.contains_key(UNKNOWN_OBJECT);
            it.tiering.deleted_without_record =
                Vec::from_iter(is_gone.then(|| UNKNOWN_OBJECT.to_owned()));
            // The leader of a deleted topic may still write a manifest.
            let is_of_topic = |key: &&String| {
                named
                    .iter()
                    .any(|it| Path::new(it).parent() == Path::new(key).parent())
            };
            it.tiering.deleted_too_early = store
                .deleted_too_early
                .iter()
                .filter(is_of_topic)
                .cloned()
                .collect();
        });
        if states.len() > topics.len() {
            return Err(format!("replicas differ: {states:?}").into());
        }
        Ok(has_manifests)
    }
}

fn is_intact(objects: &BTreeMap<String, Bytes>, segment: &RemoteSegment) -> bool {
    let Some(mut batches) = objects.get(&segment_key(segment.object, 0)).cloned() else {
        return false;
    };
    let index = ObjectIndex::decode(&batches.split_off(segment.size_bytes as usize));
    index.is_ok_and(|index| {
        index
            .chunks
            .iter()
            .all(|it| it.matches(&batches.split_to(it.size_bytes as usize)))
    })
}
