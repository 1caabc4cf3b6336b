//! One fetch from one leader, for callers that keep the positions themselves and must not fetch ahead.

use std::collections::BTreeSet;

use ottla_protocol::{ErrorCode, NodeId, Offset};
use tokio::time::Instant;

use super::config::{ConsumerConfig, OffsetResetPolicy, StartFrom};
use super::cursor::{CursorAction, PartitionCursor};
use super::error::ConsumerError;
use super::fetched::FetchedRecords;
use super::request::{self, FetchPosition, FetchResult, FetchTargets, PartitionFetchResult};
use crate::client::{Client, IfMissing};
use crate::error::ClientError;
use crate::partition::TopicPartition;

#[derive(Clone, Debug)]
pub struct PartitionFetch {
    pub partition: TopicPartition,
    pub from: Offset,
    pub outcome: FetchOutcome,
    /// The log was truncated to this offset, so other records follow it than those that were read.
    pub diverges_at: Option<Offset>,
}

#[derive(Clone, Debug)]
pub enum FetchOutcome {
    Records(FetchedRecords),
    Empty,
    /// The leader was not known, has moved or does not answer. The metadata has been refreshed, if that was possible.
    Retry,
    /// Also for an offset that is out of range, whatever the settings say.
    Failed(ConsumerError),
}

impl Client {
    /// `leader` is that of all these partitions in [`Client::view`]. The outcomes are in their order. Another attempt may
    /// follow at once: the backoff is part of this one.
    pub async fn fetch_once(
        &self,
        leader: Option<NodeId>,
        config: &ConsumerConfig,
        asked: Vec<(TopicPartition, Offset)>,
    ) -> Vec<PartitionFetch> {
        let unchecked = |offset| FetchPosition {
            offset,
            last_epoch: None,
        };
        let asked = Vec::from_iter(asked.into_iter().map(|it| (it.0, unchecked(it.1))));
        self.fetch_positions(leader, config, asked).await
    }

    /// Like [`fetch_once`](Self::fetch_once), for a reader that has to notice when the log was truncated.
    pub async fn fetch_positions(
        &self,
        leader: Option<NodeId>,
        config: &ConsumerConfig,
        asked: Vec<(TopicPartition, FetchPosition)>,
    ) -> Vec<PartitionFetch> {
        let config = ConsumerConfig {
            offset_reset: OffsetResetPolicy::Fail,
            ..config.clone()
        };
        let mut responses = self.ask(leader, &config, &asked).await.unwrap_or_default();
        for (partition, hint) in &responses.hints {
            self.apply_leader_hint(&partition.topic, partition.partition, hint);
        }
        let fetches = asked.into_iter().map(|(partition, position)| {
            let from = position.offset;
            let response = responses.partitions.remove(&partition);
            PartitionFetch {
                diverges_at: response.as_ref().and_then(|it| it.diverges_at),
                outcome: outcome(&partition, from, response, &config),
                partition,
                from,
            }
        });
        let mut fetches: Vec<_> = fetches.collect();
        self.prepare_retries(leader, &mut fetches).await;
        fetches
    }

    async fn ask(
        &self,
        leader: Option<NodeId>,
        config: &ConsumerConfig,
        asked: &FetchTargets,
    ) -> Option<FetchResult> {
        let connection = self.connection(leader?).await.ok()?;
        let fetching = request::fetch(connection, self.view(), config.clone(), asked.clone());
        fetching.await.1.ok()
    }

    /// Fails the partitions that the brokers do not know or do not show.
    async fn prepare_retries(&self, leader: Option<NodeId>, fetches: &mut [PartitionFetch]) {
        let has_records = |it: &PartitionFetch| matches!(it.outcome, FetchOutcome::Records(_));
        let is_urgent = fetches.iter().any(has_records);
        let retries = fetches.iter_mut();
        let retries = retries.filter(|it| matches!(it.outcome, FetchOutcome::Retry));
        let retries: Vec<_> = retries.collect();
        if retries.is_empty() {
            return;
        }
        let topics: BTreeSet<&str> = retries.iter().map(|it| &*it.partition.topic).collect();
        let topics = Vec::from_iter(topics);
        let errors = self.refresh_metadata(&topics, IfMissing::Fail).await;
        let (errors, view) = (errors.unwrap_or_default(), self.view());
        let mut has_new_leader = false;
        for fetch in retries {
            let TopicPartition { topic, partition } = &fetch.partition;
            let code = match errors.0.get(topic) {
                Some(&code) if code == ErrorCode::UnknownTopicOrPartition || !code.retriable() => {
                    code
                }
                None if view.topics.contains_key(topic)
                    && view.partition(topic, *partition).is_none() =>
                {
                    ErrorCode::UnknownTopicOrPartition
                }
                _ => {
                    has_new_leader |= view.leader(topic, *partition) != leader;
                    continue;
                }
            };
            fetch.outcome = FetchOutcome::Failed(ConsumerError::Lookup {
                partition: fetch.partition.clone(),
                error: ClientError::rejected(format!("topic {topic}"), code, None),
            });
        }
        if !is_urgent && !has_new_leader {
            tokio::time::sleep(self.config().backoff.delay(1, self.random_u64())).await;
        }
    }
}

fn outcome(
    partition: &TopicPartition,
    from: Offset,
    response: Option<PartitionFetchResult>,
    config: &ConsumerConfig,
) -> FetchOutcome {
    let Some(response) = response else {
        return FetchOutcome::Retry;
    };
    let mut cursor = PartitionCursor::new(partition.clone(), StartFrom::Offset(from));
    cursor.begin_fetch();
    match cursor.complete_fetch(response, config, Instant::now()) {
        CursorAction::Deliver(records) => FetchOutcome::Records(records),
        CursorAction::Fail(error) => FetchOutcome::Failed(error),
        CursorAction::Nothing if cursor.failures() == 0 => FetchOutcome::Empty,
        CursorAction::Nothing | CursorAction::RefreshMetadata => FetchOutcome::Retry,
    }
}
