//! Messages for people, on standard error. Text that others have chosen cannot change the terminal, and a message that cannot be
//! written is dropped.

use std::io::{self, Write};

use crate::escape::escaped_lines;

/// Prints one line, in which control characters and line breaks are escaped. It takes the arguments of `format!`.
macro_rules! message {
    ($($argument:tt)*) => {
        $crate::message::print_lines(&($crate::escape::escaped(&format!($($argument)*)) + "\n"))
    };
}

/// For a text whose line breaks are its own.
pub(crate) fn print_lines(text: &str) {
    let _ = io::stderr().write_all(escaped_lines(text).as_bytes());
}
