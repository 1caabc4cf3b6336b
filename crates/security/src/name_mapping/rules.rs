//! The rules: how the list is split, and how a name is mapped, as by Kafka's `SslPrincipalMapper`.
//!
//! ```text
//! list        = [rule] *("," [rule])        with spaces around rules
//! rule        = "DEFAULT" | "RULE:" pattern "/" replacement "/" ["L" | "U"]
//! ```
//!
//! A slash in a pattern or a replacement follows a backslash. The first rule whose pattern matches the
//! whole name counts; then each match in the name is replaced.

use super::java_regex::{Case, Substitution, TooSlow, WholePattern};

/// The rules of `ssl.principal.mapping.rules`.
#[derive(Clone, Debug)]
pub struct NameMapping {
    rules: Vec<Rule>,
}

/// Names stay as they are.
impl Default for NameMapping {
    fn default() -> Self {
        NameMapping {
            rules: vec![Rule::Default],
        }
    }
}

#[derive(Clone, Debug)]
enum Rule {
    /// The distinguished name itself.
    Default,
    Replace(Box<Replace>),
}

#[derive(Clone, Debug)]
struct Replace {
    whole: WholePattern,
    substitution: Substitution,
    case: Case,
}

/// A rule that cannot be used.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("invalid rule `{rule}`: {reason}")]
pub struct RulesError {
    pub rule: String,
    pub reason: String,
}

/// Why a distinguished name has no principal. The client is rejected.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum MappingError {
    #[error("no rule in ssl.principal.mapping.rules matches `{0}`")]
    NoRule(String),
    #[error("a rule in ssl.principal.mapping.rules takes too long to evaluate for `{0}`")]
    TooSlow(String),
}

impl NameMapping {
    pub fn parse(rules: &str) -> Result<NameMapping, RulesError> {
        let mut rest = rules;
        let mut parsed = Vec::new();
        loop {
            rest = rest.trim_start();
            let (rule, after) = read_rule(rest)?;
            parsed.extend(rule);
            let after = after.trim_start();
            match after.strip_prefix(',') {
                Some(next) => rest = next,
                None if after.is_empty() => return Ok(NameMapping { rules: parsed }),
                None => return Err(error(rest, "expected a comma after the rule")),
            }
        }
    }

    /// The name of the principal of the client with this distinguished name.
    pub fn map(&self, distinguished_name: &str) -> Result<String, MappingError> {
        for rule in &self.rules {
            let mapped = match rule {
                Rule::Default => Some(distinguished_name.to_owned()),
                Rule::Replace(replace) => replace
                    .apply(distinguished_name)
                    .map_err(|_| MappingError::TooSlow(distinguished_name.to_owned()))?,
            };
            if let Some(name) = mapped {
                return Ok(name);
            }
        }
        Err(MappingError::NoRule(distinguished_name.to_owned()))
    }
}

pub(super) fn error(rule: &str, reason: impl ToString) -> RulesError {
    RulesError {
        rule: rule.to_owned(),
        reason: reason.to_string(),
    }
}

/// Reads one rule, which may be empty, and returns the text after it.
fn read_rule(text: &str) -> Result<(Option<Rule>, &str), RulesError> {
    if text.is_empty() || text.starts_with(',') {
        return Ok((None, text));
    }
    if let Some(rest) = text.strip_prefix("DEFAULT") {
        return Ok((Some(Rule::Default), rest));
    }
    let parts = text.strip_prefix("RULE:").and_then(|rest| {
        let (pattern, rest) = split_at_slash(rest)?;
        let (replacement, rest) = split_at_slash(rest)?;
        Some((pattern, replacement, rest))
    });
    let Some((pattern, replacement, rest)) = parts else {
        let form =
            "a rule must be DEFAULT or RULE:pattern/replacement/, optionally followed by L or U";
        return Err(error(text, form));
    };
    let (case, rest) = Case::read(rest);
    let replace = Replace::new(pattern, replacement, case)
        .map_err(|reason| error(&format!("RULE:{pattern}/{replacement}/"), reason))?;
    Ok((Some(Rule::Replace(Box::new(replace))), rest))
}

/// Splits at the first slash that does not follow a backslash.
fn split_at_slash(text: &str) -> Option<(&str, &str)> {
    let mut escaped = false;
    let slash = text.find(|character| {
        let found = character == '/' && !escaped;
        escaped = character == '\\' && !escaped;
        found
    })?;
    let (before, after) = text.split_at_checked(slash)?;
    Some((before, after.strip_prefix('/')?))
}

impl Replace {
    fn new(pattern: &str, replacement: &str, case: Case) -> Result<Replace, String> {
        Ok(Replace {
            substitution: Substitution::new(pattern, replacement)?,
            whole: WholePattern::new(pattern)?,
            case,
        })
    }

    fn apply(&self, name: &str) -> Result<Option<String>, TooSlow> {
        if !self.whole.matches(name)? {
            return Ok(None);
        }
        Ok(Some(self.case.apply(self.substitution.apply(name, true)?)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_mapped_as_by_kafkas_ssl_principal_mapper() {
        let control = |text: &str| text.replace('␊', "\n").replace('␍', "\r");
        let mut differences = Vec::new();
        for line in include_str!("../../tests/data/name-mapping.tsv").lines() {
            let columns: Vec<String> = line.split('\t').map(control).collect();
            let [rules, name, expected] = columns.as_slice() else {
                panic!("{line}");
            };
            let answer = match NameMapping::parse(rules) {
                Err(error) => format!("invalid rules: {error}"),
                Ok(mapping) => match mapping.map(name) {
                    Ok(name) => format!("={name}"),
                    Err(MappingError::NoRule(_)) => "no rule".to_owned(),
                    Err(error) => error.to_string(),
                },
            };
            let same = match expected.as_str() {
                "invalid rules" => answer.starts_with("invalid rules"),
                // Kafka starts with such rules, and rejects each client that they fit. Some of them would
                // work if Kafka did not lose its way among several `$` without a group.
                "invalid replacement" => {
                    answer.starts_with("invalid rules") || answer.contains('$')
                }
                expected => answer == expected,
            };
            if !same {
                differences.push(format!("{line}\n    {answer}"));
            }
        }
        assert!(differences.is_empty(), "{}", differences.join("\n"));
    }

    #[test]
    fn a_slow_rule_refuses_a_name_and_does_not_hang() {
        let mapping = NameMapping::parse(r"RULE:(a+)+\1b/$1/,DEFAULT").unwrap();
        let name = "a".repeat(200);
        assert_eq!(mapping.map(&name), Err(MappingError::TooSlow(name)));
    }
}
