//! Lookups of keys, with `ottla get`, the gateway and the console.

use std::fs;

use ottla_tests::metrics_page::metric;
use ottla_tests::registry::{RegistryClient, avro_record};
use ottla_tests::{
    BrokerKind, BrokerProcess, BrokerSettings, ClusterProcesses, Requirement, Suite, Tool,
};
use serde_json::{Value, json};

use crate::product::common::run::{
    expect_usage_error, json_lines, json_of, ottla_at, ottla_line, own_broker, partitions_of,
    wait_for_in_sync,
};
use crate::product::common::tiered_topic::{DirectoryStore, TIERED, eventually, files_in};
use crate::product::gateway::run::cluster_path;

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]);
    suite.standalone(
        "a_lookup_finds_the_newest_record_or_says_why_there_is_none",
        newest,
    );
    suite.standalone("a_history_comes_in_pages_and_equals_a_scan", history);
    suite.standalone(
        "a_damaged_index_is_built_again_and_an_unused_one_is_deleted",
        damage,
    );
    suite.standalone(
        "keys_and_values_with_schemas_are_encoded_and_decoded",
        schemas,
    );
    suite.standalone(
        "a_new_replica_builds_its_index_from_the_object_store",
        tiered,
    );
    suite.standalone("a_key_is_found_with_each_version_of_its_schema", versions);
    suite.standalone(
        "records_from_before_expected_offsets_are_found_in_any_partition",
        before_expected_offsets,
    );
    suite.standalone("a_hanging_leader_does_not_stop_a_lookup", hanging_leader);
    suite.standalone(
        "a_move_keeps_the_old_replica_until_the_new_one_has_its_index",
        moved,
    );
    suite.standalone_needing(
        &[Requirement::KafkaTools],
        "apache_kafka_is_scanned_instead",
        kafka,
    );
    suite.standalone_needing(
        &[Requirement::Program("kcat")],
        "keys_of_other_partitioners_are_found_after_partitions_were_added",
        partitioners,
    );
    suite
}

fn start() -> (BrokerProcess, RegistryClient) {
    let broker = BrokerProcess::start(BrokerKind::Ottla, crate::product::gateway::run::settings())
        .expect("it starts");
    let http = RegistryClient::of(&broker);
    (broker, http)
}

fn output(at: &str, line: &str) -> String {
    ottla_at(at, line).succeed().stdout
}

/// Writes the numbers as values. The key of each is `k` and its remainder.
fn write(at: &str, topic: &str, numbers: std::ops::Range<u32>, keys: u32) {
    let lines = String::from_iter(numbers.map(|it| format!("k{}:{it}\n", it % keys)));
    ottla_at(at, &format!("produce {topic} --key-separator :"))
        .stdin(lines)
        .succeed();
}

fn index_files(broker: &BrokerProcess, suffix: &str) -> Vec<std::path::PathBuf> {
    let files = files_in(&broker.partition_directory("t", 0))
        .into_iter()
        .map(|it| it.0);
    files
        .filter(|it| it.to_string_lossy().ends_with(suffix))
        .collect()
}

fn newest() {
    let (broker, http) = start();
    let (at, fails) = (broker.bootstrap(), |line: &str, text| {
        _ = ottla_line(&broker, line).fail().expect_error_text(text)
    });
    output(&at, "topic create t -p 3 -c cleanup.policy=compact");
    write(&at, "t", 0..20, 10);
    ottla_line(&broker, "get t k3")
        .succeed()
        .expect_lines(&["13"])
        .expect_error_text("reading all of topic t");
    assert!(
        http.fail("GET /topics/t/lookup?key=k3", &Value::Null, 40002)
            .contains("ottla.key.index")
    );
    fails(
        "config alter topic t --set ottla.key.index=history",
        "a compacted topic cannot",
    );
    output(&at, "config alter topic t --set ottla.key.index=Latest");
    eventually("the index is used", || {
        ottla_line(&broker, "get t k3").succeed().stderr.is_empty()
    });
    assert!(output(&at, "topic describe t").contains("key index: 0 B on the leaders, 100% built"));

    ottla_line(&broker, "produce t --key-separator : --null NULL")
        .stdin("k4:NULL\n")
        .succeed();
    fails("get t k4", "was deleted by the tombstone");
    fails("get t other", "has no record with the key other");
    expect_usage_error(
        ottla_line(&broker, "get t k3 --after 1"),
        "add --partition or --partitioner",
    );
    fails(
        "get t k3 -p 0 --after 999",
        "beyond the partition's last offset",
    );
    fails(
        "get t k3 -p 0 --min-offset 999 --timeout 1s",
        "not readable yet",
    );
    let records = |query: &str| {
        let answer = http.get(&format!("/topics/t/lookup?{query}"));
        Vec::from_iter(
            answer["partitions"]
                .as_array()
                .into_iter()
                .flatten()
                .flat_map(|it| it["records"].as_array().cloned())
                .flatten(),
        )
    };
    assert_eq!(
        records("key_base64=azM&decode=false"),
        json_of(&broker, "get t k3 --raw")
    );
    assert_eq!(
        (records("key=k4")[0]["value"].clone(), records("key=other")),
        (Value::Null, Vec::new())
    );
    http.fail("GET /topics/typo/lookup?key=k3", &Value::Null, 40401);
    http.fail("GET /topics/t/lookup?key=%FF", &Value::Null, 400);
    let page = |path| http.try_send(path, b"").expect("it answers").body;
    assert!(page("GET /ui/topics/t/messages").contains("Find key"));
    assert!(page("GET /ui/topics/t/key?find=k3").contains("1 record."));
    assert!(page("GET /ui/topics/t/key?find=other").contains("No committed record has this key."));
    assert!(metric(&broker, "ottla_key_lookup_recent_keys").is_ok_and(|it| it == 21.0));
}

fn history() {
    let (broker, http) = start();
    let at = broker.bootstrap();
    output(
        &at,
        "topic create t -p 2 -c ottla.key.index=history -c ottla.expected.offsets=strict",
    );
    write(&at, "t", 0..20_000, 4);
    eventually("the index has files", || {
        json_of(&broker, "topic describe t")[0]["key_index"]["size_bytes"] != 0
    });
    write(&at, "t", 20_000..20_100, 4);
    let expected = String::from_iter((1..20_100).step_by(4).map(|it| format!("{it}\n")));
    assert_eq!(output(&at, "get t k1 --history"), expected);
    assert_eq!(output(&at, "get t k1 --history --scan"), expected);
    assert_eq!(output(&at, "get t k1 --history -n 2"), "1\n5\n");

    let (mut after, mut sizes) = (-1, Vec::new());
    loop {
        let page = http.get(&format!(
            "/topics/t/lookup?key=k1&history=true&after={after}&limit=5000"
        ))["partitions"][0]
            .take();
        sizes.extend(page["records"].as_array().map(Vec::len));
        after = page["read_through"].as_i64().expect("an offset");
        if page["more"] == false {
            break;
        }
    }
    assert_eq!(sizes, [1000, 1000, 1000, 1000, 1000, 25]);
    let append =
        format!("produce t --key k1 --value last --header ottla-expected-key-offset={after}");
    output(&at, &append);
    ottla_at(&at, &append)
        .fail()
        .expect_error_text("INVALID_UPDATE_VERSION");
    assert_eq!(
        output(&at, &format!("get t k1 --history --after {after}")),
        "last\n"
    );
    output(&at, "topic trim t --before 100 --yes");
    ottla_at(&at, "get t k1 --history")
        .succeed()
        .expect_error_text("may lack its beginning");
}

fn damage() {
    let broker = own_broker(BrokerKind::Ottla);
    let at = broker.bootstrap();
    output(&at, "topic create t -p 1");
    write(&at, "t", 0..10_000, 5_000);
    output(&at, "config alter topic t --set ottla.key.index=latest");
    eventually("the index has a file", || {
        !index_files(&broker, ".keys").is_empty()
    });
    for file in index_files(&broker, ".keys") {
        fs::write(&file, vec![7; fs::read(&file).expect("it is there").len()])
            .expect("it is there");
    }
    assert_eq!(output(&at, "get t k17"), "5017\n");
    output(&at, "config alter topic t --set ottla.key.index=history");
    eventually("the index is replaced", || {
        index_files(&broker, ".keys").is_empty() && !index_files(&broker, ".history").is_empty()
    });
    assert_eq!(output(&at, "get t k17 --history"), "17\n5017\n");
    output(&at, "config alter topic t --set ottla.key.index=none");
    eventually("the index is deleted", || {
        index_files(&broker, ".history").is_empty()
    });
}

fn schemas() {
    let (broker, http) = start();
    let at = broker.bootstrap();
    let registry = format!("--registry http://{}", http.address);
    output(&at, "topic create t -p 3 -c ottla.key.index=latest");
    http.register("t-key", &json!({"schema": "\"long\""}));
    http.register("t-value", &avro_record("Customer", &[]));
    output(
        &at,
        &format!("produce t --encode --key 17 --value {{}} {registry}"),
    );
    assert_eq!(
        output(&at, &format!("get t 17 --encode {registry}")),
        "{}\n"
    );
    ottla_at(&at, "get t 17")
        .fail()
        .expect_error_text("use --key-format or --encode");
    let answer = http.get("/topics/t/lookup?key=17&key_format=schema&partitioner=murmur2");
    assert_eq!(
        answer["partitions"][0]["records"],
        json!(json_of(&broker, &format!("get t 17 --encode {registry}")))
    );
    output(&at, "produce t --key-format int32 --key=-5 --value minus");
    assert_eq!(output(&at, "get t -5 --key-format int32"), "minus\n");
}

fn partitioners() {
    let broker = own_broker(BrokerKind::Ottla);
    let at = broker.bootstrap();
    output(&at, "topic create t -p 3 -c ottla.key.index=latest");
    let with_librdkafka = |value: &str| {
        let lines = String::from_iter((0..10).map(|key| format!("k{key}:{value}\n")));
        Tool::program("kcat")
            .args([
                "-b",
                &at,
                "-X",
                "broker.address.family=v4",
                "-P",
                "-t",
                "t",
                "-K:",
            ])
            .stdin(lines)
            .succeed();
    };
    with_librdkafka("old");
    for key in 0..10 {
        assert_eq!(
            output(&at, &format!("get t k{key} --partitioner crc32")),
            "old\n"
        );
    }
    output(&at, "topic alter t --partitions 7");
    with_librdkafka("new");
    let found =
        Vec::from_iter((0..10).map(|key| ottla_at(&at, &format!("get t k{key}")).succeed()));
    assert!(found.iter().all(|it| it.lines().contains(&"new")
        && it.stderr.contains("warning") == it.lines().contains(&"old")));
    assert!(found.iter().any(|it| it.lines().len() == 2));
}

fn tiered() {
    let store = DirectoryStore::new();
    let settings: BrokerSettings = store.settings();
    let mut cluster = ClusterProcesses::start(3, settings).expect("it starts");
    let at = cluster.bootstrap();
    output(
        &at,
        &format!(
            "topic create t -p 1 -r 3 {TIERED} -c ottla.key.index=history -c ottla.expected.offsets=strict"
        ),
    );
    output(&at, "produce t --key first --value one");
    for round in 0..10 {
        write(&at, "t", round * 3_000..(round + 1) * 3_000, 3_000);
    }
    eventually("the first records have left the disks", || {
        let described = json_lines(&ottla_at(&at, "topic describe t --details --json").succeed());
        described[0]["partitions"][0]["local_start_offset"].as_i64() > Some(10_000)
    });
    let expected = String::from_iter((0..10).map(|it| format!("{}\n", it * 3_000 + 7)));
    assert_eq!(output(&at, "get t k7 --history"), expected);

    // In the end, no replica has ever had the first records on its disk.
    for index in 0..3 {
        cluster.brokers()[index].kill();
        cluster.empty_disk(index).expect("it is emptied");
        cluster.brokers()[index].start_again().expect("it starts");
        wait_for_in_sync(&at, "t", 3);
    }
    assert_eq!(partitions_of(&at, "t")[0]["end_offset"], 30_001);
    assert_eq!(output(&at, "get t k7 --history"), expected);
    assert_eq!(output(&at, "get t first"), "one\n");
    ottla_at(
        &at,
        "produce t --key first --value again --header ottla-expected-key-offset=-1",
    )
    .fail()
    .expect_error_text("INVALID_UPDATE_VERSION");
}

fn moved() {
    let store = DirectoryStore::new();
    let mut cluster = ClusterProcesses::start(3, store.settings()).expect("it starts");
    let at = cluster.bootstrap();
    output(
        &at,
        &format!("topic create t -p 1 -r 1 {TIERED} -c ottla.key.index=latest"),
    );
    output(&at, "produce t --key first --value one");
    write(&at, "t", 0..30_000, 3_000);
    eventually("the first records have left the disk", || {
        let described = json_lines(&ottla_at(&at, "topic describe t --details --json").succeed());
        described[0]["partitions"][0]["local_start_offset"].as_i64() > Some(10_000)
    });
    output(&at, "produce t --key last --value two");

    // Without these objects, the new replica can copy the log, but cannot build its index.
    // The broker may delete one meanwhile, which it has merged into another.
    let hidden = Vec::from_iter(store.files(".segment").into_iter().filter_map(|file| {
        let bytes = fs::read(&file).ok()?;
        fs::remove_file(&file).ok()?;
        Some((file, bytes))
    }));
    assert!(!hidden.is_empty());
    let old = partitions_of(&at, "t")[0]["leader"].as_u64().unwrap();
    let new = old % 3 + 1;
    output(
        &at,
        &format!("partition move t:0 --replicas {new} --no-wait"),
    );
    eventually("the new replica has tried to build its index", || {
        let log = cluster.brokers()[new as usize - 1].log();
        log.contains("Could not write an index file")
    });
    // The leader would have promoted it by now.
    std::thread::sleep(std::time::Duration::from_secs(5));
    assert_eq!(partitions_of(&at, "t")[0]["leader"], old);
    assert_eq!(output(&at, "get t last"), "two\n");

    for (file, bytes) in hidden {
        fs::write(file, bytes).unwrap();
    }
    eventually("the move has ended", || {
        partitions_of(&at, "t")[0]["replicas"] == json!([new])
    });
    assert_eq!(output(&at, "get t first"), "one\n");
}

fn kafka() {
    let broker =
        BrokerProcess::start(BrokerKind::Kafka, BrokerSettings::quick()).expect("it starts");
    let at = broker.bootstrap();
    output(&at, "topic create t -p 3");
    write(&at, "t", 0..30, 10);
    let found = ottla_at(&at, "get t k7 --history").succeed();
    found
        .expect_lines(&["7", "17", "27"])
        .expect_error_text("reading");
}

fn versions() {
    let (broker, http) = start();
    let at = broker.bootstrap();
    let registry = format!("--registry http://{}", http.address);
    output(&at, "topic create t -p 1 -c ottla.key.index=history");
    let (id, region) = (
        json!({"name": "id", "type": "long"}),
        json!({"name": "region", "type": "string", "default": ""}),
    );
    for (fields, value) in [(json!([id]), "one"), (json!([id, region]), "two")] {
        let schema = json!({"type": "record", "name": "Key", "fields": fields});
        http.register("t-key", &json!({"schema": schema.to_string()}));
        if value == "two" {
            assert_eq!(
                output(&at, &format!(r#"get t {{"id":2}} --encode {registry}"#)),
                "one\n"
            );
        }
        output(
            &at,
            &format!(r#"produce t --key-schema t-key --key {{"id":2}} --value {value} {registry}"#),
        );
    }
    for (options, expected) in [
        ("--encode", "two\n"),
        ("--encode --history", "one\ntwo\n"),
        ("--encode --history --scan", "one\ntwo\n"),
        ("--key-schema t-key:1", "one\n"),
    ] {
        let found = output(&at, &format!(r#"get t {{"id":2}} {options} {registry}"#));
        assert_eq!(found, expected, "{options}");
    }
    ottla_at(
        &at,
        &format!(r#"get t {{"id":2,"region":"north"}} --encode {registry}"#),
    )
    .fail()
    .expect_error_text("has no record");
    let key = "%7B%22id%22:2%7D";
    let page = &http.get(&format!(
        "/topics/t/lookup?key={key}&key_format=schema&history=true&limit=1"
    ))["partitions"][0];
    assert_eq!(
        [
            &page["records"][0]["value"],
            &page["read_through"],
            &page["more"]
        ],
        [&json!("one"), &json!(0), &json!(true)]
    );

    // A writer takes its expected offset from the first entry.
    output(&at, "topic create e -p 8 -c ottla.expected.offsets=strict");
    for doc in ["first", "second"] {
        let schema = json!({"type": "record", "name": "Key", "doc": doc, "fields": [id]});
        http.register("e-key", &json!({"schema": schema.to_string()}));
    }
    for id in 0..6 {
        let path = format!("/topics/e/lookup?key=%7B%22id%22:{id}%7D&key_format=schema");
        let before = http.get(&path)["partitions"].take();
        assert_eq!(before.as_array().map(Vec::len), Some(1));
        output(
            &at,
            &format!(r#"produce e --key-schema e-key --key {{"id":{id}}} --value v {registry}"#),
        );
        let after = http.get(&format!("{path}&partition={}", before[0]["partition"]));
        assert_eq!(after["partitions"][0]["records"][0]["value"], "v");
    }
}

fn before_expected_offsets() {
    let (broker, http) = start();
    let at = broker.bootstrap();
    output(&at, "topic create t -p 3 -c ottla.key.index=latest");
    let keys = ["k0", "k1", "k2", "k3", "k4", "k5"];
    for key in keys {
        output(
            &at,
            &format!("produce t --partition 0 --key {key} --value old"),
        );
    }
    // Unlike `ottla config alter`, the API does not look where the keys are.
    let path = format!(
        "{}/topics/t/configs/ottla.expected.offsets",
        cluster_path(&http)
    );
    let altered = http.send(&format!("PUT {path}"), &json!({"value": "strict"}));
    assert_eq!(altered.status, 204, "{}", altered.body);
    for key in keys {
        assert_eq!(output(&at, &format!("get t {key}")), "old\n");
    }
    let absent = http.get("/topics/t/lookup?key=absent");
    assert_eq!(absent["partitions"].as_array().map(Vec::len), Some(1));
}

fn hanging_leader() {
    let mut cluster = ClusterProcesses::start(3, BrokerSettings::quick()).expect("it starts");
    let at = cluster.bootstrap();
    output(&at, "topic create t -p 1 -r 3 -c ottla.key.index=latest");
    output(&at, "produce t --key k --value one");
    wait_for_in_sync(&at, "t", 3);
    let leader = partitions_of(&at, "t")[0]["leader"].as_u64().unwrap() as usize;
    let other = cluster.brokers()[leader % 3].bootstrap();
    cluster.brokers()[leader - 1].pause();
    assert_eq!(output(&other, "get t k"), "one\n");
    let hanging_first = format!("{},{other}", cluster.brokers()[leader - 1].bootstrap());
    assert_eq!(output(&hanging_first, "get t k"), "one\n");
}
