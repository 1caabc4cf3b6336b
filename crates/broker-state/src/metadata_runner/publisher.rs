//! What happens with each new image: it is published, and the plan for this node's replicas is passed on.

use std::sync::Arc;

use ottla_metadata::config::{
    DynamicBrokerConfigs, FOLLOWER_THROTTLED_RATE, LEADER_THROTTLED_RATE,
};
use ottla_metadata::image::{MetadataDelta, MetadataImage, TopicChange};
use ottla_metadata::machine::MetadataStateMachine;
use ottla_metadata::policy::TopicPolicies;
use ottla_metadata::reconcile::{LocalNode, changes_defaults, reconcile};
use ottla_platform::seed::HashSet;
use ottla_platform::work::blocking;
use ottla_protocol::NodeId;
use ottla_replication::ThrottleRates;
use ottla_replication::cluster::Cluster;
use ottla_statemachine::Offset;
use ottla_storage::LogDirSet;
use tokio::sync::Mutex;

use crate::dynamic_config::DynamicConfig;
use crate::metadata_cache::MetadataCache;
use crate::metadata_runner::{METADATA_GROUP_ID, PeerDiscovery};
use crate::partitions::PlanSender;
use crate::shard::StateObserver;

/// The logger of this file, by which users set its level.
const LOGGER: &str = "ottla_broker::metadata_runner::publisher";

/// Applies the metadata to this node.
pub struct MetadataPublisher {
    pub metadata_cache: Arc<MetadataCache>,
    pub defaults: Arc<DynamicConfig>,
    pub peers: Arc<Cluster>,
    /// Discovery of the other brokers.
    pub discovery: Arc<PeerDiscovery>,
    pub planner: Arc<ReplicaPlanner>,
    pub directories: LogDirSet,
}

/// Plans the replicas of a node, but not before [`ReplicaPlanner::start`]: what a node finds in its log at startup can be
/// older than what it did before, and must not be acted upon.
pub struct ReplicaPlanner {
    node: LocalNode,
    plans: PlanSender,
    witness_plans: PlanSender,
    /// The image of the last plan.
    planned: Mutex<Option<Arc<MetadataImage>>>,
}

impl ReplicaPlanner {
    pub fn new(node: LocalNode, plans: PlanSender, witness_plans: PlanSender) -> ReplicaPlanner {
        ReplicaPlanner {
            node,
            plans,
            witness_plans,
            planned: Mutex::new(None),
        }
    }

    /// The image is current from now on: plans for all of it, then for each change.
    pub async fn start(&self, metadata_cache: &MetadataCache) {
        let mut planned = self.planned.lock().await;
        let image = metadata_cache.current();
        self.plan(&MetadataImage::default(), &image).await;
        *planned = Some(image);
    }

    async fn follow(&self, next: &Arc<MetadataImage>) {
        let mut planned = self.planned.lock().await;
        if let Some(before) = &mut *planned {
            self.plan(before, next).await;
            *before = Arc::clone(next);
        }
    }

    async fn plan(&self, before: &MetadataImage, next: &MetadataImage) {
        let delta = MetadataDelta::between(before, next);
        let witness = LocalNode {
            id: self.node.id.witness(),
            ..self.node.clone()
        };
        for (member, plans) in [(&self.node, &self.plans), (&witness, &self.witness_plans)] {
            let plan = reconcile(&delta, next, member);
            if !plan.is_empty() {
                // The task that receives plans ends after this one.
                let _ = plans.send(plan).await;
            }
        }
    }
}

/// How fast this broker may replicate throttled replicas.
fn throttled_rates(image: &MetadataImage, broker: NodeId, balance: u64) -> ThrottleRates {
    let configs = DynamicBrokerConfigs::for_broker(image, broker);
    let rate = |name| configs.throttled_rate(name).unwrap_or(u64::MAX);
    ThrottleRates {
        leader: rate(LEADER_THROTTLED_RATE),
        follower: rate(FOLLOWER_THROTTLED_RATE),
        balance,
    }
}

impl MetadataPublisher {
    /// Applies this broker's configuration to replication and to the log directories.
    pub fn apply_config(&self, image: &MetadataImage) {
        let config = Arc::clone(&self.defaults.watch_broker_config().borrow());
        let rates = throttled_rates(image, self.planner.node.id, config.balance.bytes_per_second);
        self.peers.set_throttle_rates(rates);
        self.directories.set_cordoned(config.cordoned_dirs.clone());
    }

    /// The previous release would misread the metadata. If this fails, it is repeated at the next start, and the controller still
    /// rejects that release.
    async fn raise_directory_format(&self) {
        let directory = self.directories.first().clone();
        match blocking(move || directory.raise_format()).await {
            Ok(Ok(true)) => {
                tracing::info!(target: LOGGER, "Raised the format of the log directory, because the cluster uses a feature that the previous release lacks");
            }
            Ok(Err(error)) => {
                tracing::error!(target: LOGGER, %error, "Could not raise the format of the log directory: check the disk, and do not downgrade this broker");
            }
            Ok(Ok(false)) | Err(_) => {}
        }
    }

    /// Logs what the rules for topics would have rejected if they were not only tried out.
    fn log_broken_rules(&self, delta: &MetadataDelta, image: &MetadataImage) {
        let controller = self.peers.leader(METADATA_GROUP_ID);
        if controller.is_none_or(|it| it.node != self.planner.node.id) {
            return;
        }
        let defaults = self.defaults.topic_defaults();
        let mut policies = TopicPolicies::new(image, &defaults);
        let violations = delta.topics.iter().flat_map(|change| match change {
            TopicChange::Created(topic) => policies.violations_of(topic),
            TopicChange::Changed { old, new } => policies.violations_by(old, new),
            TopicChange::Deleted(_) => Vec::new(),
        });
        for violation in violations.filter(|it| it.is_trial) {
            tracing::warn!(target: LOGGER, reason = violation.message, "A topic breaks a rule, which is not enforced because its mode is log");
        }
    }
}

impl StateObserver<MetadataStateMachine> for MetadataPublisher {
    type Snapshot = MetadataImage;

    fn snapshot(&self, image: &MetadataImage) -> MetadataImage {
        image.clone()
    }

    /// Publishes the image and passes its plan on.
    async fn on_commit(&self, image: MetadataImage, end: Offset) {
        let next = Arc::new(image);
        let before = self.metadata_cache.current();
        if next.record_level() > before.record_level() {
            self.raise_directory_format().await;
        }
        let delta = MetadataDelta::between(&before, &next);
        if changes_defaults(&delta, self.planner.node.id) {
            self.defaults.apply(&next);
            self.apply_config(&next);
        }
        self.log_broken_rules(&delta, &next);
        let is_deleted = |change: &TopicChange| matches!(change, TopicChange::Deleted(_));
        // This visits all partitions, so it waits until the deleted ones are a good share of them.
        let is_worthwhile = self.peers.leaders().count() > next.partition_count() * 9 / 8;
        if is_worthwhile && delta.topics.iter().any(is_deleted) {
            let partitions = next
                .topics_in_any_order()
                .flat_map(|topic| &topic.partitions);
            let groups: HashSet<u64> = partitions.map(|it| it.group_id).collect();
            self.peers.leaders().forget_deleted_groups(|group| {
                group == METADATA_GROUP_ID || groups.contains(&group)
            });
        }
        let continuing = next.continuing().filter_map(|(.., partition)| {
            Some((partition.group_id, **partition.continuation.as_ref()?))
        });
        self.peers.set_continuations(continuing.collect());
        let forced = next.moving().filter_map(|(.., partition)| {
            Some((partition.group_id, **partition.forced_leader.as_ref()?))
        });
        self.peers.set_forced_leaders(forced.collect());
        let fenced = next.brokers().filter(|it| it.fenced).map(|it| it.id);
        self.peers.set_fenced(fenced.collect());
        self.discovery.update(&next);
        self.metadata_cache.publish(Arc::clone(&next), end);
        self.planner.follow(&next).await;
    }
}
