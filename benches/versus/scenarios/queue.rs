//! A share group: what it costs to deliver a record and have it accepted, and the memory of its partitions.
//!
//! Each worker has a connection of its own, and accepts with its next fetch, as a Java consumer does by default.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ottla_client::{BrokerConnection, Client};
use ottla_protocol::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use ottla_protocol::messages::share_acknowledge::{
    AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch,
};
use ottla_protocol::messages::share_fetch::ShareFetchedPartition;
use ottla_protocol::messages::{AlterShareGroupOffsetsRequest, ShareFetchRequest, StrBytes};
use ottla_protocol::{ErrorCode, TopicId};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::common_figures::mib;
use super::idle::{connect, measure_idle};
use crate::brokers::ContenderBrokers;
use crate::figures::{Figure, MeasuredFigures, higher_is_better, lower_is_better};
use crate::load::bulk::BulkLoad;
use crate::load::topics;

const BATCH_SPEED: Figure = higher_is_better("500 records per fetch, records/s");
const BATCH_CPU: Figure = higher_is_better("500 records per fetch, records per CPU second");
const SINGLE_SPEED: Figure = higher_is_better("one record per fetch, records/s");
const SINGLE_CPU: Figure = higher_is_better("one record per fetch, records per CPU second");
const MEMORY: Figure = lower_is_better("anonymous memory for 1,000 share partitions, MiB");

const WORKERS: usize = 16;
/// Groups that read a topic before the one that is measured.
const ACCEPT: i8 = 1;
const PATIENCE: Duration = Duration::from_secs(60);

/// A topic with its records, and how they are fetched.
#[derive(Clone, Copy)]
struct QueueLoad {
    topic: &'static str,
    records: BulkLoad,
    max_records: i32,
}

pub(crate) async fn measure(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    let client = brokers.connect().await;
    let load = |topic, partitions, records, batch_bytes, max_records| QueueLoad {
        topic,
        records: BulkLoad {
            partitions,
            records,
            batch_bytes,
            ..BulkLoad::of_gib(0.0)
        },
        max_records,
    };
    let mut turn = MeasuredFigures::new();

    // First, while the allocator has no free memory from the others.
    let many = load("many", 1_000, 1_000, 2_048, 500);
    many.fill(&client).await;
    // The internal topics are there afterwards.
    let first = load("first", 1, 1, 2_048, 1);
    first.fill(&client).await;
    first
        .work(first.prepare(brokers, &client, "first").await?)
        .await?;
    let before = measure_idle(brokers).await?.after.anonymous_bytes;
    let _sessions = many
        .work(many.prepare(brokers, &client, "many").await?)
        .await?;
    let added_bytes = brokers.usage()?.anonymous_bytes.saturating_sub(before);
    client
        .admin()
        .delete_topics(&[many.topic])
        .await
        .map_err(|error| error.to_string())?;
    measure_idle(brokers).await?;

    for (load, speed, cpu) in [
        (
            load("batches", 6, 1_200_000, 16_384, 500),
            BATCH_SPEED,
            BATCH_CPU,
        ),
        (
            load("singles", 6, 30_000, 2_048, 1),
            SINGLE_SPEED,
            SINGLE_CPU,
        ),
    ] {
        load.fill(&client).await;
        let mut number = 0;
        let step = async || {
            number += 1;
            let group = format!("{}-warm-up-{number}", load.topic);
            load.work(load.prepare(brokers, &client, &group).await?)
                .await?;
            Ok(load.records.records)
        };
        brokers.warm_up(step).await?;
        let workers = load.prepare(brokers, &client, load.topic).await?;
        let (_, watched) = brokers.measure(load.work(workers)).await?;
        let records = load.records.records as f64;
        turn.push((speed, records / watched.elapsed.as_secs_f64()));
        turn.push((cpu, records / watched.cpu.as_secs_f64()));
    }
    turn.push((MEMORY, mib(added_bytes)));
    Ok(turn)
}

struct BenchWorker {
    connection: BrokerConnection,
    /// Its next fetch.
    request: ShareFetchRequest,
}

impl QueueLoad {
    async fn fill(self, client: &Client) {
        topics::create(client, self.topic, self.records.partitions, &[]).await;
        self.records.send(client, self.topic).await;
    }

    /// Creates a group at the beginning of the topic, and connects its workers.
    async fn prepare(
        self,
        brokers: &ContenderBrokers,
        client: &Client,
        group: &str,
    ) -> Result<Vec<BenchWorker>, String> {
        let found = client.admin().find_coordinator(group).await;
        found.map_err(|error| error.to_string())?;
        let connections = connect(brokers, WORKERS).await?;
        let group = StrBytes::from_string(group.to_owned());
        let topic_id = self.set_offsets(&connections[0], &group).await?;
        let partitions = (0..self.records.partitions).map(|partition_index| AcknowledgePartition {
            partition_index,
            ..AcknowledgePartition::default()
        });
        let topic = AcknowledgeTopic {
            topic_id,
            partitions: partitions.collect(),
            ..AcknowledgeTopic::default()
        };
        let workers = connections
            .into_iter()
            .enumerate()
            .map(|(number, connection)| BenchWorker {
                connection,
                request: ShareFetchRequest {
                    group_id: Some(group.clone()),
                    member_id: Some(StrBytes::from_string(format!("{number:022}"))),
                    max_wait_ms: 50,
                    min_bytes: 1,
                    max_records: self.max_records,
                    batch_size: self.max_records,
                    topics: vec![topic.clone()],
                    ..ShareFetchRequest::default()
                },
            });
        Ok(workers.collect())
    }

    async fn set_offsets(
        self,
        connection: &BrokerConnection,
        group: &StrBytes,
    ) -> Result<TopicId, String> {
        let partitions = (0..self.records.partitions)
            .map(|it| AlterShareGroupOffsetsRequestPartition::default().with_partition_index(it));
        let topic = AlterShareGroupOffsetsRequestTopic::default()
            .with_topic_name(StrBytes::from_static_str(self.topic).into())
            .with_partitions(partitions.collect());
        let request = AlterShareGroupOffsetsRequest::default()
            .with_group_id(group.clone().into())
            .with_topics(vec![topic]);
        let deadline = Instant::now() + PATIENCE;
        loop {
            let response = connection
                .call(&request)
                .await
                .map_err(|error| error.to_string())?;
            match response.responses.first() {
                Some(topic) if topic.partitions.iter().all(|it| it.error_code == 0) => {
                    return Ok(TopicId(topic.topic_id));
                }
                _ if Instant::now() > deadline => {
                    return Err(format!("cannot set offsets: {response:?}"));
                }
                // The coordinators are loading.
                _ => sleep(Duration::from_millis(200)).await,
            }
        }
    }

    /// Returns when the acceptance of all records is confirmed.
    async fn work(self, workers: Vec<BenchWorker>) -> Result<Vec<BenchWorker>, String> {
        let delivered = Arc::new(AtomicU64::new(0));
        let mut tasks = JoinSet::new();
        for mut worker in workers {
            let delivered = Arc::clone(&delivered);
            tasks.spawn(async move {
                let mut deadline = Instant::now() + PATIENCE;
                loop {
                    let count = worker.fetch().await?;
                    let total = delivered.fetch_add(count, Ordering::Relaxed) + count;
                    if count > 0 {
                        deadline = Instant::now() + PATIENCE;
                    } else if total >= self.records.records {
                        return Ok(worker);
                    } else if Instant::now() > deadline {
                        return Err(format!(
                            "only {total} records of {} were delivered",
                            self.topic
                        ));
                    }
                }
            });
        }
        tasks.join_all().await.into_iter().collect()
    }
}

impl BenchWorker {
    /// Returns the number of records that it has acquired.
    async fn fetch(&mut self) -> Result<u64, String> {
        let response = self.connection.call(&self.request).await;
        let response = response.map_err(|error| error.to_string())?;
        let partitions = response.responses.iter().flat_map(|it| &it.partitions);
        let codes = partitions
            .clone()
            .flat_map(|it| [it.error_code, it.acknowledge_error_code]);
        if let Some(code) = codes.chain([response.error_code]).find(|it| *it != 0) {
            return Err(format!("a fetch got {}", ErrorCode::from_code(code).name()));
        }
        let topics = response.responses.iter().map(|topic| AcknowledgeTopic {
            topic_id: topic.topic_id,
            partitions: topic.partitions.iter().filter_map(accept).collect(),
            ..AcknowledgeTopic::default()
        });
        self.request.topics = topics.collect();
        self.request.share_session_epoch += 1;
        let ranges = partitions.flat_map(|it| &it.acquired_records);
        Ok(ranges
            .map(|it| it.last_offset.abs_diff(it.first_offset) + 1)
            .sum())
    }
}

fn accept(fetched: &ShareFetchedPartition) -> Option<AcknowledgePartition> {
    let batches = fetched
        .acquired_records
        .iter()
        .map(|it| AcknowledgementBatch {
            first_offset: it.first_offset,
            last_offset: it.last_offset,
            acknowledge_types: vec![ACCEPT],
            ..AcknowledgementBatch::default()
        });
    (!fetched.acquired_records.is_empty()).then(|| AcknowledgePartition {
        partition_index: fetched.partition_index,
        acknowledgement_batches: batches.collect(),
        ..AcknowledgePartition::default()
    })
}
