//! Further pairs of features that meet on one topic.

use ottla_tests::endpoint::{TestEndpoint, status};
use ottla_tests::{Suite, Tool, standalone_cases};

use crate::product::capture::lake::Lake;
use crate::product::common::job_broker::JobBroker;

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        expected_offsets_and_lookups_follow_a_trim_and_a_clone,
        a_delayed_record_reaches_an_event_store_and_its_subscription_once,
        jobs_read_the_partitions_that_are_added,
        a_clone_is_captured_and_grows_apart_from_its_source,
    );
}

fn append(broker: &JobBroker, topic: &str, value: &str, expected: i64) -> Tool {
    broker.tool(&format!(
        "produce {topic} --key ann --value {value} --header ottla-expected-key-offset={expected}"
    ))
}

fn expect_conflict(append: Tool) {
    let failed = append.fail();
    assert!(failed.stderr.contains("INVALID_UPDATE_VERSION"), "{failed}");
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
