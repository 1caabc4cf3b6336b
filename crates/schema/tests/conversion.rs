//! From bytes to JSON and back, in all languages. The threads of tests have stacks of 2 MiB.
#![cfg(feature = "schemas")]

use ottla_schema::{Schema, SchemaType, compact_json};
use proptest::prelude::*;

const BYTES_MAX: usize = 1 << 20;

const AVRO: &str = r#"{"type":"record","name":"shop.Order","fields":[
    {"name":"id","type":"long"},
    {"name":"price","type":"float"},
    {"name":"raw","type":"bytes"},
    {"name":"state","type":{"type":"enum","name":"State","symbols":["OPEN","DONE"]}},
    {"name":"tags","type":{"type":"map","values":{"type":"array","items":"boolean"}},"default":{}},
    {"name":"note","type":["null","string"],"default":"none"},
    {"name":"next","type":["null","Order"],"default":null}]}"#;

const PROTOBUF: &str = r#"syntax = "proto3"; package shop;
    import "google/protobuf/any.proto"; import "google/protobuf/timestamp.proto"; import "google/protobuf/struct.proto";
    message Order { int64 order_id = 1; repeated Order parts = 2; google.protobuf.Any any = 3;
        google.protobuf.Timestamp at = 4; map<string, int32> counts = 5; google.protobuf.Value free = 6; }
    message Other { message Inner { string text = 1; } }"#;

fn schema(schema_type: SchemaType, text: &str) -> Schema {
    Schema::parse(schema_type, text, &[]).expect("the schemas of tests are valid")
}

fn assert_rejected<T: std::fmt::Debug>(result: Result<T, ottla_schema::Mismatch>, part: &str) {
    let why = result.expect_err(part).0;
    assert!(why.contains(part), "{why}");
}

fn field(number: u8, content: &[u8]) -> Vec<u8> {
    let mut bytes = vec![number << 3 | 2];
    prost::encoding::encode_varint(content.len() as u64, &mut bytes);
    [&bytes, content].concat()
}

#[test]
fn avro_has_the_json_encoding_of_its_specification() {
    let schema = schema(SchemaType::Avro, AVRO);
    let json = r#"{"id":-9007199254740993,"price":0.1,"raw":"\u0000ÿ","state":"DONE","tags":{"a":[true,false]},"note":null,"next":{"shop.Order":{"id":1,"price":"NaN","raw":"","state":"OPEN","tags":{},"note":{"string":"é"},"next":null}}}"#;
    let bytes = schema.encode(json, BYTES_MAX).unwrap();
    assert_eq!(schema.render(&bytes, BYTES_MAX).unwrap(), json);
    let short = r#"{"state":"DONE","raw":"a","price":1,"id":64}"#;
    let expected = b"\x80\x01\x00\x00\x80\x3f\x02a\x02\x00\x02\x08none\x00";
    assert_eq!(schema.encode(short, BYTES_MAX).unwrap(), expected);
}

#[test]
fn avro_bytes_alone_have_no_length_and_blocks_may_have_a_size() {
    let bytes = schema(SchemaType::Avro, r#""bytes""#);
    assert_eq!(bytes.encode(r#""ab""#, 9).unwrap(), b"ab");
    assert_eq!(bytes.render(b"ab", 9).unwrap(), r#""ab""#);
    let array = schema(SchemaType::Avro, r#"{"type":"array","items":"int"}"#);
    let json = array.render(b"\x03\x04\x02\x04\x02\x06\x00", 99);
    assert_eq!(json.unwrap(), "[1,2,3]");
}

#[test]
fn json_that_is_no_avro_value_is_refused_with_its_place() {
    let schema = schema(SchemaType::Avro, AVRO);
    for (members, part) in [
        (r#""id":1.5"#, "at id: expected a value of type long"),
        (r#""note":"a""#, "at note: a union value must be null or"),
        (r#""note":{"int":1}"#, "no type 'int'"),
        (r#""tags":{"a":[true,1]}"#, "at tags[a][1]:"),
        (r#""state":"LOST""#, "no symbol 'LOST'"),
        (r#""raw":"€""#, "U+00FF"),
        (r#""other":1"#, "no field 'other'"),
        (
            r#""next":{"shop.Order":{}}"#,
            "next.id: the field is missing",
        ),
    ] {
        let json = format!(r#"{{"id":1,"price":1,"raw":"","state":"OPEN",{members}}}"#);
        assert_rejected(schema.encode(&json, BYTES_MAX), part);
    }
}

#[test]
fn avro_values_that_are_huge_or_deep_are_refused() {
    let nulls = schema(SchemaType::Avro, r#"{"type":"array","items":"null"}"#);
    let billion = b"\x80\xa8\xd6\xb9\x07\x00";
    assert_rejected(nulls.render(billion, BYTES_MAX), "larger than");
    let list = r#"{"type":"record","name":"L","fields":[{"name":"n","type":["null","L"]}]}"#;
    let list = schema(SchemaType::Avro, list);
    let links = |count| [vec![2; count], vec![0]].concat();
    let json = list.render(&links(127), BYTES_MAX).unwrap();
    assert_eq!(list.encode(&json, BYTES_MAX).unwrap(), links(127));
    assert_rejected(list.render(&links(900), BYTES_MAX), "deeper than");
    assert_rejected(list.encode(&"[".repeat(100_000), BYTES_MAX), "deeper than");
}

#[test]
fn defaults_that_multiply_are_given_up() {
    let mut text = r#"{"type":"record","name":"R0","fields":[]}"#.to_owned();
    for level in 1..40 {
        let inner = level - 1;
        text = format!(
            r#"{{"type":"record","name":"R{level}","fields":[{{"name":"a","type":{text},"default":{{}}}},{{"name":"b","type":"R{inner}","default":{{}}}}]}}"#
        );
    }
    let schema = Schema::parse_stored(SchemaType::Avro, &text, &[]).unwrap();
    assert_rejected(schema.encode("{}", BYTES_MAX), "too complex");
    assert_rejected(schema.render(b"", BYTES_MAX), "larger than");
}

#[test]
fn protobuf_has_its_canonical_json_and_message_indexes() {
    let schema = schema(SchemaType::Protobuf, PROTOBUF);
    let json = r#"{"orderId":"7","parts":[],"any":{"@type":"x/shop.Other.Inner","text":"a"},"at":"2020-01-02T03:04:05Z","counts":{"a":1}}"#;
    let bytes = schema.encode(json, BYTES_MAX).unwrap();
    assert_eq!(schema.render(&bytes, BYTES_MAX).unwrap(), json);
    assert_eq!(
        schema.encode(r#"{"order_id":7}"#, 9).unwrap(),
        b"\0\x08\x07"
    );
    let inner = schema.render(b"\x04\x02\x00\x0a\x01a", BYTES_MAX);
    assert_eq!(inner.unwrap(), r#"{"text":"a"}"#);
    assert_rejected(schema.encode(r#"{"x":1}"#, 9), "unrecognized field");
    assert_rejected(schema.render(&bytes, 20), "larger than");
}

#[test]
fn protobuf_messages_that_are_huge_or_deep_are_refused() {
    let schema = schema(SchemaType::Protobuf, PROTOBUF);
    let render = |bytes: &[u8]| schema.render(&[&[0], bytes].concat(), usize::MAX);
    assert_rejected(render(&b"\x12\x00".repeat(500_000)), "too many elements");
    let in_any = |inner: Vec<u8>, _| [field(1, b"/google.protobuf.Any"), field(2, &inner)].concat();
    let leaf = field(1, b"/shop.Other");
    assert!(render(&field(3, &(0..90).fold(leaf.clone(), in_any))).is_ok());
    assert_rejected(render(&field(3, &(0..3000).fold(leaf, in_any))), "levels");
    assert!(render(&(0..98).fold(Vec::new(), |inner, _| field(2, &inner))).is_ok());
    for (opening, closing) in [("[", "]"), (r#"{"a":"#, "}")] {
        let json = format!(
            r#"{{"free":{}1{}}}"#,
            opening.repeat(126),
            closing.repeat(126)
        );
        assert_rejected(schema.encode(&json, BYTES_MAX), "recursion limit");
    }
    let many = format!(r#"{{"parts":[{}{{}}]}}"#, "{},".repeat(100_000));
    assert_rejected(schema.encode(&many, BYTES_MAX), "too many elements");
}

#[test]
fn json_keeps_its_numbers_and_order_and_has_to_fit_when_it_is_written() {
    let schema = schema(SchemaType::Json, r#"{"required":["b"]}"#);
    let json = "{ \"b\": 1.10,\n \"a\": \"x \\\" y\" }";
    let compact = r#"{"b":1.10,"a":"x \" y"}"#;
    assert_eq!(schema.encode(json, 99).unwrap(), compact.as_bytes());
    assert_eq!(schema.render(json.as_bytes(), 99).unwrap(), compact);
    assert_rejected(schema.encode("{}", 99), "is missing");
    assert_rejected(schema.render(b"{} 1", 99), "invalid JSON");
    let deep = "[".repeat(100_000) + &"]".repeat(100_000);
    assert_rejected(compact_json(deep.as_bytes()), "deeper than");
}

proptest! {
    #[test]
    fn damaged_bytes_are_refused_or_become_json(changes in prop::collection::vec(any::<(usize, u8)>(), 1..4)) {
        static SAMPLES: std::sync::LazyLock<[(Schema, &str); 2]> = std::sync::LazyLock::new(|| [
            (schema(SchemaType::Avro, AVRO), r#"{"id":1,"price":1,"raw":"ab","state":"OPEN","tags":{"a":[true]}}"#),
            (schema(SchemaType::Protobuf, PROTOBUF), r#"{"parts":[{"free":[1,{}]}],"at":"2020-01-02T03:04:05Z","counts":{"a":1}}"#),
        ]);
        for (schema, json) in &*SAMPLES {
            let mut bytes = schema.encode(json, BYTES_MAX).unwrap();
            for (at, byte) in &changes {
                let at = at % bytes.len();
                bytes[at] = *byte;
            }
            if let Ok(json) = schema.render(&bytes, BYTES_MAX) {
                prop_assert_eq!(compact_json(json.as_bytes()).unwrap(), json);
            }
        }
    }
}
