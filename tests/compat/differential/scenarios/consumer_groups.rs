//! Groups of the consumer protocol. Where partitions move the assignor is `range`, whose result is prescribed.

use ottla_protocol::api::ApiKey;
use serde_json::{Value, json};

use super::configs::{GROUP, SET, alter};
use crate::compat::differential::broker_pair::{BrokerPair, ResponsePair, supported_versions};

const HEARTBEAT: ApiKey = ApiKey::ConsumerGroupHeartbeat;

/// A copy of a request with some fields set.
pub(super) fn with(body: &Value, fields: Value) -> Value {
    let mut body = body.clone();
    for (name, value) in fields.as_object().expect("fields") {
        body[name] = value.clone();
    }
    body
}

pub(super) fn stay(group: &str, member: &str, epoch: i32) -> Value {
    json!({ "GroupId": group, "MemberId": member, "MemberEpoch": epoch })
}

/// Joins a group, subscribed to the topic of the same name.
pub(super) fn enter(group: &str, member: &str) -> Value {
    let fields = json!({ "RebalanceTimeoutMs": 30_000, "SubscribedTopicNames": [group], "ServerAssignor": "range",
                         "TopicPartitions": [] });
    with(&stay(group, member, 0), fields)
}

pub(super) fn owning(group: &str, member: &str, epoch: i32, partitions: &[i32]) -> Value {
    let owned = json!([{ "TopicId": format!("$id:{group}"), "Partitions": partitions }]);
    with(
        &stay(group, member, epoch),
        json!({ "TopicPartitions": owned }),
    )
}

pub(super) fn beat(pair: &mut BrokerPair, body: Value) -> ResponsePair {
    pair.request(HEARTBEAT, 1, body)
}

pub(super) fn describe(pair: &mut BrokerPair, group: &str) {
    let body = json!({ "GroupIds": [group], "IncludeAuthorizedOperations": true });
    pair.request_in_all_versions(ApiKey::ConsumerGroupDescribe, body);
}

/// A commit of one partition of the group's topic.
pub(super) fn commit(
    pair: &mut BrokerPair,
    version: i16,
    (group, member, epoch): (&str, &str, i32),
    partition: i32,
) {
    let topics = json!([{ "Name": group, "TopicId": format!("$id:{group}"),
                          "Partitions": [{ "PartitionIndex": partition, "CommittedOffset": 3 }] }]);
    let body = json!({ "GroupId": group, "MemberId": member, "GenerationIdOrMemberEpoch": epoch, "Topics": topics });
    pair.request(ApiKey::OffsetCommit, version, body);
}

/// The requests that know all types of groups, and those that know only classic ones.
pub(super) fn administer(pair: &mut BrokerPair, group: &str) {
    for filter in [
        json!({ "TypesFilter": ["consumer", "Streams"] }),
        json!({ "TypesFilter": ["consumer", "streams"], "StatesFilter": ["stable", "not_ready", "Reconciling"] }),
    ] {
        pair.request(ApiKey::ListGroups, 5, filter);
    }
    pair.request_in_all_versions(ApiKey::DescribeGroups, json!({ "Groups": [group] }));
    let topics = json!([{ "Name": group, "Partitions": [{ "PartitionIndex": 0 }] }]);
    pair.request(
        ApiKey::OffsetDelete,
        0,
        json!({ "GroupId": group, "Topics": topics }),
    );
    pair.request(ApiKey::DeleteGroups, 2, json!({ "GroupsNames": [group] }));
}

pub(crate) fn handed_over(pair: &mut BrokerPair) {
    for version in supported_versions(HEARTBEAT) {
        let group = &format!("handed-over-{version}");
        pair.create_topic(group, 2, &[]);
        let full = json!({ "RebalanceTimeoutMs": 30_000, "SubscribedTopicNames": [group] });
        for body in [
            enter(group, "a"),
            stay(group, "a", 2),
            with(&owning(group, "a", 2, &[0, 1]), full),
            with(&enter(group, "b"), json!({ "RackId": "rack" })),
            stay(group, "a", 2),
            owning(group, "a", 2, &[0, 1]),
            stay(group, "b", 3),
            owning(group, "a", 2, &[0]),
            // The last response was lost, and then the member is wrong about its partitions or its epoch.
            owning(group, "a", 2, &[0]),
            owning(group, "a", 2, &[0, 1]),
            stay(group, "a", 2),
            stay(group, "a", 1),
            stay(group, "a", 4),
            enter(group, "a"),
            stay(group, "b", 3),
            with(&stay(group, "b", 3), json!({ "SubscribedTopicNames": [] })),
            owning(group, "b", 3, &[]),
            stay(group, "a", 3),
            with(
                &stay(group, "b", 4),
                json!({ "ServerAssignor": "uniform", "RebalanceTimeoutMs": 1 }),
            ),
            stay(group, "b", -1),
            stay(group, "b", -1),
            stay(group, "b", 4),
        ] {
            pair.request(HEARTBEAT, version, body);
            describe(pair, group);
        }
        administer(pair, group);
        pair.request(HEARTBEAT, version, stay(group, "a", -1));
        describe(pair, group);
        administer(pair, group);
        describe(pair, group);
    }
}

pub(crate) fn rejected(pair: &mut BrokerPair) {
    let group = "consumers-refused";
    for fields in [
        json!({ "GroupId": "" }),
        json!({ "GroupId": " " }),
        json!({ "MemberId": "", "MemberEpoch": 1 }),
        json!({ "MemberId": "", "MemberEpoch": -1 }),
        json!({ "InstanceId": "" }),
        json!({ "RackId": "" }),
        json!({ "RebalanceTimeoutMs": -1 }),
        json!({ "TopicPartitions": null }),
        json!({ "TopicPartitions": [{ "Partitions": [] }] }),
        json!({ "SubscribedTopicNames": null }),
        json!({ "ServerAssignor": "sticky" }),
        json!({ "MemberEpoch": 1 }),
        json!({ "MemberEpoch": -1 }),
        json!({ "MemberEpoch": -2 }),
        json!({ "MemberEpoch": -2, "InstanceId": "one" }),
        json!({ "MemberEpoch": -3 }),
    ] {
        pair.request_in_all_versions(HEARTBEAT, with(&enter(group, "a"), fields));
    }
    for pattern in ["[", "a**", "(?<=a)b", "\\1", "a{1001}"] {
        beat(
            pair,
            with(
                &enter(group, "a"),
                json!({ "SubscribedTopicRegex": pattern }),
            ),
        );
    }
    beat(pair, enter(group, ""));
    pair.request_in_all_versions(
        ApiKey::ConsumerGroupDescribe,
        json!({ "GroupIds": [group, "", "listed"] }),
    );
    // In version 0 the broker makes the member's id.
    let joined = pair.request(HEARTBEAT, 0, enter(group, ""));
    pair.remember("member", &joined, "/MemberId");
    pair.request(HEARTBEAT, 0, stay(group, "$member", -1));
}

pub(crate) fn static_members(pair: &mut BrokerPair) {
    let group = "static-consumers";
    pair.create_topic(group, 2, &[]);
    for (body, instance) in [
        (enter(group, "a"), "one"),
        (enter(group, "b"), "one"),
        (stay(group, "b", 2), "one"),
        (stay(group, "b", -1), "one"),
        (stay(group, "a", 2), "two"),
        (stay(group, "a", -2), "one"),
        (stay(group, "a", 2), "one"),
        (enter(group, "b"), "one"),
        (stay(group, "a", 2), "one"),
        (enter(group, "c"), "two"),
        (stay(group, "c", -1), "two"),
    ] {
        beat(pair, with(&body, json!({ "InstanceId": instance })));
        describe(pair, group);
    }
    let members = json!([{ "MemberId": "x", "GroupInstanceId": "one" }, { "GroupInstanceId": "two" },
                         { "MemberId": "x" }, { "GroupInstanceId": "one" }]);
    pair.request(
        ApiKey::LeaveGroup,
        5,
        json!({ "GroupId": group, "Members": members }),
    );
    describe(pair, group);
}

pub(crate) fn repeated_join(pair: &mut BrokerPair) {
    let join = with(&enter("joins-twice", "a"), json!({ "InstanceId": "one" }));
    beat(pair, join.clone());
    beat(pair, join);
    beat(pair, stay("joins-twice", "a", -1));
}

pub(crate) fn changing_topics(pair: &mut BrokerPair) {
    let group = "topics-change";
    let has_news = |response: &Value| !response["Assignment"].is_null();
    beat(pair, enter(group, "a"));
    pair.create_topic(group, 1, &[]);
    pair.request_until(HEARTBEAT, 1, &stay(group, "a", 2), has_news);
    let grown = json!({ "Topics": [{ "Name": group, "Count": 2, "Assignments": null }], "TimeoutMs": 10_000 });
    pair.request(ApiKey::CreatePartitions, 3, grown);
    pair.request_until(HEARTBEAT, 1, &stay(group, "a", 3), has_news);
    pair.request(
        ApiKey::DeleteTopics,
        5,
        json!({ "TopicNames": [group], "TimeoutMs": 10_000 }),
    );
    pair.request_until(HEARTBEAT, 1, &stay(group, "a", 4), has_news);
    describe(pair, group);
    beat(pair, owning(group, "a", 4, &[]));
    pair.create_topic(group, 1, &[]);
    pair.request_until(HEARTBEAT, 1, &stay(group, "a", 5), has_news);
    beat(pair, stay(group, "a", -1));
}

pub(crate) fn patterns(pair: &mut BrokerPair) {
    let group = "by-pattern";
    for topic in [group, "by-pattern-2", "not-by-pattern"] {
        pair.create_topic(topic, 1, &[]);
    }
    let fields = json!({ "SubscribedTopicNames": null, "SubscribedTopicRegex": "by-pat+ern(-\\d)?", "ServerAssignor": null });
    beat(pair, with(&enter(group, "a"), fields));
    pair.request_until(HEARTBEAT, 1, &stay(group, "a", 1), |response| {
        response["MemberEpoch"] == 2
    });
    describe(pair, group);
    administer(pair, group);
    beat(
        pair,
        with(&stay(group, "a", 2), json!({ "SubscribedTopicRegex": "" })),
    );
    describe(pair, group);
    beat(pair, stay(group, "a", -1));
}

pub(crate) fn offsets(pair: &mut BrokerPair) {
    let group = "consumer-offsets";
    pair.create_topic(group, 2, &[]);
    for body in [
        enter(group, "a"),
        enter(group, "b"),
        stay(group, "a", 2),
        owning(group, "a", 2, &[0]),
        stay(group, "b", 3),
    ] {
        beat(pair, body);
    }
    let started = pair.request_until(
        ApiKey::InitProducerId,
        4,
        &json!({ "TransactionalId": group, "TransactionTimeoutMs": 60_000 }),
        |response| response["ErrorCode"] == 0,
    );
    pair.remember("producer", &started, "/ProducerId");
    let transaction =
        json!({ "TransactionalId": group, "ProducerId": "$producer", "ProducerEpoch": 0 });
    pair.request(
        ApiKey::AddOffsetsToTxn,
        3,
        with(&transaction, json!({ "GroupId": group })),
    );
    let id = format!("$id:{group}");
    for (member, epoch, partition) in [
        ("a", 3, 0),
        ("a", 2, 0),
        ("a", 2, 1),
        ("a", 1, 0),
        ("a", 4, 0),
        ("b", 2, 1),
        ("x", 3, 0),
        ("", -1, 0),
    ] {
        for version in supported_versions(ApiKey::OffsetCommit) {
            commit(pair, version, (group, member, epoch), partition);
        }
        let topics = json!([{ "Name": group, "TopicId": id, "Partitions": [{ "PartitionIndex": partition, "CommittedOffset": 4 }] }]);
        let fields = json!({ "GroupId": group, "MemberId": member, "GenerationIdOrMemberEpoch": epoch, "Topics": topics });
        pair.request_in_all_versions(ApiKey::TxnOffsetCommit, with(&transaction, fields));
        let topics = json!([{ "Name": group, "TopicId": id, "PartitionIndexes": [0, 1] }]);
        let member = Some(member).filter(|member| !member.is_empty());
        let groups = json!([{ "GroupId": group, "MemberId": member, "MemberEpoch": epoch, "Topics": topics }]);
        for version in 8..=ApiKey::OffsetFetch.spec().max {
            pair.request(ApiKey::OffsetFetch, version, json!({ "Groups": groups }));
        }
    }
    pair.request(
        ApiKey::EndTxn,
        3,
        with(&transaction, json!({ "Committed": false })),
    );
    for member in ["a", "b"] {
        beat(pair, stay(group, member, -1));
    }
    commit(pair, 8, (group, "", -1), 0);
}

/// Silence ends a session; heartbeats do not save a member that does not revoke.
pub(crate) fn time_outs(pair: &mut BrokerPair) {
    let group = "consumers-time-out";
    pair.create_topic(group, 2, &[]);
    beat(
        pair,
        with(&enter(group, "a"), json!({ "RebalanceTimeoutMs": 100 })),
    );
    beat(pair, enter(group, "b"));
    beat(pair, stay(group, "a", 2));
    pair.request_until(HEARTBEAT, 1, &stay(group, "a", 2), |response| {
        response["ErrorCode"] != 0
    });
    beat(pair, stay(group, "b", 3));
    let short = [
        ("consumer.heartbeat.interval.ms", SET, Some("100")),
        ("consumer.session.timeout.ms", SET, Some("2000")),
    ];
    alter(pair, 1, GROUP, group, &short);
    pair.request_until(HEARTBEAT, 1, &stay(group, "b", 4), |response| {
        response["HeartbeatIntervalMs"] == 100
    });
    pair.request_until(
        ApiKey::ConsumerGroupDescribe,
        1,
        &json!({ "GroupIds": [group] }),
        |response| response["Groups"][0]["GroupState"] == "Empty",
    );
}

pub(crate) fn configs(pair: &mut BrokerPair) {
    let group = "group-configs";
    let changes = [
        (
            "consumer.session.timeout.ms",
            ["99", "60001", "5000", "50000"],
        ),
        (
            "consumer.heartbeat.interval.ms",
            ["9", "15001", "soon", "6000"],
        ),
        ("consumer.assignment.interval.ms", ["-1", "15001", "0", "7"]),
        (
            "streams.session.timeout.ms",
            ["44999", "60001", "", "50000"],
        ),
        (
            "streams.heartbeat.interval.ms",
            ["4999", "15001", "1.5", "6000"],
        ),
        (
            "streams.assignment.interval.ms",
            ["-1", "15001", "15000", "7"],
        ),
        (
            "streams.initial.rebalance.delay.ms",
            ["-1", "2147483648", "0", "7"],
        ),
        ("streams.num.standby.replicas", ["-1", "3", "2", "1"]),
        (
            "streams.task.offset.interval.ms",
            ["14999", "0", "15000", "20000"],
        ),
        (
            "streams.acceptable.recovery.lag",
            ["-1", "x", "2147483648", "7"],
        ),
        (
            "streams.rack.aware.assignment.tags",
            ["a,a", "a,,b", "", "a,b"],
        ),
        ("streams.assignor.name", ["other", "", "Sticky", "sticky"]),
    ];
    let keys: Vec<&str> = changes.iter().map(|(key, _)| *key).collect();
    let described = json!({ "Resources": [{ "ResourceType": GROUP, "ResourceName": group, "ConfigurationKeys": keys }], "IncludeSynonyms": true });
    pair.request(ApiKey::DescribeConfigs, 4, described.clone());
    for (key, values) in changes {
        for value in values {
            alter(pair, 1, GROUP, group, &[(key, SET, Some(value))]);
        }
    }
    pair.request_until(ApiKey::DescribeConfigs, 4, &described, |response| {
        let configs = response["Results"][0]["Configs"].as_array();
        configs.is_some_and(|all| all.iter().all(|one| one["ConfigSource"] == 8))
    });
}
