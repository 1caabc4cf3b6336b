//! The log directory as the target of replicas, also while it is cordoned.

use ottla_protocol::api::ApiKey;
use serde_json::json;

use super::configs::{BROKER, DELETE, SET, alter};
use crate::compat::differential::broker_pair::BrokerPair;

const KEY: &str = "cordoned.log.dirs";

fn move_replicas(pair: &mut BrokerPair, topic: &str) {
    for path in ["$directory", "/elsewhere"] {
        let topics = json!([{ "Name": topic, "Partitions": [0, 1] }, { "Name": "missing", "Partitions": [0] }]);
        pair.request_in_all_versions(
            ApiKey::AlterReplicaLogDirs,
            json!({ "Dirs": [{ "Path": path, "Topics": topics }] }),
        );
    }
}

fn set(pair: &mut BrokerPair, value: Option<&str>) {
    alter(
        pair,
        1,
        BROKER,
        "1",
        &[(KEY, value.map_or(DELETE, |_| SET), value)],
    );
    // Kafka's controller learns of it with a heartbeat.
    let topics = json!([{ "Name": "cordon-probe", "NumPartitions": 1, "ReplicationFactor": 1 }]);
    let probe = json!({ "Topics": topics, "validateOnly": true, "timeoutMs": 10_000 });
    pair.request_until(ApiKey::CreateTopics, 4, &probe, |it| {
        (it["Topics"][0]["ErrorCode"] == 0) == value.is_none()
    });
    pair.request(ApiKey::DescribeLogDirs, 5, json!({ "Topics": [] }));
}

pub(crate) fn cordoned(pair: &mut BrokerPair) {
    let topic = "cordoned";
    pair.create_topic(topic, 1, &[]);
    let described = pair.request(ApiKey::DescribeLogDirs, 5, json!({ "Topics": [] }));
    pair.remember("directory", &described, "/Results/0/LogDir");
    move_replicas(pair, topic);
    alter(pair, 1, BROKER, "1", &[(KEY, SET, Some("/elsewhere"))]);
    alter(pair, 1, BROKER, "", &[(KEY, SET, Some("*"))]);
    for value in ["$directory", "*"] {
        set(pair, Some(value));
        move_replicas(pair, topic);
        for assignments in [json!(null), json!([{ "BrokerIds": [1] }])] {
            let topics = json!([{ "Name": topic, "Count": 2, "Assignments": assignments }]);
            pair.request(
                ApiKey::CreatePartitions,
                3,
                json!({ "Topics": topics, "TimeoutMs": 10_000 }),
            );
        }
        set(pair, None);
    }
}
