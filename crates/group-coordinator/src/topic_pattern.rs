//! The regular expressions that consumers subscribe to, in the syntax of RE2J, which Kafka uses.
//!
//! The syntax of the `regex` crate differs from it in many corners, so `parser` reads it and only
//! the matching is left to the library.
//!
//! Invariants: compiling takes time and memory in proportion to the limits here; matching takes
//! time in proportion to the length of the name times the size of the expression.

mod classes;
mod parser;

use regex_automata::meta::Regex;
use regex_automata::nfa::thompson::WhichCaptures;
use regex_syntax::hir::{Hir, Look};

/// Characters, classes and operators, with counted repetitions written out. The longest expression
/// that a request can hold fits, unless it has such repetitions.
const PATTERN_SIZE_MAX: usize = 40_000;
/// Groups and repetitions in each other: the library recurses into them.
const PATTERN_DEPTH_MAX: usize = 100;
/// RE2J's limit for the numbers in `{n,m}`.
const REPEAT_COUNT_MAX: u32 = 1_000;
const AUTOMATON_BYTES_MAX: usize = 4 << 20;

/// A compiled expression. Clones share the automaton.
#[derive(Clone, Debug)]
pub struct TopicPattern(Regex);

/// Why an expression is rejected, in RE2J's words.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TopicPatternError {
    #[error("invalid character class range")]
    ClassRange,
    #[error("invalid escape sequence")]
    Escape,
    #[error("invalid named capture")]
    GroupName,
    #[error("duplicate capture group name")]
    DuplicateGroupName,
    #[error("invalid or unsupported Perl syntax")]
    Flags,
    #[error("invalid nested repetition operator")]
    NestedRepetition,
    #[error("invalid repeat count")]
    RepeatCount,
    #[error("missing argument to repetition operator")]
    NothingToRepeat,
    #[error("missing closing ]")]
    UnclosedClass,
    #[error("missing closing )")]
    UnclosedGroup,
    #[error("regexp/syntax: internal error")]
    UnopenedGroup,
    #[error("trailing backslash at end of expression")]
    TrailingBackslash,
    /// RE2J has no such limit.
    #[error("expression too large")]
    TooLarge,
    /// RE2J has no such limit.
    #[error("expression nests too deeply")]
    TooDeep,
}

impl TopicPattern {
    pub fn new(expression: &str) -> Result<Self, TopicPatternError> {
        let parsed = parser::parse(expression)?;
        let whole = Hir::concat(vec![Hir::look(Look::Start), parsed, Hir::look(Look::End)]);
        let config = Regex::config()
            .which_captures(WhichCaptures::Implicit)
            .nfa_size_limit(Some(AUTOMATON_BYTES_MAX))
            // Features that other crates turn on must not change what an expression costs.
            .auto_prefilter(false)
            .onepass(false)
            .backtrack(false)
            .hybrid(false)
            .dfa(false);
        let regex = Regex::builder().configure(config).build_from_hir(&whole);
        regex.map(Self).map_err(|_| TopicPatternError::TooLarge)
    }

    /// Whether it matches the whole name, which must be a valid one for a topic.
    pub fn matches(&self, topic: &str) -> bool {
        self.0.is_match(topic)
    }
}

#[cfg(test)]
mod tests;
