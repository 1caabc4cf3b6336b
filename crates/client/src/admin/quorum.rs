//! The metadata quorum, and unregistering brokers.

use ottla_protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use ottla_protocol::messages::describe_quorum_response::ReplicaState;
use ottla_protocol::messages::{
    AddRaftVoterRequest, DescribeQuorumRequest, RemoveRaftVoterRequest, TopicName,
    UnregisterBrokerRequest,
};
use ottla_protocol::{LeaderEpoch, NodeId, Offset};
use uuid::Uuid;

use super::Admin;
use super::reassignments::check;
use crate::error::ClientError;
use crate::wire::str_bytes;

const METADATA_TOPIC: &str = "__cluster_metadata";

/// The quorum of the metadata partition.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct QuorumDescription {
    pub leader: NodeId,
    pub leader_epoch: LeaderEpoch,
    /// Records below this offset are committed.
    pub high_watermark: Offset,
    pub voters: Vec<QuorumMember>,
    /// Replicas that do not vote.
    pub observers: Vec<QuorumMember>,
}

impl QuorumDescription {
    /// The broker's replica, if it is a voter. That of a broker on a new disk is not, although the
    /// replica on the old one counts as a voter for a while.
    pub fn voter(&self, node: NodeId) -> Option<&QuorumMember> {
        let mut voters = self.voters.iter();
        let is_observer = self.observers.iter().any(|observer| observer.node == node);
        voters.find(|voter| voter.node == node && !is_observer)
    }
}

/// A replica of the metadata partition.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct QuorumMember {
    pub node: NodeId,
    /// Id of the log directory; zero if the broker does not report it.
    pub directory: Uuid,
    /// The offset after the last record.
    pub log_end_offset: Offset,
    /// When the leader last heard from it, by the leader's clock; −1 if unknown.
    pub last_fetch_ms: i64,
    /// When it last had all records, in the same form.
    pub last_caught_up_ms: i64,
}

impl Admin<'_> {
    /// Describes the metadata quorum, as its leader reports it.
    pub async fn describe_quorum(&self) -> Result<QuorumDescription, ClientError> {
        let build = |_| {
            let topic = TopicData::default()
                .with_topic_name(TopicName(str_bytes(METADATA_TOPIC)))
                .with_partitions(vec![PartitionData::default()]);
            DescribeQuorumRequest::default().with_topics(vec![topic])
        };
        let attempt = |_| async {
            let response = self.client.send_to_any_node(build).await?;
            let message = response.error_message.as_deref();
            check("the metadata quorum", response.error_code, message)?;
            let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
            let partition = partitions.into_iter().next();
            let partition = partition.ok_or_else(|| ClientError::Incomplete {
                api: "DescribeQuorum",
                subject: METADATA_TOPIC.to_owned(),
            })?;
            check(
                "the metadata quorum",
                partition.error_code,
                partition.error_message.as_deref(),
            )?;
            Ok(QuorumDescription {
                leader: NodeId(partition.leader_id.0),
                leader_epoch: LeaderEpoch(partition.leader_epoch),
                high_watermark: Offset(partition.high_watermark),
                voters: partition.current_voters.iter().map(member).collect(),
                observers: partition.observers.iter().map(member).collect(),
            })
        };
        self.client.retry(attempt).await
    }

    /// Makes a broker a voter of the metadata quorum.
    pub async fn add_voter(&self, member: &QuorumMember) -> Result<(), ClientError> {
        let build = |_| AddRaftVoterRequest {
            timeout_ms: self.broker_timeout_ms(),
            voter_id: member.node.0,
            voter_directory_id: member.directory,
            ..AddRaftVoterRequest::default()
        };
        let response = self.client.send_to_any_node(build).await?;
        let message = response.error_message.as_deref();
        check(&subject(member.node), response.error_code, message)
    }

    /// Removes a broker from the voters of the metadata quorum.
    pub async fn remove_voter(&self, member: &QuorumMember) -> Result<(), ClientError> {
        let build = |_| {
            RemoveRaftVoterRequest::default()
                .with_cluster_id(None)
                .with_voter_id(member.node.0)
                .with_voter_directory_id(member.directory)
        };
        let response = self.client.send_to_any_node(build).await?;
        let message = response.error_message.as_deref();
        check(&subject(member.node), response.error_code, message)
    }

    /// Removes a broker's registration from the cluster.
    pub async fn unregister_broker(&self, node: NodeId) -> Result<(), ClientError> {
        let build = |_| UnregisterBrokerRequest::default().with_broker_id(node.0.into());
        let response = self.client.send_to_any_node(build).await?;
        let message = response.error_message.as_deref();
        check(&subject(node), response.error_code, message)
    }
}

fn subject(node: NodeId) -> String {
    format!("broker {node}")
}

fn member(state: &ReplicaState) -> QuorumMember {
    QuorumMember {
        node: NodeId(state.replica_id.0),
        directory: state.replica_directory_id,
        log_end_offset: Offset(state.log_end_offset),
        last_fetch_ms: state.last_fetch_timestamp,
        last_caught_up_ms: state.last_caught_up_timestamp,
    }
}
