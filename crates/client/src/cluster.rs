//! Cluster metadata as a client caches it: brokers, topics and partition leaders.
//!
//! Pure: values made from Metadata responses, never changed in place but replaced by newer ones. A leader epoch
//! never goes back: metadata from a broker that lags behind does not overwrite newer metadata (KIP-320).

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_protocol::{ErrorCode, LeaderEpoch, NodeId, TopicId};

use crate::Address;
use crate::wire::StrBytes;
use crate::wire::messages::metadata_response::{MetadataResponsePartition, MetadataResponseTopic};
use crate::wire::messages::{BrokerId, MetadataResponse};

/// A snapshot of the cluster's metadata. Only the cache clones it, to build the next one; readers share it in an
/// `Arc`.
#[derive(Clone, Debug, Default)]
pub struct ClusterView {
    pub cluster_id: Option<String>,
    /// The broker that metadata names as controller; any broker accepts its requests too.
    pub controller: Option<NodeId>,
    /// Live brokers.
    pub brokers: BTreeMap<NodeId, BrokerNode>,
    /// The topics requested so far, by name.
    pub topics: BTreeMap<Arc<str>, Arc<TopicMetadata>>,
}

/// A broker's address as clients connect to it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct BrokerNode {
    pub id: NodeId,
    pub address: Address,
    pub rack: Option<String>,
}

impl BrokerNode {
    /// From the fields that several responses share. An invalid port becomes 0, to which no connection is possible.
    pub(crate) fn new(id: BrokerId, host: &str, port: i32, rack: Option<&StrBytes>) -> Self {
        BrokerNode {
            id: NodeId(id.0),
            address: Address::new(host, u16::try_from(port).unwrap_or(0)),
            rack: rack.map(|rack| rack.to_string()),
        }
    }
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct TopicMetadata {
    pub name: Arc<str>,
    /// Zero if the broker has no topic ids.
    pub id: TopicId,
    /// Whether it is one of Kafka's internal topics.
    pub is_internal: bool,
    /// Indexed by partition number, without gaps.
    pub partitions: Vec<PartitionMetadata>,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PartitionMetadata {
    pub leader: Option<NodeId>,
    /// −1 if the broker does not report it.
    pub leader_epoch: LeaderEpoch,
    /// Preferred leader first.
    pub replicas: Vec<NodeId>,
    pub in_sync: Vec<NodeId>,
    pub offline: Vec<NodeId>,
}

/// The errors of one response, by topic.
#[derive(Debug, Default)]
pub(crate) struct TopicErrors(pub(crate) BTreeMap<Arc<str>, ErrorCode>);

impl ClusterView {
    /// The leader of a partition, if the view has one.
    pub fn leader(&self, topic: &str, partition: i32) -> Option<NodeId> {
        self.partition(topic, partition)?.leader
    }

    pub fn partition(&self, topic: &str, partition: i32) -> Option<&PartitionMetadata> {
        let index = usize::try_from(partition).ok()?;
        self.topics.get(topic)?.partitions.get(index)
    }

    pub fn topic_by_id(&self, id: TopicId) -> Option<&Arc<TopicMetadata>> {
        self.topics.values().find(|topic| topic.id == id)
    }

    /// The view after a Metadata response about some topics, or about all. Topics that the response reports as
    /// unknown are removed.
    pub(crate) fn with_response(&self, response: &MetadataResponse) -> (ClusterView, TopicErrors) {
        let mut view = self.clone();
        let mut errors = TopicErrors::default();
        view.cluster_id = response.cluster_id.as_ref().map(|id| id.to_string());
        view.controller = Some(NodeId(response.controller_id.0)).filter(|id| id.0 >= 0);
        let brokers = response.brokers.iter();
        let brokers = brokers
            .map(|broker| {
                BrokerNode::new(
                    broker.node_id,
                    &broker.host,
                    broker.port,
                    broker.rack.as_ref(),
                )
            })
            .map(|broker| (broker.id, broker));
        // A broker that has just started may list no brokers yet; Kafka's clients ignore that too.
        if !response.brokers.is_empty() {
            view.brokers = brokers.collect();
        }
        for topic in &response.topics {
            let Some(name) = topic.name.as_ref() else {
                continue;
            };
            let name: Arc<str> = Arc::from(name.as_str());
            match ErrorCode::from_code(topic.error_code) {
                ErrorCode::None => {
                    let known = view.topics.get(&name);
                    let topic = topic_of(name.clone(), topic, known.map(Arc::as_ref));
                    view.topics.insert(name, Arc::new(topic));
                }
                error => {
                    if error == ErrorCode::UnknownTopicOrPartition {
                        view.topics.remove(&name);
                    }
                    errors.0.insert(name, error);
                }
            }
        }
        (view, errors)
    }

    /// The view after an error response named a partition's leader (KIP-951); `None` if the partition is unknown or
    /// the epoch is not newer.
    pub(crate) fn with_leader_hint(
        &self,
        topic: &str,
        partition: i32,
        hint: &LeaderHint,
    ) -> Option<ClusterView> {
        let index = usize::try_from(partition).ok()?;
        let known = self.topics.get(topic)?;
        if known.partitions.get(index)?.leader_epoch >= hint.epoch {
            return None;
        }
        let mut view = self.clone();
        let mut topic = TopicMetadata::clone(known);
        topic.partitions[index].leader = Some(hint.leader.id);
        topic.partitions[index].leader_epoch = hint.epoch;
        view.topics.insert(topic.name.clone(), Arc::new(topic));
        view.brokers.insert(hint.leader.id, hint.leader.clone());
        Some(view)
    }
}

/// The current leader, as an error response names it.
#[derive(Clone, Debug)]
pub(crate) struct LeaderHint {
    pub(crate) leader: BrokerNode,
    pub(crate) epoch: LeaderEpoch,
}

fn topic_of(
    name: Arc<str>,
    topic: &MetadataResponseTopic,
    known: Option<&TopicMetadata>,
) -> TopicMetadata {
    let id = TopicId(topic.topic_id);
    // A topic that was deleted and created again starts with new epochs.
    let known = known.filter(|known| known.id == id);
    let mut described: Vec<&MetadataResponsePartition> = topic.partitions.iter().collect();
    described.sort_by_key(|partition| partition.partition_index);
    let partitions = described
        .into_iter()
        .enumerate()
        // Cut at a gap: an index must not point to another partition.
        .take_while(|(index, partition)| usize::try_from(partition.partition_index) == Ok(*index))
        .map(|(index, partition)| {
            let received = partition_of(partition);
            match known.and_then(|known| known.partitions.get(index)) {
                Some(newer) if newer.leader_epoch > received.leader_epoch => newer.clone(),
                _ => received,
            }
        })
        .collect();
    TopicMetadata {
        name,
        id,
        is_internal: topic.is_internal,
        partitions,
    }
}

fn partition_of(partition: &MetadataResponsePartition) -> PartitionMetadata {
    let nodes = |nodes: &[BrokerId]| nodes.iter().map(|node| NodeId(node.0)).collect();
    PartitionMetadata {
        leader: Some(NodeId(partition.leader_id.0)).filter(|leader| leader.0 >= 0),
        leader_epoch: LeaderEpoch(partition.leader_epoch),
        replicas: nodes(&partition.replica_nodes),
        in_sync: nodes(&partition.isr_nodes),
        offline: nodes(&partition.offline_replicas),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake::responses::{metadata, metadata_topic};

    fn view(topics: Vec<MetadataResponseTopic>) -> ClusterView {
        let address = Address::new("one", 1);
        ClusterView::default()
            .with_response(&metadata(&[(1, address)], topics))
            .0
    }

    #[test]
    fn leaders_are_found_by_topic_and_partition() {
        let view = view(vec![metadata_topic("t", &[(1, 3), (-1, 3)])]);
        assert_eq!(view.leader("t", 0), Some(NodeId(1)));
        assert_eq!(view.leader("t", 1), None);
        assert_eq!(view.leader("t", 2), None);
        assert_eq!(view.leader("t", -1), None);
        assert_eq!(view.leader("u", 0), None);
    }

    #[test]
    fn an_empty_broker_list_is_ignored() {
        let known = view(vec![]);
        let (after, _) = known.with_response(&metadata(&[], vec![]));
        assert_eq!(after.brokers, known.brokers);
        let (after, _) = known.with_response(&metadata(&[(2, Address::new("two", 2))], vec![]));
        assert_eq!(
            after.brokers.keys().copied().collect::<Vec<_>>(),
            [NodeId(2)]
        );
    }

    #[test]
    fn a_leader_epoch_never_goes_back() {
        let newer = view(vec![metadata_topic("t", &[(2, 7)])]);
        let (after, _) = newer.with_response(&metadata(&[], vec![metadata_topic("t", &[(1, 6)])]));
        assert_eq!(after.leader("t", 0), Some(NodeId(2)));
        let (after, _) = newer.with_response(&metadata(&[], vec![metadata_topic("t", &[(1, 7)])]));
        assert_eq!(after.leader("t", 0), Some(NodeId(1)));
    }

    #[test]
    fn a_recreated_topic_starts_with_new_epochs() {
        let newer = view(vec![metadata_topic("t", &[(2, 7)])]);
        let recreated = metadata_topic("t", &[(1, 0)]).with_topic_id(uuid::Uuid::from_u128(99));
        let (after, _) = newer.with_response(&metadata(&[], vec![recreated]));
        assert_eq!(after.leader("t", 0), Some(NodeId(1)));
    }

    #[test]
    fn only_unknown_topics_are_removed() {
        let known = view(vec![metadata_topic("t", &[(1, 0)])]);
        let after_error = |error: ErrorCode| {
            let topic = metadata_topic("t", &[]).with_error_code(error.code());
            known.with_response(&metadata(&[], vec![topic]))
        };
        let (after, errors) = after_error(ErrorCode::UnknownTopicOrPartition);
        assert!(after.topics.is_empty());
        assert_eq!(errors.0["t"], ErrorCode::UnknownTopicOrPartition);
        let (after, errors) = after_error(ErrorCode::LeaderNotAvailable);
        assert_eq!(after.topics.len(), 1);
        assert_eq!(errors.0["t"], ErrorCode::LeaderNotAvailable);
    }

    #[test]
    fn a_leader_hint_applies_only_if_its_epoch_is_newer() {
        let view = view(vec![metadata_topic("t", &[(1, 3)])]);
        let hint = |epoch| LeaderHint {
            leader: BrokerNode {
                id: NodeId(5),
                address: Address::new("five", 5),
                rack: None,
            },
            epoch,
        };
        assert!(
            view.with_leader_hint("t", 0, &hint(LeaderEpoch(3)))
                .is_none()
        );
        assert!(
            view.with_leader_hint("t", 9, &hint(LeaderEpoch(4)))
                .is_none()
        );
        let after = view
            .with_leader_hint("t", 0, &hint(LeaderEpoch(4)))
            .unwrap();
        assert_eq!(after.leader("t", 0), Some(NodeId(5)));
        assert_eq!(after.brokers[&NodeId(5)].address, Address::new("five", 5));
    }

    #[test]
    fn partitions_are_sorted_and_cut_at_a_gap() {
        let mut topic = metadata_topic("t", &[(1, 0), (2, 0), (3, 0)]);
        topic.partitions.swap(0, 2);
        assert_eq!(view(vec![topic.clone()]).leader("t", 2), Some(NodeId(3)));
        topic
            .partitions
            .retain(|partition| partition.partition_index != 1);
        assert_eq!(view(vec![topic]).topics["t"].partitions.len(), 1);
    }
}
