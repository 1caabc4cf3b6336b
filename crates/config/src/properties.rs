//! Parses Java properties files such as `server.properties`.
//!
//! Only the syntax is handled here, in the same way as by `java.util.Properties.load`:
//!
//! | element | rule |
//! |---|---|
//! | natural line | ends at LF, CR or CR LF; white space is space, tab and form feed |
//! | comment | `#` or `!` is the first character that is not white space; never continued |
//! | logical line | an odd number of backslashes before the line end joins the next line, without its indent |
//! | key | up to the first `=`, `:` or white space that no backslash precedes |
//! | value | the rest without leading white space; trailing white space is kept |
//! | escape | `\t \n \r \f`, `\uXXXX` (one UTF-16 unit); any other backslash is dropped |
//!
//! There are three differences, where Java garbles its input: a file is UTF-8, or UTF-16 with a byte order mark, and only
//! its comments may have another encoding (Java always uses Latin-1); a lone surrogate is an error (Java keeps it); and a
//! last line that consists of a backslash is ignored (Java makes it an empty key).
//!
//! Invariants: every entry has the number of the line on which its key starts; repeated keys are all returned, in the
//! order of the file; no input causes a panic.

use super::text::{DecodeTextError, decode_lossy};

/// One `key=value` of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PropertiesEntry {
    /// Unescaped; may be empty, as Java allows.
    pub key: String,
    /// Unescaped, trailing white space kept.
    pub value: String,
    /// The line number, starting at 1.
    pub line: usize,
}

/// Why a file is not a valid properties file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SyntaxError {
    /// Fewer than four hexadecimal digits follow `\u`.
    #[error("\\u must be followed by four hexadecimal digits")]
    BadUnicodeEscape { line: usize },
    /// The file cannot be decoded.
    #[error(transparent)]
    NotText(#[from] DecodeTextError),
    /// An unpaired UTF-16 surrogate.
    #[error("\\u{unit:04x} is an unpaired UTF-16 surrogate")]
    LoneSurrogate { line: usize, unit: u16 },
}

impl SyntaxError {
    /// The line on which the invalid entry starts.
    pub fn line(&self) -> usize {
        match self {
            SyntaxError::BadUnicodeEscape { line }
            | SyntaxError::LoneSurrogate { line, .. }
            | SyntaxError::NotText(
                DecodeTextError::ZeroBytes { line } | DecodeTextError::Invalid { line },
            ) => *line,
        }
    }
}

/// Parses a whole file.
pub fn parse(bytes: &[u8]) -> Result<Vec<PropertiesEntry>, SyntaxError> {
    let (file, has_replacements) = decode_lossy(bytes)?;
    let mut lines = LogicalLines::new(&file);
    let mut entries = Vec::new();
    while let Some((line, text)) = lines.next_line() {
        if has_replacements && text.contains(char::REPLACEMENT_CHARACTER) {
            return Err(DecodeTextError::Invalid { line }.into());
        }
        let (key, value) = split(&text);
        entries.push(PropertiesEntry {
            key: unescape(key, line)?,
            value: unescape(value, line)?,
            line,
        });
    }
    Ok(entries)
}

fn is_blank(character: char) -> bool {
    matches!(character, ' ' | '\t' | '\u{c}')
}

/// Joins natural lines to logical ones, which are still escaped; skips comments and blank lines.
struct LogicalLines<'a> {
    rest: &'a str,
    /// The number of the first natural line in `rest`.
    line: usize,
}

impl<'a> LogicalLines<'a> {
    fn new(text: &'a str) -> Self {
        LogicalLines {
            rest: text,
            line: 1,
        }
    }

    fn next_line(&mut self) -> Option<(usize, String)> {
        let mut joined = String::new();
        let mut first = None;
        while let Some((number, natural)) = self.natural_line() {
            let natural = natural.trim_start_matches(is_blank);
            // Java recognizes a comment as long as the logical line is empty, even after a line with only a
            // backslash.
            if joined.is_empty() && (natural.is_empty() || natural.starts_with(['#', '!'])) {
                first = None;
                continue;
            }
            let first_line = *first.get_or_insert(number);
            let (part, continues) = strip_continuation(natural);
            joined.push_str(part);
            if !continues && !joined.is_empty() {
                return Some((first_line, joined));
            }
        }
        match first {
            Some(line) if !joined.is_empty() => Some((line, joined)),
            _ => None,
        }
    }

    fn natural_line(&mut self) -> Option<(usize, &'a str)> {
        if self.rest.is_empty() {
            return None;
        }
        let number = self.line;
        self.line += 1;
        let Some(end) = self.rest.find(['\n', '\r']) else {
            return Some((number, std::mem::take(&mut self.rest)));
        };
        let (line, rest) = self.rest.split_at(end);
        self.rest = rest
            .strip_prefix("\r\n")
            .unwrap_or_else(|| rest.get(1..).unwrap_or(""));
        Some((number, line))
    }
}

/// Removes the backslash that continues a line; returns whether there was one.
fn strip_continuation(line: &str) -> (&str, bool) {
    let backslashes = line.len() - line.trim_end_matches('\\').len();
    match line.strip_suffix('\\') {
        Some(part) if backslashes % 2 == 1 => (part, true),
        _ => (line, false),
    }
}

/// Splits a logical line into key and value, both still escaped.
fn split(line: &str) -> (&str, &str) {
    let mut escaped = false;
    let end = line.find(|character: char| {
        let separates = !escaped && (matches!(character, '=' | ':') || is_blank(character));
        escaped = character == '\\' && !escaped;
        separates
    });
    let (key, rest) = line.split_at(end.unwrap_or(line.len()));
    let rest = rest.trim_start_matches(is_blank);
    let rest = rest.strip_prefix(['=', ':']).unwrap_or(rest);
    (key, rest.trim_start_matches(is_blank))
}

fn unescape(text: &str, line: usize) -> Result<String, SyntaxError> {
    if !text.contains('\\') {
        return Ok(text.to_owned());
    }
    let mut units = Vec::with_capacity(text.len());
    let mut buffer = [0; 2];
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        if character != '\\' {
            units.extend_from_slice(character.encode_utf16(&mut buffer));
            continue;
        }
        // A backslash at the very end is possible only in the last line of the file.
        let Some(escaped) = characters.next() else {
            break;
        };
        match escaped {
            't' => units.push(u16::from(b'\t')),
            'n' => units.push(u16::from(b'\n')),
            'r' => units.push(u16::from(b'\r')),
            'f' => units.push(0x0c),
            'u' => units.push(unit(&mut characters, line)?),
            other => units.extend_from_slice(other.encode_utf16(&mut buffer)),
        }
    }
    char::decode_utf16(units)
        .collect::<Result<String, _>>()
        .map_err(|error| SyntaxError::LoneSurrogate {
            line,
            unit: error.unpaired_surrogate(),
        })
}

/// Parses the four digits of a `\u` escape.
fn unit(characters: &mut std::str::Chars<'_>, line: usize) -> Result<u16, SyntaxError> {
    (0..4).try_fold(0, |unit: u16, _| {
        characters
            .next()
            .and_then(|digit| digit.to_digit(16))
            .and_then(|digit| u16::try_from(digit).ok())
            .map(|digit| unit << 4 | digit)
            .ok_or(SyntaxError::BadUnicodeEscape { line })
    })
}

#[cfg(test)]
mod tests;
