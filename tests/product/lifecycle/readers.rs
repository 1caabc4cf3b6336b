//! Jobs and lookups on topics that are also compacted, tiered, trimmed, or written by transactions and other jobs.

use ottla_tests::transactional::TestTransactionalProducer;
use ottla_tests::wait::until;
use ottla_tests::{Suite, standalone_cases};

use super::surroundings::{Surroundings, append, expect_conflict, moving_key, site_of, write};
use crate::product::common::job_broker::JobBroker;
use crate::product::common::records::RecordAccess;
use crate::product::common::run::{SETTLED_WITHIN, json_of};

/// The cleaner compacts such a topic as soon as a later record has closed the segment. It would wait for a backup.
const EAGER: &str = "-c segment.ms=50 -c min.cleanable.dirty.ratio=0 -c ottla.remote.backup=false";
const FILLER: &str = "0";

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        compaction_keeps_the_newest_committed_record_of_each_key,
        compaction_waits_for_a_subscription,
        topics_that_depend_on_the_place_of_a_key_do_not_double,
        aborted_records_reach_no_table_dead_letter_or_restored_topic,
        jobs_read_a_doubled_topic_from_the_object_store_in_order,
        a_delayed_result_reaches_each_reader_of_an_event_store_once,
        a_redriven_record_reaches_each_reader_of_its_target_once,
    );
}

/// Writes to these topics until compaction has left exactly the expected values in the first, apart from the fillers.
fn wait_for_compaction(broker: &JobBroker, topics: &[&str], expected: &[&str]) {
    let what = format!("{} is compacted to {expected:?}", topics[0]);
    until(&what, SETTLED_WITHIN, || {
        for topic in topics {
            broker.run(&format!("produce {topic} --key filler --value {FILLER}"));
        }
        (without_fillers(broker, topics[0]) == expected).then_some(())
    });
}

fn without_fillers(broker: &JobBroker, topic: &str) -> Vec<String> {
    Vec::from_iter(broker.values(topic).into_iter().filter(|it| it != FILLER))
}

fn compaction_keeps_the_newest_committed_record_of_each_key() {
    let (_around, broker) = Surroundings::start();
    broker.run(&format!(
        "topic create table -c cleanup.policy=compact,delete {EAGER} -c ottla.expected.offsets=strict"
    ));
    broker.run("topic create later -c ottla.forward.to=table");
    broker.expect_error(
        "config alter topic table --set ottla.key.index=history",
        "a compacted topic cannot have the index history",
    );
    write(&broker, "table", &["ann:1", "ann:2", "bob:3"]);
    broker.run("produce later --key bob --value 4 --delay 100ms");
    site_of(&broker).wait_for("get table bob", "4");
    let RecordAccess { client, runtime } = RecordAccess::at(&broker.0.bootstrap());
    runtime.block_on(async {
        let mut producer = TestTransactionalProducer::begin(&client, "t", "table", 0).await;
        producer.key = Some("ann".to_owned());
        producer.write(1, b"5").await;
        producer.end(false).await;
    });
    wait_for_compaction(&broker, &["table"], &["2", "4"]);

    broker.run("get table ann").expect_lines(&["2"]);
    broker.run("get table bob").expect_lines(&["4"]);
    expect_conflict(append(&broker, "table", "6", 0));
    append(&broker, "table", "6", 1).succeed();

    // The trim removes the only record that is left of one key, and compaction continues after it.
    broker.run("topic trim table --before 4 --yes");
    broker.expect_error("get table bob", "has no record");
    write(&broker, "table", &["ann:7"]);
    wait_for_compaction(&broker, &["table"], &["7"]);

    broker.run("config alter topic table --set ottla.remote.backup=true");
    broker.run("store backup");
    broker.run("restore --topic table --as restored");
    assert_eq!(without_fillers(&broker, "restored"), ["7"]);
    broker.run("get restored ann").expect_lines(&["7"]);
    expect_conflict(append(&broker, "restored", "8", 1));
}

fn compaction_waits_for_a_subscription() {
    let (around, broker) = Surroundings::start();
    // No job reads the twin, so it shows when compaction would have removed the records.
    broker.run(&format!(
        "topic create table twin -c cleanup.policy=compact -c delete.retention.ms=0 {EAGER}"
    ));
    around.subscribe(&broker, "table");
    broker.run(&format!("push update p --filter .>{FILLER}"));
    broker.run("job pause p");
    for topic in ["table", "twin"] {
        write(&broker, topic, &["ann:1", "ann:2", "ann:NULL"]);
    }
    wait_for_compaction(&broker, &["twin", "table"], &[]);
    assert_eq!(without_fillers(&broker, "table"), ["1", "2", "null"]);

    broker.run("job resume p");
    around.expect_pushed(&["1", "2", "NULL"]);
    wait_for_compaction(&broker, &["table"], &[]);
}

fn topics_that_depend_on_the_place_of_a_key_do_not_double() {
    let (_around, broker) = Surroundings::start();
    broker.run("topic create store -c ottla.expected.offsets=strict");
    broker.expect_error("topic grow store", "expected offsets");
    broker.expect_error(
        "topic alter store --partitions 2 --yes",
        "its keys would change their partitions",
    );

    broker.run(&format!(
        "topic create table -c cleanup.policy=compact {EAGER}"
    ));
    broker.expect_error("topic grow table", "compacted");
    // As in Kafka, an operator can add partitions. Each is compacted by itself.
    broker.run("topic alter table --partitions 2 --yes");
    for value in ["1", "2"] {
        broker.run(&format!(
            "produce table --partition 1 --key ann --value {value}"
        ));
    }
    until("the new partition is compacted", SETTLED_WITHIN, || {
        broker.run(&format!(
            "produce table --partition 1 --key filler --value {FILLER}"
        ));
        (without_fillers(&broker, "table") == ["2"]).then_some(())
    });
}

fn aborted_records_reach_no_table_dead_letter_or_restored_topic() {
    let (around, broker) = Surroundings::start();
    let site = site_of(&broker);
    broker.run("topic create in out");
    let RecordAccess { client, runtime } = RecordAccess::at(&site.0);
    let mut producer = runtime.block_on(TestTransactionalProducer::begin(&client, "t", "in", 0));
    runtime.block_on(async {
        for (records, value, commits) in [(2, b"1", false), (1, b"2", true), (1, b"3", false)] {
            producer.write(records, value).await;
            producer.end(commits).await;
        }
        producer.write(1, b"4").await;
    });
    // The topic then begins in the middle of an aborted transaction.
    broker.run("topic trim in --before 1 --yes");
    assert_eq!(site.values("in"), ["2"]);

    broker.run("capture create c --topic in --from earliest");
    let create = "create f --topic in --to out --from earliest --dead-letters dlq.f";
    broker.function(create, "error").succeed();
    broker.expect_values("dlq.f", &["2"]);
    assert_eq!(around.lake.column(&broker, "value"), ["2"]);

    runtime.block_on(producer.end(true));
    broker.expect_values("dlq.f", &["2", "4"]);
    assert_eq!(around.lake.column(&broker, "value"), ["2", "4"]);
    broker.run("store backup");
    broker.run("restore --topic in --as restored");
    assert_eq!(site.values("restored"), ["2", "4"]);
}

fn jobs_read_a_doubled_topic_from_the_object_store_in_order() {
    let ((around, broker), key) = (Surroundings::start(), moving_key());
    broker.run(
        "topic create in -c remote.storage.enable=true -c local.retention.ms=1 -c ottla.partitions.quiet.ms=1000",
    );
    broker.run("topic create out");
    broker.run("topic create later -c ottla.forward.to=in");
    broker.expect_error(
        "config alter topic later --set remote.storage.enable=true",
        "cannot be combined with remote.storage.enable",
    );
    broker.run(&format!(
        "produce later --key {key} --value 1 --delay 100ms"
    ));
    broker.expect_values("in", &["1"]);
    broker.run("topic grow in --wait");
    broker.run(&format!("produce in --key {key} --value 2"));
    until("both partitions have left the disk", SETTLED_WITHIN, || {
        let described = json_of(&broker.0, "topic describe in --details").remove(0);
        let has_left = |number: usize| {
            described["partitions"][number]["local_start_offset"].as_i64() > Some(0)
        };
        (has_left(0) && has_left(1)).then_some(())
    });

    broker
        .function("create f --topic in --to out --from earliest", ".")
        .succeed();
    around.subscribe(&broker, "in");
    broker.expect_values("out", &["1", "2"]);
    around.expect_pushed(&["1", "2"]);
}

fn a_delayed_result_reaches_each_reader_of_an_event_store_once() {
    let (around, broker) = Surroundings::start();
    broker.run("topic create in out");
    broker.run("topic create store -c ottla.expected.offsets=strict -c ottla.key.index=history");
    broker.run("topic create later -c ottla.forward.to=store");
    let delaying =
        r#".headers["ottla-delay-ms"] = (if .value == 1 then "100" else "86400000" end)"#;
    broker
        .function("create f --topic in --to later", delaying)
        .succeed();
    broker
        .function("create g --topic store --to out", ".")
        .succeed();
    broker.run("capture create c --topic store");
    around.subscribe(&broker, "store");

    // No reader may get the record that is not due, or the one that loses its condition.
    write(&broker, "in", &["ann:9", "ann:1"]);
    broker.expect_values("store", &["1"]);
    expect_conflict(append(&broker, "store", "2", -1));
    append(&broker, "store", "3", 0).succeed();

    let expected = ["1", "3"];
    broker
        .run("get store ann --history")
        .expect_lines(&expected);
    broker.expect_values("out", &expected);
    around.expect_pushed(&expected);
    assert_eq!(around.lake.column(&broker, "value"), expected);
    broker.wait_for("later", "pending_records", 1);
}

fn a_redriven_record_reaches_each_reader_of_its_target_once() {
    let (around, broker) = Surroundings::start();
    broker.run("topic create in");
    broker.run("topic create out -c ottla.key.index=history");
    let create = "create f --topic in --to out --dead-letters dlq.f";
    broker
        .function(create, "if .value == 1 then error end")
        .succeed();
    broker.run("capture create c --topic out");
    around.subscribe(&broker, "out");
    write(&broker, "in", &["ann:1", "bob:2"]);
    broker.expect_values("dlq.f", &["1"]);
    around.expect_pushed(&["2"]);
    broker.expect_error("get out ann", "has no record");
    broker.run("topic clone out earlier");
    broker.run("topic clone dlq.f dlq.earlier");

    broker.function("update f", ".").succeed();
    for count in [1, 0] {
        let line = "group dead-letters redrive ottla.job.f --execute";
        assert_eq!(json_of(&broker.0, line)[0]["redriven"], count);
    }
    around.expect_pushed(&["2", "1"]);
    write(&broker, "in", &["ann:3"]);
    around.expect_pushed(&["2", "1", "3"]);
    broker
        .run("get out ann --history")
        .expect_lines(&["1", "3"]);
    assert_eq!(around.lake.column(&broker, "value"), ["1", "2", "3"]);

    broker.run("topic trim dlq.f --before latest --yes");
    assert_eq!(broker.values("earlier"), ["2"]);
    assert_eq!(broker.values("dlq.earlier"), ["1"]);
}
