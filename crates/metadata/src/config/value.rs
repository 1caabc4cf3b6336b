//! Configuration values: parsed from text like Kafka's `ConfigDef` does, and formatted as Java
//! does.
//!
//! Intended differences: only ASCII digits are accepted (Java takes those of every script), and
//! hexadecimal floating-point numbers are rejected.

use std::fmt;

use super::ConfigType;

/// Whether a boolean config is set, and is true.
pub fn is_true(text: Option<impl AsRef<str>>) -> bool {
    text.is_some_and(|it| it.as_ref().trim().eq_ignore_ascii_case("true"))
}

#[derive(Clone, Debug, PartialEq)]
pub enum ConfigValue {
    Boolean(bool),
    String(String),
    Int(i32),
    Long(i64),
    Double(f64),
    List(Vec<String>),
}

/// Why text is not a valid value of its type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ParseError {
    #[error("the value must be true or false")]
    Boolean,
    /// Not a number, or out of range for its type.
    #[error("the value is not a number of type {}", .0.name())]
    Number(ConfigType),
}

impl ConfigValue {
    pub fn parse(kind: ConfigType, text: &str) -> Result<Self, ParseError> {
        let text = trim(text);
        match kind {
            ConfigType::Boolean if text.eq_ignore_ascii_case("true") => {
                Ok(ConfigValue::Boolean(true))
            }
            ConfigType::Boolean if text.eq_ignore_ascii_case("false") => {
                Ok(ConfigValue::Boolean(false))
            }
            ConfigType::Boolean => Err(ParseError::Boolean),
            ConfigType::String => Ok(ConfigValue::String(text.to_owned())),
            ConfigType::Int => text
                .parse()
                .map(ConfigValue::Int)
                .map_err(|_| ParseError::Number(kind)),
            ConfigType::Long => text
                .parse()
                .map(ConfigValue::Long)
                .map_err(|_| ParseError::Number(kind)),
            ConfigType::Double => parse_double(text)
                .map(ConfigValue::Double)
                .ok_or(ParseError::Number(kind)),
            ConfigType::List => Ok(ConfigValue::List(parse_list(text))),
        }
    }
}

impl fmt::Display for ConfigValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ConfigValue::Boolean(value) => value.fmt(f),
            ConfigValue::String(value) => value.fmt(f),
            ConfigValue::Int(value) => value.fmt(f),
            ConfigValue::Long(value) => value.fmt(f),
            ConfigValue::Double(value) => f.write_str(&double_text(*value)),
            ConfigValue::List(items) => f.write_str(&items.join(",")),
        }
    }
}

/// Java's `String.trim`: removes everything up to and including U+0020, control characters too.
fn trim(text: &str) -> &str {
    text.trim_matches(|symbol| symbol <= ' ')
}

/// An empty text is an empty list; otherwise every comma separates two items, empty or not.
fn parse_list(text: &str) -> Vec<String> {
    if text.is_empty() {
        return Vec::new();
    }
    // Java's `\s`: space, tab, line feed, vertical tab, form feed, carriage return.
    let is_space = |symbol| matches!(symbol, ' ' | '\t'..='\r');
    text.split(',')
        .map(|item| item.trim_matches(is_space).to_owned())
        .collect()
}

fn parse_double(text: &str) -> Option<f64> {
    match text {
        "NaN" | "+NaN" | "-NaN" => return Some(f64::NAN),
        "Infinity" | "+Infinity" => return Some(f64::INFINITY),
        "-Infinity" => return Some(f64::NEG_INFINITY),
        _ => {}
    }
    let digits = text.strip_suffix(['f', 'F', 'd', 'D']).unwrap_or(text);
    // Rust would also accept words such as `inf`.
    let is_number = |symbol: char| symbol.is_ascii_digit() || "+-.eE".contains(symbol);
    digits.chars().all(is_number).then(|| digits.parse().ok())?
}

/// Java's `Double.toString`: decimal notation from 0.001 up to ten million, otherwise with an
/// exponent; always at least one digit after the point.
fn double_text(value: f64) -> String {
    if value.is_nan() {
        return "NaN".to_owned();
    }
    if value.is_infinite() {
        return if value > 0.0 { "Infinity" } else { "-Infinity" }.to_owned();
    }
    let magnitude = value.abs();
    if magnitude == 0.0 || (1e-3..1e7).contains(&magnitude) {
        return format!("{value:?}");
    }
    let text = format!("{value:e}");
    let (digits, exponent) = text.split_once('e').expect("the format writes an exponent");
    let point = if digits.contains('.') { "" } else { ".0" };
    format!("{digits}{point}E{exponent}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(kind: ConfigType, text: &str, expected: &str) {
        assert_eq!(
            ConfigValue::parse(kind, text).unwrap().to_string(),
            expected,
            "{text:?}"
        );
    }

    #[track_caller]
    fn assert_rejected(kind: ConfigType, texts: &[&str]) {
        for text in texts {
            assert!(
                ConfigValue::parse(kind, text).is_err(),
                "{text:?} was accepted"
            );
        }
    }

    #[test]
    fn booleans_are_true_or_false_in_any_case() {
        check(ConfigType::Boolean, "TRUE", "true");
        check(ConfigType::Boolean, " False\t", "false");
        assert_rejected(ConfigType::Boolean, &["yes", "1", ""]);
    }

    #[test]
    fn integers_are_decimal_with_an_optional_sign_and_must_fit_their_type() {
        check(ConfigType::Int, " +5 ", "5");
        check(ConfigType::Int, "-0", "0");
        check(ConfigType::Int, "2147483647", "2147483647");
        check(
            ConfigType::Long,
            " -9223372036854775808",
            "-9223372036854775808",
        );
        assert_rejected(
            ConfigType::Int,
            &["2147483648", "", "+", "1_000", "1.0", "0x10", "5L", "1 0"],
        );
        assert_rejected(ConfigType::Long, &["9223372036854775808", "x"]);
    }

    #[test]
    fn doubles_are_parsed_and_formatted_like_java() {
        for (text, expected) in [
            ("0", "0.0"),
            ("1", "1.0"),
            ("1e-1", "0.1"),
            ("0.5d", "0.5"),
            ("0.5f", "0.5"),
            (".5", "0.5"),
            ("5.", "5.0"),
            (" +0.25 ", "0.25"),
            ("1e-4", "1.0E-4"),
            ("0.001", "0.001"),
            ("0.000123", "1.23E-4"),
            ("12345678", "1.2345678E7"),
            ("9999999", "9999999.0"),
            ("-0", "-0.0"),
            ("1e400", "Infinity"),
            ("NaN", "NaN"),
            ("-Infinity", "-Infinity"),
            ("0.3333333333333333333", "0.3333333333333333"),
        ] {
            check(ConfigType::Double, text, expected);
        }
        assert_rejected(
            ConfigType::Double,
            &["1e", "0.5x", "nan", "inf", "infinity", "", ".", "d", "1dd"],
        );
    }

    #[test]
    fn lists_keep_empty_items_but_an_empty_text_is_an_empty_list() {
        for (text, expected) in [
            ("", &[][..]),
            ("  ", &[]),
            ("a", &["a"]),
            (" a ,\tb ", &["a", "b"]),
            ("a,,b", &["a", "", "b"]),
            (",", &["", ""]),
        ] {
            let expected = expected.iter().map(|item| (*item).to_owned()).collect();
            assert_eq!(
                ConfigValue::parse(ConfigType::List, text),
                Ok(ConfigValue::List(expected)),
                "{text:?}"
            );
        }
        check(ConfigType::List, " 0:1 , 1:2", "0:1,1:2");
    }

    #[test]
    fn strings_are_trimmed() {
        check(ConfigType::String, " a b\u{1} ", "a b");
    }
}
