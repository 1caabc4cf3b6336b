//! Compares with the recorded answers of Apache Avro for Java. `tests/compat/avro/Answers.java` describes the file.
//! To record it again, in the repository's root:
//!
//! ```console
//! $ mvn -q -f tests/compat/avro dependency:build-classpath -Dmdep.outputFile="$PWD/target/avro.classpath"
//! $ java -Xmx128m -Dfile.encoding=UTF-8 -cp "$(cat target/avro.classpath)" tests/compat/avro/Answers.java \
//!     tests/compat/avro/schemas.txt crates/schema/tests/avro_java.jsonl
//! ```

use ottla_schema::{InvalidSchema, ReferencedText, Schema, SchemaType};
use serde_json::Value;

/// The lines that have this key.
fn lines(key: &str) -> Vec<Value> {
    let lines = include_str!("avro_java.jsonl").lines();
    let values = lines.map(|line| serde_json::from_str::<Value>(line).expect("a line is JSON"));
    values.filter(|line| line.get(key).is_some()).collect()
}

fn strings(list: &Value) -> Vec<&str> {
    list.as_array()
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
        .collect()
}

fn number(value: &Value) -> usize {
    value.as_u64().expect("a number") as usize
}

/// The case's schema, or another text with its references.
fn parse(case: &Value, other: Option<&str>) -> Result<Schema, InvalidSchema> {
    let mut texts = strings(&case["texts"]);
    let own = texts.pop().expect("a case has a schema");
    let references: Vec<_> = texts
        .iter()
        .map(|text| ReferencedText { name: "", text })
        .collect();
    Schema::parse(SchemaType::Avro, other.unwrap_or(own), &references)
}

fn valid_cases() -> impl Iterator<Item = (Value, Schema)> {
    lines("text").into_iter().map(|case| {
        let schema = parse(&case, None).unwrap_or_else(|why| panic!("{case}: {why}"));
        (case, schema)
    })
}

fn bytes(hex: &str) -> Vec<u8> {
    let byte = |at: usize| u8::from_str_radix(&hex[at..at + 2], 16).expect("hexadecimal digits");
    (0..hex.len()).step_by(2).map(byte).collect()
}

/// Type, path and additional information, as they are recorded.
fn essence(message: &str) -> Option<String> {
    let (error_type, rest) = message
        .strip_prefix("{errorType:'")?
        .split_once("', description:'")?;
    let (path, rest) = rest
        .split_once(" at path '")?
        .1
        .split_once("'', additionalInfo:'")?;
    Some(format!("{error_type} {path} {}", rest.strip_suffix("'}")?))
}

#[test]
fn the_schemas_that_java_accepts_are_valid_and_no_others() {
    let cases = lines("texts");
    let mut differences = Vec::new();
    for case in &cases {
        let error = parse(case, None).err();
        if error.is_none() != case["text"].is_string() {
            differences.push(format!(
                "{}: {error:?}",
                strings(&case["texts"]).join(" ;; ")
            ));
        }
    }
    println!("{} schemas, {} valid", cases.len(), lines("text").len());
    assert!(differences.is_empty(), "{}", differences.join("\n"));
    assert!(cases.len() >= 120);
}

#[test]
fn texts_are_those_of_java() {
    for (case, schema) in valid_cases() {
        assert_eq!(schema.text(), case["text"]);
        let resolved = case.get("resolved").unwrap_or(&case["text"]);
        assert_eq!(schema.formatted_text("resolved").unwrap(), *resolved);
    }
}

#[test]
fn a_normalized_text_reads_and_writes_the_same_data() {
    for (case, schema) in valid_cases() {
        let normalized = parse(&case, Some(&schema.normalized_text())).unwrap();
        let to_itself = schema.incompatibilities(&schema);
        assert_eq!(normalized.incompatibilities(&schema), to_itself, "{case}");
        assert_eq!(schema.incompatibilities(&normalized), to_itself, "{case}");
    }
}

#[test]
fn incompatibilities_have_the_types_paths_and_order_of_java() {
    let schemas: Vec<_> = lines("texts")
        .iter()
        .map(|case| parse(case, None).ok())
        .collect();
    let verdicts = lines("verdict");
    let (mut pairs, mut compatible) = (0, 0);
    for row in lines("reader") {
        let reader = schemas[number(&row["reader"])].as_ref().unwrap();
        let writers = schemas[number(&row["writers"])..].iter().flatten();
        for (writer, verdict) in writers.zip(row["verdicts"].as_array().unwrap()) {
            let expected = &verdicts[number(verdict)]["verdict"];
            let messages = reader.incompatibilities(writer);
            let pair = format!("{} reads {}", reader.text(), writer.text());
            if expected.is_null() {
                assert!(
                    matches!(&messages[..], [it] if it.contains("cannot be compared")),
                    "{pair}"
                );
            } else {
                let found: Vec<_> = messages.iter().map(|it| essence(it).unwrap()).collect();
                assert_eq!(found, strings(expected), "{pair}");
            }
            pairs += 1;
            compatible += usize::from(messages.is_empty());
        }
    }
    println!("{pairs} pairs, {compatible} compatible");
    assert!(pairs >= 1000);
}

#[test]
fn what_java_writes_fits_but_not_shorter_or_longer() {
    let mut count = 0;
    for (case, schema) in valid_cases() {
        for mut value in strings(&case["values"]).into_iter().map(bytes) {
            assert_eq!(schema.check(&value), Ok(()), "{case}");
            assert!(
                (0..value.len()).all(|end| schema.check(&value[..end]).is_err()),
                "{case}"
            );
            value.push(0);
            assert!(schema.check(&value).is_err(), "{case}");
            count += 1;
        }
    }
    println!("{count} values");
    assert!(count >= 100);
}

#[test]
fn changed_bytes_fit_if_java_reads_them_and_the_specification_allows_them() {
    let overlooked_by_java = ["UTF-8", "neither 0 nor 1", " bits", "its declared size"];
    let (mut read, mut rejected, mut stricter) = (0, 0, 0);
    for (case, schema) in valid_cases() {
        for hex in strings(&case["refused"]) {
            assert!(schema.check(&bytes(hex)).is_err(), "{hex}: {case}");
            rejected += 1;
        }
        for hex in strings(&case["read"]) {
            if let Err(why) = schema.check(&bytes(hex)) {
                assert!(
                    overlooked_by_java.iter().any(|it| why.0.contains(it)),
                    "{hex}, {why}: {case}"
                );
                stricter += 1;
            }
            read += 1;
        }
    }
    println!("Java refuses {rejected} and reads {read}, of which {stricter} do not fit");
}
