//! The lateness of delayed records, and the cost of many pending ones.

use std::time::Duration;

use ottla_client::{Client, Consumer, ConsumerConfig, StartFrom, TopicPartition};
use ottla_platform::clock;
use ottla_platform::seed::Random;
use ottla_protocol::Offset;
use ottla_tests::ClusterProcesses;
use tokio::time::{Instant, sleep};

use crate::{append, create};

const VALUE: &[u8] = &[b'v'; 100];
const BATCH_RECORDS: u64 = 2_000;
const DAY_MS: i64 = 86_400_000;
/// Index files are written and merged within this time.
const SETTLING: Duration = Duration::from_secs(15);

fn now_ms() -> i64 {
    clock::system().now_ms()
}

async fn create_both(client: &Client) -> (TopicPartition, Consumer) {
    let target = create(client, "now", &[]).await;
    let consumer = Consumer::new(
        client,
        ConsumerConfig::default(),
        [(target, StartFrom::Offset(Offset::ZERO))],
    );
    (
        create(client, "later", &[("ottla.forward.to", "now")]).await,
        consumer,
    )
}

/// The due times of the next records, and when they have arrived.
async fn receive(consumer: &mut Consumer) -> (Vec<i64>, i64) {
    let fetched = consumer.next().await.expect("the target can be read");
    (
        fetched
            .records()
            .map(|it| it.expect("it is intact").timestamp)
            .collect(),
        now_ms(),
    )
}

/// Records are written at the rate at which they become due, with random delays of one to five seconds.
pub(crate) async fn lateness(client: &Client) {
    const SECONDS: i64 = 60;
    const WARM_UP_MS: i64 = 10_000;
    let (source, mut consumer) = create_both(client).await;
    let (start_ms, mut random) = (now_ms(), Random::new(1));
    let writing = async {
        let mut ticks = tokio::time::interval(Duration::from_millis(10));
        for _ in 0..SECONDS * 100 {
            ticks.tick().await;
            append(client, &source, |it| {
                (0..10).for_each(|_| {
                    it.push(
                        now_ms() + 1000 + random.below(4000) as i64,
                        None,
                        Some(VALUE),
                        &[],
                    )
                })
            })
            .await;
        }
    };
    let reading = async {
        let (mut count, mut late) = (0, Vec::new());
        while count < SECONDS * 1000 {
            let (due, at_ms) = receive(&mut consumer).await;
            count += due.len() as i64;
            late.extend(
                due.iter()
                    .filter(|it| (WARM_UP_MS..SECONDS * 1000).contains(&(*it - start_ms)))
                    .map(|it| at_ms - it),
            );
        }
        late
    };
    let ((), mut late) = tokio::join!(writing, reading);
    late.sort_unstable();
    let [least, median, p99, most] = [0, 50, 99, 100].map(|it| late[(late.len() - 1) * it / 100]);
    println!(
        "{} records, from the due time to the consumer: least {least} ms, p50 {median} ms, p99 {p99} ms, most {most} ms",
        late.len()
    );
}

fn memory_mib(cluster: &mut ClusterProcesses) -> Vec<u64> {
    cluster
        .brokers()
        .iter()
        .map(|it| it.usage().expect("it is running").anonymous_bytes >> 20)
        .collect()
}

pub(crate) async fn pending(cluster: &mut ClusterProcesses, client: &Client, records: u64) {
    let (source, mut consumer) = create_both(client).await;
    append(client, &source, |it| {
        it.push(now_ms(), None, Some(VALUE), &[])
    })
    .await;
    receive(&mut consumer).await;
    let (mut peak, mut random, begun) = (memory_mib(cluster), Random::new(1), Instant::now());
    println!("anonymous memory of each broker before: {peak:?} MiB");
    for _ in 0..records / BATCH_RECORDS {
        let first_ms = now_ms() + DAY_MS;
        let mut due_ms = || first_ms + random.below(300 * DAY_MS as u64) as i64;
        append(client, &source, |it| {
            (0..BATCH_RECORDS).for_each(|_| it.push(due_ms(), None, Some(VALUE), &[]))
        })
        .await;
        peak = peak
            .iter()
            .zip(memory_mib(cluster))
            .map(|(old, new)| new.max(*old))
            .collect();
    }
    println!(
        "{records} records written in {:.0?}; most meanwhile: {peak:?} MiB",
        begun.elapsed()
    );
    sleep(SETTLING).await;
    let topic = client
        .admin()
        .waiting_topic("later")
        .await
        .ok()
        .flatten()
        .expect("the topic exists");
    let job = client
        .admin()
        .describe_job(topic)
        .await
        .expect("the job exists");
    println!(
        "with {:?} pending: {:?} MiB",
        job.pending_records(),
        memory_mib(cluster)
    );
    for _ in 0..3 {
        let leader = client
            .admin()
            .describe_topic("later")
            .await
            .expect("it exists")
            .partitions[0]
            .leader;
        let broker = &mut cluster.brokers()[leader.expect("it has a leader").0 as usize - 1];
        let due_ms = now_ms() + 2000;
        append(client, &source, |it| {
            it.push(due_ms, None, Some(VALUE), &[])
        })
        .await;
        sleep(Duration::from_millis((due_ms - now_ms() - 20).max(0) as u64)).await;
        let killed_ms = now_ms();
        broker.kill();
        while !receive(&mut consumer).await.0.contains(&due_ms) {}
        println!(
            "first delivery {} ms after kill -9 of the leader",
            now_ms() - killed_ms
        );
        tokio::task::block_in_place(|| broker.start_again()).expect("the broker starts");
        sleep(SETTLING).await;
    }
    println!("after the failovers: {:?} MiB", memory_mib(cluster));
}
