//! Values as text. maud escapes markup; here what others have chosen is also cut, and cannot hide or turn what is
//! around it.

use ottla_client::text::escape::escaped;
use ottla_client::text::quantities::format_bytes;

const NAME_CHARACTERS_MAX: usize = 256;
const MESSAGE_CHARACTERS_MAX: usize = 2000;
/// Stands for what is not known.
pub(super) const DASH: &str = "–";

/// A name, or another short value.
pub(super) fn shown(name: &str) -> String {
    cut(name, NAME_CHARACTERS_MAX, escaped)
}

pub(super) fn shown_message(message: &str) -> String {
    cut(message, MESSAGE_CHARACTERS_MAX, escaped)
}

/// For `pre`: the ends of lines and tabs stay.
pub(super) fn shown_lines(text: &str, characters_max: usize) -> String {
    cut(text, characters_max, |text| {
        let line = |line: &str| line.split('\t').map(escaped).collect::<Vec<_>>().join("\t");
        text.split('\n').map(line).collect::<Vec<_>>().join("\n")
    })
}

fn cut(text: &str, characters_max: usize, escape: impl Fn(&str) -> String) -> String {
    match text.char_indices().nth(characters_max) {
        Some((end, _)) => escape(&text[..end]) + "…",
        None => escape(text),
    }
}

/// With a capital letter and a full stop.
pub(super) fn sentence(text: &str) -> String {
    let mut characters = text.trim_end_matches('.').chars();
    let first = characters.next().map(|it| it.to_ascii_uppercase());
    first.into_iter().chain(characters).chain(['.']).collect()
}

/// With commas between the thousands.
pub(super) fn number(value: impl TryInto<i64>) -> String {
    let value = value.try_into().unwrap_or(i64::MAX);
    let mut text = value.unsigned_abs().to_string();
    for at in (1..text.len()).rev().skip(2).step_by(3) {
        text.insert(at, ',');
    }
    if value < 0 { format!("-{text}") } else { text }
}

pub(super) fn number_or_dash(value: Option<impl TryInto<i64>>) -> String {
    value.map_or_else(|| DASH.to_owned(), number)
}

pub(super) fn bytes_or_dash(size_bytes: Option<u64>) -> String {
    size_bytes.map_or_else(|| DASH.to_owned(), |it| format_bytes(it as f64))
}

/// For example `1 topic`, `2,000 topics`.
pub(super) fn counted(count: usize, noun: &str) -> String {
    format!(
        "{} {noun}{}",
        number(count),
        if count == 1 { "" } else { "s" }
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_cut_and_cannot_turn_the_text_around_them() {
        assert_eq!(shown("a\u{202e}b\n"), "a\\u{202e}b\\u{a}");
        assert_eq!(shown(&"é".repeat(300)), "é".repeat(256) + "…");
        assert_eq!(shown_lines("a\n\tb\r", 9), "a\n\tb\\u{d}");
    }

    #[test]
    fn thousands_are_separated() {
        let texts = [0, 999, 1000, -123_456, 1_234_567].map(number);
        assert_eq!(texts, ["0", "999", "1,000", "-123,456", "1,234,567"]);
    }
}
