//! The clients of the workload `lasting`. Each repeats its requests until they succeed, and keeps its connections meanwhile.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::join_all;
use ottla_client::admin::{CommittedOffset, NewTopic, PartitionReassignment};
use ottla_client::transaction::TransactionalProducer;
use ottla_client::{Client, ClientConfig, Producer, ProducerRecord, TopicPartition};
use ottla_protocol::records::{BatchBuilder, Compression};
use ottla_protocol::{NodeId, Offset};
use parking_lot::Mutex;
use tokio::time::sleep;

use super::clients::producer_config;
use crate::world::shared::TOPIC;
use crate::world::workload::{RETRY_DELAY, client_config};

/// Topics with three replicas and with two, to which only new clients write.
pub(super) const IDLE: &str = "idle";
pub(super) const PAIRS: &str = "pairs";
/// Topics that are created while a broker fails.
pub(super) const LATE: &str = "late";
pub(super) const LATE_PAIRS: &str = "late-pairs";
pub(super) const SINGLES: &str = "singles";
/// The prefix of the topics that new clients create.
pub(super) const CREATED: &str = "created";
pub(super) const CREATING_TEXT: &str = "Operator: topics are created";
/// More than a small packet.
const VALUE: [u8; 2_000] = [b'-'; 2_000];
const TRANSACTION_TIMEOUT_MS: i32 = 60_000;

pub(super) async fn until<T>(attempt: impl AsyncFn() -> Option<T>) -> T {
    loop {
        if let Some(done) = attempt().await {
            return done;
        }
        sleep(RETRY_DELAY).await;
    }
}

/// The time limits of requests are the defaults, so that a broker which leaves its clients waiting fails the check.
pub(super) async fn connect(hosts: Vec<String>) -> Client {
    let defaults = ClientConfig::new(Vec::new());
    let config = ClientConfig {
        request_timeout: defaults.request_timeout,
        call_timeout: defaults.call_timeout,
        ..client_config(hosts)
    };
    until(async || Client::connect(config.clone()).await.ok()).await
}

/// Does everything that has to work while a fault lasts. `step` says what it is doing.
pub(super) async fn work(
    hosts: Vec<String>,
    topics: &[&str],
    name: String,
    step: Arc<Mutex<String>>,
) {
    let begin = |text: &str| text.clone_into(&mut step.lock());
    begin("connect");
    let client = connect(hosts).await;
    // The other writer's records are checked, so that topic gets none here.
    for topic in topics.iter().filter(|it| **it != TOPIC) {
        begin(&format!("write to {topic}"));
        let described = until(async || client.admin().describe_topic(topic).await.ok()).await;
        let partitions = (0..).take(described.partitions.len());
        join_all(partitions.map(|it| write(&client, topic, it))).await;
    }
    begin(&format!("find the leaders of {TOPIC}"));
    leaders_by(&client, TOPIC).await;
    begin("commit an offset");
    let partition = TopicPartition::new(IDLE, 0);
    let offsets = BTreeMap::from([(partition.clone(), CommittedOffset::new(Offset(1)))]);
    until(async || {
        let committed = client.admin().commit_group_offsets(&name, &offsets).await;
        committed.ok()?.remove(&partition)?.ok()
    })
    .await;
    begin("finish a transaction");
    until(async || transact(&client, &name).await).await;
    begin("create a topic");
    create_by(&client, &name, 1, 3).await;
    write(&client, &name, 0).await;
}

async fn write(client: &Client, topic: &str, partition: i32) {
    until(async || {
        let record = ProducerRecord {
            topic,
            partition: Some(partition),
            value: Some(&VALUE),
            ..ProducerRecord::default()
        };
        let producer = Producer::new(client, producer_config());
        let sent = producer.send(record).await.ok()?.wait().await;
        sent.inspect_err(|error| tracing::debug!(topic, partition, %error, "A write has failed"))
            .ok()
    })
    .await;
}

pub(super) async fn write_until_done(hosts: Vec<String>, topic: &str, partition: i32) {
    write(&connect(hosts).await, topic, partition).await;
}

/// The second initialization succeeds only when the markers of the transaction have been written.
async fn transact(client: &Client, id: &str) -> Option<()> {
    let init = || TransactionalProducer::init(client, id, id, TRANSACTION_TIMEOUT_MS);
    let mut producer = init().await.ok()?;
    for partition in 0..3 {
        let mut batch = BatchBuilder::new(Compression::None).with_producer(producer.stamp());
        batch.push(0, None, Some(&VALUE[..]), &[]);
        let (partition, batch) = (TopicPartition::new(IDLE, partition), batch.build().ok()?);
        producer.append(client, &partition, &batch).await.ok()?;
    }
    producer.end(client, true).await.ok()?;
    init().await.ok().map(drop)
}

async fn create_by(client: &Client, name: &str, partitions: i32, replicas: i16) {
    let topic = [NewTopic {
        name: name.to_owned(),
        partitions: Some(partitions),
        replication_factor: Some(replicas),
        ..NewTopic::default()
    }];
    until(async || {
        let outcome = client.admin().create_topics(&topic, false).await;
        tracing::debug!(?outcome, "The topic was requested");
        client.admin().describe_topic(name).await.ok()
    })
    .await;
}

pub(super) async fn create(hosts: Vec<String>, name: &str, partitions: i32, replicas: i16) {
    create_by(&connect(hosts).await, name, partitions, replicas).await;
}

pub(super) async fn create_topics(hosts: Vec<String>) {
    let client = connect(hosts.clone()).await;
    let has_all = async || client.admin().describe_cluster().await.ok();
    until(async || has_all().await.filter(|it| it.brokers.len() == hosts.len())).await;
    create_by(&client, IDLE, 5, 3).await;
    create_by(&client, PAIRS, 5, 2).await;
}

pub(super) async fn create_late_topics(hosts: Vec<String>) {
    let client = connect(hosts).await;
    tracing::info!("{CREATING_TEXT}");
    tokio::join!(
        create_by(&client, LATE, 12, 3),
        create_by(&client, LATE_PAIRS, 6, 2)
    );
}

async fn reassign(client: &Client, moves: &[PartitionReassignment]) {
    until(async || {
        let outcomes = client.admin().reassign(moves).await.ok()?;
        outcomes.iter().all(Result::is_ok).then_some(())
    })
    .await;
}

/// Moves each replica of these topics so many brokers further.
pub(super) async fn shift_replicas(hosts: Vec<String>, topics: &[&str], shift: i32) {
    let count = hosts.len() as i32;
    let client = connect(hosts).await;
    let mut moves = Vec::new();
    for topic in topics {
        let described = until(async || client.admin().describe_topic(topic).await.ok()).await;
        for (partition, placed) in (0..).zip(&described.partitions) {
            let shifted = |it: &NodeId| NodeId((it.0 - 1 + shift) % count + 1);
            moves.push(PartitionReassignment {
                topic: (*topic).to_owned(),
                partition,
                replicas: placed.replicas.iter().map(shifted).collect(),
            });
        }
    }
    reassign(&client, &moves).await;
}

/// Gives the first partition of a topic a replica on each of three brokers.
pub(super) async fn add_third_replica(hosts: Vec<String>, topic: &str, leader: NodeId) {
    let mut replicas = [1, 2, 3].map(NodeId).to_vec();
    replicas.sort_by_key(|it| *it != leader);
    let added = PartitionReassignment {
        topic: topic.to_owned(),
        partition: 0,
        replicas,
    };
    reassign(&connect(hosts).await, &[added]).await;
}

async fn leaders_by(client: &Client, topic: &str) -> Vec<(NodeId, i32)> {
    until(async || {
        let described = client.admin().describe_topic(topic).await.ok()?;
        let partitions = described.partitions.iter();
        partitions
            .map(|it| Some((it.leader?, it.leader_epoch.0)))
            .collect()
    })
    .await
}

/// The leader and the epoch of each partition, once all have one.
pub(super) async fn leaders(hosts: Vec<String>, topic: &str) -> Vec<(NodeId, i32)> {
    leaders_by(&connect(hosts).await, topic).await
}

pub(super) async fn controller(hosts: Vec<String>) -> NodeId {
    let client = connect(hosts).await;
    let quorum = until(async || client.admin().describe_quorum().await.ok()).await;
    quorum.leader
}
