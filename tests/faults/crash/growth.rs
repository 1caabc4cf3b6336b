//! A cluster under load that starts with one broker, gets two more, and loses the disk of the
//! first.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use ottla_client::admin::CommittedOffset;
use ottla_client::{Client, TopicPartition};
use ottla_protocol::Offset;
use ottla_tests::ClusterProcesses;
use ottla_tests::client::{connect_to, create_topic, end_offsets};

use crate::faults::crash::check::Checker;
use crate::faults::crash::cluster::BROKERS;
use crate::faults::crash::load::{AcknowledgementLog, ProducerLoad};
use crate::faults::crash::run::{CrashPlan, PARTITIONS, SEGMENT, TOPIC, read_all};

const GROUP: &str = "began-alone";
/// How long it may take until the offsets topic has replicas on all brokers.
const REPLICATED_WITHIN: Duration = Duration::from_secs(60);
/// How long the load runs in each state of the cluster.
const LOAD_TIME: Duration = Duration::from_millis(700);

/// Panics at the first violation.
pub(crate) fn run(plan: &CrashPlan) {
    println!("one broker, then three, OTTLA_CRASH_SEED={}", plan.seed);
    tokio::runtime::Runtime::new()
        .expect("a runtime can be started")
        .block_on(grow(plan));
}

async fn grow(plan: &CrashPlan) {
    let settings = plan.settings.clone();
    let settings = settings.with("offsets.topic.num.partitions", "3");
    let cluster = ClusterProcesses::start(1, settings);
    let mut cluster = cluster.unwrap_or_else(|reason| panic!("{reason}"));
    let client = connect_to(&cluster.bootstrap()).await;
    create_topic(&client, TOPIC, PARTITIONS, &[SEGMENT]).await;
    let committed = commit(&client).await;
    let book = AcknowledgementLog::default();
    let load = ProducerLoad::start(&client, TOPIC, PARTITIONS, plan, &book);
    tokio::time::sleep(LOAD_TIME).await;
    book.reset_longest_wait();
    let began = Instant::now();
    for _ in 1..BROKERS {
        tokio::task::block_in_place(|| cluster.add_broker())
            .unwrap_or_else(|reason| panic!("{reason}"));
    }
    wait_until_replicated(&client).await;
    println!(
        "three replicas of all partitions after {:?}, longest time without an acknowledgement {:?}",
        began.elapsed(),
        book.longest_wait()
    );
    let mut checker = Checker::new(TOPIC, PARTITIONS, plan.seed);
    // First the initial broker; then one that has all data only from it, or from a broker that got
    // it there.
    for (index, is_wiped) in [(0, true), (1, false)] {
        book.reset_longest_wait();
        cluster.brokers()[index].kill();
        tokio::time::sleep(LOAD_TIME).await;
        let ends = end_offsets(&client, TOPIC, PARTITIONS).await;
        checker.read_to(&client, &ends).await;
        assert_eq!(offsets(&client).await, committed);
        if is_wiped {
            let wiped = cluster.empty_disk(index);
            wiped.unwrap_or_else(|reason| panic!("{reason}"));
        }
        let began = Instant::now();
        tokio::task::block_in_place(|| cluster.brokers()[index].start_again())
            .unwrap_or_else(|reason| panic!("{reason}"));
        wait_until_replicated(&client).await;
        println!(
            "broker {} killed{}: in sync again {:?} after its start, longest time without an acknowledgement {:?}",
            index + 1,
            if is_wiped { " and its disk wiped" } else { "" },
            began.elapsed(),
            book.longest_wait()
        );
    }
    load.finish().await;
    assert_eq!(offsets(&client).await, committed);
    read_all(&client, plan, &book).await;
}

async fn commit(client: &Client) -> BTreeMap<TopicPartition, i64> {
    let offset = |partition: i32| {
        let committed = CommittedOffset::new(Offset(7 + i64::from(partition)));
        (TopicPartition::new(TOPIC, partition), committed)
    };
    let wanted: BTreeMap<_, _> = (0..PARTITIONS).map(offset).collect();
    let response = client.admin().commit_group_offsets(GROUP, &wanted).await;
    for (partition, outcome) in response.expect("the group accepts offsets") {
        outcome.unwrap_or_else(|error| panic!("{partition}: {error}"));
    }
    wanted
        .into_iter()
        .map(|(at, it)| (at, it.offset.0))
        .collect()
}

/// The committed offsets of the group, once its coordinator responds.
async fn offsets(client: &Client) -> BTreeMap<TopicPartition, i64> {
    let response = client.admin().group_offsets(GROUP).await;
    let response = response.unwrap_or_else(|error| panic!("no offsets of {GROUP}: {error}"));
    let offset = |(partition, outcome): (TopicPartition, Result<CommittedOffset, _>)| {
        let committed = outcome.unwrap_or_else(|error| panic!("{partition}: {error}"));
        (partition, committed.offset.0)
    };
    response.into_iter().map(offset).collect()
}

/// Waits until all brokers vote in the metadata quorum, and have in-sync replicas of all partitions, including those of the
/// offsets topic.
async fn wait_until_replicated(client: &Client) {
    let began = Instant::now();
    loop {
        let quorum = client.admin().describe_quorum().await;
        if (quorum.as_ref()).is_ok_and(|it| it.voters.len() == BROKERS && it.observers.is_empty()) {
            break;
        }
        assert!(
            began.elapsed() < REPLICATED_WITHIN,
            "not all brokers vote: {quorum:?}"
        );
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    for topic in [TOPIC, "__consumer_offsets"] {
        loop {
            let described = client.admin().describe_topic(topic).await;
            let is_replicated = described.as_ref().is_ok_and(|topic| {
                let mut all = topic.partitions.iter();
                all.all(|one| one.replicas.len() == BROKERS && one.in_sync.len() == BROKERS)
            });
            if is_replicated {
                break;
            }
            assert!(
                began.elapsed() < REPLICATED_WITHIN,
                "not on all brokers: {described:?}"
            );
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }
}
