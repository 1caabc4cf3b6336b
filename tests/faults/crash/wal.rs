//! The write-ahead log of real brokers: its replay after SIGKILL, and what happens when it is damaged.

use std::fs;
use std::process::Command;
use std::time::Duration;

use ottla_client::{Client, Producer, ProducerConfig, ProducerRecord};
use ottla_tests::client::{connect, connect_to, create_topic, read_from};
use ottla_tests::metrics_page::metric;
use ottla_tests::{
    BrokerKind, BrokerProcess, BrokerSettings, ClusterProcesses, Suite, standalone_cases, wait,
};
use tokio::runtime::Runtime;

const TOPIC: &str = "orders";
const PARTITIONS: i32 = 3;
const RECORDS_EACH: usize = 20;
const WITHIN: Duration = Duration::from_secs(60);

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        a_killed_broker_replays_its_write_ahead_log,
        a_sole_replica_reports_a_lost_write_ahead_log_and_continues,
        a_broker_that_lost_its_write_ahead_log_catches_up_with_the_others,
    );
}

fn settings() -> BrokerSettings {
    BrokerSettings::quick()
        .with("ottla.wal.start.after.syncs", "1")
        .with("ottla.wal.bytes", "1048576")
}

fn block_on<T>(work: impl Future<Output = T>) -> T {
    Runtime::new().expect("a runtime starts").block_on(work)
}

fn wait_for_wal(broker: &BrokerProcess) {
    let exists = || {
        metric(broker, "ottla_wal_size_bytes")
            .ok()
            .filter(|it| *it > 0.0)
    };
    assert_eq!(wait::poll(WITHIN, exists), Some(1_048_576.0));
}

/// Writes records to each partition, one after the other.
async fn produce(client: &Client) {
    let config = ProducerConfig {
        linger: Duration::ZERO,
        ..ProducerConfig::default()
    };
    let producer = Producer::new(client, config);
    for number in 0..RECORDS_EACH {
        let value = format!("order {number}");
        for partition in 0..PARTITIONS {
            let record = ProducerRecord {
                topic: TOPIC,
                partition: Some(partition),
                value: Some(value.as_bytes()),
                ..ProducerRecord::default()
            };
            let delivery = producer.send(record).await.expect("there is space");
            delivery.wait().await.expect("the record is acknowledged");
        }
    }
}

async fn record_counts(client: &Client) -> Vec<usize> {
    let partitions = read_from(client, TOPIC, &[0; PARTITIONS as usize]).await;
    partitions.iter().map(Vec::len).collect()
}

/// A broker that was killed after it had acknowledged the records.
fn killed_broker() -> BrokerProcess {
    let mut broker = BrokerProcess::start(BrokerKind::Ottla, settings()).expect("it starts");
    block_on(async {
        let client = connect(&broker).await;
        create_topic(&client, TOPIC, PARTITIONS, &[]).await;
        wait_for_wal(&broker);
        produce(&client).await;
    });
    assert!(metric(&broker, "ottla_wal_written_bytes_total").expect("it is served") > 0.0);
    broker.kill();
    broker
}

fn remove_wal(broker: &BrokerProcess) {
    for name in ["wal.0", "wal.1"] {
        fs::remove_file(broker.data_directory().join(name)).expect("the file exists");
    }
}

fn records_a_wal(broker: &BrokerProcess) -> bool {
    let text = fs::read_to_string(broker.data_directory().join("meta.properties"));
    let text = text.expect("the directory has an identity");
    text.contains("ottla.format.without.wal=")
}

fn a_killed_broker_replays_its_write_ahead_log() {
    let mut broker = killed_broker();
    assert!(records_a_wal(&broker));
    let mut dump = Command::new(ottla_tests::broker::ottla_program().expect("it is built"));
    dump.args(["dump", "--records"])
        .arg(broker.partition_directory(TOPIC, 2));
    let dumped = dump.output().expect("the command runs");
    let text = String::from_utf8_lossy(&dumped.stdout);
    assert_eq!(
        text.matches("value \"order ").count(),
        RECORDS_EACH,
        "{dumped:?}"
    );
    broker.start_again().expect("it starts again");
    let counts = block_on(async { record_counts(&connect(&broker).await).await });
    assert_eq!(counts, [RECORDS_EACH; 3]);
    broker.terminate().expect("it shuts down");
    assert!(!records_a_wal(&broker));
    assert!(!broker.data_directory().join("wal.0").exists());
}

fn a_sole_replica_reports_a_lost_write_ahead_log_and_continues() {
    let mut broker = killed_broker();
    remove_wal(&broker);
    broker.start_again().expect("it starts again");
    block_on(async {
        let client = connect(&broker).await;
        let before = record_counts(&client).await;
        produce(&client).await;
        let expected: Vec<_> = before.iter().map(|count| count + RECORDS_EACH).collect();
        assert_eq!(record_counts(&client).await, expected);
    });
    let log = broker.log_since_start();
    assert!(
        log.contains("The write-ahead log (wal.0 and wal.1) is corrupt or missing"),
        "{log}"
    );
    assert_eq!(
        log.matches("may have lost its newest acknowledged records")
            .count(),
        3,
        "{log}"
    );
}

fn a_broker_that_lost_its_write_ahead_log_catches_up_with_the_others() {
    let settings = settings().with("default.replication.factor", "3");
    let mut cluster = ClusterProcesses::start(3, settings).expect("the brokers start");
    block_on(async {
        let client = connect_to(&cluster.bootstrap()).await;
        create_topic(&client, TOPIC, PARTITIONS, &[]).await;
        cluster.brokers().iter().for_each(wait_for_wal);
        produce(&client).await;
    });
    // All die together, so that only the marks keep the first broker from electing a leader without the records.
    cluster.brokers().iter_mut().for_each(BrokerProcess::kill);
    remove_wal(&cluster.brokers()[0]);
    cluster.start_all().expect("the brokers start again");
    let counts = block_on(async { record_counts(&connect_to(&cluster.bootstrap()).await).await });
    assert_eq!(counts, [RECORDS_EACH; 3]);
    let damaged = &cluster.brokers()[0];
    assert!(damaged.log_since_start().contains("is corrupt or missing"));
    let is_marked = |partition| {
        damaged
            .partition_directory(TOPIC, partition)
            .join("truncated")
            .exists()
    };
    let caught_up = wait::poll(WITHIN, || (!(0..3).any(is_marked)).then_some(()));
    assert!(caught_up.is_some(), "{}", damaged.log_tail());
}
