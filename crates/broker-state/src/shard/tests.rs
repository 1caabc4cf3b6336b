//! A state machine on a partition with three replicas: one leads, all follow, and when the leader
//! stops the next one has everything that was replied.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use ottla_metadata::image::MetadataImage;
use ottla_metadata::machine::{MetadataInput, MetadataReply, MetadataStateMachine};
use ottla_metadata::operations::{BootstrapCluster, RegisterBroker};
use ottla_platform::clock::{Clock, SystemClock};
use ottla_platform::disk::Disk;
use ottla_platform::net::Listener;
use ottla_platform::sim::SimDisk;
use ottla_protocol::{NodeId, TopicId};
use ottla_replication::cluster::{Cluster, ClusterOptions, ClusterTiming};
use ottla_replication::transport::{BrokerIdentity, PeerBroker};
use ottla_replication::{Partition, PartitionSpec, RaftGroups, ReplicaStart};
use ottla_statemachine::{Offset, RunnerLimits};
use ottla_storage::{DirectoryMeta, IoDriver, LogConfig, LogDir, LogDirOptions, WalOptions};
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use super::{Shard, ShardHandle, ShardOptions, StateObserver, request_queue};
use crate::partitions::replica_keys;

const ALL: [i32; 3] = [1, 2, 3];
const DEADLINE: Duration = Duration::from_secs(30);

/// Keeps the newest committed state.
#[derive(Clone, Default)]
struct ObservedImage(Arc<Mutex<MetadataImage>>);

impl StateObserver<MetadataStateMachine> for ObservedImage {
    type Snapshot = MetadataImage;

    fn snapshot(&self, image: &MetadataImage) -> MetadataImage {
        image.clone()
    }

    async fn on_commit(&self, image: MetadataImage, _: Offset) {
        *self.0.lock() = image;
    }
}

struct ShardNode {
    cluster: Arc<Cluster>,
    groups: RaftGroups,
    partition: Partition,
    requests: ShardHandle<MetadataStateMachine>,
    observed: ObservedImage,
    stop_shard: oneshot::Sender<()>,
    shard: JoinHandle<()>,
    stop_serving: oneshot::Sender<()>,
    serving: JoinHandle<()>,
}

fn directory(node: i32) -> Uuid {
    Uuid::from_u128(1000 + u128::from(node.unsigned_abs()))
}

pub(crate) fn log_dir(node: i32) -> LogDir {
    let disk: Arc<dyn Disk> = Arc::new(SimDisk::new(1));
    let path = Path::new("/data");
    let meta = DirectoryMeta {
        format: DirectoryMeta::FIRST_FORMAT,
        starts: 1,
        directory_id: directory(node),
        cluster_id: "test".to_owned(),
        node_id: node,
        bootstrap: None,
    };
    meta.write(disk.as_ref(), path).unwrap();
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
    LogDir::open(disk, path, options).unwrap()
}

/// A partition that these brokers bootstrap.
pub(crate) fn spec(brokers: &[i32]) -> PartitionSpec {
    let replicas = brokers.iter().map(|id| (NodeId(*id), directory(*id)));
    let replicas = replica_keys(replicas);
    PartitionSpec {
        topic: "machine".into(),
        partition: 0,
        topic_id: TopicId(Uuid::from_u128(9)),
        group_id: 9,
        replicas: replicas.clone(),
        start: ReplicaStart::Created(replicas),
        config: LogConfig::default(),
    }
}

impl ShardNode {
    async fn start(id: i32, listener: Listener, peers: &BTreeMap<i32, u16>) -> ShardNode {
        let clock: Arc<dyn Clock> = Arc::new(SystemClock::default());
        let cluster = Cluster::start(ClusterOptions {
            lanes: 1,
            me: BrokerIdentity {
                starts: 1,
                cluster_id: "test".into(),
                node: NodeId(id),
                directory: directory(id),
                incarnation: BrokerIdentity::new_incarnation(Uuid::new_v4().into_bytes()),
            },
            security: Arc::default(),
            timing: ClusterTiming::default(),
            clock: Arc::clone(&clock),
            frame_bytes_max: 8 << 20,
            control_runtime: Handle::current(),
            metadata_handler: None,
        });
        cluster.set_peers(peers.iter().map(|(id, port)| PeerBroker {
            node: NodeId(*id),
            host: "127.0.0.1".to_owned(),
            port: *port,
            directory: Some(directory(*id)),
        }));
        let (stop_serving, stopped) = oneshot::channel::<()>();
        let serving = tokio::spawn(Arc::clone(&cluster).serve(listener, stopped.map(drop)));
        let dir = log_dir(id);
        let groups = RaftGroups::new(NodeId(id), dir, Arc::clone(&clock), Some(cluster.clone()));
        let partition = groups.open(spec(&ALL)).await.unwrap();
        let (questions, requests) = request_queue(16);
        let observed = ObservedImage::default();
        let shard = Shard::new(
            ShardOptions {
                partition: partition.clone(),
                initial_state: MetadataImage::default(),
                observer: observed.clone(),
                clock,
                feed: None,
                limits: RunnerLimits::default(),
            },
            requests,
        );
        let loaded = shard.load().await.unwrap();
        let (stop_shard, stopped) = oneshot::channel();
        let shard = tokio::spawn(async move { shard.run(loaded, stopped).await.unwrap() });
        ShardNode {
            cluster,
            groups,
            partition,
            requests: questions,
            observed,
            stop_shard,
            shard,
            stop_serving,
            serving,
        }
    }

    async fn stop(self) {
        self.cluster.stop();
        drop(self.stop_serving);
        self.serving.await.unwrap();
        drop(self.stop_shard);
        self.shard.await.unwrap();
        self.groups.close(self.partition).await.unwrap();
    }
}

pub(crate) fn registration(broker: i32) -> MetadataInput {
    MetadataInput::RegisterBroker(RegisterBroker {
        start_count: 1,
        record_level: ottla_metadata::record::RECORD_LEVEL,
        is_statically_cordoned: false,
        other_log_dirs: 0,
        replicas_max: 0,
        cluster_id: "test".to_owned(),
        broker: NodeId(broker),
        incarnation_id: Uuid::from_u128(broker.unsigned_abs().into()),
        endpoints: Vec::new(),
        features: Vec::new(),
        rack: None,
        directories: vec![directory(broker)],
        generations: None,
    })
}

/// Sends the request to each node until one processes it. Returns its id.
async fn process_on_leader(nodes: &BTreeMap<i32, ShardNode>, input: MetadataInput) -> i32 {
    let deadline = Instant::now() + DEADLINE;
    loop {
        for (id, node) in nodes {
            match node.requests.submit(input.clone()).await {
                Ok(MetadataReply::BootstrapCluster(result)) => result.unwrap(),
                Ok(MetadataReply::RegisterBroker(result)) => drop(result.unwrap()),
                Ok(reply) => panic!("{reply:?}"),
                Err(super::ShardUnavailable) => continue,
            }
            return *id;
        }
        assert!(Instant::now() < deadline, "no node processes the request");
        sleep(Duration::from_millis(10)).await;
    }
}

/// Waits until the state of all nodes has exactly these brokers.
async fn wait_for_brokers(nodes: &BTreeMap<i32, ShardNode>, brokers: &[i32]) {
    let deadline = Instant::now() + DEADLINE;
    let has_them = |node: &ShardNode| {
        let image = node.observed.0.lock();
        let known: Vec<i32> = image.brokers().map(|broker| broker.id.0).collect();
        known == brokers
    };
    while !nodes.values().all(has_them) {
        assert!(Instant::now() < deadline, "not all nodes follow");
        sleep(Duration::from_millis(10)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_leader_has_everything_that_the_last_one_replied() {
    let mut listeners = BTreeMap::new();
    let mut ports = BTreeMap::new();
    for id in ALL {
        let listener = Listener::bind("127.0.0.1", 0).await.unwrap();
        ports.insert(id, listener.local_addr().unwrap().port());
        listeners.insert(id, listener);
    }
    let mut nodes = BTreeMap::new();
    for (id, listener) in listeners {
        nodes.insert(id, ShardNode::start(id, listener, &ports).await);
    }
    let found = BootstrapCluster {
        cluster_id: "test".to_owned(),
        features: Vec::new(),
        user: None,
        copied_from: None,
    };
    process_on_leader(&nodes, MetadataInput::BootstrapCluster(found)).await;
    let leader = process_on_leader(&nodes, registration(4)).await;
    wait_for_brokers(&nodes, &[4]).await;
    nodes.remove(&leader).unwrap().stop().await;
    let next = process_on_leader(&nodes, registration(5)).await;
    assert_ne!(next, leader);
    wait_for_brokers(&nodes, &[4, 5]).await;
    // Leadership moves while all nodes are up: the old leader sends requesters elsewhere.
    let other = ALL.into_iter().find(|id| *id != leader && *id != next);
    let other = other.unwrap();
    while !nodes[&other].partition.is_leader() {
        // A successor that lags behind does not take over; the transfer is requested again.
        nodes[&next]
            .partition
            .transfer_leadership(NodeId(other))
            .await;
        sleep(Duration::from_millis(50)).await;
    }
    process_on_leader(&nodes, registration(6)).await;
    wait_for_brokers(&nodes, &[4, 5, 6]).await;
    for (_, node) in nodes {
        node.stop().await;
    }
}

/// Its requester may have turned to another leader meanwhile, and sent another request after that.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_request_from_before_the_broker_led_is_not_processed() {
    let clock: Arc<dyn Clock> = Arc::new(SystemClock::default());
    let groups = RaftGroups::new(NodeId(1), log_dir(1), Arc::clone(&clock), None);
    let partition = groups.open(spec(&[1])).await.unwrap();
    let (questions, requests) = request_queue(16);
    let options = ShardOptions {
        partition: partition.clone(),
        initial_state: MetadataImage::default(),
        observer: ObservedImage::default(),
        clock,
        feed: None,
        limits: RunnerLimits::default(),
    };
    let found = MetadataInput::BootstrapCluster(BootstrapCluster {
        cluster_id: "test".to_owned(),
        features: Vec::new(),
        user: None,
        copied_from: None,
    });
    let early = questions.submit(found.clone());
    let shard = Shard::new(options, requests);
    let timely = questions.submit(found);
    let loaded = shard.load().await.unwrap();
    let (stop, stopped) = oneshot::channel();
    let running = tokio::spawn(async move { shard.run(loaded, stopped).await.unwrap() });
    assert!(
        early.await.is_err(),
        "a request from before this broker led is processed"
    );
    assert!(
        timely.await.is_ok(),
        "a request made while this broker led is not processed"
    );
    drop(stop);
    running.await.unwrap();
    groups.close(partition).await.unwrap();
}
