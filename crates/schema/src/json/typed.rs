//! From JSON to values for a table. A subschema that allows several types besides null is JSON text.

use serde_json::Value;

use super::graph::JsonGraph;
use super::node::{ContentModel, JsonNodeId};
use super::parts::JsonType;
use crate::typed::{Budget, DataField, DataType, DataValue, TYPE_DEPTH_MAX, weight};

/// `enclosing` has the subschemas that lead to this one.
pub(super) fn data_type(
    graph: &JsonGraph,
    id: JsonNodeId,
    enclosing: &mut Vec<JsonNodeId>,
    budget: &mut Budget,
) -> Result<DataType, String> {
    budget.spend(1)?;
    let id = resolved(graph, id);
    let node = &graph.nodes[id];
    let is_too_deep = enclosing.contains(&id) || enclosing.len() == TYPE_DEPTH_MAX;
    let has_other_members =
        !node.pattern_properties.is_empty() || members(graph, id).next().is_some();
    let types = Vec::from_iter(
        node.types
            .iter()
            .copied()
            .filter(|it| *it != JsonType::Null),
    );
    enclosing.push(id);
    let mut inner = |id| data_type(graph, id, enclosing, budget);
    let found = match (&types[..], node.items, node.other_properties) {
        ([JsonType::Boolean], ..) => DataType::Boolean,
        ([JsonType::Integer], ..) => DataType::Long,
        ([JsonType::Number], ..) => DataType::Double,
        ([JsonType::String], ..) => DataType::String,
        ([], ..)
            if !node.values.is_empty()
                && node
                    .values
                    .iter()
                    .all(|it| it.starts_with('"') || it == "null") =>
        {
            DataType::String
        }
        _ if is_too_deep || has_other_members => DataType::Json,
        ([JsonType::Array], Some(items), _) if node.tuple.is_empty() => {
            DataType::List(inner(items)?.into())
        }
        ([JsonType::Object] | [], _, ContentModel::Open | ContentModel::Closed)
            if !node.properties.is_empty() =>
        {
            let fields = node
                .properties
                .iter()
                .map(|(name, id)| Ok(DataField::new(name, inner(*id)?)));
            DataType::Struct(fields.collect::<Result<_, String>>()?)
        }
        ([JsonType::Object], _, ContentModel::PartiallyOpen(values))
            if node.properties.is_empty() =>
        {
            DataType::Map(DataType::String.into(), inner(values)?.into())
        }
        _ => DataType::Json,
    };
    enclosing.pop();
    Ok(found)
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

pub(super) fn data_value(
    data_type: &DataType,
    json: Value,
    items: &mut Budget,
) -> Result<DataValue<'static>, String> {
    Ok(match (data_type, json) {
        (_, Value::Null) => DataValue::Null,
        (DataType::Json, json) => DataValue::text(json.to_string()),
        (DataType::Boolean, Value::Bool(it)) => DataValue::Boolean(it),
        (DataType::Long, Value::Number(it)) => {
            let whole = it
                .as_f64()
                .filter(|it| it.fract() == 0.0 && it.abs() < 2_f64.powi(53));
            DataValue::Integer(
                it.as_i64()
                    .or(whole.map(|it| it as i64))
                    .ok_or("a number is not an integer of 64 bits")?,
            )
        }
        (DataType::Double, Value::Number(it)) => {
            it.as_f64().map_or(DataValue::Null, DataValue::Real)
        }
        (DataType::String, Value::String(it)) => DataValue::text(it),
        (DataType::List(item), Value::Array(all)) => {
            items.spend(all.len() * weight(item))?;
            DataValue::List(
                all.into_iter()
                    .map(|it| data_value(item, it, items))
                    .collect::<Result<_, _>>()?,
            )
        }
        (DataType::Map(_, value), Value::Object(all)) => {
            items.spend(all.len() * weight(value))?;
            let entries = all
                .into_iter()
                .map(|it| Ok((DataValue::text(it.0), data_value(value, it.1, items)?)));
            DataValue::Map(entries.collect::<Result<_, String>>()?)
        }
        (DataType::Struct(fields), Value::Object(mut all)) => {
            let values = fields.iter().map(|it| {
                let value = data_value(
                    &it.data_type,
                    all.remove(&it.name).unwrap_or_default(),
                    items,
                );
                value.map_err(|why| format!("at {}: {why}", super::limits::excerpt(&it.name)))
            });
            DataValue::Struct(values.collect::<Result<_, _>>()?)
        }
        _ => return Err("the value does not have the type that its schema declares".to_owned()),
    })
}
