//! Numbers. As in jq, one that comes from the data or the program keeps its digits, and arithmetic uses floating point.
//!
//! There is one deliberate difference: sums, differences, products and remainders of integers stay exact beyond 2^53, where jq
//! rounds them. Otherwise, a program would damage 64-bit IDs and timestamps in nanoseconds.

use std::cmp::Ordering;
use std::fmt;
use std::rc::Rc;

use jaq_core::ops::Math;
use num_bigint::BigInt;

/// Below this size, a floating-point number can hold each integer.
const EXACT_LIMIT: f64 = (1_u64 << 53) as f64;
/// jq rounds a number to this many digits before it converts it to floating point.
const FLOAT_DIGITS: usize = 17;
const EXPONENT_MAX: i64 = 999_999_999;

#[derive(Clone, Debug)]
pub(super) enum Number {
    Integer(i64),
    /// Any other number that keeps its digits, in the syntax of JSON.
    Literal(Rc<str>),
    Float(f64),
}

/// A number as its digits, without leading zeros, and the power of ten by which they are multiplied.
struct Decimal {
    is_negative: bool,
    digits: String,
    exponent: i64,
}

impl Number {
    /// The text must be a number in the syntax of JSON.
    pub(super) fn from_json(text: &str) -> Number {
        match text.parse() {
            Ok(integer) if text != "-0" => Number::Integer(integer),
            _ => Number::Literal(text.into()),
        }
    }

    /// Accepts what jq accepts, such as `+1`, `007`, `.5`, `NaN` and `Infinity`.
    pub(super) fn parse(text: &str) -> Option<Number> {
        match Decimal::parse(text) {
            Some(decimal) => Some(Number::from_json(&decimal.to_string())),
            None => text.parse().ok().map(Number::Float),
        }
    }

    pub(super) fn to_f64(&self) -> f64 {
        let rounded = |text: &str| match Decimal::parse(text) {
            Some(decimal) => decimal.to_f64(),
            None => text.parse().unwrap_or(f64::NAN),
        };
        match self {
            Number::Float(float) => *float,
            Number::Integer(it) if it.unsigned_abs() < 10_u64.pow(FLOAT_DIGITS as u32) => {
                *it as f64
            }
            Number::Integer(it) => rounded(&it.to_string()),
            Number::Literal(text) if text.len() <= FLOAT_DIGITS => text.parse().unwrap_or(f64::NAN),
            Number::Literal(text) => rounded(text),
        }
    }

    /// NaN is less than any number, including itself.
    pub(super) fn compare(&self, other: &Number) -> Ordering {
        if let (Number::Integer(left), Number::Integer(right)) = (self, other) {
            return left.cmp(right);
        }
        let (left, right) = (self.to_f64(), other.to_f64());
        match left.partial_cmp(&right) {
            None if left.is_nan() => Ordering::Less,
            None => Ordering::Greater,
            Some(Ordering::Equal) => (self.decimal().zip(other.decimal()))
                .map_or(Ordering::Equal, |(left, right)| left.compare(&right)),
            Some(order) => order,
        }
    }

    /// Returns `None` if the divisor is zero.
    pub(super) fn calculate(&self, operator: Math, other: &Number) -> Option<Number> {
        let (left, right) = (self.to_f64(), other.to_f64());
        let float = match operator {
            Math::Div => return (right != 0.0).then(|| Number::Float(left / right)),
            Math::Rem if left.is_nan() || right.is_nan() => f64::NAN,
            Math::Rem if right as i64 == 0 => return None,
            Math::Rem => (left as i64).wrapping_rem(right as i64) as f64,
            Math::Add | Math::Sub | Math::Mul => operator.run(left, right),
        };
        if [left, right, float]
            .iter()
            .any(|it| it.abs() >= EXACT_LIMIT)
            && let Some((left, right)) = self.exact_integer().zip(other.exact_integer())
            && let exact = Number::from_json(&operator.run(left, right).to_string())
            && exact.to_f64() != 0.0
        {
            return Some(exact);
        }
        Some(Number::Float(float))
    }

    pub(super) fn negated(&self) -> Number {
        match self {
            Number::Integer(it) if *it != i64::MIN => Number::Integer(-it),
            _ => self.decimal().map_or_else(
                || Number::Float(-self.to_f64()),
                |mut it| {
                    it.is_negative = !it.is_negative && it.digits != "0";
                    Number::from_json(&it.to_string())
                },
            ),
        }
    }

    pub(super) fn magnitude(&self) -> Number {
        if self.to_f64().is_sign_negative() {
            self.negated()
        } else {
            self.clone()
        }
    }

    /// Rounds to an integer with the given function. A large integer keeps its digits.
    pub(super) fn rounded(&self, round: fn(f64) -> f64) -> Number {
        let float = self.to_f64();
        if float.abs() >= EXACT_LIMIT && self.exact_integer().is_some() {
            self.clone()
        } else {
            Number::Float(round(float))
        }
    }

    fn exact_integer(&self) -> Option<BigInt> {
        match self {
            Number::Integer(it) => Some((*it).into()),
            Number::Literal(text) => text.parse().ok(),
            Number::Float(it) => {
                (it.fract() == 0.0 && it.abs() < EXACT_LIMIT).then(|| (*it as i64).into())
            }
        }
    }

    fn decimal(&self) -> Option<Decimal> {
        match self {
            Number::Integer(it) => Decimal::parse(&it.to_string()),
            Number::Literal(text) => Decimal::parse(text),
            Number::Float(_) => None,
        }
    }
}

/// Prints the number as jq does.
impl fmt::Display for Number {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Number::Integer(integer) = self {
            return write!(to, "{integer}");
        }
        if let Some(decimal) = self.decimal() {
            return write!(to, "{decimal}");
        }
        let float = self.to_f64().clamp(f64::MIN, f64::MAX);
        if float.is_nan() {
            return to.write_str("null");
        }
        if float.fract() == 0.0 && float.abs() < EXACT_LIMIT {
            return write!(to, "{float}");
        }
        let mut shortest = format!("{float:e}");
        let digits = |it: &str| {
            it.bytes()
                .take_while(|it| *it != b'e')
                .filter(u8::is_ascii_digit)
                .count()
        };
        // If two texts of this length are equally close, jq takes the even one, as Rust does only with a precision.
        let even = format!("{float:.*e}", digits(&shortest) - 1);
        if even.parse() == Ok(float) {
            shortest = even;
        }
        let decimal = Decimal::parse(&shortest).expect("Rust prints a valid number");
        let power = decimal.power();
        if power < -4 || decimal.exponent > 15 {
            let mantissa = shortest.split('e').next().unwrap_or_default();
            write!(to, "{mantissa}e{power:+03}")
        } else {
            decimal.write_plain(to)
        }
    }
}

impl Decimal {
    fn parse(text: &str) -> Option<Decimal> {
        let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
        let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let (digits, exponent) = ([whole, fraction].concat(), exponent.parse::<i64>().ok()?);
        let is_valid = !digits.is_empty()
            && digits.bytes().all(|it| it.is_ascii_digit())
            && (-EXPONENT_MAX..=EXPONENT_MAX).contains(&exponent);
        is_valid.then(|| Decimal {
            is_negative: text.starts_with('-'),
            digits: digits[digits.find(|it| it != '0').unwrap_or(digits.len() - 1)..].to_owned(),
            exponent: exponent - fraction.len() as i64,
        })
    }

    /// The power of ten of the first digit.
    fn power(&self) -> i64 {
        self.exponent + self.digits.len() as i64 - 1
    }

    fn sign(&self) -> &'static str {
        if self.is_negative { "-" } else { "" }
    }

    fn to_f64(&self) -> f64 {
        let (kept, rest) = self.digits.split_at(self.digits.len().min(FLOAT_DIGITS));
        let mut kept: u64 = kept.parse().expect("17 digits fit");
        kept += match rest.trim_end_matches('0').cmp("5") {
            Ordering::Less => 0,
            Ordering::Equal => kept % 2,
            Ordering::Greater => 1,
        };
        let text = format!(
            "{}{kept}e{}",
            self.sign(),
            self.exponent + rest.len() as i64
        );
        text.parse().unwrap_or(f64::NAN)
    }

    fn compare(&self, other: &Decimal) -> Ordering {
        let sign = |it: &Decimal| i8::from(it.digits != "0") * if it.is_negative { -1 } else { 1 };
        let size = (self.power(), self.digits.trim_end_matches('0'))
            .cmp(&(other.power(), other.digits.trim_end_matches('0')));
        sign(self).cmp(&sign(other)).then(match sign(self) {
            0 => Ordering::Equal,
            1 => size,
            _ => size.reverse(),
        })
    }

    fn write_plain(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (sign, digits) = (self.sign(), &self.digits);
        let zeros = |count: i64| "0".repeat(count as usize);
        match self.power() {
            _ if self.exponent >= 0 => write!(to, "{sign}{digits}{}", zeros(self.exponent)),
            power @ ..0 => write!(to, "{sign}0.{}{digits}", zeros(-power - 1)),
            power => {
                let (whole, fraction) = digits.split_at(power as usize + 1);
                write!(to, "{sign}{whole}.{fraction}")
            }
        }
    }
}

impl fmt::Display for Decimal {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.exponent <= 0 && self.power() >= -6 {
            return self.write_plain(to);
        }
        let (first, rest) = self.digits.split_at(1);
        let point = if rest.is_empty() { "" } else { "." };
        write!(to, "{}{first}{point}{rest}E{:+}", self.sign(), self.power())
    }
}
