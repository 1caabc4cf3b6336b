//! Captures, and what happens when their topic, their store or their table fails. `tests/long/capture` has the tests with DuckDB,
//! pyiceberg and Spark.

use std::fs;
use std::thread::sleep;

use ottla_client::ProducerRecord;
use ottla_iceberg::manifest_list::read_list;
use ottla_iceberg::metadata::TableMetadata;
use ottla_tests::registry::{RegistryClient, avro_record};
use ottla_tests::wait::until;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Suite};
use serde_json::{Value, json};

use super::lake::Lake;
use crate::product::common::job_broker::{JobBroker, QUIET};
use crate::product::common::records::RecordAccess;
use crate::product::common::run::SETTLED_WITHIN;

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone(
        "capture_is_created_flushed_deleted_and_continued",
        life_cycle,
    );
    suite.standalone(
        "capture_follows_a_schema_and_keeps_what_it_cannot_decode",
        schemas,
    );
    suite.standalone(
        "capture_with_a_bad_definition_or_folder_is_rejected",
        rejected,
    );
    suite.standalone(
        "capture_holds_retention_and_reports_what_it_has_missed",
        retention,
    );
    suite.standalone("capture_repeats_no_row_of_a_restored_topic", restored_topic);
    suite.standalone(
        "capture_waits_after_a_rollback_a_drop_and_a_restore",
        waiting,
    );
    suite.standalone(
        "capture_has_a_row_for_each_record_of_a_compacted_topic",
        compaction,
    );
    suite.standalone("capture_merges_manifests_and_sweeps_unused_files", upkeep);
    suite.standalone("capture_includes_the_partitions_of_a_doubling", growing);
    suite.standalone("capture_has_nulls_or_errors_for_times_out_of_range", times);
    suite.standalone("capture_includes_tiered_records", tiered);
}

fn growing() {
    let (lake, broker) = Lake::start();
    broker.run("config alter topic in --set ottla.partitions.quiet.ms=1000");
    broker.run("capture create c --topic in --from latest");
    broker.run("topic grow in");
    for (partition, value) in [(0, "parent"), (1, "child")] {
        broker
            .tool(&format!("produce in --partition {partition}"))
            .stdin(value)
            .succeed();
    }
    until("the table has both records", SETTLED_WITHIN, || {
        (lake.column(&broker, "value") == ["child", "parent"]).then_some(())
    });
}

fn life_cycle() {
    let (lake, mut broker) = Lake::start();
    broker.feed("1\n");
    broker
        .run("capture create c --topic in")
        .expect_error_text("iceberg_scan('file://");
    let records = json!([{"value": "2", "timestamp": 0}, {"value_base64": "/w=="}, {"key": "k", "value": null}]);
    broker
        .tool("produce in --input records")
        .stdin(records.to_string())
        .succeed();
    assert_eq!(lake.column(&broker, "value"), ["1", "2", "null", "null"]);
    assert_eq!(
        lake.column(&broker, "_raw"),
        ["[255]", "null", "null", "null"]
    );
    broker.expect_job("c", "4, of which 1 have errors");
    broker.expect_metric(r#"ottla_capture_rows_total{outcome="error"}"#, 1.0);

    let (http, version) = (RegistryClient::of(&broker.0), lake.version());
    assert_eq!(
        http.get("/iceberg/v1/namespaces/ottla/tables")["identifiers"],
        json!([{"namespace": ["ottla"], "name": "c"}])
    );
    assert_eq!(
        http.get("/iceberg/v1/namespaces/ottla/tables/c")["metadata"],
        serde_json::from_slice::<Value>(&lake.metadata()).unwrap()
    );
    let head = |name| {
        http.send(
            &format!("HEAD /iceberg/v1/namespaces/ottla/tables/{name}"),
            &Value::Null,
        )
        .status
    };
    assert_eq!((head("c"), head("d")), (204, 404));
    let unknown = http.send("GET /iceberg/v1/namespaces/ottla/views", &Value::Null);
    assert_eq!(unknown.json()["error"]["code"], 404);
    assert_eq!(
        http.send("POST /iceberg/v1/namespaces/ottla/tables/c", &json!({}))
            .status,
        403
    );
    broker.run("capture update c --every 50ms --writers 2");
    fs::write(lake.path("metadata/version-hint.text"), "1").unwrap();
    until(
        "the hint is repaired, and nothing is committed",
        SETTLED_WITHIN,
        || (lake.version() == version).then_some(()),
    );

    broker.run("topic alter in --partitions 2");
    broker.run("produce in -p 1 --value 3");
    broker.0.kill();
    broker.0.start_again().unwrap();
    assert_eq!(
        lake.column(&broker, "value"),
        ["1", "2", "3", "null", "null"]
    );
    broker.run("job delete c --yes");
    broker.run("produce in -p 1 --value 4");
    broker.expect_error(
        "capture create c --topic out",
        "has the records of another topic",
    );
    broker.run("capture create c --topic in --from latest");
    assert_eq!(lake.column(&broker, "value").len(), 6);
    broker.run("topic delete in --yes");
    broker.run("topic create in");
    broker.feed("5\n");
    assert_eq!(
        lake.column(&broker, "value"),
        ["1", "2", "3", "4", "5", "null", "null"]
    );
}

fn schemas() {
    let (lake, broker) = Lake::start();
    let registry = RegistryClient::of(&broker.0);
    registry.succeed("PUT /config", &json!({"compatibility": "NONE"}));
    for fields in [
        json!([{"name": "n", "type": "int"}]),
        json!([{"name": "_key", "type": "int"}, {"name": "n", "type": "long"}]),
        json!([{"name": "n", "type": "string"}]),
    ] {
        registry.register("in-value", &json!({"schema": json!({"type": "record", "name": "R", "fields": fields}).to_string()}));
    }
    registry.register("in-value", &avro_record("R", &[]));
    broker.feed("\0\0\0\0\u{1}\u{2}\n\0\0\0\0\u{2}\u{4}\u{6}\n\0\0\0\0\u{3}\u{2}x\n\0\0\0\0\u{1}\u{8}\n\0\0\0\0\u{1}\n\0\0\0\0\u{7}\u{2}\nplain\n");
    let url = ottla_tests::metrics_page::http_address(&broker.0).unwrap();
    let tried = broker.run(&format!(
        "capture create c --topic in --dry-run --registry http://{url}"
    ));
    tried
        .expect_text("_key_2")
        .expect_error_text("of the last 7 records, 3 would become rows with an error");
    assert!(!lake.path("").exists());
    broker.run("capture create c --topic in");
    let present = |name| {
        Vec::from_iter(
            lake.column(&broker, name)
                .into_iter()
                .filter(|it| it != "null"),
        )
    };
    assert_eq!(
        [present("n"), present("_key_2"), present("n_2")],
        [&["1", "3", "4"][..], &["2"], &["x"]]
    );
    let errors = present("_error");
    for (error, text) in errors.iter().zip([
        "cannot be decoded with schema 1",
        "has no schema ID",
        "schema 7, which is not registered",
    ]) {
        assert!(errors.len() == 3 && error.contains(text), "{errors:?}");
    }
}

fn times() {
    let (lake, broker) = Lake::start();
    let schema = json!({"type": "long", "logicalType": "timestamp-millis"}).to_string();
    RegistryClient::of(&broker.0).register("in-value", &json!({"schema": schema}));
    broker.run("config alter topic in --set retention.ms=-1 --set message.timestamp.after.max.ms=9223372036854775807");
    // The last value is the largest long, which overflows in microseconds.
    let (small, large) = (
        b"\0\0\0\0\x01\x02",
        b"\0\0\0\0\x01\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01",
    );
    let records = [(-1, &small[..]), (253_402_300_800_000, small), (0, large)];
    let records = records.map(|(timestamp, value)| ProducerRecord {
        topic: "in",
        timestamp: Some(timestamp),
        value: Some(value),
        ..ProducerRecord::default()
    });
    RecordAccess::at(&broker.0.bootstrap()).write(&[], records);
    broker.run("capture create c --topic in");
    let nulls = |name| Vec::from_iter(lake.column(&broker, name).iter().map(|it| it == "null"));
    assert_eq!(nulls("_timestamp"), [false, true, true]);
    assert_eq!(nulls("value"), [false, false, true]);
    broker.expect_job("c", "3, of which 1 have errors");
    // One file is for the first day of 1970, and one for the null partition.
    assert_eq!(fs::read_dir(lake.path("data")).unwrap().count(), 2);
}

fn rejected() {
    let (lake, broker) = Lake::start();
    fs::create_dir(lake.path("")).unwrap();
    fs::write(lake.path("notes.txt"), "mine").unwrap();
    for (line, error) in [
        ("c --topic in", "has files, but no table"),
        (".. --topic in", "must not begin with a dot"),
        ("d --topic in --catalog", "ottla.capture.catalog.uri"),
        (
            "d --topic in --catalog --retention 7d",
            "no effect on a table in an outside catalog",
        ),
        ("d --topic in --writers 0", "ottla.capture.writers"),
    ] {
        broker.expect_error(&format!("capture create {line}"), error);
    }
    broker.run("capture create d --topic in");
    broker.expect_error(
        "config alter group ottla.job.d --set ottla.capture.partition.by=hour",
        "cannot be changed",
    );
    JobBroker::with_settings(&[])
        .expect_error("capture create c --topic in", "captures are disabled");
    let url = format!("file://{}", lake.0.path().display());
    let overlapping = BrokerSettings::quick()
        .with_store(&url)
        .with("ottla.capture.url", &format!("{url}/c"));
    assert!(
        BrokerProcess::start(BrokerKind::Ottla, overlapping)
            .is_err_and(|it| it.contains("does not overlap"))
    );
}

fn compaction() {
    let lake = Lake(tempfile::tempdir().unwrap());
    let broker = lake.broker(&[("log.cleaner.backoff.ms", "100")]);
    broker.run("topic create table twin -c cleanup.policy=compact -c segment.ms=50 -c min.cleanable.dirty.ratio=0.01");
    broker.run("capture create c --topic table");
    let mut written = Vec::new();
    let mut wait_for_compaction = |topic: &str| {
        until("the topic is compacted", SETTLED_WITHIN, || {
            written.push(format!("{:04}", written.len()));
            for topic in ["table", "twin"] {
                broker.run(&format!(
                    "produce {topic} --key k --value {}",
                    written[written.len() - 1]
                ));
            }
            (broker.values(topic).len() + 5 < written.len()).then_some(())
        });
        assert_eq!(lake.column(&broker, "value"), written);
    };
    wait_for_compaction("twin");
    wait_for_compaction("table");
}

fn retention() {
    let (lake, broker) = Lake::start();
    let has_expired = || {
        until("retention deletes the records", SETTLED_WITHIN, || {
            broker.values("in").is_empty().then_some(())
        })
    };
    broker.run("capture create c --topic in");
    assert_eq!(broker.job("c")["source"], "in");
    broker.run("job pause c");
    broker.run("config alter topic in --yes --set retention.ms=1");
    broker.feed("1\n");
    sleep(3 * QUIET);
    broker.run("job resume c");
    assert_eq!(lake.column(&broker, "value"), ["1"]);
    has_expired();
    broker.run("job pause c");
    broker.run("capture update c --hold 500ms");
    broker.feed("2\n3\n");
    has_expired();
    broker.run("job resume c");
    broker.expect_job("c", "it has missed records");
    broker.run("job skip c --yes");
    assert_eq!(lake.column(&broker, "value"), ["1"]);
    broker.expect_job("c", "2 offsets were deleted before they were captured");
    broker.expect_metric("ottla_capture_missed_offsets_total", 2.0);

    broker.run("job pause c");
    broker.run("config alter topic in --set retention.ms=-1");
    broker.feed("4\n5\n");
    broker.run("topic trim in --before 4 --yes");
    broker.run("job resume c");
    assert_eq!(lake.column(&broker, "value"), ["1", "5"]);
    broker.expect_job("c", "3 offsets were deleted before they were captured");
}

fn restored_topic() {
    let (lake, broker) = Lake::start();
    broker.run("capture create c --topic in --every 100ms");
    broker.feed("1\n2\n");
    assert_eq!(lake.column(&broker, "value"), ["1", "2"]);
    let file = lake.0.path().join("backup").display().to_string();
    broker.run(&format!("backup {file}"));
    broker.run("topic delete in --yes");
    broker.run(&format!("restore {file} --topic in"));
    broker.run("job resume c");
    broker.feed("3");
    assert_eq!(lake.column(&broker, "value"), ["1", "2", "3"]);
}

fn waiting() {
    let (lake, broker) = Lake::start();
    broker.run("capture create c --topic in --every 100ms");
    for value in ["1", "2"] {
        broker.feed(value);
        broker.run("capture flush c");
    }
    lake.commit(|it| it["current-snapshot-id"] = it["snapshots"][0]["snapshot-id"].clone());
    broker.feed("3");
    broker.expect_job("c", "the table was rolled back");
    broker.run("job resume c --from table --yes");
    assert_eq!(lake.column(&broker, "value"), ["1", "3"]);

    // A running writer would create the version hint again while the other files are being removed.
    broker.run("job pause c");
    fs::remove_dir_all(lake.path("")).unwrap();
    broker.run("job resume c");
    broker.feed("4");
    broker.expect_job("c", "the table has been dropped");
    broker.run("job resume c --from earliest --yes");
    assert_eq!(lake.column(&broker, "value"), ["1", "2", "3", "4"]);

    let (file, restored) = (
        lake.0.path().join("backup").display().to_string(),
        lake.broker(&[]),
    );
    broker.run(&format!("backup {file} --data"));
    broker.feed("5");
    broker.run("capture flush c");
    drop(broker);
    restored.run("topic delete in out --yes");
    restored.run(&format!("restore {file}"));
    restored.run("job resume c");
    restored.expect_job("c", "the table was last written by cluster");
    restored.run("job resume c --from table --yes");
    restored.expect_job("c", "it continues in-0 at offset 5, but the log ended at 4");
    restored.run("job resume c --from latest --yes");
    until("the job runs", SETTLED_WITHIN, || {
        (restored.job("c")["table"]["rows"] == 5 && restored.job("c")["state"] == "running")
            .then_some(())
    });
    restored.feed("6");
    assert_eq!(
        lake.column(&restored, "value"),
        ["1", "2", "3", "4", "5", "6"]
    );
}

fn upkeep() {
    let (lake, broker) = Lake::start();
    broker.run("capture create c --topic in --every 10ms");
    let mut count = 0;
    while count == 0 || lake.version() < 110 {
        broker.feed("1");
        count += 1;
        broker.run(if count == 1 {
            "capture flush c"
        } else {
            "topic list"
        });
    }
    assert_eq!(lake.column(&broker, "value").len(), count);
    let table = TableMetadata::parse(&lake.metadata()).unwrap();
    assert!(
        read_list(
            &fs::read(&table.current_snapshot().unwrap().manifest_list["file://".len()..]).unwrap()
        )
        .unwrap()
        .len()
            < 20
    );
    assert_eq!(fs::read_dir(lake.path("metadata")).unwrap().count(), 102);

    broker.run("job pause c");
    let names = [
        format!("data/1000-{:032}.parquet", 0),
        format!("data/9999999999999-{:032}.parquet", 0),
        "data/1000-mine.parquet".to_owned(),
    ];
    names
        .iter()
        .for_each(|it| fs::write(lake.path(it), "x").unwrap());
    let (file, text) = (
        lake.path(&format!("metadata/v{}.metadata.json", lake.version())),
        String::from_utf8(lake.metadata()).unwrap(),
    );
    fs::write(
        file,
        text.replace(
            &format!(":{}", table.position().unwrap().swept_before_ms),
            ":0",
        ),
    )
    .unwrap();
    broker.run("job resume c");
    until("the old file is deleted", SETTLED_WITHIN, || {
        (!lake.path(&names[0]).exists()).then_some(())
    });
    assert_eq!(
        (
            lake.column(&broker, "value").len(),
            names.map(|it| lake.path(&it).exists())
        ),
        (count, [false, true, true])
    );
}

fn tiered() {
    let (lake, remote) = (
        Lake(tempfile::tempdir().unwrap()),
        tempfile::tempdir().unwrap(),
    );
    let url = format!("file://{}", remote.path().display());
    let broker = lake.broker(&[
        ("ottla.remote.url", &url),
        ("remote.log.manager.task.interval.ms", "100"),
        ("ottla.remote.max.lag.ms", "1000"),
    ]);
    broker.run("config alter topic in --set remote.storage.enable=true --set local.retention.ms=1");
    broker.feed("1\n2\n");
    let first = broker
        .0
        .partition_directory("in", 0)
        .join(format!("{:020}.log", 0));
    until("the records leave the disk", SETTLED_WITHIN, || {
        (!first.exists()).then_some(())
    });
    broker.feed("3\n");
    broker.run("capture create c --topic in");
    assert_eq!(lake.column(&broker, "value"), ["1", "2", "3"]);
}
