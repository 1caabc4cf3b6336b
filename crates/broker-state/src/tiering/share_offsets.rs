//! Saves the start offsets of share groups in the store, and turns them into the first records of a restored cluster.
//!
//! Each object is a [checkpoint](super::checkpoint) with keys and values of `__share_group_state` in turn. Only start
//! offsets are saved, so later records are delivered again. The group coordinators' records are derived from the same
//! objects, so that both coordinators agree on which partitions have a state.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use ottla_group_coordinator::record::{
    GroupEpochValue, GroupRecord, ModernRecord, StatePartitions, TargetEpochValue,
};
use ottla_metadata::image::MetadataImage;
use ottla_protocol::Offset;
use ottla_share::key::SharePartitionKey;
use ottla_share::state::{
    self, ShareProgress, ShareSnapshot, ShareStateChange, ShareStateInput, ShareStateRecord,
    ShareStateReply,
};
use ottla_tiering::Store;
use ottla_tiering::layout::SHARE_OFFSETS;

use super::checkpoint;
use crate::context::BrokerContext;

const OBJECTS_AT_ONCE: usize = 16;
/// The group epoch and state epoch of a restored group.
const EPOCH: i32 = 2;

type StartOffsets = Vec<(SharePartitionKey, Offset)>;

pub(super) async fn write(store: &Store, broker: &BrokerContext) -> io::Result<()> {
    for ((_, number), shard) in broker.share.coordinators.loaded_shards().0 {
        let Ok(ShareStateReply::List(states)) = shard.handle.submit(ShareStateInput::List).await
        else {
            continue;
        };
        let offsets = states
            .into_iter()
            .map(|(key, snapshot)| (key, snapshot.progress.start_offset));
        checkpoint::write(
            store,
            &format!("{SHARE_OFFSETS}/{number}"),
            items(offsets).collect(),
        )
        .await?;
    }
    Ok(())
}

pub(super) fn items(
    offsets: impl IntoIterator<Item = (SharePartitionKey, Offset)>,
) -> impl Iterator<Item = Vec<u8>> {
    offsets.into_iter().flat_map(|(key, start_offset)| {
        let encoded = state::encode(&first_record(key, start_offset, 0));
        [encoded.key, encoded.value].map(Option::unwrap_or_default)
    })
}

/// Reads the objects of these partitions of `__share_group_state`.
pub(super) async fn read(store: Store, numbers: std::ops::Range<i32>) -> io::Result<StartOffsets> {
    let objects = stream::iter(numbers).map(|number| read_one(&store, number));
    objects.buffered(OBJECTS_AT_ONCE).try_concat().await
}

async fn read_one(store: &Store, number: i32) -> io::Result<StartOffsets> {
    let name = format!("{SHARE_OFFSETS}/{number}");
    let items = store
        .get(&name, checkpoint::decode)
        .await?
        .unwrap_or_default();
    decode_items(&items)
        .ok_or_else(|| io::Error::other(format!("{name} was written by a newer version of Ottla")))
}

pub(super) fn decode_items(items: &[bytes::Bytes]) -> Option<StartOffsets> {
    let offsets = items.as_chunks().0.iter().map(|[key, value]| {
        match state::decode(Some(key), Some(value)) {
            Ok(Some(ShareStateRecord {
                key,
                change: ShareStateChange::Snapshot(snapshot),
            })) => Some((key, snapshot.progress.start_offset)),
            _ => None,
        }
    });
    offsets.collect()
}

fn first_record(key: SharePartitionKey, start_offset: Offset, now_ms: i64) -> ShareStateRecord {
    let finished_count = if start_offset == Offset::NONE { -1 } else { 0 };
    let snapshot = ShareSnapshot {
        state_epoch: EPOCH,
        created_ms: now_ms,
        written_ms: now_ms,
        progress: ShareProgress {
            start_offset,
            finished_count,
            batches: Vec::new(),
        },
        ..ShareSnapshot::default()
    };
    ShareStateRecord {
        key,
        change: ShareStateChange::Snapshot(snapshot),
    }
}

/// The records for a share coordinator. No start offset is beyond the restored end of its partition.
pub(super) fn state_records(
    saved: StartOffsets,
    image: &MetadataImage,
    now_ms: i64,
) -> Vec<ShareStateRecord> {
    let records = saved.into_iter().filter_map(|(key, start_offset)| {
        image.partition(key.topic_id, key.partition)?;
        let origin = image.topic_by_id(key.topic_id)?.origin.as_ref();
        let end = origin.and_then(|origin| origin.end_offset(key.partition));
        Some(first_record(
            key,
            start_offset.min(end.unwrap_or_default()),
            now_ms,
        ))
    });
    records.collect()
}

/// The records for a group coordinator: groups without members, whose partitions are initialized.
pub(super) fn group_records(
    saved: StartOffsets,
    image: &MetadataImage,
    now_ms: i64,
) -> Vec<GroupRecord> {
    let mut groups: BTreeMap<String, StatePartitions> = BTreeMap::new();
    for (key, _) in saved {
        if let Some(topic) = image.topic_by_id(key.topic_id)
            && topic.partition(key.partition).is_some()
        {
            let named = groups
                .entry(key.group_id)
                .or_default()
                .initialized
                .entry(topic.id)
                .or_default();
            named.topic = topic.name.to_string();
            named.partitions.insert(key.partition);
        }
    }
    let records = groups.into_iter().flat_map(|(group_id, partitions)| {
        let records = [
            ModernRecord::GroupEpoch(Some(Arc::new(GroupEpochValue {
                epoch: EPOCH,
                ..GroupEpochValue::default()
            }))),
            ModernRecord::TargetEpoch(Some(TargetEpochValue {
                epoch: EPOCH,
                timestamp_ms: now_ms,
            })),
            ModernRecord::Source((), Some(Arc::new(partitions))),
        ];
        records.map(|record| GroupRecord::Share {
            group_id: group_id.clone(),
            record,
        })
    });
    records.collect()
}
