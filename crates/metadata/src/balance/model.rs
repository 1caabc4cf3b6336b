//! The cluster as the planner sees it: as it will be when all reassignments are complete and preferred leaders lead.
//!
//! A broker's load is the bytes that it receives and sends in a second. Each replica receives what is produced; the
//! leader also sends that to each follower, and serves the consumers.
//!
//! A broker's usage is the size of its replicas, in millionths of the size of its disks. Other files do not count, so only
//! moves change it. They do count for the room on a disk.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use ottla_protocol::types::NodeId;
use serde::{Deserialize, Serialize};

/// A usage of one percent.
pub(super) const PERCENT: u64 = 10_000;
/// No move that could be left out takes a broker's usage further above the mean.
const USAGE_TOLERANCE: u64 = 5 * PERCENT;

/// What was measured of a partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PartitionLoad {
    pub produced_bytes_per_second: u64,
    pub fetched_bytes_per_second: u64,
    pub size_bytes: u64,
}

/// A log directory that may get new logs. It travels between brokers as JSON.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskModel {
    pub path: String,
    /// The size of its volume; 0 if it is unknown.
    pub total_bytes: u64,
    /// The free space that copies may take. It is negative if the disk is short of space.
    pub room_bytes: i64,
}

#[derive(Clone, Debug, Default)]
pub struct BrokerModel<'a> {
    pub(super) rack: Option<&'a str>,
    /// Whether it is up, and is to keep its replicas.
    pub(super) is_staying: bool,
    /// Whether it may get replicas.
    pub(super) is_open: bool,
    /// Its `ottla.replicas.max`; 0 if it is unknown.
    replicas_max: u32,
    /// Without any, its space is unknown, and counts as unlimited.
    pub(super) disks: Vec<DiskModel>,
    /// The positions of the disks that get new replicas.
    reserved: BTreeSet<usize>,
    /// The size of the replicas that are moving away.
    pub(super) freed_bytes: u64,
    pub(super) load: u64,
    pub(super) replicas: u64,
    pub(super) leaders: u64,
    pub(super) size_bytes: u64,
}

impl<'a> BrokerModel<'a> {
    pub fn new(rack: Option<&'a str>, is_open: bool, disks: Vec<DiskModel>) -> BrokerModel<'a> {
        BrokerModel {
            rack,
            is_staying: is_open,
            is_open,
            disks,
            ..BrokerModel::default()
        }
    }

    pub fn with_replicas_max(self, replicas_max: u32) -> BrokerModel<'a> {
        BrokerModel {
            replicas_max,
            ..self
        }
    }

    /// Whether it may get another replica, and has the memory for it.
    pub(super) fn takes_replica(&self) -> bool {
        self.is_open && (self.replicas_max == 0 || self.replicas < self.replicas_max.into())
    }

    /// A log cannot be split, so a new replica goes to this disk.
    pub(super) fn roomiest_disk(&self) -> Option<&DiskModel> {
        self.disks.iter().max_by_key(|it| it.room_bytes)
    }

    pub(super) fn reserved_disks(&self) -> impl Iterator<Item = &DiskModel> {
        self.reserved.iter().map(|at| &self.disks[*at])
    }

    /// How much room it lacks for so many bytes more.
    pub(super) fn missing_bytes(&self, bytes: u64) -> u64 {
        let room = self.roomiest_disk().map_or(i64::MAX, |it| it.room_bytes);
        u64::try_from(i128::from(bytes) - i128::from(room)).unwrap_or(0)
    }

    pub(super) fn total_bytes(&self) -> u128 {
        self.disks.iter().map(|it| u128::from(it.total_bytes)).sum()
    }

    /// Its usage with so many bytes more.
    pub(super) fn usage_with(&self, bytes: u64) -> u64 {
        usage(self.size_bytes.saturating_add(bytes), self.total_bytes())
    }
}

fn usage(bytes: u64, total_bytes: u128) -> u64 {
    let share = (u128::from(bytes) * u128::from(100 * PERCENT)).checked_div(total_bytes);
    share.map_or(0, |it| u64::try_from(it).unwrap_or(u64::MAX))
}

#[derive(Clone, Debug, Default)]
pub struct PartitionModel<'a> {
    pub topic: &'a str,
    pub number: i32,
    /// The preferred leader first.
    pub replicas: Vec<NodeId>,
    pub load: PartitionLoad,
    /// Whether a majority of its voters is up, it has a leader, and it is not moving.
    pub can_move: bool,
    /// It is the balancer's to place.
    pub is_free: bool,
}

impl PartitionModel<'_> {
    /// What the replica at this position adds to its broker's load.
    pub(super) fn load_at(&self, position: usize) -> u64 {
        let load = self.load;
        match position {
            0 => {
                load.produced_bytes_per_second * self.replicas.len() as u64
                    + load.fetched_bytes_per_second
            }
            _ => load.produced_bytes_per_second,
        }
    }
}

/// What a broker has of one topic.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct TopicShare {
    pub(super) replicas: u64,
    pub(super) size_bytes: u64,
}

#[derive(Clone, Debug, Default)]
pub(super) struct TopicModel {
    pub(super) partitions: Range<usize>,
    pub(super) shares: BTreeMap<NodeId, TopicShare>,
}

impl TopicModel {
    pub(super) fn share(&self, node: NodeId) -> TopicShare {
        self.shares.get(&node).copied().unwrap_or_default()
    }
}

/// What a broker hands to another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MoveKind {
    /// Its replica, with the leadership if it has that.
    Replica,
    /// The leadership; the other one has a replica.
    Leadership,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct CandidateMove {
    /// The partition's position in the model.
    pub(super) partition: usize,
    pub(super) kind: MoveKind,
    pub(super) from: NodeId,
    pub(super) to: NodeId,
    /// The load that changes brokers.
    pub(super) load: u64,
    /// The bytes that are copied.
    pub(super) size_bytes: u64,
}

#[derive(Clone, Debug)]
pub struct ClusterModel<'a> {
    pub(super) brokers: BTreeMap<NodeId, BrokerModel<'a>>,
    pub(super) partitions: Vec<PartitionModel<'a>>,
    pub(super) topics: BTreeMap<&'a str, TopicModel>,
    /// What may be produced in a second to further partitions that move: their new replicas have to catch up.
    pub(super) inflow_left: u64,
    pub(super) moves_leaders: bool,
}

impl<'a> ClusterModel<'a> {
    pub fn new(brokers: BTreeMap<NodeId, BrokerModel<'a>>) -> ClusterModel<'a> {
        ClusterModel {
            brokers,
            partitions: Vec::new(),
            topics: BTreeMap::new(),
            inflow_left: u64::MAX,
            moves_leaders: false,
        }
    }

    /// The partitions of a topic have to be added one after the other.
    pub fn add(&mut self, partition: PartitionModel<'a>) {
        let at = self.partitions.len();
        let topic = self.topics.entry(partition.topic).or_insert(TopicModel {
            partitions: at..at,
            shares: BTreeMap::new(),
        });
        assert_eq!(
            topic.partitions.end, at,
            "a topic's partitions are together"
        );
        topic.partitions.end += 1;
        self.partitions.push(partition);
        self.count(at, u64::saturating_add);
    }

    pub fn partitions(&self) -> &[PartitionModel<'a>] {
        &self.partitions
    }

    /// Sets aside the space that a new replica still needs.
    pub fn reserve(&mut self, node: NodeId, bytes: u64) {
        let Some(broker) = self.brokers.get_mut(&node) else {
            return;
        };
        let disks = broker.disks.iter_mut().enumerate();
        if let Some((at, disk)) = disks.max_by_key(|(_, it)| it.room_bytes) {
            disk.room_bytes = disk.room_bytes.saturating_sub_unsigned(bytes);
            broker.reserved.insert(at);
        }
    }

    /// Adds a partition to the figures of its brokers, or subtracts it.
    fn count(&mut self, partition: usize, change: fn(u64, u64) -> u64) {
        let partition = &self.partitions[partition];
        let topic = self.topics.entry(partition.topic).or_default();
        for (position, node) in partition.replicas.iter().enumerate() {
            let share = topic.shares.entry(*node).or_default();
            share.replicas = change(share.replicas, 1);
            share.size_bytes = change(share.size_bytes, partition.load.size_bytes);
            if let Some(broker) = self.brokers.get_mut(node) {
                broker.load = change(broker.load, partition.load_at(position));
                broker.replicas = change(broker.replicas, 1);
                broker.leaders = change(broker.leaders, u64::from(position == 0));
                broker.size_bytes = change(broker.size_bytes, partition.load.size_bytes);
            }
        }
    }

    /// Starts to move a partition to these brokers, whether or not they have room.
    pub(super) fn set_replicas(&mut self, at: usize, replicas: Vec<NodeId>) {
        self.count(at, u64::saturating_sub);
        let partition = &mut self.partitions[at];
        partition.can_move = false;
        let old = std::mem::replace(&mut partition.replicas, replicas.clone());
        let load = partition.load;
        for node in replicas.iter().filter(|it| !old.contains(it)) {
            self.reserve(*node, load.size_bytes);
            let inflow = load.produced_bytes_per_second;
            self.inflow_left = self.inflow_left.saturating_sub(inflow);
        }
        for node in old.iter().filter(|it| !replicas.contains(it)) {
            self.expect_freed(*node, load.size_bytes);
        }
        self.count(at, u64::saturating_add);
    }

    pub(super) fn expect_freed(&mut self, node: NodeId, bytes: u64) {
        if let Some(broker) = self.brokers.get_mut(&node) {
            broker.freed_bytes = broker.freed_bytes.saturating_add(bytes);
        }
    }

    pub(super) fn apply(&mut self, step: CandidateMove) {
        let swapped = |node: &NodeId| match *node {
            node if node == step.from => step.to,
            node if node == step.to => step.from,
            node => node,
        };
        let replicas = self.partitions[step.partition].replicas.iter();
        self.set_replicas(step.partition, replicas.map(swapped).collect());
    }

    /// The brokers among which replicas are spread.
    pub(super) fn staying(&self) -> impl Iterator<Item = (NodeId, &BrokerModel<'a>)> {
        let all = self.brokers.iter().map(|(node, it)| (*node, it));
        all.filter(|(_, it)| it.is_staying)
    }

    /// The mean of a figure over those brokers.
    pub(super) fn mean(&self, figure: impl Fn(NodeId, &BrokerModel<'_>) -> u64) -> u64 {
        let sum: u64 = self.staying().map(|(node, it)| figure(node, it)).sum();
        sum / self.staying().count().max(1) as u64
    }

    /// The usage of all their disks together.
    pub(super) fn mean_usage(&self) -> u64 {
        let known = || self.staying().filter(|(_, it)| it.total_bytes() > 0);
        let bytes = known().map(|(_, it)| it.size_bytes).sum();
        usage(bytes, known().map(|(_, it)| it.total_bytes()).sum())
    }

    /// The highest usage to which the balancer fills a broker by its own choice.
    pub(super) fn usage_max(&self) -> u64 {
        self.mean_usage().saturating_add(USAGE_TOLERANCE)
    }

    /// How many replicas of the partition, apart from the one on `except`, are in the rack of `node`.
    pub(super) fn rack_mates(&self, partition: usize, node: NodeId, except: NodeId) -> usize {
        let rack = |node: &NodeId| self.brokers.get(node).and_then(|it| it.rack);
        let replicas = self.partitions[partition].replicas.iter();
        let others = replicas.filter(|it| **it != except && rack(&node).is_some());
        others.filter(|other| rack(other) == rack(&node)).count()
    }

    /// Whether a partition is spread over its racks at least as well after a move.
    pub(super) fn keeps_racks(&self, step: &CandidateMove) -> bool {
        let mates = |node| self.rack_mates(step.partition, node, step.from);
        mates(step.to) <= mates(step.from)
    }

    /// The move of the replica that `from` has of a partition.
    pub(super) fn replica_move(&self, at: usize, from: NodeId, to: NodeId) -> CandidateMove {
        let partition = &self.partitions[at];
        CandidateMove {
            partition: at,
            kind: MoveKind::Replica,
            from,
            to,
            load: partition.load_at(usize::from(partition.replicas[0] != from)),
            size_bytes: partition.load.size_bytes,
        }
    }

    /// The ways in which the balancer may move a replica without being told to: without leaving the partition in fewer
    /// racks, and to a broker that has room for it twice.
    pub(super) fn copies(&self, at: usize, from: NodeId) -> impl Iterator<Item = CandidateMove> {
        let it = &self.partitions[at];
        let may_copy = it.can_move
            && it.is_free
            && it.replicas.contains(&from)
            && it.load.produced_bytes_per_second <= self.inflow_left;
        let needed_bytes = it.load.size_bytes.saturating_mul(2);
        let brokers = self.brokers.iter().take_while(move |_| may_copy);
        let able = brokers.filter(move |(to, broker)| {
            broker.takes_replica()
                && broker.missing_bytes(needed_bytes) == 0
                && !it.replicas.contains(to)
        });
        able.map(move |(to, _)| self.replica_move(at, from, *to))
            .filter(|step| self.keeps_racks(step))
    }

    /// Whether the target of a move stays within [`ClusterModel::usage_max`].
    pub(super) fn keeps_usage(&self, step: &CandidateMove, usage_max: u64) -> bool {
        step.kind == MoveKind::Leadership
            || self.brokers[&step.to].usage_with(step.size_bytes) <= usage_max
    }

    /// Whether a move brings the two brokers' numbers of replicas of its topic closer, or only swaps them.
    pub(super) fn keeps_topic_spread(&self, step: &CandidateMove) -> bool {
        let topic = &self.topics[self.partitions[step.partition].topic];
        step.kind == MoveKind::Leadership
            || topic.share(step.to).replicas < topic.share(step.from).replicas
    }

    /// All that a broker can hand over.
    pub(super) fn moves_from(&self, from: NodeId) -> impl Iterator<Item = CandidateMove> {
        let hosted = self.partitions.iter().enumerate();
        let hosted =
            hosted.filter(move |(_, it)| it.can_move && it.is_free && it.replicas.contains(&from));
        hosted.flat_map(move |(partition, it)| {
            let leads = self.moves_leaders && it.replicas[0] == from;
            let is_staying = |to: &&NodeId| self.brokers.get(to).is_some_and(|it| it.is_staying);
            let followers = it.replicas[1..].iter().filter(move |_| leads);
            let transfers = followers.filter(is_staying).map(move |to| CandidateMove {
                partition,
                kind: MoveKind::Leadership,
                from,
                to: *to,
                load: it.load_at(0) - it.load_at(1),
                size_bytes: 0,
            });
            transfers.chain(self.copies(partition, from))
        })
    }
}
