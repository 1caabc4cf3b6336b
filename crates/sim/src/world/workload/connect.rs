//! How clients connect to the cluster: with Ottla's own client and short timeouts.

use std::time::Duration;

use ottla_client::admin::{AlterConfigOp, ConfigResource};
use ottla_client::backoff::Backoff;
use ottla_client::{Address, Client, ClientConfig};
use ottla_platform::seed::Random;
use ottla_platform::sim::with_random;
use tokio::time::sleep;

use crate::world::broker::{BROKERS, CLIENT_PORT, host_name};
use crate::world::shared::{RunPhase, RunState};

/// The pause before a failed operation is retried.
pub(in crate::world) const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Connects to the cluster, as soon as a broker responds and, at the start of the run, all initial
/// brokers have joined. Internal topics that are then created get a replica on each of them; with
/// only two replicas, a lost disk would leave no majority.
pub(super) async fn connect(shared: &RunState) -> Client {
    loop {
        let expected = match shared.phase() {
            RunPhase::Starting => shared.replication_factor().unwrap_or(1),
            RunPhase::Faulty | RunPhase::Healed => 1,
        };
        match Client::connect(client_config((1..=BROKERS).map(host_name).collect())).await {
            Ok(client) if client.view().brokers.len() >= expected.unsigned_abs().into() => {
                return client;
            }
            Ok(_) => tracing::debug!("Some brokers have not joined yet"),
            Err(error) => tracing::debug!(%error, "No broker responds"),
        }
        sleep(RETRY_DELAY).await;
    }
}

pub(in crate::world) fn client_config(hosts: Vec<String>) -> ClientConfig {
    let brokers = hosts
        .into_iter()
        .map(|host| Address::new(host, CLIENT_PORT));
    ClientConfig {
        connect_timeout: Duration::from_secs(1),
        request_timeout: Duration::from_secs(2),
        call_timeout: Duration::from_secs(5),
        backoff: Backoff {
            initial: Duration::from_millis(20),
            max: Duration::from_millis(500),
        },
        seed: Some(with_random(Random::next_u64)),
        ..ClientConfig::new(brokers.collect())
    }
}

/// Sets configs, which are separated by spaces. It tries until it succeeds.
pub(super) async fn set_configs(client: &Client, resource: &ConfigResource, configs: &str) {
    let changes = configs
        .split_whitespace()
        .filter_map(|it| it.split_once('='));
    let changes =
        Vec::from_iter(changes.map(|(name, value)| AlterConfigOp::new(name, Some(value))));
    while let Err(error) = client
        .admin()
        .alter_configs(resource, &changes, false)
        .await
    {
        tracing::debug!(?resource, %error, "The configs are set again");
        sleep(RETRY_DELAY).await;
    }
}
