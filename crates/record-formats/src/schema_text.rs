//! Shows the text of a schema, and the differences between two texts.

use std::time::Duration;

use ottla_schema::SchemaType;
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
