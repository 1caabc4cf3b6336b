//! Finds where each JSON value ends in a stream of bytes, without checking that it is valid. Each byte is looked at once,
//! however the bytes arrive.

use std::mem;

use bytes::{Buf, Bytes, BytesMut};

#[derive(Default)]
pub struct JsonSplitter {
    pending: BytesMut,
    /// How many of the pending bytes belong to the value that has begun.
    scanned: usize,
    depth: usize,
    is_in_string: bool,
    is_escaped: bool,
    previous: u8,
    ended_lines: u64,
    lines_before_value: u64,
}

impl JsonSplitter {
    pub fn push(&mut self, bytes: &[u8]) {
        self.pending.extend_from_slice(bytes);
    }

    /// The bytes that have been neither returned nor skipped.
    pub fn pending(&self) -> &[u8] {
        &self.pending
    }

    /// The line on which the latest value began, counted from 1.
    pub fn line(&self) -> u64 {
        self.lines_before_value + 1
    }

    /// The next complete value. Each byte outside of brackets and strings is passed to `is_separator` once. A separator
    /// is skipped, and ends a value such as a number.
    pub fn next_value(&mut self, mut is_separator: impl FnMut(u8) -> bool) -> Option<Bytes> {
        while let Some(&byte) = self.pending.get(self.scanned) {
            if self.scanned == 0 {
                self.lines_before_value = self.ended_lines;
            }
            let previous = mem::replace(&mut self.previous, byte);
            self.ended_lines += u64::from(byte == b'\r' || (byte == b'\n' && previous != b'\r'));
            if self.depth == 0 && !self.is_in_string && is_separator(byte) {
                let value = (self.scanned > 0).then(|| self.take_value());
                self.pending.advance(1);
                if value.is_some() {
                    return value;
                }
            } else if self.scan(byte) {
                return Some(self.take_value());
            }
        }
        None
    }

    /// Returns whether the byte is the last of its value.
    fn scan(&mut self, byte: u8) -> bool {
        self.scanned += 1;
        let is_escaped = mem::take(&mut self.is_escaped);
        // Only the kind of bracket with which the value began counts, so that a mistake in the other kind stays inside it.
        match (self.is_in_string, self.pending[0], byte) {
            // No string has a line break, so the value is invalid. It ends here, and not with the stream.
            (true, _, b'\n' | b'\r') => (self.is_in_string, self.depth) = (false, 0),
            (true, _, b'\\') => self.is_escaped = !is_escaped,
            (_, _, b'"') if !is_escaped => self.is_in_string = !self.is_in_string,
            (false, b'{', b'{') | (false, b'[', b'[') => self.depth += 1,
            (false, b'{', b'}') | (false, b'[', b']') => self.depth -= 1,
            _ => return false,
        }
        self.depth == 0 && !self.is_in_string
    }

    fn take_value(&mut self) -> Bytes {
        let value = self.pending.split_to(mem::take(&mut self.scanned)).freeze();
        // Otherwise an idle stream would keep the memory of its largest value.
        if value.len() > self.pending.len() {
            self.pending = BytesMut::from(&self.pending[..]);
        }
        value
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(values: &[&str], separator: &str) {
        let stream = values.join(separator) + separator;
        for size in 1..=stream.len() {
            let (mut splitter, mut found) = (JsonSplitter::default(), Vec::new());
            for piece in stream.as_bytes().chunks(size) {
                splitter.push(piece);
                found.extend(std::iter::from_fn(|| {
                    splitter.next_value(|it| it.is_ascii_whitespace())
                }));
            }
            assert_eq!(found, values);
            assert_eq!(splitter.pending(), b"");
        }
    }

    #[test]
    fn values_are_found_wherever_the_stream_is_cut() {
        let values = [
            r#"{"a":"}\"\\"}"#,
            r#"{"b":[{},{"c":"{"}]}"#,
            "[[], {}]",
            r#""a b""#,
        ];
        check(&values, "");
        check(&values, "\r\n ");
        check(&["12", "true", "{}", "-1.5"], " ");
    }

    #[test]
    fn an_invalid_value_does_not_swallow_the_next() {
        check(&["{\"a\":[1}", "{\"a\\\n", "}", "1,2", "{}"], " ");
    }
}
