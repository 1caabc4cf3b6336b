//! Texts, descriptors and imports.

use prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;

use crate::protobuf::samples::{
    PROTO2, PROTO3, descriptor_bytes, parse_with, proto3, schema, serialized,
};

fn descriptor(text: &str) -> FileDescriptorProto {
    FileDescriptorProto::decode(&descriptor_bytes(&schema(text))[..]).expect("it is a descriptor")
}

#[test]
fn the_text_has_the_layout_of_confluents_registry() {
    let sent = "\u{feff}syntax='proto3';\r\npackage a.b; // why\r\nimport 'google/type/date.proto'; enum E{X=0;}
        option java_package='p'; message M{oneof o{int32 a=1;} message N{} google.type.Date d=2[deprecated=true];
        reserved 5; N n=3[deprecated=true,json_name='m'];} service S{rpc R(M)returns(M);}";
    let expected = r#"syntax = "proto3";
package a.b;

import "google/type/date.proto";

option java_package = "p";

message M {
  reserved 5;

  google.type.Date d = 2 [deprecated = true];
  N n = 3 [
    deprecated = true,
    json_name = "m"
  ];

  oneof o {
    int32 a = 1;
  }

  message N {}
}
enum E {
  X = 0;
}

service S {
  rpc R (M) returns (M);
}
"#;
    assert_eq!(schema(sent).text(), expected);
    assert_eq!(schema(sent).record_names()[0], "a.b.M");
    assert_eq!(schema(&proto3("enum E { X = 0; }")).record_names(), [""; 0]);
}

#[test]
fn every_form_of_a_schema_reads_back_as_the_same_schema() {
    for sample in [PROTO3, PROTO2] {
        let first = schema(sample);
        let again = schema(&first.text());
        assert_eq!(again.text(), first.text());
        assert_eq!(serialized(&again), serialized(&first));
        for form in [first.text(), first.normalized_text(), serialized(&first)] {
            let other = schema(&form);
            assert_eq!(other.normalized_text(), first.normalized_text());
            assert_eq!(schema(&other.text()).text(), other.text());
            assert_eq!(other.incompatibilities(&first), [""; 0]);
        }
        assert_eq!(
            schema(&first.normalized_text()).text(),
            first.normalized_text()
        );
    }
}

#[test]
fn the_descriptor_is_what_a_compiler_makes_of_the_text_that_was_sent() {
    // Oneofs and extensions that are groups move in the text, which has no meaning.
    let settled = |mut file: FileDescriptorProto| {
        file.extension.sort_by_key(|it| it.number);
        for message in &mut file.message_type {
            message.field.sort_by_key(|it| it.number);
            message.nested_type.sort_by_key(|it| it.options.is_some());
        }
        FileDescriptorProto {
            source_code_info: None,
            ..file
        }
    };
    let with_meta = PROTO3.replace("(confluent.field_meta)", "(meta)").replace("/* why */", "").replace(
        "import \"confluent/meta.proto\";",
        "import 'google/protobuf/descriptor.proto'; extend google.protobuf.FieldOptions { Meta meta = 5000; }
        message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; }",
    );
    for sample in [
        &with_meta,
        &PROTO2.replace("default = 1e300", "default = 1.5"),
    ] {
        let mut pool = prost_reflect::DescriptorPool::global();
        let file = protox::file::File::from_source("default", sample).unwrap();
        pool.add_file_descriptor_proto(file.into()).unwrap();
        let compiled = pool
            .get_file_by_name("default")
            .unwrap()
            .file_descriptor_proto()
            .clone();
        assert_eq!(settled(descriptor(sample)), settled(compiled));
    }
}

#[test]
fn custom_options_and_defaults_survive_the_descriptor() {
    let text =
        schema(&serialized(&schema(PROTO2))).text() + &schema(&serialized(&schema(PROTO3))).text();
    for part in [
        "option (old.marks) = 2;\noption (old.marks) = 1;",
        "option (old.ratio) = -1e999;",
        "limit: -1.5e-7,",
        "[old.more]: 3",
        r#"[default = "a\n\"b\" ü"]"#,
        r#"[default = "\000\377'"]"#,
        "[default = -inf]",
        "[default = 5]",
        "repeated .shop.v1.Order.LinesBySkuEntry lines_by_sku = 9;",
        "  optional string coupon = 3 [\n    (confluent.field_meta) = {\n      tags: [\n        \"PII\"\n",
        "json_name = \"code\"",
    ] {
        assert!(text.contains(part), "{part}\n{text}");
    }
    assert!(!text.contains("placedAt"));
}

#[test]
fn the_descriptor_has_the_same_bytes_each_time() {
    let entries: String = (0..20)
        .map(|it| format!("params {{key: '{it}'}}"))
        .collect();
    let sent = format!("option (confluent.file_meta) = {{ {entries} }};");
    assert_eq!(serialized(&schema(&sent)), serialized(&schema(&sent)));
}

#[test]
fn a_large_default_is_short_in_the_descriptor() {
    let file = descriptor("message M { optional double a = 1 [default = 1e300]; }");
    assert_eq!(file.message_type[0].field[0].default_value(), "1e300");
}

#[test]
fn nested_messages_keep_their_indexes_beside_maps() {
    let first = schema(PROTO3);
    for text in [first.text(), first.normalized_text(), serialized(&first)] {
        let nested = &descriptor(&text).message_type[0].nested_type;
        assert_eq!((nested[0].name(), nested[1].name()), ("Line", "Note"));
    }
}

#[test]
fn order_and_spelling_without_meaning_vanish_in_the_normalized_text() {
    let one = "package p; import 'google/type/date.proto'; import 'confluent/meta.proto';
        option java_package = 'j'; option go_package = 'g'; enum E { A = 0; C = 2; B = 1; }
        message M { E b = 2 [json_name = 'b']; string a = 1 [(confluent.field_meta).doc = 'd']; reserved 9, 8;
          map<string, E> m = 3; }";
    let other = "package p; import 'confluent/meta.proto'; import 'google/type/date.proto';
        option go_package = 'g'; option java_package = 'j'; enum E { A = 0; B = 1; C = 2; }
        message M { string a = 0x1 [(.confluent.field_meta) = {doc: 'd'}]; .p.E b = 2; reserved 8; reserved 9;
          repeated MEntry m = 3; message MEntry { option map_entry = true; string key = 1; p.E value = 2; } }";
    let (one, other) = (schema(&proto3(one)), schema(&proto3(other)));
    assert_ne!(one.text(), other.text());
    assert_eq!(one.normalized_text(), other.normalized_text());
}

#[test]
fn options_without_a_definition_stay_in_the_text() {
    let sent = proto3(
        "option (z) = {a: 1 b {}}; message M { int32 a = 1 [(mine).x = 'y', deprecated = true]; }",
    );
    for text in [schema(&sent).text(), schema(&sent).normalized_text()] {
        assert!(
            text.contains("option (z) = {\n  a: 1,\n  b: {}\n};")
                && text.contains("(mine).x = \"y\""),
            "{text}"
        );
    }
}

#[test]
fn confluents_options_need_no_import_in_any_package() {
    let sent = proto3(
        "package io.confluent.demo; message M { string a = 1 [(confluent.field_meta).tags = 'PII']; }",
    );
    assert!(
        schema(&serialized(&schema(&sent)))
            .text()
            .contains("\"PII\"")
    );
}

#[test]
fn the_files_that_clients_do_not_send_are_built_in() {
    let google = "calendar_period color date datetime dayofweek decimal expr fraction interval latlng localized_text
        money month phone_number postal_address quaternion timeofday";
    let google = google
        .split_whitespace()
        .map(|it| format!("google/type/{it}"));
    let others = "confluent/meta confluent/types/decimal confluent/type/variant google/protobuf/api google/protobuf/struct";
    let names = google.chain(others.split(' ').map(str::to_owned));
    let imports: String = names.map(|it| format!("import '{it}.proto';")).collect();
    schema(&proto3(&format!(
        "{imports} message M {{ confluent.type.Decimal a = 1; google.type.Money b = 2; }}"
    )));
    // Some clients register them all the same.
    let own = proto3("package google.protobuf; message Timestamp { int64 seconds = 1; }");
    parse_with(
        PROTO3,
        &[("google/protobuf/timestamp.proto", &schema(&own).text())],
    )
    .unwrap();
}

#[test]
fn imports_are_found_among_the_references_also_through_public_ones() {
    let references = [
        ("c", "message C {}"),
        ("b", "import public 'c';"),
        ("default", "import public 'b';"),
    ];
    let sent = "import 'default'; message M { optional C c = 1; }";
    let first = parse_with(sent, &references).unwrap();
    let file = FileDescriptorProto::decode(&descriptor_bytes(&first)[..]).unwrap();
    assert_eq!(
        (file.name(), &file.dependency[..]),
        ("default", &["default".to_owned()][..])
    );
    assert_eq!(file.source_code_info, None);
    assert!(
        parse_with(&serialized(&first), &references)
            .unwrap()
            .text()
            .contains("optional .C c = 1;")
    );
    assert!(parse_with(sent, &references[1..]).is_err());
}
