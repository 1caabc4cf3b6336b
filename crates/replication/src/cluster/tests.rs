//! Three brokers in one process, with real sockets on loopback and a simulated disk each.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use ottla_platform::net::Listener;
use ottla_platform::sim::SimDisk;
use ottla_protocol::records::{BatchBuilder, CheckedBatch, Compression};
use ottla_protocol::types::{NodeId, TopicId};
use ottla_protocol::{LeaderEpoch, Offset};
use ottla_storage::{Frame, LogConfig, LogDir, LogIndex};
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use super::{Cluster, ClusterOptions, ClusterTiming};
use crate::testing::{SuspendableClock, format_log_dir, open_log_dir};
use crate::transport::{BrokerIdentity, PeerBroker};
use crate::{
    AppendError, AssignmentValidity, FetchIsolation, Partition, PartitionSpec, RaftGroups,
    ReplicaKey, ReplicaStart,
};

mod basics;
mod compaction;
mod corruption;
mod direct;
mod full_disks;
mod leadership_transfer;
mod leases;
mod long_gaps;
mod lost_in_wal;
mod lost_votes;
mod membership_changes;
mod new_replicas;
mod slow_network;
mod transactions;
mod waiting;

use waiting::{until, wait_until_lease_expires};

const TRANSFER_RETRY_INTERVAL: Duration = Duration::from_millis(1500);
const DATA: &str = "/data";
const ALL: [i32; 3] = [1, 2, 3];
const DEADLINE: Duration = Duration::from_secs(20);

/// A running broker.
struct TestBroker {
    cluster: Arc<Cluster>,
    groups: RaftGroups,
    dir: LogDir,
    partitions: BTreeMap<u64, Partition>,
    stop: oneshot::Sender<()>,
    serving: tokio::task::JoinHandle<()>,
}

/// Three brokers, not all of which need to be running.
struct ClusterHarness {
    disks: BTreeMap<i32, SimDisk>,
    ports: BTreeMap<i32, u16>,
    /// The replica key of each broker.
    keys: BTreeMap<i32, ReplicaKey>,
    clocks: BTreeMap<i32, Arc<SuspendableClock>>,
    nodes: BTreeMap<i32, TestBroker>,
    groups: u64,
}

impl ClusterHarness {
    /// Starts all three brokers with a replica of so many groups.
    async fn start(groups: u64) -> ClusterHarness {
        let mut harness = ClusterHarness {
            disks: BTreeMap::new(),
            ports: BTreeMap::new(),
            keys: ALL.map(|id| (id, key(id, id.unsigned_abs().into()))).into(),
            clocks: ALL.map(|id| (id, Arc::default())).into(),
            nodes: BTreeMap::new(),
            groups,
        };
        let mut listeners = BTreeMap::new();
        for id in ALL {
            let disk = SimDisk::new(1);
            format_log_dir(&disk, Path::new(DATA), harness.keys[&id].directory);
            harness.disks.insert(id, disk);
            let listener = Listener::bind("127.0.0.1", 0).await.unwrap();
            harness
                .ports
                .insert(id, listener.local_addr().unwrap().port());
            listeners.insert(id, listener);
        }
        for (id, listener) in listeners {
            harness.start_broker(id, listener, None).await;
        }
        harness
    }

    /// Starts a broker and opens its groups as given, or bootstraps them.
    async fn start_broker(&mut self, id: i32, listener: Listener, beginning: Option<ReplicaStart>) {
        let cluster = Cluster::start(ClusterOptions {
            lanes: 2,
            me: BrokerIdentity {
                starts: 1,
                cluster_id: "harness".into(),
                node: NodeId(id),
                directory: self.keys[&id].directory,
                incarnation: BrokerIdentity::new_incarnation(Uuid::new_v4().into_bytes()),
            },
            security: Arc::default(),
            timing: ClusterTiming::default(),
            clock: self.clocks[&id].clone(),
            frame_bytes_max: 8 << 20,
            control_runtime: Handle::current(),
            metadata_handler: None,
        });
        cluster.set_peers(self.peers());
        let (stop, stopped) = oneshot::channel::<()>();
        let serving = tokio::spawn(cluster.clone().serve(listener, stopped.map(drop)));
        let dir = open_log_dir(Arc::new(self.disks[&id].clone()), Path::new(DATA));
        let clock = self.clocks[&id].clone();
        let groups = RaftGroups::new(NodeId(id), dir.clone(), clock, Some(cluster.clone()));
        let mut partitions = BTreeMap::new();
        for group in 1..=self.groups {
            let mut spec = self.spec(group);
            if let Some(beginning) = &beginning {
                spec.start = beginning.clone();
            }
            let partition = open_with_retries(&groups, &spec).await;
            partitions.insert(group, partition);
        }
        let node = TestBroker {
            cluster,
            groups,
            dir,
            partitions,
            stop,
            serving,
        };
        self.nodes.insert(id, node);
    }

    fn peers(&self) -> Vec<PeerBroker> {
        let peer = |(id, port): (&i32, &u16)| PeerBroker {
            node: NodeId(*id),
            host: "127.0.0.1".to_owned(),
            port: *port,
            directory: Some(self.keys[id].directory),
        };
        self.ports.iter().map(peer).collect()
    }

    /// The preferred leader rotates with the group number.
    fn spec(&self, group: u64) -> PartitionSpec {
        let preferred = i32::try_from(group % 3).unwrap();
        let replicas = (0..3).map(|rank| self.keys[&((preferred + rank) % 3 + 1)]);
        spec(group, replicas.collect())
    }

    /// Sets the planned voters on all running brokers.
    fn set_members(&self, group: u64, voters: &[i32]) {
        self.set_members_while(group, voters, AssignmentValidity::Always);
    }

    fn set_members_while(&self, group: u64, voters: &[i32], held: AssignmentValidity) {
        let voters: Vec<ReplicaKey> = voters.iter().map(|id| self.keys[id]).collect();
        for node in self.nodes.values() {
            let Some(partition) = node.partitions.get(&group) else {
                continue;
            };
            node.groups
                .set_members(partition, voters.clone(), Vec::new(), held);
        }
    }

    /// Waits until a leader has committed these members.
    async fn wait_for_members(&self, group: u64, voters: &[i32]) {
        let keys: Vec<ReplicaKey> = voters.iter().map(|id| self.keys[id]).collect();
        let is_held = |node: &TestBroker| {
            let partition = node.partitions.get(&group);
            partition.is_some_and(|it| it.has_committed_members(&keys))
        };
        let held = || self.nodes.values().any(is_held).then_some(());
        until("the members are those that were wanted", held).await;
    }

    /// Stops a broker; its data stays.
    async fn stop(&mut self, id: i32) {
        let node = self.nodes.remove(&id).unwrap();
        node.cluster.stop();
        drop(node.stop);
        node.serving.await.unwrap();
        for partition in node.partitions.into_values() {
            node.groups.close(partition).await.unwrap();
        }
        node.dir.close().unwrap();
    }

    async fn restart(&mut self, id: i32) {
        let listener = Listener::bind("127.0.0.1", self.ports[&id]).await.unwrap();
        self.start_broker(id, listener, Some(ReplicaStart::Existing))
            .await;
    }

    /// A group with one replica, on broker 1; the others have open replicas that are not members.
    async fn start_with_one_replica(&mut self) {
        for id in ALL {
            let mut spec = spec(1, vec![self.keys[&1]]);
            if id != 1 {
                spec.replicas = ALL.map(|id| self.keys[&id]).into();
                spec.start = ReplicaStart::Added;
            }
            let node = self.nodes.get_mut(&id).unwrap();
            let partition = node.groups.open(spec).await.unwrap();
            node.partitions.insert(1, partition);
        }
    }

    /// Opens a replica of another group.
    async fn open(&mut self, id: i32, spec: PartitionSpec) -> Partition {
        let node = self.nodes.get_mut(&id).unwrap();
        let group = spec.group_id;
        let partition = node.groups.open(spec).await.unwrap();
        node.partitions.insert(group, partition.clone());
        partition
    }

    /// Restarts a broker with an empty disk.
    async fn restart_emptied(&mut self, id: i32, directory: u128) {
        let disk = SimDisk::new(1);
        format_log_dir(&disk, Path::new(DATA), Uuid::from_u128(directory));
        self.disks.insert(id, disk);
        self.keys.insert(id, key(id, directory));
        let listener = Listener::bind("127.0.0.1", self.ports[&id]).await.unwrap();
        self.start_broker(id, listener, Some(ReplicaStart::Added))
            .await;
        for node in self.nodes.values() {
            node.cluster.set_peers(self.peers());
        }
    }

    /// The broker that leads a group according to all running brokers.
    async fn leader(&self, group: u64) -> i32 {
        let agreed = || {
            let mut said = self.nodes.values().map(|node| node.cluster.leader(group));
            let first = said.next()??;
            let leads = &self.nodes.get(&first.node.0)?.partitions[&group];
            let all = said.all(|other| other.as_ref() == Some(&first));
            (all && leads.is_leader()).then_some(first.node.0)
        };
        until("a leader that all agree on", agreed).await
    }

    /// Proposes until the record is acknowledged; returns its offset.
    async fn produce(&self, group: u64, value: &str) -> i64 {
        self.append(group, || batch(value)).await
    }

    async fn append(&self, group: u64, batch: impl Fn() -> CheckedBatch) -> i64 {
        let deadline = Instant::now() + DEADLINE;
        loop {
            assert!(Instant::now() < deadline, "nobody takes records");
            for node in self.nodes.values() {
                let partition = &node.partitions[&group];
                match partition.propose(batch(), None).await {
                    Ok(appended) => return appended.base_offset.0,
                    Err(AppendError::NotLeader | AppendError::OutcomeUnknown) => {}
                    Err(error) => panic!("{error}"),
                }
            }
            sleep(Duration::from_millis(5)).await;
        }
    }

    /// Waits until all running brokers have the same entries, all committed, and returns them.
    async fn frames(&self, group: u64) -> Vec<Frame> {
        let same = || {
            let mut logs = self.nodes.values().map(|node| {
                let partition = &node.partitions[&group];
                let state = partition.log().state();
                let first = state.purged.map_or(LogIndex(0), |id| id.index + 1);
                let frames = partition.log().frames(first, state.next_index, usize::MAX);
                let committed = partition.watermarks().high_watermark == state.log_end_offset;
                let frames = frames.ok()?.into_iter().map(|(_, frame)| frame);
                committed.then(|| frames.collect::<Vec<_>>())
            });
            let first = logs.next()??;
            logs.all(|other| other.as_ref() == Some(&first))
                .then_some(first)
        };
        until("all replicas are equal", same).await
    }
}

/// Opens a replica, and retries on temporary errors.
async fn open_with_retries(groups: &RaftGroups, spec: &PartitionSpec) -> Partition {
    let deadline = Instant::now() + DEADLINE;
    loop {
        match groups.open(spec.clone()).await {
            Ok(partition) => return partition,
            Err(error) => assert!(error.is_retriable() && Instant::now() < deadline, "{error}"),
        }
        sleep(Duration::from_millis(20)).await;
    }
}

fn key(id: i32, directory: u128) -> ReplicaKey {
    ReplicaKey {
        node: NodeId(id),
        directory: Uuid::from_u128(directory),
    }
}

fn spec(group: u64, replicas: Vec<ReplicaKey>) -> PartitionSpec {
    PartitionSpec {
        topic: format!("topic{group}").into(),
        partition: 0,
        topic_id: TopicId(Uuid::from_u128(group.into())),
        group_id: group,
        start: ReplicaStart::Created(replicas.clone()),
        replicas,
        config: LogConfig {
            segment_bytes: 16 << 10,
            ..LogConfig::default()
        },
    }
}

fn batch(value: &str) -> CheckedBatch {
    let mut builder = BatchBuilder::new(Compression::None);
    builder.push(1, None, Some(value.as_bytes()), &[]);
    CheckedBatch::trusted(builder.build().unwrap())
}

/// Values of the committed records, in order.
fn values(partition: &Partition) -> Vec<String> {
    let mut values = Vec::new();
    let mut offset = partition.watermarks().log_start_offset;
    loop {
        let read = partition
            .read(offset, 1 << 20, true, FetchIsolation::ReadUncommitted)
            .unwrap();
        if read.records.slices.is_empty() {
            return values;
        }
        offset = read.records.next_offset;
        for slice in read.records.slices {
            for batch in ottla_protocol::records::Batches(slice.bytes) {
                for record in batch.unwrap().records(1 << 20).unwrap() {
                    let value = record.unwrap().value.unwrap();
                    values.push(String::from_utf8(value.to_vec()).unwrap());
                }
            }
        }
    }
}
