//! The values of a program, their order, and the interface through which jaq uses them.

use std::cmp::Ordering;
use std::fmt;
use std::rc::Rc;

use bytes::Bytes;
use jaq_core::box_iter::{BoxIter, box_once};
use jaq_core::path::Opt;
use jaq_core::val::Range;
use jaq_core::{ValT, ValX};

use super::error::{Outcome, described, fail, unsupported};
use super::number::Number;
use super::{json, paths};

pub(super) type Members = indexmap::IndexMap<Bytes, Value, foldhash::fast::RandomState>;

const NO_UPDATES: &str = "assignments are translated to calls, so jaq updates nothing itself";

#[derive(Clone, Debug, Default)]
pub(super) enum Value {
    #[default]
    Null,
    Boolean(bool),
    Number(Number),
    /// It need not be valid UTF-8, so that a program can pass on or compare any key or header.
    String(Bytes),
    Array(Rc<Vec<Value>>),
    Object(Rc<Members>),
}

impl Value {
    pub(super) fn object<const LENGTH: usize>(members: [(&'static str, Value); LENGTH]) -> Value {
        let members = members.map(|(name, value)| (Bytes::from(name), value));
        Members::from_iter(members).into()
    }

    pub(super) fn type_name(&self) -> &'static str {
        match self {
            Value::Null => "null",
            Value::Boolean(_) => "boolean",
            Value::Number(_) => "number",
            Value::String(_) => "string",
            Value::Array(_) => "array",
            Value::Object(_) => "object",
        }
    }

    pub(super) fn as_f64(&self) -> Option<f64> {
        match self {
            Value::Number(number) => Some(number.to_f64()),
            _ => None,
        }
    }

    /// Returns a string as it is, and any other value as JSON.
    pub(super) fn into_text(self) -> Bytes {
        match self {
            Value::String(bytes) => bytes,
            other => json::to_text(&other),
        }
    }

    /// The place of the type in the order of values, in which `false` and `true` have one each.
    pub(super) fn rank(&self) -> u8 {
        match self {
            Value::Null => 0,
            Value::Boolean(it) => 1 + u8::from(*it),
            Value::Number(_) => 3,
            Value::String(_) => 4,
            Value::Array(_) => 5,
            Value::Object(_) => 6,
        }
    }

    /// This is not a total order, because NaN is less than itself.
    pub(super) fn compare(&self, other: &Value) -> Ordering {
        fn first_difference<'a>(pairs: impl Iterator<Item = (&'a Value, &'a Value)>) -> Ordering {
            let mut orders = pairs.map(|(left, right)| left.compare(right));
            orders.find(|it| it.is_ne()).unwrap_or(Ordering::Equal)
        }
        match (self, other) {
            (Value::Number(left), Value::Number(right)) => left.compare(right),
            (Value::String(left), Value::String(right)) => left.cmp(right),
            (Value::Array(left), Value::Array(right)) => {
                first_difference(left.iter().zip(right.iter())).then(left.len().cmp(&right.len()))
            }
            (Value::Object(left), Value::Object(right)) => {
                let names = sorted_names(left);
                names.cmp(&sorted_names(right)).then_with(|| {
                    first_difference(names.iter().map(|it| (&left[*it], &right[*it])))
                })
            }
            _ => self.rank().cmp(&other.rank()),
        }
    }
}

pub(super) fn sorted_names(members: &Members) -> Vec<&Bytes> {
    let mut names = Vec::from_iter(members.keys());
    names.sort_unstable();
    names
}

/// jq would replace the invalid bytes of a string, and so damage the data.
pub(super) fn utf8(bytes: &[u8]) -> Outcome<&str> {
    str::from_utf8(bytes)
        .or_else(|_| unsupported("a string is not valid UTF-8: use the format bytes"))
}

impl ValT for Value {
    fn from_num(text: &str) -> Outcome {
        Number::parse(text).map_or_else(|| fail("Invalid numeric literal"), |it| Ok(it.into()))
    }

    fn from_map<I: IntoIterator<Item = (Value, Value)>>(members: I) -> Outcome {
        let members = members.into_iter().map(|(name, value)| match name {
            Value::String(name) => Ok((name, value)),
            other => fail(format_args!(
                "Cannot use {} as object key",
                described(&other)
            )),
        });
        members.collect::<Outcome<Members>>().map(Value::from)
    }

    fn key_values(self) -> BoxIter<'static, Outcome<(Value, Value)>> {
        match self {
            Value::Array(items) => {
                Box::new((0..items.len()).map(move |it| Ok((it.into(), items[it].clone()))))
            }
            Value::Object(members) => {
                let members = Rc::unwrap_or_clone(members).into_iter();
                Box::new(members.map(|(name, value)| Ok((Value::String(name), value))))
            }
            other => box_once(fail(format_args!(
                "Cannot iterate over {}",
                described(&other)
            ))),
        }
    }

    fn values(self) -> BoxIter<'static, Outcome> {
        match self {
            Value::Array(items) => Box::new((0..items.len()).map(move |it| Ok(items[it].clone()))),
            other => Box::new(other.key_values().map(|it| Ok(it?.1))),
        }
    }

    fn index(self, key: &Value) -> Outcome {
        paths::get(&self, key)
    }

    fn range(self, range: Range<&Value>) -> Outcome {
        paths::get(&self, &(range.start.cloned()..range.end.cloned()).into())
    }

    fn map_values<'a, I>(self, _: Opt, _: impl Fn(Value) -> I) -> ValX<'a, Value> {
        unreachable!("{NO_UPDATES}")
    }

    fn map_index<'a, I>(self, _: &Value, _: Opt, _: impl Fn(Value) -> I) -> ValX<'a, Value> {
        unreachable!("{NO_UPDATES}")
    }

    fn map_range<'a, I>(self, _: Range<&Value>, _: Opt, _: impl Fn(Value) -> I) -> ValX<'a, Value> {
        unreachable!("{NO_UPDATES}")
    }

    fn as_bool(&self) -> bool {
        !matches!(self, Value::Null | Value::Boolean(false))
    }

    fn into_string(self) -> Value {
        Value::String(self.into_text())
    }
}

impl PartialEq for Value {
    fn eq(&self, other: &Value) -> bool {
        match (self, other) {
            (Value::String(left), Value::String(right)) => left == right,
            (Value::Array(left), Value::Array(right)) => Rc::ptr_eq(left, right) || left == right,
            (Value::Object(left), Value::Object(right)) => Rc::ptr_eq(left, right) || left == right,
            _ => self.compare(other).is_eq(),
        }
    }
}

impl PartialOrd for Value {
    fn partial_cmp(&self, other: &Value) -> Option<Ordering> {
        Some(self.compare(other))
    }
}

impl fmt::Display for Value {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.write_str(&String::from_utf8_lossy(&json::to_text(self)))
    }
}

macro_rules! conversions {
    ($($from:ty => $convert:expr,)*) => {$(
        impl From<$from> for Value {
            fn from(from: $from) -> Value {
                let convert: fn($from) -> Value = $convert;
                convert(from)
            }
        }
    )*};
}

conversions! {
    bool => Value::Boolean,
    Number => Value::Number,
    f64 => |it| Number::Float(it).into(),
    i64 => |it| Number::Integer(it).into(),
    isize => |it| (it as i64).into(),
    usize => |it| (it as f64).into(),
    String => |it| Value::String(it.into()),
    &str => |it| it.to_owned().into(),
    Vec<Value> => |it| Value::Array(it.into()),
    Members => |it| Value::Object(it.into()),
    Range<Value> => |it| Value::object([("start", it.start.unwrap_or_default()), ("end", it.end.unwrap_or_default())]),
}

impl FromIterator<Value> for Value {
    fn from_iter<I: IntoIterator<Item = Value>>(items: I) -> Value {
        Vec::from_iter(items).into()
    }
}
