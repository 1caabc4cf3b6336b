//! Parses a filter expression. It accepts the spellings of JSONPath and of jq.
//!
//! ```text
//! any       = all { ("or" | "||") all }
//! all       = term { ("and" | "&&") term }
//! term      = ("not" | "!") term | ( ["select"] "(" any ")" | condition ) { "|" "not" }
//! condition = path [ operator operand | ["|"] function ( "(" operand ")" | operand ) ]
//! path      = ( "$" | "@key" | "@value" | "@headers" | … | name ) { step } | step { step }
//! step      = ".name" | ."name" | ["name"] | "[0]" | "[]" | "[*]" | ".*", each perhaps followed by "?"
//! operand   = a JSON string, number, true, false or null | 'text' | a word
//! ```

use std::str::FromStr;
use std::sync::atomic::AtomicU8;

use ottla_schema::RecordPart;

use super::columns::RecordColumns;
use super::expression::{
    Comparison, Condition, FilterExpression, FilterNode, PathRoot, PathStep, Scalar,
};
use super::instant::instant_of;
use crate::json::{split_value, string_of};

const STEPS_MAX: usize = 32;
/// Of conditions, negations and parentheses together. It also bounds the recursion.
const TERMS_MAX: usize = 64;
const COLUMNS_MAX: usize = 8;
const QUOTED_CHARACTERS_MAX: usize = 40;

const ROOTS: [(&str, PathRoot); 9] = [
    ("@key", PathRoot::Part(RecordPart::Key)),
    ("@value", PathRoot::Part(RecordPart::Value)),
    ("@key_message", PathRoot::Message(RecordPart::Key)),
    ("@value_message", PathRoot::Message(RecordPart::Value)),
    ("@headers", PathRoot::Headers),
    ("@topic", PathRoot::Topic),
    ("@partition", PathRoot::Partition),
    ("@offset", PathRoot::Offset),
    ("@timestamp", PathRoot::Timestamp),
];

/// An operator stands before those that it begins with.
const OPERATORS: [(&str, Comparison); 7] = [
    ("==", Comparison::Equal),
    ("!=", Comparison::NotEqual),
    ("<=", Comparison::LessOrEqual),
    (">=", Comparison::GreaterOrEqual),
    ("=", Comparison::Equal),
    ("<", Comparison::Less),
    (">", Comparison::Greater),
];

const FUNCTIONS: [(&str, Comparison); 3] = [
    ("contains", Comparison::Contains),
    ("startswith", Comparison::StartsWith),
    ("endswith", Comparison::EndsWith),
];

impl FromStr for FilterExpression {
    type Err = String;

    fn from_str(text: &str) -> Result<FilterExpression, String> {
        FilterExpression::parse(text, false)
    }
}

impl FilterExpression {
    /// A filter that `is_new` is also refused if it is probably a mistake. One that is stored has to keep working.
    pub fn parse(text: &str, is_new: bool) -> Result<FilterExpression, String> {
        let mut parser = FilterParser {
            rest: text,
            terms: 0,
            is_new,
        };
        let node = parser.any()?;
        if parser.rest.trim().is_empty() {
            Ok(FilterExpression(node))
        } else {
            Err(parser.error("expected a comparison such as ==, or \"and\" or \"or\"; text with spaces needs quotes"))
        }
    }
}

impl FromStr for RecordColumns {
    type Err = String;

    fn from_str(text: &str) -> Result<RecordColumns, String> {
        let (mut parser, mut paths) = (
            FilterParser {
                rest: text,
                terms: 0,
                is_new: true,
            },
            Vec::new(),
        );
        while !parser.rest.trim().is_empty() {
            let start = parser.rest;
            if paths.len() == COLUMNS_MAX {
                return Err(parser.error(&format!("there can be at most {COLUMNS_MAX} columns")));
            }
            let path = parser.condition()?;
            if path.test.is_some() || !(parser.take(",") || parser.rest.trim().is_empty()) {
                parser.rest = start;
                return Err(
                    parser.error("expected paths such as .customer.name, separated by commas")
                );
            }
            paths.push(path);
        }
        Ok(RecordColumns(paths))
    }
}

struct FilterParser<'a> {
    rest: &'a str,
    terms: usize,
    is_new: bool,
}

impl<'a> FilterParser<'a> {
    fn any(&mut self) -> Result<FilterNode, String> {
        let mut nodes = vec![self.all()?];
        while self.take("||") || self.take_word("or") {
            nodes.push(self.all()?);
        }
        Ok(FilterNode::Any(nodes))
    }

    fn all(&mut self) -> Result<FilterNode, String> {
        let mut nodes = vec![self.term()?];
        while self.take("&&") || self.take_word("and") {
            nodes.push(self.term()?);
        }
        Ok(FilterNode::All(nodes))
    }

    fn term(&mut self) -> Result<FilterNode, String> {
        self.terms += 1;
        if self.terms > TERMS_MAX {
            return Err(self.error(&format!("a filter can have at most {TERMS_MAX} conditions")));
        }
        if self.take("!") || self.take_word("not") {
            return Ok(FilterNode::Not(Box::new(self.term()?)));
        }
        let node = if self.take("(") || self.attempt(|it| it.take_word("select") && it.take("(")) {
            let node = self.any()?;
            self.expect(")")?;
            node
        } else {
            FilterNode::Condition(self.condition()?)
        };
        let mut is_negated = false;
        while self.attempt(|it| it.take("|") && it.take_word("not")) {
            is_negated = !is_negated;
        }
        Ok(if is_negated {
            FilterNode::Not(Box::new(node))
        } else {
            node
        })
    }

    fn condition(&mut self) -> Result<Condition, String> {
        self.rest = self.rest.trim_start();
        let start = self.rest;
        let (root, steps) = self.path()?;
        let text = start[..start.len() - self.rest.len()].to_owned();
        let mut test = None;
        if let Some((_, comparison)) = OPERATORS.into_iter().find(|it| self.take(it.0)) {
            let before = self.rest;
            let mut operand = self.operand()?;
            if let (PathRoot::Timestamp, Scalar::Text(text)) = (root, &operand)
                && let Some(time) = instant_of(text)
            {
                operand = Scalar::Number(time.timestamp_millis().to_string().into());
            }
            let needs_number = matches!(
                root,
                PathRoot::Partition | PathRoot::Offset | PathRoot::Timestamp
            );
            if needs_number && !matches!(operand, Scalar::Number(_)) {
                self.rest = before;
                let or_time = if root == PathRoot::Timestamp {
                    ", or a time such as 2026-11-23T10:00:00Z"
                } else {
                    ""
                };
                return Err(self.error(&format!(
                    "{text} can be compared only with a number{or_time}"
                )));
            }
            let word = before[..before.len() - self.rest.len()].trim();
            let is_grouped = word.starts_with(|it: char| it.is_ascii_digit())
                && word.contains(',')
                && word
                    .chars()
                    .all(|it| it.is_ascii_digit() || ",.".contains(it));
            if is_grouped && self.is_new {
                self.rest = before;
                return Err(
                    self.error("a number cannot have a comma; if you mean text, put it in quotes")
                );
            }
            test = Some((comparison, operand));
        } else if let Some((_, function)) = FUNCTIONS.into_iter().find(|(name, _)| {
            self.take_word(name) || self.attempt(|it| it.take("|") && it.take_word(name))
        }) {
            let has_parentheses = self.take("(");
            test = Some((function, self.operand()?));
            if has_parentheses {
                self.expect(")")?;
            }
        }
        Ok(Condition {
            text,
            root,
            steps,
            test,
            history: AtomicU8::new(0),
        })
    }

    fn path(&mut self) -> Result<(PathRoot, Vec<PathStep>), String> {
        let (mut root, mut steps) = (PathRoot::Part(RecordPart::Value), Vec::new());
        if self.rest.starts_with('@') {
            let found = ROOTS.into_iter().find(|it| self.take_word(it.0));
            let names = ROOTS.map(|it| it.0).join(", ");
            root = found
                .ok_or_else(|| self.error(&format!("expected one of {names}")))?
                .1;
        } else if let Some(rest) = self.rest.strip_prefix('$') {
            self.rest = rest;
        } else if let Some(rest) = self
            .rest
            .strip_prefix('.')
            .filter(|it| it.is_empty() || it.starts_with([' ', '=', '!', '<', '>', '|', ')']))
        {
            // In jq, a dot alone is the whole value.
            self.rest = rest;
        } else if !self.rest.starts_with(['.', '[']) {
            let name = self
                .name()
                .ok_or_else(|| self.error("expected a path such as .customer.name"))?;
            steps.push(PathStep::Member(name.to_owned()));
        }
        while self.rest.starts_with(['.', '[']) {
            let before = self.rest;
            let step = self.step().filter(|_| steps.len() < STEPS_MAX);
            steps.push(step.ok_or_else(|| {
                self.rest = before;
                self.error(&format!(
                    "expected .name, [\"name\"], [0] or [], at most {STEPS_MAX} times"
                ))
            })?);
            self.rest = self.rest.strip_prefix('?').unwrap_or(self.rest);
        }
        Ok((root, steps))
    }

    fn step(&mut self) -> Option<PathStep> {
        if let Some(rest) = self.rest.strip_prefix('.') {
            self.rest = rest;
            if let Some(rest) = rest.strip_prefix('*') {
                self.rest = rest;
                return Some(PathStep::Each);
            }
            if !rest.starts_with('[') {
                let name = self.quoted().or_else(|| self.name().map(str::to_owned));
                return name.map(PathStep::Member);
            }
        }
        self.rest = self.rest.strip_prefix('[')?.trim_start();
        let step = if self.rest.starts_with(']') || self.take("*") {
            PathStep::Each
        } else if let Some(name) = self.quoted() {
            PathStep::Member(name)
        } else {
            PathStep::Item(self.name()?.parse().ok()?)
        };
        self.take("]").then_some(step)
    }

    fn operand(&mut self) -> Result<Scalar<'static>, String> {
        self.rest = self.rest.trim_start();
        if self.rest.starts_with(['"', '\'']) {
            let text = self.quoted().map(|it| Scalar::Text(it.into()));
            return text.ok_or_else(|| {
                self.error("the string has no closing quote, or has an invalid escape")
            });
        }
        let end = self
            .rest
            .find(|it: char| it.is_whitespace() || "()|&<>=!".contains(it));
        let (word, rest) = self.rest.split_at(end.unwrap_or(self.rest.len()));
        if word.is_empty() || word.starts_with(['.', '$', '@', '[', '{', '“', '‘']) {
            return Err(
                self.error("expected a string in straight quotes, a number, true, false or null")
            );
        }
        self.rest = rest;
        Ok(match word {
            "null" => Scalar::Null,
            "true" | "false" => Scalar::Boolean(word == "true"),
            _ if word.parse::<serde_json::Number>().is_ok() => {
                Scalar::Number(word.to_owned().into())
            }
            _ => Scalar::Text(word.to_owned().into()),
        })
    }

    fn quoted(&mut self) -> Option<String> {
        let (text, rest) = if let Some(inner) = self.rest.strip_prefix('\'') {
            inner
                .split_once('\'')
                .map(|(text, rest)| (text.into(), rest))?
        } else {
            let (json, rest) = split_value(self.rest).filter(|_| self.rest.starts_with('"'))?;
            (string_of(json)?, rest)
        };
        self.rest = rest;
        Some(text.into_owned())
    }

    fn name(&mut self) -> Option<&'a str> {
        let (name, rest) = self.rest.split_at(
            self.rest
                .find(|it| !is_in_name(it))
                .unwrap_or(self.rest.len()),
        );
        self.rest = rest;
        (!name.is_empty()).then_some(name)
    }

    /// Consumes nothing unless the whole attempt succeeds.
    fn attempt(&mut self, parse: impl FnOnce(&mut Self) -> bool) -> bool {
        let before = self.rest;
        let has_succeeded = parse(self);
        if !has_succeeded {
            self.rest = before;
        }
        has_succeeded
    }

    fn take(&mut self, symbol: &str) -> bool {
        let rest = self.rest.trim_start().strip_prefix(symbol);
        rest.inspect(|it| self.rest = it).is_some()
    }

    /// In any letter case.
    fn take_word(&mut self, word: &str) -> bool {
        let split = self.rest.trim_start().split_at_checked(word.len());
        let found = split
            .filter(|(own, rest)| own.eq_ignore_ascii_case(word) && !rest.starts_with(is_in_name));
        found.inspect(|(_, rest)| self.rest = rest).is_some()
    }

    fn expect(&mut self, symbol: &str) -> Result<(), String> {
        if self.take(symbol) {
            Ok(())
        } else {
            Err(self.error(&format!("expected {symbol}")))
        }
    }

    fn error(&self, why: &str) -> String {
        match String::from_iter(self.rest.trim().chars().take(QUOTED_CHARACTERS_MAX)) {
            rest if rest.is_empty() => format!("the filter is invalid at its end: {why}"),
            rest if rest.contains('"') => format!("the filter is invalid at '{rest}': {why}"),
            rest => format!("the filter is invalid at \"{rest}\": {why}"),
        }
    }
}

fn is_in_name(character: char) -> bool {
    character.is_alphanumeric() || "_-$@#:/".contains(character)
}
