//! Collects the built-in functions.

use jaq_core::native::Fun;

use super::{collections, control, math, regex, strings, time};
use crate::jq::program::Data;

/// It is a program of the form `def ...; def ...; .`.
pub(in crate::jq) const DEFINITIONS: &str = include_str!("definitions.jq");

pub(super) type Function = Fun<Data>;

/// Makes a function that has one output from a Rust function of its input and its arguments, each of which is a value.
macro_rules! function {
    ($name:expr, |$input:pat_param $(, $argument:ident)*| $body:expr) => {{
        const COUNT: usize = <[&str]>::len(&[$(stringify!($argument)),*]);
        fn run($input: Value, [$($argument),*]: [Value; COUNT]) -> Outcome {
            $body
        }
        let native = jaq_core::Native::<crate::jq::program::Data>::new(|(mut context, input)| {
            let mut arguments: [Value; COUNT] = std::array::from_fn(|_| context.pop_var());
            arguments.reverse();
            jaq_core::native::bome(run(input, arguments))
        });
        ($name, jaq_core::native::v(COUNT), native)
    }};
}
pub(super) use function;

pub(in crate::jq) fn functions() -> impl Iterator<Item = Function> {
    let from_jaq = jaq_core::funs().filter_map(|(name, arguments, native)| {
        let name = match name {
            "path" | "first" => name,
            "last" => "_last",
            "limit" => "_limit",
            "skip" => "_skip",
            "range" => "_range",
            _ => return None,
        };
        Some((name, arguments, native))
    });
    let own = [
        control::functions(),
        collections::functions(),
        strings::functions(),
        math::functions(),
        regex::functions(),
        time::functions(),
    ];
    from_jaq.chain(own.into_iter().flatten())
}
