//! The controller: what the leader of the metadata partition does. It fences silent brokers, chooses
//! the members and voters of the metadata quorum, places witnesses, and gives the cluster its secret.

use ottla_protocol::extensions::placement::ReplicaChoice;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use ottla_metadata::growth::{can_grow, plan_growth};
use ottla_metadata::image::{MetadataImage, TopicImage};
use ottla_metadata::operations::{
    AlterReassignments, CreateClusterSecret, DeleteExpiredTokens, FenceBroker, ReplaceLogDirectory,
    SetWitnesses, replicas_in_lost_directories,
};
use ottla_metadata::record::ClusterSecret;
use ottla_metadata::unsettled::UnsettledTopics;
use ottla_platform::clock::Clock;
use ottla_platform::seed::secret_bytes;
use ottla_protocol::{BrokerEpoch, LeaderEpoch, NodeId, Offset};
use ottla_replication::cluster::Cluster;
use ottla_replication::{AssignmentValidity, Partition, RaftGroups};
use ottla_security::protocol::SecurityProtocol;
use tokio::time::sleep;
use uuid::Uuid;

use super::MetadataHandle;
use super::quorum::QuorumTracker;
use super::voters::plan_voters;
use crate::metadata_cache::MetadataCache;
use crate::partitions::replica_keys;

/// The logger of this file, by which users set its level.
const LOGGER: &str = "ottla_broker::metadata_runner::controller";

/// Time between two passes.
const PASS_INTERVAL: Duration = Duration::from_millis(500);

/// How long the oldest expired token is kept, so that many are deleted at once.
const EXPIRED_TOKENS_KEPT_MS: i64 = 60_000;

/// Limit of partitions that get new replicas at the same time.
const CONCURRENT_GROWTH_MAX: usize = 20;

pub struct Controller {
    pub node_id: NodeId,
    /// The metadata partition.
    pub partition: Partition,
    /// Changes the partition's members.
    pub groups: RaftGroups,
    /// Reports which brokers are alive.
    pub peers: Arc<Cluster>,
    pub metadata_cache: Arc<MetadataCache>,
    pub metadata: MetadataHandle,
    pub clock: Arc<dyn Clock>,
    /// How long a broker may be silent before it is fenced (`broker.session.timeout.ms`).
    pub session_timeout: Duration,
    /// Replication factor of a topic that was created without one.
    pub replication_factor: Box<dyn Fn(&TopicImage) -> i16 + Send + Sync>,
    /// `ottla.witness.enable`.
    pub places_witnesses: bool,
    /// State of the metadata quorum.
    pub quorum: Arc<QuorumTracker>,
    /// Whether all brokers that bootstrap the cluster are registered.
    pub is_bootstrapped: Box<dyn Fn() -> bool + Send + Sync>,
}

impl Controller {
    /// Runs forever; passes do something while this broker leads the metadata partition.
    pub fn run(self) -> BoxFuture<'static, ()> {
        Box::pin(self.run_loop())
    }

    async fn run_loop(self) {
        let mut sessions = BrokerSessions::default();
        let mut unsettled = UnsettledTopics::default();
        // The epoch in which this broker leads, and what was committed when that was noticed.
        let mut led = (LeaderEpoch::UNKNOWN, Offset::ZERO);
        loop {
            sleep(PASS_INTERVAL).await;
            let is_alive = |node| node == self.node_id || self.peers.is_alive(node);
            self.quorum.update(is_alive);
            let Some(epoch) = self.partition.leading_epoch() else {
                // A new leader gives every broker a whole session timeout to be heard.
                sessions = BrokerSessions::default();
                unsettled = UnsettledTopics::default();
                continue;
            };
            // If it is cut off, the silence of the others is not their fault.
            if !self.partition.can_serve_as_leader() {
                sessions = BrokerSessions::default();
                continue;
            }
            if led.0 != epoch {
                led = (epoch, self.partition.watermarks().high_watermark);
            }
            if self.metadata_cache.end_offset() < led.1 {
                continue;
            }
            let image = self.metadata_cache.current();
            let now = self.clock.monotonic();
            for fence in sessions.plan(now, self.session_timeout, &image, is_alive) {
                let (node, fenced) = (fence.broker, fence.fenced);
                // It has had itself fenced.
                if !fenced && self.peers.is_stopping(node) {
                    continue;
                }
                // What fails now is tried again in the next pass.
                if let Ok(Ok(())) = self.metadata.set_fenced(fence).await {
                    if fenced {
                        tracing::warn!(
                            target: LOGGER, %node,
                            "Fenced a broker that sent no heartbeat within broker.session.timeout.ms"
                        );
                    } else {
                        tracing::info!(target: LOGGER, %node, "The broker is back in service (unfenced)")
                    }
                }
            }
            self.delete_expired_tokens(&image).await;
            if (self.is_bootstrapped)() {
                let is_gone = |node| sessions.has_expired(node, now, self.session_timeout);
                self.update_quorum_members(&image, epoch, is_gone);
                if needs_secret(&image) {
                    let secret = ClusterSecret(secret_bytes());
                    let create = CreateClusterSecret { secret };
                    // What fails now is tried again in the next pass.
                    let _ = self.metadata.create_cluster_secret(create).await;
                }
            }
            if unsettled.follow(&image) {
                self.settle(&image, &mut unsettled).await;
            }
        }
    }

    /// Makes the next change that these topics need.
    async fn settle(&self, image: &MetadataImage, topics: &mut UnsettledTopics) {
        let lost = replicas_in_lost_directories(image, topics.iter())
            .map(|it| it.0)
            .next();
        if let Some(broker) = lost {
            return self.renew_replicas(image, broker).await;
        }
        let can_grow = can_grow(image, &self.replication_factor);
        let lacks_replicas = topics.iter().any(|it| can_grow(it));
        if !(lacks_replicas && self.grow(image).await || self.place_witnesses(image, topics).await)
        {
            topics.settle(can_grow);
        }
    }

    /// Expired tokens are of no use; they are only deleted so that they do not pile up.
    async fn delete_expired_tokens(&self, image: &MetadataImage) {
        let now_ms = self.clock.now_ms();
        let mut tokens = image.delegation_tokens();
        if tokens.any(|(_, token)| token.has_expired(now_ms - EXPIRED_TOKENS_KEPT_MS)) {
            // What fails now is tried again in the next pass.
            let delete = DeleteExpiredTokens { now_ms };
            let _ = self.metadata.delete_expired_tokens(delete).await;
        }
    }

    /// Sets the members of the metadata quorum.
    fn update_quorum_members(
        &self,
        image: &MetadataImage,
        epoch: LeaderEpoch,
        is_gone: impl Fn(NodeId) -> bool,
    ) {
        let (voters, learners) = plan_voters(&self.partition.voters(), image, is_gone);
        // A last broker that was unregistered goes on alone.
        if !voters.is_empty() {
            let with_directories = |nodes: Vec<NodeId>| {
                replica_keys(nodes.into_iter().map(|it| with_directory(image, it)))
            };
            let (voters, learners) = (with_directories(voters), with_directories(learners));
            let held = AssignmentValidity::InLeaderEpoch(epoch);
            self.groups
                .set_members(&self.partition, voters, learners, held);
        }
    }

    /// Raises the replication factor of partitions where there are enough brokers by now. Returns
    /// whether any were changed.
    async fn grow(&self, image: &MetadataImage) -> bool {
        let partitions = plan_growth(image, &self.replication_factor, CONCURRENT_GROWTH_MAX);
        if partitions.is_empty() {
            return false;
        }
        tracing::info!(
            target: LOGGER,
            partitions = partitions.len(),
            "Adding replicas to partitions because more brokers are now available"
        );
        let grow = AlterReassignments {
            partitions,
            allow_replication_factor_change: true,
            is_growth: true,
            choice: ReplicaChoice::Planned,
            balance_move: None,
        };
        self.metadata.alter_reassignments(grow).await.is_ok()
    }

    /// Returns whether there was anything to change.
    async fn place_witnesses(&self, image: &MetadataImage, topics: &UnsettledTopics) -> bool {
        let hosts = image.surviving_brokers();
        let can_grow = hosts.filter(|it| !image.is_cordoned(it.id)).count() > 2;
        let plan = SetWitnesses::plan(image, topics.iter(), |topic, partition| {
            let will_grow = can_grow
                && partition.auto_replication_factor
                && (self.replication_factor)(topic) > 2;
            self.places_witnesses && !will_grow
        });
        let partitions = plan.partitions.len();
        // What fails now is tried again in the next pass.
        if partitions > 0 && self.metadata.set_witnesses(plan).await.is_ok() {
            tracing::info!(
                target: LOGGER, partitions,
                "Changed the witnesses (brokers that vote in leader elections but store no records) of \
                 partitions with two replicas"
            );
        }
        partitions > 0
    }

    /// Resets the replicas of a broker that came back with another log directory.
    async fn renew_replicas(&self, image: &MetadataImage, broker: NodeId) {
        let broker_epoch = image
            .broker(broker)
            .map_or(BrokerEpoch::NONE, |it| it.epoch);
        let renew = ReplaceLogDirectory {
            broker,
            broker_epoch,
        };
        if let Ok(Ok(replicas @ 1..)) = self.metadata.replace_log_directory(renew).await {
            tracing::warn!(
                target: LOGGER,
                %broker,
                replicas,
                "A broker rejoined with a different log directory; its replicas will be copied again from \
                 the partition leaders"
            );
        }
    }
}

/// Whether the cluster has no secret, but listeners that use it.
fn needs_secret(image: &MetadataImage) -> bool {
    let endpoints = image.brokers().flat_map(|broker| &broker.endpoints);
    let mut protocols =
        endpoints.filter_map(|endpoint| SecurityProtocol::from_code(endpoint.security_protocol));
    image.cluster_secret().is_none() && protocols.any(SecurityProtocol::uses_sasl)
}

/// A broker with its log directory.
fn with_directory(image: &MetadataImage, node: NodeId) -> (NodeId, Uuid) {
    let broker = image.broker(node);
    let directory = broker.and_then(|broker| broker.directories.first());
    (node, directory.copied().unwrap_or_default())
}

/// Since when brokers have been silent.
#[derive(Debug, Default)]
struct BrokerSessions {
    silent_since: BTreeMap<NodeId, Duration>,
}

impl BrokerSessions {
    fn has_expired(&self, node: NodeId, now: Duration, session_max: Duration) -> bool {
        let since = self.silent_since.get(&node);
        since.is_some_and(|it| now.saturating_sub(*it) > session_max)
    }

    /// Which brokers are to be fenced or unfenced.
    fn plan(
        &mut self,
        now: Duration,
        session_max: Duration,
        image: &MetadataImage,
        is_alive: impl Fn(NodeId) -> bool,
    ) -> Vec<FenceBroker> {
        let mut fences = Vec::new();
        for broker in image.brokers() {
            let silent = if is_alive(broker.id) {
                self.silent_since.remove(&broker.id);
                Duration::ZERO
            } else {
                now.saturating_sub(*self.silent_since.entry(broker.id).or_insert(now))
            };
            let fenced = if broker.fenced {
                !silent.is_zero() || !is_alive(broker.id)
            } else {
                silent > session_max
            };
            if fenced != broker.fenced {
                fences.push(FenceBroker {
                    broker: broker.id,
                    broker_epoch: broker.epoch,
                    fenced,
                });
            }
        }
        let is_known = |node: &NodeId| image.broker(*node).is_some();
        self.silent_since.retain(|node, _| is_known(node));
        fences
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metadata_runner::voters::tests::image;

    #[test]
    fn a_silent_broker_is_fenced_and_unfenced_when_it_is_back() {
        let ms = Duration::from_millis;
        let mut sessions = BrokerSessions::default();
        let mut plan = |at, brokers: &[i32], alive: &[i32]| {
            let is_alive = |node: NodeId| alive.contains(&node.0);
            let plan = sessions.plan(ms(at), ms(1000), &image(brokers), is_alive);
            plan.iter()
                .map(|it| (it.broker.0, it.fenced))
                .collect::<Vec<_>>()
        };
        assert_eq!(plan(0, &[1, 2], &[1]), []);
        assert_eq!(plan(1000, &[1, 2], &[1]), []);
        assert_eq!(plan(1001, &[1, 2], &[1]), [(2, true)]);
        assert_eq!(plan(1500, &[1, -2], &[1]), []);
        assert_eq!(plan(2000, &[1, -2], &[1, 2]), [(2, false)]);
        assert_eq!(plan(2500, &[1, 2], &[1, 2]), []);
    }
}
