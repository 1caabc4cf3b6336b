//! Clients that want too much, read slowly or go away.

use std::io::{Read, Write};
use std::net::TcpStream;

use ottla_tests::registry::RegistryClient;
use ottla_tests::{Suite, standalone_cases};
use serde_json::json;

use crate::product::gateway::run::{
    HttpConsumer, NO_BODY, PATIENCE, in_format, post, settings, start, start_with, wait_for_metric,
    with_values,
};

/// Sends a request, and does not read the response.
pub(super) fn begin(http: &RegistryClient, line: &str, headers: &str) -> TcpStream {
    let mut stream = TcpStream::connect(&http.address).expect("the port is open");
    let head = format!("{line} HTTP/1.1\r\nHost: {}\r\n{headers}\r\n", http.address);
    stream.write_all(head.as_bytes()).expect("it is taken");
    stream
        .set_read_timeout(Some(PATIENCE))
        .expect("it is not 0");
    stream
}

fn status(stream: &mut TcpStream) -> String {
    let mut beginning = [0; 12];
    stream.read_exact(&mut beginning).expect("it is answered");
    String::from_utf8_lossy(&beginning[9..]).into_owned()
}

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        consumers_are_limited_and_name_the_advertised_url,
        waiting_reads_are_limited_and_end_with_their_clients,
        a_slow_reader_holds_its_response_until_it_goes_and_a_huge_body_is_not_read,
    );
}

fn consumers_are_limited_and_name_the_advertised_url() {
    let settings = settings()
        .with("ottla.gateway.consumers.max", "1")
        .with("ottla.gateway.advertised.url", "https://one.example/kafka/");
    let (_broker, http, _kafka) = start_with(settings);
    assert_eq!(
        http.succeed("POST /consumers/g", &json!({"name": "a"})),
        json!({"instance_id": "a", "base_uri": "https://one.example/kafka/consumers/g/instances/a"})
    );
    wait_for_metric(&http, "ottla_gateway_consumers", |it| it == 1.0);
    let why = http.fail("POST /consumers/g", NO_BODY, 503);
    assert!(why.contains("ottla.gateway.consumers.max=1"), "{why}");
    assert_eq!(
        http.send("DELETE /consumers/g/instances/a", NO_BODY).status,
        204
    );
    http.succeed("POST /consumers/g", NO_BODY);
}

fn waiting_reads_are_limited_and_end_with_their_clients() {
    let (_broker, http, kafka) = start();
    kafka.create("t", 1, &[("ottla.key.index", "latest")]);
    let consumer = HttpConsumer::new(&http, "g", NO_BODY).subscribed("t");
    consumer.wait_for_partitions(1);
    let line = "GET /topics/t/partitions/0/records?timeout=30000";
    let mut waiting = Vec::from_iter((1..256).map(|_| begin(&http, line, "")));
    waiting.push(begin(
        &http,
        &consumer.line("GET /records?timeout=30000"),
        "",
    ));
    wait_for_metric(&http, "ottla_gateway_reads", |it| it == 256.0);
    http.fail(line, NO_BODY, 503);
    http.get("/topics/t/lookup?key=k");
    kafka.write_value("other", b"1");
    assert_eq!(consumer.partitions(), [0]);
    drop(waiting);
    wait_for_metric(&http, "ottla_gateway_reads", |it| it == 0.0);
    post(&http, "t", [1]);
    assert_eq!(consumer.values(1), [1]);
}

fn a_slow_reader_holds_its_response_until_it_goes_and_a_huge_body_is_not_read() {
    let (_broker, http, kafka) = start();
    kafka.create("t", 1, &[("max.message.bytes", "20000000")]);
    // More than the sockets hold.
    let large = with_values(["x".repeat(12 << 20)]);
    in_format(&http, "json").succeed("POST /topics/t", &large);
    let mut slow = begin(&http, "GET /topics/t/partitions/0/records", "");
    assert_eq!(status(&mut slow), "200");
    wait_for_metric(&http, "ottla_gateway_buffer_bytes", |it| it > 16e6);
    kafka.write_value("t", b"1");
    post(&http, "t", [2]);
    drop(slow);
    wait_for_metric(&http, "ottla_gateway_buffer_bytes", |it| it == 0.0);

    let mut huge = begin(&http, "POST /topics/t", "Content-Length: 1000000000\r\n");
    assert_eq!(status(&mut huge), "413");
}
