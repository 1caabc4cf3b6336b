//! What is wrong or too much is rejected with a short message, and nothing panics or takes long.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use proptest::prelude::*;
use proptest::sample::Index;
use prost::Message;
use prost_reflect::prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorProto};

use crate::protobuf::samples::{PROTO2, PROTO3, descriptor_bytes, parse_with, schema};

const WITH_OPTION: &str =
    "import 'google/protobuf/descriptor.proto'; message R { optional R r = 1; }
    extend google.protobuf.FileOptions { optional R o = 5000; }";

fn assert_rejected(text: &str, references: &[(&str, &str)], expected: &str) {
    let why = parse_with(text, references)
        .err()
        .map(|it| it.0)
        .unwrap_or_default();
    assert!(
        why.contains(expected) && why.len() < 600,
        "{text:.200}: {why:.700}"
    );
}

fn nested(open: &str, close: &str, levels: usize) -> String {
    open.repeat(levels) + &close.repeat(levels)
}

#[test]
fn mistakes_are_named_with_their_line() {
    for (text, expected) in [
        (" \n", "empty"),
        (
            "/* a\n*/ message M {\n optional int32 a 1; }",
            "line 3: expected '='",
        ),
        (
            "\n\n\n\n\n\nmessage M { optional Missing a = 1; }",
            "line 7: name 'Missing' is not defined",
        ),
        (
            "message M {\n optional int32 a = 1;",
            "line 2: expected '}'",
        ),
        ("option a = 'b\n';", "unterminated string"),
        ("option a = '\\u12';", "invalid escape"),
        ("message M {} /*", "unterminated comment"),
        (
            "// c\nedition = \"2099\";",
            "line 2: edition '2099' is not supported",
        ),
        (
            "import 'Cargo.toml'; message M { optional Package a = 1; }",
            "not found in the schema's references or the built-in files",
        ),
        (
            "import 'google/type/date.proto'; import 'google/type/date.proto';",
            "twice",
        ),
        ("message M { reserved 1 to 5, 5; }", "ranges overlap"),
        ("message M { option map_entry = true; }", "a map entry must"),
        (
            "package google.protobuf; message FileOptions {}",
            "built in",
        ),
        ("AAAA", "neither .proto text nor"),
        ("{\"type\": \"record\"}", "line 1"),
    ] {
        assert_rejected(text, &[], expected);
    }
    assert_rejected("import 'i';", &[("i", "\nmessage {}")], "in 'i': line 2");
    let twice = "extend google.protobuf.FileOptions { optional int32 p = 5000; } option (p) = 1; option (o).r = {};";
    assert_rejected(
        &format!("{WITH_OPTION} {twice}"),
        &[],
        "have the number 5000",
    );
}

#[test]
fn what_is_too_deep_or_too_long_is_refused_by_a_named_limit() {
    let ranges: String = (2..900).map(|it| format!(", {it}")).collect();
    for (text, expected) in [
        (nested("message M {", "}", 90_000), "72 levels of brackets"),
        (nested("message M {", "}", 72), "limit"),
        (
            format!(
                "message M {{ {} }}",
                nested("optional group G = 1 {", "}", 71)
            ),
            "limit",
        ),
        (
            format!(
                "{WITH_OPTION} option (o) = {{ {} }};",
                nested("r <", ">", 200_000)
            ),
            "72 levels",
        ),
        (
            format!(
                "{WITH_OPTION} option (o) = {{ {} }};",
                nested("r {", "}", 71)
            ),
            "16 levels",
        ),
        (
            format!("{WITH_OPTION} option (o){} = {{}};", ".r".repeat(200)),
            "16 levels",
        ),
        (
            format!("package a{};", " . a".repeat(200_000)),
            "1024 bytes in a name",
        ),
        (
            format!(
                "package {}; message {} {{}}",
                "a".repeat(300),
                "b".repeat(300)
            ),
            "512 bytes",
        ),
        (
            format!(
                "message M {{ extensions 1{ranges} [{}a=1]; }}",
                "a=1,".repeat(9000)
            ),
            "ranges share",
        ),
        (
            format!("option optimize_for = '{}';", "é".repeat(100_000)),
            "line 1",
        ),
    ] {
        assert_rejected(&text, &[], expected);
    }
}

#[test]
fn what_is_just_within_the_limits_works_in_every_form() {
    let deep = nested("message M {", "}", 31);
    let first = schema(&format!(
        "{WITH_OPTION} option (o) = {{ {} }}; {deep}",
        nested("r {", "}", 15)
    ));
    schema(&first.normalized_text());
    schema(&STANDARD.encode(descriptor_bytes(&first)));
    schema(&format!(
        "/*{0}*/ //{0}\n{1} message M {{}}",
        "é".repeat(100_000),
        "\n".repeat(100_000)
    ));
}

#[test]
fn imports_may_not_be_circular_or_endless_and_take_no_exponential_time() {
    assert_rejected(
        "import 'a';",
        &[("a", "import 'b';"), ("b", "import 'a';")],
        "circular",
    );
    let with_levels = |levels: usize| {
        let mut files = Vec::new();
        for level in 0..=levels {
            let next = format!("import public 'a{0}'; import public 'b{0}';", level + 1);
            let text = if level < levels { next } else { ";".to_owned() };
            files.extend(["a", "b"].map(|it| (format!("{it}{level}"), text.clone())));
        }
        let references: Vec<_> = files
            .iter()
            .map(|(name, text)| (&name[..], &text[..]))
            .collect();
        parse_with("import 'a0'; import 'b0';", &references).err()
    };
    assert_eq!(with_levels(60), None);
    assert!(
        with_levels(5000)
            .unwrap()
            .0
            .contains("64 levels of imports")
    );
}

#[test]
fn descriptors_that_no_compiler_makes_are_refused() {
    let message = DescriptorProto {
        name: Some("M".to_owned()),
        ..Default::default()
    };
    let file = |message| FileDescriptorProto {
        message_type: vec![message],
        ..Default::default()
    };
    let field = FieldDescriptorProto {
        name: Some("a".to_owned()),
        number: Some(1),
        r#type: Some(12),
        ..Default::default()
    };
    let with_field = |field| {
        file(DescriptorProto {
            field: vec![field],
            ..message.clone()
        })
    };
    let wrap = |inner, _| DescriptorProto {
        nested_type: vec![inner],
        ..message.clone()
    };
    for (file, expected) in [
        (
            FileDescriptorProto {
                syntax: Some("proto4".to_owned()),
                ..file(message.clone())
            },
            "unknown syntax",
        ),
        (
            FileDescriptorProto {
                public_dependency: vec![3],
                ..file(message.clone())
            },
            "import is out of range",
        ),
        (
            file(DescriptorProto {
                name: Some("A {} message B".to_owned()),
                ..message.clone()
            }),
            "not a valid name",
        ),
        (file((0..95).fold(message.clone(), wrap)), "31 levels"),
        (file((0..120).fold(message.clone(), wrap)), "neither"),
        (
            with_field(FieldDescriptorProto {
                oneof_index: Some(-1),
                ..field.clone()
            }),
            "oneof that does not exist",
        ),
        (
            with_field(FieldDescriptorProto {
                r#type: Some(99),
                ..field.clone()
            }),
            "no type",
        ),
        (
            with_field(FieldDescriptorProto {
                r#type: Some(10),
                ..field.clone()
            }),
            "when converted to .proto text",
        ),
        (
            with_field(FieldDescriptorProto {
                default_value: Some("\\xaé\\777".to_owned()),
                ..field.clone()
            }),
            "when converted to .proto text",
        ),
    ] {
        assert_rejected(&STANDARD.encode(file.encode_to_vec()), &[], expected);
    }
}

/// Whatever is taken has texts that are taken again.
fn use_if_valid(text: &str, payload: &[u8]) {
    if let Ok(first) = parse_with(text, &[]) {
        let again = schema(&first.text());
        assert_eq!(again.text(), first.text());
        assert_eq!(again.incompatibilities(&first), [""; 0]);
        schema(&first.normalized_text());
        let _ = first.check(payload);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn no_text_or_bytes_panic(text in "\\PC{0,40}", bytes in prop::collection::vec(any::<u8>(), 0..40)) {
        use_if_valid(&text, &bytes);
        use_if_valid(&STANDARD.encode(&bytes), &bytes);
        let _ = schema("message M { optional M m = 1; repeated int32 r = 2; }").check(&[&[0], &bytes[..]].concat());
    }

    #[test]
    fn no_damaged_text_panics(sample in prop::sample::select(&[PROTO2, PROTO3][..]), from: Index, to: Index) {
        let mut words: Vec<&str> = sample.split(' ').collect();
        let to = to.index(words.len());
        words[to] = *from.get(&words);
        use_if_valid(&words.join(" "), &[0]);
    }

    #[test]
    fn no_damaged_descriptor_panics(sample in prop::sample::select(&[PROTO2, PROTO3][..]), at: Index, byte in 0..128u8) {
        let mut bytes = descriptor_bytes(&schema(sample));
        *at.get_mut(&mut bytes) = byte;
        use_if_valid(&STANDARD.encode(bytes), &[0]);
    }
}
