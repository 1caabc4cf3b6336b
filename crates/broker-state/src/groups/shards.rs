//! The state machines of groups on this node: one for each partition of `__consumer_offsets` that
//! is open here. All of them are notified of deleted topics.

use std::sync::Arc;

use ottla_group_coordinator::config::GroupConfig;
use ottla_group_coordinator::machine::{GroupInput, GroupReply, GroupStateMachine};
use ottla_group_coordinator::operations::{TopicNameAndId, TopicsDeleted};
use ottla_group_coordinator::state::GroupCoordinatorState;
use ottla_metadata::image::{MetadataDelta, MetadataImage, TopicChange};
use ottla_metadata::topic_name::CONSUMER_OFFSETS;
use ottla_platform::clock::Clock;
use ottla_platform::memory::MemoryAccount;

use super::facts::facts_feed;
use crate::dynamic_config::DynamicConfig;
use crate::metadata_cache::MetadataCache;
use crate::partitions::ReplicaManager;
use crate::shard::{
    ShardHandle, ShardManager, ShardManagerOptions, ShardManagerTask, ShardUnavailable,
};

pub type GroupShards = ShardManager<GroupStateMachine>;

/// Starts the task that runs the state machines.
pub fn start(
    metadata_cache: Arc<MetadataCache>,
    partitions: Arc<ReplicaManager>,
    clock: Arc<dyn Clock>,
    config: GroupConfig,
    offsets_memory_bytes: usize,
    dynamic_config: Arc<DynamicConfig>,
) -> (Arc<GroupShards>, ShardManagerTask) {
    let options = ShardManagerOptions {
        topic: CONSUMER_OFFSETS,
        feed: Some(facts_feed(Arc::clone(&metadata_cache), dynamic_config)),
        metadata_cache,
        partitions,
        clock,
        initial_state: GroupCoordinatorState::new(Arc::new(config)),
        memory: MemoryAccount::new(offsets_memory_bytes),
    };
    GroupShards::start(options, delete_offsets)
}

/// Has all groups delete their committed offsets of deleted topics.
fn delete_offsets(shards: &GroupShards, old: &MetadataImage, new: &MetadataImage) {
    let deleted = MetadataDelta::between(old, new).topics.into_iter();
    let topics: Vec<TopicNameAndId> = deleted
        .filter_map(|change| match change {
            TopicChange::Deleted(topic) => Some(TopicNameAndId {
                name: topic.name.to_string(),
                topic_id: topic.id,
            }),
            TopicChange::Created(_) | TopicChange::Changed { .. } => None,
        })
        .collect();
    if topics.is_empty() {
        return;
    }
    let (machines, _) = shards.loaded_shards();
    for (_, machine) in machines {
        tokio::spawn(delete_offsets_of(machine.handle, topics.clone()));
    }
}

/// One state machine deletes them, in as many steps as it takes.
async fn delete_offsets_of(machine: ShardHandle<GroupStateMachine>, topics: Vec<TopicNameAndId>) {
    loop {
        let input = GroupInput::TopicsDeleted(TopicsDeleted {
            topics: topics.clone(),
        });
        match machine.submit(input).await {
            Ok(GroupReply::TopicsDeleted { complete: false }) => {}
            Ok(_) | Err(ShardUnavailable) => return,
        }
    }
}
