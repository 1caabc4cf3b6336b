//! Derives the program that a tombstone passes through, so that it deletes what the program has made of its key.
//!
//! | a step that | for a tombstone |
//! |---|---|
//! | does not use the value, or only tests whether there is one | runs |
//! | changes the value | is left out |
//! | filters by the value | is left out, and the results get no headers |
//! | chooses the topic by the value | chooses all targets, and the results get no headers |
//! | sets a header from the value | removes that header |
//! | sets the key from a header | fails if the tombstone lacks that header |
//! | sets the key from the value, or has any form that is not listed here | fails |
//!
//! The terms are those of [`super::terms`], where the variables of operands have names without `$`.

use std::cell::RefCell;
use std::collections::BTreeSet;

use jaq_core::load::lex::StrPart;
use jaq_core::load::parse::BinaryOp;
use jaq_core::ops::{Cmp, Math};
use jaq_core::path::Part;
use ottla_job_rules::function::codec::{ALL_TARGETS, UNKNOWN_KEY};

use super::kept_parts::{first_name, literal};
use super::terms::{Numerals, Pattern, Term, binding, call, joined, member_path, text};

/// The parts of a record on which an expression depends, with a bit for each.
type Parts = u8;
const KEY: Parts = 1;
const VALUE: Parts = 2;

#[derive(Default)]
struct Derivation<'s> {
    /// The tombstone may reach a target that has never had its key.
    may_stray: bool,
    /// The step is in a branch that the value chooses.
    is_guess: bool,
    failing_steps: usize,
    /// The paths of single headers that [`Derivation::parts`] has met.
    headers_read: RefCell<Vec<Term<'s>>>,
    /// The members of the record that were set from its value.
    from_value: BTreeSet<&'s str>,
    /// A pattern has no name, and stands for all variables.
    variables: Vec<(Option<&'s str>, Parts)>,
    /// The program's own functions, innermost last: the name, the number of arguments, the body and what that uses.
    functions: Vec<(&'s str, usize, Term<'s>, Parts)>,
}

pub(super) fn for_tombstones(program: Term<'_>) -> Term<'_> {
    let mut derivation = Derivation::default();
    let derived = derivation.step(&program);
    if !derivation.may_stray && !derivation.from_value.contains("topic") {
        return derived;
    }
    let without_headers = call("del", [member_path("headers")]);
    joined(derived, BinaryOp::Pipe(None), without_headers)
}

/// Whether a jq program sets the key from the value.
pub(super) fn takes_key_from_value(code: &str) -> bool {
    let (numerals, mut derivation) = (Numerals::for_code(code), Derivation::default());
    if let Ok(program) = super::syntax::parse(code, &numerals, true) {
        derivation.step(&program);
    }
    derivation.from_value.contains("key")
}

impl<'s> Derivation<'s> {
    /// The input and the outputs of the term are records.
    fn step(&mut self, term: &Term<'s>) -> Term<'s> {
        match term {
            Term::Id => Term::Id,
            Term::Var(name) if !name.starts_with('$') => term.clone(),
            Term::BinOp(source, BinaryOp::Pipe(Some(pattern)), body) => {
                self.bound((source, pattern), body)
            }
            Term::BinOp(
                left,
                operator @ (BinaryOp::Pipe(None)
                | BinaryOp::Comma
                | BinaryOp::Math(Math::Add | Math::Mul)),
                right,
            ) => joined(self.step(left), operator.clone(), self.step(right)),
            Term::Obj(members) => self.object(members),
            Term::IfThenElse(branches, otherwise) => self.branches(branches, otherwise.as_deref()),
            Term::TryCatch(body, handler)
                if matches!(handler.as_deref(), None | Some(Term::Call("empty", _))) =>
            {
                let (before, body) = (self.failing_steps, self.step(body));
                if self.failing_steps > before {
                    return body;
                }
                Term::TryCatch(Box::new(body), None)
            }
            Term::Def(definitions, rest) => {
                let outer = self.functions.len();
                for it in definitions {
                    let parts = self.parts(&it.body, true);
                    self.functions
                        .push((it.name, it.args.len(), it.body.clone(), parts));
                }
                let rest = self.step(rest);
                self.functions.truncate(outer);
                Term::Def(definitions.clone(), Box::new(rest))
            }
            Term::Call(name, arguments) => self.called(term, name, arguments),
            _ => self.failure(),
        }
    }

    fn called(&mut self, term: &Term<'s>, name: &str, arguments: &[Term<'s>]) -> Term<'s> {
        match (self.function(name, arguments.len()), name, arguments) {
            (Some(index), _, []) => {
                // Without the function itself, a recursion ends as a call that is not known.
                let hidden = self.functions.split_off(index);
                let body = self.step(&hidden[0].2);
                self.functions.extend(hidden);
                body
            }
            (None, "select", [condition]) => call("select", [self.may_hold(condition)]),
            (None, "!update", [path, change]) => {
                let parts = self.parts(change, false);
                self.assignment(term, path, parts)
            }
            (None, "!attempt", [body]) => call("!attempt", [self.step(body)]),
            (None, "del", [paths]) => call("del", [outside_value(paths)]),
            (None, "debug" | "stderr" | "values", _) => Term::Id,
            (None, "error", _) if self.is_guess => call("empty", []),
            (None, "empty" | "error" | "walk", _) => term.clone(),
            _ => self.failure(),
        }
    }

    /// If a variable has a part of the value, it is not bound. A step that still needs it then does not compile.
    fn bound(&mut self, (source, pattern): (&Term<'s>, &Pattern<'s>), body: &Term<'s>) -> Term<'s> {
        let parts = self.parts(source, true);
        let name = match (pattern, body) {
            (_, Term::Call("!replace", arguments)) => {
                let is_null = matches!(source, Term::Call("!null", _));
                if is_null && first_name(&arguments[0]) == Some(("key", 1)) {
                    return call("del", [member_path("key")]);
                }
                let source = self.requiring_headers(member_of(&arguments[0]), source);
                let term = binding(source, pattern.clone(), body.clone());
                return self.assignment(&term, &arguments[0], parts);
            }
            (Pattern::Var(name), _) if !name.starts_with('$') => {
                return binding(self.step(source), pattern.clone(), self.step(body));
            }
            (Pattern::Var(name), _) => Some(*name),
            _ => None,
        };
        self.variables.push((name, parts));
        let body = match body {
            Term::BinOp(guard, _, rest) if matches!(**guard, Term::Call("!no_path", _)) => {
                self.step(rest)
            }
            _ => self.step(body),
        };
        self.variables.pop();
        if parts & VALUE == 0 {
            binding(source.clone(), pattern.clone(), body)
        } else {
            body
        }
    }

    /// `parts` are those on which the new content depends.
    fn assignment(&mut self, term: &Term<'s>, path: &Term<'s>, parts: Parts) -> Term<'s> {
        let member = member_of(path);
        if self.is_known(member, parts | self.parts(path, true)) {
            return term.clone();
        }
        self.from_value.extend(member);
        match member {
            Some("value" | "timestamp") => Term::Id,
            Some("topic") => call("!replace", [member_path("topic"), text(ALL_TARGETS)]),
            Some("headers") => call("del", [path.clone()]),
            _ => self.failure(),
        }
    }

    fn object(&mut self, members: &[(Term<'s>, Option<Term<'s>>)]) -> Term<'s> {
        let [(name, Some(content))] = members else {
            return self.failure();
        };
        let member = literal(name);
        let is_copy = member.is_some_and(|it| first_name(content) == Some((it, 1)));
        let content = if is_copy || self.is_known(member, self.parts(content, true)) {
            self.requiring_headers(member, content)
        } else {
            self.from_value.extend(member);
            match member {
                Some("topic") => text(ALL_TARGETS),
                Some("value" | "timestamp" | "headers") => call("!null", []),
                _ => self.failure(),
            }
        };
        Term::Obj(vec![(name.clone(), Some(content))])
    }

    /// The new content of a member. For the key, it fails unless the tombstone has each header that it uses.
    fn requiring_headers(&self, member: Option<&str>, content: &Term<'s>) -> Term<'s> {
        self.headers_read.take();
        if member == Some("key") {
            self.parts(content, true);
        }
        let headers = self.headers_read.take().into_iter();
        headers.fold(content.clone(), |content, header| {
            let is_missing = joined(header, BinaryOp::Cmp(Cmp::Eq), call("!null", []));
            let failure = call("error", [text(UNKNOWN_KEY)]);
            Term::IfThenElse(vec![(is_missing, failure)], Some(Box::new(content)))
        })
    }

    /// Whether a tombstone has all that is needed to set this member from these parts.
    fn is_known(&self, member: Option<&str>, parts: Parts) -> bool {
        member != Some("value") && parts & VALUE == 0 && !(self.is_guess && member == Some("key"))
    }

    /// If the value chooses the branch, a tombstone takes all of them.
    fn branches(
        &mut self,
        branches: &[(Term<'s>, Term<'s>)],
        otherwise: Option<&Term<'s>>,
    ) -> Term<'s> {
        let [(condition, then), rest @ ..] = branches else {
            return otherwise.map_or(Term::Id, |it| self.step(it));
        };
        let (parts, was_guess) = (self.parts(condition, true), self.is_guess);
        if parts == KEY | VALUE {
            return self.failure();
        }
        self.is_guess |= parts == VALUE;
        self.may_stray |= parts == VALUE;
        let (then, rest) = (self.step(then), self.branches(rest, otherwise));
        self.is_guess = was_guess;
        if parts == VALUE {
            joined(then, BinaryOp::Comma, rest)
        } else {
            Term::IfThenElse(vec![(condition.clone(), then)], Some(Box::new(rest)))
        }
    }

    /// A condition that is true if this one is true for some value.
    fn may_hold(&mut self, condition: &Term<'s>) -> Term<'s> {
        match (self.parts(condition, true), condition) {
            (0 | KEY, _) => condition.clone(),
            (_, Term::BinOp(left, operator @ (BinaryOp::And | BinaryOp::Or), right)) => {
                joined(self.may_hold(left), operator.clone(), self.may_hold(right))
            }
            (VALUE, _) if first_name(condition) == Some(("value", 1)) => condition.clone(),
            (VALUE, _) => {
                self.may_stray = true;
                call("!true", [])
            }
            _ => self.failure(),
        }
    }

    fn failure(&mut self) -> Term<'s> {
        self.failing_steps += 1;
        call("error", [text(UNKNOWN_KEY)])
    }

    fn function(&self, name: &str, arguments: usize) -> Option<usize> {
        self.functions
            .iter()
            .rposition(|it| (it.0, it.1) == (name, arguments))
    }

    /// What the outputs of an expression depend on, apart from an input that is not the record.
    fn parts(&self, term: &Term<'s>, has_record: bool) -> Parts {
        let of = |it: &Term<'s>| self.parts(it, has_record);
        let of_input = |parts: Parts| if has_record { parts } else { 0 };
        match term {
            Term::Id | Term::Recurse => of_input(KEY | VALUE),
            Term::Num(_) | Term::Break(_) | Term::Arr(None) => 0,
            Term::Var(name) if *name == "$ENV" || !name.starts_with('$') => 0,
            Term::Var(name) => {
                let named = self
                    .variables
                    .iter()
                    .filter(|it| it.0.is_none_or(|it| it == *name));
                union(named.map(|it| it.1))
            }
            Term::Path(start, path) => {
                let indexes = path.0.iter().flat_map(|(part, _)| match part {
                    Part::Index(index) => [Some(index), None],
                    Part::Range(from, to) => [from.as_ref(), to.as_ref()],
                });
                let of_start = match first_name(term) {
                    Some(("key", _)) => of_input(KEY),
                    Some((name, _)) if name == "value" || self.from_value.contains(name) => {
                        of_input(VALUE)
                    }
                    Some(("source", _)) if reads_message_type(&path.0) => of_input(VALUE),
                    Some(("headers", 2)) if has_record => {
                        self.headers_read.borrow_mut().push(term.clone());
                        0
                    }
                    Some(_) => 0,
                    None => of(start),
                };
                of_start | union(indexes.flatten().map(of))
            }
            Term::BinOp(left, BinaryOp::Cmp(Cmp::Eq | Cmp::Ne), right)
                if first_name(left) == Some(("value", 1))
                    && matches!(**right, Term::Call("!null", _)) =>
            {
                0
            }
            Term::BinOp(left, BinaryOp::Pipe(None), right) => of(left) | self.parts(right, false),
            Term::BinOp(left, _, right) => of(left) | of(right),
            Term::Neg(inner) | Term::Arr(Some(inner)) | Term::Label(_, inner) => of(inner),
            Term::TryCatch(body, handler) => {
                of(body) | union(handler.iter().map(|it| self.parts(it, false)))
            }
            Term::Str(_, pieces) => union(pieces.iter().map(|it| match it {
                StrPart::Term(inner) => of(inner),
                StrPart::Str(_) | StrPart::Char(_) => 0,
            })),
            Term::Obj(members) => union(
                members
                    .iter()
                    .map(|it| of(&it.0) | union(it.1.iter().map(of))),
            ),
            Term::IfThenElse(branches, otherwise) => {
                union(branches.iter().map(|it| of(&it.0) | of(&it.1)))
                    | of(otherwise.as_deref().unwrap_or(&Term::Id))
            }
            Term::Fold(_, source, _, steps) => of(source) | union(steps.iter().map(of)),
            Term::Def(definitions, rest) => {
                union(definitions.iter().map(|it| of(&it.body))) | of(rest)
            }
            Term::Call(name, arguments) => {
                let own = match (self.function(name, arguments.len()), *name, &arguments[..]) {
                    (Some(index), ..) => self.functions[index].3,
                    (None, "any" | "all", [source, test]) => {
                        return of(source) | self.parts(test, false);
                    }
                    (None, "!true" | "!false" | "!null" | "!truthy" | "!attempt", _)
                    | (None, "env" | "now" | "empty", [])
                    | (None, "first" | "last" | "isempty" | "error", [_]) => 0,
                    (None, ..) => KEY | VALUE,
                };
                of_input(own) | union(arguments.iter().map(of))
            }
        }
    }
}

/// Whether the path is `.source.value_message`, which a tombstone lacks.
fn reads_message_type<Optional>(path: &[(Part<Term<'_>>, Optional)]) -> bool {
    matches!(path.get(1), Some((Part::Index(name), _)) if literal(name) == Some("value_message"))
}

fn union(all: impl Iterator<Item = Parts>) -> Parts {
    all.fold(0, |all, it| all | it)
}

/// The member of the record that all these paths lead into.
fn member_of<'s>(paths: &Term<'s>) -> Option<&'s str> {
    match paths {
        Term::BinOp(left, BinaryOp::Comma | BinaryOp::Alt, right) => {
            member_of(left).filter(|it| member_of(right) == Some(*it))
        }
        Term::BinOp(inner, BinaryOp::Pipe(None), _)
        | Term::BinOp(_, BinaryOp::Pipe(Some(_)), inner)
        | Term::TryCatch(inner, None) => member_of(inner),
        Term::Call("!attempt" | "!truthy", arguments) => member_of(arguments.first()?),
        Term::Path(start, _) => first_name(paths)
            .map(|it| it.0)
            .or_else(|| member_of(start)),
        _ => None,
    }
}

fn outside_value<'s>(paths: &Term<'s>) -> Term<'s> {
    match paths {
        Term::BinOp(left, BinaryOp::Comma, right) => {
            joined(outside_value(left), BinaryOp::Comma, outside_value(right))
        }
        _ if member_of(paths) == Some("value") => call("empty", []),
        _ => paths.clone(),
    }
}
