//! Copies of log directories, clusters that move, and partitions and clusters that have lost their majority.
#![allow(clippy::print_stdout, reason = "the counts are figures of the manual")]

use std::fs;

use ottla_tests::wait::until;
use ottla_tests::{BrokerProcess, BrokerSettings, ClusterProcesses, Suite, Tool};

use crate::faults::crash::background::BackgroundLoad;
use crate::product::common::health::expect_console_to_agree;
use crate::product::common::run::{
    SETTLED_WITHIN, expect_numbers, expect_usage_error, json_lines, offline, ottla_at,
    produce_numbers, wait_for_in_sync,
};
use crate::product::common::tiered_topic::files_in;
use crate::product::recovery::from_backup::advice_with;
use crate::product::replicas::witnesses;
use crate::product::tiering::tiered_safety::copy_directory;

pub(crate) fn add(suite: &mut Suite) {
    suite
        .case(
            "recovery_drill_beside_the_live_cluster_leaves_it_alone",
            drill,
        )
        .case("recovery_reads_the_copy_of_one_broker_of_three", one_copy)
        .case(
            "recovery_rejects_an_old_copy_after_all_brokers_have_restarted",
            old_copy,
        )
        .case("recovery_moves_a_cluster_to_new_addresses", move_cluster)
        .case(
            "recovery_of_a_broker_without_seeds_founds_no_second_cluster",
            no_seeds,
        )
        .case(
            "recovery_continues_after_two_of_three_disks_are_lost",
            two_of_three,
        )
        .case(
            "recovery_of_two_replicas_is_automatic_if_no_record_is_lost",
            lossless,
        )
        .case(
            "recovery_of_a_partition_saves_the_records_that_it_gives_up",
            unclean,
        );
}

const SECRET: &str = "ottla.peer.secret";

fn settings() -> BrokerSettings {
    BrokerSettings::quick().with("broker.session.timeout.ms", "2000")
}

/// Three brokers with the records 0 to 99 in the topic `t`.
fn start(settings: BrokerSettings) -> (ClusterProcesses, String) {
    let cluster = ClusterProcesses::start(3, settings).expect("three brokers form a cluster");
    let at = cluster.bootstrap();
    ottla_at(&at, "topic create t --partitions 3 --replication-factor 3").succeed();
    produce_numbers(&at, "t", 0..100);
    wait_until_healthy(&at);
    (cluster, at)
}

fn wait_until_healthy(at: &str) {
    wait_for_in_sync(at, "t", 3);
    until("the cluster is healthy", SETTLED_WITHIN, || {
        (ottla_at(at, "cluster health").run().code == Some(0)).then_some(())
    });
}

fn stop_all(cluster: &mut ClusterProcesses) {
    for broker in cluster.brokers() {
        broker.terminate().expect("it stops");
    }
}

/// Stopped brokers at new addresses, whose seeds name only each other, with copies of the directories.
fn copy_of(cluster: &mut ClusterProcesses) -> ClusterProcesses {
    let mut copies = ClusterProcesses::stopped(3, settings()).expect("there is room");
    copy_directories(cluster, &mut copies);
    copies
}

fn copy_directories(from: &mut ClusterProcesses, to: &mut ClusterProcesses) {
    for (original, copy) in from.brokers().iter().zip(to.brokers()) {
        copy_directory(&original.data_directory(), &copy.data_directory());
    }
}

fn seeds_of(cluster: &ClusterProcesses) -> String {
    [0, 1, 2]
        .map(|index| cluster.peer_listener(index))
        .join(",")
}

fn set_seeds(cluster: &mut ClusterProcesses, seeds: &str) {
    for broker in cluster.brokers() {
        broker.set_config("ottla.peer.seeds", seeds);
    }
}

fn wait_for_log(broker: &BrokerProcess, text: &str) {
    until(&format!("the broker logs {text:?}"), SETTLED_WITHIN, || {
        broker.log_since_start().contains(text).then_some(())
    });
}

fn wait_for_finding(at: &str, check: &str) {
    until(
        &format!("the health check reports {check}"),
        SETTLED_WITHIN,
        || {
            ottla_at(at, "cluster health --json")
                .run()
                .stdout
                .contains(check)
                .then_some(())
        },
    );
}

fn recover_copy(broker: &BrokerProcess) -> Tool {
    offline(&["recover", "copy", "--cluster-id", "drill", "--data"]).arg(broker.data_directory())
}

pub(crate) fn recover_majority(cluster: &ClusterProcesses, lost: &str) -> Tool {
    offline(&["recover", "majority", "--set", "node.id=1", "--lost", lost])
        .args(["--peer-listen", cluster.peer_listener(0)])
        .within(2 * SETTLED_WITHIN)
}

fn drill(_: &BrokerProcess) {
    let (mut cluster, at) = start(settings());
    let load = BackgroundLoad::start(&at);
    stop_all(&mut cluster);
    let in_copies = load.acknowledgements();
    let mut copies = copy_of(&mut cluster);
    cluster.start_all().expect("the originals start");
    produce_numbers(&at, "t", 100..200);
    // Somebody starts the copies as they are, again and again: with the seeds of the originals, and then with their own.
    set_seeds(&mut copies, &seeds_of(&cluster));
    for round in 2..5 {
        for copy in copies.brokers() {
            copy.spawn().expect("it runs");
        }
        for copy in copies.brokers() {
            wait_for_log(copy, "ottla recover copy");
        }
        produce_numbers(&at, "t", round * 50 + 100..round * 50 + 150);
        copies.brokers().iter_mut().for_each(BrokerProcess::kill);
    }
    wait_for_finding(&at, "copy-rejected");
    expect_console_to_agree(&cluster.brokers()[0]);
    for broker in cluster.brokers() {
        let log = broker.log_since_start();
        let lines = log.matches("Rejected a connection from another").count();
        assert!(lines <= 20, "repeated rejections are summed up: {log}");
    }
    let own_seeds = seeds_of(&copies);
    set_seeds(&mut copies, &own_seeds);
    for round in 0..3 {
        copies.start_all().expect("the copies find each other");
        produce_numbers(&at, "t", round * 50 + 350..round * 50 + 400);
        stop_all(&mut copies);
    }
    recover_copy(&cluster.brokers()[0])
        .arg("--yes")
        .fail()
        .expect_error_text("in use");
    for copy in copies.brokers() {
        expect_usage_error(recover_copy(copy), "--yes");
        recover_copy(copy)
            .arg("--yes")
            .succeed()
            .expect_text("separate cluster drill");
    }
    copies.start_all().expect("the copies form a cluster");
    let at_copies = copies.bootstrap();
    ottla_at(&at_copies, "cluster describe")
        .succeed()
        .expect_text("drill");
    expect_numbers(&at_copies, "t", 0..100);
    in_copies.expect_readable("drill, copies", &at_copies);
    produce_numbers(&at_copies, "t", 100..110);
    produce_numbers(&at, "t", 500..600);
    expect_numbers(&at, "t", 0..600);
    load.finish().expect_readable("drill, live cluster", &at);
    expect_numbers(&at_copies, "t", 0..110);
}

fn one_copy(_: &BrokerProcess) {
    let (mut cluster, at) = start(settings());
    cluster.brokers()[0].terminate().expect("it stops");
    let mut copies = ClusterProcesses::stopped(1, settings()).expect("there is room");
    let copy = &mut copies.brokers()[0];
    copy_directory(
        &cluster.brokers()[0].data_directory(),
        &copy.data_directory(),
    );
    cluster.brokers()[0].start_again().expect("it starts");
    recover_copy(copy).arg("--yes").succeed();
    copy.spawn().expect("it runs");
    until("the copy responds", SETTLED_WITHIN, || {
        (recover_majority(&copies, "2,3").arg("--dry-run").run().code == Some(0)).then_some(())
    });
    recover_majority(&copies, "2,3").arg("--yes").succeed();
    copies.brokers()[0]
        .wait_until_responding()
        .expect("it serves clients");
    expect_numbers(&copies.bootstrap(), "t", 0..100);
    produce_numbers(&at, "t", 100..200);
    wait_until_healthy(&at);
    expect_numbers(&at, "t", 0..200);
}

fn old_copy(_: &BrokerProcess) {
    let (mut cluster, at) = start(settings());
    let aside = tempfile::tempdir().expect("there is room");
    let (copy, original) = (aside.path().join("copy"), aside.path().join("original"));
    let data = cluster.brokers()[2].data_directory();
    cluster.brokers()[2].terminate().expect("it stops");
    copy_directory(&data, &copy);
    cluster.brokers()[2].start_again().expect("it starts");
    wait_until_healthy(&at);
    cluster.brokers()[1].terminate().expect("it stops");
    produce_numbers(&at, "t", 100..190);
    cluster.brokers().iter_mut().for_each(BrokerProcess::kill);
    fs::rename(&data, original).expect("it can be moved");
    fs::rename(copy, &data).expect("it can be moved");
    cluster.brokers()[1].spawn().expect("it runs");
    for _ in 0..3 {
        cluster.brokers()[2].kill();
        cluster.brokers()[2].spawn().expect("it runs");
        wait_for_log(&cluster.brokers()[2], "ottla recover copy");
    }
    cluster.brokers()[0].start_again().expect("it starts");
    cluster.brokers()[1]
        .wait_until_responding()
        .expect("it starts");
    expect_numbers(&cluster.brokers()[0].bootstrap(), "t", 0..190);
    cluster.brokers()[2].kill();
    cluster.empty_disk(2).expect("it is emptied");
    cluster.brokers()[2].start_again().expect("it joins again");
    wait_for_in_sync(&at, "t", 3);
}

fn move_cluster(_: &BrokerProcess) {
    let (mut cluster, old) = start(settings());
    let mut moved = ClusterProcesses::stopped(3, settings()).expect("there is room");
    let at = moved.bootstrap();
    let load = BackgroundLoad::start(&format!("{old},{at}"));
    stop_all(&mut cluster);
    copy_directories(&mut cluster, &mut moved);
    moved.start_all().expect("the brokers find each other");
    load.wait_for_progress();
    produce_numbers(&at, "t", 100..200);
    // Now each broker takes the address of another.
    let listeners: Vec<String> = (0..3)
        .map(|it| moved.peer_listener(it).to_owned())
        .collect();
    for (index, broker) in moved.brokers().iter_mut().enumerate() {
        broker.kill();
        broker.set_config("ottla.peer.listener", &listeners[(index + 1) % 3]);
    }
    moved.start_all().expect("the brokers find each other");
    produce_numbers(&at, "t", 200..300);
    wait_until_healthy(&at);
    expect_numbers(&at, "t", 0..300);
    load.finish().expect_readable("move", &at);
}

fn no_seeds(_: &BrokerProcess) {
    let (mut cluster, at) = start(settings());
    let broker = &mut cluster.brokers()[0];
    broker.kill();
    broker.set_config("ottla.peer.seeds", "");
    fs::remove_dir_all(broker.data_directory()).expect("it is emptied");
    broker.start_again().expect("it starts");
    wait_for_log(broker, "joins it instead of founding a new cluster");
    wait_until_healthy(&at);
    expect_numbers(&broker.bootstrap(), "t", 0..100);
    wait_for_finding(&at, "no-seeds");
    expect_console_to_agree(&cluster.brokers()[0]);

    // The new disk registers while the controller still counts the old one as running.
    cluster.brokers().iter_mut().for_each(BrokerProcess::kill);
    cluster.empty_disk(2).expect("it is emptied");
    cluster.start_all().expect("no broker exits");
    wait_for_in_sync(&at, "t", 3);
    expect_numbers(&at, "t", 0..100);
}

fn two_of_three(_: &BrokerProcess) {
    let secret = "the-brokers-of-this-test-share-this-text";
    let (mut cluster, at) = start(settings().with(SECRET, secret));
    let recover = |cluster: &ClusterProcesses, lost: &str| {
        recover_majority(cluster, lost).args(["--set", &format!("{SECRET}={secret}")])
    };
    ottla_at(&at, "topic create elsewhere --replica-assignment 2").succeed();
    produce_numbers(&at, "elsewhere", 0..7);
    for (group, topic) in [("g", "t"), ("ahead", "elsewhere")] {
        let reset = format!("group reset-offsets {group} --topic {topic} --to latest --execute");
        ottla_at(&at, &reset).succeed();
    }
    wait_for_in_sync(&at, "__consumer_offsets", 3);
    let load = BackgroundLoad::start(&at);
    wait_until_healthy(&at);
    recover(&cluster, "2,3")
        .arg("--yes")
        .fail()
        .expect_error_text("broker 2 is running");
    cluster.brokers()[1..]
        .iter_mut()
        .for_each(BrokerProcess::kill);
    recover_majority(&cluster, "2,3")
        .arg("--yes")
        .fail()
        .expect_error_text("no response from broker 1");
    let plan = until("the brokers count as lost", SETTLED_WITHIN, || {
        json_lines(&recover(&cluster, "2,3").args(["--dry-run", "--json"]).run()).pop()
    });
    assert_eq!(plan["metadata_from"], 1, "{plan}");
    advice_with(&at, "$ ottla recover majority --config FILE --lost 2,3")
        .expect_text("all records: no replica survives")
        .expect_text("Restore from the object store: not possible");
    let mut acknowledged = load.acknowledgements();
    drop(load);
    let all = acknowledged.count();
    acknowledged.forget_from(&planned_ends(&plan));
    let lost = all - acknowledged.count();
    println!("two of three lost: acknowledged={all}, of which {lost} are beyond the plan's END");
    recover(&cluster, "2")
        .arg("--yes")
        .fail()
        .expect_error_text("add a broker that is lost to --lost");
    recover(&cluster, "2,9")
        .arg("--yes")
        .fail()
        .expect_error_text("the cluster has no broker 9");
    expect_usage_error(recover(&cluster, "2,3"), "--yes");
    let recovered = recover(&cluster, "2,3").arg("--yes").succeed();
    recovered
        .expect_text("unknown: any records after END")
        .expect_text("no replica survives")
        .expect_text("Group ahead has committed offset 7 for elsewhere-0, beyond END 0.");
    recover(&cluster, "2,3")
        .arg("--yes")
        .succeed()
        .expect_error_text("already complete");

    let survivor = cluster.brokers()[0].bootstrap();
    expect_numbers(&survivor, "t", 0..100);
    acknowledged.expect_readable("two of three lost, up to END", &survivor);
    let load = BackgroundLoad::continue_after(acknowledged, &at);
    produce_numbers(&survivor, "t", 100..200);
    produce_numbers(&survivor, "elsewhere", 0..10);
    let group = json_lines(&ottla_at(&survivor, "group describe g --json").succeed()).remove(0);
    assert_eq!(group["lag"], 100, "the group has kept its offsets: {group}");
    let ahead = json_lines(&ottla_at(&survivor, "group describe ahead --json").succeed()).remove(0);
    assert_eq!(ahead["lag"], 10, "the group skips no new record: {ahead}");
    wait_for_finding(&survivor, "recovering");
    cluster.brokers()[0].kill();
    cluster.brokers()[0].start_again().expect("it starts alone");

    replace_lost_brokers(&mut cluster);
    cluster.brokers()[0].kill();
    produce_numbers(&at, "t", 200..300);
    expect_numbers(&at, "t", 0..300);
    load.finish()
        .expect_readable("two of three replaced, and the survivor killed", &at);
}

/// The offsets at which the partitions of the background load continue.
fn planned_ends(plan: &serde_json::Value) -> Vec<i64> {
    let partitions = plan["partitions"].as_array().into_iter().flatten();
    let loaded = partitions.filter(|it| it["topic"] == BackgroundLoad::TOPIC);
    let ends = loaded.map(|it| it["action"]["Continue"]["end_offset"].as_i64());
    ends.collect::<Option<_>>().expect("each has a replica")
}

fn replace_lost_brokers(cluster: &mut ClusterProcesses) {
    let at = cluster.bootstrap();
    // The disks turn up again, and together they are a majority of the old cluster.
    for broker in &mut cluster.brokers()[1..] {
        broker.spawn().expect("it runs");
    }
    for index in [1, 2] {
        let broker = &mut cluster.brokers()[index];
        until("the lost broker stops", SETTLED_WITHIN, || broker.ended());
        wait_for_log(broker, "was declared lost");
        broker.kill();
    }
    for index in [1, 2] {
        cluster.empty_disk(index).expect("it is emptied");
        cluster.brokers()[index].start_again().expect("it joins");
    }
    wait_for_in_sync(&at, "t", 3);
    until("the recovery is over", SETTLED_WITHIN, || {
        let health = ottla_at(&at, "cluster health --json").run().stdout;
        let is_over = !["recovering", "quorum", "under-replicated"]
            .iter()
            .any(|it| health.contains(it));
        (is_over && !health.is_empty()).then_some(())
    });
}

fn lossless(_: &BrokerProcess) {
    let (mut cluster, at) = witnesses::start("--config min.insync.replicas=2");
    produce_numbers(&at, "t", 0..50);
    let first = until("there is a leader", SETTLED_WITHIN, || {
        witnesses::leader(&at)
    });
    cluster.brokers()[first as usize - 1].kill();
    let second = until("the other replica leads", SETTLED_WITHIN, || {
        witnesses::leader(&at).filter(|it| *it != first)
    });
    // The witness then has only the entry with which the new leader has begun.
    let witness = cluster.brokers()[2].data_directory();
    until(
        "the witness has deleted its entries",
        SETTLED_WITHIN,
        || {
            let mut files = files_in(&witness).into_iter();
            files
                .any(|it| it.0.ends_with("00000000000000000050.boundary"))
                .then_some(())
        },
    );
    cluster.brokers()[second as usize - 1].kill();
    cluster
        .empty_disk(second as usize - 1)
        .expect("it is emptied");
    for broker in [first, second] {
        cluster.brokers()[broker as usize - 1]
            .start_again()
            .expect("it starts");
    }
    wait_for_in_sync(&at, "t", 2);
    produce_numbers(&at, "t", 50..60);
    expect_numbers(&at, "t", 0..60);
}

fn unclean(_: &BrokerProcess) {
    let (mut cluster, at) = witnesses::start("");
    produce_numbers(&at, "t", 0..10);
    wait_for_in_sync(&at, "t", 2);
    wait_for_finding(&at, "one-disk-acknowledges");
    expect_console_to_agree(&cluster.brokers()[0]);
    let commit =
        || ottla_at(&at, "group reset-offsets g --topic t --to latest --execute").succeed();
    commit();
    wait_for_in_sync(&at, "__consumer_offsets", 3);
    ottla_at(&at, "recover partition t --yes")
        .fail()
        .expect_error_text("nothing was changed");
    cluster.brokers()[1].terminate().expect("it stops");
    produce_numbers(&at, "t", 1000..1010);
    commit();
    cluster.brokers()[0].kill();
    cluster.brokers()[1].start_again().expect("it starts");
    until("an election is possible", SETTLED_WITHIN, || {
        let plan = ottla_at(&at, "recover partition --all --dry-run").run();
        let names_group = plan
            .stderr
            .contains("Group g has committed offset 20 for t-0, beyond END 10");
        (plan.stdout.contains("up to offset 19") && names_group).then_some(())
    });
    assert_eq!(witnesses::leader(&at), None);
    ottla_at(&at, "recover partition t --yes").succeed();
    produce_numbers(&at, "t", 10..30);
    cluster.brokers()[0].start_again().expect("it starts");
    wait_for_in_sync(&at, "t", 2);
    wait_for_finding(&at, "records-truncated");
    let entries = fs::read_dir(cluster.brokers()[0].data_directory()).expect("it exists");
    let saved = entries
        .flatten()
        .map(|it| it.path())
        .find(|it| it.join("truncated.txt").exists());
    let dump = offline(&["dump", "--records"])
        .arg(saved.expect("the log was saved"))
        .succeed();
    dump.expect_text("1000").expect_text("1009");
    until("the recovery is over", SETTLED_WITHIN, || {
        (!ottla_at(&at, "cluster health")
            .run()
            .stdout
            .contains("since a recovery"))
        .then_some(())
    });
    cluster.brokers()[1].kill();
    expect_numbers(&at, "t", 0..30);
}
