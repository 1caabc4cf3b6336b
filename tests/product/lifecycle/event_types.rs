//! Events of equal shape keep their types in every feature.

use ottla_tests::endpoint::{TestEndpoint, status};
use ottla_tests::metrics_page::http_address;
use ottla_tests::registry::RegistryClient;
use ottla_tests::{Suite, ToolOutput, standalone_cases};
use serde_json::{Value, json};

use crate::product::capture::lake::Lake;
use crate::product::common::job_broker::JobBroker;
use crate::product::common::run::json_lines;

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        the_branches_of_a_union_are_named_everywhere,
        protobuf_messages_are_named_everywhere,
        a_table_keeps_undeclared_members_and_the_column_of_a_type_that_grows,
    );
}

/// Runs a command that needs the registry.
fn with_registry(broker: &JobBroker, line: &str, input: &str) -> ToolOutput {
    let url = http_address(&broker.0).unwrap();
    broker
        .tool(&format!("{line} --registry http://{url}"))
        .stdin(input)
        .succeed()
}

fn decoded(broker: &JobBroker, topic: &str, count: usize) -> Vec<Value> {
    let line = format!("consume {topic} -f earliest -n {count} --json --decode");
    json_lines(&with_registry(broker, &line, ""))
}

fn members(records: &[Value], name: &str) -> Vec<Value> {
    records.iter().map(|it| it[name].clone()).collect()
}

fn register(broker: &JobBroker, topics: &[&str], language: &str, text: &str) {
    for topic in topics {
        let body = json!({"schemaType": language, "schema": text});
        RegistryClient::of(&broker.0).register(&format!("{topic}-value"), &body);
    }
}

fn the_branches_of_a_union_are_named_everywhere() {
    let endpoint = TestEndpoint::start(|_, _| status("204 No Content"));
    let broker = JobBroker::with_settings(&[("ottla.push.allowed.urls", &endpoint.url)]);
    broker.run("topic create copy");
    let branch = |name| json!({"type": "record", "name": name, "fields": [{"name": "number", "type": "string", "default": ""}]});
    let order = |pay| {
        json!({"type": "record", "name": "shop.Order", "fields": [{"name": "pay", "type": pay}]})
            .to_string()
    };
    register(&broker, &["in"], "AVRO", &order(branch("Card")));
    with_registry(
        &broker,
        "produce in --encode",
        r#"{"pay": {"number": "0"}}"#,
    );
    register(
        &broker,
        &["in", "out", "copy"],
        "AVRO",
        &order(json!([branch("Card"), branch("Voucher")])),
    );
    let paid = |kind: &str, number: &str| json!({"pay": {kind: {"number": number}}});
    let values = [paid("shop.Card", "1"), paid("shop.Voucher", "1")];
    with_registry(
        &broker,
        "produce in --encode",
        &format!("{}\n{}", values[0], values[1]),
    );
    assert_eq!(members(&decoded(&broker, "in", 3), "value")[1..], values);

    let edited = String::from_iter(decoded(&broker, "in", 3).iter().map(|it| format!("{it}\n")));
    with_registry(&broker, "produce copy --input records", &edited);
    assert_eq!(members(&decoded(&broker, "copy", 3), "value")[1..], values);
    for (filter, count) in [
        (".pay.number==1", 2),
        (r#".pay["shop.Voucher"].number==1"#, 1),
    ] {
        let line = format!("consume in -f earliest -e --decode --filter {filter}");
        assert_eq!(with_registry(&broker, &line, "").lines().len(), count);
    }

    broker.run(&format!(
        "push create p --topic in --url {} --from earliest",
        endpoint.url
    ));
    for value in &values {
        let request = endpoint.wait_for(&value.to_string());
        assert_eq!(request.headers["ottla-value-message"], "shop.Order");
    }

    // The first record has no union, so the path cannot reach its number.
    let line = "create f --topic in --to out --from earliest --dead-letters dead";
    broker
        .function(line, r#"del(.value.pay["shop.Card"].number)"#)
        .succeed();
    let masked = [paid("shop.Card", ""), paid("shop.Voucher", "1")];
    assert_eq!(members(&decoded(&broker, "out", 2), "value"), masked);
    broker.expect_reasons("dead", &["names the type shop.Card"]);
    let shown = with_registry(&broker, "group dead-letters show ottla.job.f 0:0", "").stdout;
    assert!(
        shown.contains(r#"{"pay":{"number":"0"}}"#) && shown.contains("shop.Order"),
        "{shown}"
    );
}

fn protobuf_messages_are_named_everywhere() {
    let (endpoint, lake) = (
        TestEndpoint::start(|_, _| status("204 No Content")),
        Lake(tempfile::tempdir().unwrap()),
    );
    let broker = lake.broker(&[("ottla.push.allowed.urls", &endpoint.url)]);
    broker.run("topic create refunds");
    let paid =
        "syntax = 'proto3'; package shop; message Paid { int64 amount = 1; string card = 2; }";
    register(&broker, &["in", "out"], "PROTOBUF", paid);
    let line = "create f --topic in --to out --dead-letters dead";
    broker.function(line, "del(.value.card)").succeed();
    let both = format!("{paid} message Refunded {{ int64 amount = 1; }}");
    register(&broker, &["in", "out", "refunds"], "PROTOBUF", &both);
    for message in ["Paid", "Refunded"] {
        let line = format!("produce in --key k --value-message {message}");
        with_registry(&broker, &line, r#"{"amount": 5}"#);
    }
    broker
        .tool("produce in --key k --null NULL")
        .stdin("NULL")
        .succeed();
    broker.expect_reasons("dead", &["no message type shop.Refunded"]);
    assert_eq!(
        decoded(&broker, "out", 1)[0]["value"],
        json!({"amount": 5, "card": ""})
    );

    let line = "create g --topic in --to refunds --from earliest";
    broker
        .function(line, r#"select(.source.value_message == "shop.Refunded")"#)
        .succeed();
    let refunds = members(&decoded(&broker, "refunds", 2), "value_message");
    assert_eq!(refunds, [json!("shop.Refunded"), Value::Null]);

    let filter = "--filter @value_message==shop.Refunded";
    broker.run(&format!(
        "push create p --topic in --url {} --from earliest {filter}",
        endpoint.url
    ));
    let request = endpoint.wait_for(r#"{"amount":5}"#);
    assert_eq!(request.headers["ottla-value-message"], "shop.Refunded");
    endpoint.wait_for(r#"{"ottla-key":"k","ottla-tombstone":true}"#);
    assert!(
        endpoint
            .requests_with(r#"{"amount":5,"card":""}"#)
            .is_empty()
    );

    broker.run("capture create c --topic in --from earliest");
    assert_eq!(
        lake.column(&broker, "_value_message"),
        ["null", "shop.Paid", "shop.Refunded"]
    );
}

fn a_table_keeps_undeclared_members_and_the_column_of_a_type_that_grows() {
    let (lake, broker) = Lake::start();
    let registry = RegistryClient::of(&broker.0);
    registry.succeed("PUT /config/in-value", &json!({"compatibility": "NONE"}));
    let file = |field| {
        format!(
            "syntax = 'proto3'; message Event {{ oneof kind {{ Placed placed = 1; }} }} message Placed {{ {field} }}"
        )
    };
    register(&broker, &["in"], "PROTOBUF", &file(""));
    broker.run("capture create c --topic in");
    with_registry(&broker, "produce in --encode", r#"{"placed": {}}"#);
    assert_eq!(lake.column(&broker, "placed"), ["{_empty: true}"]);
    register(&broker, &["in"], "PROTOBUF", &file("int32 total = 1;"));
    with_registry(
        &broker,
        "produce in --encode",
        r#"{"placed": {"total": 7}}"#,
    );
    assert_eq!(
        lake.column(&broker, "placed"),
        ["{_empty: null, total: 7}", "{_empty: true}"]
    );

    let item = json!({"properties": {"n": {"type": "integer"}}});
    let order = json!({"properties": {"id": {"type": "string"}, "items": {"type": "array", "items": item}}});
    register(&broker, &["in"], "JSON", &order.to_string());
    let value = r#"{"id": "a", "coupon": "X", "items": [{"n": 1}, {"n": 2, "gift": true}]}"#;
    with_registry(&broker, "produce in --encode", value);
    let undeclared = r#"{"items":[null,{"gift":true}],"coupon":"X"}"#;
    assert_eq!(
        lake.column(&broker, "_undeclared"),
        ["null", "null", undeclared]
    );

    broker.run("capture update c --retention 90d");
    broker.expect_error("capture view c", "has a retention");

    // A flush looks at the table, and not only at the offsets.
    std::fs::remove_dir_all(lake.path("")).unwrap();
    broker.expect_error("capture flush c", "is waiting");
}
