//! Writes values as JSON, as jq does: NaN becomes null, and infinity becomes the largest number.

use std::io::Write as _;

use bytes::Bytes;
use ottla_job_rules::function::frames::{RESULTS_BYTES_MAX, check_results};

use super::number::Number;
use super::value::Value;

struct JsonWriter {
    text: Vec<u8>,
    /// Values share their parts, so a small one can stand for a huge text. The writer stops soon after this length.
    length_max: usize,
    /// Whether `1e3` stays as it is. jq prints it as `1E+3`.
    keeps_spelling: bool,
}

/// For a result, in which a number that the program has not computed is exactly as it came.
pub(super) fn to_json(value: &Value) -> Result<Bytes, String> {
    let text = written(value, RESULTS_BYTES_MAX, true);
    if text.len() > RESULTS_BYTES_MAX {
        check_results(1, text.len())?;
    }
    str::from_utf8(&text)
        .map_err(|_| "a string in a result is not valid UTF-8: use the format bytes")?;
    Ok(text.into())
}

/// For `tojson` and `tostring`.
pub(super) fn to_text(value: &Value) -> Bytes {
    written(value, usize::MAX, false).into()
}

/// Returns the whole text, or more than `length` bytes of it.
pub(super) fn beginning(value: &Value, length: usize) -> String {
    String::from_utf8_lossy(&written(value, length, false)).into_owned()
}

fn written(value: &Value, length_max: usize, keeps_spelling: bool) -> Vec<u8> {
    let mut writer = JsonWriter {
        text: Vec::with_capacity(128),
        length_max,
        keeps_spelling,
    };
    writer.value(value);
    writer.text
}

impl JsonWriter {
    /// Returns `None` if it has stopped.
    fn value(&mut self, value: &Value) -> Option<()> {
        match value {
            Value::Null => self.text.extend(b"null"),
            Value::Boolean(it) => self.print(format_args!("{it}")),
            Value::Number(Number::Literal(text)) if self.keeps_spelling => {
                self.text.extend(text.as_bytes());
            }
            Value::Number(it) => self.print(format_args!("{it}")),
            Value::String(bytes) => self.string(bytes),
            Value::Array(items) => {
                self.text.push(b'[');
                for (index, item) in items.iter().enumerate() {
                    self.text.extend((index > 0).then_some(b','));
                    self.value(item)?;
                }
                self.text.push(b']');
            }
            Value::Object(members) => {
                self.text.push(b'{');
                for (index, (name, member)) in members.iter().enumerate() {
                    self.text.extend((index > 0).then_some(b','));
                    self.string(name);
                    self.text.push(b':');
                    self.value(member)?;
                }
                self.text.push(b'}');
            }
        }
        (self.text.len() <= self.length_max).then_some(())
    }

    fn string(&mut self, mut rest: &[u8]) {
        self.text.push(b'"');
        while let at = ottla_schema::plain_length(rest, Some(0x7f))
            && at < rest.len()
        {
            self.text.extend(&rest[..at]);
            match b"\"\\\x08\x0c\n\r\t".iter().position(|it| *it == rest[at]) {
                Some(index) => self.text.extend([b'\\', b"\"\\bfnrt"[index]]),
                None => self.print(format_args!("\\u{:04x}", rest[at])),
            }
            rest = &rest[at + 1..];
        }
        self.text.extend(rest);
        self.text.push(b'"');
    }

    fn print(&mut self, text: std::fmt::Arguments<'_>) {
        self.text.write_fmt(text).expect("a vector takes all");
    }
}
