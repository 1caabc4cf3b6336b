//! The functions that work with streams and paths: errors, assignments, and the steps of loops.

use std::rc::Rc;

use jaq_core::box_iter::{box_once, then};
use jaq_core::native::{bome, v};
use jaq_core::{Bind, Cv, Exn, Native, ValT as _, ValX, ValXs};

use super::collections::sorted_positions;
use super::table::{Function, function};
use crate::jq::error::{Error, Outcome, fail, unsupported};
use crate::jq::paths;
use crate::jq::program::Data;
use crate::jq::value::Value;
use crate::log::log;

/// How jaq begins the error for a term that is used as a path, but is none.
const NOT_A_PATH: &str = "invalid path expression with input ";

/// Makes a function that transforms the outputs of its argument, both when they are values and when they are paths.
macro_rules! stream_function {
    ($name:expr, $of_values:expr, $of_paths:expr) => {{
        let native = Native::<Data>::new(|(mut context, input)| {
            let (argument, context) = context.pop_fun();
            $of_values(argument.run((context, input)))
        });
        let native = native.with_paths(|(mut context, input)| {
            let (argument, context) = context.pop_fun();
            $of_paths(argument.paths((context, input)))
        });
        ($name, filters(1), native)
    }};
}

pub(super) fn functions() -> Vec<Function> {
    let empty = Native::<Data>::new(|_| Box::new(std::iter::empty()));
    let error = Native::<Data>::new(|call| bome(Err(Error::new(call.1))));
    let (name, arguments, get_path) = function!("getpath", |value, path| paths::get_path(
        &value,
        steps(&path)?
    ));
    let get_path = get_path.with_paths(|(mut context, (value, before))| {
        let path = context.pop_var();
        let found = steps(&path).and_then(|it| {
            Ok((
                paths::get_path(&value, it)?,
                before.extend(it.iter().cloned()),
            ))
        });
        box_once(found.map_err(Exn::from))
    });
    vec![
        (name, arguments, get_path),
        (
            "empty",
            v(0),
            empty.with_paths(|_| Box::new(std::iter::empty())),
        ),
        (
            "error",
            v(0),
            error.with_paths(|call| box_once(Err(Error::new(call.1.0).into()))),
        ),
        function!("!null", |_| Ok(Value::Null)),
        function!("!true", |_| Ok(true.into())),
        function!("!false", |_| Ok(false.into())),
        function!("!no_path", |value| Ok(value)),
        function!("_no_path", |value| Ok(value)),
        stream_function!("!attempt", attempt, attempt),
        stream_function!("!truthy", |it| truthy(it, |it: &Value| it), |it| truthy(
            it,
            |it: &(Value, _)| &it.0
        )),
        ("!start", filters(1), Native::new(|call| start(call))),
        (
            "!last_or_null",
            filters(1),
            Native::new(|call| box_once(last_or_null(call))),
        ),
        (
            "!step",
            filters(1),
            Native::new(|call| box_once(step(call))),
        ),
        (
            "!replace",
            filters(2),
            Native::new(|call| box_once(replace(call))),
        ),
        (
            "!update",
            filters(2),
            Native::new(|call| box_once(update(call))),
        ),
        function!("_setpath", |value, path, new| paths::replace(
            value,
            steps(&path)?,
            |_| Ok(new)
        )),
        function!("delpaths", |value, all| match &all {
            Value::Array(all) => delete(value, all),
            _ => fail("Paths must be specified as an array"),
        }),
        function!("_count", |count| match count {
            Value::Number(_) => Ok(count),
            _ => unsupported("the first argument of limit, skip and nth must be a number"),
        }),
        function!("_log", |_, text| {
            log(&text.into_text());
            Ok(Value::Null)
        }),
    ]
}

fn filters(count: usize) -> Box<[Bind]> {
    vec![Bind::Fun(()); count].into()
}

fn steps(path: &Value) -> Outcome<&[Value]> {
    match path {
        Value::Array(steps) => Ok(steps),
        _ => fail("Path must be specified as an array"),
    }
}

fn truthy<'a, T: 'a>(outputs: ValXs<'a, T, Value>, value: fn(&T) -> &Value) -> ValXs<'a, T, Value> {
    Box::new(outputs.filter(move |it| it.as_ref().map_or(true, |it| value(it).as_bool())))
}

/// The body of `try`. jq catches a `break` there, and notices an invalid path only later.
fn attempt<'a, T: 'a>(outputs: ValXs<'a, T, Value>) -> ValXs<'a, T, Value> {
    Box::new(outputs.map(|output| {
        output.or_else(|exception| match exception.get_err().map(Error::into_val) {
            Ok(Value::String(text)) if text.starts_with(NOT_A_PATH.as_bytes()) => {
                Ok(unsupported(String::from_utf8_lossy(&text))?)
            }
            Ok(other) => Err(Error::new(other).into()),
            Err(_) => Ok(unsupported(
                "break cannot leave try or ?: move the label inside it",
            )?),
        })
    }))
}

/// jq loses the input of a loop after the first start value.
fn start<'a>((mut context, input): Cv<'a, Data>) -> ValXs<'a, Value> {
    let (start, context) = context.pop_fun();
    let mut outputs = start.run((context, input));
    match (outputs.next(), outputs.next()) {
        (None, _) => Box::new(std::iter::empty()),
        (Some(first), second) => then(first, |first| match second {
            None => box_once(Ok(first)),
            Some(_) => bome(unsupported(
                "reduce and foreach cannot have several start values",
            )),
        }),
    }
}

fn last_or_null<'a>((mut context, input): Cv<'a, Data>) -> ValX<'a, Value> {
    let (step, context) = context.pop_fun();
    step.run((context, input)).try_fold(Value::Null, |_, it| it)
}

/// Turns the outputs of one step of `foreach` into those of the next.
fn step<'a>((mut context, previous): Cv<'a, Data>) -> ValX<'a, Value> {
    let (step, context) = context.pop_fun();
    let Value::Array(previous) = previous else {
        unreachable!("the state of foreach is an array");
    };
    let state = Rc::unwrap_or_clone(previous).pop().unwrap_or_default();
    let mut outputs = Vec::new();
    for output in step.run((context, state)) {
        if output.is_err() && !outputs.is_empty() {
            unsupported::<()>(
                "a step of foreach cannot fail or break after it has given an output",
            )?;
        }
        outputs.push(output?);
    }
    Ok(outputs.into())
}

/// Returns the paths up to the first error. They refer to the value before any change.
fn paths_of<'a>((mut context, input): Cv<'a, Data>) -> Vec<ValX<'a, Vec<Value>, Value>> {
    let (parts, context) = context.pop_fun();
    let mut paths = Vec::new();
    for found in parts.paths((context, (input, Default::default()))) {
        paths.push(found.map(|(_, reversed)| {
            let mut path = Vec::from_iter(reversed.iter().cloned());
            path.reverse();
            path
        }));
        if paths.last().is_some_and(Result::is_err) {
            break;
        }
    }
    paths
}

/// For `=`, `+=` and the like, whose change always has an output.
fn replace<'a>((mut context, mut value): Cv<'a, Data>) -> ValX<'a, Value> {
    let (change, inner) = context.pop_fun();
    for path in paths_of((context, value.clone())) {
        value = paths::replace(value, &path?, |old| {
            change
                .run((inner.clone(), old))
                .next()
                .expect("the change has an output")
        })?;
    }
    Ok(value)
}

/// For `|=`. It takes the first output of the change, and finally deletes the parts for which there was none.
fn update<'a>((mut context, mut value): Cv<'a, Data>) -> ValX<'a, Value> {
    let (change, inner) = context.pop_fun();
    let mut deleted = Vec::new();
    for path in paths_of((context, value.clone())) {
        let path = path?;
        let new = change
            .run((inner.clone(), paths::get_path(&value, &path)?))
            .next();
        match new.transpose()? {
            Some(new) => value = paths::replace(value, &path, |_| Ok::<_, Error>(new))?,
            None => deleted.push(path.into()),
        }
    }
    Ok(delete(value, &deleted)?)
}

fn delete(value: Value, all: &[Value]) -> Outcome {
    let sorted = sorted_positions(all).into_iter().map(|it| match &all[it] {
        Value::Array(steps) => Ok(&steps[..]),
        other => fail(format_args!(
            "Path must be specified as array, not {}",
            other.type_name()
        )),
    });
    paths::delete(value, &sorted.collect::<Outcome<Vec<_>>>()?)
}
