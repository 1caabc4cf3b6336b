//! JSON as Java's Avro writes it: its escapes, and its form of doubles.

use std::fmt::LowerExp;

use super::json::AvroJson;
use crate::json_strings::plain_length;

pub(crate) fn push_json(out: &mut String, json: &AvroJson) {
    match json {
        AvroJson::Null => out.push_str("null"),
        AvroJson::Boolean(value) => out.push_str(&value.to_string()),
        AvroJson::Integer(value) => out.push_str(&value.to_string()),
        AvroJson::Huge(digits) => out.push_str(digits),
        AvroJson::Double(value) => push_double(out, *value),
        AvroJson::String(text) => push_string(out, text),
        AvroJson::Array(items) => push_list(out, ['[', ']'], items, push_json),
        AvroJson::Object(members) => push_list(out, ['{', '}'], members, |out, (key, value)| {
            push_string(out, key);
            out.push(':');
            push_json(out, value);
        }),
    }
}

pub(super) fn push_list<T>(
    out: &mut String,
    [opening, closing]: [char; 2],
    items: impl IntoIterator<Item = T>,
    push_item: impl Fn(&mut String, T),
) {
    out.push(opening);
    for (index, item) in items.into_iter().enumerate() {
        if index > 0 {
            out.push(',');
        }
        push_item(out, item);
    }
    out.push(closing);
}

pub(super) fn push_string(out: &mut String, text: &str) {
    out.reserve(text.len() + 2);
    out.push('"');
    let mut rest = text;
    loop {
        let (plain, special) = rest.split_at(plain_length(rest.as_bytes(), None));
        out.push_str(plain);
        match special.bytes().next() {
            None => return out.push('"'),
            Some(b'"') => out.push_str("\\\""),
            Some(b'\\') => out.push_str("\\\\"),
            Some(8) => out.push_str("\\b"),
            Some(b'\t') => out.push_str("\\t"),
            Some(b'\n') => out.push_str("\\n"),
            Some(12) => out.push_str("\\f"),
            Some(b'\r') => out.push_str("\\r"),
            Some(control) => out.push_str(&format!("\\u{control:04X}")),
        }
        rest = &special[1..];
    }
}

/// As `1.25e-3`: the fewest digits that tell the number from all others, but at least two.
pub(super) fn scientific(number: impl LowerExp) -> String {
    let shortest = format!("{number:e}");
    if shortest.contains('.') {
        shortest
    } else {
        format!("{number:.1e}")
    }
}

pub(super) fn push_double(out: &mut String, number: f64) {
    if number.is_nan() {
        push_string(out, "NaN");
    } else if number.is_infinite() {
        push_string(
            out,
            if number > 0.0 {
                "Infinity"
            } else {
                "-Infinity"
            },
        );
    } else if number == 0.0 || (1e-3..1e7).contains(&number.abs()) {
        let decimal = number.to_string();
        out.push_str(&decimal);
        if !decimal.contains('.') {
            out.push_str(".0");
        }
    } else {
        out.push_str(&scientific(number).replace('e', "E"));
    }
}
