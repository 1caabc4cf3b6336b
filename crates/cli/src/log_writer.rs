//! Writes the broker's log lines to standard error, which may be a pipe that nobody reads.
//!
//! Logging never blocks: a thread of its own writes the lines, and the memory for waiting lines is limited. A line
//! that does not fit, or cannot be written, is lost and counted, and the log reports that once lines can be written
//! again.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::io::{self, Write};
use std::panic::PanicHookInfo;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ottla_broker_state::loggers::LogWriterStats;
use ottla_platform::work::{Notifier, Worker, WorkerAction};
use parking_lot::{Condvar, Mutex};

/// Bytes of lines that may wait to be written.
const WAITING_BYTES_MAX: usize = 1 << 20;
/// How long the exit of the process waits for them.
const LAST_LINES_MAX: Duration = Duration::from_secs(1);

/// See the module's documentation.
pub(crate) struct LogWriter {
    queue: Mutex<Queue>,
    written: Condvar,
    notifier: Arc<Notifier>,
    counts: Arc<LogWriterStats>,
}

#[derive(Default)]
struct Queue {
    waiting: Vec<u8>,
    is_writing: bool,
}

impl LogWriter {
    /// Starts the thread that writes. Panics are written by it too, because a direct write could block the
    /// panicking thread.
    pub(crate) fn to_standard_error() -> io::Result<Arc<LogWriter>> {
        let lines = LogWriter::start(io::stderr())?;
        let last = Arc::clone(&lines);
        std::panic::set_hook(Box::new(move |panic| last.log_panic(panic)));
        Ok(lines)
    }

    fn start(sink: impl Write + Send + 'static) -> io::Result<Arc<LogWriter>> {
        let lines = Arc::new(LogWriter {
            queue: Mutex::default(),
            written: Condvar::new(),
            notifier: Arc::default(),
            counts: Arc::default(),
        });
        let writer = Mutex::new(LogWriterTask {
            lines: Arc::clone(&lines),
            sink,
            reported: 0,
        });
        Worker::start("ottla-log-lines", Arc::clone(&lines.notifier), move || {
            writer.lock().write_all();
            WorkerAction::Wait(None)
        })?;
        Ok(lines)
    }

    /// Counters of waiting and lost lines.
    pub(crate) fn counts(&self) -> Arc<LogWriterStats> {
        Arc::clone(&self.counts)
    }

    /// Adds a line, which includes its line feed.
    pub(crate) fn push(&self, line: &[u8]) {
        let mut queue = self.queue.lock();
        if queue.waiting.len() + line.len() > WAITING_BYTES_MAX {
            self.counts.lost_lines.increment();
            return;
        }
        queue.waiting.extend_from_slice(line);
        self.count_waiting(&queue);
        drop(queue);
        self.notifier.notify();
    }

    /// Waits until all lines are written, for a limited time, before the process exits.
    pub(crate) fn finish(&self) {
        let mut queue = self.queue.lock();
        let is_busy = |queue: &mut Queue| queue.is_writing || !queue.waiting.is_empty();
        self.written
            .wait_while_for(&mut queue, is_busy, LAST_LINES_MAX);
    }

    fn take(&self) -> Vec<u8> {
        let mut queue = self.queue.lock();
        let waiting = std::mem::take(&mut queue.waiting);
        queue.is_writing = !waiting.is_empty();
        self.count_waiting(&queue);
        if waiting.is_empty() {
            self.written.notify_all();
        }
        waiting
    }

    fn count_waiting(&self, queue: &Queue) {
        let bytes = queue.waiting.len() as u64;
        self.counts.waiting_bytes.store(bytes, Ordering::Relaxed);
    }

    /// Writes what the standard library would. The process may end right after it.
    fn log_panic(&self, panic: &PanicHookInfo<'_>) {
        let thread = std::thread::current();
        let thread = thread.name().unwrap_or("<unnamed>").to_owned();
        let mut text = format!("thread '{thread}' {panic}\n");
        let backtrace = Backtrace::capture();
        if backtrace.status() == BacktraceStatus::Captured {
            text.push_str(&format!("{backtrace}\n"));
        }
        self.push(text.as_bytes());
        self.finish();
    }
}

/// For log formatters: each write is one line.
impl Write for &LogWriter {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.push(line);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

struct LogWriterTask<W> {
    lines: Arc<LogWriter>,
    sink: W,
    /// Lost lines that the log has reported.
    reported: u64,
}

impl<W: Write> LogWriterTask<W> {
    fn write_all(&mut self) {
        loop {
            let waiting = self.lines.take();
            if waiting.is_empty() {
                return;
            }
            match self.write(&waiting) {
                0 => self.report_lost(),
                lost => self.lines.counts.lost_lines.add(lost),
            }
        }
    }

    /// Writes the text; returns how many lines could not be written.
    fn write(&mut self, mut text: &[u8]) -> u64 {
        while !text.is_empty() {
            match self.sink.write(text) {
                Ok(written @ 1..) => text = &text[written..],
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Ok(_) | Err(_) => break,
            }
        }
        text.iter().filter(|byte| **byte == b'\n').count() as u64
    }

    fn report_lost(&mut self) {
        let lost = self.lines.counts.lost_lines.get();
        if lost > self.reported {
            let lines = lost - self.reported;
            tracing::warn!(
                lines,
                "Log lines were lost because standard error was blocked or closed"
            );
            self.reported = lost;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

    use super::*;

    /// Blocks each write until the test reads it.
    struct Pipe(SyncSender<Vec<u8>>);

    impl Write for Pipe {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            let sent = self.0.send(bytes.to_vec());
            sent.map_err(|_| io::ErrorKind::BrokenPipe)?;
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    fn piped() -> (Arc<LogWriter>, Receiver<Vec<u8>>) {
        let (end, reader) = sync_channel(0);
        (LogWriter::start(Pipe(end)).unwrap(), reader)
    }

    #[test]
    fn logging_does_not_wait_for_the_reader() {
        let (lines, reader) = piped();
        let line = [&[b'x'; 1023][..], b"\n"].concat();
        let written = 3 * WAITING_BYTES_MAX / line.len();
        for _ in 0..written {
            lines.push(&line);
        }
        let lost = lines.counts.lost_lines.get();
        let kept = written as u64 - lost;
        assert!(lost > 0 && kept as usize >= WAITING_BYTES_MAX / line.len());
        let mut read = 0;
        while read < kept as usize * line.len() {
            read += reader.recv().unwrap().len();
        }
        lines.finish();
        assert_eq!(lines.counts.waiting_bytes.load(Ordering::Relaxed), 0);
    }

    #[test]
    fn the_exit_waits_for_lines_for_a_limited_time() {
        let (lines, reader) = piped();
        lines.push(b"last words\n");
        lines.finish();
        assert_eq!(reader.recv().unwrap(), b"last words\n");
        drop(reader);
        lines.push(b"nobody\nreads\n");
        lines.finish();
        assert_eq!(lines.counts.lost_lines.get(), 2);
    }
}
