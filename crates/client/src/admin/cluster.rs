//! Describing the cluster and its brokers.

use ottla_protocol::extensions::connection_report::{CONNECTION_REPORT_TAG, ConnectionReport};
use ottla_protocol::extensions::lag::{AGES_PER_REQUEST_MAX, LAG_AGE_TAG, UnreadOffset};
use ottla_protocol::extensions::traffic_report::{TRAFFIC_REPORT_TAG, TrafficReport};
use ottla_protocol::messages::DescribeClusterRequest;
use ottla_protocol::{ErrorCode, NodeId};
use serde::de::DeserializeOwned;

use super::Admin;
use crate::cluster::BrokerNode;
use crate::error::ClientError;

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ClusterDescription {
    pub cluster_id: String,
    pub controller: Option<NodeId>,
    /// Ordered by id.
    pub brokers: Vec<DescribedBroker>,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct DescribedBroker {
    pub broker: BrokerNode,
    pub is_fenced: bool,
}

impl Admin<'_> {
    /// Asks a broker once for its client connections. Returns `None` if it does not report them, like Kafka.
    pub async fn describe_connections(
        &self,
        node: NodeId,
    ) -> Result<Option<ConnectionReport>, ClientError> {
        self.cluster_report(node, CONNECTION_REPORT_TAG, "connections")
            .await
    }

    /// The same for the traffic of its partitions and clients.
    pub async fn describe_traffic(
        &self,
        node: NodeId,
    ) -> Result<Option<TrafficReport>, ClientError> {
        self.cluster_report(node, TRAFFIC_REPORT_TAG, "traffic")
            .await
    }

    async fn cluster_report<T: DeserializeOwned>(
        &self,
        node: NodeId,
        tag: i32,
        what: &str,
    ) -> Result<Option<T>, ClientError> {
        let build = |_| {
            DescribeClusterRequest::default().with_unknown_tagged_field(tag, bytes::Bytes::new())
        };
        let response = self.client.send_to_node(node, build).await?;
        super::authorization::check(
            format!("the {what} of broker {node}"),
            response.error_code,
            None,
            "DESCRIBE on the cluster",
        )?;
        let report = response.unknown_tagged_fields.get(&tag);
        Ok(report.and_then(|json| serde_json::from_slice(json).ok()))
    }

    /// The age in seconds of the first record from each offset on, by the brokers' clocks. Returns `None` if the cluster does not
    /// know such ages, like Kafka.
    pub async fn describe_ages(&self, unread: &[UnreadOffset]) -> Option<Vec<Option<f64>>> {
        let mut ages = Vec::new();
        for some in unread.chunks(AGES_PER_REQUEST_MAX) {
            let json = bytes::Bytes::from(serde_json::to_vec(some).ok()?);
            let build = |_| {
                DescribeClusterRequest::default()
                    .with_unknown_tagged_field(LAG_AGE_TAG, json.clone())
            };
            let response = self
                .client
                .retry(|_| self.client.send_to_any_node(build))
                .await
                .ok()?;
            let json = response.unknown_tagged_fields.get(&LAG_AGE_TAG)?;
            ages.extend(serde_json::from_slice::<Vec<Option<f64>>>(json).ok()?);
        }
        Some(ages)
    }

    /// Describes the cluster, with its fenced brokers if the broker can list them.
    pub async fn describe_cluster(&self) -> Result<ClusterDescription, ClientError> {
        let build = |version| {
            DescribeClusterRequest::default()
                .with_include_fenced_brokers(version >= FIRST_WITH_FENCED)
        };
        let attempt = |_| async {
            let response = self.client.send_to_any_node(build).await?;
            let code = ErrorCode::from_code(response.error_code);
            if code != ErrorCode::None {
                let message = response.error_message.as_ref().map(|text| text.as_str());
                return Err(ClientError::rejected("the cluster", code, message));
            }
            let mut brokers: Vec<DescribedBroker> = response
                .brokers
                .iter()
                .map(|broker| DescribedBroker {
                    broker: BrokerNode::new(
                        broker.broker_id,
                        &broker.host,
                        broker.port,
                        broker.rack.as_ref(),
                    ),
                    is_fenced: broker.is_fenced,
                })
                .collect();
            brokers.sort_by_key(|described| described.broker.id);
            Ok(ClusterDescription {
                cluster_id: response.cluster_id.to_string(),
                controller: Some(NodeId(response.controller_id.0)).filter(|id| id.0 >= 0),
                brokers,
            })
        };
        self.client.retry(attempt).await
    }
}

/// The first version of DescribeCluster that can include fenced brokers.
const FIRST_WITH_FENCED: i16 = 2;
