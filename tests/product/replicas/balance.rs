//! Automatic balancing, and `ottla cluster balance`.

use std::thread;
use std::time::{Duration, Instant};

use ottla_client::producer::{Producer, ProducerConfig, ProducerRecord};
use ottla_tests::client::connect_to;
use ottla_tests::metrics_page::metric;
use ottla_tests::wait::until;
use ottla_tests::{BrokerProcess, BrokerSettings, ClusterProcesses, Suite};
use serde_json::Value;
use tokio::runtime::Runtime;
use tokio::task::JoinSet;

use crate::product::common::run::{
    SETTLED_WITHIN, expect_numbers, json_lines, ottla_at, partitions_of, produce_numbers,
};
use crate::product::common::tiered_topic::eventually;

pub(crate) fn add(suite: &mut Suite) {
    suite
        .case(
            "a_new_broker_fills_unless_paused_and_a_leaving_one_empties",
            fills_and_empties,
        )
        .case(
            "a_move_is_paced_and_called_off_when_its_broker_vanishes",
            paced,
        )
        .case("a_hot_broker_evens_out_under_load", hot_broker);
}

fn start(interval_ms: &str) -> (ClusterProcesses, String) {
    let settings = BrokerSettings::quick()
        .with("ottla.balance.interval.ms", interval_ms)
        .with("log.retention.check.interval.ms", "300")
        .with("broker.session.timeout.ms", "2000");
    let cluster = ClusterProcesses::start(3, settings).expect("three brokers form a cluster");
    let at = cluster.bootstrap();
    (cluster, at)
}

fn balance(at: &str, options: &str) -> Value {
    json_lines(&ottla_at(at, format!("cluster balance --json {options}").trim_end()).succeed())
        .remove(0)
}

fn moves(at: &str) -> Vec<Value> {
    balance(at, "")["moves"]
        .as_array()
        .cloned()
        .unwrap_or_default()
}

fn wait_for_replicas(at: &str, wanted: &[u64]) {
    until(
        &format!("the brokers have {wanted:?} replicas"),
        SETTLED_WITHIN,
        || {
            let report = balance(at, "");
            let counts = report["brokers"]
                .as_object()?
                .values()
                .filter_map(|it| it["replicas"].as_u64());
            counts.eq(wanted.iter().copied()).then_some(())
        },
    );
}

/// Waits for as many rounds of the paused balancer as it would need to measure the load and to begin a move.
fn wait_for_skipped_rounds(cluster: &mut ClusterProcesses, at: &str) {
    for node in 1..=cluster.brokers().len() {
        let line = format!("config alter broker-logger {node} --set ottla_broker::balancer=TRACE");
        ottla_at(at, &line).succeed();
    }
    eventually("the balancer has skipped three rounds", || {
        let logs = cluster.brokers().iter().map(BrokerProcess::log);
        let rounds = logs.map(|log| {
            log.matches("Skipped a round of automatic partition balancing")
                .count()
        });
        rounds.sum::<usize>() >= 3
    });
}

fn fills_and_empties(_: &BrokerProcess) {
    let (mut cluster, at) = start("300");
    ottla_at(&at, "topic create t --partitions 8 --replication-factor 3").succeed();
    produce_numbers(&at, "t", 0..2_000);
    ottla_at(&at, "cluster balance --leave 3")
        .fail()
        .expect_error_text("too few other brokers are available to host the replicas of t");
    ottla_at(&at, "cluster balance --leave 9")
        .fail()
        .expect_error_text("broker 9 does not exist");
    assert_eq!(balance(&at, "--pause")["paused"], true);
    cluster.add_broker().expect("a fourth broker joins");
    wait_for_skipped_rounds(&mut cluster, &at);
    ottla_at(&at, "cluster balance")
        .succeed()
        .expect_text("balancing is paused");
    assert_eq!(moves(&at), [] as [Value; 0]);

    balance(&at, "--resume");
    wait_for_replicas(&at, &[6, 6, 6, 6]);
    ottla_at(&at, "cluster balance")
        .succeed()
        .expect_text("to 4: the source broker has");

    balance(&at, "--leave 2");
    wait_for_replicas(&at, &[8, 0, 8, 8]);
    ottla_at(&at, "cluster balance")
        .succeed()
        .expect_text("broker 2 is leaving")
        .expect_text("empty");
    ottla_at(
        &at,
        "topic create later --partitions 4 --replication-factor 3",
    )
    .succeed();
    assert_eq!(balance(&at, "")["brokers"]["2"]["replicas"], 0);
    balance(&at, "--stay 2");
    wait_for_replicas(&at, &[9, 9, 9, 9]);
    expect_numbers(&at, "t", 0..2_000);
}

fn paced(_: &BrokerProcess) {
    let (mut cluster, at) = start("300");
    let create = "topic create t --partitions 2 --replication-factor 3 -c segment.bytes=1M -c retention.bytes=4M";
    ottla_at(&at, create).succeed();
    ottla_at(&at, "perf produce --topic t --records 12000").succeed();
    ottla_at(
        &at,
        "config alter broker --default --set ottla.balance.bytes.per.second=2000",
    )
    .succeed();
    cluster.add_broker().expect("a fourth broker joins");
    let is_moving = || moves(&at).iter().any(|it| it["is_complete"] == false);
    until("a move begins", SETTLED_WITHIN, || {
        is_moving().then_some(())
    });
    eventually("the new replica is created", || {
        let broker = &cluster.brokers()[3];
        (0..2).any(|partition| broker.partition_directory("t", partition).exists())
    });
    // The rate is a matter of time: without it, the copy would be complete by now.
    thread::sleep(Duration::from_secs(2));
    assert!(is_moving());

    cluster.brokers()[3].kill();
    wait_for_replicas(&at, &[2, 2, 2, 0]);
    ottla_at(&at, "cluster balance")
        .succeed()
        .expect_text("cancelled the replica move to broker 4");
    ottla_at(
        &at,
        "config alter broker --default --unset ottla.balance.bytes.per.second",
    )
    .succeed();
    cluster.brokers()[3].start_again().expect("it starts");
    until("the move is taken up again", SETTLED_WITHIN, || {
        (balance(&at, "")["brokers"]["4"]["replicas"] == 1 && !is_moving()).then_some(())
    });
}

/// Produces 1,000 records of 1 KiB a second to these partitions until `is_over`; returns the latencies, sorted.
async fn load(
    producer: &Producer,
    partitions: &[i32],
    is_over: impl Fn() -> bool,
) -> Vec<Duration> {
    let (value, mut waiting) = ([7; 1024], JoinSet::new());
    let mut ticks = tokio::time::interval(Duration::from_millis(1));
    for partition in partitions.iter().cycle().take_while(|_| !is_over()) {
        let due = ticks.tick().await;
        let record = ProducerRecord {
            topic: "t",
            partition: Some(*partition),
            value: Some(&value),
            ..ProducerRecord::default()
        };
        let delivery = producer.send(record).await.expect("it is accepted");
        waiting.spawn(async move {
            delivery
                .wait()
                .await
                .map(|_| due.elapsed())
                .expect("it is acknowledged")
        });
    }
    let mut latencies = waiting.join_all().await;
    latencies.sort_unstable();
    latencies
}

#[allow(clippy::print_stdout, reason = "these are figures of the manual")]
fn hot_broker(_: &BrokerProcess) {
    let (mut cluster, at) = start("2000");
    balance(&at, "--pause");
    ottla_at(&at, "topic create t --partitions 18 --replication-factor 3").succeed();
    let on_first = (0..)
        .zip(partitions_of(&at, "t"))
        .filter(|(_, it)| it["replicas"][0] == 1);
    let busy: Vec<i32> = on_first.map(|(number, _)| number).collect();
    // On a busy machine, another replica can win the first election.
    until("broker 1 leads all busy partitions", SETTLED_WITHIN, || {
        ottla_at(&at, "cluster rebalance-leaders").run();
        let partitions = partitions_of(&at, "t");
        let is_led = |number: &i32| partitions[*number as usize]["leader"] == 1;
        busy.iter().all(is_led).then_some(())
    });
    let runtime = Runtime::new().expect("a runtime");
    let producer = runtime
        .block_on(async { Producer::new(&connect_to(&at).await, ProducerConfig::default()) });
    let mut acknowledged = 0;
    // Returns the percentage of the records that each broker got.
    let mut phase = |name: &str, work: &(dyn Fn() + Sync)| {
        let counts = |cluster: &mut ClusterProcesses| -> Vec<f64> {
            let count = |broker| {
                metric(broker, "ottla_topic_produced_records_total{topic=\"t\"}")
                    .expect("it has the topic")
            };
            cluster.brokers().iter().map(count).collect()
        };
        let (before, began) = (counts(&mut cluster), Instant::now());
        let latencies = thread::scope(|scope| {
            let working = scope.spawn(work);
            runtime.block_on(load(&producer, &busy, || working.is_finished()))
        });
        acknowledged += latencies.len() as u64;
        let shares = counts(&mut cluster)
            .into_iter()
            .zip(before)
            .map(|(after, before)| (100.0 * (after - before) / latencies.len() as f64).round());
        let (shares, at_percent): (Vec<f64>, _) = (shares.collect(), |percent: usize| {
            latencies[(latencies.len() - 1) * percent / 100]
        });
        println!(
            "{name}: seconds={:.1} percent_by_broker={shares:?} p50={:.1?} p99={:.1?} max={:.1?}",
            began.elapsed().as_secs_f64(),
            at_percent(50),
            at_percent(99),
            at_percent(100)
        );
        shares
    };
    let rest = || thread::sleep(Duration::from_secs(3));
    assert!(phase("before", &rest)[0] > 95.0);
    phase("balancing", &|| {
        balance(&at, "--resume");
        until(
            "no broker leads more than three busy partitions",
            SETTLED_WITHIN,
            || {
                thread::sleep(Duration::from_millis(500));
                let partitions = partitions_of(&at, "t");
                let led_by = |broker| {
                    busy.iter()
                        .filter(|it| partitions[**it as usize]["leader"] == broker)
                        .count()
                };
                (1..=3)
                    .all(|broker| (1..=3).contains(&led_by(broker)))
                    .then_some(())
            },
        );
        rest();
    });
    assert!(
        phase("after", &rest)
            .iter()
            .all(|share| (10.0..60.0).contains(share))
    );
    // The end of a partition is unknown while the balancer moves its leader.
    let in_log: u64 = until("all partitions have an end", SETTLED_WITHIN, || {
        let partitions = partitions_of(&at, "t");
        partitions.iter().map(|it| it["end_offset"].as_u64()).sum()
    });
    assert_eq!(in_log, acknowledged);
    println!(
        "{}",
        ottla_at(&at, "cluster balance")
            .succeed()
            .expect_text("the source broker's load is")
            .stdout
    );
}
