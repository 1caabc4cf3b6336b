//! Generated Protobuf schemas, in proto2 and proto3, with all kinds of fields and with well-known types.

use std::collections::BTreeSet;

use ottla_schema::{Schema, SchemaType};

use super::random::{Random, convert, varint, zigzag};

const SEEDS: u64 = 60;
const MESSAGES: usize = 3;
const FIELDS: u64 = 12;
const SCALARS: [&str; 16] = [
    "int32", "int64", "uint32", "uint64", "sint32", "sint64", "fixed32", "fixed64", "sfixed32",
    "sfixed64", "bool", "string", "bytes", "float", "double", "E",
];
const MESSAGE_TYPES: [&str; 12] = [
    "M0",
    "M1",
    "M2",
    "Timestamp",
    "Duration",
    "Int64Value",
    "DoubleValue",
    "StringValue",
    "FieldMask",
    "Value",
    "Any",
    "Empty",
];

#[derive(Clone, Copy, PartialEq)]
enum Label {
    Implicit,
    Optional,
    Repeated,
    Map(&'static str),
    /// It is in a oneof with the field before it or after it.
    Oneof,
}

struct File {
    is_proto3: bool,
    /// A field's number is its place plus one.
    messages: Vec<Vec<(Label, &'static str)>>,
}

impl File {
    fn new(random: &mut Random, has_equal_shapes: bool) -> File {
        let is_proto3 = random.below(3) > 0;
        let mut field = |number| {
            let kind = if random.below(3) == 0 {
                random.pick(&MESSAGE_TYPES)
            } else {
                random.pick(&SCALARS)
            };
            let plain = if is_proto3 && SCALARS.contains(&kind) {
                Label::Implicit
            } else {
                Label::Optional
            };
            let map = Label::Map(random.pick(&SCALARS[..12]));
            let label = random.pick(&[plain, plain, Label::Optional, Label::Repeated, map]);
            (if number <= 2 { Label::Oneof } else { label }, kind)
        };
        let mut messages: Vec<Vec<_>> = (0..MESSAGES)
            .map(|_| (1..=FIELDS).map(&mut field).collect())
            .collect();
        if has_equal_shapes {
            // The branches of a oneof then differ only in their types, and so do the last two messages.
            messages[1][..2].copy_from_slice(&[(Label::Oneof, "M1"), (Label::Oneof, "M2")]);
            messages[2] = messages[1].clone();
        }
        File {
            is_proto3,
            messages,
        }
    }

    fn text(&self) -> String {
        let mut text = format!(
            "syntax = \"proto{}\"; package shop;\n",
            if self.is_proto3 { 3 } else { 2 }
        );
        for file in [
            "any",
            "duration",
            "empty",
            "field_mask",
            "struct",
            "timestamp",
            "wrappers",
        ] {
            text += &format!("import \"google/protobuf/{file}.proto\";\n");
        }
        text += "enum E { ZERO = 0; FIVE = 5; }\n";
        for (index, fields) in self.messages.iter().enumerate() {
            text += &format!("message M{index} {{ oneof choice {{\n");
            for (number, (label, kind)) in (1..).zip(fields) {
                let package = if MESSAGE_TYPES[MESSAGES..].contains(kind) {
                    "google.protobuf."
                } else {
                    ""
                };
                let declared = match label {
                    Label::Implicit | Label::Oneof => format!("{package}{kind}"),
                    Label::Optional => format!("optional {package}{kind}"),
                    Label::Repeated => format!("repeated {package}{kind}"),
                    Label::Map(key) => format!("map<{key}, {package}{kind}>"),
                };
                text += &format!(
                    "{declared} field_{number} = {number}; {}\n",
                    if number == 2 { "}" } else { "" }
                );
            }
            text += "}\n";
        }
        text
    }

    fn message(&self, random: &mut Random, index: usize, depth: usize) -> Vec<u8> {
        let (mut to, chosen) = (Vec::new(), random.below(3) as u64);
        for (number, &(label, kind)) in (1..).zip(&self.messages[index]).filter(|_| depth > 0) {
            let mut items =
                Vec::from_iter((0..random.below(3)).map(|_| self.value(random, kind, depth - 1)));
            match label {
                Label::Oneof if number != chosen => {}
                Label::Implicit | Label::Optional | Label::Oneof => {
                    to.extend(
                        items
                            .pop()
                            .into_iter()
                            .flat_map(|it| field(number, &it, label != Label::Implicit)),
                    );
                }
                Label::Repeated if self.is_proto3 && items.first().is_some_and(|it| it.0 != 2) => {
                    to.extend(field(
                        number,
                        &(2, items.into_iter().flat_map(|it| it.1).collect()),
                        true,
                    ));
                }
                Label::Repeated => to.extend(items.iter().flat_map(|it| field(number, it, true))),
                Label::Map(key) => {
                    let mut keys = Vec::from_iter(items.iter().map(|_| self.value(random, key, 0)));
                    keys.dedup();
                    for (key, item) in keys.iter().zip(&items) {
                        let has_presence = !self.is_proto3 || MESSAGE_TYPES.contains(&kind);
                        let entry =
                            [field(1, key, !self.is_proto3), field(2, item, has_presence)].concat();
                        to.extend(field(number, &(2, entry), true));
                    }
                }
            }
        }
        for _ in 0..random.below(6).saturating_sub(3) {
            let kind = random.pick(&SCALARS);
            to.extend(field(
                random.pick(&[100, 99]),
                &self.value(random, kind, 0),
                true,
            ));
        }
        to
    }

    /// Returns the wire type and the content.
    fn value(&self, random: &mut Random, kind: &str, depth: usize) -> (u64, Vec<u8>) {
        let mut to = Vec::new();
        match kind {
            "int32" | "E" => varint(&mut to, i64::from(random.int()).cast_unsigned()),
            "uint32" => varint(&mut to, random.int().cast_unsigned().into()),
            "int64" | "uint64" => varint(&mut to, random.long().cast_unsigned()),
            "sint32" => zigzag(&mut to, random.int().into()),
            "sint64" => zigzag(&mut to, random.long()),
            "bool" => to.push(random.pick(&[0, 1])),
            "fixed32" | "sfixed32" => return (5, random.int().to_le_bytes().into()),
            "fixed64" | "sfixed64" => return (1, random.long().to_le_bytes().into()),
            "float" => return (5, random.float().to_le_bytes().into()),
            "double" => return (1, random.double().to_le_bytes().into()),
            "string" => return (2, random.text().into()),
            "bytes" => return (2, random.pick(&[&b""[..], b"\0", b"\xfb\xff"]).into()),
            _ => return (2, self.content(random, kind, depth)),
        }
        (0, to)
    }

    fn content(&self, random: &mut Random, kind: &str, depth: usize) -> Vec<u8> {
        let mut plain = |number, kind| field(number, &self.value(random, kind, 0), false);
        match kind {
            "Timestamp" | "Duration" => [plain(1, "int64"), plain(2, "int32")].concat(),
            "Int64Value" => plain(1, "int64"),
            "DoubleValue" => plain(1, "double"),
            "StringValue" => plain(1, "string"),
            "Empty" => random.pick(&[&b""[..], b"\x08\x01"]).into(),
            "FieldMask" => field(
                1,
                &(
                    2,
                    random
                        .pick(&["user.display_name", "a", "aB", "a,b", "a_1", ""])
                        .into(),
                ),
                true,
            ),
            "Value" => json_value(random, 2),
            "Any" => {
                let inner = random.pick(&["M1", "Duration", "Value", "Other"]);
                let package = if inner == "M1" {
                    "shop"
                } else {
                    "google.protobuf"
                };
                let content = if inner == "Other" {
                    random.bytes(3)
                } else {
                    self.content(random, inner, depth)
                };
                let url = format!("type.googleapis.com/{package}.{inner}");
                [
                    field(1, &(2, url.into()), false),
                    field(2, &(2, content), false),
                ]
                .concat()
            }
            _ => self.message(random, usize::from(kind.as_bytes()[1] - b'0'), depth),
        }
    }
}

/// A `google.protobuf.Value`.
fn json_value(random: &mut Random, depth: usize) -> Vec<u8> {
    let number = 1 + random.below(if depth == 0 { 4 } else { 6 }) as u64;
    let value = match number {
        1 => (0, vec![0]),
        2 => (
            1,
            Some(random.double())
                .filter(|it| it.is_finite())
                .unwrap_or(1.5)
                .to_le_bytes()
                .into(),
        ),
        3 => (2, random.text().into()),
        4 => (0, vec![random.pick(&[0, 1])]),
        _ => {
            let items = ["z", "@unknown", ""]
                .into_iter()
                .take(random.below(4))
                .flat_map(|name| {
                    let item = (2, json_value(random, depth - 1));
                    let entry =
                        [field(1, &(2, name.into()), false), field(2, &item, true)].concat();
                    field(1, &if number == 5 { (2, entry) } else { item }, true)
                });
            (2, items.collect())
        }
    };
    field(number, &value, true)
}

/// A field without presence is left out if it has its default.
fn field(number: u64, (wire_type, content): &(u64, Vec<u8>), has_presence: bool) -> Vec<u8> {
    let mut to = Vec::new();
    if has_presence || content.iter().any(|it| *it != 0 || *wire_type == 2) {
        varint(&mut to, number << 3 | wire_type);
        if *wire_type == 2 {
            varint(&mut to, content.len() as u64);
        }
        to.extend(content);
    }
    to
}

#[test]
fn generated_messages_keep_their_bytes_and_their_type() {
    for seed in 0..SEEDS {
        let mut random = Random(seed);
        let file = File::new(&mut random, false);
        let text = file.text();
        let schema = Schema::parse(SchemaType::Protobuf, &text, &[]).unwrap();
        for _ in 0..25 {
            let index = random.below(MESSAGES);
            let indexes = if index == 0 {
                vec![0]
            } else {
                vec![2, 2 * index as u8]
            };
            let payload = [indexes, file.message(&mut random, index, 2)].concat();
            let (json, again) = convert(&schema, &schema, &payload)
                .unwrap_or_else(|why| panic!("seed {seed}: {why}\n{text}"));
            assert_eq!(again, payload, "seed {seed}: {json}\n{text}");

            // Damaged bytes are rejected, or are another value that survives in the same way.
            let (mut damaged, at) = (payload.clone(), random.below(payload.len()));
            damaged[at] ^= 1 << random.below(8);
            if let Ok((json, again)) = convert(&schema, &schema, &damaged) {
                assert_eq!(
                    convert(&schema, &schema, &again).map(|it| it.1),
                    Ok(again),
                    "seed {seed}: {json}"
                );
            }
        }
    }
}

#[test]
fn messages_and_branches_of_equal_shape_stay_apart() {
    for seed in 0..SEEDS {
        let mut random = Random(seed);
        let file = File::new(&mut random, true);
        let text = file.text();
        let schema = Schema::parse(SchemaType::Protobuf, &text, &[]).unwrap();
        let content = (2, file.message(&mut random, 1, 2));
        let mut decoded = BTreeSet::new();
        for (message, branch) in [(1, 1), (1, 2), (2, 1), (2, 2)] {
            let payload = [vec![2, 2 * message], field(branch, &content, true)].concat();
            let (json, again) = convert(&schema, &schema, &payload)
                .unwrap_or_else(|why| panic!("seed {seed}: {why}\n{text}"));
            assert_eq!(again, payload, "seed {seed}: {json}\n{text}");
            let name = schema.message_type(&payload).unwrap().to_owned();
            assert_eq!(name, format!("shop.M{message}"));
            assert!(decoded.insert((name, json)), "seed {seed}\n{text}");
        }
    }
}
