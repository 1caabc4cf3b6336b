//! `ottla cluster` against three brokers.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use ottla_tests::wait::until;
use ottla_tests::{BrokerProcess, BrokerSettings, ClusterProcesses, Suite, Tool};
use serde_json::Value;

use crate::product::common::run::{expect_usage_error, json_lines, offline};

pub(crate) fn add(suite: &mut Suite) {
    suite.case("a_broker_is_decommissioned_under_load", decommission);
    suite.case(
        "a_decommission_names_a_broker_that_vanishes_and_goes_on_when_it_returns",
        vanished,
    );
    suite.case("a_feature_is_turned_off_and_on", features);
    suite.case("voters_are_removed_and_added", voters);
    suite.case(
        "a_topic_with_two_replicas_causes_a_warning_until_it_has_a_witness",
        two_replicas,
    );
    suite.case(
        "the_metadata_leader_may_fail_after_another_broker_got_a_new_disk",
        new_disk,
    );
    suite.case(
        "a_broker_without_its_journal_finds_those_that_came_after_it",
        lost_journal,
    );
    suite.case(
        "a_cluster_starts_after_one_journal_and_one_disk_were_lost",
        lost_journal_and_disk,
    );
}

const RECORDS_A_ROUND: usize = 200;

fn start_three(factor: &str) -> ClusterProcesses {
    let settings = BrokerSettings::quick()
        .with("default.replication.factor", factor)
        .with("offsets.topic.replication.factor", factor)
        .with("offsets.topic.num.partitions", "3");
    ClusterProcesses::start(3, settings).expect("three brokers form a cluster")
}

/// The command `ottla`, with the first two brokers as bootstrap servers.
fn ottla(at: &str, arguments: &[&str]) -> Tool {
    offline(arguments).args(["-b", at])
}

fn features(broker: &BrokerProcess) {
    let ottla = |arguments: &[&str]| ottla(&broker.bootstrap(), arguments);
    let level = || {
        let listed = json_lines(&ottla(&["cluster", "features", "--json"]).succeed());
        let feature = listed.iter().find(|it| it["name"] == "streams.version");
        feature.and_then(|it| it["level"].as_i64())
    };
    let set = |more: &[&str]| ottla(&["cluster", "set-feature"]).args(more);
    ottla(&["cluster", "features"])
        .succeed()
        .expect_text("0 to 1");
    set(&["stream.version", "1"])
        .fail()
        .expect_error_text("the broker supports group.version");
    set(&["streams.version", "9"])
        .fail()
        .expect_error_text("supports versions 0 to 1");
    set(&["streams.version", "0"])
        .fail()
        .expect_error_text("--downgrade");
    set(&["streams.version", "0", "--downgrade", "--dry-run"]).succeed();
    assert_eq!(level(), Some(1));
    set(&["streams.version", "0", "--downgrade"]).succeed();
    assert_eq!(level(), Some(0));
    set(&["streams.version", "1"]).succeed();
    assert_eq!(level(), Some(1));
}

fn first_two(cluster: &mut ClusterProcesses) -> String {
    let first = cluster.brokers()[..2].iter().map(BrokerProcess::bootstrap);
    first.collect::<Vec<_>>().join(",")
}

fn two_replicas(_: &BrokerProcess) {
    let mut cluster =
        ClusterProcesses::start(2, BrokerSettings::quick()).expect("two brokers form a cluster");
    let at = first_two(&mut cluster);
    let warning = "pair has two replicas and no witness (a third broker that votes in leader elections), \
         so it is unavailable while either replica is down";
    let create = ["topic", "create", "pair", "--replication-factor", "2"];
    for arguments in [&create[..], &["topic", "describe", "pair"]] {
        let output = ottla(&at, arguments).succeed();
        assert!(output.stderr.contains(warning), "{output}");
    }
    cluster.add_broker().expect("a third broker joins");
    until("the warning ends", Duration::from_secs(60), || {
        let output = ottla(&at, &["topic", "describe", "pair"]).succeed();
        output.stderr.is_empty().then_some(())
    });
    let logs = cluster.brokers().iter().map(BrokerProcess::log);
    assert!(
        logs.collect::<String>()
            .contains("The topic has only two replicas")
    );
}

fn described(at: &str) -> Value {
    let output = ottla(at, &["cluster", "describe", "--json"]).succeed();
    json_lines(&output).remove(0)
}

fn of_broker(described: &Value, id: i64, field: &str) -> Value {
    let brokers = described["brokers"].as_array().expect("brokers");
    let broker = brokers.iter().find(|broker| broker["id"] == id);
    broker.map_or(Value::Null, |broker| broker[field].clone())
}

fn decommission(_: &BrokerProcess) {
    let mut cluster = start_three("2");
    let at = first_two(&mut cluster);
    ottla(&at, &["topic", "create", "t", "--partitions", "6"]).succeed();
    assert_ne!(of_broker(&described(&at), 3, "replicas"), 0);
    expect_usage_error(ottla(&at, &["cluster", "decommission", "3"]), "--yes");
    let dry = ottla(
        &at,
        &["cluster", "decommission", "3", "--dry-run", "--json"],
    )
    .succeed();
    assert!(!json_lines(&dry).is_empty(), "{dry}");
    assert_ne!(of_broker(&described(&at), 3, "replicas"), 0);

    let is_over = AtomicBool::new(false);
    let produced = thread::scope(|scope| {
        let load = scope.spawn(|| {
            let lines: String = (0..RECORDS_A_ROUND).map(|n| format!("{n}\n")).collect();
            let mut produced = 0;
            while produced == 0 || !is_over.load(Ordering::Relaxed) {
                ottla(&at, &["produce", "t"]).stdin(&*lines).succeed();
                produced += RECORDS_A_ROUND;
            }
            produced
        });
        let run = ottla(&at, &["cluster", "decommission", "3", "--yes"]).run();
        is_over.store(true, Ordering::Relaxed);
        assert_eq!(run.code, Some(0), "{run}");
        load.join().expect("the load has not failed")
    });

    let after = described(&at);
    assert_eq!(
        after["brokers"].as_array().map(Vec::len),
        Some(2),
        "{after}"
    );
    let consume = ["consume", "t", "--from", "earliest", "--exit-at-end"];
    let read = ottla(&at, &consume).succeed();
    assert_eq!(read.lines().len(), produced);
    ottla(&at, &["cluster", "decommission", "3", "--yes"])
        .fail()
        .expect_error_text("broker 3 does not exist");
    let rejected = ottla(&at, &["cluster", "decommission", "2", "--yes"]).run();
    assert_eq!(rejected.code, Some(1), "{rejected}");
    rejected.expect_error_text("too few other brokers are available to host the replicas of t:");
}

fn vanished(_: &BrokerProcess) {
    let mut cluster = start_three("3");
    let at = first_two(&mut cluster);
    ottla(&at, &["topic", "create", "t", "--partitions", "3"]).succeed();
    ottla(&at, &["produce", "t"]).stdin("kept\n").succeed();
    cluster.add_broker().expect("a fourth joins");
    let directory = tempfile::tempdir().expect("there is room for a folder");
    // It counts as in service for some seconds, so it is chosen.
    cluster.brokers()[3].kill();
    let decommission = ottla(&at, &["cluster", "decommission", "3", "--yes"]);
    let mut running = decommission
        .spawn(&directory.path().join("log"))
        .expect("it starts");
    let within = Duration::from_secs(90);
    until("it says why it waits", within, || {
        running
            .log()
            .contains("broker 4 is out of service")
            .then_some(())
    });
    cluster.brokers()[3].start_again().expect("it joins again");
    assert!(
        running.wait(within).is_some_and(|it| it.success()),
        "{}",
        running.log()
    );
    assert_eq!(of_broker(&described(&at), 4, "replicas"), 3);
    let consume = ["consume", "t", "--from", "earliest", "--exit-at-end"];
    ottla(&at, &consume).succeed().expect_lines(&["kept"]);
}

fn voters(_: &BrokerProcess) {
    let mut cluster = start_three("3");
    let at = first_two(&mut cluster);
    let dry = |command: &[&str]| ottla(&at, &[&["cluster"], command, &["--dry-run"]].concat());
    dry(&["remove-voter", "3"])
        .succeed()
        .expect_error_text("[1, 2], and the quorum would tolerate the failure of 0");
    dry(&["add-voter", "3"])
        .fail()
        .expect_error_text("broker 3 is already a metadata voter");
    dry(&["rebalance-leaders"])
        .succeed()
        .expect_error_text("would get a new leader: 0");
    assert_ne!(of_broker(&described(&at), 3, "metadata"), "observer");
    ottla(&at, &["cluster", "remove-voter", "3"]).succeed();
    dry(&["add-voter", "3"])
        .succeed()
        .expect_error_text("[1, 2, 3], and the quorum would tolerate the failure of 1");
    assert_eq!(of_broker(&described(&at), 3, "metadata"), "observer");
    ottla(&at, &["cluster", "remove-voter", "3"])
        .fail()
        .expect_error_text("broker 3 is not a voter");
    ottla(&at, &["cluster", "add-voter", "3"]).succeed();
    assert_eq!(of_broker(&described(&at), 3, "metadata"), "voter");
    ottla(&at, &["cluster", "add-voter", "3"])
        .fail()
        .expect_error_text("broker 3 is already a metadata voter");
    ottla(&at, &["cluster", "rebalance-leaders"]).succeed();
}

/// Three brokers with a topic `t`, of which one got a new disk; also returns the indexes of the metadata leader and of
/// that broker.
fn with_new_disk() -> (ClusterProcesses, usize, usize) {
    let mut cluster = start_three("3");
    let at = cluster.bootstrap();
    ottla(&at, &["topic", "create", "t"]).succeed();
    let leader = described(&at)["metadata"]["leader"].as_u64();
    let leader = usize::try_from(leader.expect("a leader")).expect("a small number") - 1;
    let replaced = (leader + 2) % 3;
    cluster.brokers()[replaced].kill();
    cluster.empty_disk(replaced).expect("it has stopped");
    cluster.brokers()[replaced]
        .start_again()
        .expect("it joins again");
    wait_until_complete(&at);
    (cluster, leader, replaced)
}

fn wait_until_complete(at: &str) {
    until("all replicas are in sync", Duration::from_secs(60), || {
        let topic = json_lines(&ottla(at, &["topic", "describe", "t", "--json"]).succeed());
        let in_sync = topic[0]["partitions"][0]["in_sync"].as_array()?.len();
        let brokers = described(at)["brokers"].as_array()?.clone();
        let is_voter = |broker: &Value| broker["metadata"] != "observer";
        (in_sync == 3 && brokers.iter().all(is_voter)).then_some(())
    });
}

fn new_disk(_: &BrokerProcess) {
    let (mut cluster, leader, _) = with_new_disk();
    let at = cluster.bootstrap();
    cluster.brokers()[leader].kill();
    ottla(&at, &["topic", "create", "after"]).succeed();
}

/// What it joined the cluster with has another log directory for the one with the new disk.
fn lost_journal(_: &BrokerProcess) {
    let (mut cluster, leader, replaced) = with_new_disk();
    let at = cluster.bootstrap();
    let forgetful = 3 - leader - replaced;
    let broker = &mut cluster.brokers()[forgetful];
    broker.kill();
    std::fs::remove_file(broker.data_directory().join("state.journal")).expect("it has stopped");
    broker.start_again().expect("it finds the others");
    wait_until_complete(&at);
}

fn lost_journal_and_disk(_: &BrokerProcess) {
    let mut cluster = start_three("3");
    let at = cluster.bootstrap();
    ottla(&at, &["topic", "create", "t"]).succeed();
    ottla(&at, &["produce", "t"]).stdin("kept\n").succeed();
    wait_until_complete(&at);
    for broker in cluster.brokers() {
        broker.kill();
    }
    let journal = cluster.brokers()[1].data_directory().join("state.journal");
    std::fs::remove_file(journal).expect("it has stopped");
    cluster.empty_disk(2).expect("it has stopped");
    for broker in cluster.brokers() {
        broker.spawn().expect("it starts");
    }
    for broker in cluster.brokers() {
        broker.wait_until_responding().expect("it is ready");
    }
    wait_until_complete(&at);
    let consume = ["consume", "t", "--from", "earliest", "--exit-at-end"];
    assert_eq!(ottla(&at, &consume).succeed().lines(), ["kept"]);
}
