//! Files that protox or prost-reflect reject, but Confluent's libraries accept, and the ways to write a map.

use ottla_schema::JsonStyle;

use crate::protobuf::samples::{parse_with, proto3, schema, serialized};

#[test]
fn fields_may_differ_only_in_underscores_or_letter_case() {
    let parsed = schema(&proto3(
        "message M { int32 _id = 1; optional int32 id = 2; int32 p = 3; int32 P = 4; int32 a_b = 5; int32 aB = 6; }",
    ));
    let json = r#"{"_id":1,"id":2,"p":3,"P":4}"#;
    let bytes = parsed.encode(json, 100).unwrap();
    assert_eq!(bytes, [0, 8, 1, 16, 2, 24, 3, 32, 4]);
    let rendered = parsed.render_as(JsonStyle::Exact, &bytes, 100).unwrap();
    assert_eq!(rendered, r#"{"_id":1,"id":2,"p":3,"P":4,"a_b":0,"aB":0}"#);
    assert_eq!(
        schema(&serialized(&parsed)).normalized_text(),
        parsed.normalized_text()
    );
    assert!(!parsed.normalized_text().contains("Ottla"));
}

#[test]
fn what_only_protoc_rejects_is_accepted() {
    for text in [
        "enum A { UNKNOWN = 0; } enum B { UNKNOWN = 0; } message M { B b = 1; }",
        "enum A { ONE = 1; } message M { A a = 1; }",
        "package my-db.public; message M { .my-db.public.M m = 1; }",
        "message M { google.protobuf.Timestamp t = 1; google.type.PostalAddress a = 2; }",
        "import 'dir/other.proto'; message M { Other o = 1; }",
    ] {
        let parse = |text: &str| {
            parse_with(text, &[("other", "message Other {}")])
                .unwrap_or_else(|why| panic!("{text}: {why}"))
        };
        let parsed = parse(&proto3(text));
        assert_eq!(
            parse(&serialized(&parsed)).normalized_text(),
            parsed.normalized_text()
        );
        assert!(
            !parsed.normalized_text().contains("Ottla") && parsed.check(&[0]).is_ok(),
            "{text}"
        );
    }
}

#[test]
fn an_edition_is_stored_as_proto2_with_its_features() {
    let parsed = schema(
        r#"edition = "2023"; option features.field_presence = IMPLICIT;
        message M { int32 a = 1; N n = 2 [features.message_encoding = DELIMITED]; oneof o { int32 b = 3; } reserved old, older;
            message N { repeated int32 c = 1; } }"#,
    );
    assert!(
        parsed.text().contains("optional int32 a = 1;") && parsed.text().contains("field_presence")
    );
    assert_eq!(
        schema(&serialized(&parsed)).normalized_text(),
        parsed.normalized_text()
    );
    let delimited = [0, 19, 8, 7, 20];
    assert_eq!(
        parsed.render(&delimited, 100).unwrap(),
        r#"{"n":{"c":[7]}}"#
    );
    assert_eq!(parsed.encode(r#"{"n":{"c":[7]}}"#, 100).unwrap(), delimited);
}

#[test]
fn all_ways_to_write_a_map_are_one_schema_and_only_declared_messages_count() {
    let (map, nested) = ("map<string, int64> m = 1;", "message B { int32 z = 1; }");
    let entry = "repeated mEntry m = 1; message mEntry { option map_entry = true; string key = 1; int64 value = 2; }";
    let all = [[map, nested], [nested, map], [entry, nested]]
        .map(|it| schema(&proto3(&format!("message A {{ {} }}", it.concat()))));
    for parsed in &all {
        assert_eq!(
            (parsed.identity(true), parsed.identity(false)),
            (all[0].identity(true), all[0].identity(false))
        );
        assert_eq!(parsed.message_name(&[4, 0, 0, 8, 1]), Some("A.B"));
    }
    // A writer that counts the entry is understood too.
    assert_eq!(
        [&all[0], &all[2]].map(|it| it.message_name(&[4, 0, 2, 8, 1])),
        [Some("A.B"); 2]
    );
}
