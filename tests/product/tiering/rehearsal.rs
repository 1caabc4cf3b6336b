//! `ottla restore URL`, which only reads the object store.

use std::fs;

use ottla_client::OffsetSpec;
use ottla_platform::clock;
use ottla_tests::s3::{MINIO, S3Server, URL};
use ottla_tests::transactional::TestTransactionalProducer;
use ottla_tests::{BrokerKind, BrokerProcess, ClusterProcesses, Suite, Tool, standalone_cases};

use super::backups::{COMPACTED, backup_files, group_offset, on_demand, run, start, table, write};
use super::tiered_restore::{RESTORE, owner_of};
use super::tiered_safety::wait_for_checkpoints;
use crate::product::common::job_broker::JobBroker;
use crate::product::common::run::{expect_usage_error, ottla_line, own_broker};
use crate::product::common::tiered_topic::{DirectoryStore, TIERED, TestTopic, eventually};

const DELAY: &str = "ottla.remote.delete.delay.ms";

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone_needing(
        &[MINIO],
        "a_rehearsal_only_reads_the_store_of_a_running_cluster",
        rehearsal,
    );
    standalone_cases!(
        suite;
        a_store_without_rounds_is_read_as_it_is_now,
        a_resumed_restore_has_what_is_set_aside_and_what_is_only_tiered,
        a_topic_is_restored_and_cloned_just_after_a_broker_has_died,
        a_job_that_writes_to_a_restored_topic_is_paused_and_can_fill_the_gap,
        a_restore_does_not_take_over_the_store_of_a_paused_cluster,
    );
}

fn rehearsal() {
    let (server, own_store) = (
        S3Server::start().expect("MinIO starts"),
        DirectoryStore::new(),
    );
    let mut settings = on_demand(&own_store).with_store(URL).with(DELAY, "3600000");
    settings.launch.environment = server.environment();
    let original = JobBroker(start(settings));
    let at = original.0.bootstrap();
    original.run("topic create in");
    original.run("topic create out -c remote.storage.enable=true");
    original.run(&format!("topic create table -p 2 {COMPACTED}"));
    original.run("topic create scratch -c ottla.remote.backup=false");
    original.run("quota set --user ann --producer-byte-rate 1M");
    original
        .function("create f --topic in --to out", ".")
        .succeed();
    original.feed("1\n2\n3");
    original.expect_values("out", &["1", "2", "3"]);
    eventually("the function has saved its position", || {
        group_offset(&at, "ottla.job.f") == Some(3)
    });
    let tiered = TestTopic::create(&at, "tiered", TIERED);
    tiered.produce(0..250);
    tiered.wait_for(OffsetSpec::EarliestLocal, 200);
    tiered.runtime.block_on(async {
        let mut aborted =
            TestTransactionalProducer::begin(&tiered.client, "aborted", "tiered", 0).await;
        aborted.write(1, b"aborted").await;
        aborted.end(false).await;
    });
    original.run("topic trim tiered --before 15 --yes");
    write(&at, "table", 0..50, "good");
    original.run("group reset-offsets app --topic tiered --to 60 --execute");
    original.run("store backup");
    let (before, good) = (clock::system().now_ms(), table(&at, "table"));
    write(&at, "table", 0..50, "bad");
    original.run("store backup");

    let staging = JobBroker(own_store.broker());
    let restore = |options: &str| -> Tool {
        let tool = staging.tool(&format!("restore {URL} {options}"));
        let environment = server.read_only_environment().into_iter();
        environment.fold(tool, |tool, (name, value)| tool.env(&name, value))
    };
    restore("--time -1d")
        .fail()
        .expect_error_text("Its rounds were complete between");
    restore("--topic typo")
        .fail()
        .expect_error_text("no backup of topic typo");
    restore(&format!("--time {before}"))
        .succeed()
        .expect_error_text("because they had no backup: scratch");
    expect_usage_error(restore("--resume"), "--time");
    restore(&format!("--resume --time {before}")).succeed();
    let copy = staging.0.bootstrap();
    TestTopic::existing(&copy, "tiered").expect(15..250);
    assert_eq!(
        (table(&copy, "table"), group_offset(&copy, "app")),
        (good, Some(60))
    );
    assert_eq!(
        staging.run("quota list").stdout,
        original.run("quota list").stdout
    );
    staging.expect_job("f", "paused");
    staging.run("job resume f");
    staging.feed("4");
    staging.expect_values("out", &["1", "2", "3", "4"]);
    restore("--topic table --as newest").succeed();
    assert_eq!(table(&copy, "newest"), table(&at, "table"));

    assert_eq!(server.proxy().denied_writes, 0);
    original.run("store backup");
}

fn a_store_without_rounds_is_read_as_it_is_now() {
    let store = DirectoryStore::new();
    let original = start(on_demand(&store));
    let at = original.bootstrap();
    TestTopic::create(&at, "plain", "-c retention.ms=-1").produce(0..30);
    let tiered = TestTopic::create(
        &at,
        "tiered",
        &format!("{TIERED} -c ottla.remote.backup=false"),
    );
    tiered.produce(0..250);
    tiered.wait_for(OffsetSpec::EarliestLocal, 200);
    run(
        &original,
        "group reset-offsets app --topic plain --to 7 --execute",
    );
    run(&original, "store backup");

    let target = own_broker(BrokerKind::Ottla);
    let restore = |options: &str| {
        let line =
            format!("restore --skip-config remote.storage.enable,ottla.remote.backup {options}");
        ottla_line(&target, &line).arg(store.url())
    };
    restore("--time now")
        .fail()
        .expect_error_text("It keeps no rounds");
    let object = backup_files(&store, ".segment").remove(0);
    let mut bytes = fs::read(&object).expect("it is there");
    bytes[100] ^= 1;
    fs::write(&object, &bytes).expect("it can be written");
    restore("--topic plain")
        .fail()
        .expect_error_text("wrong checksum");
    bytes[100] ^= 1;
    fs::write(&object, &bytes).expect("it can be written");
    restore("--topic plain,tiered").succeed();
    TestTopic::existing(&target.bootstrap(), "plain").expect(0..30);
    TestTopic::existing(&target.bootstrap(), "tiered").expect(0..200);
    assert_eq!(group_offset(&target.bootstrap(), "app"), Some(7));
}

fn a_resumed_restore_has_what_is_set_aside_and_what_is_only_tiered() {
    let store = DirectoryStore::new();
    let original = start(on_demand(&store).with(DELAY, "3600000"));
    let at = original.bootstrap();
    TestTopic::create(&at, "gone.deleted", "-c retention.ms=-1").produce(0..30);
    run(
        &original,
        "config alter topic gone.deleted --set ottla.mirror.set.aside=gone",
    );
    let tiered = TestTopic::create(
        &at,
        "tiered",
        &format!("{TIERED} -c ottla.remote.backup=false"),
    );
    tiered.produce(0..250);
    tiered.wait_for(OffsetSpec::EarliestLocal, 200);
    run(&original, "store backup");
    wait_for_checkpoints(&store);

    let target = own_broker(BrokerKind::Ottla);
    let restore = |options: &str| {
        let line =
            format!("restore --skip-config remote.storage.enable,ottla.remote.backup {options}");
        ottla_line(&target, &line).arg(store.url()).succeed()
    };
    restore("--topic gone.deleted");
    restore("--topic gone.deleted,tiered --resume --round now");
    TestTopic::existing(&target.bootstrap(), "tiered").expect(0..200);
    TestTopic::existing(&target.bootstrap(), "gone.deleted").expect(0..30);
    ottla_line(&target, "produce gone.deleted --value x").fail();
    run(&original, "restore --topic gone.deleted --as back");
    run(&original, "produce back --value x");
}

fn a_topic_is_restored_and_cloned_just_after_a_broker_has_died() {
    let store = DirectoryStore::new();
    let mut cluster = ClusterProcesses::start(3, on_demand(&store)).expect("the cluster starts");
    let brokers = cluster.brokers();
    run(&brokers[0], "topic create t -p 6 -r 3");
    write(&brokers[0].bootstrap(), "t", 0..50, "good");
    run(&brokers[0], "store backup");
    let expected = table(&brokers[0].bootstrap(), "t");
    brokers[0].kill();
    for (command, name) in [
        ("restore --topic t --as", "restored"),
        ("topic clone t", "cloned"),
    ] {
        run(&brokers[1], &format!("{command} {name}"));
        assert_eq!(table(&brokers[1].bootstrap(), name), expected);
    }
}

fn a_job_that_writes_to_a_restored_topic_is_paused_and_can_fill_the_gap() {
    let store = DirectoryStore::new();
    let broker = JobBroker(start(on_demand(&store).with(DELAY, "3600000")));
    broker.run("topic create in out");
    broker
        .function("create f --topic in --to out", ".")
        .succeed();
    broker.feed("1");
    broker.expect_values("out", &["1"]);
    broker.run("store backup");
    let before = clock::system().now_ms();
    broker.feed("2");
    broker.expect_values("out", &["1", "2"]);
    broker.run("topic delete out --yes");
    broker
        .run(&format!("restore --topic out --time {before}"))
        .expect_text("Job f writes to this topic");
    broker.expect_job("f", "paused");
    broker.run(&format!(
        "group reset-offsets ottla.job.f --all-topics --to @{before} --execute"
    ));
    broker.run("job resume f");
    broker.expect_values("out", &["1", "2"]);
}

fn a_restore_does_not_take_over_the_store_of_a_paused_cluster() {
    let store = DirectoryStore::new();
    let original = store.broker();
    wait_for_checkpoints(&store);
    run(&original, "store pause --yes");
    let (id, mut other): (_, BrokerProcess) = (owner_of(&store), own_broker(BrokerKind::Ottla));
    other.kill();
    fs::remove_dir_all(other.data_directory()).expect("it is there");
    other.set_config("ottla.remote.url", &store.url());
    other.set_config(RESTORE, &id);
    other.spawn().expect("it runs");
    eventually("the restore waits", || {
        other.log().contains("has paused this object store")
    });
    run(&original, "store adopt --yes");
    assert_eq!(owner_of(&store), id);
}
