//! Moves and disk space: retention during a move, plans that do not fit, and the balancer with small volumes.
#![allow(clippy::print_stdout, reason = "these are figures of the manual")]

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Instant;

use ottla_client::admin::PartitionReassignment;
use ottla_protocol::NodeId;
use ottla_tests::Requirement::{Program, Root};
use ottla_tests::client::connect_to;
use ottla_tests::metrics_page::metric;
use ottla_tests::wait::until;
use ottla_tests::{
    BrokerKind, BrokerProcess, BrokerSettings, ClusterProcesses, Suite, standalone_cases,
};
use serde_json::Value;

use crate::product::common::health::expect_console_to_agree;
use crate::product::common::run::{
    SETTLED_WITHIN, expect_numbers, json_lines, ottla_at, partitions_of, produce_numbers,
};
use crate::product::common::tiered_topic::eventually;
use crate::product::common::volumes::on_volumes;

const MIB: u64 = 1 << 20;
/// Retention is at work in such a topic all the time.
const SMALL_SEGMENTS: &str = "-c segment.bytes=1M";

pub(crate) fn add(suite: &mut Suite) {
    standalone_cases!(
        suite;
        a_lowered_retention_frees_space_during_a_throttled_move,
        a_dead_broker_is_rebuilt_unless_it_is_under_maintenance,
    );
    let cases: [(&str, fn()); 4] = [
        (
            "a_plan_that_does_not_fit_is_rejected_and_its_copy_pauses",
            plan_does_not_fit,
        ),
        ("a_new_broker_gets_its_share_of_a_busy_topic", fourth_broker),
        ("a_new_broker_relieves_two_full_ones", two_full_brokers),
        ("an_empty_disk_takes_logs_from_a_filling_one", second_disk),
    ];
    for (name, case) in cases {
        let needs = [Root, Program("unshare"), Program("mount")];
        suite.standalone_needing(&needs, &format!("space::{name}"), case);
    }
}

/// Starts the first `count` of the brokers that have volumes of these sizes.
fn cluster_on(
    mount_point: &Path,
    settings: BrokerSettings,
    count: usize,
    sizes: [u32; 4],
) -> ClusterProcesses {
    let mount_point = mount_point.to_owned();
    let of_broker = move |id: usize| on_volumes(settings.clone(), &mount_point, &[sizes[id - 1]]);
    ClusterProcesses::start_with_settings(count, of_broker).expect("the brokers form a cluster")
}

/// Writes so many MiB to each partition of a topic, from the first on.
fn fill(at: &str, topic: &str, sizes: impl IntoIterator<Item = usize>) {
    let line = "x".repeat(65_500) + "\n";
    for (partition, mib) in (0..).zip(sizes) {
        let produce = ottla_at(at, &format!("produce {topic} --partition {partition}"));
        produce.stdin(line.repeat(mib * 16)).succeed();
    }
}

fn json(at: &str, line: &str) -> Vec<Value> {
    json_lines(&ottla_at(at, line).arg("--json").succeed())
}

fn bytes_in(directory: &Path) -> u64 {
    let files = std::fs::read_dir(directory).into_iter().flatten().flatten();
    files.filter_map(|it| Some(it.metadata().ok()?.len())).sum()
}

/// Runs `work` while a producer writes to the topic `other`, and checks that the brokers have rejected none of its records.
fn beside_a_producer<T>(brokers: &[BrokerProcess], at: &str, work: impl FnOnce() -> T) -> T {
    struct SetAtEnd<'a>(&'a AtomicBool);
    impl Drop for SetAtEnd<'_> {
        fn drop(&mut self) {
            self.0.store(true, Ordering::Relaxed);
        }
    }
    let is_done = AtomicBool::new(false);
    let result = thread::scope(|scope| {
        scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                ottla_at(at, "perf produce --topic other --records 50 --rate 100").succeed();
            }
        });
        let _end = SetAtEnd(&is_done);
        work()
    });
    for broker in brokers {
        assert!(!broker.log().contains("is full and is rejecting writes"));
    }
    result
}

fn a_lowered_retention_frees_space_during_a_throttled_move() {
    let mut cluster =
        ClusterProcesses::start(2, BrokerSettings::quick()).expect("two brokers form a cluster");
    let at = cluster.bootstrap();
    ottla_at(
        &at,
        &format!("topic create t --replica-assignment 1 {SMALL_SEGMENTS}"),
    )
    .succeed();
    fill(&at, "t", [40]);
    let directory = cluster.brokers()[0].partition_directory("t", 0);
    thread::scope(|scope| {
        // At this rate, the copy would take hours.
        scope.spawn(|| {
            ottla_at(
                &at,
                "partition move t --replicas 1,2 --change-replication-factor --throttle 1K",
            )
            .within(SETTLED_WITHIN)
            .succeed()
        });
        eventually("the move shows what is left", || {
            json(&at, "partition moves")
                .iter()
                .any(|it| it["remaining_bytes"].as_u64() > Some(20 * MIB))
        });
        ottla_at(&at, "config alter topic t --set retention.ms=1 --yes").succeed();
        let lowered = Instant::now();
        eventually("the space is free", || bytes_in(&directory) < 2 * MIB);
        println!("the space is free after {:.1?}", lowered.elapsed());
        ottla_at(
            &at,
            "config alter broker 1 --set leader.replication.throttled.rate=1G",
        )
        .succeed();
        ottla_at(
            &at,
            "config alter broker 2 --set follower.replication.throttled.rate=1G",
        )
        .succeed();
    });
    ottla_at(&at, "config alter topic t --unset retention.ms").succeed();
    produce_numbers(&at, "t", 0..100);
    ottla_at(&at, "partition set-leader t --broker 2").succeed();
    expect_numbers(&at, "t", 0..100);
}

fn a_dead_broker_is_rebuilt_unless_it_is_under_maintenance() {
    let settings = BrokerSettings::quick()
        .with("ottla.balance.interval.ms", "300")
        .with("ottla.balance.rebuild.after.ms", "1000")
        .with("broker.session.timeout.ms", "2000");
    let mut cluster = ClusterProcesses::start(5, settings).expect("five brokers form a cluster");
    let at = cluster.bootstrap();
    // A topic stays automatic when its replication factor is changed.
    ottla_at(&at, "topic create t --partitions 5 --replication-factor 2").succeed();
    ottla_at(&at, "topic alter t --replication-factor 3").succeed();
    ottla_at(
        &at,
        "topic create pairs --partitions 5 --replication-factor 2",
    )
    .succeed();
    ottla_at(&at, "topic create manual --replica-assignment 5:1:2").succeed();
    for it in ["t", "pairs", "manual"] {
        produce_numbers(&at, it, 0..500);
    }
    let balance =
        |options: &str| json(&at, format!("cluster balance {options}").trim_end()).remove(0);
    assert_eq!(
        balance("--maintenance 5")["fixed_topics"],
        serde_json::json!(["manual"])
    );
    cluster.brokers()[4].kill();
    eventually("the broker is fenced", || {
        ottla_at(&at, "cluster health")
            .run()
            .stdout
            .contains("is out of service")
    });
    // Nothing is to happen, so there is nothing to wait for.
    thread::sleep(std::time::Duration::from_secs(4));
    assert!(balance("")["brokers"]["5"]["replicas"].as_u64() > Some(3));
    ottla_at(&at, "cluster balance")
        .succeed()
        .expect_text("not rebuilt, because it is under maintenance");
    balance("--end-maintenance 5");
    eventually("only the manual replica is left", || {
        balance("")["brokers"]["5"]["replicas"] == 1
    });
    balance("--release manual");
    eventually("no replica is left", || {
        balance("")["brokers"]["5"]["replicas"] == 0
            && balance("")["brokers"]["5"]["witnesses"] == 0
    });
    ottla_at(&at, "cluster balance")
        .succeed()
        .expect_text("broker 5 has been down for too long");
    for it in ["t", "pairs", "manual"] {
        expect_numbers(&at, it, 0..500);
    }
}

fn plan_does_not_fit() {
    let mount_point = tempfile::tempdir().expect("a directory");
    let mut cluster = cluster_on(
        mount_point.path(),
        BrokerSettings::quick(),
        3,
        [400, 190, 190, 0],
    );
    let at = cluster.bootstrap();
    ottla_at(&at, "topic create other --replica-assignment 2:3").succeed();
    ottla_at(
        &at,
        &format!("topic create t --replica-assignment 1 {SMALL_SEGMENTS}"),
    )
    .succeed();
    fill(&at, "t", [110]);
    for line in [
        "topic alter t --replication-factor 3",
        "topic alter t --replication-factor 2 --dry-run",
        "partition move t --replicas 2 --dry-run",
        "cluster decommission 1 --dry-run",
        "cluster balance --leave 1",
    ] {
        ottla_at(&at, line)
            .fail()
            .expect_error_text("do not fit: the log directory")
            .expect_error_text("MiB more");
    }
    assert_eq!(
        json_lines(&ottla_at(&at, "plan failure --broker 1 --json").run())[0]["others_have_room"],
        false
    );

    // Kafka's tools do not check the space.
    let to_all = [PartitionReassignment {
        topic: "t".to_owned(),
        partition: 0,
        replicas: [1, 2, 3].map(NodeId).into(),
    }];
    beside_a_producer(cluster.brokers(), &at, || {
        let runtime = tokio::runtime::Runtime::new().expect("there are threads");
        let started =
            runtime.block_on(async { connect_to(&at).await.admin().reassign(&to_all).await });
        assert!(started.is_ok_and(|it| it[0].is_ok()));
        eventually("the move is reported as stalled", || {
            ottla_at(&at, "cluster health")
                .run()
                .stdout
                .contains("are not gaining on their leaders: t-0")
        });
    });
    ottla_at(&at, "partition moves")
        .succeed()
        .expect_text("stalled");
    assert_eq!(
        metric(&cluster.brokers()[0], "ottla_move_stalled_partitions"),
        Ok(1.0)
    );
    ottla_at(&at, "config alter topic t --set retention.bytes=10M --yes").succeed();
    ottla_at(&at, "partition wait").succeed();
}

/// The replicas and the bytes of the topic `t` on each broker.
fn shares(cluster: &mut ClusterProcesses, at: &str) -> Vec<(usize, f64)> {
    let partitions = partitions_of(at, "t");
    let share = |(id, broker): (u64, &BrokerProcess)| {
        let has = |it: &&Value| {
            it["replicas"]
                .as_array()
                .is_some_and(|all| all.contains(&id.into()))
        };
        let bytes = metric(broker, "ottla_topic_log_bytes{topic=\"t\"}");
        (partitions.iter().filter(has).count(), bytes.unwrap_or(0.0))
    };
    (1..).zip(cluster.brokers().iter()).map(share).collect()
}

fn fourth_broker() {
    let mount_point = tempfile::tempdir().expect("a directory");
    let settings = BrokerSettings::quick()
        .with("offsets.topic.num.partitions", "50")
        .with("ottla.balance.interval.ms", "1000")
        .with("log.retention.check.interval.ms", "500");
    let mut cluster = cluster_on(mount_point.path(), settings, 3, [420, 450, 500, 450]);
    let at = cluster.bootstrap();
    ottla_at(&at, "topic create other --replica-assignment 1:2:3").succeed();
    ottla_at(
        &at,
        &format!("topic create t --partitions 24 -r 3 {SMALL_SEGMENTS} -c retention.bytes=8M"),
    )
    .succeed();
    ottla_at(
        &at,
        "group reset-offsets g --topic t --to earliest --execute",
    )
    .succeed();
    fill(&at, "t", (0..24).map(|it| 1 + it * it / 50));
    cluster.add_broker().expect("a fourth broker joins");
    let moves = || json(&at, "cluster balance").remove(0)["moves"].clone();
    beside_a_producer(cluster.brokers(), &at, || {
        let (mut last, mut since) = (Value::Null, Instant::now());
        until("the moves end", 2 * SETTLED_WITHIN, || {
            let now = moves();
            let is_moving = now.as_array()?.iter().any(|it| it["is_complete"] == false);
            if now != last || is_moving || now.as_array()?.is_empty() {
                (last, since) = (now, Instant::now());
            }
            (since.elapsed().as_secs() >= 4).then_some(())
        });
    });
    let shares = shares(&mut cluster, &at);
    let mean_bytes = shares.iter().map(|it| it.1).sum::<f64>() / 4.0;
    let logs = String::from_iter(cluster.brokers().iter().map(BrokerProcess::log));
    let copies = logs
        .lines()
        .filter(|it| it.contains("Balancing: replica") && it.contains("\"t-"));
    let (copies, share) = (copies.count(), shares[3].1 / mean_bytes);
    println!(
        "the new broker has {} of 72 replicas and {share:.2} of the mean size, after {copies} copies",
        shares[3].0
    );
    assert!(
        shares[3].0 >= 17 && share >= 0.9 && copies <= 27,
        "{shares:?}"
    );
}

fn two_full_brokers() {
    let mount_point = tempfile::tempdir().expect("a directory");
    let mut cluster = cluster_on(
        mount_point.path(),
        BrokerSettings::quick(),
        3,
        [170, 180, 400, 400],
    );
    let at = cluster.bootstrap();
    ottla_at(
        &at,
        &format!("topic create t --partitions 12 -r 3 {SMALL_SEGMENTS} -c retention.bytes=20M"),
    )
    .succeed();
    let impatient = "-X delivery.timeout.ms=2000 -X request.timeout.ms=1000";
    eventually("two brokers are full", || {
        ottla_at(
            &at,
            &format!("perf produce --topic t --records 300 --record-size 65000 {impatient}"),
        )
        .run();
        let logs = cluster.brokers().iter().map(BrokerProcess::log);
        logs.filter(|it| it.contains("is full and is rejecting writes"))
            .count()
            == 2
    });
    expect_console_to_agree(&cluster.brokers()[2]);
    cluster.add_broker().expect("a fourth broker joins");
    let joined = Instant::now();
    for partition in 0..12 {
        ottla_at(&at, &format!("produce t --partition {partition} --value 1"))
            .within(SETTLED_WITHIN)
            .succeed();
    }
    println!("all partitions take writes after {:.1?}", joined.elapsed());
    ottla_at(&at, "cluster balance")
        .succeed()
        .expect_text("is short of disk space");
}

fn second_disk() {
    let mount_point = tempfile::tempdir().expect("a directory");
    let second = mount_point.path().join("1/data").display().to_string();
    let settings = on_volumes(BrokerSettings::quick(), mount_point.path(), &[300, 300]);
    let broker = BrokerProcess::start(BrokerKind::Ottla, settings).expect("the broker starts");
    let at = broker.bootstrap();
    ottla_at(
        &at,
        &format!("config alter broker 1 --set cordoned.log.dirs={second}"),
    )
    .succeed();
    ottla_at(
        &at,
        &format!("topic create t --partitions 6 {SMALL_SEGMENTS}"),
    )
    .succeed();
    ottla_at(&at, "topic create numbers").succeed();
    produce_numbers(&at, "numbers", 0..500);
    fill(&at, "t", [20; 6]);
    ottla_at(&at, "plan capacity --sample 0")
        .succeed()
        .expect_text(&second);
    ottla_at(&at, "config alter broker 1 --unset cordoned.log.dirs").succeed();
    eventually("the second disk has its share", || {
        let plan = json(&at, "plan capacity --sample 0").remove(0);
        plan["brokers"][0]["disks"][1]["bytes"].as_f64() > Some(35.0 * MIB as f64)
    });
    let ends = partitions_of(&at, "t")
        .into_iter()
        .map(|it| it["end_offset"].as_u64());
    assert!(ends.flatten().all(|it| it == 320));
    expect_numbers(&at, "numbers", 0..500);
}
