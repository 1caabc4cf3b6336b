//! Progress of long commands, on standard error if that is a terminal.

use std::io::{self, IsTerminal, Write};
use std::time::{Duration, Instant};

use crate::quantities::counted;

/// No progress is shown before this time.
const FIRST_AFTER: Duration = Duration::from_secs(2);
const PRINT_INTERVAL: Duration = Duration::from_secs(1);
/// Records between two checks of the clock.
const RECORDS_PER_CHECK: u64 = 1024;

/// Counts records and bytes, and prints them on standard error if that is a terminal.
pub(crate) struct TransferProgress {
    started: Instant,
    next: Instant,
    records: u64,
    bytes: u64,
    is_watched: bool,
    has_printed: bool,
}

impl TransferProgress {
    /// Starts counting. Nothing is printed if a person types the input (`is_interactive`).
    pub(crate) fn start(is_interactive: bool) -> Self {
        let now = Instant::now();
        TransferProgress {
            started: now,
            next: now + FIRST_AFTER,
            records: 0,
            bytes: 0,
            is_watched: io::stderr().is_terminal() && !is_interactive,
            has_printed: false,
        }
    }

    pub(crate) fn add(&mut self, bytes: usize) {
        self.records += 1;
        self.bytes += bytes as u64;
        if self.is_watched && self.records.is_multiple_of(RECORDS_PER_CHECK) {
            self.print(Instant::now());
        }
    }

    fn print(&mut self, now: Instant) {
        if now < self.next {
            return;
        }
        self.next = now + PRINT_INTERVAL;
        self.has_printed = true;
        let text = text(self.records, self.bytes, now - self.started);
        // Overwrites the previous line. A failed write is no reason to stop.
        let _ = write!(io::stderr(), "\r\x1b[K{text}");
    }

    /// Ends the progress line, if there is one.
    pub(crate) fn finish(&mut self) {
        if self.has_printed {
            let text = text(self.records, self.bytes, self.started.elapsed());
            let _ = writeln!(io::stderr(), "\r\x1b[K{text}");
        }
    }
}

fn text(records: u64, bytes: u64, elapsed: Duration) -> String {
    let mib = bytes as f64 / (1024.0 * 1024.0);
    let seconds = elapsed.as_secs_f64().max(0.001);
    format!(
        "{}, {mib:.1} MiB, {:.0} records/s, {:.1} MiB/s",
        counted(records, "record"),
        records as f64 / seconds,
        mib / seconds
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_has_totals_and_rates() {
        let printed = text(2000, 4 * 1024 * 1024, Duration::from_secs(2));
        assert_eq!(printed, "2000 records, 4.0 MiB, 1000 records/s, 2.0 MiB/s");
    }
}
