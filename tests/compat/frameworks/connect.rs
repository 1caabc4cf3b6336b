//! Kafka Connect: a file is copied into a topic exactly once, and from there into another file. The
//! worker is killed, too. The sink guarantees each line only at least once.

use std::collections::BTreeSet;
use std::fs::{self, OpenOptions};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::time::{Duration, Instant};

use ottla_tests::BrokerKind;
use ottla_tests::client::connect_to;
use ottla_tests::compat::Toolchain;
use ottla_tests::ports;
use ottla_tests::process::ChildProcess;
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::compat::frameworks::broker_kills::{self, BROKERS, create_topic};
use crate::compat::frameworks::read::committed;

const LINES: usize = 4_000;
const LINES_PER_STEP: usize = 20;
const STEP: Duration = Duration::from_millis(150);
const TOPIC: &str = "copied";
/// How long a worker may take to complete a request.
const REQUEST_MAX: Duration = Duration::from_secs(120);

pub(crate) fn run(kind: BrokerKind) {
    tokio::runtime::Runtime::new()
        .expect("a runtime can be started")
        .block_on(copy(kind));
}

async fn copy(kind: BrokerKind) {
    let mut cluster = broker_kills::start(kind);
    let client = connect_to(&cluster.bootstrap()).await;
    create_topic(&client, TOPIC, 1).await;
    let directory = tempfile::tempdir().expect("a folder can be made");
    let (original, copied) = (
        directory.path().join("in.txt"),
        directory.path().join("out.txt"),
    );
    fs::write(&original, "").expect("it can be written");
    let worker = ConnectWorker::prepare(&cluster.bootstrap(), directory.path());
    let mut running = worker.start();
    let source = json!({
        "connector.class": "org.apache.kafka.connect.file.FileStreamSourceConnector",
        "tasks.max": "1", "topic": TOPIC, "file": original,
        "exactly.once.support": "required", "transaction.boundary": "poll",
    });
    let sink = json!({
        "connector.class": "org.apache.kafka.connect.file.FileStreamSinkConnector",
        "tasks.max": "1", "topics": TOPIC, "file": copied,
    });
    worker.put("source", &source, &running).await;
    worker.put("sink", &sink, &running).await;

    let lines: Vec<String> = (0..LINES).map(|line| format!("line {line:05}")).collect();
    let writing = tokio::spawn(write(original, lines.clone()));
    for index in 0..BROKERS {
        broker_kills::wait_for_output(&client, TOPIC, 1, &writing).await;
        if index == 1 {
            running.kill();
            running = worker.start();
        }
        let topics = [TOPIC, "__consumer_offsets", "__transaction_state"];
        broker_kills::kill_and_restart(&mut cluster, index, &client, &topics).await;
    }
    writing.await.expect("all lines are written");

    let found = committed(&client, TOPIC, 1, LINES, REQUEST_MAX).await;
    let found: Vec<String> = found.into_iter().map(|(_, value)| value).collect();
    let same = found
        .iter()
        .zip(&lines)
        .take_while(|(one, other)| one == other);
    let same = same.count();
    assert!(
        found == lines,
        "{} of {LINES} lines, which differ from line {same} on ({:?}): {}",
        found.len(),
        found.get(same),
        running.log()
    );
    let expected: BTreeSet<String> = lines.into_iter().collect();
    let began = Instant::now();
    loop {
        let text = fs::read_to_string(&copied).unwrap_or_default();
        let copied_lines: BTreeSet<String> = text.lines().map(str::to_owned).collect();
        if expected.is_subset(&copied_lines) {
            return;
        }
        let missing = expected.difference(&copied_lines).count();
        assert!(
            began.elapsed() < REQUEST_MAX,
            "{missing} lines are missing: {}",
            running.log()
        );
        sleep(Duration::from_millis(500)).await;
    }
}

/// Appends lines while the connector reads the file.
async fn write(path: std::path::PathBuf, lines: Vec<String>) {
    let mut file = OpenOptions::new()
        .append(true)
        .open(path)
        .expect("it is there");
    for step in lines.chunks(LINES_PER_STEP) {
        let text = step
            .iter()
            .map(|line| format!("{line}\n"))
            .collect::<String>();
        file.write_all(text.as_bytes()).expect("it can be written");
        sleep(STEP).await;
    }
}

/// A worker of Connect's distributed mode, the only one of its group.
pub(super) struct ConnectWorker {
    pub(super) address: String,
    pub(super) settings: std::path::PathBuf,
}

impl ConnectWorker {
    pub(super) fn prepare(bootstrap: &str, directory: &Path) -> ConnectWorker {
        let address = format!("127.0.0.1:{}", ports::free_port());
        let converter = "org.apache.kafka.connect.storage.StringConverter";
        let mut text = format!(
            "bootstrap.servers={bootstrap}\ngroup.id=copying\nlisteners=http://{address}\n\
             key.converter={converter}\nvalue.converter={converter}\n\
             exactly.once.source.support=enabled\nconsumer.isolation.level=read_committed\n\
             plugin.discovery=only_scan\noffset.flush.interval.ms=500\n\
             session.timeout.ms=6000\nheartbeat.interval.ms=1000\n\
             scheduled.rebalance.max.delay.ms=1000\n\
             offset.storage.partitions=3\nstatus.storage.partitions=3\n"
        );
        for what in ["config", "offset", "status"] {
            text += &format!(
                "{what}.storage.topic=connect-{what}\n{what}.storage.replication.factor=3\n"
            );
        }
        let settings = directory.join("worker.properties");
        fs::write(&settings, text).expect("it can be written");
        ConnectWorker { address, settings }
    }

    pub(super) fn start(&self) -> ChildProcess {
        start_java(
            "org.apache.kafka.connect.cli.ConnectDistributed",
            &[&self.settings],
        )
    }

    /// Creates a connector. Retries while the worker is not ready or rebalances.
    pub(super) async fn put(&self, name: &str, config: &Value, running: &ChildProcess) {
        let began = Instant::now();
        loop {
            let result = self.try_put(name, config);
            let is_done = |response: &str| response.starts_with("HTTP/1.1 20");
            if result.as_ref().is_ok_and(|response| is_done(response)) {
                return;
            }
            assert!(
                began.elapsed() < REQUEST_MAX,
                "{name}: {result:?}: {}",
                running.log()
            );
            sleep(Duration::from_millis(500)).await;
        }
    }

    fn try_put(&self, name: &str, config: &Value) -> std::io::Result<String> {
        let mut stream = TcpStream::connect(&self.address)?;
        stream.set_read_timeout(Some(REQUEST_MAX))?;
        let body = config.to_string();
        write!(
            stream,
            "PUT /connectors/{name}/config HTTP/1.1\r\nHost: {}\r\nConnection: close\r\n\
             Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
            self.address,
            body.len()
        )?;
        let mut response = String::new();
        stream.read_to_string(&mut response)?;
        Ok(response)
    }
}

/// Starts a class of Connect with files of settings. Its log is beside the first.
pub(crate) fn start_java(class: &str, settings: &[&Path]) -> ChildProcess {
    let toolchain = Toolchain::find().unwrap_or_else(|reason| panic!("{reason}"));
    let options = ["-Xmx384m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"];
    let mut command = toolchain.java(toolchain.connect_classpath(), &options, class);
    command.args(settings);
    ChildProcess::spawn(&mut command, &settings[0].with_extension("log"))
        .unwrap_or_else(|error| panic!("cannot run java: {error}"))
}
