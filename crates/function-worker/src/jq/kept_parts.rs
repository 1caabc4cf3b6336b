//! Finds out from the text of a program whether it leaves the key or the value of every record as it is.
//!
//! The broker copies such a part to a target without a subject, with its schema ID. Otherwise it converts the part to JSON
//! in all records, so that the format of the target does not depend on the data. Any syntax that is not listed here
//! counts as a change.

use jaq_core::load;
use jaq_core::load::lex::StrPart;
use jaq_core::load::parse::{BinaryOp, Term};
use jaq_core::ops::Math;
use jaq_core::path::Part;
use ottla_job_rules::function::frames::{FunctionResult, ResultPart, WorkerStart};
use ottla_protocol::extensions::job_definition::PartFormat;

/// These functions return their input or nothing.
const PASSING: [&str; 6] = ["select", "empty", "error", "debug", "stderr", "values"];

pub(super) struct KeptParts {
    /// Whether the key and the value have a schema, and the program may change them.
    may_change: [bool; 2],
}

impl KeptParts {
    pub(super) fn new(start: &WorkerStart) -> KeptParts {
        let code = String::from_utf8_lossy(&start.code);
        let parts = [("key", start.key_format), ("value", start.value_format)];
        KeptParts {
            may_change: parts.map(|(member, format)| {
                format == PartFormat::Schema && !keeps_member(&code, member)
            }),
        }
    }

    pub(super) fn marked(&self, mut result: FunctionResult) -> FunctionResult {
        for (part, may_change) in [&mut result.key, &mut result.value]
            .into_iter()
            .zip(self.may_change)
        {
            if may_change && *part == ResultPart::Unchanged {
                *part = ResultPart::Equal;
            }
        }
        result
    }
}

/// Whether a jq program leaves every key as it is. It only parses the text, but recurses as deeply as that is nested.
pub fn keeps_keys(code: &str) -> bool {
    keeps_member(code, "key")
}

/// `member` is `key` or `value`.
fn keeps_member(code: &str, member: &str) -> bool {
    let term = load::parse(code, |it| it.term());
    term.is_some_and(|it| {
        Analysis {
            member,
            defined: Vec::new(),
        }
        .keeps(&it)
    })
}

struct Analysis<'a> {
    member: &'a str,
    /// The program's own functions, innermost last: the name, the number of arguments, and whether it keeps the member.
    defined: Vec<(&'a str, usize, bool)>,
}

impl<'a> Analysis<'a> {
    /// Whether each output of the term has the same member as its input, or lacks it.
    fn keeps(&mut self, term: &Term<&'a str>) -> bool {
        match term {
            Term::Id | Term::Break(_) => true,
            Term::Label(_, inner) | Term::TryCatch(inner, None) => self.keeps(inner),
            // The input of the handler is the error.
            Term::TryCatch(inner, Some(handler)) => {
                let is_empty =
                    matches!(**handler, Term::Call("empty", _)) && self.own("empty", 0).is_none();
                is_empty && self.keeps(inner)
            }
            Term::IfThenElse(branches, otherwise) => {
                let mut all = branches.iter().map(|it| &it.1).chain(otherwise.as_deref());
                all.all(|it| self.keeps(it))
            }
            Term::Def(definitions, rest) => {
                let outer = self.defined.len();
                for definition in definitions {
                    // While its body is examined, a call of itself or of one of its arguments counts as a change.
                    let place = self.defined.len();
                    self.defined
                        .push((definition.name, definition.args.len(), false));
                    let arguments = definition.args.iter();
                    self.defined
                        .extend(arguments.map(|it| (it.trim_start_matches('$'), 0, false)));
                    self.defined[place].2 = self.keeps(&definition.body);
                    self.defined.truncate(place + 1);
                }
                let keeps = self.keeps(rest);
                self.defined.truncate(outer);
                keeps
            }
            Term::Call(name, arguments) => {
                match (self.own(name, arguments.len()), *name, &arguments[..]) {
                    (Some(keeps), ..) => keeps,
                    (None, "del", [paths]) => self.is_elsewhere(paths),
                    (None, "first" | "last" | "limit", [.., inner]) => self.keeps(inner),
                    (None, ..) => PASSING.contains(name),
                }
            }
            Term::BinOp(left, operator, right) => match operator {
                BinaryOp::Pipe(Some(_)) => self.keeps(right),
                BinaryOp::Pipe(None) | BinaryOp::Comma | BinaryOp::Alt => {
                    self.keeps(left) && self.keeps(right)
                }
                BinaryOp::Math(Math::Add) => {
                    matches!(**right, Term::Obj(_)) && self.keeps(left) && self.keeps(right)
                }
                BinaryOp::Assign
                | BinaryOp::Update
                | BinaryOp::UpdateMath(_)
                | BinaryOp::UpdateAlt => self.is_elsewhere(left),
                _ => false,
            },
            Term::Obj(members) => members.iter().all(|(name, value)| {
                let is_member = |it: &Term<&str>| first_name(it) == Some((self.member, 1));
                literal(name)
                    .is_some_and(|it| it != self.member || value.as_ref().is_none_or(is_member))
            }),
            _ => false,
        }
    }

    fn own(&self, name: &str, arguments: usize) -> Option<bool> {
        let found = self
            .defined
            .iter()
            .rfind(|it| (it.0, it.1) == (name, arguments));
        found.map(|it| it.2)
    }

    /// Whether all paths of the term are inside other members of the record.
    fn is_elsewhere(&self, paths: &Term<&str>) -> bool {
        match paths {
            Term::BinOp(left, BinaryOp::Comma | BinaryOp::Alt, right) => {
                self.is_elsewhere(left) && self.is_elsewhere(right)
            }
            Term::BinOp(left, BinaryOp::Pipe(None), _) | Term::TryCatch(left, None) => {
                self.is_elsewhere(left)
            }
            _ => first_name(paths).is_some_and(|it| it.0 != self.member),
        }
    }
}

/// The first name and the length of a path such as `.headers.a`.
pub(super) fn first_name<'a>(term: &Term<&'a str>) -> Option<(&'a str, usize)> {
    match term {
        Term::Path(start, path) if matches!(**start, Term::Id) => match &path.0.first()?.0 {
            Part::Index(name) => Some((literal(name)?, path.0.len())),
            Part::Range(..) => None,
        },
        _ => None,
    }
}

pub(super) fn literal<'a>(term: &Term<&'a str>) -> Option<&'a str> {
    match term {
        Term::Str(None, parts) => match parts[..] {
            [StrPart::Str(name)] => Some(name),
            _ => None,
        },
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filtering_routing_and_setting_other_parts_keep_the_value() {
        for code in [
            ".",
            "select(.value.total > 100) | debug",
            r#".topic = "orders." + .value.region"#,
            ".key = (.value.id | tostring) | .headers.region //= .value.region | del(.headers.a, .key)",
            r#"if .value.a then .topic = "a" elif .value.b then empty else ., (.topic = "b") end"#,
            ".value.tags[] as $tag | .key = $tag",
            "def big: .value.total > 100; def keep(f): select(f); keep(big)",
            "try select(.value.a | tonumber > 1) catch empty",
            r#"{key: .value.id, value}, {value: .value}, . + {topic: "a"}"#,
            "first(select(.value.tags[] == 1))?",
        ] {
            assert!(keeps_member(code, "value"), "{code}");
        }
        assert!(keeps_member(
            "(.value.a | select(. != null)) |= 1 | del(.value.card)",
            "key"
        ));
    }

    #[test]
    fn anything_else_counts_as_a_change() {
        for code in [
            ".value.email |= ascii_downcase",
            "select(.key) | del(.key, .value.card)",
            "if .key then . else .value = 1 end",
            ".[.key] = 1",
            r#".["\u0076alue"] = 1"#,
            "{value: .value.a}",
            "{(.key): 1}",
            ". + {value: 1}",
            ".value",
            ".value as $value | {$value}",
            "try error({value: 1}) catch .",
            "def select(f): .value |= f; select(1)",
            "def f(empty): empty; f(.value = 1)",
            "def f: .value = 1; def g: f; g",
            "walk(.)",
            "select(",
        ] {
            assert!(!keeps_member(code, "value"), "{code}");
        }
    }
}
