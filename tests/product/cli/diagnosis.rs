//! `ottla cluster health` and `ottla doctor`.

use std::time::Duration;

use ottla_tests::metrics_page::http_address;
use ottla_tests::wait::until;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, ClusterProcesses, Suite, Tool};
use serde_json::Value;

use crate::product::common::authorized_broker::AuthorizedBroker;
use crate::product::common::health::expect_console_to_agree;
use crate::product::common::run::{json_lines, ottla_at, ottla_line};

pub(crate) fn add(suite: &mut Suite) {
    suite
        .case("the_verdict_follows_brokers_that_fail_and_return", verdicts)
        .case("a_verdict_says_what_its_user_may_not_see", without_rights)
        .case(
            "the_doctor_measures_disk_and_clock_and_bundles_no_secret",
            doctor,
        );
}

/// The findings that count for the verdict, except those about this machine's disk, and the exit status.
fn problems(tool: Tool) -> (Vec<String>, Option<i32>, Value) {
    let finished = tool.arg("--json").run();
    let report = json_lines(&finished).remove(0);
    let findings = report["findings"].as_array().expect("a list").iter();
    let problems = findings.filter(|it| it["severity"] != "note" && it["check"] != "disk-space");
    let names = problems.map(|it| it["check"].as_str().expect("a name").to_owned());
    assert_eq!(
        finished.code == Some(0),
        report["verdict"] == "healthy",
        "{finished}"
    );
    (names.collect(), finished.code, report)
}

fn verdicts(shared: &BrokerProcess) {
    let settings = BrokerSettings::quick()
        .with("broker.session.timeout.ms", "3000")
        .with("broker.heartbeat.interval.ms", "500");
    let mut cluster = ClusterProcesses::start_kind(shared.kind(), 3, settings).expect("it starts");
    let at = cluster.brokers()[0].bootstrap();
    let wait_for = |what: &str, fits: &dyn Fn(&[String]) -> bool| {
        until(what, Duration::from_secs(90), || {
            let (names, _, report) = problems(ottla_at(&at, "cluster health --timeout 3s"));
            fits(&names).then_some(report)
        })
    };
    ottla_at(
        &at,
        "topic create orders --partitions 3 -r 3 --config min.insync.replicas=2",
    )
    .succeed();
    let report = wait_for("it is healthy", &<[String]>::is_empty);
    assert_eq!(
        report["summary"],
        "3 of 3 brokers in service, 1 topic, 3 partitions"
    );
    // One that hangs, and is asked first.
    cluster.brokers()[2].pause();
    let hanging_first = format!("{},{at}", cluster.brokers()[2].bootstrap());
    let (names, _, report) = problems(ottla_at(&hanging_first, "cluster health --timeout 4s"));
    assert!(names[0].starts_with("broker-"), "{report}");
    cluster.brokers()[2].kill();
    wait_for("it is degraded", &|names| {
        names == ["broker-fenced", "voter-missing", "under-replicated"]
    });
    ottla_at(&at, "cluster health")
        .fail()
        .expect_text("degraded: 2 of 3 brokers in service")
        .expect_text("in 3 partitions: orders-0, orders-1, orders-2")
        .expect_text("ottla cluster decommission 3");
    expect_console_to_agree(&cluster.brokers()[0]);
    cluster.brokers()[1].kill();
    let report = wait_for("the quorum is lost", &|names| {
        names.iter().any(|it| it == "metadata-no-leader")
    });
    assert_eq!(report["verdict"], "critical");
    expect_console_to_agree(&cluster.brokers()[0]);
    for broker in &mut cluster.brokers()[1..] {
        broker.spawn().expect("it starts");
    }
    wait_for("it is healthy again", &<[String]>::is_empty);
    cluster.brokers()[0].kill();
    assert_eq!(
        problems(ottla_at(&at, "cluster health --timeout 1s")).0,
        ["unreachable"]
    );
}

fn without_rights(shared: &BrokerProcess) {
    let broker = AuthorizedBroker::like(shared);
    let password = broker.create_user("guest");
    let (names, _, report) = problems(broker.user("guest", &password, &["cluster", "health"]));
    assert!(names.is_empty(), "{report}");
    assert_eq!(report["findings"][0]["check"], "unchecked");
    let failure = broker.user("guest", &password, &["plan", "failure"]).fail();
    failure.expect_text("cannot determine whether");
}

fn doctor(shared: &BrokerProcess) {
    const SECRET: &str = "no-one-may-read-this";
    let settings = BrokerSettings::quick().with("delegation.token.secret.key", SECRET);
    let broker = BrokerProcess::start(shared.kind(), settings).expect("it starts");
    crate::product::common::run::create_topic_with(&broker, "examined", 1, SECRET);
    let directory = tempfile::tempdir().expect("there is room for a folder");
    let (data, bundle) = (
        broker.data_directory(),
        directory.path().join("bundle.json"),
    );
    let doctor = |more: &str| {
        ottla_line(&broker, format!("doctor {more}").trim_end())
            .arg("--data")
            .arg(&data)
    };
    let mut bundled = doctor(&format!("-X sasl.password={SECRET}"))
        .arg("--bundle")
        .arg(&bundle);
    if broker.kind() == BrokerKind::Ottla {
        bundled = bundled.args(["--http", &http_address(&broker).expect("it has one")]);
    }
    let (names, _, report) = problems(bundled);
    let machine = &report["machine"];
    assert!(
        machine["disk"]["sync_median_ms"].is_f64() && machine["clock_ahead_ms"].is_i64(),
        "{report}"
    );
    assert!(machine["disk"]["segments"].as_u64() >= Some(2), "{report}");
    assert!(!names.iter().any(|it| it == "clock"), "{report}");
    let names = data
        .read_dir()
        .expect("it is there")
        .flatten()
        .map(|it| it.file_name());
    assert_eq!(
        names
            .filter(|it| it.to_string_lossy().contains("doctor"))
            .count(),
        0
    );

    let text = std::fs::read_to_string(&bundle).expect("it is written");
    assert!(!text.contains(SECRET));
    let bundle: Value = serde_json::from_str(&text).expect("it is JSON");
    assert_eq!(
        bundle["cluster"]["brokers"][0]["configs"]["delegation.token.secret.key"],
        "[hidden]"
    );
    assert_eq!(bundle["cluster"]["topics"][0]["name"], "examined");
    assert!(broker.kind() == BrokerKind::Kafka || text.contains("ottla_brokers_alive 1"));

    let program = ottla_tests::broker::ottla_program().expect("it is built");
    let limited = Tool::program("sh")
        .args(["-c", "ulimit -n 500 && exec \"$0\" doctor --no-cluster"])
        .arg(program);
    limited
        .fail()
        .expect_text("the open file limit (500)")
        .expect_text("LimitNOFILE");
    doctor("--pid 4000000000")
        .fail()
        .expect_error_text("process 4000000000 does not exist");
    ottla_line(&broker, "doctor --data /no/such/folder")
        .fail()
        .expect_error_text("/no/such/folder");
}
