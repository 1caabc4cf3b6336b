//! Share groups: their members, their offsets, and the APIs of the share coordinator.

use ottla_protocol::api::ApiKey;
use serde_json::{Value, json};

use super::consumer_groups::{administer, stay, with};
use super::records::{KEEP_RECORDS, produce};
use crate::compat::differential::batches;
use crate::compat::differential::broker_pair::{BrokerPair, supported_versions};

const HEARTBEAT: ApiKey = ApiKey::ShareGroupHeartbeat;

/// Waits until the coordinators of groups and of share state answer.
pub(super) fn wait_for_coordinators(pair: &mut BrokerPair, topic: &str) {
    for (key_type, key) in [(0, "group"), (2, "group:AAAAAAAAAAAAAAAAAACrzQ:0")] {
        let body = json!({ "KeyType": key_type, "CoordinatorKeys": [key] });
        pair.wait_until(ApiKey::FindCoordinator, 6, body, |it| {
            it["Coordinators"][0]["ErrorCode"] == 0
        });
    }
    let summary = state_request("nobody", topic, json!({}));
    pair.wait_until(ApiKey::ReadShareGroupStateSummary, 0, summary, |it| {
        it["Results"][0]["Partitions"][0]["ErrorCode"] == 0
    });
    pair.wait_until(
        ApiKey::ShareGroupDescribe,
        1,
        json!({ "GroupIds": ["nobody"] }),
        |it| it["Groups"][0]["ErrorCode"] == 69,
    );
}

pub(super) fn state_request(group: &str, topic: &str, fields: Value) -> Value {
    let partition = with(&json!({ "Partition": 0 }), fields);
    json!({ "GroupId": group, "Topics": [{ "TopicId": format!("$id:{topic}"), "Partitions": [partition] }] })
}

pub(super) fn enter(group: &str, member: &str, topic: &str) -> Value {
    with(
        &stay(group, member, 0),
        json!({ "SubscribedTopicNames": [topic] }),
    )
}

pub(super) fn alter_offset(
    pair: &mut BrokerPair,
    group: &str,
    topic: &str,
    partition: i32,
    offset: i64,
) {
    let topics = json!([{ "TopicName": topic, "Partitions": [{ "PartitionIndex": partition, "StartOffset": offset }] }]);
    pair.request(
        ApiKey::AlterShareGroupOffsets,
        0,
        json!({ "GroupId": group, "Topics": topics }),
    );
}

pub(super) fn delete_offsets(pair: &mut BrokerPair, group: &str, topic: &str) {
    let body = json!({ "GroupId": group, "Topics": [{ "TopicName": topic }] });
    pair.request(ApiKey::DeleteShareGroupOffsets, 0, body);
}

pub(super) fn describe_offsets(pair: &mut BrokerPair, group: &str, topic: &str) {
    for topics in [
        json!(null),
        json!([{ "TopicName": topic, "Partitions": [0] }]),
    ] {
        let body = json!({ "Groups": [{ "GroupId": group, "Topics": topics }] });
        pair.request_in_all_versions(ApiKey::DescribeShareGroupOffsets, body);
    }
}

fn describe(pair: &mut BrokerPair, group: &str) {
    let body = json!({ "GroupIds": [group], "IncludeAuthorizedOperations": true });
    pair.request(ApiKey::ShareGroupDescribe, 1, body);
}

pub(crate) fn members(pair: &mut BrokerPair) {
    let group = "share-members";
    pair.create_topic(group, 1, &[]);
    wait_for_coordinators(pair, group);
    pair.request(HEARTBEAT, 1, enter(group, "a", group));
    // The partition is assigned once it has a state.
    let all = json!({ "Groups": [{ "GroupId": group, "Topics": null }] });
    pair.wait_until(ApiKey::DescribeShareGroupOffsets, 1, all, |it| {
        it["Groups"][0]["Topics"][0].is_object()
    });
    let joined = pair.request(HEARTBEAT, 1, stay(group, "a", 2));
    pair.remember("epoch", &joined, "/MemberEpoch");
    let of_a = with(&stay(group, "a", 0), json!({ "MemberEpoch": "$epoch" }));
    for body in [
        of_a.clone(),
        with(&enter(group, "b", group), json!({ "RackId": "rack" })),
        of_a.clone(),
        of_a,
        stay(group, "a", 99),
        stay(group, "a", 1),
        stay(group, "nobody", 1),
        stay(group, "b", -1),
        stay(group, "b", -1),
    ] {
        pair.request(HEARTBEAT, 1, body);
        describe(pair, group);
    }
    pair.request(ApiKey::ListGroups, 5, json!({ "TypesFilter": ["share"] }));
    alter_offset(pair, group, group, 0, 0);
    delete_offsets(pair, group, group);
    administer(pair, group);
    pair.request(HEARTBEAT, 1, stay(group, "a", -1));
    describe(pair, group);
    administer(pair, group);
    describe(pair, group);
    describe_offsets(pair, group, group);
}

pub(crate) fn rejected(pair: &mut BrokerPair) {
    let group = "share-refused";
    for fields in [
        json!({ "GroupId": "" }),
        json!({ "MemberId": "" }),
        json!({ "MemberId": "m".repeat(37) }),
        json!({ "RackId": "" }),
        json!({ "MemberEpoch": -2 }),
        json!({ "MemberEpoch": -1 }),
        json!({ "MemberEpoch": 1 }),
        json!({ "SubscribedTopicNames": null }),
        json!({ "SubscribedTopicNames": [] }),
    ] {
        pair.request(HEARTBEAT, 1, with(&enter(group, "a", group), fields));
    }
    describe(pair, "");
    let other = "share-refused-consumers";
    let consumer = super::consumer_groups::enter(other, "a");
    pair.request(ApiKey::ConsumerGroupHeartbeat, 1, consumer);
    pair.request(HEARTBEAT, 1, enter(other, "b", group));
    describe(pair, other);
    alter_offset(pair, other, group, 0, 0);
    delete_offsets(pair, other, group);
    pair.request(ApiKey::ConsumerGroupHeartbeat, 1, stay(other, "a", -1));
    pair.request(ApiKey::DeleteGroups, 2, json!({ "GroupsNames": [other] }));
    for version in 4..=6 {
        let body = json!({ "KeyType": 2, "CoordinatorKeys": ["no key", "a:b:c", "group:AAAAAAAAAAAAAAAAAACrzQ:0"] });
        pair.request(ApiKey::FindCoordinator, version, body);
    }
}

pub(crate) fn offsets(pair: &mut BrokerPair) {
    let group = "share-offsets";
    pair.create_topic(group, 2, KEEP_RECORDS);
    wait_for_coordinators(pair, group);
    produce(pair, 9, group, 0, &batches::plain(&["a", "b", "c"]));
    describe_offsets(pair, group, group);
    delete_offsets(pair, group, group);
    for (topic, partition, offset) in [
        (group, 0, 1),
        (group, 0, 2),
        (group, 1, 0),
        (group, 2, 0),
        ("missing", 0, 0),
    ] {
        alter_offset(pair, group, topic, partition, offset);
        describe_offsets(pair, group, topic);
    }
    alter_offset(pair, "", group, 0, 0);
    delete_offsets(pair, "", group);
    for topic in ["missing", group, group] {
        delete_offsets(pair, group, topic);
        describe_offsets(pair, group, group);
    }
    pair.request(ApiKey::DeleteGroups, 2, json!({ "GroupsNames": [group] }));
}

pub(crate) fn state(pair: &mut BrokerPair) {
    use ApiKey::{
        DeleteShareGroupState as Delete, InitializeShareGroupState as Initialize,
        ReadShareGroupState as Read, WriteShareGroupState as Write,
    };
    let topic = "share-state";
    pair.create_topic(topic, 1, &[]);
    wait_for_coordinators(pair, topic);
    let batch = |first, last, state, count| json!({ "FirstOffset": first, "LastOffset": last, "DeliveryState": state, "DeliveryCount": count });
    let write = |state_epoch, leader_epoch, start, batches: Value| json!({ "StateEpoch": state_epoch, "LeaderEpoch": leader_epoch, "StartOffset": start, "StateBatches": batches });
    for version in supported_versions(Write) {
        let group = &format!("share-state-{version}");
        for (api, fields) in [
            (Read, json!({})),
            (Write, write(0, 0, 0, json!([]))),
            (Delete, json!({})),
            (Initialize, json!({ "StateEpoch": 2, "StartOffset": 5 })),
            (Initialize, json!({ "StateEpoch": 1, "StartOffset": 0 })),
            (Initialize, json!({ "StateEpoch": -1 })),
            (Read, json!({ "LeaderEpoch": 3 })),
            (Read, json!({ "LeaderEpoch": 2 })),
            (Read, json!({ "LeaderEpoch": -1 })),
            (
                Write,
                write(2, 3, 5, json!([batch(5, 9, 0, 1), batch(12, 14, 2, 1)])),
            ),
            (
                Write,
                with(
                    &write(2, 3, 7, json!([batch(8, 8, 4, 2)])),
                    json!({ "DeliveryCompleteCount": 4 }),
                ),
            ),
            (Write, write(2, 3, 6, json!([]))),
            (Write, write(1, 3, 9, json!([]))),
            (Write, write(2, 2, 9, json!([]))),
            (Read, json!({ "LeaderEpoch": 3 })),
            (Initialize, json!({ "StateEpoch": 3, "StartOffset": -1 })),
            (Delete, json!({})),
        ] {
            pair.request(
                api,
                if api == Write { version } else { 0 },
                state_request(group, topic, fields),
            );
            pair.request(
                ApiKey::ReadShareGroupStateSummary,
                version,
                state_request(group, topic, json!({})),
            );
        }
    }
    for api in [
        Initialize,
        Read,
        Write,
        Delete,
        ApiKey::ReadShareGroupStateSummary,
    ] {
        let group = "share-state-refused";
        for body in [
            state_request("", topic, json!({})),
            state_request(group, topic, json!({ "Partition": -1 })),
            json!({ "GroupId": group, "Topics": [] }),
        ] {
            pair.request(api, 0, body);
        }
    }
    for api in [Initialize, Delete, ApiKey::ReadShareGroupStateSummary] {
        pair.request(
            api,
            0,
            state_request("share-state-refused", topic, json!({ "Partition": 1 })),
        );
    }
}
