//! Resets the offsets of a group without members: first a plan, which can be shown, then its commit.

use std::collections::{BTreeMap, BTreeSet};

use ottla_protocol::extensions::jobs::ID_PREFIX;
use ottla_protocol::{ErrorCode, Offset};

use super::positions::{add_other_partitions, committed, is_share, lookup_offsets};
use super::target::{PartitionOffsets, ResetTarget};
use crate::admin::{CommittedOffset, ShareOffset};
use crate::client::PerPartition;
use crate::text::quantities::counted;
use crate::{Client, ClientError, OffsetSpec, TopicPartition};

pub struct OffsetReset<'a> {
    client: &'a Client,
    group: &'a str,
    is_share: bool,
    /// Whether the commit creates the group.
    pub is_new: bool,
    committed: BTreeMap<TopicPartition, ShareOffset>,
}

/// The planned offset of one partition.
pub struct PlannedOffset {
    pub partition: TopicPartition,
    pub from: Option<Offset>,
    pub to: Offset,
    /// Why it is not the requested offset.
    pub warning: Option<String>,
}

#[derive(Debug, thiserror::Error)]
pub enum ResetError {
    #[error(transparent)]
    Client(#[from] ClientError),
    /// Only they can commit offsets.
    #[error(
        "group {group} is in state {state} with {}: stop its consumers first, because \
         offsets can only be reset while the group is Empty",
        counted(*.members, "member")
    )]
    HasMembers {
        group: String,
        state: String,
        members: usize,
    },
    #[error(
        "function {0} has state, so it must not repeat or omit records: to replay its source, run `ottla function rebuild {0}`"
    )]
    OfStatefulFunction(String),
    #[error("{0}")]
    InvalidTarget(String),
    #[error("{partition}: {reason}")]
    Unresolved {
        partition: TopicPartition,
        reason: String,
    },
}

impl<'a> OffsetReset<'a> {
    /// A group that does not exist will be a consumer group.
    pub async fn of(client: &'a Client, group: &'a str) -> Result<OffsetReset<'a>, ResetError> {
        if let Some(name) = group.strip_prefix(ID_PREFIX)
            && let Ok(Some(job)) = client.admin().job(name).await
            && job.is_stateful()
        {
            return Err(ResetError::OfStatefulFunction(job.name));
        }
        let (is_share, is_new) = match client.admin().describe_group(group).await {
            Ok(group) if group.state == "Empty" => (is_share(&group), false),
            Ok(group) => {
                return Err(ResetError::HasMembers {
                    members: group.members.len(),
                    group: group.id,
                    state: group.state,
                });
            }
            Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => (false, true),
            Err(error) => return Err(error.into()),
        };
        Ok(OffsetReset {
            committed: committed(client, group, is_share).await?,
            client,
            group,
            is_share,
            is_new,
        })
    }

    pub fn committed_partitions(&self) -> BTreeSet<TopicPartition> {
        self.committed.keys().cloned().collect()
    }

    /// All partitions of the topics in which the group has offsets. Only a committed offset can be shifted.
    pub async fn partitions_of_its_topics(
        &self,
        target: &ResetTarget,
    ) -> Result<BTreeSet<TopicPartition>, ClientError> {
        let mut partitions = self.committed_partitions();
        if !matches!(target, ResetTarget::ShiftBy(_) | ResetTarget::Listed(_)) {
            add_other_partitions(self.client, &mut partitions).await?;
        }
        Ok(partitions)
    }

    pub async fn plan(
        &self,
        partitions: BTreeSet<TopicPartition>,
        target: &ResetTarget,
        now_ms: i64,
    ) -> Result<Vec<PlannedOffset>, ResetError> {
        let moment = target.lookup_timestamp(now_ms);
        let moment = moment.map_err(ResetError::InvalidTarget)?;
        let starts = self.offsets(&partitions, OffsetSpec::Earliest).await?;
        let ends = self.offsets(&partitions, OffsetSpec::Latest).await?;
        let at_moment = match moment {
            Some(moment) => self.offsets(&partitions, moment).await?,
            None => BTreeMap::new(),
        };
        let step = |partition: TopicPartition| {
            let from = self.committed.get(&partition).and_then(|it| it.start);
            let known = PartitionOffsets {
                start: starts.get(&partition).copied().unwrap_or_default(),
                end: ends.get(&partition).copied().unwrap_or_default(),
                committed: from,
                // −1 means that there is none.
                at_timestamp: at_moment
                    .get(&partition)
                    .copied()
                    .filter(|&offset| offset >= Offset::ZERO),
                listed: match target {
                    ResetTarget::Listed(offsets) => offsets.get(&partition).copied(),
                    _ => None,
                },
            };
            match target.resolve(known) {
                Ok(resolved) => Ok(PlannedOffset {
                    partition,
                    from,
                    to: resolved.offset,
                    warning: resolved.warning,
                }),
                Err(reason) => Err(ResetError::Unresolved { partition, reason }),
            }
        };
        partitions.into_iter().map(step).collect()
    }

    pub async fn commit(&self, plan: &[PlannedOffset]) -> Result<PerPartition<()>, ClientError> {
        let offsets = plan.iter().map(|step| (step.partition.clone(), step.to));
        let admin = self.client.admin();
        if self.is_share {
            let offsets = offsets.collect();
            return admin.set_share_offsets(self.group, &offsets).await;
        }
        let offsets = offsets.map(|(partition, to)| (partition, CommittedOffset::new(to)));
        let offsets = offsets.collect();
        admin.commit_group_offsets(self.group, &offsets).await
    }

    async fn offsets(
        &self,
        partitions: &BTreeSet<TopicPartition>,
        spec: OffsetSpec,
    ) -> Result<BTreeMap<TopicPartition, Offset>, ClientError> {
        let found = lookup_offsets(self.client, partitions, spec).await;
        let found = found
            .into_iter()
            .map(|(partition, found)| Ok((partition, found?.offset)));
        found.collect()
    }
}
