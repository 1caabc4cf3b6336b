//! Topics are created, altered and deleted.

use ottla_protocol::api::ApiKey;
use serde_json::{Value, json};

use crate::compat::differential::broker_pair::{BrokerPair, supported_versions};

fn create(pair: &mut BrokerPair, version: i16, topics: Value) {
    pair.request(
        ApiKey::CreateTopics,
        version,
        json!({ "Topics": topics, "timeoutMs": 10_000 }),
    );
}

pub(crate) fn created(pair: &mut BrokerPair) {
    for version in supported_versions(ApiKey::CreateTopics) {
        let name = |what: &str| format!("created-{what}-{version}");
        create(
            pair,
            version,
            json!([
                { "Name": name("plain"), "NumPartitions": 2, "ReplicationFactor": 1 },
                { "Name": name("configured"), "NumPartitions": 1, "ReplicationFactor": 1,
                  "Configs": [{ "Name": "retention.ms", "Value": "1000" }, { "Name": "cleanup.policy", "Value": "compact,delete" }] },
                { "Name": name("assigned"), "NumPartitions": -1, "ReplicationFactor": -1,
                  "Assignments": [{ "PartitionIndex": 0, "BrokerIds": [1] }, { "PartitionIndex": 1, "BrokerIds": [1] }] },
            ]),
        );
        if version >= 4 {
            create(
                pair,
                version,
                json!([{ "Name": name("defaults"), "NumPartitions": -1, "ReplicationFactor": -1 }]),
            );
        }
        pair.wait_for_leaders(&name("plain"), 2);
        pair.wait_for_leaders(&name("assigned"), 2);
        create(
            pair,
            version,
            json!([{ "Name": name("plain"), "NumPartitions": 2, "ReplicationFactor": 1 }]),
        );
        pair.request(ApiKey::CreateTopics, version, json!({ "Topics": [{ "Name": name("checked"), "NumPartitions": 3, "ReplicationFactor": 1 }], "validateOnly": true }));
        pair.request(ApiKey::CreateTopics, version, json!({ "Topics": [{ "Name": name("plain"), "NumPartitions": 3, "ReplicationFactor": 1 }], "validateOnly": true }));
        pair.request(ApiKey::Metadata, 12, json!({ "Topics": [{ "Name": name("checked") }, { "Name": name("plain") }, { "Name": name("assigned") }], "AllowAutoTopicCreation": false }));
    }
    create(pair, 7, json!([]));
}

pub(crate) fn rejected(pair: &mut BrokerPair) {
    pair.create_topic("refused.dots_and", 1, &[]);
    for version in supported_versions(ApiKey::CreateTopics) {
        let one = |name: &str| json!({ "Name": name, "NumPartitions": 1, "ReplicationFactor": 1 });
        for name in [
            "",
            ".",
            "..",
            "a b",
            "ä",
            "a/b",
            "refused_dots.and",
            "refused.dots.and",
            &"x".repeat(249),
            &"x".repeat(250),
        ] {
            pair.request(
                ApiKey::CreateTopics,
                version,
                json!({ "Topics": [one(name)], "validateOnly": true }),
            );
        }
        create(
            pair,
            version,
            json!([one("twice"), one("twice"), one("not valid")]),
        );
        for (partitions, factor) in [
            (0, 1),
            (-2, 1),
            (1, 0),
            (1, 2),
            (1, -2),
            (-1, 1),
            (1, -1),
            (2_000_000, 1),
        ] {
            let topic = json!({ "Name": "refused-counts", "NumPartitions": partitions, "ReplicationFactor": factor });
            pair.request(
                ApiKey::CreateTopics,
                version,
                json!({ "Topics": [topic], "validateOnly": true }),
            );
        }
        for assignments in [
            json!([{ "PartitionIndex": 1, "BrokerIds": [1] }]),
            json!([{ "PartitionIndex": 0, "BrokerIds": [] }]),
            json!([{ "PartitionIndex": 0, "BrokerIds": [7] }]),
            json!([{ "PartitionIndex": 0, "BrokerIds": [1, 1] }]),
            json!([{ "PartitionIndex": 0, "BrokerIds": [1, 7] }]),
            json!([{ "PartitionIndex": -1, "BrokerIds": [1] }]),
            json!([{ "PartitionIndex": 0, "BrokerIds": [1] }, { "PartitionIndex": 0, "BrokerIds": [1] }]),
            json!([{ "PartitionIndex": 0, "BrokerIds": [1] }, { "PartitionIndex": 2, "BrokerIds": [1] }]),
        ] {
            let topic = json!({ "Name": "refused-assignment", "NumPartitions": -1, "ReplicationFactor": -1, "Assignments": assignments });
            pair.request(
                ApiKey::CreateTopics,
                version,
                json!({ "Topics": [topic], "validateOnly": true }),
            );
            let topic = json!({ "Name": "refused-assignment", "NumPartitions": 1, "ReplicationFactor": 1, "Assignments": assignments });
            pair.request(
                ApiKey::CreateTopics,
                version,
                json!({ "Topics": [topic], "validateOnly": true }),
            );
        }
    }
    for (name, value) in CONFIGS {
        let topic = json!({ "Name": "refused-configs", "NumPartitions": 1, "ReplicationFactor": 1, "Configs": [{ "Name": name, "Value": value }] });
        pair.request(
            ApiKey::CreateTopics,
            7,
            json!({ "Topics": [topic], "validateOnly": true }),
        );
    }
    let twice =
        json!([{ "Name": "retention.ms", "Value": "1" }, { "Name": "retention.ms", "Value": "2" }]);
    let topic = json!({ "Name": "refused-twice", "NumPartitions": 1, "ReplicationFactor": 1, "Configs": twice });
    pair.request(
        ApiKey::CreateTopics,
        7,
        json!({ "Topics": [topic], "validateOnly": true }),
    );
    let topic = json!({ "Name": "refused-null", "NumPartitions": 1, "ReplicationFactor": 1, "Configs": [{ "Name": "retention.ms", "Value": null }] });
    pair.request(
        ApiKey::CreateTopics,
        7,
        json!({ "Topics": [topic], "validateOnly": true }),
    );
}

/// Topic configs with values at and beyond the limits.
pub(crate) const CONFIGS: &[(&str, &str)] = &[
    ("no.such.config", "1"),
    ("", "1"),
    ("retention.ms", "-1"),
    ("retention.ms", "-2"),
    ("retention.ms", "abc"),
    ("retention.ms", ""),
    ("retention.ms", " 10 "),
    ("retention.ms", "9223372036854775808"),
    ("retention.bytes", "-5"),
    ("segment.bytes", "1048575"),
    ("segment.bytes", "1048576"),
    ("segment.bytes", "2147483648"),
    ("segment.ms", "0"),
    ("segment.index.bytes", "3"),
    ("cleanup.policy", "nothing"),
    ("cleanup.policy", ""),
    ("cleanup.policy", "compact, delete"),
    ("cleanup.policy", "delete,delete"),
    ("cleanup.policy", "COMPACT"),
    ("compression.type", "gzip"),
    ("compression.type", "brotli"),
    ("compression.type", "ZSTD"),
    ("compression.gzip.level", "0"),
    ("compression.gzip.level", "10"),
    ("compression.zstd.level", "23"),
    ("compression.lz4.level", "0"),
    ("message.timestamp.type", "LogAppendTime"),
    ("message.timestamp.type", "Yesterday"),
    ("min.cleanable.dirty.ratio", "1.5"),
    ("min.cleanable.dirty.ratio", "0.5"),
    ("min.insync.replicas", "0"),
    ("min.insync.replicas", "3"),
    ("max.message.bytes", "-1"),
    ("max.message.bytes", "0"),
    ("unclean.leader.election.enable", "true"),
    ("unclean.leader.election.enable", "yes"),
    ("preallocate", "TRUE"),
    ("flush.messages", "0"),
    ("flush.ms", "-1"),
    ("file.delete.delay.ms", "-1"),
    ("delete.retention.ms", "-1"),
    ("min.compaction.lag.ms", "-1"),
    ("max.compaction.lag.ms", "0"),
    ("index.interval.bytes", "-1"),
    ("local.retention.ms", "-3"),
    ("local.retention.bytes", "-3"),
    ("remote.storage.enable", "true"),
    ("leader.replication.throttled.replicas", "*"),
    ("leader.replication.throttled.replicas", "0:1"),
    ("follower.replication.throttled.replicas", "nonsense"),
    ("message.timestamp.before.max.ms", "-1"),
    ("message.timestamp.after.max.ms", "-1"),
    ("message.format.version", "3.0"),
];

pub(crate) fn deleted(pair: &mut BrokerPair) {
    for version in supported_versions(ApiKey::DeleteTopics) {
        let topic = format!("deleted-{version}");
        pair.create_topic(&topic, 1, &[]);
        let delete = |pair: &mut BrokerPair, names: &[&str]| {
            let topics: Vec<Value> = names.iter().map(|name| json!({ "Name": name })).collect();
            pair.request(
                ApiKey::DeleteTopics,
                version,
                json!({ "Topics": topics, "TopicNames": names, "TimeoutMs": 10_000 }),
            );
        };
        delete(pair, &["deleted-not-there", &topic, "not valid"]);
        pair.wait_until(
            ApiKey::Metadata,
            12,
            json!({ "Topics": [{ "Name": topic }], "AllowAutoTopicCreation": false }),
            |response| response.pointer("/Topics/0/ErrorCode") == Some(&json!(3)),
        );
        delete(pair, &[&topic]);
        delete(pair, &[]);
        pair.create_topic(&topic, 1, &[]);
        delete(pair, &[&topic, &topic]);
    }
    let api = ApiKey::DeleteTopics;
    pair.create_topic("deleted-by-id", 1, &[]);
    pair.request(api, 6, json!({ "Topics": [{ "TopicId": "0000000000000000000000000000abcd" }], "TimeoutMs": 10_000 }));
    pair.request(api, 6, json!({ "Topics": [{ "TopicId": "00000000000000000000000000000000" }], "TimeoutMs": 10_000 }));
    pair.request(api, 6, json!({ "Topics": [{ "Name": "deleted-by-id", "TopicId": "$id:deleted-by-id" }], "TimeoutMs": 10_000 }));
    pair.request(api, 6, json!({ "Topics": [{ "Name": "deleted-by-id" }, { "TopicId": "$id:deleted-by-id" }], "TimeoutMs": 10_000 }));
}

pub(crate) fn partitions(pair: &mut BrokerPair) {
    for version in supported_versions(ApiKey::CreatePartitions) {
        let topic = format!("grown-{version}");
        pair.create_topic(&topic, 2, &[]);
        for count in [-1, 0, 1, 2, 100_000] {
            pair.request(ApiKey::CreatePartitions, version, json!({ "Topics": [{ "Name": topic, "Count": count, "Assignments": null }], "TimeoutMs": 10_000, "ValidateOnly": true }));
        }
        for assignments in [
            json!([]),
            json!([{ "BrokerIds": [1] }]),
            json!([{ "BrokerIds": [1] }, { "BrokerIds": [1] }]),
            json!([{ "BrokerIds": [7] }]),
            json!([{ "BrokerIds": [] }]),
            json!([{ "BrokerIds": [1, 1] }]),
        ] {
            pair.request(ApiKey::CreatePartitions, version, json!({ "Topics": [{ "Name": topic, "Count": 3, "Assignments": assignments }], "TimeoutMs": 10_000, "ValidateOnly": true }));
        }
        let add =
            |name: &str, count: i32| json!({ "Name": name, "Count": count, "Assignments": null });
        pair.request(ApiKey::CreatePartitions, version, json!({ "Topics": [add("grown-not-there", 3), add("not valid", 3)], "TimeoutMs": 10_000 }));
        pair.request(
            ApiKey::CreatePartitions,
            version,
            json!({ "Topics": [add(&topic, 3), add(&topic, 4)], "TimeoutMs": 10_000 }),
        );
        pair.request(
            ApiKey::CreatePartitions,
            version,
            json!({ "Topics": [add(&topic, 5)], "TimeoutMs": 10_000 }),
        );
        pair.wait_for_leaders(&topic, 5);
        pair.request(
            ApiKey::Metadata,
            12,
            json!({ "Topics": [{ "Name": topic }] }),
        );
    }
}

pub(crate) fn reassignments(pair: &mut BrokerPair) {
    pair.create_topic("reassigned", 2, &[]);
    for topics in [
        json!(null),
        json!([]),
        json!([{ "Name": "reassigned", "PartitionIndexes": [0, 1, 7] }]),
        json!([{ "Name": "reassigned-not-there", "PartitionIndexes": [0] }]),
    ] {
        pair.request(
            ApiKey::ListPartitionReassignments,
            0,
            json!({ "Topics": topics }),
        );
    }
}

/// Requests with a timeout of 0 or less, and their effects.
pub(crate) fn impatient(pair: &mut BrokerPair) {
    let metadata = |pair: &mut BrokerPair, topic: &str| {
        let named = json!({ "Topics": [{ "Name": topic }], "AllowAutoTopicCreation": false });
        pair.request(ApiKey::Metadata, 12, named);
    };
    for timeout in [0, -1] {
        let name = |what: &str| format!("impatient-{what}{timeout}");
        let (new, existing) = (name("new"), name("there"));
        pair.create_topic(&existing, 1, &[]);
        for version in supported_versions(ApiKey::CreateTopics) {
            let topic = json!({ "Name": new, "NumPartitions": 1, "ReplicationFactor": 1 });
            let request = json!({ "Topics": [topic], "timeoutMs": timeout });
            pair.request(ApiKey::CreateTopics, version, request);
        }
        metadata(pair, &new);
        for version in supported_versions(ApiKey::CreatePartitions) {
            let topic = json!({ "Name": existing, "Count": 3, "Assignments": null });
            let request = json!({ "Topics": [topic], "TimeoutMs": timeout });
            pair.request(ApiKey::CreatePartitions, version, request);
        }
        metadata(pair, &existing);
        for version in supported_versions(ApiKey::ElectLeaders) {
            let topic = json!({ "Topic": existing, "Partitions": [0] });
            let request = json!({ "TopicPartitions": [topic], "TimeoutMs": timeout });
            pair.request(ApiKey::ElectLeaders, version, request);
        }
        for version in supported_versions(ApiKey::AlterPartitionReassignments) {
            let partition = json!({ "PartitionIndex": 0, "Replicas": [1] });
            let topic = json!({ "Name": existing, "Partitions": [partition] });
            let request = json!({ "Topics": [topic], "TimeoutMs": timeout });
            pair.request(ApiKey::AlterPartitionReassignments, version, request);
        }
        for version in supported_versions(ApiKey::DeleteRecords) {
            let partition = json!({ "PartitionIndex": 0, "Offset": 0 });
            let topic = json!({ "Name": existing, "Partitions": [partition] });
            let request = json!({ "Topics": [topic], "TimeoutMs": timeout });
            pair.request(ApiKey::DeleteRecords, version, request);
        }
        for version in supported_versions(ApiKey::UpdateFeatures) {
            let request = json!({ "timeoutMs": timeout, "FeatureUpdates": [
                { "Feature": "transaction.version", "MaxVersionLevel": 2, "UpgradeType": 1 }] });
            pair.request(ApiKey::UpdateFeatures, version, request);
        }
        for version in supported_versions(ApiKey::DeleteTopics) {
            let request = match version {
                ..6 => json!({ "TopicNames": [existing], "TimeoutMs": timeout }),
                _ => json!({ "Topics": [{ "Name": existing }], "TimeoutMs": timeout }),
            };
            pair.request(ApiKey::DeleteTopics, version, request);
        }
        metadata(pair, &existing);
    }
}
