//! Transactions: complete ones, and invalid requests at each step.

use ottla_protocol::api::ApiKey;
use serde_json::{Value, json};

use super::records::{KEEP_RECORDS, produce};
use crate::compat::differential::batches::{self, BASE_TIMESTAMP_MS};
use crate::compat::differential::broker_pair::{BrokerPair, ResponsePair, supported_versions};

/// The last versions for clients whose transactions all have the same producer epoch.
const LAST_ADD: i16 = 3;
const LAST_END: i16 = 4;
const LAST_PRODUCE: i16 = 11;

/// This error means that the request has to be retried.
const CONCURRENT_TRANSACTIONS: i16 = 51;

/// Initialises a producer id for a transactional id, and remembers it under that name.
pub(super) fn begin(pair: &mut BrokerPair, id: &str) {
    let api = ApiKey::InitProducerId;
    let body = json!({ "TransactionalId": id, "TransactionTimeoutMs": 60_000 });
    // The coordinator must be available, and may still be completing a transaction.
    pair.wait_until(
        ApiKey::FindCoordinator,
        2,
        json!({ "Key": id, "KeyType": 1 }),
        |response| response["ErrorCode"] == 0,
    );
    pair.wait_until(api, 4, body.clone(), |response| response["ErrorCode"] == 0);
    let begun = pair.request(api, 4, body);
    pair.remember(id, &begun, "/ProducerId");
}

/// Adds a partition as soon as the previous transaction is complete.
pub(super) fn add(pair: &mut BrokerPair, id: &str, epoch: i16, topic: &str, partition: i32) {
    let body = add_request(id, &format!("${id}"), epoch, topic, &[partition]);
    pair.wait_until(ApiKey::AddPartitionsToTxn, LAST_ADD, body, |response| {
        let code =
            response.pointer("/ResultsByTopicV3AndBelow/0/ResultsByPartition/0/PartitionErrorCode");
        code == Some(&json!(0))
    });
}

fn add_request(id: &str, producer: &str, epoch: i16, topic: &str, partitions: &[i32]) -> Value {
    let topics = json!([{ "Name": topic, "Partitions": partitions }]);
    json!({ "V3AndBelowTransactionalId": id, "V3AndBelowProducerId": producer, "V3AndBelowProducerEpoch": epoch, "V3AndBelowTopics": topics })
}

pub(super) fn end(
    pair: &mut BrokerPair,
    version: i16,
    id: &str,
    producer: &Value,
    epoch: i16,
    commits: bool,
) -> ResponsePair {
    let body = json!({ "TransactionalId": id, "ProducerId": producer, "ProducerEpoch": epoch, "Committed": commits });
    // Whether the previous transaction is still completing may differ between the brokers.
    pair.request_until(ApiKey::EndTxn, version, &body, |response| {
        response["ErrorCode"] != CONCURRENT_TRANSACTIONS
    })
}

/// Writes records as part of a transaction.
pub(super) fn write_in(
    pair: &mut BrokerPair,
    version: i16,
    id: &str,
    topic: &str,
    partition: i32,
    records: &str,
) {
    let partition = json!([{ "Index": partition, "Records": records }]);
    pair.request(
        ApiKey::Produce,
        version,
        json!({ "TransactionalId": id, "Acks": -1, "TimeoutMs": 10_000,
                "TopicData": [{ "Name": topic, "TopicId": format!("$id:{topic}"), "PartitionData": partition }] }),
    );
}

/// Waits until the last transaction of this transactional id is complete.
pub(super) fn wait_until_complete(pair: &mut BrokerPair, id: &str) {
    let body = json!({ "TransactionalIds": [id] });
    pair.wait_until(ApiKey::DescribeTransactions, 0, body, |response| {
        let state = response.pointer("/TransactionStates/0/TransactionState");
        let state = state.and_then(Value::as_str);
        state.is_some_and(|state| state == "Empty" || state.starts_with("Complete"))
    });
}

/// Compares everything that is visible of a topic's transactions.
fn compare_visible_state(pair: &mut BrokerPair, id: &str, topic: &str) {
    for (offset, isolation) in [(0, 0), (0, 1), (2, 1)] {
        let one =
            json!([{ "Partition": 0, "FetchOffset": offset, "PartitionMaxBytes": 10_000_000 }]);
        let topics = json!([{ "Topic": topic, "Partitions": one }]);
        pair.request(
            ApiKey::Fetch,
            12,
            json!({ "MaxWaitMs": 0, "MinBytes": 0, "IsolationLevel": isolation, "Topics": topics }),
        );
    }
    for isolation in [0, 1] {
        let one = json!([{ "PartitionIndex": 0, "Timestamp": -1 }]);
        let topics = json!([{ "Name": topic, "Partitions": one }]);
        pair.request(
            ApiKey::ListOffsets,
            7,
            json!({ "ReplicaId": -1, "IsolationLevel": isolation, "Topics": topics }),
        );
    }
    pair.request(
        ApiKey::DescribeTransactions,
        0,
        json!({ "TransactionalIds": [id, "nobody", ""] }),
    );
    pair.request(
        ApiKey::DescribeProducers,
        0,
        json!({ "Topics": [{ "Name": topic, "PartitionIndexes": [0, 9] }, { "Name": "missing", "PartitionIndexes": [0] }] }),
    );
    for version in supported_versions(ApiKey::ListTransactions) {
        let id = format!("${id}");
        for (states, ids) in [
            (json!([]), json!([&id])),
            (json!(["Ongoing"]), json!([&id])),
            (
                json!(["CompleteCommit", "CompleteAbort", "Odd"]),
                json!([&id]),
            ),
            (json!([]), json!([999_999])),
        ] {
            pair.request(
                ApiKey::ListTransactions,
                version,
                json!({ "StateFilters": states, "ProducerIdFilters": ids }),
            );
        }
    }
}

/// Writes batches of a transaction, valid and invalid ones.
fn write(pair: &mut BrokerPair, version: i16, id: &str, topic: &str, epoch: i16, first: i32) {
    let batch =
        |epoch, sequence, values: &[&str]| batches::in_transaction(id, epoch, sequence, values);
    write_in(
        pair,
        version,
        id,
        topic,
        0,
        &batch(epoch, first, &["a", "b"]),
    );
    write_in(
        pair,
        version,
        id,
        topic,
        0,
        &batch(epoch, first, &["a", "b"]),
    ); // a retry
    write_in(
        pair,
        version,
        id,
        topic,
        0,
        &batch(epoch, first + 5, &["a gap"]),
    );
    write_in(
        pair,
        version,
        id,
        topic,
        0,
        &batch(epoch - 1, first, &["old"]),
    );
    write_in(pair, version, id, topic, 0, &batch(epoch + 1, 0, &["new"]));
}

/// Clients that use one producer epoch for all transactions.
pub(crate) fn one_epoch(pair: &mut BrokerPair) {
    for version in 0..=LAST_ADD {
        let id = format!("one-epoch-{version}");
        let (id, topic, me) = (&*id, &*id, &*format!("${id}"));
        pair.create_topic(topic, 2, KEEP_RECORDS);
        begin(pair, id);
        let ask =
            |pair: &mut BrokerPair, body| pair.request(ApiKey::AddPartitionsToTxn, version, body);
        let end_version = version.min(LAST_END);
        end(pair, end_version, id, &json!(me), 1, true);
        ask(pair, add_request("", me, 1, topic, &[0]));
        ask(pair, add_request("nobody", me, 1, topic, &[0]));
        ask(pair, add_request(id, me, 0, topic, &[0]));
        ask(pair, add_request(id, me, 2, topic, &[0]));
        ask(pair, add_request(id, me, 1, "missing", &[0]));
        ask(pair, add_request(id, me, 1, topic, &[0, 9]));
        ask(pair, add_request(id, me, 1, topic, &[]));
        let mut others = add_request(id, me, 1, topic, &[0]);
        others["V3AndBelowProducerId"] = json!(999_999);
        ask(pair, others);
        compare_visible_state(pair, id, topic);

        ask(pair, add_request(id, me, 1, topic, &[0]));
        ask(pair, add_request(id, me, 1, topic, &[0]));
        let produce_version = 3 + 2 * version;
        write(pair, produce_version, id, topic, 1, 0);
        let elsewhere = batches::in_transaction(id, 1, 0, &["not part of it"]);
        write_in(pair, produce_version, id, topic, 1, &elsewhere);
        write_in(pair, LAST_PRODUCE, id, topic, 1, &elsewhere);
        compare_visible_state(pair, id, topic);
        end(pair, end_version, id, &json!(me), 0, true);
        end(pair, end_version, id, &json!(me), 2, true);
        end(pair, end_version, id, &json!(999_999), 1, true);
        end(pair, end_version, id, &json!(me), 1, true);
        wait_until_complete(pair, id);
        end(pair, end_version, id, &json!(me), 1, true);
        end(pair, end_version, id, &json!(me), 1, false);
        compare_visible_state(pair, id, topic);

        add(pair, id, 1, topic, 0);
        let more = batches::in_transaction(id, 1, 2, &["to be aborted"]);
        write_in(pair, produce_version, id, topic, 0, &more);
        compare_visible_state(pair, id, topic);
        end(pair, end_version, id, &json!(me), 1, false);
        wait_until_complete(pair, id);
        end(pair, end_version, id, &json!(me), 1, false);
        end(pair, end_version, id, &json!(me), 1, true);
        compare_visible_state(pair, id, topic);

        // A new producer with the same transactional id, during a transaction.
        add(pair, id, 1, topic, 0);
        let late = batches::in_transaction(id, 1, 3, &["of whom is fenced"]);
        write_in(pair, produce_version, id, topic, 0, &late);
        begin(pair, id);
        wait_until_complete(pair, id);
        ask(pair, add_request(id, me, 1, topic, &[0]));
        end(pair, end_version, id, &json!(me), 1, true);
        let late = batches::in_transaction(id, 1, 4, &["of whom is fenced"]);
        write_in(pair, produce_version, id, topic, 0, &late);
        for init in supported_versions(ApiKey::InitProducerId) {
            for epoch in [1, 99] {
                pair.request(
                    ApiKey::InitProducerId,
                    init.max(3),
                    json!({ "TransactionalId": id, "TransactionTimeoutMs": 60_000, "ProducerId": me, "ProducerEpoch": epoch }),
                );
            }
        }
        compare_visible_state(pair, id, topic);
    }
}

/// Clients with a new producer epoch for each transaction (transactions V2): a write adds the
/// partition to the transaction.
pub(crate) fn epoch_each(pair: &mut BrokerPair) {
    for produce_version in 12..=*supported_versions(ApiKey::Produce).end() {
        let id = format!("epoch-each-{produce_version}");
        let (id, topic, me) = (&*id, &*id, &*format!("${id}"));
        pair.create_topic(topic, 2, KEEP_RECORDS);
        begin(pair, id);
        // An empty transaction.
        end(pair, 5, id, &json!(me), 1, true);
        wait_until_complete(pair, id);
        end(pair, 5, id, &json!(me), 1, true);
        end(pair, 5, id, &json!(me), 1, false);
        end(pair, 5, id, &json!(me), 2, false);
        wait_until_complete(pair, id);
        end(pair, 5, id, &json!(me), 9, true);
        end(pair, 5, id, &json!(999_999), 3, true);
        write(pair, produce_version, id, topic, 3, 0);
        compare_visible_state(pair, id, topic);
        end(pair, 5, id, &json!(me), 3, true);
        wait_until_complete(pair, id);
        end(pair, 5, id, &json!(me), 3, true);
        compare_visible_state(pair, id, topic);
        write(pair, produce_version, id, topic, 4, 0);
        end(pair, 5, id, &json!(me), 4, false);
        wait_until_complete(pair, id);
        end(pair, 5, id, &json!(me), 4, true);
        end(pair, 5, id, &json!(me), 4, false);
        compare_visible_state(pair, id, topic);
        // Late batches.
        let late = batches::in_transaction(id, 3, 2, &["of two transactions ago"]);
        write_in(pair, produce_version, id, topic, 0, &late);
        write_in(pair, produce_version, id, topic, 1, &late);
        let gap = batches::in_transaction(id, 5, 7, &["begins with a gap"]);
        write_in(pair, produce_version, id, topic, 0, &gap);
        write_in(pair, produce_version, id, topic, 1, &gap);
        compare_visible_state(pair, id, topic);
        end(pair, 5, id, &json!(me), 5, false);
        wait_until_complete(pair, id);
        compare_visible_state(pair, id, topic);
    }
    verified(pair);
}

/// Transactions that exceed their timeout: the coordinator aborts them, and the producer gets an
/// error from its next requests.
pub(crate) fn too_late(pair: &mut BrokerPair) {
    for (produce_version, end_version) in [(LAST_PRODUCE, LAST_END), (12, 5)] {
        for commits in [true, false] {
            let id = format!("too-late-{end_version}-{commits}");
            let (id, topic, me) = (&*id, &*id, &*format!("${id}"));
            pair.create_topic(topic, 1, KEEP_RECORDS);
            begin(pair, id);
            let body = json!({ "TransactionalId": id, "TransactionTimeoutMs": 500 });
            pair.request(ApiKey::InitProducerId, 4, body);
            if end_version <= LAST_END {
                add(pair, id, 2, topic, 0);
            }
            let batch = batches::in_transaction(id, 2, 0, &["a", "b"]);
            write_in(pair, produce_version, id, topic, 0, &batch);
            pair.wait_until(
                ApiKey::DescribeTransactions,
                0,
                json!({ "TransactionalIds": [id] }),
                |response| {
                    let state = response.pointer("/TransactionStates/0/TransactionState");
                    state == Some(&json!("CompleteAbort"))
                },
            );
            compare_visible_state(pair, id, topic);
            let late = batches::in_transaction(id, 2, 2, &["late"]);
            write_in(pair, produce_version, id, topic, 0, &late);
            end(pair, end_version, id, &json!(me), 2, commits);
            wait_until_complete(pair, id);
            end(pair, end_version, id, &json!(me), 2, commits);
            wait_until_complete(pair, id);
            end(pair, end_version, id, &json!(me), 3, commits);
            wait_until_complete(pair, id);
            compare_visible_state(pair, id, topic);
        }
    }
}

/// A producer that initialises its id again with its current epoch, with and without an open
/// transaction.
pub(crate) fn resumed(pair: &mut BrokerPair) {
    for (produce_version, end_version) in [(LAST_PRODUCE, LAST_END), (12, 5)] {
        let id = format!("resumed-{end_version}");
        let (id, topic, me) = (&*id, &*id, &*format!("${id}"));
        pair.create_topic(topic, 1, KEEP_RECORDS);
        begin(pair, id);
        let resume = |pair: &mut BrokerPair, epoch: i16| {
            let body = json!({ "TransactionalId": id, "TransactionTimeoutMs": 60_000, "ProducerId": me, "ProducerEpoch": epoch });
            pair.request_until(ApiKey::InitProducerId, 4, &body, |response| {
                response["ErrorCode"] != CONCURRENT_TRANSACTIONS
            });
        };
        let write = |pair: &mut BrokerPair, epoch: i16| {
            if end_version <= LAST_END {
                add(pair, id, epoch, topic, 0);
            }
            let batch = batches::in_transaction(id, epoch, 0, &["a", "b"]);
            write_in(pair, produce_version, id, topic, 0, &batch);
        };
        write(pair, 1);
        for epoch in [1, 1, 2, 1, 2, 3] {
            resume(pair, epoch);
        }
        compare_visible_state(pair, id, topic);
        write(pair, 4);
        resume(pair, 4);
        write(pair, 5);
        end(pair, end_version, id, &json!(me), 5, true);
        wait_until_complete(pair, id);
        compare_visible_state(pair, id, topic);
        resume(pair, 5);
        resume(pair, 6);
        compare_visible_state(pair, id, topic);
    }
}

/// The first batch of a transaction is rejected, and the next one has a gap.
pub(crate) fn gaps(pair: &mut BrokerPair) {
    for (produce_version, end_version) in [(9, 3), (LAST_PRODUCE, LAST_END), (12, 5)] {
        let id = format!("gap-{end_version}");
        let (id, topic) = (&*id, &*id);
        let small = [("max.message.bytes", "200"), ("retention.ms", "-1")];
        pair.create_topic(topic, 2, &small);
        begin(pair, id);
        if end_version <= LAST_END {
            add(pair, id, 1, topic, 0);
        }
        let write = |pair: &mut BrokerPair, partition: i32, sequence: i32, value: &str| {
            let batch = batches::in_transaction(id, 1, sequence, &[value]);
            write_in(pair, produce_version, id, topic, partition, &batch);
        };
        write(pair, 0, 0, &"x".repeat(300));
        write(pair, 0, 1, "a gap");
        write(pair, 0, 0, "again");
        write(pair, 0, 1, "no gap");
        // In a partition that is not part of the transaction, unless a write adds it.
        write(pair, 1, 0, "a");
        if end_version <= LAST_END {
            add(pair, id, 1, topic, 1);
        }
        write(pair, 1, 5, "a gap");
        write(pair, 1, 0, "a");
        end(pair, end_version, id, &json!(format!("${id}")), 1, true);
        wait_until_complete(pair, id);
        compare_visible_state(pair, id, topic);
    }
}

/// A producer with several connections.
pub(crate) fn connections(pair: &mut BrokerPair) {
    for version in 0..=LAST_ADD {
        let id = format!("connections-{version}");
        let (id, topic, me) = (&*id, &*id, &*format!("${id}"));
        pair.create_topic(topic, 2, KEEP_RECORDS);
        begin(pair, id);
        let ask = ApiKey::AddPartitionsToTxn;
        pair.on_connection("newer")
            .request(ask, version, add_request(id, me, 1, topic, &[0]));
        let code = "/ResultsByTopicV3AndBelow/0/ResultsByPartition/0/PartitionErrorCode";
        pair.request_until(
            ask,
            version,
            &add_request(id, me, 1, topic, &[1]),
            |response| response.pointer(code) != Some(&json!(CONCURRENT_TRANSACTIONS)),
        );
        pair.on_connection("newer")
            .request(ask, version, add_request(id, me, 1, topic, &[0]));
        end(pair, version, id, &json!(me), 1, true);
        wait_until_complete(pair, id);
    }
}

/// The record with the largest timestamp, while its transaction is open, and after its end.
pub(crate) fn newest(pair: &mut BrokerPair) {
    let id = "newest";
    pair.create_topic(id, 1, KEEP_RECORDS);
    produce(pair, 9, id, 0, &batches::plain(&["a"]));
    begin(pair, id);
    add(pair, id, 1, id, 0);
    let ask = |pair: &mut BrokerPair| {
        for isolation in [0, 1] {
            for timestamp in [-3, BASE_TIMESTAMP_MS, BASE_TIMESTAMP_MS + 1] {
                let one = json!([{ "PartitionIndex": 0, "Timestamp": timestamp }]);
                let topics = json!([{ "Name": id, "Partitions": one }]);
                let body =
                    json!({ "ReplicaId": -1, "IsolationLevel": isolation, "Topics": topics });
                pair.request(ApiKey::ListOffsets, 7, body);
            }
        }
    };
    ask(pair);
    let batch = batches::in_transaction(id, 1, 0, &["b", "c"]);
    write_in(pair, 9, id, id, 0, &batch);
    ask(pair);
    produce(pair, 9, id, 0, &batches::plain(&["d"]));
    ask(pair);
}

/// Requests that brokers send to each other to verify transactions.
fn verified(pair: &mut BrokerPair) {
    let id = "verified";
    pair.create_topic(id, 2, KEEP_RECORDS);
    begin(pair, id);
    let topics = |partitions: &[i32]| json!([{ "Name": id, "Partitions": partitions }]);
    for version in 4..=5 {
        let ask = |pair: &mut BrokerPair, epoch: i16, verify: bool, partitions: &[i32]| {
            let one = json!({ "TransactionalId": id, "ProducerId": "$verified", "ProducerEpoch": epoch, "VerifyOnly": verify, "Topics": topics(partitions) });
            let unknown = json!({ "TransactionalId": "nobody", "ProducerId": 77, "ProducerEpoch": 0, "VerifyOnly": verify, "Topics": topics(&[0]) });
            pair.request(
                ApiKey::AddPartitionsToTxn,
                version,
                json!({ "Transactions": [one, unknown] }),
            );
        };
        ask(pair, 1, true, &[0]);
        ask(pair, 1, false, &[0]);
        ask(pair, 1, true, &[0]);
        ask(pair, 1, true, &[0, 1]);
        ask(pair, 0, true, &[0]);
        ask(pair, 0, false, &[0]);
        ask(pair, 9, true, &[0]);
        ask(pair, 1, false, &[9]);
        pair.request(
            ApiKey::AddPartitionsToTxn,
            version,
            json!({ "Transactions": [] }),
        );
    }
    end(pair, 4, id, &json!("$verified"), 1, false);
    wait_until_complete(pair, id);
}

/// Records and EndTxn requests of transactions that do not exist.
pub(crate) fn nobodys(pair: &mut BrokerPair) {
    pair.create_topic("nobodys", 1, KEEP_RECORDS);
    for version in 3..=*supported_versions(ApiKey::Produce).end() {
        let id = 5_000 + i64::from(version);
        let batch = batches::in_transaction("", 0, 0, &["of nobody"]);
        let batch = batches::with_producer_id(batch.trim_start_matches("$|"), id);
        let partition = json!([{ "Index": 0, "Records": batch }]);
        for transactional_id in [json!("nobodys"), json!(""), Value::Null] {
            pair.request(
                ApiKey::Produce,
                version,
                json!({ "TransactionalId": transactional_id, "Acks": -1, "TimeoutMs": 10_000,
                        "TopicData": [{ "Name": "nobodys", "TopicId": "$id:nobodys", "PartitionData": partition }] }),
            );
        }
    }
    for version in supported_versions(ApiKey::EndTxn) {
        for id in ["nobody", ""] {
            end(pair, version, id, &json!(7), 0, true);
        }
    }
    for version in supported_versions(ApiKey::ListTransactions) {
        for pattern in ["nob.*", "[", ""] {
            pair.request(
                ApiKey::ListTransactions,
                version,
                json!({ "TransactionalIdPattern": pattern, "ProducerIdFilters": [999_999], "DurationFilter": 5 }),
            );
        }
    }
}
