//! Records against schemas.

use crate::protobuf::samples::{proto3, schema};

/// Each case has a part of the message, or nothing if the bytes fit.
fn assert_cases(text: &str, cases: &[(&[u8], &str)]) {
    let schema = schema(text);
    for (payload, expected) in cases {
        let why = schema
            .check(payload)
            .err()
            .map(|it| it.0)
            .unwrap_or_default();
        assert!(
            why.contains(expected) && why.is_empty() == expected.is_empty(),
            "{payload:?}: {why}"
        );
    }
}

#[test]
fn the_indexes_select_the_message() {
    let text = "message A { int32 a = 1; } message B { map<int32, int32> m = 1; message C { string c = 1; } }";
    assert_cases(
        &proto3(text),
        &[
            (b"\x00", ""),
            (b"\x00\x08\x01", ""),
            (b"\x02\x00\x08\x01", ""),
            (b"\x02\x02\x08\x01", "field 1 ('m') of 'B'"),
            (b"\x04\x02\x02\x0a\x01x", ""),
            (b"\x04\x02\x02\x08\x01", "of 'B.C'"),
            (b"", "incomplete"),
            (b"\x04\x02", "incomplete"),
            (b"\x01", "negative"),
            (b"\x02\x04", "do not refer to a message"),
            (
                b"\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01\x00\x00",
                "do not refer to a message",
            ),
        ],
    );
}

#[test]
fn values_must_have_the_form_of_their_type() {
    let text = "message M { int32 a = 1; string s = 2; bytes b = 3; repeated fixed32 r = 4; M m = 5; double d = 6; }";
    assert_cases(&proto3(text), &[
        (b"\x00\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01\x12\x02\xc3\xa9\x1a\x01\xff\x3112345678", ""),
        (b"\x00\x251234\x22\x0812345678", ""),
        (b"\x00\x78\x01\x7a\x01x\x7b\x08\x01\x7c", ""),
        (b"\x00\x22\x03123", "truncated"),
        (b"\x00\x0a\x01\x01", "wire type"),
        (b"\x00\x2a\x03\x12\x01\xff", "field 2 ('s') of 'M': the string is not valid UTF-8"),
        (b"\x00\x2a\x01\x08\x01", "truncated"),
        (b"\x00\x12\x05abc", "truncated"),
        (b"\x00\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", "10 bytes"),
        (b"\x00\x00\x00", "invalid number"),
        (b"\x00\x7f", "invalid wire type"),
        (b"\x00\x7c", "no matching start-group"),
        (b"\x00\x7b", "truncated"),
    ]);
}

#[test]
fn proto2_has_required_fields_groups_and_extensions() {
    let text = "message M { required string s = 1; optional group G = 2 { required bool b = 1; } extensions 9; }
        extend M { optional int32 e = 9; }";
    assert_cases(
        text,
        &[
            (b"\x00\x0a\x01\xff\x13\x08\x01\x14\x48\x01", ""),
            (
                b"\x00",
                "field 1 ('s') of 'M': the required field is missing",
            ),
            (
                b"\x00\x0a\x00\x13\x14",
                "of 'M.G': the required field is missing",
            ),
            (b"\x00\x0a\x00\x13\x08\x01\x1c", "no matching start-group"),
            (b"\x00\x0a\x00\x4a\x00", "field 9 ('e')"),
        ],
    );
}

#[test]
fn records_are_nested_a_hundred_levels_at_most() {
    let nested = |levels| {
        let mut bytes = Vec::new();
        for _ in 1..levels {
            let mut outer = vec![0x0a];
            prost::encode_length_delimiter(bytes.len(), &mut outer).unwrap();
            bytes = [outer, bytes].concat();
        }
        [vec![0], bytes].concat()
    };
    let groups = [vec![0], vec![0x7b; 1 << 20]].concat();
    let cases: [(&[u8], &str); 3] = [
        (&nested(100), ""),
        (&nested(101), "limit of 100"),
        (&groups, "limit of 100"),
    ];
    assert_cases(&proto3("message M { M m = 1; }"), &cases);
}
