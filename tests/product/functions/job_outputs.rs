//! Where the results of jobs go: their partitions, their compression, and redrives.

use std::collections::BTreeSet;

use ottla_protocol::partitioner::key_hashes;
use ottla_tests::Suite;
use ottla_tests::endpoint::{TestEndpoint, status};
use ottla_tests::wait::until;

use crate::product::common::job_broker::JobBroker;
use crate::product::common::run::{SETTLED_WITHIN, json_of};

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone(
        "a_key_stays_in_its_partition_when_the_source_grows",
        growing_source,
    );
    suite.standalone("jobs_keep_the_compression_of_their_source", compression);
    suite.standalone(
        "a_redrive_reaches_only_the_job_that_failed",
        redrive_to_one_job,
    );
    suite.standalone("a_redrive_brings_no_old_value_back", redrive_to_compacted);
    suite.standalone(
        "a_function_rejects_a_redriven_record_whose_key_was_written_since",
        redrive_overtaken,
    );
    suite.standalone(
        "a_function_that_changes_keys_brings_no_old_value_back",
        redrive_with_new_keys,
    );
    suite.standalone(
        "one_result_of_a_transaction_wins_a_condition",
        conditional_results,
    );
    suite.standalone(
        "a_redrive_is_rejected_if_the_source_no_longer_shows_the_order",
        redrive_after_trim,
    );
    suite.standalone(
        "a_later_function_that_changes_keys_brings_no_old_value_back",
        redrive_through_chain,
    );
    suite.standalone(
        "a_record_that_needs_compression_is_redriven",
        redrive_compressed,
    );
    suite.standalone(
        "a_function_that_replaces_another_moves_no_key",
        replaced_function,
    );
    suite.standalone(
        "a_delayed_record_keeps_the_partition_of_its_key",
        waiting_topic_of_a_table,
    );
    suite.standalone("a_skip_and_a_pause_end_with_their_topic", deleted_topics);
}

/// Waits for this many records, and returns the different pairs of a key and its partition.
fn places(broker: &JobBroker, topic: &str, count: usize) -> BTreeSet<String> {
    let records = until("the results arrive", SETTLED_WITHIN, || {
        Some(broker.records(topic)).filter(|it| it.len() >= count)
    });
    BTreeSet::from_iter(
        records
            .iter()
            .map(|it| format!("{} {}", it["key"], it["partition"])),
    )
}

fn waiting_topic_of_a_table() {
    let broker = JobBroker::with_settings(&[]);
    broker.run("topic create table -p 6 -c cleanup.policy=compact");
    let create = "topic create later -c ottla.forward.to=table";
    broker.expect_error(&format!("{create} -p 3"), "as many partitions");
    broker.run(create);
    broker.run("produce later -p 5 --key k --value 1");
    assert_eq!(Vec::from_iter(places(&broker, "table", 1)), [r#""k" 5"#]);
}

fn growing_source() {
    let broker = JobBroker::with_settings(&[]);
    broker.run("topic create a b -p 2 -c cleanup.policy=compact");
    broker.run("topic create hashed -p 2");
    broker.function("create f --topic a --to b", ".").succeed();
    broker
        .function("create g --topic a --to hashed", ".key |= ascii_downcase")
        .succeed();
    // This producer has a partitioner of its own.
    let produce = |partition: usize, prefix: &str| {
        let lines = String::from_iter((0..20).map(|it| format!("{prefix}{it}:1\n")));
        broker
            .tool(&format!("produce a -k : -p {partition}"))
            .stdin(lines)
            .succeed();
    };
    produce(1, "k");
    let before = places(&broker, "b", 20);
    broker.expect_error(
        "topic alter a --partitions 3 --yes",
        "choose a multiple of 2",
    );
    broker.run("config alter topic a --set ottla.partitions.max=8");
    produce(1, "k");
    broker.run("config alter topic a --unset ottla.partitions.max");
    broker.run("topic alter a --partitions 4 --yes");
    produce(3, "k");
    assert_eq!(places(&broker, "b", 60), before);
    produce(0, "K");
    assert_eq!(places(&broker, "hashed", 80).len(), 20);
    let enable =
        |topic: &str| format!("config alter topic {topic} --set ottla.expected.offsets=true");
    broker.expect_error(&enable("a"), "would overlook the records");
    broker.run(&enable("hashed"));
}

fn compression() {
    let broker = JobBroker::with_settings(&[]);
    broker.run("topic create now");
    broker.run("config alter topic out --set ottla.forward.to=now");
    broker
        .function("create f --topic in --to out", ".")
        .succeed();
    let line = "{\"text\":\"the same words in every record of the topic\"}\n";
    broker
        .tool("produce in --compression zstd")
        .stdin(line.repeat(2000))
        .succeed();
    places(&broker, "now", 2000);
    let files = std::fs::read_dir(broker.0.partition_directory("now", 0))
        .unwrap()
        .flatten();
    let segments = files.filter(|it| it.path().extension().is_some_and(|it| it == "log"));
    let bytes: u64 = segments.map(|it| it.metadata().unwrap().len()).sum();
    assert!((1..40_000).contains(&bytes), "{bytes}");
}

fn redrive_to_one_job() {
    let endpoint =
        TestEndpoint::start(|_, earlier| status(if earlier < 2 { "400 No" } else { "200 OK" }));
    let broker = JobBroker::with_settings(&[("ottla.push.allowed.urls", &endpoint.url)]);
    broker.run(&format!("push create p --topic in --url {}", endpoint.url));
    broker
        .function("create f --topic in --to out --dead-letters dlq.f", "error")
        .succeed();
    broker.feed("1\n");
    broker.expect_reasons("dlq.f", &[""]);
    let written = json_of(&broker.0, "consume in -f earliest -n 1").remove(0);
    broker
        .function("update f", ".value = .source.topic")
        .succeed();
    broker.run("group dead-letters redrive ottla.job.f --execute");
    broker.expect_values("out", &["\"in\""]);
    let result = json_of(&broker.0, "consume out -f earliest -n 1").remove(0);
    assert!(!written["timestamp"].is_null());
    assert_eq!(result["timestamp"], written["timestamp"]);
    // The endpoint rejects the first redrive too.
    for reasons in [&["400"][..], &["400", "400"]] {
        broker.expect_reasons("dlq.p", reasons);
        broker.run("group dead-letters redrive ottla.job.p --execute");
    }
    let requests = until("the record is pushed again", SETTLED_WITHIN, || {
        Some(endpoint.requests_with("1")).filter(|it| it.len() == 3)
    });
    for name in [
        "webhook-id",
        "ottla-topic",
        "ottla-offset",
        "ottla-timestamp",
    ] {
        assert!(
            requests
                .iter()
                .all(|it| it.headers[name] == requests[0].headers[name]),
            "{name}"
        );
    }
    assert_eq!(
        [broker.values("in").len(), broker.values("out").len()],
        [1, 1]
    );

    // A new job with the same name does not receive what was redriven to the old one.
    broker.run("job delete f --yes");
    broker
        .function("create f --topic in --to out --dead-letters dlq.f", "error")
        .succeed();
    broker.feed("2\n");
    broker.expect_reasons("dlq.f", &["", ""]);
    broker.function("update f", ".").succeed();
    broker.run("group dead-letters redrive ottla.job.f --execute");
    broker.expect_values("out", &["\"in\"", "2"]);
}

fn redrive_to_compacted() {
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let broker = JobBroker::with_settings(&[
        ("authorizer.class.name", authorizer),
        ("allow.everyone.if.no.acl.found", "true"),
    ]);
    broker.run("topic create table -c cleanup.policy=compact");
    broker
        .function("create g --topic out --to table", ".")
        .succeed();
    broker
        .function(
            "create f --topic in --to out --dead-letters dlq.f",
            "if .value < 3 then error end",
        )
        .succeed();
    broker
        .tool("produce in -k :")
        .stdin("k:1\nother:2\nk:3\n")
        .succeed();
    broker.expect_reasons("dlq.f", &["", ""]);
    broker.function("update f", ".").succeed();
    let preview = json_of(&broker.0, "group dead-letters redrive ottla.job.f").remove(0);
    assert_eq!(
        (&preview["redriven"], &preview["skipped"]),
        (&1.into(), &1.into())
    );
    // A topic that the user cannot see may be compacted.
    broker.run("acl create --deny User:ANONYMOUS --operation all --topic table");
    until("the ACL applies", SETTLED_WITHIN, || {
        (broker.tool("topic describe table").run().code == Some(1)).then_some(())
    });
    broker.expect_error(
        "group dead-letters redrive ottla.job.f --execute",
        "newer record at offset 2 of in-0",
    );
    broker.expect_values("out", &["3", "2"]);
}

fn redrive_overtaken() {
    let broker = JobBroker::with_settings(&[]);
    broker.run("topic create table -c cleanup.policy=compact");
    broker
        .function(
            "create f --topic in --to table --dead-letters dlq.f",
            "error",
        )
        .succeed();
    broker
        .tool("produce in -k :")
        .stdin("k:1\nother:2\n")
        .succeed();
    broker.expect_reasons("dlq.f", &["", ""]);
    broker.run("job pause f");
    broker.function("update f", ".").succeed();
    broker.run("group dead-letters redrive ottla.job.f --execute");
    broker.run("produce in --key k --value 3");
    broker.run("job resume f");
    broker.expect_reasons("dlq.f", &["", "", "newer record at offset 2 of in-0"]);
    until("the other results arrive", SETTLED_WITHIN, || {
        (BTreeSet::from_iter(broker.values("table")) == ["2", "3"].map(String::from).into())
            .then_some(())
    });
}

fn redrive_with_new_keys() {
    let broker = JobBroker::with_settings(&[]);
    broker.run("topic create table -c cleanup.policy=compact");
    let rekey = ".key = .value[0] | .value |= .[1]";
    let failing = format!("{rekey} | if .value < 3 then error end");
    broker
        .function(
            "create f --topic in --to table --dead-letters dlq.f",
            &failing,
        )
        .succeed();
    broker.feed("[\"a\",1]\n[\"b\",2]\n[\"a\",3]\n");
    broker.expect_reasons("dlq.f", &["", ""]);
    broker.function("update f", rekey).succeed();
    broker.run("group dead-letters redrive ottla.job.f --execute");
    broker.expect_reasons("dlq.f", &["", "", "newer record at offset 0 of table-0"]);
    broker.expect_values("table", &["3", "2"]);
}

fn redrive_after_trim() {
    let broker = JobBroker::with_settings(&[]);
    broker.run("topic create table -c cleanup.policy=compact");
    broker
        .function(
            "create f --topic in --to table --dead-letters dlq.f",
            "if .value < 3 then error end | .timestamp = 5",
        )
        .succeed();
    broker
        .tool("produce in -k :")
        .stdin("k:1\nother:2\nk:3\n")
        .succeed();
    broker.expect_values("table", &["3"]);
    broker.run("topic trim in --before latest --yes");
    broker.function("update f", ".").succeed();
    broker.run("group dead-letters redrive ottla.job.f --execute");
    broker.expect_reasons("dlq.f", &["", "", "no longer shows which is newer"]);
    broker.expect_values("table", &["3", "2"]);
}

fn redrive_through_chain() {
    let broker = JobBroker::with_settings(&[]);
    broker.run("topic create table -c cleanup.policy=compact");
    broker
        .function(
            "create g --topic out --to table --dead-letters dlq.g",
            r#".key = "k""#,
        )
        .succeed();
    broker
        .function(
            "create f --topic in --to out --dead-letters dlq.f",
            "if .value < 2 then error end",
        )
        .succeed();
    broker.tool("produce in -k :").stdin("x:1\ny:2\n").succeed();
    broker.expect_values("table", &["2"]);
    broker.function("update f", ".").succeed();
    broker.run("group dead-letters redrive ottla.job.f --execute");
    broker.expect_reasons("dlq.g", &["newer record at offset 0 of table-0"]);
    broker.expect_values("table", &["2"]);
}

fn redrive_compressed() {
    let broker = JobBroker::with_settings(&[]);
    broker.run("config alter topic in --set max.message.bytes=10000");
    broker
        .function("create f --topic in --to out --dead-letters dlq.f", "error")
        .succeed();
    let value = format!("\"{}\"", "x".repeat(100_000));
    broker
        .tool("produce in --compression zstd")
        .stdin(value)
        .succeed();
    broker.expect_reasons("dlq.f", &[""]);
    broker.function("update f", ".value |= length").succeed();
    broker.run("group dead-letters redrive ottla.job.f --execute");
    broker.expect_values("out", &["100000"]);
}

fn replaced_function() {
    let broker = JobBroker::with_settings(&[]);
    broker.run("topic create a table -p 2");
    let produce = |count: usize| {
        // librdkafka's partitioner, which differs from the one that a job uses by default.
        let partition_of = |key: &str| key_hashes(key.as_bytes())[1] as usize % count;
        for partition in 0..count {
            let keys = (0..40).map(|it| format!("k{it}"));
            let keys = keys.filter(|it| partition_of(it) == partition);
            broker
                .tool(&format!("produce a -k : -p {partition}"))
                .stdin(String::from_iter(keys.map(|it| format!("{it}:1\n"))))
                .succeed();
        }
    };
    let create = |name: &str| {
        let arguments = format!("create {name} --topic a --to table --from earliest");
        broker.function(&arguments, ".").succeed();
    };
    create("f");
    produce(2);
    let before = places(&broker, "table", 40);
    broker.run("topic alter a --partitions 4 --yes");
    broker.run("job delete f --yes");
    produce(4);
    create("g");
    assert_eq!(places(&broker, "table", 120), before);
}

fn conditional_results() {
    let broker = JobBroker::with_settings(&[]);
    broker.run("topic create events -c ottla.expected.offsets=strict");
    broker
        .tool("produce in -k :")
        .stdin("k:1\nk:2\nother:3\n")
        .succeed();
    let line = "create f --topic in --to events --dead-letters dlq.f --from earliest";
    broker
        .function(line, r#".headers["ottla-expected-key-offset"] = "-1""#)
        .succeed();
    broker.expect_reasons("dlq.f", &["there is a newer record"]);
    broker.expect_values("events", &["1", "3"]);
}

fn deleted_topics() {
    let broker = JobBroker::with_settings(&[]);
    broker.run("topic create later -c ottla.forward.to=out");
    broker
        .function("create f --topic in --to out", "error")
        .succeed();
    broker.run("job pause forward.later");
    assert!(!broker.run("apply --export").stdout.contains("paused"));
    broker.run("config alter group ottla.job.f --set ottla.job.skip=0:0");
    broker.run("topic delete in later --yes");
    broker.run("topic create in");
    broker.run("topic create later -c ottla.forward.to=out");
    broker.feed("1\n");
    broker.expect_job("f", "the record at offset 0 of in-0 has failed");
    broker.run("produce later --value due");
    broker.expect_values("out", &["due"]);
}
