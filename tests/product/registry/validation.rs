//! Topics that take only records with a schema of their subject.

use futures::future::join_all;
use ottla_client::{BrokerConnection, Client};
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use ottla_protocol::messages::produce_response::PartitionProduceResponse;
use ottla_protocol::messages::{ProduceRequest, StrBytes};
use ottla_protocol::records::{BatchBuilder, Compression};
use ottla_tests::client::{connect, create_topic, end_offsets};
use ottla_tests::metrics_page::metric_at;
use ottla_tests::registry::avro_record;
use ottla_tests::{Suite, standalone_cases};
use serde_json::json;

use crate::product::registry::run::{NO_BODY, ottla, start};

const VALUES: &str = "ottla.value.schema.validation";
const STRATEGY: &str = "confluent.value.subject.name.strategy";
/// The last one that names topics.
const PRODUCE_VERSION: i16 = 12;
/// An Avro record of one string.
const FITTING: &[u8] = b"\x02a";

pub(crate) fn with_id(id: i32, payload: &[u8]) -> Vec<u8> {
    [&[0], &id.to_be_bytes()[..], payload].concat()
}

pub(crate) fn batch_of(codec: Compression, values: &[&[u8]]) -> BatchBuilder {
    let mut batch = BatchBuilder::new(codec);
    values
        .iter()
        .for_each(|value| batch.push(-1, None, Some(value), &[]));
    batch
}

pub(crate) async fn produce(
    to: &BrokerConnection,
    topic: &str,
    batch: BatchBuilder,
) -> PartitionProduceResponse {
    let records = batch.build().expect("it can be compressed").to_bytes();
    let topic = TopicProduceData::default()
        .with_name(StrBytes::from_string(topic.to_owned()).into())
        .with_partition_data(vec![
            PartitionProduceData::default().with_records(Some(records)),
        ]);
    let request = ProduceRequest::default()
        .with_acks(-1)
        .with_timeout_ms(30_000)
        .with_topic_data(vec![topic]);
    let response = to.call_with_version(&request, PRODUCE_VERSION).await;
    response
        .expect("the broker answers")
        .responses
        .remove(0)
        .partition_responses
        .remove(0)
}

async fn connection(client: &Client) -> BrokerConnection {
    let broker = *client
        .view()
        .brokers
        .keys()
        .next()
        .expect("there is a broker");
    client
        .connection(broker)
        .await
        .expect("the broker is there")
}

/// The index and the message of each rejected record.
async fn rejections(client: &Client, topic: &str, batch: BatchBuilder) -> Vec<(i32, String)> {
    let response = produce(&connection(client).await, topic, batch).await;
    let expected = if response.record_errors.is_empty() {
        ErrorCode::None
    } else {
        ErrorCode::InvalidRecord
    };
    assert_eq!(response.error_code, expected.code(), "{response:?}");
    let errors = response.record_errors.into_iter();
    errors
        .map(|it| {
            (
                it.batch_index,
                it.batch_index_error_message.unwrap_or_default().to_string(),
            )
        })
        .collect()
}

async fn rejected(client: &Client, topic: &str, values: &[&[u8]]) -> Vec<i32> {
    let rejections = rejections(client, topic, batch_of(Compression::None, values)).await;
    rejections.into_iter().map(|(index, _)| index).collect()
}

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        records_need_an_id_of_their_subject_and_with_full_also_its_form,
        keys_headers_and_null_are_handled_as_serializers_write_them,
        the_subject_follows_the_strategy,
        a_clone_accepts_the_schemas_of_its_sources,
        small_batches_do_not_overtake_those_that_are_checked_on_another_thread,
    );
}

#[tokio::main(flavor = "current_thread")]
async fn records_need_an_id_of_their_subject_and_with_full_also_its_form() {
    let (broker, registry) = start();
    let client = connect(&broker).await;
    let foreign = registry.register("other-value", &avro_record("Other", &["a"]));
    for (topic, setting, expected) in [
        ("none", (VALUES, "none"), &[][..]),
        ("id", (VALUES, "id"), &[1, 2, 3][..]),
        (
            "confluent",
            ("confluent.value.schema.validation", "true"),
            &[1, 2, 3],
        ),
        ("full", (VALUES, "full"), &[1, 2, 3, 4]),
    ] {
        create_topic(&client, topic, 1, &[setting]).await;
        let id = registry.register(&format!("{topic}-value"), &avro_record("A", &["a"]));
        let good = with_id(id, FITTING);
        let values = [
            &good,
            &b"text"[..],
            &with_id(foreign, FITTING),
            &with_id(99, FITTING),
            &with_id(id, b"\x08a"),
        ];
        for codec in [Compression::None, Compression::Zstd, Compression::Snappy] {
            let rejections = rejections(&client, topic, batch_of(codec, &values)).await;
            assert_eq!(
                rejections.iter().map(|it| it.0).collect::<Vec<_>>(),
                expected,
                "{topic}: {rejections:?}"
            );
        }
        assert_eq!(rejected(&client, topic, &[&good]).await, [0; 0]);
    }
    assert_eq!(end_offsets(&client, "full", 1).await, [1]);
    assert_eq!(
        metric_at(&registry.address, "ottla_schema_refused_batches_total"),
        Ok(9.0)
    );
    let batch = batch_of(
        Compression::None,
        &[&with_id(1, FITTING), &with_id(2, b"\x08a")],
    );
    let messages: Vec<_> = rejections(&client, "full", batch)
        .await
        .into_iter()
        .map(|it| it.1)
        .collect();
    assert_eq!(
        messages,
        [
            "the value uses schema 1, which is not registered under the subject full-value",
            "the value does not match schema 2: at a: the data is truncated",
        ]
    );
    registry.succeed("DELETE /subjects/id-value", NO_BODY);
    assert_eq!(rejected(&client, "id", &[&with_id(2, FITTING)]).await, [0]);
    ottla(&format!(
        "config alter topic id --set {VALUES}=none -b {}",
        broker.bootstrap()
    ))
    .succeed();
    let is_open = async || rejected(&client, "id", &[b"text"]).await.is_empty();
    let deadline = std::time::Instant::now() + std::time::Duration::from_secs(10);
    while !is_open().await {
        assert!(
            std::time::Instant::now() < deadline,
            "the setting has no effect"
        );
    }
}

#[tokio::main(flavor = "current_thread")]
async fn keys_headers_and_null_are_handled_as_serializers_write_them() {
    let (broker, registry) = start();
    let client = connect(&broker).await;
    create_topic(
        &client,
        "t",
        1,
        &[(VALUES, "full"), ("ottla.key.schema.validation", "full")],
    )
    .await;
    let key = registry.register(
        "t-key",
        &json!({"schemaType": "JSON", "schema": r#"{"type":"integer"}"#}),
    );
    let text = r#"syntax = "proto3"; message A { string a = 1; } message B { A a = 1; }"#;
    let value = registry.succeed(
        "POST /subjects/t-value/versions",
        &json!({"schemaType": "PROTOBUF", "schema": text}),
    );
    let guid = u128::from_str_radix(&value["guid"].as_str().unwrap().replace('-', ""), 16).unwrap();
    // The GUID, and the indexes of the message B.
    let header = [&[1], &guid.to_be_bytes()[..], &[2, 2]].concat();
    let headers = [("__value_schema_id", Some(&header[..]))];
    let mut batch = BatchBuilder::new(Compression::None);
    batch.push(-1, None, None, &[]);
    batch.push(
        -1,
        Some(&with_id(key, b"7")),
        Some(b"\x0a\x03\x0a\x01a"),
        &headers,
    );
    batch.push(-1, Some(&with_id(key, b"\"seven\"")), None, &[]);
    batch.push(-1, None, Some(b"\x0a\x01a"), &headers);
    let rejections = rejections(&client, "t", batch).await;
    assert_eq!(
        rejections.iter().map(|it| it.0).collect::<Vec<_>>(),
        [2, 3],
        "{rejections:?}"
    );
}

#[tokio::main(flavor = "current_thread")]
async fn the_subject_follows_the_strategy() {
    let (broker, registry) = start();
    let client = connect(&broker).await;
    let ids = [
        ("n.A", "n.A"),
        ("TopicRecordName-n.B", "n.B"),
        ("n.Other", "n.C"),
    ];
    let ids = ids
        .map(|(subject, name)| with_id(registry.register(subject, &avro_record(name, &[])), b""));
    for (topic, expected) in [("RecordName", [1, 2]), ("TopicRecordName", [0, 2])] {
        let strategy = format!("io.confluent.kafka.serializers.subject.{topic}Strategy");
        create_topic(&client, topic, 1, &[(VALUES, "id"), (STRATEGY, &strategy)]).await;
        assert_eq!(
            rejected(&client, topic, &[&ids[0], &ids[1], &ids[2]]).await,
            expected
        );
    }
}

#[tokio::main(flavor = "current_thread")]
async fn small_batches_do_not_overtake_those_that_are_checked_on_another_thread() {
    let (broker, registry) = start();
    let client = connect(&broker).await;
    create_topic(&client, "t", 1, &[(VALUES, "full")]).await;
    let value = with_id(
        registry.register("t-value", &avro_record("A", &["a"])),
        FITTING,
    );
    let connection = connection(&client).await;
    let counts = [1, 50_000, 1, 1, 50_000, 1];
    let batches = counts.map(|count| batch_of(Compression::None, &vec![&value[..]; count]));
    let responses = join_all(batches.map(|batch| produce(&connection, "t", batch))).await;
    let offsets: Vec<_> = responses.iter().map(|it| it.base_offset).collect();
    assert_eq!(offsets, [0, 1, 50_001, 50_002, 50_003, 100_003]);
}

#[tokio::main(flavor = "current_thread")]
async fn a_clone_accepts_the_schemas_of_its_sources() {
    let (broker, registry) = start();
    let client = connect(&broker).await;
    create_topic(&client, "a", 1, &[(VALUES, "full")]).await;
    for names in ["a b", "b c"] {
        ottla(&format!("topic clone {names} -b {}", broker.bootstrap())).succeed();
    }
    let records = ["a", "b", "c", "other"].map(|topic| {
        let id = registry.register(&format!("{topic}-value"), &avro_record(topic, &["a"]));
        with_id(id, FITTING)
    });
    let values: Vec<&[u8]> = records.iter().map(Vec::as_slice).collect();
    assert_eq!(rejected(&client, "a", &values).await, [1, 2, 3]);
    assert_eq!(rejected(&client, "b", &values).await, [2, 3]);
    assert_eq!(rejected(&client, "c", &values).await, [3]);
}
