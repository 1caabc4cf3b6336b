//! Quotas that Kafka's tool sets, and clients that keep to them.

use std::time::{Duration, Instant};

use ottla_tests::{BrokerKind, BrokerProcess, Suite, Tool};

/// Bytes a second.
const RATE: u32 = 200_000;
const RECORDS: u32 = 1000;
const RECORD_BYTES: u32 = 1000;

pub(crate) fn add_to(suite: &mut Suite) {
    suite
        .case("quotas_are_listed_and_removed", listed)
        .case("java_keeps_to_its_quota", java)
        .case("librdkafka_keeps_to_its_quota", kcat);
}

fn configs(broker: &BrokerProcess, arguments: &[&str]) -> Tool {
    Tool::kafka("org.apache.kafka.tools.ConfigCommand")
        .args(["--bootstrap-server", &broker.bootstrap()])
        .args(arguments)
}

fn limit(broker: &BrokerProcess, client_id: &str) {
    let rates = format!("producer_byte_rate={RATE},consumer_byte_rate={RATE}");
    let entity = ["--entity-type", "clients", "--entity-name", client_id];
    configs(broker, &["--alter", "--add-config", &rates])
        .args(entity)
        .succeed();
}

fn listed(broker: &BrokerProcess) {
    let user = ["--entity-type", "users", "--entity-name", "dora"];
    let set = ["--alter", "--add-config", "controller_mutation_rate=2.5"];
    configs(broker, &set).args(user).succeed();
    let described = configs(broker, &["--describe"]).args(user).succeed();
    let text = "controller_mutation_rate=2.5";
    assert!(described.stdout.contains(text), "{described}");
    let remove = ["--alter", "--delete-config", "controller_mutation_rate"];
    configs(broker, &remove).args(user).succeed();
    let described = configs(broker, &["--describe"]).args(user).succeed();
    assert!(!described.stdout.contains(text), "{described}");
    let wrong = ["--alter", "--add-config", "connection_creation_rate=0"];
    let address = ["--entity-type", "ips", "--entity-name", "10.0.0.1"];
    configs(broker, &wrong)
        .args(address)
        .fail()
        .expect_error_text("Quota connection_creation_rate must be greater than 0");
}

/// Checks that the work takes as long as its quota demands. Apache Kafka lets new clients send the bytes of ten seconds at
/// once, so there it only has to succeed.
fn check_pace(broker: &BrokerProcess, work: impl FnOnce()) {
    let started = Instant::now();
    work();
    let bytes = f64::from(RECORDS * RECORD_BYTES);
    // The first second's bytes are free, and nobody waits after the last ones.
    let free = f64::from(2 * RATE);
    let least = Duration::from_secs_f64(0.95 * (bytes - free) / f64::from(RATE));
    let took = started.elapsed();
    assert!(
        broker.kind() != BrokerKind::Ottla || took >= least,
        "{took:?}"
    );
}

fn java(broker: &BrokerProcess) {
    let client_id = "paced-java";
    limit(broker, client_id);
    check_pace(broker, || {
        Tool::kafka("org.apache.kafka.tools.ProducerPerformance")
            .args(["--topic", client_id, "--throughput", "-1"])
            .args(["--num-records", &RECORDS.to_string()])
            .args(["--record-size", &RECORD_BYTES.to_string()])
            .args(["--producer-props", "acks=all"])
            .arg(format!("bootstrap.servers={}", broker.bootstrap()))
            .arg(format!("client.id={client_id}"))
            .succeed();
    });
}

fn kcat(broker: &BrokerProcess) {
    let client_id = "paced-kcat";
    limit(broker, client_id);
    let tool = || {
        Tool::program("kcat")
            .args(["-b", &broker.bootstrap(), "-X", "broker.address.family=v4"])
            .args(["-X", &format!("client.id={client_id}")])
    };
    let line = "x".repeat(RECORD_BYTES as usize);
    let lines = vec![line.as_str(); RECORDS as usize];
    check_pace(broker, || {
        tool()
            .args(["-P", "-t", client_id, "-X", "batch.size=50000"])
            .stdin(format!("{}\n", lines.join("\n")))
            .succeed();
    });
    check_pace(broker, || {
        tool()
            .args(["-C", "-t", client_id, "-e", "-q"])
            .succeed()
            .expect_lines(&lines);
    });
}
