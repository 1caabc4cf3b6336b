//! The HTTP port: the gateway, the schema registry, the console and the metrics.

use std::io::{Read, Write};
use std::net::TcpStream;

use serde_json::{Value, json};

use crate::broker::Broker;
use crate::command::TIMEOUT;

const JSON_RECORDS: &str = "application/vnd.kafka.json.v2+json";

#[test]
fn a_record_from_the_gateway_appears_in_the_console_and_the_metrics() {
    let broker = Broker::start();
    let records = json!({"records": [{"key": "ann", "value": {"price": 3}}]});
    let written = request(
        &broker,
        "POST /topics/orders",
        JSON_RECORDS,
        &records.to_string(),
    );
    let written: Value = serde_json::from_str(&written).unwrap();
    assert_eq!(written["offsets"][0]["offset"], 0);
    assert_eq!(broker.consume("orders"), "{\"price\":3}\n");

    let read = "GET /topics/orders/partitions/0/records?offset=0";
    let read: Value = serde_json::from_str(&request(&broker, read, JSON_RECORDS, "")).unwrap();
    assert_eq!(read[0]["value"], json!({"price": 3}));
    assert!(request(&broker, "GET /ui/topics", "text/html", "").contains("orders"));
    assert!(request(&broker, "GET /metrics", "text/plain", "").contains("topic=\"orders\""));
}

#[test]
fn a_topic_accepts_only_records_of_its_schema() {
    let broker = Broker::start();
    let with_registry = |line: &str| broker.ottla(&format!("{line} --registry {}", broker.http));
    let schema =
        json!({"type": "record", "name": "Name", "fields": [{"name": "first", "type": "string"}]});
    let register = with_registry("schema register names-value - --type avro");
    register.stdin(schema.to_string()).succeed();
    broker
        .ottla("topic create names --config ottla.value.schema.validation=full")
        .succeed();

    let rejected = broker.ottla("produce names --value text").run();
    assert!(
        !rejected.succeeded && rejected.stderr.contains("schema"),
        "{}",
        rejected.stderr
    );
    let record = r#"{"first":"Ann"}"#;
    with_registry("produce names --encode")
        .stdin(record)
        .succeed();
    let consume = with_registry("consume names --from earliest --exit-at-end --decode");
    assert_eq!(consume.succeed().lines(), [record]);
}

/// Returns the body of a response with status 200. With HTTP/1.0, the body ends with the connection and has no chunks.
fn request(broker: &Broker, method_and_path: &str, media_type: &str, body: &str) -> String {
    let mut stream = TcpStream::connect(broker.http).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    let request = format!(
        "{method_and_path} HTTP/1.0\r\nHost: {}\r\nAccept: {media_type}\r\nContent-Type: {media_type}\r\n\
         Content-Length: {}\r\n\r\n{body}",
        broker.http,
        body.len()
    );
    stream.write_all(request.as_bytes()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    assert_eq!(response.split(' ').nth(1), Some("200"), "{response}");
    response.split_once("\r\n\r\n").unwrap().1.to_owned()
}
