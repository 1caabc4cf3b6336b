//! `ottla dev`, and the topics with which a new cluster starts.

use std::fs;
use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering};

use ottla_tests::ports::is_free;
use ottla_tests::process::ChildProcess;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Suite, Tool, wait};

use crate::product::common::run::{
    SETTLED_WITHIN, expect_numbers, expect_usage_error, offline, ottla_at, ottla_line,
    partitions_of, produce_numbers,
};

pub(crate) fn add(suite: &mut Suite) {
    suite
        .standalone("dev_runs_a_cluster_and_keeps_its_data", dev)
        .standalone("dev_applies_files_with_schemas", dev_with_schemas)
        .standalone("dev_reports_why_it_cannot_start", dev_fails)
        .standalone(
            "initial_topics_are_created_once_and_after_an_error",
            initial_topics,
        );
}

/// The ports of a cluster whose first port is this one.
fn ports(first: u16) -> impl Iterator<Item = u16> {
    [0, 100, 200]
        .into_iter()
        .flat_map(move |offset| first + offset..first + offset + 3)
}

/// Each call returns different ports. They lie below those that other tests take one by one.
fn first_port() -> u16 {
    static NEXT_STEP: AtomicU32 = AtomicU32::new(0);
    let candidates = std::iter::repeat_with(|| {
        let step = std::process::id() + NEXT_STEP.fetch_add(1, Ordering::Relaxed);
        u16::try_from(10_000 + step % 18 * 5 + step / 18 % 6 * 300).expect("it is below 12,000")
    });
    candidates
        .take(100)
        .find(|it| ports(*it).all(is_free))
        .expect("some ports are free")
}

fn dev_command(directory: &Path, port: u16) -> Tool {
    let ports = [
        format!("--port={port}"),
        format!("--http-port={}", port + 200),
    ];
    offline(&["dev", "--data"])
        .arg(directory.join("data"))
        .args(ports)
}

fn start(command: Tool, log: &Path) -> ChildProcess {
    let mut process = command.spawn(log).expect("it can be run");
    let has_started = || {
        (process.log().contains("The cluster is ready") || process.ended().is_some()).then_some(())
    };
    wait::poll(SETTLED_WITHIN, has_started);
    assert!(
        process.log().contains("The cluster is ready"),
        "{}",
        process.log()
    );
    process
}

fn dev() {
    let (directory, port) = (tempfile::tempdir().unwrap(), first_port());
    let (at, file) = (
        format!("127.0.0.1:{port}"),
        directory.path().join("topics.toml"),
    );
    fs::write(&file, "\u{feff}[[topic]]\r\nname = 'gone'\r\n").unwrap();
    let command = || {
        dev_command(directory.path(), port)
            .args(["--topic", "orders:4", "--apply"])
            .arg(&file)
    };
    let mut first = start(command(), &directory.path().join("first.log"));
    assert!(
        first
            .log()
            .contains(&format!("{at},127.0.0.1:{}", port + 1))
    );
    assert!(
        first
            .log()
            .contains(&format!("http://127.0.0.1:{}/ui/", port + 200))
    );
    let partitions = partitions_of(&at, "orders");
    let replicas = Vec::from_iter(
        partitions
            .iter()
            .map(|it| it["replicas"].as_array().unwrap().len()),
    );
    assert_eq!(replicas, [3; 4]);
    produce_numbers(&at, "orders", 0..100);
    ottla_at(&at, "topic delete gone --yes").succeed();
    first.terminate();
    assert_eq!(first.wait(SETTLED_WITHIN).unwrap().code(), Some(0));
    assert!(ports(port).all(is_free));

    let fewer = dev_command(directory.path(), port).arg("--brokers=1");
    expect_usage_error(fewer, "use --brokers 3");
    let mut second = start(command(), &directory.path().join("second.log"));
    expect_numbers(&at, "orders", 0..100);
    ottla_at(&at, "topic list")
        .succeed()
        .expect_lines(&["orders"]);
    second.kill();
    wait::until(
        "the brokers stop without their parent",
        SETTLED_WITHIN,
        || ports(port).all(is_free).then_some(()),
    );
}

fn dev_with_schemas() {
    let (directory, port) = (tempfile::tempdir().unwrap(), first_port());
    let file = directory.path().join("cluster.toml");
    fs::write(
        &file,
        "[[topic]]\nname = 't'\n[[schema]]\nsubject = 't-value'\ntext = '\"int\"'\n",
    )
    .unwrap();
    let command = dev_command(directory.path(), port)
        .args(["--brokers=1", "--apply"])
        .arg(&file);
    let _dev = start(command, &directory.path().join("dev.log"));
    let at = format!("127.0.0.1:{port}");
    ottla_at(&at, "topic list").succeed().expect_lines(&["t"]);
    ottla_at(
        &at,
        &format!(
            "produce t --encode --value 7 --registry http://127.0.0.1:{}",
            port + 200
        ),
    )
    .succeed();
}

fn dev_fails() {
    let (directory, port) = (tempfile::tempdir().unwrap(), first_port());
    let _taken = TcpListener::bind((Ipv4Addr::LOCALHOST, port + 201)).unwrap();
    dev_command(directory.path(), port)
        .fail()
        .expect_error_text("--http-port");
    // Closing the listener would not free its port at once: see `is_free`.
    let invalid = dev_command(directory.path(), first_port())
        .arg("--topic=orders:none")
        .fail();
    invalid
        .expect_error_text("did not start")
        .expect_error_text("orders:none");
}

fn initial_topics() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("topics.toml");
    let define = |policy: &str| {
        let acl = "[[acl]]\nprincipal = 'User:ANONYMOUS'\nallow = ['describe']\ntopic = 'state'";
        fs::write(
            &file,
            format!("[[topic]]\nname = 'state'\nconfig.cleanup.policy = '{policy}'\n{acl}"),
        )
        .unwrap();
    };
    define("compact");
    let settings = BrokerSettings::quick()
        .with(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .with("ottla.initial.definitions", file.to_str().unwrap());
    let mut broker = BrokerProcess::start(BrokerKind::Ottla, settings).unwrap();
    let wait_for_topic = |broker: &BrokerProcess| {
        let is_listed =
            || (ottla_line(broker, "topic list").succeed().lines() == ["state"]).then_some(());
        wait::until("the topic and its ACL exist", SETTLED_WITHIN, is_listed);
    };
    wait_for_topic(&broker);

    broker.kill();
    fs::remove_dir_all(broker.data_directory()).unwrap();
    define("never");
    broker.spawn().unwrap();
    let ended = wait::until("the broker exits", SETTLED_WITHIN, || broker.ended());
    assert_eq!(ended.code(), Some(1));
    assert!(
        broker.log().contains("cannot create the initial topics"),
        "{}",
        broker.log()
    );
    broker.kill();
    define("compact");
    broker.start_again().unwrap();
    wait_for_topic(&broker);
}
