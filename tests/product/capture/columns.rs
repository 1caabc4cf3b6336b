//! Values reach their columns through the registry's history, a late subject and a link. The unit tests of `ottla-iceberg` have
//! the rules themselves.

use ottla_tests::Suite;
use ottla_tests::metrics_page::http_address;
use ottla_tests::registry::RegistryClient;
use serde_json::json;

use super::lake::Lake;
use crate::product::common::job_broker::JobBroker;
use crate::product::common::link_site::Site;
use crate::product::common::run::expect_usage_error;

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone(
        "capture_tells_a_renamed_protobuf_field_from_a_renumbered_one",
        protobuf,
    );
    suite.standalone(
        "capture_of_a_mirror_waits_for_the_schema_of_a_record",
        mirror,
    );
    suite.standalone(
        "capture_has_a_view_and_orders_the_rows_of_a_new_topic",
        view,
    );
    suite.standalone(
        "capture_has_a_view_that_orders_partitions_by_time",
        view_of_partitions,
    );
    suite.standalone(
        "capture_cuts_cycles_of_types_and_waits_at_a_schema_that_is_too_wide",
        wide,
    );
}

fn present(lake: &Lake, broker: &JobBroker, name: &str) -> Vec<String> {
    let values = lake.column(broker, name).into_iter();
    values.filter(|it| it != "null").collect()
}

fn wide() {
    let (lake, broker) = Lake::start();
    let (registry, url) = (
        RegistryClient::of(&broker.0),
        http_address(&broker.0).unwrap(),
    );
    let produce = |topic: &str, value: &str| {
        let line = format!("produce {topic} --value-format schema --registry http://{url}");
        broker.tool(&line).stdin(value).succeed()
    };
    let message = |it: usize| {
        let [a, b, c] = [it + 1, it * 4 + 2, it * 7 + 3].map(|other| other % 15);
        format!("message M{it} {{ string s = 1; M{a} a = 2; M{b} b = 3; M{c} c = 4; }}")
    };
    let schema = format!(
        "syntax = 'proto3'; {}",
        String::from_iter((0..15).map(message))
    );
    registry.register(
        "in-value",
        &json!({"schemaType": "PROTOBUF", "schema": schema}),
    );
    produce("in", r#"{"s": "outer", "a": {"s": "inner"}}"#);
    broker.run("capture create c --topic in --from earliest");
    assert_eq!(present(&lake, &broker, "s"), ["outer"]);
    assert!(present(&lake, &broker, "a")[0].contains("inner"));
    assert!(present(&lake, &broker, "_error").is_empty());

    broker.run("capture create wide --topic out --from earliest");
    let fields = (0..6000).map(|it| json!({"name": format!("f{it}"), "type": "int", "default": 0}));
    let schema = json!({"type": "record", "name": "R", "fields": Vec::from_iter(fields)});
    registry.register("out-value", &json!({"schema": schema.to_string()}));
    produce("out", "{}");
    broker.tool("capture flush wide").fail();
    broker.expect_job("wide", "more than 2000 columns");
}

/// One capture is older than the subject, and the other one is younger than all versions.
fn protobuf() {
    let (lake, broker) = Lake::start();
    let (registry, url) = (
        RegistryClient::of(&broker.0),
        http_address(&broker.0).unwrap(),
    );
    broker
        .run("capture create c --topic in")
        .expect_error_text("in has no schema yet");
    for (version, names) in [
        &["name", "email", "phone"][..],
        &["name", "phone"],
        &["title", "phone"],
        &["title"],
        &["title", "city"],
    ]
    .into_iter()
    .enumerate()
    {
        let fields = String::from_iter(
            names
                .iter()
                .zip(1..)
                .map(|(name, number)| format!("string {name} = {number};")),
        );
        let schema = format!("syntax = \"proto3\"; message Customer {{ {fields} }}");
        registry.register(
            "in-value",
            &json!({"schemaType": "PROTOBUF", "schema": schema}),
        );
        let value = serde_json::Map::from_iter(
            names
                .iter()
                .map(|it| ((*it).to_owned(), json!(format!("{it}{version}")))),
        );
        let producing = broker.tool(&format!(
            "produce in --value-format schema --registry http://{url}"
        ));
        producing.stdin(json!(value).to_string()).succeed();
    }
    for is_older in [true, false] {
        if !is_older {
            broker.run("job delete c --yes");
            std::fs::remove_dir_all(lake.path("")).unwrap();
            broker.run("capture create c --topic in");
        }
        assert_eq!(
            ["title", "email", "phone", "city", "name", "value", "_error"]
                .map(|it| present(&lake, &broker, it).join(" ")),
            [
                "name0 name1 title2 title3 title4",
                "email0",
                "phone0 phone1 phone2",
                "city4",
                "",
                "",
                ""
            ]
        );
    }
}

fn mirror() {
    let (source, (lake, broker)) = (JobBroker::with_settings(&[]), Lake::start());
    let url = http_address(&source.0).unwrap();
    let here = Site(broker.0.bootstrap());
    source.run("topic create typed");
    here.link_to(
        &Site(source.0.bootstrap()),
        &format!("--exclude-topic in,out --source-registry http://{url}"),
    );
    here.wait_for("topic list", "typed");
    broker.run("capture create c --topic typed --every 50ms");
    RegistryClient::of(&source.0).register("typed-value", &json!({"schema": r#""string""#}));
    source.run(&format!(
        "produce typed --value-format schema --value \"new\" --registry http://{url}"
    ));
    broker.expect_job("c", "1, of which 0 have errors");
    assert_eq!(present(&lake, &broker, "value"), ["new"]);
}

/// Producers with different partitioners write the same key to different partitions.
fn view_of_partitions() {
    let (_lake, broker) = Lake::start();
    broker.run("topic create three -p 3");
    broker.run("capture create c --topic three --value text");
    broker.run("produce three -p 2 --key k --value old");
    broker.run("produce three -p 0 --key k --value new");
    broker.run("capture flush c");
    broker
        .run("capture view c")
        .expect_text(r#"max("_timestamp") over (partition by "_key", "_generation", "_kafka_partition""#)
        .expect_text(r#"order by "_generation" desc, _ottla_time desc, "_kafka_partition" desc, "_offset" desc"#);
    broker.run("topic alter three --partitions 6");
    broker.run("produce three -p 3 --key k --value moved");
    broker.run("capture flush c");
    let site = Site(broker.0.bootstrap());
    site.wait_for("capture view c", "_ottla_time desc, _ottla_late desc");
    site.wait_for("capture view c", r#""_kafka_partition" % 3"#);
}

/// `tests/long/capture` runs the SQL.
fn view() {
    let (lake, broker) = Lake::start();
    broker.run("capture create c --topic in --value text");
    broker.run("produce in --key k --value old");
    broker.run("capture flush c");
    broker.run("topic delete in --yes");
    broker.run("topic create in -p 2");
    broker.run("produce in --key k --value new");
    assert_eq!(lake.column(&broker, "_generation"), ["0", "1"]);
    let order =
        r#"order by "_generation" desc, _ottla_time desc, "_kafka_partition" desc, "_offset" desc"#;
    broker
        .run("capture view c")
        .expect_text(r#"view "c_current""#)
        .expect_text(r#"where "_key" is not null and "_generation" >= 1"#)
        .expect_text(order);
    broker.run("job resume c --from earliest --yes");
    assert_eq!(lake.column(&broker, "_generation"), ["0", "1", "2"]);
    broker.run("topic alter in --partitions 3");
    broker.run("produce in -p 2 --key k --value moved");
    broker.run("capture flush c");
    Site(broker.0.bootstrap()).wait_for(
        "capture view c --engine spark --table t",
        "`_kafka_partition` % 3",
    );
    expect_usage_error(broker.tool("capture view c --engine spark"), "--table");
}
