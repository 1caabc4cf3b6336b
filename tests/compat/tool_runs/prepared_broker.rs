//! One of the two brokers, with the same contents on both, which all runs can rely on.
//!
//! | item | contents |
//! |---|---|
//! | topic `lines` | one partition, ten records `0` to `9`, each in its own batch, 1 s apart |
//! | topic `empty` | one partition |
//! | topic `single` | one partition, one record |
//! | topic `pair` | two partitions, with configs |
//! | topics named after what a run does to them | one partition, three records |
//! | groups with such names, and `left` | committed offset 4 of `lines`, no members |
//! | group `reading` | one member, which has read `lines` |
//! | group `sharing` | a share group with one member, which has accepted `lines` |
//! | other share groups | do not exist yet, and will start at the earliest offset |
//! | topic `dlq.lines` | one partition, for dead letters |
//! | files | input files for the tools, in the directory of this broker |

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use ottla_client::admin::CommittedOffset;
use ottla_client::{Client, Producer, ProducerConfig, ProducerRecord, TopicPartition};
use ottla_protocol::Offset;
use ottla_tests::client::{configure_group, connect, create_topic};
use ottla_tests::process::ChildProcess;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Tool, ToolOutput, probe, wait};
use tempfile::TempDir;

/// The timestamp of the first record; the topics therefore keep records for ever.
const FIRST_MS: i64 = 1_700_000_000_000;
const FOR_EVER: (&str, &str) = ("retention.ms", "-1");
/// Topics that a run changes or fills.
const TOPICS: &[&str] = &[
    "grows", "doomed", "cut", "altered", "latency", "perf", "verified", "written",
];
const GROUPS: &[&str] = &[
    "left",
    "earliest",
    "datetime",
    "shifted",
    "forgetful",
    "doomed",
    "application",
];
/// The number of records in the topic `lines`.
const LINES: i64 = 10;
const READING: &str = "reading";
const SHARING: &str = "sharing";
const SHARE_GROUPS: &[&str] = &[SHARING, "shares", "releases", "rejects", "perf-shares"];
/// The time for a JVM on a busy machine to start and join its group.
const JOIN_MAX: Duration = Duration::from_secs(60);

/// The timeout of the check whether a broker responds.
const RESPONSE_MAX: Duration = Duration::from_secs(5);

/// The names and contents of the input files.
const FILES: &[(&str, &str)] = &[
    (
        "delete.json",
        r#"{"version":1,"partitions":[{"topic":"cut","partition":0,"offset":2}]}"#,
    ),
    ("move.json", r#"{"version":1,"topics":[{"topic":"pair"}]}"#),
    (
        "moved.json",
        r#"{"version":1,"partitions":[{"topic":"pair","partition":0,"replicas":[1]}]}"#,
    ),
    ("offsets.csv", "lines,0,6\n"),
    ("few.properties", "max.block.ms=5000\n"),
];

/// A broker with its contents and its input files.
pub(crate) struct PreparedBroker {
    pub(crate) broker: BrokerProcess,
    pub(crate) directory: TempDir,
    _members: [ChildProcess; 2],
}

impl PreparedBroker {
    /// Starts the broker and creates its contents.
    pub(crate) fn start(kind: BrokerKind) -> Result<PreparedBroker, String> {
        let settings = BrokerSettings::default()
            .with_quick_shares()
            .with(
                "authorizer.class.name",
                "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            )
            .with("allow.everyone.if.no.acl.found", "true")
            .with("group.initial.rebalance.delay.ms", "0")
            .with("node.id", "1")
            // The output must not depend on how long a run takes, so empty groups and producers with
            // old timestamps never expire.
            .with("producer.id.expiration.check.interval.ms", "86400000")
            .with("offsets.retention.check.interval.ms", "86400000")
            .with("share.coordinator.state.topic.replication.factor", "1")
            .with("share.coordinator.state.topic.min.isr", "1")
            .with("offsets.topic.num.partitions", "1")
            .with("offsets.topic.replication.factor", "1")
            .with("transaction.state.log.num.partitions", "1")
            .with("transaction.state.log.replication.factor", "1")
            .with("transaction.state.log.min.isr", "1");
        let broker = BrokerProcess::start(kind, settings)?;
        let runtime = tokio::runtime::Runtime::new().map_err(|error| error.to_string())?;
        let directory = tempfile::tempdir().map_err(|error| error.to_string())?;
        for (name, text) in FILES {
            fs::write(directory.path().join(name), text).map_err(|error| error.to_string())?;
        }
        let storage = format!(
            "log.dirs={}\nnode.id=1\nprocess.roles=broker\ncontroller.listener.names=CONTROLLER\n\
             controller.quorum.bootstrap.servers=localhost:1\n",
            broker.data_directory().display()
        );
        fs::write(directory.path().join("storage.properties"), storage)
            .map_err(|error| error.to_string())?;
        let client = runtime.block_on(connect(&broker));
        runtime.block_on(create_contents(&client));
        let reader = start_reader(&broker, &directory)?;
        let worker = start_worker(&broker, &directory)?;
        wait::until("the member has committed", JOIN_MAX, || {
            let committed = runtime.block_on(client.admin().group_offsets(READING));
            let first = committed.ok()?.into_values().next()?;
            first
                .is_ok_and(|first| first.offset == Offset(LINES))
                .then_some(())
        });
        wait::until("the worker has accepted", JOIN_MAX, || {
            let offsets = runtime
                .block_on(client.admin().share_offsets(SHARING))
                .ok()?;
            offsets.values().any(|it| it.lag == Some(0)).then_some(())
        });
        client.close();
        Ok(PreparedBroker {
            broker,
            directory,
            _members: [reader, worker],
        })
    }

    /// Fails unless the broker responds: two brokers that are down would have the same output.
    pub(crate) fn check_responds(&self) -> Result<(), String> {
        if probe::answers_metadata(self.broker.address(), RESPONSE_MAX) {
            return Ok(());
        }
        let (kind, log) = (self.broker.kind(), self.broker.log_tail());
        Err(format!(
            "{kind:?} does not respond; the end of its log:\n{log}"
        ))
    }

    /// Runs a tool, given as its class and arguments in one line, after replacing the placeholders.
    pub(crate) fn run(&self, line: &str, stdin: &str, within: Duration) -> ToolOutput {
        let line = self.replace_placeholders(line);
        let mut words = line.split_whitespace();
        let class = words.next().expect("a line starts with a class");
        let package = if class.starts_with("kafka.") {
            ""
        } else {
            "org.apache.kafka.tools."
        };
        Tool::kafka(&format!("{package}{class}"))
            .args(words)
            .stdin(stdin)
            .within(within)
            .run()
    }

    fn replace_placeholders(&self, line: &str) -> String {
        let address = self.broker.bootstrap();
        let log = self.broker.partition_directory("lines", 0);
        line.replace("{at}", &format!("--bootstrap-server {address}"))
            .replace("{address}", &address)
            .replace("{folder}", &self.directory.path().display().to_string())
            .replace("{log}", &log.display().to_string())
    }
}

async fn create_contents(client: &Client) {
    create_topic(client, "lines", 1, &[FOR_EVER]).await;
    send(client, "lines", LINES).await;
    create_topic(client, "empty", 1, &[FOR_EVER]).await;
    create_topic(client, "single", 1, &[FOR_EVER]).await;
    send(client, "single", 1).await;
    let own = [("cleanup.policy", "compact,delete"), ("flush.ms", "9")];
    create_topic(client, "pair", 2, &own).await;
    for topic in TOPICS {
        create_topic(client, topic, 1, &[FOR_EVER]).await;
        send(client, topic, 3).await;
    }
    create_topic(
        client,
        "dlq.lines",
        1,
        &[("errors.deadletterqueue.group.enable", "true")],
    )
    .await;
    for group in SHARE_GROUPS {
        configure_group(client, group, &[("share.auto.offset.reset", "earliest")]).await;
    }
    let lines = TopicPartition::new("lines", 0);
    let fourth = BTreeMap::from([(lines, CommittedOffset::new(Offset(4)))]);
    for group in GROUPS {
        let response = client.admin().commit_group_offsets(group, &fourth).await;
        let response = response.unwrap_or_else(|error| panic!("{group}: {error}"));
        assert!(
            response.values().all(Result::is_ok),
            "{group}: {response:?}"
        );
    }
}

/// Writes numbers from 0 on, each in a batch of its own.
async fn send(client: &Client, topic: &str, count: i64) {
    let producer = Producer::new(client, ProducerConfig::default());
    for number in 0..count {
        let record = ProducerRecord {
            topic,
            partition: Some(0),
            timestamp: Some(FIRST_MS + 1_000 * number),
            value: Some(&number.to_string().into_bytes()),
            ..ProducerRecord::default()
        };
        let sent = producer.send(record).await.expect("the record is accepted");
        sent.wait().await.expect("the record is delivered");
    }
    producer.close().await;
}

fn start_reader(broker: &BrokerProcess, directory: &TempDir) -> Result<ChildProcess, String> {
    Tool::kafka("org.apache.kafka.tools.consumer.ConsoleConsumer")
        .args(["--bootstrap-server", &broker.bootstrap()])
        .args(["--topic", "lines", "--group", READING, "--from-beginning"])
        .args(["--command-property", "client.id=reader"])
        .args(["--command-property", "auto.commit.interval.ms=1000"])
        .spawn(&directory.path().join("reader.log"))
        .map_err(|error| format!("cannot run java: {error}"))
}

fn start_worker(broker: &BrokerProcess, directory: &TempDir) -> Result<ChildProcess, String> {
    Tool::kafka("org.apache.kafka.tools.consumer.ConsoleShareConsumer")
        .args(["--bootstrap-server", &broker.bootstrap()])
        .args(["--topic", "lines", "--group", SHARING])
        .args(["--command-property", "client.id=worker"])
        .spawn(&directory.path().join("worker.log"))
        .map_err(|error| format!("cannot run java: {error}"))
}
