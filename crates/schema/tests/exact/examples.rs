//! What programs see and may write, and what cannot be kept.

use ottla_schema::{ExactOptions, JsonStyle, Schema, SchemaType};

use super::random::{BYTES_MAX, convert};

const CREATED: &str = r#"{"type":"record","name":"Created","fields":[{"name":"id","type":"int"}]}"#;
const DELETED: &str = r#"{"type":"record","name":"Deleted","fields":[{"name":"id","type":"int"}]}"#;

const ORDER: &str = r#"syntax = "proto3"; package shop;
    import "google/protobuf/any.proto"; import "google/protobuf/timestamp.proto"; import "google/protobuf/struct.proto";
    import "google/protobuf/duration.proto"; import "google/protobuf/field_mask.proto"; import "google/protobuf/wrappers.proto";
    enum State { OPEN = 0; DONE = 1; }
    message Order { int64 order_id = 1; Order part = 2; State state = 3; optional bool gift = 4; map<int32, string> notes = 5;
        oneof payment { string card = 6; bytes token = 7; } repeated float sizes = 8; google.protobuf.Timestamp at = 9;
        google.protobuf.Any any = 10; google.protobuf.Value free = 11; google.protobuf.Duration wait = 12;
        google.protobuf.FieldMask mask = 13; google.protobuf.Int32Value count = 14; }"#;

fn avro(text: &str) -> Schema {
    Schema::parse(SchemaType::Avro, text, &[]).expect("the schemas of tests are valid")
}

fn protobuf(text: &str) -> Schema {
    Schema::parse(SchemaType::Protobuf, text, &[]).expect("the schemas of tests are valid")
}

fn encode(schema: &Schema, json: &str) -> Result<Vec<u8>, String> {
    schema
        .encode_as(JsonStyle::Exact, None, json, BYTES_MAX)
        .map_err(|why| why.0)
}

fn assert_rejected<T: std::fmt::Debug>(result: Result<T, String>, words: &str) {
    let why = result.expect_err(words);
    assert!(why.contains(words), "{why}");
}

#[test]
fn an_avro_record_always_names_its_branch_and_another_value_if_it_would_get_another_one() {
    let events = format!("[{CREATED},{DELETED}]");
    for (text, payload, json) in [
        (&*events, &b"\0\x02"[..], r#"{"Created":{"id":1}}"#),
        (&events, b"\x02\x02", r#"{"Deleted":{"id":1}}"#),
        (
            r#"["string","bytes"]"#,
            b"\x02\x06abc",
            r#"{"bytes":"YWJj"}"#,
        ),
        (r#"["null","string","long"]"#, b"\x04\x02", "1"),
        (r#"["int","long"]"#, b"\x02\x02", r#"{"long":1}"#),
        (
            r#"["null",{"type":"map","values":"int"}]"#,
            b"\x02\x02\x06map\x02\0",
            r#"{"map":1}"#,
        ),
        (
            r#"["int",{"type":"map","values":"int"}]"#,
            b"\x02\x02\x06int\x02\0",
            r#"{"map":{"int":1}}"#,
        ),
    ] {
        let schema = avro(text);
        assert_eq!(
            convert(&schema, &schema, payload),
            Ok((json.to_owned(), payload.to_vec()))
        );
    }
}

#[test]
fn an_avro_value_keeps_its_type_in_another_schema_or_is_rejected() {
    let events = avro(&format!("[{CREATED},{DELETED}]"));
    let converted =
        |target: &str, payload: &[u8]| convert(&events, &avro(target), payload).map(|it| it.1);
    let elsewhere = format!("[{DELETED},{CREATED}]").replace(r#""name":"D"#, r#""name":"v2.D"#);
    assert_eq!(converted(&elsewhere, b"\0\x02"), Ok(b"\x02\x02".into()));
    assert_eq!(converted(&elsewhere, b"\x02\x02"), Ok(b"\0\x02".into()));
    assert_eq!(converted(DELETED, b"\x02\x02"), Ok(b"\x02".into()));
    assert_rejected(converted(DELETED, b"\0\x02"), "has type 'Created'");
    assert_rejected(
        converted(&format!(r#"["null",{CREATED}]"#), b"\x02\x02"),
        "has type 'Deleted'",
    );

    let (bytes, either) = (
        avro(r#"["null","bytes"]"#),
        avro(r#"["null","string","bytes"]"#),
    );
    assert_eq!(
        convert(&bytes, &either, b"\x02\x06abc").unwrap().1,
        b"\x04\x06abc"
    );
    assert_eq!(convert(&bytes, &either, b"\0").unwrap().1, b"\0");
    assert_rejected(
        convert(
            &avro(r#""double""#),
            &avro(r#""float""#),
            &(1.0_f64 / 3.0).to_le_bytes(),
        ),
        "more digits",
    );
}

#[test]
fn an_object_that_two_records_can_hold_must_name_its_type() {
    let events = avro(&format!("[{CREATED},{DELETED}]"));
    assert_rejected(encode(&events, r#"{"id":1}"#), "'Created' or 'Deleted'");
    assert_rejected(encode(&events, r#"{"Moved":{"id":1}}"#), "'Moved'");
    assert_rejected(encode(&events, r#"{"Deleted":{"id":"a"}}"#), "at id");
    assert_eq!(events.message_type(b"\x02\x02"), Some("Deleted"));
    let moved = r#"{"Deleted":{"id":1}}"#;
    assert_eq!(encode(&avro(DELETED), moved), Ok(vec![2]));
    assert_rejected(encode(&avro(CREATED), moved), "'Deleted'");
}

#[test]
fn only_a_computed_number_is_rounded_to_a_decimal() {
    let price = avro(r#"{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}"#);
    let converted = |is_of_source: bool| {
        let options = ExactOptions {
            is_source_number: Some(&|_| is_of_source),
            ..ExactOptions::default()
        };
        price
            .encode_exact(&options, "59.699999999999996", BYTES_MAX)
            .ok()
    };
    assert_eq!(converted(false), encode(&price, "59.70").ok());
    assert_eq!(converted(true), None);
    assert_rejected(encode(&price, "59.699"), "does not fit");
}

#[test]
fn a_computed_number_gets_the_branch_that_holds_it() {
    let schema = avro(r#"["float","double"]"#);
    assert_eq!(encode(&schema, "0.5").unwrap()[0], 0);
    assert_eq!(encode(&schema, "0.30000000000000004").unwrap()[0], 2);
    assert_eq!(
        encode(&avro(r#"["string","float"]"#), "0.30000000000000004").unwrap()[1..],
        0.3_f32.to_le_bytes()
    );
    let decimal = avro(r#"{"type":"bytes","logicalType":"decimal","precision":9,"scale":8}"#);
    assert_eq!(encode(&decimal, "1.2E-7"), Ok(vec![12]));
    assert_rejected(encode(&decimal, "1.00000000000000000001e0"), "does not fit");
}

#[test]
fn protobuf_has_the_names_of_its_schema_and_accepts_those_of_json() {
    let schema = protobuf(ORDER);
    let json = r#"{"order_id":"9007199254740993","state":7,"gift":false,"notes":{"-1":"a"},"token":"+/8=","sizes":[0.1,1e+30,"NaN"],
        "at":"2026-12-28T12:30:00.250Z","any":{"@type":"x/shop.Order","card":""},"free":{"a":[1.5,null]},"wait":"-0.500s",
        "mask":"a.displayName,b","count":0}"#;
    let payload = schema.encode(json, BYTES_MAX).unwrap();
    let (exact, again) = convert(&schema, &schema, &payload).unwrap();
    assert!(
        exact.starts_with(r#"{"order_id":9007199254740993,"#),
        "{exact}"
    );
    let parsed = |payload| schema.render(payload, BYTES_MAX).unwrap();
    assert_eq!(parsed(&again), parsed(&payload));
    assert_eq!(encode(&schema, json), Ok(again));
    assert_eq!(
        encode(&schema, r#"{"orderId":1e2,"gift":null}"#),
        Ok(b"\0\x08\x64".into())
    );
}

#[test]
fn protobuf_fields_that_repeat_are_merged_as_by_other_parsers() {
    let schema = protobuf(ORDER);
    let payload = b"\0\x32\x01a\x12\x02\x08\x01\x08\x01\x3a\x00\x12\x02\x18\x01\x08\x02\x45\0\0\0\0\x42\x04\0\0\x80\x3f";
    let (_, again) = convert(&schema, &schema, payload).unwrap();
    assert_eq!(
        schema.render(&again, BYTES_MAX),
        schema.render(payload, BYTES_MAX)
    );
}

#[test]
fn protobuf_keeps_groups_extensions_and_names_that_differ_only_in_style() {
    let old = protobuf(
        "message A { optional group Part = 1 { optional int32 n = 2 [default = 7]; } extensions 10 to 20; } extend A { repeated sint32 more = 10; }",
    );
    let payload = b"\0\x0b\x0c\x50\x01\x50\x02\x2b\x08\x01\x2c";
    let json = r#"{"part":{},"[more]":[-1,1],"@unknown":"KwgBLA=="}"#;
    assert_eq!(
        convert(&old, &old, payload),
        Ok((json.to_owned(), payload.into()))
    );
    let similar =
        protobuf(r#"syntax = "proto3"; message A { int32 user_id = 1; int32 userId = 2; }"#);
    let (json, payload) = (r#"{"user_id":1,"userId":2}"#, b"\0\x08\x01\x10\x02");
    assert_eq!(
        convert(&similar, &similar, payload),
        Ok((json.to_owned(), payload.into()))
    );
}

#[test]
fn a_protobuf_key_has_the_same_bytes_as_in_the_other_styles() {
    let (schema, json) = (
        protobuf(ORDER),
        r#"{"card":"a","part":{},"notes":{"10":"a","0":"","9":"b"}}"#,
    );
    let key = schema.encode_exact(
        &ExactOptions {
            is_key: true,
            ..ExactOptions::default()
        },
        json,
        BYTES_MAX,
    );
    assert_eq!(key, schema.encode(json, BYTES_MAX));
}

#[test]
fn what_protobuf_cannot_keep_is_rejected_with_its_place() {
    let schema = protobuf(ORDER);
    let deep = format!(r#"{{"free":{}1{}}}"#, "[".repeat(200), "]".repeat(200));
    for (json, words) in [
        (
            r#"{"part":{"order_id":1.5}}"#,
            "at part.order_id: expected an integer",
        ),
        (r#"{"order_id":9223372036854775808}"#, "range of int64"),
        (
            r#"{"sizes":[1,1e39]}"#,
            "at sizes[1]: the number is out of range",
        ),
        (r#"{"state":"LOST"}"#, "no value 'LOST'"),
        (r#"{"card":"a","token":""}"#, "oneof 'payment'"),
        (r#"{"other":1}"#, "shop.Order has no field 'other'"),
        (r#"{"@unknown":"CAE="}"#, "the unknown field 1 would become"),
        (r#"{"@unknown":"eA=="}"#, "truncated"),
        (r#"{"any":{"@type":"x/Other"}}"#, "no message for the type"),
        (r#"{"at":"soon"}"#, "expected a time"),
        (&deep, "100 levels"),
    ] {
        assert_rejected(encode(&schema, json), words);
    }
    let render = |bytes: &[u8], max| {
        schema
            .render_as(JsonStyle::Exact, &[&[0], bytes].concat(), max)
            .map_err(|why| why.0)
    };
    assert_rejected(render(b"\x5a\x00", BYTES_MAX), "has no value");
    assert_rejected(
        render(&b"\x08\x01".repeat(1_100_000), BYTES_MAX),
        "too many elements",
    );
    assert_rejected(render(b"", 10), "larger than");
}

/// Converts the JSON of one schema to that of another, as a program that changes nothing does.
fn converted(source: &Schema, json: &str, target: &Schema) -> Result<String, String> {
    let (_, encoded) = convert(source, target, &encode(source, json)?)?;
    let rendered = target.render_as(JsonStyle::Exact, &encoded, BYTES_MAX);
    rendered.map_err(|why| why.0)
}

#[test]
fn text_and_bytes_keep_their_content_in_every_pair_of_languages() {
    let schemas = |kind: &str, wrapper: &str| {
        let fields = format!(
            r#"{{"name":"v","type":"{kind}"}},{{"name":"w","type":["null","{kind}"]}},
            {{"name":"l","type":{{"type":"array","items":"{kind}"}}}},
            {{"name":"m","type":{{"type":"map","values":"{kind}"}}}},{{"name":"r","type":["null","R"],"default":null}}"#
        );
        let message = format!(
            r#"syntax = "proto3"; import "google/protobuf/wrappers.proto"; message R {{ {kind} v = 1;
            google.protobuf.{wrapper} w = 2; repeated {kind} l = 3; map<string, {kind}> m = 4; R r = 5; }}"#
        );
        [
            avro(&format!(
                r#"{{"type":"record","name":"R","fields":[{fields}]}}"#
            )),
            protobuf(&message),
        ]
    };
    let json = |it: &str| {
        let fields = format!(r#""v":"{it}","w":"{it}","l":["{it}"],"m":{{"k":"{it}"}}"#);
        format!(r#"{{{fields},"r":{{{fields}}}}}"#)
    };
    let (texts, bytes) = (
        schemas("string", "StringValue"),
        schemas("bytes", "BytesValue"),
    );
    for (text, bytes) in texts
        .iter()
        .flat_map(|it| bytes.iter().map(move |other| (it, other)))
    {
        let count = |found: Result<String, String>, it| found.unwrap().matches(it).count();
        assert_eq!(
            count(converted(text, &json("John"), bytes), r#""Sm9obg==""#),
            8
        );
        assert_eq!(
            count(converted(bytes, &json("Sm9obg=="), text), r#""John""#),
            8
        );
        let error = converted(bytes, &json("/w=="), text).unwrap_err();
        assert!(
            error.contains("at v: the source has bytes that are not valid UTF-8"),
            "{error}"
        );
    }
}

#[test]
fn a_time_out_of_range_is_not_copied_into_another_unit() {
    let time = |unit: &str| {
        avro(&format!(
            r#"{{"type":"long","logicalType":"timestamp-{unit}"}}"#
        ))
    };
    let far = i64::MAX.to_string();
    assert_eq!(
        converted(&time("micros"), &far, &time("micros")),
        Ok(far.clone())
    );
    let error = converted(&time("micros"), &far, &time("millis")).unwrap_err();
    assert!(error.contains("out of range"), "{error}");
}

#[test]
fn the_records_that_can_need_their_name_are_listed() {
    let record = |name: &str, field: &str| {
        format!(
            r#"{{"type":"record","name":"{name}","fields":[{{"name":"{field}","type":"int"}}]}}"#
        )
    };
    let union = [
        record("Credit", "card"),
        record("Debit", "card"),
        record("Cash", "sum"),
    ]
    .join(",");
    let order = format!(
        r#"{{"type":"record","name":"Order","fields":[{{"name":"pay","type":["null",{union}]}}]}}"#
    );
    let order = avro(&order);
    assert_eq!(order.type_names().branches, ["Cash", "Credit", "Debit"]);
    assert_eq!(order.type_names().implied, ["Order"]);
}
