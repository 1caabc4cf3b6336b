//! The functions that match regular expressions. Offsets and lengths count characters.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;

use bytes::Bytes;
use fancy_regex::{Regex, RegexBuilder};

use super::pattern::{PatternOptions, translate};
use super::table::{Function, function};
use crate::jq::error::{Outcome, fail, unsupported, wrong_type};
use crate::jq::value::{Members, Value, utf8};

const CACHED_MAX: usize = 64;
/// This is enough for `\w{1,255}`, which is large because of Unicode.
const COMPILED_BYTES_MAX: usize = 20 << 20;

thread_local! {
    static CACHE: RefCell<BTreeMap<(Bytes, PatternOptions), Rc<Compiled>>> = const { RefCell::new(BTreeMap::new()) };
}

struct Compiled {
    regex: Regex,
    ignores_case: bool,
    has_folding_class: bool,
}

struct Search<'a> {
    bytes: &'a Bytes,
    text: &'a str,
    pattern: &'a str,
    compiled: Rc<Compiled>,
    is_global: bool,
}

/// The bytes of each group, if it took part in the match.
type Groups = Vec<Option<Range<usize>>>;

pub(super) fn functions() -> Vec<Function> {
    vec![
        function!("_test", |text, pattern, flags| {
            let search = Search::new(&text, &pattern, &flags)?;
            Ok(search
                .checked(search.compiled.regex.is_match(search.text))?
                .into())
        }),
        function!("_matches", |text, pattern, flags| Search::new(
            &text, &pattern, &flags
        )?
        .matches()),
        function!("_captures", |text, pattern, flags| Search::new(
            &text, &pattern, &flags
        )?
        .captures()),
        function!("_gaps", |text, pattern, flags| Search::new(
            &text, &pattern, &flags
        )?
        .gaps()),
        function!("_interleave", |text, gaps, replacements| interleave(
            text,
            items(&gaps),
            items(&replacements)
        )),
    ]
}

impl<'a> Search<'a> {
    fn new(text: &'a Value, pattern: &'a Value, flags: &Value) -> Outcome<Search<'a>> {
        let Value::String(bytes) = text else {
            return wrong_type(text, "cannot be matched, as it is not a string");
        };
        let Value::String(pattern) = pattern else {
            return wrong_type(pattern, "is not a string");
        };
        let flags = match flags {
            Value::Null => "",
            Value::String(flags) => utf8(flags)?,
            other => return wrong_type(other, "is not a string"),
        };
        if flags.contains(|it| !"gilmnpsx".contains(it)) {
            return fail(format_args!("{flags} is not a valid modifier string"));
        } else if flags.contains('l') {
            return unsupported("the flag l of regular expressions is not supported");
        }
        let options = PatternOptions {
            ignores_case: flags.contains('i'),
            ignores_space: flags.contains('x'),
            dot_matches_newline: flags.contains(['m', 'p']),
            anchors_match_lines: false,
            skips_empty_matches: flags.contains('n'),
            is_text_ascii: bytes.is_ascii(),
            text_ends_with_newline: bytes.ends_with(b"\n"),
        };
        let search = Search {
            bytes,
            text: utf8(bytes)?,
            pattern: utf8(pattern)?,
            compiled: compiled(pattern, options)?,
            is_global: flags.contains('g'),
        };
        if search.compiled.ignores_case {
            check_folding(search.text, search.pattern)?;
            check_folding(search.pattern, search.text)?;
        }
        if search.compiled.has_folding_class {
            check_letter_pairs(search.text)?;
        }
        Ok(search)
    }

    fn for_each(&self, mut visit: impl FnMut(Range<usize>, Groups)) -> Outcome<()> {
        let mut from = 0;
        while from <= self.text.len()
            && let Some(found) =
                self.checked(self.compiled.regex.captures_from_pos(self.text, from))?
        {
            let whole = found.get(0).expect("a match has the group 0").range();
            // jq empties the groups of an empty match, even those in a look-ahead.
            let range = |it: fancy_regex::Match<'_>| {
                if whole.is_empty() {
                    whole.clone()
                } else {
                    it.range()
                }
            };
            visit(
                whole.clone(),
                found.iter().skip(1).map(|it| it.map(range)).collect(),
            );
            if !self.is_global {
                break;
            }
            from = whole.end + usize::from(whole.is_empty());
            if from < self.text.len() && !self.text.is_char_boundary(from) {
                self.check_inside_character()?;
                from = self.text.ceil_char_boundary(from);
            }
        }
        Ok(())
    }

    /// After an empty match, jq advances by one byte, and so can match again in the middle of a character.
    fn check_inside_character(&self) -> Outcome<()> {
        let cannot_match_there = |it: &str| it.starts_with('^') || it == r"\s*$";
        if self.pattern.split('|').all(cannot_match_there) {
            return Ok(());
        }
        unsupported(format_args!(
            "the regular expression {:?} matches an empty text before a character that is not ASCII, where jq's result \
             is faulty: make it match at least one character, as with + instead of *",
            self.pattern
        ))
    }

    fn matches(&self) -> Outcome {
        let (mut all, mut byte, mut character) = (Vec::new(), 0, 0);
        let count = |range: Range<usize>| self.text[range].chars().count();
        self.for_each(|whole, groups| {
            (character, byte) = (character + count(byte..whole.start), whole.start);
            let offset =
                |at: usize| character + count(byte.min(at)..at) - count(at.min(byte)..byte);
            let captures = groups.into_iter().zip(self.names()).map(|(range, name)| {
                let name = ("name", name.map(Value::from).unwrap_or_default());
                let start = (
                    "offset",
                    range
                        .as_ref()
                        .map_or((-1.0).into(), |it| offset(it.start).into()),
                );
                let (length, string) = (
                    range.clone().map_or(0, count),
                    ("string", self.slice(range)),
                );
                match length {
                    0 => Value::object([start, string, ("length", length.into()), name]),
                    _ => Value::object([start, ("length", length.into()), string, name]),
                }
            });
            all.push(Value::object([
                ("offset", character.into()),
                ("length", count(whole.clone()).into()),
                ("string", self.slice(Some(whole))),
                ("captures", captures.collect()),
            ]));
        })?;
        Ok(all.into())
    }

    /// An object of the named groups for each match.
    fn captures(&self) -> Outcome {
        let (mut all, none) = (Vec::new(), Value::from(Members::default()));
        self.for_each(|_, groups| {
            let named = groups.into_iter().zip(self.names());
            let named =
                Members::from_iter(named.filter_map(|(range, name)| {
                    Some((name?.to_owned().into(), self.slice(range)))
                }));
            all.push(if named.is_empty() {
                none.clone()
            } else {
                named.into()
            });
        })?;
        Ok(all.into())
    }

    /// The texts before, between and after the matches.
    fn gaps(&self) -> Outcome {
        let (mut all, mut start) = (Vec::new(), 0);
        self.for_each(|whole, _| {
            all.push(self.slice(Some(start..whole.start)));
            start = whole.end;
        })?;
        all.push(self.slice(Some(start..self.text.len())));
        Ok(all.into())
    }

    fn names(&self) -> impl Iterator<Item = Option<&str>> {
        self.compiled.regex.capture_names().skip(1)
    }

    fn slice(&self, range: Option<Range<usize>>) -> Value {
        range.map_or(Value::Null, |it| Value::String(self.bytes.slice(it)))
    }

    fn checked<T>(&self, result: fancy_regex::Result<T>) -> Outcome<T> {
        result.or_else(|why| {
            unsupported(format_args!(
                "the regular expression {:?} has failed: {why}",
                self.pattern
            ))
        })
    }
}

fn compiled(pattern: &Bytes, options: PatternOptions) -> Outcome<Rc<Compiled>> {
    if let Some(found) = CACHE.with_borrow(|it| it.get(&(pattern.clone(), options)).cloned()) {
        return Ok(found);
    }
    let text = utf8(pattern)?;
    let built = translate(text, options).and_then(|translation| {
        // The limit of CPU time ends a search that takes too long.
        let regex = RegexBuilder::new(&translation.pattern)
            .backtrack_limit(usize::MAX)
            .delegate_size_limit(COMPILED_BYTES_MAX)
            .find_not_empty(options.skips_empty_matches)
            .build();
        Ok(Rc::new(Compiled {
            regex: regex.map_err(|it| it.to_string())?,
            ignores_case: translation.ignores_case,
            has_folding_class: translation.folding_classes > 0,
        }))
    });
    let built = built.or_else(|what| {
        unsupported(format_args!(
            "the regular expression {text:?} is invalid or not supported: {what}"
        ))
    })?;
    CACHE.with_borrow_mut(|cache| {
        if cache.len() >= CACHED_MAX {
            cache.clear();
        }
        // A pattern from the data would otherwise keep its whole batch in memory.
        cache.insert(
            (Bytes::copy_from_slice(pattern), options),
            Rc::clone(&built),
        );
    });
    Ok(built)
}

/// When jq ignores case, one character can match several, as ß matches ss.
fn check_folding(text: &str, other: &str) -> Outcome<()> {
    let mut checked = Vec::new();
    for character in text.chars().filter(|it| !it.is_ascii()) {
        let folded = || {
            character
                .to_lowercase()
                .flat_map(char::to_uppercase)
                .flat_map(char::to_lowercase)
        };
        if folded().count() > 1 && !checked.contains(&character) {
            let folded = String::from_iter(folded());
            if other.to_lowercase().contains(&folded) {
                return unsupported(format_args!(
                    "a regular expression that ignores case cannot compare {character} with {folded}: replace one with the \
                     other first, as in gsub(\"{character}\"; \"{folded}\")"
                ));
            }
            checked.push(character);
        }
    }
    Ok(())
}

fn check_letter_pairs(text: &str) -> Outcome<()> {
    let text = text.to_lowercase();
    match ["ss", "st", "ff", "fi", "fl"]
        .iter()
        .find(|it| text.contains(**it))
    {
        Some(pair) => unsupported(format_args!(
            "when jq ignores case, it can count {pair} as one letter of a class such as [\\w]: repeat the class with + or *, \
             or do not ignore case"
        )),
        None => Ok(()),
    }
}

fn items(array: &Value) -> &[Value] {
    match array {
        Value::Array(items) => items,
        _ => &[],
    }
}

/// Each match has an array of replacements. The first result uses the first of each, and so on.
fn interleave(text: Value, gaps: &[Value], replacements: &[Value]) -> Outcome {
    let mut results = Vec::new();
    for (gap, choices) in gaps.iter().zip(replacements) {
        results.resize(results.len().max(items(choices).len()), Value::Null);
        for (result, choice) in results.iter_mut().zip(items(choices)) {
            *result = (std::mem::take(result) + (gap.clone() + choice.clone())?)?;
        }
    }
    match gaps.last() {
        Some(end) if !results.is_empty() => {
            results.into_iter().map(|it| it + end.clone()).collect()
        }
        _ => Ok(vec![text].into()),
    }
}
