//! Further pairs of features that meet on one topic. `pairs.tsv` names the test of every pair.

use std::path::Path;
use std::time::Duration;

use ottla_tests::endpoint::{TestEndpoint, status};
use ottla_tests::wait::until;
use ottla_tests::{Suite, standalone_cases};

use super::surroundings::{append, expect_conflict};
use crate::product::capture::lake::Lake;
use crate::product::common::job_broker::JobBroker;
use crate::product::common::run::SETTLED_WITHIN;

/// The features that store, move, rewrite, repeat or delete records.
const FEATURES: &str = "retention compaction transactions tiering growth expected-offsets lookups delays dead-letters \
                        functions push captures clones backups store-backups mirrors state";

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        expected_offsets_and_lookups_follow_a_trim_and_a_clone,
        a_delayed_record_reaches_an_event_store_and_its_subscription_once,
        jobs_read_the_partitions_that_are_added,
        a_clone_is_captured_and_grows_apart_from_its_source,
        jobs_count_the_records_that_are_deleted_with_their_topic,
        a_new_record_is_pushed_before_an_import_of_slow_ones_has_ended,
        each_pair_of_features_names_its_test,
    );
}

fn expected_offsets_and_lookups_follow_a_trim_and_a_clone() {
    let broker = JobBroker::with_settings(&[]);
    broker.run("topic create store -c ottla.expected.offsets=strict -c ottla.key.index=history");
    broker.expect_error(
        "topic alter store --partitions 2 --yes",
        "ottla.expected.offsets",
    );
    append(&broker, "store", "1", -1).succeed();
    append(&broker, "store", "2", 0).succeed();

    broker.run("topic clone store earlier --offset 1");
    broker.run("get earlier ann --history").expect_lines(&["1"]);
    expect_conflict(append(&broker, "earlier", "3", -1));
    expect_conflict(append(&broker, "earlier", "3", 1));
    append(&broker, "earlier", "3", 0).succeed();

    expect_conflict(append(&broker, "store", "4", -1));
    broker.run("topic trim store --before latest --yes");
    append(&broker, "store", "4", -1).succeed();
    broker.run("get store ann --history").expect_lines(&["4"]);
    broker
        .run("get earlier ann --history")
        .expect_lines(&["1", "3"]);
}

fn a_delayed_record_reaches_an_event_store_and_its_subscription_once() {
    let endpoint = TestEndpoint::start(|_, _| status("204 No Content"));
    let broker = JobBroker::with_settings(&[("ottla.push.allowed.urls", &endpoint.url)]);
    broker.run("topic create store -p 3 -c ottla.expected.offsets=strict");
    broker.run("topic create later -p 1 -c ottla.forward.to=store");
    broker.expect_error(
        "config alter topic later --set ottla.key.index=latest",
        "cannot have a key index",
    );
    broker.run(&format!(
        "push create p --topic store --url {}",
        endpoint.url
    ));
    broker.run("produce later --key ann --value 1 --delay 2s");
    broker.run("topic clone later copy");
    broker.run("topic alter later --partitions 2 --yes");
    endpoint.wait_for("1");
    expect_conflict(append(&broker, "store", "2", -1));
    broker.run("produce later --key ann --value 3 --delay 1s --partition 1");
    endpoint.wait_for("3");
    broker.expect_values("store", &["1", "3"]);
}

fn jobs_read_the_partitions_that_are_added() {
    let endpoint = TestEndpoint::start(|_, _| status("204 No Content"));
    let broker = JobBroker::with_settings(&[("ottla.push.allowed.urls", &endpoint.url)]);
    broker.run(&format!("push create p --topic in --url {}", endpoint.url));
    broker
        .function("create f --topic in --to out", ".")
        .succeed();
    for job in ["p", "f"] {
        broker.run(&format!("job pause {job}"));
    }
    broker.run("topic alter in --partitions 3");
    broker.run("produce in --partition 2 --value 1");
    for job in ["p", "f"] {
        broker.run(&format!("job resume {job}"));
    }
    endpoint.wait_for("1");
    broker.expect_values("out", &["1"]);
}

fn a_clone_is_captured_and_grows_apart_from_its_source() {
    let (lake, mut broker) = Lake::start();
    broker.feed("1\n");
    broker.run("topic clone in copy");
    broker.run("topic alter copy --partitions 2 --yes");
    broker.run("produce copy --partition 1 --value 2");
    broker.feed("3\n");
    broker.0.restart().expect("the broker starts again");
    broker.run("capture create c --topic copy --from earliest --value text");
    assert_eq!(lake.column(&broker, "value"), ["1", "2"]);
    broker.expect_values("in", &["1", "3"]);
}

fn jobs_count_the_records_that_are_deleted_with_their_topic() {
    let (_lake, broker) = Lake::start();
    broker.run("capture create c --topic in --value text");
    broker
        .function("create f --topic in --to out", ".")
        .succeed();
    broker.feed("1\n");
    broker.run("capture flush c");
    broker.expect_values("out", &["1"]);
    for job in ["c", "f"] {
        broker.run(&format!("job pause {job}"));
    }
    broker.feed("2\n3\n");
    for job in ["c", "f"] {
        until("the job sees its pending records", SETTLED_WITHIN, || {
            (broker.job(job)["pending_records"] == 2).then_some(())
        });
    }
    broker.run("topic delete in --yes");
    broker.expect_metric("ottla_capture_missed_offsets_total", 2.0);
    broker.expect_metric(r#"ottla_function_records_total{outcome="expired"}"#, 2.0);
}

fn a_new_record_is_pushed_before_an_import_of_slow_ones_has_ended() {
    const SLOW_RECORDS: usize = 300;
    let endpoint = TestEndpoint::start(|request, _| {
        if request.body == "0" {
            std::thread::sleep(Duration::from_secs(5));
        }
        status("204 No Content")
    });
    let broker = JobBroker::with_settings(&[("ottla.push.allowed.urls", &endpoint.url)]);
    broker.run(&format!("push create p --topic in --url {}", endpoint.url));
    broker.feed(&"1\n".repeat(50));
    broker.wait_until_idle("p");
    broker.feed(&"0\n".repeat(SLOW_RECORDS));
    endpoint.wait_for("0");
    broker.feed("2\n");
    endpoint.wait_for("2");
    assert!(endpoint.requests_with("0").len() < SLOW_RECORDS / 2);
}

fn each_pair_of_features_names_its_test() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let features = Vec::from_iter(FEATURES.split_whitespace());
    let mut lines = include_str!("pairs.tsv").lines().skip(1);
    for (index, first) in features.iter().enumerate() {
        for second in &features[index + 1..] {
            let line = lines.next().unwrap_or_default();
            let columns = Vec::from_iter(line.split('\t'));
            let [one, other, "works" | "rejected", file, test] = columns[..] else {
                panic!("the line for {first} and {second} is malformed: {line:?}");
            };
            assert_eq!([one, other], [*first, *second]);
            let source = std::fs::read_to_string(root.join(file)).unwrap_or_default();
            assert!(source.contains(test), "{file} has no test {test}");
        }
    }
    assert_eq!(lines.next(), None);
}
