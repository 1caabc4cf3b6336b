//! MirrorMaker 2 copies a topic, its configs and a group's offset from one cluster to another; a
//! standalone Connect worker writes the copy to a file.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::Duration;

use ottla_client::admin::{CommittedOffset, ConfigResource};
use ottla_client::{Client, Producer, ProducerConfig, ProducerRecord, TopicPartition};
use ottla_protocol::Offset;
use ottla_tests::client::{connect, create_topic, end_offsets};
use ottla_tests::process::ChildProcess;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, ports, wait};
use tokio::runtime::Runtime;

use crate::compat::frameworks::connect::start_java;

const RECORDS: usize = 100;
const COPY: &str = "east.orders";
/// Two JVMs start, each of which scans its class path.
const COPIED_WITHIN: Duration = Duration::from_secs(240);

pub(crate) fn run(kind: BrokerKind) {
    let start = || {
        BrokerProcess::start(kind, BrokerSettings::default().with_quick_groups())
            .expect("it starts")
    };
    let (east, west) = (start(), start());
    let runtime = Runtime::new().expect("a runtime can be started");
    let lines: Vec<String> = (0..RECORDS)
        .map(|number| format!("order {number}"))
        .collect();
    runtime.block_on(async { fill(&connect(&east).await, &lines).await });
    let directory = tempfile::tempdir().expect("a folder can be made");
    let mirror = start_mirror(&east, &west, directory.path());
    let client = runtime.block_on(connect(&west));
    let offset = wait::poll(COPIED_WITHIN, || {
        let offsets = runtime
            .block_on(client.admin().group_offsets("billing"))
            .ok()?;
        offsets.get(&TopicPartition::new(COPY, 0))?.clone().ok()
    });
    // MirrorMaker may translate an offset to an earlier one.
    let is_translated = offset.is_some_and(|it| (1..=RECORDS as i64).contains(&it.offset.0));
    assert!(is_translated, "{}", mirror.log());
    wait::until("all records are copied", COPIED_WITHIN, || {
        (runtime.block_on(end_offsets(&client, COPY, 1)) == [RECORDS as i64]).then_some(())
    });
    let resource = ConfigResource::Topic(COPY.to_owned());
    let configs = runtime.block_on(client.admin().describe_configs(&resource, false));
    let retention = configs
        .expect("the topic is there")
        .into_iter()
        .find(|it| it.name == "retention.ms");
    assert_eq!(
        retention.and_then(|it| it.value).as_deref(),
        Some("99999999")
    );
    drop(mirror);

    let worker = start_standalone(&west, directory.path());
    let written = wait::poll(COPIED_WITHIN, || {
        let text = fs::read_to_string(directory.path().join("out.txt")).ok()?;
        text.lines().eq(&lines).then_some(())
    });
    assert!(written.is_some(), "{}", worker.log());
}

async fn fill(client: &Client, lines: &[String]) {
    create_topic(client, "orders", 1, &[("retention.ms", "99999999")]).await;
    let producer = Producer::new(client, ProducerConfig::default());
    for line in lines {
        let record = ProducerRecord {
            topic: "orders",
            value: Some(line.as_bytes()),
            ..ProducerRecord::default()
        };
        producer.send(record).await.expect("it is accepted");
    }
    producer.close().await;
    let end = CommittedOffset::new(Offset(RECORDS as i64));
    let offsets = BTreeMap::from([(TopicPartition::new("orders", 0), end)]);
    let committed = client
        .admin()
        .commit_group_offsets("billing", &offsets)
        .await;
    assert!(committed.is_ok_and(|all| all.values().all(Result::is_ok)));
}

fn start_mirror(east: &BrokerProcess, west: &BrokerProcess, directory: &Path) -> ChildProcess {
    let mut text = format!(
        "clusters=east,west\neast.bootstrap.servers={}\nwest.bootstrap.servers={}\n\
         east->west.enabled=true\neast->west.topics=orders\nwest->east.emit.heartbeats.enabled=false\n\
         sync.group.offsets.enabled=true\noffset.lag.max=0\nreplication.factor=1\n\
         offset.storage.partitions=1\nstatus.storage.partitions=1\nplugin.discovery=only_scan\n",
        east.bootstrap(),
        west.bootstrap()
    );
    for what in ["sync.group.offsets", "emit.checkpoints", "refresh.groups"] {
        text += &format!("{what}.interval.seconds=1\n");
    }
    for what in [
        "checkpoints.topic",
        "heartbeats.topic",
        "offset-syncs.topic",
        "offset.storage",
        "status.storage",
        "config.storage",
    ] {
        text += &format!("{what}.replication.factor=1\n");
    }
    let settings = directory.join("mirror.properties");
    fs::write(&settings, text).expect("it can be written");
    start_java("org.apache.kafka.connect.mirror.MirrorMaker", &[&settings])
}

fn start_standalone(broker: &BrokerProcess, directory: &Path) -> ChildProcess {
    let converter = "org.apache.kafka.connect.storage.StringConverter";
    let worker = format!(
        "bootstrap.servers={}\nlisteners=http://127.0.0.1:{}\nkey.converter={converter}\nvalue.converter={converter}\n\
         offset.storage.file.filename={}/offsets\noffset.flush.interval.ms=500\nplugin.discovery=only_scan\n",
        broker.bootstrap(),
        ports::free_port(),
        directory.display()
    );
    let sink = format!(
        "name=sink\nconnector.class=FileStreamSink\ntopics={COPY}\nfile={}/out.txt\n",
        directory.display()
    );
    let files = [("worker.properties", worker), ("sink.properties", sink)].map(|(name, text)| {
        fs::write(directory.join(name), text).expect("it can be written");
        directory.join(name)
    });
    start_java(
        "org.apache.kafka.connect.cli.ConnectStandalone",
        &[&files[0], &files[1]],
    )
}
