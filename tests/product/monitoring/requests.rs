//! The log of slow requests, and spans at a collector.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::time::Duration;

use ottla_tests::metrics_page::metric;
use ottla_tests::wait::until;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Suite};
use serde_json::Value;

use crate::product::monitoring::ottla;

const WITHIN: Duration = Duration::from_secs(60);

pub(crate) fn add(suite: &mut Suite) {
    suite
        .case("slow_requests_are_logged_with_their_client_as_text", slow)
        .case(
            "spans_reach_the_collector_and_are_dropped_while_it_is_away",
            traces,
        );
}

fn start(settings: &[(&str, &str)]) -> BrokerProcess {
    let settings = settings
        .iter()
        .fold(BrokerSettings::quick(), |all, (key, value)| {
            all.with(key, value)
        });
    BrokerProcess::start(BrokerKind::Ottla, settings).expect("it starts")
}

fn slow(_: &BrokerProcess) {
    let broker = start(&[("ottla.slow.request.ms", "1")]);
    let hostile = format!("client.id=two\nlines{}", "x".repeat(500));
    ottla(&broker.bootstrap(), "topic create t --partitions 50")
        .args(["-X", &hostile])
        .succeed();
    let line = until("it is logged", WITHIN, || {
        let log = broker.log();
        log.lines()
            .find(|it| it.contains("A request was slow") && it.contains("CreateTopics"))
            .map(str::to_owned)
    });
    assert!(
        line.contains("linesxxx") && line.contains("User:ANONYMOUS") && line.len() < 500,
        "{line}"
    );
    assert!(metric(&broker, "ottla_slow_requests_total").is_ok_and(|count| count >= 1.0));
}

/// Answers one request as a collector; returns its head and its body.
fn collect(listener: &TcpListener) -> (String, Value) {
    let (stream, _) = until("the broker connects", WITHIN, || listener.accept().ok());
    let (mut reader, mut head) = (BufReader::new(stream), String::new());
    while !head.ends_with("\r\n\r\n") {
        assert_ne!(reader.read_line(&mut head).expect("a head"), 0);
    }
    let length = head
        .lines()
        .find_map(|it| it.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.expect("a length")];
    reader.read_exact(&mut body).expect("a body");
    reader
        .get_mut()
        .write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{}")
        .expect("an answer");
    (head, serde_json::from_slice(&body).expect("JSON"))
}

fn traces(_: &BrokerProcess) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    listener.set_nonblocking(true).expect("it is a socket");
    let endpoint = format!(
        "http://{}/v1/traces",
        listener.local_addr().expect("an address")
    );
    let broker = start(&[
        ("ottla.traces.endpoint", &endpoint),
        ("ottla.traces.sample.ratio", "1"),
    ]);
    let produce = || {
        ottla(&broker.bootstrap(), "produce t")
            .stdin("secret value\n")
            .succeed()
    };
    ottla(&broker.bootstrap(), "topic create t").succeed();
    produce();
    let span = until("the span arrives", WITHIN, || {
        let (head, body) = collect(&listener);
        assert!(
            head.starts_with("POST /v1/traces ") && head.contains("application/json"),
            "{head}"
        );
        assert!(!body.to_string().contains("secret"));
        body["resourceSpans"][0]["scopeSpans"][0]["spans"]
            .as_array()?
            .iter()
            .find(|it| it["name"] == "Produce")
            .cloned()
    });
    let text = |field: &str| span[field].as_str().expect("a string");
    assert_eq!((text("traceId").len(), text("spanId").len()), (32, 16));
    assert!(
        text("startTimeUnixNano") < text("endTimeUnixNano"),
        "{span}"
    );

    drop(listener);
    until("spans are dropped", WITHIN, || {
        produce();
        metric(&broker, "ottla_traces_dropped_spans_total")
            .ok()
            .filter(|count| *count > 20.0)
    });
    assert_eq!(
        broker.log().matches("Could not export trace spans").count(),
        1
    );
}
