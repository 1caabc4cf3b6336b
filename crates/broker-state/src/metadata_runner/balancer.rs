//! The balancer: on the controller, measures the load and carries out what [`plan_balance`] decides.
//!
//! All that it has begun is in the metadata, so the next controller goes on with it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use ottla_config::BalanceSettings;
use ottla_metadata::balance::{BalanceInput, PartitionLoad, plan_balance};
use ottla_metadata::image::{BalanceMove, MetadataImage};
use ottla_metadata::operations::{AlterReassignments, TargetReplicas};
use ottla_platform::clock::Clock;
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

/// The last round of reports.
struct LoadMeasurement {
    at: Instant,
    reports: BTreeMap<NodeId, LoadReport>,
    /// Since the round before; `None` after the first, and once there is nothing to move.
    loads: Option<BTreeMap<u64, PartitionLoad>>,
}

impl Balancer {
    /// Runs forever.
    pub fn run(self) -> BoxFuture<'static, ()> {
        Box::pin(self.run_loop())
    }

    async fn run_loop(self) {
        let mut last: Option<LoadMeasurement> = None;
        loop {
            sleep(STEP_INTERVAL.min(self.settings().interval)).await;
            let (image, settings) = (self.metadata_cache.current(), self.settings());
            if !self.partition.is_leader() || image.brokers().count() < 2 {
                last = None;
                continue;
            }
            self.cancel_moves_to_fenced_brokers(&image).await;
            if !settings.is_enabled {
                tracing::trace!(
                    target: "ottla_broker::balancer",
                    "Skipped a round of automatic partition balancing because the balancer is paused"
                );
                last = None;
                continue;
            }
            if last
                .as_ref()
                .is_none_or(|it| it.at.elapsed() >= settings.interval)
            {
                last = Some(self.measure(&image, last.take()).await);
            }
            if let Some(measurement) = &mut last
                && let Some(input) = self.input(measurement, settings)
                && !self.step(&input).await
            {
                measurement.loads = None;
            }
        }
    }

    fn settings(&self) -> BalanceSettings {
        self.config.watch_broker_config().borrow().balance.clone()
    }

    async fn measure(
        &self,
        image: &MetadataImage,
        before: Option<LoadMeasurement>,
    ) -> LoadMeasurement {
        let asked = image
            .brokers()
            .map(async |it| Some((it.id, self.ask(it.id).await?)));
        let at = Instant::now();
        let reports = join_all(asked).await.into_iter().flatten().collect();
        let loads = before.map(|before| loads_between(&before.reports, &reports, at - before.at));
        LoadMeasurement { at, reports, loads }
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

    fn input(
        &self,
        measurement: &LoadMeasurement,
        settings: BalanceSettings,
    ) -> Option<BalanceInput> {
        let mut loads = measurement.loads.clone()?;
        loads.retain(|group, _| self.peers.leader(*group).is_some());
        let reports = measurement.reports.iter();
        let alive =
            reports.filter(|(node, _)| **node == self.peers.me() || self.peers.is_alive(**node));
        Some(BalanceInput {
            loads,
            usable_bytes: alive.map(|(node, it)| (*node, it.usable_bytes)).collect(),
            leaving: settings.leaving,
            moves_all_partitions: settings.moves_all_partitions,
            moves_leaders: self.moves_leaders,
            bytes_per_second: settings.bytes_per_second,
            moves_max: settings.moves_max,
        })
    }

    /// Begins the next moves. Returns whether any are under way.
    async fn step(&self, input: &BalanceInput) -> bool {
        let image = self.metadata_cache.current();
        let moves = plan_balance(&image, input);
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

    /// Such a move would wait for ever; it is planned anew when the broker is back, or for another one.
    async fn cancel_moves_to_fenced_brokers(&self, image: &MetadataImage) {
        for (topic, partition, moving) in image.moving() {
            let is_gone = |node: &&NodeId| image.broker(**node).is_none_or(|it| it.fenced);
            if let Some(gone) = moving.added_by_balancer().iter().find(is_gone) {
                let back = TargetReplicas {
                    topic: topic.name.to_string(),
                    partition,
                    replicas: None,
                };
                self.reassign(
                    back,
                    format!("cancelled the replica move to broker {gone}, which is out of service"),
                )
                .await;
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
