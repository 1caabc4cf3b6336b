//! Topics and partitions, as recorded in the metadata log.

use std::sync::Arc;

use ottla_protocol::extensions::links::SET_ASIDE;
use ottla_protocol::extensions::recovery::{BackupContinuation, ForcedLeader};
use ottla_protocol::types::{NodeId, Offset, TopicId};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::{Configs, TopicPartitions};
use crate::config::{ConfigType, ConfigValue};

/// A topic: its id, its partitions and its configuration overrides.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicImage {
    /// Unique: a topic that is deleted and created again gets another id.
    pub id: TopicId,
    pub name: Arc<str>,
    pub partitions: TopicPartitions,
    /// Configuration overrides, unparsed.
    pub configs: Arc<Configs>,
    /// `None` if it began empty.
    pub origin: Option<Arc<TopicOrigin>>,
}

/// What a clone or a restored topic began with. The first of a partition's initial members founds its log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicOrigin {
    /// It came from the object store, and not from the first of its sources.
    pub is_restored: bool,
    /// The topics whose objects it may share: the one that it is a clone of, that one's source, and so on.
    pub sources: Vec<TopicId>,
    /// By partition. Those that were added later began empty.
    pub end_offsets: Vec<Offset>,
}

impl TopicOrigin {
    pub fn end_offset(&self, partition: i32) -> Option<Offset> {
        self.end_offsets
            .get(usize::try_from(partition).ok()?)
            .copied()
    }
}

/// A partition: the brokers that host its replicas, and its Raft group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionRegistration {
    /// The brokers that host a replica, the preferred leader first. Those to be removed come last.
    pub replicas: Vec<NodeId>,
    /// The log directory of each replica, in the same order.
    pub directories: Vec<Uuid>,
    /// The Raft group id; never reused for another partition.
    pub group_id: u64,
    /// The replicas and the witness at creation, each with its log directory: only these may bootstrap the Raft
    /// group.
    pub initial_members: Vec<(NodeId, Uuid)>,
    /// Replicas that are being added: their logs start empty and are copied from the leader.
    pub adding: Vec<NodeId>,
    /// Replicas to be removed once the others host the partition.
    pub removing: Vec<NodeId>,
    /// Replicas that may be empty although they are not being added: their log directory was
    /// replaced, or they were to be removed before they had caught up.
    pub possibly_empty: Vec<NodeId>,
    /// Whether the replication factor grows with the number of brokers, because the topic was
    /// created without an explicit one.
    pub auto_replication_factor: bool,
    /// Whether the cluster chose the replicas, and not an administrator.
    pub is_placed_automatically: bool,
    /// The balancer's move that led to these replicas, if it was one.
    pub last_move: Option<Arc<BalanceMove>>,
    /// One if there are two replicas and a third broker; two while it is replaced.
    pub witnesses: Vec<Witness>,
    /// Set from an unclean election until all members have caught up with its leader.
    pub forced_leader: Option<Arc<ForcedLeader>>,
    /// Set from a recovery until the leader has loaded the backup, and has written a manifest of its own.
    pub continuation: Option<Arc<BackupContinuation>>,
}

/// A voter of a partition's Raft group that has no records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Witness {
    pub broker: NodeId,
    pub directory: Uuid,
    /// It has not been reported as a voter yet, and may start empty.
    pub is_new: bool,
    pub is_being_removed: bool,
}

/// When and why the balancer moved a replica or the preferred leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BalanceMove {
    pub time_ms: i64,
    pub explanation: String,
}

/// Kafka's id for the directory of a replica whose log is lost. The replica has lost its vote too, so it is removed from
/// its Raft group before it starts empty.
pub const LOST_DIRECTORY: Uuid = Uuid::from_u128(1);

impl TopicImage {
    /// `remote.storage.enable`, for which brokers have no default.
    pub fn is_tiered(&self) -> bool {
        self.configs.get("remote.storage.enable").is_some_and(|it| {
            ConfigValue::parse(ConfigType::Boolean, it) == Ok(ConfigValue::Boolean(true))
        })
    }

    /// Whether it has records that a link has set aside. Such a topic cannot grow, counts toward no limit of a tenant, and
    /// matches no subscription.
    pub fn is_set_aside(&self) -> bool {
        self.configs.contains_key(SET_ASIDE)
    }

    /// Whether the topic is tiered or has been. Switching tiering off requires `remote.log.delete.on.disable`.
    pub(crate) fn may_have_objects(&self) -> bool {
        let keys = ["remote.storage.enable", "remote.log.delete.on.disable"];
        keys.iter().any(|key| self.configs.contains_key(*key))
    }

    /// The replication factor; the topic's creation gives all partitions the same.
    pub fn replication_factor(&self) -> usize {
        self.partitions
            .first()
            .map_or(0, |partition| partition.target_members().count())
    }

    pub fn partition(&self, number: i32) -> Option<&PartitionRegistration> {
        self.partitions.get(usize::try_from(number).ok()?)
    }
}

impl PartitionRegistration {
    pub fn new(
        replicas: Vec<NodeId>,
        directories: Vec<Uuid>,
        group_id: u64,
    ) -> PartitionRegistration {
        let members = replicas.iter().copied().zip(directories.iter().copied());
        PartitionRegistration {
            initial_members: members.collect(),
            replicas,
            directories,
            group_id,
            adding: Vec::new(),
            removing: Vec::new(),
            possibly_empty: Vec::new(),
            auto_replication_factor: false,
            is_placed_automatically: false,
            last_move: None,
            witnesses: Vec::new(),
            forced_leader: None,
            continuation: None,
        }
    }

    /// The replicas, each with its log directory, as members of the Raft group.
    pub fn members(&self) -> impl Iterator<Item = (NodeId, Uuid)> {
        let directories = self.directories.iter().copied();
        self.replicas.iter().copied().zip(directories)
    }

    /// The replicas after the reassignment, the preferred leader first.
    pub fn target_members(&self) -> impl Iterator<Item = (NodeId, Uuid)> {
        self.members()
            .filter(|(node, _)| !self.removing.contains(node))
    }

    /// The members that the Raft group is to have next: the target replicas without lost ones, then the witness.
    pub fn target_voters(&self) -> Vec<(NodeId, Uuid)> {
        let is_intact = |(_, directory): &(NodeId, Uuid)| *directory != LOST_DIRECTORY;
        let mut voters: Vec<_> = self.target_members().filter(is_intact).collect();
        if voters.is_empty() {
            voters.extend(self.members().filter(is_intact));
        }
        voters.extend(self.witness().map(|it| (it.broker.witness(), it.directory)));
        voters
    }

    /// The witness that is to stay.
    pub fn witness(&self) -> Option<&Witness> {
        self.witnesses.iter().find(|it| !it.is_being_removed)
    }

    /// The witness with this id among the members of the Raft group.
    fn witness_as(&self, member: NodeId) -> Option<&Witness> {
        self.witnesses
            .iter()
            .find(|it| it.broker.witness() == member)
    }

    /// Whether a target replica is lost, and another one can rebuild it.
    pub fn has_replica_to_rebuild(&self) -> bool {
        self.target_members()
            .any(|(_, directory)| directory == LOST_DIRECTORY)
            && self.directories.iter().any(|it| *it != LOST_DIRECTORY)
    }

    /// Whether the replicas still differ from their target. Also true while a replica that lost its
    /// data is being rebuilt.
    pub fn is_changing_replicas(&self) -> bool {
        self.is_being_reassigned()
            || !self.possibly_empty.is_empty()
            || self.has_replica_to_rebuild()
    }

    pub fn is_being_reassigned(&self) -> bool {
        !(self.adding.is_empty() && self.removing.is_empty())
    }

    /// Whether replicas or witnesses still differ from their target.
    pub fn is_changing_members(&self) -> bool {
        self.is_changing_replicas()
            || self.forced_leader.is_some()
            || self
                .witnesses
                .iter()
                .any(|it| it.is_new || it.is_being_removed)
    }

    /// The replicas that the balancer is adding.
    pub fn added_by_balancer(&self) -> &[NodeId] {
        match self.last_move {
            Some(_) => &self.adding,
            None => &[],
        }
    }

    /// Whether a member's log may start empty; it is then copied from the leader.
    pub fn may_begin_empty(&self, node: NodeId) -> bool {
        self.adding.contains(&node)
            || self.possibly_empty.contains(&node)
            || self.witness_as(node).is_some_and(|it| it.is_new)
    }

    /// The partition after its reassignment is complete.
    #[must_use]
    pub fn after_reassignment(&self) -> PartitionRegistration {
        let (replicas, directories) = self.target_members().unzip();
        let witness = self.witness().map(|it| Witness {
            is_new: false,
            ..*it
        });
        PartitionRegistration {
            replicas,
            directories,
            adding: Vec::new(),
            removing: Vec::new(),
            possibly_empty: Vec::new(),
            witnesses: witness.into_iter().collect(),
            forced_leader: None,
            ..self.clone()
        }
    }

    /// The log directory of this member of the Raft group, if it is one.
    pub fn directory(&self, node: NodeId) -> Option<Uuid> {
        if let Some(witness) = self.witness_as(node) {
            return Some(witness.directory);
        }
        let at = self.replicas.iter().position(|replica| *replica == node)?;
        self.directories.get(at).copied()
    }
}
