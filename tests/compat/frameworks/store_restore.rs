//! All disks of three brokers are lost while Kafka Streams, Kafka Connect, an event store and timers are at work. The
//! cluster is restored from its backups in MinIO.
#![allow(clippy::print_stdout, reason = "it shows what was proven")]

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::Write;
use std::path::Path;
use std::time::{Duration, Instant};

use ottla_platform::clock::{Clock, SystemClock};
use ottla_tests::process::ChildProcess;
use ottla_tests::s3::{S3Server, URL};
use ottla_tests::{ClusterProcesses, wait};
use serde_json::{Value, json};

use super::connect::ConnectWorker;
use super::streams::{TOPICS, start_instance};
use crate::product::common::run::{json_lines, offline, ottla_at};
use crate::product::tiering::backups::{BACKUP, INTERVAL};
use crate::product::tiering::tiered_restore::RESTORE;

const INTERVAL_MS: i64 = 3_000;
const WORDS: [&str; 5] = ["one", "two", "three", "four", "five"];
const PATIENCE: Duration = Duration::from_secs(180);

/// The applications of one cluster.
struct Applications {
    at: String,
    streams: ChildProcess,
    connect: ChildProcess,
    worker: ConnectWorker,
}

/// When the records of one step were acknowledged.
struct Step {
    acknowledged_ms: i64,
}

pub(super) fn run() {
    let (server, folder) = (
        S3Server::start().expect("MinIO starts"),
        tempfile::tempdir().expect("there is room"),
    );
    let settings = server
        .broker_settings()
        .with_quick_groups()
        .with(BACKUP, "true")
        .with(INTERVAL, &INTERVAL_MS.to_string());
    let settings = settings
        .with("offsets.topic.num.partitions", "3")
        .with("transaction.state.log.num.partitions", "3");
    let settings = settings.with("remote.log.manager.task.interval.ms", "1000");
    let cluster = ClusterProcesses::start(3, settings.clone()).expect("they start");
    let lost = Applications::start(&cluster.bootstrap(), &folder.path().join("lost"));
    lost.define(folder.path());
    let mut steps = Vec::new();
    let mut working_since = None;
    // Some rounds pass after all applications have begun to write results.
    while working_since.is_none_or(|it: Instant| {
        it.elapsed() < Duration::from_millis(3 * INTERVAL_MS.unsigned_abs() + 700)
    }) {
        steps.push(lost.step(steps.len(), folder.path()));
        if working_since.is_none()
            && ["counts", "copied", "due"]
                .iter()
                .all(|it| !lost.read(it).is_empty())
        {
            working_since = Some(Instant::now());
        }
        assert!(
            steps.len() < 2_000,
            "{}\n{}",
            lost.streams.log(),
            lost.connect.log()
        );
    }
    let lost_ms = SystemClock::default().now_ms();
    drop((cluster, lost));

    let dump = server
        .environment()
        .into_iter()
        .fold(offline(&["dump", URL, "--json"]), |tool, (name, value)| {
            tool.env(&name, value)
        });
    let dump = json_lines(&dump.succeed());
    let round_ms = dump
        .iter()
        .find_map(|it| it["backup_round_ms"].as_i64())
        .expect("a round is complete");
    let settings = settings.with(RESTORE, dump[0]["cluster_id"].as_str().expect("an ID"));
    let cluster = ClusterProcesses::start(3, settings).expect("they start");
    let restored = Applications::start(&cluster.bootstrap(), &folder.path().join("restored"));
    let safe = steps
        .iter()
        .take_while(|it| it.acknowledged_ms < round_ms)
        .count();
    let events = restored.check_events(safe);
    let oldest_lost_ms = steps
        .get(events)
        .map_or(0, |it| lost_ms - it.acknowledged_ms);
    println!(
        "{events} of {} events are restored, including all {safe} from before the last round; the oldest lost one was {oldest_lost_ms} ms old, \
         and the last round had begun {} ms before the loss, with an interval of {INTERVAL_MS} ms",
        steps.len(),
        lost_ms - round_ms
    );
    restored.check_timers(safe);
    restored.check_counts();
    restored.check_connect(folder.path(), safe);
}

impl Applications {
    /// Kafka Streams begins without local state, as the manual asks after a restore.
    fn start(at: &str, folder: &Path) -> Applications {
        fs::create_dir(folder).expect("there is room");
        ottla_at(
            at,
            &format!("topic create {} -p 2 --if-not-exists", TOPICS.join(" ")),
        )
        .succeed();
        let worker = ConnectWorker::prepare(at, folder);
        let purges_often =
            ["repartition.purge.interval.ms=500", "num.stream.threads=1"].map(str::to_owned);
        Applications {
            at: at.to_owned(),
            streams: start_instance(at, "classic", &folder.join("streams"), &purges_often),
            connect: worker.start(),
            worker,
        }
    }

    fn run(&self, line: &str) {
        ottla_at(&self.at, line).succeed();
    }

    fn read(&self, topic: &str) -> Vec<Value> {
        json_lines(
            &ottla_at(
                &self.at,
                &format!("consume {topic} -f earliest -e --json --isolation read_committed"),
            )
            .succeed(),
        )
    }

    fn values(&self, topic: &str) -> Vec<String> {
        self.read(topic)
            .iter()
            .filter_map(|it| Some(it["value"].as_str()?.to_owned()))
            .collect()
    }

    fn define(&self, folder: &Path) {
        self.run("topic create due copied");
        self.run("topic create timers -c ottla.forward.to=due");
        self.run("topic create events -c ottla.expected.offsets=strict -c retention.ms=-1");
        let sink = json!({
            "connector.class": "org.apache.kafka.connect.file.FileStreamSinkConnector", "topics": "copied", "file": folder.join("out.txt"),
        });
        let source = json!({
            "connector.class": "org.apache.kafka.connect.file.FileStreamSourceConnector", "topic": "copied", "file": folder.join("in.txt"),
        });
        fs::write(folder.join("in.txt"), "").expect("there is room");
        tokio::runtime::Runtime::new()
            .expect("a runtime")
            .block_on(async {
                self.worker.put("source", &source, &self.connect).await;
                self.worker.put("sink", &sink, &self.connect).await;
            });
    }

    fn step(&self, number: usize, folder: &Path) -> Step {
        append_line(folder, &number.to_string());
        let words =
            (0..20).map(|it| format!("{} {}\n", WORDS[(number + it) % 5], WORDS[number * it % 5]));
        ottla_at(&self.at, "produce lines")
            .stdin(String::from_iter(words))
            .succeed();
        // Some timers fire before the loss, some between the last round and the loss, and some after it.
        self.run(&format!(
            "produce timers --value {number} --delay {}s",
            [1, 4, 20][number % 3]
        ));
        self.append_event(number);
        Step {
            acknowledged_ms: SystemClock::default().now_ms(),
        }
    }

    fn append_event(&self, number: usize) {
        let previous = number as i64 - 1;
        self.run(&format!("produce events --key ann --value {number} --header ottla-expected-key-offset={previous}"));
    }

    /// Returns the number of restored events.
    fn check_events(&self, safe: usize) -> usize {
        let events = self.values("events");
        assert!(
            events.len() >= safe
                && events
                    .iter()
                    .cloned()
                    .eq((0..events.len()).map(|it| it.to_string())),
            "{events:?}"
        );
        ottla_at(
            &self.at,
            "produce events --key ann --value stale --header ottla-expected-key-offset=0",
        )
        .fail();
        self.append_event(events.len());
        events.len()
    }

    fn check_timers(&self, safe: usize) {
        let fired_before = BTreeSet::from_iter(self.values("due")).len();
        self.run("job resume forward.timers");
        let fired = wait::until(
            "all timers from before the last round have fired",
            PATIENCE,
            || {
                Some(self.values("due"))
                    .filter(|fired| (0..safe).all(|it| fired.contains(&it.to_string())))
            },
        );
        let repeated = fired.len() - BTreeSet::from_iter(&fired).len();
        println!(
            "all {safe} timers from before the last round have fired: {fired_before} of them or of later ones before the loss, and {repeated} twice"
        );
    }

    fn check_counts(&self) {
        let mut expected = BTreeMap::<String, u64>::new();
        for line in self.values("lines") {
            line.split(' ')
                .for_each(|word| *expected.entry(word.to_owned()).or_default() += 1);
        }
        // The last word of each partition shows that the application has caught up, and continues from its state.
        for partition in 0..2 {
            self.run(&format!(
                "produce lines --partition {partition} --value end"
            ));
        }
        let counts = wait::poll(PATIENCE, || {
            let updates = self.read("counts").into_iter();
            let counts: BTreeMap<String, u64> = updates
                .filter_map(|it| {
                    Some((
                        it["key"].as_str()?.to_owned(),
                        it["value"].as_str()?.parse().ok()?,
                    ))
                })
                .collect();
            Some(counts).filter(|counts| {
                counts.get("end") == Some(&2)
                    && expected
                        .iter()
                        .all(|(word, count)| counts.get(word) >= Some(count))
            })
        });
        assert!(
            counts.is_some(),
            "a count is below {expected:?}: {}",
            self.streams.log()
        );
        // Without its state, the application would count each word from 1 again.
        ottla_at(&self.at, "produce lines")
            .stdin(WORDS.join(" "))
            .succeed();
        let counts = counts.unwrap_or_default();
        wait::until("each count continues", PATIENCE, || {
            let updates = self.read("counts");
            let newest = |word: &str| {
                updates.iter().rfind(|it| it["key"] == word)?["value"]
                    .as_str()?
                    .parse::<u64>()
                    .ok()
            };
            WORDS
                .iter()
                .all(|word| newest(word) > counts.get(*word).copied())
                .then_some(())
        });
        println!("the restored input has {expected:?}, and Streams has counted {counts:?}");
    }

    /// The connectors are not defined again, and the source continues at its stored position.
    fn check_connect(&self, folder: &Path, safe: usize) {
        append_line(folder, "after");
        wait::until("Connect copies a new line", PATIENCE, || {
            fs::read_to_string(folder.join("out.txt"))
                .ok()?
                .contains("after")
                .then_some(())
        });
        let copied = self.values("copied");
        let first = copied.iter().filter(|it| *it == "0").count();
        assert!(first == 1 && copied.len() > safe / 2, "{copied:?}");
        println!(
            "Connect has its connectors and its position: the topic has {} lines, and the first one once",
            copied.len()
        );
    }
}

fn append_line(folder: &Path, line: &str) {
    let mut file = fs::OpenOptions::new()
        .append(true)
        .open(folder.join("in.txt"))
        .expect("it is there");
    writeln!(file, "{line}").expect("there is room");
}
