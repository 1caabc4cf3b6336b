//! Works on JSON text without building values, so that numbers and the order of members stay as they were written, and
//! a large value takes no further memory.

use std::borrow::Cow;

use serde::de::IgnoredAny;

/// Whether the text begins like an object or an array.
pub fn is_structure(text: &str) -> bool {
    text.trim_ascii_start().starts_with(['{', '['])
}

/// # Errors
/// The text is not exactly one JSON value.
pub fn check_json(text: &str) -> Result<(), String> {
    let checked = serde_json::from_str::<IgnoredAny>(text);
    checked
        .map(drop)
        .map_err(|why| format!("invalid JSON: {why}").replace(" at line 1 column ", " at column "))
}

/// The first value of the text, and what follows it.
pub fn split_value(text: &str) -> Option<(&str, &str)> {
    let text = text.trim_ascii_start();
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
    values.next()?.ok()?;
    text.split_at_checked(values.byte_offset())
}

/// The text of a JSON string; `None` for any other value.
pub fn string_of(json: &str) -> Option<Cow<'_, str>> {
    let inner = json.strip_prefix('"')?.strip_suffix('"')?;
    if inner.contains('\\') {
        serde_json::from_str::<String>(json).ok().map(Cow::Owned)
    } else {
        Some(inner.into())
    }
}

/// The members of an object with their names, or the items of an array. It ends where the JSON is invalid.
pub fn children(json: &str) -> impl Iterator<Item = (Option<Cow<'_, str>>, &str)> {
    let json = json.trim_ascii_start();
    let (is_object, mut rest) = (json.starts_with('{'), json.strip_prefix(['{', '[']));
    std::iter::from_fn(move || {
        let (mut name, mut text) = (None, rest.take()?);
        if is_object {
            let (quoted, after) = split_value(text)?;
            (name, text) = (
                Some(string_of(quoted)?),
                after.trim_ascii_start().strip_prefix(':')?,
            );
        }
        let (value, after) = split_value(text)?;
        rest = after.trim_ascii_start().strip_prefix(',');
        Some((name, value))
    })
}

/// The same JSON with characters in place of the escapes that it does not need: `\u00fc` becomes `ü`.
pub fn unescaped(json: &str) -> Cow<'_, str> {
    if !json.contains('\\') {
        return json.into();
    }
    let (mut text, mut rest) = (String::with_capacity(json.len()), json);
    while let Some((before, escape)) = rest.split_once('\\') {
        text.push_str(before);
        let needless = escaped_character(escape)
            .filter(|(it, _)| !it.is_control() && !matches!(it, '"' | '\\'));
        let length = match needless {
            Some((character, length)) => {
                text.push(character);
                length
            }
            None => {
                text.push('\\');
                text.extend(escape.chars().next());
                escape.chars().next().map_or(0, char::len_utf8)
            }
        };
        rest = &escape[length..];
    }
    (text + rest).into()
}

/// The character for the text after a backslash, and the length of that escape.
fn escaped_character(escape: &str) -> Option<(char, usize)> {
    let unit = |text: &str| {
        let digits = text
            .strip_prefix('u')?
            .get(..4)
            .filter(|it| !it.starts_with('+'))?;
        u16::from_str_radix(digits, 16).ok()
    };
    if escape.starts_with('/') {
        return Some(('/', 1));
    }
    let first = unit(escape)?;
    if let Some(character) = char::from_u32(first.into()) {
        return Some((character, 5));
    }
    let second = unit(escape[5..].strip_prefix('\\')?)?;
    Some((char::decode_utf16([first, second]).next()?.ok()?, 11))
}

/// JSON with a line for each member, in its own order. It stops after about `bytes_max`.
pub fn indented_json(json: &str, bytes_max: usize) -> String {
    let (mut text, mut depth) = (String::new(), 0_usize);
    let (mut is_in_string, mut is_escaped) = (false, false);
    let new_line = |text: &mut String, depth: usize| {
        text.push('\n');
        text.extend(std::iter::repeat_n("  ", depth.min(40)));
    };
    let mut characters = json.chars().peekable();
    while let Some(character) = characters.next().filter(|_| text.len() <= bytes_max) {
        match character {
            _ if is_in_string => {
                is_in_string = is_escaped || character != '"';
                is_escaped = !is_escaped && character == '\\';
                text.push(character);
            }
            '{' | '[' => {
                text.push(character);
                if let Some(end) = characters.next_if(|it| matches!(it, '}' | ']')) {
                    text.push(end);
                } else {
                    depth += 1;
                    new_line(&mut text, depth);
                }
            }
            '}' | ']' => {
                depth = depth.saturating_sub(1);
                new_line(&mut text, depth);
                text.push(character);
            }
            ',' => {
                text.push(',');
                new_line(&mut text, depth);
            }
            ':' => text.push_str(": "),
            _ if character.is_ascii_whitespace() => {}
            _ => {
                is_in_string = character == '"';
                text.push(character);
            }
        }
    }
    if characters.peek().is_some() {
        text + "…"
    } else {
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_needless_escapes_become_characters() {
        assert_eq!(
            unescaped(r#""M\u00fcller \ud83d\ude00 a\/b""#),
            "\"Müller 😀 a/b\""
        );
        for kept in [
            r#""\u0022 \u001b \\u00fc \n \ud83d""#,
            "\\",
            "\\ü",
            "\\u00ü",
        ] {
            assert_eq!(unescaped(kept), kept);
        }
    }

    #[test]
    fn children_end_where_the_json_is_invalid() {
        let all = |json| {
            Vec::from_iter(
                children(json).map(|(name, it)| format!("{}={it}", name.unwrap_or_default())),
            )
        };
        assert_eq!(
            all(r#" { "a" : [1, 2] ,"\u00fc":null}"#),
            ["a=[1, 2]", "ü=null"]
        );
        assert_eq!(all("[1,true , x]"), ["=1", "=true"]);
        for json in ["{}", "[]", "7", "{", r#"{"a"}"#, "{1:2}"] {
            assert!(all(json).is_empty(), "{json}");
        }
    }

    #[test]
    fn json_is_indented_outside_of_its_strings() {
        let indented = indented_json(r#"{"b":"x\",{ ","a":[],"c":[1]}"#, 100);
        let expected = "{\n  \"b\": \"x\\\",{ \",\n  \"a\": [],\n  \"c\": [\n    1\n  ]\n}";
        assert_eq!(indented, expected);
        assert!(indented_json(&"[".repeat(100_000), 100).len() < 200);
    }
}
