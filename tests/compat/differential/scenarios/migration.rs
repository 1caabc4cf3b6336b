//! Groups that change between the classic and the consumer protocol.

use ottla_protocol::api::ApiKey;
use serde_json::{Value, json};

use super::consumer_groups::{beat, commit, describe, enter, owning, stay, with};
use crate::compat::differential::broker_pair::{BrokerPair, supported_versions};
use crate::compat::differential::codec::hex;

/// Partitions of a topic in the embedded protocol of consumers.
fn partitions(topic: &str, numbers: &[i32]) -> String {
    let numbers: String = numbers
        .iter()
        .map(|number| format!("{number:08x}"))
        .collect();
    format!("{}{:08x}{numbers}", one_topic(topic), numbers.len() / 8)
}

fn one_topic(topic: &str) -> String {
    format!("00000001{:04x}{}", topic.len(), hex(topic.as_bytes()))
}

/// A JoinGroup of a consumer that subscribes to the group's topic, and still has these partitions.
fn join(group: &str, member: &str, owned: &[i32]) -> Value {
    let metadata = format!(
        "hex:0001{}ffffffff{}",
        one_topic(group),
        partitions(group, owned)
    );
    json!({ "GroupId": group, "SessionTimeoutMs": 30_000, "RebalanceTimeoutMs": 30_000, "MemberId": member,
            "ProtocolType": "consumer", "Protocols": [{ "Name": "sticky", "Metadata": metadata }] })
}

/// The classic member `$old`, in a generation. It is static, so `range` gives it the first partitions.
fn old(group: &str, generation: i32) -> Value {
    json!({ "GroupId": group, "GenerationId": generation, "MemberId": "$old", "GroupInstanceId": "one" })
}

/// A stable classic group whose one member has both partitions.
fn create_classic_group(pair: &mut BrokerPair, group: &str, user_data: &str) {
    pair.create_topic(group, 2, &[]);
    let joined = pair.request(
        ApiKey::JoinGroup,
        9,
        with(&join(group, "", &[]), json!({ "GroupInstanceId": "one" })),
    );
    pair.remember("old", &joined, "/MemberId");
    let assignment = format!("hex:0001{}{user_data}", partitions(group, &[0, 1]));
    let assignments = json!({ "Assignments": [{ "MemberId": "$old", "Assignment": assignment }] });
    pair.request(ApiKey::SyncGroup, 3, with(&old(group, 1), assignments));
}

fn leave(pair: &mut BrokerPair, group: &str) {
    pair.request(
        ApiKey::LeaveGroup,
        5,
        json!({ "GroupId": group, "Members": [{ "GroupInstanceId": "one" }] }),
    );
}

pub(crate) fn there_and_back(pair: &mut BrokerPair) {
    let group = "migrates";
    create_classic_group(pair, group, "ffffffff");
    beat(pair, enter(group, "new"));
    describe(pair, group);
    for (owned, generation) in [(&[0, 1][..], 1), (&[0], 2)] {
        pair.request_in_all_versions(ApiKey::Heartbeat, old(group, 1));
        let rejoin = with(
            &join(group, "$old", owned),
            json!({ "GroupInstanceId": "one" }),
        );
        pair.request_in_all_versions(ApiKey::JoinGroup, rejoin);
        let protocol = json!({ "ProtocolType": "consumer", "ProtocolName": "sticky" });
        pair.request_in_all_versions(ApiKey::SyncGroup, with(&old(group, generation), protocol));
        beat(pair, stay(group, "new", 2));
        describe(pair, group);
    }
    for fields in [
        json!({}),
        json!({ "GenerationId": 1 }),
        json!({ "MemberId": "other" }),
        json!({ "GroupInstanceId": "two" }),
        json!({ "MemberId": "new", "GroupInstanceId": null }),
    ] {
        pair.request(ApiKey::Heartbeat, 4, with(&old(group, 2), fields.clone()));
        pair.request(ApiKey::SyncGroup, 3, with(&old(group, 2), fields));
    }
    let other = json!({ "ProtocolType": "consumer", "ProtocolName": "other" });
    pair.request(ApiKey::SyncGroup, 5, with(&old(group, 2), other));
    for version in supported_versions(ApiKey::OffsetCommit) {
        for (generation, partition) in [(2, 0), (1, 0), (1, 1), (3, 0)] {
            commit(pair, version, (group, "$old", generation), partition);
        }
    }
    for fields in [
        json!({}),
        json!({ "ProtocolType": "connect" }),
        json!({ "Protocols": [{ "Name": "other", "Metadata": "" }] }),
        json!({ "MemberId": "broken", "Protocols": [{ "Name": "sticky", "Metadata": "x" }] }),
        json!({ "MemberId": "other", "GroupInstanceId": "one" }),
        json!({ "MemberId": "other", "GroupInstanceId": "two" }),
    ] {
        pair.request(ApiKey::JoinGroup, 9, with(&join(group, "", &[]), fields));
    }
    beat(pair, owning(group, "new", -1, &[]));
    describe(pair, group);
    pair.request(ApiKey::DescribeGroups, 6, json!({ "Groups": [group] }));
    pair.request(ApiKey::Heartbeat, 4, old(group, 2));
    pair.request(
        ApiKey::JoinGroup,
        9,
        with(
            &join(group, "$old", &[0]),
            json!({ "GroupInstanceId": "one" }),
        ),
    );
    leave(pair, group);
}

/// A static member restarts with the other protocol, twice.
pub(crate) fn by_replacement(pair: &mut BrokerPair) {
    let group = "migrates-in-place";
    create_classic_group(pair, group, "ffffffff");
    beat(
        pair,
        with(
            &enter(group, "new"),
            json!({ "InstanceId": "one", "ServerAssignor": null }),
        ),
    );
    describe(pair, group);
    pair.request(ApiKey::Heartbeat, 4, old(group, 1));
    let joined = pair.request(
        ApiKey::JoinGroup,
        9,
        with(&join(group, "", &[]), json!({ "GroupInstanceId": "one" })),
    );
    pair.remember("old", &joined, "/MemberId");
    pair.request(ApiKey::SyncGroup, 3, old(group, 1));
    pair.request(ApiKey::DescribeGroups, 6, json!({ "Groups": [group] }));
    beat(pair, stay(group, "new", 1));
    leave(pair, group);
}

/// A group with members and an assignor of its own stays classic; an empty one changes both ways.
pub(crate) fn only_when_empty(pair: &mut BrokerPair) {
    let group = "stays-classic";
    create_classic_group(pair, group, "00000001ff");
    beat(pair, enter(group, "new"));
    pair.request(ApiKey::Heartbeat, 4, old(group, 1));
    leave(pair, group);
    beat(pair, enter(group, "new"));
    beat(pair, stay(group, "new", -1));
    pair.request(ApiKey::JoinGroup, 9, join(group, "known", &[]));
    pair.request(
        ApiKey::JoinGroup,
        9,
        with(&join(group, "", &[]), json!({ "GroupInstanceId": "one" })),
    );
    describe(pair, group);
    leave(pair, group);
}
