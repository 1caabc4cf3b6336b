//! kafka-topics: create, list, describe, alter, delete, and requests that are rejected.

use ottla_tests::{BrokerProcess, Suite};

use crate::compat::kafka_tools::{create_topic, kafka_topics};

pub(crate) fn add_to(suite: &mut Suite) {
    suite
        .case("topics_creates_lists_and_deletes", life)
        .case("topics_describes_partitions_and_overrides", describe)
        .case("topics_lists_no_unhealthy_partitions", filters)
        .case("topics_adds_partitions", alter)
        .case("topics_applies_replica_assignments", assignment)
        .case(
            "topics_if_not_exists_and_if_exists_are_quiet",
            quiet_options,
        )
        .case("topics_reports_why_a_request_is_rejected", rejections);
}

fn life(broker: &BrokerProcess) {
    let topic = "topics-life";
    kafka_topics(broker)
        .args(["--create", "--topic", topic, "--partitions", "2"])
        .succeed()
        .expect_lines(&[&format!("Created topic {topic}.")]);
    let listed = |broker| kafka_topics(broker).arg("--list").succeed();
    assert!(listed(broker).lines().contains(&topic));
    kafka_topics(broker)
        .args(["--delete", "--topic", topic])
        .succeed()
        .expect_lines(&[]);
    assert!(!listed(broker).lines().contains(&topic));
}

fn describe(broker: &BrokerProcess) {
    let topic = "topics-describe";
    let overrides = [
        "--config",
        "retention.ms=1000",
        "--config",
        "cleanup.policy=compact",
    ];
    create_topic(
        broker,
        topic,
        &[&["--partitions", "2"], &overrides[..]].concat(),
    );
    let description = describe_lines(broker, topic);
    assert_eq!(description.len(), 3, "{description:?}");
    let head = &description[0];
    for part in [
        "Topic: topics-describe",
        "PartitionCount: 2",
        "ReplicationFactor: 1",
        "retention.ms=1000",
        "cleanup.policy=compact",
    ] {
        assert!(head.contains(part), "{part:?} is not in {head:?}");
    }
    assert_eq!(
        field(head, "TopicId: ").len(),
        22,
        "a topic id has 22 characters: {head}"
    );
    for (index, line) in description[1..].iter().enumerate() {
        assert_eq!(field(line, "Partition: "), index.to_string());
        let leader = field(line, "Leader: ");
        assert!(leader.parse::<i32>().is_ok(), "{line:?} has no leader");
        assert_eq!(field(line, "Replicas: "), leader);
        assert_eq!(field(line, "Isr: "), leader);
    }
}

fn filters(broker: &BrokerProcess) {
    let topic = "topics-filters";
    create_topic(broker, topic, &[]);
    for filter in [
        "--unavailable-partitions",
        "--under-replicated-partitions",
        "--under-min-isr-partitions",
    ] {
        kafka_topics(broker)
            .args(["--describe", "--topic", topic, filter])
            .succeed()
            .expect_lines(&[]);
    }
    let at_minimum = kafka_topics(broker)
        .args(["--describe", "--topic", topic, "--at-min-isr-partitions"])
        .succeed();
    assert_eq!(at_minimum.lines().len(), 1, "{at_minimum}");
}

fn alter(broker: &BrokerProcess) {
    let topic = "topics-alter";
    create_topic(broker, topic, &[]);
    kafka_topics(broker)
        .args(["--alter", "--topic", topic, "--partitions", "4"])
        .succeed()
        .expect_lines(&[]);
    assert_eq!(
        field(&describe_lines(broker, topic)[0], "PartitionCount: "),
        "4"
    );
    kafka_topics(broker)
        .args(["--alter", "--topic", topic, "--partitions", "2"])
        .fail()
        .expect_exception("InvalidPartitionsException", "4 partition(s)");
}

fn assignment(broker: &BrokerProcess) {
    create_topic(broker, "topics-probe", &[]);
    let node = field(&describe_lines(broker, "topics-probe")[1], "Leader: ").to_owned();
    let topic = "topics-assignment";
    create_topic(
        broker,
        topic,
        &["--replica-assignment", &format!("{node},{node},{node}")],
    );
    assert_eq!(
        field(&describe_lines(broker, topic)[0], "PartitionCount: "),
        "3"
    );
    kafka_topics(broker)
        .args([
            "--create",
            "--topic",
            "topics-stranger",
            "--replica-assignment",
            "977",
        ])
        .fail()
        .expect_exception("InvalidReplicaAssignmentException", "broker 977");
}

fn quiet_options(broker: &BrokerProcess) {
    let topic = "topics-quiet";
    create_topic(broker, topic, &[]);
    kafka_topics(broker)
        .args(["--create", "--if-not-exists", "--topic", topic])
        .succeed();
    kafka_topics(broker)
        .args(["--delete", "--if-exists", "--topic", "topics-never-was"])
        .succeed();
    kafka_topics(broker)
        .args(["--describe", "--if-exists", "--topic", "topics-never-was"])
        .succeed()
        .expect_lines(&[]);
}

fn rejections(broker: &BrokerProcess) {
    create_topic(broker, "topics-there", &[]);
    let create = |topic: &str, options: &[&str], exception: &str, detail: &str| {
        kafka_topics(broker)
            .args([&["--create", "--topic", topic], options].concat())
            .fail()
            .expect_exception(exception, detail);
    };
    create(
        "topics-there",
        &[],
        "TopicExistsException",
        "'topics-there'",
    );
    create("bad/name", &[], "InvalidTopicException", "'bad/name'");
    let three = ["--replication-factor", "3"];
    create(
        "topics-new",
        &three,
        "InvalidReplicationFactorException",
        "only 1 broker(s)",
    );
    for (config, reason) in [
        (
            "retention.ms=-7",
            "Invalid value -7 for configuration retention.ms",
        ),
        ("no.such=1", "Unknown topic config name: no.such"),
    ] {
        kafka_topics(broker)
            .args(["--create", "--topic", "topics-new", "--config", config])
            .fail()
            .expect_text(reason); // the tool checks these without a request
    }
    for action in ["--describe", "--delete"] {
        kafka_topics(broker)
            .args([action, "--topic", "topics-never-was"])
            .fail()
            .expect_text("Topic 'topics-never-was' does not exist as expected");
    }
}

fn describe_lines(broker: &BrokerProcess, topic: &str) -> Vec<String> {
    kafka_topics(broker)
        .args(["--describe", "--topic", topic])
        .succeed()
        .lines()
        .into_iter()
        .map(str::to_owned)
        .collect()
}

/// The text between a name and the next tab.
fn field<'line>(line: &'line str, name: &str) -> &'line str {
    let (_, rest) = line
        .split_once(name)
        .unwrap_or_else(|| panic!("{line:?} has no {name:?}"));
    rest.split('\t').next().unwrap_or_default().trim()
}
