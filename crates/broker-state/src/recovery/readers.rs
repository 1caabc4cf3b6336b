//! Lowers the offsets of all groups to the ends at which partitions are about to continue, so that no group skips the
//! records that reuse the offsets of lost ones.
//!
//! This happens before the controller records the new leaders, while the partitions can take no writes. It therefore needs
//! no state of its own: after an interruption, the election has not happened, and is requested again.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, TryStreamExt, stream};
use ottla_group_coordinator::machine::{GroupInput, GroupReply};
use ottla_group_coordinator::operations::{ListGroups, LowerOffsets, PartitionEnds};
use ottla_metadata::image::MetadataImage;
use ottla_metadata::topic_name::{CONSUMER_OFFSETS, SHARE_GROUP_STATE};
use ottla_protocol::Offset;
use ottla_share::state::{ShareStateInput, ShareStateReply};
use tokio::time::{Instant, sleep, timeout};

use super::{Recovery, SurvivorRequest};
use crate::context::BrokerContext;
use crate::partitions::PartitionId;

/// How long a coordinator may take to be elected and to load its state.
const COORDINATOR_WAIT_MAX: Duration = Duration::from_secs(10);
const LOWERING_TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_PAUSE: Duration = Duration::from_millis(100);
const COORDINATORS_AT_ONCE: usize = 16;

impl Recovery {
    /// Changes nothing unless every coordinator responds. An error says what to do.
    pub(crate) async fn lower_offsets(&self, ends: &PartitionEnds) -> Result<(), String> {
        let image = self.parts.metadata_cache.current();
        let mut coordinators = Vec::new();
        for name in [CONSUMER_OFFSETS, SHARE_GROUP_STATE] {
            if let Some(topic) = image.topic(name) {
                let numbered = (0..).zip(topic.partitions.iter());
                coordinators.extend(numbered.map(|(at, it)| (name, (topic.id, at), it.group_id)));
            }
        }
        for ends in [&PartitionEnds::new(), ends] {
            let deadline = Instant::now() + COORDINATOR_WAIT_MAX;
            let requests = coordinators
                .iter()
                .map(|it| self.lower_at(*it, ends, deadline));
            stream::iter(Vec::from_iter(requests))
                .buffer_unordered(COORDINATORS_AT_ONCE)
                .try_collect::<()>()
                .await?;
        }
        Ok(())
    }

    async fn lower_at(
        &self,
        (topic, id, group_id): (&str, PartitionId, u64),
        ends: &PartitionEnds,
        deadline: Instant,
    ) -> Result<(), String> {
        loop {
            let reason = match self.parts.peers.leader(group_id) {
                Some(leader) => {
                    let request = SurvivorRequest::LowerOffsets(id, ends.clone());
                    match timeout(LOWERING_TIMEOUT, self.ask(leader.node, request)).await {
                        Ok(Ok(())) => return Ok(()),
                        Ok(Err(reason)) => reason,
                        Err(_) => format!("broker {} does not respond; try again", leader.node),
                    }
                }
                None => format!(
                    "it has no leader; start its brokers, or run `ottla recover partition {topic}` first"
                ),
            };
            if Instant::now() >= deadline {
                return Err(format!(
                    "the partition was not recovered, because the offsets of the groups in {topic}-{} must be lowered first, \
                     but {reason}",
                    id.1
                ));
            }
            sleep(RETRY_PAUSE).await;
        }
    }
}

/// Lowers the offsets in a partition of the offsets topic or of the share state topic, which this broker leads.
pub(super) async fn lower_here(
    broker: Option<Arc<BrokerContext>>,
    id: PartitionId,
    ends: PartitionEnds,
) -> Result<(), String> {
    let not_ready = || "its coordinator is not ready; try again".to_owned();
    let broker = broker.ok_or_else(not_ready)?;
    let image = broker.metadata_cache.current();
    let mut by_id = BTreeMap::new();
    for (name, of_topic) in &ends {
        for (&number, &end) in of_topic {
            by_id.insert(waiting(&broker, &image, name, number, end)?, end);
        }
    }
    if let Ok(shard) = broker.share.coordinators.shard(id) {
        let input = ShareStateInput::LowerOffsets(by_id);
        loop {
            match shard.handle.submit(input.clone()).await {
                Ok(ShareStateReply::LowerOffsets { is_complete: true }) => return Ok(()),
                Ok(_) => {}
                Err(_) => return Err(not_ready()),
            }
        }
    }
    let shard = broker.groups.coordinators.shard(id);
    let shard = shard.map_err(|_| not_ready())?.handle;
    let listed = shard.submit(GroupInput::ListGroups(ListGroups::default()));
    let Ok(GroupReply::ListGroups(groups)) = listed.await else {
        return Err(not_ready());
    };
    let ends = Arc::new(ends);
    for group in groups.into_iter().filter(|_| !ends.is_empty()) {
        let input = GroupInput::LowerOffsets(LowerOffsets {
            group_id: group.group_id,
            ends: Arc::clone(&ends),
        });
        let complete = GroupReply::LowerOffsets { complete: true };
        while shard.submit(input.clone()).await.map_err(|_| not_ready())? != complete {}
    }
    Ok(())
}

/// Keeps a late request from rewinding the groups of a partition that has continued in the meantime.
fn waiting(
    broker: &BrokerContext,
    image: &MetadataImage,
    name: &str,
    number: i32,
    end: Offset,
) -> Result<PartitionId, String> {
    let found = image.topic(name).and_then(|topic| {
        let leader = broker.peers.leader(topic.partition(number)?.group_id);
        let is_loading = topic.restored_end(number) > Some(end);
        (leader.is_none() || is_loading).then_some((topic.id, number))
    });
    found.ok_or_else(|| format!("{name}-{number} has changed in the meantime; check it again"))
}
