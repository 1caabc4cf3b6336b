//! Requests to the schema registry and the gateway that exceed a limit.

use std::io::{Read, Write};
use std::net::TcpStream;

use ottla_tests::registry::RegistryClient;
use serde_json::{Value, json};

use crate::product::common::job_broker::JobBroker;

const REGISTER: &str = "POST /subjects/s/versions";

fn expect_rejected(broker: &JobBroker, body: &Value, code: u32, text: &str) {
    let message = RegistryClient::of(&broker.0).fail(REGISTER, body, code);
    assert!(message.contains(text), "{message}");
}

fn expect_invalid(broker: &JobBroker, language: &str, schema: &str, text: &str) {
    expect_rejected(
        broker,
        &json!({"schemaType": language, "schema": schema}),
        42201,
        text,
    );
}

fn nested(open: &str, inner: &str, close: &str, levels: usize) -> String {
    [&open.repeat(levels), inner, &close.repeat(levels)].concat()
}

pub(super) fn body_size(broker: &JobBroker) {
    let mut socket = TcpStream::connect(RegistryClient::of(&broker.0).address).unwrap();
    let head = format!(
        "content-type: application/json\r\ncontent-length: {}",
        (16 << 20) + 1
    );
    write!(
        socket,
        "{REGISTER} HTTP/1.1\r\nhost: localhost\r\n{head}\r\n\r\n"
    )
    .unwrap();
    let mut status = [0; 12];
    socket.read_exact(&mut status).unwrap();
    assert_eq!(&status, b"HTTP/1.1 413");
}

pub(super) fn request_elements(broker: &JobBroker) {
    let body = json!({"schema": "\"int\"", "other": vec![0; 50_000]});
    let response = RegistryClient::of(&broker.0).send(REGISTER, &body);
    assert!(
        response.status == 422 && response.body.contains("limit of 50000"),
        "{response:?}"
    );
}

pub(super) fn subject_name(broker: &JobBroker) {
    let line = format!("POST /subjects/{}/versions", "s".repeat(1001));
    RegistryClient::of(&broker.0).fail(&line, &json!({"schema": "\"int\""}), 42208);
}

pub(super) fn schema_size(broker: &JobBroker) {
    let schema = json!({"type": "int", "doc": "x".repeat(1 << 20)}).to_string();
    expect_rejected(
        broker,
        &json!({"schema": schema}),
        42209,
        "ottla.schema.bytes.max",
    );
}

pub(super) fn references(broker: &JobBroker) {
    RegistryClient::of(&broker.0).register("other", &json!({"schemaType": "JSON", "schema": "{}"}));
    let all =
        (0..501).map(|it| json!({"name": format!("{it}.json"), "subject": "other", "version": 1}));
    let body = json!({"schemaType": "JSON", "schema": "{}", "references": Vec::from_iter(all)});
    expect_rejected(broker, &body, 42201, "limit of 500");
}

pub(super) fn schema_elements(broker: &JobBroker) {
    let schema = json!({"type": "int", "examples": vec![json!({"a": 1}); 120_000]});
    expect_invalid(broker, "AVRO", &schema.to_string(), "too many elements");
}

pub(super) fn declarations(broker: &JobBroker) {
    let messages = (0..20_000).map(|it| format!("message M{it} {{ optional int32 a = 1; }}"));
    expect_invalid(
        broker,
        "PROTOBUF",
        &String::from_iter(messages),
        "limit of 256 MiB",
    );
}

pub(super) fn nesting(broker: &JobBroker) {
    let arrays = |items, levels| nested(r#"{"type":"array","items":"#, items, "}", levels);
    expect_invalid(broker, "AVRO", &arrays("\"int\"", 257), "256");
    expect_invalid(broker, "JSON", &arrays("{}", 101), "100");
    expect_invalid(
        broker,
        "PROTOBUF",
        &nested("message M {", "", "}", 32),
        "recursion limit for nested messages",
    );
}

pub(super) fn patterns(broker: &JobBroker) {
    let many = Vec::from_iter((0..1001).map(|it| json!({"pattern": format!("a{it}")})));
    expect_invalid(broker, "JSON", &json!({"allOf": many}).to_string(), "1000");
    expect_invalid(
        broker,
        "JSON",
        &json!({"pattern": "a".repeat(4097)}).to_string(),
        "4096",
    );
}

fn expect_unproduced(broker: &JobBroker, records: &str, status: u16, text: &str) {
    let gateway =
        RegistryClient::of(&broker.0).with("Content-Type: application/vnd.kafka.json.v2+json");
    let body = format!(r#"{{"records": [{records}]}}"#);
    let response = gateway
        .try_send("POST /topics/in", body.as_bytes())
        .unwrap();
    assert!(
        response.status == status && response.body.contains(text),
        "{response:?}"
    );
}

pub(super) fn produced_records(broker: &JobBroker) {
    expect_unproduced(
        broker,
        &vec![r#"{"value": 1}"#; 10_001].join(","),
        413,
        "10000",
    );
}

pub(super) fn value_nesting(broker: &JobBroker) {
    let record = format!(r#"{{"value": {}}}"#, nested("[", "", "]", 257));
    expect_unproduced(broker, &record, 422, "256");
}
