//! Kafka's replication throttles (KIP-73): a rate on each broker, and on each topic the replicas that it applies to.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ottla_client::admin::{ConfigEntry, ConfigResource, ConfigSource, PartitionReassignment};
use ottla_client::cluster::ClusterView;
use ottla_client::{Client, ClientError};
use ottla_protocol::NodeId;
use tokio::time::timeout;

use crate::topic_configs::alteration;

const BROKER_WAIT_MAX: Duration = Duration::from_secs(10);

const RATES: [&str; 2] = [
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
];
const REPLICAS: [&str; 2] = [
    "leader.replication.throttled.replicas",
    "follower.replication.throttled.replicas",
];

/// What is throttled during some moves.
#[derive(Default)]
pub(super) struct Throttle {
    brokers: BTreeSet<NodeId>,
    /// For each topic, the old and the new replicas as `partition:broker`.
    topics: BTreeMap<String, [Vec<String>; 2]>,
}

impl Throttle {
    pub(super) fn of(view: &ClusterView, moves: &[PartitionReassignment]) -> Throttle {
        let mut throttle = Throttle::default();
        for it in moves {
            let old = view
                .partition(&it.topic, it.partition)
                .map_or(&[][..], |it| &it.replicas);
            let [sources, targets] = throttle.topics.entry(it.topic.clone()).or_default();
            let name = |node: &NodeId| format!("{}:{node}", it.partition);
            sources.extend(old.iter().map(name));
            targets.extend(it.replicas.iter().filter(|it| !old.contains(it)).map(name));
            // A broker that is down cannot be configured.
            throttle.brokers.extend(
                old.iter()
                    .chain(&it.replicas)
                    .filter(|it| view.brokers.contains_key(it)),
            );
        }
        throttle
    }

    pub(super) async fn set(
        &self,
        client: &Client,
        bytes_per_second: u64,
    ) -> Result<(), ClientError> {
        let rates = RATES.map(|it| alteration(it, Some(&bytes_per_second.to_string())));
        for broker in &self.brokers {
            client
                .admin()
                .alter_configs(&ConfigResource::Broker(*broker), &rates, false)
                .await?;
        }
        for (topic, replicas) in &self.topics {
            let changes = Vec::from_iter(
                REPLICAS
                    .iter()
                    .zip(replicas)
                    .map(|(name, it)| alteration(name, Some(&it.join(",")))),
            );
            client
                .admin()
                .alter_configs(&ConfigResource::Topic(topic.clone()), &changes, false)
                .await?;
        }
        Ok(())
    }

    /// The brokers keep their rates while other moves run, which may be throttled too.
    pub(super) async fn remove(&self, client: &Client) -> Result<(), ClientError> {
        let admin = client.admin();
        for topic in self.topics.keys() {
            admin
                .alter_configs(
                    &ConfigResource::Topic(topic.clone()),
                    &REPLICAS.map(|it| alteration(it, None)),
                    false,
                )
                .await?;
        }
        if admin.list_reassignments().await?.is_empty() {
            for broker in &self.brokers {
                let (resource, changes) = (
                    ConfigResource::Broker(*broker),
                    RATES.map(|it| alteration(it, None)),
                );
                match timeout(
                    BROKER_WAIT_MAX,
                    admin.alter_configs(&resource, &changes, false),
                )
                .await
                {
                    Ok(altered) => altered?,
                    Err(_) => message!(
                        "warning: broker {broker} does not respond, so it may keep its throttle rates; they apply only to topics with throttled replicas"
                    ),
                }
            }
        }
        Ok(())
    }
}

pub(super) async fn remove_all(client: &Client) -> Result<(), ClientError> {
    let topics = client.admin().list_topics().await?;
    let resources = Vec::from_iter(
        topics
            .iter()
            .map(|it| ConfigResource::Topic(it.name.to_string())),
    );
    let mut throttle = Throttle {
        brokers: client.view().brokers.keys().copied().collect(),
        ..Throttle::default()
    };
    let is_throttle =
        |it: &ConfigEntry| it.source == ConfigSource::Topic && REPLICAS.contains(&&*it.name);
    let visit = |resource: &ConfigResource, entries: Result<Vec<ConfigEntry>, ClientError>| {
        if let ConfigResource::Topic(name) = resource
            && entries.is_ok_and(|it| it.iter().any(is_throttle))
        {
            throttle.topics.entry(name.clone()).or_default();
        }
    };
    client
        .admin()
        .describe_each_configs(&resources, visit)
        .await;
    throttle.remove(client).await
}
