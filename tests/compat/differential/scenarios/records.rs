//! Produces records.

use ottla_protocol::api::ApiKey;
use ottla_protocol::records::Compression;
use serde_json::{Value, json};

use crate::compat::differential::batches::{self, BASE_TIMESTAMP_MS};
use crate::compat::differential::broker_pair::{BrokerPair, ResponsePair, supported_versions};

/// Topic configs that keep records with old timestamps.
pub(crate) const KEEP_RECORDS: &[(&str, &str)] = &[("retention.ms", "-1")];

pub(crate) fn produce(
    pair: &mut BrokerPair,
    version: i16,
    topic: &str,
    partition: i32,
    records: &str,
) -> ResponsePair {
    produce_acked(pair, version, topic, partition, -1, json!(records))
}

fn produce_acked(
    pair: &mut BrokerPair,
    version: i16,
    topic: &str,
    partition: i32,
    acks: i16,
    records: Value,
) -> ResponsePair {
    pair.request(
        ApiKey::Produce,
        version,
        produce_body(topic, &format!("$id:{topic}"), partition, acks, &records),
    )
}

fn produce_body(topic: &str, id: &str, partition: i32, acks: i16, records: &Value) -> Value {
    let id = if id.starts_with("$id:missing") {
        "0000000000000000000000000000abcd"
    } else {
        id
    };
    json!({ "Acks": acks, "TimeoutMs": 10_000, "TopicData": [
        { "Name": topic, "TopicId": id, "PartitionData": [{ "Index": partition, "Records": records }] }] })
}

pub(crate) fn produced(pair: &mut BrokerPair) {
    pair.create_topic("produced", 2, KEEP_RECORDS);
    for version in supported_versions(ApiKey::Produce) {
        produce(
            pair,
            version,
            "produced",
            0,
            &batches::plain(&["a", "b", "c"]),
        );
        produce_acked(
            pair,
            version,
            "produced",
            1,
            1,
            json!(batches::plain(&["a"])),
        );
        produce(pair, version, "produced", 9, &batches::plain(&["a"]));
        produce(pair, version, "produced", -1, &batches::plain(&["a"]));
        produce(pair, version, "missing", 0, &batches::plain(&["a"]));
        for acks in [2, -2, 7] {
            produce_acked(
                pair,
                version,
                "produced",
                0,
                acks,
                json!(batches::plain(&["a"])),
            );
        }
        produce_acked(pair, version, "produced", 0, -1, json!(""));
        pair.request(
            ApiKey::Produce,
            version,
            json!({ "Acks": 1, "TimeoutMs": 1000 }),
        );
        // This request has no response; its effect is visible in the next one.
        let body = produce_body(
            "produced",
            "$id:produced",
            0,
            0,
            &json!(batches::plain(&["silent"])),
        );
        pair.send_as(ApiKey::Produce, version, None, body);
        produce(pair, version, "produced", 0, &batches::plain(&["after"]));
    }
    pair.send_as(
        ApiKey::Produce,
        9,
        None,
        produce_body("produced", "", 9, 0, &json!(batches::plain(&["lost"]))),
    );
    produce(
        pair,
        9,
        "produced",
        0,
        &batches::plain(&["and the connection is closed"]),
    );
    produce(pair, 9, "produced", 0, &batches::plain(&["again"]));
}

pub(crate) fn null(pair: &mut BrokerPair) {
    pair.create_topic("null-records", 1, KEEP_RECORDS);
    for version in [3, 9, 13] {
        produce_acked(pair, version, "null-records", 0, -1, Value::Null);
    }
    fetch_all(pair, "null-records", 0);
}

pub(crate) fn codecs(pair: &mut BrokerPair) {
    pair.create_topic("codecs", 1, KEEP_RECORDS);
    for codec in [
        Compression::Gzip,
        Compression::Snappy,
        Compression::Lz4,
        Compression::Zstd,
    ] {
        let batch = batches::compressed(codec, &["one", "two", "three"]);
        produce(pair, 6, "codecs", 0, &batch); // this version does not support zstd
        for version in [9, 13] {
            produce(pair, version, "codecs", 0, &batch);
            produce(
                pair,
                version,
                "codecs",
                0,
                &batches::with(&batch, 62, &[0xff; 8], true),
            );
        }
    }
    fetch_all(pair, "codecs", 0);
    for (compression, level) in [
        ("gzip", "compression.gzip.level"),
        ("uncompressed", "compression.gzip.level"),
    ] {
        let topic = format!("codecs-{compression}");
        pair.create_topic(
            &topic,
            1,
            &[
                ("compression.type", compression),
                (level, "1"),
                ("retention.ms", "-1"),
            ],
        );
        produce(
            pair,
            9,
            &topic,
            0,
            &batches::compressed(Compression::Lz4, &["one", "two"]),
        );
    }
    fetch_all(pair, "codecs-uncompressed", 0);
}

/// Compares the records in the first partition of a topic.
pub(crate) fn fetch_all(pair: &mut BrokerPair, topic: &str, offset: i64) {
    fetch_from(pair, topic, 0, offset);
}

pub(crate) fn fetch_from(pair: &mut BrokerPair, topic: &str, partition: i32, offset: i64) {
    pair.request(ApiKey::Fetch, 12, json!({ "MaxWaitMs": 0, "MinBytes": 0, "Topics": [
        { "Topic": topic, "Partitions": [{ "Partition": partition, "FetchOffset": offset, "PartitionMaxBytes": 10_000_000 }] }] }));
}

pub(crate) fn limits(pair: &mut BrokerPair) {
    pair.create_topic(
        "limits-small",
        1,
        &[("max.message.bytes", "200"), ("retention.ms", "-1")],
    );
    pair.create_topic(
        "limits-append-time",
        1,
        &[("message.timestamp.type", "LogAppendTime")],
    );
    pair.create_topic(
        "limits-times",
        1,
        &[
            ("message.timestamp.before.max.ms", "1000"),
            ("message.timestamp.after.max.ms", "1000"),
        ],
    );
    pair.create_topic("limits-compacted", 1, &[("cleanup.policy", "compact")]);
    for version in supported_versions(ApiKey::Produce) {
        produce(pair, version, "limits-small", 0, &batches::plain(&["x"]));
        produce(
            pair,
            version,
            "limits-small",
            0,
            &batches::plain(&["x".repeat(300).as_str()]),
        );
        produce(
            pair,
            version,
            "limits-append-time",
            0,
            &batches::plain(&["x", "y"]),
        );
        produce(
            pair,
            version,
            "limits-times",
            0,
            &batches::with_timestamp(BASE_TIMESTAMP_MS, "long ago"),
        );
        produce(
            pair,
            version,
            "limits-times",
            0,
            &batches::with_timestamp(BASE_TIMESTAMP_MS * 3, "far ahead"),
        );
        produce(
            pair,
            version,
            "limits-compacted",
            0,
            &batches::plain(&["without", "keys"]),
        );
        produce(
            pair,
            version,
            "limits-compacted",
            0,
            &batches::with_key(Some("key"), None),
        );
        produce(
            pair,
            version,
            "limits-compacted",
            0,
            &batches::with_key(Some(""), Some("")),
        );
    }
    let large = "x".repeat(1_100_000);
    produce(
        pair,
        9,
        "limits-compacted",
        0,
        &batches::with_key(Some("large"), Some(&large)),
    );
    fetch_all(pair, "limits-append-time", 0);
    fetch_all(pair, "limits-compacted", 0);
}

/// Requests that have records for the same partition more than once.
pub(crate) fn repeated(pair: &mut BrokerPair) {
    pair.create_topic("repeated", 2, KEEP_RECORDS);
    let one =
        |index: i32, value: &str| json!({ "Index": index, "Records": batches::plain(&[value]) });
    let topic = |partitions: &[Value]| json!({ "Name": "repeated", "TopicId": "$id:repeated", "PartitionData": partitions });
    for version in [3, 9, 13] {
        for topics in [
            json!([topic(&[one(0, "a"), one(0, "b"), one(1, "c")])]),
            json!([topic(&[one(0, "d")]), topic(&[one(0, "e"), one(1, "f")])]),
        ] {
            let body = json!({ "Acks": -1, "TimeoutMs": 10_000, "TopicData": topics });
            pair.request(ApiKey::Produce, version, body);
        }
    }
    fetch_all(pair, "repeated", 0);
    fetch_from(pair, "repeated", 1, 0);
}

/// The limit for the uncompressed size of records, with large records and with many small ones.
pub(crate) fn inflated(pair: &mut BrokerPair) {
    let limit = [
        ("max.decompressed.message.bytes", "1000"),
        ("retention.ms", "-1"),
    ];
    pair.create_topic("inflated", 1, &limit);
    let (small, large) = ("x".repeat(900), "x".repeat(1_000));
    for codec in [
        Compression::None,
        Compression::Gzip,
        Compression::Snappy,
        Compression::Lz4,
        Compression::Zstd,
    ] {
        let many = vec![small.as_str(); 50];
        produce(pair, 9, "inflated", 0, &batches::compressed(codec, &many));
        let one = batches::compressed(codec, &["a", &large]);
        produce(pair, 9, "inflated", 0, &one);
    }
}

pub(crate) fn deleted_records(pair: &mut BrokerPair) {
    let api = ApiKey::DeleteRecords;
    pair.create_topic("records-compacted", 1, &[("cleanup.policy", "compact")]);
    for version in supported_versions(api) {
        let topic = format!("records-deleted-{version}");
        pair.create_topic(&topic, 2, KEEP_RECORDS);
        for _ in 0..4 {
            produce(pair, 9, &topic, 0, &batches::plain(&["a", "b", "c"]));
        }
        let delete_records = |pair: &mut BrokerPair, topic: &str, partition: i32, offset: i64| {
            pair.request(api, version, json!({ "TimeoutMs": 10_000, "Topics": [{ "Name": topic, "Partitions": [{ "PartitionIndex": partition, "Offset": offset }] }] }));
        };
        for offset in [0, 4, 2, 4, 13, -2, -1, -1, 12] {
            delete_records(pair, &topic, 0, offset);
        }
        delete_records(pair, &topic, 1, 0);
        delete_records(pair, &topic, 1, -1);
        delete_records(pair, &topic, 1, 1);
        delete_records(pair, &topic, 7, 0);
        delete_records(pair, "missing", 0, 0);
        delete_records(pair, "not valid", 0, 0);
        delete_records(pair, "records-compacted", 0, 0);
        pair.request(api, version, json!({ "TimeoutMs": 10_000 }));
        fetch_all(pair, &topic, 3);
        fetch_all(pair, &topic, 12);
    }
}
