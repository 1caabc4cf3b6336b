//! A consumer that reads the partitions that its group assigns to it.
//!
//! It commits only what its owner has marked as processed: with each heartbeat, and before it gives a partition up.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ottla_protocol::Offset;
use tokio::time::sleep_until;

use super::{
    Consumer, ConsumerConfig, ConsumerError, FetchedRecords, OffsetResetPolicy, StartFrom,
};
use crate::admin::CommittedOffset;
use crate::client::Client;
use crate::error::ClientError;
use crate::membership::{ConsumerMembership, GroupSubscription};
use crate::partition::{OffsetSpec, TopicPartition};

/// Kafka's default of `max.poll.interval.ms`.
const REBALANCE_TIMEOUT: Duration = Duration::from_secs(300);

#[derive(Clone, Debug, thiserror::Error)]
pub enum GroupConsumerError {
    #[error(transparent)]
    Group(#[from] ClientError),
    #[error(transparent)]
    Partition(#[from] ConsumerError),
    #[error("{0}: the group has no committed offset, and auto.offset.reset is none")]
    NoOffset(TopicPartition),
}

/// Heartbeats are sent only during [`GroupConsumer::next`].
pub struct GroupConsumer {
    client: Client,
    config: ConsumerConfig,
    group: String,
    membership: ConsumerMembership,
    /// Where reading continues in each partition that this member owns.
    positions: BTreeMap<TopicPartition, StartFrom>,
    uncommitted: BTreeMap<TopicPartition, CommittedOffset>,
    commits: bool,
    consumer: Option<Consumer>,
}

impl GroupConsumer {
    /// It joins the group when it is first asked for records. Unless `commits` is set, it commits no offsets.
    pub fn new(
        client: &Client,
        config: ConsumerConfig,
        (group, subscription): (&str, GroupSubscription),
        commits: bool,
    ) -> GroupConsumer {
        GroupConsumer {
            client: client.clone(),
            config,
            group: group.to_owned(),
            membership: ConsumerMembership::new(client, group, subscription, REBALANCE_TIMEOUT),
            positions: BTreeMap::new(),
            uncommitted: BTreeMap::new(),
            commits,
            consumer: None,
        }
    }

    /// Waits for the next records of any assigned partition. After this future is dropped, only
    /// [`GroupConsumer::close`] may follow.
    pub async fn next(&mut self) -> Result<FetchedRecords, GroupConsumerError> {
        loop {
            let heartbeat_at = self.membership.heartbeat_at();
            let fetching = async {
                match &mut self.consumer {
                    Some(consumer) => consumer.next().await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                biased;
                () = sleep_until(heartbeat_at) => self.heartbeat().await?,
                fetched = fetching => return Ok(fetched?),
            }
        }
    }

    /// Records that everything before `next_offset` has been processed.
    pub fn mark_processed(&mut self, partition: &TopicPartition, next_offset: Offset) {
        let Some(position) = self.positions.get_mut(partition) else {
            return;
        };
        *position = StartFrom::Offset(next_offset);
        if self.commits {
            self.uncommitted
                .insert(partition.clone(), CommittedOffset::new(next_offset));
        }
    }

    /// Commits what has been processed, and leaves the group.
    pub async fn close(mut self) -> Result<(), ClientError> {
        let committed = self.commit().await;
        committed.and(self.membership.leave(&self.client).await)
    }

    async fn heartbeat(&mut self) -> Result<(), GroupConsumerError> {
        self.membership.heartbeat(&self.client).await?;
        self.commit().await?;
        let added = BTreeSet::from_iter(self.membership.accept_assignment());
        let before = self.positions.len();
        self.positions.retain(|it, _| self.membership.owns(it));
        if added.is_empty() && self.positions.len() == before {
            return Ok(());
        }
        let committed = self.client.admin().group_offsets(&self.group).await?;
        for partition in added {
            let start = match (
                committed.get(&partition).cloned().transpose()?,
                self.config.offset_reset,
            ) {
                (Some(it), _) if it.offset >= Offset::ZERO => StartFrom::Offset(it.offset),
                (_, OffsetResetPolicy::Earliest) => StartFrom::Earliest,
                (_, OffsetResetPolicy::Latest) => self.end_of(&partition).await?,
                (_, OffsetResetPolicy::Fail) => {
                    return Err(GroupConsumerError::NoOffset(partition));
                }
            };
            self.positions.insert(partition, start);
        }
        let start = || Consumer::new(&self.client, self.config.clone(), self.positions.clone());
        self.consumer = (!self.positions.is_empty()).then(start);
        Ok(())
    }

    /// The end is looked up once and committed, so that no record is skipped after a rebalance or a restart.
    async fn end_of(&mut self, partition: &TopicPartition) -> Result<StartFrom, ClientError> {
        let (admin, wanted) = (
            self.client.admin(),
            [(partition.clone(), OffsetSpec::Latest)].into(),
        );
        let mut found = admin.list_offsets(wanted, self.config.isolation).await;
        let Some(end) = found.remove(partition).transpose()? else {
            return Ok(StartFrom::Latest);
        };
        if self.commits {
            self.uncommitted
                .insert(partition.clone(), CommittedOffset::new(end.offset));
        }
        Ok(StartFrom::Offset(end.offset))
    }

    async fn commit(&mut self) -> Result<(), ClientError> {
        self.uncommitted.retain(|it, _| self.membership.owns(it));
        if self.uncommitted.is_empty() {
            return Ok(());
        }
        let outcomes = self
            .membership
            .commit(&self.client, &self.uncommitted)
            .await?;
        outcomes.into_values().collect::<Result<(), _>>()?;
        self.uncommitted.clear();
        Ok(())
    }
}
