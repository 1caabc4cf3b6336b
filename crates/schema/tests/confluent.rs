//! Compares with the recorded verdicts of Confluent's libraries. `tests/compat/confluent/Verdicts.java` describes the file, and
//! `record.sh` beside it writes it again.
#![cfg(feature = "schemas")]
#![allow(
    clippy::print_stdout,
    reason = "the figures and the differences are printed"
)]

use std::collections::BTreeMap;

use ottla_schema::{CompatibilityPolicy, InvalidSchema, ReferencedText, Schema, SchemaType};
use serde_json::Value;

fn cases(language: SchemaType) -> Vec<Value> {
    let bytes = zstd::decode_all(&include_bytes!("confluent.jsonl.zst")[..]).expect("it is intact");
    let mark = format!(r#""type":"{}""#, language.name());
    let lines = str::from_utf8(&bytes)
        .expect("it is text")
        .lines()
        .filter(|it| it.contains(&mark));
    lines
        .map(|it| serde_json::from_str(it).expect("a line is JSON"))
        .collect()
}

fn parse(language: SchemaType, side: &Value, key: &str) -> Result<Schema, InvalidSchema> {
    let text = |it| Value::as_str(it).expect("it is text");
    let references = side["references"].as_array().expect("it is a list").iter();
    let references = Vec::from_iter(references.map(|it| ReferencedText {
        name: text(&it[0]),
        text: text(&it[1]),
    }));
    Schema::parse(language, text(&side[key]), &references)
}

/// Each question about a case, with the library's answer and ours.
fn verdicts(language: SchemaType, case: &Value) -> Vec<(&'static str, Option<bool>, bool)> {
    let [old, new] = ["old", "new"].map(|it| parse(language, &case[it], "text"));
    let mut all = Vec::new();
    for (side, schema) in [("old", &old), ("new", &new)] {
        all.push(("valid", case[side]["valid"].as_bool(), schema.is_ok()));
    }
    let Ok(new) = new else { return all };
    // Java's serializers send these texts, and an import has them.
    for (key, question, is_normalized) in [
        ("stored", "stored text is found", false),
        ("normalized", "normalized text is found", true),
    ] {
        if let Some(text) = case["new"][key].as_str() {
            let has_same_identity =
                |it: Schema| it.identity(is_normalized) == new.identity(is_normalized);
            all.push((
                question,
                Some(true),
                text == new.text()
                    || parse(language, &case["new"], key).is_ok_and(has_same_identity),
            ));
        }
    }
    // The records here are empty, which a message with a required field does not allow.
    let indexes = case["new"]["indexes"]
        .as_object()
        .filter(|_| !new.text().contains("required "));
    for (name, indexes) in indexes.into_iter().flatten() {
        let indexes = Vec::from_iter(
            indexes
                .as_array()
                .into_iter()
                .flatten()
                .filter_map(Value::as_u64),
        );
        let bytes = Vec::from_iter(
            [indexes.len() as u64]
                .iter()
                .chain(&indexes)
                .map(|it| 2 * *it as u8),
        );
        all.push((
            "indexes",
            Some(true),
            new.message_name(&bytes) == Some(name),
        ));
    }
    let Ok(old) = old else { return all };
    // The registry compares the references of the other languages by itself.
    let is_same = |is_normalized| old.identity(is_normalized) == new.identity(is_normalized);
    let lenient = new.incompatibilities_under(CompatibilityPolicy::Lenient, &old);
    for (question, ours) in [
        ("found", is_same(false)),
        ("found normalized", is_same(true)),
        ("backward", new.incompatibilities(&old).is_empty()),
        ("forward", old.incompatibilities(&new).is_empty()),
        ("lenient", lenient.is_empty()),
    ] {
        all.push((question, case["verdicts"][question].as_bool(), ours));
    }
    all
}

/// `known` has each kind of difference with the number of its verdicts.
fn compare(language: SchemaType, known: &[(&str, usize)]) {
    let (cases, mut count, mut differences) =
        (cases(language), 0, BTreeMap::<String, Vec<&Value>>::new());
    for case in &cases {
        for (question, theirs, ours) in verdicts(language, case) {
            count += usize::from(theirs.is_some());
            if theirs.is_some_and(|it| it != ours) {
                differences
                    .entry(format!(
                        "{question}: only {}",
                        if ours { "Ottla" } else { "Confluent" }
                    ))
                    .or_default()
                    .push(case);
            }
        }
    }
    let different: usize = differences.values().map(Vec::len).sum();
    println!(
        "{}: {} pairs, {count} verdicts, {different} of them different",
        language.name(),
        cases.len()
    );
    for (kind, cases) in &mut differences {
        cases.sort_by_cached_key(|it| it.to_string().len());
        for case in cases.iter().take(100) {
            let [old, new] = ["old", "new"].map(|it| {
                (
                    case[it]["text"].as_str(),
                    parse(language, &case[it], "text").err(),
                )
            });
            println!(
                "{kind}\n  {} {:?}\n  {} {:?}",
                old.0.unwrap_or_default(),
                old.1,
                new.0.unwrap_or_default(),
                new.1
            );
        }
    }
    assert_eq!(
        Vec::from_iter(
            differences
                .iter()
                .map(|(kind, cases)| (&**kind, cases.len()))
        ),
        known
    );
    assert!(cases.len() >= 5000);
}

#[test]
fn avro_has_the_verdicts_of_the_library() {
    // The library's normalization drops a default that does not fit the first branch of its union. Ottla keeps it.
    compare(
        SchemaType::Avro,
        &[
            ("found normalized: only Confluent", 4),
            ("normalized text is found: only Confluent", 11),
        ],
    );
}

#[test]
fn json_schema_has_the_verdicts_of_the_library() {
    compare(
        SchemaType::Json,
        &[
            // The library overlooks a narrower `unevaluated…` or `exclusiveMaximum` in some schemas, which would reject old records.
            ("backward: only Confluent", 21),
            // The library rejects some harmless changes, such as a union that has the same branch twice.
            ("backward: only Ottla", 2),
            ("forward: only Confluent", 10),
            ("forward: only Ottla", 8),
            ("lenient: only Confluent", 16),
            ("lenient: only Ottla", 2),
            // A definition refers to itself so that validation would never end, or an unused one is invalid.
            ("valid: only Confluent", 41),
            // The library rejects zod's pattern for emoji, and some `$id`s with a fragment.
            ("valid: only Ottla", 54),
        ],
    );
}

#[test]
fn protobuf_has_the_verdicts_of_the_library() {
    compare(
        SchemaType::Protobuf,
        &[
            // Ottla finds a text by its descriptor even without normalization.
            ("found: only Ottla", 81),
            // A type is not defined, reserved ranges overlap, or the entries of two maps get the same name.
            // No code can be generated from these.
            ("valid: only Confluent", 29),
        ],
    );
}
