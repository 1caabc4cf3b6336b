//! Naming rules, defaults and bounds for topics.

use ottla_tests::{
    BrokerKind, BrokerProcess, BrokerSettings, Requirement, Suite, Tool, standalone_cases,
};

use super::site::{OPERATOR, TenantSite, settings};
use crate::product::common::job_broker::JobBroker;
use crate::product::common::tiered_topic::eventually;

const PATTERN: (&str, &str) = ("ottla.topic.policy.pattern", r"[a-z]+\.[a-z]+\.[a-z]+");
const EXAMPLE: (&str, &str) = ("ottla.topic.policy.example", "shop.order.created");

pub(super) fn add(suite: &mut Suite) {
    suite.standalone_needing(
        &[Requirement::KafkaTools],
        "rules::kafka_topics_prints_the_rule",
        kafka_topics_prints_the_rule,
    );
    standalone_cases!(suite;
        rules_of_the_cluster_are_tried_out_and_then_enforced,
        a_broker_with_an_invalid_rule_does_not_start,
        the_rules_of_a_tenant_and_of_its_namespace_both_apply,
    );
}

fn start(settings: &[(&str, &str)]) -> Result<BrokerProcess, String> {
    BrokerProcess::start(
        BrokerKind::Ottla,
        settings
            .iter()
            .fold(BrokerSettings::quick(), |all, it| all.with(it.0, it.1)),
    )
}

fn kafka_topics_prints_the_rule() {
    let broker = start(&[PATTERN, EXAMPLE]).unwrap();
    let create = |topic| {
        Tool::kafka("org.apache.kafka.tools.TopicCommand").args([
            "--bootstrap-server",
            &broker.bootstrap(),
            "--create",
            "--topic",
            topic,
        ])
    };
    create("Orders")
        .fail()
        .expect_text(r"a name must match [a-z]+\.[a-z]+\.[a-z]+, as in shop.order.created");
    create("shop.order.paid").succeed();
}

fn rules_of_the_cluster_are_tried_out_and_then_enforced() {
    let broker = JobBroker(start(&[PATTERN, EXAMPLE, ("ottla.topic.policy.mode", "log")]).unwrap());
    broker.run("topic create legacy -c retention.ms=-1");
    eventually("the controller has logged the topic", || {
        broker
            .0
            .log()
            .contains("topic legacy breaks the naming rule of the cluster")
    });
    broker.run("config alter broker --default --set ottla.topic.policy.mode=enforce --set ottla.topic.policy.bounds=retention.ms<=604800000;partitions<=4 --set ottla.topic.policy.defaults=partitions=3;retention.ms=1000000");
    for (line, text) in [
        (
            "topic create other",
            "breaks the naming rule of the cluster",
        ),
        (
            "topic create a.b.c --dry-run -p 5",
            "breaks the rule partitions<=4 of the cluster with partitions=5",
        ),
        (
            "topic create a.b.c -c retention.ms=-1",
            "with retention.ms=-1",
        ),
        ("topic clone legacy copy", "breaks the naming rule"),
        ("topic alter legacy --partitions 5", "partitions<=4"),
        (
            "config alter broker --default --set ottla.topic.policy.example=Order",
            "does not match its own example",
        ),
        (
            "config alter broker 1 --set ottla.topic.policy.mode=log",
            "only be set for the whole cluster",
        ),
    ] {
        broker.expect_error(line, text);
    }
    // A topic that is older than the rules keeps working.
    broker.tool("produce legacy").stdin("x\n").succeed();
    broker.run("config alter topic legacy --set segment.ms=100000");
    broker
        .tool("doctor")
        .run()
        .expect_text("topic legacy breaks the rule retention.ms<=7d");
    // Automatic creation gets the defaults, and groups still get their internal topic.
    broker.tool("produce a.b.c").stdin("x\n").succeed();
    assert_eq!(
        crate::product::common::run::partitions_of(&broker.0.bootstrap(), "a.b.c").len(),
        3
    );
    broker.run("topic describe a.b.c").expect_text("1000000");
    broker.run("group reset-offsets readers --topic a.b.c --to latest --execute");
}

fn a_broker_with_an_invalid_rule_does_not_start() {
    let error = start(&[PATTERN, ("ottla.topic.policy.example", "orders")])
        .err()
        .unwrap();
    assert!(
        error.contains("does not match its own example orders"),
        "{error}"
    );
}

fn the_rules_of_a_tenant_and_of_its_namespace_both_apply() {
    let site = TenantSite::with_acme(
        settings(),
        "--require retention.ms<=7d --default retention.ms=2d",
    );
    site.run("ann", r"tenant create acme.prod --topic-pattern [a-z]+\.[a-z-]+ --topic-example orders.created --default retention.ms=1d");
    site.expect_error(
        "ann",
        "topic create acme.prod.orders",
        r#"namespace acme.prod: the part after "acme.prod." must match"#,
    );
    site.expect_error(
        "ann",
        "topic create acme.prod.a.b -c retention.ms=8d",
        "of tenant acme",
    );
    site.run("ann", "topic create acme.prod.a.b acme.anything acme.prod.app-counts-changelog dlq.acme.prod.workers");
    site.run("ann", "topic describe acme.prod.a.b")
        .expect_text("86400000");
    site.run("ann", "topic describe acme.anything")
        .expect_text("172800000");
    site.expect_error(
        "ann",
        "tenant alter acme.prod --topic-example Orders",
        "does not match its own example",
    );
    site.expect_error(
        "ann",
        "tenant alter acme.prod --default ottla.forward.to=payroll",
        "cannot have a default",
    );
    site.expect_error(
        OPERATOR,
        "topic create acme_anything",
        "reserved for tenant acme",
    );
}
