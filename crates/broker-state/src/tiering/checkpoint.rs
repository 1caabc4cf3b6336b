//! What a restore needs besides segments: the cluster metadata, written by the controller, and the committed offsets,
//! written by their coordinators.
//!
//! Each object is an envelope `OTCP` of version 1 with a list of byte strings: metadata records, or keys and values of offset
//! commits in turn. The cluster's secret, delegation tokens and the proof of ownership stay out of the store. The metadata also
//! has the controller's [defaults for retention](super::restored_configs).

use std::io;

use bytes::{Bytes, BytesMut};
use ottla_group_coordinator::record::{
    self as group_record, GroupRecord, OffsetCommitKey, OffsetCommitValue,
};
use ottla_metadata::config::TopicConfigDefaults;
use ottla_metadata::image::{MetadataImage, ResourceType};
use ottla_metadata::record::{self, ConfigRecord, MetadataRecord};
use ottla_protocol::LeaderEpoch;
use ottla_protocol::extensions::job_definition::is_job_secret;
use ottla_protocol::extensions::jobs::PAUSED;
use ottla_protocol::extensions::links::{LINK_RESOURCE, needs_link};
use ottla_storage::codec::{
    MalformedData, decode_envelope, encode_envelope, get_bytes, get_list, put_bytes, put_list,
};
use ottla_tiering::Store;
use ottla_tiering::layout::{CLUSTER, OFFSETS};

use super::dependents::{DependentGroups, add_dependent};
use super::restored_configs::saved_defaults;
use super::service::TieredStorage;
use crate::context::BrokerContext;
use crate::groups::committed_offsets;

const MAGIC: [u8; 4] = *b"OTCP";
const VERSION: u16 = 1;

pub(super) async fn write_metadata(
    store: &Store,
    image: &MetadataImage,
    defaults: &TopicConfigDefaults,
) -> io::Result<()> {
    let is_left_out = |it: &MetadataRecord| {
        // Links have passwords. Without its link, a mirror is restored as an ordinary topic.
        if let MetadataRecord::Config(config) = it {
            return config.resource_type == LINK_RESOURCE
                || needs_link(&config.name)
                || ottla_protocol::extensions::growth::is_growth_state(&config.name)
                || is_job_secret(&config.name);
        }
        matches!(
            it,
            MetadataRecord::ClusterSecret(_)
                | MetadataRecord::DelegationToken(_)
                | MetadataRecord::StoreOwnership(_)
        )
    };
    // After a restore, someone has to decide whether a job repeats what it did after this checkpoint.
    let pauses = image.defined_jobs().map(|(group, _)| {
        MetadataRecord::Config(ConfigRecord {
            resource_type: ResourceType::Group.code(),
            resource_name: group.to_owned(),
            name: PAUSED.to_owned(),
            value: Some("true".to_owned()),
        })
    });
    let records = image
        .to_records()
        .filter(|it| !is_left_out(it))
        .chain(pauses)
        .chain(saved_defaults(defaults))
        .map(|it| record::encode(&it))
        .collect();
    write(store, CLUSTER, records).await
}

/// Saves the offsets of the groups and share groups that this broker coordinates, if it may write to the store.
pub(super) async fn save_offsets(
    broker: &BrokerContext,
    tiering: &TieredStorage,
) -> io::Result<()> {
    let (_turn, _writing) = (tiering.offsets_turn.lock().await, tiering.begin_write());
    if !tiering.is_writable() {
        return Ok(());
    }
    let of_groups = write_offsets(broker, tiering).await;
    of_groups.and(super::share_offsets::write(&tiering.store, broker).await)
}

async fn write_offsets(broker: &BrokerContext, tiering: &TieredStorage) -> io::Result<()> {
    let (image, defaults) = (
        broker.metadata_cache.current(),
        broker.dynamic_config.topic_defaults(),
    );
    let lacking = image
        .topics()
        .filter(|it| !it.is_tiered() && !defaults.configs.is_backed_up(&image, it));
    let (lacking, mut dependents) = (
        lacking.map(|it| &*it.name).collect(),
        DependentGroups::new(),
    );
    for ((_, number), shard) in broker.groups.coordinators.loaded_shards().0 {
        let Some(groups) = committed_offsets(&shard.handle).await else {
            continue;
        };
        let mut commits = Vec::new();
        for (group, topics) in groups {
            let read = topics
                .iter()
                .filter_map(|it| Some(&*image.topic(&it.name)?.name));
            add_dependent(&mut dependents, &lacking, &group.group_id, read);
            for (topic, committed) in topics
                .iter()
                .flat_map(|topic| topic.partitions.iter().map(move |it| (topic, it)))
            {
                let key = OffsetCommitKey {
                    group_id: group.group_id.clone(),
                    topic: topic.name.clone(),
                    partition: committed.partition,
                };
                let value = OffsetCommitValue {
                    offset: committed.offset,
                    leader_epoch: LeaderEpoch::UNKNOWN,
                    metadata: committed.metadata.clone(),
                    commit_timestamp_ms: 0,
                    expire_timestamp_ms: None,
                    topic_id: topic.topic_id,
                };
                commits.push((key, value));
            }
        }
        write(
            &tiering.store,
            &format!("{OFFSETS}/{number}"),
            commit_items(commits).collect(),
        )
        .await?;
    }
    tiering.problems.lock().dependent_groups = dependents;
    Ok(())
}

pub(super) fn commit_items(
    commits: impl IntoIterator<Item = (OffsetCommitKey, OffsetCommitValue)>,
) -> impl Iterator<Item = Vec<u8>> {
    commits.into_iter().flat_map(|(key, value)| {
        let encoded = group_record::encode(&GroupRecord::OffsetCommit {
            key,
            value: Some(value),
        });
        [encoded.key, encoded.value].map(Option::unwrap_or_default)
    })
}

pub(super) async fn write(store: &Store, key: &str, items: Vec<Vec<u8>>) -> io::Result<()> {
    store.put_if_changed(key, encode(&items)).await
}

pub(super) fn encode(items: &[Vec<u8>]) -> Bytes {
    let mut body = BytesMut::new();
    put_list(&mut body, items, |to, item| put_bytes(to, item));
    encode_envelope(MAGIC, VERSION, &body)
}

pub(super) fn decode(bytes: &[u8]) -> Result<Vec<Bytes>, MalformedData> {
    get_list(&mut decode_envelope(MAGIC, VERSION, bytes)?, 4, get_bytes)
}

/// The metadata of the cluster that has written to a store.
pub async fn read_metadata(store: &Store) -> io::Result<MetadataImage> {
    let records = store.get(CLUSTER, decode).await?;
    let mut image = MetadataImage::default();
    for bytes in records.ok_or_else(|| {
        io::Error::other(format!(
            "the cluster metadata ({CLUSTER}) is missing from the object store"
        ))
    })? {
        image.apply(&record::decode(&bytes).map_err(io::Error::other)?);
    }
    Ok(image)
}

pub(super) async fn read_offsets(
    store: &Store,
    partition: i32,
) -> io::Result<Vec<(OffsetCommitKey, OffsetCommitValue)>> {
    let items = store
        .get(&format!("{OFFSETS}/{partition}"), decode)
        .await?
        .unwrap_or_default();
    decode_commits(&items).ok_or_else(|| {
        io::Error::other(format!(
            "{OFFSETS}/{partition} was written by a newer version of Ottla"
        ))
    })
}

pub(super) fn decode_commits(items: &[Bytes]) -> Option<Vec<(OffsetCommitKey, OffsetCommitValue)>> {
    let commits = items.as_chunks().0.iter().map(|[key, value]| {
        match group_record::decode(Some(key), Some(value)) {
            Ok(Some(GroupRecord::OffsetCommit { key, value })) => Some((key, value?)),
            _ => None,
        }
    });
    commits.collect()
}
