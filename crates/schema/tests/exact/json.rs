//! Generated JSON schemas. Their values keep their text, with all digits and in their order.

use ottla_schema::{Schema, SchemaType};
use serde_json::{Value, json};

use super::random::{Random, convert};

fn any_type(random: &mut Random, depth: usize) -> Value {
    match random.below(if depth == 0 { 1 } else { 4 }) {
        0 => json!({"type": random.pick(&["null", "boolean", "integer", "number", "string"])}),
        1 => json!({"type": "array", "items": any_type(random, depth - 1)}),
        2 => json!({"anyOf": [any_type(random, depth - 1), any_type(random, depth - 1)]}),
        _ => {
            json!({"type": "object", "properties": {"b": any_type(random, depth - 1), "a": any_type(random, depth - 1)}})
        }
    }
}

fn any_value(random: &mut Random, schema: &Value) -> String {
    match schema["type"].as_str() {
        Some("null") => "null".to_owned(),
        Some("boolean") => random.pick(&[true, false]).to_string(),
        Some("integer") => random.long().to_string(),
        Some("number") => random
            .pick(&[
                "-0",
                "-0.0",
                "1.10",
                "1E+2",
                "0.1234567890123456789012",
                "123456789012345678901234567890",
            ])
            .to_owned(),
        Some("string") => json!(random.text()).to_string(),
        Some("array") => format!(
            "[{}]",
            Vec::from_iter((0..random.below(3)).map(|_| any_value(random, &schema["items"])))
                .join(",")
        ),
        Some(_) => {
            let [b, a] = ["b", "a"].map(|it| any_value(random, &schema["properties"][it]));
            format!(r#"{{"b":{b},"other":1.0,"a":{a}}}"#)
        }
        None => {
            let index = random.below(2);
            any_value(random, &schema["anyOf"][index])
        }
    }
}

#[test]
fn generated_values_keep_their_text() {
    for seed in 0..40 {
        let mut random = Random(seed);
        let tree = any_type(&mut random, 3);
        let schema = Schema::parse(SchemaType::Json, &tree.to_string(), &[]).unwrap();
        for _ in 0..10 {
            let text = any_value(&mut random, &tree);
            assert_eq!(
                convert(&schema, &schema, text.as_bytes()),
                Ok((text.clone(), text.into_bytes())),
                "seed {seed}"
            );
        }
    }
}
