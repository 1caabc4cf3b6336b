//! Standard output for data.

use std::io::{self, BufWriter, IsTerminal, StdoutLock, Write};

use serde::Serialize;

use crate::escape::escaped_lines;

const BUFFER_BYTES: usize = 64 * 1024;

/// Buffered standard output. [`finish`](Self::finish) flushes it when a command succeeds.
pub(crate) struct Output {
    writer: BufWriter<StdoutLock<'static>>,
    is_terminal: bool,
}

impl Output {
    pub(crate) fn new() -> Self {
        Output {
            writer: BufWriter::with_capacity(BUFFER_BYTES, io::stdout().lock()),
            is_terminal: io::stdout().is_terminal(),
        }
    }

    /// On a terminal, control characters other than line breaks and tabs are escaped. Files and pipes get the text as it is.
    pub(crate) fn line(&mut self, text: &str) -> io::Result<()> {
        if self.is_terminal {
            let shown = Vec::from_iter(text.split('\t').map(escaped_lines)).join("\t");
            self.writer.write_all(shown.as_bytes())?;
        } else {
            self.writer.write_all(text.as_bytes())?;
        }
        self.writer.write_all(b"\n")
    }

    /// Prints a table, unless it has no rows.
    pub(crate) fn table(&mut self, heads: &[&str], rows: &[Vec<String>]) -> io::Result<()> {
        if rows.is_empty() {
            return Ok(());
        }
        self.lines(&crate::table::lines(heads, rows))
    }

    pub(crate) fn lines(&mut self, lines: &[String]) -> io::Result<()> {
        lines.iter().try_for_each(|line| self.line(line))
    }

    pub(crate) fn json(&mut self, value: &impl Serialize) -> io::Result<()> {
        serde_json::to_writer(&mut self.writer, value).map_err(io::Error::from)?;
        self.writer.write_all(b"\n")
    }

    pub(crate) fn bytes(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.writer.write_all(bytes)
    }

    pub(crate) fn flush(&mut self) -> io::Result<()> {
        self.writer.flush()
    }

    /// Flushes the output. An error means that some of it may be missing.
    pub(crate) fn finish(mut self) -> io::Result<()> {
        self.writer.flush()
    }
}
