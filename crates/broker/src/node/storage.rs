//! The log directory and the components that exist independently of the metadata's content: the peer connections and
//! the metadata partition.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use ottla_broker_state::limits::{MAPPED_FILES_MAX, PEER_FRAME_BYTES_MAX};
use ottla_broker_state::metadata_runner::{
    ControllerService, DiscoveryOptions, METADATA_GROUP_ID, METADATA_TOPIC, METADATA_TOPIC_ID,
    PeerDiscovery,
};
use ottla_broker_state::recovery::{DirectoryState, SavedDirectoryState};
use ottla_broker_state::shard::read_local_state;
use ottla_config::{Address, KAFKA_QUORUM_FILE};
use ottla_metadata::image::MetadataImage;
use ottla_metadata::machine::MetadataStateMachine;
use ottla_platform::disk::{Disk, OpenMode};
use ottla_platform::memory::MemoryBudget;
use ottla_platform::net::Listener;
use ottla_platform::process::segment_files_max;
use ottla_platform::seed::Random;
use ottla_platform::work::{DedicatedRuntime, blocking};
use ottla_protocol::extensions::disk_report::DISK_RESERVE_BYTES;
use ottla_replication::cluster::{Cluster, ClusterOptions, ClusterTiming};
use ottla_replication::transport::{BrokerAddress, BrokerIdentity};
use ottla_replication::{Partition, RaftGroups};
use ottla_storage::{
    DirectoryMeta, IoDriver, Log, LogDir, LogDirOptions, LogDirSet, PartitionIdentity, WalOptions,
};
use tokio::sync::oneshot;
use tokio::task::{JoinHandle, JoinSet};
use uuid::Uuid;

use super::bootstrap::{self, read_bootstrap_state};
use super::peer_requests::PeerRequestRouter;
use super::permissions;
use super::startup_context::{StartError, StartupContext};
use super::subsystems::Subsystems;

/// See the module documentation.
pub(super) struct NodeStorage {
    pub(super) meta: DirectoryMeta,
    pub(super) state: Arc<SavedDirectoryState>,
    /// Whether an earlier process made the proposal that the registration commits.
    pub(super) has_inherited_proposal: bool,
    /// The id of this process's run, which other brokers see.
    pub(super) incarnation_id: Uuid,
    pub(super) directories: LogDirSet,
    pub(super) peers: Arc<Cluster>,
    pub(super) peer_discovery: Arc<PeerDiscovery>,
    pub(super) groups: RaftGroups,
    pub(super) metadata: Partition,
}

/// The name of the connections to other brokers among the [`Subsystems`].
pub(super) const PEERS: &str = "peer connections";

/// The task that serves the inter-broker listener.
struct PeerServer {
    stop: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

impl PeerServer {
    async fn shut_down(self) {
        // The task may have ended by itself.
        let _ = self.stop.send(());
        let _ = self.task.await;
    }
}

impl NodeStorage {
    /// Also returns the task that scrubs the logs.
    pub(super) async fn open(
        context: &mut StartupContext,
        disk: Arc<dyn Disk>,
        (listener, advertised): (Listener, &Address),
        subsystems: &mut Subsystems,
    ) -> Result<(NodeStorage, JoinSet<()>), StartError> {
        let (meta, is_new) =
            read_or_create_identity(context, &disk, (&listener, advertised)).await?;
        let state_disk = Arc::clone(&disk);
        let (meta, directories, names) = open_directories(context, disk, meta).await?;
        let closing = directories.clone();
        subsystems.started("log directory", async move {
            blocking(move || closing.close()).await?
        });

        let (state, has_inherited_proposal) =
            propose_generation(context, state_disk, &meta, is_new).await?;
        let incarnation = BrokerIdentity::new_incarnation(context.random.bytes16());
        let control = DedicatedRuntime::start("ottla-control", 1)?;
        let peers = start_peers(context, &meta, incarnation, &control);
        // Dropped after all that has tasks on it.
        subsystems.started("control thread", async move {
            drop(control);
            Ok(())
        });
        let (clock, node_id) = (Arc::clone(&context.clock), context.config.node_id);
        let groups = RaftGroups::new(
            node_id,
            directories.clone(),
            clock,
            Some(Arc::clone(&peers)),
        );
        let beginning = read_bootstrap_state(&meta)?;
        let (admission, saved) = (peers.admission(), state.get());
        admission.set_own_address(&advertised.host, advertised.port);
        admission.set_own_generations(saved.generations);
        admission.revoke(saved.revoked);
        let options = DiscoveryOptions {
            peers: Arc::clone(&peers),
            security: Arc::clone(&context.peer_security),
            me: BrokerAddress {
                node: node_id.0,
                directory: meta.directory_id,
                host: advertised.host.clone(),
                port: advertised.port,
            },
            seeds: context.config.peers.seeds.clone(),
        };
        let logged = read_logged_metadata(&groups).await;
        let is_log_read = logged.is_some();
        let meeting = Arc::new(PeerDiscovery::new(
            options,
            beginning.clone(),
            logged.unwrap_or_default(),
        ));
        let (serving, connected) = (serve_peers(&peers, listener), Arc::clone(&peers));
        subsystems.started(PEERS, async move {
            connected.stop();
            serving.shut_down().await;
            Ok(())
        });
        check_seeds(context, &meta);
        // Started first, since opening the metadata partition may wait for a repair by the scrubber.
        let mut scrubbing = JoinSet::new();
        scrubbing.spawn(groups.scrubber().run(context.config.log.scrub));
        let metadata = bootstrap::open_metadata(&groups, &meta, &names, beginning.as_ref()).await?;
        // The log may have been repaired in the meantime.
        if !is_log_read && let Some(logged) = read_logged_metadata(&groups).await {
            meeting.set_logged(logged);
        }
        if metadata.log().vote_may_be_stale() {
            meeting.assume_logged();
        }
        context.quorum.set_partition(metadata.clone());
        let closing = (groups.clone(), metadata.clone());
        subsystems.started("metadata partition", async move {
            let (groups, metadata) = closing;
            groups.close(metadata).await
        });
        let storage = NodeStorage {
            meta,
            state,
            has_inherited_proposal,
            incarnation_id: incarnation,
            directories,
            peers,
            peer_discovery: meeting,
            groups,
            metadata,
        };
        Ok((storage, scrubbing))
    }
}

/// Opens the log directories, counts the start and raises their format. Also returns the names of the logs in the first directory.
async fn open_directories(
    context: &mut StartupContext,
    disk: Arc<dyn Disk>,
    mut meta: DirectoryMeta,
) -> Result<(DirectoryMeta, LogDirSet, Vec<String>), StartError> {
    let (options, others) = options_of_directories(context);
    let (first_disk, config) = (Arc::clone(&disk), Arc::clone(&context.config));
    let opening = blocking(move || {
        permissions::close_to_others(&*first_disk, &config);
        LogDir::open(first_disk, &config.data_dir, options)
    });
    let first = opening.await??;
    if context.config.peers.security.generates_secret()
        && let Err(error) = check_is_alone(context, &first).await
    {
        blocking(move || first.close()).await??;
        return Err(error);
    }
    let config = Arc::clone(&context.config);
    let opening = blocking(move || {
        let directories = LogDirSet::open(first, others, &config.lost_dirs)?;
        for directory in directories.iter() {
            directory.set_background_rate(config.log.background_bytes_per_second);
        }
        warn_about_replicas(&directories, config.replicas_max);
        // The start is only counted once the directory is locked against other processes.
        meta.starts += 1;
        meta.format = meta.format.max(DirectoryMeta::FORMAT);
        meta.write(&*disk, &config.data_dir)?;
        let names = directories.first().log_names()?;
        Ok((meta, directories, names))
    });
    opening.await?
}

/// Checks that the first log directory knows no other broker, whether that has registered yet or not.
async fn check_is_alone(context: &StartupContext, first: &LogDir) -> Result<(), StartError> {
    let me = context.config.node_id;
    let groups = RaftGroups::new(me, first.clone(), Arc::clone(&context.clock), None);
    let Some(logged) = read_logged_metadata(&groups).await else {
        let why = "this broker's metadata log, which lists them, cannot be read";
        return Err(StartError::NotAlone(why.to_owned()));
    };
    let initial = read_bootstrap_state(first.meta())?.into_iter();
    let initial = initial.flat_map(|it| it.brokers).map(|it| it.node_id());
    let unregistered = initial.filter(|it| !logged.was_ever_registered(*it));
    let mut brokers = logged.brokers().map(|it| it.id).chain(unregistered);
    match brokers.find(|it| *it != me) {
        Some(other) => Err(StartError::NotAlone(format!(
            "this broker's cluster also has broker {other}"
        ))),
        None => Ok(()),
    }
}

/// The options of the first log directory, and the others with an ID for each in case it is new.
fn options_of_directories(
    context: &mut StartupContext,
) -> (LogDirOptions, Vec<(PathBuf, Uuid, LogDirOptions)>) {
    let config = Arc::clone(&context.config);
    let mut budgets =
        MemoryBudget::divide(config.log.memory_budget_bytes, config.log_dirs().count());
    let first = directory_options(context, budgets.remove(0));
    let others = config.other_dirs.iter().zip(budgets).map(|(path, memory)| {
        let id = bootstrap::random_uuid(&mut context.random);
        (path.clone(), id, directory_options(context, memory))
    });
    (first, others.collect())
}

fn directory_options(context: &StartupContext, memory: MemoryBudget) -> LogDirOptions {
    LogDirOptions {
        clock: Arc::clone(&context.clock),
        io_driver: IoDriver::Workers,
        writers: context.config.lanes,
        open_files_max: segment_files_max() / context.config.log_dirs().count(),
        mapped_files_max: MAPPED_FILES_MAX / context.config.log_dirs().count(),
        reserve_bytes: DISK_RESERVE_BYTES,
        memory,
        wal: WalOptions {
            bytes: context.config.log.wal_bytes,
            start_after_syncs: context.config.log.wal_start_after_syncs,
        },
        on_failure: Box::new(context.failure_reporter()),
    }
}

/// The state of the whole local metadata log, committed or not. It is read before any connection is made, so that this
/// broker recognizes old copies of the others from the start. `None` if the log cannot be read without a repair.
async fn read_logged_metadata(groups: &RaftGroups) -> Option<MetadataImage> {
    let identity = PartitionIdentity {
        topic_id: METADATA_TOPIC_ID.0,
        partition: 0,
        group_id: METADATA_GROUP_ID,
    };
    let read = |log: &Log| {
        let replay = read_local_state::<MetadataStateMachine>(log, MetadataImage::default());
        Ok(replay.map_err(std::io::Error::other)?.state().clone())
    };
    match groups.inspect(METADATA_TOPIC, identity, read).await {
        Ok(image) => Some(image.unwrap_or_default()),
        Err(error) => {
            tracing::warn!(
                %error,
                "Could not read the list of brokers from the metadata log; connecting to the brokers that \
                 were known when this broker joined the cluster"
            );
            None
        }
    }
}

/// Checks that a broker may start on the locked directory, and saves the generation that its registration will commit.
/// Also returns whether an earlier process has proposed that.
async fn propose_generation(
    context: &mut StartupContext,
    disk: Arc<dyn Disk>,
    meta: &DirectoryMeta,
    is_new: bool,
) -> Result<(Arc<SavedDirectoryState>, bool), StartError> {
    let (path, meta) = (context.config.data_dir.clone(), meta.clone());
    let is_lone_founder =
        read_bootstrap_state(&meta)?.is_none_or(|it| it.is_founder && it.brokers.len() == 1);
    let founded_ms = (is_new && is_lone_founder).then(|| context.clock.now_ms());
    let id = context.random.next_u64();
    let proposing = blocking(move || {
        let mut state = DirectoryState::read(&*disk, &path, meta.directory_id)?;
        if let Some(retirement) = state.retirement {
            return Err(StartError::Retired(retirement));
        } else if state.copied_from.as_ref() == Some(&meta.cluster_id) {
            return Err(StartError::UnfinishedCopy(path));
        }
        let earlier = state.generations.proposal();
        state.generations.propose(id);
        state.founded_ms = state.founded_ms.or(founded_ms);
        state.write(&*disk, &path)?;
        Ok((
            SavedDirectoryState::new(disk, path, state),
            earlier.is_some(),
        ))
    });
    proposing.await?
}

/// Reads the identity of the log directory, or creates it if there is none. Also returns whether it is new.
async fn read_or_create_identity(
    context: &mut StartupContext,
    disk: &Arc<dyn Disk>,
    peer_listener: (&Listener, &Address),
) -> Result<(DirectoryMeta, bool), StartError> {
    let (config, reading) = (Arc::clone(&context.config), Arc::clone(disk));
    let known =
        blocking(move || bootstrap::read_identity(&*reading, &config.data_dir, config.node_id));
    let configured = context.config.cluster_id.clone();
    let other_id = |meta: &DirectoryMeta| configured.clone().filter(|it| *it != meta.cluster_id);
    if let Some(meta) = known.await?? {
        if let Some(configured) = other_id(&meta) {
            tracing::warn!(
                configured,
                cluster = meta.cluster_id,
                "ottla.cluster.id (CLUSTER_ID) is not used, because the log directory already belongs to a cluster with \
                 another id"
            );
        }
        return Ok((meta, false));
    }
    let mut random = Random::new(context.random.next_u64());
    let meta = bootstrap::create_identity(context, &mut random, peer_listener).await;
    if let Some(configured) = other_id(&meta) {
        let found = meta.cluster_id;
        return Err(StartError::WrongClusterId { found, configured });
    }
    let (writing, written) = (Arc::clone(disk), meta.clone());
    let config = Arc::clone(&context.config);
    let done = blocking(move || {
        let directory = &config.data_dir;
        if config.follows_kafka_quorum {
            // First, because an identity without it counts as that of an earlier release.
            writing.create_dir_all(directory)?;
            writing
                .open(&directory.join(KAFKA_QUORUM_FILE), OpenMode::Create)?
                .sync_data()?;
            writing.sync_dir(directory)?;
        }
        written.write(&*writing, directory)
    });
    done.await?.map_err(|source| match source.kind() {
        io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => {
            StartError::NotWritable(source)
        }
        _ => source.into(),
    })?;
    Ok((meta, true))
}

fn start_peers(
    context: &StartupContext,
    meta: &DirectoryMeta,
    incarnation: Uuid,
    control: &DedicatedRuntime,
) -> Arc<Cluster> {
    let answering = ControllerService {
        shard: context.metadata_shard.0.clone(),
        metadata_cache: Arc::clone(&context.metadata_cache),
        defaults: Arc::clone(&context.dynamic_config),
        quorum: Arc::clone(&context.quorum),
        load_reporter: Arc::clone(&context.load_reporter),
        metrics: Arc::clone(&context.metrics),
        recovery: context.recovery_service.clone(),
    };
    let request_bytes_max = context.config.network.request_bytes_max;
    Cluster::start(ClusterOptions {
        me: BrokerIdentity {
            cluster_id: meta.cluster_id.as_str().into(),
            node: context.config.node_id,
            directory: meta.directory_id,
            starts: meta.starts,
            incarnation,
        },
        security: Arc::clone(&context.peer_security),
        timing: ClusterTiming {
            peer_timeout: context.config.peers.timeout,
            session_timeout: context.config.peers.session_timeout,
            ..ClusterTiming::default()
        },
        clock: Arc::clone(&context.clock),
        frame_bytes_max: PEER_FRAME_BYTES_MAX.max(request_bytes_max),
        lanes: context.config.lanes,
        control_runtime: control.handle(),
        metadata_handler: Some(Arc::new(PeerRequestRouter {
            metadata: answering,
            transactions: Arc::clone(&context.transaction_service),
            share: Arc::clone(&context.share_service),
        })),
    })
}

/// Stops this broker if its seeds belong to another cluster. The startup does not wait for the check: brokers of
/// another cluster reject its connections anyway.
fn check_seeds(context: &StartupContext, meta: &DirectoryMeta) {
    let (config, cluster_id) = (Arc::clone(&context.config), meta.cluster_id.clone());
    let (fail, security) = (
        context.failure_reporter(),
        Arc::clone(&context.peer_security),
    );
    tokio::spawn(async move {
        let seeds = &config.peers.seeds;
        let checked = bootstrap::check_seeds(&security, seeds, &config.data_dir, &cluster_id).await;
        if let Err(reason) = checked {
            tracing::error!(
                error = reason,
                "The log directory and the brokers in ottla.peer.seeds belong to different clusters; \
                 shutting down the broker"
            );
            fail(&reason);
        }
    });
}

fn serve_peers(peers: &Arc<Cluster>, listener: Listener) -> PeerServer {
    let (stop, stopped) = oneshot::channel();
    let serving = Arc::clone(peers).serve(listener, async move {
        // The sender is also dropped with the node, which stops the server too.
        let _ = stopped.await;
    });
    PeerServer {
        stop,
        task: tokio::spawn(serving),
    }
}

/// Warns before the logs are opened, because the kernel may kill the broker while it opens them.
fn warn_about_replicas(directories: &LogDirSet, replicas_max: u32) {
    let names = directories.iter().filter_map(|it| it.log_names().ok());
    let replicas: usize = names.map(|it| it.len()).sum();
    if replicas > replicas_max as usize {
        tracing::warn!(
            replicas,
            replicas_max,
            "The broker has more replicas than ottla.replicas.max, and may run out of memory; raise its memory limit, \
             or delete or move partitions"
        );
    }
}
