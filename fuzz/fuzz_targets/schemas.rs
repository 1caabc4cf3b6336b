//! Schemas and records. The first byte chooses the language and the operation. A zero byte separates the schema from the
//! operation's input, which is a second schema or a record.
//!
//! Each run does one operation, because reading a Protobuf schema takes a hundred times as long as reading an Avro schema.

#![no_main]

use libfuzzer_sys::fuzz_target;
use ottla_schema::{JsonStyle, Schema, SchemaType, TypeRules};

const CONVERTED_BYTES_MAX: usize = 1 << 20;
const MESSAGE_BYTES_MAX: usize = 8 << 10;
/// The least memory that the estimate for Protobuf counts for a declaration.
const DECLARATION_BYTES_MIN: usize = 4 << 10;

fn parse(language: SchemaType, text: &[u8]) -> Option<Schema> {
    let text = str::from_utf8(text).ok()?;
    let estimate_bytes = language.parsing_bytes(text);
    let schema = Schema::parse(language, text, &[])
        .map_err(|why| assert!(why.0.len() < MESSAGE_BYTES_MAX))
        .ok()?;
    // The estimate must not give up on a text that the parser accepts.
    if language == SchemaType::Protobuf {
        assert!(estimate_bytes >= schema.record_names().len() * DECLARATION_BYTES_MIN);
    }
    Some(schema)
}

/// The registry stores these texts, and has to read them again.
fn read_again(language: SchemaType, text: &str) {
    if let Err(why) = Schema::parse_stored(language, text, &[]) {
        panic!("{why}: {text}");
    }
}

fn convert(schema: &Schema, record: &[u8]) {
    if let Err(why) = schema.check(record) {
        assert!(why.0.len() < MESSAGE_BYTES_MAX);
    }
    if let Ok(json) = schema.render(record, CONVERTED_BYTES_MAX) {
        let _ = schema.encode(&json, CONVERTED_BYTES_MAX);
    }
    if let Ok(json) = str::from_utf8(record) {
        let _ = schema.encode(json, CONVERTED_BYTES_MAX);
    }
}

/// A function that returns its input must not change the value.
fn convert_exactly(schema: &Schema, record: &[u8]) {
    let render = |record: &[u8]| schema.render_as(JsonStyle::Exact, record, CONVERTED_BYTES_MAX);
    let message = schema.message_name(record);
    let encode = |json| schema.encode_as(JsonStyle::Exact, message, json, CONVERTED_BYTES_MAX);
    let rendered = render(record);
    if let Ok(json) = &rendered
        && let Ok(again) = encode(json)
    {
        assert_eq!(render(&again).ok().as_ref(), Some(json));
    }
    let _ = str::from_utf8(record).map(encode);
}

/// As a capture does for the rows of a table.
fn convert_to_row(schema: &Schema, record: &[u8]) {
    let _ = (schema.message_type(record), schema.type_names());
    for rules in [TypeRules::Basic, TypeRules::Extended] {
        if let Ok(value_type) = schema.value_type(schema.message_name(record), rules) {
            let _ = schema.data_value(&value_type, record);
        }
    }
}

fuzz_target!(|input: &[u8]| {
    let Some((choice, rest)) = input.split_first() else {
        return;
    };
    let language =
        [SchemaType::Avro, SchemaType::Json, SchemaType::Protobuf][usize::from(choice % 3)];
    let mut parts = rest.splitn(2, |byte| *byte == 0);
    let [first, second] = [(); 2].map(|()| parts.next().unwrap_or_default());
    let Some(schema) = parse(language, first) else {
        return;
    };
    match choice / 3 % 7 {
        0 => read_again(language, &schema.text()),
        1 => read_again(language, &schema.normalized_text()),
        2 => drop(["resolved", "serialized"].map(|it| schema.formatted_text(it))),
        3 => {
            if let Some(other) = parse(language, second) {
                let _ = schema.incompatibilities(&other);
                let _ = other.incompatibilities(&schema);
            }
        }
        4 => convert(&schema, second),
        5 => convert_exactly(&schema, second),
        _ => convert_to_row(&schema, second),
    }
});
