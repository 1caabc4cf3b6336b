//! Schemas and records. The first byte chooses the language. Zero bytes separate two schemas and a record.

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

fuzz_target!(|input: &[u8]| {
    let Some((choice, rest)) = input.split_first() else {
        return;
    };
    let language =
        [SchemaType::Avro, SchemaType::Json, SchemaType::Protobuf][usize::from(choice % 3)];
    let mut parts = rest.splitn(3, |byte| *byte == 0);
    let [first, second, record] = [(); 3].map(|()| parts.next().unwrap_or_default());
    let Some(schema) = parse(language, first) else {
        return;
    };
    // The registry stores these texts, and has to read them again.
    for text in [schema.text(), schema.normalized_text()] {
        if let Err(why) = Schema::parse_stored(language, &text, &[]) {
            panic!("{why}: {text}");
        }
    }
    for format in ["resolved", "serialized"] {
        let _ = schema.formatted_text(format);
    }
    if let Some(other) = parse(language, second) {
        let _ = (
            schema.incompatibilities(&other),
            other.incompatibilities(&schema),
        );
    }
    if let Err(why) = schema.check(record) {
        assert!(why.0.len() < MESSAGE_BYTES_MAX);
    }
    if let Ok(json) = schema.render(record, CONVERTED_BYTES_MAX) {
        let _ = schema.encode(&json, CONVERTED_BYTES_MAX);
    }
    if let Ok(json) = str::from_utf8(record) {
        let _ = schema.encode(json, CONVERTED_BYTES_MAX);
    }
});
