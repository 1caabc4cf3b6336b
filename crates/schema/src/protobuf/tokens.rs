//! The tokens of .proto text, without comments, and string literals in both directions.

use std::fmt::Write;

#[derive(Clone, Debug, PartialEq)]
pub(super) enum ProtobufToken<'a> {
    /// A keyword, a name with its dots, or a number without its sign.
    Word(&'a str),
    Quoted(Vec<u8>),
    Sign(char),
}

pub(super) struct ProtobufTokens<'a> {
    rest: &'a str,
    /// That of the last token, from 1.
    pub(super) line: usize,
}

impl<'a> ProtobufTokens<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        let rest = text.strip_prefix('\u{feff}').unwrap_or(text);
        ProtobufTokens { rest, line: 1 }
    }

    pub(super) fn read(&mut self) -> Result<Option<ProtobufToken<'a>>, String> {
        self.skip_space_and_comments()?;
        let Some(first) = self.rest.chars().next() else {
            return Ok(None);
        };
        let token = match first {
            '"' | '\'' => ProtobufToken::Quoted(self.quoted()?),
            _ if is_in_word(first) => ProtobufToken::Word(self.word()),
            _ if "{}[]()<>=,;:-+/".contains(first) => {
                self.take(1);
                ProtobufToken::Sign(first)
            }
            _ => return Err(format!("unexpected character {first:?}")),
        };
        Ok(Some(token))
    }

    fn take(&mut self, bytes: usize) -> &'a str {
        let (taken, rest) = self.rest.split_at(bytes);
        self.rest = rest;
        taken
    }

    fn skip_space_and_comments(&mut self) -> Result<(), String> {
        loop {
            let rest = self.rest;
            let bytes = match rest.as_bytes() {
                [b' ' | b'\t'..=b'\r', ..] => 1,
                [b'/', b'/', ..] | [b'#', ..] => rest.find('\n').unwrap_or(rest.len()),
                [b'/', b'*', ..] => rest[2..].find("*/").ok_or("unterminated comment")? + 4,
                _ => return Ok(()),
            };
            self.line += self.take(bytes).bytes().filter(|it| *it == b'\n').count();
        }
    }

    fn word(&mut self) -> &'a str {
        let is_number = self
            .rest
            .starts_with(|it: char| it.is_ascii_digit() || it == '.');
        let is_name = self
            .rest
            .trim_start_matches('.')
            .starts_with(|it: char| it.is_ascii_alphabetic() || it == '_');
        let mut previous = ' ';
        let end = self.rest.find(|next: char| {
            let in_exponent = is_number && matches!((previous, next), ('e' | 'E', '+' | '-'));
            previous = next;
            !(is_in_word(next) || in_exponent || (is_name && next == '-'))
        });
        self.take(end.unwrap_or(self.rest.len()))
    }

    fn quoted(&mut self) -> Result<Vec<u8>, String> {
        let bytes = self.rest.as_bytes();
        let mut end = 1;
        loop {
            match bytes.get(end) {
                None | Some(b'\n') => return Err("unterminated string".to_owned()),
                Some(b'\\') => end += 2,
                Some(byte) if *byte == bytes[0] => break,
                Some(_) => end += 1,
            }
        }
        let literal = self.take(end + 1);
        unescape(&literal[1..end]).ok_or_else(|| "a string has an invalid escape".to_owned())
    }
}

pub(super) fn is_in_word(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '_' | '.')
}

/// The bytes for what stands between the quotes of a literal.
pub(super) fn unescape(escaped: &str) -> Option<Vec<u8>> {
    let mut bytes = Vec::with_capacity(escaped.len());
    let mut rest = escaped;
    while let Some((plain, escape)) = rest.split_once('\\') {
        bytes.extend_from_slice(plain.as_bytes());
        let letter = *escape.as_bytes().first()?;
        let (digits, radix, least, most) = match letter {
            b'0'..=b'7' => (escape, 8, 1, 3),
            b'x' | b'X' => (&escape[1..], 16, 1, 2),
            b'u' => (&escape[1..], 16, 4, 4),
            b'U' => (&escape[1..], 16, 8, 8),
            _ => {
                let place = b"abfnrtv?\\'\"".iter().position(|it| *it == letter)?;
                bytes.push(b"\x07\x08\x0c\n\r\t\x0b?\\'\""[place]);
                rest = &escape[1..];
                continue;
            }
        };
        let count = digits
            .chars()
            .take(most)
            .take_while(|it| it.is_digit(radix))
            .count();
        let number = u32::from_str_radix(&digits[..count], radix).ok();
        let number = number.filter(|_| count >= least)?;
        match letter {
            b'u' | b'U' => bytes.extend(char::from_u32(number)?.encode_utf8(&mut [0; 4]).bytes()),
            _ => bytes.push(u8::try_from(number).ok()?),
        }
        rest = &digits[count..];
    }
    bytes.extend_from_slice(rest.as_bytes());
    Some(bytes)
}

/// A literal in which text stays readable.
pub(super) fn quote(bytes: &[u8]) -> String {
    let mut literal = String::from('"');
    for chunk in bytes.utf8_chunks() {
        for character in chunk.valid().chars() {
            if character.is_ascii() || character.is_control() {
                escape(&mut literal, character.encode_utf8(&mut [0; 4]).as_bytes())
            } else {
                literal.push(character)
            }
        }
        escape(&mut literal, chunk.invalid());
    }
    literal + "\""
}

/// Appends the bytes in printable ASCII.
pub(super) fn escape(literal: &mut String, bytes: &[u8]) {
    for &byte in bytes {
        match byte {
            b'\n' => literal.push_str("\\n"),
            b'\r' => literal.push_str("\\r"),
            b'\t' => literal.push_str("\\t"),
            b'"' | b'\\' => literal.extend(['\\', char::from(byte)]),
            b' '..=b'~' => literal.push(char::from(byte)),
            _ => write!(literal, "\\{byte:03o}").expect("a string takes everything"),
        }
    }
}
