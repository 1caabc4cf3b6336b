//! Backups of topics in the object store, and restores from them.

use std::collections::BTreeMap;
use std::path::PathBuf;

use ottla_client::OffsetSpec;
use ottla_tests::metrics_page::metric;
use ottla_tests::s3::{MINIO, S3Server, StoreFault};
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, ClusterProcesses, Suite};
use serde_json::Value;

use crate::product::common::run::{json_lines, offline, ottla_at, ottla_line};
use crate::product::common::tiered_topic::{
    DirectoryStore, TIERED, TestTopic, eventually, files_in,
};
use crate::product::tiering::tiered_restore::{RESTORE, owner_of};
use crate::product::tiering::tiered_safety::{wait_for_checkpoints, wait_for_finding};

pub(crate) const BACKUP: &str = "ottla.remote.backup";
pub(crate) const INTERVAL: &str = "ottla.remote.backup.interval.ms";
/// The cleaner compacts the topic at once, and removes its tombstones in the next pass.
pub(super) const COMPACTED: &str = "-c cleanup.policy=compact -c internal.segment.bytes=4000 -c min.cleanable.dirty.ratio=0 -c delete.retention.ms=0";

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone(
        "a_topic_from_a_backup_has_the_same_offsets_times_and_bytes",
        same_records,
    );
    suite.standalone(
        "a_restored_cluster_has_its_tables_and_the_offsets_of_the_last_round",
        whole_cluster,
    );
    suite.standalone(
        "health_and_the_restore_name_empty_topics_and_their_groups",
        left_empty,
    );
    suite.standalone(
        "a_partition_serves_nobody_until_it_is_restored",
        half_restored,
    );
    suite.standalone(
        "a_restore_from_the_store_keeps_records_that_have_expired",
        expired,
    );
    suite.standalone("the_jobs_of_a_restored_topic_repeat_nothing", readers);
    suite.standalone("a_backup_is_deleted_only_when_nothing_needs_it", cleanup);
    suite.standalone(
        "repartition_records_stay_until_a_round_has_passed_them",
        repartition,
    );
    suite.standalone_needing(
        &[MINIO],
        "keys_that_were_deleted_while_the_store_was_down_stay_deleted",
        deleted_keys,
    );
}

/// All topics are backed up, but only when a test asks for it.
pub(crate) fn on_demand(store: &DirectoryStore) -> BrokerSettings {
    store
        .settings()
        .with(BACKUP, "true")
        .with(INTERVAL, "3600000")
}

pub(crate) fn start(settings: BrokerSettings) -> BrokerProcess {
    BrokerProcess::start(BrokerKind::Ottla, settings).expect("it starts")
}

pub(super) fn run(broker: &BrokerProcess, line: &str) -> ottla_tests::ToolOutput {
    ottla_line(broker, line).succeed()
}

/// The files of the backups whose names end with this text, in the order of their names.
pub(crate) fn backup_files(store: &DirectoryStore, suffix: &str) -> Vec<PathBuf> {
    let all = files_in(&store.0.path().join("v1/backups"))
        .into_iter()
        .map(|it| it.0);
    let mut found = Vec::from_iter(all.filter(|it| it.to_string_lossy().ends_with(suffix)));
    found.sort();
    found
}

/// Everything about the records but the name of their topic.
fn records(at: &str, topic: &str) -> Vec<Value> {
    let mut records =
        json_lines(&ottla_at(at, &format!("consume {topic} -f earliest -e --json")).succeed());
    records.iter_mut().for_each(|it| drop(it["topic"].take()));
    records.sort_by_key(|it| (it["partition"].as_i64(), it["offset"].as_i64()));
    records
}

/// The newest value of each key that is not deleted.
pub(super) fn table(at: &str, topic: &str) -> BTreeMap<String, Value> {
    let pairs = records(at, topic)
        .into_iter()
        .map(|it| (it["key"].to_string(), it["value"].clone()));
    let mut table = BTreeMap::from_iter(pairs);
    table.retain(|_, value| !value.is_null());
    table
}

pub(super) fn write(at: &str, topic: &str, keys: impl IntoIterator<Item = u32>, value: &str) {
    let lines = String::from_iter(keys.into_iter().map(|key| format!("k{key}:{value}\n")));
    let line = format!("produce {topic} --key-separator : --null NULL --header by=test");
    ottla_at(at, &line).stdin(lines).succeed();
}

fn same_records() {
    let store = DirectoryStore::new();
    let broker = start(
        store
            .settings()
            .with(INTERVAL, "3600000")
            .with("ottla.remote.delete.delay.ms", "600000"),
    );
    let at = broker.bootstrap();
    run(
        &broker,
        "topic create t -p 3 -c message.timestamp.type=LogAppendTime -c compression.type=zstd",
    );
    ottla_line(&broker, "store backup")
        .fail()
        .expect_error_text("no topic is backed up");
    run(
        &broker,
        "config alter broker --default --set ottla.remote.backup=true",
    );
    for round in 0..3 {
        write(&at, "t", 0..30, &format!("v{round}"));
        run(&broker, "store backup").expect_error_text("backed up 3 partitions");
    }
    // The new start is in the middle of a batch.
    run(&broker, "topic trim t --before 2 --yes");
    run(&broker, "store backup");
    let manifests = backup_files(&store, ".manifest").last().cloned();
    run(&broker, "store backup");
    assert_eq!(
        backup_files(&store, ".manifest").last().cloned(),
        manifests,
        "an idle partition writes nothing"
    );
    assert_eq!(
        metric(&broker, "ottla_remote_backup_full_copies_total").map(|it| it <= 6.0),
        Ok(true)
    );
    wait_for_finding(&broker, "store-backup", "s ago");
    offline(&["dump", &store.url(), "--records"])
        .succeed()
        .expect_text("t-2: backup of");

    let before = records(&at, "t");
    assert_eq!(before.len(), 84);
    run(&broker, "restore --topic t --as copy").expect_text("The backup has the records up to");
    assert_eq!(records(&at, "copy"), before);
    run(&broker, "topic delete t --yes");
    run(&broker, "restore --topic t");
    assert_eq!(records(&at, "t"), before);
    write(&at, "t", 0..1, "later");
    assert_eq!(records(&at, "t").len(), 85);
}

pub(crate) fn group_offset(at: &str, group: &str) -> Option<i64> {
    let topic = TestTopic::existing(at, "any");
    let found = topic
        .runtime
        .block_on(topic.client.admin().group_offsets(group))
        .expect("it responds");
    found.into_values().flatten().map(|it| it.offset.0).next()
}

fn whole_cluster() {
    let store = DirectoryStore::new();
    let settings = on_demand(&store).with("log.cleaner.backoff.ms", "50");
    let cluster = ClusterProcesses::start(3, settings.clone()).expect("they start");
    let at = cluster.bootstrap();
    let run = |at: &str, line: &str| ottla_at(at, line).succeed();
    run(&at, &format!("topic create table -p 2 {COMPACTED}"));
    run(&at, "topic create input due");
    run(&at, "topic create timers -c ottla.forward.to=due");
    run(&at, "topic create events -c ottla.expected.offsets=strict");
    run(
        &at,
        "produce events --key ann --value opened --header ottla-expected-key-offset=-1",
    );
    run(&at, "produce timers --value tomorrow --delay 1d");
    (0..5).for_each(|round| write(&at, "table", 0..100, &format!("v{round}")));
    write(&at, "table", 0..10, "NULL");
    write(&at, "input", 0..20, "v");
    run(
        &at,
        "group reset-offsets app --topic input --to 5 --execute",
    );
    run(&at, "store backup");
    let before = table(&at, "table");
    // Neither the results of this progress nor these records reach the store.
    run(
        &at,
        "group reset-offsets app --topic input --to 15 --execute",
    );
    run(
        &at,
        "group reset-offsets newer --topic input --to 7 --execute",
    );
    write(&at, "table", 10..20, "lost");
    eventually("the offsets are saved", || {
        let files = files_in(&store.0.path().join("v1/offsets")).into_iter();
        files
            .filter_map(|it| std::fs::read(it.0).ok())
            .any(|it| it.windows(5).any(|it| it == b"newer"))
    });
    wait_for_checkpoints(&store);
    drop(cluster);

    // The new brokers do not have the setting, so the restore keeps the backups on with a config of each topic.
    let settings = store.settings().with(RESTORE, &owner_of(&store));
    let mut cluster = ClusterProcesses::start(3, settings).expect("they start");
    let at = cluster.bootstrap();
    assert_eq!((table(&at, "table"), before.len()), (before, 90));
    assert_eq!(
        [group_offset(&at, "app"), group_offset(&at, "newer")],
        [Some(5), Some(7)]
    );
    let logs = String::from_iter(cluster.brokers().iter().map(BrokerProcess::log));
    assert!(
        logs.lines()
            .any(|it| it.contains("No complete round") && it.contains("newer")),
        "{logs}"
    );
    let append = "produce events --key ann --value again --header ottla-expected-key-offset=";
    ottla_at(&at, &format!("{append}-1")).fail();
    run(&at, &format!("{append}0"));
    eventually("the job is paused", || {
        run(&at, "job describe forward.timers")
            .stdout
            .contains("paused")
    });
    assert_eq!(records(&at, "timers").len(), 1);
    write(&at, "table", 0..1, "new");
    run(&at, "store backup");
    let kept = cluster
        .brokers()
        .iter()
        .map(|it| metric(it, "ottla_remote_backup_kept_partitions"));
    assert_eq!(kept.sum::<Result<f64, _>>(), Ok(0.0));
    run(&at, "restore --topic table --as second");
    assert_eq!(table(&at, "second"), table(&at, "table"));
}

fn readers() {
    let store = DirectoryStore::new();
    let broker = start(on_demand(&store).with("ottla.remote.delete.delay.ms", "3600000"));
    run(&broker, "topic create in out");
    run(&broker, "function create f --topic in --to out --jq .");
    run(&broker, "produce in --value 1");
    run(&broker, "consume out -f earliest -n 1");
    run(&broker, "store backup");
    run(&broker, "topic delete in --yes");
    run(&broker, "restore --topic in").expect_text("Job f reads this topic");
    run(
        &broker,
        "group reset-offsets ottla.job.f --topic in --to latest --execute",
    );
    run(&broker, "job resume f");
    run(&broker, "produce in --value 2");
    run(&broker, "consume out -f earliest -n 2").expect_lines(&["1", "2"]);
}

fn expired() {
    let store = DirectoryStore::new();
    let old = start(on_demand(&store).with("log.retention.check.interval.ms", "3600000"));
    // Their records are years old, and this broker does not get to its retention check.
    TestTopic::create(&old.bootstrap(), "plain", "-p 1").produce(0..10);
    let options = TIERED.replace(" -c retention.ms=-1", "");
    let tiered = TestTopic::create(&old.bootstrap(), "tiered", &options);
    tiered.produce(0..150);
    tiered.wait_for(OffsetSpec::LatestTiered, 99);
    run(&old, "store backup");
    for topic in ["plain", "tiered"] {
        let restore = format!("restore --topic {topic} --as {topic}-copy");
        run(&old, &restore).expect_text("retention.ms=-1");
    }
    run(
        &old,
        "restore --topic plain --as chosen -c retention.ms=1000",
    )
    .expect_text("retention.ms=1000");
    run(&old, "store backup");
    wait_for_checkpoints(&store);
    drop(old);

    let new = start(store.settings().with(RESTORE, &owner_of(&store)));
    let at = new.bootstrap();
    let witness = TestTopic::create(&at, "witness", "-p 1");
    witness.produce(0..10);
    witness.wait_for(OffsetSpec::Earliest, 10);
    for (topic, end) in [
        ("plain", 10),
        ("plain-copy", 10),
        ("tiered", 150),
        ("tiered-copy", 150),
    ] {
        TestTopic::existing(&at, topic).expect(0..end);
    }
}

fn left_empty() {
    let store = DirectoryStore::new();
    let broker = store.broker();
    TestTopic::filled(&broker.bootstrap(), "input");
    run(
        &broker,
        "topic create app-counts-changelog -c cleanup.policy=compact",
    );
    run(&broker, "topic create plain");
    ottla_line(
        &broker,
        &format!("topic create both {TIERED} -c cleanup.policy=compact"),
    )
    .fail()
    .expect_error_text(BACKUP);
    run(
        &broker,
        "group reset-offsets app --topic input --to 5 --execute",
    );
    run(
        &broker,
        "group reset-offsets reader --topic plain --to 0 --execute",
    );
    wait_for_finding(&broker, "store-lacks-compacted", "the groups app would");
    wait_for_finding(&broker, "store-lacks-topics", "the groups reader would");
    wait_for_checkpoints(&store);
    drop(broker);
    let log = start(store.settings().with(RESTORE, &owner_of(&store))).log();
    let empty = Vec::from_iter(log.lines().filter(|it| it.contains("restored empty")));
    let groups = Vec::from_iter(
        empty
            .iter()
            .filter_map(|it| Some(it.split_once("dependent_groups")?.1)),
    );
    assert!(
        matches!(groups[..], [first, second] if first.contains("app") && second.contains("reader")),
        "{log}"
    );
}

fn half_restored() {
    let store = DirectoryStore::new();
    let broker = start(on_demand(&store));
    let topic = TestTopic::create(&broker.bootstrap(), "t", "-c retention.ms=-1");
    // A first round during the writes would cut the first object short.
    run(&broker, "store backup");
    topic.produce(0..5_000);
    run(&broker, "store backup");
    drop(broker);
    let slow = on_demand(&store).with("remote.log.manager.fetch.max.bytes.per.second", "1000");
    let mut broker = start(slow.with(RESTORE, &owner_of(&store)));
    wait_for_finding(&broker, "store-restoring", "t-0 (20%)");
    let impatient =
        "-X request.timeout.ms=500 -X delivery.timeout.ms=1000 -X default.api.timeout.ms=1000";
    ottla_line(&broker, &format!("produce t --value early {impatient}")).fail();
    assert_eq!(
        ottla_line(
            &broker,
            "consume t -f 0 -n 1 --timeout 1s -X default.api.timeout.ms=1000"
        )
        .run()
        .stdout,
        ""
    );
    ottla_line(
        &broker,
        "topic clone t c --offset 10 -X request.timeout.ms=500 -X default.api.timeout.ms=1000",
    )
    .fail();
    // The partition neither delays a round nor replaces its backup.
    run(&broker, "store backup");
    offline(&["dump", &store.url()])
        .succeed()
        .expect_text("start 0, end 5000");
    broker.set_config(
        "remote.log.manager.fetch.max.bytes.per.second",
        "1000000000",
    );
    broker.kill();
    broker.start_again().expect("it starts");
    TestTopic::existing(&broker.bootstrap(), "t").expect(0..5_000);
}

fn cleanup() {
    let store = DirectoryStore::new();
    let broker = start(store.settings().with(INTERVAL, "100"));
    let topic = TestTopic::create(
        &broker.bootstrap(),
        "t",
        "-c ottla.remote.backup=true -c retention.ms=-1",
    );
    for number in 0..34 {
        topic.produce(number..number + 1);
        run(&broker, "store backup");
    }
    eventually("the small increments are merged", || {
        backup_files(&store, ".segment").len() <= 3
    });
    topic.set("ottla.remote.backup=false").succeed();
    eventually("the backup is deleted", || {
        backup_files(&store, "").is_empty()
    });
    topic.set("ottla.remote.backup=true").succeed();
    run(&broker, "store backup");

    // Nothing is tiered yet, so the backup has the only copy.
    topic
        .set("remote.storage.enable=true ottla.remote.backup=false")
        .succeed();
    wait_for_checkpoints(&store);
    run(
        &broker,
        "restore --topic t --as early -c ottla.remote.backup=false",
    );
    TestTopic::existing(&topic.at, "early").expect(0..34);
    run(&broker, "topic delete early --yes");
    topic.set("internal.segment.bytes=105000").succeed();
    topic.produce(34..300);
    eventually("the segments have replaced the backup", || {
        backup_files(&store, "").is_empty()
    });
}

fn repartition() {
    let store = DirectoryStore::new();
    let broker = start(on_demand(&store));
    let topic = TestTopic::create(
        &broker.bootstrap(),
        "app-words-repartition",
        "-c retention.ms=-1",
    );
    topic.produce(0..30);
    run(
        &broker,
        "group reset-offsets app --topic app-words-repartition --to 10 --execute",
    );
    run(&broker, "store backup");
    run(
        &broker,
        "group reset-offsets app --topic app-words-repartition --to 20 --execute",
    );
    ottla_line(
        &broker,
        "topic trim app-words-repartition --before 20 --yes",
    )
    .run();
    topic.wait_for(OffsetSpec::Earliest, 10);
    assert_eq!(
        metric(&broker, "ottla_remote_backup_deferred_deletions"),
        Ok(1.0)
    );
    run(&broker, "store backup");
    topic.wait_for(OffsetSpec::Earliest, 20);
}

#[allow(clippy::print_stdout, reason = "it shows what was proven")]
fn deleted_keys() {
    let server = S3Server::start().expect("MinIO starts");
    let settings = server
        .broker_settings()
        .with(BACKUP, "true")
        .with(INTERVAL, "500")
        .with("log.cleaner.backoff.ms", "50");
    let broker = start(settings);
    let at = broker.bootstrap();
    run(&broker, &format!("topic create t {COMPACTED}"));
    write(&at, "t", 0..100, "old");
    run(&broker, "store backup");
    server.proxy().fault = Some((StoreFault::Down, 100));
    write(&at, "t", 0..40, "NULL");
    let mut keys = (100..).step_by(20);
    eventually("compaction has removed the tombstones", || {
        // New keys close the segments, and keep the log from shrinking, which would cause a full copy anyway.
        write(
            &at,
            "t",
            keys.next().into_iter().flat_map(|it| it..it + 20),
            &"new".repeat(20),
        );
        records(&at, "t").iter().all(|it| !it["value"].is_null())
    });
    server.proxy().fault = None;
    run(&broker, "store backup");
    run(&broker, "restore --topic t --as copy");
    let restored = table(&at, "copy");
    assert_eq!(restored, table(&at, "t"));
    let returned = (0..40)
        .filter(|key| restored.contains_key(&format!("\"k{key}\"")))
        .count();
    assert_eq!(returned, 0);
    println!(
        "{returned} of 40 deleted keys have returned, and {} other keys are restored",
        restored.len()
    );
}
