//! Three brokers with thousands of partitions: creation, memory, the death of a broker, and its return.
//!
//! The client is not the limit: it sends one request to each broker, for all partitions that this broker leads.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::join_all;
use ottla_client::cluster::{PartitionMetadata, TopicMetadata};
use ottla_client::{Client, TopicPartition};
use ottla_protocol::NodeId;
use ottla_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use ottla_protocol::messages::{ProduceRequest, StrBytes};
use ottla_protocol::records::{BatchBuilder, Compression};
use ottla_tests::client::connect_to;
use tokio::time::sleep;

use super::common_figures::mib;
use crate::brokers::ContenderBrokers;
use crate::figures::{Figure, MeasuredFigures, lower_is_better};
use crate::load::topics::{TOPIC, create};

const CREATE: Figure = lower_is_better("create the partitions and write to each, s");
const ROUND: Figure = lower_is_better("write to each partition, s");
const MEMORY: Figure = lower_is_better("anonymous memory of each broker, MiB");
const FAILOVER: Figure = lower_is_better("write to each after kill -9 of a broker, s");
const START: Figure = lower_is_better("restart until the broker responds, s");
const RESTART: Figure = lower_is_better("restart until all replicas are in sync, s");
const REPLICA_MEMORY: Figure = lower_is_better("anonymous memory of each replica, KiB");

const PARTITIONS_PER_TOPIC: usize = 1_000;
const PRODUCE_VERSION: i16 = 12;
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Long enough for idle replicas to become quiet, and for the checkpoint to end that begins 10 s after a write.
const IDLE: Duration = Duration::from_secs(25);
const DOWNTIME: Duration = Duration::from_secs(10);
const LONG_IDLE: Duration = Duration::from_secs(20 * 60);
const WAIT_MAX: Duration = Duration::from_secs(600);

pub(crate) async fn measure(
    brokers: &mut ContenderBrokers,
    partitions: usize,
) -> Result<MeasuredFigures, String> {
    let (client, begun) = (brokers.connect().await, Instant::now());
    let all = create_and_write(&client, partitions).await?;
    let mut turn = vec![(CREATE, begun.elapsed().as_secs_f64())];
    let step = async || write_to_all(&client, all.clone(), None).await.map(|_| 1);
    brokers.warm_up(step).await?;
    turn.push((ROUND, write_to_all(&client, all.clone(), None).await?));
    sleep(IDLE).await;
    turn.push((
        MEMORY,
        mib(brokers.usage()?.anonymous_bytes) / brokers.all().len() as f64,
    ));

    // The worse case: this broker also leads the metadata.
    let quorum = client.admin().describe_quorum().await;
    let killed = quorum.map_err(|error| error.to_string())?.leader;
    client.close();
    let client = connect_to(&brokers.by_id(killed.0 % 3 + 1).bootstrap()).await;
    let begun = Instant::now();
    brokers.by_id(killed.0).kill();
    write_to_all(&client, all, Some(killed)).await?;
    turn.push((FAILOVER, begun.elapsed().as_secs_f64()));

    sleep(DOWNTIME).await;
    let begun = Instant::now();
    tokio::task::block_in_place(|| brokers.by_id(killed.0).start_again())?;
    turn.push((START, begun.elapsed().as_secs_f64()));
    let is_behind = |partition: &PartitionMetadata| partition.in_sync.len() < 3;
    while list(&client)
        .await?
        .iter()
        .flat_map(|it| &it.partitions)
        .any(is_behind)
    {
        pause(begun, "all replicas are in sync").await?;
    }
    turn.push((RESTART, begun.elapsed().as_secs_f64()));
    client.close();
    Ok(turn)
}

/// The memory that replicas keep after each has received records, and then nothing for a long time.
pub(crate) async fn idle_memory(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    const PARTITIONS: usize = 2_000;
    const RECORDS: usize = 20;
    let client = brokers.connect().await;
    let before = brokers.usage()?.anonymous_bytes;
    let all = create_and_write(&client, PARTITIONS).await?;
    for _ in 1..RECORDS {
        write_to_all(&client, all.clone(), None).await?;
    }
    client.close();
    println!("waiting for {} minutes", LONG_IDLE.as_secs() / 60);
    sleep(LONG_IDLE).await;
    let added = brokers.usage()?.anonymous_bytes.saturating_sub(before);
    let replicas = PARTITIONS * brokers.all().len();
    Ok(vec![(
        REPLICA_MEMORY,
        added as f64 / 1024.0 / replicas as f64,
    )])
}

/// Returns when each partition has acknowledged a record.
async fn create_and_write(
    client: &Client,
    partitions: usize,
) -> Result<BTreeSet<TopicPartition>, String> {
    let mut all = BTreeSet::new();
    for number in 0..partitions / PARTITIONS_PER_TOPIC {
        let (topic, count) = (format!("{TOPIC}-{number}"), PARTITIONS_PER_TOPIC as i32);
        create(client, &topic, count, &[]).await;
        all.extend((0..count).map(|it| TopicPartition::new(&*topic, it)));
    }
    write_to_all(client, all.clone(), None).await?;
    Ok(all)
}

async fn list(client: &Client) -> Result<Vec<Arc<TopicMetadata>>, String> {
    let topics = client.admin().list_topics().await;
    topics.map_err(|error| format!("cannot list topics: {error}"))
}

async fn pause(begun: Instant, awaited: &str) -> Result<(), String> {
    if begun.elapsed() > WAIT_MAX {
        return Err(format!("waited {WAIT_MAX:?} in vain until {awaited}"));
    }
    sleep(POLL_INTERVAL).await;
    Ok(())
}

/// Returns the seconds until each partition has acknowledged a record.
async fn write_to_all(
    client: &Client,
    mut remaining: BTreeSet<TopicPartition>,
    dead: Option<NodeId>,
) -> Result<f64, String> {
    let begun = Instant::now();
    let mut batch = BatchBuilder::new(Compression::None);
    batch.push(-1, None, Some(&[b'v'; 100]), &[]);
    let batch = batch.build().expect("it is not compressed").to_bytes();
    loop {
        let mut by_leader: BTreeMap<NodeId, Vec<TopicPartition>> = BTreeMap::new();
        for topic in list(client).await? {
            for (number, partition) in (0..).zip(&topic.partitions) {
                let name = TopicPartition::new(topic.name.clone(), number);
                let leader = partition.leader.filter(|it| Some(*it) != dead);
                if let Some(leader) = leader.filter(|_| remaining.contains(&name)) {
                    by_leader.entry(leader).or_default().push(name);
                }
            }
        }
        let sending = by_leader
            .iter()
            .map(|(leader, led)| produce(client, *leader, led, &batch));
        for acknowledged in join_all(sending).await.into_iter().flatten().flatten() {
            remaining.remove(&acknowledged);
        }
        if remaining.is_empty() {
            return Ok(begun.elapsed().as_secs_f64());
        }
        pause(begun, "each partition has acknowledged a record").await?;
    }
}

/// Returns the partitions that have acknowledged the batch; `None` if the request fails.
async fn produce(
    client: &Client,
    leader: NodeId,
    partitions: &[TopicPartition],
    batch: &Bytes,
) -> Option<Vec<TopicPartition>> {
    let of_topic = |partitions: &[TopicPartition]| {
        let data = PartitionProduceData::default().with_records(Some(batch.clone()));
        let data = partitions
            .iter()
            .map(|it| data.clone().with_index(it.partition));
        TopicProduceData::default()
            .with_name(StrBytes::from_string(partitions[0].topic.to_string()).into())
            .with_partition_data(data.collect())
    };
    let topics = partitions.chunk_by(|a, b| a.topic == b.topic).map(of_topic);
    let request = ProduceRequest::default()
        .with_acks(-1)
        .with_timeout_ms(25_000)
        .with_topic_data(topics.collect());
    let connection = client.connection(leader).await.ok()?;
    let response = connection
        .call_with_version(&request, PRODUCE_VERSION)
        .await
        .ok()?;
    let mut acknowledged = Vec::new();
    for topic in response.responses {
        let name: Arc<str> = topic.name.as_str().into();
        let succeeded = topic
            .partition_responses
            .iter()
            .filter(|it| it.error_code == 0);
        acknowledged.extend(succeeded.map(|it| TopicPartition::new(name.clone(), it.index)));
    }
    Some(acknowledged)
}
