//! Schemas and records. The first byte chooses the language and the operation. A zero byte separates the schema from the
//! operation's input, which is a second schema or a record.
//!
//! Each run does one operation, because reading a Protobuf schema takes a hundred times as long as reading an Avro schema.

#![no_main]

use libfuzzer_sys::fuzz_target;
use ottla_schema::{Schema, SchemaType};

const CONVERTED_BYTES_MAX: usize = 1 << 20;
const MESSAGE_BYTES_MAX: usize = 8 << 10;

fn parse(language: SchemaType, text: &[u8]) -> Option<Schema> {
    let schema = Schema::parse(language, str::from_utf8(text).ok()?, &[]);
    schema
        .map_err(|why| assert!(why.0.len() < MESSAGE_BYTES_MAX))
        .ok()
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
    match choice / 3 % 5 {
        0 => read_again(language, &schema.text()),
        1 => read_again(language, &schema.normalized_text()),
        2 => drop(["resolved", "serialized"].map(|it| schema.formatted_text(it))),
        3 => {
            if let Some(other) = parse(language, second) {
                let _ = schema.incompatibilities(&other);
                let _ = other.incompatibilities(&schema);
            }
        }
        _ => convert(&schema, second),
    }
});
