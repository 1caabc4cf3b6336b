//! Splits input into lines, on a thread of its own because reading a terminal blocks.
//!
//! Lines come in the batches in which they were read: many at once from a file, one from a person who types. A line
//! ends with LF or CR LF; the last one may have neither.

use std::io::{self, Read};

use tokio::sync::mpsc;

use super::encoding::Utf8Reader;

/// The longest line accepted. Brokers reject much smaller records.
pub(super) const LINE_BYTES_MAX: usize = 256 * 1024 * 1024;
/// Bytes read at a time.
pub(super) const READ_BYTES: usize = 256 * 1024;
/// Batches of lines read ahead.
const BATCHES_MAX: usize = 4;

pub(in crate::commands) type InputBatches = mpsc::Receiver<io::Result<LineBatch>>;

/// Several lines in one buffer.
#[derive(Debug, Default, Eq, PartialEq)]
pub(in crate::commands) struct LineBatch {
    bytes: Vec<u8>,
    /// Where each line ends in `bytes`; the next begins there.
    ends: Vec<usize>,
    /// If these are JSON values or rows, the line of the input on which each begins.
    pub(in crate::commands) numbers: Vec<u64>,
    /// If these are rows, the key of each.
    pub(super) keys: Vec<Option<String>>,
}

impl LineBatch {
    /// The lines, without line endings.
    pub(in crate::commands) fn lines(&self) -> impl Iterator<Item = &[u8]> {
        let starts = std::iter::once(0).chain(self.ends.iter().copied());
        starts
            .zip(&self.ends)
            .map(|(start, &end)| &self.bytes[start..end])
    }

    pub(super) fn size_bytes(&self) -> usize {
        self.bytes.len()
    }

    pub(super) fn push(&mut self, line: &[u8]) {
        self.bytes.extend_from_slice(line);
        self.ends.push(self.bytes.len());
    }
}

/// Starts reading. If reading fails, the error follows the last batch.
pub(super) fn read(source: impl Read + Send + 'static) -> InputBatches {
    let mut splitter = Splitter::new(Utf8Reader::new(source));
    read_with(move || splitter.next_batch())
}

/// Reads all input as if it were one line.
pub(super) fn read_whole(source: impl Read + Send + 'static) -> InputBatches {
    let mut source = Some(source);
    read_with(move || {
        let (Some(source), mut batch) = (source.take(), LineBatch::default()) else {
            return Ok(None);
        };
        if source
            .take(LINE_BYTES_MAX as u64 + 1)
            .read_to_end(&mut batch.bytes)?
            > LINE_BYTES_MAX
        {
            return Err(io::Error::other(format!(
                "it is larger than {LINE_BYTES_MAX} bytes"
            )));
        }
        batch.ends.push(batch.bytes.len());
        Ok(Some(batch))
    })
}

pub(super) fn read_with(
    mut next_batch: impl FnMut() -> io::Result<Option<LineBatch>> + Send + 'static,
) -> InputBatches {
    let (sender, receiver) = mpsc::channel(BATCHES_MAX);
    std::thread::spawn(move || {
        while let Some(batch) = next_batch().transpose() {
            let is_end = batch.is_err();
            // A receiver that was dropped needs no more.
            if sender.blocking_send(batch).is_err() || is_end {
                return;
            }
        }
    });
    receiver
}

struct Splitter<R> {
    source: R,
    /// Bytes of a line whose end has not been read.
    rest: Vec<u8>,
    buffer: Vec<u8>,
}

impl<R: Read> Splitter<R> {
    fn new(source: R) -> Self {
        Splitter {
            source,
            rest: Vec::new(),
            buffer: vec![0; READ_BYTES],
        }
    }

    /// The lines that end in the next bytes read, at least one; `None` at the end of the input.
    fn next_batch(&mut self) -> io::Result<Option<LineBatch>> {
        loop {
            let count = match self.source.read(&mut self.buffer) {
                Ok(count) => count,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) => return Err(error),
            };
            if count == 0 {
                return Ok(self.last_line());
            }
            let mut batch = LineBatch::default();
            let mut new = &self.buffer[..count];
            while let Some(end) = new.iter().position(|&byte| byte == b'\n') {
                self.rest.extend_from_slice(&new[..end]);
                batch.push(without_return(&self.rest));
                self.rest.clear();
                new = &new[end + 1..];
            }
            self.rest.extend_from_slice(new);
            if self.rest.len() > LINE_BYTES_MAX {
                return Err(io::Error::other(format!(
                    "a line is longer than {LINE_BYTES_MAX} bytes"
                )));
            }
            if !batch.ends.is_empty() {
                return Ok(Some(batch));
            }
        }
    }

    fn last_line(&mut self) -> Option<LineBatch> {
        let line = std::mem::take(&mut self.rest);
        let mut batch = LineBatch::default();
        batch.push(without_return(&line));
        (!line.is_empty()).then_some(batch)
    }
}

fn without_return(line: &[u8]) -> &[u8] {
    line.strip_suffix(b"\r").unwrap_or(line)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns its bytes a few at a time.
    struct ChunkedSource(Vec<u8>, usize);

    impl Read for ChunkedSource {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            let count = self.1.min(self.0.len()).min(buffer.len());
            buffer[..count].copy_from_slice(&self.0[..count]);
            self.0.drain(..count);
            Ok(count)
        }
    }

    fn lines(text: &str, at_once: usize) -> Vec<String> {
        let mut splitter = Splitter::new(ChunkedSource(text.into(), at_once));
        let mut lines = Vec::new();
        while let Some(batch) = splitter.next_batch().unwrap() {
            lines.extend(
                batch
                    .lines()
                    .map(|line| String::from_utf8(line.to_vec()).unwrap()),
            );
        }
        lines
    }

    #[test]
    fn lines_are_whole_however_the_input_is_chunked() {
        for at_once in 1..10 {
            assert_eq!(
                lines("one\n\ntwo\r\nthree", at_once),
                ["one", "", "two", "three"]
            );
            assert_eq!(lines("a\n", at_once), ["a"]);
            assert!(lines("", at_once).is_empty());
        }
    }

    #[test]
    fn an_error_comes_after_the_lines_before_it() {
        struct FailingSource(&'static [u8]);
        impl Read for FailingSource {
            fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
                match self.0 {
                    [] => Err(io::Error::other("gone")),
                    _ => self.0.read(buffer),
                }
            }
        }
        let mut batches = read(FailingSource(b"one\ntwo\n"));
        let first = batches.blocking_recv().unwrap().unwrap();
        assert_eq!(first.lines().collect::<Vec<_>>(), [b"one", b"two"]);
        assert!(batches.blocking_recv().unwrap().is_err());
        assert!(batches.blocking_recv().is_none());
    }
}
