//! What a complete round leaves in the store: the offsets that groups had before the backups were made.
//!
//! The object is a [checkpoint](crate::tiering::checkpoint). Its first item is a [`RoundHeader`] as JSON. The keys and values
//! of offset commits follow, and then those of share groups.

use std::collections::BTreeMap;
use std::io;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use ottla_group_coordinator::record::{OffsetCommitKey, OffsetCommitValue};
use ottla_metadata::image::MetadataImage;
use ottla_metadata::topic_name::{CONSUMER_OFFSETS, SHARE_GROUP_STATE, is_repartition_topic};
use ottla_protocol::{Offset, TopicId};
use ottla_share::key::SharePartitionKey;
use ottla_tiering::Store;
use ottla_tiering::layout::BACKUP_OFFSETS;
use serde::{Deserialize, Serialize};

use crate::partitions::PartitionId;
use crate::tiering::checkpoint::{self, commit_items, decode_commits, read_offsets};
use crate::tiering::share_offsets;

const OBJECTS_AT_ONCE: usize = 16;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct GroupOffsets {
    pub commits: BTreeMap<OffsetCommitKey, OffsetCommitValue>,
    /// The start offsets of share groups.
    pub shared: BTreeMap<SharePartitionKey, Offset>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SavedRound {
    /// When the round began. The backups have all that was committed before.
    pub time_ms: i64,
    /// For each topic, the number of partitions that have confirmed a backup.
    pub partitions: BTreeMap<TopicId, usize>,
    /// The manifest with which each partition has confirmed. A partition that was being restored has none.
    pub manifests: BTreeMap<PartitionId, u64>,
    pub offsets: GroupOffsets,
}

#[derive(Deserialize, Serialize)]
struct RoundHeader {
    time_ms: i64,
    partitions: Vec<(TopicId, usize)>,
    #[serde(default)]
    manifests: Vec<(PartitionId, u64)>,
    commits: usize,
}

/// The numbers of the partitions of an internal topic.
pub(super) fn shard_numbers(image: &MetadataImage, topic: &str) -> std::ops::Range<i32> {
    0..image.topic(topic).map_or(0, |it| {
        i32::try_from(it.partitions.len()).unwrap_or(i32::MAX)
    })
}

impl GroupOffsets {
    /// The offsets that the coordinators have last saved.
    pub(in crate::tiering) async fn read(
        store: &Store,
        image: &MetadataImage,
    ) -> io::Result<GroupOffsets> {
        let reads = stream::iter(shard_numbers(image, CONSUMER_OFFSETS))
            .map(|number| read_offsets(store, number));
        let commits = reads.buffered(OBJECTS_AT_ONCE).try_concat().await?;
        let shared =
            share_offsets::read(store.clone(), shard_numbers(image, SHARE_GROUP_STATE)).await?;
        Ok(GroupOffsets {
            commits: commits.into_iter().collect(),
            shared: shared.into_iter().collect(),
        })
    }

    /// The lowest offset of a group in each partition of a repartition topic.
    pub(super) fn consumed_of_repartition_topics(
        &self,
        image: &MetadataImage,
    ) -> Vec<(PartitionId, Offset)> {
        let mut lowest = BTreeMap::new();
        for (key, value) in self
            .commits
            .iter()
            .filter(|it| is_repartition_topic(&it.0.topic))
        {
            let topic = image
                .topic(&key.topic)
                .filter(|it| value.topic_id.is_zero() || it.id == value.topic_id);
            if let Some(topic) = topic {
                let known = lowest
                    .entry((topic.id, key.partition))
                    .or_insert(value.offset);
                *known = value.offset.min(*known);
            }
        }
        lowest.into_iter().collect()
    }
}

impl SavedRound {
    pub(super) async fn write(&self, store: &Store) -> io::Result<()> {
        store
            .put(BACKUP_OFFSETS, vec![self.encode_as_of(self.time_ms)?])
            .await
    }

    pub(super) fn encode_as_of(&self, time_ms: i64) -> io::Result<Bytes> {
        let header = RoundHeader {
            time_ms,
            manifests: self.manifests.clone().into_iter().collect(),
            partitions: self.partitions.clone().into_iter().collect(),
            commits: self.offsets.commits.len(),
        };
        let mut items = vec![serde_json::to_vec(&header)?];
        items.extend(commit_items(self.offsets.commits.clone()));
        items.extend(share_offsets::items(self.offsets.shared.clone()));
        Ok(checkpoint::encode(&items))
    }

    /// `None` if no round has been completed.
    pub async fn read(store: &Store) -> io::Result<Option<SavedRound>> {
        store
            .get(BACKUP_OFFSETS, |bytes| SavedRound::decode(bytes).ok_or(()))
            .await
    }

    pub fn decode(bytes: &[u8]) -> Option<SavedRound> {
        let items = checkpoint::decode(bytes).ok()?;
        let (header, items) = items.split_first()?;
        let header: RoundHeader = serde_json::from_slice(header).ok()?;
        let (commits, shared) = items.split_at_checked(header.commits.checked_mul(2)?)?;
        Some(SavedRound {
            time_ms: header.time_ms,
            partitions: header.partitions.into_iter().collect(),
            manifests: header.manifests.into_iter().collect(),
            offsets: GroupOffsets {
                commits: decode_commits(commits)?.into_iter().collect(),
                shared: share_offsets::decode_items(shared)?.into_iter().collect(),
            },
        })
    }
}
