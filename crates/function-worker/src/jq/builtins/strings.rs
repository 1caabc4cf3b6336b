//! The functions of strings, the conversions to and from them, and the formats such as `@csv`.

use base64::Engine as _;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use jaq_core::ValT as _;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode, percent_encode};

use super::table::{Function, function};
use crate::jq::error::{Outcome, fail, unsupported, wrong_type};
use crate::jq::json;
use crate::jq::number::Number;
use crate::jq::reader::JsonReader;
use crate::jq::value::{Value, utf8};

const URI_RESERVED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');
const LENIENT_BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_allow_trailing_bits(true)
        .with_decode_padding_mode(DecodePaddingMode::RequireNone),
);
const NOT_EXPLODABLE: &str = "explode input must be a string";
const NO_PREFIX: &str = "startswith() requires string inputs";
const NO_SUFFIX: &str = "endswith() requires string inputs";

pub(super) fn functions() -> Vec<Function> {
    vec![
        function!("tostring", |value| Ok(value.into_string())),
        function!("tojson", |value| Ok(Value::String(json::to_text(&value)))),
        function!("fromjson", |value| from_json(&value)),
        function!("tonumber", |value| to_number(value)),
        function!("toboolean", |value| match &value {
            Value::Boolean(_) => Ok(value),
            Value::String(text) if text == "true" || text == "false" => Ok((text == "true").into()),
            _ => wrong_type(&value, "cannot be parsed as a boolean"),
        }),
        function!("utf8bytelength", |value| match &value {
            Value::String(text) => Ok(text.len().into()),
            _ => wrong_type(&value, "only strings have UTF-8 byte length"),
        }),
        function!("startswith", |text, part| Ok(string(&text, NO_PREFIX)?
            .starts_with(string(&part, NO_PREFIX)?)
            .into())),
        function!("endswith", |text, part| Ok(string(&text, NO_SUFFIX)?
            .ends_with(string(&part, NO_SUFFIX)?)
            .into())),
        function!("ltrimstr", |text, part| {
            let (text, part) = (string(&text, NO_PREFIX)?, string(&part, NO_PREFIX)?);
            Ok(Value::String(
                text.slice_ref(text.strip_prefix(&part[..]).unwrap_or(text)),
            ))
        }),
        function!("rtrimstr", |text, part| {
            let (text, part) = (string(&text, NO_SUFFIX)?, string(&part, NO_SUFFIX)?);
            Ok(Value::String(
                text.slice_ref(text.strip_suffix(&part[..]).unwrap_or(text)),
            ))
        }),
        function!("trim", |text| trimmed(&text, str::trim)),
        function!("ltrim", |text| trimmed(&text, str::trim_start)),
        function!("rtrim", |text| trimmed(&text, str::trim_end)),
        function!("ascii_downcase", |text| Ok(Value::String(
            string(&text, NOT_EXPLODABLE)?.to_ascii_lowercase().into()
        ))),
        function!("ascii_upcase", |text| Ok(Value::String(
            string(&text, NOT_EXPLODABLE)?.to_ascii_uppercase().into()
        ))),
        function!("explode", |text| {
            let characters = utf8(string(&text, NOT_EXPLODABLE)?)?.chars();
            Ok(characters.map(|it| (it as usize).into()).collect())
        }),
        function!("implode", |codes| implode(&codes)),
        function!("split", |text, separator| match (&text, &separator) {
            (Value::String(_), Value::String(_)) => text / separator,
            _ => fail("split input and separator must be strings"),
        }),
        function!("join", |items, separator| join(items, &separator)),
        function!("format", |value, name| format(value, &name)),
    ]
}

pub(super) fn string<'a>(value: &'a Value, complaint: &str) -> Outcome<&'a Bytes> {
    match value {
        Value::String(bytes) => Ok(bytes),
        _ => fail(complaint),
    }
}

fn from_json(value: &Value) -> Outcome {
    let Value::String(text) = value else {
        return wrong_type(value, "only strings can be parsed");
    };
    JsonReader::default().read(text, None).or_else(|error| {
        if error.is_accepted_by_jq() {
            unsupported(format_args!("fromjson cannot read a string: {error}"))
        } else {
            wrong_type(value, &format!("is not valid JSON: {error}"))
        }
    })
}

fn to_number(value: Value) -> Outcome {
    let number = match &value {
        Value::Number(_) => return Ok(value),
        Value::String(text) => str::from_utf8(text).ok().and_then(Number::parse),
        _ => None,
    };
    number.map_or_else(
        || wrong_type(&value, "cannot be parsed as a number"),
        |it| Ok(it.into()),
    )
}

fn trimmed(text: &Value, trim: fn(&str) -> &str) -> Outcome {
    let bytes = string(text, "trim input must be a string")?;
    Ok(Value::String(
        bytes.slice_ref(trim(utf8(bytes)?).as_bytes()),
    ))
}

fn implode(codes: &Value) -> Outcome {
    let Value::Array(codes) = codes else {
        return fail("implode input must be an array");
    };
    let characters = codes
        .iter()
        .map(|code| match code.as_f64().filter(|it| !it.is_nan()) {
            Some(code) => {
                let character = u32::try_from(code as i64).ok().and_then(char::from_u32);
                Ok(character.unwrap_or(char::REPLACEMENT_CHARACTER))
            }
            None => wrong_type(
                code,
                "can't be imploded, unicode codepoint needs to be numeric",
            ),
        });
    characters.collect::<Outcome<String>>().map(Value::from)
}

fn join(items: Value, separator: &Value) -> Outcome {
    let mut joined = Value::String(Bytes::new());
    for (index, item) in items.values().enumerate() {
        if index > 0 {
            joined = (joined + separator.clone())?;
        }
        joined = (joined
            + match item? {
                scalar @ (Value::Boolean(_) | Value::Number(_)) => scalar.into_string(),
                other => other,
            })?;
    }
    Ok(joined)
}

fn format(value: Value, name: &Value) -> Outcome {
    let Value::String(name) = name else {
        return wrong_type(name, "is not a valid format");
    };
    let text: Vec<u8> = match &name[..] {
        b"text" => return Ok(value.into_string()),
        b"json" => return Ok(Value::String(json::to_text(&value))),
        b"csv" => row(&value, "csv", b',', |it| quoted(it, b'"', "\"\""))?,
        b"tsv" => row(&value, "tsv", b'\t', |it| {
            escaped(
                it,
                &[
                    (b'\t', "\\t"),
                    (b'\r', "\\r"),
                    (b'\n', "\\n"),
                    (b'\\', "\\\\"),
                ],
            )
        })?,
        b"sh" => shell_words(value)?,
        b"html" => {
            let entities = [
                (b'&', "&amp;"),
                (b'<', "&lt;"),
                (b'>', "&gt;"),
                (b'\'', "&apos;"),
                (b'"', "&quot;"),
            ];
            escaped(&value.into_text(), &entities)
        }
        b"uri" => percent_encode(&value.into_text(), URI_RESERVED)
            .to_string()
            .into(),
        b"urid" => decode_uri(&value.into_text())?,
        b"base64" => BASE64_STANDARD.encode(value.into_text()).into(),
        b"base64d" => decode_base64(&value.into_text())?,
        _ => return fail(format_args!("{} is not a valid format", utf8(name)?)),
    };
    Ok(Value::String(text.into()))
}

fn row(
    value: &Value,
    format: &str,
    separator: u8,
    escape: fn(&[u8]) -> Vec<u8>,
) -> Outcome<Vec<u8>> {
    let Value::Array(items) = value else {
        return wrong_type(value, &format!("cannot be {format}-formatted, only array"));
    };
    let fields = items.iter().map(|item| match item {
        Value::Array(_) | Value::Object(_) => wrong_type(item, "is not valid in a csv row"),
        Value::String(text) => Ok(escape(text)),
        _ if *item == Value::Null || item.as_f64().is_some_and(f64::is_nan) => Ok(Vec::new()),
        _ => Ok(json::to_text(item).into()),
    });
    Ok(fields.collect::<Outcome<Vec<_>>>()?.join(&separator))
}

fn shell_words(value: Value) -> Outcome<Vec<u8>> {
    let items = match &value {
        Value::Array(items) => &items[..],
        other => std::slice::from_ref(other),
    };
    let words = items.iter().map(|item| match item {
        Value::Array(_) | Value::Object(_) => wrong_type(item, "can not be escaped for shell"),
        Value::String(text) => Ok(quoted(text, b'\'', "'\\''")),
        _ => Ok(json::to_text(item).into()),
    });
    Ok(words.collect::<Outcome<Vec<_>>>()?.join(&b' '))
}

fn quoted(text: &[u8], quote: u8, escape: &str) -> Vec<u8> {
    [&[quote], &escaped(text, &[(quote, escape)])[..], &[quote]].concat()
}

fn escaped(text: &[u8], escapes: &[(u8, &str)]) -> Vec<u8> {
    let mut result = Vec::with_capacity(text.len());
    for byte in text {
        match escapes.iter().chain(&[(0, "\\0")]).find(|it| it.0 == *byte) {
            Some((_, escape)) => result.extend(escape.as_bytes()),
            None => result.push(*byte),
        }
    }
    result
}

fn decode_uri(text: &Bytes) -> Outcome<Vec<u8>> {
    let is_escape = |it: &[u8]| it.len() >= 2 && it[..2].iter().all(u8::is_ascii_hexdigit);
    match percent_decode(text).decode_utf8() {
        Ok(decoded) if text.split(|it| *it == b'%').skip(1).all(is_escape) => {
            Ok(decoded.as_bytes().to_vec())
        }
        _ => wrong_type(&Value::String(text.clone()), "is not a valid uri encoding"),
    }
}

/// jq ignores all that follows the first `=`.
fn decode_base64(text: &Bytes) -> Outcome<Vec<u8>> {
    let digits = text.split(|it| *it == b'=').next().unwrap_or_default();
    let is_digit = |it: &u8| it.is_ascii_alphanumeric() || b"+/".contains(it);
    match LENIENT_BASE64.decode(digits) {
        Ok(decoded) if str::from_utf8(&decoded).is_ok() => Ok(decoded),
        Ok(_) => unsupported("the result of @base64d is not valid UTF-8, so it cannot be a string"),
        Err(_) if digits.iter().all(is_digit) => {
            wrong_type(&Value::String(text.clone()), "trailing base64 byte found")
        }
        Err(_) => wrong_type(&Value::String(text.clone()), "is not valid base64 data"),
    }
}
