//! `ottla perf`: checks that it measures the requested load, not how fast anything is.

use std::time::{Duration, Instant};

use ottla_tests::{BrokerProcess, Suite};

use crate::product::common::run::{expect_usage_error, json_lines, ottla};

pub(crate) fn add(suite: &mut Suite) {
    suite
        .case(
            "perf_consumes_what_perf_has_produced",
            produced_and_consumed,
        )
        .case("perf_limits_its_rate", paced)
        .case("perf_measures_end_to_end_latency", end_to_end);
}

fn produced_and_consumed(broker: &BrokerProcess) {
    let load = [
        "perf",
        "produce",
        "--topic",
        "perf-load",
        "--partitions",
        "3",
        "-n",
        "2000",
        "--record-size",
        "100",
        "-z",
        "lz4",
        "--linger-ms",
        "5",
        "--batch-size",
        "4000",
        "--json",
    ];
    let output = ottla(broker, &load).succeed();
    let summary = &json_lines(&output)[0];
    assert_eq!(
        (&summary["records"], &summary["bytes"]),
        (&2000.into(), &200_000.into())
    );
    assert!(summary["latency_ms"]["p99.9"].as_f64() <= summary["latency_ms"]["max"].as_f64());
    let described = ottla(broker, &["topic", "describe", "perf-load", "--json"]).succeed();
    assert_eq!(
        json_lines(&described)[0]["partitions"]
            .as_array()
            .expect("a topic has partitions")
            .len(),
        3
    );

    let read = ["perf", "consume", "--topic", "perf-load", "-n", "2000"];
    ottla(broker, &read).succeed().expect_text("2000 records");
    let more = [
        "perf",
        "consume",
        "--topic",
        "perf-load",
        "-n",
        "2001",
        "--timeout",
        "500ms",
    ];
    let rejected = ottla(broker, &more).fail();
    assert!(rejected.stderr.contains("only 2000 of 2001"), "{rejected}");
}

fn paced(broker: &BrokerProcess) {
    let started = Instant::now();
    let load = [
        "perf",
        "produce",
        "--topic",
        "perf-paced",
        "-n",
        "101",
        "--rate",
        "100",
        "--acks",
        "1",
    ];
    ottla(broker, &load)
        .succeed()
        .expect_text("101 records")
        .expect_text("p99.9");
    // The last record is due a second after the first.
    assert!(started.elapsed() >= Duration::from_secs(1));
}

fn end_to_end(broker: &BrokerProcess) {
    let load = [
        "perf", "e2e", "--topic", "perf-e2e", "-n", "200", "--rate", "1000", "--json",
    ];
    for _ in 0..2 {
        let output = ottla(broker, &load).succeed();
        assert_eq!(json_lines(&output)[0]["records"], 200);
    }
    expect_usage_error(
        ottla(broker, &["perf", "e2e", "--record-size", "8"]),
        "at least 16",
    );
}
