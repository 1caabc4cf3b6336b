//! Writes to the source of a stateful function, receives its results, and takes its position back as a restore would.

use std::time::Duration;

use futures::future::join_all;
use ottla_client::{Client, IsolationLevel, TopicPartition};
use ottla_protocol::partitioner::partition_for_key;
use ottla_protocol::records::BatchBuilder;
use tokio::time::sleep;

use super::functions::alter;
use super::link::{PartitionWriter, RecordReader, now_ms, numbers_in};
use super::run::{aim_faults, create_topics, finish};
use crate::oracle::functions::applied_once;
use crate::world::shared::{RunPhase, RunState};
use crate::world::workload::connect::connect;
use crate::world::workload::{chance, random_below, random_duration};

const SOURCE: &str = "moves";
const TARGET: &str = "totals";
const PARTITIONS: i32 = 2;
const KEYS: u64 = 40;
#[rustfmt::skip]
const TOPICS: [(&str, i32, &str); 2] = [
    (SOURCE, PARTITIONS, ""),
    (TARGET, PARTITIONS, "cleanup.policy=compact ottla.key.index=latest internal.segment.bytes=4096 min.cleanable.dirty.ratio=0.1"),
];
const JOB: &str = "state";
const GROUP: &str = "ottla.job.state";
const FUNCTION: &str = "ottla.function.topic=moves ottla.function.to=totals ottla.function.jq=. ottla.function.stateful=true";

pub(in crate::world::workload) async fn run_state(shared: RunState) -> turmoil::Result {
    let (client, shared) = (connect(&shared).await, &shared);
    create_topics(&client, &TOPICS).await;
    // With the format text, the broker passes on the states instead of the worker.
    let format = if chance(3) { "text" } else { "json" };
    alter(
        &client,
        JOB,
        &format!("{FUNCTION} ottla.function.value.format={format}"),
    )
    .await;
    shared.enter(RunPhase::Faulty);
    let reading = async { tokio::join!(receive(shared), aim_faults(shared, &client, &TOPICS)) };
    let writing = async {
        tokio::join!(
            join_all((0..PARTITIONS).map(|it| write(shared, it))),
            rewind(shared, &client)
        );
    };
    tokio::select! { biased; _ = reading => {}, () = finish(shared, writing, |it| applied_once(it).is_empty()) => {} }
    Ok(())
}

/// Pauses the function, and gives it a position that it had some seconds before.
async fn rewind(shared: &RunState, client: &Client) {
    while shared.phase() != RunPhase::Healed {
        let partition = TopicPartition::new(SOURCE, random_below(PARTITIONS as u64) as i32);
        let earlier = client.admin().stable_offset(GROUP, &partition).await;
        sleep(random_duration(12_000)).await;
        alter(client, JOB, "ottla.job.paused=true").await;
        sleep(random_duration(1_000)).await;
        if let Ok(Some(earlier)) = earlier {
            let committed = client
                .admin()
                .commit_group_offsets(GROUP, &[(partition, earlier)].into())
                .await;
            tracing::debug!(?committed, "The position of the function is taken back");
        }
        alter(client, JOB, "ottla.job.paused=false").await;
    }
    // A request to pause that has timed out can still take effect after the last one.
    sleep(Duration::from_secs(3)).await;
    alter(client, JOB, "ottla.job.paused=false").await;
}

async fn write(shared: &RunState, partition: i32) {
    let mut writer = PartitionWriter::new(shared, SOURCE, partition).await;
    let is_own = |key: &u64| {
        partition_for_key(key.to_string().as_bytes(), PARTITIONS as usize) == partition as usize
    };
    let keys = Vec::from_iter((0..KEYS).filter(is_own));
    while shared.phase() != RunPhase::Healed {
        let draw = |_| {
            (
                keys[random_below(keys.len() as u64) as usize],
                random_below(100_000),
            )
        };
        let records = Vec::from_iter((0..1 + random_below(6)).map(draw));
        for (key, value) in &records {
            shared.with_history(|it| it.functions.applied.entry(*key).or_default().push(*value));
        }
        let push = |batch: &mut BatchBuilder| {
            for (key, value) in &records {
                batch.push(
                    now_ms(),
                    Some(key.to_string().as_bytes()),
                    Some(value.to_string().as_bytes()),
                    &[],
                );
            }
        };
        writer.append(push).await;
        sleep(random_duration(200)).await;
    }
}

async fn receive(shared: &RunState) {
    let partitions = (0..PARTITIONS).map(|it| (TARGET, it));
    let mut reader = RecordReader::new(shared, partitions, IsolationLevel::ReadUncommitted).await;
    loop {
        let (_, record) = reader.next().await;
        let key = numbers_in(record.key.as_deref())
            .pop()
            .expect("each result has a key");
        let state = numbers_in(record.value.as_deref()).pop();
        tracing::debug!(key, ?state, offset = record.offset.0, headers = ?record.headers, "A result has arrived");
        shared.with_history(|it| it.functions.states.entry(key).or_default().push(state));
    }
}
