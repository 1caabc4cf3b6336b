//! The errors of a running program. A program can catch an error and read its text, so the texts are those of jq.
//!
//! Where we cannot give jq's result, the error is [`unsupported`]. It fails the record even if the program catches it, because
//! the program would otherwise continue differently than in jq.

use std::cell::Cell;
use std::fmt::Display;

use super::json;
use super::value::Value;

pub(super) type Error = jaq_core::Error<Value>;
pub(super) type Outcome<T = Value> = Result<T, Error>;

const EXCERPT_BYTES_MAX: usize = 29;

thread_local! {
    static UNSUPPORTED: Cell<Option<String>> = const { Cell::new(None) };
}

pub(super) fn fail<T>(message: impl Display) -> Outcome<T> {
    Err(Error::str(message))
}

pub(super) fn wrong_type<T>(value: &Value, complaint: &str) -> Outcome<T> {
    fail(format_args!("{} {complaint}", described(value)))
}

pub(super) fn wrong_types<T>(left: &Value, right: &Value, complaint: &str) -> Outcome<T> {
    let (left, right) = (described(left), described(right));
    fail(format_args!("{left} and {right} {complaint}"))
}

pub(super) fn unsupported<T>(message: impl Display) -> Outcome<T> {
    let first = UNSUPPORTED.take();
    UNSUPPORTED.set(first.or_else(|| Some(message.to_string())));
    fail(message)
}

/// Returns the first message of [`unsupported`] since the last call.
pub(super) fn take_unsupported() -> Option<String> {
    UNSUPPORTED.take()
}

/// The type of a value, and its beginning.
pub(super) fn described(value: &Value) -> String {
    let text = json::beginning(value, EXCERPT_BYTES_MAX);
    if text.len() <= EXCERPT_BYTES_MAX {
        return format!("{} ({text})", value.type_name());
    }
    let end = match value {
        Value::String(_) => "...\"",
        Value::Array(_) => "...]",
        Value::Object(_) => "...}",
        _ => "...",
    };
    let length = text.floor_char_boundary(EXCERPT_BYTES_MAX - end.len());
    format!("{} ({}{end})", value.type_name(), &text[..length])
}
