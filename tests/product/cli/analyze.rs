//! `ottla topic analyze`, and lag in seconds.

use ottla_client::ProducerRecord;
use ottla_platform::clock::{Clock, SystemClock};
use ottla_tests::transactional::TestTransactionalProducer;
use ottla_tests::{BrokerKind, BrokerProcess, Suite};
use serde_json::{Value, json};

use crate::product::common::records::RecordAccess;
use crate::product::common::run::{json_of, ottla_line};

pub(crate) fn add(suite: &mut Suite) {
    suite
        .case(
            "an_analysis_finds_a_hot_key_and_what_compression_would_save",
            hot_key,
        )
        .case(
            "lag_in_seconds_is_the_age_of_the_oldest_record_not_committed",
            seconds,
        )
        .case(
            "an_analysis_compares_the_same_period_in_all_partitions",
            same_period,
        )
        .case("a_subscription_to_client_metrics_has_configs", subscription);
}

fn hot_key(broker: &BrokerProcess) {
    let run = |line: &str| ottla_line(broker, line);
    run("topic create analyzed --partitions 4").succeed();
    run("topic analyze analyzed")
        .succeed()
        .expect_text("has no records");
    run("topic analyze unheard-of")
        .fail()
        .expect_error_text("UNKNOWN_TOPIC");
    let key = |number: usize| {
        if !number.is_multiple_of(4) {
            "hot\u{1b}[2J".to_owned()
        } else {
            number.to_string()
        }
    };
    let keys: Vec<String> = (0..4_000).map(key).collect();
    let records = keys.iter().map(|key| ProducerRecord {
        topic: "analyzed",
        key: Some(key.as_bytes()),
        value: Some(&[b'x'; 200]),
        headers: &[("trace", Some(b"123"))],
        ..ProducerRecord::default()
    });
    RecordAccess::at(&broker.bootstrap()).write(&[], records);
    let found = &json_of(broker, "topic analyze analyzed")[0];
    assert_eq!(
        json!([
            found["records"],
            found["distinct_keys"],
            found["top_keys"][0]["records"]
        ]),
        json!([4_000, 1_001, 3_000])
    );
    assert_eq!(
        json!([found["value_bytes"]["p50"], found["header_bytes"]["max"]]),
        json!([200, 8])
    );
    let checks = found["findings"]
        .as_array()
        .expect("a list")
        .iter()
        .map(|it| it["check"].clone());
    assert_eq!(Value::from_iter(checks), json!(["skew", "compression"]));
    let text = run("topic analyze analyzed").succeed();
    text.expect_text("hot\\u{1b}[2J")
        .expect_text("75.0 %")
        .expect_text("choose a key with more distinct values");
    let some = json_of(broker, "topic analyze analyzed --records 400")[0]["records"].as_u64();
    assert!(
        some.is_some_and(|count| (400..800).contains(&count)),
        "{some:?}"
    );
}

/// Partition 0 receives 7 of 10 records, and keeps only as many as the other one.
fn same_period(broker: &BrokerProcess) {
    ottla_line(broker, "topic create skewed --partitions 2").succeed();
    let start_ms = SystemClock::default().now_ms() - 1_000_000;
    let records = (0..1_000).map(|number| ProducerRecord {
        topic: "skewed",
        partition: Some(i32::from(number % 10 >= 7)),
        timestamp: Some(start_ms + number * 1_000),
        ..ProducerRecord::default()
    });
    RecordAccess::at(&broker.bootstrap()).write(&[], records);
    ottla_line(broker, "topic trim skewed:0 --before 400 --yes").succeed();
    for options in ["--all", "--records 100"] {
        let found = &json_of(broker, &format!("topic analyze skewed {options}"))[0];
        let rate = found["records_per_second_by_partition"][0].as_f64();
        assert!(rate.is_some_and(|it| (0.65..0.75).contains(&it)), "{found}");
        assert!(
            found["skew"]
                .as_f64()
                .is_some_and(|it| (1.35..1.45).contains(&it)),
            "{found}"
        );
    }
}

fn seconds(broker: &BrokerProcess) {
    let run = |line: &str| ottla_line(broker, line).succeed();
    run("topic create aged --partitions 2");
    let access = RecordAccess::at(&broker.bootstrap());
    let now_ms = SystemClock::default().now_ms();
    let aged = |hours: i64| ProducerRecord {
        topic: "aged",
        partition: Some(0),
        timestamp: Some(now_ms - hours * 3_600_000),
        ..ProducerRecord::default()
    };
    access.write(&[("linger.ms", "100")], [3, 2, 1].map(aged));
    access.runtime.block_on(async {
        let mut producer =
            TestTransactionalProducer::begin(&access.client, "aged", "aged", 1).await;
        producer.write(1, b"value").await;
        producer.end(true).await;
    });
    run("group reset-offsets aging --topic aged --to 1 --execute");
    let lag = &json_of(broker, "group lag aging --seconds")[0];
    let seconds = lag["lag_seconds"].as_f64().expect("it is known");
    // Only Ottla knows when the records were written.
    let expected = match broker.kind() {
        BrokerKind::Ottla => 0.0..3_600.0,
        BrokerKind::Kafka => 7_200.0..10_000.0,
    };
    assert!(expected.contains(&seconds), "{lag}");
    // All that is left of the other partition is a marker.
    assert_eq!(lag["partitions"][1]["lag_seconds"], 0.0);
    run("group lag aging --seconds").expect_text("LAG  SECONDS");
    assert!(!run("group lag aging").stdout.contains("SECONDS"));
}

fn subscription(broker: &BrokerProcess) {
    ottla_line(
        broker,
        "config alter client-metrics slow --set interval.ms=60000",
    )
    .succeed();
    ottla_tests::wait::until(
        "it is described",
        crate::product::common::authorized_broker::APPLIED_WITHIN,
        || {
            let described = ottla_line(broker, "config describe client-metrics slow").succeed();
            (described.stdout.contains("60000") && described.stdout.contains("subscription"))
                .then_some(())
        },
    );
    ottla_line(
        broker,
        "config alter client-metrics slow --unset interval.ms",
    )
    .succeed();
}
