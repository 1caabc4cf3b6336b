//! Retries and dead letters of consumer groups, and expected offsets.

use ottla_client::TopicPartition;
use ottla_tests::Suite;
use ottla_tests::metrics_page::metric;
use ottla_tests::transactional::TestTransactionalProducer;
use ottla_tests::wait::until;
use serde_json::Value;

use crate::product::common::job_broker::JobBroker;
use crate::product::common::records::RecordAccess;
use crate::product::common::run::{SETTLED_WITHIN, expect_usage_error, json_of};

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone("job_retries_a_record_until_it_is_a_dead_letter", retries);
    suite.standalone("job_for_retries_is_created_and_changed", creation);
    suite.standalone(
        "expected_offsets_reject_stale_writes_also_after_a_restart",
        expected_offsets,
    );
    suite.standalone(
        "expected_offsets_let_one_record_of_a_batch_win_at_most",
        conflict_in_batch,
    );
    suite.standalone(
        "job_for_retries_reaches_a_group_that_has_no_offsets",
        first_retry,
    );
    suite.standalone(
        "expected_offsets_count_open_transactions_but_not_aborted_ones",
        expected_and_transactions,
    );
}

fn headers_named<'a>(record: &'a Value, name: &str) -> Vec<&'a str> {
    let all = record["headers"].as_array().unwrap().iter();
    all.filter(|it| it["name"] == name)
        .map(|it| it["value"].as_str().unwrap())
        .collect()
}

fn retries() {
    let broker = JobBroker::start();
    broker.run("topic create orders -p 2");
    broker.run("retry create billing --topic orders --attempts 3 --delay 200ms");
    let nth = |topic, index: usize| {
        until("the record comes back", SETTLED_WITHIN, || {
            broker.records(topic).get(index).cloned()
        })
    };
    let fail = |record: &Value| {
        broker
            .tool("produce billing.retry --input records")
            .stdin(record.to_string())
            .succeed()
    };
    // A long backoff does not hold up a short one.
    broker.run("produce billing.retry --key k --value slow --delay 1d");
    broker.run("produce billing.retry --key k --value order -H own=kept -H ottla-reason=timeout");
    let first = nth("billing.again", 0);
    fail(&first);
    let second = nth("billing.again", 1);
    assert_eq!(
        [&first, &second].map(|it| headers_named(it, "ottla-attempt")),
        [["1"], ["2"]]
    );
    assert_eq!(
        headers_named(&first, "ottla-timestamp"),
        headers_named(&second, "ottla-timestamp")
    );
    assert!(second["timestamp"].as_i64().unwrap() >= first["timestamp"].as_i64().unwrap() + 320);
    fail(&second);
    assert_eq!(
        headers_named(&nth("dlq.billing", 0), "ottla-return-to"),
        ["billing.again"]
    );
    broker
        .run("group dead-letters list billing")
        .expect_text("timeout");

    let forged = "produce dlq.billing --value forged -H __dlq.errors.group=billing -H __dlq.errors.topic=billing.retry \
        -H __dlq.errors.partition=0 -H __dlq.errors.offset=99 -H ottla-return-to=orders";
    broker.run(forged);
    broker
        .tool("group dead-letters redrive billing --execute")
        .run()
        .expect_error_text("may be forged");
    let redriven = nth("billing.again", 2);
    assert_eq!(
        (&redriven["value"], headers_named(&redriven, "own")),
        (&Value::from("order"), vec!["kept"])
    );
    assert!(
        headers_named(&redriven, "ottla-attempt").is_empty() && broker.values("orders").is_empty()
    );
}

fn creation() {
    let broker = JobBroker::start();
    broker.run("topic create orders taken.retry -p 3");
    let backoff = |options: &str| {
        broker.run(&format!("retry create g -t orders {options}"));
        let job = json_of(&broker.0, "job describe forward.g.retry").remove(0);
        assert_eq!(job["partitions"].as_array().unwrap().len(), 3);
        ["ottla.retry.backoff.ms", "ottla.retry.backoff.max.ms"]
            .map(|it| job["configs"][it].as_str().unwrap().to_owned())
    };
    broker
        .run("retry create g -t orders --dry-run")
        .expect_error_text("would create topic g.retry");
    assert_eq!(json_of(&broker.0, "topic list").len(), 2);
    assert_eq!(backoff("--backoff immediate"), ["0", "0"]);
    assert_eq!(backoff("--backoff fixed --delay 30s"), ["30000", "30000"]);
    assert_eq!(backoff("--max-delay 1m"), ["1000", "60000"]);
    expect_usage_error(
        broker.tool("retry create g -t orders --backoff fixed --max-delay 1m"),
        "--max-delay",
    );
    expect_usage_error(broker.tool("retry create a/b -t orders"), "--name");
    broker.run("retry create a/b -t orders --name ab");
    broker.expect_error(
        "retry create taken -t orders",
        "is not the retry topic of this group",
    );
    broker.run("topic create small -c max.message.bytes=2000");
    broker.run("retry create full -t small --attempts 1");
    broker.run(&format!("produce full.retry --value {}", "x".repeat(1900)));
    broker.expect_values("dlq.full", &[&"x".repeat(1900)]);
    broker.expect_error("retry create g -t ordres", "did you mean orders");
    broker.expect_error(
        "produce g.retry --value x -H ottla-attempt=many",
        "the header ottla-attempt",
    );
}

fn expected_offsets() {
    let mut broker = JobBroker::start();
    broker.run("topic create events -c ottla.expected.offsets=true");
    let write = |key: &str, expected: i64| {
        format!("produce events --key {key} --value v -H ottla-expected-key-offset={expected}")
    };
    broker.run(&write("a", -1));
    broker.expect_error(&write("a", -1), "offset 0");
    broker.run(&write("b", -1));
    broker.run(&write("a", 0));
    broker.expect_error(&write("a", 0), "offset 2");
    broker.expect_error(&write("a", 1000), "offset");
    broker.expect_error(
        "produce events --value v -H ottla-expected-offset=1",
        "offset 2",
    );
    broker.expect_error(
        "produce events --value v -H ottla-expected-key-offset=1",
        "must have a key",
    );
    broker.run("produce events --value v -H ottla-expected-offset=2");
    assert!(
        broker
            .records("events")
            .iter()
            .all(|it| it["headers"].as_array().unwrap().is_empty())
    );
    assert_eq!(metric(&broker.0, "ottla_unexpected_offsets_total"), Ok(4.0));

    // The first keys are then only in index files.
    broker
        .tool("produce events -k :")
        .stdin(String::from_iter((0..20_000).map(|it| format!("{it}:v\n"))))
        .succeed();
    broker.0.kill();
    broker.0.start_again().unwrap();
    broker.expect_error(&write("b", -1), "offset 1");
    broker.expect_error(&write("10000", 5), "offset 10004");
    broker.run(&write("b", 1));
    broker.run(&write("new", -1));

    broker.run("topic create spread -p 2 -c ottla.expected.offsets=true");
    let results = [0, 1].map(|it| {
        broker
            .tool(&format!("produce spread --key a --value v -p {it}"))
            .run()
    });
    assert_eq!(
        results
            .iter()
            .filter(|it| it.stderr.contains("this key belongs in partition"))
            .count(),
        1
    );
}

fn expected_and_transactions() {
    let broker = JobBroker::start();
    broker.run("topic create events -c ottla.expected.offsets=true");
    let access = RecordAccess::at(&broker.0.bootstrap());
    let first = "produce events --value v -H ottla-expected-offset=-1";
    let mut producer = access.runtime.block_on(TestTransactionalProducer::begin(
        &access.client,
        "open",
        "events",
        0,
    ));
    access.runtime.block_on(producer.write(1, b"v"));
    broker.expect_error(first, "offset 0");
    access.runtime.block_on(producer.end(false));
    until("the aborted record does not count", SETTLED_WITHIN, || {
        (broker.tool(first).run().code == Some(0)).then_some(())
    });
}

fn conflict_in_batch() {
    let broker = JobBroker::start();
    broker.run("topic create events -c ottla.expected.offsets=true");
    let write = "produce events -k : -H ottla-expected-key-offset=-1 -X linger.ms=1000";
    let failed = broker.tool(write).stdin("ann:first\nann:second\n").fail();
    failed.expect_error_text("INVALID_UPDATE_VERSION");
    assert!(broker.values("events").len() <= 1);
}

/// The consumers start at the end of a partition for which their group has no offset.
fn first_retry() {
    let broker = JobBroker::start();
    broker.run("topic create orders -p 2");
    broker.run("retry create billing --topic orders --backoff immediate");
    broker.run("produce billing.retry --key k --value order");
    broker.expect_values("billing.again", &["order"]);
    let access = RecordAccess::at(&broker.0.bootstrap());
    let offsets = |group| {
        let admin = access.client.admin();
        access.runtime.block_on(async {
            let all = admin.group_offsets(group).await.unwrap();
            let one = admin
                .stable_offset(group, &TopicPartition::new("billing.again", 1))
                .await
                .unwrap();
            Vec::from_iter(all.into_values().flatten().chain(one).map(|it| it.offset.0))
        })
    };
    assert_eq!([offsets("billing"), offsets("other")], [vec![0; 3], vec![]]);
    broker
        .run("consume billing.again --group billing --count 1")
        .expect_text("order");
    assert!(offsets("billing").iter().any(|it| *it > 0));
}
