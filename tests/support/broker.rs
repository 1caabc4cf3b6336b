//! A broker as a process: Ottla or, for comparison, Apache Kafka, with the same interface.
//!
//! A broker owns a temporary directory with its data and its log, and keeps its port over restarts.
//! Dropping it kills the process and removes the directory (`OTTLA_KEEP=1` keeps it). If a test
//! panics, the end of the log is printed first.

mod kafka;
mod ottla;

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::time::{Duration, Instant};

pub(crate) use kafka::VOTERS;
pub(crate) use ottla::PEER_LISTENER;
pub use ottla::program as ottla_program;
use rustix::process::Signal;
use tempfile::TempDir;

use crate::process::{ChildProcess, OpenResources, ResourceUsage};
use crate::{ports, probe, wait};

/// The setting with the broker's id.
pub(crate) const NODE_ID: &str = "node.id";
/// How long a broker may take until it responds. A JVM on a busy machine needs a while.
const READY_WITHIN: Duration = Duration::from_secs(60);
/// The timeout of the request that checks whether a broker is ready.
const PROBE_WITHIN: Duration = Duration::from_secs(2);
/// How long a clean shutdown may take.
const STOP_WITHIN: Duration = Duration::from_secs(60);
/// How many ports are tried if another process takes the chosen one in the meantime.
const START_ATTEMPTS: u32 = 3;

/// Which broker it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BrokerKind {
    Ottla,
    Kafka,
}

/// The settings of a broker, except its address and its directory.
#[derive(Clone, Debug, Default)]
pub struct BrokerSettings {
    /// Broker settings with Kafka's names, for both kinds.
    pub configs: Vec<(String, String)>,
    /// Further listeners on the loopback address, each named after its security protocol, with their ports.
    pub listeners: Vec<(&'static str, u16)>,
    /// The parent of the temporary directory; the system's default if `None`.
    pub parent_directory: Option<PathBuf>,
    /// How and where the process runs.
    pub launch: LaunchOptions,
}

/// How and where a process of Ottla runs, if not directly as a child of the test.
#[derive(Clone, Debug, Default)]
pub struct LaunchOptions {
    /// Another program than the one under test.
    pub program: Option<PathBuf>,
    /// The address that it listens on, for clients and for other brokers; loopback if `None`.
    pub address: Option<IpAddr>,
    /// A command that runs the program, such as one that enters a namespace.
    pub command_prefix: Vec<String>,
    pub environment: Vec<(String, String)>,
    /// The data directory; inside the temporary directory if `None`.
    pub data: Option<PathBuf>,
    /// The directories of further nodes of Kafka that run in this process.
    pub further_nodes: Vec<PathBuf>,
}

impl LaunchOptions {
    pub(crate) fn address(&self) -> IpAddr {
        self.address.unwrap_or(Ipv4Addr::LOCALHOST.into())
    }
}

impl BrokerSettings {
    /// For cases that are not about the broker's defaults: a new classic group does not wait three
    /// seconds for more members, and each internal topic has three partitions rather than 50.
    pub fn quick() -> BrokerSettings {
        BrokerSettings::default()
            .with("group.initial.rebalance.delay.ms", "0")
            .with("offsets.topic.num.partitions", "3")
            .with("transaction.state.log.num.partitions", "3")
            .with("share.coordinator.state.topic.num.partitions", "3")
    }

    pub fn with(mut self, key: &str, value: &str) -> BrokerSettings {
        self.configs.push((key.to_owned(), value.to_owned()));
        self
    }

    /// An object store that segments go to, and leave the disk for, without delays.
    pub fn with_store(self, url: &str) -> BrokerSettings {
        self.with("ottla.remote.url", url)
            .with("remote.log.manager.task.interval.ms", "200")
            .with("ottla.remote.delete.delay.ms", "0")
            .with("log.segment.delete.delay.ms", "0")
    }

    /// Lets groups of all types form and change at once: no delays, and frequent heartbeats.
    pub fn with_quick_groups(self) -> BrokerSettings {
        self.with("group.initial.rebalance.delay.ms", "0")
            .with("group.streams.initial.rebalance.delay.ms", "0")
            .with_for_new_groups("assignment.interval.ms", "0")
            .with_for_new_groups("min.heartbeat.interval.ms", "500")
            .with_for_new_groups("heartbeat.interval.ms", "500")
    }

    /// The same for share groups, which may also have short locks.
    pub fn with_quick_shares(self) -> BrokerSettings {
        self.with("group.share.assignment.interval.ms", "0")
            .with("group.share.min.heartbeat.interval.ms", "500")
            .with("group.share.heartbeat.interval.ms", "500")
            .with("group.share.min.record.lock.duration.ms", "1000")
            .with("share.coordinator.state.topic.num.partitions", "3")
    }

    /// Sets the session timeout of consumer and streams groups, whose members cannot choose it, and a
    /// heartbeat each second. librdkafka drops its connection if a response takes longer than that.
    pub fn with_group_sessions(self, timeout: Duration) -> BrokerSettings {
        let milliseconds = timeout.as_millis().to_string();
        self.with_for_new_groups("min.session.timeout.ms", &milliseconds)
            .with_for_new_groups("session.timeout.ms", &milliseconds)
            .with_for_new_groups("min.heartbeat.interval.ms", "1000")
            .with_for_new_groups("heartbeat.interval.ms", "1000")
    }

    fn with_for_new_groups(self, key: &str, value: &str) -> BrokerSettings {
        self.with(&format!("group.consumer.{key}"), value)
            .with(&format!("group.streams.{key}"), value)
    }

    /// Adds a listener that is named after its security protocol.
    pub fn with_listener(mut self, protocol: &'static str) -> BrokerSettings {
        self.listeners.push((protocol, 0)); // each broker gets its own port
        self
    }

    /// The last value of a setting.
    pub(crate) fn get(&self, key: &str) -> Option<&str> {
        let mut newest_first = self.configs.iter().rev();
        newest_first.find_map(|(name, value)| (name == key).then_some(value.as_str()))
    }
}

/// A broker process that responds to requests, until it is killed or terminated.
pub struct BrokerProcess {
    kind: BrokerKind,
    settings: BrokerSettings,
    port: u16,
    directory: TempDir,
    process: Option<ChildProcess>,
    start_took: Duration,
    /// How long the log was when the process was last started.
    earlier_log_bytes: usize,
}

impl BrokerProcess {
    /// Starts a broker with empty data, and waits until it responds to a Metadata request.
    pub fn start(kind: BrokerKind, settings: BrokerSettings) -> Result<BrokerProcess, String> {
        let mut failure = String::new();
        for _ in 0..START_ATTEMPTS {
            let mut broker = BrokerProcess::prepare(kind, settings.clone())?;
            match broker.start_again() {
                Ok(()) => return Ok(broker),
                Err(reason) => failure = reason,
            }
            if !failure.to_lowercase().contains("address already in use") {
                break;
            }
        }
        Err(failure)
    }

    pub(crate) fn prepare(
        kind: BrokerKind,
        mut settings: BrokerSettings,
    ) -> Result<BrokerProcess, String> {
        for (_, port) in &mut settings.listeners {
            *port = ports::free_port();
        }
        let mut builder = tempfile::Builder::new();
        builder.prefix("ottla-test-");
        builder.disable_cleanup(std::env::var_os("OTTLA_KEEP").is_some());
        let directory = match &settings.parent_directory {
            Some(inside) => builder.tempdir_in(inside),
            None => builder.tempdir(),
        }
        .map_err(|error| format!("cannot make a temporary folder: {error}"))?;
        let broker = BrokerProcess {
            kind,
            settings,
            port: ports::free_port(),
            directory,
            process: None,
            start_took: Duration::ZERO,
            earlier_log_bytes: 0,
        };
        if kind == BrokerKind::Kafka {
            kafka::format(broker.directory.path(), broker.port, &broker.settings)?;
        }
        Ok(broker)
    }

    /// Starts the process on the existing data and port, without waiting for it. Returns when it
    /// was started; the program may have to be built first.
    pub fn spawn(&mut self) -> Result<Instant, String> {
        assert!(self.process.is_none(), "the broker is running");
        let mut command = self.command()?;
        self.earlier_log_bytes = self.log().len();
        let started = Instant::now();
        let process = ChildProcess::spawn(&mut command, &self.log_path())
            .map_err(|error| format!("cannot run {command:?}: {error}"))?;
        self.process = Some(process);
        Ok(started)
    }

    /// Starts the process on the existing data and port, and waits until it responds.
    pub fn start_again(&mut self) -> Result<(), String> {
        let started = self.spawn()?;
        self.wait_until_ready(started)
    }

    /// Waits until the running process responds.
    ///
    /// # Errors
    /// It does not respond in time, or has ended.
    pub fn wait_until_responding(&mut self) -> Result<(), String> {
        self.wait_until_ready(Instant::now())
    }

    /// Waits until the process that was started at `started` responds.
    pub(crate) fn wait_until_ready(&mut self, started: Instant) -> Result<(), String> {
        let at = self.address();
        let process = self.process.as_mut().ok_or("the broker is not running")?;
        let outcome = wait::poll(READY_WITHIN, || {
            if let Some(status) = process.ended() {
                return Some(Err(format!("ended with {status}")));
            }
            probe::answers_metadata(at, PROBE_WITHIN).then_some(Ok(()))
        });
        self.start_took = started.elapsed();
        match outcome {
            Some(Ok(())) => Ok(()),
            Some(Err(reason)) => Err(self.not_ready(&reason)),
            None => Err(self.not_ready(&format!("no response within {READY_WITHIN:?}"))),
        }
    }

    /// Waits until its Metadata response lists this many brokers.
    pub(crate) fn wait_for_broker_count(&self, brokers: usize) -> Result<(), String> {
        let at = self.address();
        let knows_all = || {
            let known = probe::broker_count(at, PROBE_WITHIN);
            known.is_some_and(|count| count >= brokers).then_some(())
        };
        wait::poll(READY_WITHIN, knows_all).ok_or_else(|| {
            self.not_ready(&format!(
                "fewer than {brokers} brokers in its metadata after {READY_WITHIN:?}"
            ))
        })
    }

    fn not_ready(&self, reason: &str) -> String {
        let kind = self.kind;
        format!(
            "{kind:?} did not get ready: {reason}; the end of its log:\n{}",
            self.log_tail()
        )
    }

    fn command(&self) -> Result<Command, String> {
        match self.kind {
            BrokerKind::Ottla => ottla::serve(self.directory.path(), self.port, &self.settings),
            BrokerKind::Kafka => kafka::serve(self.directory.path(), &self.settings),
        }
    }

    /// The exit status of the process, if it has ended by itself.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        self.process.as_mut().and_then(ChildProcess::ended)
    }

    /// Kills the process with SIGKILL.
    pub fn kill(&mut self) {
        if let Some(mut process) = self.process.take() {
            process.kill();
        }
    }

    /// Sends SIGSTOP: the process responds to nothing, but its connections stay open.
    pub fn pause(&self) {
        self.signal(Signal::STOP);
    }

    /// Sends SIGCONT: the process continues.
    pub fn unpause(&self) {
        self.signal(Signal::CONT);
    }

    fn signal(&self, signal: Signal) {
        if let Some(process) = &self.process {
            process.signal(signal);
        }
    }

    /// Sends SIGTERM and waits for the clean shutdown. Returns the exit status.
    pub fn terminate(&mut self) -> Result<ExitStatus, String> {
        let mut process = self.process.take().ok_or("the broker is not running")?;
        process.terminate();
        process
            .wait(STOP_WITHIN)
            .ok_or_else(|| format!("still running {STOP_WITHIN:?} after SIGTERM"))
    }

    /// Shuts the broker down and starts it on the same data.
    pub fn restart(&mut self) -> Result<(), String> {
        self.terminate()?;
        self.start_again()
    }

    /// Changes a setting for the next start.
    pub fn set_config(&mut self, key: &str, value: &str) {
        self.settings.configs.retain(|(other, _)| other != key);
        self.settings
            .configs
            .push((key.to_owned(), value.to_owned()));
    }

    /// Changes the program for the next start; `None` is the program under test.
    pub fn set_program(&mut self, program: Option<PathBuf>) {
        self.settings.launch.program = program;
    }

    /// Adds a listener that is named after its security protocol, for the next start.
    pub fn add_listener(&mut self, protocol: &'static str) {
        let port = ports::free_port();
        self.settings.listeners.push((protocol, port));
    }

    /// Whether it was started as a process of its own, and has not been stopped.
    pub fn has_process(&self) -> bool {
        self.process.is_some()
    }

    /// Has this node of Kafka run the others too, when it is started.
    pub(crate) fn host(&mut self, others: &[BrokerProcess]) {
        self.settings.launch.further_nodes =
            Vec::from_iter(others.iter().map(|it| it.directory.path().to_owned()));
    }

    pub fn kind(&self) -> BrokerKind {
        self.kind
    }

    pub fn port(&self) -> u16 {
        self.port
    }

    pub fn address(&self) -> SocketAddr {
        (self.settings.launch.address(), self.port).into()
    }

    /// The bootstrap server for clients.
    pub fn bootstrap(&self) -> String {
        self.address().to_string()
    }

    /// The bootstrap server for clients that use this security protocol. It has a name, because certificates have.
    pub fn bootstrap_with(&self, protocol: &str) -> String {
        let listeners = &self.settings.listeners;
        let found = listeners.iter().find(|(name, _)| *name == protocol);
        let (_, port) = found.unwrap_or_else(|| panic!("there is no listener {protocol}"));
        format!("localhost:{port}")
    }

    /// The time from the start of the process to its first Metadata response with a broker.
    pub fn start_took(&self) -> Duration {
        self.start_took
    }

    /// The directory with a partition's segments; both kinds use Kafka's names.
    pub fn partition_directory(&self, topic: &str, partition: u32) -> PathBuf {
        self.data_directory().join(format!("{topic}-{partition}"))
    }

    pub fn data_directory(&self) -> PathBuf {
        data_directory(self.directory.path(), &self.settings)
    }

    /// Panics if the broker is not running.
    pub fn process_id(&self) -> u32 {
        self.process.as_ref().expect("the broker is running").id()
    }

    /// The process IDs of the workers of functions.
    pub fn children(&self) -> Vec<u32> {
        self.process
            .as_ref()
            .map(ChildProcess::children)
            .unwrap_or_default()
    }

    /// The CPU time and memory that the process uses.
    pub fn usage(&self) -> Result<ResourceUsage, String> {
        let process = self.process.as_ref().ok_or("the broker is not running")?;
        process
            .usage()
            .map_err(|error| format!("cannot read /proc/{}: {error}", process.id()))
    }

    /// The files and memory mappings that the process has open.
    pub fn open_resources(&self) -> Result<OpenResources, String> {
        let process = self.process.as_ref().ok_or("the broker is not running")?;
        process
            .open_resources()
            .map_err(|error| format!("cannot read /proc/{}: {error}", process.id()))
    }

    /// Limits the number of files that the process may have open; `None` allows the maximum.
    pub fn limit_files(&self, most: Option<u64>) -> Result<(), String> {
        let process = self.process.as_ref().ok_or("the broker is not running")?;
        process
            .limit_files(most)
            .map_err(|error| format!("cannot limit the files of {}: {error}", process.id()))
    }

    /// Keeps the broker's directory when it is dropped. Returns its path.
    pub fn keep_directory(&mut self) -> &Path {
        self.directory.disable_cleanup(true);
        self.directory.path()
    }

    /// Everything that the broker has logged, over all restarts.
    pub fn log(&self) -> String {
        std::fs::read_to_string(self.log_path()).unwrap_or_default()
    }

    /// The log without what earlier processes of this broker have written.
    pub fn log_since_start(&self) -> String {
        let log = self.log();
        log.get(self.earlier_log_bytes..).unwrap_or(&log).to_owned()
    }

    pub fn log_tail(&self) -> String {
        let log = self.log();
        let lines: Vec<&str> = log.lines().collect();
        lines[lines.len().saturating_sub(15)..].join("\n")
    }

    fn log_path(&self) -> PathBuf {
        self.directory.path().join("broker.log")
    }
}

impl Drop for BrokerProcess {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            return;
        }
        let state = match self.ended() {
            Some(status) => format!("has ended with {status}"),
            None if self.has_process() => "is running".to_owned(),
            None => "is stopped".to_owned(),
        };
        let (address, tail) = (self.address(), self.log_tail());
        eprintln!("The broker at {address} {state}. The end of its log:\n{tail}");
    }
}

fn data_directory(directory: &Path, settings: &BrokerSettings) -> PathBuf {
    let elsewhere = settings.launch.data.clone();
    elsewhere.unwrap_or_else(|| directory.join("data"))
}
