//! The configs of a cluster's brokers, which tell where its registry is and which defaults its topics get.

use std::time::Duration;

use futures::future::join_all;
use ottla_client::admin::{ConfigEntry, ConfigResource};
use ottla_client::{Client, ClientError};
use tokio::time::timeout;

/// A broker that has just failed is still listed, and must not hold up the command.
const RESPONSE_WAIT_MAX: Duration = Duration::from_secs(10);

pub(in crate::commands) struct ClusterBrokers {
    pub(in crate::commands) cluster_id: String,
    /// The advertised host and the configs of each broker that has responded. The list is empty if the user lacks
    /// DESCRIBE_CONFIGS on the cluster.
    pub(in crate::commands) configs: Vec<(String, Vec<ConfigEntry>)>,
}

impl ClusterBrokers {
    pub(in crate::commands) async fn read(client: &Client) -> Result<Self, ClientError> {
        let admin = client.admin();
        let cluster = admin.describe_cluster().await?;
        let in_service = cluster.brokers.into_iter().filter(|it| !it.is_fenced);
        let described = in_service.map(|it| async move {
            let resource = ConfigResource::Broker(it.broker.id);
            let entries = timeout(RESPONSE_WAIT_MAX, admin.describe_configs(&resource, false));
            let entries = entries.await.ok()?.ok()?;
            Some((it.broker.address.host, entries))
        });
        Ok(ClusterBrokers {
            cluster_id: cluster.cluster_id,
            configs: join_all(described).await.into_iter().flatten().collect(),
        })
    }
}
