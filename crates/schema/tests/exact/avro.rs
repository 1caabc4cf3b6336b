//! Generated Avro schemas. Their records have few different field names, so the branches of a union often look alike.

use ottla_schema::{Schema, SchemaType};
use serde_json::{Value, json};

use super::random::{Random, convert, zigzag};

const SEEDS: u64 = 400;

fn logical(base: &str, name: &str) -> Value {
    json!({"type": base, "logicalType": name})
}

fn any_type(random: &mut Random, depth: usize) -> Value {
    let name = format!("shop.T{}", random.bits());
    match random.below(if depth == 0 { 9 } else { 17 }) {
        0..4 => json!(random.pick(&[
            "null", "boolean", "int", "long", "float", "double", "bytes", "string"
        ])),
        4 => json!({"type": "enum", "name": name, "symbols": ["A", "NaN", "YWJj"]}),
        5 => json!({"type": "fixed", "name": name, "size": 3}),
        6 => {
            json!({"type": "bytes", "logicalType": "decimal", "precision": 38, "scale": random.pick(&[0, 2, 30])})
        }
        7 => match random.below(4) {
            0 => json!({"type": "fixed", "name": name, "size": 16, "logicalType": "uuid"}),
            1 => {
                json!({"type": "fixed", "name": name, "size": 9, "logicalType": "decimal", "precision": 21, "scale": 4})
            }
            _ => logical("int", random.pick(&["date", "time-millis"])),
        },
        8 => logical(
            "long",
            random.pick(&[
                "time-micros",
                "timestamp-millis",
                "timestamp-nanos",
                "local-timestamp-micros",
            ]),
        ),
        9 => json!({"type": "array", "items": any_type(random, depth - 1)}),
        10 => json!({"type": "map", "values": any_type(random, depth - 1)}),
        11..13 => {
            let fields = Vec::from_iter(["a", "string", "long"].into_iter().filter_map(|field| {
                let field_type = if random.below(2) == 0 {
                    json!("int")
                } else {
                    any_type(random, depth - 1)
                };
                match random.below(4) {
                    0 => Some(json!({"name": field, "type": "int", "default": 1})),
                    1 => Some(json!({"name": field, "type": field_type})),
                    _ => None,
                }
            }));
            json!({"type": "record", "name": name, "fields": fields})
        }
        _ => {
            let mut branches = vec![any_type(random, 0)];
            for _ in 0..random.below(7) {
                let branch = any_type(random, depth - 1);
                if !branch.is_array() && branches.iter().all(|it| label(it) != label(&branch)) {
                    branches.push(branch);
                }
            }
            json!(branches)
        }
    }
}

fn keyword(schema: &Value) -> &str {
    schema
        .as_str()
        .or(schema["type"].as_str())
        .unwrap_or("union")
}

fn label(schema: &Value) -> &str {
    schema["name"].as_str().unwrap_or(keyword(schema))
}

fn with_length(to: &mut Vec<u8>, bytes: &[u8]) {
    zigzag(to, bytes.len() as i64);
    to.extend(bytes);
}

/// With `is_reversed`, the same choices give the same value for the schema whose unions have the opposite order.
fn write(random: &mut Random, schema: &Value, is_reversed: bool, to: &mut Vec<u8>) {
    let is_decimal = schema["logicalType"] == "decimal";
    match keyword(schema) {
        "null" => {}
        "boolean" => to.push(random.pick(&[0, 1])),
        "int" => zigzag(to, random.int().into()),
        "long" => zigzag(to, random.long()),
        "float" => to.extend(random.float().to_le_bytes()),
        "double" => to.extend(random.double().to_le_bytes()),
        "string" => with_length(to, random.text().as_bytes()),
        "bytes" if is_decimal => with_length(
            to,
            &(num_bigint::BigInt::from(random.long()) * random.int()).to_signed_bytes_be(),
        ),
        "bytes" => with_length(to, random.pick(&[&b""[..], b"abc", b"\xff\0"])),
        "fixed" if is_decimal => to.extend(&i128::from(random.long()).to_be_bytes()[7..]),
        "fixed" => to.extend(random.bytes(schema["size"].as_u64().unwrap_or(0) as usize)),
        "enum" => zigzag(to, random.below(3) as i64),
        "record" => {
            for field in schema["fields"].as_array().into_iter().flatten() {
                write(random, &field["type"], is_reversed, to);
            }
        }
        collection @ ("array" | "map") => {
            let mut keys = Vec::from_iter((0..random.below(3)).map(|_| random.text()));
            keys.dedup();
            if !keys.is_empty() {
                zigzag(to, keys.len() as i64);
            }
            for key in keys {
                if collection == "map" {
                    with_length(to, key.as_bytes());
                }
                write(
                    random,
                    schema.get("items").unwrap_or(&schema["values"]),
                    is_reversed,
                    to,
                );
            }
            to.push(0);
        }
        _ => {
            let count = schema.as_array().map_or(0, Vec::len);
            let index = random.below(count);
            zigzag(
                to,
                if is_reversed {
                    count - 1 - index
                } else {
                    index
                } as i64,
            );
            write(random, &schema[index], is_reversed, to);
        }
    }
}

fn reversed(schema: &Value) -> Value {
    match schema {
        Value::Array(branches) => branches.iter().rev().map(reversed).collect(),
        Value::Object(members) => {
            Value::from_iter(members.iter().map(|(name, value)| match (&**name, value) {
                ("fields", Value::Array(fields)) => {
                    (name.clone(), fields.iter().map(reversed).collect())
                }
                ("symbols", _) => (name.clone(), value.clone()),
                _ => (name.clone(), reversed(value)),
            }))
        }
        other => other.clone(),
    }
}

#[test]
fn generated_values_keep_their_bytes_and_their_branches_in_reordered_unions() {
    let mut named = 0;
    for seed in 0..SEEDS {
        let mut random = Random(seed);
        let fields =
            ["x", "y", "z"].map(|name| json!({"name": name, "type": any_type(&mut random, 3)}));
        let tree = json!({"type": "record", "name": "Top", "fields": fields});
        let [schema, other] = [&tree, &reversed(&tree)]
            .map(|it| Schema::parse(SchemaType::Avro, &it.to_string(), &[]).unwrap());
        for _ in 0..10 {
            let value_seed = random.bits();
            let [payload, in_other] = [false, true].map(|is_reversed| {
                let mut bytes = Vec::new();
                write(&mut Random(value_seed), &tree, is_reversed, &mut bytes);
                bytes
            });
            let fail = |why: String| -> (String, Vec<u8>) { panic!("seed {seed}: {why}\n{tree}") };
            let (json, again) = convert(&schema, &schema, &payload).unwrap_or_else(fail);
            assert_eq!(again, payload, "seed {seed}: {json}\n{tree}");
            assert_eq!(
                convert(&schema, &other, &payload).unwrap_or_else(fail).1,
                in_other,
                "seed {seed}: {json}\n{tree}"
            );
            named += usize::from(json.contains(r#"{"shop.T"#));
        }
    }
    assert!(named > 200, "only {named} values named a branch");
}

#[test]
fn records_of_equal_shape_keep_their_types_in_any_position_of_a_union() {
    for seed in 0..SEEDS {
        let mut random = Random(seed);
        let fields = json!([{"name": "a", "type": random.pick(&["int", "string", "bytes"])}]);
        let event =
            |index| json!({"type": "record", "name": format!("shop.E{index}"), "fields": fields});
        let count = 2 + random.below(4);
        let mut branches = Vec::from_iter((0..count).map(event));
        branches.insert(random.below(count), any_type(&mut random, 0));
        let tree = json!(branches);
        let schema = Schema::parse(SchemaType::Avro, &tree.to_string(), &[]).unwrap();
        let value_seed = random.bits();
        for (index, branch) in (0..).zip(&branches).filter(|it| it.1["type"] == "record") {
            let mut payload = Vec::new();
            zigzag(&mut payload, index);
            write(&mut Random(value_seed), branch, false, &mut payload);
            let (json, again) = convert(&schema, &schema, &payload).unwrap();
            assert!(
                json.starts_with(&format!("{{{}:", branch["name"])),
                "seed {seed}: {json}"
            );
            assert_eq!(again, payload, "seed {seed}: {json}");
            assert_eq!(schema.message_type(&payload), branch["name"].as_str());
        }
    }
}
