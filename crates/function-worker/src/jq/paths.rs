//! Reads, replaces and deletes the parts of a value. A step of a path is a name, an index, or a slice `{start, end}`.

use std::ops::Range;
use std::rc::Rc;

use super::error::{Error, Outcome, described, fail};
use super::unions::{Place, place_of};
use super::value::{Members, Value, utf8};

/// jq's limit for the index that an assignment adds to an array.
const INDEX_MAX: i64 = (i32::MAX >> 2) as i64;

pub(super) fn get(value: &Value, key: &Value) -> Outcome {
    Ok(match (value, key) {
        (Value::Object(members), Value::String(name)) => match place_of(members, name)? {
            Place::Inside(_, inner) => get(inner, key)?,
            Place::OtherType => Value::Null,
            Place::Here => members.get(name).cloned().unwrap_or_default(),
        },
        (Value::Array(items), Value::Number(index)) => {
            let item = position(index.to_f64(), items.len()).and_then(|it| items.get(it));
            item.cloned().unwrap_or_default()
        }
        (Value::Array(items), Value::Object(slice)) => {
            items[bounds(slice, items.len())?].to_vec().into()
        }
        (Value::String(bytes), Value::Object(slice)) => {
            let text = utf8(bytes)?;
            let range = bounds(slice, text.chars().count())?;
            let offset = |index| text.char_indices().nth(index).map_or(text.len(), |it| it.0);
            Value::String(if text.is_ascii() {
                bytes.slice(range)
            } else {
                bytes.slice(offset(range.start)..offset(range.end))
            })
        }
        (Value::Array(_), Value::Array(wanted)) if wanted.is_empty() => Vec::new().into(),
        (Value::Array(items), Value::Array(wanted)) => {
            let windows = items.windows(wanted.len()).enumerate();
            windows
                .filter(|it| it.1 == **wanted)
                .map(|it| it.0.into())
                .collect()
        }
        (Value::Null, Value::String(_) | Value::Number(_) | Value::Object(_)) => Value::Null,
        _ => {
            let (kind, key) = (value.type_name(), described(key));
            return fail(format_args!("Cannot index {kind} with {key}"));
        }
    })
}

pub(super) fn get_path(value: &Value, path: &[Value]) -> Outcome {
    path.iter().try_fold(value.clone(), |it, key| get(&it, key))
}

/// Replaces the part at the path, and creates what leads to it. Nothing is copied unless it is shared.
pub(super) fn replace<E: From<Error>>(
    mut value: Value,
    path: &[Value],
    change: impl FnOnce(Value) -> Result<Value, E>,
) -> Result<Value, E> {
    let Some((key, rest)) = path.split_first() else {
        return change(value);
    };
    let old = get(&value, key)?;
    if let (Value::Null, Value::Object(members), Value::String(name)) = (&old, &value, key)
        && let Place::OtherType = place_of(members, name)?
    {
        return Ok(value);
    }
    if matches!(key, Value::String(_) | Value::Number(_)) && !matches!(old, Value::Null) {
        value = set(value, key, Value::Null)?;
    }
    Ok(set(value, key, replace(old, rest, change)?)?)
}

fn set(value: Value, key: &Value, new: Value) -> Outcome {
    match (value, key) {
        (Value::Null, Value::String(_)) => set(Members::default().into(), key, new),
        (Value::Null, Value::Number(_) | Value::Object(_)) => set(Vec::new().into(), key, new),
        (Value::Object(mut members), Value::String(name)) => {
            let (name, new) = match place_of(&members, name)? {
                Place::Inside(name, inner) => (name.clone(), set(inner.clone(), key, new)?),
                Place::OtherType => return Ok(Value::Object(members)),
                Place::Here => (name.clone(), new),
            };
            Rc::make_mut(&mut members).insert(name, new);
            Ok(Value::Object(members))
        }
        (Value::Array(mut array), Value::Number(index)) => {
            let (items, index) = (Rc::make_mut(&mut array), index.to_f64());
            let index = match position(index, items.len()) {
                _ if index.is_nan() => return fail("Cannot set array element at NaN index"),
                _ if index as i64 > INDEX_MAX => return fail("Array index too large"),
                None => return fail("Out of bounds negative array index"),
                Some(index) => index,
            };
            items.resize(items.len().max(index + 1), Value::Null);
            items[index] = new;
            Ok(Value::Array(array))
        }
        (Value::Array(mut items), Value::Object(slice)) => {
            let range = bounds(slice, items.len())?;
            let Value::Array(new) = new else {
                return fail("A slice of an array can only be assigned another array");
            };
            Rc::make_mut(&mut items).splice(range, new.iter().cloned());
            Ok(Value::Array(items))
        }
        (Value::String(_), Value::Object(_)) => fail("Cannot update string slices"),
        (other, _) => {
            let (key, kind) = (key.type_name(), other.type_name());
            fail(format_args!("Cannot update field at {key} index of {kind}"))
        }
    }
}

/// The paths must be sorted. All indexes refer to the arrays as they were before.
pub(super) fn delete(mut value: Value, paths: &[&[Value]]) -> Outcome {
    if paths.first().is_some_and(|it| it.is_empty()) {
        return Ok(Value::Null);
    }
    let mut keys = Vec::new();
    for group in paths.chunk_by(|left, right| left[0] == right[0]) {
        let key = &group[0][..1];
        if group[0].len() == 1 {
            keys.push(&key[0]);
        } else if get(&value, &key[0])? != Value::Null {
            let below = Vec::from_iter(group.iter().map(|it| &it[1..]));
            value = replace(value, key, |it| delete(it, &below))?;
        }
    }
    if !keys.is_empty() {
        remove(&mut value, &keys)?;
    }
    Ok(value)
}

fn remove(value: &mut Value, keys: &[&Value]) -> Outcome<()> {
    match value {
        Value::Null => {}
        Value::Object(members) => {
            let names = keys.iter().map(|key| match key {
                Value::String(name) => Ok(name),
                _ => fail(format_args!(
                    "Cannot delete {} field of object",
                    key.type_name()
                )),
            });
            let names = names.collect::<Outcome<Vec<_>>>()?;
            let mut is_inside = true;
            for name in &names {
                is_inside &= !matches!(place_of(members, name)?, Place::Here);
            }
            if is_inside {
                return remove(&mut Rc::make_mut(members)[0], keys);
            }
            Rc::make_mut(members).retain(|name, _| names.binary_search(&name).is_err());
        }
        Value::Array(items) => {
            let mut is_kept = vec![true; items.len()];
            for key in keys {
                let range = match key {
                    // jq counts such an index from the end, and rounds it to the end.
                    Value::Number(it) if it.to_f64() < 0.0 && it.to_f64() > -1.0 => 0..0,
                    Value::Number(it) => position(it.to_f64(), items.len())
                        .filter(|it| *it < items.len())
                        .map_or(0..0, |it| it..it + 1),
                    Value::Object(slice) => bounds(slice, items.len())?,
                    _ => {
                        let kind = key.type_name();
                        return fail(format_args!("Cannot delete {kind} element of array"));
                    }
                };
                is_kept[range].fill(false);
            }
            let mut is_kept = is_kept.into_iter();
            Rc::make_mut(items).retain(|_| is_kept.next() == Some(true));
        }
        other => {
            return fail(format_args!(
                "Cannot delete fields from {}",
                other.type_name()
            ));
        }
    }
    Ok(())
}

/// A negative index counts from the end. The position can be beyond the end.
fn position(index: f64, length: usize) -> Option<usize> {
    let whole = index.trunc();
    let position = if whole < 0.0 {
        whole + length as f64
    } else {
        whole
    };
    (position >= 0.0).then_some(position as usize)
}

fn bounds(slice: &Members, length: usize) -> Outcome<Range<usize>> {
    let length = length as f64;
    let bound = |name: &str, default: f64| match slice.get(name.as_bytes()) {
        Some(Value::Null) => Ok(default),
        Some(Value::Number(number)) => Ok(match number.to_f64() {
            it if it.is_nan() => default,
            it if it < 0.0 => (it + length).max(0.0),
            it => it.min(length),
        }),
        _ => fail("Array/string slice indices must be integers"),
    };
    let (start, end) = (bound("start", 0.0)?.floor(), bound("end", length)?.ceil());
    Ok(start as usize..end.max(start) as usize)
}
