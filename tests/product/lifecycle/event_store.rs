//! A topic with expected offsets or a history keeps its entities, and a lookup finds what has been acknowledged.

use ottla_tests::registry::RegistryClient;
use ottla_tests::transactional::TestTransactionalProducer;
use ottla_tests::{Suite, standalone_cases};
use serde_json::{Value, json};

use crate::product::common::job_broker::JobBroker;
use crate::product::common::records::RecordAccess;

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        a_key_keeps_the_id_of_its_schema,
        the_defaults_of_the_brokers_remove_no_entity,
        a_table_is_not_indexed_by_a_field_that_can_change,
        a_lookup_finds_each_commit_beside_the_transactions_of_another_producer,
        a_quota_does_not_charge_a_lookup_for_its_whole_batch,
    );
}

fn a_key_keeps_the_id_of_its_schema() {
    let broker = JobBroker::with_settings(&[]);
    broker.run("topic create orders accounts -c ottla.expected.offsets=strict");
    let registry = RegistryClient::of(&broker.0);
    let file = |before: &str, field: &str| {
        let messages =
            format!("{before} message Key {{ string id = 1; }} message Placed {{ {field} }}");
        json!({"schemaType": "PROTOBUF", "schema": format!("syntax = 'proto3'; {messages}")})
    };
    let key = |comment: &str, kind: &str| {
        let fields = json!([{"name": "id", "type": kind, "doc": comment}]);
        json!({"schema": json!({"type": "record", "name": "Key", "fields": fields}).to_string()})
    };
    for (subject, first, unchanged, changed) in [
        (
            "orders-key",
            file("", ""),
            file("", "int64 total = 1;"),
            file("message First {}", ""),
        ),
        (
            "accounts-key",
            key("a", "int"),
            key("b", "int"),
            key("a", "long"),
        ),
    ] {
        assert_eq!(
            registry.register(subject, &first),
            registry.register(subject, &unchanged)
        );
        let message = registry.fail(
            &format!("POST /subjects/{subject}/versions"),
            &changed,
            40901,
        );
        assert!(message.contains("has expected offsets"), "{message}");
    }
    assert_ne!(
        registry.register("in-key", &key("a", "int")),
        registry.register("in-key", &key("a", "long"))
    );
}

fn the_defaults_of_the_brokers_remove_no_entity() {
    let broker = JobBroker::with_settings(&[]);
    broker.run("topic create store -c ottla.expected.offsets=strict -c ottla.key.index=history");
    broker.run("topic create short -c ottla.expected.offsets=strict -c retention.ms=60000");
    broker.run("config alter broker --default --set log.cleanup.policy=compact,delete");
    let access = RecordAccess::at(&broker.0.bootstrap());
    let config = |topic: &str, name: &str| {
        let (admin, resource) = (
            access.client.admin(),
            ottla_client::admin::ConfigResource::Topic(topic.to_owned()),
        );
        let entries = access
            .runtime
            .block_on(admin.describe_configs(&resource, false))
            .unwrap();
        entries
            .into_iter()
            .find(|it| it.name == name)
            .unwrap()
            .value
            .unwrap()
    };
    assert_eq!(config("in", "cleanup.policy"), "compact,delete");
    assert_eq!(config("store", "cleanup.policy"), "delete");
    assert_eq!(config("store", "retention.ms"), "-1");
    assert_eq!(config("short", "retention.ms"), "60000");
}

fn a_table_is_not_indexed_by_a_field_that_can_change() {
    let broker = JobBroker::with_settings(&[]);
    broker.run("topic create customers -c cleanup.policy=compact");
    broker.run("config alter topic out --set ottla.key.index=latest");
    let by_field = broker.function("create f --topic customers --to out", ".key = .value.email");
    by_field
        .fail()
        .expect_error_text("would return outdated records");
    let line = "create g --topic customers --to out";
    broker.function(line, ".key |= ascii_downcase").succeed();
    let by_field = broker.function("update g", ".key = .value.email");
    by_field.fail().expect_error_text("--immutable-key");
    broker
        .function("create h --topic in --to out", ".key = .value.email")
        .succeed();

    // The index can also come after the function.
    broker.run("topic create by-id");
    let line = "create i --topic customers --to by-id";
    broker.function(line, ".key = .value.id").succeed();
    broker.run("config alter topic by-id --set ottla.key.index=latest");
    broker.run(r#"produce customers --key ann --value {"id":"c-17"}"#);
    broker.expect_job("i", "would return outdated records");
    assert!(broker.values("by-id").is_empty());
    broker.run("function update i --immutable-key");
    broker.expect_values("by-id", &[r#"{"id":"c-17"}"#]);
}

/// With `LOOKUP_COMMITS`, it makes that many commits.
fn a_lookup_finds_each_commit_beside_the_transactions_of_another_producer() {
    let commits = std::env::var("LOOKUP_COMMITS").map_or(50, |it| it.parse().unwrap());
    let broker = JobBroker::with_settings(&[]);
    broker.run("config alter topic in --set ottla.key.index=latest");
    let (RecordAccess { client, runtime }, http) = (
        RecordAccess::at(&broker.0.bootstrap()),
        RegistryClient::of(&broker.0),
    );
    let [mut own, mut other] = ["own", "other"].map(|id| {
        let mut producer = runtime.block_on(TestTransactionalProducer::begin(&client, id, "in", 0));
        producer.key = Some(id.to_owned());
        producer
    });
    let newest = || {
        http.get("/topics/in/lookup?key=own&decode=false&timeout=30000")["partitions"][0]["records"]
            [0]["value"]
            .clone()
    };
    runtime.block_on(other.write(1, b"open"));
    // An open transaction delays only the lookups of the keys that it hides.
    assert_eq!(newest(), Value::Null);
    let message = http.fail(
        "GET /topics/in/lookup?key=other&timeout=300",
        &Value::Null,
        503,
    );
    assert!(message.contains("transaction at offset 0"), "{message}");
    let neighbor = runtime.spawn(async move {
        for commits in [true, false].into_iter().cycle() {
            tokio::time::sleep(std::time::Duration::from_millis(30)).await;
            other.end(commits).await;
            other.write(1, b"open").await;
        }
    });
    for number in (0..commits).map(|it: u32| it.to_string()) {
        runtime.block_on(async {
            own.write(1, number.as_bytes()).await;
            own.end(true).await;
        });
        assert_eq!(newest(), number);
    }
    assert!(!neighbor.is_finished());
}

fn a_quota_does_not_charge_a_lookup_for_its_whole_batch() {
    let broker = JobBroker::with_settings(&[]);
    broker.run("config alter topic out --set ottla.key.index=latest");
    let lines = String::from_iter((0..4000).map(|it| format!("k{it}:{it:0200}\n")));
    let producing = broker.tool("produce in --key-separator :");
    producing.stdin(lines).succeed();
    let line = "create f --topic in --to out --from earliest --value text";
    broker.function(line, ".").succeed();
    broker.wait_until_idle("f");
    broker.run("quota set --default-user --consumer-byte-rate 500K");
    let http = RegistryClient::of(&broker.0);
    for number in (0..4000).step_by(100) {
        let answer = http.get(&format!("/topics/out/lookup?key=k{number}&decode=false"));
        let value = &answer["partitions"][0]["records"][0]["value"];
        assert_eq!(*value, format!("{number:0200}"));
    }
    broker.expect_metric(
        r#"ottla_throttled_requests_total{quota="consumer_byte_rate"}"#,
        0.0,
    );
}
