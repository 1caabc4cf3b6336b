//! Preferred leader election: the preferred replica of a partition is the first one in its metadata.
//!
//! After failures other replicas lead, and some brokers lead more than their share. Each leader transfers leadership
//! to the preferred replica, periodically (`auto.leader.rebalance.enable`) or when a client requests it
//! (ElectLeaders). [`plan_election`] is a pure function. The periodic check passes over a preferred replica whose disk is
//! slow, or was slow or stalled a short while ago, and one whose broker comes and goes.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use ottla_metadata::image::{MetadataImage, PartitionRegistration};
use ottla_protocol::{ErrorCode, NodeId};
use ottla_replication::cluster::{Cluster, GroupLeader};
use tokio::time::{Instant, interval, timeout_at};

use crate::metadata_cache::MetadataCache;

/// The logger of this file, by which users set its level.
const LOGGER: &str = "ottla_broker::preferred_leader";

/// What is necessary for the preferred replica to lead.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ElectionPlan {
    NotNeeded,
    /// The preferred replica is not alive or not in sync, or there is no leader that could hand over.
    Unavailable,
    /// The leader has to transfer leadership to the preferred replica.
    TransferLeadership {
        leader: NodeId,
        successor: NodeId,
    },
}

/// What is necessary for this partition with its current leader.
pub(crate) fn plan_election(
    partition: &PartitionRegistration,
    leader: Option<&GroupLeader>,
) -> ElectionPlan {
    let preferred = partition.replicas.first();
    match (preferred, leader) {
        (Some(preferred), Some(leader)) if leader.node == *preferred => ElectionPlan::NotNeeded,
        (Some(preferred), Some(leader)) if leader.in_sync.contains(preferred) => {
            ElectionPlan::TransferLeadership {
                leader: leader.node,
                successor: *preferred,
            }
        }
        _ => ElectionPlan::Unavailable,
    }
}

/// The deadlines of an election.
#[derive(Clone, Copy, Debug)]
pub struct ElectionDeadlines {
    /// For a preferred replica that is not in sync: one that was just added, or was silent for a moment, soon will be.
    pub in_sync_deadline: Instant,
    pub deadline: Instant,
}

/// Makes the preferred replica the leader of a partition, if that is possible in time.
pub async fn elect(
    peers: &Cluster,
    partition: &PartitionRegistration,
    patience: ElectionDeadlines,
) -> Result<(), ErrorCode> {
    let group = partition.group_id;
    let mut moves = peers.leaders().watch();
    let mut is_requested = false;
    loop {
        moves.mark_unchanged();
        let leader = peers.leader(group);
        match plan_election(partition, leader.as_ref()) {
            ElectionPlan::NotNeeded if is_requested => return Ok(()),
            ElectionPlan::NotNeeded => return Err(ErrorCode::ElectionNotNeeded),
            ElectionPlan::Unavailable => {}
            ElectionPlan::TransferLeadership { .. } if is_requested => {}
            ElectionPlan::TransferLeadership { leader, successor } => {
                is_requested = true;
                let requested = peers
                    .request_leadership_transfer(leader, group, successor)
                    .await;
                requested.map_err(|_| ErrorCode::PreferredLeaderNotAvailable)?;
                continue;
            }
        }
        let deadline = if is_requested {
            patience.deadline
        } else {
            patience.in_sync_deadline.min(patience.deadline)
        };
        if timeout_at(deadline, moves.changed()).await.is_err() {
            return Err(ErrorCode::PreferredLeaderNotAvailable);
        }
    }
}

/// Periodically transfers leadership to preferred replicas.
pub struct LeaderBalancer {
    pub node_id: NodeId,
    /// The cluster metadata.
    pub metadata_cache: Arc<MetadataCache>,
    pub peers: Arc<Cluster>,
    /// `leader.imbalance.check.interval.seconds`.
    pub interval: Duration,
}

/// Partitions whose leadership is transferred at a time; each is unavailable for a few milliseconds.
const HANDED_OVER_AT_ONCE: usize = 50;
/// How long the transfers of one such batch may take.
const ROUND_MAX: Duration = Duration::from_secs(5);

impl LeaderBalancer {
    /// Checks all partitions at every interval, forever.
    pub fn run(self) -> BoxFuture<'static, ()> {
        Box::pin(self.run_loop())
    }

    async fn run_loop(self) {
        let mut ticks = interval(self.interval);
        // The first tick fires immediately.
        ticks.tick().await;
        loop {
            ticks.tick().await;
            let image = self.metadata_cache.current();
            let mut partitions =
                led_instead_of_preferred(&image, self.node_id, |group| self.peers.leader(group));
            partitions.retain(|partition| {
                let condition = |it: NodeId| self.peers.replica_condition(it, partition.group_id);
                let is_well = |it: &NodeId| self.peers.is_steady(*it) && condition(*it).is_none();
                partition.replicas.first().is_some_and(is_well)
            });
            if !partitions.is_empty() {
                tracing::info!(
                    target: LOGGER,
                    partitions = partitions.len(),
                    "Transferring leadership to preferred replicas"
                );
            }
            for some in partitions.chunks(HANDED_OVER_AT_ONCE) {
                let until = Instant::now() + ROUND_MAX;
                let patience = ElectionDeadlines {
                    in_sync_deadline: until,
                    deadline: until,
                };
                let handing = some
                    .iter()
                    .map(|partition| elect(&self.peers, partition, patience));
                // Transfers that fail are tried again at the next interval.
                futures::future::join_all(handing).await;
            }
        }
    }
}

/// The partitions that this broker leads although their preferred replica could.
fn led_instead_of_preferred(
    image: &MetadataImage,
    me: NodeId,
    leader_of: impl Fn(u64) -> Option<GroupLeader>,
) -> Vec<&PartitionRegistration> {
    let partitions = image.topics().flat_map(|topic| &topic.partitions);
    let should_transfer = |partition: &&PartitionRegistration| {
        let leader = leader_of(partition.group_id);
        match plan_election(partition, leader.as_ref()) {
            ElectionPlan::TransferLeadership { leader, successor } => {
                let successor_is_active = image.broker(successor).is_some_and(|it| it.is_active());
                leader == me && successor_is_active
            }
            ElectionPlan::NotNeeded | ElectionPlan::Unavailable => false,
        }
    };
    partitions.filter(should_transfer).collect()
}

#[cfg(test)]
mod tests {
    use ottla_protocol::LeaderEpoch;
    use uuid::Uuid;

    use super::*;

    #[test]
    fn the_preferred_replica_leads_if_it_is_in_sync() {
        let replicas = vec![NodeId(2), NodeId(1)];
        let partition = PartitionRegistration::new(replicas, vec![Uuid::nil(); 2], 7);
        let of = |node: i32, in_sync: &[i32]| {
            let leader = GroupLeader {
                node: NodeId(node),
                epoch: LeaderEpoch(3),
                in_sync: in_sync.iter().copied().map(NodeId).collect(),
            };
            plan_election(&partition, Some(&leader))
        };
        assert_eq!(of(2, &[1, 2]), ElectionPlan::NotNeeded);
        assert_eq!(of(1, &[1]), ElectionPlan::Unavailable);
        let hands_over = ElectionPlan::TransferLeadership {
            leader: NodeId(1),
            successor: NodeId(2),
        };
        assert_eq!(of(1, &[1, 2]), hands_over);
        assert_eq!(plan_election(&partition, None), ElectionPlan::Unavailable);
    }
}
