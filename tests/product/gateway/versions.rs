//! Version 3 of the REST Proxy's API, and the rarely used parts of version 2.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;

use ottla_tests::registry::{RegistryClient, avro_record};
use ottla_tests::{Suite, standalone_cases, wait};
use serde_json::{Value, json};

use crate::product::gateway::run::{
    HttpConsumer, NO_BODY, PATIENCE, cluster_path, each, in_format, post, start, wait_for_metric,
};

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        version_2_takes_timestamps_older_names_and_base64_without_padding,
        version_3_manages_topics_and_configs,
        version_3_reports_the_lag_of_a_group,
        version_3_writes_headers_and_timestamps_and_each_record_fails_alone,
        version_3_finds_schemas_by_subject_and_strategy,
        version_3_answers_a_stream_while_it_is_open,
    );
}

/// Sends the records in one request, and returns their results.
fn produce(http: &RegistryClient, topic: &str, body: &str) -> Value {
    let line = format!("POST {}/topics/{topic}/records", cluster_path(http));
    let response = http.try_send(&line, body.as_bytes()).expect("it responds");
    assert_eq!(response.status, 200, "{}", response.body);
    response
        .body
        .lines()
        .map(|it| serde_json::from_str::<Value>(it).expect("a result is JSON"))
        .collect()
}

fn lines(records: &[Value]) -> String {
    records
        .iter()
        .map(Value::to_string)
        .collect::<Vec<_>>()
        .join("\n")
}

fn version_2_takes_timestamps_older_names_and_base64_without_padding() {
    let (_broker, http, kafka) = start();
    kafka.create("t", 1, &[("retention.ms", "-1")]);
    let at = |day: u8| json!({"value": {"type": "JSON", "data": day}, "timestamp": format!("2026-01-0{day}T00:00:00Z")});
    produce(&http, "t", &lines(&[1, 3, 5].map(at)));
    let consumer = HttpConsumer::new(
        &http,
        "g",
        &json!({"id": "old", "requestWaitMs": 50, "responseMinBytes": 1}),
    );
    assert!(consumer.path.ends_with("/old"));
    consumer.change(
        "POST /assignments",
        &json!({"partitions": [{"topic": "t", "partition": 0}]}),
    );
    let seek =
        |time: &str| json!({"timestamps": [{"topic": "t", "partition": 0, "timestamp": time}]});
    consumer.change("POST /positions", &seek("2026-01-02T00:00:00Z"));
    assert_eq!(consumer.values(2), [3, 5]);
    consumer.change("POST /offsets?async=true", NO_BODY);
    assert_eq!(kafka.committed("g"), [3]);
    consumer.fail("POST /positions", &seek("yesterday"), 422);

    consumer.change("POST /positions", &seek("2026-02-01T00:00:00Z"));
    let unpadded = json!({"value_schema": "unused", "records": [{"value": "Nw"}]});
    in_format(&http, "binary").succeed("POST /topics/t", &unpadded);
    assert_eq!(consumer.values(1), [7]);
}

fn version_3_manages_topics_and_configs() {
    let (broker, http, _kafka) = start();
    let cluster = cluster_path(&http);
    let listed = http.get("/v3/clusters");
    assert_eq!(
        (&listed["kind"], &listed["data"][0]),
        (&json!("KafkaClusterList"), &http.get(&cluster))
    );
    assert_eq!(
        listed["data"][0]["topics"]["related"],
        format!("http://{}{cluster}/topics", http.address)
    );
    http.fail("GET /v3/clusters/other/topics", NO_BODY, 404);
    let node = &http.get(&format!("{cluster}/brokers"))["data"][0];
    assert!(broker.bootstrap().ends_with(&format!(":{}", node["port"])));

    let send = |method: &str, path: &str, body: Value| {
        http.send(&format!("{method} {cluster}{path}"), &body)
            .status
    };
    let get = |path: &str| http.get(&format!("{cluster}{path}"));
    assert_eq!(
        send(
            "POST",
            "/topics",
            json!({"topic_name": "tried", "validate_only": true})
        ),
        200
    );
    let new = json!({"topic_name": "t", "partitions_count": 2, "configs": [{"name": "retention.ms", "value": "5000000"}]});
    assert_eq!(send("POST", "/topics", new.clone()), 201);
    http.fail(&format!("POST {cluster}/topics"), &new, 40002);
    assert_eq!(each(&get("/topics")["data"], "topic_name"), ["t"]);
    assert_eq!(
        send("PATCH", "/topics/t", json!({"partitions_count": 3})),
        200
    );
    wait::until("it has three partitions", PATIENCE, || {
        (get("/topics/t")["partitions_count"] == 3).then_some(())
    });
    assert_eq!(
        each(&get("/topics/t/partitions")["data"], "partition_id"),
        [0, 1, 2]
    );

    let wait_for = |path: &str, field: &str, value: Value| {
        wait::until(path, PATIENCE, || (get(path)[field] == value).then_some(()))
    };
    let retention = "/topics/t/configs/retention.ms";
    wait_for(retention, "source", json!("DYNAMIC_TOPIC_CONFIG"));
    assert_eq!(send("PUT", retention, json!({"value": 6_000_000})), 204);
    wait_for(retention, "value", json!("6000000"));
    assert_eq!(send("PUT", retention, json!({"value": "long"})), 400);
    let changes = json!({"data": [{"name": "retention.ms", "operation": "DELETE"}, {"name": "cleanup.policy", "value": "compact"}]});
    assert_eq!(send("POST", "/topics/t/configs:alter", changes), 204);
    wait_for(retention, "is_default", json!(true));
    wait_for(
        "/topics/t/configs/cleanup.policy",
        "value",
        json!("compact"),
    );
    assert_eq!(send("GET", "/topics/t/configs/none", Value::Null), 404);
    assert_eq!(
        send(
            "PUT",
            "/broker-configs/log.retention.ms",
            json!({"value": "7000000"})
        ),
        204
    );
    wait_for(
        &format!("/brokers/{}/configs/log.retention.ms", node["broker_id"]),
        "value",
        json!("7000000"),
    );

    assert_eq!(send("DELETE", "/topics/t", Value::Null), 204);
    http.fail(&format!("GET {cluster}/topics/tried"), NO_BODY, 40403);
}

fn version_3_reports_the_lag_of_a_group() {
    let (_broker, http, kafka) = start();
    kafka.create("t", 2, &[]);
    post(&http, "t/partitions/0", 0..2);
    post(&http, "t/partitions/1", 0..1);
    let consumer =
        HttpConsumer::new(&http, "a%20b", &json!({"auto.commit.enable": false})).subscribed("t");
    consumer.records(3);
    consumer.change("POST /offsets", NO_BODY);
    post(&http, "t/partitions/0", 0..1);
    post(&http, "t/partitions/1", 0..4);

    let groups = format!("{}/consumer-groups", cluster_path(&http));
    let group = &http.get(&groups)["data"][0];
    assert_eq!(
        [&group["consumer_group_id"], &group["state"]],
        ["a b", "STABLE"]
    );
    let get = |path: &str| http.get(&format!("{groups}/a%20b/{path}"));
    assert_eq!(each(&get("lags")["data"], "lag"), [1, 4]);
    assert_eq!(get("lags/t/partitions/0")["log_end_offset"], 3);
    let summary = get("lag-summary");
    assert_eq!(
        [
            &summary["total_lag"],
            &summary["max_lag"],
            &summary["max_lag_partition_id"]
        ],
        [5, 4, 1]
    );
    assert_eq!(
        summary["max_lag_consumer_id"],
        get("consumers")["data"][0]["consumer_id"]
    );
    http.fail(&format!("GET {groups}/none/lags"), NO_BODY, 40405);
}

fn version_3_writes_headers_and_timestamps_and_each_record_fails_alone() {
    let (_broker, http, kafka) = start();
    kafka.create("t", 1, &[("retention.ms", "-1")]);
    let body = lines(&[
        json!({
            "key": {"type": "STRING", "data": "ü"},
            "value": {"type": "BINARY", "data": "AP8="},
            "headers": [{"name": "a", "value": "Yg=="}, {"name": "none"}],
            "timestamp": "2026-01-01T01:00:00.250+01:00",
        }),
        json!({"value": {"type": "BINARY", "data": "?"}}),
        json!({"partition_id": 1}),
        json!({"timestamp": 1_767_225_600_250_i64}),
        json!({"key": {"type": "JSON", "data": {"k": 1}}, "value": {"data": null}}),
    ]);
    let results = produce(&http, "t", &format!("{body}\n{{\"value\":"));
    assert_eq!(each(&results, "error_code"), [200, 400, 404, 422, 200, 400]);
    assert_eq!(results[0]["key"], json!({"type": "STRING", "size": 2}));
    assert_eq!(
        (&results[0]["timestamp"], &results[4]["offset"]),
        (&json!("2026-01-01T00:00:00.250Z"), &json!(1))
    );
    let records = kafka.read("t");
    assert_eq!(
        (records.len(), records[0].timestamp),
        (2, 1_767_225_600_250)
    );
    assert_eq!(
        (records[0].value.as_deref(), records[1].value.as_deref()),
        (Some(&[0, 255][..]), None)
    );
    let headers = Vec::from_iter(records[0].headers.iter().map(|it| it.value.as_deref()));
    assert_eq!(headers, [Some(&b"b"[..]), None]);

    assert_eq!(each(&produce(&http, "t", "[{}]"), "error_code"), [400]);
    let offsets = each(&produce(&http, "t", &"{}".repeat(2500)), "offset");
    assert_eq!(offsets, Vec::from_iter(2..2502));
    http.fail(
        &format!("POST {}/topics/t/records", cluster_path(&http)),
        NO_BODY,
        422,
    );
    wait_for_metric(&http, "ottla_gateway_buffer_bytes", |it| it == 0.0);
}

fn version_3_finds_schemas_by_subject_and_strategy() {
    let (_broker, http, kafka) = start();
    kafka.create("t", 1, &[("ottla.value.schema.validation", "full")]);
    let text = r#"{"type":"record","name":"A","fields":[{"name":"n","type":"int"}]}"#;
    let other = http.register("other", &avro_record("B", &[]));
    let values = [
        json!({"data": {"n": 0}}),
        json!({"type": "AVRO", "schema": text, "data": {"n": 1}}),
        json!({"data": {"n": 2}}),
        json!({"schema_version": 1, "data": {"n": 3}}),
        json!({"schema_version": 1, "data": {"n": "text"}}),
        json!({"schema_id": other, "data": {}}),
        json!({"type": "AVRO", "schema": "\"int\"", "data": 1}),
    ];
    let results = produce(&http, "t", &lines(&values.map(|it| json!({"value": it}))));
    assert_eq!(
        each(&results, "error_code"),
        [42207, 200, 200, 200, 400, 42207, 42207]
    );
    assert_eq!(
        results[2]["value"],
        json!({"type": "AVRO", "subject": "t-value", "schema_id": other + 1, "schema_version": 1, "size": 6})
    );
    let read = in_format(&http, "avro").get("/topics/t/partitions/0/records");
    assert_eq!(each(&read, "value"), [1, 2, 3].map(|it| json!({"n": it})));

    let value = json!({"value": {"type": "AVRO", "schema": text, "subject_name_strategy": "TOPIC_RECORD_NAME", "data": {"n": 1}}});
    kafka.create("u", 1, &[]);
    assert_eq!(
        produce(&http, "u", &value.to_string())[0]["value"]["subject"],
        "u-A"
    );
    // The topic's own validation still applies.
    let unchecked = json!({"value": {"subject": "other", "data": {}}});
    assert_eq!(
        produce(&http, "t", &unchecked.to_string())[0]["error_code"],
        40002
    );
}

fn version_3_answers_a_stream_while_it_is_open() {
    let (_broker, http, kafka) = start();
    kafka.create("t", 1, &[]);
    let mut stream = TcpStream::connect(&http.address).unwrap();
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    let mut lines = BufReader::new(stream.try_clone().unwrap())
        .lines()
        .map(Result::unwrap);
    let path = format!("{}/topics/t/records", cluster_path(&http));
    write!(stream, "POST {path} HTTP/1.1\r\nHost: {}\r\nTransfer-Encoding: chunked\r\nExpect: 100-continue\r\n\r\n", http.address).unwrap();
    assert_eq!(lines.next().unwrap(), "HTTP/1.1 100 Continue");
    for offset in 0..3 {
        for piece in [r#"{"value": {"type": "STR"#, r#"ING", "data": "}"}}"#] {
            write!(stream, "{:x}\r\n{piece}\r\n", piece.len()).unwrap();
        }
        let result: Value =
            serde_json::from_str(&lines.find(|it| it.starts_with('{')).unwrap()).unwrap();
        assert_eq!(result["offset"], offset, "{result}");
    }
    write!(stream, "0\r\n\r\n").unwrap();
    assert_eq!(lines.find(|it| !it.is_empty()).unwrap(), "0");
    assert_eq!(kafka.read("t").len(), 3);
}
