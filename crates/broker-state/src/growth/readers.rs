//! What the group coordinators on this broker know of the groups that read a topic.
//!
//! A doubling waits for consumer groups with members, for share groups with members that deliver in the order of keys, and for
//! functions that are not paused. A group keeps counting for a while after its last member has left.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::join_all;
use ottla_group_coordinator::machine::{GroupInput, GroupReply};
use ottla_group_coordinator::operations::{
    FindTopicReaders, ReaderKind, TopicNameAndId, TopicReader,
};
use ottla_metadata::config::GrowthConfig;
use ottla_metadata::doubling::{GroupPosition, PartitionHold, ReaderReport};
use ottla_metadata::image::{MetadataImage, TopicImage};
use ottla_protocol::Offset;
use ottla_protocol::extensions::job_definition::FUNCTION_TOPIC;

use crate::context::BrokerContext;
use crate::jobs::{is_paused, job_configs};
use crate::share;

/// How long new partitions take to reach the metadata of all brokers.
const SPREAD_MS: i64 = 1_000;

pub(super) async fn report(
    broker: &Arc<BrokerContext>,
    image: &MetadataImage,
    topic: &TopicImage,
) -> ReaderReport {
    let hold = PartitionHold::of(&topic.configs);
    let count = topic.partitions.len() as i32;
    let parents = hold.as_ref().map_or(count, |it| it.parents as i32);
    let find = FindTopicReaders {
        topic: TopicNameAndId {
            name: topic.name.to_string(),
            topic_id: topic.id,
        },
        new_partitions: parents..count,
        known_since_ms: hold.as_ref().map(|it| it.started_ms + SPREAD_MS),
        restarting_since_ms: broker
            .clock
            .now_ms()
            .saturating_sub(GrowthConfig::of(&topic.configs).grace_ms),
    };
    let shards = broker.groups.coordinators.loaded_shards().0.into_iter();
    let asked = shards
        .filter(|it| it.1.partition.is_leader())
        .map(|((_, number), shard)| {
            let reply = shard
                .handle
                .submit(GroupInput::FindTopicReaders(find.clone()));
            async move { (number, reply.await) }
        });
    let mut report = ReaderReport::default();
    for (number, reply) in join_all(Vec::from_iter(asked)).await {
        let Ok(GroupReply::TopicReaders(Some(readers))) = reply else {
            continue;
        };
        report.coordinators.insert(number);
        for reader in readers {
            if reader.kind == ReaderKind::Streams {
                report.streams_group = Some(reader.group_id.clone());
            }
            let Some(offsets) = awaited_offsets(broker, image, (topic, parents), &reader).await
            else {
                let is_job = job_configs(image, &reader.group_id)
                    .is_some_and(|it| !it.contains_key(FUNCTION_TOPIC));
                for (parent, offset) in reader.offsets.range(..parents).filter(|_| !is_job) {
                    report.add_stopped(
                        *parent,
                        GroupPosition {
                            offset: *offset,
                            group: reader.group_id.clone(),
                        },
                    );
                }
                continue;
            };
            for parent in 0..parents {
                // Without an offset, a group has no lag, but may still have to read the whole parent.
                let offset = offsets
                    .get(&parent)
                    .copied()
                    .or(hold.as_ref().map(|_| Offset::ZERO));
                if let Some(offset) = offset {
                    let group = reader.group_id.clone();
                    report.add_position(parent, GroupPosition { offset, group });
                }
            }
        }
    }
    report
}

/// Returns `None` if a doubling does not wait for the group.
async fn awaited_offsets(
    broker: &Arc<BrokerContext>,
    image: &MetadataImage,
    (topic, parents): (&TopicImage, i32),
    reader: &TopicReader,
) -> Option<BTreeMap<i32, Offset>> {
    let group = &reader.group_id;
    if reader.kind == ReaderKind::Share {
        // A share group without members has no subscription, so only its offsets show that it reads the topic.
        let offsets = share::ordered_start_offsets(broker, group, topic.id, parents).await;
        return offsets.filter(|it| reader.is_active || !it.is_empty());
    }
    let source = job_configs(image, group).and_then(|it| it.get(FUNCTION_TOPIC));
    let is_running_function =
        source.is_some_and(|it| it.trim() == &*topic.name) && !is_paused(image, group);
    (reader.is_active || reader.is_restarting || is_running_function)
        .then(|| reader.offsets.clone())
}
