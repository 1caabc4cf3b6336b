//! A Kafka Streams application with exactly-once moves from Apache Kafka to Ottla over a link, with TLS and SCRAM. It is killed
//! in the middle of its work, and has no state on disk.

use std::time::Duration;

use ottla_tests::client::{connect_to, end_offsets};
use ottla_tests::wait::poll_at;
use ottla_tests::{BrokerKind, BrokerProcess, Tool, folders};

use super::streams::{
    PAIRS, PARTITIONS, TOPICS, WINDOW_MS, expect_results, now_ms, start_instance, write_input,
};
use crate::product::common::link_site::{Site, settings, start_kind};

const MECHANISM: &str = "SCRAM-SHA-512";

fn key_file(name: &str) -> String {
    let folder = folders::workspace().join("crates/security/tests/key_stores");
    folder.join(name).display().to_string()
}

/// Returns also the settings of a client for its secured listener.
fn start_secured(kind: BrokerKind) -> (BrokerProcess, Site, Vec<String>) {
    let module = "org.apache.kafka.common.security.scram.ScramLoginModule required";
    let settings = settings()
        .with_listener("SASL_SSL")
        .with("sasl.enabled.mechanisms", MECHANISM)
        .with(
            "listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config",
            &format!("{module};"),
        )
        .with("ssl.keystore.location", &key_file("plain.pem"))
        .with("ssl.keystore.type", "PEM")
        .with(
            "transaction.abort.timed.out.transaction.cleanup.interval.ms",
            "1000",
        );
    let (broker, site) = start_kind(kind, settings);
    let password = site.run("user create app").stdout.trim().to_owned();
    let client = vec![
        "security.protocol=SASL_SSL".to_owned(),
        format!("sasl.mechanism={MECHANISM}"),
        format!(r#"sasl.jaas.config={module} username="app" password="{password}";"#),
        "ssl.truststore.type=PEM".to_owned(),
        format!("ssl.truststore.location={}", key_file("ca.pem")),
    ];
    (broker, site, client)
}

/// The checksum and the size of what kcat prints: the partition, offset, timestamp, key, value and headers of each record.
fn print_with_kcat(site: &Site, topic: &str, isolation: &str) -> (u64, u64) {
    let script = "set -o pipefail; kcat -C -q -e -b $0 -t $1 -X isolation.level=$2 -X fetch.wait.max.ms=10 \
                  -f '%p %o %T %K %k %S %s %h\\n' | LC_ALL=C sort | cksum";
    let output = Tool::program("bash")
        .args(["-c", script, &site.0, topic, isolation])
        .succeed();
    let (checksum, bytes) = output
        .stdout
        .trim()
        .split_once(' ')
        .expect("there are two numbers");
    (checksum.parse().unwrap(), bytes.parse().unwrap())
}

pub(super) fn run() {
    let (kafka, old, old_login) = start_secured(BrokerKind::Kafka);
    let (ottla, new, new_login) = start_secured(BrokerKind::Ottla);
    let directory = tempfile::tempdir().expect("there is room");
    let start = |broker: &BrokerProcess, login: &[String], name| {
        let own = [
            "replication.factor=1",
            "num.standby.replicas=0",
            "producer.transaction.timeout.ms=10000",
        ]
        .map(str::to_owned);
        start_instance(
            &broker.bootstrap_with("SASL_SSL"),
            "classic",
            &directory.path().join(name),
            &[login, &own].concat(),
        )
    };
    old.run(&format!(
        "topic create {} -p {PARTITIONS}",
        TOPICS.join(" ")
    ));
    let runtime = tokio::runtime::Runtime::new().expect("a runtime starts");
    let (client, began_ms) = (
        runtime.block_on(connect_to(&old.0)),
        now_ms() / WINDOW_MS * WINDOW_MS,
    );
    let mut application = start(&kafka, &old_login, "old");
    let input = runtime.spawn(write_input(client.clone(), began_ms, PAIRS));

    let login = directory.path().join("kafka.properties");
    std::fs::write(&login, old_login.join("\n")).expect("there is room");
    let source = format!(
        "--source {} --source-config {}",
        kafka.bootstrap_with("SASL_SSL"),
        login.display()
    );
    new.run(&format!("link create dr {source} --topic * --group *"));
    let counted = || {
        runtime
            .block_on(end_offsets(&client, "counts", PARTITIONS))
            .iter()
            .sum::<i64>()
    };
    let has_begun = poll_at(Duration::from_millis(100), Duration::from_secs(120), || {
        (counted() > 7000).then_some(())
    });
    assert!(has_begun.is_some(), "{}", application.log());
    application.kill();
    runtime.block_on(input).expect("the input is written");
    new.run(&format!("link verify dr {source}"));
    eprint!("{}", new.run("link promote dr --idle 1s").stderr);

    let (topics, mut bytes) = (old.run("topic list"), 0);
    for topic in topics.lines() {
        for isolation in ["read_committed", "read_uncommitted"] {
            let printed = print_with_kcat(&old, topic, isolation);
            assert_eq!(
                print_with_kcat(&new, topic, isolation),
                printed,
                "{topic}, {isolation}"
            );
            bytes += printed.1;
        }
    }
    assert!(topics.lines().len() > TOPICS.len() && bytes > 1_000_000);
    let before = old.values("counts").len();
    drop(kafka);

    let application = [start(&ottla, &new_login, "new")];
    let words = runtime.block_on(async {
        expect_results(&connect_to(&new.0).await, &application, began_ms, PAIRS).await
    });
    eprintln!(
        "kcat prints the same {bytes} bytes for {} topics; {words} words are counted once, {before} of them in Kafka; {PAIRS} pairs are joined once",
        topics.lines().len()
    );
}
