//! Consumer groups: members join, synchronise, commit offsets and leave, also with invalid
//! requests.

use ottla_protocol::api::ApiKey;
use serde_json::{Value, json};

use super::records::{KEEP_RECORDS, produce};
use crate::compat::differential::batches;
use crate::compat::differential::broker_pair::{BrokerPair, ResponsePair, supported_versions};

fn join(group: &str, member: &str, instance: Option<&str>, protocols: Value) -> Value {
    json!({ "GroupId": group, "SessionTimeoutMs": 30_000, "RebalanceTimeoutMs": 30_000, "MemberId": member,
            "GroupInstanceId": instance, "ProtocolType": "consumer", "Protocols": protocols })
}

fn range() -> Value {
    json!([{ "Name": "range", "Metadata": "hex:0000000000010004676f6f64ffffffff" }])
}

/// Creates a group with one member, `$member`, in generation 1.
fn create_stable_group(pair: &mut BrokerPair, group: &str) {
    let joined = pair.request(ApiKey::JoinGroup, 3, join(group, "", None, range()));
    pair.remember("member", &joined, "/MemberId");
    pair.remember("generation", &joined, "/GenerationId");
    pair.request(ApiKey::SyncGroup, 3, json!({ "GroupId": group, "GenerationId": "$generation", "MemberId": "$member",
        "Assignments": [{ "MemberId": "$member", "Assignment": "hex:0000000000010004676f6f640000000100000000ffffffff" }] }));
}

pub(crate) fn joined(pair: &mut BrokerPair) {
    for version in supported_versions(ApiKey::JoinGroup) {
        let group = format!("joined-{version}");
        let first = pair.request(ApiKey::JoinGroup, version, join(&group, "", None, range()));
        pair.remember("member", &first, "/MemberId");
        let joined: ResponsePair = if version >= 4 {
            pair.request(
                ApiKey::JoinGroup,
                version,
                join(&group, "$member", None, range()),
            )
        } else {
            first
        };
        pair.remember("generation", &joined, "/GenerationId");
        let sync = version.min(5);
        let protocol = json!({ "GroupId": group, "GenerationId": "$generation", "MemberId": "$member", "ProtocolType": "consumer", "ProtocolName": "range",
            "Assignments": [{ "MemberId": "$member", "Assignment": "work" }] });
        pair.request(ApiKey::SyncGroup, sync, protocol);
        for (generation, member) in [
            ("$generation", "$member"),
            ("$generation", "nobody"),
            ("$generation", ""),
        ] {
            pair.request(
                ApiKey::Heartbeat,
                version.min(4),
                json!({ "GroupId": group, "GenerationId": generation, "MemberId": member }),
            );
        }
        for generation in [0, 7, -1] {
            pair.request(
                ApiKey::Heartbeat,
                version.min(4),
                json!({ "GroupId": group, "GenerationId": generation, "MemberId": "$member" }),
            );
            pair.request(
                ApiKey::SyncGroup,
                sync,
                json!({ "GroupId": group, "GenerationId": generation, "MemberId": "$member" }),
            );
        }
        pair.request(
            ApiKey::SyncGroup,
            sync,
            json!({ "GroupId": group, "GenerationId": "$generation", "MemberId": "nobody" }),
        );
        pair.request(ApiKey::SyncGroup, 5, json!({ "GroupId": group, "GenerationId": "$generation", "MemberId": "$member", "ProtocolType": "other", "ProtocolName": "range" }));
        pair.request(ApiKey::SyncGroup, 5, json!({ "GroupId": group, "GenerationId": "$generation", "MemberId": "$member", "ProtocolType": "consumer", "ProtocolName": "other" }));
        // Invalid JoinGroup requests.
        pair.request(
            ApiKey::JoinGroup,
            version,
            join(&group, "nobody", None, range()),
        );
        pair.request(
            ApiKey::JoinGroup,
            version,
            join(&group, "", None, json!([])),
        );
        pair.request(
            ApiKey::JoinGroup,
            version,
            join(
                &group,
                "",
                None,
                json!([{ "Name": "other", "Metadata": "x" }]),
            ),
        );
        for (field, value) in [
            ("ProtocolType", json!("other")),
            ("ProtocolType", json!("")),
            ("SessionTimeoutMs", json!(1)),
            ("SessionTimeoutMs", json!(10_000_000)),
            ("GroupId", json!("")),
        ] {
            let mut body = join(&group, "", None, range());
            body[field] = value;
            pair.request(ApiKey::JoinGroup, version, body);
        }
        pair.request(
            ApiKey::DescribeGroups,
            version.min(6),
            json!({ "Groups": [group] }),
        );
        let leave = |member: &str| json!({ "GroupId": group, "MemberId": member, "Members": [{ "MemberId": member }] });
        pair.request(ApiKey::LeaveGroup, version.min(5), leave("nobody"));
        pair.request(ApiKey::LeaveGroup, version.min(5), leave("$member"));
        pair.request(ApiKey::LeaveGroup, version.min(5), leave("$member"));
        pair.request(
            ApiKey::DescribeGroups,
            version.min(6),
            json!({ "Groups": [group] }),
        );
    }
}

pub(crate) fn odd_names(pair: &mut BrokerPair) {
    for name in [
        "",
        ".",
        "a b",
        "ä ö",
        "a/b:c",
        "new\nline",
        &"x".repeat(300),
    ] {
        pair.request(ApiKey::DescribeGroups, 6, json!({ "Groups": [name] }));
        pair.request(ApiKey::JoinGroup, 3, join(name, "", None, json!([])));
        pair.request(
            ApiKey::Heartbeat,
            4,
            json!({ "GroupId": name, "GenerationId": 1, "MemberId": "nobody" }),
        );
        pair.request(ApiKey::SyncGroup, 5, json!({ "GroupId": name, "GenerationId": 1, "MemberId": "nobody", "ProtocolType": "consumer", "ProtocolName": "range" }));
        pair.request(
            ApiKey::LeaveGroup,
            5,
            json!({ "GroupId": name, "Members": [{ "MemberId": "nobody" }] }),
        );
        pair.request(
            ApiKey::OffsetFetch,
            9,
            json!({ "Groups": [{ "GroupId": name, "Topics": null }] }),
        );
        pair.request(ApiKey::DeleteGroups, 2, json!({ "GroupsNames": [name] }));
        pair.request(ApiKey::OffsetDelete, 0, json!({ "GroupId": name, "Topics": [{ "Name": "good", "Partitions": [{ "PartitionIndex": 0 }] }] }));
        pair.request(ApiKey::OffsetCommit, 9, json!({ "GroupId": name, "GenerationIdOrMemberEpoch": 1, "MemberId": "nobody", "Topics": [
            { "Name": "good", "Partitions": [{ "PartitionIndex": 0, "CommittedOffset": 1 }] }] }));
    }
}

pub(crate) fn offsets(pair: &mut BrokerPair) {
    pair.create_topic("good", 3, KEEP_RECORDS);
    produce(pair, 9, "good", 0, &batches::plain(&["a", "b", "c"]));
    let long = "m".repeat(5_000);
    for version in supported_versions(ApiKey::OffsetCommit) {
        let group = format!("offsets-{version}");
        let commit = |generation: Value,
                      member: &str,
                      topic: &str,
                      partition: i32,
                      metadata: Value| {
            let id = if topic == "good" {
                "$id:good"
            } else {
                "0000000000000000000000000000abcd"
            };
            json!({ "GroupId": group, "GenerationIdOrMemberEpoch": generation, "MemberId": member, "Topics": [{ "Name": topic, "TopicId": id,
                "Partitions": [{ "PartitionIndex": partition, "CommittedOffset": 2, "CommittedLeaderEpoch": 0, "CommittedMetadata": metadata }] }] })
        };
        let api = ApiKey::OffsetCommit;
        pair.request(
            api,
            version,
            commit(json!(-1), "", "good", 0, json!("by hand")),
        );
        pair.request(api, version, commit(json!(-1), "", "good", 1, json!(null)));
        pair.request(api, version, commit(json!(-1), "", "good", 1, json!(long)));
        pair.request(api, version, commit(json!(-1), "", "good", 9, json!("")));
        pair.request(api, version, commit(json!(-1), "", "missing", 0, json!("")));
        pair.request(
            api,
            version,
            commit(json!(5), "nobody", "good", 0, json!("")),
        );
        create_stable_group(pair, &group);
        pair.request(
            api,
            version,
            commit(json!(-1), "", "good", 0, json!("not a member")),
        );
        pair.request(
            api,
            version,
            commit(
                json!("$generation"),
                "$member",
                "good",
                2,
                json!("a member"),
            ),
        );
        pair.request(
            api,
            version,
            commit(json!(77), "$member", "good", 0, json!("")),
        );
        pair.request(
            api,
            version,
            commit(json!("$generation"), "nobody", "good", 0, json!("")),
        );
        pair.request(ApiKey::OffsetDelete, 0, json!({ "GroupId": group, "Topics": [{ "Name": "good", "Partitions": [{ "PartitionIndex": 0 }, { "PartitionIndex": 9 }] }] }));
        for delete in supported_versions(ApiKey::DeleteGroups) {
            pair.request(
                ApiKey::DeleteGroups,
                delete,
                json!({ "GroupsNames": [group, "offsets-nobody"] }),
            );
        }
    }
    for version in supported_versions(ApiKey::OffsetFetch) {
        let one =
            json!([{ "Name": "good", "TopicId": "$id:good", "PartitionIndexes": [0, 1, 2, 9] }]);
        let missing = json!([{ "Name": "missing", "TopicId": "0000000000000000000000000000abcd", "PartitionIndexes": [0] }]);
        for (group, topics) in [
            ("offsets-2", &one),
            ("offsets-2", &missing),
            ("offsets-nobody", &one),
            ("offsets-2", &json!([])),
            ("offsets-2", &Value::Null),
            ("offsets-nobody", &Value::Null),
        ] {
            if version >= 2 || !topics.is_null() {
                pair.request(
                    ApiKey::OffsetFetch,
                    version,
                    offset_fetch_body(version, group, topics),
                );
            }
        }
        if version >= 9 {
            for (member, epoch) in [("nobody", 1), ("nobody", -1), ("", 5)] {
                pair.request(ApiKey::OffsetFetch, version, json!({ "Groups": [{ "GroupId": "offsets-2", "MemberId": member, "MemberEpoch": epoch, "Topics": one }] }));
            }
        }
    }
}

/// Offsets of a topic that a member subscribes to are not deleted; those of another topic are, as
/// requested.
pub(crate) fn deleted_offsets(pair: &mut BrokerPair) {
    let group = "offsets-deleted";
    pair.create_topic("good", 3, KEEP_RECORDS);
    pair.create_topic("unread", 2, KEEP_RECORDS);
    create_stable_group(pair, group);
    let commit = |pair: &mut BrokerPair| {
        let one = |name: &str| json!({ "Name": name, "Partitions": [{ "PartitionIndex": 0, "CommittedOffset": 1, "CommittedMetadata": "" }, { "PartitionIndex": 1, "CommittedOffset": 1, "CommittedMetadata": "" }] });
        pair.request(ApiKey::OffsetCommit, 8, json!({ "GroupId": group, "GenerationIdOrMemberEpoch": "$generation", "MemberId": "$member", "Topics": [one("good"), one("unread")] }));
    };
    let delete = |pair: &mut BrokerPair| {
        let one = |name: &str| json!({ "Name": name, "Partitions": [{ "PartitionIndex": 0 }, { "PartitionIndex": 9 }] });
        pair.request(
            ApiKey::OffsetDelete,
            0,
            json!({ "GroupId": group, "Topics": [one("good"), one("unread"), one("missing")] }),
        );
        pair.request(
            ApiKey::OffsetFetch,
            8,
            json!({ "Groups": [{ "GroupId": group, "Topics": null }] }),
        );
    };
    commit(pair);
    delete(pair);
    pair.request(
        ApiKey::LeaveGroup,
        5,
        json!({ "GroupId": group, "Members": [{ "MemberId": "$member" }] }),
    );
    delete(pair);
    // For a member with another protocol type, the broker does not know the subscribed topics.
    let other = "offsets-deleted-other";
    let mut connect_member = join(other, "", None, json!([{ "Name": "any", "Metadata": "x" }]));
    connect_member["ProtocolType"] = json!("connect");
    let joined = pair.request(ApiKey::JoinGroup, 3, connect_member);
    pair.remember("connector", &joined, "/MemberId");
    pair.request(ApiKey::OffsetDelete, 0, json!({ "GroupId": other, "Topics": [{ "Name": "good", "Partitions": [{ "PartitionIndex": 0 }] }] }));
    pair.request(
        ApiKey::LeaveGroup,
        5,
        json!({ "GroupId": other, "Members": [{ "MemberId": "$connector" }] }),
    );
    pair.request(ApiKey::OffsetDelete, 0, json!({ "GroupId": other, "Topics": [{ "Name": "good", "Partitions": [{ "PartitionIndex": 0 }] }] }));
}

pub(crate) fn listed(pair: &mut BrokerPair) {
    create_stable_group(pair, "listed");
    for version in supported_versions(ApiKey::ListGroups) {
        pair.request(ApiKey::ListGroups, version, json!({}));
        for states in [
            json!(["Stable"]),
            json!(["stable"]),
            json!(["Empty", "Stable"]),
            json!(["Nonsense"]),
        ] {
            pair.request(
                ApiKey::ListGroups,
                version,
                json!({ "StatesFilter": states }),
            );
        }
        for types in [
            json!(["classic"]),
            json!(["Classic"]),
            json!(["consumer"]),
            json!(["nonsense"]),
        ] {
            pair.request(ApiKey::ListGroups, version, json!({ "TypesFilter": types }));
        }
    }
    for version in supported_versions(ApiKey::DescribeGroups) {
        pair.request(ApiKey::DescribeGroups, version, json!({ "Groups": ["listed", "listed-nobody", "listed"], "IncludeAuthorizedOperations": true }));
        pair.request(ApiKey::DescribeGroups, version, json!({ "Groups": [] }));
    }
}

pub(crate) fn fixed_members(pair: &mut BrokerPair) {
    for version in 5..=9 {
        let group = format!("fixed-{version}");
        let first = pair.request(
            ApiKey::JoinGroup,
            version,
            join(&group, "", Some("one"), range()),
        );
        pair.remember("old", &first, "/MemberId");
        pair.request(ApiKey::SyncGroup, 5, json!({ "GroupId": group, "GenerationId": 1, "MemberId": "$old", "GroupInstanceId": "one", "ProtocolType": "consumer", "ProtocolName": "range",
            "Assignments": [{ "MemberId": "$old", "Assignment": "work" }] }));
        let second = pair.request(
            ApiKey::JoinGroup,
            version,
            join(&group, "", Some("one"), range()),
        );
        pair.remember("new", &second, "/MemberId");
        for member in ["$old", "$new", "nobody"] {
            pair.request(ApiKey::Heartbeat, 4, json!({ "GroupId": group, "GenerationId": 1, "MemberId": member, "GroupInstanceId": "one" }));
            pair.request(ApiKey::OffsetCommit, 9, json!({ "GroupId": group, "GenerationIdOrMemberEpoch": 1, "MemberId": member, "GroupInstanceId": "one", "Topics": [] }));
            pair.request(ApiKey::SyncGroup, 5, json!({ "GroupId": group, "GenerationId": 1, "MemberId": member, "GroupInstanceId": "one", "ProtocolType": "consumer", "ProtocolName": "range" }));
        }
        pair.request(ApiKey::Heartbeat, 4, json!({ "GroupId": group, "GenerationId": 1, "MemberId": "$new", "GroupInstanceId": "two" }));
        pair.request(ApiKey::LeaveGroup, 5, json!({ "GroupId": group, "Members": [{ "MemberId": "$old", "GroupInstanceId": "one" }, { "MemberId": "", "GroupInstanceId": "two" }] }));
        pair.request(
            ApiKey::LeaveGroup,
            5,
            json!({ "GroupId": group, "Members": [{ "MemberId": "", "GroupInstanceId": "one" }] }),
        );
        pair.request(ApiKey::DescribeGroups, 6, json!({ "Groups": [group] }));
    }
}

pub(crate) fn rebalanced(pair: &mut BrokerPair) {
    let group = "rebalanced";
    create_stable_group(pair, group);
    let heartbeat = |generation: Value| json!({ "GroupId": group, "GenerationId": generation, "MemberId": "$member" });
    pair.on_connection("other")
        .send(ApiKey::JoinGroup, 3, join(group, "", None, range()));
    // The first member learns about the other one from its next heartbeat, and joins again.
    pair.wait_until(ApiKey::Heartbeat, 4, heartbeat(json!(1)), |response| {
        response["ErrorCode"] == 27
    });
    pair.request(ApiKey::Heartbeat, 4, heartbeat(json!(1)));
    pair.request(ApiKey::OffsetCommit, 9, json!({ "GroupId": group, "GenerationIdOrMemberEpoch": 1, "MemberId": "$member", "Topics": [] }));
    // The response of the second member is read first, so that its id is known when the other
    // response is compared.
    pair.send(ApiKey::JoinGroup, 3, join(group, "$member", None, range()));
    let other = pair.on_connection("other").receive(ApiKey::JoinGroup, 3);
    pair.receive(ApiKey::JoinGroup, 3);
    pair.remember("other", &other, "/MemberId");
    pair.request(ApiKey::DescribeGroups, 6, json!({ "Groups": [group] }));
    pair.request(ApiKey::DeleteGroups, 2, json!({ "GroupsNames": [group] }));
    // The second member waits for the assignment of the group's leader.
    pair.on_connection("other").send(
        ApiKey::SyncGroup,
        3,
        json!({ "GroupId": group, "GenerationId": 2, "MemberId": "$other" }),
    );
    pair.request(ApiKey::SyncGroup, 3, json!({ "GroupId": group, "GenerationId": 2, "MemberId": "$member", "Assignments": [
        { "MemberId": "$member", "Assignment": "half" }, { "MemberId": "$other", "Assignment": "other half" }] }));
    pair.on_connection("other").receive(ApiKey::SyncGroup, 3);
    pair.request(ApiKey::DescribeGroups, 6, json!({ "Groups": [group] }));
    pair.request(
        ApiKey::JoinGroup,
        3,
        join(
            group,
            "",
            None,
            json!([{ "Name": "other", "Metadata": "x" }]),
        ),
    );
    pair.request(ApiKey::LeaveGroup, 5, json!({ "GroupId": group, "Members": [{ "MemberId": "$member" }, { "MemberId": "$other" }, { "MemberId": "nobody" }] }));
    pair.request(ApiKey::DescribeGroups, 6, json!({ "Groups": [group] }));
}

pub(crate) fn silent_members(pair: &mut BrokerPair) {
    let group = "silent";
    let mut short_session = join(group, "", None, range());
    short_session["SessionTimeoutMs"] = json!(500);
    let joined = pair.request(ApiKey::JoinGroup, 3, short_session);
    pair.remember("member", &joined, "/MemberId");
    // The member sends no heartbeat.
    let groups = json!({ "Groups": [group] });
    pair.wait_until(ApiKey::DescribeGroups, 5, groups.clone(), |response| {
        response.pointer("/Groups/0/GroupState") == Some(&json!("Empty"))
    });
    pair.request(ApiKey::DescribeGroups, 6, groups);
    pair.request(
        ApiKey::Heartbeat,
        4,
        json!({ "GroupId": group, "GenerationId": 1, "MemberId": "$member" }),
    );
    pair.request(
        ApiKey::SyncGroup,
        3,
        json!({ "GroupId": group, "GenerationId": 1, "MemberId": "$member" }),
    );
}

/// Before version 8, a request has a single group.
fn offset_fetch_body(version: i16, group: &str, topics: &Value) -> Value {
    if version >= 8 {
        return json!({ "Groups": [{ "GroupId": group, "Topics": topics }] });
    }
    let mut topics = topics.clone();
    for topic in topics.as_array_mut().into_iter().flatten() {
        topic.as_object_mut().expect("a topic").remove("TopicId");
    }
    json!({ "GroupId": group, "Topics": topics })
}
