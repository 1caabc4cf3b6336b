//! The output of a program. The broker reads it slowly, so a program that prints without end would wait instead of reaching
//! its limit of CPU time.

use std::cell::Cell;
use std::io::{self, Write};

const BATCH_BYTES_MAX: usize = 256 << 10;

thread_local! {
    static ROOM: Cell<usize> = const { Cell::new(BATCH_BYTES_MAX) };
}

pub(crate) fn begin_batch() {
    ROOM.set(BATCH_BYTES_MAX);
}

/// Discards what exceeds the limit for one batch.
pub(crate) fn log(text: &[u8]) {
    let room = ROOM.replace(ROOM.get().saturating_sub(text.len()));
    let notice: &[u8] = if (1..=text.len()).contains(&room) {
        b"\n[further output is omitted]\n"
    } else {
        b""
    };
    // A function does not fail because nobody reads its log.
    let _ = [&text[..text.len().min(room)], notice]
        .iter()
        .try_for_each(|it| io::stderr().write_all(it));
}
