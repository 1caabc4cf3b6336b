//! compose.yaml: three brokers, which clients outside and inside the containers reach by the
//! advertised names, and which keep working without one of them.

use std::time::Duration;

use ottla_tests::{folders, wait};
use serde_json::Value;

use crate::docker::clients::{Clients, kafka};
use crate::docker::compose::Compose;
use crate::docker::container::Container;
use crate::docker::image::TestImage;

const SERVICES: [&str; 3] = ["broker-1", "broker-2", "broker-3"];
const OUTSIDE: [&str; 3] = ["localhost:19092", "localhost:19093", "localhost:19094"];
const METRICS: [&str; 3] = ["localhost:19680", "localhost:19681", "localhost:19682"];
const ALL: &str = "localhost:19092,localhost:19093,localhost:19094";
const TOPIC: &str = "orders";
/// Each check is a process of its own.
const POLL_INTERVAL: Duration = Duration::from_millis(300);
const IN_SYNC_WITHIN: Duration = Duration::from_secs(60);

pub(crate) fn test_cluster(image: &TestImage<'_>, compose: &Compose<'_>, clients: &Clients) {
    println!("cluster: by compose {}", compose.version);
    let file = folders::workspace().join("compose.yaml");
    let project = compose.up(image, file);
    let brokers = SERVICES.map(|service| project.container(service));
    brokers.iter().for_each(Container::wait_until_ready);
    for metrics in METRICS {
        clients.ottla(&["health", "--http", metrics]).succeed();
    }
    println!("cluster: three brokers are healthy");

    for broker in &brokers {
        let ports = broker
            .inspect("{{range .HostConfig.PortBindings}}{{range .}}{{.HostIp}} {{end}}{{end}}");
        assert_eq!(ports.trim(), "127.0.0.1 127.0.0.1");
    }
    use_schemas(clients);
    clients.browse("a newcomer", OUTSIDE[0], METRICS[0]);
    create_topic(clients);
    wait_until_in_sync(clients, OUTSIDE[0]);
    let mut lines = produce_and_consume_everywhere(&brokers, clients);

    brokers[1].docker_command("kill");
    if clients.has_kafka_tools {
        clients.kafka_produces(ALL, TOPIC, &["without one, by Kafka's tool"]);
        lines.push("without one, by Kafka's tool");
        clients.kafka_expects_lines(ALL, TOPIC, &lines);
    }
    clients.produce(ALL, TOPIC, &["without one"]);
    lines.push("without one");
    clients.expect_lines(OUTSIDE[0], TOPIC, &lines);
    clients.expect_lines(OUTSIDE[2], TOPIC, &lines);
    let health = clients
        .ottla(&["cluster", "health", "--timeout", "3s", "-b", ALL])
        .fail();
    println!("cluster: {}", health.expect_text("broker 2 ").lines()[0]);
    clients.browse("the killed broker", OUTSIDE[0], METRICS[0]);
    println!("cluster: keeps working when a broker is killed");

    brokers[1].docker_command("start");
    brokers[1].wait_until_ready();
    wait_until_in_sync(clients, OUTSIDE[1]);
    clients.expect_lines(OUTSIDE[1], TOPIC, &lines);
    println!("cluster: the killed broker is back");
}

/// The commands find the registry by themselves.
fn use_schemas(clients: &Clients) {
    let ottla = |line: &str| {
        clients
            .ottla(&Vec::from_iter(line.split(' ')))
            .args(["-b", OUTSIDE[0]])
    };
    let directory = tempfile::tempdir().expect("there is room for a directory");
    let schema = directory.path().join("name.avsc");
    let text =
        r#"{"type": "record", "name": "Name", "fields": [{"name": "first", "type": "string"}]}"#;
    std::fs::write(&schema, text).expect("the file can be written");
    ottla("topic create names").succeed();
    ottla("schema register names-value").arg(schema).succeed();
    ottla(r#"produce names --encode --value {"first":"Ann"}"#).succeed();
    let read = ottla("consume names --from earliest --exit-at-end --decode").succeed();
    read.expect_lines(&[r#"{"first":"Ann"}"#]);
    let backup = ottla("backup --json")
        .arg(directory.path().join("backup"))
        .succeed();
    let backup: Value = serde_json::from_str(&backup.stdout).expect("it is JSON");
    assert!(!backup["schemas"].is_null(), "{backup}");
    println!("cluster: ottla writes and reads an Avro record, and backs up its schema");
}

fn create_topic(clients: &Clients) {
    let options = ["--partitions", "6", "--replication-factor", "3"];
    if clients.has_kafka_tools {
        kafka("TopicCommand", OUTSIDE[0])
            .args(["--create", "--topic", TOPIC])
            .args(options)
            .succeed();
        let described = kafka("TopicCommand", OUTSIDE[1])
            .args(["--describe", "--topic", TOPIC])
            .succeed();
        described.expect_text("PartitionCount: 6\tReplicationFactor: 3");
    } else {
        clients
            .ottla(&["topic", "create", TOPIC, "-b", OUTSIDE[0]])
            .args(options)
            .succeed();
    }
}

/// Waits until each partition has three in-sync replicas, according to this broker.
fn wait_until_in_sync(clients: &Clients, bootstrap: &str) {
    let described = || {
        clients
            .ottla(&["topic", "describe", TOPIC, "--json", "-b", bootstrap])
            .run()
    };
    let in_sync = wait::poll_at(POLL_INTERVAL, IN_SYNC_WITHIN, || {
        is_in_sync(&described().stdout).then_some(())
    });
    assert!(in_sync.is_some(), "not in sync: {}", described());
}

fn is_in_sync(described: &str) -> bool {
    let described: Value = serde_json::from_str(described).unwrap_or_default();
    let has_three = |partition: &Value| {
        partition["in_sync"]
            .as_array()
            .is_some_and(|nodes| nodes.len() == 3)
    };
    let partitions = described["partitions"].as_array();
    partitions.is_some_and(|partitions| !partitions.is_empty() && partitions.iter().all(has_three))
}

/// Produces to each broker from outside, and consumes from within another broker's container.
fn produce_and_consume_everywhere(
    brokers: &[Container<'_>],
    clients: &Clients,
) -> Vec<&'static str> {
    let mut lines = Vec::new();
    for (bootstrap, line) in OUTSIDE.into_iter().zip(["first", "second", "third"]) {
        clients.produce(bootstrap, TOPIC, &[line]);
        lines.push(line);
    }
    if clients.has_kafka_tools {
        let by_kafka = ["fourth", "fifth", "sixth"];
        for (bootstrap, line) in OUTSIDE.into_iter().zip(by_kafka) {
            clients.kafka_produces(bootstrap, TOPIC, &[line]);
            lines.push(line);
        }
        for bootstrap in OUTSIDE {
            clients.kafka_expects_lines(bootstrap, TOPIC, &lines);
        }
    }
    println!("cluster: reachable at {ALL}");
    let others = SERVICES.into_iter().cycle().skip(1);
    for (broker, other) in brokers.iter().zip(others) {
        let address = format!("{other}:9092");
        let consume = ["consume", TOPIC, "-b", &address, "--from", "earliest"];
        let consumed = broker.ottla(&[&consume[..], &["--exit-at-end"]].concat());
        assert_eq!(consumed.len(), lines.len(), "{other}: {consumed:?}");
    }
    println!("cluster: the containers reach each other by name");
    lines
}
