//! The replacements of Java's `replaceAll`, with Kafka's addition.
//!
//! | text | meaning |
//! |---|---|
//! | `$12` | group 12 or, if there are fewer, group 1 and a `2` |
//! | `$4` where groups end at 3 | Kafka: the text itself |
//! | `${name}` | a named group |
//! | `\$` | a dollar sign; any character can follow a backslash |

use fancy_regex::{Captures, Regex};

#[derive(Clone, Debug)]
pub(super) struct Replacement(Vec<Part>);

#[derive(Clone, Debug)]
enum Part {
    Text(char),
    Group(usize),
}

impl Replacement {
    pub(super) fn parse(text: &str, pattern: &Regex) -> Result<Replacement, String> {
        let mut parts = Vec::new();
        let mut rest = text.chars();
        while let Some(character) = rest.next() {
            parts.push(match character {
                '\\' => Part::Text(rest.next().ok_or("a character must follow the backslash")?),
                '$' => read_group(&mut rest, pattern)?,
                _ => Part::Text(character),
            });
        }
        Ok(Replacement(parts))
    }

    pub(super) fn write(&self, text: &mut String, found: &Captures<'_, str>) {
        for part in &self.0 {
            match part {
                Part::Text(character) => text.push(*character),
                Part::Group(group) => {
                    text.push_str(found.get(*group).map_or("", |group| group.as_str()));
                }
            }
        }
    }
}

fn read_group(rest: &mut std::str::Chars<'_>, pattern: &Regex) -> Result<Part, String> {
    if let Some((name, after)) = rest
        .as_str()
        .strip_prefix('{')
        .and_then(|name| name.split_once('}'))
    {
        *rest = after.chars();
        return pattern
            .capture_names()
            .position(|known| known == Some(name))
            .map(Part::Group)
            .ok_or_else(|| format!("the pattern has no group named {name}"));
    }
    let groups = pattern.captures_len().saturating_sub(1);
    let mut group = None;
    let mut after = rest.clone();
    while let Some(digit) = after.next().and_then(|next| next.to_digit(10)) {
        let number = group.unwrap_or(0) * 10 + digit as usize;
        if number > groups {
            break;
        }
        group = Some(number);
        *rest = after.clone();
    }
    match group {
        Some(group) => Ok(Part::Group(group)),
        None if groups > 0
            && rest
                .as_str()
                .starts_with(|next: char| next.is_ascii_digit()) =>
        {
            Ok(Part::Text('$'))
        }
        None => {
            Err("`$` must be followed by a capture group of the pattern; use \\$ for a literal dollar sign".into())
        }
    }
}
