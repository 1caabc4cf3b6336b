//! The functions of numbers. As in jq, the last digit of a function such as `sin` depends on the library that computes it.

use super::table::{Function, function};
use crate::jq::error::{Outcome, fail, wrong_type};
use crate::jq::value::Value;

macro_rules! of_one_number {
    ($($name:literal => $calculate:expr,)*) => {
        [$(function!($name, |value| {
            let calculate: fn(f64) -> f64 = $calculate;
            Ok(calculate(number(&value)?).into())
        })),*]
    };
}

pub(super) fn functions() -> Vec<Function> {
    let plain = of_one_number! {
        "acos" => f64::acos,
        "acosh" => libm::acosh,
        "asin" => f64::asin,
        "asinh" => libm::asinh,
        "atan" => f64::atan,
        "atanh" => libm::atanh,
        "cbrt" => f64::cbrt,
        "cos" => f64::cos,
        "cosh" => f64::cosh,
        "erf" => libm::erf,
        "erfc" => libm::erfc,
        "exp" => f64::exp,
        "exp10" => |it| 10_f64.powf(it),
        "exp2" => f64::exp2,
        "expm1" => f64::exp_m1,
        "fabs" => f64::abs,
        "gamma" => libm::lgamma,
        "j0" => libm::j0,
        "j1" => libm::j1,
        "lgamma" => libm::lgamma,
        "log" => f64::ln,
        "log10" => f64::log10,
        "log1p" => f64::ln_1p,
        "log2" => f64::log2,
        "logb" => |it| if it.is_finite() && it != 0.0 { libm::ilogb(it).into() } else { it.abs().ln() },
        "nearbyint" => f64::round_ties_even,
        "rint" => f64::round_ties_even,
        "significand" => |it| 2.0 * libm::frexp(it).0,
        "sin" => f64::sin,
        "sinh" => f64::sinh,
        "sqrt" => f64::sqrt,
        "tan" => f64::tan,
        "tanh" => f64::tanh,
        "tgamma" => libm::tgamma,
        "trunc" => f64::trunc,
        "y0" => libm::y0,
        "y1" => libm::y1,
    };
    let others = [
        function!("nan", |_| Ok(f64::NAN.into())),
        function!("infinite", |_| Ok(f64::INFINITY.into())),
        function!("isnan", |value| Ok(value
            .as_f64()
            .is_some_and(f64::is_nan)
            .into())),
        function!("isinfinite", |value| Ok(value
            .as_f64()
            .is_some_and(f64::is_infinite)
            .into())),
        function!("isnormal", |value| Ok(value
            .as_f64()
            .is_some_and(f64::is_normal)
            .into())),
        function!("floor", |value| rounded(&value, f64::floor)),
        function!("ceil", |value| rounded(&value, f64::ceil)),
        function!("round", |value| rounded(&value, f64::round)),
        function!("frexp", |value| Ok(pair(libm::frexp(number(&value)?)))),
        function!("modf", |value| Ok(pair(libm::modf(number(&value)?)))),
        function!("lgamma_r", |value| Ok(pair(libm::lgamma_r(number(
            &value
        )?)))),
        function!("_fma", |_, a, b, c| Ok(number(&a)?
            .mul_add(number(&b)?, number(&c)?)
            .into())),
        function!("_calculate", |_, name, a, b| of_two_numbers(
            &name.into_text(),
            number(&a)?,
            number(&b)?
        )),
    ];
    plain.into_iter().chain(others).collect()
}

fn number(value: &Value) -> Outcome<f64> {
    value
        .as_f64()
        .map_or_else(|| wrong_type(value, "number required"), Ok)
}

fn rounded(value: &Value, round: fn(f64) -> f64) -> Outcome {
    match value {
        Value::Number(number) => Ok(number.rounded(round).into()),
        _ => number(value).map(Value::from),
    }
}

fn pair((first, second): (f64, impl Into<f64>)) -> Value {
    Value::from_iter([first, second.into()].map(Value::from))
}

fn of_two_numbers(name: &[u8], a: f64, b: f64) -> Outcome {
    Ok(Value::from(match name {
        b"atan2" => a.atan2(b),
        b"copysign" => a.copysign(b),
        b"fdim" => libm::fdim(a, b),
        b"fmax" => a.max(b),
        b"fmin" => a.min(b),
        b"fmod" => a % b,
        b"hypot" => a.hypot(b),
        b"jn" => libm::jn(a as i32, b),
        b"ldexp" => libm::ldexp(a, b as i32),
        b"nextafter" => libm::nextafter(a, b),
        b"pow" => a.powf(b),
        b"remainder" => libm::remainder(a, b),
        b"scalb" if b.trunc() == b => libm::ldexp(a, b as i32),
        b"scalb" => f64::NAN,
        b"yn" => libm::yn(a as i32, b),
        _ => return fail("there is no such function of two numbers"),
    }))
}
