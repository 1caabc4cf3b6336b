//! Tells the encoder of a result which types of events its source has.

use std::cell::OnceCell;

use bytes::Bytes;
use ottla_schema::{RecordPart, SourceEvents};

/// Whether two full names are different types of events in a part of the source's records, according to its subjects.
pub type EventCheck<'a> = &'a dyn Fn(RecordPart, &str, &str) -> bool;

pub(super) struct RecordEvents<'a> {
    pub(super) part: RecordPart,
    pub(super) are_distinct: EventCheck<'a>,
    /// Decodes the part, which few results need.
    pub(super) decode: &'a dyn Fn() -> Bytes,
    pub(super) json: OnceCell<String>,
}

impl SourceEvents for RecordEvents<'_> {
    fn has(&self, name: &str) -> bool {
        let decode = || String::from_utf8_lossy(&(self.decode)()).into_owned();
        // Inside a string, the quotes would be escaped.
        self.json
            .get_or_init(decode)
            .contains(&format!(r#"{{"{name}":{{"#))
    }

    fn are_distinct(&self, one: &str, other: &str) -> bool {
        (self.are_distinct)(self.part, one, other)
    }
}
