//! Avro's logical types in readable JSON.
//!
//! | logical type | JSON |
//! |---|---|
//! | `decimal` | a number with all its digits: `389.25` |
//! | `date` | `"2026-12-28"` |
//! | `time-*` | `"12:30:00.250"` |
//! | `timestamp-*` | `"2026-12-28T12:30:00.250Z"` |
//! | `local-timestamp-*` | the same without the `Z` |
//! | `uuid` | `"123e4567-e89b-12d3-a456-426614174000"` |
//!
//! As the specification requires, a logical type that is unknown or invalid is ignored. A time that no calendar has
//! stays a number.

use chrono::{DateTime, FixedOffset, NaiveDate, NaiveDateTime, NaiveTime, Timelike};
use num_bigint::{BigInt, Sign};

use super::json::{AvroJson, member};
use super::types::{AvroKind, AvroPrimitive, AvroType};

/// Converting a number to digits takes quadratic time.
const DIGITS_MAX: usize = 1000;
const DECIMAL_BYTES_MAX: usize = 416;
const NANOS_PER_SECOND: i64 = 1_000_000_000;

#[derive(Clone, Copy)]
pub(super) enum LogicalType {
    Decimal(AvroDecimal),
    Temporal(AvroTemporal),
    /// On a fixed type of 16 bytes. On a string it needs no conversion.
    Uuid,
}

#[derive(Clone, Copy)]
pub(super) struct AvroDecimal {
    pub(super) precision: usize,
    pub(super) scale: usize,
}

/// Times have the number of their units in a second.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(super) enum AvroTemporal {
    Date,
    Time(i64),
    Timestamp(i64),
    LocalTimestamp(i64),
}

impl LogicalType {
    pub(super) fn of(avro_type: &AvroType) -> Option<LogicalType> {
        use AvroPrimitive::{Bytes, Int, Long};
        use AvroTemporal::{Date, LocalTimestamp, Time, Timestamp};
        let name = member(&avro_type.properties, "logicalType")?.as_str()?;
        let count = |key| match member(&avro_type.properties, key) {
            Some(AvroJson::Integer(it)) => usize::try_from(*it).ok(),
            Some(_) => None,
            None => Some(0),
        };
        let temporal = match (name, &avro_type.kind) {
            ("decimal", AvroKind::Primitive(Bytes) | AvroKind::Fixed(_)) => {
                let (precision, scale) = (count("precision")?, count("scale")?);
                let is_valid = precision > 0 && scale <= precision.min(DIGITS_MAX);
                return is_valid.then_some(LogicalType::Decimal(AvroDecimal { precision, scale }));
            }
            ("uuid", AvroKind::Fixed(16)) => return Some(LogicalType::Uuid),
            ("date", AvroKind::Primitive(Int)) => Date,
            ("time-millis", AvroKind::Primitive(Int)) => Time(1_000),
            ("time-micros", AvroKind::Primitive(Long)) => Time(1_000_000),
            (_, AvroKind::Primitive(Long)) => {
                let (kind, unit) = name.rsplit_once('-')?;
                let per_second = match unit {
                    "millis" => 1_000,
                    "micros" => 1_000_000,
                    "nanos" => NANOS_PER_SECOND,
                    _ => return None,
                };
                match kind {
                    "timestamp" => Timestamp(per_second),
                    "local-timestamp" => LocalTimestamp(per_second),
                    _ => return None,
                }
            }
            _ => return None,
        };
        Some(LogicalType::Temporal(temporal))
    }
}

impl AvroDecimal {
    /// `bytes` are the unscaled number in two's complement.
    pub(super) fn text(self, bytes: &[u8]) -> Result<String, String> {
        if bytes.len() > DECIMAL_BYTES_MAX {
            return Err(format!("a decimal has more than {DIGITS_MAX} digits"));
        }
        let number = BigInt::from_signed_bytes_be(bytes);
        let sign = if number.sign() == Sign::Minus {
            "-"
        } else {
            ""
        };
        let digits = number.magnitude().to_string();
        let digits = format!("{digits:0>width$}", width = self.scale + 1);
        let (whole, fraction) = digits.split_at(digits.len() - self.scale);
        let point = if fraction.is_empty() { "" } else { "." };
        Ok(format!("{sign}{whole}{point}{fraction}"))
    }

    /// It never rounds. `size` is that of a fixed type.
    pub(super) fn bytes(self, value: &AvroJson, size: Option<usize>) -> Result<Vec<u8>, String> {
        let expected = || "expected a decimal number such as 389.25".to_owned();
        let text = match value {
            AvroJson::Integer(it) => it.to_string(),
            AvroJson::Double(it) => it.to_string(),
            AvroJson::Huge(text) | AvroJson::String(text) => text.clone(),
            _ => return Err(expected()),
        };
        let (whole, fraction) = text.split_once('.').unwrap_or((&text, ""));
        let (magnitude, fraction) = (
            whole.strip_prefix('-').unwrap_or(whole),
            fraction.trim_end_matches('0'),
        );
        let is_digits =
            |it: &str| it.len() <= DIGITS_MAX && it.bytes().all(|it| it.is_ascii_digit());
        if magnitude.is_empty() || !is_digits(magnitude) || !is_digits(fraction) {
            return Err(expected());
        }
        let AvroDecimal { precision, scale } = self;
        if fraction.len() > scale || magnitude.trim_start_matches('0').len() > precision - scale {
            return Err(format!(
                "the number does not fit a decimal with precision {precision} and scale {scale}"
            ));
        }
        let unscaled = format!("{whole}{fraction:0<scale$}");
        let number: BigInt = unscaled.parse().map_err(|_| expected())?;
        let bytes = number.to_signed_bytes_be();
        let size = size.unwrap_or(bytes.len());
        if bytes.len() > size || size > DECIMAL_BYTES_MAX {
            return Err(format!("the number cannot be stored in {size} bytes"));
        }
        let padding = if number.sign() == Sign::Minus {
            0xff
        } else {
            0
        };
        Ok([vec![padding; size - bytes.len()], bytes].concat())
    }
}

impl AvroTemporal {
    pub(super) fn text(self, number: i64) -> Option<String> {
        let instant = |per_second: i64| {
            let nanos = number.rem_euclid(per_second) * (NANOS_PER_SECOND / per_second);
            DateTime::from_timestamp(number.div_euclid(per_second), nanos as u32)
        };
        let fraction = |per_second: i64| {
            let width = per_second.ilog10() as usize;
            format!("{:0width$}", number.rem_euclid(per_second))
        };
        Some(match self {
            AvroTemporal::Date => {
                let midnight = DateTime::from_timestamp(number.checked_mul(86_400)?, 0)?;
                midnight.date_naive().to_string()
            }
            AvroTemporal::Time(unit) if (0..86_400 * unit).contains(&number) => {
                format!("{}.{}", instant(unit)?.format("%T"), fraction(unit))
            }
            AvroTemporal::Time(_) => return None,
            AvroTemporal::Timestamp(unit) => {
                format!("{}.{}Z", instant(unit)?.format("%FT%T"), fraction(unit))
            }
            AvroTemporal::LocalTimestamp(unit) => {
                format!("{}.{}", instant(unit)?.format("%FT%T"), fraction(unit))
            }
        })
    }

    pub(super) fn number(self, text: &str) -> Result<i64, String> {
        let in_units = |seconds: i64, nanos: u32, per_second: i64| {
            let (nanos, unit) = (i64::from(nanos), NANOS_PER_SECOND / per_second);
            let exact = i128::from(seconds) * i128::from(per_second) + i128::from(nanos / unit);
            i64::try_from(exact).ok().filter(|_| nanos % unit == 0)
        };
        let of_time = |time: NaiveDateTime, unit| {
            in_units(time.and_utc().timestamp(), time.nanosecond(), unit)
        };
        let number = || match self {
            AvroTemporal::Date => {
                let midnight = text.parse::<NaiveDate>().ok()?.and_time(NaiveTime::MIN);
                Some(midnight.and_utc().timestamp() / 86_400)
            }
            AvroTemporal::Time(unit) => {
                let time: NaiveTime = text.parse().ok()?;
                in_units(
                    time.num_seconds_from_midnight().into(),
                    time.nanosecond(),
                    unit,
                )
            }
            AvroTemporal::Timestamp(unit) => of_time(
                text.parse::<DateTime<FixedOffset>>().ok()?.naive_utc(),
                unit,
            ),
            AvroTemporal::LocalTimestamp(unit) => of_time(text.parse().ok()?, unit),
        };
        number().ok_or_else(|| {
            let example = self.text(0).unwrap_or_default();
            format!("expected a number, or a string in the form \"{example}\"")
        })
    }
}
