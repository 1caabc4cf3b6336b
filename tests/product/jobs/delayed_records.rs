//! Delayed records, and the commands for their jobs.

use std::thread::sleep;

use ottla_platform::clock;
use ottla_tests::metrics_page::metric;
use ottla_tests::transactional::TestTransactionalProducer;
use ottla_tests::wait::until;
use ottla_tests::{BrokerProcess, Suite};
use serde_json::json;

use crate::product::common::authorized_broker::AuthorizedBroker;
use crate::product::common::job_broker::{JobBroker, QUIET};
use crate::product::common::records::RecordAccess;
use crate::product::common::run::{SETTLED_WITHIN, expect_usage_error, json_of, own_broker};
use crate::product::common::tiered_topic::eventually;

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone(
        "job_delivers_by_due_time_and_a_distant_record_holds_up_nothing",
        due_order,
    );
    suite.standalone("job_replaces_and_cancels_by_key", by_key);
    suite.standalone("job_configs_and_headers_are_checked", bad_input);
    suite.standalone("job_is_paused_reset_and_deleted", life_cycle);
    suite.standalone(
        "job_waits_at_a_rejected_record_and_repeats_no_other",
        rejected,
    );
    suite.standalone(
        "job_makes_a_dead_letter_of_a_record_that_is_too_old",
        too_old,
    );
    suite.standalone("job_waits_for_a_deleted_target", deleted_target);
    suite.standalone("job_forwards_only_committed_records", transactions);
    suite.standalone(
        "job_keeps_pending_records_and_lets_delivered_ones_go",
        retention,
    );
    suite.standalone("job_survives_a_restart_without_its_index_files", lost_index);
    suite.standalone("job_is_defined_in_files", applied);
    suite.standalone("job_has_the_permissions_of_its_creator", || {
        permissions(&own_broker(ottla_tests::BrokerKind::Ottla))
    });
}

fn due_order() {
    let broker = JobBroker::with_topics("");
    broker.run("produce later --value next-year --delay 300d");
    broker.run("job pause forward.later");
    let start_ms = clock::system().now_ms();
    broker.run("produce later --value third --delay 3s --key k -H own=kept");
    broker
        .run(&format!(
            "produce later --value second --at @{}",
            start_ms + 2000
        ))
        .expect_error_text("--at @");
    broker.run("produce later --value first --at -1h");
    broker.run("job resume forward.later");
    broker.expect_values("now", &["first", "second", "third"]);
    let third = &broker.records("now")[2];
    assert!(
        (start_ms + 3000..=clock::system().now_ms())
            .contains(&third["timestamp"].as_i64().unwrap()),
        "{third}"
    );
    assert!(
        third["key"] == "k" && third["headers"].as_array().unwrap().len() == 1,
        "{third}"
    );
    let job = broker.wait_for("later", "pending_records", 1);
    assert!(
        job["next_due_ms"].as_i64().unwrap() > start_ms + 299 * 86_400_000,
        "{job}"
    );
    broker
        .run("job list")
        .expect_text("forward.later")
        .expect_text("running");
    assert_eq!(
        metric(
            &broker.0,
            r#"ottla_job_pending_records{job_name="forward.later"}"#
        ),
        Ok(1.0)
    );
    broker
        .run("topic delete later --dry-run")
        .expect_error_text("later has 1 pending record that will not be forwarded to now");
    broker
        .run("topic trim later --before latest --yes")
        .expect_error_text("later is a waiting topic");
    broker.wait_for("later", "pending_records", 0);
}

fn by_key() {
    let broker = JobBroker::with_topics("-c ottla.forward.by.key=true");
    broker.run("job pause forward.later");
    broker
        .tool("produce later -k : --delay 1s")
        .stdin("a:old\nb:canceled\nc:kept\nd:postponed\n")
        .succeed();
    broker
        .tool("produce later -k : --null NULL --delay 2s")
        .stdin("a:new\nb:NULL\n")
        .succeed();
    broker.run("produce later --key d --value later --delay 1d");
    broker.run("job resume forward.later");
    broker.wait_for("later", "pending_records", 1);
    assert_eq!(broker.values("now"), ["kept", "new"]);
    broker.expect_error(
        "topic alter later --partitions 2",
        "its keys would change their partitions",
    );
}

fn bad_input() {
    let broker = JobBroker::with_topics("");
    for (line, text) in [
        (
            "config alter topic now --set ottla.forward.to=later",
            "they would come back to now",
        ),
        (
            "topic create self -c ottla.forward.to=self",
            "they would come back to self",
        ),
        (
            "topic create a -c ottla.forward.to=missing",
            "that topic does not exist",
        ),
        (
            "topic create a -c ottla.forward.to=__consumer_offsets",
            "internal topic",
        ),
        (
            "topic create a -c ottla.forward.by.key=true",
            "has no effect without ottla.forward.to",
        ),
        (
            "config alter topic later --set cleanup.policy=compact",
            "cannot be compacted",
        ),
        (
            "config alter topic later --set ottla.retry.attempts=3",
            "needs a dead-letter topic",
        ),
        (
            "config alter topic later --set ottla.job.principal=root",
            "a principal such as User:ann",
        ),
        (
            "produce later --value x -H ottla-delay-ms=soon",
            "the header ottla-delay-ms must be a whole number",
        ),
        (
            "produce later --value x -H ottla-delay-ms=-1",
            "the header ottla-delay-ms must be a whole number",
        ),
        (
            "produce later --value x --delay 400d",
            "ottla.forward.delay.max.ms",
        ),
        ("produce later --value x --at 2100-01-01", "imestamp"),
        (
            "produce later --value x -H ottla-expected-offset=0",
            "ottla.expected.offsets",
        ),
        (
            "produce now --value x -H ottla-delay-ms=5",
            "ottla.forward.to",
        ),
        (
            "produce now --value x --at 2030-01-01",
            "cannot delay records",
        ),
        ("job describe later", "did you mean forward.later?"),
        ("job pause forward.now", "does not exist"),
        ("job skip forward.later --yes", "nothing to skip"),
    ] {
        broker.expect_error(line, text);
    }
    expect_usage_error(
        broker.tool("produce later --delay 1s --at now"),
        "cannot be used with",
    );
    assert!(broker.values("later").is_empty() && broker.values("now").is_empty());
    assert!(
        !broker
            .run("config describe topic later --all")
            .stdout
            .contains("principal")
    );
}

fn life_cycle() {
    let broker = JobBroker::with_topics("");
    let reset = "group reset-offsets ottla.job.forward.later -t later --to 1 --execute";
    broker.tool("produce later").stdin("a\nb\n").succeed();
    broker.expect_values("now", &["a", "b"]);
    broker.expect_error(reset, "ottla job pause");
    broker
        .tool("group delete ottla.job.forward.later --yes")
        .fail();
    broker
        .run("job pause forward.later")
        .expect_error_text("paused job forward.later with 0 pending records");
    broker.run("produce later --value c");
    sleep(QUIET);
    assert_eq!(broker.values("now"), ["a", "b"]);
    broker.run(reset);
    broker.run("job resume ottla.job.forward.later");
    broker.expect_values("now", &["a", "b", "b", "c"]);

    broker.run("config alter topic later --unset ottla.forward.to");
    broker.run("produce later --value d");
    broker.run("config alter topic later --set ottla.forward.to=now");
    broker.expect_values("now", &["a", "b", "b", "c", "d"]);

    expect_usage_error(broker.tool("job delete forward.later"), "--yes");
    broker.run("job delete forward.later --yes");
    assert!(
        json_of(&broker.0, "job list").is_empty() && json_of(&broker.0, "group list").is_empty()
    );
    assert_eq!(broker.values("later"), ["a", "b", "c", "d"]);
}

/// The transaction that fails has already written to another partition.
fn rejected() {
    let broker = JobBroker::start();
    broker.run("topic create now -c cleanup.policy=compact");
    broker.run("topic create dead -c max.message.bytes=100");
    broker.run("topic create later -c ottla.forward.to=now");
    broker.run("job pause forward.later");
    let lines = String::from_iter((0..10).map(|it| {
        format!(
            "{}:{it}\n",
            if it % 4 == 3 {
                "NULL".to_owned()
            } else {
                it.to_string()
            }
        )
    }));
    broker
        .tool("produce later -k : --null NULL")
        .stdin(lines)
        .succeed();
    broker.run("job resume forward.later");
    let sorted = || {
        let mut values = broker.values("now");
        values.sort();
        values.join("")
    };
    broker.expect_waiting(
        "later",
        "the record at offset 3 of later-0 is rejected by topic now",
    );
    assert_eq!(sorted(), "012");
    assert_eq!(
        metric(
            &broker.0,
            r#"ottla_job_partitions{job_name="forward.later",state="waiting"}"#
        ),
        Ok(1.0)
    );
    broker.expect_error("job skip forward.later 0:7 --yes", "is not waiting at 0:7");
    broker.run("job skip forward.later --yes");
    broker.expect_waiting("later", "the record at offset 7");

    // A record is not dropped because its dead letter cannot be written.
    broker.run("config alter topic later --set ottla.forward.dead.to=dead");
    broker.expect_waiting("later", "offset 7 of later-0 is rejected by topic dead");
    broker.run("config alter topic dead --unset max.message.bytes");
    broker.wait_for("later", "pending_records", 0);
    assert_eq!(
        (sorted(), broker.values("dead")),
        ("01245689".to_owned(), vec!["7".to_owned()])
    );
    broker
        .run("group dead-letters list ottla.job.forward.later")
        .expect_text("rejected");
    broker.run("config alter topic now --yes --set cleanup.policy=delete");
    broker.run("group dead-letters redrive ottla.job.forward.later --execute");
    assert_eq!(sorted(), "012456789");
}

fn too_old() {
    let broker = JobBroker::start();
    broker.run("topic create now -c message.timestamp.before.max.ms=1h");
    broker.run("topic create dead");
    broker.run("topic create later -c ottla.forward.to=now -c ottla.forward.dead.to=dead");
    broker.run("produce later --value old --at 2020-01-01T00:00:00Z");
    broker.run("produce later --value new");
    eventually("both records have arrived", || {
        broker.values("now") == ["new"] && broker.values("dead") == ["old"]
    });
}

fn deleted_target() {
    let broker = JobBroker::with_topics("");
    broker
        .run("topic delete now --yes")
        .expect_error_text("job forward.later writes to now");
    broker.run("produce later --value kept");
    broker.expect_waiting("later", "topic now does not exist");
    broker
        .run("job list")
        .expect_error_text("forward.later is waiting: topic now does not exist");
    broker
        .run("cluster health")
        .expect_text("not delivering their records: forward.later");
    broker.run("topic create now");
    broker.expect_values("now", &["kept"]);
}

fn transactions() {
    let broker = JobBroker::with_topics("");
    broker.run("config alter topic now --set retention.ms=-1");
    let access = RecordAccess::at(&broker.0.bootstrap());
    for (id, topic, commits) in [
        ("one", "later", false),
        ("two", "later", true),
        ("three", "now", false),
    ] {
        let mut producer = access.runtime.block_on(TestTransactionalProducer::begin(
            &access.client,
            id,
            topic,
            0,
        ));
        access.runtime.block_on(producer.write(1, id.as_bytes()));
        sleep(QUIET);
        assert!(topic == "now" || broker.values("now").is_empty());
        access.runtime.block_on(producer.end(commits));
        if commits {
            broker.expect_values("now", &["two"]);
        }
    }
    // Only the aborted records of jobs are hidden.
    assert_eq!(broker.values("now"), ["two", "three"]);
}

fn retention() {
    let broker =
        JobBroker::with_topics("-c retention.ms=1 -c retention.bytes=1 -c segment.bytes=1048576");
    let lines = format!("{}\n", "x".repeat(500)).repeat(10_000);
    broker.tool("produce later").stdin(lines.clone()).succeed();
    broker.run("produce later --value distant --delay 100d");
    broker.tool("produce later").stdin(lines).succeed();
    broker.wait_for("later", "pending_records", 1);
    let left = until("delivered records are removed", SETTLED_WITHIN, || {
        let finished = broker.tool("consume later -f earliest -e").run();
        (finished.code == Some(0) && finished.lines().len() < 6_000).then_some(finished)
    });
    left.expect_text("distant");
    assert_eq!(
        broker.run("consume now -f earliest -e").lines().len(),
        20_000
    );
}

fn lost_index() {
    let mut broker = JobBroker::with_topics("");
    let numbers =
        |range: std::ops::Range<u32>| String::from_iter(range.map(|it| format!("{it}\n")));
    broker
        .tool("produce later")
        .stdin(numbers(0..100))
        .succeed();
    broker.wait_for("later", "pending_records", 0);
    broker.run("job pause forward.later");
    broker
        .tool("produce later --delay 2s")
        .stdin(numbers(100..40_000))
        .succeed();
    broker.run("job resume forward.later");
    let directory = broker.0.partition_directory("later", 0);
    let runs = || {
        let files = std::fs::read_dir(&directory)
            .unwrap()
            .map(|it| it.unwrap().path());
        Vec::from_iter(files.filter(|it| it.extension().is_some_and(|it| it == "due")))
    };
    until("the index is written", SETTLED_WITHIN, || runs().pop());
    broker.0.kill();
    for (number, run) in runs().iter().enumerate() {
        let mut bytes = std::fs::read(run).unwrap();
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        if number == 0 {
            std::fs::write(run, bytes)
        } else {
            std::fs::remove_file(run)
        }
        .unwrap();
    }
    broker.0.start_again().unwrap();
    broker.wait_for("later", "pending_records", 0);
    crate::product::common::run::expect_numbers(&broker.0.bootstrap(), "now", 0..40_000);
}

fn applied() {
    let (broker, directory) = (JobBroker::start(), tempfile::tempdir().unwrap());
    let topic = |name: &str, configs: &str| {
        format!("[[topic]]\nname = \"{name}\"\nconfig = {{ {configs} }}\n")
    };
    let text = topic("a", r#""ottla.forward.to" = "b""#)
        + &topic("b", r#""ottla.forward.to" = "c""#)
        + &topic("c", "");
    let file = directory.path().join("topics.toml");
    std::fs::write(&file, text).unwrap();
    broker.run(&format!("apply {} --yes", file.display()));
    broker.run(&format!("apply {} --check", file.display()));
    broker.run("produce a --value chained");
    broker.expect_values("c", &["chained"]);
    assert_eq!(
        json!(Vec::from_iter(
            json_of(&broker.0, "job list")
                .iter()
                .map(|it| &it["target"])
        )),
        json!(["b", "c"])
    );
}

fn permissions(like: &BrokerProcess) {
    let broker = AuthorizedBroker::like(like);
    let password = broker.create_user("ann");
    let words = |line: &'static str| Vec::from_iter(line.split(' '));
    let (admin, ann) = (
        |line| broker.admin(&words(line)).succeed(),
        |line| broker.user("ann", &password, &words(line)),
    );
    let wait_for = |line, text: &str| {
        until(text, SETTLED_WITHIN, || {
            admin(line).stdout.contains(text).then_some(())
        })
    };
    let configure = "config alter topic later --set ottla.forward.to=now";
    admin("topic create now later");
    admin("acl create --allow User:ann --topic later --operation alter-configs,describe");
    ann(configure)
        .fail()
        .expect_error_text("User:ann does not have the READ permission on topic later");
    admin("acl create --allow User:ann --topic later --operation read");
    ann(configure)
        .fail()
        .expect_error_text("User:ann does not have the WRITE permission on topic now");
    admin("acl create --allow User:ann --topic now --operation write");
    ann(configure).succeed();
    ann("job pause forward.later").fail();
    admin("produce later --value first");
    wait_for("consume now -f earliest -e", "first");

    admin("acl delete --allow User:ann --topic now --operation write --yes");
    admin("produce later --value second");
    wait_for(
        "job describe forward.later",
        "waiting: User:ann does not have the WRITE permission on topic now",
    );
    admin("user delete ann --yes");
    wait_for(
        "job describe forward.later",
        "the user User:ann has been deleted",
    );
    admin("consume now -f earliest -e").expect_lines(&["first"]);
    admin("job transfer forward.later");
    wait_for("consume now -f earliest -e", "first\nsecond\n");
}
