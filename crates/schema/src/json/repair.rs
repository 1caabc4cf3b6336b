//! Rewrites what Confluent's libraries accept, but the meta-schemas or the validator do not. The stored text stays as it is.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use jsonschema::Draft;
use serde_json::{Map, Value, json};

use super::patterns;

/// Their values are objects that have a subschema for each name.
const BY_NAME: [&str; 6] = [
    "properties",
    "patternProperties",
    "definitions",
    "$defs",
    "dependencies",
    "dependentSchemas",
];
/// Their values are a subschema or a list of them.
const WITH_SUBSCHEMAS: [&str; 16] = [
    "items",
    "prefixItems",
    "additionalItems",
    "unevaluatedItems",
    "contains",
    "additionalProperties",
    "unevaluatedProperties",
    "propertyNames",
    "allOf",
    "anyOf",
    "oneOf",
    "not",
    "if",
    "then",
    "else",
    "contentSchema",
];
const DEFINITIONS: &str = "#/definitions/";
const DEFS: &str = "#/$defs/";

struct Repair {
    /// The names under `definitions` that `$defs` lacks. A reference finds them there too.
    only_definitions: BTreeSet<String>,
}

pub(super) fn repair(document: &mut Value, draft: Draft) -> Result<(), String> {
    let names = document["definitions"]
        .as_object()
        .into_iter()
        .flat_map(Map::keys);
    let only_definitions = names
        .filter(|it| document["$defs"].get(it).is_none())
        .cloned()
        .collect();
    Repair { only_definitions }.subschemas(document, draft)
}

impl Repair {
    fn subschemas(&self, value: &mut Value, draft: Draft) -> Result<(), String> {
        let own = draft.detect(value);
        let keywords = match value {
            Value::Array(all) => {
                return all.iter_mut().try_for_each(|it| self.subschemas(it, draft));
            }
            Value::Object(keywords) => keywords,
            _ => return Ok(()),
        };
        let draft = if own == Draft::Unknown {
            keywords.remove("$schema");
            draft
        } else {
            own
        };
        self.uris(keywords, draft);
        annotations(keywords);
        lists(keywords);
        translate_patterns(keywords)?;
        for (keyword, inner) in keywords {
            match inner {
                Value::Object(all) if BY_NAME.contains(&&**keyword) => all
                    .values_mut()
                    .try_for_each(|it| self.subschemas(it, draft))?,
                _ if WITH_SUBSCHEMAS.contains(&&**keyword) => self.subschemas(inner, draft)?,
                _ => {}
            }
        }
        Ok(())
    }

    fn uris(&self, keywords: &mut Map<String, Value>, draft: Draft) {
        if let Some(Value::String(uri)) = keywords.get_mut("$ref")
            && let Some(path) = uri.strip_prefix(DEFS)
            && path
                .split('/')
                .next()
                .is_some_and(|it| self.only_definitions.contains(it))
        {
            *uri = format!("{DEFINITIONS}{path}");
        }
        // Later drafts have `$anchor` for names, and tools write the subschema's own path here.
        if let Some(Value::String(id)) = keywords.get_mut("$id")
            && draft >= Draft::Draft201909
            && let Some(end) = id.find('#')
        {
            id.truncate(end);
            if end == 0 {
                keywords.remove("$id");
            }
        }
        for keyword in ["$ref", "$id", "id"] {
            if let Some(Value::String(uri)) = keywords.get_mut(keyword) {
                *uri = encoded(uri);
            }
        }
    }
}

/// Encodes the characters that a URI cannot have.
pub(super) fn encoded(uri: &str) -> String {
    let (mut text, bytes) = (String::new(), uri.as_bytes());
    let has_address = uri.contains("://[");
    for (at, &byte) in bytes.iter().enumerate() {
        let is_allowed = match byte {
            b'%' => bytes
                .get(at + 1..at + 3)
                .is_some_and(|it| it.iter().all(u8::is_ascii_hexdigit)),
            b'[' | b']' => has_address,
            _ => byte.is_ascii_graphic() && !br#""<>\^`{|}"#.contains(&byte),
        };
        if is_allowed {
            text.push(byte.into());
        } else {
            write!(text, "%{byte:02X}").expect("a string takes all that is written");
        }
    }
    text
}

/// Removes those that have the wrong type. They say nothing about values.
fn annotations(keywords: &mut Map<String, Value>) {
    keywords.retain(|keyword, value| match &**keyword {
        "examples" => value.is_array(),
        "deprecated" => value.is_boolean(),
        "$comment" | "contentEncoding" | "contentMediaType" => value.is_string(),
        _ => true,
    });
}

/// Lists can be empty, and can have an item twice.
fn lists(keywords: &mut Map<String, Value>) {
    let remove_repeated = |list: &mut Value| {
        let mut seen = BTreeSet::new();
        if let Value::Array(items) = list {
            items.retain(|it| seen.insert(it.to_string()));
        }
    };
    for (keyword, value) in &mut *keywords {
        match (&**keyword, value) {
            ("required" | "enum" | "type", list) => remove_repeated(list),
            ("dependencies" | "dependentRequired", Value::Object(all)) => {
                all.values_mut().for_each(remove_repeated);
                all.retain(|_, it| *it != json!([]));
            }
            _ => {}
        }
    }
    if keywords.get("required") == Some(&json!([])) {
        keywords.remove("required");
        // Like `required`, this says that the subschema is about objects.
        keywords.entry("properties").or_insert(json!({}));
    }
}

fn translate_patterns(keywords: &mut Map<String, Value>) -> Result<(), String> {
    if let Some(Value::String(pattern)) = keywords.get_mut("pattern") {
        *pattern = patterns::translated(pattern)?;
    }
    if let Some(Value::Object(all)) = keywords.get_mut("patternProperties") {
        let translated = std::mem::take(all)
            .into_iter()
            .map(|(pattern, it)| Ok((patterns::translated(&pattern)?, it)));
        *all = translated.collect::<Result<_, String>>()?;
    }
    Ok(())
}
