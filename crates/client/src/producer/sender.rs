//! The task that sends a producer's batches.
//!
//! It owns the connections to the leaders and the producer id; the queues belong to the accumulator, and decide
//! everything about batches. The task waits for events: responses, connections, a producer id, new metadata,
//! notifications and timers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use ottla_protocol::NodeId;
use tokio::time::Instant;

use super::accumulator::{Accumulator, DrainedBatch};
use super::batch::ProducerIdentity;
use super::config::ProducerConfig;
use super::exchange::{self, ProduceExchange};
use super::identity::init_producer_id;
use super::queue::SendResult;
use super::retry_state::RetryState;
use crate::client::Client;
use crate::connection::BrokerConnection;
use crate::error::ClientError;
use crate::partition::TopicPartition;

/// The task wakes at least this often, which bounds how late a batch can expire.
const WAKE_INTERVAL_MAX: Duration = Duration::from_secs(1);

pub(super) struct BatchSender {
    client: Client,
    config: ProducerConfig,
    accumulator: Arc<Accumulator>,
    leaders: BTreeMap<NodeId, LeaderState>,
    identity: Option<ProducerIdentity>,
    id_request: RetryState,
    /// Topics whose metadata may be stale.
    stale_topics: BTreeSet<Arc<str>>,
    refresh_state: RetryState,
    refresh_all_at: Instant,
    events: FuturesUnordered<BoxFuture<'static, SenderEvent>>,
}

/// Completed operations that the task handles.
enum SenderEvent {
    Connected(NodeId, Result<BrokerConnection, ClientError>),
    Answered(NodeId, ProduceExchange),
    ProducerIdReceived(Result<ProducerIdentity, ClientError>),
    MetadataRefreshed(BTreeSet<Arc<str>>, Result<(), ClientError>),
}

#[derive(Default)]
struct LeaderState {
    connection: Option<BrokerConnection>,
    connecting: RetryState,
    in_flight: usize,
}

impl BatchSender {
    pub(super) fn new(
        client: Client,
        config: ProducerConfig,
        accumulator: Arc<Accumulator>,
    ) -> Self {
        let refresh_all_at = Instant::now() + client.config().metadata_age_max;
        BatchSender {
            client,
            config,
            accumulator,
            leaders: BTreeMap::new(),
            identity: None,
            id_request: RetryState::default(),
            stale_topics: BTreeSet::new(),
            refresh_state: RetryState::default(),
            refresh_all_at,
            events: FuturesUnordered::new(),
        }
    }

    /// Sends until the accumulator is closed and drained.
    pub(super) async fn run(mut self) {
        let accumulator = self.accumulator.clone();
        while !accumulator.is_drained() {
            let now = Instant::now();
            let view = self.client.view();
            accumulator.tick(now, |topic, partition| view.leader(topic, partition));
            drop(view);
            self.dispatch(now);
            self.refresh_metadata(now);
            let wake = self.next_moment(now);
            tokio::select! {
                Some(event) = self.events.next(), if !self.events.is_empty() => {
                    self.handle(event);
                    // Handles all events that have arrived before it looks at the queues again.
                    while let Some(Some(event)) = self.events.next().now_or_never() {
                        self.handle(event);
                    }
                }
                () = accumulator.batches_ready.notified() => {}
                () = tokio::time::sleep_until(wake) => {}
            }
        }
        self.client.close();
    }

    /// Sends what can be sent, until nothing more can.
    fn dispatch(&mut self, now: Instant) {
        if self.config.is_idempotent() && !self.has_producer_id(now) {
            return;
        }
        loop {
            let requests = self.take(now);
            if requests.is_empty() {
                return;
            }
            for (leader, batches) in requests {
                self.send(leader, batches, now);
            }
        }
    }

    /// Whether the producer has an id that it can use; if not, requests one as soon as there is something to send.
    fn has_producer_id(&mut self, now: Instant) -> bool {
        self.identity = self
            .identity
            .filter(|&identity| !self.accumulator.is_producer_id_exhausted(identity));
        if self.identity.is_none()
            && self.accumulator.has_ready_batches()
            && self.id_request.try_begin(now)
        {
            let client = self.client.clone();
            self.events.push(
                async move { SenderEvent::ProducerIdReceived(init_producer_id(&client).await) }
                    .boxed(),
            );
        }
        self.identity.is_some()
    }

    /// Takes batches for every connected leader that can take a request, and starts to connect to the others.
    fn take(&mut self, now: Instant) -> BTreeMap<NodeId, Vec<DrainedBatch>> {
        let view = self.client.view();
        // Only here: a connection may close at any time, also after batches were taken for it.
        for state in self.leaders.values_mut() {
            // A broker closes it when a topic has new partitions.
            if state.connection.take_if(|it| it.is_closed()).is_some() {
                self.stale_topics.extend(self.accumulator.topics());
            }
        }
        let mut unconnected = BTreeSet::new();
        let requests = self
            .accumulator
            .drain(now, self.identity, |topic, partition| {
                let Some(leader) = view.leader(topic, partition) else {
                    self.stale_topics.insert(topic.into());
                    return None;
                };
                let state = self.leaders.entry(leader).or_default();
                if state.connection.is_none() {
                    unconnected.insert(leader);
                    return None;
                }
                (state.in_flight < self.config.in_flight_max).then_some(leader)
            });
        for leader in unconnected {
            if self
                .leaders
                .entry(leader)
                .or_default()
                .connecting
                .try_begin(now)
            {
                let client = self.client.clone();
                let connecting =
                    async move { SenderEvent::Connected(leader, client.connection(leader).await) };
                self.events.push(connecting.boxed());
            }
        }
        requests
    }

    /// Sends one request; batches that cannot be sent get their results at once.
    fn send(&mut self, leader: NodeId, batches: Vec<DrainedBatch>, now: Instant) {
        let state = self.leaders.entry(leader).or_default();
        let Some(connection) = state.connection.as_ref() else {
            unreachable!("batches are taken for connected leaders only");
        };
        let timeout = self.client.config().request_timeout;
        match exchange::send_batches(
            connection,
            &self.client.view(),
            &self.config,
            timeout,
            batches,
        ) {
            Ok(response) => {
                state.in_flight += 1;
                self.events.push(
                    response
                        .map(move |exchange| SenderEvent::Answered(leader, exchange))
                        .boxed(),
                );
            }
            Err(exchange) => self.apply_results(leader, exchange, now),
        }
    }

    fn handle(&mut self, event: SenderEvent) {
        let now = Instant::now();
        let backoff = self.client.config().backoff;
        match event {
            SenderEvent::Connected(node, Ok(connection)) => {
                let state = self.leaders.entry(node).or_default();
                state.connection = Some(connection);
                state.connecting.succeeded();
            }
            SenderEvent::Connected(node, Err(error)) => {
                tracing::debug!(%node, %error, "Connecting to a partition leader failed and will be retried");
                let chance = self.client.random_u64();
                self.leaders
                    .entry(node)
                    .or_default()
                    .connecting
                    .failed(now, backoff, chance);
                self.stale_topics.extend(self.accumulator.ready_topics());
                if error.needs_correction() {
                    self.accumulator.fail_ready(&error);
                }
            }
            SenderEvent::Answered(node, exchange) => {
                let state = self.leaders.entry(node).or_default();
                state.in_flight = state.in_flight.saturating_sub(1);
                self.apply_results(node, exchange, now);
            }
            SenderEvent::ProducerIdReceived(Ok(identity)) => {
                self.identity = Some(identity);
                self.id_request.succeeded();
            }
            SenderEvent::ProducerIdReceived(Err(error)) => {
                tracing::debug!(%error, "Requesting a producer ID failed");
                self.id_request
                    .failed(now, backoff, self.client.random_u64());
                if !error.is_retriable() {
                    self.accumulator.fail_ready(&error);
                }
            }
            SenderEvent::MetadataRefreshed(_, Ok(())) => {
                self.refresh_state.pause_until(now + backoff.initial);
                self.register_topics();
            }
            SenderEvent::MetadataRefreshed(topics, Err(error)) => {
                tracing::debug!(%error, "Refreshing the metadata failed and will be retried");
                self.refresh_state
                    .failed(now, backoff, self.client.random_u64());
                self.stale_topics.extend(topics);
                if error.needs_correction() {
                    self.accumulator.fail_ready(&error);
                }
            }
        }
    }

    /// Applies the results of a request to the broker `asked`.
    fn apply_results(&mut self, asked: NodeId, exchange: ProduceExchange, now: Instant) {
        let backoff = self.client.config().backoff;
        for (TopicPartition { topic, partition }, hint) in &exchange.hints {
            self.client.apply_leader_hint(topic, *partition, hint);
        }
        let view = self.client.view();
        for (taken, response) in exchange.results {
            self.stale_topics
                .extend(exchange::topic_with_stale_metadata(&taken, &response));
            let TopicPartition { topic, partition } = taken.batch.partition();
            let leader = view.leader(topic, *partition);
            let retry_at = match response {
                SendResult::Appended(_) => now,
                // If another leader is known, by this response or already, retry there at once (KIP-951).
                _ if leader.is_some_and(|leader| leader != asked) => now,
                _ => now + backoff.delay(taken.batch.failures + 1, self.client.random_u64()),
            };
            self.accumulator
                .complete_batch(taken, response, now, retry_at);
        }
    }

    /// Refreshes the metadata of stale topics, and now and then of all topics: they may have more partitions.
    fn refresh_metadata(&mut self, now: Instant) {
        if self.refresh_all_at <= now {
            self.refresh_all_at = now + self.client.config().metadata_age_max;
            self.stale_topics.extend(self.accumulator.topics());
        }
        if self.stale_topics.is_empty() || !self.refresh_state.try_begin(now) {
            return;
        }
        let topics = std::mem::take(&mut self.stale_topics);
        let client = self.client.clone();
        let refresh = async move {
            let refreshed = client.refresh_topics(&topics).await;
            SenderEvent::MetadataRefreshed(topics, refreshed)
        };
        self.events.push(refresh.boxed());
    }

    /// Creates queues for new partitions.
    fn register_topics(&self) {
        let view = self.client.view();
        for topic in self.accumulator.topics() {
            if let Some(topic) = view.topics.get(&topic) {
                self.accumulator.register(
                    &topic.name,
                    topic.partitions.len(),
                    self.client.random_u64(),
                );
            }
        }
    }

    /// When there is something to do at the earliest, if no event arrives.
    fn next_moment(&self, now: Instant) -> Instant {
        let attempts = self.leaders.values().map(|state| &state.connecting);
        let attempts = attempts.chain([&self.id_request, &self.refresh_state]);
        let moments = attempts.filter_map(|attempt| attempt.next_attempt_at(now));
        let moments = moments
            .chain(self.accumulator.next_deadline(now))
            .chain([self.refresh_all_at]);
        moments.fold(now + WAKE_INTERVAL_MAX, Instant::min)
    }
}
