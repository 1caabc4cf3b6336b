//! CloudEvents in their three modes.

use ottla_protocol::records::Record;
use ottla_tests::registry::RegistryClient;
use ottla_tests::{Suite, standalone_cases};
use serde_json::{Value, json};

use crate::product::gateway::run::{HttpConsumer, NO_BODY, each, start};

const STRUCTURED: &str = "Content-Type: application/cloudevents+json; charset=utf-8";
const BATCHED: &str = "Content-Type: application/cloudevents-batch+json";
const AS_EVENTS: &str = "Accept: application/cloudevents-batch+json";
const READ: &str = "/topics/t/partitions/0/records";

fn event(more: Value) -> Value {
    let mut event = json!({"specversion": "1.0", "id": "1", "source": "/shop", "type": "sold"});
    for (name, value) in more.as_object().into_iter().flatten() {
        event[name] = value.clone();
    }
    event
}

fn binary(http: &RegistryClient) -> RegistryClient {
    http.with("ce-specversion: 1.0\r\nCE-ID: 1\r\nce-source: /shop\r\nce-type: sold")
}

fn headers(record: &Record) -> Vec<String> {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let headers = record.headers.iter();
    let headers = headers.map(|it| [text(&it.key), text(it.value.as_deref().unwrap_or(b"?"))]);
    headers.map(|it| it.join("=")).collect()
}

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        structured_and_batched_events_are_stored_as_structured_records,
        binary_events_are_stored_with_headers_and_read_as_structured_ones,
        what_is_no_event_is_rejected_and_a_batch_is_confirmed_only_as_a_whole,
    );
}

fn structured_and_batched_events_are_stored_as_structured_records() {
    let (_broker, http, kafka) = start();
    let events = json!([
        event(json!({"partitionkey": "k", "rank": 7, "data": {"price": 3}})),
        event(json!({"id": "2", "time": "2020-01-02T03:04:05Z", "data_base64": "AP8="})),
        event(json!({"id": "3"})),
    ]);
    http.with(STRUCTURED).succeed("POST /topics/t", &events[0]);
    let report = http
        .with(BATCHED)
        .succeed("POST /topics/t", &json!([events[1], events[2]]));
    assert_eq!(each(&report["offsets"], "offset"), [1, 2]);
    http.with(BATCHED).succeed("POST /topics/t", &json!([]));
    let first = &kafka.read("t")[0];
    assert_eq!(
        headers(first),
        ["content-type=application/cloudevents+json"]
    );
    assert_eq!(first.key.as_deref(), Some(&b"k"[..]));
    let value: Value = serde_json::from_slice(first.value.as_ref().unwrap()).unwrap();
    assert_eq!(value, events[0]);
    assert_eq!(http.with(AS_EVENTS).get(READ), events);
    let consumer = HttpConsumer::new(&http, "g", &json!({"format": "cloudevents"}));
    assert_eq!(consumer.subscribed("t").records(3), events);
}

fn binary_events_are_stored_with_headers_and_read_as_structured_ones() {
    let (_broker, http, kafka) = start();
    let cases: [(_, &[u8], _); 4] = [
        ("application/json", b"[1, 2]", json!({"data": [1, 2]})),
        ("text/plain", b"hello", json!({"data": "hello"})),
        ("image/png", b"\0\xff", json!({"data_base64": "AP8="})),
        ("text/plain", b"", json!({})),
    ];
    let mut expected = Vec::new();
    for (media_type, data, mut more) in cases {
        let sender = binary(&http).with(&format!(
            "ce-subject: 5%20%E2%82%AC\r\nContent-Type: {media_type}"
        ));
        assert_eq!(sender.try_send("POST /topics/t", data).unwrap().status, 200);
        (more["subject"], more["datacontenttype"]) = (json!("5 €"), json!(media_type));
        expected.push(event(more));
    }
    let records = kafka.read("t");
    assert_eq!(
        headers(&records[0]).join(","),
        "content-type=application/json,ce_id=1,ce_source=/shop,ce_specversion=1.0,ce_subject=5 €,ce_type=sold"
    );
    assert_eq!(records[0].value.as_deref(), Some(&b"[1, 2]"[..]));
    assert_eq!(records[3].value, None);
    kafka.write_value("t", b"{}");
    assert_eq!(http.with(AS_EVENTS).get(READ), json!(expected));
    http.with(AS_EVENTS)
        .fail(&format!("GET {READ}?offset=4"), NO_BODY, 40601);
}

fn what_is_no_event_is_rejected_and_a_batch_is_confirmed_only_as_a_whole() {
    let (_broker, http, kafka) = start();
    kafka.create("t", 1, &[("max.message.bytes", "1000")]);
    for more in [
        json!({"id": null}),
        json!({"id": 1}),
        json!({"source": ""}),
        json!({"specversion": "0.3"}),
        json!({"time": "yesterday"}),
        json!({"Upper": "a"}),
        json!({"nested": {}}),
        json!({"data": 1, "data_base64": "AA=="}),
        json!({"data_base64": "?"}),
    ] {
        let batch = json!([event(json!({})), event(more)]);
        http.with(STRUCTURED).fail("POST /topics/t", &batch[1], 422);
        http.with(BATCHED).fail("POST /topics/t", &batch, 422);
    }
    for header in [
        "ce-id: 2",
        "ce-subject: %ff",
        "ce-a_b: c",
        "ce-datacontenttype: a/b",
    ] {
        binary(&http)
            .with(header)
            .fail("POST /topics/t", NO_BODY, 422);
    }
    http.with("ce-id: 1").fail("POST /topics/t", NO_BODY, 422);
    let avro = http.with("Content-Type: application/cloudevents+avro");
    avro.fail("POST /topics/t", NO_BODY, 415);
    assert_eq!(kafka.read("t"), []);

    let batch = json!([event(json!({})), event(json!({"data": "l".repeat(2000)}))]);
    let response = http.with(BATCHED).send("POST /topics/t", &batch);
    let offsets = each(&response.json()["offsets"], "offset");
    assert_eq!((response.status, json!(offsets)), (413, json!([0, null])));
}
