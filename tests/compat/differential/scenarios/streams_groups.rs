//! Groups of the streams protocol.

use ottla_protocol::api::ApiKey;
use serde_json::{Value, json};

use super::configs::{GROUP, SET, alter};
use super::consumer_groups::{self, administer, commit, stay, with};
use crate::compat::differential::broker_pair::{BrokerPair, supported_versions};

const HEARTBEAT: ApiKey = ApiKey::StreamsGroupHeartbeat;

/// Joins with a topology of these subtopologies, in a process of its own.
pub(super) fn start(group: &str, member: &str, subtopologies: Value) -> Value {
    let fields = json!({ "RebalanceTimeoutMs": 30_000, "Topology": { "Epoch": 1, "Subtopologies": subtopologies },
                         "ProcessId": format!("process-{member}"), "ClientTags": [] });
    with(&running(group, member, 0, &[], &[]), fields)
}

/// One subtopology without state.
pub(super) fn reading(topic: &str) -> Value {
    json!([{ "SubtopologyId": "0", "SourceTopics": [topic] }])
}

fn running(group: &str, member: &str, epoch: i32, active: &[i32], standby: &[i32]) -> Value {
    let tasks = |numbers: &[i32]| match numbers {
        [] => json!([]),
        _ => json!([{ "SubtopologyId": "0", "Partitions": numbers }]),
    };
    let fields =
        json!({ "ActiveTasks": tasks(active), "StandbyTasks": tasks(standby), "WarmupTasks": [] });
    with(&stay(group, member, epoch), fields)
}

fn describe(pair: &mut BrokerPair, group: &str) {
    let body = json!({ "GroupIds": [group], "IncludeAuthorizedOperations": true, "IncludeTopologyDescription": true });
    pair.request_in_all_versions(ApiKey::StreamsGroupDescribe, body);
}

fn beat_and_describe(pair: &mut BrokerPair, version: i16, body: Value) {
    let group = body["GroupId"].as_str().expect("a name").to_owned();
    pair.request(HEARTBEAT, version, body);
    describe(pair, &group);
}

/// A word count: its internal topics are created, and its tasks assigned.
pub(crate) fn internal_topics(pair: &mut BrokerPair) {
    for version in supported_versions(HEARTBEAT) {
        let group = &format!("counts-{version}");
        let (words, counts) = (format!("{group}-words"), format!("{group}-counts"));
        let compacted = json!([{ "Key": "cleanup.policy", "Value": "compact" }]);
        let topology = json!([
            { "SubtopologyId": "1", "RepartitionSourceTopics": [{ "Name": words }],
              "StateChangelogTopics": [{ "Name": counts, "ReplicationFactor": 1, "TopicConfigs": compacted }] },
            { "SubtopologyId": "0", "SourceTopics": [group], "RepartitionSinkTopics": [words] }]);
        pair.create_topic(group, 2, &[]);
        pair.request(HEARTBEAT, version, start(group, "a", topology));
        pair.wait_for_leaders(&words, 2);
        pair.wait_for_leaders(&counts, 2);
        pair.request_until(HEARTBEAT, version, &stay(group, "a", 2), |response| {
            response["MemberEpoch"] != 2
        });
        describe(pair, group);
        let resources = json!([{ "ResourceType": 2, "ResourceName": counts, "ConfigurationKeys": ["cleanup.policy"] }]);
        pair.request(
            ApiKey::DescribeConfigs,
            4,
            json!({ "Resources": resources }),
        );
        for (version, epoch) in [(8, 3), (9, 3), (9, 2), (10, 4)] {
            commit(pair, version, (group, "a", epoch), 0);
        }
        administer(pair, group);
        beat_and_describe(pair, version, stay(group, "a", -1));
        administer(pair, group);
        describe(pair, group);
    }
}

/// One task, with a standby that takes over.
pub(crate) fn standbys(pair: &mut BrokerPair) {
    let group = "standing-by";
    pair.create_topic(group, 1, &[]);
    pair.create_topic("standing-by-log", 1, &[]);
    let settings = [
        ("streams.num.standby.replicas", SET, Some("1")),
        ("streams.rack.aware.assignment.tags", SET, Some("zone")),
    ];
    alter(pair, 1, GROUP, group, &settings);
    let resources = json!([{ "ResourceType": GROUP, "ResourceName": group, "ConfigurationKeys": [settings[0].0] }]);
    pair.wait_until(
        ApiKey::DescribeConfigs,
        4,
        json!({ "Resources": resources }),
        |response| response["Results"][0]["Configs"][0]["Value"] == "1",
    );
    let topology = json!([{ "SubtopologyId": "0", "SourceTopics": [group], "StateChangelogTopics": [{ "Name": "standing-by-log" }] }]);
    let offsets = json!([{ "SubtopologyId": "0", "Partition": 0, "Offset": 7 }]);
    let second = json!({ "UserEndpoint": { "Host": "b", "Port": 8080 }, "ClientTags": [{ "Key": "zone", "Value": "x" }], "RackId": "x" });
    for body in [
        start(group, "a", topology.clone()),
        with(&start(group, "b", topology), second),
        running(group, "a", 2, &[0], &[]),
        with(
            &running(group, "b", 3, &[], &[0]),
            json!({ "TaskOffsets": offsets, "TaskEndOffsets": offsets, "EndpointInformationEpoch": 1 }),
        ),
        with(
            &stay(group, "a", -1),
            json!({ "ShutdownApplication": true }),
        ),
        stay(group, "b", 3),
        stay(group, "b", -1),
    ] {
        beat_and_describe(pair, 1, body);
    }
}

pub(crate) fn static_members(pair: &mut BrokerPair) {
    let group = "static-streams";
    pair.create_topic(group, 2, &[]);
    let enter = |member| {
        with(
            &start(group, member, reading(group)),
            json!({ "ProcessId": "same" }),
        )
    };
    for (body, instance) in [
        (enter("a"), "one"),
        (enter("b"), "one"),
        (stay(group, "b", 2), "one"),
        (stay(group, "a", 2), "two"),
        (stay(group, "a", -2), "one"),
        (enter("b"), "one"),
        (stay(group, "b", -1), "one"),
    ] {
        beat_and_describe(pair, 1, with(&body, json!({ "InstanceId": instance })));
    }
}

/// Topologies that cannot run with the topics as they are.
pub(crate) fn statuses(pair: &mut BrokerPair) {
    pair.create_topic("joined-left", 1, &[]);
    pair.create_topic("joined-right", 2, &[]);
    let both = ["joined-left", "joined-right"];
    for (number, subtopology) in [
        json!({ "SourceTopics": ["no-such-source"] }),
        json!({ "SourceTopics": both, "CopartitionGroups": [{ "SourceTopics": [0, 1] }] }),
        json!({ "SourceTopics": ["joined-left"], "StateChangelogTopics": [{ "Name": "joined-right" }] }),
    ]
    .into_iter()
    .enumerate()
    {
        let group = &format!("not-ready-{number}");
        let topology = json!([with(&subtopology, json!({ "SubtopologyId": "0" }))]);
        beat_and_describe(pair, 1, start(group, "a", topology));
        pair.request(ApiKey::ListGroups, 5, json!({ "StatesFilter": ["not_ready"] }));
        pair.request(HEARTBEAT, 1, stay(group, "a", -1));
    }
}

pub(crate) fn rejected(pair: &mut BrokerPair) {
    let group = "streams-refused";
    pair.create_topic(group, 1, &[]);
    let join = start(group, "b", reading(group));
    let of = |fields| json!({ "Topology": { "Epoch": 1, "Subtopologies": [with(&reading(group)[0], fields)] } });
    for fields in [
        json!({ "GroupId": "" }),
        json!({ "MemberId": "" }),
        json!({ "InstanceId": "" }),
        json!({ "RackId": "" }),
        json!({ "RebalanceTimeoutMs": -1 }),
        json!({ "ActiveTasks": null }),
        json!({ "WarmupTasks": [{ "SubtopologyId": "0" }] }),
        json!({ "Topology": null }),
        json!({ "MemberEpoch": 1 }),
        json!({ "MemberEpoch": 1, "Topology": null }),
        json!({ "MemberEpoch": 1, "Topology": null, "StandbyTasks": null }),
        json!({ "MemberEpoch": -1, "Topology": null }),
        json!({ "MemberEpoch": -2, "Topology": null }),
        json!({ "MemberEpoch": -3 }),
        json!({ "GroupId": "consumers-refused" }),
        of(json!({ "SourceTopicRegex": ["a.*"] })),
        of(json!({ "SourceTopics": ["__consumer_offsets"] })),
        of(json!({ "SourceTopics": ["a b"] })),
        of(json!({ "SourceTopics": [] })),
        of(json!({ "StateChangelogTopics": [{ "Name": "log", "Partitions": 1 }] })),
        of(json!({ "RepartitionSourceTopics": [{ "Name": "nobody-writes-it" }] })),
    ] {
        pair.request_in_all_versions(HEARTBEAT, with(&join, fields));
    }
    pair.request(HEARTBEAT, 1, start(group, "a", reading(group)));
    let offset = json!({ "SubtopologyId": "0", "Partition": 0, "Offset": 1 });
    for body in [
        with(&join, of(json!({ "SubtopologyId": "1" }))),
        with(
            &join,
            json!({ "Topology": { "Epoch": 2, "Subtopologies": reading(group) } }),
        ),
        stay(group, "a", 1),
        stay(group, "a", 3),
        stay(group, "b", 2),
        running(group, "a", 2, &[1], &[]),
        with(
            &running(group, "a", 2, &[], &[]),
            json!({ "ActiveTasks": [{ "SubtopologyId": "9" }] }),
        ),
        with(
            &stay(group, "a", 2),
            json!({ "TaskOffsets": [offset, offset] }),
        ),
    ] {
        pair.request_in_all_versions(HEARTBEAT, body);
    }
    // An older topology is only a status.
    beat_and_describe(
        pair,
        1,
        with(
            &join,
            json!({ "Topology": { "Epoch": 0, "Subtopologies": [] } }),
        ),
    );
    consumer_groups::beat(pair, consumer_groups::enter(group, "c"));
    consumer_groups::describe(pair, group);
    let classic = json!({ "GroupId": group, "SessionTimeoutMs": 30_000, "ProtocolType": "consumer", "Protocols": [{ "Name": "range" }] });
    pair.request(ApiKey::JoinGroup, 9, classic);
    let member = json!({ "GroupId": group, "MemberId": "a", "GenerationId": 2 });
    pair.request(ApiKey::Heartbeat, 4, member.clone());
    pair.request(ApiKey::SyncGroup, 3, member);
    pair.request(
        ApiKey::LeaveGroup,
        5,
        json!({ "GroupId": group, "Members": [{ "MemberId": "a" }] }),
    );
    pair.request_in_all_versions(
        ApiKey::StreamsGroupDescribe,
        json!({ "GroupIds": ["", "nobody", "consumers-refused"] }),
    );
    for member in ["a", "b"] {
        pair.request(HEARTBEAT, 1, stay(group, member, -1));
    }
}

pub(crate) fn descriptions(pair: &mut BrokerPair) {
    let group = "described";
    pair.create_topic(group, 1, &[]);
    pair.request(HEARTBEAT, 1, start(group, "a", reading(group)));
    let source =
        json!({ "Name": "in", "NodeType": 1, "SourceTopics": [group], "Successors": ["out"] });
    let sink = json!({ "Name": "out", "NodeType": 3, "SinkTopic": "results" });
    let of = |nodes: Value| json!({ "Subtopologies": [{ "SubtopologyId": "0", "Nodes": nodes }] });
    let update = json!({ "GroupId": group, "MemberId": "a", "TopologyEpoch": 1, "TopologyDescription": of(json!([source, sink])) });
    for fields in [
        json!({ "GroupId": "" }),
        json!({ "GroupId": "missing" }),
        json!({ "MemberId": "" }),
        json!({ "MemberId": "nobody" }),
        json!({ "TopologyEpoch": 2 }),
        json!({ "TopologyDescription": of(json!([{ "Name": "odd", "NodeType": 4 }])) }),
        json!({ "TopologyDescription": { "GlobalStores": [{ "Source": source, "Processor": sink }] } }),
        json!({}),
    ] {
        pair.request(
            ApiKey::StreamsGroupTopologyDescriptionUpdate,
            0,
            with(&update, fields),
        );
        describe(pair, group);
    }
    beat_and_describe(pair, 1, stay(group, "a", -1));
    pair.request(ApiKey::DeleteGroups, 2, json!({ "GroupsNames": [group] }));
    describe(pair, group);
}
