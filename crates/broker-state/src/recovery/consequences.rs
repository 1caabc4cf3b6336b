//! Compares the end at which a partition would continue with what the object store and the consumer groups have seen.

use std::io;
use std::sync::Arc;

use futures::{StreamExt, stream};
use ottla_group_coordinator::machine::GroupStateMachine;
use ottla_group_coordinator::operations::PartitionEnds;
use ottla_group_coordinator::state::GroupCoordinatorState;
use ottla_metadata::image::MetadataImage;
use ottla_metadata::topic_name::CONSUMER_OFFSETS;
use ottla_protocol::Offset;
use ottla_protocol::extensions::recovery::{GroupBeyondEnd, PartitionPlan, PlannedAction};
use ottla_storage::Log;

use super::elections::UncleanElection;
use super::service::LogName;
use super::{Recovery, SurvivorRequest};
use crate::shard::read_local_state;

const STORE_READS_AT_ONCE: usize = 16;
/// The number of committed offsets that a plan lists.
const GROUP_OFFSETS_MAX: usize = 1_000;

impl Recovery {
    /// Keeps each tiered partition offline if it would reuse offsets whose records are safe in the object store.
    pub(super) async fn protect_stored_records(&self, elections: &mut [UncleanElection]) {
        let Some(tiering) = &self.parts.tiering else {
            return;
        };
        let cluster_id = &self.parts.peers.identity().cluster_id.to_string();
        let at_risk = elections
            .iter_mut()
            .filter(|it| it.topic.is_tiered() && !it.is_lossless());
        let checks = at_risk.map(|election| async move {
            let (Some(chosen), Some(end)) = (&election.chosen, election.plan.lossy_end()) else {
                return;
            };
            let stored = tiering.own_stored_end(cluster_id, chosen.topic_id, chosen.partition);
            if let Some(reason) = reason_to_stay_offline(&election.plan.topic, end, stored.await) {
                election.stay_offline(reason);
            }
        });
        let checks = stream::iter(Vec::from_iter(checks)).buffer_unordered(STORE_READS_AT_ONCE);
        checks.collect::<()>().await;
    }

    /// The committed offsets that are beyond the planned ends, according to the replicas of the offsets topic that
    /// lead or would lead.
    pub(super) async fn groups_beyond_ends(
        &self,
        image: &MetadataImage,
        plans: &[PartitionPlan],
    ) -> Result<Vec<GroupBeyondEnd>, String> {
        let ends = lossy_ends(plans);
        let Some(topic) = image.topic(CONSUMER_OFFSETS).filter(|_| !ends.is_empty()) else {
            return Ok(Vec::new());
        };
        let mut found = Vec::new();
        for (number, partition) in (0..).zip(topic.partitions.iter()) {
            let is_planned =
                |it: &&PartitionPlan| (&*it.topic, it.partition) == (CONSUMER_OFFSETS, number);
            let leader = self.parts.peers.leader(partition.group_id);
            let broker = match (plans.iter().find(is_planned).map(|it| &it.action), leader) {
                (Some(PlannedAction::Continue { broker, .. }), _) => *broker,
                (Some(PlannedAction::StartEmpty { .. }), _) => continue,
                (_, Some(leader)) => leader.node,
                (_, None) => return Err(format!("{CONSUMER_OFFSETS}-{number} has no leader")),
            };
            let log = LogName {
                topic: CONSUMER_OFFSETS.to_owned(),
                topic_id: topic.id.0,
                partition: number,
                group_id: partition.group_id,
            };
            let request = SurvivorRequest::FindGroupsBeyond(log, ends.clone());
            found.extend(self.ask::<Vec<GroupBeyondEnd>>(broker, request).await?);
            found.truncate(GROUP_OFFSETS_MAX);
        }
        Ok(found)
    }
}

/// The ends of the partitions that may lose records.
pub(super) fn lossy_ends<'a>(plans: impl IntoIterator<Item = &'a PartitionPlan>) -> PartitionEnds {
    let mut ends = PartitionEnds::new();
    for (plan, end) in plans
        .into_iter()
        .filter_map(|it| Some((it, it.lossy_end()?)))
    {
        let of_topic = ends.entry(plan.topic.clone()).or_default();
        of_topic.insert(plan.partition, end);
    }
    ends
}

pub(super) fn restore_advice(topic: &str) -> String {
    format!("restore the topic with `ottla restore --topic {topic} --as NAME`")
}

/// `stored_end` is `None` if the store has no records of this cluster's partition.
fn reason_to_stay_offline(
    topic: &str,
    end: Offset,
    stored_end: io::Result<Option<Offset>>,
) -> Option<String> {
    match stored_end {
        Ok(stored_end) => stored_end.filter(|it| *it > end).map(|stored_end| {
            format!(
                "the object store ends at offset {stored_end}, but the surviving replica ends at offset {end}; \
                 {}", restore_advice(topic)
            )
        }),
        Err(error) => Some(format!(
            "the object store may have newer records, but cannot be read ({error}); try again when it is available"
        )),
    }
}

/// Reads a replica of a partition of the offsets topic. Blocks.
pub(super) fn find_groups_beyond(
    log: &Log,
    ends: &PartitionEnds,
) -> io::Result<Vec<GroupBeyondEnd>> {
    let empty = GroupCoordinatorState::new(Arc::default());
    let replay = read_local_state::<GroupStateMachine>(log, empty).map_err(io::Error::other)?;
    let committed = replay.state().groups().flat_map(|(id, group)| {
        group
            .offsets()
            .iter()
            .flat_map(move |(topic, offsets)| offsets.iter().map(move |offset| (id, topic, offset)))
    });
    let beyond = committed.filter_map(|(group, topic, (partition, committed))| {
        let end = *ends.get(topic)?.get(partition)?;
        (committed.offset > end).then(|| GroupBeyondEnd {
            group: group.clone(),
            topic: topic.clone(),
            partition: *partition,
            offset: committed.offset,
            end,
        })
    });
    Ok(beyond.take(GROUP_OFFSETS_MAX).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_continues_only_if_the_store_is_known_not_to_be_ahead() {
        let reason = |stored| reason_to_stay_offline("t", Offset(100), stored);
        assert_eq!(reason(Ok(None)), None);
        assert_eq!(reason(Ok(Some(Offset(100)))), None);
        let ahead = reason(Ok(Some(Offset(101)))).unwrap();
        assert!(ahead.contains("ends at offset 101"), "{ahead}");
        let unknown = reason(Err(io::Error::other("timed out"))).unwrap();
        assert!(unknown.contains("cannot be read (timed out)"), "{unknown}");
    }
}
