//! Idempotent producers: their ids, and the sequence numbers of their batches.

use ottla_protocol::api::ApiKey;
use serde_json::json;

use super::records::{KEEP_RECORDS, fetch_all, produce};
use crate::compat::differential::batches;
use crate::compat::differential::broker_pair::{BrokerPair, supported_versions};

pub(crate) fn producers(pair: &mut BrokerPair) {
    let api = ApiKey::InitProducerId;
    // Kafka's broker has no producer ids until its controller has assigned a block to it.
    pair.wait_until(
        api,
        4,
        json!({ "TransactionalId": null, "TransactionTimeoutMs": 1000 }),
        |response| response["ErrorCode"] == 0,
    );
    for version in supported_versions(api) {
        pair.request(
            api,
            version,
            json!({ "TransactionalId": null, "TransactionTimeoutMs": 60_000 }),
        );
        pair.request(
            api,
            version,
            json!({ "TransactionalId": null, "TransactionTimeoutMs": -1 }),
        );
        pair.request(
            api,
            version,
            json!({ "TransactionalId": "", "TransactionTimeoutMs": 60_000 }),
        );
        if version >= 3 {
            pair.request(
                api,
                version,
                json!({ "TransactionalId": null, "ProducerId": 5, "ProducerEpoch": 1 }),
            );
            pair.request(
                api,
                version,
                json!({ "TransactionalId": null, "ProducerId": 5 }),
            );
            pair.request(
                api,
                version,
                json!({ "TransactionalId": null, "ProducerEpoch": 5 }),
            );
        }
    }
    pair.create_topic("producers", 3, KEEP_RECORDS);
    for version in supported_versions(ApiKey::Produce) {
        let id = 1_000 + i64::from(version);
        let send = |pair: &mut BrokerPair, epoch: i16, sequence: i32, values: &[&str]| {
            produce(
                pair,
                version,
                "producers",
                0,
                &batches::stamped(id, epoch, sequence, values),
            );
        };
        send(pair, 0, 5, &["a producer may begin anywhere"]);
        send(pair, 0, 6, &["1", "2"]);
        send(pair, 0, 6, &["1", "2"]); // a retry
        send(pair, 0, 9, &["a gap"]);
        send(pair, 0, 5, &["a producer may begin anywhere"]);
        send(pair, 0, 6, &["1"]); // a retry with another last sequence number
        send(pair, 1, 3, &["a new epoch does not begin anywhere"]);
        send(pair, 1, 0, &["new epoch"]);
        send(pair, 0, 8, &["old epoch"]);
        send(pair, 1, 1, &["on"]);
        send(pair, -1, 2, &["no epoch"]);
        send(pair, 1, -1, &["no sequence"]);
        send(pair, 1, i32::MAX, &["far"]);
        for sequence in 2..9 {
            send(pair, 1, sequence, &["one of many"]);
        }
        send(pair, 1, 3, &["one of many"]); // older than the five batches that a broker remembers
        send(pair, 1, 4, &["one of many"]);
        let stamped = batches::stamped(id, 1, 9, &["x"]);
        produce(
            pair,
            version,
            "producers",
            1,
            &batches::joined(&stamped, &stamped),
        );
        produce(
            pair,
            version,
            "producers",
            2,
            &batches::with(&stamped, 21, &[0, 0x10], true),
        );
    }
    fetch_all(pair, "producers", 0);
}
