//! Records in Avro, JSON Schema and Protobuf.

use ottla_client::ProducerRecord;
use ottla_tests::{Suite, standalone_cases};
use serde_json::{Value, json};

use crate::product::gateway::run::{HttpConsumer, NO_BODY, each, in_format, start};

const AVRO: &str =
    r#"{"type":"record","name":"User","fields":[{"name":"name","type":["null","string"]}]}"#;
const JSON: &str = r#"{"type":"object","properties":{"name":{"type":"string"}}}"#;
const PROTOBUF: &str = r#"syntax = "proto3"; message User { string name = 1; }"#;

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        each_language_is_written_as_its_serializers_do_and_read_back,
        schemas_that_are_missing_invalid_or_incompatible_are_rejected,
    );
}

fn each_language_is_written_as_its_serializers_do_and_read_back() {
    let (_broker, http, kafka) = start();
    let languages: [(_, _, Value, &[u8]); 3] = [
        ("avro", AVRO, json!({"name": {"string": "a"}}), b"\x02\x02a"),
        ("jsonschema", JSON, json!({"name": "a"}), br#"{"name":"a"}"#),
        ("protobuf", PROTOBUF, json!({"name": "a"}), b"\0\x0a\x01a"),
    ];
    for (id, (name, schema, value, payload)) in (1..).zip(languages) {
        kafka.create(name, 1, &[("ottla.value.schema.validation", "full")]);
        let (typed, line) = (in_format(&http, name), format!("POST /topics/{name}"));
        let records = json!([{"key": value, "value": value}]);
        let body = json!({"key_schema": schema, "value_schema": schema, "records": records});
        let report = typed.succeed(&line, &body);
        assert_eq!(
            [&report["key_schema_id"], &report["value_schema_id"]],
            [id, id]
        );
        assert_eq!(
            http.get(&format!("/subjects/{name}-key/versions/1"))["id"],
            id
        );
        typed.succeed(
            &line,
            &json!({"value_schema_id": id, "records": [{"value": value}, {}]}),
        );
        let bytes = [&[0, 0, 0, 0, id], payload].concat();
        let written = kafka.read(name);
        let values = Vec::from_iter(written.iter().map(|it| it.value.as_deref()));
        assert_eq!(values, [Some(&*bytes), Some(&*bytes), None]);

        // With the schema's name in a header, and a plain key.
        kafka.write(ProducerRecord {
            topic: name,
            key: Some(b"plain"),
            value: Some(payload),
            headers: &[("__value_schema_id", Some(&bytes[..5]))],
            ..ProducerRecord::default()
        });
        let read = typed.get(&format!("/topics/{name}/partitions/0/records"));
        assert_eq!(
            json!(each(&read, "value")),
            json!([value, value, null, value])
        );
        assert_eq!(
            json!(each(&read, "key")),
            json!([value, null, null, "plain"])
        );
        let consumer = HttpConsumer::new(&typed, name, &json!({"format": name})).subscribed(name);
        assert_eq!(consumer.records(4), read);

        let wrong =
            json!({"value_schema_id": id, "records": [{"value": value}, {"value": {"name": 1}}]});
        assert!(
            typed
                .fail(&line, &wrong, 400)
                .starts_with("Record 1: The value")
        );
        assert_eq!(kafka.read(name).len(), 4);
    }
}

fn schemas_that_are_missing_invalid_or_incompatible_are_rejected() {
    let (_broker, http, kafka) = start();
    let avro = in_format(&http, "avro");
    let with = |name: &str, schema: Value| json!({name: schema, "records": [{"value": 1}]});
    avro.succeed("POST /topics/t", &with("value_schema", json!(r#""int""#)));
    for (body, code) in [
        (
            json!({"value_schema_id": 1, "records": [{"key": 1}]}),
            42201,
        ),
        (with("key_schema_id", json!(1)), 42202),
        (with("value_schema", json!("{")), 42205),
        (with("value_schema", json!({"type": "int"})), 422),
        (with("value_schema", json!(r#""string""#)), 42207),
        (with("value_schema_id", json!(99)), 42207),
    ] {
        avro.fail("POST /topics/t", &body, code);
    }
    let protobuf = in_format(&http, "protobuf");
    protobuf.fail("POST /topics/t", &with("value_schema_id", json!(1)), 42205);
    assert_eq!(kafka.read("t").len(), 1);

    let nulls = json!({"schema": r#"{"type":"array","items":"null"}"#});
    assert_eq!(http.register("nulls", &nulls), 2);
    let line = |offset| format!("GET /topics/t/partitions/0/records?offset={offset}");
    protobuf.fail(&line(0), NO_BODY, 40601);
    for (offset, (value, code, why)) in (1..).zip([
        (&b"text"[..], 40601, "has no schema ID"),
        (b"\0\0\0\0\x63", 40801, "schema 99"),
        (b"\0\0\0\0\x01\xff", 40601, "data is truncated"),
        (b"\0\0\0\0\x02\x80\xa8\xd6\xb9\x07\0", 40601, "larger than"),
    ]) {
        kafka.write_value("t", value);
        let message = avro.fail(&line(offset), NO_BODY, code);
        assert!(message.contains(why), "{message}");
    }
}
