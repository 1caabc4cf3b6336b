//! The functions of arrays and objects.

use std::cmp::Ordering;

use jaq_core::ValT as _;

use super::table::{Function, function};
use crate::jq::error::{Outcome, fail, wrong_type, wrong_types};
use crate::jq::paths::get;
use crate::jq::unions::{Place, place_of};
use crate::jq::value::{Members, Value, sorted_names, utf8};

pub(super) fn functions() -> Vec<Function> {
    vec![
        function!("type", |value| Ok(Value::String(value.type_name().into()))),
        function!("length", |value| length(&value)),
        function!("keys_unsorted", |value| Ok(entries(value)?
            .into_iter()
            .map(|it| it.0)
            .collect())),
        function!("keys", |value| match &value {
            Value::Object(members) => Ok(sorted_names(members)
                .into_iter()
                .cloned()
                .map(Value::String)
                .collect()),
            _ => Ok(entries(value)?.into_iter().map(|it| it.0).collect()),
        }),
        function!("has", |value, key| has(&value, &key).map(Value::from)),
        function!("contains", |value, part| if value.rank() == part.rank() {
            contains(&value, &part).map(Value::from)
        } else {
            wrong_types(&value, &part, "cannot have their containment checked")
        }),
        function!("indices", |value, part| indices(&value, part)),
        function!("to_entries", |value| {
            let entry = |(key, value)| Value::object([("key", key), ("value", value)]);
            Ok(entries(value)?.into_iter().map(entry).collect())
        }),
        function!("from_entries", |value| from_entries(value)),
        function!("reverse", |value| reverse(&value)),
        function!("flatten", |value| flattened(value, (-1.0).into())),
        function!("flatten", |value, depth| if depth < 0.0.into() {
            fail("flatten depth must not be negative")
        } else {
            flattened(value, depth)
        }),
        function!("bsearch", |value, wanted| search(&value, &wanted)),
        function!("_sortable", |value| match value {
            Value::Array(_) => Ok(value),
            _ => wrong_type(&value, "cannot be sorted, as it is not an array"),
        }),
        function!("_sort_by", |value, keys| {
            let (items, keys) = with_keys(&value, &keys, NOT_SORTABLE)?;
            Ok(sorted_positions(keys)
                .into_iter()
                .map(|it| items[it].clone())
                .collect())
        }),
        function!("_group_by", |value, keys| {
            let (items, keys) = with_keys(&value, &keys, NOT_SORTABLE)?;
            let positions = sorted_positions(keys);
            let groups = positions.chunk_by(|left, right| keys[*left] == keys[*right]);
            Ok(groups
                .map(|group| Value::from_iter(group.iter().map(|it| items[*it].clone())))
                .collect())
        }),
        function!("_min_by", |value, keys| extreme(
            &value,
            &keys,
            Ordering::is_lt
        )),
        function!("_max_by", |value, keys| extreme(
            &value,
            &keys,
            Ordering::is_ge
        )),
    ]
}

const NOT_SORTABLE: &str = "cannot be sorted, as they are not both arrays";

/// A stable merge sort. That of the standard library may panic, because the order of values is not total.
pub(super) fn sorted_positions(keys: &[Value]) -> Vec<usize> {
    fn sorted(keys: &[Value], start: usize, end: usize) -> Vec<usize> {
        if end - start < 2 {
            return Vec::from_iter(start..end);
        }
        let middle = start.midpoint(end);
        let mut later = sorted(keys, middle, end).into_iter().peekable();
        let mut merged = Vec::with_capacity(end - start);
        for early in sorted(keys, start, middle) {
            merged.extend(std::iter::from_fn(|| {
                later.next_if(|it| keys[early] > keys[*it])
            }));
            merged.push(early);
        }
        merged.extend(later);
        merged
    }
    sorted(keys, 0, keys.len())
}

fn length(value: &Value) -> Outcome {
    Ok(match value {
        Value::Null => 0_usize.into(),
        Value::Boolean(_) => return wrong_type(value, "has no length"),
        Value::Number(number) => number.magnitude().into(),
        Value::String(bytes) => utf8(bytes)?.chars().count().into(),
        Value::Array(items) => items.len().into(),
        Value::Object(members) => members.len().into(),
    })
}

fn entries(value: Value) -> Outcome<Vec<(Value, Value)>> {
    match value {
        Value::Array(_) | Value::Object(_) => value.key_values().collect(),
        _ => wrong_type(&value, "has no keys"),
    }
}

fn has(value: &Value, key: &Value) -> Outcome<bool> {
    match (value, key) {
        (Value::Null, _) => Ok(false),
        (Value::Object(members), Value::String(name)) => match place_of(members, name)? {
            Place::Inside(_, inner) => has(inner, key),
            Place::Here | Place::OtherType => Ok(members.contains_key(name)),
        },
        (Value::Array(items), Value::Number(index)) => {
            Ok((0.0..items.len() as f64).contains(&index.to_f64().trunc()))
        }
        _ => {
            let (kind, key) = (value.type_name(), key.type_name());
            fail(format_args!("Cannot check whether {kind} has a {key} key"))
        }
    }
}

fn contains(value: &Value, part: &Value) -> Outcome<bool> {
    match (value, part) {
        (Value::String(text), Value::String(part)) => Ok(utf8(text)?.contains(utf8(part)?)),
        (Value::Array(items), Value::Array(parts)) => parts.iter().try_fold(true, |all, part| {
            Ok(all
                && items
                    .iter()
                    .try_fold(false, |any, it| Outcome::Ok(any || contains(it, part)?))?)
        }),
        (Value::Object(members), Value::Object(parts)) => {
            parts.iter().try_fold(true, |all, (name, part)| {
                Ok(all
                    && members
                        .get(name)
                        .map_or(Ok(false), |it| contains(it, part))?)
            })
        }
        _ => Ok(value == part),
    }
}

fn indices(value: &Value, part: Value) -> Outcome {
    match (value, &part) {
        (Value::String(text), Value::String(part)) => {
            let (text, part) = (utf8(text)?, utf8(part)?);
            let starts = text.char_indices().enumerate();
            let found = starts.filter(|(_, at)| !part.is_empty() && text[at.0..].starts_with(part));
            Ok(found.map(|it| it.0.into()).collect())
        }
        (Value::Array(_), Value::Array(_)) => get(value, &part),
        (Value::Array(_), _) => get(value, &vec![part].into()),
        _ => get(value, &part),
    }
}

fn from_entries(entries: Value) -> Outcome {
    entries
        .values()
        .try_fold(Members::default().into(), |object: Value, entry| {
            let entry = entry?;
            let member = |name: &'static str| get(&entry, &Value::String(name.into()));
            let mut key = Value::Null;
            for name in ["key", "Key", "name", "Name"] {
                if !key.as_bool() {
                    key = member(name)?;
                }
            }
            let has_value = has(&entry, &Value::String("value".into()))?;
            object + Value::from_map([(key, member(if has_value { "value" } else { "Value" })?)])?
        })
}

/// jq indexes any value that has a length, so the reverse of null or of an empty string is an empty array.
fn reverse(value: &Value) -> Outcome {
    let length = length(value)?.as_f64().unwrap_or_default();
    let indexes = (0..length.ceil() as usize).map(|it| length - 1.0 - it as f64);
    indexes.map(|it| get(value, &it.into())).collect()
}

fn flattened(value: Value, depth: Value) -> Outcome {
    fn append(to: &mut Vec<Value>, value: Value, depth: &Value) -> Outcome<()> {
        for item in value.values() {
            match item? {
                inner @ Value::Array(_) if *depth != 0.0.into() => {
                    append(to, inner, &(depth.clone() - 1.0.into())?)?;
                }
                other => to.push(other),
            }
        }
        Ok(())
    }
    let mut items = Vec::new();
    append(&mut items, value, &depth)?;
    Ok(items.into())
}

/// Among equal items, the standard library would find another one than jq.
fn search(value: &Value, wanted: &Value) -> Outcome {
    let Value::Array(items) = value else {
        return wrong_type(value, "cannot be searched from");
    };
    let mut range = 0..items.len();
    while !range.is_empty() {
        let middle = range.start.midpoint(range.end);
        match wanted.compare(&items[middle]) {
            Ordering::Less => range.end = middle,
            Ordering::Equal => return Ok(middle.into()),
            Ordering::Greater => range.start = middle + 1,
        }
    }
    Ok((-1.0 - range.start as f64).into())
}

fn extreme(value: &Value, keys: &Value, is_better: fn(Ordering) -> bool) -> Outcome {
    let (items, keys) = with_keys(value, keys, "cannot be iterated over")?;
    let best = (keys.iter().zip(items)).reduce(|best, it| {
        if is_better(it.0.compare(best.0)) {
            it
        } else {
            best
        }
    });
    Ok(best.map(|it| it.1.clone()).unwrap_or_default())
}

fn with_keys<'a>(
    value: &'a Value,
    keys: &'a Value,
    complaint: &str,
) -> Outcome<(&'a [Value], &'a [Value])> {
    match (value, keys) {
        (Value::Array(items), Value::Array(keys)) if items.len() == keys.len() => Ok((items, keys)),
        _ => wrong_types(value, keys, complaint),
    }
}
