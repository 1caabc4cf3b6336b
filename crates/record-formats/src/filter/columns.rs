//! Chosen fields of records, for the columns of a list.

use super::expression::Condition;
use crate::decode::DecodedRecord;

/// Paths as in a filter, separated by commas. It is made by [`str::parse`].
#[derive(Debug, Default)]
pub struct RecordColumns(pub(super) Vec<Condition>);

impl RecordColumns {
    /// The paths as they were written.
    pub fn headings(&self) -> impl ExactSizeIterator<Item = &str> {
        self.0.iter().map(|it| &*it.text)
    }

    /// For each path, its values with commas between them, or `None` if the record lacks it. A cell ends soon after `bytes_max`.
    pub fn cells(&self, decoded: &DecodedRecord<'_>, bytes_max: usize) -> Vec<Option<String>> {
        let cell = |path: &Condition| {
            let mut cell: Option<String> = None;
            path.walk(decoded, &mut |value| {
                let (joint, text) = (cell.as_ref().map_or("", |_| ", "), value.shown());
                let cell = cell.get_or_insert_default();
                cell.extend([joint, &text[..text.ceil_char_boundary(bytes_max + 1)]]);
                cell.len() > bytes_max
            });
            cell
        };
        self.0.iter().map(cell).collect()
    }
}
