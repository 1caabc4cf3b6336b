//! Whether bytes are JSON that a schema allows. A rejection names a place in the schema and none in the record, whose keys
//! may be data too.

use jsonschema::error::ValidationErrorKind;
use serde_json::Value;

use super::graph::JsonGraph;
use super::limits::{
    BACKTRACKS_MAX, EXPLANATION_LEVELS_MAX, EXPLANATION_STEPS_MAX, RECORD_DEPTH_MAX,
    SQUARED_STRING_BYTES_MAX, at_most, depth_of, excerpt, long_excerpt,
};
use super::node::{ANYTHING, JsonNodeId};
use super::schema::JsonSchema;
use crate::conversion::{TREE_BYTES_MAX, TREE_NODE_BYTES, vet_json};

pub(super) fn check(schema: &JsonSchema, payload: &[u8]) -> Result<(), String> {
    if payload.len() > TREE_BYTES_MAX / TREE_NODE_BYTES {
        vet_json(payload)?;
    }
    let record: Value =
        serde_json::from_slice(payload).map_err(|why| format!("invalid JSON: {why}"))?;
    if schema.record_depth_max < RECORD_DEPTH_MAX {
        at_most(
            depth_of(&record),
            schema.record_depth_max,
            "levels of objects and arrays for this schema",
        )?;
    }
    if schema.has_quadratic_pattern && squared_string_bytes(&record) > SQUARED_STRING_BYTES_MAX {
        return Err("the strings are too long for a pattern that has look-arounds or backreferences and does not begin with ^".to_owned());
    }
    if schema.validator.is_valid(&record) {
        return Ok(());
    }
    let mut steps = EXPLANATION_STEPS_MAX;
    let can_explain = rehearse(&schema.graph, schema.graph.root, &record, 0, &mut steps).is_some();
    let Some(Err(error)) = can_explain.then(|| schema.validator.validate(&record)) else {
        return Err("the value does not match the schema".to_owned());
    };
    let place = long_excerpt(error.schema_path().as_str());
    Err(match error.kind() {
        ValidationErrorKind::Required { property } => {
            format!(
                "the property {} is missing, but the schema requires it at '#{place}'",
                excerpt(&property.to_string())
            )
        }
        ValidationErrorKind::BacktrackLimitExceeded { .. } => {
            format!("the pattern at '#{place}' takes more than {BACKTRACKS_MAX} steps for a value")
        }
        _ => format!("a value violates the schema rule at '#{place}'"),
    })
}

fn squared_string_bytes(value: &Value) -> usize {
    match value {
        Value::String(text) => text.len().saturating_pow(2),
        Value::Array(items) => items
            .iter()
            .map(squared_string_bytes)
            .fold(0, usize::saturating_add),
        Value::Object(entries) => {
            let each = entries
                .iter()
                .flat_map(|(name, it)| [name.len().saturating_pow(2), squared_string_bytes(it)]);
            each.fold(0, usize::saturating_add)
        }
        _ => 0,
    }
}

/// Pairs each value with each subschema that may apply to it, as the validator does when it collects the errors of all
/// alternatives. `None` if that is too much.
fn rehearse(
    graph: &JsonGraph,
    id: JsonNodeId,
    value: &Value,
    level: usize,
    steps: &mut usize,
) -> Option<()> {
    *steps = steps
        .checked_sub(1)
        .filter(|_| level < EXPLANATION_LEVELS_MAX)?;
    let node = &graph.nodes[id];
    for same in node.for_same_value().chain(node.referred_to()) {
        rehearse(graph, same, value, level + 1, steps)?;
    }
    let mut member = |own: Option<&JsonNodeId>, other: JsonNodeId, value: &Value| {
        *steps = steps.checked_sub(1)?;
        let mut all = node
            .for_each_member()
            .chain([*own.unwrap_or(&other)])
            .filter(|it| *it != ANYTHING);
        all.try_for_each(|it| rehearse(graph, it, value, level + 1, steps))
    };
    match value {
        Value::Array(items) => (0..).zip(items).try_for_each(|(index, it): (usize, _)| {
            member(node.tuple.get(index), node.later_items(), it)
        }),
        Value::Object(entries) => entries.iter().try_for_each(|(name, it)| {
            member(node.properties.get(name), node.other_properties.node(), it)
        }),
        _ => Some(()),
    }
}
