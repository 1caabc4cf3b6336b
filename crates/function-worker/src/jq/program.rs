//! Compiles a program and runs it on each record.

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::io;

use jaq_core::compile::Undefined;
use jaq_core::data::JustLut;
use jaq_core::load::parse::Def;
use jaq_core::load::{Arena, File, Loader};
use jaq_core::{Compiler, Ctx, Exn, Filter, Vars};
use ottla_job_rules::function::codec::UNKNOWN_KEY;
use ottla_job_rules::function::frames::{
    FunctionResult, RESULTS_BYTES_MAX, ResultPart, WorkerStart,
};

use super::error::take_unsupported;
use super::record::{RecordShape, result_of};
use super::selection::selecting_members;
use super::terms::{Numerals, Term};
use super::tombstones::{for_tombstones, takes_key_from_value};
use super::value::{Members, Value};
use super::{builtins, json, syntax};
use crate::channel::Channel;

pub(super) type Data = JustLut<Value>;

/// jaq takes terms only as definitions, so the program becomes the last definition, and is called by this name.
const PROGRAM_NAME: &str = "__program__";

pub(super) struct Program {
    filter: Filter<Data>,
    env: Value,
    /// The members of the value that the program looks at, if it only selects records.
    value_members: Option<Vec<String>>,
}

pub(crate) fn run(start: &WorkerStart, mut channel: Channel) -> io::Result<()> {
    let code = String::from_utf8_lossy(&start.code);
    let mut program = match Program::compile(&code, &start.env, start.is_stored) {
        Ok(program) => program,
        Err(reason) => return channel.reject_program(&reason),
    };
    if let Some(reason) = &start.key_objection
        && takes_key_from_value(&code)
    {
        return channel.reject_program(reason);
    }
    let mut shape = RecordShape::new(start, program.value_members.take());
    let of_tombstones =
        LazyCell::new(|| Program::derive(&code, &start.env, start.is_stored, for_tombstones));
    while channel.advance()? {
        let has_value = channel.record().is_some_and(|it| it.value.is_some());
        let applied = if has_value || start.runs_on_tombstones {
            apply(&program, &mut shape, &mut channel, false)
        } else if start.previous_format.is_some() {
            delete_state(&mut channel)
        } else if let Ok(program) = &*of_tombstones {
            apply(program, &mut shape, &mut channel, true)
        } else {
            Err(UNKNOWN_KEY.to_owned())
        };
        if let Err(reason) = applied {
            channel.fail(&reason);
        }
    }
    Ok(())
}

/// The key of a stateful function never changes, so a tombstone needs no step of the program.
fn delete_state(channel: &mut Channel) -> Result<(), String> {
    let Some(record) = channel.record().filter(|_| channel.previous().is_some()) else {
        return Ok(());
    };
    channel.emit(FunctionResult {
        topic: None,
        timestamp: record.timestamp,
        key: ResultPart::Unchanged,
        value: ResultPart::Null,
        headers: Some(Vec::new()),
    })
}

fn apply(
    program: &Program,
    shape: &mut RecordShape,
    channel: &mut Channel,
    gives_tombstones: bool,
) -> Result<(), String> {
    let record = channel.record().expect("the channel has advanced").clone();
    let input = shape.input(
        (&channel.batch.topic, channel.batch.partition),
        &record,
        channel.previous().as_ref(),
    )?;
    program.run(input.clone(), |output| {
        // A program that removes the key has left nothing to delete.
        if gives_tombstones && matches!(&output, Value::Object(it) if !it.contains_key(&b"key"[..]))
        {
            return Ok(());
        }
        let mut result = shape.kept.marked(result_of((&record, &input), &output)?);
        if gives_tombstones {
            result.value = ResultPart::Null;
        }
        channel.emit(result)
    })
}

impl Program {
    /// The error names the line and the column of the first mistake.
    pub(super) fn compile(
        code: &str,
        env: &BTreeMap<String, String>,
        is_stored: bool,
    ) -> Result<Program, String> {
        Program::derive(code, env, is_stored, |it| it)
    }

    /// Compiles what `change` makes of the program.
    fn derive(
        code: &str,
        env: &BTreeMap<String, String>,
        is_stored: bool,
        change: fn(Term<'_>) -> Term<'_>,
    ) -> Result<Program, String> {
        let located = |part: &str, message: &str| {
            let (line, column) = syntax::line_and_column(code, part);
            format!("line {line}, column {column}: {message}")
        };
        let (numerals, arena) = (Numerals::for_code(code), Arena::default());
        let body =
            syntax::parse(code, &numerals, is_stored).map_err(|it| located(it.at, &it.message))?;
        let value_members = selecting_members(&body);
        let Ok(Term::Def(mut definitions, _)) =
            syntax::parse(builtins::DEFINITIONS, &numerals, false)
        else {
            unreachable!("the built-in definitions are valid");
        };
        definitions.push(Def {
            name: PROGRAM_NAME,
            args: Vec::new(),
            body: change(body),
        });
        let call = File {
            code: PROGRAM_NAME,
            path: (),
        };
        let modules = Loader::new(definitions).load(&arena, call);
        let compiler = Compiler::default()
            .with_funs(builtins::functions())
            .with_global_vars(["$ENV"]);
        let filter = compiler.compile(modules.expect("a call is a valid program"));
        let filter = filter.map_err(|errors| match errors.iter().flat_map(|it| &it.1).next() {
            Some((name, Undefined::Filter(arguments))) => located(
                name,
                &format!("the function {name}/{arguments} is not defined"),
            ),
            Some((name, what)) => located(
                name,
                &format!("the {} {name} is not defined", what.as_str()),
            ),
            None => "the program is invalid".to_owned(),
        })?;
        let env = env
            .iter()
            .map(|(name, value)| (name.clone().into(), value.as_str().into()));
        Ok(Program {
            filter,
            env: Members::from_iter(env).into(),
            value_members,
        })
    }

    /// After an error, the outputs so far must be discarded.
    pub(super) fn run(
        &self,
        input: Value,
        mut emit: impl FnMut(Value) -> Result<(), String>,
    ) -> Result<(), String> {
        let context = Ctx::<Data>::new(&self.filter.lut, Vars::new([self.env.clone()]));
        let ended =
            (self.filter.id.run((context, input))).try_for_each(|it| emit(it.map_err(reason)?));
        take_unsupported().map_or(ended, Err)
    }
}

fn reason(exception: Exn<'_, Value>) -> String {
    match exception.get_err().map(jaq_core::Error::into_val) {
        Ok(Value::String(text)) => String::from_utf8_lossy(&text).into_owned(),
        Ok(other) => json::beginning(&other, RESULTS_BYTES_MAX),
        Err(_) => "the program has stopped".to_owned(),
    }
}
