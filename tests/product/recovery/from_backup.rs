//! The advice of `ottla recover`, and partitions that continue from their backups.

use std::fs;

use ottla_client::OffsetSpec;
use ottla_tests::transactional::TestTransactionalProducer;
use ottla_tests::wait::until;
use ottla_tests::{BrokerProcess, ClusterProcesses, Suite, ToolOutput, standalone_cases};

use crate::product::common::run::{SETTLED_WITHIN, offline, ottla_at, wait_for_in_sync};
use crate::product::common::tiered_topic::{DirectoryStore, TestTopic, eventually, value};
use crate::product::tiering::backups::{backup_files, group_offset, on_demand, start};
use crate::product::tiering::tiered_restore::{RESTORE, owner_of};

pub(crate) fn add(suite: &mut Suite) {
    standalone_cases!(
        suite;
        recovery_of_a_lost_disk_continues_from_the_backup,
        recovery_of_a_majority_gets_the_rest_of_a_transaction_from_the_backup,
        recovery_of_a_restore_that_lacks_an_object_keeps_the_name_and_the_groups,
    );
}

pub(super) fn advice_with(at: &str, text: &str) -> ToolOutput {
    until(&format!("the advice has {text:?}"), SETTLED_WITHIN, || {
        let advice = ottla_at(at, "recover --timeout 3s").run();
        advice.stdout.contains(text).then_some(advice)
    })
}

/// The next backup continues the one that was loaded, and has all records.
fn expect_continued_backup(at: &str, store: &DirectoryStore, numbers: impl Iterator<Item = i64>) {
    ottla_at(at, "store backup").succeed();
    let stored = offline(&["dump", &store.url(), "--records"]).succeed();
    assert!(!stored.stdout.contains("kept backup"));
    ottla_at(at, "restore --topic t --as copy").succeed();
    TestTopic::existing(at, "copy").expect(numbers);
}

fn recovery_of_a_lost_disk_continues_from_the_backup() {
    let store = DirectoryStore::new();
    let mut cluster = ClusterProcesses::start(3, on_demand(&store)).expect("they start");
    let at = cluster.bootstrap();
    let run = |line: &str| ottla_at(&at, line).succeed();
    let topic = TestTopic::create(&at, "t", "--replica-assignment 3 -c retention.ms=-1");
    topic.produce(0..35);
    run("store backup");
    run("recover")
        .expect_text("All partitions are available")
        .expect_text("ottla restore --list");
    topic.produce(35..40);
    for (group, offset) in [("behind", 20), ("ahead", 40)] {
        run(&format!(
            "group reset-offsets {group} --topic t --to {offset} --execute"
        ));
    }
    // The second time, the backup has records that a recovered leader has added.
    for (loaded, next) in [(35, 35..50), (50, 50..60)] {
        cluster.brokers()[2].kill();
        cluster.empty_disk(2).expect("it is emptied");
        cluster.brokers()[2].start_again().expect("it starts");
        advice_with(
            &at,
            &format!("offsets 0 to {} come from the backup", loaded - 1),
        )
        .expect_text("Wait: not possible")
        .expect_text("$ ottla recover partition --all")
        .expect_text("$ ottla restore --topic t --as t-restored")
        .expect_text("no link to a standby");
        run("recover partition t --yes");
        topic.produce(next.clone());
        topic.expect(0..next.end);
        run("store backup");
        wait_for_in_sync(&at, "__consumer_offsets", 3);
    }
    assert_eq!(
        [group_offset(&at, "behind"), group_offset(&at, "ahead")],
        [Some(20), Some(35)]
    );
    expect_continued_backup(&at, &store, 0..60);
}

fn recovery_of_a_majority_gets_the_rest_of_a_transaction_from_the_backup() {
    let store = DirectoryStore::new();
    let settings = on_demand(&store).with("ottla.balance.enable", "false");
    let mut cluster = ClusterProcesses::start(1, settings).expect("it starts");
    let topic = TestTopic::create(&cluster.bootstrap(), "t", "-c retention.ms=-1");
    topic.produce(0..49);
    let mut open = topic.runtime.block_on(TestTransactionalProducer::begin(
        &topic.client,
        "job",
        "t",
        0,
    ));
    topic.runtime.block_on(open.write(1, value(49).as_bytes()));
    for _ in 0..2 {
        cluster.add_broker().expect("it joins");
    }
    let at = cluster.bootstrap();
    for name in ["t", "__transaction_state"] {
        wait_for_in_sync(&at, name, 3);
    }
    eventually("any broker may fail", || {
        ottla_at(&at, "plan failure").run().code == Some(0)
    });
    cluster.brokers()[2].terminate().expect("it stops");
    topic.runtime.block_on(open.end(true));
    topic.wait_for(OffsetSpec::Latest, 51);
    topic.produce(50..100);
    ottla_at(&at, "store backup").succeed();
    topic.produce(1_000..1_010);
    cluster.brokers().iter_mut().for_each(BrokerProcess::kill);

    cluster.brokers()[2].spawn().expect("it runs");
    // A broker that starts without a majority does not listen for clients.
    ottla_at(&at, "recover")
        .fail()
        .expect_text("$ ottla recover majority --config FILE")
        .expect_text("-b NEW_CLUSTER");
    let recover = || {
        offline(&["recover", "majority", "--set", "node.id=3", "--lost", "1,2"])
            .args(["--peer-listen", cluster.peer_listener(2)])
            .within(2 * SETTLED_WITHIN)
    };
    let plan = until("the survivor responds", SETTLED_WITHIN, || {
        let plan = recover().arg("--dry-run").run();
        (plan.code == Some(0)).then_some(plan)
    });
    plan.expect_text("offsets 50 to 100 come from the backup");
    recover().arg("--yes").succeed();
    cluster.brokers()[2]
        .wait_until_responding()
        .expect("it serves clients");
    let at = cluster.brokers()[2].bootstrap();
    let topic = TestTopic::existing(&at, "t");
    topic.produce(100..110);
    topic.expect(0..110);
    // The store can be ahead of the survivor's metadata.
    for command in ["store pause --yes", "store adopt --yes"] {
        ottla_at(&at, command).succeed();
    }
    expect_continued_backup(&at, &store, 0..110);
}

fn recovery_of_a_restore_that_lacks_an_object_keeps_the_name_and_the_groups() {
    let store = DirectoryStore::new();
    let broker = start(on_demand(&store));
    let at = broker.bootstrap();
    let topic = TestTopic::create(&at, "t", "-c retention.ms=-1");
    for first in [0, 100] {
        ottla_at(&at, "store backup").succeed();
        topic.produce(first..first + 100);
    }
    ottla_at(&at, "group reset-offsets app --topic t --to 150 --execute").succeed();
    ottla_at(&at, "store backup").succeed();
    drop(broker);
    let lost = backup_files(&store, ".segment").pop().expect("an object");
    fs::remove_file(lost).expect("it is there");

    let broker = start(on_demand(&store).with(RESTORE, &owner_of(&store)));
    let at = broker.bootstrap();
    advice_with(
        &at,
        "continue at offset 100, and lose the offsets 100 to 199",
    )
    .expect_text("copy the missing objects back");
    ottla_at(&at, "recover partition t --dry-run").succeed();
    assert_eq!(group_offset(&at, "app"), Some(150));
    ottla_at(&at, "recover partition t --yes").succeed();
    assert_eq!(group_offset(&at, "app"), Some(100));
    let topic = TestTopic::existing(&at, "t");
    // The log reaches the end of the backup again, with other records.
    topic.produce(1_000..1_100);
    topic.expect((0..100).chain(1_000..1_100));
    ottla_at(&at, "store backup").succeed();
    ottla_at(&at, "restore --topic t --as copy").succeed();
    TestTopic::existing(&at, "copy").expect((0..100).chain(1_000..1_100));
}
