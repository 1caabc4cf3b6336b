//! Describing the cluster and its brokers.

use ottla_protocol::extensions::connection_report::{CONNECTION_REPORT_TAG, ConnectionReport};
use ottla_protocol::messages::DescribeClusterRequest;
use ottla_protocol::{ErrorCode, NodeId};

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
        let build = |_| {
            DescribeClusterRequest::default()
                .with_unknown_tagged_field(CONNECTION_REPORT_TAG, bytes::Bytes::new())
        };
        let response = self.client.send_to_node(node, build).await?;
        let subject = format!("the connections of broker {node}");
        super::authorization::check(
            subject,
            response.error_code,
            None,
            "DESCRIBE on the cluster",
        )?;
        let report = response.unknown_tagged_fields.get(&CONNECTION_REPORT_TAG);
        Ok(report.and_then(|json| serde_json::from_slice(json).ok()))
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
