//! Reassignments, preferred leaders, voters of the metadata partition, and unregistering brokers.
//! There is a single broker, so most requests are rejected or change nothing.

use ottla_protocol::api::ApiKey;
use serde_json::{Value, json};

use crate::compat::differential::broker_pair::{BrokerPair, supported_versions};

const NOBODY: &str = "0000000000000000000000000000abcd";
const NIL: &str = "00000000000000000000000000000000";

pub(crate) fn reassigned(pair: &mut BrokerPair) {
    pair.create_topic("placed", 2, &[]);
    let api = ApiKey::AlterPartitionReassignments;
    let body = |topic: &str, partition: i32, replicas: Value| {
        json!({ "TimeoutMs": 10_000, "Topics": [{ "Name": topic,
            "Partitions": [{ "PartitionIndex": partition, "Replicas": replicas }] }] })
    };
    for version in supported_versions(api) {
        for replicas in [
            json!([1]),
            json!(null),
            json!([]),
            json!([7]),
            json!([1, 1]),
            json!([-1]),
            json!([1, 7]),
        ] {
            pair.request(api, version, body("placed", 0, replicas));
        }
        pair.request(api, version, body("placed", 9, json!([1])));
        pair.request(api, version, body("placed-not-there", 0, json!([1])));
        pair.request(api, version, body("placed-not-there", 0, json!(null)));
        pair.request(api, version, json!({ "TimeoutMs": 10_000, "Topics": [] }));
    }
    pair.request(
        api,
        1,
        json!({ "TimeoutMs": 10_000, "AllowReplicationFactorChange": false, "Topics": [{ "Name": "placed",
            "Partitions": [{ "PartitionIndex": 0, "Replicas": [1] }, { "PartitionIndex": 1, "Replicas": [1, 7] }] }] }),
    );
    let list = json!({ "Topics": [{ "Name": "placed", "PartitionIndexes": [0, 1] }] });
    pair.request(ApiKey::ListPartitionReassignments, 0, list);
}

pub(crate) fn elections(pair: &mut BrokerPair) {
    pair.create_topic("elected", 2, &[]);
    pair.wait_for_leaders("elected", 2);
    let named =
        |name: &str, partitions: Value| json!([{ "Topic": name, "Partitions": partitions }]);
    for version in supported_versions(ApiKey::ElectLeaders) {
        for topics in [
            named("elected", json!([0, 1])),
            named("elected", json!([9])),
            named("elected-not-there", json!([0])),
            json!([]),
        ] {
            let request = json!({ "TopicPartitions": topics, "TimeoutMs": 10_000 });
            pair.request(ApiKey::ElectLeaders, version, request);
        }
        if version >= 1 {
            let unclean = json!({ "ElectionType": 1, "TimeoutMs": 10_000,
                "TopicPartitions": named("elected", json!([0])) });
            pair.request(ApiKey::ElectLeaders, version, unclean);
        }
    }
}

pub(crate) fn described(pair: &mut BrokerPair) {
    let of = |name: &str, partitions: &[i32]| {
        let partition = |number: &i32| json!({ "PartitionIndex": number });
        let partitions: Vec<Value> = partitions.iter().map(partition).collect();
        json!({ "TopicName": name, "Partitions": partitions })
    };
    for version in supported_versions(ApiKey::DescribeQuorum) {
        for topics in [
            json!([of("__cluster_metadata", &[0])]),
            json!([of("__cluster_metadata", &[1])]),
            json!([of("__cluster_metadata", &[0, 0])]),
            json!([of("__cluster_metadata", &[0]), of("other", &[0])]),
            json!([of("other", &[0])]),
            json!([]),
        ] {
            pair.request(ApiKey::DescribeQuorum, version, json!({ "Topics": topics }));
        }
    }
}

pub(crate) fn rejected(pair: &mut BrokerPair) {
    for broker in [7, -1] {
        pair.request(ApiKey::UnregisterBroker, 0, json!({ "BrokerId": broker }));
    }
    for controller in [1, 7, -1] {
        pair.request(
            ApiKey::UnregisterController,
            0,
            json!({ "ControllerId": controller }),
        );
    }
    for version in supported_versions(ApiKey::AddRaftVoter) {
        for (cluster, voter, directory) in [
            (json!("another"), 1, NOBODY),
            (json!(null), -1, NOBODY),
            (json!(null), 7, NIL),
        ] {
            pair.request(
                ApiKey::AddRaftVoter,
                version,
                json!({ "ClusterId": cluster, "TimeoutMs": 5_000, "VoterId": voter, "VoterDirectoryId": directory,
                    "Listeners": [{ "Name": "CONTROLLER", "Host": "localhost", "Port": 9 }] }),
            );
        }
    }
    for (cluster, voter, directory) in [
        (json!("another"), 1, NOBODY),
        (json!(null), -1, NOBODY),
        (json!(null), 7, NIL),
        (json!(null), 7, NOBODY),
        (json!(null), 1, NOBODY),
    ] {
        pair.request(
            ApiKey::RemoveRaftVoter,
            0,
            json!({ "ClusterId": cluster, "VoterId": voter, "VoterDirectoryId": directory }),
        );
    }
}
