//! The identity of the log directory, and the registration of this broker in the cluster.
//!
//! A directory without an identity gets one before anything else is written to it: that of a new cluster of one broker
//! or, if `ottla.peer.seeds` is set, of the cluster that the broker joins or bootstraps with its seeds. Before a
//! broker founds a cluster alone, it listens for one that already has a broker at its address. The identity in
//! the directory is authoritative: the configuration has to match it.

use std::path::Path;
use std::time::Duration;

use futures::future::join_all;
use ottla_broker_state::metadata_runner::{
    BootstrapState, METADATA_GROUP_ID, METADATA_TOPIC, METADATA_TOPIC_ID, MetadataHandle,
    PEER_LISTENER,
};
use ottla_broker_state::partitions::replica_keys;
use ottla_broker_state::recovery::DirectoryState;
use ottla_config::{Address, Config};
use ottla_metadata::operations::{BootstrapCluster, FoundingUser, MetadataError, RegisterBroker};
use ottla_metadata::record::{BrokerEndpoint, FeatureRange, RECORD_LEVEL};
use ottla_platform::disk::Disk;
use ottla_platform::net::Listener;
use ottla_platform::planted::PlantedBug;
use ottla_platform::seed::Random;
use ottla_protocol::types::uuid_from_random_bytes;
use ottla_protocol::{ErrorCode, NodeId, TopicId};
use ottla_replication::transport::{
    BrokerAddress, DiscoveryResponse, PeerSecurity, answer_discovery_while, discover,
};
use ottla_replication::{
    OpenPartitionError, Partition, PartitionSpec, RaftGroups, ReplicaStart as ReplicaBeginning,
};
use ottla_storage::{DirectoryMeta, LogConfig, LogDir};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use super::cluster_discovery::find_cluster;
use super::startup_context::{StartError, StartupContext};
use crate::features::SUPPORTED_FEATURES;

/// Pause before the registration in the cluster is tried again.
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// How often the log repeats that the broker is still waiting for its registration.
const REMINDER_INTERVAL: Duration = Duration::from_secs(10);

/// Reads the directory's identity; `None` if it has none yet.
pub(super) fn read_identity(
    disk: &dyn Disk,
    directory: &Path,
    node_id: NodeId,
) -> Result<Option<DirectoryMeta>, StartError> {
    let Some(meta) = DirectoryMeta::read(disk, directory)? else {
        // With a new identity, its logs would belong to nobody.
        return if LogDir::was_used(disk, directory)? {
            Err(StartError::NoIdentity(directory.to_owned()))
        } else {
            Ok(None)
        };
    };
    if meta.node_id != node_id.0 {
        return Err(StartError::WrongNodeId {
            directory: directory.to_owned(),
            found: NodeId(meta.node_id),
            configured: node_id,
        });
    }
    Ok(Some(meta))
}

/// Creates the identity of a directory that has none; the caller writes it.
pub(super) async fn create_identity(
    context: &StartupContext,
    random: &mut Random,
    peer_listener: (&Listener, &Address),
) -> DirectoryMeta {
    let (config, security) = (&context.config, &context.peer_security);
    let (listener, advertised) = peer_listener;
    let me = BrokerAddress {
        node: config.node_id.0,
        directory: random_uuid(random),
        host: advertised.host.clone(),
        port: advertised.port,
    };
    let directory_id = me.directory;
    let seeds = &config.peers.seeds;
    let presence = DiscoveryResponse {
        me,
        seeds: seeds.iter().map(Address::to_string).collect(),
        cluster: None,
    };
    let (calls, called) = watch::channel(None);
    let seeking = find_cluster(context, &presence, called);
    let answering = answer_discovery_while(listener, security, &presence, &calls, seeking);
    let (found, beginning) = answering.await;
    let directory = config.data_dir.display();
    let node = config.node_id;
    // Kafka's cluster ids have this format.
    let cluster_id = found
        .clone()
        .or_else(|| config.cluster_id.clone())
        .unwrap_or_else(|| TopicId(random_uuid(random)).to_string());
    match found {
        Some(_) => {
            tracing::info!(%directory, cluster = cluster_id, %node, "Initializing a new log directory for an existing cluster")
        }
        None => {
            tracing::info!(%directory, cluster = cluster_id, %node, "Initializing a new log directory for a new cluster")
        }
    }
    let founding = beginning.map(|it| serde_json::to_string(&it).expect("texts and numbers"));
    DirectoryMeta {
        format: DirectoryMeta::FIRST_FORMAT,
        directory_id,
        cluster_id,
        node_id: config.node_id.0,
        starts: 0,
        bootstrap: founding,
    }
}

/// Checks that the seeds belong to the same cluster as the log directory.
pub(super) async fn check_seeds(
    security: &PeerSecurity,
    seeds: &[Address],
    directory: &Path,
    cluster_id: &str,
) -> Result<(), String> {
    let requests = seeds
        .iter()
        .map(|seed| discover(security, &seed.host, seed.port));
    let clusters = join_all(requests).await.into_iter().flatten();
    for cluster in clusters.filter_map(|other| other.cluster) {
        if cluster.cluster_id != cluster_id {
            return Err(format!(
                "{} belongs to cluster {cluster_id}, but the brokers in ottla.peer.seeds belong to {}: \
                 correct ottla.peer.seeds, or use a log directory that is empty or belongs to their cluster",
                directory.display(),
                cluster.cluster_id
            ));
        }
    }
    Ok(())
}

/// How this broker came to its cluster, as long as the bootstrap is not complete.
///
/// # Errors
/// The directory has it in a format that this version does not know.
pub(super) fn read_bootstrap_state(
    meta: &DirectoryMeta,
) -> Result<Option<BootstrapState>, StartError> {
    let text = meta.bootstrap.as_deref();
    let read = text.map(serde_json::from_str).transpose();
    read.map_err(|error| StartError::Disk(std::io::Error::other(error)))
}

pub(super) fn random_uuid(random: &mut Random) -> Uuid {
    uuid_from_random_bytes(random.bytes16())
}

/// Opens the metadata partition. `names` are the logs in the directory. The partition may start empty, even if a crash
/// has left parts of an earlier attempt, as long as there is no other log: other logs exist only after the metadata.
pub(super) async fn open_metadata(
    groups: &RaftGroups,
    meta: &DirectoryMeta,
    names: &[String],
    beginning: Option<&BootstrapState>,
) -> Result<Partition, OpenPartitionError> {
    if !names.is_empty() {
        let own = format!("{METADATA_TOPIC}-0");
        let has_no_other_log = names.iter().all(|name| *name == own);
        let spec = metadata_partition(ReplicaBeginning::Existing);
        match groups.open(spec).await {
            Err(OpenPartitionError::Missing) if has_no_other_log => {}
            opened => return opened,
        }
    }
    let spec = match beginning {
        Some(it) if !it.is_founder => metadata_partition(ReplicaBeginning::Added),
        founding => {
            let brokers = founding.iter().flat_map(|it| &it.brokers);
            let mut voters: Vec<_> = brokers.map(|it| (it.node_id(), it.directory)).collect();
            if voters.is_empty() {
                voters.push((NodeId(meta.node_id), meta.directory_id));
            }
            metadata_partition(ReplicaBeginning::Created(replica_keys(voters)))
        }
    };
    groups.open(spec).await
}

fn metadata_partition(beginning: ReplicaBeginning) -> PartitionSpec {
    PartitionSpec {
        topic: METADATA_TOPIC.into(),
        partition: 0,
        topic_id: METADATA_TOPIC_ID,
        group_id: METADATA_GROUP_ID,
        // The controller sets them: a broker's log directory may have changed since the cluster was founded.
        replicas: Vec::new(),
        start: beginning,
        // The controller shortens it, and only up to a snapshot. What it deletes may contain secrets.
        config: LogConfig {
            retention_ms: None,
            file_delete_delay_ms: 0,
            ..LogConfig::default()
        },
    }
}

/// Bootstraps the cluster, with this first user, if that has not been done yet, and registers this broker.
/// Retries until the requests are committed or rejected: the metadata quorum may be waiting for a majority.
pub(super) async fn register_broker(
    metadata: &MetadataHandle,
    config: &Config,
    (meta, state): (&DirectoryMeta, DirectoryState),
    (advertised, peers_advertised): (&[(String, Address)], &Address),
    incarnation_id: Uuid,
    user: Option<FoundingUser>,
) -> Result<(), StartError> {
    let finalized = SUPPORTED_FEATURES
        .iter()
        .filter(|feature| feature.initial_level != 0);
    let features = finalized.map(|feature| (feature.name.to_owned(), feature.initial_level));
    let found = BootstrapCluster {
        cluster_id: meta.cluster_id.clone(),
        features: features.collect(),
        user,
        copied_from: state.copied_from,
    };
    let endpoint = |name: &str, address: &Address| {
        let listener = config.listeners.iter().find(|it| it.name == name);
        let protocol = listener.map(|it| it.protocol).unwrap_or_default();
        BrokerEndpoint {
            name: name.to_owned(),
            host: address.host.clone(),
            port: address.port,
            security_protocol: protocol.code(),
        }
    };
    let clients = advertised.iter().map(|(name, at)| endpoint(name, at));
    let endpoints = clients.chain([endpoint(PEER_LISTENER, peers_advertised)]);
    let features = SUPPORTED_FEATURES.iter().map(|feature| FeatureRange {
        name: feature.name.to_owned(),
        min: feature.min,
        max: feature.max,
    });
    let registration = RegisterBroker {
        cluster_id: meta.cluster_id.clone(),
        broker: config.node_id,
        incarnation_id,
        endpoints: endpoints.collect(),
        features: features.collect(),
        rack: config.rack.clone(),
        directories: vec![meta.directory_id],
        start_count: meta.starts,
        record_level: RECORD_LEVEL,
        is_statically_cordoned: !config.is_broker
            || config.cordoned_dirs.len() > config.other_dirs.len(),
        other_log_dirs: u16::try_from(config.other_dirs.len()).unwrap_or(u16::MAX),
        replicas_max: config.replicas_max,
        generations: (!PlantedBug::RejectedStartAdvances.is_active()).then_some(state.generations),
    };
    retry_until_committed(|| metadata.bootstrap_cluster(found.clone())).await?;
    retry_until_committed(|| metadata.register(registration.clone())).await?;
    Ok(())
}

pub(super) async fn retry_until_committed<T, A>(send: impl Fn() -> A) -> Result<T, StartError>
where
    A: Future<Output = Result<Result<T, MetadataError>, ErrorCode>>,
{
    let mut logged_at = Instant::now();
    loop {
        let duplicate = match send().await {
            Ok(Ok(response)) => return Ok(response),
            // If this broker's disk was replaced, its earlier registration is about to be fenced.
            Ok(Err(error)) if error.code == ErrorCode::DuplicateBrokerRegistration => Some(error),
            Ok(Err(rejected)) => return Err(StartError::Rejected(rejected)),
            Err(_uncommitted) => None,
        };
        if logged_at.elapsed() > REMINDER_INTERVAL {
            logged_at = Instant::now();
            if let Some(error) = duplicate {
                tracing::warn!(%error, "Waiting for the cluster to fence an earlier broker with this node.id");
            } else {
                tracing::warn!(
                    "Waiting for a majority of the metadata quorum to register this broker; check that the other \
                     brokers are running and reachable, and that no disk is full. If their disks are permanently lost, run \
                     `ottla recover majority`"
                );
            }
        }
        sleep(RETRY_PAUSE).await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use ottla_platform::clock::{Clock, SystemClock};
    use ottla_platform::sim::SimDisk;
    use ottla_storage::{
        IoDriver, Log, LogDir, LogDirOptions, OnCorruption, PartitionIdentity, WalOptions,
    };

    use super::*;

    const DATA: &str = "/data";

    fn disk(meta: &DirectoryMeta) -> Arc<SimDisk> {
        let disk = Arc::new(SimDisk::new(1));
        meta.write(&*disk, Path::new(DATA)).unwrap();
        disk
    }

    fn log_dir(disk: &Arc<SimDisk>) -> LogDir {
        let options = LogDirOptions {
            clock: Arc::new(SystemClock::default()),
            io_driver: IoDriver::Workers,
            writers: 1,
            open_files_max: 100,
            mapped_files_max: 100,
            reserve_bytes: 0,
            memory: Default::default(),
            wal: WalOptions::default(),
            on_failure: Box::new(|error| panic!("{error}")),
        };
        LogDir::open(disk.clone(), Path::new(DATA), options).unwrap()
    }

    /// Opens the metadata partition of a directory as the startup does.
    async fn open(
        dir: &LogDir,
        beginning: Option<&BootstrapState>,
    ) -> (RaftGroups, Result<Partition, OpenPartitionError>) {
        let (meta, names) = (dir.meta().clone(), dir.log_names().unwrap());
        let clock: Arc<dyn Clock> = Arc::new(SystemClock::default());
        let groups = RaftGroups::new(NodeId(meta.node_id), dir.clone(), clock, None);
        let opened = open_metadata(&groups, &meta, &names, beginning).await;
        (groups, opened)
    }

    /// Creates what a crash leaves of a log that was created but never written to.
    fn leave_empty(disk: &Arc<SimDisk>, name: &str, topic_id: u128) {
        let dir = log_dir(disk);
        let identity = PartitionIdentity {
            topic_id: Uuid::from_u128(topic_id),
            partition: 0,
            group_id: METADATA_GROUP_ID,
        };
        Log::open(
            &dir,
            name,
            identity,
            LogConfig::default(),
            OnCorruption::Reject,
        )
        .unwrap();
        drop(dir);
        disk.power_on();
    }

    fn meta() -> DirectoryMeta {
        DirectoryMeta {
            format: DirectoryMeta::FIRST_FORMAT,
            directory_id: Uuid::from_u128(7),
            cluster_id: "cluster".into(),
            node_id: 3,
            starts: 1,
            bootstrap: None,
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_broker_that_crashed_before_its_first_metadata_record_starts_again() {
        let joining = BootstrapState {
            is_founder: false,
            brokers: Vec::new(),
        };
        for beginning in [None, Some(&joining)] {
            let disk = disk(&meta());
            leave_empty(&disk, "__cluster_metadata-0", METADATA_TOPIC_ID.0.as_u128());
            let (groups, opened) = open(&log_dir(&disk), beginning).await;
            groups.close(opened.unwrap()).await.unwrap();
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn lost_metadata_is_not_recreated() {
        let disk = disk(&meta());
        leave_empty(&disk, "topic-0", 70);
        let (_, opened) = open(&log_dir(&disk), None).await;
        assert!(matches!(opened, Err(OpenPartitionError::Missing)));
        // The first attempt has created an empty log.
        let (_, opened) = open(&log_dir(&disk), None).await;
        assert!(matches!(opened, Err(OpenPartitionError::Missing)));
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn existing_metadata_is_continued() {
        let dir = log_dir(&disk(&meta()));
        let (groups, opened) = open(&dir, None).await;
        let opened = opened.unwrap();
        let term = opened.log().state().last.unwrap().term;
        groups.close(opened).await.unwrap();
        let (_, opened) = open(&dir, None).await;
        assert!(opened.unwrap().log().state().last.unwrap().term > term);
    }
}
