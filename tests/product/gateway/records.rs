//! Topics, and writing and reading records without schemas and consumers.

use ottla_client::ProducerRecord;
use ottla_tests::transactional::TestTransactionalProducer;
use ottla_tests::{Suite, standalone_cases};
use serde_json::{Value, json};

use crate::product::gateway::run::{
    NO_BODY, each, in_format, post, settings, start, start_with, wait_for_metric, with_values,
};

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        topics_partitions_and_brokers_are_described,
        what_is_posted_is_read_by_a_kafka_client_and_the_reverse,
        a_record_goes_to_its_partition_or_to_that_of_its_key,
        a_bad_request_writes_nothing,
        only_what_the_broker_has_taken_is_acknowledged,
        a_read_ends_at_max_bytes_or_waits_for_a_record,
        aborted_records_and_markers_are_passed_over,
    );
}

fn topics_partitions_and_brokers_are_described() {
    let (_broker, http, kafka) = start();
    kafka.create("orders", 2, &[("retention.ms", "123456789")]);
    post(&http, "orders/partitions/1", [1, 2]);
    let id = http.get("/brokers")["brokers"][0].clone();
    let replicas = json!([{"broker": id, "leader": true, "in_sync": true}]);
    let partition = |number| json!({"partition": number, "leader": id, "replicas": replicas});
    assert_eq!(http.get("/topics"), json!(["orders"]));
    let topic = http.get("/topics/orders");
    assert_eq!(topic["name"], "orders");
    assert_eq!(topic["configs"]["retention.ms"], "123456789");
    assert_eq!(topic["partitions"], json!([partition(0), partition(1)]));
    assert_eq!(http.get("/topics/orders/partitions/"), topic["partitions"]);
    assert_eq!(http.get("/topics/orders/partitions/1"), partition(1));
    assert_eq!(
        http.get("/topics/orders/partitions/1/offsets"),
        json!({"beginning_offset": 0, "end_offset": 2})
    );
    let head = http.send("GET /topics", NO_BODY).head;
    assert!(head.contains("content-type: application/vnd.kafka.v2+json"));
    for (line, code) in [
        ("GET /topics/none", 40401),
        ("GET /topics/a%2Fb%00/partitions", 40401),
        ("GET /topics/none/partitions/0/records", 40401),
        ("GET /topics/orders/partitions/2", 40402),
        ("GET /topics/orders/partitions/-1/offsets", 40402),
        ("GET /topics/orders/partitions/x/records", 40402),
        ("GET /topics/%ff", 400),
        ("GET /topics?limit=1", 400),
        ("DELETE /topics/orders", 405),
    ] {
        http.fail(line, NO_BODY, code);
    }
}

fn what_is_posted_is_read_by_a_kafka_client_and_the_reverse() {
    let (_broker, http, kafka) = start();
    let (json, binary) = (in_format(&http, "json"), in_format(&http, "binary"));
    let body = r#"{"records": [{"key": "k", "value": {"b": 1.10, "a": 123456789012345678901}}, {"value": null}]}"#;
    let response = json.try_send("POST /topics/new", body.as_bytes()).unwrap();
    let written = |at| json!({"partition": 0, "offset": at, "error_code": null, "error": null});
    assert_eq!(
        response.json(),
        json!({"offsets": [written(0), written(1)], "key_schema_id": null, "value_schema_id": null})
    );
    let body = json!({"records": [{"key": "", "value": "AP8="}]});
    binary.succeed("POST /topics/new/partitions/0", &body);
    let exact = r#"{"b":1.10,"a":123456789012345678901}"#;
    let records = kafka.read("new");
    let parts = records
        .iter()
        .map(|it| (it.key.as_deref(), it.value.as_deref()));
    assert_eq!(
        Vec::from_iter(parts),
        [
            (Some(&b"\"k\""[..]), Some(exact.as_bytes())),
            (None, None),
            (Some(b""), Some(b"\0\xff"))
        ]
    );
    assert!(records[0].timestamp > 0);

    kafka.write(ProducerRecord {
        topic: "new",
        key: Some(b"plain"),
        value: Some(b"[1, 2]"),
        ..ProducerRecord::default()
    });
    let path = "/topics/new/partitions/0/records";
    assert_eq!(
        json.get(&format!("{path}?offset=3")),
        json!([{"topic": "new", "key": "plain", "value": [1, 2], "partition": 0, "offset": 3}])
    );
    assert_eq!(http.get(&format!("{path}?offset=2"))[0]["value"], "AP8=");

    // The record at offset 2 is no JSON.
    let page = json.send(&format!("GET {path}"), NO_BODY);
    assert!(page.body.contains(exact) && page.head.contains("ottla-next-offset: 2"));
    let rejected = json.send(&format!("GET {path}?offset=2"), NO_BODY).json();
    assert_eq!([&rejected["error_code"], &rejected["offset"]], [40601, 2]);
}

fn a_record_goes_to_its_partition_or_to_that_of_its_key() {
    let (_broker, http, kafka) = start();
    kafka.create("t", 5, &[]);
    let keys = ["1", "22", "333", "4444", "55555"];
    let records = keys.map(|it| json!({"key": it.parse::<i32>().unwrap()}));
    let json = in_format(&http, "json");
    let report = json.succeed("POST /topics/t", &json!({"records": records}));
    let by_kafka = keys.map(|key| {
        kafka.write(ProducerRecord {
            topic: "t",
            key: Some(key.as_bytes()),
            ..ProducerRecord::default()
        })
    });
    assert_eq!(each(&report["offsets"], "partition"), by_kafka);
    let records = json!({"records": [{"key": 1, "partition": 4}, {"partition": "2"}, {}, {}]});
    let report = json.succeed("POST /topics/t", &records);
    let partitions = each(&report["offsets"], "partition");
    assert_eq!(partitions[..2], [4, 2]);
    assert_eq!(partitions[2], partitions[3]);
}

fn a_bad_request_writes_nothing() {
    let (_broker, http, kafka) = start_with(settings().with("auto.create.topics.enable", "false"));
    kafka.create("t", 1, &[]);
    let deep = format!(
        r#"{{"records":[{{"value":{}{}}}]}}"#,
        "[".repeat(9999),
        "]".repeat(9999)
    );
    let many = format!(r#"{{"records":[{}{{}}]}}"#, "{},".repeat(10_000));
    for (format, body, code) in [
        ("json", "", 400),
        ("json", r#"{"records":[{}]"#, 400),
        ("json", "[]", 422),
        ("json", r#"{"records":[]}"#, 422),
        ("json", r#"{"records":[{},1]}"#, 422),
        ("json", r#"{"records":[{"value":1,"value":2}]}"#, 422),
        ("json", r#"{"records":[{"headers":[]}]}"#, 422),
        ("json", r#"{"records":[{}],"schema_id":1}"#, 422),
        ("json", r#"{"records":[{},{"partition":1}]}"#, 40402),
        ("json", r#"{"records":[{"partition":0.5}]}"#, 422),
        ("json", &deep, 422),
        ("json", &many, 413),
        (
            "binary",
            r#"{"records":[{"value":"AA=="},{"value":"?"}]}"#,
            400,
        ),
        ("binary", r#"{"records":[{"key":1}]}"#, 400),
        ("xml", r#"{"records":[{}]}"#, 415),
    ] {
        let response = in_format(&http, format).try_send("POST /topics/t", body.as_bytes());
        assert_eq!(response.unwrap().json()["error_code"], code, "{body:.80}");
    }
    let (json, one) = (in_format(&http, "json"), with_values([1]));
    http.fail("POST /topics/t", &one, 415);
    json.fail("POST /topics/none", &one, 40401);
    json.fail("POST /topics/t/partitions/1", &one, 40402);
    json.fail(
        "POST /topics/t/partitions/0",
        &json!({"records": [{"partition": 1}]}),
        422,
    );
    assert_eq!(kafka.read("t"), []);
}

fn only_what_the_broker_has_taken_is_acknowledged() {
    let (_broker, http, kafka) = start();
    kafka.create("t", 1, &[("max.message.bytes", "1000")]);
    let (json, small, large) = (in_format(&http, "json"), "s".repeat(400), "l".repeat(2000));
    let values = [&*small, &small, &small, &large, &small];
    let report = json.succeed("POST /topics/t", &with_values(values));
    let (offsets, codes) = (
        json!([0, 1, 2, null, null]),
        json!([null, null, null, 50002, 50002]),
    );
    assert_eq!(Value::from(each(&report["offsets"], "offset")), offsets);
    assert_eq!(Value::from(each(&report["offsets"], "error_code")), codes);
    json.fail("POST /topics/t", &with_values([large]), 413);
    assert_eq!(kafka.read("t").len(), 3);
    wait_for_metric(&http, "ottla_gateway_produced_records_total", |it| {
        it == 3.0
    });

    kafka.create("checked", 1, &[("ottla.value.schema.validation", "id")]);
    let why = json.fail("POST /topics/checked", &with_values([1]), 40002);
    assert!(why.contains("the value has no schema ID"), "{why}");
    json.fail("POST /topics/no%20name", &with_values([1]), 40401);
}

fn a_read_ends_at_max_bytes_or_waits_for_a_record() {
    let (_broker, http, _kafka) = start();
    post(&http, "t", [10, 11, 12, 13]);
    let json = in_format(&http, "json");
    let line = |query: &str| format!("GET /topics/t/partitions/0/records?{query}");
    let values = |query: &str| each(&json.succeed(&line(query), NO_BODY), "value");
    assert_eq!(values("offset=1&max_bytes=5&timeout=0"), [11, 12]);
    assert_eq!(values("max_bytes=0"), [10]);
    assert!(values("offset=4&timeout=10").is_empty());
    std::thread::scope(|scope| {
        let waiting = scope.spawn(|| values("offset=4&timeout=30000"));
        wait_for_metric(&http, "ottla_gateway_reads", |it| it == 1.0);
        post(&http, "t", [14]);
        assert_eq!(waiting.join().unwrap(), [14]);
    });
    for (query, code) in [
        ("offset=99", 40002),
        ("offset=-2", 400),
        ("timeout=soon", 400),
        ("isolation.level=none", 400),
    ] {
        json.fail(&line(query), NO_BODY, code);
    }
    http.with("Accept: text/html")
        .fail(&line(""), NO_BODY, 40601);
}

fn aborted_records_and_markers_are_passed_over() {
    let (_broker, http, kafka) =
        start_with(settings().with("transaction.state.log.num.partitions", "1"));
    kafka.create("t", 1, &[]);
    kafka.runtime.block_on(async {
        let mut producer = TestTransactionalProducer::begin(&kafka.client, "x", "t", 0).await;
        producer.write(1, b"1").await;
        producer.end(false).await;
    });
    post(&http, "t", [2]);
    let (json, path) = (in_format(&http, "json"), "/topics/t/partitions/0/records");
    assert_eq!(
        json.get(&format!("{path}?isolation.level=read_uncommitted"))[0]["value"],
        1
    );
    let committed = format!("{path}?timeout=30000&max_bytes=1");
    assert_eq!(each(&json.get(&committed), "value"), [2]);
}
