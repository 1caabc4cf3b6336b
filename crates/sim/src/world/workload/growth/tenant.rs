//! Clients that compete for the partitions of a tenant: they create topics, add partitions, have topics grow, and delete topics.

use futures::future::join_all;
use ottla_client::Client;
use ottla_client::admin::{AlterConfigOp, ConfigResource, NewPartitions, NewTopic};
use ottla_protocol::tenants::{PREFIXES, TenantLimit};
use tokio::time::sleep;

use crate::growth_history::TENANT_PARTITIONS_MAX;
use crate::world::shared::{RunPhase, RunState};
use crate::world::workload::connect::{RETRY_DELAY, connect};
use crate::world::workload::{random_below, random_duration};

const TENANT: &str = "acme";
const PREFIX: &str = "acme.";
const CLIENTS: usize = 3;
const NAMES: u64 = 5;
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
    while shared.phase() != RunPhase::Healed {
        join_all(clients.iter().map(|it| change_and_count(shared, it))).await;
        sleep(random_duration(PAUSE_MS_MAX)).await;
    }
}

async fn change_and_count(shared: &RunState, client: &Client) {
    let (admin, first) = (client.admin(), random_below(NAMES));
    let names = [first, (first + 1) % NAMES].map(|it| format!("{PREFIX}{it}"));
    let outcome = match random_below(6) {
        0 | 1 => {
            let topics = names.map(|name| NewTopic {
                name,
                partitions: Some(1 + random_below(3) as i32),
                ..NewTopic::default()
            });
            format!("{:?}", admin.create_topics(&topics, false).await)
        }
        2 => {
            let topics = names.map(|topic| NewPartitions {
                topic,
                total: 2 + random_below(3) as i32,
                assignments: Vec::new(),
            });
            format!("{:?}", admin.create_partitions(&topics, false).await)
        }
        3 => format!("{:?}", admin.request_growth(&names[0], Some(4)).await),
        _ => format!("{:?}", admin.delete_topics(&[&names[0]]).await),
    };
    tracing::debug!(outcome, "A client of the tenant has sent a request");
    // One response shows the metadata of one moment.
    if let Ok(topics) = admin.list_topics().await {
        let count = topics
            .iter()
            .filter(|it| it.name.starts_with(PREFIX))
            .map(|it| it.partitions.len())
            .sum();
        shared.with_history(|it| it.growth.tenant_partitions.insert(count));
    }
}
