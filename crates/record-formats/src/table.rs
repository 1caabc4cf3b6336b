//! Records as rows of a CSV file, for spreadsheets.

use std::borrow::Cow;

use ottla_schema::RecordPart;

use crate::decode::{Content, DecodedRecord};

pub const CSV_HEADING: &str = "topic,partition,offset,timestamp,key,value,headers\r\n";

/// Appends one row, with `more` cells at its end. `time` is the record's timestamp as it is to be shown. Null is an empty cell.
pub fn write_csv(decoded: &DecodedRecord<'_>, time: &str, more: &[String], out: &mut Vec<u8>) {
    let headers = decoded.record.headers.iter().map(|it| {
        let text = |bytes| Content::of(bytes).text().unwrap_or_default().into_owned();
        format!(
            "{}={}",
            text(&it.key),
            it.value.as_deref().map_or("null".to_owned(), text)
        )
    });
    let part = |part| decoded.part(part).content.text().unwrap_or_default();
    let cells = [
        decoded.topic.into(),
        decoded.partition.to_string().into(),
        decoded.record.offset.to_string().into(),
        time.into(),
        part(RecordPart::Key),
        part(RecordPart::Value),
        Vec::from_iter(headers).join("\n").into(),
    ];
    write_row(cells.into_iter().chain(more.iter().map(Cow::from)), out);
}

/// [`CSV_HEADING`] with further columns.
pub fn csv_heading<'a>(more: impl Iterator<Item = &'a str>) -> String {
    let mut cells = Vec::new();
    let mut more = more.map(Cow::from).peekable();
    if more.peek().is_none() {
        return CSV_HEADING.to_owned();
    }
    write_row(more, &mut cells);
    format!(
        "{},{}",
        CSV_HEADING.trim_end(),
        String::from_utf8_lossy(&cells)
    )
}

/// All text is quoted, so that a semicolon in it does not begin a cell where that is the separator.
fn write_row<'a>(cells: impl Iterator<Item = Cow<'a, str>>, out: &mut Vec<u8>) {
    let mut writer = csv::WriterBuilder::new()
        .terminator(csv::Terminator::CRLF)
        .quote_style(csv::QuoteStyle::NonNumeric)
        .from_writer(out);
    let written = writer.write_record(
        Vec::from_iter(cells.map(as_text))
            .iter()
            .map(|it| it.as_bytes()),
    );
    written.expect("a vector takes all");
}

/// Spreadsheets run a cell that begins like a formula. An apostrophe in front makes it text.
fn as_text(cell: Cow<'_, str>) -> Cow<'_, str> {
    if needs_apostrophe(&cell) {
        format!("'{cell}").into()
    } else {
        cell
    }
}

/// The text that [`write_csv`] was given for a cell.
pub fn without_apostrophe(cell: &str) -> &str {
    cell.strip_prefix('\'')
        .filter(|it| needs_apostrophe(it))
        .unwrap_or(cell)
}

/// Text that already looks protected gets another apostrophe, so that a reader can tell the two apart.
fn needs_apostrophe(cell: &str) -> bool {
    let cell = cell.trim_start_matches('\'');
    let is_formula =
        cell.trim_start().starts_with(['=', '+', '-', '@']) || cell.starts_with(['\t', '\r']);
    is_formula && !cell.parse::<f64>().is_ok_and(f64::is_finite)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_short_cell_is_read_back_as_it_was() {
        let parts = ["", "'", "=", "-", "1", " ", "\t", "x"];
        for index in 0..parts.len().pow(4) {
            let cell: String = (0..4).map(|it| parts[index >> (3 * it) & 7]).collect();
            assert_eq!(without_apostrophe(&as_text(cell.as_str().into())), cell);
        }
    }
}
