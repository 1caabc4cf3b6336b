//! The components that follow the cluster metadata and act on it: started once the log directory is open, before
//! clients are served.

use std::sync::Arc;

use ottla_broker_state::dynamic_config::DynamicConfig;
use ottla_broker_state::limits::STARTUP_PARTITIONS_TIMEOUT;
use ottla_broker_state::metadata_cache::MetadataCache;
use ottla_broker_state::metadata_runner::{
    Balancer, Controller, ControllerRoute, MetadataHandle, MetadataPublisher, ReassignmentTracker,
    ReplicaPlanner, Snapshotter,
};
use ottla_broker_state::partitions::{LogMover, ReplicaManager, ResolveSettings};
use ottla_broker_state::preferred_leader::LeaderBalancer;
use ottla_broker_state::recovery::Recovery;
use ottla_broker_state::shard::{Shard, ShardOptions};
use ottla_broker_state::tiering::Foundations;
use ottla_broker_state::topic_settings::TopicSettings;
use ottla_config::{Address, Config};
use ottla_metadata::image::{MetadataImage, TopicImage};
use ottla_metadata::machine::MetadataStateMachine;
use ottla_metadata::operations::AUTO_REPLICATION_FACTOR_MAX;
use ottla_metadata::reconcile::LocalNode;
use ottla_metadata::topic_name::{CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE};
use ottla_platform::work::blocking;
use ottla_protocol::{NodeId, Offset, TopicId};
use ottla_replication::Partition;
use ottla_replication::cluster::Cluster;
use ottla_statemachine::{Replay, RunnerLimits};
use ottla_storage::PartitionIdentity;
use tokio::sync::oneshot;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::Instant;

use super::bootstrap::read_bootstrap_state;
use super::founding_user::{founding_user, note_if_ignored};
use super::startup_context::{StartError, StartupContext};
use super::storage::NodeStorage;
use super::{bootstrap, lost_directories, recovery, strays};

/// The tasks that act on the cluster metadata.
pub(super) struct MetadataTasks {
    stop_metadata: oneshot::Sender<()>,
    metadata: JoinHandle<()>,
    /// For replicas, and for witnesses.
    partitions: [JoinHandle<()>; 2],
    /// The controller, the reassignment tracker, the balancers and the mover of logs.
    controller_tasks: JoinSet<()>,
}

impl MetadataTasks {
    pub(super) async fn stop(mut self) {
        // The task may have ended by itself.
        let _ = self.stop_metadata.send(());
        let _ = self.metadata.await;
        // They end with the metadata runner, from which they get their plans.
        futures::future::join_all(self.partitions).await;
        self.controller_tasks.abort_all();
    }
}

/// The components that act on the cluster metadata.
pub(super) struct ClusterComponents {
    pub(super) metadata_cache: Arc<MetadataCache>,
    pub(super) partitions: Arc<ReplicaManager>,
    pub(super) witnesses: Arc<ReplicaManager>,
    pub(super) log_mover: Arc<LogMover>,
    pub(super) metadata: MetadataHandle,
    pub(super) peers: Arc<Cluster>,
    pub(super) recovery: Arc<Recovery>,
}

impl ClusterComponents {
    /// Starts to follow the metadata, registers this broker, and opens the partitions that are assigned to it.
    pub(super) async fn join(
        context: &mut StartupContext,
        storage: &NodeStorage,
        advertised: (&[(String, Address)], &Address),
    ) -> Result<(ClusterComponents, MetadataTasks), StartError> {
        let node_id = context.config.node_id;
        let partitions = replica_manager(context, storage);
        let (plans, following_partitions) = partitions.start_applying_plans();
        let witnesses = witness_manager(context, storage);
        let (witness_plans, following_witnesses) = witnesses.start_applying_plans();
        let node = LocalNode {
            id: node_id,
            directories: [storage.meta.directory_id].into(),
        };
        let planner = Arc::new(ReplicaPlanner::new(node, plans, witness_plans));
        let metadata_cache = Arc::clone(&context.metadata_cache);
        let following = MetadataPublisher {
            metadata_cache: Arc::clone(&metadata_cache),
            defaults: Arc::clone(&context.dynamic_config),
            peers: Arc::clone(&storage.peers),
            discovery: Arc::clone(&storage.peer_discovery),
            planner: Arc::clone(&planner),
            directories: storage.directories.clone(),
        };
        following.apply_config(&metadata_cache.current());
        let metadata = MetadataHandle::new(node_id, controller_route(context, storage));
        let options = ShardOptions {
            partition: storage.metadata.clone(),
            initial_state: MetadataImage::default(),
            observer: following,
            clock: Arc::clone(&context.clock),
            feed: None,
            limits: RunnerLimits::default(),
        };
        let arriving = context
            .metadata_shard
            .1
            .take()
            .expect("a node is started once");
        let shard = Shard::new(options, arriving);
        let loaded = shard.load().await?;
        let (stop_metadata, stopped) = oneshot::channel();
        let following_metadata = tokio::spawn(run_metadata(
            shard,
            loaded,
            stopped,
            storage.metadata.clone(),
            context.failure_reporter(),
        ));
        let mut overseeing = start_controller_tasks(context, storage, &metadata, &partitions);
        let recovery = recovery::start(context, storage, &metadata, &mut overseeing);
        let registering = register(
            context,
            storage,
            (&metadata, &recovery),
            advertised,
            &mut overseeing,
        );
        recovery::while_registering(context, &recovery, registering).await?;
        let directories = storage.directories.clone();
        lost_directories::report_lost_replicas(
            &directories,
            &context.config,
            &metadata_cache,
            &metadata,
        )
        .await?;
        let interrupted = blocking(move || directories.enroll()).await??;
        for directory in storage.directories.usable() {
            strays::remove_stray_logs(directory, &metadata_cache.current(), node_id).await?;
        }
        planner.start(&metadata_cache).await;
        wait_for_partitions(&metadata_cache, &partitions, node_id).await;
        let log_mover = LogMover::new(
            node_id,
            storage.directories.clone(),
            Arc::clone(&partitions),
            Arc::clone(&metadata_cache),
            Arc::clone(&context.dynamic_config),
        );
        let log_mover = Arc::new(log_mover);
        resume_moves(&log_mover, &partitions, interrupted);
        overseeing.spawn(Arc::clone(&log_mover).run());
        overseeing.spawn(Arc::clone(&log_mover).balance_disks());
        let followers = MetadataTasks {
            stop_metadata,
            metadata: following_metadata,
            partitions: [following_partitions, following_witnesses],
            controller_tasks: overseeing,
        };
        let components = ClusterComponents {
            metadata_cache,
            partitions,
            witnesses,
            log_mover,
            metadata,
            peers: Arc::clone(&storage.peers),
            recovery,
        };
        Ok((components, followers))
    }
}

fn controller_route(context: &StartupContext, storage: &NodeStorage) -> ControllerRoute {
    ControllerRoute {
        partition: storage.metadata.clone(),
        shard: context.metadata_shard.0.clone(),
        peers: Arc::clone(&storage.peers),
        metadata_cache: Arc::clone(&context.metadata_cache),
        quorum: Arc::clone(&context.quorum),
    }
}

fn replica_manager(context: &StartupContext, storage: &NodeStorage) -> Arc<ReplicaManager> {
    let resolve = topic_settings(&context.dynamic_config);
    let foundations = Foundations::new(
        Arc::clone(&storage.peers),
        Arc::clone(&context.metadata_cache),
        storage.directories.clone(),
        Arc::clone(&context.clock),
        context.tiering.clone(),
    );
    Arc::new(ReplicaManager::new(
        storage.groups.clone(),
        resolve,
        Some(foundations),
    ))
}

fn witness_manager(context: &StartupContext, storage: &NodeStorage) -> Arc<ReplicaManager> {
    let resolve = topic_settings(&context.dynamic_config);
    let resolve: ResolveSettings = Box::new(move |configs| resolve(configs).for_witness());
    Arc::new(ReplicaManager::new(
        storage.groups.for_witnesses(),
        resolve,
        None,
    ))
}

/// Starts the controller, the snapshotter, the reassignment tracker and the balancers.
fn start_controller_tasks(
    context: &StartupContext,
    storage: &NodeStorage,
    metadata: &MetadataHandle,
    partitions: &Arc<ReplicaManager>,
) -> JoinSet<()> {
    let metadata_cache = Arc::clone(&context.metadata_cache);
    let controller = controller(context, storage, &metadata_cache, metadata);
    let mut tasks = JoinSet::new();
    tasks.spawn(controller.run());
    let discovery = Arc::clone(&storage.peer_discovery);
    let snapshotter = Snapshotter {
        partition: storage.metadata.clone(),
        shard: context.metadata_shard.0.clone(),
        metadata_cache: Arc::clone(&metadata_cache),
        clock: Arc::clone(&context.clock),
        settings: context.config.metadata_snapshots,
        is_bootstrapped: Box::new(move || discovery.is_bootstrapped()),
    };
    tasks.spawn(snapshotter.run());
    let reassignment_tracker = ReassignmentTracker {
        metadata_cache: Arc::clone(&metadata_cache),
        partitions: Arc::clone(partitions),
        metadata: metadata.clone(),
    };
    tasks.spawn(reassignment_tracker.run());
    if let Some(interval) = context.config.peers.leader_balance_interval {
        let balancer = LeaderBalancer {
            node_id: context.config.node_id,
            metadata_cache: Arc::clone(&metadata_cache),
            peers: Arc::clone(&storage.peers),
            interval,
        };
        tasks.spawn(balancer.run());
    }
    tasks.spawn(balancer(context, storage, metadata).run());
    tasks
}

/// Registers this broker. Adds the task that keeps the generation in its registration up to date.
async fn register(
    context: &StartupContext,
    storage: &NodeStorage,
    (metadata, recovery): (&MetadataHandle, &Arc<Recovery>),
    advertised: (&[(String, Address)], &Address),
    tasks: &mut JoinSet<()>,
) -> Result<(), StartError> {
    let state = storage.state.get();
    let proposal = state
        .generations
        .proposal()
        .expect("it was made at the start");
    let metadata_cache = Arc::clone(&context.metadata_cache);
    let incarnation = storage.incarnation_id;
    let founding_user = founding_user(&context.config).await?;
    bootstrap::register_broker(
        metadata,
        &context.config,
        (&storage.meta, state),
        advertised,
        incarnation,
        founding_user.clone(),
    )
    .await?;
    // Until a snapshot has arrived whole, the image may be empty, and all logs would count as strays.
    let has_snapshot = |end: &Offset| *end >= storage.metadata.log().state().log_start_offset;
    let mut published = metadata_cache.subscribe();
    // The cache has the sender, so this cannot fail.
    drop(published.wait_for(has_snapshot).await);
    if let Some(user) = founding_user {
        let joined = read_bootstrap_state(&storage.meta)?.is_some_and(|it| !it.is_founder);
        let is_founder = storage.meta.starts == 1 && !joined;
        note_if_ignored(&metadata_cache.current(), &user, is_founder);
    }
    recovery.confirm_generation(proposal).await;
    tasks.spawn(Arc::clone(recovery).advance_generations(storage.has_inherited_proposal));
    Ok(())
}

/// Begins the moves between log directories again that the last shutdown or crash interrupted.
fn resume_moves(
    mover: &LogMover,
    partitions: &ReplicaManager,
    interrupted: Vec<(PartitionIdentity, usize)>,
) {
    for (log, target) in interrupted {
        let id = (TopicId(log.topic_id), log.partition);
        match partitions.find_hosted(id.0, id.1) {
            Ok(replica) => mover.request(id, &replica.partition, target),
            Err(_) => {
                tracing::warn!(
                    %log,
                    "Could not resume an interrupted move to another log directory, because the replica is \
                     offline or no longer on this broker; request the move again if it is still needed"
                )
            }
        }
    }
}

fn balancer(
    context: &StartupContext,
    storage: &NodeStorage,
    metadata: &MetadataHandle,
) -> Balancer {
    Balancer {
        partition: storage.metadata.clone(),
        peers: Arc::clone(&storage.peers),
        metadata_cache: Arc::clone(&context.metadata_cache),
        metadata: metadata.clone(),
        clock: Arc::clone(&context.clock),
        config: Arc::clone(&context.dynamic_config),
        load_reporter: Arc::clone(&context.load_reporter),
        moves_leaders: context.config.peers.leader_balance_interval.is_some(),
    }
}

fn controller(
    context: &StartupContext,
    storage: &NodeStorage,
    metadata_cache: &Arc<MetadataCache>,
    metadata: &MetadataHandle,
) -> Controller {
    let meeting = Arc::clone(&storage.peer_discovery);
    Controller {
        node_id: context.config.node_id,
        partition: storage.metadata.clone(),
        groups: storage.groups.clone(),
        peers: Arc::clone(&storage.peers),
        metadata_cache: Arc::clone(metadata_cache),
        metadata: metadata.clone(),
        clock: Arc::clone(&context.clock),
        session_timeout: context.config.peers.session_timeout,
        replication_factor: Box::new(default_replication_factor(&context.config)),
        places_witnesses: context.config.places_witnesses,
        quorum: Arc::clone(&context.quorum),
        is_bootstrapped: Box::new(move || meeting.is_bootstrapped()),
    }
}

/// The replication factor of topics that were created without one.
fn default_replication_factor(
    config: &Config,
) -> impl Fn(&TopicImage) -> i16 + Send + Sync + use<> {
    let groups = config.offsets_topic.replicas_max;
    let transactions = config.transactions_topic.replicas_max;
    let share = config.share_groups.state_topic.replicas_max;
    let others = config
        .topics
        .replication_factor
        .unwrap_or(AUTO_REPLICATION_FACTOR_MAX);
    move |topic| match &*topic.name {
        CONSUMER_OFFSETS => groups,
        TRANSACTION_STATE => transactions,
        SHARE_GROUP_STATE => share,
        _ => others,
    }
}

async fn run_metadata(
    shard: Shard<MetadataStateMachine, MetadataPublisher>,
    loaded: Replay<MetadataStateMachine>,
    stopped: oneshot::Receiver<()>,
    partition: Partition,
    fail: impl Fn(&str),
) {
    let error = tokio::select! {
        outcome = shard.run(loaded, stopped) => match outcome {
            Ok(()) => return,
            Err(error) => error.to_string(),
        },
        // Replicas of other partitions are reopened, but the broker cannot work without this one.
        reason = partition.wait_until_stopped() => reason,
    };
    tracing::error!(%error, "The metadata log can no longer be read; shutting down the broker");
    fail(&format!("the metadata log can no longer be read: {error}"));
}

/// Resolves a topic's configuration from its overrides and the broker's defaults.
fn topic_settings(defaults: &Arc<DynamicConfig>) -> ResolveSettings {
    let (defaults, running) = (Arc::clone(defaults), defaults.watch_broker_config());
    Box::new(move |configs| {
        let config = defaults.topic_defaults().configs.resolve(configs);
        TopicSettings::new(config, running.borrow().producers.expiration)
    })
}

/// Waits until this broker's partitions are open, within a limit: requests for those that take longer get
/// NOT_LEADER_OR_FOLLOWER until then.
async fn wait_for_partitions(
    metadata_cache: &MetadataCache,
    partitions: &ReplicaManager,
    node_id: NodeId,
) {
    let own = || {
        let image = metadata_cache.current();
        let own = image.topics().flat_map(|topic| {
            let all = topic.partitions.iter().zip(0..);
            let own = all.filter(|(partition, _)| partition.directory(node_id).is_some());
            own.map(|(_, number)| (topic.id, number))
        });
        own.collect()
    };
    let deadline = Instant::now() + STARTUP_PARTITIONS_TIMEOUT;
    let published = metadata_cache.subscribe();
    if !partitions.wait_for_current(own, published, deadline).await {
        tracing::warn!(
            "Serving clients although some partitions are still being opened; requests for those partitions \
             fail with NOT_LEADER_OR_FOLLOWER"
        );
    }
}
