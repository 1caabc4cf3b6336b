//! Who is behind and who is loud: lost records and wrong clocks in a real Prometheus, `ottla top`, and rejected batches.

use ottla_client::ProducerRecord;
use ottla_platform::clock::{Clock, SystemClock};
use ottla_tests::metrics_page::metric;
use ottla_tests::{
    BrokerKind, BrokerProcess, BrokerSettings, ClusterProcesses, Suite, standalone_cases,
};

use super::prometheus::{RunningPrometheus, read};
use crate::product::common::records::RecordAccess;
use crate::product::common::run::{json_lines, json_of, ottla_at, ottla_line, produce_numbers};
use crate::product::common::tiered_topic::eventually;

pub(crate) fn add(suite: &mut Suite) {
    standalone_cases!(
        suite;
        alerts_find_lost_records_and_ignore_the_clocks_of_producers,
        top_and_the_metrics_name_a_throttled_client_and_a_busy_partition,
        the_log_names_a_rejected_batch_and_a_timestamp_that_stops_retention,
    );
}

fn record(topic: &str, timestamp: i64) -> [ProducerRecord<'_>; 1] {
    [ProducerRecord {
        topic,
        timestamp: Some(timestamp),
        ..ProducerRecord::default()
    }]
}

fn alerts_find_lost_records_and_ignore_the_clocks_of_producers() {
    let settings = BrokerSettings::quick().with("ottla.group.lag.interval.ms", "300");
    let mut cluster = ClusterProcesses::start(3, settings).expect("three brokers form a cluster");
    let at = cluster.bootstrap();
    // Only the times of the shipped rules are shortened.
    let rules = read("docker/monitoring/alerts.yml")
        .replace("> 600", "> 20")
        .replace("for: 10m", "for: 2s");
    let prometheus = RunningPrometheus::start(cluster.brokers(), &rules);
    let commit = |group: &str, topic: &str, to: &str| {
        ottla_at(
            &at,
            &format!("group reset-offsets {group} --topic {topic} --to {to} --execute"),
        )
        .succeed();
    };
    ottla_at(&at, "topic create lost ahead old -c retention.ms=-1").succeed();
    let access = RecordAccess::at(&at);
    produce_numbers(&at, "lost", 0..100);
    access.write(
        &[],
        record("ahead", SystemClock::default().now_ms() + 3_300_000),
    );
    commit("losing", "lost", "0");
    commit("stopped", "ahead", "0");
    ottla_at(&at, "config alter topic lost --set retention.ms=1 --yes").succeed();
    let mut written = 0;
    eventually("the alerts fire", || {
        // This group is always one record behind, and its records are from 1970.
        access.write(&[], record("old", 1));
        commit("current", "old", &written.to_string());
        written += 1;
        let firing = prometheus
            .query("ALERTS{alertstate='firing', group!=''}")
            .unwrap_or_default();
        let firing = firing
            .iter()
            .map(|it| format!("{} {}", it["metric"]["alertname"], it["metric"]["group"]));
        let firing = Vec::from_iter(firing).join(", ").replace('"', "");
        assert!(
            !firing.contains("current") && !firing.contains("Expired stopped"),
            "{firing}"
        );
        firing.contains("OttlaGroupRecordsExpired losing")
            && firing.contains("OttlaGroupLagging stopped")
    });
    let lag = |group: &str| {
        json_lines(&ottla_at(&at, &format!("group lag {group} --seconds --json")).succeed())
            .remove(0)
    };
    let lost = lag("losing");
    assert!(
        lost["lag"] == 100 && lost["expired_records"] == 100,
        "{lost}"
    );
    assert!(
        lost["lag_seconds"].as_f64() > Some(0.0)
            && lag("stopped")["lag_seconds"].as_f64() > Some(20.0)
    );
    ottla_at(&at, "group lag losing")
        .succeed()
        .expect_error_text("100 records were deleted before");
    ottla_at(&at, "cluster health")
        .run()
        .expect_text("losing (100 records of lost)");
}

fn top_and_the_metrics_name_a_throttled_client_and_a_busy_partition() {
    let settings = BrokerSettings::quick().with("ottla.metrics.partitions.max", "1");
    let broker = &BrokerProcess::start(BrokerKind::Ottla, settings).expect("it starts");
    ottla_line(broker, "topic create t --partitions 2").succeed();
    ottla_line(
        broker,
        "quota set --client-id loud --producer-byte-rate 100K",
    )
    .succeed();
    std::thread::scope(|scope| {
        let lines = ("x".repeat(999) + "\n").repeat(1_500);
        scope.spawn(|| {
            ottla_line(
                broker,
                "produce t --partition 1 -X client.id=loud -X batch.size=10000",
            )
            .stdin(lines)
            .succeed()
        });
        eventually("top shows the client and the partition", || {
            let top = &json_of(broker, "top --interval 1s")[0];
            let (client, partition) = (&top["clients"][0], &top["partitions"][0]);
            client["client_id"] == "loud"
                && client["throttled_ratio"].as_f64() > Some(0.0)
                && partition["partition"] == 1
        });
    });
    // The client has disconnected.
    let of_client = |name: &str| {
        metric(
            broker,
            &format!("ottla_client_{name}_total{{user=\"ANONYMOUS\",client_id=\"loud\"}}"),
        )
    };
    assert!(
        of_client("produced_bytes").is_ok_and(|it| it > 1.5e6)
            && of_client("throttled_seconds").is_ok_and(|it| it > 0.0)
    );
    assert_eq!(
        metric(
            broker,
            "ottla_partition_end_offset{topic=\"t\",partition=\"1\"}"
        ),
        Ok(1_500.0)
    );
    assert_eq!(
        metric(broker, "ottla_partition_omitted_partitions"),
        Ok(1.0)
    );
    ottla_line(broker, "top --interval 100ms")
        .succeed()
        .expect_text("THROTTLED");
    ottla_line(broker, "quota set --default-user --producer-byte-rate 10M")
        .succeed()
        .expect_error_text(
            "of client-id loud has no effect, because that of default user takes precedence",
        );
}

fn the_log_names_a_rejected_batch_and_a_timestamp_that_stops_retention() {
    let settings = BrokerSettings::quick().with("log.retention.check.interval.ms", "300");
    let broker = &BrokerProcess::start(BrokerKind::Ottla, settings).expect("it starts");
    ottla_line(broker, "topic create t -c retention.ms=100").succeed();
    let produce = |minutes: i64| {
        let timestamp = SystemClock::default().now_ms() + minutes * 60_000;
        let line = format!(r#"{{"value": "a", "timestamp": {timestamp}}}"#);
        ottla_line(broker, "produce t --input records -X client.id=early").stdin(line)
    };
    produce(120).fail();
    produce(50).succeed();
    let has_line = |texts: &[&str]| {
        broker
            .log()
            .lines()
            .any(|line| texts.iter().all(|it| line.contains(it)))
    };
    eventually("both are logged", || {
        has_line(&[
            "Rejected a batch of records",
            "t-0",
            "early",
            "INVALID_TIMESTAMP",
        ]) && has_line(&["a timestamp in the future", "t-0"])
    });
}
