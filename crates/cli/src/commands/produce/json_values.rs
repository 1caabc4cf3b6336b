//! Splits input into JSON values, wherever its lines end. The items of an array at the top level count as values.
//!
//! It only finds where each value ends. Whether the value is valid is checked when it is encoded.

use std::io::{self, Read};

use ottla_record_formats::json_stream::JsonSplitter;

use super::encoding::Utf8Reader;
use super::lines::{InputBatches, LINE_BYTES_MAX, LineBatch, READ_BYTES, read_with};

pub(in crate::commands) fn read(source: impl Read + Send + 'static) -> InputBatches {
    let (mut source, mut buffer) = (Utf8Reader::new(source), vec![0; READ_BYTES]);
    let (mut splitter, mut is_in_array, mut has_ended) = (JsonSplitter::default(), false, false);
    read_with(move || {
        let mut batch = LineBatch::default();
        while batch.numbers.is_empty() {
            if has_ended && is_in_array {
                return Err(io::Error::other("the JSON array has no closing bracket"));
            } else if has_ended {
                return Ok(None);
            } else if splitter.pending().len() > LINE_BYTES_MAX {
                return Err(io::Error::other(format!(
                    "the JSON value on line {} is larger than {LINE_BYTES_MAX} bytes",
                    splitter.line()
                )));
            }
            match source.read(&mut buffer) {
                Ok(0) => has_ended = true,
                Ok(count) => splitter.push(&buffer[..count]),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
            while let Some(value) = splitter.next_value(|it| is_separator(it, &mut is_in_array)) {
                batch.push(&value);
                batch.numbers.push(splitter.line());
            }
            if has_ended && !splitter.pending().is_empty() {
                batch.push(splitter.pending());
                batch.numbers.push(splitter.line());
            }
        }
        Ok(Some(batch))
    })
}

fn is_separator(byte: u8, is_in_array: &mut bool) -> bool {
    match (byte, *is_in_array) {
        (b' ' | b'\t' | b'\n' | b'\r', _) | (b',', true) => {}
        (b'[', false) | (b']', true) => *is_in_array = !*is_in_array,
        _ => return false,
    }
    true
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
