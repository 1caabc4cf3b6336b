//! Reads JSON. Strings share the bytes of the record, and each collection is allocated once.
//!
//! Like jq, it also accepts a byte order mark, and numbers such as `NaN`, `+1` and `.5`.

use std::fmt;

use bytes::Bytes;
use ottla_schema::plain_length;

use super::number::Number;
use super::value::{Members, Value};

const DEPTH_MAX: usize = 1000;
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

#[derive(Debug, PartialEq)]
pub(super) struct JsonError {
    at: usize,
    kind: JsonErrorKind,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum JsonErrorKind {
    Unexpected,
    Unfinished,
    TooDeep,
    /// An escape from `\udc00` to `\udfff` has no first half.
    HalfCharacter,
}

impl JsonError {
    pub(super) fn is_accepted_by_jq(&self) -> bool {
        matches!(
            self.kind,
            JsonErrorKind::TooDeep | JsonErrorKind::HalfCharacter
        )
    }
}

impl fmt::Display for JsonError {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        let at = self.at;
        match self.kind {
            JsonErrorKind::Unexpected => write!(to, "it has unexpected text near byte {at}"),
            JsonErrorKind::Unfinished => write!(to, "it is incomplete or wrong at its end"),
            JsonErrorKind::TooDeep => write!(to, "it has more than {DEPTH_MAX} levels"),
            JsonErrorKind::HalfCharacter => {
                write!(to, "it has half of a surrogate pair near byte {at}")
            }
        }
    }
}

#[derive(Default)]
pub(super) struct JsonReader {
    /// The finished parts of the open collections, innermost last. Between two texts, they only keep their capacity.
    items: Vec<Value>,
    members: Vec<(Bytes, Value)>,
}

impl JsonReader {
    /// If `names` is given and the text is an object, its other members may be left out. They are still checked.
    pub(super) fn read(
        &mut self,
        text: &Bytes,
        names: Option<&[String]>,
    ) -> Result<Value, JsonError> {
        self.items.clear();
        self.members.clear();
        let mut cursor = Cursor {
            text,
            at: if text.starts_with(BYTE_ORDER_MARK) {
                BYTE_ORDER_MARK.len()
            } else {
                0
            },
            error: JsonErrorKind::Unexpected,
        };
        let value = self.value(&mut cursor, DEPTH_MAX, names);
        value.filter(|_| cursor.peek().is_none()).ok_or(JsonError {
            at: cursor.at,
            kind: match cursor.error {
                JsonErrorKind::Unexpected if cursor.at >= text.len() => JsonErrorKind::Unfinished,
                kind => kind,
            },
        })
    }

    fn value(
        &mut self,
        cursor: &mut Cursor<'_>,
        depth: usize,
        names: Option<&[String]>,
    ) -> Option<Value> {
        match cursor.peek()? {
            b'"' => cursor.string().map(Value::String),
            b'[' => {
                let (first, depth) = (self.items.len(), cursor.descend(depth)?);
                cursor.sequence(b']', |cursor| {
                    let item = self.value(cursor, depth, None)?;
                    self.items.push(item);
                    Some(())
                })?;
                Some(self.items.drain(first..).collect())
            }
            b'{' => {
                let (first, depth) = (self.members.len(), cursor.descend(depth)?);
                cursor.sequence(b'}', |cursor| {
                    let name = cursor.string()?;
                    cursor.take(b':')?;
                    if names.is_some_and(|all| all.iter().all(|it| name != *it)) {
                        return cursor.skip_value(depth);
                    }
                    let member = self.value(cursor, depth, None)?;
                    self.members.push((name, member));
                    Some(())
                })?;
                Some(Members::from_iter(self.members.drain(first..)).into())
            }
            _ => {
                let start = cursor.at;
                let is_standard = cursor.skip_standard_scalar();
                scalar(cursor.finish_word(start), is_standard)
            }
        }
    }
}

fn scalar(text: &[u8], is_standard: bool) -> Option<Value> {
    let number = match text {
        b"null" => return Some(Value::Null),
        b"true" | b"false" => return Some(Value::Boolean(text == b"true")),
        _ if is_standard => Number::from_json(str::from_utf8(text).ok()?),
        _ => Number::parse(str::from_utf8(text).ok()?)?,
    };
    Some(number.into())
}

fn is_in_word(byte: &u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'-' | b'.')
}

/// Its methods return `None` if the text is invalid.
struct Cursor<'a> {
    text: &'a Bytes,
    at: usize,
    error: JsonErrorKind,
}

impl Cursor<'_> {
    fn descend(&mut self, depth: usize) -> Option<usize> {
        if depth == 0 {
            self.error = JsonErrorKind::TooDeep;
        }
        depth.checked_sub(1)
    }

    /// Skips white space first.
    fn peek(&mut self) -> Option<u8> {
        loop {
            match *self.text.get(self.at)? {
                b' ' | b'\t' | b'\n' | b'\r' => self.at += 1,
                byte => return Some(byte),
            }
        }
    }

    fn take(&mut self, byte: u8) -> Option<()> {
        (self.peek()? == byte).then(|| self.at += 1)
    }

    /// Calls `part` for each part of the collection whose opening bracket is at the cursor.
    fn sequence(&mut self, end: u8, mut part: impl FnMut(&mut Self) -> Option<()>) -> Option<()> {
        self.at += 1;
        if self.take(end).is_some() {
            return Some(());
        }
        loop {
            part(self)?;
            if self.take(b',').is_none() {
                return self.take(end);
            }
        }
    }

    fn string(&mut self) -> Option<Bytes> {
        self.peek()?;
        let start = self.at;
        Some(match self.skip_string()? {
            Some(unescaped) => unescaped.into(),
            None => self.text.slice(start + 1..self.at - 1),
        })
    }

    /// Returns the string only if it has escapes, because checking them takes decoding them.
    fn skip_string(&mut self) -> Option<Option<Vec<u8>>> {
        self.take(b'"')?;
        let mut unescaped: Option<Vec<u8>> = None;
        loop {
            let (text, start) = (self.text, self.at);
            self.at += plain_length(&text[start..], None) + 1;
            match (text.get(self.at - 1)?, &mut unescaped) {
                (b'"', None) => return Some(None),
                (b'"', Some(bytes)) => {
                    bytes.extend(&text[start..self.at - 1]);
                    return Some(unescaped);
                }
                (b'\\', bytes) => {
                    let bytes = bytes.get_or_insert_default();
                    bytes.extend(&text[start..self.at - 1]);
                    bytes.extend(self.escape()?.encode_utf8(&mut [0; 4]).as_bytes());
                }
                _ => return None,
            }
        }
    }

    /// Reads what follows a backslash.
    fn escape(&mut self) -> Option<char> {
        let letter = self.text.get(self.at)?;
        if let Some(index) = b"\"\\/bfnrt".iter().position(|it| it == letter) {
            self.at += 1;
            return Some(b"\"\\/\x08\x0c\n\r\t"[index].into());
        }
        let first = self.code_unit(b"u")?;
        let second = match first {
            0xd800..0xdc00 => Some(self.code_unit(b"\\u")?),
            0xdc00..0xe000 => {
                self.error = JsonErrorKind::HalfCharacter;
                return None;
            }
            _ => None,
        };
        char::decode_utf16([first].into_iter().chain(second))
            .next()?
            .ok()
    }

    fn code_unit(&mut self, prefix: &[u8]) -> Option<u16> {
        self.skip_word(prefix)?;
        let mut digits = self.text.get(self.at..self.at + 4)?.iter();
        self.at += 4;
        digits.try_fold(0, |sum, it| {
            Some(sum << 4 | char::from(*it).to_digit(16)? as u16)
        })
    }

    fn skip_value(&mut self, depth: usize) -> Option<()> {
        match self.peek()? {
            b'"' => self.skip_string().map(drop),
            b'[' => {
                let depth = self.descend(depth)?;
                self.sequence(b']', |cursor| cursor.skip_value(depth))
            }
            b'{' => {
                let depth = self.descend(depth)?;
                self.sequence(b'}', |cursor| {
                    cursor.skip_string()?;
                    cursor.take(b':')?;
                    cursor.skip_value(depth)
                })
            }
            _ => {
                let start = self.at;
                if self.skip_standard_scalar() {
                    return Some(());
                }
                scalar(self.finish_word(start), false).map(drop)
            }
        }
    }

    /// Returns whether the whole word at the cursor is standard JSON.
    fn skip_standard_scalar(&mut self) -> bool {
        let skipped = match self.text[self.at] {
            b'n' => self.skip_word(b"null"),
            b't' => self.skip_word(b"true"),
            b'f' => self.skip_word(b"false"),
            _ => self.skip_number(),
        };
        skipped.is_some() && !self.text.get(self.at).is_some_and(is_in_word)
    }

    fn finish_word(&mut self, start: usize) -> &[u8] {
        self.at += self.text[self.at..]
            .iter()
            .take_while(|it| is_in_word(it))
            .count();
        &self.text[start..self.at]
    }

    fn skip_word(&mut self, word: &[u8]) -> Option<()> {
        let is_next = self.text[self.at..].starts_with(word);
        is_next.then(|| self.at += word.len())
    }

    fn skip_number(&mut self) -> Option<()> {
        self.skip_one_of(b"-");
        if !self.skip_one_of(b"0") {
            self.skip_digits()?;
        }
        if self.skip_one_of(b".") {
            self.skip_digits()?;
        }
        if self.skip_one_of(b"eE") {
            self.skip_one_of(b"+-");
            self.skip_digits()?;
        }
        Some(())
    }

    fn skip_one_of(&mut self, bytes: &[u8]) -> bool {
        let is_next = self.text.get(self.at).is_some_and(|it| bytes.contains(it));
        self.at += usize::from(is_next);
        is_next
    }

    fn skip_digits(&mut self) -> Option<()> {
        let rest = self.text[self.at..].iter();
        let count = rest.take_while(|it| it.is_ascii_digit()).count();
        (count > 0).then(|| self.at += count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::jq::json::to_json;

    const SAMPLE: &str = r#" {"a":[0,-0,12,-3,1234567890,123456789012345678901,1.50,-2e+3,1E9],"b":{"a":null,"c":[{},[]]},
        "text":"a long text with ü in it, and more","\u0061":"\"\\\/\n\ud83d\ude00", "t" : true,"f":false,"":""} "#;

    fn check_against_serde(text: &[u8]) {
        let (text, names) = (Bytes::copy_from_slice(text), ["a".to_owned()]);
        let mut reader = JsonReader::default();
        let parse = |it: &[u8]| serde_json::from_slice::<serde_json::Value>(it).ok();
        let whole = reader.read(&text, None);
        match (parse(&text), &whole) {
            (Some(expected), _) => {
                let written = to_json(whole.as_ref().unwrap()).unwrap();
                assert_eq!(parse(&written), Some(expected), "{text:?}");
            }
            // What we accept beyond serde is a lenient or huge number, or a string that is not UTF-8.
            (None, Ok(_)) => {
                let why = serde_json::from_slice::<serde_json::Value>(&text)
                    .unwrap_err()
                    .to_string();
                let is_number = text
                    .windows(2)
                    .any(|it| matches!(it, [b'[' | b',' | b' ', b'+' | b'.'] | b"-."));
                assert!(
                    is_number || why.contains("number") || why.contains("unicode"),
                    "{text:?}: {why}"
                );
            }
            (None, Err(_)) => {}
        }
        let member = |value: Result<Value, JsonError>| match value {
            Ok(Value::Object(members)) => format!("{:?}", members.get(&b"a"[..])),
            other => format!("{other:?}"),
        };
        assert_eq!(
            member(reader.read(&text, Some(&names))),
            member(whole),
            "{text:?}"
        );
    }

    #[test]
    fn values_and_errors_equal_those_of_serde_after_any_damage() {
        let sample = SAMPLE.as_bytes();
        for at in 0..sample.len() {
            check_against_serde(&sample[..at]);
            check_against_serde(&sample[at..]);
            check_against_serde(&[&sample[..at], &sample[at + 1..]].concat());
            for byte in b"\"\\,:[]{}01-+.eu #\x1f\x7f\xff" {
                check_against_serde(&[&sample[..at], &[*byte], &sample[at..]].concat());
                check_against_serde(&[&sample[..at], &[*byte], &sample[at + 1..]].concat());
            }
        }
    }

    #[test]
    fn only_named_members_are_built() {
        let partial = JsonReader::default().read(&Bytes::from(SAMPLE), Some(&["b".to_owned()]));
        assert_eq!(
            partial.unwrap().to_string(),
            r#"{"b":{"a":null,"c":[{},[]]}}"#
        );
    }

    #[test]
    fn an_error_says_what_is_wrong() {
        for (text, message) in [
            ("[1,]", "it has unexpected text near byte 3"),
            ("[1,", "it is incomplete or wrong at its end"),
            (r#""\ude00""#, "it has half of a surrogate pair near byte 7"),
            (&"[".repeat(DEPTH_MAX + 1), "it has more than 1000 levels"),
        ] {
            let read = JsonReader::default().read(&text.to_owned().into(), None);
            assert_eq!(read.unwrap_err().to_string(), message);
        }
    }
}
