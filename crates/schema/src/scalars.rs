//! Converts decimals, dates and times to the values of a table. Nothing is rounded, except that nanoseconds are dropped.

use chrono::{DateTime, FixedOffset, NaiveDate, NaiveDateTime, NaiveTime, Timelike};
use num_bigint::BigInt;

use crate::typed::{DataType, DataValue};

pub(crate) const DECIMAL_DIGITS_MAX: u8 = 38;
/// Converting a number to digits takes quadratic time.
const DECIMAL_BYTES_MAX: usize = 416;
const MICROS_PER_SECOND: i64 = 1_000_000;
const SECONDS_PER_DAY: i64 = 86_400;
/// What Debezium writes for PostgreSQL's timestamps `infinity` and `-infinity`, in any unit.
const DEBEZIUM_INFINITY: [i64; 2] = [9_223_372_036_825_200_000, -9_223_372_036_832_400_000];
/// Iceberg has no infinite timestamps. These are beyond all others, and DuckDB shows them as infinite.
const INFINITY: [i64; 2] = [i64::MAX, -i64::MAX];

type Scalar = Result<DataValue<'static>, Misfit>;

/// Why a value does not fit its type. It never quotes the value.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub(crate) enum Misfit {
    #[error("the number does not fit decimal({0}, {1})")]
    Decimal(u8, u8),
    #[error("a time or a timestamp is out of range")]
    TimeRange,
    #[error("the value is not a date such as 2027-01-31")]
    Date,
    #[error("the value is not a time such as 09:30:00")]
    Time,
    #[error("the value is not a timestamp with a time zone, such as 2027-01-31T09:30:00Z")]
    Timestamp,
    #[error("the value does not have the type that its schema declares")]
    Type,
    #[cfg(feature = "schemas")]
    #[error("a number is not an integer of 64 bits")]
    Integer,
    #[cfg(feature = "schemas")]
    #[error("an object has members that its schema does not declare")]
    Undeclared,
    #[cfg(feature = "schemas")]
    #[error("a message has fields that its schema does not define")]
    UnknownField,
}

/// `bytes` are the number without its scale, in two's complement.
pub(crate) fn decimal_of_bytes(data_type: &DataType, bytes: &[u8], scale: i64) -> Scalar {
    let (precision, wanted) = digits_of(data_type)?;
    let misfit = Misfit::Decimal(precision, wanted);
    if bytes.len() > DECIMAL_BYTES_MAX {
        return Err(misfit);
    }
    let number = BigInt::from_signed_bytes_be(bytes);
    if scale != i64::from(wanted) {
        return decimal_of_digits(data_type, &number.to_string(), scale);
    }
    let number = i128::try_from(number).ok();
    let fitting = number.filter(|it| it.unsigned_abs() < 10_u128.pow(precision.into()));
    fitting.map(DataValue::Decimal).ok_or(misfit)
}

/// The text is a number such as `-12.50` or `1.25E+3`.
#[cfg(any(feature = "schemas", test))]
pub(crate) fn decimal_of_text(data_type: &DataType, text: &str) -> Scalar {
    let (number, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let exponent: i32 = exponent.parse().map_err(|_| Misfit::Type)?;
    let scale = fraction.len() as i64 - i64::from(exponent);
    decimal_of_digits(data_type, &format!("{whole}{fraction}"), scale)
}

fn decimal_of_digits(data_type: &DataType, signed: &str, scale: i64) -> Scalar {
    let (precision, wanted) = digits_of(data_type)?;
    let digits = signed.strip_prefix(['-', '+']).unwrap_or(signed);
    if digits.is_empty() || !digits.bytes().all(|it| it.is_ascii_digit()) {
        return Err(Misfit::Type);
    }
    let digits = digits.trim_start_matches('0');
    let significant = digits.trim_end_matches('0');
    if significant.is_empty() {
        return Ok(DataValue::Decimal(0));
    }
    let zeros = i64::from(wanted) - scale + (digits.len() - significant.len()) as i64;
    if zeros < 0 || significant.len() as i64 + zeros > i64::from(precision) {
        return Err(Misfit::Decimal(precision, wanted));
    }
    let magnitude: i128 = significant.parse().expect("it has at most 38 digits");
    let sign = if signed.starts_with('-') { -1 } else { 1 };
    Ok(DataValue::Decimal(
        sign * magnitude * 10_i128.pow(zeros as u32),
    ))
}

fn digits_of(data_type: &DataType) -> Result<(u8, u8), Misfit> {
    match *data_type {
        DataType::Decimal { precision, scale } => Ok((precision, scale)),
        _ => Err(Misfit::Type),
    }
}

/// A time or a timestamp that is a count of units.
pub(crate) fn time_of_count(data_type: &DataType, count: i64, per_second: i64) -> Scalar {
    if *data_type == DataType::Time {
        if !(0..SECONDS_PER_DAY * per_second).contains(&count) {
            return Err(Misfit::TimeRange);
        }
    } else if let Some(sign) = DEBEZIUM_INFINITY.iter().position(|it| *it == count) {
        return Ok(DataValue::Integer(INFINITY[sign]));
    }
    let micros = match per_second {
        ..=MICROS_PER_SECOND => count.checked_mul(MICROS_PER_SECOND / per_second),
        _ => Some(count.div_euclid(per_second / MICROS_PER_SECOND)),
    };
    micros.map(DataValue::Integer).ok_or(Misfit::TimeRange)
}

/// A date, a time or a timestamp in the form of ISO 8601. Debezium appends a `Z` even to those without a time zone.
pub(crate) fn time_of_text(data_type: &DataType, text: &str) -> Scalar {
    let local = text.strip_suffix('Z').unwrap_or(text);
    let micros = match (data_type, text) {
        (DataType::Date, _) => return date(local.parse().ok()),
        (DataType::Time, _) => return time(local.parse().ok()),
        (_, "infinity") => Some(INFINITY[0]),
        (_, "-infinity") => Some(INFINITY[1]),
        (DataType::Timestamp { is_utc: false }, _) => {
            let parsed = local.parse::<NaiveDateTime>().ok();
            parsed.map(|it| it.and_utc().timestamp_micros())
        }
        _ => {
            let parsed = text.parse::<DateTime<FixedOffset>>().ok();
            parsed.map(|it| it.timestamp_micros())
        }
    };
    micros.map(DataValue::Integer).ok_or(Misfit::Timestamp)
}

pub(crate) fn date(date: Option<NaiveDate>) -> Scalar {
    let midnight = date.ok_or(Misfit::Date)?.and_time(NaiveTime::MIN);
    Ok(DataValue::Integer(
        midnight.and_utc().timestamp() / SECONDS_PER_DAY,
    ))
}

pub(crate) fn time(time: Option<NaiveTime>) -> Scalar {
    let time = time.ok_or(Misfit::Time)?;
    let micros = i64::from(time.num_seconds_from_midnight()) * MICROS_PER_SECOND
        + i64::from(time.nanosecond() / 1000);
    time_of_count(&DataType::Time, micros, MICROS_PER_SECOND)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    const UTC: DataType = DataType::Timestamp { is_utc: true };

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn a_decimal_keeps_its_value_or_is_a_misfit(number: i32, zeros in 0..4_u32, from in -3..12_i64, precision in 6..=20_u8, scale in 0..=6_u8) {
            let (number, data_type) = (i128::from(number) * 10_i128.pow(zeros), DataType::Decimal { precision, scale });
            // The value times 10 to the power of 12 is an integer.
            let (exact, unit) = (number * 10_i128.pow((12 - from) as u32), 10_i128.pow(12 - u32::from(scale)));
            let fits = exact % unit == 0 && (exact / unit).abs() < 10_i128.pow(precision.into());
            let expected = if fits { Ok(DataValue::Decimal(exact / unit)) } else { Err(Misfit::Decimal(precision, scale)) };
            prop_assert_eq!(&decimal_of_bytes(&data_type, &number.to_be_bytes(), from), &expected);
            prop_assert_eq!(&decimal_of_text(&data_type, &format!("{number}.0e{}", -from)), &expected);
        }

        #[test]
        fn a_timestamp_is_the_same_as_text_and_as_a_count(nanos: i64, minutes in -720..720_i32) {
            let zoned = DateTime::from_timestamp_nanos(nanos).with_timezone(&FixedOffset::east_opt(minutes * 60).unwrap());
            prop_assert_eq!(time_of_text(&UTC, &zoned.to_rfc3339()), time_of_count(&UTC, nanos, 1_000_000_000));
        }
    }

    #[test]
    fn what_has_no_exact_value_is_a_misfit() {
        let money = DataType::Decimal {
            precision: 38,
            scale: 2,
        };
        for text in [
            "",
            "-",
            "1,5",
            "NaN",
            "1e",
            "1e99999999999",
            "0.001",
            "1e36",
        ] {
            assert!(decimal_of_text(&money, text).is_err(), "{text}");
        }
        assert!(decimal_of_bytes(&money, &[1; 100_000], i32::MAX.into()).is_err());
        assert_eq!(
            time_of_text(&UTC, "2027-01-31T09:30:00"),
            Err(Misfit::Timestamp)
        );
        assert_eq!(
            time_of_count(&DataType::Time, 86_400_000, 1000),
            Err(Misfit::TimeRange)
        );
    }

    #[test]
    fn infinite_timestamps_are_beyond_all_others() {
        let latest = Ok(DataValue::Integer(i64::MAX));
        assert_eq!(time_of_text(&UTC, "infinity"), latest);
        assert_eq!(time_of_count(&UTC, DEBEZIUM_INFINITY[0], 1000), latest);
    }
}
