//! Stateful functions whose keys or states have schemas.

use ottla_tests::metrics_page::http_address;
use ottla_tests::registry::RegistryClient;
use ottla_tests::{Suite, standalone_cases};
use serde_json::json;

use super::state::{SUM, start};
use crate::product::common::job_broker::JobBroker;

pub(crate) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        a_state_with_a_schema_is_what_a_reader_decodes,
        bytes_in_a_state_are_not_mistaken_for_a_string_of_the_record,
        a_key_keeps_its_state_when_its_schema_gets_another_id,
        a_union_or_a_decimal_that_could_be_wrong_fails_its_record,
    );
}

fn a_state_with_a_schema_is_what_a_reader_decodes() {
    let (mut broker, site) = start(&[]);
    let schema = |more: &str| {
        let fields = format!(
            r#"{{"name":"sum","type":"float"}},{{"name":"seen","type":"string","default":"default"}}{more}"#
        );
        json!({"schema": format!(r#"{{"type":"record","name":"State","fields":[{fields}]}}"#)})
    };
    RegistryClient::of(&broker.0).register("sums-value", &schema(""));
    // The sum loses each 1, because a float has 24 bits. The second result sees the default of the first.
    let program = r#".value = {sum: ((.previous.sum // 0) + .value)} + if .previous then {seen: (.previous.seen + "!")} else {} end"#;
    site.write("in", "k:16777216 k:1 k:1 other:1 k:1");
    site.create_stateful(program, "");
    let expect = |broker: &JobBroker, seen: &str| {
        let line = format!(
            "get sums k --registry http://{}",
            http_address(&broker.0).unwrap()
        );
        site.wait_for(&line, &format!(r#""seen":"{seen}""#));
        let state: serde_json::Value = serde_json::from_str(&site.run(&line).stdout).unwrap();
        assert_eq!(state["sum"].as_f64(), Some(16_777_216.0));
    };
    expect(&broker, "default!!!");
    RegistryClient::of(&broker.0).register(
        "sums-value",
        &schema(r#",{"name":"new","type":"int","default":0}"#),
    );
    let needs_default = format!("if .previous.new != 0 then error end | {program}");
    broker.function("update f", &needs_default).succeed();
    broker.0.restart().unwrap();
    site.write("in", "k:1 k:1");
    expect(&broker, "default!!!!!");

    // One field is removed, and another one is renamed.
    let fields = r#"{"name":"sum","type":"float"},{"name":"count","aliases":["new"],"type":"int","default":7}"#;
    let renamed = format!(r#"{{"type":"record","name":"State","fields":[{fields}]}}"#);
    RegistryClient::of(&broker.0).register("sums-value", &json!({"schema": renamed}));
    broker
        .function("update f", ".value = (.previous | .count += 1)")
        .succeed();
    site.write("in", "k:1");
    let url = http_address(&broker.0).unwrap();
    site.wait_for(
        &format!("get sums k --registry http://{url}"),
        r#""count":1"#,
    );
}

fn bytes_in_a_state_are_not_mistaken_for_a_string_of_the_record() {
    let (broker, site) = start(&[]);
    let schema = r#"{"type":"record","name":"State","fields":[{"name":"data","type":"bytes"},{"name":"note","type":"string"}]}"#;
    let registry = RegistryClient::of(&broker.0);
    registry.register("sums-value", &json!({"schema": schema}));
    registry.register("in-value", &json!({"schema": r#""string""#}));
    let url = format!("--registry http://{}", http_address(&broker.0).unwrap());
    for note in ["first", "AAEC"] {
        site.run(&format!(r#"produce in --key k --value "{note}" -e {url}"#));
    }
    let program = r#".value = {note: .value, data: (.previous.data // "AAEC")}"#;
    site.create_stateful(program, "");
    broker.expect_job("f", "equals the base64 of bytes in the state");
    let literal = r#".value = {note: .value, data: {"@literal": .previous.data}}"#;
    broker.function("update f", literal).succeed();
    site.wait_for(
        &format!("get sums k {url}"),
        r#"{"data":"AAEC","note":"AAEC"}"#,
    );
}

fn a_key_keeps_its_state_when_its_schema_gets_another_id() {
    let (broker, site) = start(&[]);
    let registry = RegistryClient::of(&broker.0);
    let url = format!("--registry http://{}", http_address(&broker.0).unwrap());
    site.create_stateful(SUM, "");
    let produce = |doc: &str, more: &str| {
        let schema = format!(
            r#"{{"type":"record","name":"Key","doc":"{doc}","fields":[{{"name":"id","type":"long"}}{more}]}}"#
        );
        registry.register("in-key", &json!({"schema": schema}));
        site.run(&format!(
            r#"produce in --key {{"id":7}} --key-format schema --value 1 {url}"#
        ));
    };
    produce("first", "");
    produce("second", "");
    broker.expect_values("sums", &["1", "2"]);
    site.run(&format!(r#"get sums {{"id":7}} --encode {url}"#))
        .expect_lines(&["2"]);
    // A function that takes the state over learns the ID from its target.
    site.run("job delete f --yes");
    let configs = "--set ottla.function.topic=in --set ottla.function.to=sums --set ottla.function.stateful=true";
    site.run(&format!(
        "config alter group ottla.job.f {configs} --set ottla.function.jq={SUM}"
    ));
    produce("second", "");
    broker.expect_values("sums", &["1", "2", "3"]);
    produce(
        "third",
        r#",{"name":"region","type":"string","default":"eu"}"#,
    );
    broker.expect_job("f", "gives a key other bytes");
}

fn a_union_or_a_decimal_that_could_be_wrong_fails_its_record() {
    let (broker, site) = start(&[]);
    let branch =
        |name| json!({"type": "record", "name": name, "fields": [{"name": "id", "type": "int"}]});
    let decimal = json!({"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2});
    let fields = json!([{"name": "pay", "type": [branch("Card"), branch("Cash")]}, {"name": "sum", "type": decimal}]);
    let schema = json!({"type": "record", "name": "Event", "fields": fields}).to_string();
    for subject in ["in-value", "sums-value"] {
        RegistryClient::of(&broker.0).register(subject, &json!({"schema": schema}));
    }
    let url = format!("--registry http://{}", http_address(&broker.0).unwrap());
    let produce = |kind: &str, sum: &str| {
        let value = format!(r#"{{"pay":{{"{kind}":{{"id":1}}}},"sum":{sum}}}"#);
        site.run(&format!("produce in --key k --value {value} -e {url}"));
    };
    produce("Card", "0.1");
    produce("Cash", "0.2");
    let sum = ".value.sum += (.previous.sum // 0)";
    site.create_stateful(
        &format!("{sum} | .value.pay = (.previous // .value).pay[]"),
        "",
    );
    broker.expect_job("f", "the type of the value is not known");
    let named = format!("{sum} | .value.pay = (.previous // .value).pay");
    broker.function("update f", &named).succeed();
    site.wait_for(
        &format!("get sums k {url}"),
        r#"{"Card":{"id":1}},"sum":0.3"#,
    );
    produce("Card", "1234567890123456.78");
    broker.expect_job("f", "jq computes with 15 digits");
}
