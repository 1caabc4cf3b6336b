//! jaq's functions, without those that reach beyond the record, and with some that differ from jq's replaced.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use jaq_core::load::parse::Def;
use jaq_core::native::{self, Filter, Fun, bome, unary, v};
use jaq_core::{Error, RunPtr, load};
use jaq_json::{Rc, Val, ValR};
use jaq_std::ValT as _;

use super::program::Data;
use crate::log::log;

/// jaq's own `del` reorders the members of an object, and fails if a member on the path is missing.
const REMOVED: [&str; 7] = [
    "debug_empty",
    "del",
    "delpaths",
    "env",
    "halt",
    "halt_error",
    "stderr_empty",
];

const DEFINITIONS: &str = r#"
def del(f): delpaths([path(f)]);
def IN(s): any(s == .; .);
def IN(source; s): any(source == s; .);
def INDEX(stream; key): reduce stream as $row ({}; .[$row | key | tostring] = $row);
def INDEX(key): INDEX(.[]; key);
def @csv: map(if isstring then "\"" + (. / "\"" | join("\"\"")) + "\"" elif . == null then "" end) | join(",");
def @tsv:
  def replace($old; $new): . / $old | join($new);
  map(if isstring then replace("\\"; "\\\\") | replace("\t"; "\\t") | replace("\r"; "\\r") | replace("\n"; "\\n")
      elif . == null then "" end) | join("\t");
"#;

thread_local! {
    static ENVIRONMENT: RefCell<Val> = const { RefCell::new(Val::Null) };
}

/// Sets what `env` returns, and returns it too.
pub(super) fn set_environment(variables: &BTreeMap<String, String>) -> Val {
    let env = Val::obj(
        variables
            .iter()
            .map(|(name, value)| (name.clone().into(), value.clone().into()))
            .collect(),
    );
    ENVIRONMENT.set(env.clone());
    env
}

pub(super) fn definitions() -> impl Iterator<Item = Def<&'static str>> {
    let known = jaq_core::defs()
        .chain(jaq_std::defs())
        .chain(jaq_json::defs());
    let own = load::parse(DEFINITIONS, |it| it.defs()).expect("the definitions are valid");
    known.filter(|it| !REMOVED.contains(&it.name)).chain(own)
}

pub(super) fn functions() -> impl Iterator<Item = Fun<Data>> {
    let own: [Filter<RunPtr<Data>>; 4] = [
        ("env", v(0), |_| {
            bome(Ok(ENVIRONMENT.with_borrow(Val::clone)))
        }),
        ("delpaths", v(1), |call| {
            unary(call, |value, paths| delete_paths(value, &paths))
        }),
        ("debug_empty", v(0), |call| {
            log(format!("[\"DEBUG:\",{}]\n", call.1).as_bytes());
            Box::new(std::iter::empty())
        }),
        ("stderr_empty", v(0), |call| {
            match &call.1 {
                Val::TStr(text) | Val::BStr(text) => log(text),
                other => log(other.to_string().as_bytes()),
            }
            Box::new(std::iter::empty())
        }),
    ];
    let known = jaq_core::funs()
        .chain(jaq_std::funs())
        .chain(jaq_json::funs());
    known
        .filter(|it| !REMOVED.contains(&it.0))
        .chain(own.map(native::run::<Data>))
}

fn delete_paths(value: Val, paths: &Val) -> ValR {
    fn items(array: &Val) -> Result<&[Val], Error<Val>> {
        match array {
            Val::Arr(items) => Ok(items),
            other => Err(Error::typ(other.clone(), "array")),
        }
    }
    let paths = items(paths)?
        .iter()
        .map(items)
        .collect::<Result<Vec<_>, _>>()?;
    Ok(without(value, &paths)?.unwrap_or_default())
}

/// Returns `None` if the value itself is deleted. All indexes refer to the arrays as they were before.
fn without(value: Val, paths: &[&[Val]]) -> Result<Option<Val>, Error<Val>> {
    if paths.iter().any(|it| it.is_empty()) {
        return Ok(None);
    }
    Ok(Some(match value {
        Val::Obj(mut members) => {
            for (name, below) in grouped(paths.iter().map(|it| (&it[0], &it[1..]))) {
                let members = Rc::make_mut(&mut members);
                let Some(member) = members.get_mut(name) else {
                    continue;
                };
                match without(std::mem::take(member), &below)? {
                    Some(rest) => *member = rest,
                    None => _ = members.shift_remove(name),
                }
            }
            Val::Obj(members)
        }
        Val::Arr(items) => {
            let (mut items, mut indexed, mut deleted) =
                (Rc::unwrap_or_clone(items), Vec::new(), BTreeSet::new());
            for path in paths {
                indexed.extend(indexes(path, items.len())?.map(|it| (it, &path[1..])));
            }
            for (index, below) in grouped(indexed.into_iter()) {
                match without(std::mem::take(&mut items[index]), &below)? {
                    Some(rest) => items[index] = rest,
                    None => _ = deleted.insert(index),
                }
            }
            items
                .into_iter()
                .enumerate()
                .filter(|it| !deleted.contains(&it.0))
                .map(|it| it.1)
                .collect()
        }
        other if other == Val::Null || paths.is_empty() => other,
        other => return Err(Error::index(other, paths[0][0].clone())),
    }))
}

fn grouped<'a, K: Ord>(paths: impl Iterator<Item = (K, &'a [Val])>) -> BTreeMap<K, Vec<&'a [Val]>> {
    let mut groups = BTreeMap::<K, Vec<_>>::new();
    paths.for_each(|(first, rest)| groups.entry(first).or_default().push(rest));
    groups
}

/// The indexes that the first step of a path stands for in an array of this length.
fn indexes(path: &[Val], length: usize) -> Result<std::ops::Range<usize>, Error<Val>> {
    let from_start = |it: isize| if it < 0 { length as isize + it } else { it };
    let within = |it: isize| it.clamp(0, length as isize) as usize;
    match (path[0].as_isize().map(from_start), path) {
        (Some(index), _) => Ok(within(index)..within(index.saturating_add(1))),
        (None, [Val::Obj(slice)]) => {
            let bound = |name| {
                slice
                    .get(&Val::utf8_str(name))
                    .and_then(Val::as_isize)
                    .map(from_start)
                    .map(within)
            };
            Ok(bound("start").unwrap_or(0)..bound("end").unwrap_or(length))
        }
        _ => Err(Error::typ(path[0].clone(), "the index of an array")),
    }
}
