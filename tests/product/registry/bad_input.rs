//! Bad requests get an answer that names the cause, and disturb nobody else.

use std::io::{Read, Write};
use std::net::TcpStream;

use ottla_tests::BrokerSettings;
use ottla_tests::metrics_page::metric_at;
use ottla_tests::registry::avro_record;
use ottla_tests::{Suite, standalone_cases};
use serde_json::json;

use crate::product::registry::run::{NO_BODY, and, ottla, start, start_with};

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        schemas_that_are_huge_deep_circular_or_elsewhere_are_rejected,
        bodies_are_read_as_people_save_them_or_rejected_with_the_cause,
        a_full_registry_names_its_setting,
        foreign_sites_can_neither_write_nor_read,
        slow_readers_and_writers_hold_little_and_keep_nobody_waiting,
    );
}

fn schemas_that_are_huge_deep_circular_or_elsewhere_are_rejected() {
    let (_broker, registry) = start();
    let nested = |open: &str, close: &str| open.repeat(20_000) + &close.repeat(20_000);
    for (language, text, code) in [
        (
            "AVRO",
            format!(r#"{{"type":"string","doc":"{}"}}"#, "x".repeat(1 << 20)),
            42209,
        ),
        ("AVRO", nested(r#"{"type":"array","items":"#, "}"), 42201),
        ("JSON", nested(r#"{"items":"#, "}"), 42201),
        ("PROTOBUF", nested("message A {", "}"), 42201),
        ("JSON", r##"{"$ref":"#"}"##.to_owned(), 42201),
        (
            "JSON",
            r#"{"$ref":"http://schemas.invalid/a.json"}"#.to_owned(),
            42201,
        ),
        (
            "PROTOBUF",
            r#"syntax = "proto3"; import "Cargo.toml"; message A { workspace w = 1; }"#.to_owned(),
            42201,
        ),
    ] {
        let body = json!({"schemaType": language, "schema": text});
        let message = registry.fail("POST /subjects/a/versions", &body, code);
        assert!(message.len() < 1000, "{message}");
    }
    assert_eq!(registry.get("/subjects"), json!([]));
}

fn bodies_are_read_as_people_save_them_or_rejected_with_the_cause() {
    let (_broker, registry) = start();
    let status = |body: &[u8]| {
        registry
            .try_send("POST /subjects/a/versions", body)
            .unwrap()
            .status
    };
    assert_eq!(
        status(b"\xef\xbb\xbf{\r\n\"schema\": \"\\\"int\\\"\"\r\n}\r\n"),
        200
    );
    assert_eq!(
        [status(b"{\"schema\":"), status(b"\xff\xfe{\0"), status(b"")],
        [400, 400, 422]
    );
    let message = registry.fail(
        "POST /subjects/a/versions",
        &json!({"schema": {"type": "int"}}),
        422,
    );
    assert!(message.contains("expected a string"), "{message}");
    registry.fail("GET /subjects/%ff/versions", NO_BODY, 400);
    let mut stream = TcpStream::connect(&registry.address).unwrap();
    stream
        .write_all(b"POST /subjects/a/versions HTTP/1.0\r\nContent-Length: 99999999\r\n\r\n")
        .unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    assert!(
        response.contains("exceeds the limit of 16777216 bytes"),
        "{response}"
    );
}

fn a_full_registry_names_its_setting() {
    let (_broker, registry) =
        start_with(BrokerSettings::quick().with("ottla.schemas.bytes.max", "600"));
    registry.register("a", &avro_record("A", &[]));
    let message = registry.fail("POST /subjects/b/versions", &avro_record("B", &[]), 42209);
    assert!(message.contains("ottla.schemas.bytes.max=600"), "{message}");
}

fn foreign_sites_can_neither_write_nor_read() {
    let (_broker, registry) =
        start_with(BrokerSettings::quick().with("ottla.http.hosts", "registry.example"));
    let foreign = registry.with("Origin: https://other.example");
    foreign.fail("POST /subjects/a/versions", &avro_record("A", &[]), 40301);
    registry
        .with("Sec-Fetch-Site: cross-site")
        .fail("DELETE /config", NO_BODY, 40301);
    let head = foreign
        .send("GET /subjects/%3Cscript%3E/versions", NO_BODY)
        .head;
    assert!(!head.contains("access-control"), "{head}");
    for header in [
        "content-type: application/vnd.schemaregistry.v1+json",
        "nosniff",
        "default-src 'none'",
    ] {
        assert!(head.contains(header), "{head}");
    }
    let rebound = registry.with("Host: other.example:9680");
    rebound.get("/subjects");
    let message = rebound
        .with("Accept-Language: en")
        .fail("GET /subjects", NO_BODY, 421);
    assert!(message.contains("ottla.http.hosts"), "{message}");
    registry
        .with("Host: registry.example")
        .with("Accept-Language: en")
        .get("/subjects");
}

fn slow_readers_and_writers_hold_little_and_keep_nobody_waiting() {
    let (broker, registry) = start();
    let doc = json!({"metadata": {"properties": {"padding": "x".repeat(500_000)}}});
    for number in 0..40 {
        registry.register(&format!("s{number}"), &and(avro_record("A", &[]), &doc));
    }
    let resident = || metric_at(&registry.address, "process_resident_memory_bytes").unwrap();
    let before = resident();
    let stall = |request: &str| {
        let mut stream = TcpStream::connect(&registry.address).unwrap();
        stream.write_all(request.as_bytes()).unwrap();
        stream
    };
    // Together they ask for 1 GB, and announce 800 MB.
    let mut readers: Vec<_> = (0..50)
        .map(|_| stall("GET /schemas HTTP/1.0\r\n\r\n"))
        .collect();
    let writer = "POST /subjects/a/versions HTTP/1.0\r\nContent-Length: 16000000\r\n\r\n{";
    let _writers: Vec<_> = (0..50).map(|_| stall(writer)).collect();
    readers
        .iter_mut()
        .for_each(|it| it.read_exact(&mut [0; 1]).unwrap());
    registry.register("after", &avro_record("B", &[]));
    ottla("health -b").arg(broker.bootstrap()).succeed();
    assert!(
        resident() - before < 200e6,
        "{before} grew to {}",
        resident()
    );
}
