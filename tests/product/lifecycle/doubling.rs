//! Jobs and lookups keep the order of a key in a topic that has doubled.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use ottla_tests::endpoint::{TestEndpoint, status};
use ottla_tests::registry::RegistryClient;
use ottla_tests::wait::until;
use ottla_tests::{Suite, standalone_cases};

use crate::product::common::job_broker::JobBroker;
use crate::product::common::run::SETTLED_WITHIN;

const KEYS: usize = 20;
/// Of each key before the first doubling, so that a job needs much longer for the parent than for its children.
const OLD_VALUES: usize = 25;

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        a_read_model_that_is_rebuilt_equals_the_one_that_was_built_live,
        a_subscription_replays_each_key_in_order,
        a_lookup_has_one_newest_record_and_one_history,
        a_lookup_with_a_partitioner_finds_keys_from_before_partitions_were_added,
    );
}

/// The values that a key gets. The second and the third each follow a doubling.
fn values_of(key: usize) -> [Option<&'static str>; 3] {
    let last = [None, Some("3"), Some("NULL")][key % 3];
    [
        Some("1"),
        [Some("2"), Some("NULL"), None, Some("2")][key % 4],
        last,
    ]
}

fn newest_of(key: usize) -> Option<&'static str> {
    let newest = values_of(key).into_iter().flatten().next_back();
    newest.filter(|it| *it != "NULL")
}

fn history_of(key: usize) -> Vec<&'static str> {
    let later = values_of(key).into_iter().skip(1).flatten();
    std::iter::repeat_n("1", OLD_VALUES).chain(later).collect()
}

fn write(broker: &JobBroker, round: usize) {
    let line = |key| Some(format!("k{key}:{}\n", values_of(key)[round]?));
    let lines = String::from_iter((0..KEYS).filter_map(line));
    let lines = lines.repeat(if round == 0 { OLD_VALUES } else { 1 });
    broker
        .tool("produce in --key-separator : --null NULL")
        .stdin(lines)
        .succeed();
}

fn write_and_double_twice(broker: &JobBroker) {
    broker.run("config alter topic in --set ottla.partitions.quiet.ms=1000");
    write(broker, 0);
    for round in [1, 2] {
        broker.run("topic grow in --wait");
        write(broker, round);
    }
    // The counts outlast the configs of growth.
    broker.run("config alter topic in --unset ottla.partitions.quiet.ms");
}

fn a_read_model_that_is_rebuilt_equals_the_one_that_was_built_live() {
    let broker = JobBroker::with_settings(&[]);
    broker.run("topic create rebuilt");
    // The old values take much longer than the others.
    let program = "select(.value != 1 or ([range(300)] | length) > 0)";
    broker
        .function("create live --topic in --to out", program)
        .succeed();
    write_and_double_twice(&broker);
    let line = "create again --topic in --to rebuilt --from earliest";
    broker.function(line, program).succeed();
    let expected = Vec::from_iter((0..KEYS).map(history_of));
    for topic in ["out", "rebuilt"] {
        let records = until("all results are written", SETTLED_WITHIN, || {
            Some(broker.records(topic)).filter(|it| it.len() >= expected.concat().len())
        });
        for (key, expected) in expected.iter().enumerate() {
            let own = records.iter().filter(|it| it["key"] == format!("k{key}"));
            let values = Vec::from_iter(own.map(|it| it["value"].as_str().unwrap_or("NULL")));
            assert_eq!(values, *expected, "key {key} in {topic}");
        }
    }
}

fn a_subscription_replays_each_key_in_order() {
    let received = Arc::new(Mutex::new(BTreeMap::<String, Vec<String>>::new()));
    let noted = Arc::clone(&received);
    let endpoint = TestEndpoint::start(move |request, _| {
        let is_deletion = request.headers.contains_key("ottla-tombstone");
        let value = if is_deletion { "NULL" } else { &request.body };
        let key = request.headers["ottla-key"].clone();
        noted
            .lock()
            .unwrap()
            .entry(key)
            .or_default()
            .push(value.to_owned());
        status("204 No Content")
    });
    let broker = JobBroker::with_settings(&[("ottla.push.allowed.urls", &endpoint.url)]);
    write_and_double_twice(&broker);
    // A filter by the value lets deletions pass.
    broker.run(&format!(
        "push create p --topic in --url {} --order key --from earliest --filter .>0",
        endpoint.url
    ));
    let total: usize = (0..KEYS).map(|it| history_of(it).len()).sum();
    until("all records are sent", SETTLED_WITHIN, || {
        (received
            .lock()
            .unwrap()
            .values()
            .map(Vec::len)
            .sum::<usize>()
            >= total)
            .then_some(())
    });
    for key in 0..KEYS {
        assert_eq!(
            received.lock().unwrap()[&format!("k{key}")],
            history_of(key)
        );
    }
}

/// The values in the response, where a tombstone is `NULL`.
fn looked_up(broker: &JobBroker, query: &str) -> Vec<String> {
    let answer =
        RegistryClient::of(&broker.0).get(&format!("/topics/in/lookup?decode=false&{query}"));
    let pages = answer["partitions"].as_array().unwrap().iter();
    let records = pages.flat_map(|it| it["records"].as_array().unwrap());
    records
        .map(|it| it["value"].as_str().unwrap_or("NULL").to_owned())
        .collect()
}

fn a_lookup_has_one_newest_record_and_one_history() {
    let broker = JobBroker::with_settings(&[]);
    broker.run("config alter topic in --set ottla.key.index=history");
    write_and_double_twice(&broker);
    for key in 0..KEYS {
        for place in ["", "&partitioner=murmur2"] {
            let newest = looked_up(&broker, &format!("key=k{key}{place}"));
            assert_eq!(newest, [newest_of(key).unwrap_or("NULL")]);
            let history = looked_up(&broker, &format!("key=k{key}&history=true{place}"));
            assert_eq!(history, history_of(key));
        }
        let printed = broker
            .tool(&format!("get in k{key}{}", [" --scan", ""][key % 2]))
            .run();
        assert_eq!(printed.lines(), Vec::from_iter(newest_of(key)), "{printed}");
        assert!(!printed.stderr.contains("warning"), "{printed}");
    }
}

fn a_lookup_with_a_partitioner_finds_keys_from_before_partitions_were_added() {
    let broker = JobBroker::with_settings(&[]);
    broker.run("topic alter in --partitions 2");
    broker.run("config alter topic in --set ottla.key.index=latest");
    write(&broker, 0);
    broker.run("topic alter in --partitions 3");
    write(&broker, 1);
    for key in 0..KEYS {
        let found = looked_up(&broker, &format!("key=k{key}&partitioner=murmur2"));
        assert_eq!(found, [values_of(key)[1].unwrap_or("1")]);
    }
    broker.expect_error(
        "get in k1 --partitioner murmur2 --after 0",
        "name the partition",
    );
}
