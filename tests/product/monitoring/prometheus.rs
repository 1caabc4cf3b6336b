//! Alerts, dashboard and Kafka's names, with promtool and Prometheus.

use std::path::{Path, PathBuf};
use std::time::Duration;

use ottla_tests::metrics_page::{http_address, http_get, metric};
use ottla_tests::ports::free_port;
use ottla_tests::process::ChildProcess;
use ottla_tests::wait::until;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, ClusterProcesses, Suite, Tool};
use serde_json::Value;

use crate::product::monitoring::ottla;

const WITHIN: Duration = Duration::from_secs(60);

pub(crate) fn add(suite: &mut Suite) {
    suite
        .case(
            "each_alert_passes_its_test_and_has_a_runbook_and_known_metrics",
            alerts,
        )
        .case(
            "each_panel_has_data_and_a_killed_broker_raises_alerts",
            dashboard,
        )
        .case(
            "topics_are_counted_under_both_names_up_to_their_limit",
            topics,
        );
}

fn in_tree(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path)
}

pub(super) fn read(path: &str) -> String {
    std::fs::read_to_string(in_tree(path)).expect("it is part of the tree")
}

fn alerts(_: &BrokerProcess) {
    Tool::program("promtool")
        .args(["test", "rules"])
        .arg(in_tree("docker/monitoring/alerts-test.yml"))
        .succeed();
    let [rules, tests, runbooks, metrics] = [
        "docker/monitoring/alerts.yml",
        "docker/monitoring/alerts-test.yml",
        "docs/operate/alerts.md",
        "docs/reference/metrics.md",
    ]
    .map(read);
    let names: Vec<&str> = rules
        .lines()
        .filter_map(|line| line.trim().strip_prefix("- alert: "))
        .collect();
    assert_eq!(
        names,
        Vec::from_iter(runbooks.lines().filter_map(|line| line.strip_prefix("## ")))
    );
    for name in names {
        assert!(
            tests.contains(&format!("alertname: {name}\n")),
            "{name} has no test"
        );
    }
    let words = rules.split(|it: char| !it.is_ascii_alphanumeric() && it != '_');
    for name in words.filter(|it| it.starts_with("ottla_") || it.starts_with("process_")) {
        assert!(
            metrics.contains(&format!("`{}`", name.trim_end_matches("_bucket"))),
            "there is no {name}"
        );
    }
}

pub(super) struct RunningPrometheus {
    address: String,
    _process: ChildProcess,
    _directory: tempfile::TempDir,
}

impl RunningPrometheus {
    /// It scrapes the brokers and evaluates the rules every second.
    pub(super) fn start(brokers: &[BrokerProcess], rules: &str) -> RunningPrometheus {
        let directory = tempfile::tempdir().expect("a folder");
        let targets = Vec::from_iter(
            brokers
                .iter()
                .map(|it| http_address(it).expect("it has the port")),
        );
        let (config, address) = (
            directory.path().join("prometheus.yml"),
            format!("127.0.0.1:{}", free_port()),
        );
        let text = format!(
            "global: {{ scrape_interval: 1s, evaluation_interval: 1s }}\nrule_files: [alerts.yml]\n\
             scrape_configs: [{{ job_name: ottla, static_configs: [{{ targets: {targets:?} }}] }}]\n"
        );
        std::fs::write(&config, text).expect("it is written");
        std::fs::write(directory.path().join("alerts.yml"), rules).expect("it is written");
        let process = Tool::program("prometheus")
            .arg("--config.file")
            .arg(&config)
            .args(["--web.listen-address", &address])
            .arg("--storage.tsdb.path")
            .arg(directory.path().join("data"))
            .spawn(&directory.path().join("log"));
        RunningPrometheus {
            address,
            _process: process.expect("it runs"),
            _directory: directory,
        }
    }

    /// The series that Prometheus returns; `None` if it does not answer, or rejects the query.
    pub(super) fn query(&self, expression: &str) -> Option<Vec<Value>> {
        let url = format!("http://{}", self.address);
        let query =
            Tool::program("promtool").args(["query", "instant", "--format=json", &url, expression]);
        serde_json::from_str(&query.run().stdout).ok()
    }
}

fn dashboard(_: &BrokerProcess) {
    let settings = BrokerSettings::quick()
        .with_quick_groups()
        .with("ottla.group.lag.interval.ms", "300")
        .with("offsets.topic.num.partitions", "1");
    let mut cluster = ClusterProcesses::start(3, settings).expect("three brokers form a cluster");
    let at = cluster.bootstrap();
    let prometheus =
        RunningPrometheus::start(cluster.brokers(), &read("docker/monitoring/alerts.yml"));

    ottla(&at, "topic create t --partitions 3 --replication-factor 3").succeed();
    ottla(&at, "topic create alone --replica-assignment 3").succeed();
    ottla(&at, "perf produce --topic t --records 300").succeed();
    ottla(
        &at,
        "group reset-offsets g --topic t --to earliest --execute",
    )
    .succeed();
    let dashboard: Value =
        serde_json::from_str(&read("docker/monitoring/dashboard.json")).expect("JSON");
    let panels = dashboard["panels"].as_array().expect("panels");
    for panel in panels.iter().filter(|it| it["type"] != "row") {
        until(&format!("{} has data", panel["title"]), WITHIN, || {
            let series = panel["targets"].as_array()?.iter().map(|target| {
                let expression = target["expr"]
                    .as_str()?
                    .replace("$job", "ottla")
                    .replace("$__rate_interval", "1m");
                prometheus.query(
                    &["$broker", "$topic", "$group"]
                        .iter()
                        .fold(expression, |text, name| text.replace(name, ".*")),
                )
            });
            series.collect::<Option<Vec<_>>>()?.concat().pop()
        });
    }

    let raised = || {
        let alerts = prometheus.query("ALERTS").unwrap_or_default();
        Vec::from_iter(
            alerts
                .iter()
                .filter_map(|it| it["metric"]["alertname"].as_str().map(str::to_owned)),
        )
    };
    cluster.brokers()[2].kill();
    until("the alerts are raised", WITHIN, || {
        let raised = raised();
        [
            "OttlaBrokerDown",
            "OttlaOfflinePartitions",
            "OttlaUnderReplicated",
        ]
        .iter()
        .all(|name| raised.iter().any(|it| it == name))
        .then_some(())
    });
}

fn topics(_: &BrokerProcess) {
    let settings = BrokerSettings::quick()
        .with("ottla.metrics.kafka.names", "true")
        .with("ottla.metrics.topics.max", "1");
    let broker = BrokerProcess::start(BrokerKind::Ottla, settings).expect("it starts");
    let at = broker.bootstrap();
    ottla(&at, "perf produce --topic busy --records 200").succeed();
    ottla(&at, "perf produce --topic quiet --records 1").succeed();
    ottla(&at, "consume busy --from earliest --exit-at-end").succeed();
    let value = |series: &str| metric(&broker, series).unwrap_or_else(|reason| panic!("{reason}"));
    let of_busy = |name: &str| value(&format!("{name}{{topic=\"busy\"}}"));
    assert_eq!(of_busy("ottla_topic_produced_records_total"), 200.0);
    assert_eq!(
        of_busy("kafka_server_brokertopicmetrics_messagesin_total"),
        200.0
    );
    assert_eq!(
        of_busy("kafka_server_brokertopicmetrics_bytesout_total"),
        of_busy("kafka_server_brokertopicmetrics_bytesin_total")
    );
    assert!(value("kafka_network_requestmetrics_requests_total{request=\"Produce\"}") >= 2.0);
    assert_eq!(
        [
            "ottla_topic_omitted_topics",
            "kafka_controller_kafkacontroller_activecontrollercount"
        ]
        .map(value),
        [1.0; 2]
    );

    let page =
        http_get(&http_address(&broker).expect("it has the port"), "/metrics").expect("it answers");
    assert!(!page.contains("{topic=\"quiet\"}"));
    for name in read("docs/reference/metrics.md")
        .split('`')
        .filter(|it| it.starts_with("kafka_"))
    {
        assert!(
            page.contains(&format!("# TYPE {name} ")),
            "{name} is missing"
        );
    }
}
