//! Jobs and lookups keep the order of a key in a topic that has doubled.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use ottla_protocol::partitioner::{key_hashes, partition_for_key};
use ottla_tests::endpoint::{TestEndpoint, status};
use ottla_tests::registry::RegistryClient;
use ottla_tests::transactional::TestTransactionalProducer;
use ottla_tests::wait::until;
use ottla_tests::{Suite, standalone_cases};
use serde_json::json;

use super::surroundings::moving_key;
use crate::product::capture::lake::Lake;
use crate::product::common::job_broker::JobBroker;
use crate::product::common::records::RecordAccess;
use crate::product::common::run::{SETTLED_WITHIN, json_of};
use crate::product::common::user_site::UserSite;

const KEYS: usize = 20;
/// Of each key before the first doubling, so that a job needs much longer for the parent than for its children.
const OLD_VALUES: usize = 25;

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        a_read_model_that_is_rebuilt_equals_the_one_that_was_built_live,
        a_subscription_replays_each_key_in_order,
        a_lookup_has_one_newest_record_and_one_history,
        a_clone_and_a_restored_topic_keep_the_order,
        a_redrive_finds_the_newer_record_of_a_key_that_has_moved,
        a_redrive_finds_a_newer_record_after_partitions_were_added,
        a_reader_that_may_not_describe_configs_gets_the_newest_record,
        a_child_is_newer_than_its_parent_whatever_their_timestamps,
        a_scan_waits_for_a_transaction_that_hides_its_key,
        jobs_pass_the_transactions_at_the_end_of_a_parent,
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
    expect_histories(&broker, "out");
    expect_histories(&broker, "rebuilt");
    expect_histories(&broker, "in");
}

fn expect_histories(broker: &JobBroker, topic: &str) {
    let expected = Vec::from_iter((0..KEYS).map(history_of));
    let records = until("all results are written", SETTLED_WITHIN, || {
        Some(broker.records(topic)).filter(|it| it.len() >= expected.concat().len())
    });
    for (key, expected) in expected.iter().enumerate() {
        let own = records.iter().filter(|it| it["key"] == format!("k{key}"));
        let values = Vec::from_iter(own.map(|it| it["value"].as_str().unwrap_or("NULL")));
        assert_eq!(values, *expected, "key {key} in {topic}");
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
fn looked_up(broker: &JobBroker, topic: &str, query: &str) -> Vec<String> {
    let answer =
        RegistryClient::of(&broker.0).get(&format!("/topics/{topic}/lookup?decode=false&{query}"));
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
            let newest = looked_up(&broker, "in", &format!("key=k{key}{place}"));
            assert_eq!(newest, [newest_of(key).unwrap_or("NULL")]);
            let history = looked_up(&broker, "in", &format!("key=k{key}&history=true{place}"));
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
    broker.run("topic delete in --yes");
    broker.run("topic create in -p 2");
    write(&broker, 0);
    broker.run("topic alter in --partitions 3");
    write(&broker, 1);
    let described = broker.run("topic describe in").stdout;
    assert!(!described.contains("ottla."), "{described}");
    broker.run("config alter topic in --set ottla.key.index=latest");
    for key in 0..KEYS {
        let newest = values_of(key)[1].unwrap_or("1");
        let found = looked_up(&broker, "in", &format!("key=k{key}&partitioner=murmur2"));
        assert_eq!(found, [newest]);
        let scan = broker.tool(&format!("get in k{key} --scan --partitioner murmur2"));
        let newest = Some(newest).filter(|it| *it != "NULL");
        assert_eq!(scan.run().lines(), Vec::from_iter(newest));
    }
    broker.expect_error(
        "get in k1 --partitioner murmur2 --after 0",
        "name the partition",
    );
}

fn a_clone_and_a_restored_topic_keep_the_order() {
    let (broker, directory) = (JobBroker::with_settings(&[]), tempfile::tempdir().unwrap());
    broker.run("config alter topic in --set ottla.key.index=latest");
    write_and_double_twice(&broker);
    broker.expect_error(
        "config alter topic in --set cleanup.policy=compact --yes",
        "has doubled",
    );
    let file = directory.path().join("backup").display().to_string();
    broker.run("topic clone in cloned");
    broker.run(&format!("backup {file} --topic in --skip schemas"));
    broker.run(&format!("restore {file} --topic in --as restored"));
    for (topic, key) in ["cloned", "restored"]
        .into_iter()
        .flat_map(|it| (0..KEYS).map(move |key| (it, key)))
    {
        let newest = looked_up(&broker, topic, &format!("key=k{key}&partitioner=murmur2"));
        assert_eq!(newest, [newest_of(key).unwrap_or("NULL")], "{topic}");
    }
    broker
        .function("create f --topic cloned --to out --from earliest", ".")
        .succeed();
    expect_histories(&broker, "out");
}

fn a_redrive_finds_the_newer_record_of_a_key_that_has_moved() {
    let broker = JobBroker::with_settings(&[]);
    broker.run("config alter topic in --set ottla.partitions.quiet.ms=1000");
    broker.run("topic create table -c cleanup.policy=compact");
    let line = "create f --topic in --to table --dead-letters dead";
    broker
        .function(line, "if .value == 1 then error end")
        .succeed();
    let key = moving_key();
    broker.run(&format!("produce in --key {key} --value 1"));
    broker.expect_reasons("dead", &[""]);
    broker.run("topic grow in --wait");
    broker.run(&format!("produce in --key {key} --value 2"));
    broker.function("update f", ".").succeed();
    let line = "group dead-letters redrive ottla.job.f";
    assert_eq!(json_of(&broker.0, line)[0]["redriven"], 0);
    broker.expect_error(
        &format!("{line} --execute"),
        "newer record at offset 0 of in-1",
    );
    broker.expect_values("table", &["2"]);
}

/// The newer record is in a partition that no partitioner chooses any longer.
fn a_redrive_finds_a_newer_record_after_partitions_were_added() {
    let broker = JobBroker::with_settings(&[]);
    broker.run("topic create table -c cleanup.policy=compact");
    let line = "create f --topic in --to table --dead-letters dead --partitioner murmur2";
    broker
        .function(line, "if .value == 1 then error end")
        .succeed();
    let is_suitable = |key: &String| {
        let homes = key_hashes(key.as_bytes()).map(|it| it % 3);
        partition_for_key(key.as_bytes(), 2) == 1 && !homes.contains(&1)
    };
    let key = (0..).map(|it| format!("k{it}")).find(is_suitable).unwrap();
    broker.run(&format!("produce in --key {key} --value 1"));
    broker.expect_reasons("dead", &[""]);
    broker.run("topic alter in --partitions 2 --yes");
    broker.run(&format!("produce in --key {key} --value 2"));
    broker.run("topic alter in --partitions 3 --yes");
    broker.function("update f", ".").succeed();
    broker.expect_error(
        "group dead-letters redrive ottla.job.f --execute",
        "newer record at offset 0 of in-1",
    );
    broker.expect_values("table", &["2"]);
}

fn a_reader_that_may_not_describe_configs_gets_the_newest_record() {
    let site = UserSite::start(&["ann"]);
    let key = moving_key();
    for line in [
        "topic create in -c ottla.partitions.quiet.ms=1000",
        "acl create --allow User:ann --operation read --topic in",
        &format!("produce in --key {key} --value old"),
        "topic grow in --wait",
        &format!("produce in --key {key} --value new"),
    ] {
        site.root.run(line);
    }
    site.run("ann", &format!("get in {key}"))
        .expect_lines(&["new"]);
}

fn jobs_pass_the_transactions_at_the_end_of_a_parent() {
    let endpoint = TestEndpoint::start(|_, _| status("204 No Content"));
    let broker = JobBroker::with_settings(&[("ottla.push.allowed.urls", &endpoint.url)]);
    broker.run("config alter topic in --set ottla.partitions.quiet.ms=1000");
    let RecordAccess { client, runtime } = RecordAccess::at(&broker.0.bootstrap());
    runtime.block_on(async {
        let mut producer = TestTransactionalProducer::begin(&client, "t", "in", 0).await;
        for (value, commits) in [(b"1", true), (b"2", false)] {
            producer.write(1, value).await;
            producer.end(commits).await;
        }
    });
    broker.run("topic grow in --wait");
    broker.run("produce in --partition 1 --value 3");
    broker
        .function("create f --topic in --to out --from earliest", ".")
        .succeed();
    broker.run(&format!(
        "push create p --topic in --url {} --order key --from earliest",
        endpoint.url
    ));
    broker.expect_values("out", &["1", "3"]);
    endpoint.wait_for("3");
    assert_eq!(
        ["1", "2"].map(|it| endpoint.requests_with(it).len()),
        [1, 0]
    );
}

fn a_child_is_newer_than_its_parent_whatever_their_timestamps() {
    let (lake, broker) = Lake::start();
    broker.run(
        "config alter topic in --set ottla.key.index=latest --set ottla.partitions.quiet.ms=1000",
    );
    // Another partitioner would still put this key into the parent.
    let is_ambiguous = |key: &String| key_hashes(key.as_bytes()).map(|it| it % 2)[..2] == [1, 0];
    let key = (0..).map(|it| format!("k{it}")).find(is_ambiguous).unwrap();
    broker.run(&format!("produce in --key {key} --value old"));
    broker.run("topic grow in --wait");
    let minute_ago_ms = ottla_platform::clock::system().now_ms() - 60_000;
    let newer = json!({"key": key, "value": "new", "timestamp": minute_ago_ms});
    let producing = broker.tool("produce in --input records");
    producing.stdin(newer.to_string()).succeed();
    broker.run(&format!("get in {key}")).expect_lines(&["new"]);

    broker.run("capture create c --topic in --value text");
    assert_eq!(lake.column(&broker, "value"), ["new", "old"]);
    let view = broker.run("capture view c");
    view.expect_text(r#""_kafka_partition" % 1"#);
}

fn a_scan_waits_for_a_transaction_that_hides_its_key() {
    let broker = JobBroker::with_settings(&[]);
    broker.run("produce in --key ann --value old");
    broker.run("produce in --key bob --value only");
    let RecordAccess { client, runtime } = RecordAccess::at(&broker.0.bootstrap());
    let mut producer = runtime.block_on(TestTransactionalProducer::begin(&client, "t", "in", 0));
    runtime.block_on(producer.write(1, b"open"));
    broker.run("produce in --key ann --value new");
    broker.expect_error("get in ann --timeout 300ms", "transaction at offset 2");
    broker.run("get in bob").expect_lines(&["only"]);
    runtime.block_on(producer.end(false));
    broker.run("get in ann").expect_lines(&["new"]);
}
