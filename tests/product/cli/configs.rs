//! `ottla config`.

use std::time::Duration;

use ottla_tests::{BrokerProcess, Suite};
use serde_json::Value;

use crate::product::common::run::{expect_usage_error, json_lines, ottla};

pub(crate) fn add(suite: &mut Suite) {
    suite
        .case("a_topics_configs_are_changed_and_shown", of_topic)
        .case("a_dry_run_changes_no_config", dry_run)
        .case("brokers_groups_and_loggers_have_configs", others)
        .case("an_invalid_config_is_rejected", rejected);
}

fn value(broker: &BrokerProcess, resource: &[&str], name: &str) -> Option<Value> {
    let line = [&["config", "describe"], resource, &["--json"]].concat();
    let output = json_lines(&ottla(broker, &line).succeed());
    let found = output.into_iter().find(|config| config["name"] == name);
    found.map(|config| config["value"].clone())
}

fn of_topic(broker: &BrokerProcess) {
    let resource = ["topic", "config-topic"];
    ottla(broker, &["topic", "create", "config-topic"]).succeed();
    let change = [
        "config",
        "alter",
        "topic",
        "config-topic",
        "--set",
        "retention.ms=5000",
        "--append",
        "cleanup.policy=compact",
    ];
    ottla(broker, &change).succeed();
    assert_eq!(
        value(broker, &resource, "retention.ms"),
        Some("5000".into())
    );
    assert_eq!(
        value(broker, &resource, "cleanup.policy"),
        Some("delete,compact".into())
    );
    let all = ottla(
        broker,
        &["config", "describe", "topic", "config-topic", "--all"],
    )
    .succeed();
    all.expect_text("segment.bytes")
        .expect_text("log.segment.bytes");
    let change = [
        "config",
        "alter",
        "topic",
        "config-topic",
        "--unset",
        "retention.ms",
        "--subtract",
        "cleanup.policy=compact",
    ];
    ottla(broker, &change).succeed();
    assert_eq!(value(broker, &resource, "retention.ms"), None);
    assert_eq!(
        value(broker, &resource, "cleanup.policy"),
        Some("delete".into())
    );
}

fn dry_run(broker: &BrokerProcess) {
    ottla(broker, &["topic", "create", "config-dry"]).succeed();
    let change = [
        "config",
        "alter",
        "topic",
        "config-dry",
        "--set",
        "retention.ms=5",
        "--dry-run",
    ];
    ottla(broker, &change).succeed();
    assert_eq!(
        value(broker, &["topic", "config-dry"], "retention.ms"),
        None
    );
}

fn others(broker: &BrokerProcess) {
    let brokers = ottla(
        broker,
        &["config", "describe", "broker", "1", "--all", "--json"],
    )
    .succeed();
    assert!(!json_lines(&brokers).is_empty());
    ottla(
        broker,
        &[
            "config",
            "alter",
            "broker",
            "--default",
            "--set",
            "log.cleaner.backoff.ms=15001",
        ],
    )
    .succeed();
    let seen = value(broker, &["broker", "--default"], "log.cleaner.backoff.ms");
    assert_eq!(seen, Some("15001".into()));
    ottla(
        broker,
        &[
            "config",
            "alter",
            "broker",
            "--default",
            "--unset",
            "log.cleaner.backoff.ms",
        ],
    )
    .succeed();
    ottla(
        broker,
        &[
            "config",
            "alter",
            "group",
            "config-group",
            "--set",
            "consumer.session.timeout.ms=46000",
        ],
    )
    .succeed();
    let seen = value(
        broker,
        &["group", "config-group"],
        "consumer.session.timeout.ms",
    );
    assert_eq!(seen, Some("46000".into()));
    let loggers = ottla(broker, &["config", "describe", "broker-logger", "1"]).succeed();
    loggers.expect_text("logger");
}

fn rejected(broker: &BrokerProcess) {
    ottla(broker, &["topic", "create", "config-bad"]).succeed();
    let change = [
        "config",
        "alter",
        "topic",
        "config-bad",
        "--set",
        "retention.ms=soon",
    ];
    let rejected = ottla(broker, &change).fail();
    assert!(rejected.stderr.contains("INVALID_CONFIG"), "{rejected}");
    ottla(broker, &["config", "describe", "topic", "no-such-topic"])
        .within(Duration::from_secs(30))
        .fail()
        .expect_error_text("UNKNOWN_TOPIC_OR_PARTITION");
    expect_usage_error(
        ottla(broker, &["config", "alter", "topic", "config-bad"]),
        "--set",
    );
    expect_usage_error(
        ottla(broker, &["config", "describe", "topic", "--default"]),
        "--default",
    );
}
