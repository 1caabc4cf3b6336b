//! `ottla restore --topic`.

use std::fs;

use ottla_client::OffsetSpec;
use ottla_tests::transactional::TestTransactionalProducer;
use ottla_tests::{ClusterProcesses, Suite, standalone_cases};

use crate::product::common::run::{ottla_at, ottla_line, wait_for_in_sync};
use crate::product::common::tiered_topic::{
    DirectoryStore, TIERED, TestTopic, eventually, files_in, local_bytes,
};
use crate::product::tiering::tiered_safety::start;

const DELAY: &str = "ottla.remote.delete.delay.ms";

pub(crate) fn add(suite: &mut Suite) {
    standalone_cases!(
        suite;
        tiered_topic_is_restored_after_its_deletion_and_outlives_the_delay,
        tiered_topic_is_restored_after_its_only_disk_is_lost,
    );
}

fn definitions(store: &DirectoryStore) -> usize {
    files_in(&store.0.path().join("v1/definitions")).len()
}

fn tiered_topic_is_restored_after_its_deletion_and_outlives_the_delay() {
    let store = DirectoryStore::new();
    let mut broker = start(
        store
            .settings()
            .with(DELAY, "3600000")
            .with("log.retention.ms", "-1"),
    );
    // The records are years old, and only the broker's default keeps them.
    let topic = TestTopic::create(
        &broker.bootstrap(),
        "t",
        &TIERED.replace("-c retention.ms=-1", "-p 2"),
    );
    topic.runtime.block_on(async {
        let mut aborted = TestTransactionalProducer::begin(&topic.client, "aborted", "t", 0).await;
        aborted.write(1, b"aborted").await;
        aborted.end(false).await;
    });
    topic.produce(0..350);
    topic.wait_for(OffsetSpec::EarliestLocal, 302);
    // Otherwise the clone would upload its own copy of the first segment.
    eventually("the disk is freed", || local_bytes(&broker, "t") < 100_000);
    ottla_line(&broker, "topic clone t c --offset 102").succeed();
    // The aborted record has a segment of its own, because its timestamp is decades before the next.
    store.expect_exactly(4, 4);
    eventually("the topics are saved", || definitions(&store) == 2);
    ottla_line(&broker, "topic delete t c --yes").succeed();
    eventually("everything is marked", || {
        store.files(".deleted-").len() == 4 && definitions(&store) == 4
    });
    broker.set_config("log.retention.ms", "3600000");
    broker.restart().expect("it starts");

    let restore = |line: &str| ottla_at(&topic.at, &format!("restore --topic {line}"));
    eventually("the store is in use", || {
        restore("t --dry-run").run().code == Some(0)
    });
    let before = store.files("");
    for (line, reason) in [
        ("other", "Besides the existing topics, it has"),
        ("t -c cleanup.policy=compact", "compacted"),
        (
            "t -c remote.storage.enable=false",
            "tiered only if its source was",
        ),
    ] {
        restore(line).fail().expect_error_text(reason);
    }
    assert_eq!(restore("t --as a/b").run().code, Some(2));
    assert_eq!(store.files(""), before);
    restore("t")
        .succeed()
        .expect_text("302")
        .expect_text("retention.ms=-1");
    restore("t")
        .succeed()
        .expect_error_text("already been restored");
    restore("t --as c")
        .fail()
        .expect_error_text("select one with --id");
    restore("c --as t")
        .fail()
        .expect_error_text("already exists");
    restore("c").succeed();
    let restored = TestTopic::existing(&topic.at, "t");
    restored.produce(1_000..1_150);

    broker.set_config(DELAY, "1");
    broker.restart().expect("it starts");
    eventually("the deleted topics are swept", || {
        store.files(".deleted-").is_empty() && definitions(&store) == 2
    });
    store.expect_exactly(4, 5);
    restored.expect((0..300).chain(1_000..1_150));
    TestTopic::existing(&topic.at, "c").expect(0..100);
    ottla_line(&broker, "topic delete t c --yes").succeed();
    eventually("nothing is left", || {
        store.files("").is_empty() && definitions(&store) == 0
    });
}

fn tiered_topic_is_restored_after_its_only_disk_is_lost() {
    let store = DirectoryStore::new();
    let mut cluster = ClusterProcesses::start(3, store.settings()).expect("they start");
    let at = cluster.bootstrap();
    let topic = TestTopic::create(&at, "t", &format!("{TIERED} --replica-assignment 3"));
    topic.produce(0..1_050);
    store.expect_exactly(1, 10);
    cluster.brokers()[2].kill();
    cluster.empty_disk(2).expect("it is emptied");
    cluster.brokers()[2].start_again().expect("it starts");

    let restore = |line: &str| ottla_at(&at, &format!("restore --topic {line}"));
    eventually("the store is in use", || {
        restore("t --as u --dry-run").run().code == Some(0)
    });
    restore("t").fail().expect_error_text("use --as");
    restore("t --as u").succeed();
    wait_for_in_sync(&at, "u", 1);
    TestTopic::existing(&at, "u").expect(0..1_000);

    // The restored topic keeps the segments of its deleted source, although there is no delay.
    let source_directory = store
        .files(".segment")
        .pop_first()
        .expect("a segment")
        .with_file_name("");
    ottla_at(&at, "topic delete t --yes").succeed();
    eventually("the source is swept", || {
        store
            .files(".manifest")
            .iter()
            .all(|it| !it.starts_with(&source_directory))
    });
    store.expect_exactly(1, 10);

    fs::remove_file(store.files(".segment").pop_first().expect("a segment")).expect("it is there");
    restore("u --as v")
        .fail()
        .expect_error_text("use --accept-loss");
    restore("u --as v --accept-loss").succeed();
    TestTopic::existing(&at, "v").expect(100..1_000);
}
