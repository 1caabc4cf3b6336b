//! Reads RE2J's syntax, in one pass and without recursion.
//!
//! Only whether a whole topic name matches is of interest. So groups capture nothing, greed makes
//! no difference, and neither do the flags about line breaks.

use std::collections::BTreeSet;
use std::mem::{replace, take};

use regex_syntax::hir::{Capture, Hir, Look, Repetition};

use super::classes::{self, AsciiSet};
use super::{PATTERN_DEPTH_MAX, PATTERN_SIZE_MAX, REPEAT_COUNT_MAX, TopicPatternError};

type Parsed<T> = Result<T, TopicPatternError>;

pub(super) fn parse(expression: &str) -> Parsed<Hir> {
    let mut parser = PatternParser {
        rest: expression,
        after_last_posix_end: expression.rfind(":]").map(|at| expression.len() - at),
        ..PatternParser::default()
    };
    while let Some(next) = parser.next() {
        parser.token(next)?;
        if parser.size > PATTERN_SIZE_MAX {
            return Err(TopicPatternError::TooLarge);
        }
    }
    if !parser.outer.is_empty() {
        return Err(TopicPatternError::UnclosedGroup);
    }
    Ok(parser.group.into_hir())
}

#[derive(Default)]
struct PatternParser<'a> {
    rest: &'a str,
    group: OpenGroup,
    outer: Vec<OpenGroup>,
    names: BTreeSet<&'a str>,
    /// Of all that was read; see [`PATTERN_SIZE_MAX`].
    size: usize,
    follows_repetition: bool,
    /// The length of the expression from its last `:]`: without it, each `[:` would search the rest.
    after_last_posix_end: Option<usize>,
}

#[derive(Default)]
struct OpenGroup {
    ignores_case: bool,
    size_before: usize,
    /// Of its deepest item.
    depth: usize,
    branches: Vec<Hir>,
    /// The branch that is being read.
    items: Vec<Hir>,
    /// The size and depth of the last item.
    last: (usize, usize),
}

impl OpenGroup {
    fn end_branch(&mut self) {
        self.branches.push(Hir::concat(take(&mut self.items)));
    }

    fn into_hir(mut self) -> Hir {
        self.end_branch();
        Hir::alternation(self.branches)
    }

    fn push(&mut self, item: Hir, size: usize, depth: usize) -> Parsed<()> {
        self.items.push(item);
        self.last = (size, depth);
        self.depth = self.depth.max(depth);
        check(depth <= PATTERN_DEPTH_MAX, TopicPatternError::TooDeep)
    }
}

impl<'a> PatternParser<'a> {
    fn token(&mut self, first: char) -> Parsed<()> {
        // RE2J counts a literal brace too.
        let is_repetition = matches!(first, '*' | '+' | '?' | '{');
        let is_nested = replace(&mut self.follows_repetition, is_repetition);
        match first {
            '(' => self.open_group(),
            ')' => self.close_group(),
            '|' => {
                self.size += 1;
                self.group.end_branch();
                Ok(())
            }
            '*' => self.repeat(0, None, is_nested),
            '+' => self.repeat(1, None, is_nested),
            '?' => self.repeat(0, Some(1), is_nested),
            '{' => match self.counts() {
                Some((min, max)) => self.repeat(min, max, is_nested),
                None => self.literal(first.into()),
            },
            '^' => self.atom(Hir::look(Look::Start)),
            '$' => self.atom(Hir::look(Look::End)),
            '.' => self.atom(classes::to_hir(classes::ANY)),
            '[' => self.class().and_then(|set| self.atom(classes::to_hir(set))),
            '\\' => self.escape(),
            _ => self.literal(first.into()),
        }
    }

    fn atom(&mut self, hir: Hir) -> Parsed<()> {
        self.size += 1;
        self.group.push(hir, 1, 0)
    }

    fn literal(&mut self, code: u32) -> Parsed<()> {
        let set = classes::range(code, code, self.group.ignores_case);
        self.atom(classes::to_hir(set))
    }

    fn open_group(&mut self) -> Parsed<()> {
        let mut ignores_case = self.group.ignores_case;
        if self.skip("?P<") || self.skip("?<") {
            let is_word = |it: char| it.is_ascii_alphanumeric() || it == '_';
            let name = self.until(">");
            let name = name.filter(|it| !it.is_empty() && it.chars().all(is_word));
            let is_new = self.names.insert(name.ok_or(TopicPatternError::GroupName)?);
            check(is_new, TopicPatternError::DuplicateGroupName)?;
        } else if self.skip("?") {
            ignores_case = self.flags()?;
            if self.skip(")") {
                self.group.ignores_case = ignores_case;
                return Ok(());
            }
            check(self.skip(":"), TopicPatternError::Flags)?;
        }
        let inner = OpenGroup {
            ignores_case,
            size_before: self.size,
            ..OpenGroup::default()
        };
        self.size += 1;
        self.outer.push(replace(&mut self.group, inner));
        check(
            self.outer.len() <= PATTERN_DEPTH_MAX,
            TopicPatternError::TooDeep,
        )
    }

    /// Returns whether case is ignored after them.
    fn flags(&mut self) -> Parsed<bool> {
        let is_flag = |it| "imsU".contains(it);
        let mut ignores_case = self.run(is_flag).contains('i') || self.group.ignores_case;
        if self.skip("-") {
            let cleared = self.run(is_flag);
            check(!cleared.is_empty(), TopicPatternError::Flags)?;
            ignores_case &= !cleared.contains('i');
        }
        Ok(ignores_case)
    }

    fn close_group(&mut self) -> Parsed<()> {
        let outer = self.outer.pop().ok_or(TopicPatternError::UnopenedGroup)?;
        let inner = replace(&mut self.group, outer);
        let (size, depth) = (self.size - inner.size_before, inner.depth + 1);
        // Without a capture around it, the library would copy its items into each outer group.
        let group = Hir::capture(Capture {
            index: 1,
            name: None,
            sub: Box::new(inner.into_hir()),
        });
        self.group.push(group, size, depth)
    }

    fn repeat(&mut self, min: u32, max: Option<u32>, is_nested: bool) -> Parsed<()> {
        let most = max.unwrap_or(min);
        let is_valid = min <= most && most <= REPEAT_COUNT_MAX;
        check(is_valid, TopicPatternError::RepeatCount)?;
        check(!is_nested, TopicPatternError::NestedRepetition)?;
        self.skip("?");
        let item = self.group.items.pop();
        let sub = Box::new(item.ok_or(TopicPatternError::NothingToRepeat)?);
        let (size, depth) = self.group.last;
        let repeated_size = size * most.max(1) as usize + 1;
        self.size += repeated_size - size;
        let greedy = true;
        let repetition = Hir::repetition(Repetition {
            min,
            max,
            greedy,
            sub,
        });
        self.group.push(repetition, repeated_size, depth + 1)
    }

    /// Reads `n}`, `n,}` or `n,m}`, or else nothing.
    fn counts(&mut self) -> Option<(u32, Option<u32>)> {
        let before = self.rest;
        let counts = self.count().and_then(|min| {
            let max = if !self.skip(",") {
                Some(min)
            } else if self.rest.starts_with('}') {
                None
            } else {
                Some(self.count()?)
            };
            self.skip("}").then_some((min, max))
        });
        if counts.is_none() {
            self.rest = before;
        }
        counts
    }

    fn count(&mut self) -> Option<u32> {
        let digits = self.run(|it| it.is_ascii_digit());
        let is_number = digits == "0" || !(digits.is_empty() || digits.starts_with('0'));
        is_number.then(|| digits.parse().unwrap_or(u32::MAX))
    }

    /// After a backslash outside a class.
    fn escape(&mut self) -> Parsed<()> {
        let looks = [
            ("A", Look::Start),
            ("z", Look::End),
            ("b", Look::WordAscii),
            ("B", Look::WordAsciiNegate),
        ];
        if let Some((_, look)) = looks.into_iter().find(|(letter, _)| self.skip(letter)) {
            self.atom(Hir::look(look))
        } else if self.skip("Q") {
            let quoted = self.until("\\E").unwrap_or_else(|| take(&mut self.rest));
            check(
                quoted.len() <= PATTERN_SIZE_MAX,
                TopicPatternError::TooLarge,
            )?;
            quoted.chars().try_for_each(|it| self.literal(it.into()))
        } else if let Some(set) = self.escaped_class()? {
            self.atom(classes::to_hir(set))
        } else {
            self.escaped_character().and_then(|code| self.literal(code))
        }
    }

    /// After `[`.
    fn class(&mut self) -> Parsed<AsciiSet> {
        let is_negated = self.skip("^");
        // The first item may be `]`.
        let mut set = self.class_item()?;
        while !self.skip("]") {
            set |= self.class_item()?;
        }
        Ok(if is_negated { !set } else { set })
    }

    fn class_item(&mut self) -> Parsed<AsciiSet> {
        let before = self.rest;
        if before.starts_with("[:")
            && self
                .after_last_posix_end
                .is_some_and(|it| it < before.len())
        {
            let name = self.until(":]").and_then(|it| it.strip_prefix("[:"));
            return self.named_class(name, classes::posix, false);
        }
        if self.skip("\\")
            && let Some(set) = self.escaped_class()?
        {
            return Ok(set);
        }
        self.rest = before;
        let first = self.class_character()?;
        let is_range = !self.rest.starts_with("-]") && self.skip("-");
        let last = if is_range {
            self.class_character()?
        } else {
            first
        };
        check(first <= last, TopicPatternError::ClassRange)?;
        Ok(classes::range(first, last, self.group.ignores_case))
    }

    fn class_character(&mut self) -> Parsed<u32> {
        match self.next().ok_or(TopicPatternError::UnclosedClass)? {
            '\\' => self.escaped_character(),
            other => Ok(other.into()),
        }
    }

    /// After a backslash; reads nothing unless a class follows.
    fn escaped_class(&mut self) -> Parsed<Option<AsciiSet>> {
        let letter = self.rest.chars().next().unwrap_or_default();
        let is_negated = letter.is_ascii_uppercase();
        if let Some(set) = classes::perl(letter.to_ascii_lowercase()) {
            self.next();
            Ok(Some(if is_negated { !set } else { set }))
        } else if self.skip("p") || self.skip("P") {
            let name = if self.skip("{") {
                self.until("}")
            } else {
                self.bytes(1)
            };
            self.named_class(name, classes::unicode, is_negated)
                .map(Some)
        } else {
            Ok(None)
        }
    }

    fn named_class(
        &self,
        name: Option<&str>,
        look_up: fn(&str) -> Option<AsciiSet>,
        is_negated: bool,
    ) -> Parsed<AsciiSet> {
        let negated = name.and_then(|it| it.strip_prefix('^'));
        let set = negated.or(name).and_then(look_up);
        let mut set = set.ok_or(TopicPatternError::ClassRange)?;
        if self.group.ignores_case {
            set = classes::in_both_cases(set);
        }
        Ok(if is_negated == negated.is_some() {
            set
        } else {
            !set
        })
    }

    /// After a backslash. Returns a code point.
    fn escaped_character(&mut self) -> Parsed<u32> {
        let octal = self.rest.bytes().take(3);
        let octal_count = octal.take_while(|it| matches!(it, b'0'..=b'7')).count();
        // One digit other than 0 would be a back reference.
        if octal_count > 1 || self.rest.starts_with('0') {
            return code_point(self.bytes(octal_count), 8);
        }
        match self.next().ok_or(TopicPatternError::TrailingBackslash)? {
            'x' if self.skip("{") => code_point(self.until("}"), 16),
            'x' => code_point(self.bytes(2), 16),
            'a' => Ok(7),
            't' => Ok(9),
            'n' => Ok(10),
            'v' => Ok(11),
            'f' => Ok(12),
            'r' => Ok(13),
            other if other.is_ascii_alphanumeric() => Err(TopicPatternError::Escape),
            other => Ok(other.into()),
        }
    }

    fn next(&mut self) -> Option<char> {
        let next = self.rest.chars().next()?;
        self.bytes(next.len_utf8()).map(|_| next)
    }

    fn bytes(&mut self, count: usize) -> Option<&'a str> {
        let (taken, rest) = self.rest.split_at_checked(count)?;
        self.rest = rest;
        Some(taken)
    }

    fn skip(&mut self, prefix: &str) -> bool {
        self.rest.starts_with(prefix) && self.bytes(prefix.len()).is_some()
    }

    /// Reads `end` too, but does not return it.
    fn until(&mut self, end: &str) -> Option<&'a str> {
        let (taken, rest) = self.rest.split_once(end)?;
        self.rest = rest;
        Some(taken)
    }

    fn run(&mut self, belongs: impl Fn(char) -> bool) -> &'a str {
        let count = self.rest.len() - self.rest.trim_start_matches(belongs).len();
        self.bytes(count).unwrap_or_default()
    }
}

fn code_point(digits: Option<&str>, radix: u32) -> Parsed<u32> {
    let unsigned = digits.filter(|it| !it.starts_with('+'));
    let code = unsigned.and_then(|it| u32::from_str_radix(it, radix).ok());
    let code = code.filter(|&it| it <= char::MAX.into());
    code.ok_or(TopicPatternError::Escape)
}

fn check(holds: bool, error: TopicPatternError) -> Parsed<()> {
    if holds { Ok(()) } else { Err(error) }
}
