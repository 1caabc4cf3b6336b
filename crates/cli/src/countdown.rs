//! Progress of work whose total is known, with the time left, on standard error.

use std::io::{self, IsTerminal, Write};
use std::time::{Duration, Instant};

use crate::durations::format_seconds;

const TERMINAL_INTERVAL: Duration = Duration::from_secs(1);
/// In a file each update is a line of its own.
const FILE_INTERVAL: Duration = Duration::from_secs(15);

/// A line that is updated. It is removed from a terminal when this is dropped.
pub(crate) struct StatusLine {
    started: Instant,
    printed: Option<Instant>,
    is_terminal: bool,
}

impl StatusLine {
    pub(crate) fn start() -> Self {
        StatusLine {
            started: Instant::now(),
            printed: None,
            is_terminal: io::stderr().is_terminal(),
        }
    }

    pub(crate) fn is_due(&self) -> bool {
        let interval = if self.is_terminal {
            TERMINAL_INTERVAL
        } else {
            FILE_INTERVAL
        };
        self.printed.unwrap_or(self.started).elapsed() >= interval
    }

    pub(crate) fn show(&mut self, text: &str) {
        self.clear();
        self.printed = Some(Instant::now());
        let end = if self.is_terminal { "" } else { "\n" };
        // A failed write is no reason to stop.
        let _ = write!(io::stderr(), "{text}{end}");
    }

    pub(crate) fn clear(&self) {
        if self.is_terminal && self.printed.is_some() {
            let _ = write!(io::stderr(), "\r\x1b[K");
        }
    }
}

impl Drop for StatusLine {
    fn drop(&mut self) {
        self.clear();
    }
}

pub(crate) struct Countdown {
    work: &'static str,
    total: u64,
    done: u64,
    line: StatusLine,
}

impl Countdown {
    pub(crate) fn start(work: &'static str, total: u64) -> Self {
        Countdown {
            work,
            total,
            done: 0,
            line: StatusLine::start(),
        }
    }

    pub(crate) fn add(&mut self, more: u64) {
        self.set(self.done.saturating_add(more));
    }

    pub(crate) fn set(&mut self, done: u64) {
        self.done = done.min(self.total);
        if self.line.is_due() {
            let elapsed = self.line.started.elapsed();
            self.line
                .show(&text(self.work, self.done, self.total, elapsed));
        }
    }
}

fn text(work: &str, done: u64, total: u64, elapsed: Duration) -> String {
    if done == 0 {
        return format!("{work}: 0 %");
    }
    let share = done as f64 / total as f64;
    let left = format_seconds(elapsed.as_secs_f64() * (1.0 - share) / share);
    format!("{work}: {} %, about {left} left", (share * 100.0).floor())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_left_follows_from_the_pace_so_far() {
        let minute = Duration::from_secs(60);
        assert_eq!(text("copying", 0, 0, minute), "copying: 0 %");
        assert_eq!(
            text("copying", 3, 4, minute),
            "copying: 75 %, about 20 s left"
        );
        assert_eq!(
            text("copying", 1, 4, minute),
            "copying: 25 %, about 3 min left"
        );
        assert_eq!(
            text("copying", 1, 200, minute),
            "copying: 0 %, about 3.3 h left"
        );
    }
}
