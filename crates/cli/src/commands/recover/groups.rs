//! Finds the consumer groups whose offsets a recovery lowers.

use std::collections::BTreeMap;

use futures::{StreamExt, TryStreamExt, stream};
use ottla_client::{Client, ClientError, TopicPartition};
use ottla_protocol::extensions::recovery::{GroupBeyondEnd, PartitionPlan};

use crate::escape::escaped;

const GROUPS_IN_FLIGHT_MAX: usize = 16;

/// Asks the coordinators for the committed offsets that are beyond the ends of these plans.
pub(super) async fn beyond_end(
    client: &Client,
    plans: &[PartitionPlan],
) -> Result<Vec<GroupBeyondEnd>, ClientError> {
    let end_of = |plan: &PartitionPlan| {
        let partition = TopicPartition::new(plan.topic.as_str(), plan.partition);
        Some((partition, plan.lossy_end()?))
    };
    let ends: &BTreeMap<_, _> = &plans.iter().filter_map(end_of).collect();
    if ends.is_empty() {
        return Ok(Vec::new());
    }
    let groups = stream::iter(client.admin().list_groups(&[]).await?).map(|group| async move {
        let offsets = client.admin().group_offsets(&group.id).await?.into_iter();
        let beyond = offsets.filter_map(|(partition, committed)| {
            let (offset, end) = (committed.ok()?.offset, *ends.get(&partition)?);
            (offset > end).then(|| GroupBeyondEnd {
                group: group.id.clone(),
                topic: partition.topic.to_string(),
                partition: partition.partition,
                offset,
                end,
            })
        });
        Ok(Vec::from_iter(beyond))
    });
    groups.buffered(GROUPS_IN_FLIGHT_MAX).try_concat().await
}

/// `None` means that the committed offsets could not be read.
pub(super) fn lines(found: Option<&[GroupBeyondEnd]>) -> Vec<String> {
    let Some(found) = found else {
        return vec!["The groups that are beyond END cannot be listed now.".to_owned()];
    };
    let line = |it: &GroupBeyondEnd| {
        escaped(&format!(
            "Group {} has committed offset {} for {}-{}, beyond END {}.",
            it.group, it.offset, it.topic, it.partition, it.end
        ))
    };
    found.iter().map(line).collect()
}
