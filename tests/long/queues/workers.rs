//! Fifty Java workers of one share group on three brokers. Workers misbehave by themselves (`QueueWorkers.java`);
//! their processes are killed and paused, and brokers are killed, all at overlapping times.

use std::path::Path;
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use ottla_client::{Client, Producer, ProducerConfig, ProducerRecord};
use ottla_platform::seed::Random;
use ottla_tests::client::{configure_group, connect_to, create_topic, end_offsets, read_from};
use ottla_tests::compat::Toolchain;
use ottla_tests::process::ChildProcess;
use ottla_tests::{BrokerSettings, ClusterProcesses, wait};
use rustix::process::Signal;
use tokio::runtime::Runtime;

use crate::queues::judge::QueueHistory;

/// Of the topic and of the group.
const NAME: &str = "jobs";
const LETTERS: &str = "dlq.jobs";
const PARTITIONS: i32 = 6;
const BROKERS: usize = 3;
const PROCESSES: usize = 5;
const WORKERS_PER_PROCESS: usize = 10;
/// Records are written in steps of this many, ten steps a second.
const STEP_RECORDS: u64 = 50;
const STEP: Duration = Duration::from_millis(100);
const PATIENCE: Duration = Duration::from_secs(180);
const ASK_INTERVAL: Duration = Duration::from_millis(500);
const GROUP_CONFIGS: [(&str, &str); 5] = [
    ("share.auto.offset.reset", "earliest"),
    // `QueueWorkers.java` relies on this.
    ("share.record.lock.duration.ms", "5000"),
    ("ottla.share.backoff.ms", "100"),
    ("errors.deadletterqueue.topic.name", LETTERS),
    ("errors.deadletterqueue.copy.record.enable", "true"),
];

/// The processes of the workers.
struct Workforce<'a> {
    directory: &'a Path,
    bootstrap: String,
    random: Random,
    running: Vec<ChildProcess>,
    started: usize,
    history: QueueHistory,
}

/// The topic, and the records in it that the brokers have confirmed.
struct JobSource {
    client: Client,
    runtime: Runtime,
    next: u64,
    produced: Vec<u64>,
}

pub(crate) fn run(time: Duration, seed: u64) -> Result<(), String> {
    let settings = BrokerSettings::default()
        .with_quick_shares()
        .with("group.share.heartbeat.interval.ms", "2000")
        .with("group.share.min.session.timeout.ms", "10000")
        .with("group.share.session.timeout.ms", "10000")
        .with("default.replication.factor", "3")
        .with("offsets.topic.num.partitions", "3");
    let mut cluster = ClusterProcesses::start(BROKERS, settings)?;
    let logs = tempfile::tempdir().map_err(|error| format!("cannot make a folder: {error}"))?;
    prove(&mut cluster, logs.path(), time, seed).map_err(|failure| {
        let brokers = cluster
            .brokers()
            .iter_mut()
            .map(|it| it.keep_directory().display().to_string());
        let brokers = brokers.collect::<Vec<_>>().join(", ");
        format!(
            "{failure}\nthe logs are in {} and {brokers}",
            logs.keep().display()
        )
    })
}

fn prove(
    cluster: &mut ClusterProcesses,
    directory: &Path,
    time: Duration,
    seed: u64,
) -> Result<(), String> {
    let mut source = JobSource::create(&cluster.bootstrap())?;
    let mut workers = Workforce {
        directory,
        bootstrap: cluster.bootstrap(),
        random: Random::new(seed),
        running: Vec::new(),
        started: 0,
        history: QueueHistory::default(),
    };
    workers.fill()?;
    source.wait_for_members(PROCESSES * WORKERS_PER_PROCESS)?;
    let end = Instant::now() + time;
    let (broker_kills, worker_faults) = std::thread::scope(|scope| {
        scope.spawn(|| source.write_until(end));
        let worker_faults = scope.spawn(|| workers.disturb_until(end));
        let broker_kills = kill_brokers_until(cluster, end, Random::new(!seed));
        (
            broker_kills,
            worker_faults.join().expect("a fault does not panic"),
        )
    });
    let (broker_kills, (kills, pauses)) = (broker_kills?, worker_faults?);
    source.wait_until_finished()?;

    // New workers would get whatever the brokers have not saved.
    workers.kill_all()?;
    cluster.brokers().iter_mut().for_each(|it| it.kill());
    cluster
        .brokers()
        .iter_mut()
        .try_for_each(|it| it.spawn().map(drop))?;
    cluster
        .brokers()
        .iter_mut()
        .try_for_each(|it| it.wait_until_responding())?;
    workers.fill()?;
    source.write_until(Instant::now() + 10 * STEP);
    source.wait_until_finished()?;
    workers.kill_all()?;

    source
        .letters()
        .into_iter()
        .for_each(|it| workers.history.add_letter(it));
    let (figures, mut wrong) = workers.history.judge(&source.produced);
    let count = PROCESSES * WORKERS_PER_PROCESS;
    println!(
        "workers={count} broker_kills={broker_kills} process_kills={kills} process_pauses={pauses} {figures}"
    );
    wrong.truncate(20);
    wrong.is_empty().then_some(()).ok_or(wrong.join("\n"))
}

/// One at a time. Returns how often.
fn kill_brokers_until(
    cluster: &mut ClusterProcesses,
    end: Instant,
    mut random: Random,
) -> Result<usize, String> {
    let mut kills = 0;
    while sleep_between(&mut random, 5, 15) < end {
        let broker = &mut cluster.brokers()[index(&mut random, BROKERS)];
        if let Some(status) = broker.ended() {
            return Err(format!("a broker has ended by itself: {status}"));
        }
        broker.kill();
        sleep_between(&mut random, 0, 5);
        broker.start_again()?;
        kills += 1;
    }
    Ok(kills)
}

impl Workforce<'_> {
    fn fill(&mut self) -> Result<(), String> {
        let toolchain = Toolchain::find_with_suites()?;
        while self.running.len() < PROCESSES {
            let options = ["-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"];
            let java = toolchain.java(toolchain.suites_classpath(), &options, "QueueWorkers");
            // On two cores, fifty clients that look for their coordinator would keep the brokers from electing one.
            let mut command = Command::new("nice");
            command
                .args(["-n", "15"])
                .arg(java.get_program())
                .args(java.get_args());
            command.args([
                &self.bootstrap,
                NAME,
                NAME,
                &WORKERS_PER_PROCESS.to_string(),
            ]);
            command.arg(self.random.below(1 << 62).to_string());
            self.started += 1;
            let process = ChildProcess::spawn(
                &mut command,
                &self.directory.join(format!("{}.log", self.started)),
            );
            self.running
                .push(process.map_err(|error| format!("cannot run java: {error}"))?);
        }
        Ok(())
    }

    /// Returns how many processes were killed, and how many paused.
    fn disturb_until(&mut self, end: Instant) -> Result<(usize, usize), String> {
        let (mut kills, mut pauses) = (0, 0);
        while sleep_between(&mut self.random, 2, 8) < end {
            let victim = index(&mut self.random, PROCESSES);
            if kills <= pauses {
                self.kill(victim)?;
                self.fill()?;
                kills += 1;
            } else {
                // Some pauses are shorter than a lock, some longer than a session.
                self.running[victim].signal(Signal::STOP);
                sleep_between(&mut self.random, 1, 14);
                self.running[victim].signal(Signal::CONT);
                pauses += 1;
            }
        }
        Ok((kills, pauses))
    }

    fn kill(&mut self, index: usize) -> Result<(), String> {
        let mut process = self.running.remove(index);
        if let Some(status) = process.ended() {
            return Err(format!("workers have ended by themselves: {status}"));
        }
        process.kill();
        self.history.add_log(&process.log());
        Ok(())
    }

    fn kill_all(&mut self) -> Result<(), String> {
        (0..self.running.len()).try_for_each(|_| self.kill(0))
    }
}

impl JobSource {
    fn create(bootstrap: &str) -> Result<JobSource, String> {
        let runtime = Runtime::new().map_err(|error| format!("cannot start a runtime: {error}"))?;
        let client = runtime.block_on(connect_to(bootstrap));
        runtime.block_on(async {
            create_topic(&client, NAME, PARTITIONS, &[]).await;
            create_topic(
                &client,
                LETTERS,
                PARTITIONS,
                &[("errors.deadletterqueue.group.enable", "true")],
            )
            .await;
            configure_group(&client, NAME, &GROUP_CONFIGS).await;
        });
        Ok(JobSource {
            client,
            runtime,
            next: 0,
            produced: Vec::new(),
        })
    }

    fn write_until(&mut self, end: Instant) {
        self.runtime.block_on(async {
            let producer = Producer::new(&self.client, ProducerConfig::default());
            let (mut steps, mut sent) = (tokio::time::interval(STEP), Vec::new());
            while steps.tick().await.into_std() < end {
                for number in self.next..self.next + STEP_RECORDS {
                    let value = number.to_string();
                    let record = ProducerRecord {
                        topic: NAME,
                        key: Some(value.as_bytes()),
                        value: Some(value.as_bytes()),
                        ..ProducerRecord::default()
                    };
                    sent.extend(producer.send(record).await.ok().map(|it| (number, it)));
                }
                self.next += STEP_RECORDS;
            }
            for (number, delivery) in sent {
                self.produced
                    .extend(delivery.wait().await.ok().map(|_| number));
            }
            producer.close().await;
        });
    }

    fn wait_for_members(&self, count: usize) -> Result<(), String> {
        let members = || {
            self.runtime
                .block_on(self.client.admin().describe_group(NAME))
                .map(|it| it.members.len())
        };
        wait::poll_at(ASK_INTERVAL, PATIENCE, || {
            members().ok().filter(|it| *it >= count)
        })
        .map(drop)
        .ok_or_else(|| format!("the group has {:?} of {count} members", members()))
    }

    fn wait_until_finished(&self) -> Result<(), String> {
        let ends = self
            .runtime
            .block_on(end_offsets(&self.client, NAME, PARTITIONS));
        let starts = || {
            let offsets = self
                .runtime
                .block_on(self.client.admin().share_offsets(NAME));
            offsets.map(|all| {
                all.values()
                    .map(|it| it.start.map_or(0, |it| it.0))
                    .collect::<Vec<_>>()
            })
        };
        wait::poll_at(ASK_INTERVAL, PATIENCE, || {
            starts().ok().filter(|it| *it == ends)
        })
        .map(drop)
        .ok_or_else(|| format!("the group has come to {:?} of {ends:?}", starts()))
    }

    /// The values in the dead-letter topic.
    fn letters(&self) -> Vec<u64> {
        let all =
            self.runtime
                .block_on(read_from(&self.client, LETTERS, &[0; PARTITIONS as usize]));
        let numbers = all
            .into_iter()
            .flatten()
            .map(|it| std::str::from_utf8(&it.value?).ok()?.parse().ok());
        numbers
            .map(|it| it.expect("a letter has the value of its record"))
            .collect()
    }
}

/// Returns the time after it.
fn sleep_between(random: &mut Random, seconds_min: u64, seconds_max: u64) -> Instant {
    sleep(Duration::from_millis(
        seconds_min * 1000 + random.below((seconds_max - seconds_min) * 1000),
    ));
    Instant::now()
}

fn index(random: &mut Random, count: usize) -> usize {
    usize::try_from(random.below(count as u64)).expect("it is below the count")
}
