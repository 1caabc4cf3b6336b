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

mod compaction;
mod corruption;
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
            me: BrokerIdentity {
                starts: 1,
                cluster_id: "harness".into(),
                node: NodeId(id),
                directory: self.keys[&id].directory,
                incarnation: Uuid::new_v4(),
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

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replicas_are_equal_and_all_brokers_know_leader_and_in_sync_replicas() {
    let harness = ClusterHarness::start(3).await;
    for group in 1..=3 {
        harness.leader(group).await;
        for number in 0..20 {
            assert_eq!(harness.produce(group, &number.to_string()).await, number);
        }
        harness.frames(group).await;
        let in_sync = || {
            let leader = harness.nodes[&1].cluster.leader(group)?;
            (leader.in_sync.len() == 3).then_some(())
        };
        until("all are in sync", in_sync).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stopped_leader_is_replaced_and_returns_as_a_follower() {
    let mut harness = ClusterHarness::start(1).await;
    let mut expected = Vec::new();
    for round in 0..3 {
        let leader = harness.leader(1).await;
        for number in 0..5 {
            let value = format!("{round}-{number}");
            harness.produce(1, &value).await;
            expected.push(value);
        }
        harness.stop(leader).await;
        let value = format!("{round}-without-{leader}");
        harness.produce(1, &value).await;
        expected.push(value);
        assert_ne!(harness.leader(1).await, leader);
        harness.restart(leader).await;
    }
    harness.frames(1).await;
    for (id, node) in &harness.nodes {
        let partition = &node.partitions[&1];
        let log = partition.log().state();
        assert_eq!(values(partition), expected, "node {id}, {log:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_minority_acknowledges_nothing() {
    let mut harness = ClusterHarness::start(1).await;
    harness.produce(1, "before").await;
    let leader = harness.leader(1).await;
    let partition = harness.nodes[&leader].partitions[&1].clone();
    // Also after it was idle for longer than the lease.
    wait_until_lease_expires(&partition).await;
    assert!(partition.confirm_leadership().await);
    let others = ALL.into_iter().filter(|id| *id != leader);
    for id in others.collect::<Vec<_>>() {
        harness.stop(id).await;
    }
    let alone = partition.propose(batch("alone"), None);
    let answer = tokio::time::timeout(Duration::from_secs(2), alone).await;
    assert!(!matches!(answer, Ok(Ok(_))), "{answer:?}");
    assert_eq!(partition.watermarks().high_watermark, Offset(1));
    let resigned = || {
        harness.nodes[&leader]
            .cluster
            .leader(1)
            .is_none()
            .then_some(())
    };
    until("who hears no majority says that it leads no more", resigned).await;
    assert!(!partition.can_serve_as_leader() && !partition.confirm_leadership().await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_that_lags_behind_the_log_start_catches_up_from_a_snapshot() {
    let mut harness = ClusterHarness::start(1).await;
    let leader = harness.leader(1).await;
    let away = ALL.into_iter().find(|id| *id != leader).unwrap();
    harness.produce(1, "first").await;
    harness.frames(1).await;
    harness.stop(away).await;
    let long = "x".repeat(2_000);
    for _ in 0..40 {
        harness.produce(1, &long).await;
    }
    let leader = harness.leader(1).await;
    let partition = &harness.nodes[&leader].partitions[&1];
    partition.delete_records(Offset(35)).await.unwrap();
    assert!(partition.purge().await.unwrap());
    harness.restart(away).await;
    harness.produce(1, "last").await;
    let caught_up = || {
        let replica = &harness.nodes[&away].partitions[&1];
        (replica.watermarks().high_watermark == Offset(42)).then_some(())
    };
    until("the replica has caught up", caught_up).await;
    let replica = &harness.nodes[&away].partitions[&1];
    assert!(replica.watermarks().log_start_offset > Offset(1));
    assert_eq!(values(replica).last().unwrap(), "last");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leadership_is_transferred_on_request() {
    let harness = ClusterHarness::start(1).await;
    let leader = harness.leader(1).await;
    harness.produce(1, "a").await;
    harness.frames(1).await;
    let successor = ALL.into_iter().find(|id| *id != leader).unwrap();
    let partition = &harness.nodes[&leader].partitions[&1];
    partition.transfer_leadership(NodeId(successor)).await;
    let handed = || {
        harness.nodes[&successor].partitions[&1]
            .is_leader()
            .then_some(())
    };
    until("the successor leads", handed).await;
    assert_eq!(harness.produce(1, "b").await, 1);
    harness.frames(1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restarted_replica_that_has_caught_up_takes_over_on_request() {
    let mut harness = ClusterHarness::start(1).await;
    let leader = harness.leader(1).await;
    harness.produce(1, "a").await;
    harness.frames(1).await;
    let successor = ALL.into_iter().find(|id| *id != leader).unwrap();
    harness.stop(successor).await;
    harness.restart(successor).await;
    assert_eq!(harness.leader(1).await, leader);
    let is_heard = || {
        let is_alive = harness.nodes[&leader].cluster.is_alive(NodeId(successor));
        is_alive.then_some(())
    };
    until("it is heard again", is_heard).await;
    let next = &harness.nodes[&successor].partitions[&1];
    let deadline = Instant::now() + DEADLINE;
    while !next.is_leader() {
        assert!(Instant::now() < deadline, "it does not lead");
        // On a busy machine a request may get lost, or another broker may lead.
        for node in harness.nodes.values() {
            let asked = node.partitions[&1].transfer_leadership(NodeId(successor));
            asked.await;
        }
        let asked_at = Instant::now();
        while !next.is_leader() && asked_at.elapsed() < TRANSFER_RETRY_INTERVAL {
            sleep(Duration::from_millis(5)).await;
        }
    }
    assert_eq!(harness.leader(1).await, successor);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_group_grows_from_one_to_three_replicas_and_survives_the_loss_of_the_first() {
    let mut harness = ClusterHarness::start(0).await;
    harness.start_with_one_replica().await;
    assert_eq!(harness.produce(1, "alone").await, 0);
    harness.set_members(1, &ALL);
    harness.wait_for_members(1, &ALL).await;
    assert_eq!(harness.produce(1, "among three").await, 1);
    harness.frames(1).await;
    harness.stop(1).await;
    assert_eq!(harness.produce(1, "without the first").await, 2);
    harness.frames(1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_group_moves_to_other_brokers_and_its_leader_transfers_leadership() {
    let mut harness = ClusterHarness::start(0).await;
    harness.start_with_one_replica().await;
    harness.produce(1, "on the first").await;
    harness.set_members(1, &[2, 3]);
    harness.wait_for_members(1, &[2, 3]).await;
    harness.stop(1).await;
    assert_eq!(harness.produce(1, "on the others").await, 1);
    harness.frames(1).await;
    // Back to one replica, which is the only leader from then on.
    harness.set_members(1, &[3]);
    harness.wait_for_members(1, &[3]).await;
    harness.stop(2).await;
    assert_eq!(harness.produce(1, "on the last").await, 2);
    let last = &harness.nodes[&3].partitions[&1];
    assert_eq!(
        values(last),
        ["on the first", "on the others", "on the last"]
    );
    assert!(last.is_sole_replica());
    harness.stop(3).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_set_by_a_leader_apply_only_in_its_epoch() {
    let harness = ClusterHarness::start(1).await;
    let leader = harness.leader(1).await;
    harness.produce(1, "a").await;
    let epoch = harness.nodes[&leader].partitions[&1].leader_epoch();
    let others: Vec<i32> = ALL.into_iter().filter(|id| *id != leader).collect();
    harness.set_members_while(
        1,
        &others,
        AssignmentValidity::InLeaderEpoch(LeaderEpoch(epoch.0 - 1)),
    );
    harness.wait_for_checks().await;
    assert_eq!(harness.leader(1).await, leader, "it was to hand over");
    // It transfers leadership; no members are planned for its successor's epoch.
    harness.set_members_while(1, &others, AssignmentValidity::InLeaderEpoch(epoch));
    let gone = || (!harness.nodes[&leader].partitions[&1].is_leader()).then_some(());
    until("the leader has handed over", gone).await;
    harness.wait_for_checks().await;
    harness.wait_for_members(1, &ALL).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_on_an_emptied_disk_takes_no_part_until_it_is_added_again() {
    let mut harness = ClusterHarness::start(1).await;
    assert_eq!(harness.produce(1, "before").await, 0);
    harness.frames(1).await;
    harness.stop(3).await;
    assert_eq!(harness.produce(1, "without").await, 1);
    harness.restart_emptied(3, 33).await;
    // It must neither vote nor acknowledge, because it has lost its vote and its log.
    harness.wait_for_checks().await;
    let emptied = harness.nodes[&3].partitions[&1].clone();
    assert_eq!(emptied.log().state().last, None);
    assert!(emptied.log().read_vote().is_none());
    harness.stop(2).await;
    let alone = harness.nodes[&1].partitions[&1].propose(batch("alone"), None);
    let answer = tokio::time::timeout(Duration::from_secs(1), alone).await;
    assert!(!matches!(answer, Ok(Ok(_))), "{answer:?}");
    harness.restart(2).await;
    harness.set_members(1, &ALL);
    harness.wait_for_members(1, &ALL).await;
    let next = harness.produce(1, "taken in").await;
    harness.frames(1).await;
    harness.stop(1).await;
    assert_eq!(harness.produce(1, "the two").await, next + 1);
    harness.frames(1).await;
    assert_eq!(
        values(&harness.nodes[&3].partitions[&1])[..2],
        ["before", "without"]
    );
}
