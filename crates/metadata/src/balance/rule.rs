//! The placement rule, for every replica that has to be added to a partition.
//!
//! A new replica goes to the rack with the fewest replicas of its partition. There it goes to a broker that has room for it
//! beside all other moves, whose disks stay near the mean usage, that has the fewest replicas of the topic, and then the
//! fewest of all. If that rack has no room, the plan fails: another rack would lower the tolerance of failures.
//! A broker that has reached its `ottla.replicas.max` gets no replica.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use ottla_protocol::types::NodeId;

use super::model::ClusterModel;

/// Why a plan cannot be carried out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PlacementFailure {
    /// Every broker that may get replicas has one of a partition of these topics already.
    TooFewBrokers { topics: BTreeSet<String> },
    /// A broker would be needed that has reached its `ottla.replicas.max`.
    TooManyReplicas { broker: NodeId },
    /// The plan needs more than the room on this disk.
    NoRoom {
        broker: NodeId,
        path: String,
        missing_bytes: u64,
    },
}

impl ClusterModel<'_> {
    /// The best broker for a new replica of a partition, which replaces the one on `replaced` if there is one. It may lack room.
    pub(super) fn best_broker(&self, at: usize, replaced: NodeId) -> Option<NodeId> {
        let (partition, usage_max) = (&self.partitions[at], self.usage_max());
        let (topic, bytes) = (&self.topics[partition.topic], partition.load.size_bytes);
        let brokers = self.brokers.iter();
        let able =
            brokers.filter(|(node, it)| it.takes_replica() && !partition.replicas.contains(node));
        let best = able.min_by_key(|(node, it)| {
            (
                self.rack_mates(at, **node, replaced),
                it.missing_bytes(bytes),
                it.usage_with(bytes).saturating_sub(usage_max),
                topic.share(**node).replicas,
                it.replicas,
            )
        });
        best.map(|(node, _)| *node)
    }

    /// Moves these partitions to the brokers that an administrator has named.
    ///
    /// # Errors
    /// A disk has too little room.
    pub fn assign(
        &mut self,
        moves: impl IntoIterator<Item = (usize, Vec<NodeId>)>,
    ) -> Result<(), PlacementFailure> {
        let mut targets = BTreeSet::new();
        for (at, replicas) in moves {
            let old = &self.partitions[at].replicas;
            targets.extend(replicas.iter().filter(|it| !old.contains(it)));
            self.set_replicas(at, replicas);
        }
        self.check_room(targets)
    }

    /// Moves all replicas off these brokers. Each new replica takes the position of the one that it replaces, so that
    /// preferred leaders spread too. Returns the positions of the partitions that change, in order.
    ///
    /// # Errors
    /// See [`PlacementFailure`].
    pub fn vacate(&mut self, leaving: &BTreeSet<NodeId>) -> Result<Vec<usize>, PlacementFailure> {
        for (_, broker) in self.brokers.iter_mut().filter(|it| leaving.contains(it.0)) {
            (broker.is_open, broker.is_staying) = (false, false);
        }
        let is_leaving = |node: &NodeId| leaving.contains(node);
        let all = 0..self.partitions.len();
        let hosted = all.filter(|at| self.partitions[*at].replicas.iter().any(is_leaving));
        self.add_replicas(hosted.collect(), |replicas| {
            replicas.iter().position(is_leaving)
        })
    }

    /// Gives these partitions another number of replicas. One that is not in sync is removed first, and the preferred leader
    /// last. Among the others, one that shares its rack goes first, and then the one on the broker with the most.
    ///
    /// # Errors
    /// See [`PlacementFailure`].
    pub fn change_factor(
        &mut self,
        partitions: Vec<usize>,
        factor: usize,
        is_in_sync: impl Fn(usize, NodeId) -> bool,
    ) -> Result<Vec<usize>, PlacementFailure> {
        for at in partitions.iter().copied() {
            while self.partitions[at].replicas.len() > factor {
                let partition = &self.partitions[at];
                let mut replicas = partition.replicas.clone();
                let worst = replicas.iter().copied().max_by_key(|node| {
                    (
                        !is_in_sync(at, *node),
                        *node != replicas[0],
                        self.rack_mates(at, *node, *node),
                        self.topics[partition.topic].share(*node).replicas,
                        self.brokers.get(node).map(|it| it.replicas),
                    )
                });
                replicas.retain(|it| Some(*it) != worst);
                self.set_replicas(at, replicas);
            }
        }
        self.add_replicas(partitions, |replicas| {
            Some(replicas.len()).filter(|it| *it < factor)
        })
    }

    /// `next` returns the position of the next new replica, which can be after the last one. Large partitions are placed
    /// first, while there is still room for them.
    fn add_replicas(
        &mut self,
        partitions: Vec<usize>,
        next: impl Fn(&[NodeId]) -> Option<usize>,
    ) -> Result<Vec<usize>, PlacementFailure> {
        let mut by_size = partitions.clone();
        by_size.sort_by_key(|at| Reverse(self.partitions[*at].load.size_bytes));
        let (mut targets, mut topics) = (BTreeSet::new(), BTreeSet::new());
        for at in by_size {
            while let Some(position) = next(&self.partitions[at].replicas) {
                let mut replicas = self.partitions[at].replicas.clone();
                let replaced = (position < replicas.len()).then(|| replicas.remove(position));
                let Some(best) = self.best_broker(at, replaced.unwrap_or(NodeId::NONE)) else {
                    let mut brokers = self.brokers.iter();
                    let full = brokers.find(|(node, it)| {
                        it.is_open && !replicas.contains(node) && Some(**node) != replaced
                    });
                    if let Some((broker, _)) = full {
                        return Err(PlacementFailure::TooManyReplicas { broker: *broker });
                    }
                    topics.insert(self.partitions[at].topic.to_owned());
                    break;
                };
                replicas.insert(position, best);
                targets.insert(best);
                self.set_replicas(at, replicas);
            }
        }
        if !topics.is_empty() {
            return Err(PlacementFailure::TooFewBrokers { topics });
        }
        self.check_room(targets).map(|()| partitions)
    }

    /// Fails for the disk that lacks the most. The space of the replicas that move away is not free in time, so it does not count.
    fn check_room(&self, targets: BTreeSet<NodeId>) -> Result<(), PlacementFailure> {
        let brokers = self.brokers.iter().filter(|it| targets.contains(it.0));
        // A disk that was short before may have got nothing.
        let disks = brokers.flat_map(|(node, it)| it.reserved_disks().map(|disk| (*node, disk)));
        match disks.min_by_key(|(_, disk)| disk.room_bytes) {
            Some((broker, disk)) if disk.room_bytes < 0 => Err(PlacementFailure::NoRoom {
                broker,
                path: disk.path.clone(),
                missing_bytes: disk.room_bytes.unsigned_abs(),
            }),
            _ => Ok(()),
        }
    }
}
