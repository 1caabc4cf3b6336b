//! The rules of compatibility.

use crate::protobuf::samples::{parse_with, proto3, schema};

fn error_types(found: &[String]) -> String {
    let types: Vec<&str> = found.iter().filter_map(|it| it.split('"').nth(1)).collect();
    types.join(" ")
}

/// A line has the writer's schema, the reader's, and the error types.
fn assert_cases(cases: &str, whole: impl Fn(&str) -> String) {
    for case in cases.lines().filter(|it| !it.trim().is_empty()) {
        let parts: Vec<&str> = case.split('|').map(str::trim).collect();
        let found = schema(&whole(parts[1])).incompatibilities(&schema(&whole(parts[0])));
        assert_eq!(error_types(&found), parts[2], "{case}");
    }
}

#[test]
fn scalar_types_can_change_within_their_group() {
    let groups = [
        "int32 uint32 int64 uint64 bool E",
        "sint32 sint64",
        "string bytes",
        "fixed32 sfixed32",
        "fixed64 sfixed64",
        "float",
        "double",
    ];
    let with = |name| {
        schema(&proto3(&format!(
            "enum E {{ A = 0; }} message M {{ {name} f = 1; }}"
        )))
    };
    let all: Vec<_> = groups
        .iter()
        .flat_map(|group| group.split(' ').map(move |it| (group, with(it))))
        .collect();
    for (reader_group, reader) in &all {
        for (writer_group, writer) in &all {
            let expected = if reader_group == writer_group {
                ""
            } else {
                "FIELD_SCALAR_KIND_CHANGED"
            };
            assert_eq!(error_types(&reader.incompatibilities(writer)), expected);
        }
    }
}

#[test]
fn fields_and_oneofs_follow_confluents_rules() {
    let cases = "
        int32 a = 1; | int32 renamed = 1; string b = 2; |
        int32 a = 1; map<string, A> b = 2; | reserved 1; |
        int32 a = 1; | optional int32 a = 1; |
        int32 a = 1; | A a = 1; | FIELD_KIND_CHANGED
        A a = 1; | B a = 1; | FIELD_NAMED_TYPE_CHANGED
        A a = 1; string b = 2; | repeated .A a = 1; repeated bytes b = 2; |
        repeated int32 a = 1; | int32 a = 1; |
        repeated int32 a = 1; | optional int32 a = 1; | FIELD_NUMERIC_LABEL_CHANGED
        map<int32, A> a = 1; | map<int64, A> b = 1; |
        map<int32, A> a = 1; | map<string, A> a = 1; | FIELD_SCALAR_KIND_CHANGED
        map<int32, A> a = 1; | map<int32, B> a = 1; | FIELD_NAMED_TYPE_CHANGED
        map<int32, A> a = 1; | repeated A a = 1; | FIELD_KIND_CHANGED
        message N {} | | MESSAGE_REMOVED
        message N { M a = 1; int32 b = 2; } | message N { M a = 1; float b = 2; } | FIELD_SCALAR_KIND_CHANGED
        enum E { X = 0; Y = 1; } enum F { Z = 0; } | enum E { X = 0; W = 2; } |
        int32 a = 1; | oneof o { int32 a = 1; int32 b = 2; } |
        oneof o { int32 a = 1; } | oneof o { int32 a = 1; int32 b = 2; } |
        oneof o { int32 a = 1; int32 b = 2; } | oneof p { int32 a = 1; int32 b = 2; } |
        oneof o { int32 a = 1; int32 b = 2; } | int32 a = 1; int32 b = 2; |
        oneof o { int32 a = 1; int32 b = 2; } | oneof o { int32 a = 1; } | ONEOF_FIELD_REMOVED
        oneof o { int32 a = 1; int32 b = 2; } | oneof p { int32 a = 1; } | ONEOF_FIELD_REMOVED
        oneof o { int32 a = 1; int32 b = 2; } | oneof o { int32 a = 1; } int32 b = 2; |
        oneof o { int32 a = 1; } | oneof o { string a = 1; } | FIELD_SCALAR_KIND_CHANGED
        int32 a = 1; optional int32 b = 2; | oneof o { int32 a = 1; int32 b = 2; } | MULTIPLE_FIELDS_MOVED_TO_ONEOF
        int32 a = 1; oneof o { int32 b = 2; } | oneof o { int32 a = 1; int32 b = 2; } | FIELD_MOVED_TO_EXISTING_ONEOF";
    assert_cases(cases, |it| {
        proto3(&format!(
            "message M {{ {it} }} message A {{}} message B {{}}"
        ))
    });
}

#[test]
fn required_fields_can_neither_come_nor_go() {
    let cases = "
        | required int32 a = 1; | REQUIRED_FIELD_ADDED
        required int32 a = 1; | | REQUIRED_FIELD_REMOVED
        optional string a = 1; | required string a = 1; |
        required string a = 1; | optional string a = 1; |
        required int32 a = 1; | optional int32 a = 1; | FIELD_NUMERIC_LABEL_CHANGED
        optional group G = 1 {} | optional G g = 1; message G {} | FIELD_KIND_CHANGED";
    assert_cases(cases, |it| format!("message M {{ {it} }}"));
}

#[test]
fn messages_may_come_and_move_but_not_go_or_change_their_package() {
    let cases = "
        message A {} message B {} | message C {} message B {} message A {} |
        message A {} message B {} | message A {} | MESSAGE_REMOVED
        package a; message A { A a = 1; } | package bb; message A { A a = 1; } | PACKAGE_CHANGED";
    assert_cases(cases, proto3);
}

#[test]
fn imported_messages_are_compared_where_they_are_used() {
    let sent = "import 'i'; message M { optional Used a = 1; }";
    let writer = parse_with(
        sent,
        &[(
            "i",
            "message Used { optional int32 a = 1; } message Other {}",
        )],
    );
    let reader = parse_with(sent, &[("i", "message Used { optional string a = 1; }")]);
    let expected = "{errorType:\"FIELD_SCALAR_KIND_CHANGED\", description:\"The field 1 ('Used.a') has an \
             incompatible scalar type in the writer's schema\"}";
    assert_eq!(
        reader.unwrap().incompatibilities(&writer.unwrap()),
        [expected]
    );
}

#[test]
fn at_most_a_hundred_incompatibilities_are_listed() {
    let many: String = (0..150).map(|it| format!("message M{it} {{}}")).collect();
    assert_eq!(
        schema("message A {}")
            .incompatibilities(&schema(&many))
            .len(),
        100
    );
}
