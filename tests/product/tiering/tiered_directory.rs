//! Tiered topics, with a directory as the object store.

use std::time::{Duration, Instant};

use ottla_client::{OffsetSpec, TopicPartition};
use ottla_protocol::Offset;
use ottla_tests::client::configure_group;
use ottla_tests::metrics_page::{http_address, http_get, metric};
use ottla_tests::share_member::{ShareAnswer, ShareMember};
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, ClusterProcesses, Suite};

use crate::product::common::run::{offline, ottla_line, wait_for_in_sync};
use crate::product::common::tiered_topic::{
    DirectoryStore, TIERED, TestTopic, eventually, local_bytes, timestamp, value,
};

pub(crate) fn add(suite: &mut Suite) {
    suite.case(
        "tiered_records_leave_the_disk_and_are_found_by_offset_and_time",
        reading,
    );
    suite.case(
        "tiered_retention_leftovers_and_deletion_leave_exactly_what_lists_name",
        deleting,
    );
    suite.case(
        "tiered_copying_follows_lag_pause_and_switching_off",
        switches,
    );
    suite.case("tiered_settings_that_make_no_sense_are_refused", rejections);
    suite.case("tiered_replicas_copy_only_the_local_part", new_replica);
    suite.case(
        "tiered_records_reach_share_groups_and_dead_letters",
        share_groups,
    );
    suite.case(
        "tiered_objects_that_are_corrupt_or_missing_are_named",
        damage,
    );
    suite.case(
        "tiered_objects_stay_when_a_replica_has_lost_its_list",
        lost_list,
    );
    suite.case("tiered_traffic_keeps_to_its_rates", rates);
}

fn filled() -> (DirectoryStore, BrokerProcess, TestTopic) {
    let store = DirectoryStore::new();
    let broker = store.broker();
    let topic = TestTopic::filled(&broker.bootstrap(), "t");
    eventually("the disk is freed", || local_bytes(&broker, "t") < 100_000);
    (store, broker, topic)
}

fn reading(_: &BrokerProcess) {
    let (store, mut broker, topic) = filled();
    broker.kill();
    broker.start_again().expect("it starts");
    topic.expect(0..1_050);
    for (spec, offset) in [
        (OffsetSpec::Earliest, 0),
        (OffsetSpec::EarliestLocal, 1_000),
        (OffsetSpec::LatestTiered, 999),
        (OffsetSpec::EarliestPendingUpload, 1_000),
        (OffsetSpec::Timestamp(0), 0),
        (OffsetSpec::Timestamp(timestamp(437) - 1), 437),
        (OffsetSpec::Timestamp(timestamp(1_003)), 1_003),
        (OffsetSpec::Timestamp(timestamp(2_000)), -1),
        (OffsetSpec::MaxTimestamp, 1_049),
    ] {
        assert_eq!(topic.offset(spec), offset, "{spec:?}");
    }
    // Older timestamps follow, so the largest is in the store.
    topic.produce(0..100);
    topic.wait_for(OffsetSpec::EarliestLocal, 1_100);
    eventually("the disk is freed", || local_bytes(&broker, "t") < 100_000);
    assert_eq!(topic.offset(OffsetSpec::MaxTimestamp), 1_049);
    assert_eq!(metric(&broker, "ottla_remote_segments"), Ok(11.0));
    assert_eq!(metric(&broker, "ottla_remote_copy_lag_bytes"), Ok(0.0));
    assert!(metric(&broker, "ottla_remote_fetched_bytes_total").is_ok_and(|it| it > 1e6));
    let page = http_get(&http_address(&broker).expect("a port"), "/ui/topics/t").expect("a page");
    assert!(
        page.contains("Local start offset") && page.contains("1,100"),
        "{page}"
    );
    store.expect_exactly(1, 11);
    offline(&["dump", &store.url(), "--records"])
        .succeed()
        .expect_text("t-0: start 0, end 1100")
        .expect_text("999.....");
    // A segment that nothing follows is closed for its age.
    topic.set("local.retention.ms=1").succeed();
    topic.wait_for(OffsetSpec::EarliestLocal, 1_150);
}

fn deleting(_: &BrokerProcess) {
    let (store, mut broker, topic) = filled();
    store.expect_exactly(1, 10);
    let first = store.files(".segment").pop_first().expect("a segment");
    let unlisted = first.with_file_name(format!("{0:020}-{0:020}-0000abcd.segment", 1));
    let foreign = first.with_file_name("notes.txt");
    for path in [&unlisted, &first.with_extension("segment#1"), &foreign] {
        std::fs::write(path, "x").expect("there is room");
    }
    let before = [(TopicPartition::new("t", 0), Offset(255))].into();
    topic
        .runtime
        .block_on(topic.client.admin().delete_records(before));
    store.expect_exactly(1, 8);
    std::fs::remove_file(foreign).expect("it was left alone");
    broker.kill();
    broker.start_again().expect("it starts");
    topic.expect(255..1_050);
    assert_eq!(topic.offset(OffsetSpec::Timestamp(0)), 255);
    topic.set("retention.bytes=500000").succeed();
    store.expect_exactly(1, 5);
    topic.expect(500..1_050);
    topic.set("retention.ms=3600000").succeed();
    store.expect_exactly(1, 0);
    // A topic of the same name gets nothing of the old one from the cache.
    ottla_line(&broker, "topic delete t --yes").succeed();
    let again = TestTopic::create(&topic.at, "t", TIERED);
    again.produce(5_000..5_350);
    store.expect_exactly(1, 3);
    again.expect(5_000..5_350);
    ottla_line(&broker, "topic delete t --yes").succeed();
    store.expect_exactly(0, 0);
}

fn switches(_: &BrokerProcess) {
    let store = DirectoryStore::new();
    let broker = store.broker();
    let topic = TestTopic::create(
        &broker.bootstrap(),
        "t",
        "-c internal.segment.bytes=105000 -c retention.ms=-1",
    );
    topic.produce(0..1_050);
    topic.set("remote.storage.enable=true local.retention.bytes=500000 remote.copy.lag.ms=-1 remote.copy.lag.bytes=300000").succeed();
    topic.wait_for(OffsetSpec::EarliestLocal, 500);
    store.expect_exactly(1, 7);
    topic
        .set("remote.log.copy.disable=true local.retention.bytes=-2")
        .succeed();
    topic.produce(1_050..1_550);
    // Each round visits all partitions, so two rounds have passed when another topic was copied twice.
    let other = TestTopic::filled(&topic.at, "other");
    other.produce(1_050..1_150);
    other.wait_for(OffsetSpec::EarliestLocal, 1_100);
    assert_eq!(topic.offset(OffsetSpec::LatestTiered), 699);
    ottla_line(&broker, "topic delete other --yes").succeed();
    topic.expect(0..1_550);
    topic
        .set("remote.storage.enable=false")
        .fail()
        .expect_error_text("remote.log.delete.on.disable=true");
    topic
        .set("remote.storage.enable=false remote.log.delete.on.disable=true")
        .succeed();
    store.expect_exactly(0, 0);
    topic.expect(500..1_550);
    topic.set("remote.storage.enable=true remote.log.copy.disable=false remote.copy.lag.bytes=0 local.retention.bytes=0").succeed();
    store.expect_exactly(1, 10);
    topic.expect(500..1_550);
}

fn rejections(_: &BrokerProcess) {
    let store = DirectoryStore::new();
    let broker = store.broker();
    for (more, reason) in [
        ("t -c cleanup.policy=compact", "compacted topics"),
        (
            "t -c retention.bytes=5 -c local.retention.bytes=6",
            "local.retention.bytes (6)",
        ),
        ("t -c local.retention.ms=-1", "local.retention.ms (-1)"),
        (
            "t -c local.retention.ms=5 -c remote.copy.lag.ms=6",
            "remote.copy.lag.ms (6)",
        ),
        (
            "t -c local.retention.ms=5 -c remote.log.copy.disable=true",
            "must be -2",
        ),
        ("__share_group_state", "internal topics"),
    ] {
        ottla_line(
            &broker,
            &format!("topic create {more} -c remote.storage.enable=true"),
        )
        .fail()
        .expect_error_text(reason);
    }
    eventually("the store is claimed", || {
        metric(&broker, "ottla_remote_store_unusable") == Ok(0.0)
    });
    for (url, reason) in [
        (store.url(), "belongs to cluster"),
        (store.url() + "/missing", "create or mount"),
        ("bucket/prefix".into(), "s3://BUCKET/PREFIX"),
        ("s3://key:hidden@bucket".into(), "use environment variables"),
    ] {
        let rejected =
            BrokerProcess::start(BrokerKind::Ottla, BrokerSettings::quick().with_store(&url));
        let log = rejected.err().expect("it does not start");
        assert!(
            log.contains(reason) && log.contains("ottla.remote.url") && !log.contains("hidden"),
            "{log}"
        );
    }
}

fn new_replica(_: &BrokerProcess) {
    let store = DirectoryStore::new();
    let mut cluster = ClusterProcesses::start(3, store.settings()).expect("they start");
    let at = cluster.bootstrap();
    let topic = TestTopic::create(&at, "t", &format!("{TIERED} --replica-assignment 1:2:3"));
    topic.produce(0..1_050);
    eventually("the disks are freed", || {
        cluster
            .brokers()
            .iter()
            .all(|it| local_bytes(it, "t") < 100_000)
    });
    cluster.brokers()[0].kill();
    cluster.empty_disk(0).expect("it is emptied");
    topic.produce(1_050..1_060);
    cluster.brokers()[0].start_again().expect("it starts");
    wait_for_in_sync(&at, "t", 3);
    eventually("the new replica leads", || {
        topic
            .runtime
            .block_on(topic.client.admin().elect_preferred_leaders())
            .is_ok()
            && metric(&cluster.brokers()[0], "ottla_remote_segments") == Ok(10.0)
    });
    assert!(local_bytes(&cluster.brokers()[0], "t") < 100_000);
    topic.expect(0..1_060);
}

fn share_groups(_: &BrokerProcess) {
    let (_store, broker, topic) = filled();
    let letters = TestTopic::create(
        &topic.at,
        "dlq.t",
        "-c errors.deadletterqueue.group.enable=true",
    );
    let settings = [
        ("share.auto.offset.reset", "by_duration:P36500D"),
        ("errors.deadletterqueue.topic.name", "dlq.t"),
        ("errors.deadletterqueue.copy.record.enable", "true"),
    ];
    topic
        .runtime
        .block_on(configure_group(&topic.client, "g", &settings));
    let rejected = [3, 25, 26, 870, 1_020];
    ShareMember::join(&broker, "g", "t").answer(1_050, |offset| {
        if rejected.contains(&offset) {
            ShareAnswer::Reject
        } else {
            ShareAnswer::Accept
        }
    });
    eventually("the letters have their records", || {
        letters.values() == rejected.map(value)
    });
}

fn damage(_: &BrokerProcess) {
    let (store, broker, topic) = filled();
    store.expect_exactly(1, 10);
    let first = store.files(".segment").pop_first().expect("a segment");
    let name = first.file_name().expect("a name").to_string_lossy();
    let intact = std::fs::read(&first).expect("it is there");
    std::fs::remove_file(&first).expect("it goes");
    offline(&["dump", &store.url()])
        .fail()
        .expect_error_text(&format!("{name} cannot be read"));
    let mut flipped = intact.clone();
    flipped[5_000] ^= 1;
    std::fs::write(&first, flipped).expect("there is room");
    offline(&["dump", &store.url(), "--records"])
        .fail()
        .expect_error_text("wrong checksum");
    std::thread::scope(|scope| {
        scope.spawn(|| topic.expect(0..1_050));
        eventually("the log names the object", || {
            broker.log().contains(&format!(
                "{name} was read from the object store with a wrong checksum"
            ))
        });
        std::fs::write(&first, intact).expect("there is room");
    });
}

fn lost_list(_: &BrokerProcess) {
    let (store, mut broker, topic) = filled();
    store.expect_exactly(1, 10);
    broker.terminate().expect("it stops");
    let path = broker.partition_directory("t", 0).join("remote.list");
    let mut flipped = std::fs::read(&path).expect("it is there");
    flipped[40] ^= 1;
    std::fs::write(&path, flipped).expect("there is room");
    broker.start_again().expect("it starts");
    topic.expect(0..1_050);
    broker.terminate().expect("it stops");
    std::fs::remove_file(path).expect("it goes");
    broker.start_again().expect("it starts");
    eventually("the loss is noticed", || {
        broker.log().contains("If it has lost its remote.list file")
    });
    store.expect_exactly(1, 10);
}

fn rates(_: &BrokerProcess) {
    let store = DirectoryStore::new();
    let settings = store
        .settings()
        .with("remote.log.manager.copy.max.bytes.per.second", "400000")
        .with("remote.log.manager.fetch.max.bytes.per.second", "400000");
    let broker = BrokerProcess::start(BrokerKind::Ottla, settings).expect("it starts");
    let began = Instant::now();
    let topic = TestTopic::filled(&broker.bootstrap(), "t");
    assert!(began.elapsed() > Duration::from_secs(2));
    eventually("the disk is freed", || local_bytes(&broker, "t") < 100_000);
    let began = Instant::now();
    topic.expect(0..1_050);
    assert!(began.elapsed() > Duration::from_secs(2));
}
