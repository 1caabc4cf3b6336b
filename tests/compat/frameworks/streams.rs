//! Kafka Streams: two instances of an application, one of which is killed, too
//! (`compat/java/StreamsJob.java`). `OTTLA_STREAMS_SECONDS` makes the input longer, and repeats the
//! kills until it ends.
#![allow(clippy::print_stdout, reason = "the summary of a long run")]

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::{Duration, Instant, SystemTime};

use ottla_client::{
    Client, IsolationLevel, OffsetSpec, Producer, ProducerConfig, ProducerRecord, TopicPartition,
};
use ottla_tests::BrokerKind;
use ottla_tests::client::{connect_to, end_offsets};
use ottla_tests::compat::Toolchain;
use ottla_tests::process::ChildProcess;
use rustix::process::Signal;
use tokio::time::sleep;

use crate::compat::frameworks::broker_kills::{self, BROKERS, create_topic};
use crate::compat::frameworks::read::{CommittedPair, committed};

const APPLICATION: &str = "counting";
pub(super) const PARTITIONS: i32 = 4;
/// The lines of a short run. Only these are joined, because a join gets slower with each record.
pub(super) const PAIRS: u32 = 6_000;
/// The number of lines per step, and the interval of steps.
const LINES_PER_STEP: u32 = 20;
const STEP: Duration = Duration::from_millis(100);
const LINES_PER_SECOND: u32 = 200;
/// The difference between the timestamps of two lines.
const LINE_MS: i64 = 20;
pub(super) const WINDOW_MS: i64 = 10_000;
const WORDS: [&str; 7] = ["one", "two", "three", "four", "five", "six", "seven"];
pub(super) const TOPICS: [&str; 6] = ["lines", "left", "right", "counts", "windows", "joined"];
/// How long the application may take to complete the results after all processes have restarted.
const COMPLETE_WITHIN: Duration = Duration::from_secs(120);

/// `protocol` is the value of `group.protocol`, which is also the type of the group.
pub(crate) fn run(kind: BrokerKind, protocol: &str) {
    let seconds = std::env::var("OTTLA_STREAMS_SECONDS").map_or(0, |text| {
        text.parse().expect("OTTLA_STREAMS_SECONDS is a number")
    });
    tokio::runtime::Runtime::new()
        .expect("a runtime can be started")
        .block_on(count_and_join(kind, protocol, seconds));
}

async fn count_and_join(kind: BrokerKind, protocol: &str, seconds: u32) {
    let mut cluster = broker_kills::start(kind);
    let client = connect_to(&cluster.bootstrap()).await;
    for topic in TOPICS {
        create_topic(&client, topic, PARTITIONS).await;
    }
    let directory = tempfile::tempdir().expect("a folder can be made");
    let bootstrap = cluster.bootstrap();
    let start = |number: usize| {
        start_instance(
            &bootstrap,
            protocol,
            &directory.path().join(number.to_string()),
            &[],
        )
    };
    let mut instances = [0, 1].map(start);
    let lines = PAIRS.max(seconds * LINES_PER_SECOND);
    let began_ms = now_ms() / WINDOW_MS * WINDOW_MS;
    let input = tokio::spawn(write_input(client.clone(), began_ms, lines));
    let mut rounds = 0;
    while rounds == 0 || (seconds > 0 && !input.is_finished()) {
        for index in 0..BROKERS {
            broker_kills::wait_for_output(&client, "counts", PARTITIONS, &input).await;
            if index == 1 {
                let victim = rounds % instances.len();
                instances[victim].kill();
                instances[victim] = start(victim);
            }
            let internal = ["__consumer_offsets", "__transaction_state"];
            let topics = [&TOPICS[..], &internal].concat();
            broker_kills::kill_and_restart(&mut cluster, index, &client, &topics).await;
        }
        wait_until_caught_up(&client, &instances).await;
        rounds += 1;
    }
    input.await.expect("the input is written");
    let words = expect_results(&client, &instances, began_ms, lines).await;
    let group = client.admin().describe_group(APPLICATION).await;
    assert_eq!(group.expect("the group exists").group_type, protocol);
    println!(
        "type={protocol} lines={lines} words_counted_once={words} pairs_joined_once={PAIRS} instances_killed={rounds} brokers_killed={}",
        rounds * BROKERS
    );
}

/// Waits until the lines that exist now are processed, so that the next kills hit an application at
/// work.
async fn wait_until_caught_up(client: &Client, instances: &[ChildProcess]) {
    let ends = end_offsets(client, "lines", PARTITIONS).await;
    let began = Instant::now();
    loop {
        let offsets = client
            .admin()
            .group_offsets(APPLICATION)
            .await
            .unwrap_or_default();
        let has_reached = |(partition, end): (i32, &i64)| {
            let committed = offsets.get(&TopicPartition::new("lines", partition));
            matches!(committed, Some(Ok(committed)) if committed.offset.0 >= *end)
        };
        if (0..).zip(&ends).all(has_reached) {
            return;
        }
        if began.elapsed() > COMPLETE_WITHIN {
            let application_state = application_state(client, instances).await;
            panic!(
                "lines: not at {ends:?}\n{}\n{application_state}",
                logs_of(instances)
            );
        }
        sleep(STEP).await;
    }
}

fn logs_of(instances: &[ChildProcess]) -> String {
    Vec::from_iter(instances.iter().map(ChildProcess::log)).join("\n")
}

/// Compares the output with the input. Returns the number of words.
pub(super) async fn expect_results(
    client: &Client,
    instances: &[ChildProcess],
    began_ms: i64,
    lines: u32,
) -> usize {
    let words = (0..lines).flat_map(words_of).count();
    let pairs = usize::try_from(PAIRS).expect("they are few");
    let logs = || logs_of(instances);
    let results_of = async |topic, count| {
        let found = committed(client, topic, PARTITIONS, count, COMPLETE_WITHIN).await;
        if found.len() < count {
            let application_state = application_state(client, instances).await;
            panic!(
                "{topic}: {} of {count}\n{}\n{application_state}",
                found.len(),
                logs()
            );
        }
        found
    };
    let counts = results_of("counts", words).await;
    let totals = expected(lines, |_, word| word.to_owned());
    assert_eq!(check_counts(&counts, &totals), Ok(()), "counts: {}", logs());
    let windows = results_of("windows", words).await;
    let in_window = |line, word: &str| {
        let at = began_ms + i64::from(line) * LINE_MS;
        format!("{word}@{}", at / WINDOW_MS * WINDOW_MS)
    };
    let totals = expected(lines, in_window);
    assert_eq!(
        check_counts(&windows, &totals),
        Ok(()),
        "windows: {}",
        logs()
    );
    let joined = results_of("joined", pairs).await;
    let expected_pairs: BTreeSet<CommittedPair> = (0..PAIRS)
        .map(|line| (format!("k{line}"), format!("l{line}+r{line}")))
        .collect();
    let count = joined.len();
    let joined: BTreeSet<CommittedPair> = joined.into_iter().collect();
    let missing: Vec<_> = expected_pairs
        .difference(&joined)
        .map(|(key, _)| key)
        .collect();
    assert!(
        count == pairs && joined == expected_pairs,
        "joined: {count}, of {pairs}; not {missing:?}\n{}",
        logs(),
    );
    words
}

/// Describes the state of an application that has stopped making progress: its committed offsets,
/// the last stable and latest offsets of all partitions, and its group; it also makes the instances
/// write thread dumps to their logs.
async fn application_state(client: &Client, instances: &[ChildProcess]) -> String {
    let mut lines = Vec::new();
    let admin = client.admin();
    let offsets = admin.group_offsets(APPLICATION).await.unwrap_or_default();
    let mut expected_pairs: BTreeSet<TopicPartition> = offsets.keys().cloned().collect();
    for topic in TOPICS {
        expected_pairs.extend((0..PARTITIONS).map(|it| TopicPartition::new(topic, it)));
    }
    let latest = || {
        let each = expected_pairs.iter();
        each.map(|it| (it.clone(), OffsetSpec::Latest)).collect()
    };
    let ends = admin
        .list_offsets(latest(), IsolationLevel::ReadUncommitted)
        .await;
    let stable = admin
        .list_offsets(latest(), IsolationLevel::ReadCommitted)
        .await;
    for partition in &expected_pairs {
        let (end, stable) = (ends.get(partition), stable.get(partition));
        let read = offsets.get(partition);
        lines.push(format!(
            "{partition}: read {read:?}, stable {stable:?}, end {end:?}"
        ));
    }
    lines.push(format!("{:?}", admin.describe_group(APPLICATION).await));
    for instance in instances {
        instance.signal(Signal::QUIT);
    }
    sleep(Duration::from_secs(1)).await;
    lines.join("\n")
}

pub(super) fn start_instance(
    bootstrap: &str,
    protocol: &str,
    directory: &Path,
    settings: &[String],
) -> ChildProcess {
    let toolchain = Toolchain::find_with_suites().unwrap_or_else(|reason| panic!("{reason}"));
    let options = ["-Xmx384m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"];
    let mut command = toolchain.java(toolchain.suites_classpath(), &options, "StreamsJob");
    command
        .args([bootstrap, APPLICATION])
        .arg(directory)
        .arg(protocol)
        .args(settings);
    let log = directory.with_extension("log");
    ChildProcess::spawn(&mut command, &log)
        .unwrap_or_else(|error| panic!("cannot run java: {error}"))
}

pub(super) fn now_ms() -> i64 {
    let since = SystemTime::UNIX_EPOCH.elapsed().expect("it is after 1970");
    i64::try_from(since.as_millis()).expect("it is before the year 200 million")
}

fn words_of(line: u32) -> impl Iterator<Item = &'static str> {
    let word =
        move |step: u32| WORDS[usize::try_from(line / step).expect("they are few") % WORDS.len()];
    [1, 3, 5].into_iter().map(word)
}

/// Writes the input, spread over the time in which brokers are killed.
pub(super) async fn write_input(client: Client, began_ms: i64, lines: u32) {
    let producer = Producer::new(&client, ProducerConfig::default());
    let mut sent = Vec::new();
    for line in 0..lines {
        let words: Vec<&str> = words_of(line).collect();
        let key = format!("k{line}");
        for (topic, key, value) in [
            ("lines", None, words.join(" ")),
            ("left", Some(key.as_bytes()), format!("l{line}")),
            ("right", Some(key.as_bytes()), format!("r{line}")),
        ] {
            if key.is_some() && line >= PAIRS {
                continue;
            }
            let record = ProducerRecord {
                topic,
                partition: key
                    .is_none()
                    .then_some(i32::try_from(line).expect("they are few") % PARTITIONS),
                timestamp: Some(began_ms + i64::from(line) * LINE_MS),
                key,
                value: Some(value.as_bytes()),
                ..ProducerRecord::default()
            };
            let delivery = producer.send(record).await;
            sent.push(delivery.unwrap_or_else(|error| panic!("{topic}: {error}")));
        }
        if line % LINES_PER_STEP == 0 {
            sleep(STEP).await;
        }
    }
    for delivery in sent {
        let delivered = delivery.wait().await;
        delivered.unwrap_or_else(|error| panic!("a record was not delivered: {error}"));
    }
    producer.close().await;
}

/// The expected count of each key.
fn expected(lines: u32, key: impl Fn(u32, &str) -> String) -> BTreeMap<String, usize> {
    let mut counts = BTreeMap::new();
    for line in 0..lines {
        for word in words_of(line) {
            *counts.entry(key(line, word)).or_default() += 1;
        }
    }
    counts
}

/// Checks that each key was counted from 1 on, without a skipped or repeated number.
fn check_counts(found: &[CommittedPair], expected: &BTreeMap<String, usize>) -> Result<(), String> {
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for (key, count) in found {
        let so_far = counts.entry(key.clone()).or_default();
        *so_far += 1;
        if *count != so_far.to_string() {
            return Err(format!("{key}: {count} instead of {so_far}"));
        }
    }
    if counts != *expected {
        return Err(format!("{counts:?} instead of {expected:?}"));
    }
    Ok(())
}

/// Tests the check itself.
pub(crate) fn wrong_counts_are_found() {
    let passes = |counts: &[u32]| {
        let pair = |count: &u32| ("word".to_owned(), count.to_string());
        let found: Vec<CommittedPair> = counts.iter().map(pair).collect();
        check_counts(&found, &BTreeMap::from([("word".to_owned(), 3)])).is_ok()
    };
    assert!(passes(&[1, 2, 3]));
    for wrong in [&[1, 2][..], &[1, 2, 3, 4], &[1, 2, 2], &[1, 3, 4]] {
        assert!(!passes(wrong), "{wrong:?}");
    }
}
