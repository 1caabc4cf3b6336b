//! Finds the consumer groups that would skip records after a recovery.

use std::collections::BTreeMap;

use futures::{StreamExt, TryStreamExt, stream};
use ottla_client::{Client, ClientError, TopicPartition};
use ottla_protocol::Offset;
use ottla_protocol::recovery::{PartitionPlan, PlannedAction};

use super::plan::may_lose_records;
use crate::escape::escaped;

const GROUPS_IN_FLIGHT_MAX: usize = 16;

/// A line for each committed offset that is beyond the end at which its partition would continue.
pub(super) async fn beyond_end(
    client: &Client,
    plans: &[PartitionPlan],
) -> Result<Vec<String>, ClientError> {
    let end_of = |plan: &PartitionPlan| {
        let end = match plan.action {
            PlannedAction::Continue { end_offset, .. } => end_offset,
            PlannedAction::StartEmpty { .. } | PlannedAction::StayOffline { .. } => Offset::ZERO,
        };
        (
            TopicPartition::new(plan.topic.as_str(), plan.partition),
            end,
        )
    };
    let ends: &BTreeMap<_, _> = &plans
        .iter()
        .filter(|it| may_lose_records(it))
        .map(end_of)
        .collect();
    if ends.is_empty() {
        return Ok(Vec::new());
    }
    let groups = stream::iter(client.admin().list_groups(&[]).await?).map(|group| async move {
        let offsets = client.admin().group_offsets(&group.id).await?.into_iter();
        let lines = offsets.filter_map(|(partition, committed)| {
            let (offset, end) = (committed.ok()?.offset, *ends.get(&partition)?);
            let line = format!(
                "Group {} has committed offset {offset} for {partition}, beyond END {end}.",
                group.id
            );
            (offset > end).then(|| escaped(&line))
        });
        Ok(Vec::from_iter(lines))
    });
    groups.buffered(GROUPS_IN_FLIGHT_MAX).try_concat().await
}
