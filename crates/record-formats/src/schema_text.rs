//! Shows the text of a schema, and the differences between two texts.

use std::time::Duration;

use ottla_schema::{DataField, DataType, SchemaType, UnionRole};
use serde_json::Value;
use similar::{ChangeTag, TextDiff};

use crate::json::indented_json;

/// After this time the comparison settles for a longer list of differences.
const COMPARISON_TIME_MAX: Duration = Duration::from_millis(200);
const CONTEXT_LINES: usize = 3;

#[derive(Clone, Debug, Eq, PartialEq)]
pub enum DiffLine {
    Same(String),
    Removed(String),
    Added(String),
    /// Equal lines are left out here.
    Gap,
}

/// A registry stores Avro and JSON schemas on one line. The result ends after about `bytes_max`.
pub fn readable_schema(schema_type: &str, text: &str, bytes_max: usize) -> String {
    match SchemaType::from_name(schema_type) {
        Some(SchemaType::Protobuf) => text[..text.floor_char_boundary(bytes_max)]
            .trim_end()
            .to_owned(),
        _ => indented_json(text, bytes_max),
    }
}

/// The lines that differ, with a few lines around them. It is empty if the texts are equal.
pub fn differences(old: &str, new: &str) -> Vec<DiffLine> {
    let (old, new) = (Vec::from_iter(old.lines()), Vec::from_iter(new.lines()));
    let diff = TextDiff::configure()
        .timeout(COMPARISON_TIME_MAX)
        .diff_slices(&old, &new);
    let mut lines = Vec::new();
    for group in diff.grouped_ops(CONTEXT_LINES) {
        lines.extend((!lines.is_empty()).then_some(DiffLine::Gap));
        for change in group.iter().flat_map(|it| diff.iter_changes(it)) {
            let text = change.value().to_owned();
            lines.push(match change.tag() {
                ChangeTag::Equal => DiffLine::Same(text),
                ChangeTag::Delete => DiffLine::Removed(text),
                ChangeTag::Insert => DiffLine::Added(text),
            });
        }
    }
    lines
}

impl DiffLine {
    /// With the mark of a unified diff in front.
    pub fn text(&self) -> String {
        match self {
            DiffLine::Same(text) => format!("  {text}"),
            DiffLine::Removed(text) => format!("- {text}"),
            DiffLine::Added(text) => format!("+ {text}"),
            DiffLine::Gap => "  …".to_owned(),
        }
    }
}

/// Indented JSON with all fields of a type, for a user to fill in.
pub fn example_of(data_type: &DataType, bytes_max: usize) -> String {
    readable_schema(SchemaType::Json.name(), &placeholder(data_type), bytes_max)
}

fn placeholder(data_type: &DataType) -> String {
    // Only a table has this field.
    let is_declared = |it: &&DataField| it.name != "_undeclared";
    let member = |field: &DataField| {
        let data_type = match (&field.union, &field.data_type) {
            (UnionRole::Union, DataType::Struct(branches)) => {
                branches.first().map_or(&DataType::Json, |it| &it.data_type)
            }
            (_, data_type) => data_type,
        };
        format!("{}:{}", Value::from(&*field.name), placeholder(data_type))
    };
    match data_type {
        DataType::Struct(fields) if *data_type != DataType::empty_struct() => {
            return format!(
                "{{{}}}",
                Vec::from_iter(fields.iter().filter(is_declared).map(member)).join(",")
            );
        }
        DataType::List(item) => return format!("[{}]", placeholder(item)),
        DataType::Struct(_) | DataType::Map(..) => "{}",
        DataType::Boolean => "false",
        DataType::Int | DataType::Long | DataType::Decimal { .. } => "0",
        DataType::Float | DataType::Double => "0.0",
        DataType::Date => r#""1970-01-01""#,
        DataType::Time => r#""00:00:00""#,
        DataType::Timestamp { is_utc: true } => r#""1970-01-01T00:00:00Z""#,
        DataType::Timestamp { is_utc: false } => r#""1970-01-01T00:00:00""#,
        DataType::String | DataType::Binary => r#""""#,
        DataType::Json => "null",
    }
    .to_owned()
}
