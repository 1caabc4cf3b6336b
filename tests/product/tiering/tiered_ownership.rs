//! Copies of a cluster do not write to its object store, and `ottla store pause`, `adopt` and `prune`.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use ottla_client::OffsetSpec;
use ottla_tests::metrics_page::{http_address, http_get, metric};
use ottla_tests::{BrokerProcess, ClusterProcesses, Suite, standalone_cases};
use tempfile::TempDir;

use crate::product::common::run::{expect_usage_error, ottla_at, ottla_line, wait_for_in_sync};
use crate::product::common::tiered_topic::{
    DirectoryStore, TIERED, TestTopic, eventually, files_in,
};
use crate::product::tiering::tiered_restore::{RESTORE, owner_of};
use crate::product::tiering::tiered_safety::{
    copy_directory, start, wait_for_checkpoints, wait_for_finding,
};

const URL: &str = "ottla.remote.url";
const INTERVAL: &str = "remote.log.manager.task.interval.ms";

pub(crate) fn add(suite: &mut Suite) {
    standalone_cases!(
        suite;
        tiered_store_is_untouched_by_an_old_copy_until_the_copy_adopts_it,
        tiered_store_is_not_taken_over_by_a_fresh_copy_beside_its_cluster,
        tiered_store_moves_with_pause_and_adopt,
        tiered_store_is_replaced_by_an_empty_one_with_the_alter_permission,
    );
}

fn contents(store: &DirectoryStore) -> BTreeMap<PathBuf, Vec<u8>> {
    let read = |(path, _): (PathBuf, u64)| (path.clone(), fs::read(path).expect("it is there"));
    files_in(store.0.path()).into_iter().map(read).collect()
}

fn wait_until_writable(broker: &BrokerProcess) {
    eventually("the broker writes to the store", || {
        metric(broker, "ottla_remote_store_unusable") == Ok(0.0)
    });
}

fn copy_of(directory: &Path) -> TempDir {
    let copy = tempfile::tempdir().expect("there is room");
    copy_directory(directory, copy.path());
    copy
}

fn start_copy(store: &DirectoryStore, copy: &TempDir) -> BrokerProcess {
    let mut settings = store.settings();
    settings.launch.data = Some(copy.path().into());
    start(settings)
}

fn tiered_store_is_untouched_by_an_old_copy_until_the_copy_adopts_it() {
    let store = DirectoryStore::new();
    // It counts as running for four seconds after each round, which is long enough for a busy machine.
    let mut original = start(store.settings().with(INTERVAL, "1000"));
    let old = TestTopic::filled(&original.bootstrap(), "old");
    original.terminate().expect("it stops");
    let copy = copy_of(&original.data_directory());
    original.start_again().expect("it starts");
    old.produce(1_050..1_350);
    for name in ["new", "unwanted"] {
        TestTopic::create(&old.at, name, TIERED).produce(0..250);
    }
    store.expect_exactly(3, 17);
    eventually("the topics are saved", || {
        files_in(&store.0.path().join("v1/definitions")).len() == 3
    });
    original.terminate().expect("it stops");
    assert!(
        !original.log().contains("Waiting before writing"),
        "a clean restart does not wait"
    );

    let before = contents(&store);
    let drill = start_copy(&store, &copy);
    let stale = TestTopic::existing(&drill.bootstrap(), "old");
    stale.produce(5_000..5_200);
    wait_for_finding(
        &drill,
        "store-unusable",
        "an old copy of their log directories",
    );
    ottla_line(&drill, "doctor")
        .fail()
        .expect_text("ottla store adopt");
    let page = http_get(&http_address(&drill).expect("a port"), "/ui/").expect("a page");
    assert!(page.contains("cannot use the object store"), "{page}");
    let expected = || (0..1_050).chain(5_000..5_200);
    stale.expect(expected());
    for line in ["store prune --yes", "restore --topic new"] {
        ottla_line(&drill, line)
            .fail()
            .expect_error_text("a newer state of this cluster");
    }
    ottla_line(&drill, "store adopt --yes")
        .fail()
        .expect_text("old-0: the store ends at offset 1300, and this cluster's log at offset 1250")
        .expect_text("  unwanted-0")
        .expect_error_text("use --accept-loss");
    ottla_line(&drill, "store adopt --accept-loss --dry-run").succeed();
    assert!(contents(&store) == before, "the copy has changed the store");

    original.start_again().expect("it starts");
    wait_for_checkpoints(&store);
    ottla_line(&drill, "store adopt --accept-loss --yes")
        .fail()
        .expect_error_text("another cluster is writing");
    old.expect(0..1_350);
    original.terminate().expect("it stops");

    ottla_line(&drill, "store adopt --accept-loss --yes").succeed();
    stale.wait_for(OffsetSpec::EarliestLocal, 1_200);
    wait_for_finding(&drill, "store-unexplained", "ottla store prune");
    eventually("the metric counts three directories", || {
        metric(&drill, "ottla_remote_unexplained_directories") == Ok(3.0)
    });
    ottla_line(&drill, "restore --topic new").succeed();
    // Three segments of `old`, and two of `unwanted` with their manifest.
    ottla_line(&drill, "store prune --dry-run")
        .succeed()
        .expect_text("unwanted-0")
        .expect_error_text("would permanently delete 6 objects");
    assert_eq!(store.files(".segment").len(), 19);
    ottla_line(&drill, "store prune --yes").succeed();
    ottla_line(&drill, "store prune --yes")
        .succeed()
        .expect_error_text("no unexplained objects");
    store.expect_exactly(2, 14);
    stale.expect(expected());
    TestTopic::existing(&stale.at, "new").expect(0..200);

    original.start_again().expect("it starts");
    wait_for_finding(&original, "store-unusable", "a newer state of this cluster");
    wait_for_checkpoints(&store);
    drop(drill);
    let restored = start(store.settings().with(RESTORE, &owner_of(&store)));
    TestTopic::existing(&restored.bootstrap(), "old").expect((0..1_050).chain(5_000..5_150));
    TestTopic::existing(&restored.bootstrap(), "new").expect(0..200);
}

fn tiered_store_is_not_taken_over_by_a_fresh_copy_beside_its_cluster() {
    let store = DirectoryStore::new();
    let mut original = start(store.settings().with(INTERVAL, "1000"));
    let topic = TestTopic::create(&original.bootstrap(), "t", TIERED);
    wait_for_checkpoints(&store);
    original.pause();
    let copy = copy_of(&original.data_directory());
    original.unpause();
    let drill = start_copy(&store, &copy);
    TestTopic::existing(&drill.bootstrap(), "t").produce(5_000..5_350);
    wait_for_finding(&drill, "store-unusable", "only read from it");
    ottla_line(&drill, "store adopt --accept-loss --yes")
        .fail()
        .expect_error_text("another cluster is writing");
    assert!(store.files(".segment").is_empty());

    // The original can be restarted meanwhile.
    original.terminate().expect("it stops");
    original.start_again().expect("it starts");
    topic.produce(0..250);
    store.expect_exactly(1, 2);
    wait_for_finding(&drill, "store-unusable", "a newer state of this cluster");
    topic.wait_for(OffsetSpec::EarliestLocal, 200);
    topic.expect(0..250);
}

fn tiered_store_moves_with_pause_and_adopt() {
    let (old, new) = (DirectoryStore::new(), DirectoryStore::new());
    let mut cluster = ClusterProcesses::start(3, old.settings()).expect("they start");
    let at = cluster.bootstrap();
    let topic = TestTopic::filled(&at, "t");
    ottla_at(&at, "store adopt --yes")
        .succeed()
        .expect_error_text("already owns");
    expect_usage_error(
        ottla_at(&at, "store pause"),
        "pause the object store on the cluster at",
    );
    ottla_at(&at, "store pause --dry-run").succeed();
    ottla_at(&at, "store prune --dry-run").succeed();
    for _ in 0..2 {
        ottla_at(&at, "store pause --yes").succeed();
    }
    let paused = contents(&old);
    wait_for_finding(&cluster.brokers()[0], "store-paused", "ottla store adopt");
    ottla_at(&at, "store prune --yes")
        .fail()
        .expect_error_text("is paused");
    topic.produce(1_050..1_350);

    copy_directory(old.0.path(), new.0.path());
    let segments = Vec::from_iter(new.files(".segment"));
    fs::remove_file(&segments[1]).expect("it is there");
    fs::write(&segments[2], "truncated").expect("there is room");
    for (index, broker) in cluster.brokers().iter_mut().enumerate() {
        broker.set_config(URL, &new.url());
        broker.restart().expect("it starts");
        wait_for_in_sync(&at, "t", 3);
        if index == 0 {
            ottla_at(&at, "store adopt --yes")
                .fail()
                .expect_error_text("do not use the same object store");
        }
    }
    let rejected = ottla_at(&at, "store adopt --yes").fail();
    for damaged in &segments[1..3] {
        rejected.expect_text(&damaged.file_name().expect("a name").to_string_lossy());
    }
    copy_directory(old.0.path(), new.0.path());
    ottla_at(&at, "store adopt --yes")
        .succeed()
        .expect_text("Checked 10 segments of 1 partition.")
        .expect_text("No records will be lost.");
    new.expect_exactly(1, 13);

    // A broker that returns with the old URL stays out of the old store, and the others carry on.
    cluster.brokers()[0].set_config(URL, &old.url());
    cluster.brokers()[0].restart().expect("it starts");
    wait_for_finding(&cluster.brokers()[1], "store-unusable", "an outdated copy");
    cluster.brokers()[0].kill();
    topic.produce(1_350..1_550);
    new.expect_exactly(1, 15);
    topic.expect(0..1_550);
    assert!(contents(&old) == paused, "the old store has changed");
    eventually("old proofs are deleted", || {
        files_in(&new.0.path().join("v1/owners")).len() <= 3
    });
}

fn tiered_store_is_replaced_by_an_empty_one_with_the_alter_permission() {
    let (old, new) = (DirectoryStore::new(), DirectoryStore::new());
    let settings = old
        .settings()
        .with(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .with("super.users", "User:ANONYMOUS");
    let mut broker = start(settings);
    wait_until_writable(&broker);
    for operation in ["describe", "create"] {
        let line = format!("acl create --allow User:ANONYMOUS --operation {operation} --cluster");
        ottla_line(&broker, &line).succeed();
    }
    broker.set_config(URL, &new.url());
    broker.set_config("super.users", "User:nobody");
    broker.restart().expect("it starts");
    wait_for_finding(
        &broker,
        "store-unusable",
        "To use this location from now on",
    );
    for command in [
        "store pause --yes",
        "store adopt --yes",
        "store prune --yes",
        "restore --topic t",
        "restore --list",
    ] {
        ottla_line(&broker, command)
            .fail()
            .expect_error_text("the ALTER permission on the cluster");
    }
    assert!(contents(&new).is_empty());

    broker.set_config("super.users", "User:ANONYMOUS");
    broker.restart().expect("it starts");
    ottla_line(&broker, "store adopt --yes")
        .succeed()
        .expect_text("has no owner");
    eventually("the adoption is audited", || {
        let log = broker.log();
        log.lines()
            .any(|line| line.contains("ottla_audit") && line.contains("adopt"))
    });
    TestTopic::create(&broker.bootstrap(), "t", TIERED).produce(0..250);
    new.expect_exactly(1, 2);
}
