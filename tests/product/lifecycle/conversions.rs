//! An event keeps its type where a program reshapes it, where its schema has changed, and in topics without a common subject.

use ottla_tests::endpoint::{TestEndpoint, status};
use ottla_tests::metrics_page::http_address;
use ottla_tests::registry::RegistryClient;
use ottla_tests::{Suite, ToolOutput, standalone_cases};
use serde_json::{Value, json};

use crate::product::capture::lake::Lake;
use crate::product::common::job_broker::JobBroker;

const MESSAGES: &str = "syntax = 'proto3'; message Deposited { int64 amount = 1; } message Withdrawn { int64 amount = 1; }";

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        a_function_never_turns_an_avro_record_into_another_event,
        a_function_never_turns_a_protobuf_message_into_another_event,
        an_event_keeps_its_type_between_schema_languages,
        a_filter_reaches_a_type_in_records_from_before_its_union,
        the_gateway_and_json_results_name_the_protobuf_message,
        a_table_keeps_unknown_protobuf_fields,
    );
}

fn record(name: &str, fields: &[(&str, Value)]) -> Value {
    let fields = fields.iter().map(|it| json!({"name": it.0, "type": it.1}));
    json!({"type": "record", "name": name, "fields": Vec::from_iter(fields)})
}

fn event(name: &str) -> Value {
    record(name, &[("amount", json!("long"))])
}

fn envelope(events: &[&str]) -> Value {
    let branches = std::iter::once(json!("null")).chain(events.iter().map(|it| event(it)));
    record("Envelope", &[("event", branches.collect())])
}

fn register_avro(broker: &JobBroker, subject: &str, schema: &Value) {
    RegistryClient::of(&broker.0).register(subject, &json!({"schema": schema.to_string()}));
}

fn register_protobuf(broker: &JobBroker, subject: &str, text: &str) {
    let schema = json!({"schemaType": "PROTOBUF", "schema": text});
    RegistryClient::of(&broker.0).register(subject, &schema);
}

fn with_registry(broker: &JobBroker, line: &str) -> ToolOutput {
    let url = format!("http://{}", http_address(&broker.0).unwrap());
    broker.tool(line).args(["--registry", &url]).succeed()
}

/// Runs a program on the topic, whose target is `TOPIC.out`, and expects its record to fail with this text.
fn expect_failure(broker: &JobBroker, topic: &str, program: &str, text: &str) {
    broker.run(&format!("topic create {topic}.out"));
    let line =
        format!("create {topic} --topic {topic} --to {topic}.out --from earliest --value schema");
    broker.function(&line, program).succeed();
    broker.expect_job(topic, text);
    assert!(broker.values(&format!("{topic}.out")).is_empty());
}

fn a_function_never_turns_an_avro_record_into_another_event() {
    let broker = JobBroker::with_settings(&[]);
    let produce = |topic: &str, options: &str, value: Value| {
        with_registry(
            &broker,
            &format!("produce {topic} {options} --value {value}"),
        );
    };
    let fields = [("amount", json!("long")), ("atm", json!("string"))];
    let union = json!([event("Deposited"), record("Withdrawn", &fields)]);
    let withdrawal = json!({"amount": 1, "atm": "x"});
    for subject in [
        "same-value",
        "same.out-value",
        "narrow-value",
        "plain.out-value",
    ] {
        register_avro(&broker, subject, &union);
    }
    produce("same", "--encode", json!({"Withdrawn": withdrawal}));
    expect_failure(&broker, "same", ".value |= {amount}", "at atm");

    register_avro(&broker, "narrow.out-value", &event("Deposited"));
    produce("narrow", "--encode", json!({"Withdrawn": withdrawal}));
    expect_failure(&broker, "narrow", ".value |= {amount}", "type 'Withdrawn'");

    register_avro(&broker, "plain-value", &union[1]);
    produce("plain", "--encode", withdrawal);
    expect_failure(&broker, "plain", "del(.value.atm)", "at atm");

    for name in ["Deposited", "Withdrawn"] {
        register_avro(&broker, &format!("named-{name}"), &event(name));
    }
    register_avro(&broker, "named.out-value", &event("Deposited"));
    produce(
        "named",
        "--value-schema named-Withdrawn",
        json!({"amount": 1}),
    );
    expect_failure(&broker, "named", ".", "must not become 'Deposited'");
    broker
        .function("update named", ".value |= {Deposited: .}")
        .succeed();
    broker.wait_until_idle("named");

    register_avro(&broker, "old-value", &envelope(&["Withdrawn"]));
    produce("old", "--encode", json!({"event": {"amount": 1}}));
    register_avro(&broker, "old-value", &envelope(&["Deposited", "Withdrawn"]));
    register_avro(&broker, "old.out-value", &envelope(&["Deposited"]));
    expect_failure(&broker, "old", ".", "must not become 'Deposited'");
}

fn a_function_never_turns_a_protobuf_message_into_another_event() {
    let broker = JobBroker::with_settings(&[]);
    let file = |name| format!("syntax = 'proto3'; message {name} {{ int64 amount = 1; }}");
    for name in ["Deposited", "Withdrawn"] {
        register_protobuf(&broker, &format!("named-{name}"), &file(name));
    }
    register_protobuf(&broker, "named.out-value", &file("Deposited"));
    with_registry(
        &broker,
        r#"produce named --value-schema named-Withdrawn --value {"amount":1}"#,
    );
    expect_failure(&broker, "named", ".", "no message type Withdrawn");

    register_protobuf(&broker, "wrapped.out-value", MESSAGES);
    let wrapper = json!({
        "schemaType": "PROTOBUF",
        "schema": "syntax = 'proto3'; import 'e.proto'; message Envelope { oneof event { Deposited d = 1; Withdrawn w = 2; } }",
        "references": [{"name": "e.proto", "subject": "wrapped.out-value", "version": 1}],
    });
    RegistryClient::of(&broker.0).register("wrapped-value", &wrapper);
    with_registry(
        &broker,
        r#"produce wrapped --encode --value {"w":{"amount":1}}"#,
    );
    expect_failure(
        &broker,
        "wrapped",
        ".value |= (.d // .w)",
        "--value-message",
    );
}

fn a_filter_reaches_a_type_in_records_from_before_its_union() {
    let endpoint = TestEndpoint::start(|_, _| status("204 No Content"));
    let broker = JobBroker::with_settings(&[("ottla.push.allowed.urls", &endpoint.url)]);
    // The subscription is older than the first schema.
    broker.run(&format!(
        "push create p --topic in --url {} --filter .event.Withdrawn.amount>0",
        endpoint.url
    ));
    register_avro(&broker, "in-value", &envelope(&["Withdrawn"]));
    let old = r#"{"event":{"amount":1}}"#;
    with_registry(&broker, &format!("produce in --encode --value {old}"));
    endpoint.wait_for(old);
    let consume = "consume in -f earliest -e --decode --filter";
    for (path, expected) in [("Withdrawn", &[old][..]), ("Envelope", &[])] {
        let printed = with_registry(&broker, &format!("{consume} .event.{path}.amount>0"));
        assert_eq!(printed.lines(), expected);
    }
}

fn the_gateway_and_json_results_name_the_protobuf_message() {
    let broker = JobBroker::with_settings(&[]);
    register_protobuf(&broker, "in-value", MESSAGES);
    let line = "create f --topic in --to out";
    broker.function(line, ".value.amount *= 100").succeed();
    let format = "application/vnd.kafka.protobuf.v2+json";
    let http = |header: &str| RegistryClient::of(&broker.0).with(&format!("{header}: {format}"));
    let records = json!([{"value": {"amount": 1}, "value_message": "Withdrawn"}]);
    let body = json!({"value_schema_id": 1, "records": records});
    http("Content-Type").succeed("POST /topics/in", &body);
    let read = http("Accept").get("/topics/in/partitions/0/records");
    assert_eq!(read[0]["value_message"], "Withdrawn");

    broker.expect_values("out", &[r#"{"amount":100}"#]);
    let headers = broker.records("out")[0]["headers"].to_string();
    assert!(headers.contains("Withdrawn"), "{headers}");
}

fn a_table_keeps_unknown_protobuf_fields() {
    let (lake, broker) = Lake::start();
    register_protobuf(&broker, "in-value", MESSAGES);
    with_registry(
        &broker,
        r#"produce in --encode --value {"amount":1,"@unknown":"EAc="}"#,
    );
    broker.run("capture create c --topic in");
    assert_eq!(lake.column(&broker, "amount"), ["1"]);
    assert!(lake.column(&broker, "_error")[0].contains("does not define"));
    broker.run("capture view c").expect_text("_value_message");
}

fn an_event_keeps_its_type_between_schema_languages() {
    let broker = JobBroker::with_settings(&[]);
    let expect_withdrawal = |topic: &str| {
        let line = format!("consume {topic} -f earliest -n 1 --json --decode");
        with_registry(&broker, &line).expect_text(r#""value_message":"Withdrawn""#);
    };
    for name in ["Deposited", "Withdrawn"] {
        register_avro(&broker, &format!("in-{name}"), &event(name));
    }
    broker.run("topic create json back");
    for subject in ["out-value", "back-value"] {
        register_protobuf(&broker, subject, MESSAGES);
    }
    for line in [
        "create f --topic in --to out --value schema",
        "create g --topic in --to json --value schema",
        "create h --topic json --to back",
    ] {
        broker.function(line, ".value.amount += 1").succeed();
    }
    with_registry(
        &broker,
        r#"produce in --value-schema in-Withdrawn --value {"amount":1}"#,
    );
    expect_withdrawal("out");
    expect_withdrawal("back");

    register_avro(&broker, "out.out-value", &event("Deposited"));
    expect_failure(&broker, "out", ".", "must not become Deposited");

    register_protobuf(&broker, "sent-value", MESSAGES);
    broker.run("topic create sent");
    let http = RegistryClient::of(&broker.0).with("Content-Type: application/json");
    let cluster = http.get("/v3/clusters")["data"][0]["cluster_id"].clone();
    let line = format!(
        "POST /v3/clusters/{}/topics/sent/records",
        cluster.as_str().unwrap()
    );
    http.succeed(
        &line,
        &json!({"value": {"data": {"amount": 1}, "message": "Withdrawn"}}),
    );
    expect_withdrawal("sent");
}
