//! Expresses the constructs of jq in terms that jaq runs with the same outputs and errors, in the same order.
//!
//! jaq evaluates operands from left to right, and loses the error of one if the next has no output. So each operand that is
//! not a constant is first bound to a variable, in jq's order. Assignments and the steps of loops become calls of the functions
//! in `builtins/control.rs`. The names of these variables and functions cannot be written in a program.

use jaq_core::load::lex::StrPart;
use jaq_core::load::parse::{self, BinaryOp};
use jaq_core::ops::Math;
use jaq_core::path::{Opt, Part, Path};

pub(super) type Term<'s> = parse::Term<&'s str>;
pub(super) type Pattern<'s> = parse::Pattern<&'s str>;
pub(super) type Operator<'s> = BinaryOp<&'s str>;

/// The texts of the numbers from 0, because a term only borrows its texts. They also serve as the names of variables.
pub(super) struct Numerals(Vec<String>);

/// The operands of one construct. An operand uses only variables that it binds itself, so the names can repeat.
struct Operands<'s> {
    numerals: &'s Numerals,
    bound: Vec<Term<'s>>,
}

impl Numerals {
    /// No construct has more parts, and no program more lines, than the code has bytes.
    pub(super) fn for_code(code: &str) -> Numerals {
        Numerals((0..code.len() + 8).map(|it| it.to_string()).collect())
    }

    pub(super) fn get(&self, number: usize) -> &str {
        &self.0[number]
    }

    pub(super) fn binary<'s>(
        &'s self,
        left: Term<'s>,
        operator: Operator<'s>,
        right: Term<'s>,
    ) -> Term<'s> {
        let mut operands = self.operands();
        let term = match operator {
            BinaryOp::Math(_) | BinaryOp::Cmp(_) if !is_constant(&left) => {
                joined(left, operator, operands.add(right))
            }
            // In a path, jaq would keep the paths to null and false if any other is true.
            BinaryOp::Alt => joined(call("!truthy", [left]), operator, right),
            BinaryOp::Update => call("!update", [left, right]),
            BinaryOp::Assign => call("!replace", [left, operands.bind(right)]),
            BinaryOp::UpdateAlt => {
                let new = joined(Term::Id, BinaryOp::Alt, operands.bind(right));
                call("!replace", [left, new])
            }
            BinaryOp::UpdateMath(math) => {
                let new = joined(Term::Id, BinaryOp::Math(math), operands.bind(right));
                call("!replace", [left, new])
            }
            _ => joined(left, operator, right),
        };
        operands.around(term)
    }

    pub(super) fn index<'s>(
        &'s self,
        target: Term<'s>,
        part: Part<Term<'s>>,
        opt: Opt,
    ) -> Term<'s> {
        let mut operands = self.operands();
        let part = match part {
            Part::Index(key) => Part::Index(operands.add(key)),
            Part::Range(start, end) => {
                let start = start.map(|it| operands.add(it));
                Part::Range(start, end.map(|it| operands.add(it)))
            }
        };
        operands.around(step(target, part, opt))
    }

    /// A member without a value takes it from the input.
    pub(super) fn object<'s>(&'s self, members: Vec<(Term<'s>, Option<Term<'s>>)>) -> Term<'s> {
        let mut operands = self.operands();
        let mut objects = Vec::new();
        for (name, value) in members {
            let is_text = is_literal_text(&name);
            let mut inner = self.operands();
            let name = inner.add(name);
            let value =
                value.unwrap_or_else(|| step(Term::Id, Part::Index(name.clone()), Opt::Essential));
            let cannot_fail = is_text && is_constant(&value);
            let object = inner.around(Term::Obj(vec![(name, Some(value))]));
            objects.push(if cannot_fail {
                object
            } else {
                operands.bind(object)
            });
        }
        let sum = objects
            .into_iter()
            .reduce(|sum, it| joined(sum, BinaryOp::Math(Math::Add), it));
        operands.around(sum.unwrap_or(Term::Obj(Vec::new())))
    }

    /// The format applies only to the terms in the string.
    pub(super) fn string<'s>(
        &'s self,
        format: Option<&'s str>,
        parts: Vec<StrPart<&'s str, Term<'s>>>,
    ) -> Term<'s> {
        let mut operands = self.operands();
        let bind = |part| match part {
            StrPart::Term(term) => {
                let text = Term::Str(format, vec![StrPart::Term(term)]);
                StrPart::Term(operands.bind(text))
            }
            literal => literal,
        };
        let mut parts = Vec::from_iter(parts.into_iter().rev().map(bind));
        parts.reverse();
        operands.around(Term::Str(None, parts))
    }

    /// jq takes the last item first, which shows in the text of an error.
    pub(super) fn array_pattern<'s>(&'s self, items: Vec<Pattern<'s>>) -> Pattern<'s> {
        let items = items.into_iter().enumerate().rev();
        Pattern::Obj(
            items
                .map(|(index, it)| (Term::Num(self.get(index)), it))
                .collect(),
        )
    }

    fn operands(&self) -> Operands<'_> {
        Operands {
            numerals: self,
            bound: Vec::new(),
        }
    }
}

impl<'s> Operands<'s> {
    fn add(&mut self, term: Term<'s>) -> Term<'s> {
        if is_constant(&term) {
            term
        } else {
            self.bind(term)
        }
    }

    fn bind(&mut self, term: Term<'s>) -> Term<'s> {
        self.bound.push(term);
        Term::Var(self.numerals.get(self.bound.len() - 1))
    }

    fn around(self, body: Term<'s>) -> Term<'s> {
        self.bound
            .into_iter()
            .enumerate()
            .rfold(body, |body, (index, term)| {
                binding(term, Pattern::Var(self.numerals.get(index)), body)
            })
    }
}

pub(super) fn binding<'s>(source: Term<'s>, pattern: Pattern<'s>, body: Term<'s>) -> Term<'s> {
    let body = match pattern {
        Pattern::Var(_) => body,
        // In jq, the steps of a pattern become part of a path.
        _ => joined(call("!no_path", []), BinaryOp::Pipe(None), body),
    };
    joined(source, BinaryOp::Pipe(Some(pattern)), body)
}

pub(super) fn attempt<'s>(body: Term<'s>, handler: Option<Term<'s>>) -> Term<'s> {
    Term::TryCatch(Box::new(call("!attempt", [body])), handler.map(Box::new))
}

/// jq continues with the last output of a step, or with null. jaq would continue with each.
pub(super) fn reduce<'s>(
    source: Term<'s>,
    pattern: Pattern<'s>,
    [start, step]: [Term<'s>; 2],
) -> Term<'s> {
    let parts = vec![call("!start", [start]), call("!last_or_null", [step])];
    Term::Fold("reduce", Box::new(source), pattern, parts)
}

/// The state is the array of the outputs of the latest step.
pub(super) fn foreach<'s>(
    source: Term<'s>,
    pattern: Pattern<'s>,
    [start, next, extract]: [Term<'s>; 3],
) -> Term<'s> {
    let start = joined(
        call("!start", [start]),
        BinaryOp::Pipe(None),
        Term::Arr(Some(Box::new(Term::Id))),
    );
    let each = step(Term::Id, Part::Range(None, None), Opt::Essential);
    let extract = joined(each, BinaryOp::Pipe(None), extract);
    let parts = vec![start, call("!step", [next]), extract];
    Term::Fold("foreach", Box::new(source), pattern, parts)
}

pub(super) fn joined<'s>(left: Term<'s>, operator: Operator<'s>, right: Term<'s>) -> Term<'s> {
    Term::BinOp(Box::new(left), operator, Box::new(right))
}

pub(super) fn call<'s, const COUNT: usize>(
    name: &'s str,
    arguments: [Term<'s>; COUNT],
) -> Term<'s> {
    Term::Call(name, arguments.into())
}

pub(super) fn text(text: &str) -> Term<'_> {
    Term::Str(None, vec![StrPart::Str(text)])
}

/// The path `.name`.
pub(super) fn member_path(name: &str) -> Term<'_> {
    step(Term::Id, Part::Index(text(name)), Opt::Essential)
}

fn step<'s>(target: Term<'s>, part: Part<Term<'s>>, opt: Opt) -> Term<'s> {
    let (start, mut parts) = match target {
        Term::Path(start, Path(parts)) => (start, parts),
        other => (Box::new(other), Vec::new()),
    };
    parts.push((part, opt));
    Term::Path(start, Path(parts))
}

/// Whether the term always has exactly one output.
fn is_constant(term: &Term<'_>) -> bool {
    match term {
        Term::Id | Term::Num(_) | Term::Var(_) | Term::Arr(None) => true,
        Term::Call("!null" | "!true" | "!false", _) => true,
        Term::Neg(inner) => matches!(**inner, Term::Num(_)),
        _ => is_literal_text(term),
    }
}

fn is_literal_text(term: &Term<'_>) -> bool {
    matches!(term, Term::Str(_, parts) if !parts.iter().any(|it| matches!(it, StrPart::Term(_))))
}
