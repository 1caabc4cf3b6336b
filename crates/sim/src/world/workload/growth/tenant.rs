//! Clients that compete for the partitions of a tenant: they create topics, add partitions, have topics grow, and delete topics.

use std::sync::Arc;

use futures::future::join_all;
use ottla_client::Client;
use ottla_client::admin::{AlterConfigOp, ConfigResource, NewPartitions, NewTopic};
use ottla_client::cluster::TopicMetadata;
use ottla_protocol::extensions::tenants::{PREFIXES, TenantLimit};
use tokio::time::{sleep, timeout};

use crate::growth_history::TENANT_PARTITIONS_MAX;
use crate::world::shared::{RunPhase, RunState};
use crate::world::workload::connect::{RETRY_DELAY, connect};
use crate::world::workload::{random_below, random_duration};

const TENANT: &str = "acme";
const PREFIX: &str = "acme.";
const CLIENTS: usize = 3;
const NAMES: u64 = 50;
const PAUSE_MS_MAX: u64 = 1_500;

pub(super) async fn create_tenant(client: &Client) {
    let changes = [
        AlterConfigOp::new(PREFIXES, Some(PREFIX)),
        AlterConfigOp::new(
            TenantLimit::Partitions.config(),
            Some(&TENANT_PARTITIONS_MAX.to_string()),
        ),
    ];
    let tenant = ConfigResource::Tenant(TENANT.to_owned());
    while let Err(error) = client.admin().alter_configs(&tenant, &changes, false).await {
        tracing::debug!(%error, "The tenant is created again");
        sleep(RETRY_DELAY).await;
    }
}

/// Runs until the faults have ended. The clients of a round send their requests at the same moment.
pub(super) async fn compete(shared: &RunState) {
    let clients = join_all((0..CLIENTS).map(|_| connect(shared))).await;
    let mut topics = Vec::new();
    while shared.phase() != RunPhase::Healed {
        join_all(clients.iter().map(|it| change(it, &topics))).await;
        // One response shows the metadata of one moment.
        if let Ok(all) = clients[0].admin().list_topics().await {
            topics = all
                .into_iter()
                .filter(|it| it.name.starts_with(PREFIX))
                .collect();
            let count = topics.iter().map(|it| it.partitions.len()).sum();
            shared.with_history(|it| it.growth.tenant_partitions.insert(count));
        }
        sleep(random_duration(PAUSE_MS_MAX)).await;
    }
}

async fn change(client: &Client, topics: &[Arc<TopicMetadata>]) {
    let admin = client.admin();
    let chosen = topics.get(random_below(topics.len().max(1) as u64) as usize);
    let outcome = match (random_below(6), chosen) {
        (0 | 1, Some(topic)) => format!("{:?}", admin.delete_topics(&[&topic.name]).await),
        (2, Some(topic)) => {
            let doubled = Some(2 * topic.partitions.len());
            // The client would wait for a topic that another one has just deleted.
            format!(
                "{:?}",
                timeout(RETRY_DELAY, admin.request_growth(&topic.name, doubled)).await
            )
        }
        (3, Some(_)) => {
            let more = topics.iter().map(|it| NewPartitions {
                topic: it.name.to_string(),
                total: it.partitions.len() as i32 + 1,
                assignments: Vec::new(),
            });
            format!(
                "{:?}",
                admin.create_partitions(&Vec::from_iter(more), false).await
            )
        }
        _ => {
            let topics = [(); 2].map(|()| NewTopic {
                name: format!("{PREFIX}{}", random_below(NAMES)),
                partitions: Some(1 + random_below(2) as i32),
                ..NewTopic::default()
            });
            format!("{:?}", admin.create_topics(&topics, false).await)
        }
    };
    tracing::debug!(outcome, "A client of the tenant has sent a request");
}
