//! Commands show their effect, ask before a loss, and fail in a dry run where they would really fail.

use ottla_tests::{BrokerKind, BrokerProcess, Suite};

use crate::product::common::run::{
    create_topic_with, expect_usage_error, json_of, ottla_line, own_broker,
};

pub(crate) fn add(suite: &mut Suite) {
    suite
        .case(
            "a_change_of_configs_shows_the_old_and_the_new_values",
            values,
        )
        .case(
            "a_config_that_deletes_existing_records_needs_a_confirmation",
            retention,
        )
        .case(
            "moving_the_keys_of_a_compacted_topic_needs_a_confirmation",
            partitions,
        )
        .case("mistaken_names_fail_at_once_and_in_a_dry_run", mistakes)
        .case("the_format_json_prints_json", format_json);
    suite.standalone(
        "the_defaults_of_brokers_are_confirmed_and_throttles_are_shown",
        broker_configs,
    );
}

fn values(broker: &BrokerProcess) {
    create_topic_with(broker, "shown", 1, "a\n");
    let alter = |options: &str| {
        ottla_line(broker, &format!("config alter topic shown {options}")).succeed()
    };
    alter("--set retention.ms=1h --dry-run")
        .expect_error_text("retention.ms: 604800000 (7 days) -> 3600000 (60 min)");
    alter("--set retention.ms=1h").expect_error_text("1 change made");
    alter("--unset retention.ms").expect_error_text("3600000 (60 min) -> 604800000 (7 days)");
    alter("--unset retension.ms")
        .expect_error_text("retension.ms was not set")
        .expect_error_text("did you mean retention.ms?")
        .expect_error_text("0 changes made");
}

/// A dry run of `ottla apply` with the definition of one topic.
fn applied(broker: &BrokerProcess, topic: &str) -> ottla_tests::ToolOutput {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("topic.toml");
    std::fs::write(&file, format!("[[topic]]\n{topic}\n")).unwrap();
    ottla_line(broker, "apply --dry-run").arg(file).succeed()
}

fn retention(broker: &BrokerProcess) {
    ottla_line(broker, "topic create expiring --config retention.ms=-1").succeed();
    let old = r#"{"value": "a", "timestamp": 1000}"#;
    ottla_line(broker, "produce expiring --input records")
        .stdin(old)
        .succeed();
    let alter =
        |options: &str| ottla_line(broker, &format!("config alter topic expiring {options}"));
    for change in [
        "retention.ms=1d",
        "retention.bytes=1",
        "cleanup.policy=compact",
    ] {
        let warning = "delete existing records of expiring";
        alter(&format!("--set {change} --dry-run"))
            .succeed()
            .expect_error_text(warning);
        expect_usage_error(alter(&format!("--set {change}")), "use --yes");
    }
    assert_eq!(
        json_of(broker, "config describe topic expiring")
            .iter()
            .filter(|it| it["source"] == "topic")
            .count(),
        1
    );
    expect_usage_error(
        alter("--unset retention.ms"),
        "-1 (no limit) -> 604800000 (7 days)",
    );
    applied(broker, "name = 'expiring'").expect_error_text("delete existing records of expiring");
    alter("--set retention.bytes=1G").succeed();
    alter("--set retention.ms=1d --yes").succeed();
}

fn partitions(broker: &BrokerProcess) {
    ottla_line(
        broker,
        "topic create rekeyed --partitions 1 --config cleanup.policy=compact",
    )
    .succeed();
    let alter = |options: &str| ottla_line(broker, &format!("topic alter rekeyed {options}"));
    alter("-p 2")
        .succeed()
        .expect_error_text("now has 2 partitions instead of 1");
    ottla_line(broker, "produce rekeyed --key a --value b").succeed();
    alter("-p 3 --dry-run")
        .succeed()
        .expect_error_text("most keys move");
    expect_usage_error(alter("-p 3"), "use --yes");
    applied(broker, "name = 'rekeyed'\npartitions = 3").expect_error_text("most keys move");
    alter("-p 3 --yes")
        .succeed()
        .expect_error_text("instead of 2");
    expect_usage_error(alter("-c retention.ms=1d"), "ottla config alter topic");
}

fn mistakes(broker: &BrokerProcess) {
    create_topic_with(broker, "unmoved", 1, "a\n");
    for (line, error) in [
        ("config describe broker 9", "broker 9 does not exist"),
        (
            "partition move unmoved:0 -r 9 --dry-run",
            "broker 9 does not exist",
        ),
        (
            "group delete-offsets missing --topic unmoved --dry-run",
            "GROUP_ID_NOT_FOUND",
        ),
        ("function delete missing --dry-run", "does not exist"),
    ] {
        ottla_line(broker, line).fail().expect_error_text(error);
    }
    expect_usage_error(
        ottla_line(broker, "topic delete unmoved* --if-exists --yes"),
        "is a pattern",
    );
}

fn format_json(broker: &BrokerProcess) {
    create_topic_with(broker, "formatted", 1, "a\n");
    let consume = |options: &str| {
        ottla_line(
            broker,
            &format!("consume formatted -f earliest -e {options}"),
        )
    };
    assert_eq!(
        consume("--format json").succeed().stdout,
        consume("--json").succeed().stdout
    );
    expect_usage_error(consume("--format text"), "has no token");
}

fn broker_configs() {
    let broker = &own_broker(BrokerKind::Ottla);
    create_topic_with(broker, "inheriting", 1, "a\n");
    ottla_line(broker, "topic create own --config retention.bytes=1G").succeed();
    ottla_line(broker, "produce own --value a").succeed();
    let lower = ottla_line(
        broker,
        "config alter broker --default --set log.retention.bytes=1",
    );
    expect_usage_error(lower, "delete existing records of inheriting\n");
    for resource in ["1", "--default"] {
        let name = "leader.replication.throttled.rate";
        ottla_line(
            broker,
            &format!("config alter broker {resource} --set {name}=1000"),
        )
        .succeed();
        let configs = json_of(broker, &format!("config describe broker {resource}"));
        let rate = configs.iter().find(|it| it["name"] == name).unwrap();
        assert_eq!(
            (&rate["value"], &rate["sensitive"]),
            (&"1000".into(), &false.into())
        );
    }
}
