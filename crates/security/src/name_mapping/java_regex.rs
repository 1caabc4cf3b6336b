//! What Java's `Matcher` does with a pattern: `matches`, `replaceFirst` and `replaceAll`.

use fancy_regex::{Regex, RegexBuilder};
use ottla_java_pattern::translate;

use super::java_replacement::Replacement;

/// Steps for one name. Names are authenticated, but a rule may be slow for a long name.
const BACKTRACKS_MAX: usize = 1_000_000;

/// A match has taken more steps than are allowed.
pub(super) struct TooSlow;

/// A pattern that has to match a whole name.
#[derive(Clone, Debug)]
pub(super) struct WholePattern(Regex);

/// A pattern, and the text that replaces its matches.
#[derive(Clone, Debug)]
pub(super) struct Substitution {
    pattern: Regex,
    replacement: Replacement,
}

/// What a rule does with the letter case of its result.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Case {
    Kept,
    Lower,
    Upper,
}

impl WholePattern {
    pub(super) fn new(pattern: &str) -> Result<WholePattern, String> {
        let pattern = translate(pattern).map_err(|error| error.to_string())?;
        // The group around it must not complete a pattern that is invalid alone.
        compile(&pattern)?;
        compile(&format!(r"\A(?:{pattern})\z")).map(WholePattern)
    }

    pub(super) fn matches(&self, name: &str) -> Result<bool, TooSlow> {
        self.0.is_match(name).map_err(|_| TooSlow)
    }
}

impl Substitution {
    pub(super) fn new(pattern: &str, replacement: &str) -> Result<Substitution, String> {
        let pattern = compile(&translate(pattern).map_err(|error| error.to_string())?)?;
        let replacement = Replacement::parse(replacement, &pattern)?;
        Ok(Substitution {
            pattern,
            replacement,
        })
    }

    /// Replaces the first match, or all. Other than in `fancy-regex`, an empty match may follow another match.
    pub(super) fn apply(&self, name: &str, replaces_all: bool) -> Result<String, TooSlow> {
        let mut replaced = String::new();
        let mut copied = 0;
        let mut next = Some(0);
        while let Some(start) = next {
            let found = self
                .pattern
                .captures_from_pos(name, start)
                .map_err(|_| TooSlow)?;
            let Some((part, found)) = found.and_then(|found| Some((found.get(0)?, found))) else {
                break;
            };
            replaced.push_str(name.get(copied..part.start()).unwrap_or_default());
            self.replacement.write(&mut replaced, &found);
            copied = part.end();
            next = match part.as_str() {
                _ if !replaces_all => None,
                "" => name
                    .get(copied..)
                    .and_then(|rest| rest.chars().next())
                    .map(|character| copied + character.len_utf8()),
                _ => Some(copied),
            };
        }
        replaced.push_str(name.get(copied..).unwrap_or_default());
        Ok(replaced)
    }
}

impl Case {
    /// Reads the `L` or `U` that a text may begin with, and returns the text after it.
    pub(super) fn read(text: &str) -> (Case, &str) {
        match (text.strip_prefix('L'), text.strip_prefix('U')) {
            (Some(rest), _) => (Case::Lower, rest),
            (_, Some(rest)) => (Case::Upper, rest),
            _ => (Case::Kept, text),
        }
    }

    pub(super) fn apply(self, name: String) -> String {
        match self {
            Case::Kept => name,
            Case::Lower => name.to_lowercase(),
            Case::Upper => name.to_uppercase(),
        }
    }
}

fn compile(pattern: &str) -> Result<Regex, String> {
    let compiled = RegexBuilder::new(pattern)
        .backtrack_limit(BACKTRACKS_MAX)
        .build();
    compiled.map_err(|error| error.to_string())
}
