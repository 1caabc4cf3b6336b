//! More requests for transactions: committing offsets, ending transactions with markers, and
//! changing `transaction.version`.

use ottla_protocol::api::ApiKey;
use serde_json::{Value, json};

use super::records::KEEP_RECORDS;
use super::transactions::{add, begin, end, wait_until_complete, write_in};
use crate::compat::differential::batches;
use crate::compat::differential::broker_pair::{BrokerPair, supported_versions};

/// Offsets that are committed as part of a transaction, or rejected.
pub(crate) fn offsets(pair: &mut BrokerPair) {
    pair.create_topic("moved", 2, KEEP_RECORDS);
    pair.wait_until(
        ApiKey::FindCoordinator,
        2,
        json!({ "Key": "moves", "KeyType": 0 }),
        |response| response["ErrorCode"] == 0,
    );
    // The group coordinator must have loaded its partition.
    pair.wait_until(
        ApiKey::OffsetFetch,
        5,
        fetch_request("moves", false),
        |response| response["ErrorCode"] == 0,
    );
    for version in supported_versions(ApiKey::TxnOffsetCommit) {
        let id = format!("moves-{version}");
        let (id, group, me) = (&*id, &*id, &*format!("${id}"));
        begin(pair, id);
        for add in supported_versions(ApiKey::AddOffsetsToTxn) {
            for (id, producer, epoch, group) in [
                ("nobody", json!(me), 1, group),
                ("", json!(me), 1, group),
                (id, json!(999_999), 1, group),
                (id, json!(me), 0, group),
                (id, json!(me), 1, ""),
                (id, json!(me), 1, group),
            ] {
                pair.request(
                    ApiKey::AddOffsetsToTxn,
                    add,
                    json!({ "TransactionalId": id, "ProducerId": producer, "ProducerEpoch": epoch, "GroupId": group }),
                );
            }
        }
        let commit = |epoch: i16, generation: i32, member: &str, offset: i64| {
            let one = |index| json!({ "PartitionIndex": index, "CommittedOffset": offset, "CommittedLeaderEpoch": 0, "CommittedMetadata": "" });
            let topics = json!([{ "Name": "moved", "TopicId": "$id:moved", "Partitions": [one(0), one(9)] }]);
            json!({ "TransactionalId": id, "GroupId": group, "ProducerId": me, "ProducerEpoch": epoch,
                    "GenerationIdOrMemberEpoch": generation, "MemberId": member, "Topics": topics })
        };
        let api = ApiKey::TxnOffsetCommit;
        pair.request(api, version, commit(1, -1, "", 5));
        compare_offsets(pair, group);
        pair.request(api, version, commit(0, -1, "", 6));
        pair.request(api, version, commit(1, 3, "nobody", 7));
        let mut unnamed = commit(1, -1, "", 8);
        unnamed["GroupId"] = json!("");
        pair.request(api, version, unnamed);
        let mut missing = commit(1, -1, "", 8);
        missing["Topics"][0]["Name"] = json!("missing");
        missing["Topics"][0]["TopicId"] = json!("0000000000000000000000000000abcd");
        pair.request(api, version, missing);
        end(pair, version.min(4), id, &json!(me), 1, version % 2 == 0);
        wait_until_complete(pair, id);
        pair.wait_until(
            ApiKey::OffsetFetch,
            8,
            fetch_request(group, true),
            |response| {
                let one = response.pointer("/Groups/0/Topics/0/Partitions/0/ErrorCode");
                one == Some(&json!(0))
            },
        );
        compare_offsets(pair, group);
    }
}

/// Offsets in transactions for groups that do not exist, and for groups that also get other
/// commits.
pub(crate) fn offsets_of_others(pair: &mut BrokerPair) {
    pair.create_topic("moved-by-others", 1, KEEP_RECORDS);
    let coordinator = json!({ "Key": "others", "KeyType": 0 });
    pair.wait_until(ApiKey::FindCoordinator, 2, coordinator, |response| {
        response["ErrorCode"] == 0
    });
    // The group coordinator must have loaded its partition.
    pair.wait_until(
        ApiKey::OffsetFetch,
        5,
        fetch_request("others", false),
        |response| response["ErrorCode"] == 0,
    );
    for version in supported_versions(ApiKey::TxnOffsetCommit) {
        let id = format!("others-{version}");
        let (id, me) = (&*id, &*format!("${id}"));
        begin(pair, id);
        let one = |offset: i64| json!([{ "PartitionIndex": 0, "CommittedOffset": offset, "CommittedLeaderEpoch": 0, "CommittedMetadata": "" }]);
        let topics = |offset: i64| json!([{ "Name": "moved-by-others", "TopicId": "$id:moved-by-others", "Partitions": one(offset) }]);
        let commit = |pair: &mut BrokerPair, group: &str, generation: i32, member: &str| {
            let add = json!({ "TransactionalId": id, "ProducerId": me, "ProducerEpoch": 1, "GroupId": group });
            pair.request(ApiKey::AddOffsetsToTxn, 3, add);
            let body = json!({ "TransactionalId": id, "GroupId": group, "ProducerId": me, "ProducerEpoch": 1,
                "GenerationIdOrMemberEpoch": generation, "MemberId": member, "Topics": topics(5) });
            pair.request(ApiKey::TxnOffsetCommit, version, body);
        };
        let group = format!("nobodys-{version}");
        for (generation, member) in [(3, "nobody"), (0, ""), (3, ""), (-1, "nobody"), (-1, "")] {
            commit(pair, &group, generation, member);
        }
        let fetch = |pair: &mut BrokerPair| {
            let topics = json!([{ "Name": "moved-by-others", "PartitionIndexes": [0] }]);
            for stable in [true, false] {
                pair.request(
                    ApiKey::OffsetFetch,
                    7,
                    json!({ "GroupId": group, "Topics": topics, "RequireStable": stable }),
                );
            }
        };
        fetch(pair);
        pair.request(
            ApiKey::OffsetCommit,
            8,
            json!({ "GroupId": group, "GenerationIdOrMemberEpoch": -1, "MemberId": "", "Topics": topics(9) }),
        );
        fetch(pair);
        end(pair, 4, id, &json!(me), 1, true);
        wait_until_complete(pair, id);
        pair.wait_until(
            ApiKey::OffsetFetch,
            7,
            json!({ "GroupId": group, "Topics": [{ "Name": "moved-by-others", "PartitionIndexes": [0] }], "RequireStable": true }),
            |response| response.pointer("/Topics/0/Partitions/0/ErrorCode") == Some(&json!(0)),
        );
        fetch(pair);
    }
}

fn fetch_request(group: &str, stable: bool) -> Value {
    let topics = json!([{ "Name": "moved", "PartitionIndexes": [0, 1] }]);
    json!({ "GroupId": group, "Topics": topics, "Groups": [{ "GroupId": group, "Topics": topics }], "RequireStable": stable })
}

fn compare_offsets(pair: &mut BrokerPair, group: &str) {
    for version in [5, 7, 8] {
        for stable in [true, false] {
            pair.request(ApiKey::OffsetFetch, version, fetch_request(group, stable));
        }
    }
}

/// The requests of `kafka-transactions abort`, and invalid markers.
pub(crate) fn markers(pair: &mut BrokerPair) {
    pair.create_topic("ended", 2, KEEP_RECORDS);
    let marker = |producer: Value,
                  epoch: i16,
                  commits: bool,
                  coordinator: i32,
                  topic: &str,
                  partitions: &[i32]| {
        json!({ "ProducerId": producer, "ProducerEpoch": epoch, "TransactionResult": commits, "CoordinatorEpoch": coordinator,
                "TransactionVersion": 1, "Topics": [{ "Name": topic, "PartitionIndexes": partitions }] })
    };
    for version in supported_versions(ApiKey::WriteTxnMarkers) {
        let id = format!("ended-{version}");
        let (id, me) = (&*id, &*format!("${id}"));
        begin(pair, id);
        add(pair, id, 1, "ended", 0);
        let batch = batches::in_transaction(id, 1, 0, &["a", "b"]);
        write_in(pair, 9, id, "ended", 0, &batch);
        let ask = |pair: &mut BrokerPair, markers: Value| {
            pair.request(
                ApiKey::WriteTxnMarkers,
                version,
                json!({ "Markers": markers }),
            );
        };
        ask(pair, json!([]));
        ask(
            pair,
            json!([marker(json!(me), 1, false, 5, "missing", &[0])]),
        );
        ask(pair, json!([marker(json!(me), 1, false, 5, "ended", &[9])]));
        ask(pair, json!([marker(json!(me), 0, false, 5, "ended", &[0])]));
        ask(
            pair,
            json!([marker(json!(me), 1, false, 5, "ended", &[0, 9])]),
        );
        ask(pair, json!([marker(json!(me), 1, false, 3, "ended", &[0])]));
        ask(
            pair,
            json!([
                marker(json!(me), 1, false, 6, "ended", &[0]),
                marker(json!(me), 1, true, 7, "ended", &[1])
            ]),
        );
        pair.request(
            ApiKey::DescribeProducers,
            0,
            json!({ "Topics": [{ "Name": "ended", "PartitionIndexes": [0, 1] }] }),
        );
        let one = json!([{ "Partition": 0, "FetchOffset": 0, "PartitionMaxBytes": 10_000_000 }, { "Partition": 1, "FetchOffset": 0, "PartitionMaxBytes": 10_000_000 }]);
        let topics = json!([{ "Topic": "ended", "Partitions": one }]);
        pair.request(
            ApiKey::Fetch,
            12,
            json!({ "MaxWaitMs": 0, "MinBytes": 0, "IsolationLevel": 1, "Topics": topics }),
        );
        // The transaction stays open: its own coordinator is fenced in the partition.
    }
}

/// The feature `transaction.version` controls how transactions end.
pub(crate) fn features(pair: &mut BrokerPair) {
    const NAME: &str = "transaction.version";
    let update = |feature: &str, level: i16, kind: i8| json!({ "Feature": feature, "MaxVersionLevel": level, "AllowDowngrade": kind != 1, "UpgradeType": kind });
    for version in supported_versions(ApiKey::UpdateFeatures) {
        // `level` is the expected level after the request.
        let ask = |pair: &mut BrokerPair, updates: Value, validate_only: bool, level: i16| {
            pair.request(
                ApiKey::UpdateFeatures,
                version,
                json!({ "timeoutMs": 10_000, "FeatureUpdates": updates, "ValidateOnly": validate_only }),
            );
            let client = json!({ "ClientSoftwareName": "lab", "ClientSoftwareVersion": "1" });
            // Brokers apply the change a little later.
            pair.wait_until(ApiKey::ApiVersions, 4, client.clone(), |response| {
                let all = response["FinalizedFeatures"].as_array();
                let mut all = all.into_iter().flatten();
                let found = all.find(|one| one["Name"] == NAME);
                found.map_or(0, |one| one["MaxVersionLevel"].as_i64().unwrap_or(-1))
                    == i64::from(level)
            });
            pair.request(ApiKey::ApiVersions, 4, client);
        };
        ask(pair, json!([]), false, 2);
        ask(pair, json!([update("odd.version", 1, 1)]), false, 2);
        for level in [9, -1, 2, 1] {
            ask(pair, json!([update(NAME, level, 1)]), false, 2);
        }
        if version == 0 {
            ask(pair, json!([update(NAME, 1, 2)]), false, 2);
            continue;
        }
        ask(pair, json!([update(NAME, 1, 2)]), true, 2);
        ask(pair, json!([update(NAME, 1, 0)]), false, 2);
        ask(pair, json!([update(NAME, 1, 9)]), false, 2);
        ask(pair, json!([update(NAME, 1, 2)]), false, 1);
        ask(pair, json!([update(NAME, 0, 3)]), false, 0);
        ask(pair, json!([update(NAME, 2, 1)]), false, 2);
    }
}
