//! The controller: what the leader of the metadata partition does. It fences silent brokers, chooses
//! the members and voters of the metadata quorum, places witnesses, and gives the cluster its secret.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use ottla_metadata::growth::plan_growth;
use ottla_metadata::image::{MetadataImage, TopicImage};
use ottla_metadata::operations::{
    AlterReassignments, CreateClusterSecret, DeleteExpiredTokens, FenceBroker, ReplaceLogDirectory,
    SetWitnesses, replicas_in_lost_directories,
};
use ottla_metadata::record::{ClusterSecret, VoterPolicy};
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
        let mut checked_image: Option<Arc<MetadataImage>> = None;
        // The epoch in which this broker leads, and what was committed when that was noticed.
        let mut led = (LeaderEpoch::UNKNOWN, Offset::ZERO);
        loop {
            sleep(PASS_INTERVAL).await;
            let is_alive = |node| node == self.node_id || self.peers.is_alive(node);
            self.quorum.update(is_alive);
            let Some(epoch) = self.partition.leading_epoch() else {
                // A new leader gives every broker a whole session timeout to be heard.
                sessions = BrokerSessions::default();
                checked_image = None;
                continue;
            };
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
                self.update_quorum_members(&image, epoch);
                if needs_secret(&image) {
                    let secret = ClusterSecret(secret_bytes());
                    let create = CreateClusterSecret { secret };
                    // What fails now is tried again in the next pass.
                    let _ = self.metadata.create_cluster_secret(create).await;
                }
            }
            if checked_image
                .as_ref()
                .is_none_or(|it| !Arc::ptr_eq(it, &image))
            {
                let first = replicas_in_lost_directories(&image)
                    .next()
                    .map(|(broker, ..)| broker);
                match first {
                    Some(broker) => self.renew_replicas(&image, broker).await,
                    None if self.grow(&image).await || self.place_witnesses(&image).await => {}
                    None => checked_image = Some(image),
                }
            }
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
    fn update_quorum_members(&self, image: &MetadataImage, epoch: LeaderEpoch) {
        let (voters, learners) = plan_voters(&self.partition.voters(), image);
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
            balance_move: None,
        };
        self.metadata.alter_reassignments(grow).await.is_ok()
    }

    /// Returns whether there was anything to change.
    async fn place_witnesses(&self, image: &MetadataImage) -> bool {
        let plan = SetWitnesses::plan(image, |topic, partition| {
            let will_grow =
                partition.auto_replication_factor && (self.replication_factor)(topic) > 2;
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

/// Limit of automatically chosen voters.
const VOTERS_MAX: usize = 5;

/// Chooses the voters of the metadata quorum and its learners: an odd number of voters, as many as
/// there are brokers for and five at most. Voters stay for as long as possible; a fenced one is
/// replaced only when another broker can take its place.
///
/// An administrator's choice takes precedence: a removed voter does not vote unless nobody else
/// could; an added one votes, however many voters that makes.
pub fn plan_voters(voters: &[NodeId], image: &MetadataImage) -> (Vec<NodeId>, Vec<NodeId>) {
    let brokers: BTreeSet<NodeId> = image.brokers().map(|broker| broker.id).collect();
    let has = |node: &NodeId, vote| {
        image
            .broker(*node)
            .is_some_and(|it| it.voter_policy == vote)
    };
    let is_active = |node: &NodeId| image.broker(*node).is_some_and(|it| it.is_active());
    let all_are_removed = brokers.iter().all(|node| has(node, VoterPolicy::Never));
    let may_vote = |node: &NodeId| all_are_removed || !has(node, VoterPolicy::Never);
    let mut ranked: Vec<NodeId> = brokers.iter().copied().filter(may_vote).collect();
    let odd = ranked.len().saturating_sub(1) / 2 * 2 + 1;
    let now: BTreeSet<NodeId> = voters
        .iter()
        .copied()
        .filter(|it| ranked.contains(it))
        .collect();
    // A fenced broker does not become a voter.
    ranked.retain(|node| is_active(node) || now.contains(node));
    let is_added = |node: &&NodeId| has(node, VoterPolicy::Always) && !now.contains(node);
    let added = ranked.iter().filter(is_added).count();
    let count = odd.min(VOTERS_MAX).max(now.len() + added);
    ranked.sort_by_key(|node| match (is_active(node), now.contains(node)) {
        _ if has(node, VoterPolicy::Always) => 0,
        (true, true) => 1,
        (true, false) => 2,
        (false, true) => 3,
        (false, false) => 4,
    });
    ranked.truncate(count);
    ranked.sort();
    let learners = brokers.into_iter().filter(|node| !ranked.contains(node));
    let learners = learners.collect();
    (ranked, learners)
}

#[cfg(test)]
mod tests {
    use ottla_metadata::record::{MetadataRecord, RegisterBrokerRecord};

    use super::*;

    /// Brokers with these ids; negative ones are fenced.
    fn image(brokers: &[i32]) -> MetadataImage {
        image_where(brokers, |_| VoterPolicy::AsNeeded)
    }

    fn image_where(brokers: &[i32], vote: impl Fn(i32) -> VoterPolicy) -> MetadataImage {
        let mut image = MetadataImage::default();
        for id in brokers {
            image.apply(&MetadataRecord::RegisterBroker(RegisterBrokerRecord {
                start_count: 1,
                record_level: 0,
                is_statically_cordoned: false,
                other_log_dirs: 0,
                replicas_max: 0,
                broker_id: NodeId(id.abs()),
                incarnation_id: Uuid::nil(),
                broker_epoch: BrokerEpoch(7),
                endpoints: Vec::new(),
                features: Vec::new(),
                rack: None,
                fenced: *id < 0,
                in_controlled_shutdown: false,
                log_dirs: Vec::new(),
                voter_policy: vote(id.abs()),
                generation: None,
            }));
        }
        image
    }

    fn voters(now: &[i32], brokers: &[i32]) -> Vec<i32> {
        voters_where(now, brokers, &[], &[])
    }

    fn voters_where(now: &[i32], brokers: &[i32], added: &[i32], removed: &[i32]) -> Vec<i32> {
        let now: Vec<NodeId> = now.iter().copied().map(NodeId).collect();
        let image = image_where(brokers, |id| match () {
            () if added.contains(&id) => VoterPolicy::Always,
            () if removed.contains(&id) => VoterPolicy::Never,
            () => VoterPolicy::AsNeeded,
        });
        let (voters, learners) = plan_voters(&now, &image);
        assert_eq!(voters.len() + learners.len(), brokers.len());
        voters.into_iter().map(|node| node.0).collect()
    }

    #[test]
    fn voters_grow_with_the_cluster_and_are_an_odd_number() {
        assert_eq!(voters(&[1], &[1]), [1]);
        assert_eq!(voters(&[1], &[1, 2]), [1]);
        assert_eq!(voters(&[1], &[1, 2, 3]), [1, 2, 3]);
        assert_eq!(voters(&[2, 3, 4], &[1, 2, 3, 4]), [2, 3, 4]);
        assert_eq!(voters(&[1, 2, 3], &[1, 2, 3, 4, 5, 6]), [1, 2, 3, 4, 5]);
        assert_eq!(voters(&[1, 2], &[1, 2]), [1, 2]);
    }

    #[test]
    fn a_fenced_voter_is_replaced_only_if_there_is_another_broker() {
        assert_eq!(voters(&[1, 2, 3], &[-1, 2, 3]), [1, 2, 3]);
        assert_eq!(voters(&[1, 2, 3], &[-1, 2, 3, 4]), [2, 3, 4]);
        assert_eq!(voters(&[1, 2, 3], &[1, 2]), [1, 2]);
        assert_eq!(voters(&[1], &[1, -2, -3]), [1]);
    }

    #[test]
    fn a_removed_voter_does_not_vote_unless_nobody_else_could() {
        assert_eq!(voters_where(&[1, 2, 3], &[1, 2, 3], &[], &[3]), [1, 2]);
        assert_eq!(voters_where(&[1, 2], &[1, 2, 3], &[], &[3]), [1, 2]);
        assert_eq!(voters_where(&[1, 2], &[1, 2, 3, 4], &[], &[3]), [1, 2, 4]);
        assert_eq!(voters_where(&[1, 2], &[1, 2, 3], &[3], &[]), [1, 2, 3]);
        assert_eq!(voters_where(&[1], &[1, 2, 3], &[], &[2, 3]), [1]);
        assert_eq!(voters_where(&[1], &[1], &[], &[1]), [1]);
        assert!(voters_where(&[1, 2], &[], &[], &[]).is_empty());
    }

    #[test]
    fn an_added_voter_replaces_none_and_may_make_the_number_even() {
        assert_eq!(voters_where(&[1], &[1, 2], &[2], &[]), [1, 2]);
        let four = [1, 2, 3, 4];
        assert_eq!(voters_where(&[1, 2, 3], &four, &[4], &[]), four);
        assert_eq!(voters_where(&four, &four, &[4], &[]), four);
        let six = [1, 2, 3, 4, 5, 6];
        assert_eq!(voters_where(&six[..5], &six, &[6], &[]), six);
        assert_eq!(voters_where(&six, &six, &[6], &[]), six);
        assert_eq!(
            voters_where(&[1, 2, 3], &[1, 2, 3, -4], &[4], &[]),
            [1, 2, 3]
        );
        assert_eq!(
            voters_where(&four, &[1, 2, 3, -4, 5], &[4], &[]),
            [1, 2, 3, 4, 5]
        );
    }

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
