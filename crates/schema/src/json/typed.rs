//! The types of a JSON schema in a table. A subschema that allows several types besides null is JSON text.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};

use super::graph::JsonGraph;
use super::node::{ContentModel, JsonNode, JsonNodeId};
use super::parts::JsonType;
use crate::connect::{ConnectType, VARIABLE_DECIMAL, decimal_type};
use crate::typed::{
    DataField, DataType, TYPE_DEPTH_MAX, TimeUnits, TypeRules, TypeWalk, ValueType,
};

/// `enclosing` has the subschemas that lead to this one.
pub(super) fn value_type(
    (graph, rules): (&JsonGraph, TypeRules),
    id: JsonNodeId,
    walk: &mut TypeWalk<JsonNodeId>,
) -> ValueType {
    walk.count();
    let (id, is_extended) = (resolved(graph, id), rules == TypeRules::Extended);
    let node = &graph.nodes[id];
    if let Some(logical) = node.logical_type.as_deref().filter(|_| is_extended) {
        return logical.clone();
    }
    let is_expanded = walk.enter(&id);
    let is_combined = members(graph, id).next().is_some();
    let properties = (is_extended || !is_combined).then(|| properties(graph, id));
    let mut units = TimeUnits::default();
    let mut inner = |id| {
        let found = value_type((graph, rules), id, walk);
        units.inner.push(found.units);
        found.data_type
    };
    let data_type = match (&not_null(node)[..], properties.flatten()) {
        ([JsonType::Boolean], _) => DataType::Boolean,
        ([JsonType::Integer], _) => DataType::Long,
        ([JsonType::Number], _) => DataType::Double,
        ([JsonType::String], _) => DataType::String,
        ([], _) if is_enum_of_strings(node) => DataType::String,
        _ if !is_expanded => DataType::Json,
        (_, Some(properties)) => {
            let fields = properties.into_iter();
            let fields = fields.map(|(name, id)| DataField::new(name, inner(id)));
            DataType::Struct(fields.collect())
        }
        _ if is_combined || !node.pattern_properties.is_empty() => DataType::Json,
        (types, None) => match (types, node.items, node.other_properties) {
            ([JsonType::Array], Some(items), _) if node.tuple.is_empty() => {
                DataType::List(inner(items).into())
            }
            ([JsonType::Object], _, ContentModel::PartiallyOpen(values))
                if node.properties.is_empty() =>
            {
                DataType::Map(DataType::String.into(), inner(values).into())
            }
            _ => DataType::Json,
        },
    };
    if is_expanded {
        walk.leave();
    }
    ValueType { data_type, units }
}

fn not_null(node: &JsonNode) -> Vec<JsonType> {
    let types = node.types.iter().copied();
    types.filter(|it| *it != JsonType::Null).collect()
}

fn is_enum_of_strings(node: &JsonNode) -> bool {
    let is_string = |it: &String| it.starts_with('"') || it == "null";
    !node.values.is_empty() && node.values.iter().all(is_string)
}

/// The properties of an object, with those of the subschemas that it must match too. Returns `None` unless it is a struct.
fn properties(graph: &JsonGraph, id: JsonNodeId) -> Option<BTreeMap<&str, JsonNodeId>> {
    let (mut all, mut pending, mut seen) = (BTreeMap::new(), vec![id], BTreeSet::new());
    while let Some(id) = pending.pop() {
        let node = &graph.nodes[id];
        let parts = node.targets.iter().chain(&node.all_of).rev();
        let is_part = |id| parts.clone().any(|it| *it == id);
        if !seen.insert(id) {
            continue;
        } else if !matches!(not_null(node)[..], [JsonType::Object] | [])
            || !node.pattern_properties.is_empty()
            || matches!(node.other_properties, ContentModel::PartiallyOpen(_))
            || (!node.any_of.is_empty() || !node.one_of.is_empty())
                && !members(graph, id).all(is_part)
        {
            return None;
        }
        for (name, id) in &node.properties {
            // A part may only restrict a property whose type another one declares.
            let known = all.entry(name.as_str()).or_insert(*id);
            if graph.nodes[resolved(graph, *known)].types.is_empty()
                && !graph.nodes[resolved(graph, *id)].types.is_empty()
            {
                *known = *id;
            }
        }
        pending.extend(parts);
    }
    (!all.is_empty()).then_some(all)
}

/// The subschemas that this one combines or refers to, except those that allow only null.
fn members(graph: &JsonGraph, id: JsonNodeId) -> impl Iterator<Item = JsonNodeId> {
    let node = &graph.nodes[id];
    let all = [&node.targets, &node.all_of, &node.any_of, &node.one_of]
        .into_iter()
        .flatten()
        .copied();
    all.filter(|it| graph.nodes[*it].types != [JsonType::Null])
}

/// Follows references, and combinations of one subschema with null.
fn resolved(graph: &JsonGraph, mut id: JsonNodeId) -> JsonNodeId {
    for _ in 0..TYPE_DEPTH_MAX {
        match Vec::from_iter(members(graph, id))[..] {
            [only] if graph.nodes[id].properties.is_empty() => id = only,
            _ => break,
        }
    }
    id
}

/// What `format`, or the name and the parameters of a type of Kafka Connect, say about the values of a subschema.
pub(super) fn logical_type(keywords: &Map<String, Value>, node: &JsonNode) -> Option<ValueType> {
    let text = |name| keywords.get(name)?.as_str();
    let parameter = |name| keywords.get("connect.parameters")?.get(name)?.as_str();
    let (of_connect, mut units) = (
        text("title").and_then(ConnectType::named),
        TimeUnits::default(),
    );
    let data_type = match (of_connect, &not_null(node)[..], text("format")) {
        (Some(ConnectType::Counted(data_type, per_second)), [JsonType::Integer], _) => {
            units.per_second = per_second;
            data_type
        }
        (Some(ConnectType::Text(data_type)), [JsonType::String], _) => data_type,
        // The bytes of a decimal have its declared scale, which then has to be that of the column.
        (Some(ConnectType::Decimal), [JsonType::Number | JsonType::String], _) => {
            let scale = parameter("scale").filter(|it| !it.starts_with('-'));
            let fixed =
                scale.and_then(|it| decimal_type(parameter("connect.decimal.precision"), it));
            fixed.unwrap_or(DataType::Json)
        }
        (Some(ConnectType::VariableDecimal), [JsonType::Object], _) => VARIABLE_DECIMAL,
        (_, [JsonType::String], _) if node.is_bytes => DataType::Binary,
        (_, [JsonType::String], Some("date")) => DataType::Date,
        (_, [JsonType::String], Some("date-time")) => DataType::Timestamp { is_utc: true },
        _ => return None,
    };
    Some(ValueType { data_type, units })
}
