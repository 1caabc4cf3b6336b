//! Backups whose objects are lost or damaged, and logs that have lost what their backups have.

use std::fs;
use std::ops::Range;
use std::path::Path;

use ottla_tests::{BrokerProcess, Suite};

use super::backups::{backup_files, on_demand, run, start};
use super::tiered_restore::{RESTORE, owner_of};
use super::tiered_safety::{copy_directory, wait_for_finding};
use crate::product::common::run::{offline, ottla_line};
use crate::product::common::tiered_topic::{DirectoryStore, TestTopic, eventually};

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone(
        "a_damaged_backup_is_named_and_never_skipped",
        damaged_increment,
    );
    suite.standalone(
        "a_leader_replaces_a_backup_that_has_lost_an_object",
        healing,
    );
    suite.standalone(
        "a_restored_partition_waits_for_its_missing_object_or_manifest",
        waiting,
    );
    suite.standalone(
        "a_log_that_has_lost_records_does_not_replace_its_backup",
        kept,
    );
    suite.standalone(
        "a_batch_that_spans_the_end_of_a_backup_does_not_continue_it",
        spanning,
    );
    suite.standalone(
        "each_kept_backup_can_be_restored_and_is_pruned_only_then",
        kept_twice,
    );
}

/// The backup has an object for each 100 of the 300 records.
fn three_objects(broker: &BrokerProcess, name: &'static str) -> TestTopic {
    let topic = TestTopic::create(&broker.bootstrap(), name, "-c retention.ms=-1");
    for first in [0, 100, 200] {
        // A round in between would add an object.
        run(broker, "store backup");
        topic.produce(first..first + 100);
    }
    run(broker, "store backup");
    topic
}

fn flip_a_bit(file: &Path) {
    let mut bytes = fs::read(file).expect("it is there");
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(file, bytes).expect("it can be written");
}

fn name_of(file: &Path) -> &str {
    file.file_name()
        .and_then(|it| it.to_str())
        .expect("it has a name")
}

fn damaged_increment() {
    let store = DirectoryStore::new();
    let broker = start(on_demand(&store));
    let topic = three_objects(&broker, "t");
    let damaged = &backup_files(&store, ".segment")[1];
    flip_a_bit(damaged);
    offline(&["dump", &store.url(), "--records"]).fail();
    ottla_line(&broker, "restore --topic t --as whole")
        .fail()
        .expect_error_text(name_of(damaged));
    wait_for_finding(&broker, "store-restoring", name_of(damaged));
    run(&broker, "topic delete whole --yes");
    run(&broker, "restore --topic t --as rest --accept-loss").expect_text(name_of(damaged));
    TestTopic::existing(&topic.at, "rest").expect(0..100);
}

fn healing() {
    let store = DirectoryStore::new();
    let mut broker = start(on_demand(&store));
    let topic = three_objects(&broker, "t");
    let lost = &backup_files(&store, ".segment")[1];
    fs::remove_file(lost).expect("it is there");
    ottla_line(&broker, "restore --topic t --as copy")
        .fail()
        .expect_text(name_of(lost));
    run(&broker, "store backup");
    run(
        &broker,
        "restore --topic t --as copy -c ottla.remote.backup=false",
    );
    TestTopic::existing(&topic.at, "copy").expect(0..300);
    run(&broker, "topic delete copy --yes");
    eventually("only the backup of t is left", || {
        run(&broker, "store backup");
        backup_files(&store, ".manifest").len() == 1
    });

    flip_a_bit(&backup_files(&store, ".manifest")[0]);
    broker.restart().expect("it starts");
    run(&broker, "store backup");
    wait_for_finding(&broker, "store-backup-kept", "t-0");
    let name = kept_names(&ottla_line(&broker, "store prune --yes").fail().stdout).remove(0);
    run(
        &broker,
        &format!("store prune --topic t --kept {name} --yes"),
    );
    run(&broker, "restore --topic t --as again");
    TestTopic::existing(&topic.at, "again").expect(0..300);
}

fn waiting() {
    let store = DirectoryStore::new();
    let broker = start(on_demand(&store));
    three_objects(&broker, "no-manifest");
    let manifests = backup_files(&store, ".manifest");
    let before = backup_files(&store, ".segment");
    three_objects(&broker, "no-object");
    let lost = backup_files(&store, ".segment")
        .into_iter()
        .rfind(|it| !before.contains(it))
        .expect("an object");
    three_objects(&broker, "intact");
    drop(broker);
    let (directory, aside) = (manifests[0].parent(), store.0.path().join("aside"));
    let manifests = backup_files(&store, ".manifest")
        .into_iter()
        .filter(|it| it.parent() == directory);
    manifests.for_each(|it| fs::remove_file(it).expect("it is there"));
    fs::rename(&lost, &aside).expect("it is there");

    let broker = start(on_demand(&store).with(RESTORE, &owner_of(&store)));
    TestTopic::existing(&broker.bootstrap(), "intact").expect(0..300);
    wait_for_finding(&broker, "store-restoring", "no-object-0 (66%)");
    assert!(broker.log().contains(name_of(&lost)) && broker.log().contains("has no manifest"));
    fs::rename(&aside, &lost).expect("it is there");
    TestTopic::existing(&broker.bootstrap(), "no-object").expect(0..300);
    wait_for_finding(&broker, "store-restoring", "no-manifest-0 (0%)");
    run(
        &broker,
        "restore --topic no-manifest --as found --accept-loss",
    );
    TestTopic::existing(&broker.bootstrap(), "found").expect(0..300);
}

/// Writes records to topic `t` and backs them up. The broker then goes back to an earlier copy of its disk.
fn back_up_and_lose(broker: &mut BrokerProcess, records: Range<i64>) {
    let copy = tempfile::tempdir().expect("there is room");
    broker.terminate().expect("it stops");
    copy_directory(&broker.data_directory(), copy.path());
    broker.start_again().expect("it starts");
    TestTopic::existing(&broker.bootstrap(), "t").produce(records);
    run(broker, "store backup");
    broker.terminate().expect("it stops");
    fs::remove_dir_all(broker.data_directory()).expect("it is there");
    copy_directory(copy.path(), &broker.data_directory());
    broker.start_again().expect("it starts");
}

/// The names of the kept backups that a plan lists.
fn kept_names(plan: &str) -> Vec<String> {
    let mentions = plan.split("kept backup ").skip(1);
    mentions
        .filter_map(|it| Some(it.split_once(' ')?.0.to_owned()))
        .collect()
}

fn kept_twice() {
    let store = DirectoryStore::new();
    let mut broker = start(on_demand(&store));
    let at = broker.bootstrap();
    run(&broker, "topic create t -c retention.ms=-1");
    for records in [0..35, 100..112] {
        back_up_and_lose(&mut broker, records);
        run(&broker, "store adopt --yes --accept-loss");
        run(&broker, "store backup");
    }
    let plan = run(&broker, "restore --topic t --as first --kept");
    let names = kept_names(&plan.stdout);
    assert_eq!(names.len(), 2, "{}", plan.stdout);
    TestTopic::existing(&at, "first").expect(0..35);
    eventually("only the restored backup is pruned", || {
        let pruned = ottla_line(&broker, "store prune --topic t --yes").run();
        pruned.code == Some(1) && kept_names(&pruned.stdout) == names[1..]
    });
    ottla_line(
        &broker,
        &format!("restore --topic t --as gone --kept={}", names[0]),
    )
    .fail();
    run(
        &broker,
        &format!("restore --topic t --as second --kept={}", names[1]),
    );
    TestTopic::existing(&at, "second").expect(100..112);
    eventually("the other one is pruned", || {
        run(&broker, "store prune --topic t --yes");
        !run_dump(&store).contains("kept backup")
    });
}

fn run_dump(store: &DirectoryStore) -> String {
    offline(&["dump", &store.url()]).succeed().stdout
}

fn spanning() {
    let store = DirectoryStore::new();
    let mut broker = start(on_demand(&store));
    let at = broker.bootstrap();
    TestTopic::create(&at, "t", "-c retention.ms=-1").produce(0..50);
    back_up_and_lose(&mut broker, 50..55);
    // One batch, with the same leader epoch as the lost one.
    TestTopic::existing(&at, "t").produce(1_000..1_010);
    ottla_line(&broker, "store adopt --yes")
        .fail()
        .expect_text("t-0: the store ends at offset 55");
    run(&broker, "store adopt --yes --accept-loss");
    run(&broker, "store backup");
    offline(&["dump", &store.url(), "--records"]).succeed();
    run(&broker, "restore --topic t --as newest");
    TestTopic::existing(&at, "newest").expect((0..50).chain(1_000..1_010));
    run(&broker, "restore --topic t --as earlier --kept");
    TestTopic::existing(&at, "earlier").expect(0..55);
}

/// The broker writes other records at the offsets of the lost ones.
fn kept() {
    let store = DirectoryStore::new();
    let mut broker = start(on_demand(&store));
    let topic = TestTopic::create(&broker.bootstrap(), "t", "-c retention.ms=-1");
    topic.produce(0..100);
    back_up_and_lose(&mut broker, 100..200);
    TestTopic::existing(&topic.at, "t").produce(1_000..1_100);
    ottla_line(&broker, "store adopt --yes")
        .fail()
        .expect_text("t-0: the store ends at offset 200");
    run(&broker, "store adopt --yes --accept-loss");
    run(&broker, "store backup");
    wait_for_finding(&broker, "store-backup-kept", "t-0");
    run(&broker, "restore --topic t --as newest");
    TestTopic::existing(&topic.at, "newest").expect((0..100).chain(1_000..1_100));
    run(&broker, "store pause --yes");
    let aside = store.0.path().join("aside");
    for object in backup_files(&store, ".segment") {
        fs::rename(&object, &aside).expect("it is there");
        ottla_line(&broker, "store adopt --yes")
            .fail()
            .expect_text(name_of(&object));
        fs::rename(&aside, &object).expect("it is there");
    }
    run(&broker, "store adopt --yes");
    eventually("the broker writes to the store again", || {
        ottla_line(&broker, "restore --topic t --as earlier --dry-run --kept")
            .run()
            .code
            == Some(0)
    });
    run(&broker, "restore --topic t --as earlier --kept");
    TestTopic::existing(&topic.at, "earlier").expect(0..200);
    ottla_line(&broker, "store prune --topic typo --yes")
        .fail()
        .expect_error_text("no topic named typo");
    run(&broker, "store prune --topic newest --yes");
    run(&broker, "restore --topic t --as again --dry-run --kept");
    eventually("the kept backup is pruned", || {
        run(&broker, "store prune --topic t --yes");
        !run_dump(&store).contains("kept backup")
    });
    ottla_line(&broker, "restore --topic t --as gone --kept")
        .fail()
        .expect_error_text("leave out --kept");
}
