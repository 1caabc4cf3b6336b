//! The task that fetches ahead of a consumer.
//!
//! One fetch at a time to each leader, for all partitions that it leads. Results wait in an outbox for the
//! consumer; no new fetch starts while the outbox holds as much as one response may.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use ottla_protocol::{ErrorCode, NodeId};
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::config::{ConsumerConfig, StartFrom};
use super::cursor::{CursorAction, PartitionCursor};
use super::error::ConsumerError;
use super::fetched::FetchedRecords;
use super::request::{self, FetchPosition, FetchResult, FetchTargets};
use crate::admin::ListedOffset;
use crate::client::{Client, IfMissing, PerPartition};
use crate::error::ClientError;
use crate::partition::TopicPartition;

/// Records or an error for the consumer.
pub(super) type FetcherOutput = Result<FetchedRecords, ConsumerError>;

/// The task wakes at least this often.
const WAKE_INTERVAL_MAX: Duration = Duration::from_secs(1);

pub(super) struct Fetcher {
    client: Client,
    config: ConsumerConfig,
    cursors: BTreeMap<TopicPartition, PartitionCursor>,
    /// Where the next round of fetches begins, so that no partition is always the last.
    turn: usize,
    fetching: BTreeSet<NodeId>,
    stale_topics: BTreeSet<Arc<str>>,
    missing_since: BTreeMap<Arc<str>, Instant>,
    is_refreshing: bool,
    refresh_not_before: Instant,
    outbox: VecDeque<FetcherOutput>,
    outbox_bytes: usize,
    output: mpsc::Sender<FetcherOutput>,
    events: FuturesUnordered<BoxFuture<'static, FetcherEvent>>,
}

/// Completed operations that the task handles.
enum FetcherEvent {
    Fetched(NodeId, FetchTargets, Result<FetchResult, ClientError>),
    OffsetsListed(PerPartition<ListedOffset>),
    MetadataRefreshed(BTreeSet<Arc<str>>, Result<(), ClientError>),
}

impl Fetcher {
    pub(super) fn new(
        client: Client,
        config: ConsumerConfig,
        assignment: impl IntoIterator<Item = (TopicPartition, StartFrom)>,
        output: mpsc::Sender<FetcherOutput>,
    ) -> Self {
        let cursors = assignment
            .into_iter()
            .map(|(partition, start)| (partition.clone(), PartitionCursor::new(partition, start)));
        Fetcher {
            client,
            config,
            cursors: cursors.collect(),
            turn: 0,
            fetching: BTreeSet::new(),
            stale_topics: BTreeSet::new(),
            missing_since: BTreeMap::new(),
            is_refreshing: false,
            refresh_not_before: Instant::now(),
            outbox: VecDeque::new(),
            outbox_bytes: 0,
            output,
            events: FuturesUnordered::new(),
        }
    }

    /// Fetches until the consumer is dropped or no partition is left.
    pub(super) async fn run(mut self) {
        self.look_up_topics().await;
        let output = self.output.clone();
        while !self.is_finished() {
            let now = Instant::now();
            self.find_offsets();
            self.dispatch(now);
            self.refresh_metadata(now);
            let wake = self.next_moment(now);
            tokio::select! {
                Some(event) = self.events.next(), if !self.events.is_empty() => self.handle(event),
                permit = output.reserve(), if !self.outbox.is_empty() => {
                    let (Ok(permit), Some(item)) = (permit, self.outbox.pop_front()) else {
                        break;
                    };
                    self.outbox_bytes = self.outbox_bytes.saturating_sub(size_bytes(&item));
                    permit.send(item);
                }
                () = output.closed() => break,
                () = tokio::time::sleep_until(wake) => {}
            }
        }
        self.client.close();
    }

    fn is_finished(&self) -> bool {
        self.outbox.is_empty() && self.cursors.values().all(PartitionCursor::is_stopped)
    }

    /// Looks up the topics, and stops the cursors of missing topics and partitions.
    async fn look_up_topics(&mut self) {
        let mut topics: Vec<Arc<str>> = self
            .cursors
            .keys()
            .map(|partition| partition.topic.clone())
            .collect();
        topics.dedup();
        for topic in topics {
            let found = self.client.topic(&topic, IfMissing::Fail).await;
            self.stop_missing(&topic, found.map(|topic| topic.partitions.len()));
        }
    }

    /// Stops the cursors of a missing topic, or of partitions that the topic does not have.
    fn stop_missing(&mut self, topic: &Arc<str>, partitions: Result<usize, ClientError>) {
        let mut stopped = Vec::new();
        for (partition, cursor) in self
            .cursors
            .iter_mut()
            .filter(|(partition, _)| partition.topic == *topic)
        {
            let error = match &partitions {
                Err(error) => error.clone(),
                Ok(count)
                    if usize::try_from(partition.partition).is_ok_and(|index| index < *count) =>
                {
                    continue;
                }
                Ok(_) => ClientError::rejected(
                    partition.to_string(),
                    ErrorCode::UnknownTopicOrPartition,
                    None,
                ),
            };
            if !cursor.is_stopped() {
                stopped.push(cursor.fail_lookup(error));
            }
        }
        for next in stopped {
            self.apply(next, topic);
        }
    }

    /// Starts the offset lookups that are needed, one for each leader so that a failed one does not delay the others.
    fn find_offsets(&mut self) {
        let unknown = self
            .cursors
            .values_mut()
            .filter_map(|cursor| Some((cursor.partition().clone(), cursor.begin_lookup()?)));
        let mut by_leader: BTreeMap<Option<NodeId>, BTreeMap<_, _>> = BTreeMap::new();
        for (partition, spec) in unknown {
            let view = self.client.view();
            let leader = view.leader(&partition.topic, partition.partition);
            by_leader.entry(leader).or_default().insert(partition, spec);
        }
        for lookups in by_leader.into_values() {
            let (client, isolation) = (self.client.clone(), self.config.isolation);
            let asking = async move {
                FetcherEvent::OffsetsListed(client.admin().list_offsets(lookups, isolation).await)
            };
            self.events.push(asking.boxed());
        }
    }

    /// Starts a fetch from every leader without one in progress, unless the outbox is full.
    fn dispatch(&mut self, now: Instant) {
        if self.outbox_bytes >= usize::try_from(self.config.fetch_bytes_max).unwrap_or(0)
            && !self.outbox.is_empty()
        {
            return;
        }
        let view = self.client.view();
        let mut groups: BTreeMap<NodeId, FetchTargets> = BTreeMap::new();
        let turn = self.turn % self.cursors.len().max(1);
        let (late, early) = split_at(&mut self.cursors, turn);
        for cursor in late.into_iter().chain(early) {
            if !cursor.is_ready(now) {
                continue;
            }
            let partition = cursor.partition().clone();
            match view.leader(&partition.topic, partition.partition) {
                None => {
                    self.stale_topics.insert(partition.topic);
                }
                Some(leader) if self.fetching.contains(&leader) => {}
                Some(leader) => {
                    let last_epoch = cursor.last_epoch();
                    let position = cursor
                        .begin_fetch()
                        .map(|offset| FetchPosition { offset, last_epoch });
                    groups
                        .entry(leader)
                        .or_default()
                        .extend(position.map(|it| (partition, it)));
                }
            }
        }
        self.turn = self.turn.wrapping_add(groups.len());
        for (leader, asked) in groups {
            self.fetching.insert(leader);
            let (client, config, view) = (self.client.clone(), self.config.clone(), view.clone());
            let fetching = async move {
                let connection = match client.connection(leader).await {
                    Ok(connection) => connection,
                    Err(error) => return FetcherEvent::Fetched(leader, asked, Err(error)),
                };
                let address = view
                    .brokers
                    .get(&leader)
                    .map(|broker| broker.address.clone());
                let (asked, responses) = request::fetch(connection, view, config, asked).await;
                let responses = responses.map_err(|error| match address {
                    Some(broker) => ClientError::Connection { broker, error },
                    None => ClientError::UnknownBroker(leader),
                });
                FetcherEvent::Fetched(leader, asked, responses)
            };
            self.events.push(fetching.boxed());
        }
    }

    fn handle(&mut self, event: FetcherEvent) {
        let now = Instant::now();
        match event {
            FetcherEvent::Fetched(leader, asked, responses) => {
                self.fetching.remove(&leader);
                match responses {
                    Ok(responses) => self.apply_responses(asked, responses, now),
                    Err(error) if error.needs_correction() => self.stop(asked, &error),
                    Err(error) => self.fetch_failed(asked, &error, now),
                }
            }
            FetcherEvent::OffsetsListed(found) => {
                for (partition, found) in found {
                    if let Some(cursor) = self.cursors.get_mut(&partition) {
                        let next = cursor.complete_lookup(found);
                        self.apply(next, &partition.topic);
                    }
                }
            }
            FetcherEvent::MetadataRefreshed(topics, refreshed) => {
                self.is_refreshing = false;
                self.refresh_not_before = now + self.client.config().backoff.initial;
                match refreshed {
                    Ok(()) => self.check_missing(topics, now),
                    Err(error) if error.needs_correction() => {
                        for topic in &topics {
                            self.stop_missing(topic, Err(error.clone()));
                        }
                    }
                    Err(error) => {
                        tracing::debug!(%error, "Refreshing the metadata failed and will be retried");
                        self.stale_topics.extend(topics);
                    }
                }
            }
        }
    }

    fn apply_responses(&mut self, asked: FetchTargets, mut responses: FetchResult, now: Instant) {
        for (partition, hint) in &responses.hints {
            self.client
                .apply_leader_hint(&partition.topic, partition.partition, hint);
        }
        for (partition, _) in asked {
            let Some(cursor) = self.cursors.get_mut(&partition) else {
                continue;
            };
            let retry_at = now
                + self
                    .client
                    .config()
                    .backoff
                    .delay(cursor.failures() + 1, self.client.random_u64());
            let next = match responses.partitions.remove(&partition) {
                Some(response) => cursor.complete_fetch(response, &self.config, retry_at),
                None => {
                    cursor.retry_fetch_at(retry_at);
                    CursorAction::RefreshMetadata
                }
            };
            self.apply(next, &partition.topic);
        }
    }

    /// Ends the reading of partitions whose leader does not let this client in.
    fn stop(&mut self, asked: FetchTargets, error: &ClientError) {
        for (partition, _) in asked {
            if let Some(cursor) = self.cursors.get_mut(&partition) {
                let next = cursor.fail_lookup(error.clone());
                self.apply(next, &partition.topic);
            }
        }
    }

    fn fetch_failed(&mut self, asked: FetchTargets, error: &ClientError, now: Instant) {
        tracing::debug!(%error, "A fetch failed and will be retried");
        for (partition, _) in asked {
            if let Some(cursor) = self.cursors.get_mut(&partition) {
                let retry_at = now
                    + self
                        .client
                        .config()
                        .backoff
                        .delay(cursor.failures() + 1, self.client.random_u64());
                cursor.retry_fetch_at(retry_at);
            }
            self.stale_topics.insert(partition.topic);
        }
    }

    fn apply(&mut self, next: CursorAction, topic: &Arc<str>) {
        let item = match next {
            CursorAction::Nothing => return,
            CursorAction::RefreshMetadata => {
                self.stale_topics.insert(topic.clone());
                return;
            }
            CursorAction::Deliver(fetched) => Ok(fetched),
            CursorAction::Fail(error) => Err(error),
        };
        self.outbox_bytes += size_bytes(&item);
        self.outbox.push_back(item);
    }

    fn refresh_metadata(&mut self, now: Instant) {
        if self.stale_topics.is_empty() || self.is_refreshing || self.refresh_not_before > now {
            return;
        }
        self.is_refreshing = true;
        let topics = std::mem::take(&mut self.stale_topics);
        let client = self.client.clone();
        let refresh = async move {
            let refreshed = client.refresh_topics(&topics).await;
            FetcherEvent::MetadataRefreshed(topics, refreshed)
        };
        self.events.push(refresh.boxed());
    }

    /// Stops reading topics that new metadata does not have. Waits before that: a broker that has just started may
    /// not know any topic for a moment.
    fn check_missing(&mut self, topics: BTreeSet<Arc<str>>, now: Instant) {
        let view = self.client.view();
        for topic in topics {
            if view.topics.contains_key(&topic) {
                self.missing_since.remove(&topic);
                continue;
            }
            let since = *self.missing_since.entry(topic.clone()).or_insert(now);
            if now.duration_since(since) < self.client.config().topic_wait {
                self.stale_topics.insert(topic);
            } else {
                let gone = ClientError::rejected(
                    format!("topic {topic}"),
                    ErrorCode::UnknownTopicOrPartition,
                    None,
                );
                self.stop_missing(&topic, Err(gone));
            }
        }
    }

    fn next_moment(&self, now: Instant) -> Instant {
        let moments = self
            .cursors
            .values()
            .filter_map(|cursor| cursor.next_attempt_at(now));
        let refresh = (!self.stale_topics.is_empty() && !self.is_refreshing)
            .then_some(self.refresh_not_before);
        moments
            .chain(refresh)
            .fold(now + WAKE_INTERVAL_MAX, Instant::min)
    }
}

/// The cursors from `turn` on, and those before.
fn split_at(
    cursors: &mut BTreeMap<TopicPartition, PartitionCursor>,
    turn: usize,
) -> (Vec<&mut PartitionCursor>, Vec<&mut PartitionCursor>) {
    let mut early: Vec<&mut PartitionCursor> = cursors.values_mut().collect();
    let late = early.split_off(turn);
    (late, early)
}

fn size_bytes(item: &FetcherOutput) -> usize {
    item.as_ref().map_or(0, |fetched| {
        fetched.batches.iter().map(|batch| batch.size_bytes()).sum()
    })
}
