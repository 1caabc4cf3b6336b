//! Reads CSV as spreadsheets save it (RFC 4180). The first row names the columns, and each further row becomes a record.

use std::io::{self, BufRead, BufReader, Chain, Cursor, Read, Take};

use clap::Args;
use csv::{ByteRecord, ReaderBuilder};
use ottla_record_formats::json::check_json;
use ottla_record_formats::table::{CSV_HEADING, without_apostrophe};
use serde_json::Value;

use super::encoding::Utf8Reader;
use super::lines::{self, InputBatches, LINE_BYTES_MAX, LineBatch};

const DELIMITERS: [u8; 3] = *b",;\t";
/// It follows the input as a row of its own. The parser accepts a quote that is never closed, and this then ends up in the cell.
const END: &[u8] = b"\n\0\n";
const HEADING_BYTES_MAX: u64 = 1 << 20;

#[derive(Args, Clone, Debug, Default, Eq, PartialEq)]
#[command(next_help_heading = "With --input csv")]
pub(super) struct CsvArgs {
    /// Use this column as the key; a row whose cell is empty has no key
    #[arg(long, value_name = "NAME", conflicts_with = "key")]
    key_column: Option<String>,

    /// Use only this column as the value [default: a JSON object with all columns]
    #[arg(long, value_name = "NAME", conflicts_with = "json_columns")]
    pub(super) value_column: Option<String>,

    /// The columns with numbers, true and false, or other JSON; their empty cells are null, and all other cells are strings
    #[arg(long, value_name = "NAME,…", value_delimiter = ',')]
    json_columns: Vec<String>,

    /// The character between cells; use \t for a tab [default: the comma, semicolon or tab that the first row has]
    #[arg(long, value_name = "CHARACTER", value_parser = parse_delimiter)]
    delimiter: Option<u8>,

    /// Leave empty cells out of the JSON object, so that their fields are absent or get the schema's defaults
    #[arg(long, conflicts_with = "value_column")]
    omit_empty: bool,

    /// The text of `--null`, which applies to each cell of a JSON object too.
    #[arg(skip)]
    pub(super) null: Option<String>,
}

#[derive(Debug, thiserror::Error)]
pub(in crate::commands) enum CsvError {
    #[error(
        "the first row has more than one of comma, semicolon and tab: name the one between the cells with --delimiter"
    )]
    Delimiter,
    #[error("line 1 is not text, or is UTF-16 without a byte-order mark: save it as CSV UTF-8")]
    NotText,
    #[error(
        "line {0} is not valid UTF-8, as in a file with a Windows code page: save it as CSV UTF-8"
    )]
    Encoding(u64),
    #[error(
        "the file comes from `consume --csv`, which does not preserve binary data, null values, headers or schemas: to copy records, use `consume --json` and `--input records`; to send the text of the cells, add `--key-column key --value-column value`"
    )]
    Export,
    #[error("a quote in the row on line {0} is never closed")]
    OpenQuote(u64),
    #[error("a row is longer than {LINE_BYTES_MAX} bytes, perhaps because a quote is never closed")]
    TooLong,
    #[error("the first row must name the columns, but has {0:?} twice")]
    RepeatedName(String),
    #[error("the first row names no column {0:?}, but only these: {1:.300}")]
    NoColumn(String, String),
    #[error(
        "line {line} has {found} cells, but the first row has {expected}: each row needs a cell for each column, and a cell that contains the delimiter needs quotes"
    )]
    Cells {
        line: u64,
        found: usize,
        expected: usize,
    },
    #[error("line {0} has a value in column {1}, which has no name in the first row")]
    Unnamed(u64, usize),
    #[error(
        "line {0} has {1:?} in column {2:?}, which is not JSON: leave text and dates out of --json-columns, and write numbers with a decimal point and without leading zeros, separators or units"
    )]
    NotJson(u64, String, String),
    #[error(transparent)]
    Io(#[from] io::Error),
}

type Source<R> =
    Take<Chain<Chain<Cursor<Vec<u8>>, BufReader<LineFeeds<Utf8Reader<R>>>>, &'static [u8]>>;

/// Splits CSV into rows of cells, for all commands that read it.
pub(in crate::commands) struct CsvReader<R> {
    reader: csv::Reader<Source<R>>,
    /// The line on which the last row begins.
    pub(in crate::commands) line: u64,
}

struct CsvRows<R> {
    reader: CsvReader<R>,
    names: Vec<String>,
    key: Option<usize>,
    value: Option<usize>,
    json: Vec<usize>,
    omits_empty: bool,
    null: Option<String>,
    /// The file comes from `ottla consume --csv`.
    is_export: bool,
}

fn parse_delimiter(text: &str) -> Result<u8, String> {
    match text.replace("\\t", "\t").as_bytes() {
        [byte] if !b"\"\r\n".contains(byte) => Ok(*byte),
        _ => Err("it must be one ASCII character, and not a quote".to_owned()),
    }
}

/// Reads all rows without sending any, so that a mistake near the end does not leave a part of them in the topic.
pub(super) fn check(source: impl Read, args: &CsvArgs) -> io::Result<()> {
    let checking = || {
        let mut rows = CsvRows::open(source, args)?;
        while rows.next_batch(1)?.is_some() {}
        Ok(())
    };
    checking().map_err(|error: CsvError| io::Error::other(error))
}

pub(super) fn read(
    source: impl Read + Send + 'static,
    args: CsvArgs,
    rows_per_batch: usize,
) -> InputBatches {
    let (mut source, mut rows) = (Some(source), None);
    lines::read_with(move || {
        if let Some(source) = source.take() {
            rows = Some(CsvRows::open(source, &args).map_err(io::Error::other)?);
        }
        rows.as_mut().map_or(Ok(None), |it| {
            it.next_batch(rows_per_batch).map_err(io::Error::other)
        })
    })
}

impl<R: Read> CsvRows<R> {
    fn open(source: R, args: &CsvArgs) -> Result<CsvRows<R>, CsvError> {
        let mut rows = CsvRows {
            reader: CsvReader::open(source, args.delimiter)?,
            names: Vec::new(),
            key: None,
            value: None,
            json: Vec::new(),
            omits_empty: args.omit_empty,
            null: args.null.clone(),
            is_export: false,
        };
        let Some(heading) = rows.reader.next_row()? else {
            return Ok(rows);
        };
        for name in heading.iter().map(|it| it.trim().to_owned()) {
            if !name.is_empty() && rows.names.contains(&name) {
                return Err(CsvError::RepeatedName(name));
            }
            rows.names.push(name);
        }
        rows.is_export = rows.names.join(",") == CSV_HEADING.trim_end();
        if rows.is_export && args.value_column.is_none() && args.json_columns.is_empty() {
            return Err(CsvError::Export);
        }
        let column =
            |name: &Option<String>| name.as_ref().map(|it| rows.position_of(it)).transpose();
        (rows.key, rows.value) = (column(&args.key_column)?, column(&args.value_column)?);
        rows.json = args
            .json_columns
            .iter()
            .map(|it| rows.position_of(it))
            .collect::<Result<_, _>>()?;
        Ok(rows)
    }

    fn position_of(&self, name: &str) -> Result<usize, CsvError> {
        let exact = self.names.iter().position(|it| it == name.trim());
        let found = exact.or_else(|| {
            self.names
                .iter()
                .position(|it| it.to_lowercase() == name.trim().to_lowercase())
        });
        found.ok_or_else(|| CsvError::NoColumn(name.to_owned(), self.names.join(", ")))
    }

    fn next_batch(&mut self, rows_max: usize) -> Result<Option<LineBatch>, CsvError> {
        let mut batch = LineBatch::default();
        while batch.keys.len() < rows_max
            && batch.size_bytes() < lines::READ_BYTES
            && let Some(cells) = self.reader.next_row()?
        {
            let value = self.value_of(&cells)?;
            batch.push(value.as_bytes());
            batch.numbers.push(self.reader.line);
            batch.keys.push(
                self.key
                    .map(|it| self.cell(&cells[it]).to_owned())
                    .filter(|it| !it.is_empty()),
            );
        }
        Ok(Some(batch).filter(|it| !it.keys.is_empty()))
    }

    fn value_of(&self, cells: &[String]) -> Result<String, CsvError> {
        let (line, expected) = (
            self.reader.line,
            self.names
                .iter()
                .rposition(|it| !it.is_empty())
                .map_or(0, |it| it + 1),
        );
        let is_filled = |cell: &String| !cell.trim().is_empty();
        if cells.len() < expected || cells.iter().skip(self.names.len()).any(is_filled) {
            return Err(CsvError::Cells {
                line,
                found: cells.len(),
                expected: self.names.len(),
            });
        } else if let Some(column) = self.value {
            return Ok(cells.get(column).map_or("", |it| self.cell(it)).to_owned());
        }
        let mut members = Vec::new();
        for (column, (name, cell)) in self.names.iter().zip(cells).enumerate() {
            let json = match cell.trim() {
                "" if name.is_empty() || self.omits_empty => continue,
                _ if name.is_empty() => return Err(CsvError::Unnamed(line, column + 1)),
                _ if self.null.as_ref() == Some(cell) => "null".to_owned(),
                _ if !self.json.contains(&column) => Value::from(&**cell).to_string(),
                "" => "null".to_owned(),
                // Spreadsheets write TRUE and FALSE.
                text if ["true", "false"].contains(&&*text.to_ascii_lowercase()) => {
                    text.to_ascii_lowercase()
                }
                text if check_json(text).is_ok() => text.to_owned(),
                text => {
                    return Err(CsvError::NotJson(
                        line,
                        text.chars().take(40).collect(),
                        name.clone(),
                    ));
                }
            };
            members.push(format!("{}:{json}", Value::from(&**name)));
        }
        Ok(format!("{{{}}}", members.join(",")))
    }

    /// An export has an apostrophe before what a spreadsheet would run as a formula.
    fn cell<'c>(&self, cell: &'c str) -> &'c str {
        if self.is_export {
            without_apostrophe(cell)
        } else {
            cell
        }
    }
}

impl<R: Read> CsvReader<R> {
    /// Without a delimiter, the first row decides.
    pub(in crate::commands) fn open(source: R, delimiter: Option<u8>) -> Result<Self, CsvError> {
        let mut source = BufReader::new(LineFeeds {
            source: Utf8Reader::new(source),
            is_after_return: false,
        });
        let (beginning, delimiter) = read_beginning(&mut source, delimiter)?;
        let reader = ReaderBuilder::new()
            .delimiter(delimiter)
            .has_headers(false)
            .flexible(true)
            .from_reader(Cursor::new(beginning).chain(source).chain(END).take(0));
        Ok(CsvReader { reader, line: 0 })
    }

    /// Skips the rows whose cells are all empty.
    pub(in crate::commands) fn next_row(&mut self) -> Result<Option<Vec<String>>, CsvError> {
        let mut row = ByteRecord::new();
        loop {
            self.reader.get_mut().set_limit(LINE_BYTES_MAX as u64);
            let has_row = self
                .reader
                .read_byte_record(&mut row)
                .map_err(io::Error::from)?;
            let breaks = row.as_slice().iter().filter(|it| **it == b'\n').count() as u64;
            self.line = self.reader.position().line().saturating_sub(breaks + 1);
            if self.reader.get_ref().limit() == 0 {
                return Err(CsvError::TooLong);
            } else if row.as_slice().ends_with(END) {
                return Err(CsvError::OpenQuote(self.line + 1));
            } else if !has_row || row.as_slice() == b"\0" {
                return Ok(None);
            } else if !row.as_slice().trim_ascii().is_empty() {
                let cells: Result<_, _> = row
                    .iter()
                    .map(|it| str::from_utf8(it).map(str::to_owned))
                    .collect();
                return cells.map(Some).map_err(|_| CsvError::Encoding(self.line));
            }
        }
    }
}

/// Reads up to the end of the first row, and returns those bytes and the delimiter.
fn read_beginning(
    source: &mut impl BufRead,
    mut delimiter: Option<u8>,
) -> Result<(Vec<u8>, u8), CsvError> {
    let (mut source, mut beginning) = (source.take(HEADING_BYTES_MAX), Vec::new());
    loop {
        let start = beginning.len();
        let has_ended = source.read_until(b'\n', &mut beginning)? == 0;
        // Excel names the delimiter in this way. The empty line that is left keeps the numbers of the others right.
        if let [b's' | b'S', b'e' | b'E', b'p' | b'P', b'=', named, b'\n'] = beginning[..] {
            delimiter.get_or_insert(named);
            beginning = vec![b'\n'];
        }
        let is_in_quotes = beginning.split(|it| *it == b'"').count() % 2 == 0;
        if has_ended || !(is_in_quotes || beginning[start..].trim_ascii().is_empty()) {
            break;
        }
    }
    let unquoted = Vec::from_iter(beginning.split(|it| *it == b'"').step_by(2)).concat();
    let found = Vec::from_iter(DELIMITERS.into_iter().filter(|it| unquoted.contains(it)));
    match (delimiter, &found[..]) {
        _ if beginning.contains(&0) => Err(CsvError::NotText),
        (Some(delimiter), _) | (None, &[delimiter]) => Ok((beginning, delimiter)),
        (None, []) => Ok((beginning, b',')),
        (None, _) => Err(CsvError::Delimiter),
    }
}

/// Turns CR LF, and CR alone, into LF.
struct LineFeeds<R> {
    source: R,
    is_after_return: bool,
}

impl<R: Read> Read for LineFeeds<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let (count, mut kept) = (self.source.read(buffer)?, 0);
            for at in 0..count {
                let byte = buffer[at];
                if !(std::mem::replace(&mut self.is_after_return, byte == b'\r') && byte == b'\n') {
                    buffer[kept] = if byte == b'\r' { b'\n' } else { byte };
                    kept += 1;
                }
            }
            if kept > 0 || count == 0 {
                return Ok(kept);
            }
        }
    }
}

#[cfg(test)]
mod tests;
