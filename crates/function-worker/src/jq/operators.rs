//! The arithmetic operators, for each type of value.

use std::ops::{Add, Div, Mul, Neg, Rem, Sub};
use std::rc::Rc;

use bytes::Bytes;
use jaq_core::ops::Math;

use super::error::{Outcome, fail, wrong_type, wrong_types};
use super::value::{Members, Value, utf8};

impl Add for Value {
    type Output = Outcome;

    fn add(self, other: Value) -> Outcome {
        Ok(match (self, other) {
            (Value::Null, only) | (only, Value::Null) => only,
            (Value::String(left), Value::String(right)) => {
                let mut joined = Vec::from(left);
                joined.extend_from_slice(&right);
                Value::String(joined.into())
            }
            (Value::Array(mut left), Value::Array(right)) => {
                Rc::make_mut(&mut left).extend_from_slice(&right);
                Value::Array(left)
            }
            (Value::Object(mut left), Value::Object(right)) => {
                Rc::make_mut(&mut left).extend(Rc::unwrap_or_clone(right));
                Value::Object(left)
            }
            (left, right) => return calculate(&left, Math::Add, &right, "cannot be added"),
        })
    }
}

impl Sub for Value {
    type Output = Outcome;

    fn sub(self, other: Value) -> Outcome {
        match (&self, &other) {
            (Value::Array(left), Value::Array(right)) => Ok(left
                .iter()
                .filter(|it| !right.contains(it))
                .cloned()
                .collect()),
            _ => calculate(&self, Math::Sub, &other, "cannot be subtracted"),
        }
    }
}

impl Mul for Value {
    type Output = Outcome;

    fn mul(self, other: Value) -> Outcome {
        match (self, other) {
            (Value::String(text), Value::Number(times))
            | (Value::Number(times), Value::String(text)) => repeated(&text, times.to_f64()),
            (Value::Object(mut left), Value::Object(right)) => {
                merge_deeply(&mut left, &right);
                Ok(Value::Object(left))
            }
            (left, right) => calculate(&left, Math::Mul, &right, "cannot be multiplied"),
        }
    }
}

impl Div for Value {
    type Output = Outcome;

    fn div(self, other: Value) -> Outcome {
        match (&self, &other) {
            (Value::String(text), Value::String(separator)) => split(text, separator),
            _ => calculate(&self, Math::Div, &other, "cannot be divided"),
        }
    }
}

impl Rem for Value {
    type Output = Outcome;

    fn rem(self, other: Value) -> Outcome {
        calculate(&self, Math::Rem, &other, "cannot be divided (remainder)")
    }
}

impl Neg for Value {
    type Output = Outcome;

    fn neg(self) -> Outcome {
        match self {
            Value::Number(number) => Ok(number.negated().into()),
            other => wrong_type(&other, "cannot be negated"),
        }
    }
}

fn calculate(left: &Value, operator: Math, right: &Value, complaint: &str) -> Outcome {
    let (Value::Number(first), Value::Number(second)) = (left, right) else {
        return wrong_types(left, right, complaint);
    };
    match first.calculate(operator, second) {
        Some(number) => Ok(number.into()),
        None => wrong_types(
            left,
            right,
            &format!("{complaint} because the divisor is zero"),
        ),
    }
}

fn repeated(text: &[u8], times: f64) -> Outcome {
    if times < 0.0 || times.is_nan() {
        Ok(Value::Null)
    } else if text.len() as f64 * times.trunc() >= f64::from(i32::MAX) {
        fail("Repeat string result too long")
    } else {
        Ok(Value::String(text.repeat(times as usize).into()))
    }
}

fn merge_deeply(into: &mut Rc<Members>, from: &Members) {
    let into = Rc::make_mut(into);
    for (name, new) in from {
        match (into.get_mut(name), new) {
            (Some(Value::Object(old)), Value::Object(new)) => merge_deeply(old, new),
            _ => _ = into.insert(name.clone(), new.clone()),
        }
    }
}

fn split(bytes: &Bytes, separator: &[u8]) -> Outcome {
    let (text, separator) = (utf8(bytes)?, utf8(separator)?);
    // An empty separator also matches at both ends, where jq makes no pieces.
    let keeps_empty = !text.is_empty() && !separator.is_empty();
    let pieces = text
        .split(separator)
        .filter(|it| keeps_empty || !it.is_empty());
    Ok(pieces
        .map(|it| Value::String(bytes.slice_ref(it.as_bytes())))
        .collect())
}
