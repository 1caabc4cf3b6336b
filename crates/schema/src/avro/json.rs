//! JSON as Java's Avro reads it. serde_json would change a schema's text or reject it: it has no comments and no
//! integers beyond 64 bits, takes `-0` for a fraction, and may round the last digit of a double the other way.

use std::collections::BTreeMap;

/// Bounds the recursion of all that walks JSON. A record in a record takes three levels.
const JSON_DEPTH_MAX: usize = 256;

/// Java's limit.
const NUMBER_BYTES_MAX: usize = 1000;

/// Of keys that repeat, the last value stands at the first place.
pub(crate) type AvroMembers = Vec<(String, AvroJson)>;

#[derive(Clone, Debug)]
pub(crate) enum AvroJson {
    Null,
    Boolean(bool),
    Integer(i64),
    /// The digits of an integer beyond 64 bits. In data, also those of a fraction that a double would round.
    Huge(String),
    Double(f64),
    String(String),
    Array(Vec<AvroJson>),
    Object(AvroMembers),
}

impl AvroJson {
    /// Skips a byte-order mark.
    pub(super) fn parse(text: &str) -> Result<AvroJson, String> {
        AvroJson::read(text, KeptDigits::Integers)
    }

    /// The same, but a fraction keeps all its digits, because it may be a decimal.
    pub(super) fn parse_data(text: &str) -> Result<AvroJson, String> {
        AvroJson::read(text, KeptDigits::LongFractions)
    }

    /// The same, but each number is either an integer of 64 bits or keeps its text.
    pub(crate) fn parse_exact(text: &str) -> Result<AvroJson, String> {
        AvroJson::read(text, KeptDigits::All)
    }

    fn read(text: &str, kept: KeptDigits) -> Result<AvroJson, String> {
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        let mut reader = AvroJsonReader { text, at: 0, kept };
        let json = reader.value(0)?;
        // Java allows no comment here
        match reader.rest().bytes().position(|byte| byte > b' ') {
            None => Ok(json),
            Some(offset) => {
                reader.at += offset;
                Err(reader.error("unexpected text after the end of the schema"))
            }
        }
    }

    pub(crate) fn as_str(&self) -> Option<&str> {
        match self {
            AvroJson::String(text) => Some(text),
            _ => None,
        }
    }

    pub(super) fn has_huge_integer(&self) -> bool {
        match self {
            AvroJson::Huge(_) => true,
            AvroJson::Array(items) => items.iter().any(AvroJson::has_huge_integer),
            AvroJson::Object(members) => members.iter().any(|(_, value)| value.has_huge_integer()),
            _ => false,
        }
    }
}

pub(super) fn member<'a>(members: &'a AvroMembers, key: &str) -> Option<&'a AvroJson> {
    members
        .iter()
        .find(|(it, _)| it == key)
        .map(|(_, value)| value)
}

struct AvroJsonReader<'a> {
    text: &'a str,
    /// Always between two characters.
    at: usize,
    kept: KeptDigits,
}

/// Which numbers become [`AvroJson::Huge`].
#[derive(Clone, Copy, Eq, PartialEq)]
enum KeptDigits {
    Integers,
    LongFractions,
    All,
}

impl<'a> AvroJsonReader<'a> {
    fn rest(&self) -> &'a str {
        &self.text[self.at..]
    }

    fn error(&self, cause: &str) -> String {
        let before = &self.text[..self.at];
        let line = before.matches('\n').count() + 1;
        let column = before.chars().rev().take_while(|&it| it != '\n').count() + 1;
        format!("invalid JSON at line {line}, column {column}: {cause}")
    }

    fn take(&mut self, expected: &str) -> bool {
        let is_there = self.rest().starts_with(expected);
        if is_there {
            self.at += expected.len();
        }
        is_there
    }

    fn take_while(&mut self, wanted: impl Fn(u8) -> bool) -> &'a str {
        let rest = self.rest();
        let length = rest.bytes().take_while(|&byte| wanted(byte)).count();
        self.at += length;
        &rest[..length]
    }

    /// Skips white space and comments, and shows the byte after them.
    fn peek(&mut self) -> Result<u8, String> {
        loop {
            match self.text.as_bytes().get(self.at) {
                None => return Err(self.error("unexpected end of input")),
                Some(b' ' | b'\t' | b'\n' | b'\r') => self.at += 1,
                Some(b'/') if self.take("//") => {
                    self.take_while(|byte| byte != b'\n' && byte != b'\r');
                }
                Some(b'/') if self.take("/*") => match self.rest().find("*/") {
                    Some(length) => self.at += length + 2,
                    None => return Err(self.error("unterminated comment")),
                },
                Some(&byte) => return Ok(byte),
            }
        }
    }

    fn take_sign(&mut self, sign: u8) -> Result<bool, String> {
        let is_there = self.peek()? == sign;
        self.at += usize::from(is_there);
        Ok(is_there)
    }

    fn value(&mut self, depth: usize) -> Result<AvroJson, String> {
        match self.peek()? {
            b'[' | b'{' if depth == JSON_DEPTH_MAX => {
                Err(self.error(&format!("nested deeper than {JSON_DEPTH_MAX} levels")))
            }
            b'[' => self.array(depth + 1),
            b'{' => self.object(depth + 1),
            b'"' => self.string().map(AvroJson::String),
            b'-' | b'0'..=b'9' => self.number(),
            _ if self.take("null") => Ok(AvroJson::Null),
            _ if self.take("true") => Ok(AvroJson::Boolean(true)),
            _ if self.take("false") => Ok(AvroJson::Boolean(false)),
            _ => Err(self.error("expected a value")),
        }
    }

    fn array(&mut self, depth: usize) -> Result<AvroJson, String> {
        self.at += 1;
        let mut items = Vec::new();
        while !self.take_sign(b']')? {
            if !items.is_empty() && !self.take_sign(b',')? {
                return Err(self.error("expected , or ]"));
            }
            items.push(self.value(depth)?);
        }
        Ok(AvroJson::Array(items))
    }

    fn object(&mut self, depth: usize) -> Result<AvroJson, String> {
        self.at += 1;
        let mut members = AvroMembers::new();
        let mut places = BTreeMap::new();
        while !self.take_sign(b'}')? {
            if !members.is_empty() && !self.take_sign(b',')? {
                return Err(self.error("expected , or }"));
            }
            let key = self.key()?;
            let value = self.value(depth)?;
            let place = *places.entry(key.clone()).or_insert(members.len());
            match members.get_mut(place) {
                Some(member) => member.1 = value,
                None => members.push((key, value)),
            }
        }
        Ok(AvroJson::Object(members))
    }

    fn key(&mut self) -> Result<String, String> {
        if self.peek()? != b'"' {
            return Err(self.error("expected a key in double quotes"));
        }
        let key = self.string()?;
        if self.take_sign(b':')? {
            Ok(key)
        } else {
            Err(self.error("expected :"))
        }
    }

    fn string(&mut self) -> Result<String, String> {
        let rest = self.rest();
        let mut end = 1;
        loop {
            match rest.as_bytes().get(end) {
                None => return Err(self.error("unterminated string")),
                Some(b'"') => break,
                Some(b'\\') => end += 2,
                Some(_) => end += 1,
            }
        }
        let string = serde_json::from_str(&rest[..=end]).map_err(|_| {
            self.error("the string contains a control character or an invalid escape sequence")
        })?;
        self.at += end + 1;
        Ok(string)
    }

    fn number(&mut self) -> Result<AvroJson, String> {
        let start = self.at;
        self.take("-");
        let whole = self.take_while(|byte| byte.is_ascii_digit());
        let mut is_valid = whole == "0" || !(whole.is_empty() || whole.starts_with('0'));
        let end_of_whole = self.at;
        if self.take(".") {
            is_valid &= !self.take_while(|byte| byte.is_ascii_digit()).is_empty();
        }
        if self.take("e") || self.take("E") {
            let _has_sign = self.take("+") || self.take("-");
            is_valid &= !self.take_while(|byte| byte.is_ascii_digit()).is_empty();
        }
        let literal = &self.text[start..self.at];
        if !is_valid {
            return Err(self.error("the number is malformed"));
        }
        if literal.len() > NUMBER_BYTES_MAX {
            return Err(self.error(&format!(
                "the number is longer than {NUMBER_BYTES_MAX} bytes"
            )));
        }
        if self.kept == KeptDigits::All && (self.at > end_of_whole || literal == "-0") {
            return Ok(AvroJson::Huge(literal.to_owned()));
        }
        if self.at == end_of_whole {
            let huge = |_| AvroJson::Huge(literal.to_owned());
            return Ok(literal.parse().map_or_else(huge, AvroJson::Integer));
        }
        if self.kept == KeptDigits::LongFractions
            && literal.len() > f64::DIGITS as usize
            && !literal.contains(['e', 'E'])
        {
            return Ok(AvroJson::Huge(literal.to_owned()));
        }
        match literal.parse::<f64>() {
            Ok(number) if number.is_finite() => Ok(AvroJson::Double(number)),
            _ => Err(self.error("the number is too large for a double")),
        }
    }
}
