//! Writes values as standard JSON. jaq's own output can have binary strings, NaN, and names that are not strings.

use bytes::Bytes;
use jaq_json::{Num, Val};
use ottla_job_rules::function::frames::{RESULTS_BYTES_MAX, check_results};

/// Up to this size, a floating-point number can hold each integer.
const EXACT_INTEGER_MAX: f64 = (1_u64 << 53) as f64;

pub(super) fn to_json(value: &Val) -> Result<Bytes, String> {
    let mut json = Vec::with_capacity(128);
    write(&mut json, value)?;
    Ok(json.into())
}

fn write(to: &mut Vec<u8>, value: &Val) -> Result<(), String> {
    // Values share their parts, so a small one can stand for a huge text.
    if to.len() > RESULTS_BYTES_MAX {
        return check_results(1, to.len());
    }
    match value {
        Val::Null => to.extend(b"null"),
        Val::Bool(it) => write_standard(to, it),
        Val::Num(number) => write_number(to, number),
        Val::TStr(bytes) | Val::BStr(bytes) => {
            let text = str::from_utf8(bytes)
                .map_err(|_| "a string in a result is not valid UTF-8: use the format bytes")?;
            serde_json::to_writer(to, text).map_err(|it| it.to_string())?;
        }
        Val::Arr(items) => {
            to.push(b'[');
            for (index, item) in items.iter().enumerate() {
                to.extend((index > 0).then_some(b','));
                write(to, item)?;
            }
            to.push(b']');
        }
        Val::Obj(members) => {
            to.push(b'{');
            for (index, (name, member)) in members.iter().enumerate() {
                if !matches!(name, Val::TStr(_)) {
                    return Err(format!(
                        "the keys of an object must be strings, but a result has the key {name}"
                    ));
                }
                to.extend((index > 0).then_some(b','));
                write(to, name)?;
                to.push(b':');
                write(to, member)?;
            }
            to.push(b'}');
        }
    }
    Ok(())
}

/// A number that the program has not computed keeps all its digits.
fn write_number(to: &mut Vec<u8>, number: &Num) {
    let float = match number {
        Num::Int(_) | Num::BigInt(_) => return write_standard(to, number),
        Num::Dec(text) if serde_json::from_str::<f64>(text).is_ok() => {
            return to.extend(text.bytes());
        }
        Num::Dec(text) => text.parse().unwrap_or(f64::NAN),
        Num::Float(float) => *float,
    };
    if float.fract() == 0.0 && float.abs() <= EXACT_INTEGER_MAX {
        write_standard(to, &(float as i64));
    } else {
        // As in jq, NaN becomes null, and infinity becomes the largest number.
        write_standard(
            to,
            &serde_json::Value::from(float.clamp(f64::MIN, f64::MAX)),
        );
    }
}

fn write_standard(to: &mut Vec<u8>, value: &dyn std::fmt::Display) {
    std::io::Write::write_fmt(to, format_args!("{value}")).expect("a vector takes all");
}
