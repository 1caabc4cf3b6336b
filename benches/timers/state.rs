//! The cost of a stateful function that keeps a count and a sum for each key, and how soon it continues after a failover.

use std::time::Duration;

use ottla_client::{Client, TopicPartition};
use ottla_platform::seed::Random;
use ottla_tests::client::{configure_group, end_offsets};
use ottla_tests::{BrokerKind, BrokerSettings, ClusterProcesses, Tool};
use tokio::time::{Instant, sleep};

use crate::functions::{define, rate, start};
use crate::{append, create};

const BATCH_RECORDS: u64 = 2_000;
/// Without state, `.previous` is null, so the same program gives results of about the same size.
const PROGRAM: &str =
    ".value = {count: ((.previous.count // 0) + 1), sum: ((.previous.sum // 0) + .value.amount)}";
/// The cache gets a sixteenth of it, which holds at most about 100,000 of these states.
const SMALL_BUDGET_BYTES: u64 = 16 * 100_000 * 230;
const FAILOVERS: usize = 3;

pub(crate) async fn measure(records: u64) {
    let streams = {
        let (mut cluster, client) = start(BrokerKind::Kafka, BrokerSettings::default()).await;
        create(&client, "out", &[("cleanup.policy", "compact")]).await;
        fill(&client, &create(&client, "in", &[]).await, records, 1_000).await;
        let directory = tempfile::tempdir().expect("there is room for a directory");
        let tool = Tool::java("StreamsTotals")
            .arg(cluster.bootstrap())
            .arg(directory.path());
        let program = tool
            .spawn(&directory.path().join("log"))
            .expect("Java starts");
        rate(
            "Kafka Streams, 1,000 keys",
            (&mut cluster, &client),
            Some(program.id()),
            (records, 1),
        )
        .await
    };
    let stateless = {
        let (mut cluster, client) = start(BrokerKind::Ottla, BrokerSettings::default()).await;
        create(&client, "out", &[]).await;
        fill(&client, &create(&client, "in", &[]).await, records, 1_000).await;
        define(&client, PROGRAM).await;
        rate("without state", (&mut cluster, &client), None, (records, 1)).await
    };
    let (few, few_failover) = with_state(records, 1_000).await;
    let (many, many_failover) = with_state(records, 1_000_000).await;
    println!("1,000 keys against no state: {:.2}", few / stateless);
    println!("1,000 keys against Kafka Streams: {:.2}", few / streams);
    println!("a million keys against 1,000: {:.2}", many / few);
    println!(
        "failover with a million keys against 1,000: {:.2}",
        many_failover.div_duration_f64(few_failover)
    );
}

/// Returns the records per CPU second, and the median time of a failover.
async fn with_state(records: u64, keys: u64) -> (f64, Duration) {
    let settings = BrokerSettings::default()
        .with("ottla.memory.budget.bytes", &SMALL_BUDGET_BYTES.to_string());
    let (mut cluster, client) = start(BrokerKind::Ottla, settings).await;
    create(
        &client,
        "out",
        &[("cleanup.policy", "compact"), ("ottla.key.index", "latest")],
    )
    .await;
    let source = create(&client, "in", &[]).await;
    fill(&client, &source, records, keys).await;
    let configs = [
        ("ottla.function.topic", "in"),
        ("ottla.function.to", "out"),
        ("ottla.function.stateful", "true"),
        ("ottla.function.jq", PROGRAM),
    ];
    configure_group(&client, "ottla.job.measured", &configs).await;
    let rate = rate(
        &format!("with state, {keys} keys"),
        (&mut cluster, &client),
        None,
        (records, 1),
    )
    .await;
    let mut times = Vec::new();
    for _ in 0..FAILOVERS {
        times.push(fail_over(&mut cluster, &client, &source).await);
    }
    times.sort_unstable();
    println!("from the death of the leader to the next result: {times:.2?}");
    (rate, times[FAILOVERS / 2])
}

async fn fail_over(
    cluster: &mut ClusterProcesses,
    client: &Client,
    source: &TopicPartition,
) -> Duration {
    let results = async || {
        let page = client
            .look_up_many(
                &TopicPartition::new("out", 0),
                &[key(0).into()],
                ottla_protocol::Offset::NONE,
                Duration::from_secs(30),
            )
            .await;
        page.ok().and_then(|mut it| Some(it.records.pop()?.offset))
    };
    loop {
        let before = end_offsets(client, "out", 1).await;
        sleep(Duration::from_secs(5)).await;
        if before == end_offsets(client, "out", 1).await {
            break;
        }
    }
    let described = client
        .admin()
        .describe_topic("in")
        .await
        .expect("the topic exists");
    let leader = described.partitions[0].leader.expect("it has a leader").0 as usize - 1;
    let (before, begun) = (results().await, Instant::now());
    cluster.brokers()[leader].kill();
    fill(client, source, 1, 1).await;
    while results().await <= before {
        sleep(Duration::from_millis(10)).await;
    }
    let time = begun.elapsed();
    tokio::task::block_in_place(|| cluster.brokers()[leader].start_again())
        .expect("the broker starts again");
    time
}

fn key(number: u64) -> String {
    format!("account-{number}")
}

/// The keys are in random order, and each value has 200 bytes.
async fn fill(client: &Client, partition: &TopicPartition, records: u64, keys: u64) {
    let (mut random, now_ms) = (Random::new(1), ottla_platform::clock::system().now_ms());
    for first in (0..records).step_by(BATCH_RECORDS as usize) {
        append(client, partition, |batch| {
            for id in first..records.min(first + BATCH_RECORDS) {
                let value = format!(
                    r#"{{"id":{},"amount":{},"currency":"EUR","note":"{:.<140}"}}"#,
                    1_000_000_000 + id,
                    100 + random.below(900),
                    ""
                );
                batch.push(
                    now_ms,
                    Some(key(random.below(keys)).as_bytes()),
                    Some(value.as_bytes()),
                    &[],
                );
            }
        })
        .await;
    }
}
