//! A JSON schema: valid under its draft, with all references resolved, and within the limits.

use jsonschema::{Draft, Registry, Validator};
use serde_json::Value;

use super::documents::{
    BASE_URI, JsonReferences, invalid_at, not_json, parse_document, unresolved,
};
use super::graph::JsonGraph;
use super::limits::{
    CASE_INSENSITIVE_CLASSES_MAX, COMPILED_PATTERN_BYTES_STEPS, COMPILED_PATTERNS_BYTES_MAX,
    MEASURED_PATTERN_BYTES_STEPS, NEW_COMPILED_PATTERNS_BYTES_MAX, at_most, excerpt,
};
use super::{check, compare, cost, patterns, typed, values};
use crate::conversion::{compact_json, tree_bytes};
use crate::ordered_json::OrderedJson;
use crate::schema::{CompatibilityPolicy, InvalidSchema, Mismatch, ReferencedText, SchemaRules};
use crate::typed::{DecodedValue, TypeRules, TypeWalk, ValueType};

pub(crate) struct JsonSchema {
    text: String,
    pub(crate) title: Option<String>,
    pub(super) graph: JsonGraph,
    pub(super) validator: Validator,
    pub(super) record_depth_max: usize,
    /// A pattern backtracks, and is tried at each position of a string.
    pub(super) has_quadratic_pattern: bool,
    /// An estimate of the memory that the graph and the validator take.
    pub(crate) size_bytes: usize,
}

impl JsonSchema {
    pub(crate) fn parse(
        text: &str,
        references: &[ReferencedText<'_>],
        rules: SchemaRules,
    ) -> Result<Self, InvalidSchema> {
        Self::read(text, references, rules).map_err(InvalidSchema)
    }

    fn read(
        text: &str,
        references: &[ReferencedText<'_>],
        rules: SchemaRules,
    ) -> Result<Self, String> {
        let (document, draft) = parse_document(text)?;
        let registry = Registry::new()
            .retriever(JsonReferences::new(references))
            .add(BASE_URI, draft.create_resource_ref(&document))
            .and_then(|it| it.prepare())
            .map_err(|error| unresolved(&error))?;
        let graph = JsonGraph::of(&registry, &document, draft)?;
        let record_depth_max = cost::vet(&graph)?;
        if rules == SchemaRules::New {
            let classes = graph
                .patterns()?
                .into_iter()
                .map(patterns::case_insensitive_classes)
                .sum();
            at_most(
                classes,
                CASE_INSENSITIVE_CLASSES_MAX,
                "character classes in patterns that ignore letter case",
            )?;
        }
        let (validator, pattern_bytes) = compile(&document, draft, &registry, &graph, rules)?;
        let texts = references.iter().map(|it| it.text).chain([text]);
        Ok(JsonSchema {
            text: OrderedJson::parse(text).map_err(not_json)?.to_string(),
            title: document
                .get("title")
                .and_then(Value::as_str)
                .map(str::to_owned),
            has_quadratic_pattern: graph
                .patterns()?
                .iter()
                .any(|it| !it.starts_with('^') && !patterns::is_linear(it)),
            graph,
            validator,
            record_depth_max,
            size_bytes: pattern_bytes + texts.map(|it| it.len() + tree_bytes(it)).sum::<usize>(),
        })
    }

    pub(crate) fn text(&self) -> String {
        self.text.clone()
    }

    pub(crate) fn normalized_text(&self) -> String {
        let mut json = OrderedJson::parse(&self.text).expect("it was printed from JSON");
        sort_keys(&mut json);
        json.to_string()
    }

    pub(crate) fn incompatibilities(
        &self,
        writer: &Self,
        policy: CompatibilityPolicy,
    ) -> Vec<String> {
        compare::incompatibilities(&self.graph, &writer.graph, policy)
    }

    pub(crate) fn top_level_fields(&self) -> Vec<String> {
        self.graph.nodes[self.graph.root]
            .properties
            .keys()
            .cloned()
            .collect()
    }

    pub(crate) fn check(&self, payload: &[u8]) -> Result<(), Mismatch> {
        check::check(self, payload).map_err(Mismatch)
    }

    /// As Confluent's deserializers, this does not ask whether the schema allows the value.
    pub(crate) fn render(&self, payload: &[u8], _: usize) -> Result<String, Mismatch> {
        compact_json(payload)
    }

    pub(crate) fn encode(&self, json: &str, _: usize) -> Result<Vec<u8>, Mismatch> {
        compact_json(json.as_bytes()).map(String::into_bytes)
    }

    pub(crate) fn value_type(
        &self,
        _: Option<&str>,
        rules: TypeRules,
    ) -> Result<ValueType, String> {
        Ok(TypeWalk::run(|walk| {
            values::with_undeclared(typed::value_type(
                (&self.graph, rules),
                self.graph.root,
                walk,
            ))
        }))
    }

    /// It checks only what the type needs.
    pub(crate) fn data_value(
        &self,
        value_type: &ValueType,
        payload: &[u8],
    ) -> Result<DecodedValue<'static>, Mismatch> {
        values::decode(value_type, payload).map_err(Mismatch)
    }

    pub(crate) fn record_names(&self) -> Vec<String> {
        Vec::from_iter(self.title.clone())
    }
}

fn sort_keys(json: &mut OrderedJson) {
    match json {
        OrderedJson::Array(items) => items.iter_mut().for_each(sort_keys),
        OrderedJson::Object(entries) => {
            entries.sort_by(|one, other| one.0.cmp(&other.0));
            entries.iter_mut().for_each(|(_, value)| sort_keys(value));
        }
        _ => {}
    }
}

/// Compiles the patterns of a new schema one at a time, and returns an upper bound of their sizes. It stops at an invalid
/// pattern, which the caller reports.
fn compiled_bytes<'a>(patterns: impl Iterator<Item = &'a str>) -> Result<usize, String> {
    let mut sum = 0;
    for pattern in patterns {
        let pieces = patterns::pieces(pattern);
        let mut sizes = MEASURED_PATTERN_BYTES_STEPS
            .into_iter()
            .filter(|it| it * pieces <= COMPILED_PATTERNS_BYTES_MAX);
        let Some(size) = sizes.find(|size| patterns::validator(pattern, *size).is_some()) else {
            break;
        };
        sum += size * pieces;
        at_most(
            sum,
            NEW_COMPILED_PATTERNS_BYTES_MAX,
            "bytes for compiled patterns",
        )?;
    }
    Ok(sum)
}

/// Returns the validator, and an estimate of the memory that its patterns take.
fn compile(
    document: &Value,
    draft: Draft,
    registry: &Registry<'_>,
    graph: &JsonGraph,
    rules: SchemaRules,
) -> Result<(Validator, usize), String> {
    let patterns = graph.patterns()?;
    let pieces: usize = patterns.iter().map(|it| patterns::pieces(it)).sum();
    let share = COMPILED_PATTERNS_BYTES_MAX / pieces.max(1);
    let mut steps = COMPILED_PATTERN_BYTES_STEPS
        .into_iter()
        .map(|it| it.min(share))
        .peekable();
    let mut measured = None;
    loop {
        let bytes_max = steps.next().expect("the last step returns");
        let estimate = bytes_max * pieces;
        if rules == SchemaRules::New
            && estimate > NEW_COMPILED_PATTERNS_BYTES_MAX
            && measured.is_none()
        {
            measured = Some(compiled_bytes(patterns.iter().copied())?);
        }
        let options = patterns::options(bytes_max, pieces > patterns.len())
            .with_draft(draft)
            .with_registry(registry)
            .with_base_uri(BASE_URI);
        let error = match options.build(document) {
            // A pattern is compiled forwards and backwards.
            Ok(validator) => return Ok((validator, 2 * measured.unwrap_or(estimate))),
            Err(_)
                if !patterns.is_empty() && steps.peek().is_some_and(|next| *next > bytes_max) =>
            {
                continue;
            }
            Err(error) => error,
        };
        let invalid = patterns
            .iter()
            .find(|it| patterns::validator(it, bytes_max).is_none());
        return Err(match invalid {
            Some(pattern) => format!(
                "the pattern '{}' is invalid, or exceeds the limit of {bytes_max} bytes when compiled",
                excerpt(pattern)
            ),
            None => invalid_at(&error),
        });
    }
}
