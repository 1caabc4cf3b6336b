//! Creates the topics, and starts and ends the clients.

use std::time::Duration;

use futures::future::join_all;
use ottla_client::admin::NewTopic;
use ottla_client::{Client, IfMissing, IsolationLevel};
use tokio::time::{sleep, timeout};

use super::{counters, failing, scheduler};
use crate::history::RunHistory;
use crate::job_history::JobHistory;
use crate::world::shared::{RunPhase, RunState};
use crate::world::workload::connect::{RETRY_DELAY, connect};
use crate::world::workload::random_below;
use crate::world::workload::start::{AFTER_HEAL_MAX, must_succeed_after_heal};

const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// A record that is delivered twice, or although it was canceled, arrives within this time.
const AFTERMATH: Duration = Duration::from_secs(4);

/// With their partitions and configs. Delivered records are removed as soon as possible.
#[rustfmt::skip]
const TOPICS: [(&str, i32, &str); 6] = [
    (scheduler::TARGET, scheduler::PARTITIONS, ""),
    (scheduler::WAITING, scheduler::PARTITIONS, "ottla.forward.to=now ottla.forward.by.key=true retention.ms=1 delete.retention.ms=0 \
        internal.segment.bytes=4096 min.cleanable.dirty.ratio=0.1"),
    (failing::AGAIN, 1, ""),
    (failing::DEAD, 1, ""),
    (failing::RETRY, 1, "ottla.forward.to=again ottla.forward.dead.to=dead ottla.retry.attempts=3 ottla.retry.backoff.ms=200 \
        retention.ms=1 internal.segment.bytes=4096"),
    (counters::TOPIC, 1, "ottla.expected.offsets=true"),
];

pub(in crate::world::workload) async fn run_jobs(shared: RunState) -> turmoil::Result {
    let client = connect(&shared).await;
    create_topics(&client, &TOPICS).await;
    shared.enter(RunPhase::Faulty);
    let shared = &shared;
    let reading = async {
        tokio::join!(
            scheduler::receive(shared, IsolationLevel::ReadCommitted),
            scheduler::receive(shared, IsolationLevel::ReadUncommitted),
            failing::receive(shared),
            aim_faults(shared, &client, &TOPICS),
        )
    };
    let writing = async {
        let schedulers =
            join_all((0..scheduler::PARTITIONS).map(|it| scheduler::schedule(shared, it)));
        let counters = join_all((0..counters::WRITERS).map(|it| counters::count(shared, it)));
        tokio::join!(schedulers, counters, failing::fail(shared));
        counters::read_all(shared).await;
    };
    tokio::select! { biased; _ = reading => {}, () = finish(shared, writing, |it| has_all_arrived(&it.jobs)) => {} }
    Ok(())
}

/// Waits for the writers, and then for their records to arrive.
pub(super) async fn finish(
    shared: &RunState,
    writing: impl Future<Output = ()>,
    has_all_arrived: fn(&RunHistory) -> bool,
) {
    let healed = async {
        while shared.phase() != RunPhase::Healed {
            sleep(CHECK_INTERVAL).await;
        }
        must_succeed_after_heal(
            shared,
            "writing to the topics of jobs",
            std::future::pending::<()>(),
        )
        .await
    };
    tokio::select! { biased; () = writing => {}, _ = healed => return }
    let arrival = async {
        while !shared.with_history(|it| has_all_arrived(it)) {
            sleep(CHECK_INTERVAL).await;
        }
    };
    // The oracle reports what is missing.
    let _ = timeout(AFTER_HEAL_MAX, arrival).await;
    sleep(AFTERMATH).await;
}

fn has_all_arrived(jobs: &JobHistory) -> bool {
    let has_arrived = |value| {
        jobs.arrivals
            .values()
            .all(|it| it.iter().any(|it| it.value == value))
    };
    jobs.scheduled
        .iter()
        .rev()
        .all(|(value, it)| it.replaced_ms.is_some() || has_arrived(*value))
        && jobs
            .retried
            .values()
            .all(|it| it.len() >= jobs.expected_retries.len())
}

pub(in crate::world::workload) async fn create_topics(
    client: &Client,
    topics: &[(&str, i32, &str)],
) {
    for &(name, partitions, configs) in topics {
        let configs = configs
            .split_whitespace()
            .filter_map(|it| it.split_once('='));
        let topic = NewTopic {
            name: name.to_owned(),
            partitions: Some(partitions),
            replication_factor: Some(3),
            configs: configs
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .collect(),
            ..NewTopic::default()
        };
        loop {
            let created = client
                .admin()
                .create_topics(std::slice::from_ref(&topic), false)
                .await;
            tracing::debug!(?created, "A topic is created");
            if client.topic(name, IfMissing::Fail).await.is_ok() {
                break;
            }
            sleep(RETRY_DELAY).await;
        }
    }
}

/// Points the faults at the leader of one of the partitions.
pub(super) async fn aim_faults(shared: &RunState, client: &Client, topics: &[(&str, i32, &str)]) {
    loop {
        let (name, partitions, _) = topics[random_below(topics.len() as u64) as usize];
        if let Ok(topic) = client.admin().describe_topic(name).await {
            let partition = topic
                .partitions
                .get(random_below(partitions as u64) as usize);
            shared.set_coordinator(partition.and_then(|it| it.leader).map(|it| it.0));
        }
        sleep(RETRY_DELAY).await;
    }
}
