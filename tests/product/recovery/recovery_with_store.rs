//! The loss of a majority in a cluster with an object store, ACLs and an open transaction. Each command of the
//! recovery is killed at later and later moments, until it completes.

use std::fs;
use std::thread::sleep;
use std::time::Duration;

use ottla_client::OffsetSpec;
use ottla_tests::transactional::TestTransactionalProducer;
use ottla_tests::wait::until;
use ottla_tests::{ClusterProcesses, Suite, Tool, standalone_cases};

use crate::product::common::run::{SETTLED_WITHIN, ottla_at, wait_for_in_sync};
use crate::product::common::tiered_topic::{DirectoryStore, TestTopic, eventually};
use crate::product::recovery::incidents::recover_majority;

const AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

pub(crate) fn add(suite: &mut Suite) {
    standalone_cases!(
        suite;
        recovery_keeps_stored_records_acls_and_transactions_despite_interruptions,
    );
}

/// Runs a command again and again, and kills it a little later each time, until it succeeds.
fn complete_despite_interruptions(command: impl Fn() -> Tool) {
    let directory = tempfile::tempdir().expect("there is room");
    let mut delay = Duration::from_millis(10);
    for attempt in 0.. {
        let log = directory.path().join(attempt.to_string());
        let mut running = command().spawn(&log).expect("it starts");
        sleep(delay);
        if let Some(status) = running.ended() {
            let output = fs::read_to_string(log).unwrap_or_default();
            assert!(status.success(), "attempt {attempt}: {output}");
            return;
        }
        assert!(delay < SETTLED_WITHIN, "the command never completes");
        running.kill();
        delay = delay * 3 / 2;
    }
}

fn recovery_keeps_stored_records_acls_and_transactions_despite_interruptions() {
    let store = DirectoryStore::new();
    let settings = store
        .settings()
        .with("authorizer.class.name", AUTHORIZER)
        .with("super.users", "User:ANONYMOUS");
    let mut cluster = ClusterProcesses::start(1, settings).expect("it starts");
    let survivor = cluster.bootstrap();
    TestTopic::filled(&survivor, "tiered");
    let plain = TestTopic::create(&survivor, "plain", "-c retention.ms=-1");
    plain.produce(0..10);
    let begin = || TestTransactionalProducer::begin(&plain.client, "job", "plain", 0);
    plain
        .runtime
        .block_on(async { begin().await.write(5, b"never committed").await });
    let acl = "acl create --deny User:eve --operation read --topic plain";
    ottla_at(&survivor, acl).succeed();
    for _ in 0..2 {
        cluster.add_broker().expect("it joins");
    }
    let at = cluster.bootstrap();
    for topic in ["tiered", "plain", "__transaction_state"] {
        wait_for_in_sync(&at, topic, 3);
    }
    eventually("any broker may fail", || {
        ottla_at(&at, "plan failure").run().code == Some(0)
    });

    cluster.brokers()[0].terminate().expect("it stops");
    TestTopic::existing(&at, "tiered").produce(1_050..1_350);
    // The manifest names a segment before the next one is uploaded.
    eventually("the store is ahead of broker 1", || {
        store.files(".segment").len() >= 13
    });
    for broker in cluster.brokers() {
        broker.kill();
    }
    cluster.brokers()[0].spawn().expect("it runs");
    let recover = || {
        recover_majority(&cluster, "2,3").env("OTTLA_PEER_SECRET", ClusterProcesses::PEER_SECRET)
    };
    let plan = until("the survivor responds", SETTLED_WITHIN, || {
        let plan = recover().arg("--dry-run").run();
        (plan.code == Some(0)).then_some(plan)
    });
    plan.expect_text("stays offline: the object store ends at offset")
        .expect_text("but the surviving replica ends at offset 1050")
        .expect_text("plain-0 has a transaction that has been open since offset 10");
    complete_despite_interruptions(|| recover().arg("--yes"));
    cluster.brokers()[0]
        .wait_until_responding()
        .expect("it serves clients");

    ottla_at(&survivor, "acl list")
        .succeed()
        .expect_text("User:eve");
    let plain = TestTopic::existing(&survivor, "plain");
    let aborting = TestTransactionalProducer::begin(&plain.client, "job", "plain", 0);
    plain.runtime.block_on(aborting);
    plain.produce(10..20);
    plain.expect(0..20);

    // The adoption cannot check the partition that is offline, and leaves its objects alone.
    for command in ["store pause --yes", "store adopt --accept-loss --yes"] {
        complete_despite_interruptions(|| ottla_at(&survivor, command));
    }
    let restore = || ottla_at(&survivor, "restore --topic tiered --as restored");
    eventually("the broker writes to the store again", || {
        restore().arg("--dry-run").run().code == Some(0)
    });
    complete_despite_interruptions(restore);
    ottla_at(&survivor, "topic delete tiered --yes").succeed();
    complete_despite_interruptions(|| ottla_at(&survivor, "store prune --yes"));
    let restored = TestTopic::existing(&survivor, "restored");
    let end = restored.offset(OffsetSpec::Latest);
    assert!(end > 1_050, "the restored topic ends at {end}");
    restored.expect(0..end);
}
