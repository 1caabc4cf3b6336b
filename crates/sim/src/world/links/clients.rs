//! The clients of both clusters. Each request is repeated until it succeeds, so their callers set the time limits.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ottla_client::admin::NewTopic;
use ottla_client::{Client, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use ottla_protocol::messages::{OffsetForLeaderEpochRequest, StrBytes, TopicName};
use ottla_protocol::records::{BatchBuilder, Compression};
use tokio::time::{Instant, sleep};

use super::regions::{Region, Stage};
use crate::link_history::{CopiedPosition, LinkedLog};
use crate::world::broker::BROKERS;
use crate::world::workload::{
    EndOutcome, RETRY_DELAY, SimTransactionalProducer, TransactionVersion, chance, client_config,
    random_duration,
};

pub(super) const INPUT: &str = "input";
pub(super) const OUTPUT: &str = "output";
const GROUP: &str = "application";
const PAUSE_MS_MAX: u64 = 150;
/// Long enough that a transaction is often open when a cluster is lost or offsets are copied.
const TRANSACTION_MS_MAX: u64 = 600;
/// After this time, a link no longer waits for the open transactions of other producers.
const SETTLING_TIME: Duration = Duration::from_secs(5);

/// Calls `attempt` with a new client until it returns something.
pub(super) async fn repeat<T>(
    region: Region,
    mut attempt: impl AsyncFnMut(&Client) -> Option<T>,
) -> T {
    loop {
        if let Ok(client) = Client::connect(client_config(region.hosts())).await
            && let Some(done) = attempt(&client).await
        {
            return done;
        }
        sleep(RETRY_DELAY).await;
    }
}

pub(super) async fn create_topics() {
    for name in [INPUT, OUTPUT] {
        let topic = [NewTopic {
            name: name.to_owned(),
            partitions: Some(1),
            replication_factor: Some(BROKERS as i16),
            ..NewTopic::default()
        }];
        repeat(Region::East, async |client| {
            let outcome = client.admin().create_topics(&topic, false).await;
            tracing::debug!(?outcome, "The topic was requested");
            client.admin().describe_topic(name).await.ok()
        })
        .await;
    }
}

pub(super) async fn append(client: &Client, topic: &str, text: &str) -> Option<i64> {
    let mut builder = BatchBuilder::new(Compression::None);
    builder.push(0, None, Some(text.as_bytes()), &[]);
    let batch = builder.build().expect("it is not compressed");
    Some(
        client
            .admin()
            .append_batch(&TopicPartition::new(topic, 0), &batch)
            .await
            .ok()?
            .0,
    )
}

/// Never stops trying to write to a cluster, so it finds any moment at which a standby accepts records.
pub(super) async fn write(stage: &Stage, region: Region) {
    let mut number = 0;
    repeat(region, async |client| {
        loop {
            number += 1;
            let text = format!("record {number} of {region:?}");
            let offset = append(client, INPUT, &text).await?;
            stage.history.borrow_mut().acknowledged.push((offset, text));
            sleep(random_duration(PAUSE_MS_MAX)).await;
        }
    })
    .await
}

fn output_for(position: i64) -> String {
    format!("output {position}")
}

/// Commits each position of its group in one transaction with a record of the output.
pub(super) async fn process(stage: &Stage) {
    let mut position = 0;
    repeat(Region::East, async |client| {
        let mut producer =
            SimTransactionalProducer::begin(client, GROUP, TransactionVersion::Two).await?;
        loop {
            position += 1;
            stage.begun_at.borrow_mut().insert(position, Instant::now());
            producer
                .write(OUTPUT, 0, &output_for(position))
                .await
                .ok()?;
            producer.commit_offset(GROUP, INPUT, position).await.ok()?;
            sleep(random_duration(TRANSACTION_MS_MAX)).await;
            (producer.end(!chance(5)).await? == EndOutcome::Done).then_some(())?;
        }
    })
    .await
}

/// Keeps long transactions open in the output, which hide the application's newer records from consumers.
pub(super) async fn hold_back_output() {
    repeat(Region::East, async |client| {
        let mut producer =
            SimTransactionalProducer::begin(client, "slow", TransactionVersion::Two).await?;
        loop {
            producer.write(OUTPUT, 0, "slow").await.ok()?;
            sleep(random_duration(5 * TRANSACTION_MS_MAX)).await;
            (producer.end(chance(2)).await? == EndOutcome::Done).then_some(())?;
            sleep(random_duration(TRANSACTION_MS_MAX)).await;
        }
    })
    .await
}

/// Notes each offset of the group that appears in the west.
pub(super) async fn watch_positions(stage: &Stage) {
    let mut last = 0;
    repeat(Region::West, async |client| {
        loop {
            let offsets = client.admin().group_offsets(GROUP).await.ok()?;
            let position = offsets
                .into_values()
                .next()
                .and_then(Result::ok)
                .map(|it| it.offset.0);
            if let Some(position) = position.filter(|it| *it > 0 && *it != last) {
                let has_settled = stage.begun_at.borrow()[&position].elapsed() >= SETTLING_TIME;
                let isolation = if has_settled {
                    IsolationLevel::ReadUncommitted
                } else {
                    IsolationLevel::ReadCommitted
                };
                let stable_end = end(client, OUTPUT, isolation).await?;
                stage.history.borrow_mut().positions.push(CopiedPosition {
                    output: output_for(position),
                    stable_end,
                });
                last = position;
            }
            sleep(RETRY_DELAY / 4).await;
        }
    })
    .await
}

/// The offset of the application's group.
pub(super) async fn position(region: Region) -> Option<i64> {
    repeat(region, async |client| {
        match client.admin().group_offsets(GROUP).await {
            Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => Some(None),
            offsets => offsets
                .ok()?
                .into_values()
                .next()
                .map(|it| it.map(|it| it.offset.0))
                .transpose()
                .ok(),
        }
    })
    .await
}

/// The records of all topics into which a rejoin has moved some of this one.
pub(super) async fn read_set_aside(client: &Client, topic: &str) -> Option<LinkedLog> {
    let (mut all, prefix) = (LinkedLog::new(), format!("{topic}.unsent"));
    for aside in client
        .admin()
        .list_topics()
        .await
        .ok()?
        .iter()
        .filter(|it| it.name.starts_with(&prefix))
    {
        all.extend(read(client, &aside.name).await?.0);
    }
    Some(all)
}

pub(super) async fn stable_end(client: &Client, topic: &str) -> Option<i64> {
    end(client, topic, IsolationLevel::ReadCommitted).await
}

async fn end(client: &Client, topic: &str, isolation: IsolationLevel) -> Option<i64> {
    let specs = BTreeMap::from([(TopicPartition::new(topic, 0), OffsetSpec::Latest)]);
    let listed = client.admin().list_offsets(specs, isolation).await;
    Some(listed.into_values().next()?.ok()?.offset.0)
}

/// The whole log, and the leader epochs of its batches.
pub(super) async fn read(client: &Client, topic: &str) -> Option<(LinkedLog, BTreeSet<i32>)> {
    let specs = BTreeMap::from([(TopicPartition::new(topic, 0), OffsetSpec::Earliest)]);
    let starts = client
        .admin()
        .list_offsets(specs, IsolationLevel::ReadUncommitted)
        .await;
    let mut next = starts.into_values().next()?.ok()?.offset;
    let (mut log, mut epochs) = (LinkedLog::new(), BTreeSet::new());
    loop {
        let read = client
            .admin()
            .read_batches(&TopicPartition::new(topic, 0), next)
            .await
            .ok()?;
        for batch in &read.batches {
            let record = batch
                .records(usize::MAX)
                .ok()
                .and_then(|mut it| it.next()?.ok());
            let value = record
                .and_then(|it| it.value)
                .filter(|_| !batch.header.attributes.is_control());
            log.insert(
                batch.header.base_offset.0,
                value.map_or(batch.header.crc.to_string(), |it| {
                    String::from_utf8_lossy(&it).into_owned()
                }),
            );
            epochs.insert(batch.header.partition_leader_epoch.0);
            next = batch.header.next_offset();
        }
        if next >= read.high_watermark {
            return Some((log, epochs));
        }
    }
}

/// Where a consumer that last read in this leader epoch is told to continue at the latest.
pub(super) async fn end_of_epoch(client: &Client, topic: &'static str, epoch: i32) -> Option<i64> {
    let leader = client
        .admin()
        .describe_topic(topic)
        .await
        .ok()?
        .partitions
        .first()?
        .leader?;
    let partition = OffsetForLeaderPartition::default()
        .with_current_leader_epoch(-1)
        .with_leader_epoch(epoch);
    let topic = OffsetForLeaderTopic::default()
        .with_topic(TopicName(StrBytes::from_static_str(topic)))
        .with_partitions(vec![partition]);
    let request = OffsetForLeaderEpochRequest::default().with_topics(vec![topic]);
    let response = client
        .connection(leader)
        .await
        .ok()?
        .call(&request)
        .await
        .ok()?;
    let end = response.topics.first()?.partitions.first()?;
    (end.error_code == 0).then_some(end.end_offset)
}
