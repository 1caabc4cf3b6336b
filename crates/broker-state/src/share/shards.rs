//! The share coordinators on this node: one for each partition of `__share_group_state` that is open here.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use ottla_metadata::image::{MetadataDelta, MetadataImage, TopicChange};
use ottla_metadata::topic_name::SHARE_GROUP_STATE;
use ottla_platform::clock::Clock;
use ottla_platform::memory::MemoryAccount;
use ottla_protocol::TopicId;
use ottla_protocol::records::RecordBytes;
use ottla_share::key::SharePartitionKey;
use ottla_share::state::{
    self, ShareCoordinatorConfig, ShareCoordinatorState, ShareSnapshot, ShareStateInput,
    ShareStateMachine, ShareStateRecord, ShareStateReply,
};

use crate::metadata_cache::MetadataCache;
use crate::partitions::ReplicaManager;
use crate::shard::{
    LoggedStateMachine, ShardHandle, ShardManager, ShardManagerOptions, ShardManagerTask,
    UndecodableRecord,
};

/// The logger of this file, by which users set its level.
const LOGGER: &str = "ottla_broker::share::shards";

pub type ShareShards = ShardManager<ShareStateMachine>;

impl LoggedStateMachine for ShareStateMachine {
    const IS_PRUNED: bool = true;

    fn encode(record: &ShareStateRecord) -> RecordBytes {
        state::encode(record)
    }

    fn decode(
        key: Option<&[u8]>,
        value: Option<&[u8]>,
    ) -> Result<Option<ShareStateRecord>, UndecodableRecord> {
        state::decode(key, value).map_err(|error| UndecodableRecord(error.to_string()))
    }
}

/// Starts the task that runs the state machines.
pub fn start(
    metadata_cache: Arc<MetadataCache>,
    partitions: Arc<ReplicaManager>,
    clock: Arc<dyn Clock>,
    config: ShareCoordinatorConfig,
) -> (Arc<ShareShards>, ShardManagerTask) {
    let options = ShardManagerOptions {
        topic: SHARE_GROUP_STATE,
        metadata_cache,
        partitions,
        clock,
        initial_state: ShareCoordinatorState::new(config),
        feed: None,
        memory: MemoryAccount::new(usize::MAX),
    };
    ShareShards::start(options, forget_deleted_topics)
}

fn forget_deleted_topics(shards: &ShareShards, old: &MetadataImage, new: &MetadataImage) {
    let (machines, _) = shards.loaded_shards();
    if machines.is_empty() {
        return;
    }
    let changes = MetadataDelta::between(old, new).topics.into_iter();
    let topics: BTreeSet<TopicId> = changes
        .filter_map(|change| match change {
            TopicChange::Deleted(topic) => Some(topic.id),
            TopicChange::Created(_) | TopicChange::Changed { .. } => None,
        })
        .collect();
    for (_, machine) in machines.into_iter().filter(|_| !topics.is_empty()) {
        tokio::spawn(forget(machine.handle, topics.clone()));
    }
}

async fn forget(machine: ShardHandle<ShareStateMachine>, topics: BTreeSet<TopicId>) {
    let incomplete = Ok(ShareStateReply::TopicsDeleted { is_complete: false });
    while machine
        .submit(ShareStateInput::TopicsDeleted(topics.clone()))
        .await
        == incomplete
    {}
}

/// The share partitions whose coordinator is this broker.
pub(crate) async fn summaries(shards: &ShareShards) -> Vec<(SharePartitionKey, ShareSnapshot)> {
    let mut all = Vec::new();
    for (_, shard) in shards.loaded_shards().0 {
        if let Ok(ShareStateReply::List(some)) = shard.handle.submit(ShareStateInput::List).await {
            all.extend(some);
        }
    }
    all
}

/// Deletes the beginning of the logs that this broker leads, as far as it is not needed.
pub(super) async fn prune(shards: Arc<ShareShards>, every: Duration) {
    loop {
        tokio::time::sleep(every).await;
        for (_, shard) in shards.loaded_shards().0 {
            let pruned = shard.handle.submit(ShareStateInput::Prune).await;
            if let Ok(ShareStateReply::Prune { needed_from }) = pruned
                && let Err(error) = shard.partition.delete_records(needed_from).await
            {
                let partition = shard.partition.log().name();
                tracing::info!(
                    target: LOGGER, %partition, %error,
                    "Could not delete old share group state; retrying at the next cleanup"
                );
            }
        }
    }
}
