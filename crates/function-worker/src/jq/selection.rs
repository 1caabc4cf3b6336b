//! Recognizes programs that only select records, and finds the members of the value that they look at.
//!
//! Such a program returns its input unchanged, so the value keeps its bytes and the other members need not be built.
//! Any syntax that is not listed here makes the program get the whole value.

use jaq_core::load::lex::StrPart;
use jaq_core::load::parse::{BinaryOp, Pattern, Term};
use jaq_core::path::Part;

/// Returns `None` if the program may need the whole value.
pub(super) fn selecting_members(program: &Term<&str>) -> Option<Vec<String>> {
    let mut names = Vec::new();
    selection(program, &mut names)?;
    Some(names)
}

fn selection(term: &Term<&str>, names: &mut Vec<String>) -> Option<()> {
    match term {
        Term::Id => Some(()),
        Term::Call("select", arguments) => arguments.iter().try_for_each(|it| condition(it, names)),
        Term::BinOp(left, BinaryOp::Pipe(None), right) => {
            selection(left, names).and_then(|()| selection(right, names))
        }
        _ => None,
    }
}

/// The input of the term is the record. Its outputs contain neither the record nor its whole value.
fn condition(term: &Term<&str>, names: &mut Vec<String>) -> Option<()> {
    match term {
        // A variable is `$ENV`, or an output of another such term.
        Term::Num(_) | Term::Var(_) | Term::Arr(None) => Some(()),
        Term::Call("!truthy", arguments) => condition(arguments.first()?, names),
        Term::Call("!true" | "!false" | "!null" | "env" | "now", arguments) => {
            arguments.is_empty().then_some(())
        }
        Term::Str(None, parts) => parts.iter().try_for_each(|it| match it {
            StrPart::Term(inner) => condition(inner, names),
            StrPart::Str(_) | StrPart::Char(_) => Some(()),
        }),
        // The right side of a pipe sees only the outputs of the left side.
        Term::Neg(inner) | Term::Arr(Some(inner)) | Term::BinOp(inner, BinaryOp::Pipe(None), _) => {
            condition(inner, names)
        }
        Term::BinOp(
            left,
            BinaryOp::Comma
            | BinaryOp::Pipe(Some(Pattern::Var(_)))
            | BinaryOp::Alt
            | BinaryOp::Or
            | BinaryOp::And
            | BinaryOp::Math(_)
            | BinaryOp::Cmp(_),
            right,
        ) => condition(left, names).and_then(|()| condition(right, names)),
        Term::Path(start, path) => {
            let name = |index: usize| literal_name(&path.0.get(index)?.0);
            if !matches!(**start, Term::Id) {
                condition(start, names)?;
            } else if name(0)? == "value" {
                names.push(name(1)?.to_owned());
            }
            // The terms in brackets get the record as their input too.
            path.0.iter().try_for_each(|(part, _)| match part {
                Part::Index(index) => condition(index, names),
                Part::Range(from, to) => from
                    .iter()
                    .chain(to)
                    .try_for_each(|it| condition(it, names)),
            })
        }
        _ => None,
    }
}

fn literal_name<'a>(part: &Part<Term<&'a str>>) -> Option<&'a str> {
    match part {
        Part::Index(Term::Str(None, parts)) => match parts[..] {
            [StrPart::Str(name)] => Some(name),
            _ => None,
        },
        Part::Index(_) | Part::Range(..) => None,
    }
}

#[cfg(test)]
mod tests {
    use crate::jq::{syntax, terms::Numerals};

    fn selecting_members(code: &str) -> Option<Vec<String>> {
        let mut names = super::selecting_members(
            &syntax::parse(code, &Numerals::for_code(code), false).unwrap(),
        )?;
        names.sort();
        Some(names)
    }

    #[test]
    fn a_selection_needs_only_the_members_that_it_names() {
        for (code, expected) in [
            (".", ""),
            (r#"select(.key == "a" and .headers.b != null)"#, ""),
            ("select(.value.a >= 50) | select(.value.b.c)", "a b"),
            (r#"select(.value["a"][.value.b:] | any(. > 1))"#, "a b"),
            (r#"select("\(.value.a)" == $ENV.A // -.value.b?)"#, "a b"),
        ] {
            let names = selecting_members(code).map(|it| it.join(" "));
            assert_eq!(names.as_deref(), Some(expected), "{code}");
        }
    }

    #[test]
    fn any_other_program_gets_the_whole_value() {
        for code in [
            "select(.value.a) | .value.b = 1",
            "select(.value.a) | debug",
            "select(.value | length > 1)",
            "select(. | .value.a)",
            "select([.value][0].a)",
            "select(.value[.key])",
            r#"select(.value."\u0061")"#,
            "select(.value[] == 1)",
            "select(.[].a?)",
            "select(.value.a[length])",
            "select(.value.a as $a | length)",
            "select(.value as $all | $all.a)",
            "select(.value.a == tojson)",
            "select(.value.a | . == 1 | not), {value: .value}",
            r#"select("\(.)" == "")"#,
            "select(@json)",
            "def select(f): .value |= length; select(true)",
        ] {
            assert_eq!(selecting_members(code), None, "{code}");
        }
    }
}
