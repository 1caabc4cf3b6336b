//! The two ways to copy the topic, each with its own destination.

use std::time::Duration;

use ottla_client::Client;
use ottla_tests::broker::ottla_program;
use ottla_tests::client::{connect, end_offsets};
use ottla_tests::compat::Toolchain;
use ottla_tests::process::{ChildProcess, ResourceUsage};
use ottla_tests::{BrokerKind, BrokerProcess, Tool};
use rustix::process::Signal;
use tempfile::TempDir;
use tokio::time::sleep;

use crate::{TOPIC, start};

/// With these, MirrorMaker is faster than with its defaults, and its worker survives a pause.
const MIRROR_MAKER: &str = "\
clusters=a,b
a->b.enabled=true
a->b.emit.checkpoints.enabled=false
emit.heartbeats.enabled=false
replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy
plugin.discovery=only_scan
tasks.max=2
b.producer.batch.size=524288
a.consumer.max.poll.records=5000
a.consumer.receive.buffer.bytes=-1
b.producer.send.buffer.bytes=-1
b.session.timeout.ms=600000
b.rebalance.timeout.ms=600000
replication.factor=1
offset-syncs.topic.replication.factor=1
heartbeats.topic.replication.factor=1
checkpoints.topic.replication.factor=1
offset.storage.replication.factor=1
status.storage.replication.factor=1
config.storage.replication.factor=1
";

pub(crate) struct Copier {
    mirror_maker: Option<(ChildProcess, TempDir)>,
    destination: BrokerProcess,
    /// Of the destination.
    pub(crate) client: Client,
}

impl Copier {
    /// Copies to Apache Kafka. It is paused.
    pub(crate) async fn mirror_maker(source: &BrokerProcess) -> Copier {
        let (destination, directory) = (
            start(BrokerKind::Kafka),
            tempfile::tempdir().expect("there is room"),
        );
        let (from, to, file) = (
            source.bootstrap(),
            destination.bootstrap(),
            directory.path().join("properties"),
        );
        let text = format!(
            "{MIRROR_MAKER}a->b.topics={TOPIC}\na.bootstrap.servers={from}\nb.bootstrap.servers={to}\n"
        );
        std::fs::write(&file, text).expect("there is room");
        let toolchain = Toolchain::find().unwrap_or_else(|reason| panic!("{reason}"));
        let options = ["-Xms1G", "-Xmx1G", "-XX:+UseG1GC"];
        let mut command = toolchain.java(
            toolchain.connect_classpath(),
            &options,
            "org.apache.kafka.connect.mirror.MirrorMaker",
        );
        let process = ChildProcess::spawn(
            command.arg(file).args(["--clusters", "b"]),
            &directory.path().join("log"),
        )
        .expect("it starts");
        let client = connect(&destination).await;
        Copier {
            mirror_maker: Some((process, directory)),
            destination,
            client,
        }
        .paused_when_ready()
        .await
    }

    /// Copies to Ottla, which syncs to disk. It is paused.
    pub(crate) async fn link(source: &BrokerProcess, options: &str) -> Copier {
        let destination = start(BrokerKind::Ottla);
        let client = connect(&destination).await;
        let copier = Copier {
            mirror_maker: None,
            destination,
            client,
        };
        copier.ottla(&format!(
            "link create dr --source {} --topic {TOPIC} {options}",
            source.bootstrap()
        ));
        copier.paused_when_ready().await
    }

    async fn paused_when_ready(self) -> Copier {
        while self.client.admin().describe_topic(TOPIC).await.is_err() {
            sleep(Duration::from_millis(200)).await;
        }
        sleep(Duration::from_secs(10)).await;
        self.set_paused(true);
        self
    }

    pub(crate) fn name(&self) -> &'static str {
        if self.mirror_maker.is_some() {
            "MirrorMaker 2"
        } else {
            "link"
        }
    }

    pub(crate) fn set_paused(&self, is_paused: bool) {
        match &self.mirror_maker {
            Some((process, _)) => process.signal(if is_paused {
                Signal::STOP
            } else {
                Signal::CONT
            }),
            None => self.ottla(if is_paused {
                "link pause dr"
            } else {
                "link resume dr"
            }),
        }
    }

    /// That of the destination, with the CPU time of MirrorMaker.
    pub(crate) fn usage(&self) -> ResourceUsage {
        let mut usage = self.destination.usage().expect("it is running");
        if let Some((process, _)) = &self.mirror_maker {
            usage.cpu += process.usage().expect("it is running").cpu;
        }
        usage
    }

    pub(crate) async fn wait_for(&self, ends: &[i64]) {
        let interval = Duration::from_millis(20 + ends.len() as u64 / 2);
        while end_offsets(&self.client, TOPIC, ends.len() as i32)
            .await
            .iter()
            .zip(ends)
            .any(|(here, end)| here < end)
        {
            sleep(interval).await;
        }
    }

    fn ottla(&self, line: &str) {
        let tool =
            Tool::program(ottla_program().expect("it is built")).args(line.split_whitespace());
        tool.args(["-b", &self.destination.bootstrap()]).succeed();
    }
}
