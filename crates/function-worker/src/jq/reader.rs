//! Reads JSON faster than jaq does: strings share the bytes of the record, and each collection is allocated once.
//!
//! It handles only standard JSON. For any other text, jaq's parser decides on the value or the error.

use bytes::Bytes;
use jaq_json::read::{Error, parse_single, parse_single_num};
use jaq_json::{Num, Val};

/// Deeper values are left to jaq.
const DEPTH_MAX: usize = 64;

#[derive(Default)]
pub(super) struct JsonReader {
    /// The finished parts of the open collections, innermost last. Between two texts, they only keep their capacity.
    items: Vec<Val>,
    members: Vec<(Val, Val)>,
}

impl JsonReader {
    /// If `names` is given and the text is an object, its other members may be left out. They are still checked.
    pub(super) fn read(&mut self, text: &Bytes, names: Option<&[String]>) -> Result<Val, Error> {
        self.read_standard(text, names)
            .map_or_else(|| parse_single(text), Ok)
    }

    fn read_standard(&mut self, text: &Bytes, names: Option<&[String]>) -> Option<Val> {
        self.items.clear();
        self.members.clear();
        let mut cursor = Cursor { text, at: 0 };
        let value = self.value(&mut cursor, DEPTH_MAX, names)?;
        cursor.peek().is_none().then_some(value)
    }

    fn value(
        &mut self,
        cursor: &mut Cursor<'_>,
        depth: usize,
        names: Option<&[String]>,
    ) -> Option<Val> {
        let (first, start) = (cursor.peek()?, cursor.at);
        match first {
            b'"' => cursor.string().map(Val::utf8_str),
            b'[' => {
                let (first, depth) = (self.items.len(), depth.checked_sub(1)?);
                cursor.sequence(b']', |cursor| {
                    let item = self.value(cursor, depth, None)?;
                    self.items.push(item);
                    Some(())
                })?;
                Some(self.items.drain(first..).collect())
            }
            b'{' => {
                let (first, depth) = (self.members.len(), depth.checked_sub(1)?);
                cursor.sequence(b'}', |cursor| {
                    let name = cursor.string()?;
                    cursor.take(b':')?;
                    if names.is_some_and(|all| all.iter().all(|it| name != *it)) {
                        return cursor.skip_value(depth);
                    }
                    let member = self.value(cursor, depth, None)?;
                    self.members.push((Val::utf8_str(name), member));
                    Some(())
                })?;
                Some(Val::obj(self.members.drain(first..).collect()))
            }
            _ => {
                cursor.skip_value(0)?;
                scalar(&cursor.text[start..cursor.at])
            }
        }
    }
}

/// Converts a valid word or number.
fn scalar(text: &[u8]) -> Option<Val> {
    let number = match text {
        b"null" => return Some(Val::Null),
        b"true" | b"false" => return Some(Val::Bool(text == b"true")),
        // Nine digits fit on every platform.
        _ if text.len() <= 9 && text.iter().all(u8::is_ascii_digit) => {
            let digits = text.iter().map(|it| isize::from(it - b'0'));
            Num::Int(digits.fold(0, |sum, digit| sum * 10 + digit))
        }
        _ => parse_single_num(text)?,
    };
    Some(Val::Num(number))
}

/// Its methods return `None` if the text is not standard JSON.
struct Cursor<'a> {
    text: &'a Bytes,
    at: usize,
}

impl Cursor<'_> {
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
    fn skip_string(&mut self) -> Option<Option<String>> {
        self.take(b'"')?;
        let (start, mut has_escapes) = (self.at - 1, false);
        loop {
            self.at += plain_length(self.text.get(self.at..)?) + 1;
            match self.text.get(self.at - 1)? {
                b'"' if has_escapes => {
                    return serde_json::from_slice(&self.text[start..self.at]).ok();
                }
                b'"' => return Some(None),
                b'\\' => (self.at, has_escapes) = (self.at + 1, true),
                _ => return None,
            }
        }
    }

    fn skip_value(&mut self, depth: usize) -> Option<()> {
        match self.peek()? {
            b'"' => self.skip_string().map(drop),
            b'[' => {
                let depth = depth.checked_sub(1)?;
                self.sequence(b']', |cursor| cursor.skip_value(depth))
            }
            b'{' => {
                let depth = depth.checked_sub(1)?;
                self.sequence(b'}', |cursor| {
                    cursor.skip_string()?;
                    cursor.take(b':')?;
                    cursor.skip_value(depth)
                })
            }
            b'n' => self.skip_word(b"null"),
            b't' => self.skip_word(b"true"),
            b'f' => self.skip_word(b"false"),
            _ => self.skip_number(),
        }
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

/// Counts the bytes before the first quote, backslash or control character, eight at a time.
fn plain_length(text: &[u8]) -> usize {
    const ONES: u64 = u64::MAX / 255;
    // The lowest bit that this sets is in the first byte that is less than the limit.
    let below = |word: u64, limit: u64| word.wrapping_sub(ONES * limit) & !word & (ONES << 7);
    let equal = |word: u64, byte: u8| below(word ^ (ONES * u64::from(byte)), 1);
    let (words, rest) = text.as_chunks::<8>();
    for (index, word) in words.iter().enumerate() {
        let word = u64::from_le_bytes(*word);
        let found = equal(word, b'"') | equal(word, b'\\') | below(word, 0x20);
        if found != 0 {
            return index * 8 + found.trailing_zeros() as usize / 8;
        }
    }
    let is_plain = |byte: &&u8| !matches!(byte, b'"' | b'\\' | ..0x20);
    words.len() * 8 + rest.iter().take_while(is_plain).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAMPLE: &str = r#" {"a":[0,-0,12,-3,1234567890,123456789012345678901,1.50,-2e+3,1E9],"b":{"a":null,"c":[{},[]]},
        "text":"a long text with ü in it, and more","\u0061":"\"\\\/\n\ud83d\ude00", "t" : true,"f":false,"":""} "#;

    /// `Debug` also shows the order of members and the digits of numbers.
    fn check_against_jaq(text: &[u8]) {
        let (text, names) = (Bytes::copy_from_slice(text), ["a".to_owned()]);
        let (mut reader, expected) = (JsonReader::default(), parse_single(&text));
        let whole = reader.read(&text, None);
        assert_eq!(format!("{whole:?}"), format!("{expected:?}"), "{text:?}");
        let member = |value: Result<Val, Error>| match value {
            Ok(Val::Obj(members)) => format!("{:?}", members.get(&Val::utf8_str("a"))),
            other => format!("{other:?}"),
        };
        let partial = reader.read(&text, Some(&names));
        assert_eq!(member(partial), member(expected), "{text:?}");
    }

    #[test]
    fn values_and_errors_equal_those_of_jaq_after_any_damage() {
        let sample = SAMPLE.as_bytes();
        for at in 0..sample.len() {
            check_against_jaq(&sample[..at]);
            check_against_jaq(&sample[at..]);
            check_against_jaq(&[&sample[..at], &sample[at + 1..]].concat());
            for byte in b"\"\\,:[]{}01-+.eu #\x1f\x7f\xff" {
                check_against_jaq(&[&sample[..at], &[*byte], &sample[at..]].concat());
                check_against_jaq(&[&sample[..at], &[*byte], &sample[at + 1..]].concat());
            }
        }
        let deep = format!(r#"{{"b":{}{}}}"#, "[".repeat(99), "]".repeat(99));
        for text in [&deep, "7", "-", "NaN", r#"{"b":"\ud83d"}"#, "{1:2}"] {
            check_against_jaq(text.as_bytes());
        }
    }

    #[test]
    fn standard_json_is_read_without_jaq_and_only_named_members_are_built() {
        let (mut reader, text) = (JsonReader::default(), Bytes::from(SAMPLE));
        assert_eq!(reader.read_standard(&text, None), parse_single(&text).ok());
        let partial = reader.read_standard(&text, Some(&["b".to_owned()]));
        assert_eq!(
            partial.unwrap().to_string(),
            r#"{"b":{"a":null,"c":[{},[]]}}"#
        );
    }
}
