//! Pairs of features in which one could silently undo what the other promises.

use ottla_tests::wait::until;
use ottla_tests::{Suite, standalone_cases};

use super::surroundings::{Surroundings, append, expect_conflict, moving_key, site_of, write};
use crate::product::common::run::SETTLED_WITHIN;

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        a_backup_keeps_the_redriven_records_that_a_function_has_yet_to_read,
        a_restored_event_store_gets_no_default_of_its_old_cluster,
        a_capture_does_not_pass_over_offsets_that_a_restored_topic_has_reused,
        a_doubled_topic_gets_neither_compaction_nor_expected_offsets,
        a_redriven_delayed_record_keeps_the_partition_of_its_key,
        a_redrive_does_not_make_a_lookup_return_an_old_value,
        a_function_on_a_mirror_waits_until_the_parent_is_copied,
        a_restored_dead_letter_is_not_outdated_by_its_own_record,
        a_default_of_the_brokers_does_not_compact_a_doubled_topic,
    );
}

fn a_backup_keeps_the_redriven_records_that_a_function_has_yet_to_read() {
    let ((around, old), (_second, new)) = (Surroundings::start(), Surroundings::start());
    let redrive = "group dead-letters redrive ottla.job.f --execute";
    old.run("topic create in out");
    old.function("create f --topic in --to out --dead-letters dlq.f", "error")
        .succeed();
    old.feed("1\n2\n");
    old.expect_values("dlq.f", &["1", "2"]);
    old.function("update f", ".").succeed();
    old.run(&format!("{redrive} --letter 0:0"));
    old.expect_values("out", &["1"]);
    old.run("job pause f");
    old.run(redrive);

    let file = around.file("all");
    old.run(&format!("backup {file} --skip schemas"));
    new.run(&format!("restore {file}"));
    new.run("job resume f");
    new.expect_values("out", &["1", "2"]);
}

fn a_restored_event_store_gets_no_default_of_its_old_cluster() {
    let (around, old) = Surroundings::start_with(&[
        ("log.retention.ms", "86400001"),
        ("log.cleanup.policy", "compact,delete"),
    ]);
    let (_second, new) = Surroundings::start();
    old.run("topic create store -c ottla.expected.offsets=strict -c ottla.key.index=history");
    append(&old, "store", "1", -1).succeed();

    let file = around.file("all");
    old.run(&format!("backup {file} --skip schemas"));
    new.run(&format!("restore {file}"));
    let configs = new.run("config describe topic store").stdout;
    assert!(!configs.contains("86400001"), "{configs}");
    expect_conflict(append(&new, "store", "2", -1));
}

fn a_capture_does_not_pass_over_offsets_that_a_restored_topic_has_reused() {
    let (around, broker) = Surroundings::start();
    broker.run("topic create in");
    broker.run("capture create c --topic in");
    broker.feed("1\n");
    let file = around.file("all");
    broker.run(&format!("backup {file} --skip schemas"));
    broker.feed("2\n");
    assert_eq!(around.lake.column(&broker, "value"), ["1", "2"]);

    broker.run("topic delete in --yes");
    broker.run(&format!("restore {file} --topic in"));
    // The first of these gets an offset that the table already has.
    broker.feed("3\n4\n");
    broker.run("job resume c");
    let flushed = broker.tool("capture flush c").run();
    if flushed.code == Some(0) {
        assert_eq!(around.lake.column(&broker, "value"), ["1", "2", "3", "4"]);
    } else {
        broker.expect_job("c", "the table was ahead of the log");
    }
}

fn a_doubled_topic_gets_neither_compaction_nor_expected_offsets() {
    let ((_around, broker), key) = (Surroundings::start(), moving_key());
    broker.run("topic create in -c ottla.partitions.quiet.ms=1000");
    broker.run(&format!("produce in --key {key} --value 1"));
    broker.run("topic grow in --wait");
    // All recent keys are then where expected offsets would look for them.
    let recent = String::from_iter((0..5000).map(|it| format!("other{it}:1\n")));
    broker.tool("produce in -k :").stdin(recent).succeed();
    for config in ["cleanup.policy=compact", "ottla.expected.offsets=strict"] {
        for command in [
            "topic clone in copy -c",
            "config alter topic in --yes --set",
        ] {
            broker.expect_error(&format!("{command} {config}"), "has doubled");
        }
    }
}

fn a_redriven_delayed_record_keeps_the_partition_of_its_key() {
    let (_around, broker) = Surroundings::start();
    broker.run("topic create table -p 2 -c cleanup.policy=compact -c max.message.bytes=200");
    broker.run("topic create dead");
    broker.run("topic create later -p 2 -c ottla.forward.to=table -c ottla.forward.dead.to=dead");
    // This producer has another partitioner than the Java client.
    let produce = format!("produce later --partition 0 --key {} --value", moving_key());
    // It stays too large when the job compresses it.
    let numbers = (1..40_u64).map(|it| it.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_string());
    let large = String::from_iter(numbers);
    broker.run(&format!("{produce} {large}"));
    broker.expect_values("dead", &[&large]);
    broker.run("config alter topic table --unset max.message.bytes");
    broker.run("group dead-letters redrive ottla.job.forward.later --execute");
    broker.run(&format!("{produce} new"));

    let records = until("both records arrive", SETTLED_WITHIN, || {
        Some(broker.records("table")).filter(|it| it.len() == 2)
    });
    assert!(records.iter().all(|it| it["partition"] == 0), "{records:?}");
}

fn a_restored_dead_letter_is_not_outdated_by_its_own_record() {
    let ((around, old), (_second, new)) = (Surroundings::start(), Surroundings::start());
    old.run("topic create in");
    old.run("topic create out -c cleanup.policy=compact");
    old.function("create f --topic in --to out --dead-letters dlq.f", "error")
        .succeed();
    old.run("produce in --key ann --value 1");
    old.expect_values("dlq.f", &["1"]);
    old.function("update f", ".").succeed();

    let file = around.file("all");
    old.run(&format!("backup {file} --skip schemas"));
    new.run(&format!("restore {file}"));
    new.run("job resume f");
    new.run("group dead-letters redrive ottla.job.f --execute");
    new.expect_values("out", &["1"]);
}

/// Compaction would remove a tombstone from the child, and leave the key's value in the parent.
fn a_default_of_the_brokers_does_not_compact_a_doubled_topic() {
    let (_around, broker) = Surroundings::start();
    broker.run("topic create in plain -c ottla.partitions.quiet.ms=1000");
    broker.run("topic grow in --wait");
    broker.run("config alter broker --default --set log.cleanup.policy=compact,delete --yes");
    let is_compacted = |topic: &str| {
        let described = broker.run(&format!("config describe topic {topic} --all"));
        let mut rows = described.stdout.lines();
        let row = rows.find(|it| it.starts_with("cleanup.policy ")).unwrap();
        row.split_whitespace().nth(1).unwrap().contains("compact")
    };
    until("the default applies", SETTLED_WITHIN, || {
        is_compacted("plain").then_some(())
    });
    assert!(!is_compacted("in"));
}

fn a_redrive_does_not_make_a_lookup_return_an_old_value() {
    let (_around, broker) = Surroundings::start();
    broker.run("topic create in");
    broker.run("topic create out -c ottla.key.index=latest");
    let create = "create f --topic in --to out --dead-letters dlq.f";
    let program = "if .value == 1 then error end";
    broker.function(create, program).succeed();
    write(&broker, "in", &["ann:1", "ann:2"]);
    broker.expect_values("out", &["2"]);
    broker.function("update f", ".").succeed();
    let redrive = "group dead-letters redrive ottla.job.f --execute";
    broker.expect_error(redrive, "has a newer record");
    broker.run("get out ann").expect_lines(&["2"]);
}

fn a_function_on_a_mirror_waits_until_the_parent_is_copied() {
    const OLD_RECORDS: usize = 3000;
    let ((_first, source), (_second, broker)) = (Surroundings::start(), Surroundings::start());
    let key = moving_key();
    source.run("topic create in -c ottla.partitions.quiet.ms=1000");
    let old = format!("{key}:{}\n", "x".repeat(1000));
    write(&source, "in", &vec![old.trim(); OLD_RECORDS]);
    source.run("topic grow in --wait");
    source.run(&format!("produce in --key {key} --value new"));

    broker.run("topic create out");
    site_of(&broker).link_to(&site_of(&source), "--rate 500K");
    site_of(&broker).wait_for("consume in -p 1 -f earliest -e", "new");
    let create = "create f --topic in --to out --from earliest --value text";
    broker.function(create, ".value |= .[:3]").succeed();
    broker.expect_values("out", &[vec!["xxx"; OLD_RECORDS], vec!["new"]].concat());
}
