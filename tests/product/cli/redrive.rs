//! `ottla group dead-letters redrive`: no record twice, wherever a run is stopped.

use std::time::{Duration, Instant};

use ottla_tests::dead_letters::FailingQueue;
use ottla_tests::{BrokerProcess, Suite, wait};
use serde_json::json;

use crate::product::cli::dead_letters::{letters, listed, write_letter};
use crate::product::common::run::{create_topic_with, json_of, ottla_line};

const PATIENCE: Duration = Duration::from_secs(60);

pub(crate) fn add(suite: &mut Suite) {
    suite
        .case(
            "a_redrive_is_tried_then_done_in_part_then_in_full",
            in_steps,
        )
        .case(
            "a_redrive_skips_a_letter_about_a_topic_that_the_group_has_not_read",
            forged,
        )
        .case(
            "a_redrive_repeats_no_record_for_other_readers",
            other_readers,
        )
        .case("a_redrive_keeps_its_rate", at_a_rate)
        .case("a_repeated_dead_letter_is_redriven_once", repeated)
        .case("redrives_that_race_write_each_record_once", racing)
        .case(
            "a_redrive_that_was_killed_before_its_write_is_finished",
            killed_before_write,
        )
        .case(
            "a_redrive_that_was_killed_after_its_write_is_not_repeated",
            killed_after_write,
        )
        .case("a_redrive_whose_entry_has_expired_is_not_repeated", expired)
        .case(
            "a_redrive_that_cannot_be_traced_is_not_repeated",
            untraceable,
        )
        .case(
            "a_redrive_skips_records_that_are_gone_or_too_large",
            skipped,
        )
        .case(
            "a_redrive_that_the_broker_refuses_leaves_its_letters_open",
            rejected,
        );
}

fn forged(broker: &BrokerProcess) {
    let queue = FailingQueue::rejected(broker, "forger", 1, 2);
    create_topic_with(broker, "forger-payroll", 1, "salary\n");
    write_letter(broker, "forger", "forger-payroll", &[], "NULL:NULL\n");
    letters(broker, "redrive forger --to forger")
        .succeed()
        .expect_text("2 records to redrive, 1 to skip")
        .expect_text("2 from forger")
        .expect_error_text("is skipped: the group has no offsets for topic forger-payroll");
    letters(broker, "redrive forger --to forger --execute").fail();
    assert_eq!(queue.redriven_count(), 2);
    letters(
        broker,
        "redrive forger --to forger --trust-topic forger-payroll",
    )
    .succeed()
    .expect_text("1 from forger-payroll");
}

fn other_readers(broker: &BrokerProcess) {
    for (name, change, reason) in [
        (
            "charges",
            "group reset-offsets bystander --topic charges --to latest --execute",
            "group bystander also reads",
        ),
        (
            "job-source",
            "function create copier --topic job-source --to charges --jq empty",
            "job copier also reads",
        ),
        (
            "history",
            "config alter topic history --set ottla.expected.offsets=true",
            "has expected offsets",
        ),
    ] {
        let queue = FailingQueue::rejected(broker, name, 1, 1);
        ottla_line(broker, change).succeed();
        letters(broker, &format!("redrive {name} --execute"))
            .fail()
            .expect_error_text(reason);
        assert_eq!(queue.redriven_count(), 0);
        letters(broker, &format!("redrive {name} --to {name} --execute")).succeed();
        assert_eq!(queue.redriven_numbers(), [0]);
    }
    ottla_line(broker, "job delete copier --yes").succeed();
}

fn all(count: i32) -> Vec<i32> {
    (0..count).collect()
}

fn in_steps(broker: &BrokerProcess) {
    let queue = FailingQueue::rejected(broker, "stepped", 2, 20);
    letters(broker, "redrive stepped")
        .succeed()
        .expect_text("20 to stepped");
    assert_eq!(queue.redriven_count(), 0);

    letters(broker, "redrive stepped --limit 2 --execute")
        .succeed()
        .expect_error_text("redriven 2 of 2");
    assert_eq!(queue.redriven_numbers(), [0, 2]);
    for count in [18, 0] {
        assert_eq!(
            json_of(broker, "group dead-letters redrive stepped --execute")[0]["redriven"],
            count
        );
    }
    assert_eq!(queue.redriven_numbers(), all(20));
    let record = &queue.redriven()[1][1];
    let headers = record
        .headers
        .iter()
        .map(|it| (&it.key[..], it.value.as_deref().unwrap_or_default()));
    assert_eq!(record.key.as_deref(), Some(&b"k3"[..]));
    assert_eq!(
        headers.collect::<Vec<_>>(),
        [
            (&b"trace"[..], &b"t"[..]),
            (b"ottla-redriven-from", b"stepped-1@1")
        ]
    );
    letters(broker, "list stepped").succeed().expect_lines(&[]);
}

fn at_a_rate(broker: &BrokerProcess) {
    let queue = FailingQueue::rejected(broker, "paced", 1, 32);
    let began = Instant::now();
    let done = letters(broker, "redrive paced --rate 20 --execute").succeed();
    assert!(
        began.elapsed() >= Duration::from_millis(1500),
        "{:?}",
        began.elapsed()
    );
    done.expect_error_text("redriven 2 of 32\n")
        .expect_error_text("redriven 32 of 32\n");
    assert_eq!(queue.redriven_numbers(), all(32));
}

fn repeated(broker: &BrokerProcess) {
    let queue = FailingQueue::create(broker, "twice", 1, 0, true);
    let write = |source: &str| {
        write_letter(
            broker,
            "twice",
            "twice",
            &[&format!("ottla-source={source}")],
            "k:7\n",
        )
    };
    write("id:1");
    write("id:1");
    letters(broker, "redrive twice --trust-topic twice --execute").succeed();
    write("id:1");
    letters(broker, "redrive twice --letter 0:2 --execute").succeed();
    assert_eq!(queue.redriven_numbers(), [7]);
    // After a reset of the group, the same record has failed anew.
    write("id:2");
    assert_eq!(
        listed(broker, "twice --all", "state"),
        ["redriven", "repeated", "repeated", "open"]
    );
}

fn racing(broker: &BrokerProcess) {
    let queue = FailingQueue::rejected(broker, "raced", 2, 2000);
    std::thread::scope(|scope| {
        // The rates give them chunks that overlap in part.
        for rate in [700, 1100, 1900] {
            scope.spawn(move || {
                letters(broker, &format!("redrive raced --rate {rate} --execute")).succeed()
            });
        }
    });
    assert_eq!(queue.redriven_numbers(), all(2000));
}

/// Kills a run that has claimed all letters for this topic: a quota holds it up after that write.
fn leave_pending(broker: &BrokerProcess, group: &str, topic: &str) {
    ottla_line(
        broker,
        &format!("quota set --client-id {group} --producer-byte-rate 1"),
    )
    .succeed();
    let directory = tempfile::tempdir().expect("there is room for a folder");
    let run = letters(
        broker,
        &format!("redrive {group} --to {topic} --execute -X client.id={group}"),
    );
    let mut run = run
        .spawn(&directory.path().join("log"))
        .expect("the program starts");
    wait::until("the letters are claimed", PATIENCE, || {
        (listed(broker, group, "state")[0] == "pending").then_some(())
    });
    run.kill();
}

fn killed_before_write(broker: &BrokerProcess) {
    let queue = FailingQueue::rejected(broker, "cut-early", 1, 5);
    leave_pending(broker, "cut-early", "cut-early");
    assert_eq!(queue.redriven_count(), 0);
    letters(broker, "discard cut-early --execute")
        .succeed()
        .expect_text("0 dead letters");
    letters(broker, "redrive cut-early --execute")
        .succeed()
        .expect_text("5 records redriven");
    assert_eq!(queue.redriven_numbers(), all(5));
}

fn killed_after_write(broker: &BrokerProcess) {
    let queue = FailingQueue::rejected(broker, "cut-late", 1, 5);
    letters(broker, "redrive cut-late --execute").succeed();
    // The ledger as it was before the result was noted.
    let run = |line: &str| ottla_line(broker, &line.replace("LEDGER", "dlq.cut-late.handled"));
    let claim = run("consume LEDGER --from earliest --count 1")
        .succeed()
        .stdout;
    run("topic delete LEDGER --yes").succeed();
    run("topic create LEDGER").succeed();
    run("produce LEDGER --key-separator =")
        .stdin(format!("cut-late={claim}"))
        .succeed();
    assert_eq!(listed(broker, "cut-late", "state"), ["pending"; 5]);

    letters(broker, "redrive cut-late --execute").succeed();
    assert_eq!(queue.redriven_numbers(), all(5));
    assert_eq!(listed(broker, "cut-late --all", "state"), ["redriven"; 5]);
}

fn expired(broker: &BrokerProcess) {
    let queue = FailingQueue::rejected(broker, "outlived", 1, 2);
    letters(broker, "redrive outlived --execute").succeed();
    let run = |line: &str| ottla_line(broker, &line.replace("LEDGER", "dlq.outlived.handled"));
    run("topic trim LEDGER --before latest --yes").succeed();
    for retention in ["-1", "1"] {
        run(&format!(
            "config alter topic LEDGER --yes --set retention.ms={retention}"
        ))
        .succeed();
        assert_eq!(listed(broker, "outlived", "state"), ["uncertain"; 2]);
        letters(broker, "redrive outlived --execute").succeed();
        assert_eq!(queue.redriven_numbers(), all(2));
    }
    // The next entry ends the gap, so later dead letters are open.
    run("config alter topic LEDGER --set retention.ms=-1").succeed();
    letters(broker, "discard outlived --letter 0:0 --execute").succeed();
    write_letter(broker, "outlived", "other", &[], "k:7\n");
    assert_eq!(listed(broker, "outlived", "state"), ["uncertain", "open"]);
}

fn untraceable(broker: &BrokerProcess) {
    let queue = FailingQueue::rejected(broker, "lost", 1, 2);
    ottla_line(broker, "topic create lost-retry").succeed();
    leave_pending(broker, "lost", "lost-retry");
    ottla_line(broker, "topic delete lost-retry --yes").succeed();
    letters(broker, "redrive lost --execute")
        .fail()
        .expect_error_text("2 dead letters from an earlier redrive will be marked as uncertain");
    letters(broker, "redrive lost --execute").succeed();
    assert_eq!(queue.redriven_count(), 0);
    assert_eq!(listed(broker, "lost", "state"), ["uncertain"; 2]);
    letters(broker, "discard lost --execute")
        .succeed()
        .expect_text("2 dead letters");
}

fn skipped(broker: &BrokerProcess) {
    FailingQueue::create(broker, "sparse", 1, 3, false).reject_all(broker);
    let numbers = (1..300_u64).map(|it| it.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_string());
    let incompressible = String::from_iter(numbers);
    write_letter(
        broker,
        "sparse",
        "sparse",
        &["ottla-source=large"],
        &format!("k:{incompressible}\n"),
    );
    ottla_line(
        broker,
        "topic create sparse-retry --config max.message.bytes=1000",
    )
    .succeed();
    let redrive = "redrive sparse --to sparse-retry --execute";
    letters(broker, redrive).args(["--key", "k1"]).succeed();
    let written = &json_of(broker, "consume sparse-retry --from earliest --exit-at-end")[0];
    assert_eq!(
        json!([written["key"], written["value"]]),
        json!(["k1", "1"])
    );

    // The new topic has other records at the same offsets.
    ottla_line(broker, "topic delete sparse --yes").succeed();
    crate::product::common::run::create_topic_with(broker, "sparse", 1, "a\nb\nc\n");
    let failed = letters(broker, redrive).arg("--trust-topic=sparse").fail();
    failed.expect_text("0 records redriven, 3 skipped");
    failed
        .expect_error_text("original record no longer exists")
        .expect_error_text("max.message.bytes");

    write_letter(broker, "sparse", "dlq.sparse.handled", &[], "sparse:junk\n");
    letters(broker, "redrive sparse --letter 0:4 --execute")
        .arg("--trust-topic=dlq.sparse.handled")
        .fail()
        .expect_error_text("stores the group's dead letters");
    assert_eq!(listed(broker, "sparse", "state"), ["open"; 4]);
}

fn rejected(broker: &BrokerProcess) {
    let queue = FailingQueue::create(broker, "keyless", 1, 0, true);
    write_letter(broker, "keyless", "keyless", &[], "NULL:7\n");
    ottla_line(broker, "topic create keyed --config cleanup.policy=compact").succeed();
    letters(
        broker,
        "redrive keyless --trust-topic keyless --to keyed --execute",
    )
    .fail()
    .expect_error_text("INVALID_RECORD");
    assert_eq!(listed(broker, "keyless", "state"), ["open"]);
    letters(broker, "redrive keyless --trust-topic keyless --execute").succeed();
    assert_eq!(queue.redriven_numbers(), [7]);
}
