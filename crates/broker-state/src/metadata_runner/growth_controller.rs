//! On the controller, doubles topics and releases their new partitions, as `ottla_metadata::doubling` decides.
//!
//! A hold is in the metadata, and everything else is asked of the brokers in each round, so the next controller goes on with it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use futures::{FutureExt, StreamExt, stream};
use ottla_metadata::config::GrowthConfig;
use ottla_metadata::doubling::{
    GrowthObstacle, LoadTrend, ParentReport, PartitionHold, ReaderReport, TopicLoad, plan_doubling,
    plan_release,
};
use ottla_metadata::image::{MetadataImage, TopicImage};
use ottla_metadata::machine::{MetadataInput, MetadataReply};
use ottla_metadata::operations::{AlterGrowth, GrowthStep};
use ottla_metadata::topic_name::CONSUMER_OFFSETS;
use ottla_protocol::extensions::growth::{GrowthState, GrowthStatus};
use ottla_protocol::{ErrorCode, NodeId, TopicId};
use tokio::time::{Instant, sleep, timeout};

use super::load_report::{LoadReport, LoadReporter, loads_between};
use super::{ControllerRequest, ask_peer};
use crate::context::BrokerContext;
use crate::growth::{self, GrowthAnswer, GrowthQuestion, LOGGER, ParentQuestion, TopicSize};

const ROUND_INTERVAL: Duration = Duration::from_secs(1);
/// The load is measured this often, or five times in the shortest window.
const MEASURE_INTERVAL_MAX: Duration = Duration::from_secs(10);
/// After this time a blocked doubling is tried again, and all statuses are announced again for brokers that have restarted.
const REPEAT_INTERVAL: Duration = Duration::from_secs(5);
const PEER_TIMEOUT: Duration = Duration::from_secs(3);
const TOPICS_AT_ONCE_MAX: usize = 8;
const STATUSES_PER_REQUEST_MAX: usize = 500;

pub struct GrowthController {
    broker: Arc<BrokerContext>,
    load_reporter: Arc<LoadReporter>,
}

/// What a controller remembers between rounds.
#[derive(Default)]
struct GrowthMemory {
    topics: BTreeMap<TopicId, TrackedTopic>,
    measured: Option<(Instant, BTreeMap<NodeId, LoadReport>)>,
    announced_at: Option<Instant>,
}

#[derive(Default)]
struct TrackedTopic {
    partitions: usize,
    trend: LoadTrend,
    /// When a doubling was last found to be blocked, and with which configs.
    blocked: Option<(Instant, GrowthConfig)>,
    status: Option<GrowthStatus>,
}

/// What the brokers have said about a topic.
struct Survey {
    /// It is `None` unless all coordinators have answered.
    readers: Option<ReaderReport>,
    parents: BTreeMap<i32, ParentReport>,
}

impl GrowthController {
    pub fn new(broker: Arc<BrokerContext>, load_reporter: Arc<LoadReporter>) -> GrowthController {
        GrowthController {
            broker,
            load_reporter,
        }
    }

    /// Runs until it is dropped.
    pub fn run(self) -> BoxFuture<'static, ()> {
        Box::pin(self.run_loop())
    }

    async fn run_loop(self) {
        let (mut changes, mut memory) = (
            self.broker.metadata_cache.subscribe(),
            GrowthMemory::default(),
        );
        loop {
            changes.mark_unchanged();
            let image = self.broker.metadata_cache.current();
            let is_used = image.growing_topics().next().is_some();
            if is_used && self.broker.metadata.is_controller() {
                self.round(&image, &mut memory).await;
            } else {
                memory = GrowthMemory::default();
            }
            if is_used {
                sleep(ROUND_INTERVAL).await;
            } else if changes.changed().await.is_err() {
                return;
            }
        }
    }

    async fn round(&self, image: &MetadataImage, memory: &mut GrowthMemory) {
        let mut before = std::mem::take(&mut memory.topics);
        for topic in image.growing_topics() {
            let partitions = topic.partitions.len();
            let tracked = before
                .remove(&topic.id)
                .filter(|it| it.partitions == partitions);
            let tracked = tracked.unwrap_or(TrackedTopic {
                partitions,
                ..TrackedTopic::default()
            });
            memory.topics.insert(topic.id, tracked);
        }
        self.measure(image, memory).await;
        let announces_all = memory
            .announced_at
            .is_none_or(|it| it.elapsed() >= REPEAT_INTERVAL);
        if announces_all {
            memory.announced_at = Some(Instant::now());
        }
        let mut steps = Vec::new();
        // Both are ordered by ID.
        for (topic, tracked) in image.growing_topics().zip(memory.topics.values_mut()) {
            let step = async move {
                let status = self.step(image, topic, tracked).await;
                let is_new = tracked.status.replace(status.clone()).as_ref() != Some(&status);
                (is_new || announces_all).then_some((topic.id, status))
            };
            steps.push(step.boxed());
        }
        let statuses: Vec<_> = stream::iter(steps)
            .buffer_unordered(TOPICS_AT_ONCE_MAX)
            .collect()
            .await;
        let statuses = Vec::from_iter(statuses.into_iter().flatten());
        for some in statuses.chunks(STATUSES_PER_REQUEST_MAX) {
            self.ask_all(image, GrowthQuestion::Statuses(some.to_vec()))
                .await;
        }
    }

    /// Adds the rates since the last measurement to the trends, if the next one is due.
    async fn measure(&self, image: &MetadataImage, memory: &mut GrowthMemory) {
        let configs = image
            .growing_topics()
            .map(|it| GrowthConfig::of(&it.configs));
        let windows = configs
            .filter(|it| it.partitions_max.is_some())
            .map(|it| it.window_ms);
        let Some(window_ms) = windows.min() else {
            memory.measured = None;
            return;
        };
        let interval =
            Duration::from_millis(window_ms.unsigned_abs() / 5).min(MEASURE_INTERVAL_MAX);
        if memory
            .measured
            .as_ref()
            .is_some_and(|it| it.0.elapsed() < interval)
        {
            return;
        }
        let (at, mut asked) = (Instant::now(), Vec::new());
        for node in self.live_brokers(image) {
            asked.push(async move {
                let report = if node == self.broker.node_id {
                    self.load_reporter.report().await
                } else {
                    ask_peer(
                        &self.broker.peers,
                        node,
                        &ControllerRequest::DescribeLoad,
                        PEER_TIMEOUT,
                    )
                    .await
                };
                Some((node, report?))
            });
        }
        let count = asked.len();
        let reports = BTreeMap::from_iter(join_all(asked).await.into_iter().flatten());
        if reports.len() < count {
            // The partitions of a silent broker would look idle. The next measurement covers this time too.
            return;
        }
        if let Some((since, before)) = &memory.measured {
            let loads = loads_between(before, &reports, at - *since);
            for (topic, tracked) in image.growing_topics().zip(memory.topics.values_mut()) {
                let rates = topic.partitions.iter().map(|it| loads.get(&it.group_id));
                let rates = rates.map(|it| it.map_or(0, |it| it.produced_bytes_per_second));
                let duration_ms = (at - *since).as_millis() as i64;
                tracked.trend.add(
                    rates.collect(),
                    duration_ms,
                    &GrowthConfig::of(&topic.configs),
                );
            }
        }
        memory.measured = Some((at, reports));
    }

    /// Does what is next for a topic, and returns its status.
    async fn step(
        &self,
        image: &MetadataImage,
        topic: &TopicImage,
        tracked: &mut TrackedTopic,
    ) -> GrowthStatus {
        let config = GrowthConfig::of(&topic.configs);
        if let Some(hold) = PartitionHold::of(&topic.configs) {
            return self.release(image, topic, &config, &hold).await;
        }
        if let (Some((at, tried)), Some(status)) = (&tracked.blocked, &tracked.status)
            && at.elapsed() < REPEAT_INTERVAL
            && *tried == config
        {
            return status.clone();
        }
        let count = topic.partitions.len();
        let defaults = self.broker.dynamic_config.topic_defaults();
        let lasting = GrowthObstacle::in_config(&defaults.configs.resolve(&topic.configs));
        let load = if config.is_requested(count) {
            TopicLoad::Overloaded
        } else {
            tracked.trend.load(&config)
        };
        let state = match (lasting, load, config.partitions_max) {
            (Some(obstacle), ..) => Err(obstacle),
            (None, TopicLoad::Normal, _) => Ok(GrowthState::Steady),
            (None, TopicLoad::Uneven(partition), _) => Err(GrowthObstacle::HotPartition(partition)),
            (None, _, Some(max)) if config.is_at_maximum(count) => {
                Err(GrowthObstacle::Maximum(max))
            }
            (None, TopicLoad::Busy, _) => Ok(GrowthState::Busy),
            (None, TopicLoad::Overloaded, _) => {
                let doubled = self.double(image, topic, &config, &tracked.trend).await;
                let is_blocked = doubled
                    .as_ref()
                    .is_err_and(|it| *it != GrowthObstacle::NoResponse);
                tracked.blocked = is_blocked.then(|| (Instant::now(), config));
                doubled.map(|()| GrowthState::Holding)
            }
        };
        GrowthStatus {
            requested_partitions: config.requested_partitions,
            ..state.map_or_else(
                |it| it.status(),
                |state| GrowthStatus {
                    state,
                    ..GrowthStatus::default()
                },
            )
        }
    }

    async fn double(
        &self,
        image: &MetadataImage,
        topic: &TopicImage,
        config: &GrowthConfig,
        trend: &LoadTrend,
    ) -> Result<(), GrowthObstacle> {
        let live = self.live_brokers(image);
        if let Some(missing) = image
            .surviving_brokers()
            .find(|it| !it.is_active() || !live.contains(&it.id))
        {
            return Err(GrowthObstacle::MissingBroker(missing.id));
        }
        let Survey { readers, parents } = self.survey(image, topic).await;
        let (count, mut rates) = (topic.partitions.len(), trend.bytes_per_second.clone());
        rates.resize(count, 0);
        let keeps_order = plan_doubling(
            config,
            &rates,
            (readers.as_ref(), &parents),
            self.broker.clock.now_ms(),
        )?;
        self.alter(topic, count, GrowthStep::Double { keeps_order })
            .await?;
        self.broker.statuses.growth.doublings.increment();
        tracing::info!(target: LOGGER, topic = %topic.name, partitions = 2 * count, "Doubled the partitions of a topic");
        Ok(())
    }

    async fn release(
        &self,
        image: &MetadataImage,
        topic: &TopicImage,
        config: &GrowthConfig,
        hold: &PartitionHold,
    ) -> GrowthStatus {
        let Survey { readers, parents } = self.survey(image, topic).await;
        let plan = plan_release(
            config,
            hold,
            (readers.as_ref(), &parents),
            self.broker.clock.now_ms(),
        );
        let holding = GrowthStatus {
            state: GrowthState::Holding,
            ..GrowthStatus::default()
        };
        let status = plan
            .unsafe_children
            .first()
            .map_or(holding, |it| it.1.status());
        let count = plan.released.len();
        let passed_over = plan.released.iter().find_map(|child| {
            let parent = hold.parent_of(*child);
            readers.as_ref()?.passed_over(parent, parents.get(&parent)?)
        });
        // What fails now is tried again in the next round.
        if count == 0
            || self
                .alter(topic, hold.parents, GrowthStep::Release(plan.released))
                .await
                .is_err()
        {
            return status;
        }
        tracing::info!(target: LOGGER, topic = %topic.name, count, "New partitions have become readable");
        if let Some(group) = passed_over {
            tracing::warn!(
                target: LOGGER, topic = %topic.name, group,
                "A doubling has not waited for a stopped group, so that group may read keys out of order when it continues; if \
                 it is only restarting, raise ottla.partitions.grace.ms"
            );
        }
        for (partition, reason) in plan.unsafe_children.iter().filter(|_| plan.is_overdue) {
            self.broker.statuses.growth.overdue_releases.increment();
            tracing::warn!(
                target: LOGGER, topic = %topic.name, partition, reason = reason.status().explanation(),
                "Released a new partition because ottla.partitions.hold.max.ms has passed, so consumers may read its keys out of \
                 order; raise that config to wait longer"
            );
        }
        status
    }

    /// The groups are asked first, so that the leaders can say what those have not read.
    async fn survey(&self, image: &MetadataImage, topic: &TopicImage) -> Survey {
        let size = TopicSize {
            topic_id: topic.id,
            partitions: topic.partitions.len(),
        };
        let answers = self.ask_all(image, GrowthQuestion::Readers(size)).await;
        let is_known_everywhere = answers.iter().all(Option::is_some);
        let mut readers = ReaderReport::default();
        answers
            .into_iter()
            .flatten()
            .for_each(|it| readers.merge(it.readers));
        let question = ParentQuestion {
            topic: size,
            positions: readers
                .slowest
                .iter()
                .map(|(parent, it)| (*parent, it.offset))
                .collect(),
            is_known_everywhere,
        };
        let answers = self.ask_all(image, GrowthQuestion::Parents(question)).await;
        let coordinators = image
            .topic(CONSUMER_OFFSETS)
            .map_or(0, |it| it.partitions.len());
        Survey {
            readers: (readers.coordinators.len() >= coordinators).then_some(readers),
            parents: answers
                .into_iter()
                .flatten()
                .flat_map(|it| it.parents)
                .collect(),
        }
    }

    async fn alter(
        &self,
        topic: &TopicImage,
        parents: usize,
        step: GrowthStep,
    ) -> Result<(), GrowthObstacle> {
        let input = MetadataInput::AlterGrowth(AlterGrowth {
            topic_id: topic.id,
            parents,
            step,
            defaults: self.broker.dynamic_config.topic_defaults(),
        });
        let altered = self.broker.metadata.ask(input, |reply| match reply {
            MetadataReply::AlterGrowth(result) => Some(result),
            _ => None,
        });
        match altered.await {
            Ok(Ok(true)) => Ok(()),
            Ok(Ok(false)) | Err(_) => Err(GrowthObstacle::NoResponse),
            Ok(Err(error)) if error.code == ErrorCode::PolicyViolation => {
                Err(GrowthObstacle::Limit(error.message))
            }
            Ok(Err(error)) => Err(GrowthObstacle::Rejected(error.message)),
        }
    }

    fn live_brokers(&self, image: &MetadataImage) -> Vec<NodeId> {
        let all = image.brokers().map(|it| it.id);
        all.filter(|it| self.broker.is_alive(*it)).collect()
    }

    /// Returns one entry for each live broker, which is `None` if it has not answered.
    async fn ask_all(
        &self,
        image: &MetadataImage,
        question: GrowthQuestion,
    ) -> Vec<Option<GrowthAnswer>> {
        let (question, mut asked) = (&question, Vec::new());
        for node in self.live_brokers(image) {
            asked.push(async move {
                if node == self.broker.node_id {
                    timeout(PEER_TIMEOUT, growth::answer(&self.broker, question.clone()))
                        .await
                        .ok()?
                } else {
                    let request = ControllerRequest::Growth(question.clone());
                    ask_peer(&self.broker.peers, node, &request, PEER_TIMEOUT).await
                }
            });
        }
        join_all(asked).await
    }
}
