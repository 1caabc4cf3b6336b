//! Delayed records, functions and expected offsets with the Java client and librdkafka, while brokers are killed.
//!
//! `JobClient.java` and `job_client.py` have the same commands, and print a word and two numbers for each event:
//!
//! | command | what it does | events |
//! |---|---|---|
//! | `schedule FIRST COUNT SECONDS` | schedules numbered records, and cancels every eleventh | `scheduled` and `canceled`, with the number and the milliseconds since the due time |
//! | `receive ISOLATION` | reads the target | `arrived`, with the same |
//! | `count WRITERS KEYS SECONDS` | increments random keys | `accepted` and `rejected`, with the key and its new count |
//! | `race WRITERS RACES` | has threads that share a producer increment each key at the same moment, until each has succeeded | the same |

use std::collections::{BTreeMap, BTreeSet};
use std::thread::{ScopedJoinHandle, sleep};
use std::time::Duration;

use ottla_tests::compat::python_program;
use ottla_tests::wait::until;
use ottla_tests::{BrokerKind, BrokerProcess, ClusterProcesses, Tool, ToolOutput};
use rustix::process::{Pid, Signal, kill_process};

use super::broker_kills::{self, BROKERS};
use crate::product::common::run::{
    SETTLED_WITHIN, json_lines, ottla_at, own_broker, partitions_of, produce_numbers,
    wait_for_in_sync,
};

const PARTITIONS: usize = 3;
const CLIENTS: [&str; 2] = ["Java", "librdkafka"];
const PAUSE: Duration = Duration::from_secs(2);
const RECORDS_PER_SECOND: i64 = 1500;
const SECONDS_MIN: i64 = 12;

fn client(name: &str, command: &str, bootstrap: &str, arguments: &str) -> Tool {
    let tool = if name == "Java" {
        Tool::java("JobClient")
    } else {
        Tool::from(python_program().unwrap()).arg("jobs")
    };
    tool.args([command, bootstrap])
        .args(arguments.split(' '))
        .within(Duration::from_secs(600))
}

fn events(output: &ToolOutput, name: &str) -> Vec<(i64, i64)> {
    assert_eq!(
        output.lines().iter().find(|it| it.starts_with("failed")),
        None
    );
    let numbers = output
        .stdout
        .lines()
        .filter_map(|it| it.strip_prefix(name)?.trim().split_once(' '));
    numbers
        .map(|(one, two)| (one.parse().unwrap(), two.parse().unwrap()))
        .collect()
}

/// Kills the leaders of these topics in turn, until the clients have ended. Returns the number of kills.
fn kill_leaders(
    cluster: &mut ClusterProcesses,
    topics: &[&str],
    clients: &[ScopedJoinHandle<'_, ToolOutput>],
) -> usize {
    kill_leaders_and(cluster, topics, clients, |_| {})
}

/// It also calls `disturb` before and after each kill.
fn kill_leaders_and(
    cluster: &mut ClusterProcesses,
    topics: &[&str],
    clients: &[ScopedJoinHandle<'_, ToolOutput>],
    mut disturb: impl FnMut(&mut ClusterProcesses),
) -> usize {
    let (bootstrap, mut kills) = (cluster.bootstrap(), 0);
    sleep(PAUSE * 2);
    while clients.iter().any(|it| !it.is_finished()) {
        disturb(cluster);
        let topic = topics[kills % topics.len()];
        let leader = partitions_of(&bootstrap, topic)
            .get(kills % PARTITIONS)
            .and_then(|it| it["leader"].as_u64());
        let broker = &mut cluster.brokers()[leader.map_or(kills % BROKERS, |it| it as usize - 1)];
        broker.kill();
        sleep(PAUSE);
        broker.start_again().unwrap();
        wait_for_in_sync(&bootstrap, topic, BROKERS);
        disturb(cluster);
        sleep(PAUSE);
        kills += 1;
    }
    kills
}

/// `OTTLA_DELAYED_RECORDS` sets how many records are not canceled.
pub(super) fn delayed_records() {
    let each = std::env::var("OTTLA_DELAYED_RECORDS").map_or(4000, |it| it.parse::<i64>().unwrap())
        * 11
        / 20;
    let seconds = (2 * each / RECORDS_PER_SECOND).max(SECONDS_MIN);
    let mut cluster = broker_kills::start(BrokerKind::Ottla);
    let bootstrap = &cluster.bootstrap();
    let run = |line: &str| ottla_at(bootstrap, line).succeed();
    run(&format!("topic create now -p {PARTITIONS} -r 3"));
    run(&format!(
        "topic create later -p {PARTITIONS} -r 3 -c ottla.forward.to=now -c ottla.forward.by.key=true"
    ));
    let (sent, received, kills) = std::thread::scope(|scope| {
        let start = |tool: Tool| scope.spawn(|| tool.succeed());
        let readers = CLIENTS
            .iter()
            .flat_map(|name| ["read_committed", "read_uncommitted"].map(|level| (*name, level)));
        let readers = Vec::from_iter(readers.map(|(name, level)| {
            (
                name,
                level,
                start(client(name, "receive", bootstrap, level)),
            )
        }));
        let writers = (0..).zip(CLIENTS).map(|(index, name)| {
            start(client(
                name,
                "schedule",
                bootstrap,
                &format!("{} {each} {seconds}", index * each),
            ))
        });
        let writers = Vec::from_iter(writers);
        let kills = kill_leaders(&mut cluster, &["later", "now"], &writers);
        until("nothing is pending", SETTLED_WITHIN, || {
            json_lines(&run("job list --json"))
                .pop()
                .filter(|it| it["pending_records"] == 0)
        });
        (0..PARTITIONS).for_each(|it| _ = run(&format!("produce now --value end -p {it}")));
        let received = Vec::from_iter(
            readers
                .into_iter()
                .map(|it| (it.0, it.1, events(&it.2.join().unwrap(), "arrived"))),
        );
        (
            Vec::from_iter(writers.into_iter().map(|it| it.join().unwrap())),
            received,
            kills,
        )
    });
    let all = |name| BTreeMap::from_iter(sent.iter().flat_map(|it| events(it, name)));
    let (scheduled, canceled) = (all("scheduled"), all("canceled"));
    assert!(kills > 0 && scheduled.len() as i64 == 2 * each);
    let in_time = canceled.values().filter(|it| **it < 0).count();
    eprintln!(
        "{} records scheduled, {} canceled ({in_time} in time), {kills} leaders killed",
        scheduled.len(),
        canceled.len()
    );
    for (name, level, arrived) in received {
        let numbers = BTreeSet::from_iter(arrived.iter().map(|it| it.0));
        let faults = [
            arrived.len() - numbers.len(),
            scheduled
                .keys()
                .filter(|it| !canceled.contains_key(it) && !numbers.contains(it))
                .count(),
            arrived.iter().filter(|it| it.1 < 0).count(),
            canceled
                .iter()
                .filter(|(number, late_ms)| **late_ms < 0 && numbers.contains(number))
                .count(),
        ];
        eprintln!(
            "{name}, {level}: {} arrived; repeated, lost, early and canceled in time: {faults:?}",
            arrived.len()
        );
        assert_eq!(faults, [0; 4], "{name}, {level}");
    }
}

/// Each record has two results. `OTTLA_FUNCTION_RESULTS` sets their total.
pub(super) fn function_results() {
    const ROUNDS: u32 = 50;
    let total =
        std::env::var("OTTLA_FUNCTION_RESULTS").map_or(10_000, |it| it.parse::<u32>().unwrap());
    let mut cluster = broker_kills::start(BrokerKind::Ottla);
    let bootstrap = &cluster.bootstrap();
    let run = |line: &str| ottla_at(bootstrap, line).succeed();
    run(&format!("topic create raw now -p {PARTITIONS} -r 3"));
    let program = r#".value = "\((.value | tonumber) * 2 + (0, 1)) 0" | .key = .value"#;
    ottla_at(
        bootstrap,
        "function create doubling --topic raw --to now --value text",
    )
    .args(["--jq", program])
    .succeed();
    let (each, pause) = (
        total / 2 / ROUNDS,
        Duration::from_micros(12 * u64::from(total)).max(Duration::from_millis(200)),
    );
    std::thread::scope(|scope| {
        let readers = ["read_committed", "read_uncommitted"].map(|it| {
            (
                it,
                scope.spawn(move || client("Java", "receive", bootstrap, it).succeed()),
            )
        });
        let writer = scope.spawn(|| {
            for round in 0..ROUNDS {
                produce_numbers(bootstrap, "raw", round * each..(round + 1) * each);
                sleep(pause);
            }
            run("topic list")
        });
        let (writers, mut workers) = ([writer], 0);
        let kills = kill_leaders_and(&mut cluster, &["raw", "now"], &writers, |cluster| {
            workers += kill_workers(cluster)
        });
        until("nothing is pending", SETTLED_WITHIN, || {
            json_lines(&run("job list --json"))
                .pop()
                .filter(|it| it["pending_records"] == 0)
        });
        (0..PARTITIONS).for_each(|it| _ = run(&format!("produce now --value end -p {it}")));
        eprintln!("{kills} brokers and {workers} workers killed");
        assert!(kills > 0 && workers > 0);
        for (level, reader) in readers {
            let arrived = events(&reader.join().unwrap(), "arrived");
            let numbers = BTreeSet::from_iter(arrived.iter().map(|it| it.0));
            let (repeated, lost) = (
                arrived.len() - numbers.len(),
                (0..total.into()).filter(|it| !numbers.contains(it)).count(),
            );
            eprintln!(
                "Java, {level}: {} of {total} results arrived, {repeated} repeated, {lost} lost",
                arrived.len()
            );
            assert_eq!(
                (arrived.len(), repeated, lost),
                (total as usize, 0, 0),
                "{level}"
            );
        }
    });
}

/// Kills the children of the brokers, and returns their number.
fn kill_workers(cluster: &mut ClusterProcesses) -> usize {
    let children = cluster.brokers().iter().flat_map(BrokerProcess::children);
    children
        .filter_map(|it| Pid::from_raw(it as i32))
        .filter(|it| kill_process(*it, Signal::KILL).is_ok())
        .count()
}

pub(super) fn competing_writers() {
    let mut cluster = broker_kills::start(BrokerKind::Ottla);
    let bootstrap = &cluster.bootstrap();
    ottla_at(
        bootstrap,
        &format!("topic create counters -p {PARTITIONS} -r 3 -c ottla.expected.offsets=strict"),
    )
    .succeed();
    let (outputs, kills) = std::thread::scope(|scope| {
        let writers = CLIENTS.map(|name| {
            scope.spawn(move || client(name, "count", bootstrap, "8 100 16").succeed())
        });
        let kills = kill_leaders(&mut cluster, &["counters"], &writers);
        (writers.map(|it| it.join().unwrap()), kills)
    });
    let records =
        json_lines(&ottla_at(bootstrap, "consume counters -f earliest -e --json").succeed());
    let (mut counts, mut stored) = (BTreeMap::new(), Vec::new());
    for record in records {
        let [key, count] =
            ["key", "value"].map(|it| record[it].as_str().unwrap().parse::<i64>().unwrap());
        assert_eq!(
            counts.insert(key, count).unwrap_or(0) + 1,
            count,
            "an update of key {key} is lost"
        );
        stored.push((key, count));
    }
    let mut accepted = Vec::from_iter(outputs.iter().flat_map(|it| events(it, "accepted")));
    accepted.sort_unstable();
    stored.sort_unstable();
    assert!(
        kills > 0 && accepted == stored,
        "{} acknowledged, {} stored",
        accepted.len(),
        stored.len()
    );
    for (name, output) in CLIENTS.iter().zip(&outputs) {
        let [accepted, rejected] = ["accepted", "rejected"].map(|it| events(output, it).len());
        eprintln!("8 writers with {name}: {accepted} updates accepted, {rejected} rejected");
        assert!(accepted > 0 && rejected > 0);
    }
    eprintln!(
        "{kills} leaders killed; the {} counters add up to {}",
        counts.len(),
        counts.values().sum::<i64>()
    );
}

pub(super) fn racing_threads() {
    const WRITERS: i64 = 3;
    const RACES: i64 = 1000;
    for name in CLIENTS {
        let broker = own_broker(BrokerKind::Ottla);
        let bootstrap = &broker.bootstrap();
        ottla_at(
            bootstrap,
            "topic create counters -c ottla.expected.offsets=strict",
        )
        .succeed();
        let output = client(name, "race", bootstrap, &format!("{WRITERS} {RACES}")).succeed();
        let (mut accepted, rejected) = (
            events(&output, "accepted"),
            events(&output, "rejected").len(),
        );
        accepted.sort_unstable();
        let expected = (0..RACES).flat_map(|key| (1..=WRITERS).map(move |count| (key, count)));
        assert!(
            accepted.iter().copied().eq(expected),
            "two threads have won one race with {name}"
        );
        assert!(rejected > 0);
        eprintln!(
            "{RACES} races of {WRITERS} threads on one {name} producer: one winner each time, {rejected} retries"
        );
    }
}
