//! The leader of a partition as this broker knows it: from its own replica if that leads, otherwise from the
//! leader's announcements.

use std::sync::Arc;

use ottla_metadata::image::{MetadataImage, TopicImage};
use ottla_protocol::{LeaderEpoch, NodeId};
use ottla_replication::cluster::GroupLeader;
use tokio::sync::watch;

use crate::context::{BrokerContext, RequestContext};
use crate::partitions::OpenReplica;

/// The leader of a partition, if it is known and alive.
pub fn find_leader(broker: &BrokerContext, topic: &TopicImage, number: i32) -> Option<GroupLeader> {
    let here = broker.partitions.find_hosted(topic.id, number).ok();
    find_beside(here.as_ref(), broker, topic, number)
}

/// Gives priority to the election of a leaderless partition, because a client waits for it.
pub fn hurry_election(broker: &BrokerContext, topic: &TopicImage, number: i32) {
    if let Some(partition) = topic.partition(number) {
        broker.peers.hurry_election(partition.group_id);
    }
}

/// The leader, if clients can use it: a leader without contact to a majority serves neither reads nor writes.
pub fn find_serving_leader(
    broker: &BrokerContext,
    topic: &TopicImage,
    number: i32,
) -> Option<GroupLeader> {
    let here = broker.partitions.find_hosted(topic.id, number).ok();
    let leader = find_beside(here.as_ref(), broker, topic, number)?;
    let cannot_serve = here.is_some_and(|replica| !replica.partition.can_serve_reads());
    (leader.node != broker.node_id || !cannot_serve).then_some(leader)
}

/// The leader, given this broker's own replica.
fn find_beside(
    here: Option<&OpenReplica>,
    broker: &BrokerContext,
    topic: &TopicImage,
    number: i32,
) -> Option<GroupLeader> {
    let partition = topic.partition(number)?;
    let announced = broker.peers.leader(partition.group_id);
    let Some(epoch) = here.and_then(|replica| replica.partition.leading_epoch()) else {
        return announced;
    };
    let newest = announced.filter(|it| it.epoch >= epoch);
    Some(newest.unwrap_or_else(|| GroupLeader {
        node: broker.node_id,
        epoch,
        // It has not announced its ISR yet.
        in_sync: [broker.node_id].into(),
    }))
}

/// For a partition without a leader: the last leader epoch, −1 if it is unknown here, and the last leader's ISR. A
/// client ignores metadata with an epoch lower than the one it knows, and would keep using the old leader.
pub fn last_known(
    broker: &BrokerContext,
    topic: &TopicImage,
    number: i32,
) -> (LeaderEpoch, Arc<[NodeId]>) {
    let placed = topic.partition(number);
    if let Some(last) = placed.and_then(|it| broker.peers.leaders().last_known(it.group_id)) {
        return (last.epoch, last.in_sync);
    }
    // It has had no leader since this broker started.
    let here = broker.partitions.find_hosted(topic.id, number).ok();
    let newest = here.and_then(|replica| replica.partition.log().state().last);
    let epoch = newest.map_or(LeaderEpoch::UNKNOWN, |frame| frame.term);
    (epoch, Arc::default())
}

/// Finds the leader for clients of one listener that sent a request to the wrong broker (KIP-951).
#[derive(Clone)]
pub struct LeaderAddresses {
    broker: Arc<BrokerContext>,
    listener: Arc<str>,
}

/// The leader of a partition and its address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaderAddress {
    pub node: NodeId,
    pub epoch: LeaderEpoch,
    pub host: String,
    pub port: u16,
    pub rack: Option<String>,
}

impl LeaderAddresses {
    pub fn new(call: RequestContext<'_>) -> LeaderAddresses {
        LeaderAddresses {
            broker: Arc::clone(call.broker),
            listener: Arc::clone(&call.peer.listener),
        }
    }

    /// The leader to return to a client that knows this leader epoch, if the request has one. `None` if the
    /// client knows that leader already and would come back here: it would retry in a loop.
    pub fn for_client(
        &self,
        image: &MetadataImage,
        topic: &TopicImage,
        number: i32,
        known_epoch: Option<LeaderEpoch>,
    ) -> Option<LeaderAddress> {
        let Some(leader) = find_leader(&self.broker, topic, number) else {
            hurry_election(&self.broker, topic, number);
            return None;
        };
        if !is_newer(&leader, self.broker.node_id, known_epoch) {
            return None;
        }
        let known = image.broker(leader.node);
        let known = known.filter(|broker| !broker.fenced)?;
        let endpoint = known.endpoint(&self.listener)?;
        Some(LeaderAddress {
            node: leader.node,
            epoch: leader.epoch,
            host: endpoint.host.clone(),
            port: endpoint.port,
            rack: known.rack.clone(),
        })
    }

    /// Notifies of each leader change.
    pub fn subscribe(&self) -> watch::Receiver<u64> {
        self.broker.peers.leaders().watch()
    }

    /// The current cluster metadata.
    pub fn image(&self) -> Arc<MetadataImage> {
        self.broker.metadata_cache.current()
    }
}

/// Whether this leader, returned by the broker `me`, is news to a client that knows an epoch.
fn is_newer(leader: &GroupLeader, me: NodeId, known_epoch: Option<LeaderEpoch>) -> bool {
    let is_elsewhere = leader.node != me;
    match known_epoch {
        Some(known_epoch) => {
            leader.epoch > known_epoch || leader.epoch == known_epoch && is_elsewhere
        }
        None => is_elsewhere,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_newer_leader_or_one_on_another_broker_is_returned() {
        let is_returned = |node, known_epoch| {
            let leader = GroupLeader {
                node: NodeId(node),
                epoch: LeaderEpoch(5),
                in_sync: [].into(),
            };
            is_newer(&leader, NodeId(1), known_epoch)
        };
        assert_eq!(
            [4, 5, 6].map(|it| is_returned(2, Some(LeaderEpoch(it)))),
            [true, true, false]
        );
        assert_eq!(
            [4, 5, 6].map(|it| is_returned(1, Some(LeaderEpoch(it)))),
            [true, false, false]
        );
        assert_eq!([1, 2].map(|node| is_returned(node, None)), [false, true]);
    }
}
