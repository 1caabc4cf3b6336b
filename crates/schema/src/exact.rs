//! What the languages share for the [exact style](crate::JsonStyle::Exact) of JSON: the options of an encoding, and numbers.
//!
//! A number that a program has computed is rounded to the floating-point type or the decimal of its field. A number of the
//! source is never rounded.

use std::collections::BTreeSet;
use std::fmt::LowerExp;
use std::str::FromStr;

use crate::json_strings::outside_strings;
use crate::schema::Schema;
use crate::source_place::SourceTextCheck;

/// A number whose exponent would add more zeros than this keeps its exponent.
const ZEROS_MAX: u64 = 1000;

/// What an encoding needs to know besides the JSON. The *source* is the data from which a program has made the JSON.
#[derive(Clone, Copy, Default)]
pub struct ExactOptions<'a> {
    /// The Protobuf message type. The default is the first one.
    pub message: Option<&'a str>,
    /// Equal keys need equal bytes, so the entries of their Protobuf maps are sorted.
    pub is_key: bool,
    /// The schema of the source. It decides what a value in an Avro union means if the value does not name its type, and
    /// whether a string is text or base64.
    pub source: Option<&'a Schema>,
    /// The JSON is the source itself. As in Avro's schema resolution, its fields can have an alias or no place in the schema.
    pub resolves_fields: bool,
    /// The Protobuf message type of the source.
    pub source_message: Option<&'a str>,
    /// Only strings that the source has are converted between text and base64.
    pub is_source_text: Option<SourceTextCheck<'a>>,
    /// Whether the source has this number. It is asked only about a number that would be rounded.
    pub is_source_number: Option<&'a dyn Fn(f64) -> bool>,
    /// If it is set, an Avro decimal with more digits than a program can compute must be a number for which it is true.
    pub is_copied_number: Option<&'a dyn Fn(&str) -> bool>,
    pub events: Option<&'a dyn SourceEvents>,
}

/// What keeps an Avro record from becoming another type of event. The arguments are full names.
pub trait SourceEvents {
    /// Whether the source has a record of this type in a union.
    fn has(&self, name: &str) -> bool;

    /// The same for the state that a stateful function has seen with the source.
    fn is_in_state(&self, _name: &str) -> bool {
        false
    }

    /// Whether these are two types of events in the topic of the source.
    fn are_distinct(&self, one: &str, other: &str) -> bool;
}

/// The numbers in a JSON text.
#[derive(Default)]
pub struct JsonNumbers(BTreeSet<u64>);

impl JsonNumbers {
    /// The text does not have to be valid JSON.
    pub fn of(json: &[u8]) -> JsonNumbers {
        let numbers = number_tokens(json).filter_map(|it| it.parse().ok());
        JsonNumbers(numbers.map(f64::to_bits).collect())
    }

    /// Whether the text has a number with exactly these digits.
    pub fn has_digits(json: &[u8], number: &str) -> bool {
        let wanted = DecimalDigits::of(number);
        number_tokens(json).any(|it| DecimalDigits::of(&it) == wanted)
    }

    pub fn contains(&self, number: f64) -> bool {
        self.0.contains(&number.to_bits())
    }
}

fn number_tokens(json: &[u8]) -> impl Iterator<Item = String> {
    let mut token = String::new();
    let bytes = outside_strings(json).map(|it| it.1).chain(*b" ");
    bytes.filter_map(move |byte| {
        if byte.is_ascii_digit() || b"+-.eE".contains(&byte) {
            token.push(byte.into());
            return None;
        }
        Some(std::mem::take(&mut token)).filter(|it| !it.is_empty())
    })
}

/// Whether a double can be wrong in the last digit of a decimal with this scale and value.
pub(crate) fn exceeds_double(number: &str, scale: usize) -> bool {
    let DecimalDigits { digits, exponent } = DecimalDigits::of(number);
    let count = exponent.saturating_add((digits.len() + scale) as i64);
    !digits.is_empty() && count > f64::DIGITS.into()
}

/// Converts the text of a JSON number to `f32` or `f64`. `must_keep` says whether a number must not be rounded.
pub(crate) fn float_of<F: Copy + FromStr + Into<f64> + LowerExp>(
    text: &str,
    must_keep: impl FnOnce(f64) -> bool,
) -> Result<F, String> {
    let name = if size_of::<F>() == 4 {
        "float"
    } else {
        "double"
    };
    let Some(float) = text.parse::<F>().ok().filter(|it| (*it).into().is_finite()) else {
        return Err(format!("the number is out of range for type {name}"));
    };
    // Programs print the same float with different numbers of digits, so 0.1 and 0.100000001 are both kept.
    let written = DecimalDigits::of(text);
    let precision = written.digits.len().saturating_sub(1);
    let is_kept = written == DecimalDigits::of(&format!("{float:e}"))
        || written == DecimalDigits::of(&format!("{float:.precision$e}"));
    if !is_kept && text.parse().is_ok_and(must_keep) {
        return Err(format!(
            "the number has more digits than type {name} can store: round it in the program, or use a wider type"
        ));
    }
    Ok(float)
}

/// Writes a JSON number without an exponent, and without zeros at the end of its fraction.
pub(crate) fn without_exponent(text: &str) -> String {
    let DecimalDigits { digits, exponent } = DecimalDigits::of(text);
    let sign = if text.starts_with('-') { "-" } else { "" };
    let places = exponent.unsigned_abs();
    if digits.is_empty() {
        "0".to_owned()
    } else if places > ZEROS_MAX + digits.len() as u64 {
        text.to_owned()
    } else if exponent >= 0 {
        format!("{sign}{digits}{}", "0".repeat(places as usize))
    } else {
        let padded = format!("{digits:0>width$}", width = places as usize + 1);
        let (whole, fraction) = padded.split_at(padded.len() - places as usize);
        format!("{sign}{whole}.{fraction}")
    }
}

/// The magnitude of a number, which is `digits` times ten to the power of `exponent`.
#[derive(PartialEq)]
struct DecimalDigits {
    /// They neither begin nor end with a zero.
    digits: String,
    exponent: i64,
}

impl DecimalDigits {
    fn of(text: &str) -> DecimalDigits {
        let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let all = [whole.trim_start_matches('-'), fraction].concat();
        let significant = all.trim_end_matches('0');
        let shift = (all.len() - significant.len()) as i64 - fraction.len() as i64;
        let exponent = exponent.parse().unwrap_or(i64::MAX).saturating_add(shift);
        DecimalDigits {
            digits: significant.trim_start_matches('0').to_owned(),
            exponent: if significant.is_empty() { 0 } else { exponent },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_is_rounded_only_if_that_is_allowed() {
        for kept in [
            "0.1",
            "0.100000001",
            "0.10000000149011612",
            "-0.0",
            "16777216",
            "3.4028235e38",
            "1e-45",
        ] {
            assert!(float_of::<f32>(kept, |_| true).is_ok(), "{kept}");
        }
        for rounded in ["16777217", "48.13743212", "1e-60"] {
            assert!(
                float_of::<f32>(rounded, |_| true)
                    .unwrap_err()
                    .contains("more digits")
            );
            assert!(float_of::<f32>(rounded, |_| false).is_ok());
        }
        assert!(float_of::<f64>("12345678901234567000", |_| true).is_ok());
        assert!(float_of::<f64>("9007199254740993", |_| true).is_err());
        assert!(
            float_of::<f32>("1e39", |_| false)
                .unwrap_err()
                .contains("out of range")
        );
    }

    #[test]
    fn an_exponent_is_written_out_unless_it_is_huge() {
        for (text, plain) in [
            ("1.50", "1.5"),
            ("-1.25E-3", "-0.00125"),
            ("12e+2", "1200"),
            ("-0.0", "0"),
            ("1e99999999999999999999", "1e99999999999999999999"),
        ] {
            assert_eq!(without_exponent(text), plain);
        }
    }

    #[test]
    fn numbers_in_strings_are_not_numbers() {
        let numbers = JsonNumbers::of(br#"{"1":[2.5,true,"3",-4e1]}"#);
        assert_eq!(
            [1.0, 2.5, 3.0, -40.0].map(|it| numbers.contains(it)),
            [false, true, false, true]
        );
    }
}
