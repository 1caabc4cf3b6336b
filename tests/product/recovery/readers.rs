//! The readers of a partition that continues without its last records.

use ottla_tests::registry::RegistryClient;
use ottla_tests::wait::until;
use ottla_tests::{BrokerSettings, ClusterProcesses, Suite, idle_member, standalone_cases};
use rustix::process::Signal;
use serde_json::json;

use crate::product::common::run::{
    SETTLED_WITHIN, json_lines, ottla_at, partitions_of, produce_numbers, wait_for_in_sync,
};
use crate::product::common::tiered_topic::eventually;
use crate::product::gateway::run::HttpConsumer;

pub(crate) fn add(suite: &mut Suite) {
    standalone_cases!(
        suite;
        no_reader_skips_the_records_that_reuse_lost_offsets,
        an_unclean_election_waits_for_every_coordinator,
    );
}

fn settings() -> BrokerSettings {
    BrokerSettings::quick()
        .with_quick_groups()
        .with_quick_shares()
        .with("broker.session.timeout.ms", "2000")
}

fn committed(at: &str, group: &str) -> Option<i64> {
    let described = json_lines(&ottla_at(at, &format!("group lag {group} --json")).run());
    described.first()?["partitions"][0]["committed_offset"].as_i64()
}

fn wait_for_plan(at: &str, text: &str) {
    eventually("an election is possible", || {
        let plan = ottla_at(at, "recover partition t --dry-run").run();
        plan.stdout.contains(text)
    });
}

fn no_reader_skips_the_records_that_reuse_lost_offsets() {
    let directory = tempfile::tempdir().expect("there is room");
    let lake = format!("file://{}", directory.path().display());
    let settings = settings().with("ottla.capture.url", &lake);
    let mut cluster = ClusterProcesses::start(3, settings).expect("they start");
    let at = cluster.brokers()[2].bootstrap();
    let run = |line: &str| ottla_at(&at, line).succeed();
    run("topic create t --replica-assignment 1:2");
    run("config alter group queue --set share.auto.offset.reset=earliest");
    run("capture create c --topic t");
    let running = ottla_at(&at, "consume t --group running --from earliest");
    let running = running.spawn(&directory.path().join("log"));
    let running = running.expect("it starts");
    let http = RegistryClient::of(&cluster.brokers()[2]);
    let assigned = HttpConsumer::new(&http, "assigned", &json!({"auto.commit.enable": "false"}));
    assigned.change(
        "POST /assignments",
        &json!({"partitions": [{"topic": "t", "partition": 0}]}),
    );
    let read_all = |count: u32, end: i64| {
        run(&format!("consume t --share-group queue --count {count}"));
        run("consume t --group stopped --from earliest --exit-at-end");
        run("capture flush c");
        assigned.records(count as usize);
        for group in ["queue", "stopped", "running"] {
            eventually(group, || committed(&at, group) == Some(end));
        }
    };
    produce_numbers(&at, "t", 0..10);
    read_all(10, 10);
    wait_for_in_sync(&at, "t", 2);
    for topic in ["__consumer_offsets", "__share_group_state"] {
        wait_for_in_sync(&at, topic, 3);
    }
    cluster.brokers()[1].terminate().expect("it stops");
    produce_numbers(&at, "t", 10..50);
    read_all(40, 50);
    // This member does not fetch again before the partition has grown beyond its position.
    running.signal(Signal::STOP);
    cluster.brokers()[0].kill();
    cluster.brokers()[1].start_again().expect("it starts");
    wait_for_plan(&at, "up to offset 49");
    run("recover partition t --yes");
    produce_numbers(&at, "t", 1000..1060);
    running.signal(Signal::CONT);

    let groups = ["stopped", "queue"].map(|group| committed(&at, group));
    assert_eq!(groups, [Some(10); 2]);
    let new = Vec::from_iter((1000..1060).map(|it| it.to_string()));
    assert_eq!(run("consume t --group stopped --exit-at-end").lines(), new);
    assert_eq!(run("consume t --share-group queue --count 60").lines(), new);
    assert_eq!(
        assigned.values(60),
        Vec::from_iter((1000..1060).map(|it| json!(it)))
    );
    eventually("the running member reads every new record", || {
        let log = running.log();
        new.iter().all(|it| log.lines().any(|line| line == it))
    });
    let _ = ottla_at(&at, "capture flush c").spawn(&directory.path().join("flush"));
    eventually("the capture waits", || {
        let described = ottla_at(&at, "job describe c").run();
        described.stdout.contains("ahead of the log")
    });
}

fn an_unclean_election_waits_for_every_coordinator() {
    let settings = settings().with("offsets.topic.num.partitions", "1");
    let mut cluster = ClusterProcesses::start(3, settings).expect("they start");
    let at = cluster.brokers()[0].bootstrap();
    let run = |line: &str| ottla_at(&at, line);
    run("topic create __consumer_offsets --replica-assignment 2").succeed();
    run("topic create t --replica-assignment 3").succeed();
    produce_numbers(&at, "t", 0..7);
    run("group reset-offsets g --topic t --to latest --execute").succeed();
    cluster.brokers()[2].kill();
    cluster.empty_disk(2).expect("it is emptied");
    cluster.brokers()[2].start_again().expect("it starts");
    until("any voter may fail", SETTLED_WITHIN, || {
        let health = run("cluster health --json").run().stdout;
        (!health.is_empty() && !health.contains("quorum")).then_some(())
    });
    cluster.brokers()[1].terminate().expect("it stops");
    wait_for_plan(&at, "no replica survives");
    run("recover partition t --yes")
        .fail()
        .expect_error_text("__consumer_offsets-0 must be lowered first");
    assert!(partitions_of(&at, "t")[0]["leader"].as_i64() < Some(0));

    cluster.brokers()[1].start_again().expect("it starts");
    idle_member::join_as_streams(&cluster.brokers()[1], "g", "t");
    run("recover partition t --yes").succeed();
    assert_eq!(committed(&at, "g"), Some(0));
    run("group describe g").succeed().expect_text("Empty");
}
