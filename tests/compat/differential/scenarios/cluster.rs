//! The descriptions of the broker, the cluster and the topics.

use ottla_protocol::api::ApiKey;
use serde_json::json;

use crate::compat::differential::broker_pair::{BrokerPair, supported_versions};

pub(crate) fn api_versions(pair: &mut BrokerPair) {
    let client = json!({ "ClientSoftwareName": "twin", "ClientSoftwareVersion": "1.0" });
    pair.request_in_all_versions(ApiKey::ApiVersions, client);
    for (name, version) in [
        ("", "1"),
        ("twin", ""),
        ("-twin", "1"),
        ("tw in", "1"),
        ("twin", "1_0"),
        ("twin.", "1"),
    ] {
        let client = json!({ "ClientSoftwareName": name, "ClientSoftwareVersion": version });
        pair.request(ApiKey::ApiVersions, 4, client.clone());
        pair.request(ApiKey::ApiVersions, 0, client);
    }
    for (cluster, node) in [
        (json!("another"), json!(-1)),
        (json!(null), json!(77)),
        (json!("another"), json!(1)),
    ] {
        pair.request(
            ApiKey::ApiVersions,
            5,
            json!({ "ClientSoftwareName": "twin", "ClientSoftwareVersion": "1.0",
            "ClusterId": cluster, "NodeId": node }),
        );
    }
    // A request with an unknown version gets a response in version 0.
    for version in [6, 99] {
        let client = json!({ "ClientSoftwareName": "twin", "ClientSoftwareVersion": "1.0" });
        pair.send_as(ApiKey::ApiVersions, version, Some(0), client);
        pair.receive(ApiKey::ApiVersions, 0);
    }
}

pub(crate) fn cluster(pair: &mut BrokerPair) {
    pair.request_in_all_versions(ApiKey::DescribeCluster, json!({}));
    for version in supported_versions(ApiKey::DescribeCluster) {
        pair.request(
            ApiKey::DescribeCluster,
            version,
            json!({ "IncludeClusterAuthorizedOperations": true, "IncludeFencedBrokers": true }),
        );
    }
    for endpoint in [0, 2, 3, -1] {
        pair.request(
            ApiKey::DescribeCluster,
            1,
            json!({ "EndpointType": endpoint }),
        );
    }
}

pub(crate) fn metadata(pair: &mut BrokerPair) {
    pair.create_topic("metadata-a", 2, &[]);
    pair.create_topic("metadata-b", 1, &[]);
    for version in supported_versions(ApiKey::Metadata) {
        let names = |names: &[&str]| {
            let topics: Vec<_> = names.iter().map(|name| json!({ "Name": name })).collect();
            json!({ "Topics": topics, "AllowAutoTopicCreation": false, "IncludeTopicAuthorizedOperations": true,
                    "IncludeClusterAuthorizedOperations": true })
        };
        pair.request(
            ApiKey::Metadata,
            version,
            names(&["metadata-b", "metadata-a"]),
        );
        pair.request(
            ApiKey::Metadata,
            version,
            names(&["metadata-a", "metadata-a"]),
        );
        pair.request(ApiKey::Metadata, version, names(&[]));
        if version >= 1 {
            pair.request(ApiKey::Metadata, version, json!({ "Topics": null }));
        }
        if version >= 4 {
            pair.request(
                ApiKey::Metadata,
                version,
                names(&["metadata-not-there", "metadata-a"]),
            );
            pair.request(
                ApiKey::Metadata,
                version,
                names(&["", ".", "..", "a b", "ä", &"x".repeat(250)]),
            );
        }
        if version >= 10 {
            pair.request(ApiKey::Metadata, version, json!({ "Topics": [
                { "Name": null, "TopicId": "$id:metadata-a" }, { "Name": null, "TopicId": "0000000000000000000000000000abcd" }] }));
            pair.request(
                ApiKey::Metadata,
                version,
                json!({ "Topics": [{ "Name": null }] }),
            );
            pair.request(
                ApiKey::Metadata,
                version,
                json!({ "Topics": [{ "Name": "metadata-a", "TopicId": "$id:metadata-a" }] }),
            );
            pair.request(ApiKey::Metadata, version, json!({ "Topics": [{ "Name": "metadata-b" }, { "Name": null, "TopicId": "$id:metadata-a" }] }));
        }
    }
    // The request creates the topic. Kafka's first response is that it does not exist yet, Ottla's
    // that it does: both are retried, and not compared.
    let automatic = json!({ "Topics": [{ "Name": "metadata-automatic" }] });
    pair.wait_until(ApiKey::Metadata, 12, automatic, |response| {
        response.pointer("/Topics/0/ErrorCode") == Some(&json!(0))
    });
    pair.wait_for_leaders("metadata-automatic", 1);
    pair.request(
        ApiKey::Metadata,
        12,
        json!({ "Topics": [{ "Name": "not valid" }] }),
    );
    pair.request(
        ApiKey::Metadata,
        9,
        json!({ "Topics": [{ "Name": "__consumer_offsets" }], "AllowAutoTopicCreation": false }),
    );
}

pub(crate) fn topic_partitions(pair: &mut BrokerPair) {
    pair.create_topic("pages-b", 3, &[]);
    pair.create_topic("pages-a", 2, &[]);
    let both = json!([{ "Name": "pages-b" }, { "Name": "pages-a" }]);
    let api = ApiKey::DescribeTopicPartitions;
    pair.request(api, 0, json!({ "Topics": both }));
    for limit in [-1, 0, 1, 2, 3, 4, 5, 6, 5000] {
        pair.request(
            api,
            0,
            json!({ "Topics": both, "ResponsePartitionLimit": limit }),
        );
    }
    for (topic, partition) in [
        ("pages-a", 0),
        ("pages-a", 1),
        ("pages-a", 2),
        ("pages-b", 1),
        ("pages-a", -1),
        ("pages-aa", 0),
        ("pages-c", 0),
        ("", 0),
    ] {
        let cursor = json!({ "TopicName": topic, "PartitionIndex": partition });
        pair.request(api, 0, json!({ "Topics": both, "Cursor": cursor }));
        pair.request(
            api,
            0,
            json!({ "Topics": both, "Cursor": cursor, "ResponsePartitionLimit": 1 }),
        );
    }
    let unknown =
        json!([{ "Name": "pages-not-there" }, { "Name": "pages-a" }, { "Name": "pages-b" }]);
    pair.request(api, 0, json!({ "Topics": unknown }));
    pair.request(
        api,
        0,
        json!({ "Topics": [{ "Name": "pages-a" }, { "Name": "pages-a" }] }),
    );
}

pub(crate) fn log_dirs(pair: &mut BrokerPair) {
    pair.create_topic("log-dirs", 2, &[]);
    let both = json!({ "Topics": [{ "Topic": "log-dirs", "Partitions": [0, 1] }] });
    pair.wait_until(ApiKey::DescribeLogDirs, 4, both, |response| {
        let partitions = response.pointer("/Results/0/Topics/0/Partitions");
        partitions
            .and_then(serde_json::Value::as_array)
            .is_some_and(|list| list.len() == 2)
    });
    for version in supported_versions(ApiKey::DescribeLogDirs) {
        for topics in [
            json!([{ "Topic": "log-dirs", "Partitions": [0, 1] }]),
            json!([{ "Topic": "log-dirs", "Partitions": [1] }]),
            json!([{ "Topic": "log-dirs", "Partitions": [] }]),
            json!([{ "Topic": "log-dirs", "Partitions": [0, 9, -1] }, { "Topic": "log-dirs-not-there", "Partitions": [0] }]),
            json!([]),
        ] {
            pair.request(
                ApiKey::DescribeLogDirs,
                version,
                json!({ "Topics": topics }),
            );
        }
    }
}

pub(crate) fn coordinators(pair: &mut BrokerPair) {
    let is_found = |response: &serde_json::Value| response["ErrorCode"] == 0;
    for key_type in [0, 1] {
        let requested = json!({ "Key": "coordinators", "KeyType": key_type });
        pair.wait_until(ApiKey::FindCoordinator, 1, requested, is_found);
    }
    for version in supported_versions(ApiKey::FindCoordinator) {
        for key_type in [0, 1, 2, 3, 9, -1] {
            pair.request(ApiKey::FindCoordinator, version, json!({ "Key": "coordinators", "CoordinatorKeys": ["coordinators", "other"], "KeyType": key_type }));
        }
        for keys in [json!([]), json!([""]), json!(["a", "a"]), json!(["ä ö"])] {
            let first = keys[0].as_str().unwrap_or("").to_owned();
            pair.request(
                ApiKey::FindCoordinator,
                version,
                json!({ "Key": first, "CoordinatorKeys": keys }),
            );
        }
    }
}

pub(crate) fn topic_partitions_of_odd_names(pair: &mut BrokerPair) {
    pair.create_topic("odd-names", 2, &[]);
    let api = ApiKey::DescribeTopicPartitions;
    let names =
        |names: &[&str]| -> Vec<_> { names.iter().map(|name| json!({ "Name": name })).collect() };
    pair.request(api, 0, json!({ "Topics": names(&[""]) }));
    pair.request(api, 0, json!({ "Topics": names(&["odd-names", "a b"]) }));
    pair.request(api, 0, json!({ "Topics": names(&[".", "ä"]) }));
    for requested in [&[""][..], &["odd-names", ""], &["odd-names", "a b"]] {
        for (topic, partition) in [("", 0), ("odd-names", 1)] {
            let cursor = json!({ "TopicName": topic, "PartitionIndex": partition });
            pair.request(
                api,
                0,
                json!({ "Topics": names(requested), "Cursor": cursor }),
            );
        }
    }
}

/// Requests that create topics. Once the topic exists, both brokers return the same responses.
pub(crate) fn automatic_topics(pair: &mut BrokerPair) {
    pair.create_topic("automatic.here", 1, &[]);
    for version in supported_versions(ApiKey::Metadata) {
        let ask = |pair: &mut BrokerPair, names: &[&str]| {
            let topics: Vec<_> = names.iter().map(|name| json!({ "Name": name })).collect();
            let body = json!({ "Topics": topics, "AllowAutoTopicCreation": true });
            pair.request(ApiKey::Metadata, version, body);
        };
        let new = format!("automatic-{version}");
        ask(pair, &[&new, "", "automatic.here", "a b"]);
        pair.wait_for_leaders(&new, 1);
        ask(pair, &[&new]);
        ask(pair, &["automatic_here"]); // collides with an existing topic
        ask(pair, &["__consumer_offsets"]);
    }
}

/// Clients that try to authenticate although the broker does not require it.
pub(crate) fn sasl(pair: &mut BrokerPair) {
    for mechanism in ["PLAIN", "SCRAM-SHA-256", "", "nothing"] {
        pair.request_in_all_versions(ApiKey::SaslHandshake, json!({ "Mechanism": mechanism }));
    }
    pair.request_in_all_versions(ApiKey::SaslAuthenticate, json!({ "AuthBytes": "me" }));
    pair.request(ApiKey::Metadata, 12, json!({ "Topics": [] }));
}
