use ottla_protocol::ErrorCode;

use super::*;
use crate::image::ResourceType;
use crate::machine::{MetadataInput, MetadataReply};
use crate::operations::{CreatePartitions, PartitionCountIncrease, TopicSpec};
use crate::tenant::tests::{alter, configs, define};
use crate::testing::{assert_error_code, cluster, create_one, new_topic};

fn with_configs(name: &str, text: &str) -> TopicSpec {
    TopicSpec {
        configs: configs(text)
            .into_iter()
            .map(|(key, value)| (key, Some(value)))
            .collect(),
        ..new_topic(name, -1, -1)
    }
}

#[test]
fn invalid_rules_are_rejected_with_the_reason() {
    for (text, reason) in [
        ("pattern=[a-z]+", "needs an example"),
        ("example=a", "needs a pattern"),
        (
            "pattern=[a-z] topic.policy.example=ab",
            "does not match its own example",
        ),
        (
            "pattern=a)|(b topic.policy.example=ax",
            "not a valid regular expression",
        ),
        (
            "pattern=(a{1000}){1000} topic.policy.example=a",
            "size limit",
        ),
        ("bounds=retention.ms<5", "must have the form"),
        ("bounds=cleanup.policy>=compact", "is not a number"),
        ("defaults=partitions=0", "from 1 to 32767"),
        ("defaults=retention.ms=soon", "invalid value"),
        ("defaults=ottla.mirror.link=a", "cannot have a default"),
        (
            "defaults=retention.ms=-1 topic.policy.bounds=retention.ms<=5",
            "breaks the bound",
        ),
        ("mode=warn", "enforce or log"),
    ] {
        let error = TopicRules::parse(&configs(&format!("topic.policy.{text}")))
            .unwrap_err()
            .to_string();
        assert!(error.contains(reason), "{text}: {error}");
    }
    TopicRules::parse(&configs(
        r"topic.policy.pattern=\w+\..* topic.policy.example=a.b",
    ))
    .unwrap();
}

#[test]
fn each_pattern_sees_the_name_after_its_prefix() {
    let mut harness = cluster(1);
    alter(
        &mut harness,
        ResourceType::Broker,
        "",
        "ottla.topic.policy.pattern=[a-z.]+ ottla.topic.policy.example=a",
    )
    .unwrap();
    define(
        &mut harness,
        "acme",
        r"topic.policy.pattern=[^.]+\..+ topic.policy.example=a.b",
    )
    .unwrap();
    define(
        &mut harness,
        "acme.prod",
        "topic.policy.pattern=a|b1 topic.policy.example=a",
    )
    .unwrap();
    for name in [
        "acme.prod.a",
        "acme.dev.x",
        "other",
        "dlq.acme.X",
        "acme.prod.a.handled",
        "acme.prod.App-store-changelog",
        "__consumer_offsets",
    ] {
        create_one(&mut harness, new_topic(name, 1, 1)).unwrap();
    }
    for name in ["acme.prod.ab", "acme.prod.b1", "acme.x", "Other"] {
        assert_error_code(
            create_one(&mut harness, new_topic(name, 1, 1)),
            ErrorCode::PolicyViolation,
        );
    }
}

#[test]
fn the_innermost_default_wins_unless_the_request_has_a_value() {
    let mut harness = cluster(3);
    define(
        &mut harness,
        "acme",
        "topic.policy.defaults=partitions=4;replication.factor=2;retention.ms=1;segment.ms=2",
    )
    .unwrap();
    define(
        &mut harness,
        "acme.prod",
        "topic.policy.defaults=retention.ms=3",
    )
    .unwrap();
    let created = create_one(&mut harness, with_configs("acme.prod.a", "segment.ms=5")).unwrap();
    assert_eq!(
        (
            created.num_partitions,
            created.replication_factor,
            created.configs
        ),
        (4, 2, configs("retention.ms=3 segment.ms=5"))
    );
    let restored = create_one(
        &mut harness,
        with_configs(
            "acme.b",
            &format!("{}=true", ottla_protocol::records::restored::RESTORING),
        ),
    )
    .unwrap();
    assert!(!restored.configs.contains_key("retention.ms"));
}

#[test]
fn bounds_apply_to_effective_values_and_tolerate_older_topics() {
    let mut harness = cluster(1);
    create_one(&mut harness, with_configs("acme.old", "retention.ms=5000")).unwrap();
    define(&mut harness, "acme", "topic.policy.bounds=retention.ms<=1000;local.retention.ms<=5000;partitions<=2;cleanup.policy=delete|compact,delete").unwrap();
    for (text, is_allowed) in [
        ("", false),
        ("retention.ms=-1", false),
        ("retention.ms=1000 cleanup.policy=compact", false),
        ("retention.ms=1000 cleanup.policy=delete,compact", true),
    ] {
        assert_eq!(
            create_one(&mut harness, with_configs("acme.new", text)).is_ok(),
            is_allowed,
            "{text}"
        );
    }
    for (topic, text, is_allowed) in [
        ("acme.new", "retention.ms=", false),
        ("acme.old", "segment.ms=5", true),
        ("acme.old", "retention.ms=4000", true),
        ("acme.old", "retention.ms=4001", false),
    ] {
        assert_eq!(
            alter(&mut harness, ResourceType::Topic, topic, text).is_ok(),
            is_allowed,
            "{topic} {text}"
        );
    }
    let topics = vec![PartitionCountIncrease {
        name: "acme.old".into(),
        count: 3,
        assignments: None,
    }];
    let request = CreatePartitions {
        topics,
        validate_only: false,
        defaults: Default::default(),
    };
    let MetadataReply::CreatePartitions(mut outcomes) =
        harness.execute(MetadataInput::CreatePartitions(request))
    else {
        panic!("the reply is of another kind");
    };
    assert_error_code(outcomes.remove(0).result, ErrorCode::PolicyViolation);
    define(&mut harness, "acme", "topic.policy.mode=log").unwrap();
    create_one(&mut harness, with_configs("acme.tried", "")).unwrap();
}

#[test]
fn bounds_on_the_retention_leave_the_topics_of_programs_working() {
    let mut harness = cluster(1);
    define(
        &mut harness,
        "acme",
        "topic.policy.bounds=retention.ms<=1000;partitions>=2",
    )
    .unwrap();
    let mut create = |name, partitions, text| {
        create_one(
            &mut harness,
            TopicSpec {
                num_partitions: partitions,
                ..with_configs(name, text)
            },
        )
    };
    let lowered = create("acme.app-words-repartition", 2, "retention.ms=-1").unwrap();
    assert_eq!(lowered.configs, configs("retention.ms=1000"));
    assert!(create("acme.app-other-repartition", 2, "retention.ms=1001").is_err());
    assert!(create("acme.forever", 2, "retention.ms=5 cleanup.policy=").is_err());
    assert!(
        create(
            "acme.future",
            2,
            "retention.ms=5 message.timestamp.after.max.ms=3600001"
        )
        .is_err()
    );
    create(
        "acme.soon",
        2,
        "retention.ms=5 message.timestamp.after.max.ms=3600000",
    )
    .unwrap();
    create("acme.compacted", 2, "cleanup.policy=compact").unwrap();
    create("dlq.acme.g", 2, "retention.ms=5").unwrap();
    assert!(create("acme.ordinary", 1, "retention.ms=5").is_err());
    assert!(create("dlq.acme.g.handled", 1, "retention.ms=1001").is_err());
    let ledger = create("dlq.acme.g.handled", 1, "retention.ms=-1").unwrap();
    assert_eq!(ledger.configs, configs("retention.ms=1000"));
    let error = alter(
        &mut harness,
        ResourceType::Topic,
        "acme.compacted",
        "cleanup.policy=delete",
    )
    .unwrap_err();
    assert!(
        error.message.ends_with(
            "retention.ms<=1s of tenant acme with retention.ms=7d: set retention.ms to at most 1000"
        ),
        "{error:?}"
    );
}
