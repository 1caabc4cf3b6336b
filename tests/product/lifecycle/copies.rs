//! Mirrors, clones and both kinds of backups: what they keep of the other features, and copies of copies.

use ottla_tests::{Suite, standalone_cases};

use super::surroundings::{Surroundings, append, expect_conflict, moving_key, site_of, write};
use crate::product::common::job_broker::JobBroker;
use crate::product::common::run::json_of;

const EVENT_STORE: &str = "-c ottla.expected.offsets=strict -c ottla.key.index=history";
const REDRIVE: &str = "group dead-letters redrive ottla.job.f --execute";

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        an_event_store_keeps_its_history_and_its_conditions_in_copies_of_copies,
        a_doubled_topic_keeps_its_order_in_a_backup_in_the_store,
        every_copy_of_dead_letters_knows_which_were_redriven,
        a_subscription_and_a_capture_continue_in_a_restored_topic,
        a_subscription_of_a_clone_gets_nothing_more_from_its_source,
    );
}

fn an_event_store_keeps_its_history_and_its_conditions_in_copies_of_copies() {
    let ((_first, source), (around, broker)) = (Surroundings::start(), Surroundings::start());
    let (old, new) = (site_of(&source), site_of(&broker));
    source.run(&format!("topic create store {EVENT_STORE}"));
    append(&source, "store", "1", -1).succeed();
    append(&source, "store", "2", 0).succeed();
    source.run("topic clone store mirrored-clone");
    new.link_to(&old, "");
    for topic in ["store", "mirrored-clone"] {
        new.expect_records_of(&old, topic);
    }
    broker
        .run("get store ann --history")
        .expect_lines(&["1", "2"]);
    append(&broker, "store", "3", 1)
        .fail()
        .expect_error_text("read-only mirror");

    // Each name says how the topic was copied, from the last step to the first.
    let through_file = |topic: &str, name: &str| {
        let file = around.file(name);
        broker.run(&format!("backup {file} --topic {topic} --skip schemas"));
        broker.run(&format!("restore {file} --topic {topic} --as {name}"));
    };
    let through_store = |topic: &str, name: &str| {
        broker.run("store backup");
        broker.run(&format!("restore --topic {topic} --as {name}"));
    };
    broker.run("topic clone store cloned-mirror");
    through_file("cloned-mirror", "filed-clone");
    through_store("store", "stored-mirror");
    through_store("cloned-mirror", "stored-clone");
    through_store("filed-clone", "stored-file");
    through_file("stored-mirror", "filed-store");
    broker.run("topic clone stored-mirror cloned-store");
    broker.run("link promote dr --idle 100ms");

    for topic in [
        "store",
        "mirrored-clone",
        "cloned-mirror",
        "filed-clone",
        "stored-mirror",
        "stored-clone",
        "stored-file",
        "filed-store",
        "cloned-store",
    ] {
        expect_conflict(append(&broker, topic, "3", 0));
        append(&broker, topic, topic, 1).succeed();
        broker
            .run(&format!("get {topic} ann --history"))
            .expect_lines(&["1", "2", topic]);
    }
}

fn a_doubled_topic_keeps_its_order_in_a_backup_in_the_store() {
    let ((_around, broker), key) = (Surroundings::start(), moving_key());
    broker.run("topic create in -c ottla.key.index=history -c ottla.partitions.quiet.ms=1000");
    broker.run(&format!("produce in --key {key} --value 1"));
    broker.run("store backup");
    broker.run("topic grow in --wait");
    broker.run(&format!("produce in --key {key} --value 2"));
    broker.run("store backup");
    broker.run("topic delete in --yes");
    broker.run("restore --topic in");
    broker.run(&format!("get in {key}")).expect_lines(&["2"]);
    broker
        .run(&format!("get in {key} --history"))
        .expect_lines(&["1", "2"]);
}

/// The function `f` has had the dead letters 1 and 2, and has been repaired since.
fn start_with_dead_letters() -> (Surroundings, JobBroker) {
    let (around, broker) = Surroundings::start();
    broker.run("topic create in out");
    broker
        .function("create f --topic in --to out --dead-letters dlq.f", "error")
        .succeed();
    broker.feed("1\n2\n");
    broker.expect_values("dlq.f", &["1", "2"]);
    broker.function("update f", ".").succeed();
    (around, broker)
}

fn every_copy_of_dead_letters_knows_which_were_redriven() {
    let (around, broker) = start_with_dead_letters();
    let ((_second, restored), (_third, mirror)) = (Surroundings::start(), Surroundings::start());
    broker.run(&format!("{REDRIVE} --letter 0:0"));
    broker.expect_values("out", &["1"]);

    let file = around.file("all");
    broker.run(&format!("backup {file} --skip schemas"));
    restored.run(&format!("restore {file}"));
    restored.run("job resume f");

    site_of(&mirror).link_to(&site_of(&broker), "");
    mirror.run("link promote dr --idle 100ms");
    mirror.run("job resume f");

    broker.run("store backup");
    broker.run("topic delete dlq.f dlq.f.handled --yes");
    for topic in ["dlq.f", "dlq.f.handled"] {
        broker.run(&format!("restore --topic {topic}"));
    }

    for copy in [&restored, &mirror, &broker] {
        assert_eq!(json_of(&copy.0, REDRIVE)[0]["redriven"], 1);
        copy.expect_values("out", &["1", "2"]);
        copy.feed("3\n");
        copy.expect_values("out", &["1", "2", "3"]);
    }
}

fn a_subscription_and_a_capture_continue_in_a_restored_topic() {
    let (around, broker) = Surroundings::start();
    let resume = || ["p", "c"].map(|job| broker.run(&format!("job resume {job}")));
    broker.run("topic create in");
    broker.run("capture create c --topic in");
    around.subscribe(&broker, "in");
    write(&broker, "in", &["ann:1"]);
    around.expect_pushed(&["1"]);
    broker.wait_until_idle("p");

    broker.run("capture flush c");
    broker.run("store backup");
    broker.run("topic delete in --yes");
    broker.run("restore --topic in");
    broker.run("group reset-offsets ottla.job.p --topic in --to latest --execute");
    resume();
    write(&broker, "in", &["ann:2"]);
    around.expect_pushed(&["1", "2"]);
    assert_eq!(around.lake.column(&broker, "value"), ["1", "2"]);
    broker.wait_until_idle("p");

    // The file has two records that have been sent, and one that has not.
    broker.run("job pause p");
    write(&broker, "in", &["ann:3"]);
    broker.run("capture flush c");
    let file = around.file("all");
    broker.run(&format!("backup {file} --skip schemas"));
    broker.run("topic delete in --yes");
    broker.run(&format!("restore {file} --topic in"));
    resume();
    write(&broker, "in", &["ann:4"]);
    around.expect_pushed(&["1", "2", "3", "4"]);
    assert_eq!(around.lake.column(&broker, "value"), ["1", "2", "3", "4"]);
}

fn a_subscription_of_a_clone_gets_nothing_more_from_its_source() {
    let (around, broker) = Surroundings::start();
    broker.run("topic create in");
    write(&broker, "in", &["ann:1"]);
    broker.run("topic clone in copy");
    write(&broker, "in", &["ann:2"]);
    around.subscribe(&broker, "copy");
    broker.run("topic delete in --yes");
    write(&broker, "copy", &["ann:3"]);
    around.expect_pushed(&["1", "3"]);
}
