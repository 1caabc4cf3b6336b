//! Brokers whose disks are slow, stall or fail. `bad_disk.c` injects the faults into the unchanged program.

use std::path::{Path, PathBuf};

use ottla_tests::metrics_page::{http_address, http_get, metric};
use ottla_tests::wait::until;
use ottla_tests::{
    BrokerKind, BrokerProcess, BrokerSettings, ClusterProcesses, Requirement, Suite, Tool, folders,
};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::product::common::health::expect_console_to_agree;
use crate::product::common::run::{
    SETTLED_WITHIN, expect_numbers, json_lines, ottla_at, partitions_of, produce_numbers,
    wait_for_in_sync,
};

const FAIL: i64 = -1;
const HANG: i64 = i64::MAX;

pub(crate) fn add(suite: &mut Suite) {
    let needs = [
        Requirement::Program("cc"),
        Requirement::Compiled {
            present: cfg!(target_os = "linux"),
            hint: "disk faults are injected only on Linux",
        },
    ];
    let cases: [(&str, fn()); 7] = [
        ("leaders_are_elected_when_syncs_take_600_ms", || {
            slow_elections(600)
        }),
        ("leaders_are_elected_when_syncs_take_2_s", || {
            slow_elections(2_000)
        }),
        (
            "a_slow_leader_hands_over_only_where_it_delays_commits",
            slow_leader,
        ),
        ("a_leader_hands_over_when_a_sync_hangs", || {
            stalled_leader("sync")
        }),
        ("a_leader_hands_over_when_a_write_hangs", || {
            stalled_leader("write")
        }),
        (
            "a_failed_directory_takes_only_its_replicas_offline_until_it_is_back",
            failed_directory,
        ),
        (
            "a_failed_first_directory_ends_the_broker_for_good",
            failed_first_directory,
        ),
    ];
    for (name, case) in cases {
        suite.standalone_needing(&needs, &format!("bad_disks::{name}"), case);
    }
}

/// The log directories `1a`, `1b`, `2a` and so on, whose names begin with the ID of their broker.
struct Disks {
    root: PathBuf,
    _temporary: TempDir,
}

impl Disks {
    fn new() -> Disks {
        let temporary = tempfile::tempdir().expect("a directory");
        let root = temporary.path().canonicalize().expect("it exists");
        Tool::program("cc")
            .arg(folders::workspace().join("tests/product/disks/bad_disk.c"))
            .args(["-pthread", "-o"])
            .arg(root.join("bad_disk"))
            .succeed();
        Disks {
            root,
            _temporary: temporary,
        }
    }

    /// Each broker gets one log directory for each letter.
    fn settings(&self, letters: &'static str) -> impl Fn(usize) -> BrokerSettings + use<> {
        let root = self.root.clone();
        move |id| {
            let path = |name: &str| root.join(name).display().to_string();
            let dirs = Vec::from_iter(letters.chars().map(|it| path(&format!("{id}{it}"))));
            let mut settings = BrokerSettings::quick()
                .with("log.dirs", &dirs.join(","))
                .with("leader.imbalance.check.interval.seconds", "1")
                .with("ottla.worker.threads", "1");
            settings.launch.command_prefix = vec![path("bad_disk"), path("control")];
            settings
        }
    }

    fn cluster(&self, letters: &'static str) -> ClusterProcesses {
        ClusterProcesses::start_with_settings(3, self.settings(letters)).expect("a cluster")
    }

    /// Delays a kind of call in the directories whose names begin with `prefix`.
    fn inject(&self, call: &str, delay_ms: i64, prefix: &str) {
        let line = format!("{call} {delay_ms} {}/{prefix}\n", self.root.display());
        std::fs::write(self.root.join("control"), line).expect("it is written");
    }

    fn heal(&self) {
        self.inject("sync", 0, "");
    }

    fn gauge(&self, broker: &BrokerProcess, name: &str, directory: &str) -> f64 {
        let path = self.root.join(directory);
        let series = format!(
            "ottla_log_directory_{name}{{directory=\"{}\"}}",
            path.display()
        );
        metric(broker, &series).expect("it is reported")
    }
}

/// Creates a topic with one partition, and waits until the first replica leads it.
fn create(at: &str, topic: &str, replicas: &str) {
    ottla_at(
        at,
        &format!("topic create {topic} --replica-assignment {replicas}"),
    )
    .succeed();
    wait_for_in_sync(at, topic, replicas.split(':').count());
    wait_for(at, topic, |it| it["leader"] == it["replicas"][0]);
}

/// Returns the topic's first partition once it meets the condition.
#[track_caller]
fn wait_for(at: &str, topic: &str, condition: impl Fn(&Value) -> bool) -> Value {
    until(&format!("{topic} is as expected"), SETTLED_WITHIN, || {
        partitions_of(at, topic)
            .into_iter()
            .next()
            .filter(&condition)
    })
}

fn finding(at: &str, check: &str) -> Value {
    until(
        &format!("cluster health reports {check}"),
        SETTLED_WITHIN,
        || {
            let report = json_lines(&ottla_at(at, "cluster health --json").run()).pop()?;
            let mut findings = report["findings"].as_array()?.iter();
            findings.find(|it| it["check"] == check).cloned()
        },
    )
}

fn wait_until_healthy(at: &str) {
    until("the cluster is healthy", SETTLED_WITHIN, || {
        (ottla_at(at, "cluster health").run().code == Some(0)).then_some(())
    });
}

fn readiness(broker: &BrokerProcess) -> String {
    http_get(&http_address(broker).expect("an HTTP port"), "/readyz").expect("a response")
}

fn slow_elections(delay_ms: i64) {
    let disks = Disks::new();
    let mut cluster = disks.cluster("a");
    let at = cluster.brokers()[1].bootstrap();
    create(&at, "t", "1:2:3");
    produce_numbers(&at, "t", 0..10);
    disks.inject("sync", delay_ms, "");
    cluster.brokers()[0].kill();
    let elected = wait_for(&at, "t", |it| it["leader"] == 2 || it["leader"] == 3);
    // Each of these takes longer than the lease lasts.
    produce_numbers(&at, "t", 10..20);
    produce_numbers(&at, "t", 20..30);
    expect_numbers(&at, "t", 0..30);
    assert_eq!(partitions_of(&at, "t")[0]["leader"], elected["leader"]);
}

fn slow_leader() {
    let disks = Disks::new();
    let mut cluster = disks.cluster("a");
    let at = cluster.brokers()[1].bootstrap();
    create(&at, "three", "1:2:3");
    create(&at, "two", "1:2");
    until("there is a witness", SETTLED_WITHIN, || {
        (metric(&cluster.brokers()[2], "ottla_online_witnesses") == Ok(1.0)).then_some(())
    });
    disks.inject("sync", 2_100, "1");
    let mut count = 0;
    until("broker 2 takes over", SETTLED_WITHIN, || {
        produce_numbers(&at, "three", count..count + 1);
        produce_numbers(&at, "two", count..count + 1);
        count += 1;
        (partitions_of(&at, "two")[0]["leader"] == 2).then_some(())
    });
    assert_eq!(partitions_of(&at, "three")[0]["leader"], 1);
    assert!(
        finding(&at, "disk-slow")["reason"]
            .to_string()
            .contains("1a of broker 1")
    );
    expect_console_to_agree(&cluster.brokers()[1]);
    assert_eq!(disks.gauge(&cluster.brokers()[0], "slow", "1a"), 1.0);
    expect_numbers(&at, "two", 0..count);
}

fn stalled_leader(call: &str) {
    let disks = Disks::new();
    let mut cluster = disks.cluster("a");
    let at = cluster.brokers()[1].bootstrap();
    create(&at, "t", "1:2:3");
    create(&at, "alone", "1");
    produce_numbers(&at, "t", 0..10);
    let epoch = partitions_of(&at, "alone")[0]["leader_epoch"].clone();
    disks.inject(call, HANG, "1");
    let hanging = ottla_at(&at, "produce alone").stdin("0\n");
    let hanging = std::thread::spawn(move || hanging.succeed());
    // Until then a client could wait for broker 1, which may not respond at all.
    until("another broker leads", SETTLED_WITHIN, || {
        let leads = |it: &BrokerProcess| metric(it, "ottla_leader_partitions") == Ok(1.0);
        cluster.brokers()[1..].iter().any(leads).then_some(())
    });
    let moved = wait_for(&at, "t", |it| {
        !it["leader"].is_null() && it["in_sync"] == json!([2, 3])
    });
    produce_numbers(&at, "t", 10..20);
    let stalled = &cluster.brokers()[0];
    until("it is not ready", SETTLED_WITHIN, || {
        readiness(stalled)
            .contains("a disk is stalled")
            .then_some(())
    });
    assert!(disks.gauge(stalled, "stalled_seconds", "1a") >= 5.0);
    // A write may block the only thread that could respond.
    if call == "sync" {
        assert_eq!(finding(&at, "disk-stalled")["affected"], json!(["alone-0"]));
        expect_console_to_agree(stalled);
    }

    disks.heal();
    wait_for_in_sync(&at, "t", 3);
    until("it is ready", SETTLED_WITHIN, || {
        readiness(stalled).ends_with("ok\n").then_some(())
    });
    hanging.join().expect("the write completes");
    wait_for(&at, "alone", |it| {
        it["leader"] == 1 && it["leader_epoch"] == epoch
    });
    expect_numbers(&at, "alone", 0..1);

    // The new leader returns another partition to its preferred leader, but keeps this one.
    let leader = moved["leader"].as_u64().expect("an ID");
    let other = 5 - leader;
    create(&at, "control", &format!("{other}:{leader}"));
    let restarted = &mut cluster.brokers()[usize::try_from(other - 1).expect("an index")];
    restarted.restart().expect("it starts");
    wait_for(&at, "control", |it| it["leader"] == other);
    wait_for_in_sync(&at, "t", 3);
    assert_eq!(partitions_of(&at, "t")[0]["leader"], leader);
    ottla_at(&at, "cluster rebalance-leaders").succeed();
    wait_for(&at, "t", |it| it["leader"] == 1);
    expect_numbers(&at, "t", 0..20);
}

/// The record of a failure in a first log directory.
fn failure_record(first: &Path) -> Option<PathBuf> {
    let entries = std::fs::read_dir(first).expect("it exists").flatten();
    let mut records = entries.filter(|it| it.file_name().to_string_lossy().starts_with("failed-"));
    records.next().map(|it| it.path())
}

fn failed_directory() {
    let disks = Disks::new();
    let mut cluster = disks.cluster("ab");
    let (at, path) = (cluster.brokers()[1].bootstrap(), |name: &str| {
        disks.root.join(name)
    });
    let topics = [("shared", "1:2:3"), ("spared", "1"), ("alone", "1")];
    for (topic, replicas) in topics {
        create(&at, topic, replicas);
        produce_numbers(&at, topic, 0..10);
    }
    assert!(
        ["1b/shared-0", "1a/spared-0", "1b/alone-0"]
            .map(path)
            .iter()
            .all(|it| it.exists())
    );
    let fail = |numbers| {
        disks.inject("sync", FAIL, "1b");
        produce_numbers(&at, "shared", numbers);
        wait_for(&at, "shared", |it| it["offline"] == json!([1]));
        disks.heal();
    };
    let expect_offline = |broker: &BrokerProcess| {
        wait_for(&at, "alone", |it| {
            it["leader"].is_null() && it["offline"] == json!([1])
        });
        wait_for(&at, "spared", |it| {
            it["leader"] == 1 && it["offline"] == json!([])
        });
        wait_for(&at, "shared", |it| it["in_sync"] == json!([2, 3]));
        assert!(
            finding(&at, "disk-failed")["reason"]
                .to_string()
                .contains("1b of broker 1")
        );
        assert_eq!(
            finding(&at, "offline-replicas")["affected"],
            json!(["alone-0", "shared-0"])
        );
        // This advice depends on the error code in DescribeLogDirs.
        let advice = finding(&at, "offline-replicas")["next_step"].to_string();
        assert!(advice.contains("failed log directory"), "{advice}");
        expect_console_to_agree(broker);
        assert_eq!(disks.gauge(broker, "offline", "1b"), 1.0);
        assert!(readiness(broker).ends_with("ok\n"));
        assert!(!path("1a/alone-0").exists() && !path("1a/shared-0").exists());
    };
    let broker = &mut cluster.brokers()[0];
    fail(10..20);
    expect_offline(broker);
    produce_numbers(&at, "spared", 10..20);

    // A restart is not a reboot, and an empty mount point is not a new disk.
    assert!(broker.terminate().expect("it stops").success());
    broker.start_again().expect("it starts");
    expect_offline(broker);
    broker.kill();
    std::fs::rename(path("1b"), path("unmounted")).expect("it is moved away");
    broker.start_again().expect("it starts");
    expect_offline(broker);
    create(&at, "later", "1");
    assert!(path("1a/later-0").exists() && !path("1b").exists());

    // The disk is repaired, and the machine rebooted.
    broker.kill();
    std::fs::rename(path("unmounted"), path("1b")).expect("it is moved back");
    let record = failure_record(&path("1a")).expect("a record");
    let text = std::fs::read_to_string(&record).expect("it is text");
    std::fs::write(&record, text.replace("boot.id=", "boot.id=earlier")).expect("it is written");
    broker.start_again().expect("it starts");
    wait_until_healthy(&at);
    expect_numbers(&at, "alone", 0..10);

    // The disk fails again, and is replaced.
    fail(20..30);
    let advice = finding(&at, "disk-failed")["next_step"].clone();
    let id = advice
        .as_str()
        .and_then(|it| it.split_once("ottla.lost.log.dirs="));
    broker.kill();
    std::fs::remove_dir_all(path("1b")).expect("it is removed");
    broker.set_config("ottla.lost.log.dirs", id.expect("the advice has the ID").1);
    broker.start_again().expect("it starts");
    wait_for_in_sync(&at, "shared", 3);
    assert_eq!(disks.gauge(broker, "offline", "1b"), 0.0);
    assert_eq!(failure_record(&path("1a")), None);
    assert!(partitions_of(&at, "alone")[0]["leader"].is_null());
    expect_numbers(&at, "shared", 0..30);
    expect_numbers(&at, "spared", 0..20);
}

fn failed_first_directory() {
    let disks = Disks::new();
    let mut broker =
        BrokerProcess::start(BrokerKind::Ottla, disks.settings("ab")(1)).expect("it starts");
    disks.inject("sync", FAIL, "1a");
    let mut create = ottla_at(&broker.bootstrap(), "topic create t")
        .spawn(&disks.root.join("output"))
        .expect("it runs");
    let status = until("the broker ends", SETTLED_WITHIN, || broker.ended());
    create.kill();
    assert!(
        broker.log().contains("reboot the machine"),
        "{}",
        broker.log_tail()
    );
    let unit = std::fs::read_to_string(folders::workspace().join("xtask/package/ottla.service"));
    let line = format!(
        "\nRestartPreventExitStatus={}\n",
        status.code().expect("it has exited")
    );
    assert!(unit.expect("it is there").contains(&line), "{status}");
}
