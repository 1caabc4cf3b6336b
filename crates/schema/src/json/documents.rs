//! The documents of a schema: itself and its references. Nothing is fetched: a URI means a reference, or it is an error.

use std::error::Error;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use jsonschema::error::ValidationErrorKind;
use jsonschema::{Draft, ReferencingError, Retrieve, Uri, ValidationError, uri};
use serde_json::Value;

use super::limits::{
    LOADED_BYTES_MAX, LOADS_MAX, SCHEMA_DEPTH_MAX, URI_BYTES_MAX, at_most, depth_of, excerpt,
    long_excerpt,
};
use super::repair::{encoded, repair};
use crate::schema::ReferencedText;

/// What relative names are resolved against if the schema has no `$id`.
pub(super) const BASE_URI: &str = "schema:///";
const DRAFT_7: &str = "http://json-schema.org/draft-07/schema#";

/// Valid under its metaschema, and with a `$schema` that says which.
pub(super) fn parse_document(text: &str) -> Result<(Value, Draft), String> {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let mut value: Value = serde_json::from_str(text).map_err(not_json)?;
    at_most(
        depth_of(&value),
        SCHEMA_DEPTH_MAX,
        "levels of objects and arrays",
    )?;
    vet_uris(&value)?;
    let keywords = match &mut value {
        Value::Bool(_) => return Ok((value, Draft::Draft7)),
        Value::Object(keywords) => keywords,
        _ => return Err("a JSON schema must be an object, true or false".to_owned()),
    };
    // A company's own meta-schema names no draft, and neither does json-schema.org/schema.
    let named = keywords.get("$schema").and_then(Value::as_str);
    let named = named.filter(|it| {
        !it.trim_end_matches('#')
            .ends_with("://json-schema.org/schema")
    });
    let draft = named
        .map(Draft::from_schema_uri)
        .filter(|it| *it != Draft::Unknown);
    let draft = draft.unwrap_or_else(|| {
        keywords.insert("$schema".to_owned(), DRAFT_7.into());
        Draft::Draft7
    });
    repair(&mut value, draft)?;
    jsonschema::meta::validate(&value).map_err(|error| invalid_at(&error))?;
    Ok((value, draft))
}

/// Each subschema below an `$id` gets a copy of it.
fn vet_uris(value: &Value) -> Result<(), String> {
    match value {
        Value::Array(items) => items.iter().try_for_each(vet_uris),
        Value::Object(entries) => {
            entries
                .iter()
                .try_for_each(|entry| match (entry.0.as_str(), entry.1) {
                    ("$id" | "id" | "$ref", Value::String(uri)) => {
                        at_most(uri.len(), URI_BYTES_MAX, "bytes in a URI")
                    }
                    (_, inner) => vet_uris(inner),
                })
        }
        _ => Ok(()),
    }
}

pub(super) fn not_json(why: serde_json::Error) -> String {
    format!("the schema is not valid JSON: {why}")
}

/// Where the meta-schema has alternatives, it names the error that lies deepest in the user's schema.
pub(super) fn invalid_at(error: &ValidationError<'_>) -> String {
    let depth = |it: &ValidationError<'_>| it.instance_path().as_str().len();
    if let ValidationErrorKind::AnyOf { context } = error.kind()
        && let Some(inner) = context.iter().flatten().rev().max_by_key(|it| depth(it))
    {
        return invalid_at(inner);
    }
    let value = excerpt(&error.instance().to_string());
    let why = long_excerpt(&error.masked_with(value).to_string());
    format!(
        "at '#{}': {why}",
        long_excerpt(error.instance_path().as_str())
    )
}

pub(super) fn unresolved(error: &ReferencingError) -> String {
    match error {
        ReferencingError::Unretrievable { uri, source } => {
            let uri = excerpt(uri.strip_prefix(BASE_URI).unwrap_or(uri));
            format!(
                "cannot resolve the $ref to '{uri}': {}",
                source.to_string().chars().take(800).collect::<String>()
            )
        }
        other => format!(
            "a $ref or $id cannot be resolved: {}",
            long_excerpt(&other.to_string())
        ),
    }
}

pub(super) struct JsonReferences {
    /// Names and texts.
    references: Vec<(String, String)>,
    loads: AtomicUsize,
    loaded_bytes: AtomicUsize,
}

impl JsonReferences {
    pub(super) fn new(references: &[ReferencedText<'_>]) -> Self {
        let references = references
            .iter()
            .map(|it| (comparable_name(it.name), it.text.to_owned()));
        JsonReferences {
            references: references.collect(),
            loads: 0.into(),
            loaded_bytes: 0.into(),
        }
    }

    /// The URI is absolute by now, while a name may be relative to any `$id`: the longest name that ends it is meant.
    fn load(&self, uri: &str) -> Result<Value, String> {
        let ends_it = |name: &str| {
            uri.strip_suffix(name)
                .is_some_and(|it| it.is_empty() || it.ends_with('/'))
        };
        let named = self.references.iter().filter(|(name, _)| ends_it(name));
        let (_, text) = named.max_by_key(|(name, _)| name.len()).ok_or(
            "the target is not in the schema or its references, and external schemas are never fetched",
        )?;
        at_most(
            self.loads.fetch_add(1, Relaxed) + 1,
            LOADS_MAX,
            "referenced documents",
        )?;
        let bytes = self.loaded_bytes.fetch_add(text.len(), Relaxed) + text.len();
        at_most(bytes, LOADED_BYTES_MAX, "bytes of referenced documents")?;
        Ok(parse_document(text)?.0)
    }
}

/// As it stands at the end of a URI that was resolved and normalized.
fn comparable_name(name: &str) -> String {
    let name = &*encoded(name.trim_end_matches('#'));
    let base = uri::from_str(BASE_URI).expect("it is a URI");
    match uri::resolve_against(&base.borrow(), name) {
        Ok(uri) => uri
            .as_str()
            .strip_prefix(BASE_URI)
            .unwrap_or(uri.as_str())
            .to_owned(),
        Err(_) => name.to_owned(),
    }
}

impl Retrieve for JsonReferences {
    fn retrieve(&self, uri: &Uri<String>) -> Result<Value, Box<dyn Error + Send + Sync>> {
        Ok(self.load(uri.as_str())?)
    }
}
