//! Parses points in time: `2026-11-23T10:00:00Z` (RFC 3339), `2026-11-23 10:00`, `2026-11-23`, milliseconds since the
//! epoch, `now`, or a duration ago: `-2h`. Each may have `@` in front. A time without a zone is in UTC.

use chrono::{DateTime, Datelike, NaiveDateTime, Timelike};

use super::durations::{format_seconds, parse_duration};

const DAY_MS: i64 = 86_400_000;
/// The calendar repeats after 400 years, which have 146,097 days.
const CALENDAR_CYCLE_MS: i64 = 146_097 * DAY_MS;

/// A time in March 1973. Smaller numbers are probably meant as seconds or as offsets.
pub const NUMBER_MIN: i64 = 100_000_000_000;

/// Parses a time as milliseconds since the epoch, given the current time.
pub fn parse_timestamp(text: &str, now_ms: i64) -> Result<i64, String> {
    let text = without_mark(text);
    if text.eq_ignore_ascii_case("now") {
        return Ok(now_ms);
    }
    check_number(text)?;
    if let Some(span) = text.strip_prefix('-') {
        let ago = parse_duration(span)?;
        return Ok(now_ms
            .saturating_sub(i64::try_from(ago.as_millis()).unwrap_or(i64::MAX))
            .max(0));
    }
    if let Ok(ms) = text.parse::<u64>() {
        return i64::try_from(ms).map_err(|_| format!("\"{text}\" is too far in the future"));
    }
    calendar_time(text).ok_or_else(|| {
        format!("\"{text}\" is not a time such as 2026-11-23T10:00:00Z, 2026-11-23 10:00, 2026-11-23, -2h, or milliseconds since 1970")
    })
}

fn without_mark(text: &str) -> &str {
    text.trim().strip_prefix('@').unwrap_or(text.trim())
}

/// Rejects a number that is probably not meant as milliseconds since the epoch.
fn check_number(text: &str) -> Result<(), String> {
    match text.parse::<i64>() {
        Ok(number @ 100_000_000..NUMBER_MIN) => Err(format!(
            "{number} looks like seconds, but a time is in milliseconds since 1970: for {}, write {number}000",
            format_timestamp(number * 1000)
        )),
        Ok(number @ 1..100_000_000) => Err(format!(
            "{number} looks like an offset or a duration, but a time is in milliseconds since 1970: if you mean {}, write that",
            format_timestamp_ms(number)
        )),
        Ok(number @ ..=-1) => Err(format!(
            "{number} has no unit: for a time before now, write {number}s or {number}h"
        )),
        _ => Ok(()),
    }
}

/// Says which time was understood: `2026-11-23T10:00:00Z (2.0 h ago)`.
pub fn describe_timestamp(ms: i64, now_ms: i64) -> String {
    let (time, distance) = (format_timestamp(ms), ms.abs_diff(now_ms));
    match format_seconds(distance as f64 / 1000.0) {
        _ if distance < 1000 => format!("{time} (now)"),
        span if ms < now_ms => format!("{time} ({span} ago)"),
        span => format!("{time} ({span} from now)"),
    }
}

/// Like [`format_timestamp`], with milliseconds.
pub fn format_timestamp_ms(ms: i64) -> String {
    let whole = format_timestamp(ms);
    format!(
        "{}.{:03}Z",
        whole.trim_end_matches('Z'),
        ms.rem_euclid(1000)
    )
}

/// Formats milliseconds since the epoch, without the fraction of a second.
pub fn format_timestamp(ms: i64) -> String {
    // A record can have any timestamp, but chrono's years end at about 262,000.
    let time = DateTime::from_timestamp_millis(ms.rem_euclid(CALENDAR_CYCLE_MS))
        .expect("the years 1970 to 2369 are in range");
    let year = i64::from(time.year()) + 400 * ms.div_euclid(CALENDAR_CYCLE_MS);
    let (month, day) = (time.month(), time.day());
    let (hour, minute, second) = (time.hour(), time.minute(), time.second());
    format!("{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}Z")
}

/// A date, or a date and a time. Unlike chrono's parser for RFC 3339, this requires neither seconds nor a zone.
fn calendar_time(text: &str) -> Option<i64> {
    // chrono would read 23-11-26 as a day of the year 23.
    text.find('-').filter(|year_digits| *year_digits == 4)?;
    let text = text.strip_suffix("UTC").map_or(text, str::trim_end);
    let (date, time) = text.split_once(['T', 't', ' ']).unwrap_or((text, "00:00"));
    let text = format!("{date} {time}");
    ["%F %T%.f", "%F %R"].into_iter().find_map(|format| {
        let time = DateTime::parse_from_str(&text, &format!("{format}%#z"))
            .map(|it| it.naive_utc())
            .or_else(|_| NaiveDateTime::parse_from_str(&text, format));
        Some(time.ok()?.and_utc().timestamp_millis())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_printed_time_is_read_as_the_same() {
        assert_eq!(format_timestamp(0), "1970-01-01T00:00:00Z");
        assert_eq!(format_timestamp(1_709_210_096_999), "2024-02-29T12:34:56Z");
        for day in 0..40_000 {
            let ms = day * DAY_MS + 86_399_000;
            assert_eq!(parse_timestamp(&format_timestamp(ms), 0), Ok(ms));
        }
    }

    #[test]
    fn every_timestamp_can_be_printed() {
        assert_eq!(format_timestamp(-1), "1969-12-31T23:59:59Z");
        assert_eq!(format_timestamp(i64::MAX), "292278994-08-17T07:12:55Z");
        assert_eq!(format_timestamp(i64::MIN), "-292275055-05-16T16:47:04Z");
    }

    const NOW: i64 = 1_000_000_000_000;

    #[test]
    fn times_are_parsed_in_each_form() {
        for (text, ms) in [
            ("1970-01-01", 0),
            ("1970-01-01T00:00:00Z", 0),
            ("2001-09-09T01:46:40Z", NOW),
            ("2001-09-09T03:46:40.25+02:00", NOW + 250),
            ("2001-09-08t23:46:40.1239-02:00", NOW + 123),
            ("2000-02-29 12:00Z", 951_825_600_000),
            ("1969-12-31T23:59:59Z", -1000),
            ("2024-03-01", 1_709_251_200_000),
            ("2000-02-29 12:00", 951_825_600_000),
            ("@-2h", NOW - 7_200_000),
            ("now", NOW),
            ("0", 0),
            ("1970-01-01T00:00:01.500Z", 1500),
            ("1000000000000", NOW),
            ("-2h", NOW - 7_200_000),
        ] {
            assert_eq!(parse_timestamp(text, NOW), Ok(ms), "{text}");
        }
    }

    #[test]
    fn a_time_is_explained_and_doubtful_numbers_are_errors() {
        assert_eq!(
            describe_timestamp(NOW - 7_200_000, NOW),
            "2001-09-08T23:46:40Z (2.0 h ago)"
        );
        assert_eq!(format_timestamp_ms(NOW + 7), "2001-09-09T01:46:40.007Z");
        for (text, advice) in [
            (
                "@1000000000",
                "for 2001-09-09T01:46:40Z, write 1000000000000",
            ),
            ("1500", "if you mean 1970-01-01T00:00:01.500Z, write that"),
            ("-5", "write -5s or -5h"),
        ] {
            let error = parse_timestamp(text, NOW).unwrap_err();
            assert!(error.ends_with(advice), "{error}");
        }
    }

    #[test]
    fn invalid_times_are_errors() {
        for text in [
            "",
            "noon",
            "2026-13-01",
            "2026-02-29",
            "2026-00-10",
            "23-11-26",
            "2026-11-23 10:00 CET",
            "2026-11-23 10:00 PM",
            "2026-11-23T25:00Z",
            "2026-11-23T10:60Z",
            "2026-11-23T10:00+5",
            "2026-11-23T10:00:00.Z",
            "2026-11-23T10:00:00.x1Z",
            "-",
            "-2y",
            "2026-11-23-01",
            "99999999999999999999",
        ] {
            assert!(parse_timestamp(text, NOW).is_err(), "{text}");
        }
    }
}
