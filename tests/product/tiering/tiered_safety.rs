//! Only a recorded decision deletes objects, a restore keeps what it finds, and `cluster health` reports the store.

use std::fs;
use std::path::Path;

use ottla_client::{OffsetSpec, TopicPartition};
use ottla_protocol::Offset;
use ottla_tests::client::configure_group;
use ottla_tests::metrics_page::metric;
use ottla_tests::share_member::{ShareAnswer, ShareMember};
use ottla_tests::transactional::TestTransactionalProducer;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Suite, standalone_cases};

use crate::product::common::health::expect_console_to_agree;
use crate::product::common::run::{json_lines, offline, ottla_line};
use crate::product::common::tiered_topic::{
    DirectoryStore, TIERED, TestTopic, eventually, files_in, local_bytes,
};
use crate::product::tiering::tiered_restore::{RESTORE, owner_of};

const DELAY: &str = "ottla.remote.delete.delay.ms";

pub(crate) fn add(suite: &mut Suite) {
    standalone_cases!(
        suite;
        tiered_objects_are_marked_and_stay_for_the_delay,
        tiered_restore_uses_segments_without_manifest_or_owner_and_stops_at_a_gap,
        tiered_restore_keeps_retention_and_share_groups_and_names_compacted_topics,
        tiered_objects_that_vanish_are_uploaded_again_before_the_local_copy_goes,
        tiered_lag_is_bounded_and_health_reports_the_store,
    );
}

pub(crate) fn start(settings: BrokerSettings) -> BrokerProcess {
    BrokerProcess::start(BrokerKind::Ottla, settings).unwrap_or_else(|log| panic!("{log}"))
}

/// Waits until `cluster health` has a finding of this check that contains this text.
pub(crate) fn wait_for_finding(broker: &BrokerProcess, check: &str, text: &str) {
    eventually(&format!("cluster health finds {check} with {text}"), || {
        let report = json_lines(&ottla_line(broker, "cluster health --json").run());
        let mut findings = report[0]["findings"].as_array().into_iter().flatten();
        findings.any(|finding| finding["check"] == check && finding.to_string().contains(text))
    });
    expect_console_to_agree(broker);
}

/// Waits until the broker has made whole rounds of checkpoints.
pub(crate) fn wait_for_checkpoints(store: &DirectoryStore) {
    let metadata = store.0.path().join("v1/cluster");
    eventually("the metadata is saved", || metadata.exists());
    for _ in 0..3 {
        fs::remove_file(&metadata).expect("the store has the metadata");
        eventually("the metadata is saved again", || metadata.exists());
    }
}

pub(crate) fn copy_directory(from: &Path, to: &Path) {
    for (path, _) in files_in(from) {
        let target = to.join(path.strip_prefix(from).expect("it is below"));
        fs::create_dir_all(target.parent().expect("it has one")).expect("there is room");
        fs::copy(path, target).expect("there is room");
    }
}

fn tiered_objects_are_marked_and_stay_for_the_delay() {
    let store = DirectoryStore::new();
    let mut broker = start(store.settings().with(DELAY, "3600000"));
    let topic = TestTopic::filled(&broker.bootstrap(), "t");
    TestTopic::filled(&topic.at, "deleted");
    store.expect_exactly(2, 20);
    let before = store.files(".segment");
    let below = [(TopicPartition::new("t", 0), Offset(300))].into();
    topic
        .runtime
        .block_on(topic.client.admin().delete_records(below));
    ottla_line(&broker, "topic delete deleted --yes").succeed();
    eventually("the segments are marked", || {
        store.files(".deleted-").len() == 13
    });
    wait_for_checkpoints(&store);
    assert!(before.is_subset(&store.files(".segment")));
    offline(&["dump", &store.url()])
        .succeed()
        .expect_text("topic deleted was deleted at about");
    // A restored cluster knows of the deletions too.
    broker.kill();
    let restored = start(
        store
            .settings()
            .with(DELAY, "1")
            .with(RESTORE, &owner_of(&store)),
    );
    store.expect_exactly(1, 7);
    eventually("the markers are deleted", || {
        store.files(".deleted-").is_empty()
    });
    TestTopic::existing(&restored.bootstrap(), "t").expect(300..1_000);
}

fn tiered_restore_uses_segments_without_manifest_or_owner_and_stops_at_a_gap() {
    let store = DirectoryStore::new();
    let broker = store.broker();
    TestTopic::filled(&broker.bootstrap(), "t");
    store.expect_exactly(1, 10);
    drop(broker);
    fs::remove_dir_all(store.0.path().join("v1/owners")).expect("it is there");
    for manifest in store.files(".manifest") {
        fs::remove_file(manifest).expect("it is there");
    }
    let dump = || offline(&["dump", &store.url()]);
    dump()
        .succeed()
        .expect_text("including 10 segments that no manifest lists");
    let restoring = store.settings().with(RESTORE, &owner_of(&store));

    let fourth = store
        .files(".segment")
        .into_iter()
        .nth(3)
        .expect("there are ten");
    let aside = store.0.path().join("aside");
    fs::rename(&fourth, &aside).expect("it is there");
    let gap = "no segment with the offsets 300 to 399";
    dump().fail().expect_error_text(gap);
    let before = files_in(store.0.path());
    for (settings, reason) in [
        (store.settings(), "the object store is not empty"),
        (restoring.clone(), gap),
    ] {
        let log = BrokerProcess::start(BrokerKind::Ottla, settings)
            .err()
            .expect("it does not start");
        assert!(log.contains(reason), "{log}");
    }
    assert_eq!(files_in(store.0.path()), before);

    fs::rename(aside, fourth).expect("it is there");
    let restored = start(restoring);
    let topic = TestTopic::existing(&restored.bootstrap(), "t");
    topic.produce(2_000..2_150);
    store.expect_exactly(1, 11);
    topic.expect((0..1_000).chain(2_000..2_150));
}

fn tiered_restore_keeps_retention_and_share_groups_and_names_compacted_topics() {
    let store = DirectoryStore::new();
    let broker = start(store.settings().with("log.retention.ms", "-1"));
    // The records are years old, and the local retention is longer than the default retention.
    let options = TIERED.replace("-c retention.ms=-1", "-c local.retention.ms=1209600000");
    let topic = TestTopic::create(&broker.bootstrap(), "t", &options);
    ottla_line(&broker, "topic create state -c cleanup.policy=compact").succeed();
    wait_for_finding(&broker, "store-lacks-compacted", r#"["state"]"#);
    topic.produce(0..100);
    let earliest = [("share.auto.offset.reset", "earliest")];
    topic
        .runtime
        .block_on(configure_group(&topic.client, "g", &earliest));
    let mut member = ShareMember::join(&broker, "g", "t");
    member.answer(100, |_| ShareAnswer::Accept);
    member.leave();
    topic.produce(100..350);
    store.expect_exactly(1, 3);
    wait_for_checkpoints(&store);
    drop(broker);

    let restored = start(store.settings().with(RESTORE, &owner_of(&store)));
    for text in [
        "offsets=[0..300] until=2020-09-13T12:31:39Z",
        "ottla restore FILE --topic state",
    ] {
        eventually(&format!("the log has {text}"), || {
            restored.log().contains(text)
        });
    }
    // Retention has run once it has emptied a topic with the new defaults.
    let other = TestTopic::create(&restored.bootstrap(), "other", "-p 1");
    other.produce(0..10);
    other.wait_for(OffsetSpec::Earliest, 10);
    TestTopic::existing(&other.at, "t").expect(0..300);
    ottla_line(&restored, "group lag g")
        .succeed()
        .expect_text("200");
    ShareMember::join(&restored, "g", "t").answer(200, |offset| {
        assert!(offset >= 100, "offset {offset} is delivered again");
        ShareAnswer::Accept
    });
}

fn tiered_objects_that_vanish_are_uploaded_again_before_the_local_copy_goes() {
    let store = DirectoryStore::new();
    let broker = store.broker();
    let options = TIERED.replace("local.retention.bytes=0", "local.retention.bytes=-2");
    let topic = TestTopic::create(&broker.bootstrap(), "t", &options);
    topic.produce(0..350);
    store.expect_exactly(1, 3);
    let segments = Vec::from_iter(store.files(".segment"));
    fs::remove_file(&segments[0]).expect("it is there");
    fs::write(&segments[2], "truncated").expect("there is room");
    topic.set("local.retention.bytes=0").succeed();
    eventually("the disk is freed", || local_bytes(&broker, "t") < 100_000);
    topic.expect(0..350);
}

fn tiered_lag_is_bounded_and_health_reports_the_store() {
    let store = DirectoryStore::new();
    let broker = start(store.settings().with("ottla.remote.max.lag.ms", "1000"));
    let topic = TestTopic::create(&broker.bootstrap(), "t", "-c remote.storage.enable=true");
    eventually("a partition that is never idle is copied", || {
        ottla_line(&broker, "produce t").stdin("record").succeed();
        topic.offset(OffsetSpec::LatestTiered) >= 0
    });

    let mut open = topic.runtime.block_on(TestTransactionalProducer::begin(
        &topic.client,
        "open",
        "t",
        0,
    ));
    topic.runtime.block_on(open.write(1, b"held back"));
    wait_for_finding(&broker, "store-lag", "t-0");
    assert_eq!(metric(&broker, "ottla_remote_overdue_partitions"), Ok(1.0));
    assert!(metric(&broker, "ottla_remote_copy_lag_seconds").is_ok_and(|age| age > 1.0));
    topic.runtime.block_on(open.end(true));
    eventually("everything is copied", || {
        metric(&broker, "ottla_remote_copy_lag_seconds") == Ok(0.0)
    });

    let (owners, aside) = (
        store.0.path().join("v1/owners"),
        store.0.path().join("aside"),
    );
    // Just after a new proof, so that no other one creates the directory again.
    let newest = || {
        files_in(&owners)
            .into_iter()
            .filter(|(path, _)| !path.to_string_lossy().contains('#'))
            .max()
    };
    let before = newest();
    eventually("the proof is renewed", || newest() > before);
    fs::rename(&owners, &aside).expect("it is there");
    wait_for_finding(&broker, "store-unusable", "mount the same shared directory");
    ottla_line(&broker, "doctor")
        .fail()
        .expect_text("cannot use the object store");
    fs::rename(aside, owners).expect("it is there");
    eventually("the store is usable again", || {
        !ottla_line(&broker, "cluster health")
            .run()
            .stdout
            .contains("object store")
    });
}
