//! Running clients with default settings, while two linked clusters change their roles.
//!
//! `MovingClient.java`, `moving_client.py` and `moving_client.go` take the bootstrap servers and a topic. Until it is killed,
//! each produces a number every 20 ms, and reads the topic in a group. It prints `acked` or `read`, the number and the offset.

use std::collections::{BTreeMap, BTreeSet};
use std::thread::sleep;
use std::time::Duration;

use ottla_tests::compat::{go_program, python_program};
use ottla_tests::process::ChildProcess;
use ottla_tests::wait::poll_at;
use ottla_tests::{BrokerProcess, Tool};
use serde_json::Value;

use crate::product::common::link_site::{Site, settings, start};
use crate::product::common::run::json_lines;

const LISTENER: &str = "APPLICATIONS";

/// The primary and the standby, and the bootstrap servers of applications.
fn start_pair(topics: &str) -> ([BrokerProcess; 2], [Site; 2], String) {
    let protocols = format!("PLAINTEXT:PLAINTEXT,{LISTENER}:PLAINTEXT");
    let [(one, east), (other, west)] = [0; 2].map(|_| {
        start(
            settings()
                .with_listener(LISTENER)
                .with("listener.security.protocol.map", &protocols),
        )
    });
    east.run(&format!("topic create {topics}"));
    west.link_to(&east, &format!("--standby-listener {LISTENER}"));
    east.link_to(&west, &format!("--standby-listener {LISTENER} --primary"));
    let bootstrap = [&one, &other]
        .map(|it| it.bootstrap_with(LISTENER))
        .join(",");
    ([one, other], [east, west], bootstrap)
}

fn wait_for(client: &ChildProcess, what: &str, holds: impl Fn() -> bool) {
    let held = poll_at(Duration::from_millis(200), Duration::from_secs(90), || {
        holds().then_some(())
    });
    let log = client.log();
    assert!(
        held.is_some(),
        "timed out waiting until {what}: {:#?}",
        Vec::from_iter(log.lines().rev().take(30))
    );
}

/// Numbers with their offsets.
fn events(client: &ChildProcess, name: &str) -> Vec<(i64, i64)> {
    let log = client.log();
    let lines = log.split_inclusive('\n').filter_map(|it| {
        it.strip_prefix(name)?
            .strip_suffix('\n')?
            .trim()
            .split_once(' ')
    });
    lines
        .filter_map(|it| Some((it.0.parse().ok()?, it.1.parse().ok()?)))
        .collect()
}

fn stored(site: &Site, topic: &str) -> Vec<(i64, i64)> {
    let records = json_lines(&site.run(&format!("consume {topic} -f earliest -e --json")));
    let pair = |it: &Value| Some((it["value"].as_str()?.parse().ok()?, it["offset"].as_i64()?));
    records
        .iter()
        .map(|it| pair(it).expect("it is a number"))
        .collect()
}

pub(super) fn failover() {
    let ([mut primary, _standby], [_, west], bootstrap) = start_pair("java librdkafka franz-go");
    let directory = tempfile::tempdir().expect("there is room");
    let clients = [
        ("java", Tool::java("MovingClient")),
        (
            "librdkafka",
            Tool::from(python_program().unwrap()).arg("move"),
        ),
        ("franz-go", Tool::from(go_program().unwrap()).arg("move")),
    ];
    let clients = clients.map(|(name, tool)| {
        (
            name,
            tool.args([&bootstrap, name])
                .spawn(&directory.path().join(name))
                .expect("it starts"),
        )
    });
    for (name, client) in &clients {
        wait_for(client, "the group's offset is copied", || {
            west.offset_of(name).is_some_and(|it| it > 0)
        });
    }
    // The link falls behind, and knows it.
    west.run("link alter dr --rate 4K");
    sleep(Duration::from_secs(3));
    primary.kill();
    let before = clients.each_ref().map(|it| events(&it.1, "acked"));
    let failover = west.run("link failover dr --yes");
    eprint!("{}", failover.stdout);
    let link = west.link();

    for ((name, client), before) in clients.iter().zip(before) {
        let topics = link["topics"].as_array().expect("it is a list");
        let topic = topics
            .iter()
            .find(|it| it["name"] == *name)
            .expect("it is listed");
        let cut = topic["partitions"][0]["end_offset"]
            .as_i64()
            .expect("it is a number");
        wait_for(client, "it writes to the new primary", || {
            stored(&west, name).len() as i64 > cut + 200
        });
        let (acked, all) = (events(client, "acked"), stored(&west, name));
        wait_for(client, "it has read each record of the new primary", || {
            BTreeSet::from_iter(events(client, "read")).is_superset(&all.iter().copied().collect())
        });
        let numbers = BTreeSet::from_iter(all.iter().map(|it| it.0));
        let lost = Vec::from_iter(acked.iter().filter(|it| !numbers.contains(&it.0)));
        // The client may print the last acknowledgements of the old primary late.
        let old_end = before.iter().map(|it| it.1).max().expect("it has written") + 50;
        assert!(
            lost.iter().all(|it| (cut..old_end).contains(&it.1)),
            "{name}: {lost:?}"
        );
        let row = failover
            .stdout
            .lines()
            .find_map(|it| it.strip_prefix(name))
            .expect("it is listed");
        let reported: usize = row
            .split_whitespace()
            .next()
            .and_then(|it| it.parse().ok())
            .expect("the lag is known");
        let read = events(client, "read");
        let repeated = read.len() - BTreeSet::from_iter(&read).len();
        eprintln!(
            "{name}: the mirror ended at {cut}; reported lag {reported}, lost {}; it read all {} records, {repeated} of them again; {} were written twice",
            lost.len(),
            all.len(),
            all.len() - numbers.len()
        );
        // A record that was being acknowledged is sent again.
        assert!(lost.len() + 5 >= reported, "{name}");
    }
}

/// `OTTLA_SWITCHOVERS` sets how often the clusters switch there and back.
pub(super) fn switchovers() {
    let count = std::env::var("OTTLA_SWITCHOVERS").map_or(2, |it| it.parse::<usize>().unwrap());
    let (_brokers, [east, west], bootstrap) = start_pair("t -p 3");
    let directory = tempfile::tempdir().expect("there is room");
    let arguments = [
        "--topic",
        "t",
        "--throughput",
        "200",
        "--bootstrap-server",
        &bootstrap,
    ];
    // Unlike the client, this tool does not retry by default.
    let settings = directory.path().join("producer.properties");
    std::fs::write(
        &settings,
        format!("retries={}\nenable.idempotence=true\n", i32::MAX),
    )
    .expect("there is room");
    let producer = Tool::kafka("org.apache.kafka.tools.VerifiableProducer")
        .args(arguments)
        .arg("--command-config")
        .arg(&settings);
    let mut producer = producer
        .spawn(&directory.path().join("log"))
        .expect("it starts");
    let events = |producer: &ChildProcess, name: &str| {
        let log = producer.log();
        Vec::from_iter(
            log.lines()
                .filter(|it| it.contains(name))
                .filter_map(|it| serde_json::from_str::<Value>(it).ok()),
        )
    };
    let time = |event: &Value| event["timestamp"].as_i64().expect("it is a number");
    let wait_for_writes = || {
        let since = super::streams::now_ms() + 500;
        wait_for(&producer, "it writes", || {
            events(&producer, "producer_send_success")
                .last()
                .is_some_and(|it| time(it) > since)
        });
    };
    for standby in [&west, &east].into_iter().cycle().take(2 * count) {
        wait_for_writes();
        standby.run("link switchover dr");
    }
    wait_for_writes();
    producer.kill();

    let (acked, failed) = (
        events(&producer, "producer_send_success"),
        events(&producer, "producer_send_error"),
    );
    let mut copies = BTreeMap::<_, usize>::new();
    east.values("t")
        .into_iter()
        .for_each(|it| *copies.entry(it).or_default() += 1);
    let lost = acked
        .iter()
        .filter(|it| {
            it["value"]
                .as_str()
                .is_none_or(|it| !copies.contains_key(it))
        })
        .count();
    let mut pauses = Vec::from_iter(acked.windows(2).map(|it| time(&it[1]) - time(&it[0])));
    pauses.sort_unstable_by(|one, other| other.cmp(one));
    eprintln!(
        "{} switchovers: {} records acknowledged, {lost} lost, {} written twice, {} failed; pauses in ms: {:?}",
        2 * count,
        acked.len(),
        copies.values().filter(|it| **it > 1).count(),
        failed.len(),
        &pauses[..2 * count]
    );
    assert_eq!(lost, 0);
    west.expect_records_of(&east, "t");
}
