//! Compiles a program and runs it on each record.

use std::io;

use jaq_core::data::JustLut;
use jaq_core::load::{self, Arena, File, Loader};
use jaq_core::{Compiler, Ctx, Filter, Vars};
use jaq_json::Val;
use ottla_job_rules::function::frames::WorkerStart;

use super::builtins;
use super::record::{RecordShape, result_of};
use crate::channel::Channel;

pub(super) type Data = JustLut<Val>;

const NO_MODULES: &str = "a function cannot import modules or data";

pub(crate) fn run(start: &WorkerStart, mut channel: Channel) -> io::Result<()> {
    let program = match compile(&String::from_utf8_lossy(&start.code)) {
        Ok(program) => program,
        Err(reason) => return channel.reject_program(&reason),
    };
    let (env, mut shape) = (
        builtins::set_environment(&start.env),
        RecordShape::new(start),
    );
    while channel.advance()? {
        if let Err(reason) = apply(&program, (&env, &mut shape), &mut channel) {
            channel.fail(&reason);
        }
    }
    Ok(())
}

fn apply(
    program: &Filter<Data>,
    (env, shape): (&Val, &mut RecordShape),
    channel: &mut Channel,
) -> Result<(), String> {
    let record = channel.record().expect("the channel has advanced").clone();
    if let Some(tombstone) = shape.kept.forwarded(&record) {
        return channel.emit(tombstone);
    }
    let input = shape.input((&channel.batch.topic, channel.batch.partition), &record)?;
    let context = Ctx::<Data>::new(&program.lut, Vars::new([env.clone()]));
    for output in program.id.run((context, input.clone())) {
        let output = output.map_err(|it| match it.get_err().map(jaq_core::Error::into_val) {
            Ok(Val::TStr(text)) => String::from_utf8_lossy(&text).into_owned(),
            Ok(other) => other.to_string(),
            Err(_) => "the program has stopped".to_owned(),
        })?;
        channel.emit(shape.kept.marked(result_of((&record, &input), &output)?))?;
    }
    Ok(())
}

/// The error names the line and the column of the first mistake.
fn compile(code: &str) -> Result<Filter<Data>, String> {
    let arena = Arena::default();
    let loader = Loader::new(builtins::definitions());
    let modules = loader
        .load(&arena, File { code, path: () })
        .map_err(|it| load_error(code, &it))?;
    load::import(&modules, |_| Err(String::new())).map_err(|it| load_error(code, &it))?;
    let compiler = Compiler::default()
        .with_funs(builtins::functions())
        .with_global_vars(["$ENV"]);
    compiler.compile(modules).map_err(|errors| {
        let first = errors.iter().flat_map(|it| &it.1).next();
        first.map_or_else(
            || "the program is invalid".to_owned(),
            |(name, what)| {
                let what = match what {
                    jaq_core::compile::Undefined::Filter(arguments) => {
                        format!("the function {name}/{arguments}")
                    }
                    other => format!("the {} {name}", other.as_str()),
                };
                located(code, name, &format!("{what} is not defined"))
            },
        )
    })
}

fn load_error(code: &str, errors: &load::Errors<&str, ()>) -> String {
    let expected = |found: &str, what: &str| located(code, found, &format!("expected {what}"));
    let first = errors.first().and_then(|(_, error)| match error {
        load::Error::Io(all) => all.first().map(|it| located(code, it.0, NO_MODULES)),
        load::Error::Lex(all) => all.first().map(|it| expected(it.1, it.0.as_str())),
        load::Error::Parse(all) => all.first().map(|it| expected(it.1, it.0.as_str())),
    });
    first.unwrap_or_else(|| "the program is invalid".to_owned())
}

/// `part` is a slice of the code. Any other text stands for its end.
fn located(code: &str, part: &str, message: &str) -> String {
    let start = part.as_ptr().addr().wrapping_sub(code.as_ptr().addr());
    let before = code.get(..start).unwrap_or(code);
    let column = before.chars().rev().take_while(|it| *it != '\n').count() + 1;
    format!(
        "line {}, column {column}: {message}",
        before.matches('\n').count() + 1
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outputs(code: &str, input: &str) -> String {
        let (program, input) = (
            compile(code).unwrap(),
            jaq_json::read::parse_single(input.as_bytes()).unwrap(),
        );
        let env = builtins::set_environment(&[("A".to_owned(), "b".to_owned())].into());
        let outputs = program
            .id
            .run((Ctx::<Data>::new(&program.lut, Vars::new([env])), input));
        let outputs = outputs.map(|it| {
            String::from_utf8(super::super::json::to_json(&it.unwrap()).unwrap().to_vec()).unwrap()
        });
        Vec::from_iter(outputs).join(" ")
    }

    #[test]
    fn an_error_names_its_line_and_column() {
        for (code, message) in [
            (
                ".a |\n  selct(.b)",
                "line 2, column 3: the function selct/1 is not defined",
            ),
            (
                "\"ü\" | $x",
                "line 1, column 7: the variable $x is not defined",
            ),
            (".a |", "line 1, column 5: expected term"),
            (
                "select(.a",
                "line 1, column 10: expected closing parenthesis",
            ),
        ] {
            assert_eq!(compile(code).err().as_deref(), Some(message));
        }
    }

    #[test]
    fn a_program_cannot_reach_beyond_its_record() {
        for code in [
            "input",
            "inputs",
            "halt",
            "halt(1)",
            "halt_error",
            r#"import "a" as a; ."#,
            r#"import "a" as $a; ."#,
            r#"include "a"; ."#,
        ] {
            assert!(compile(code).is_err(), "{code}");
        }
        assert_eq!(outputs("env, $ENV", "null"), r#"{"A":"b"} {"A":"b"}"#);
    }

    /// The expected outputs are those of jq 1.6.
    #[test]
    fn the_replaced_functions_behave_as_in_jq() {
        for (code, input, expected) in [
            ("del(.a)", r#"{"a":1,"b":2,"c":3}"#, r#"{"b":2,"c":3}"#),
            ("del(.x.y, .b.c)", r#"{"b":null}"#, r#"{"b":null}"#),
            (
                "del(.[0, 1, 1, -1]), del(.[1:3]), del(.)",
                "[0,1,2,3]",
                "[2] [0,3] null",
            ),
            (
                "del(.. | .card?)",
                r#"[{"card":1,"a":{"card":2}}]"#,
                r#"[{"a":{}}]"#,
            ),
            ("IN(1, 2), IN(.; 3)", "2", "true false"),
            ("INDEX(.id)", r#"[{"id":1}]"#, r#"{"1":{"id":1}}"#),
            (
                "@csv, @tsv",
                r#"[1,"a\"\t",null]"#,
                r#""1,\"a\"\"\t\"," "1\ta\"\\t\t""#,
            ),
            ("6 / 2, 1 / 4, nan", "null", "3 0.25 null"),
        ] {
            assert_eq!(outputs(code, input), expected, "{code}");
        }
    }
}
