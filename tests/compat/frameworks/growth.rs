//! Three producers and three groups, while a topic grows from 2 to 16 partitions and its controller is killed.
//!
//! `NumberingClient.java`, `numbering_client.py` and `numbering_client.go` take the bootstrap servers and a topic. Until it is
//! killed, each writes the numbers 0, 1, 2… for each of 50 keys, and reads the whole topic in a group of its own. It prints
//! `read` with the key, the number and the partition of each record, and `failed:` for a record that it could not write.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use ottla_tests::compat::{go_program, node_script, python_program};
use ottla_tests::process::ChildProcess;
use ottla_tests::wait::{poll_at, until};
use ottla_tests::{BrokerKind, Tool};
use serde_json::Value;

use super::broker_kills;
use crate::product::common::link_site::Site;
use crate::product::common::run::{SETTLED_WITHIN, json_lines};

const KEYS: usize = 3 * 50;

/// What a group has read so far.
#[derive(Default)]
struct Reading {
    /// For each key, the number that has to come next.
    next: BTreeMap<String, u64>,
    partitions: BTreeSet<String>,
    repeated: usize,
}

impl Reading {
    /// Fails the test if a record has come before an earlier one of its key. A rebalance may repeat records.
    fn of(name: &str, client: &ChildProcess) -> Reading {
        Reading::of_log(name, &client.log())
    }

    fn of_log(name: &str, log: &str) -> Reading {
        let mut reading = Reading::default();
        for line in log
            .split_inclusive('\n')
            .filter_map(|it| it.strip_suffix('\n'))
        {
            assert!(!line.starts_with("failed:"), "{name}: {line}");
            let ["read", key, number, partition] = Vec::from_iter(line.split(' '))[..] else {
                continue;
            };
            let number: u64 = number.parse().expect("it is a number");
            let next = reading.next.entry(key.to_owned()).or_default();
            assert!(
                number <= *next,
                "{name} has read {number} of {key} from partition {partition} before {next}"
            );
            reading.repeated += usize::from(number < *next);
            *next = (number + 1).max(*next);
            reading.partitions.insert(partition.to_owned());
        }
        reading
    }
}

pub(super) fn run() {
    let mut cluster = broker_kills::start(BrokerKind::Ottla);
    let (site, began) = (Site(cluster.bootstrap()), Instant::now());
    site.run("topic create t -p 2 -r 3 -c ottla.partitions.target.bytes.per.second=100 -c ottla.partitions.target.window.ms=1000");
    let directory = tempfile::tempdir().expect("there is room");
    let clients = [
        ("java", Tool::java("NumberingClient")),
        (
            "librdkafka",
            Tool::from(python_program().unwrap()).arg("number"),
        ),
        ("franz-go", Tool::from(go_program().unwrap()).arg("number")),
    ];
    let clients = clients.map(|(name, tool)| {
        let client = tool
            .args([&site.0, "t"])
            .spawn(&directory.path().join(name));
        (name, client.expect("it starts"))
    });
    let json = |line: &str| {
        json_lines(&site.tool(line).arg("--json").run())
            .pop()
            .unwrap_or(Value::Null)
    };
    let wait_for = |what: &str, holds: &dyn Fn() -> bool| {
        let held = poll_at(Duration::from_millis(500), SETTLED_WITHIN, || {
            holds().then_some(())
        });
        assert!(
            held.is_some(),
            "timed out waiting until {what}: {}",
            site.run("topic describe t").stdout
        );
        eprintln!("{:5.1} s: {what}", began.elapsed().as_secs_f64());
    };
    let has_grown = |count: usize, is_holding: bool| {
        let topic = json("topic describe t");
        topic["partitions"]
            .as_array()
            .is_some_and(|it| it.len() == count)
            && (topic["growth"]["state"] == "holding") == is_holding
    };
    wait_for("all groups have read all keys and have committed", &|| {
        clients.iter().all(|(name, it)| {
            Reading::of(name, it).next.len() == KEYS && site.offset_of(name).is_some()
        })
    });
    site.run("config alter topic t --set ottla.partitions.max=16");
    wait_for("2 of 4 partitions are held", &|| has_grown(4, true));
    wait_for("4 of 8 partitions are held", &|| has_grown(8, true));

    let controller = json("cluster describe")["metadata"]["leader"]
        .as_u64()
        .expect("there is a controller");
    let broker = &mut cluster.brokers()[controller as usize - 1];
    broker.kill();
    wait_for(
        &format!("broker {controller}, the controller, is killed and replaced"),
        &|| {
            json("cluster describe")["metadata"]["leader"]
                .as_u64()
                .is_some_and(|it| it != controller)
        },
    );
    broker.start_again().expect("it starts");
    wait_for("8 of 16 partitions are held", &|| has_grown(16, true));
    wait_for("all 16 partitions are readable", &|| has_grown(16, false));

    // Each group must pass the newest record that any of them has read by now, in each key.
    let goal = clients
        .iter()
        .flat_map(|(name, it)| Reading::of(name, it).next.into_values())
        .max();
    for (name, client) in &clients {
        wait_for(
            &format!("group {name} has caught up in all partitions"),
            &|| {
                let reading = Reading::of(name, client);
                reading.partitions.len() == 16 && reading.next.values().min().copied() > goal
            },
        );
    }
    for (name, client) in &clients {
        let reading = Reading::of(name, client);
        let records: u64 = reading.next.values().sum();
        eprintln!(
            "group {name} has read {records} records of {KEYS} keys in order, {} of them again",
            reading.repeated
        );
    }
    for broker in cluster.brokers() {
        assert!(
            !broker.log().contains("out of order"),
            "{}",
            broker.log_tail()
        );
    }
}

/// The group `app` has one member at a time, which reads a little and leaves. It is empty when the doubling would otherwise end, and
/// the KafkaJS producer is idle until then.
pub(super) fn with_restarts() {
    let cluster = broker_kills::start(BrokerKind::Ottla);
    let (site, directory) = (
        Site(cluster.bootstrap()),
        tempfile::tempdir().expect("there is room"),
    );
    site.run("topic create t -p 2 -r 3 -c ottla.partitions.quiet.ms=4000");
    let start =
        |name: &str, tool: Tool| tool.spawn(&directory.path().join(name)).expect("it starts");
    let node = Tool::from(node_script("tests/compat/node/numbering_producer.js").unwrap());
    let clients = [
        start("java", Tool::java("NumberingClient").args([&site.0, "t"])),
        start(
            "librdkafka",
            Tool::from(python_program().unwrap()).args(["number", &site.0, "t"]),
        ),
        start("kafkajs", node.args([&site.0, "t"]).arg(directory.path())),
    ];
    let send_with_kafkajs = |number: usize| {
        std::fs::write(directory.path().join(number.to_string()), "").expect("there is room");
        until("KafkaJS has sent", SETTLED_WITHIN, || {
            clients[2]
                .log()
                .contains(&format!("sent {number}\n"))
                .then_some(())
        });
    };
    let read_as_app = |limit: &str| {
        let member = site.tool(&format!("consume t --group app -f earliest {limit}"));
        member
            .args(["--format", "read %k %s %p\\n"])
            .succeed()
            .stdout
    };
    (0..3).for_each(send_with_kafkajs);
    until("all producers have begun", SETTLED_WITHIN, || {
        (Reading::of("java", &clients[0]).next.len() == KEYS).then_some(())
    });
    let mut log = read_as_app("-n 10");
    site.run("topic grow t");
    for _ in 0..3 {
        site.wait_for("topic describe t", "(the group is \"app\")");
        log += &read_as_app("-n 10");
    }
    until("the new partitions are readable", SETTLED_WITHIN, || {
        log += &read_as_app("-n 200");
        (!site.run("topic describe t").stdout.contains("holding")).then_some(())
    });
    (3..6).for_each(send_with_kafkajs);
    let has_caught_up = |it: &Reading| {
        it.partitions.len() == 4 && it.next.len() == KEYS && it.next.values().all(|it| *it >= 6)
    };
    until("all groups have caught up", SETTLED_WITHIN, || {
        log += &read_as_app("-n 200");
        let readings = [
            Reading::of_log("app", &log),
            Reading::of("java", &clients[0]),
            Reading::of("librdkafka", &clients[1]),
        ];
        readings.iter().all(has_caught_up).then_some(())
    });
    let places = log
        .lines()
        .filter(|it| it.starts_with("read kafkajs") && Vec::from_iter(it.split(' '))[2] == "3");
    assert_eq!(
        BTreeSet::from_iter(places.filter_map(|it| it.rsplit(' ').next())).len(),
        4,
        "KafkaJS has not moved its keys at once"
    );
    let reading = Reading::of_log("app", &log);
    eprintln!(
        "group app has read {} records of {KEYS} keys in order, {} of them again",
        reading.next.values().sum::<u64>(),
        reading.repeated
    );
}

pub(super) fn with_idle_producers() {
    let cluster = broker_kills::start(BrokerKind::Ottla);
    let (site, directory) = (Site(cluster.bootstrap()), tempfile::tempdir().unwrap());
    site.run("topic create t -p 3 -r 3");
    let producers = Tool::from(python_program().unwrap()).args(["idle", &site.0, "t"]);
    let producers = producers
        .spawn(&directory.path().join("producers"))
        .unwrap();
    let wait_for_records = |count| {
        until("the producers have written", SETTLED_WITHIN, || {
            Some(producers.log()).filter(|it| it.matches("wrote to").count() == count)
        })
    };
    wait_for_records(12);
    site.run("topic grow t");
    let log = wait_for_records(24);
    assert_eq!(log.matches("wrote to 3").count(), 12, "{log}");
}
