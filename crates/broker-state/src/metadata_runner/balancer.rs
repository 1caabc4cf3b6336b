//! The balancer: on the controller, measures the load and carries out what [`plan_balance`] decides.
//!
//! All that it has begun is in the metadata, so the next controller goes on with it.

use ottla_protocol::extensions::placement::ReplicaChoice;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use ottla_config::BalanceSettings;
use ottla_metadata::balance::{BalanceInput, BrokerOutages, PartitionLoad, plan_balance};
use ottla_metadata::image::{BalanceMove, MetadataImage};
use ottla_metadata::operations::{AlterReassignments, SetWitnesses, TargetReplicas};
use ottla_platform::clock::Clock;
use ottla_platform::work::blocking;
use ottla_protocol::NodeId;
use ottla_replication::Partition;
use ottla_replication::cluster::Cluster;
use tokio::time::{Instant, sleep};

use super::MetadataHandle;
use super::controller_service::{ControllerRequest, ask_peer};
use super::load_report::{LoadReport, LoadReporter, loads_between};
use crate::dynamic_config::DynamicConfig;
use crate::metadata_cache::MetadataCache;
use crate::preferred_leader::{ElectionDeadlines, elect};

/// Time between two steps while there is something to move.
const STEP_INTERVAL: Duration = Duration::from_secs(1);
/// While nothing moves, the brokers are asked for their disks after this pause for each replica, but at least after that one.
const PAUSE_PER_REPLICA: Duration = Duration::from_millis(1);
const PAUSE_MIN: Duration = Duration::from_secs(2);
/// How long a broker may take to report its load, or to take over as leader.
const PEER_TIMEOUT: Duration = Duration::from_secs(3);

pub struct Balancer {
    /// The metadata partition.
    pub partition: Partition,
    pub peers: Arc<Cluster>,
    pub metadata_cache: Arc<MetadataCache>,
    pub metadata: MetadataHandle,
    pub clock: Arc<dyn Clock>,
    pub config: Arc<DynamicConfig>,
    pub load_reporter: Arc<LoadReporter>,
    /// `auto.leader.rebalance.enable`.
    pub moves_leaders: bool,
}

/// What the controller has measured.
#[derive(Default)]
struct LoadMeasurement {
    /// The reports with which the present period of `ottla.balance.interval.ms` began.
    period: Option<(Instant, BTreeMap<NodeId, LoadReport>)>,
    /// Those of the period before.
    rates: BTreeMap<u64, PartitionLoad>,
    /// Set at the end of each period, until there is nothing to move.
    has_new_rates: bool,
    /// When the brokers are asked again.
    due: Option<Instant>,
}

impl LoadMeasurement {
    /// Returns the sizes of these reports, with the rates of the last period.
    fn update(
        &mut self,
        reports: &BTreeMap<NodeId, LoadReport>,
        now: Instant,
        interval: Duration,
    ) -> BTreeMap<u64, PartitionLoad> {
        if let Some((began, before)) = self.period.take_if(|it| now - it.0 >= interval) {
            (self.rates, self.has_new_rates) = (loads_between(&before, reports, now - began), true);
        }
        self.period.get_or_insert_with(|| (now, reports.clone()));
        let replicas: usize = reports.values().map(|it| it.replicas.len()).sum();
        let pause = PAUSE_PER_REPLICA.saturating_mul(u32::try_from(replicas).unwrap_or(u32::MAX));
        self.due = Some(now + pause.max(PAUSE_MIN).min(interval));
        let mut loads = loads_between(&BTreeMap::new(), reports, interval);
        for (group, load) in &mut loads {
            *load = PartitionLoad {
                size_bytes: load.size_bytes,
                ..self.rates.get(group).copied().unwrap_or_default()
            };
        }
        loads
    }
}

impl Balancer {
    /// Runs forever.
    pub fn run(self) -> BoxFuture<'static, ()> {
        Box::pin(self.run_loop())
    }

    async fn run_loop(self) {
        let (mut measured, mut outages) = (LoadMeasurement::default(), BrokerOutages::default());
        loop {
            sleep(STEP_INTERVAL.min(self.settings().interval)).await;
            let (image, settings) = (self.metadata_cache.current(), self.settings());
            outages.observe(&image, self.clock.monotonic());
            self.explain_outages(&image, &outages, &settings);
            if !self.partition.is_leader() || image.brokers().count() < 2 {
                measured = LoadMeasurement::default();
                continue;
            }
            let is_fenced = |node| image.broker(node).is_none_or(|it| it.fenced);
            self.cancel_moves(&image, |node, _| is_fenced(node), "out of service")
                .await;
            if measured.due.is_some_and(|due| Instant::now() < due) {
                continue;
            }
            let input = self.measure(&mut measured, &outages, &settings).await;
            let short = input.short_of_space();
            self.config.set_short_of_space(&short);
            let is_paused = |node, group| {
                let size_bytes = input.loads.get(&group).map(|it| it.size_bytes);
                short.contains(&node)
                    && input.copied_bytes.get(&(node, group)).copied() < size_bytes
            };
            let image = self.metadata_cache.current();
            self.cancel_moves(&image, is_paused, "short of disk space")
                .await;
            if !settings.is_enabled {
                tracing::trace!(
                    target: "ottla_broker::balancer",
                    "Skipped a round of automatic partition balancing because the balancer is paused"
                );
                measured = LoadMeasurement {
                    due: measured.due,
                    ..LoadMeasurement::default()
                };
            } else if self.step(input).await {
                measured.due = None;
            } else {
                measured.has_new_rates = false;
            }
        }
    }

    fn explain_outages(
        &self,
        image: &MetadataImage,
        outages: &BrokerOutages,
        settings: &BalanceSettings,
    ) {
        let (now, after) = (
            self.clock.monotonic(),
            settings.rebuild_after.unwrap_or_default(),
        );
        let states = outages.states(image, now, after, &settings.maintenance);
        let explained = states.into_iter().map(|(node, state)| {
            let text = match (settings.is_enabled, settings.rebuild_after) {
                (false, _) => "its replicas are not rebuilt, because the balancer is paused".to_owned(),
                (_, None) => "its replicas are not rebuilt, because ottla.balance.rebuild.after.ms turns that off".to_owned(),
                _ => state.to_string(),
            };
            (node.0, text)
        });
        *self.config.outages.lock() = explained.collect();
    }

    fn settings(&self) -> BalanceSettings {
        self.config.watch_broker_config().borrow().balance.clone()
    }

    async fn measure(
        &self,
        measured: &mut LoadMeasurement,
        outages: &BrokerOutages,
        settings: &BalanceSettings,
    ) -> BalanceInput {
        let image = self.metadata_cache.current();
        let brokers = image.brokers().map(|it| it.id);
        let alive = brokers.filter(|it| *it == self.peers.me() || self.peers.is_alive(*it));
        let asked = alive.map(async |node| Some((node, self.ask(node).await?)));
        let now = Instant::now();
        let reports = BTreeMap::from_iter(join_all(asked).await.into_iter().flatten());
        let mut loads = measured.update(&reports, now, settings.interval);
        loads.retain(|group, _| self.peers.leader(*group).is_some());
        let copies = image.moving().flat_map(|(.., partition)| {
            let copied = |node: &NodeId| {
                let replica = reports.get(node)?.replicas.get(&partition.group_id)?;
                Some(((*node, partition.group_id), replica.2))
            };
            Vec::from_iter(partition.adding.iter().filter_map(copied))
        });
        let dead =
            |after| outages.dead(&image, self.clock.monotonic(), after, &settings.maintenance);
        BalanceInput {
            loads,
            has_new_rates: measured.has_new_rates,
            disks: reports
                .iter()
                .map(|(node, it)| (*node, it.disks()))
                .collect(),
            copied_bytes: copies.collect(),
            is_upgraded: reports.values().all(|it| it.disks.is_some()),
            leaving: settings.leaving.clone(),
            dead: settings.rebuild_after.map(dead).unwrap_or_default(),
            moves_all_partitions: settings.moves_all_partitions,
            moves_leaders: self.moves_leaders,
            bytes_per_second: settings.bytes_per_second,
            moves_max: settings.moves_max,
        }
    }

    async fn ask(&self, node: NodeId) -> Option<LoadReport> {
        if node == self.peers.me() {
            return self.load_reporter.report().await;
        }
        ask_peer(
            &self.peers,
            node,
            &ControllerRequest::DescribeLoad,
            PEER_TIMEOUT,
        )
        .await
    }

    /// Begins the next moves. Returns whether any are under way.
    async fn step(&self, input: BalanceInput) -> bool {
        let image = self.metadata_cache.current();
        if input.is_upgraded && !input.dead.is_empty() {
            let plan = SetWitnesses::off_dead_brokers(&image, &input.dead);
            let partitions = plan.partitions.len();
            if partitions > 0 && self.metadata.set_witnesses(plan).await.is_ok() {
                tracing::info!(
                    partitions,
                    "Balancing: moved the witnesses of brokers that have been down for too long"
                );
            }
        }
        let planned = Arc::clone(&image);
        let moves = blocking(move || plan_balance(&planned, &input))
            .await
            .unwrap_or_default();
        let is_busy = !moves.is_empty() || image.moving().any(|it| it.2.is_being_reassigned());
        let begun = moves.into_iter().map(async |one| {
            let (topic, number) = (one.target.topic.clone(), one.target.partition);
            if self.reassign(one.target, one.explanation).await && one.is_leadership_only {
                self.transfer_leadership(&topic, number).await;
            }
        });
        join_all(begun).await;
        is_busy
    }

    /// If this fails, the leader hands over at its next check.
    async fn transfer_leadership(&self, topic: &str, number: i32) {
        let (image, deadline) = (self.metadata_cache.current(), Instant::now() + PEER_TIMEOUT);
        if let Some(partition) = image.topic(topic).and_then(|it| it.partition(number)) {
            let deadlines = ElectionDeadlines {
                in_sync_deadline: deadline,
                deadline,
            };
            let _ = elect(&self.peers, partition, deadlines).await;
        }
    }

    /// Cancels the balancer's moves that would wait for ever. They are planned anew, perhaps for another broker. `is_stuck` gets
    /// the broker and the Raft group of a new replica.
    async fn cancel_moves(
        &self,
        image: &MetadataImage,
        is_stuck: impl Fn(NodeId, u64) -> bool,
        state: &str,
    ) {
        for (topic, partition, moving) in image.moving() {
            let mut added = moving.added_by_balancer().iter();
            if let Some(stuck) = added.find(|it| is_stuck(**it, moving.group_id)) {
                let back = TargetReplicas {
                    topic: topic.name.to_string(),
                    partition,
                    replicas: None,
                };
                let why = format!("cancelled the replica move to broker {stuck}, which is {state}");
                self.reassign(back, why).await;
            }
        }
    }

    /// Returns whether the reassignment was accepted; the next step plans again.
    async fn reassign(&self, target: TargetReplicas, explanation: String) -> bool {
        let partition = format!("{}-{}", target.topic, target.partition);
        let request = AlterReassignments {
            partitions: vec![target],
            allow_replication_factor_change: false,
            is_growth: false,
            choice: ReplicaChoice::Planned,
            balance_move: Some(BalanceMove {
                time_ms: self.clock.now_ms(),
                explanation: explanation.clone(),
            }),
        };
        let outcomes = self.metadata.alter_reassignments(request).await;
        let is_accepted = outcomes.is_ok_and(|all| all.iter().all(Result::is_ok));
        if is_accepted {
            tracing::info!(partition, "Balancing: {explanation}");
        }
        is_accepted
    }
}
