//! Regular expressions. Most are matched in linear time. Those with look-arounds or backreferences need an engine that
//! backtracks, which has a limit of steps.

use jsonschema::{Draft, PatternOptions, ValidationOptions, Validator};
use regex_syntax::hir::{Class, HirKind};
use serde_json::json;

use super::limits::{
    BACKTRACKS_MAX, MATCHER_CACHE_BYTES_MIN, PATTERN_BYTES_MAX, TRANSLATED_PATTERN_BYTES_MAX,
    at_most,
};

/// The classes of `\p{…}` that only Java has.
const JAVA_CLASSES: [&str; 5] = ["{Alnum}", "{Blank}", "{Graph}", "{Print}", "{XDigit}"];

/// Confluent's libraries give patterns to Java, so people use its syntax too. A pattern that cannot be translated stays as it is.
pub(super) fn translated(pattern: &str) -> Result<String, String> {
    at_most(pattern.len(), PATTERN_BYTES_MAX, "bytes in a pattern")?;
    let is_usable = |pattern: &str| {
        jsonschema_regex::is_valid_ecma_regex(pattern)
            && jsonschema_regex::to_rust_regex(pattern).is_ok()
            && !JAVA_CLASSES.iter().any(|it| pattern.contains(it))
            // The library lets surrogates match nothing.
            && without_surrogates(pattern) == pattern
    };
    // Java ignores the case of ASCII letters only. Python's serializers, and earlier releases, ignore that of all letters.
    let in_group = pattern.strip_prefix("(?i)").map(|it| format!("(?i:{it})"));
    if let Some(group) = in_group.filter(|it| is_usable(it)) {
        return Ok(group);
    }
    let from_java =
        || in_ecma_syntax(&ottla_java_pattern::translate(&without_surrogates(pattern)).ok()?);
    Ok((!is_usable(pattern))
        .then(from_java)
        .flatten()
        .unwrap_or_else(|| pattern.to_owned()))
}

/// The meta-schemas ask for this syntax, which has no classes within classes. In a translation, all literals are escaped.
fn in_ecma_syntax(translation: &str) -> Option<String> {
    let (mut text, mut class, mut depth) = (String::new(), String::new(), 0);
    for character in translation.replace("(?s:.)", r"[\x{0}-\x{10FFFF}]").chars() {
        depth += i32::from(character == '[');
        if depth == 0 {
            text.push(character);
            continue;
        }
        class.push(character);
        depth -= i32::from(character == ']');
        if depth == 0 {
            text += &flattened(std::mem::take(&mut class))
                .filter(|_| text.len() <= TRANSLATED_PATTERN_BYTES_MAX)?;
        }
    }
    let text = text
        .replace(r"\A", "^")
        .replace(r"\z", "$")
        .replace(r"\x{", r"\u{");
    jsonschema_regex::is_valid_ecma_regex(&text).then_some(text)
}

fn flattened(class: String) -> Option<String> {
    if !class[1..].contains(['[', '&']) {
        return Some(class);
    }
    let HirKind::Class(Class::Unicode(parsed)) = regex_syntax::parse(&class).ok()?.into_kind()
    else {
        return None;
    };
    let ranges = parsed.iter().map(|it| {
        format!(
            r"\x{{{:X}}}-\x{{{:X}}}",
            u32::from(it.start()),
            u32::from(it.end())
        )
    });
    Some(format!("[{}]", String::from_iter(ranges)))
}

/// Strings are matched by characters, and have no surrogates. A class of high ones followed by a class of low ones becomes a
/// class of the characters that they stand for, and other ranges of surrogates match the characters beyond U+FFFF too.
fn without_surrogates(pattern: &str) -> String {
    const ALL: &str = r"\x{10000}-\x{10FFFF}";
    let mut pattern = pattern.to_owned();
    for (surrogates, characters) in [
        (r"[\uD800-\uDBFF][\uDC00-\uDFFF]", format!("[{ALL}]")),
        (r"\uD800-\uDBFF\uDC00-\uDFFF", ALL.to_owned()),
        (r"\uD800\uDC00-\uDBFF\uDFFF", ALL.to_owned()),
        (r"\uD800-\uDFFF", ALL.to_owned()),
    ] {
        pattern = pattern
            .replace(surrogates, &characters)
            .replace(&surrogates.to_lowercase(), &characters);
    }
    pattern
}

pub(super) fn is_linear(pattern: &str) -> bool {
    let converted = jsonschema_regex::to_rust_regex(pattern);
    converted.is_ok_and(|it| regex_syntax::ast::parse::Parser::new().parse(&it).is_ok())
}

/// At least the number of pieces that are compiled separately, each with the full limit of size.
pub(super) fn pieces(pattern: &str) -> usize {
    if is_linear(pattern) {
        return 1;
    }
    let is_boundary = |pair: &&[u8]| {
        matches!(
            pair,
            [b'(' | b'|' | b')', _] | [b'\\', b'1'..=b'9' | b'k' | b'b' | b'B']
        )
    };
    2 + pattern.as_bytes().windows(2).filter(is_boundary).count()
}

pub(super) fn options<'a>(bytes_max: usize, backtracks: bool) -> ValidationOptions<'a> {
    let (options, cache_bytes) = (
        jsonschema::options().offline(),
        bytes_max.max(MATCHER_CACHE_BYTES_MIN),
    );
    if backtracks {
        let patterns = PatternOptions::fancy_regex().backtrack_limit(BACKTRACKS_MAX);
        options.with_pattern_options(patterns.size_limit(bytes_max).dfa_size_limit(cache_bytes))
    } else {
        options.with_pattern_options(
            PatternOptions::regex()
                .size_limit(bytes_max)
                .dfa_size_limit(cache_bytes),
        )
    }
}

/// Takes the strings that the pattern matches. `bytes_max` is for each of its pieces.
pub(super) fn validator(pattern: &str, bytes_max: usize) -> Option<Validator> {
    let options = options(bytes_max, !is_linear(pattern)).with_draft(Draft::Draft7);
    options.build(&json!({ "pattern": pattern })).ok()
}

/// At least the number of character classes in the pattern, if it turns on the flag `i`.
pub(super) fn case_insensitive_classes(pattern: &str) -> usize {
    let ignores_case = pattern.split("(?").skip(1).any(|group| {
        let mut flags = group.chars().take_while(char::is_ascii_alphabetic);
        flags.any(|flag| flag == 'i')
    });
    if !ignores_case {
        return 0;
    }
    let starts = ["[", r"\p", r"\P", r"\D", r"\S", r"\W"];
    starts
        .iter()
        .map(|start| pattern.matches(start).count())
        .sum()
}
