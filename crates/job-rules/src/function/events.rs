//! Tells the encoder of a result which types of events its source has, and keeps a type between schema languages.

use std::cell::OnceCell;

use bytes::Bytes;
use ottla_schema::{RecordPart, Schema, SchemaType, SourceEvents};

/// Whether two full names are different types of events in a part of the source's records, according to its subjects.
pub type EventCheck<'a> = &'a dyn Fn(RecordPart, &str, &str) -> bool;

pub(super) struct RecordEvents<'a> {
    pub(super) part: RecordPart,
    pub(super) are_distinct: EventCheck<'a>,
    /// Decodes the part, which few results need.
    pub(super) decode: &'a dyn Fn() -> Bytes,
    pub(super) json: OnceCell<String>,
    pub(super) state_json: &'a dyn Fn() -> &'a str,
}

impl SourceEvents for RecordEvents<'_> {
    fn has(&self, name: &str) -> bool {
        let decode = || String::from_utf8_lossy(&(self.decode)()).into_owned();
        has_record(self.json.get_or_init(decode), name)
    }

    fn is_in_state(&self, name: &str) -> bool {
        has_record((self.state_json)(), name)
    }

    fn are_distinct(&self, one: &str, other: &str) -> bool {
        (self.are_distinct)(self.part, one, other)
    }
}

/// Inside a string, the quotes would be escaped.
fn has_record(json: &str, name: &str) -> bool {
    json.contains(&format!(r#"{{"{name}":{{"#))
}

/// Chooses the Protobuf message for an event of the type `own` that was not encoded in the language of the target. `is_other`
/// says whether a type of the target is another event of the source.
pub(super) fn message_for<'s>(
    target: &'s Schema,
    own: &str,
    is_other: impl Fn(&str) -> bool,
) -> Result<Option<&'s str>, String> {
    let same = target
        .find_message(own)
        .or_else(|| target.find_message(short_name(own)));
    let types = match (target.schema_type(), target.type_name()) {
        _ if same.is_some() => return Ok(same),
        // The first message is selected by the index 0.
        (SchemaType::Protobuf, _) => Vec::from_iter(target.message_name(&[0]).map(str::to_owned)),
        (_, Some(only)) => vec![only],
        (_, None) => target.type_names().branches.clone(),
    };
    let has_own = types.iter().any(|it| short_name(it) == short_name(own));
    match types.iter().find(|it| !has_own && is_other(it)) {
        Some(other) => Err(format!(
            "it has no type {own}, and the event must not become {other}: register its type for the target, and run \
             `ottla function update`"
        )),
        None => Ok(None),
    }
}

pub(super) fn short_name(name: &str) -> &str {
    name.rsplit('.').next().unwrap_or(name)
}
