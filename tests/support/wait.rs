//! Waits for a condition with a time limit. Tests sleep for a fixed time only where time itself is tested, or to
//! pace a load.

use std::cell::Cell;
use std::fmt::Display;
use std::time::{Duration, Instant};

/// How often a condition is checked, unless a check is expensive.
const POLL_INTERVAL: Duration = Duration::from_millis(2);
const PAUSE_MAX: Duration = Duration::from_millis(250);
const SEEN_CHARS_MAX: usize = 4000;

thread_local! {
    static LAST_SEEN: Cell<String> = const { Cell::new(String::new()) };
}

/// Calls `check` until it returns a value; `None` after the time limit.
pub fn poll<T>(within: Duration, check: impl FnMut() -> Option<T>) -> Option<T> {
    poll_at(POLL_INTERVAL, within, check)
}

/// Like [`poll`], with another interval for expensive checks.
pub fn poll_at<T>(
    interval: Duration,
    within: Duration,
    mut check: impl FnMut() -> Option<T>,
) -> Option<T> {
    let deadline = Instant::now() + within;
    loop {
        if let Some(value) = check() {
            return Some(value);
        }
        if Instant::now() >= deadline {
            return None;
        }
        std::thread::sleep(interval);
    }
}

/// Like [`poll`], but fails the test after the time limit, with `what` and the last output that `check` saw in the message.
///
/// Most checks start a program, so the pauses grow. A case that has to see a short-lived state needs [`poll_at`].
pub fn until<T>(what: &str, within: Duration, mut check: impl FnMut() -> Option<T>) -> T {
    let began = Instant::now();
    LAST_SEEN.take();
    loop {
        if let Some(value) = check() {
            return value;
        }
        let waited = began.elapsed();
        assert!(
            waited < within,
            "timed out after {within:?} waiting for: {what}\n{}",
            LAST_SEEN.take()
        );
        std::thread::sleep((waited / 10).clamp(POLL_INTERVAL, PAUSE_MAX));
    }
}

/// Keeps the beginning of what a program or a broker has returned, for the message of a wait that times out.
pub(crate) fn note_seen(seen: impl Display) {
    LAST_SEEN.set(format!("last seen: {:.SEEN_CHARS_MAX$}", seen.to_string()));
}
