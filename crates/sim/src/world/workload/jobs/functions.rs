//! Writes to a topic that a function and a push subscription read, and receives what they write.

use std::time::Duration;

use futures::future::join_all;
use ottla_client::admin::ConfigResource;
use ottla_client::{Client, IsolationLevel};
use ottla_protocol::extensions::jobs::ID_PREFIX;
use tokio::time::sleep;

use super::link::{PartitionWriter, RecordReader, now_ms, numbers_in};
use super::run::{aim_faults, create_topics, finish};
use crate::history::RunHistory;
use crate::job_history::{FUNCTION_DEAD_LETTERS, FUNCTION_TARGETS};
use crate::oracle::functions::{pushed_or_dead, transformed_once};
use crate::world::job_host::PUSHED;
use crate::world::shared::{RunPhase, RunState};
use crate::world::workload::connect::{connect, set_configs};
use crate::world::workload::{chance, random_below, random_duration};

const SOURCE: &str = "raw";
const PARTITIONS: i32 = 2;
/// The values from this one on are not checked. See [`write_comparisons`].
const FIRST_COMPARISON: u64 = 1_000_000;
const PUSH_DEAD_LETTERS: &str = "dlq.push";
const TOPICS: [(&str, i32, &str); 5] = [
    (SOURCE, PARTITIONS, ""),
    (FUNCTION_TARGETS[0], PARTITIONS, ""),
    (FUNCTION_TARGETS[1], 1, ""),
    (FUNCTION_DEAD_LETTERS, 1, ""),
    (
        PUSH_DEAD_LETTERS,
        1,
        "errors.deadletterqueue.group.enable=true",
    ),
];
const FUNCTION: &str = "ottla.function.topic=raw ottla.function.to=cooked,side ottla.function.jq=. \
    errors.deadletterqueue.topic.name=dlq.function";
const PUSH: &str = "ottla.push.topic=raw ottla.push.url=http://hooks.example/ errors.deadletterqueue.topic.name=dlq.push \
    ottla.push.secret=whsec_AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA ottla.share.backoff.ms=50 share.delivery.count.limit=3 \
    ottla.share.breaker.open.ms=1000";

pub(in crate::world::workload) async fn run_functions(shared: RunState) -> turmoil::Result {
    let (client, shared) = (connect(&shared).await, &shared);
    create_topics(&client, &TOPICS).await;
    alter(&client, "function", FUNCTION).await;
    alter(
        &client,
        "push",
        &format!(
            "{PUSH} ottla.share.order={}",
            if chance(2) { "key" } else { "none" }
        ),
    )
    .await;
    shared.enter(RunPhase::Faulty);
    let reading = async {
        tokio::join!(
            receive(shared, ("read_committed", IsolationLevel::ReadCommitted)),
            receive(
                shared,
                ("read_uncommitted", IsolationLevel::ReadUncommitted)
            ),
            note_pushed(shared),
            join_all((0..PARTITIONS).map(|it| write_comparisons(shared, it))),
            aim_faults(shared, &client, &TOPICS),
        )
    };
    let writing = async {
        tokio::join!(
            join_all((0..PARTITIONS).map(|it| write(shared, it))),
            operate(shared, &client)
        );
    };
    let has_all_arrived =
        |it: &RunHistory| transformed_once(it).is_empty() && pushed_or_dead(it).is_empty();
    tokio::select! { biased; _ = reading => {}, () = finish(shared, writing, has_all_arrived) => {} }
    Ok(())
}

pub(super) async fn alter(client: &Client, job: &str, configs: &str) {
    set_configs(
        client,
        &ConfigResource::Group(format!("{ID_PREFIX}{job}")),
        configs,
    )
    .await;
}

/// Updates the function, and pauses and resumes both jobs.
async fn operate(shared: &RunState, client: &Client) {
    while shared.phase() != RunPhase::Healed {
        sleep(random_duration(6_000)).await;
        if chance(2) {
            alter(
                client,
                "function",
                &format!("ottla.function.jq=.#{}", random_below(100)),
            )
            .await;
        } else {
            let job = if chance(2) { "function" } else { "push" };
            alter(client, job, "ottla.job.paused=true").await;
            sleep(random_duration(1_000)).await;
            alter(client, job, "ottla.job.paused=false").await;
        }
    }
    // A request to pause that has timed out can still be waiting for the controller, and take effect after the last one.
    sleep(Duration::from_secs(3)).await;
    for job in ["function", "push"] {
        alter(client, job, "ottla.job.paused=false").await;
    }
}

async fn write(shared: &RunState, partition: i32) {
    let mut writer = PartitionWriter::new(shared, SOURCE, partition).await;
    let mut numbers = (partition as u64..).step_by(PARTITIONS as usize);
    while shared.phase() != RunPhase::Healed {
        let values = Vec::from_iter(numbers.by_ref().take(1 + random_below(3) as usize));
        let push = |batch: &mut ottla_protocol::records::BatchBuilder| {
            for value in &values {
                batch.push(
                    now_ms(),
                    Some((value % 38).to_string().as_bytes()),
                    Some(value.to_string().as_bytes()),
                    &[],
                );
            }
        };
        writer.append(push).await;
        shared.with_history(|it| it.functions.inputs.extend(values));
        sleep(random_duration(300)).await;
    }
}

/// A record whose push fails becomes a dead letter only while the endpoint accepts others.
async fn write_comparisons(shared: &RunState, partition: i32) {
    while shared.phase() != RunPhase::Healed {
        sleep(Duration::from_millis(500)).await;
    }
    let mut writer = PartitionWriter::new(shared, SOURCE, partition).await;
    for number in FIRST_COMPARISON..u64::MAX {
        let value = number.to_string();
        let push = |batch: &mut ottla_protocol::records::BatchBuilder| {
            batch.push(
                now_ms(),
                Some(value.as_bytes()),
                Some(value.as_bytes()),
                &[],
            );
        };
        writer.append(push).await;
        sleep(Duration::from_millis(500)).await;
    }
}

async fn receive(shared: &RunState, (level, isolation): (&'static str, IsolationLevel)) {
    shared.with_history(|it| it.functions.outputs.insert(level, [].into()));
    let partitions = TOPICS[1..]
        .iter()
        .flat_map(|&(topic, count, _)| (0..count).map(move |it| (topic, it)));
    let mut reader = RecordReader::new(shared, partitions, isolation).await;
    loop {
        let (topic, record) = reader.next().await;
        let value = numbers_in(record.value.as_deref())
            .pop()
            .expect("each record has a value");
        if value >= FIRST_COMPARISON {
            continue;
        }
        shared.with_history(|it| {
            if *topic == *PUSH_DEAD_LETTERS {
                it.functions.push_dead_letters.insert(value);
            } else {
                it.functions
                    .outputs
                    .entry(level)
                    .or_default()
                    .entry(value)
                    .or_default()
                    .push(topic.to_string());
            }
        });
    }
}

async fn note_pushed(shared: &RunState) {
    PUSHED.take();
    loop {
        sleep(Duration::from_millis(100)).await;
        shared.with_history(|it| it.functions.pushed.extend(PUSHED.take()));
    }
}
