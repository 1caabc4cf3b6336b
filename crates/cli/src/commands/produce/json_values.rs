//! Splits input into JSON values, wherever its lines end. The items of an array at the top level count as values.
//!
//! It only finds where each value ends. Whether the value is valid is checked when it is encoded.

use std::io::{self, Read};

use super::encoding::Utf8Reader;
use super::lines::{InputBatches, LINE_BYTES_MAX, LineBatch, READ_BYTES, read_with};

#[derive(Default)]
struct JsonSplitter {
    /// The value that has not ended yet, and the line on which it began.
    value: Vec<u8>,
    first_line: u64,
    ended_lines: u64,
    previous: u8,
    depth: usize,
    is_in_array: bool,
    is_in_string: bool,
    is_escaped: bool,
}

pub(in crate::commands) fn read(source: impl Read + Send + 'static) -> InputBatches {
    let (mut source, mut buffer) = (Utf8Reader::new(source), vec![0; READ_BYTES]);
    let (mut splitter, mut has_ended) = (JsonSplitter::default(), false);
    read_with(move || {
        let mut batch = LineBatch::default();
        while batch.numbers.is_empty() {
            if has_ended {
                return splitter.check_end().map(|()| None);
            }
            match source.read(&mut buffer) {
                Ok(0) => {
                    has_ended = true;
                    splitter.end_value(&mut batch);
                }
                Ok(count) => splitter.push(&buffer[..count], &mut batch)?,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(Some(batch))
    })
}

impl JsonSplitter {
    fn push(&mut self, bytes: &[u8], batch: &mut LineBatch) -> io::Result<()> {
        for &byte in bytes {
            self.ended_lines +=
                u64::from(byte == b'\r' || (byte == b'\n' && self.previous != b'\r'));
            self.previous = byte;
            if self.is_in_string {
                self.value.push(byte);
                match byte {
                    // No string has a line break, so the value is invalid. It ends here, and not with the input.
                    b'\n' | b'\r' => {
                        (self.is_in_string, self.is_escaped, self.depth) = (false, false, 0)
                    }
                    _ if self.is_escaped => self.is_escaped = false,
                    b'\\' => self.is_escaped = true,
                    b'"' => self.is_in_string = false,
                    _ => {}
                }
                if !self.is_in_string && self.depth == 0 {
                    self.end_value(batch);
                }
            } else {
                self.push_outside_of_string(byte, batch);
            }
        }
        if self.value.len() > LINE_BYTES_MAX {
            return Err(io::Error::other(format!(
                "the JSON value on line {} is larger than {LINE_BYTES_MAX} bytes",
                self.first_line
            )));
        }
        Ok(())
    }

    fn push_outside_of_string(&mut self, byte: u8, batch: &mut LineBatch) {
        match (self.depth, byte, self.is_in_array) {
            (0, b' ' | b'\t' | b'\n' | b'\r', _) | (0, b',', true) => return self.end_value(batch),
            (0, b'[', false) | (0, b']', true) => {
                self.is_in_array = byte == b'[';
                return self.end_value(batch);
            }
            _ => {}
        }
        if self.value.is_empty() {
            self.first_line = self.ended_lines + 1;
        }
        self.value.push(byte);
        match byte {
            b'"' => self.is_in_string = true,
            b'{' | b'[' => self.depth += 1,
            b'}' | b']' => {
                self.depth = self.depth.saturating_sub(1);
                if self.depth == 0 {
                    self.end_value(batch);
                }
            }
            _ => {}
        }
    }

    fn end_value(&mut self, batch: &mut LineBatch) {
        if !self.value.is_empty() {
            batch.push(&self.value);
            batch.numbers.push(self.first_line);
            self.value.clear();
        }
    }

    fn check_end(&self) -> io::Result<()> {
        if self.is_in_array {
            return Err(io::Error::other("the JSON array has no closing bracket"));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn values(text: &'static str) -> Vec<String> {
        let (mut batches, mut values) = (read(text.as_bytes()), Vec::new());
        while let Some(batch) = batches.blocking_recv() {
            match batch {
                Ok(batch) => {
                    let numbered = batch.numbers.iter().zip(batch.lines());
                    values.extend(
                        numbered
                            .map(|(line, it)| format!("{line}:{}", String::from_utf8_lossy(it))),
                    );
                }
                Err(error) => values.push(error.to_string()),
            }
        }
        values
    }

    #[test]
    fn values_are_found_in_lines_and_arrays_with_any_line_ends() {
        assert_eq!(
            values("\u{feff}{\"a\":1}\r\n\r\n\"}\\\"\"\r7"),
            ["1:{\"a\":1}", "3:\"}\\\"\"", "4:7"]
        );
        assert_eq!(
            values("[\n {\"a\":\n[1]},\n [2], 3\n]\n"),
            ["2:{\"a\":\n[1]}", "4:[2]", "4:3"]
        );
        assert!(values(" [ ]\n").is_empty());
    }

    #[test]
    fn input_that_is_cut_off_is_not_lost_silently() {
        assert_eq!(
            values("[1, 2"),
            ["1:1", "1:2", "the JSON array has no closing bracket"]
        );
        assert_eq!(values("{\"a\n1\n{"), ["1:{\"a\n", "2:1", "3:{"]);
    }
}
