//! Dates and times, as jq has them with the GNU C library. The local time zone of a worker is UTC.
//!
//! A broken-down time is an array of the year, the month from 0, the day, the hour, the minute, the second, the day of the week
//! from Sunday, and the day of the year from 0.

use std::fmt::Write as _;
use std::ops::RangeInclusive;

use chrono::{DateTime, Datelike, Month, NaiveDate, Timelike, Utc, Weekday};
use ottla_platform::clock;

use super::strings::string;
use super::table::{Function, function};
use crate::jq::error::{Outcome, fail, unsupported};
use crate::jq::value::{Value, utf8};

/// The conversions that chrono prints as the C library does, for years of four digits.
const PRINTED: &str = "aAbBcCdDeFgGhHIjklmMnpPrRsStTuUVwWxXyYz%";
const OUT_OF_RANGE: &str =
    "a time is out of range: it must be in seconds since 1970, and not in milliseconds";

pub(super) fn functions() -> Vec<Function> {
    vec![
        function!("now", |_| Ok(
            (clock::system().now_ms() as f64 / 1000.0).into()
        )),
        function!("gmtime", |seconds| broken_down(&seconds, "gmtime")),
        function!("localtime", |seconds| broken_down(&seconds, "localtime")),
        function!("mktime", |fields| match &fields {
            Value::Array(fields) => match time_of(fields, "mktime")?.timestamp() {
                -1 => fail("invalid gmtime representation"),
                -2 => fail("mktime not supported on this platform"),
                seconds => Ok((seconds as f64).into()),
            },
            _ => fail("mktime requires array inputs"),
        }),
        function!("strftime", |time, format| print(
            &time,
            &format,
            ("strftime/1", "GMT")
        )),
        function!("strflocaltime", |time, format| print(
            &time,
            &format,
            ("strflocaltime/1", "UTC")
        )),
        function!("strptime", |text, format| {
            let complaint = "strptime/1 requires string inputs and arguments";
            parse(
                utf8(string(&text, complaint)?)?,
                utf8(string(&format, complaint)?)?,
            )
        }),
    ]
}

fn from_seconds(seconds: f64) -> Outcome<DateTime<Utc>> {
    let time = DateTime::from_timestamp(seconds as i64, 0).filter(|_| !seconds.is_nan());
    time.map_or_else(|| unsupported(OUT_OF_RANGE), Ok)
}

fn broken_down(seconds: &Value, function: &str) -> Outcome {
    let Some(seconds) = seconds.as_f64() else {
        return fail(format_args!("{function}() requires numeric inputs"));
    };
    let mut fields = fields_of(from_seconds(seconds)?);
    fields[5] += seconds - seconds.floor();
    Ok(Value::from_iter(fields.map(Value::from)))
}

fn fields_of(time: DateTime<Utc>) -> [f64; 8] {
    let weekday = time.weekday().num_days_from_sunday();
    let fields = [
        0,
        time.month0(),
        time.day(),
        time.hour(),
        time.minute(),
        time.second(),
        weekday,
        time.ordinal0(),
    ];
    let mut fields = fields.map(f64::from);
    fields[0] = time.year().into();
    fields
}

fn time_of(array: &[Value], function: &str) -> Outcome<DateTime<Utc>> {
    let mut fields = [1900.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0];
    for (field, value) in fields.iter_mut().zip(array) {
        match value.as_f64().filter(|it| !it.is_nan()) {
            Some(number) => *field = number,
            None => return fail(format_args!("{function} requires parsed datetime inputs")),
        }
    }
    normalized(fields)
}

/// A field beyond its range carries over, so that day 0 is the last of the month before.
fn normalized(mut fields: [f64; 8]) -> Outcome<DateTime<Utc>> {
    fields[0] -= 1900.0;
    let [year, month, day, hour, minute, second, ..] = fields.map(|it| i64::from(it as i32));
    let year = i32::try_from(1900 + year + month.div_euclid(12)).ok();
    let first = year.and_then(|it| NaiveDate::from_ymd_opt(it, month.rem_euclid(12) as u32 + 1, 1));
    let start = first.map_or(f64::NAN, |it| {
        it.and_time(Default::default()).and_utc().timestamp() as f64
    });
    from_seconds(start + ((((day - 1) * 24 + hour) * 60 + minute) * 60 + second) as f64)
}

fn print(time: &Value, format: &Value, (function, zone): (&str, &str)) -> Outcome {
    let complaint = format!("{function} requires a string format");
    let time = match time {
        Value::Number(seconds) => from_seconds(seconds.to_f64())?,
        Value::Array(fields) => {
            string(format, &complaint).and_then(|_| time_of(fields, function))?
        }
        _ => return fail(format_args!("{function} requires parsed datetime inputs")),
    };
    let (mut text, mut rest) = (String::new(), utf8(string(format, &complaint)?)?);
    while let Some((before, after)) = rest.split_once('%') {
        text.push_str(before);
        let name = after.strip_prefix(['-', '_', '0']).unwrap_or(after);
        rest = &name[name.chars().next().map_or(0, char::len_utf8)..];
        let (conversion, name) = (
            &after[..after.len() - rest.len()],
            &name[..name.len() - rest.len()],
        );
        let is_known = !name.is_empty()
            && if conversion == name {
                PRINTED
            } else {
                "deHIjklmMSUVWy"
            }
            .contains(name);
        match conversion {
            "Z" => text.push_str(zone),
            "Y" => text.push_str(&time.year().to_string()),
            _ if "cCDFgGxy".contains(name) && !(1001..9999).contains(&time.year()) => {
                return unsupported(OUT_OF_RANGE);
            }
            _ if is_known && write!(text, "{}", time.format(&format!("%{conversion}"))).is_ok() => {
            }
            _ => return unsupported(format_args!("{function} does not support %{conversion}")),
        }
    }
    Ok((text + rest).into())
}

fn parse(text: &str, format: &str) -> Outcome {
    let mut parser = TimeParser {
        rest: text,
        // The last two are what jq returns for a text without a date.
        fields: [1900.0, 0.0, 0.0, 0.0, 0.0, 0.0, 8.0, 367.0],
        has_date: false,
        has_weekday: false,
        is_twelve_hour: false,
        is_afternoon: false,
    };
    if !parser.follow(format)? || parser.rest.starts_with(|it| !is_space(it)) {
        return fail(format_args!(
            "date \"{text}\" does not match format \"{format}\""
        ));
    }
    let mut fields = parser.fields;
    if parser.is_twelve_hour && parser.is_afternoon {
        fields[3] += 12.0;
    }
    if parser.has_date {
        let day = |month, day| normalized([fields[0], month, day, 0.0, 0.0, 0.0, 0.0, 0.0]);
        let (date, new_year) = (day(fields[1], fields[2])?, day(0.0, 1.0)?);
        if fields[0] == 0.0 {
            return unsupported("strptime/1 does not support the year 0");
        } else if !parser.has_weekday {
            fields[6] = date.weekday().num_days_from_sunday().into();
        }
        fields[7] = (date - new_year).num_days() as f64;
    }
    let rest = (!parser.rest.is_empty()).then(|| parser.rest.into());
    Ok(fields.into_iter().map(Value::from).chain(rest).collect())
}

fn is_space(character: char) -> bool {
    matches!(character, ' ' | '\t'..='\r')
}

struct TimeParser<'a> {
    rest: &'a str,
    fields: [f64; 8],
    has_date: bool,
    has_weekday: bool,
    is_twelve_hour: bool,
    is_afternoon: bool,
}

impl TimeParser<'_> {
    /// Returns whether the text matches the format.
    fn follow(&mut self, format: &str) -> Outcome<bool> {
        let mut format = format.chars();
        while let Some(next) = format.next() {
            let matches = match next {
                '%' => self.convert(format.next().unwrap_or(' '))?,
                _ if is_space(next) => self.skip(is_space),
                _ => self.take(next),
            };
            if !matches {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn convert(&mut self, conversion: char) -> Outcome<bool> {
        let (field, number) = match conversion {
            'Y' => (0, self.number(0..=9999)),
            'y' => (
                0,
                self.number(0..=99)
                    .map(|it| it + if it < 69 { 2000 } else { 1900 }),
            ),
            'm' => (1, self.number(1..=12).map(|it| it - 1)),
            'b' | 'B' | 'h' => (
                1,
                self.name(|it| Some(it.parse::<Month>().ok()?.number_from_month() - 1)),
            ),
            'd' | 'e' => (2, self.number(1..=31)),
            'H' | 'k' => (3, self.number(0..=23)),
            'I' | 'l' => (3, self.number(1..=12).map(|it| it % 12)),
            'M' => (4, self.number(0..=59)),
            'S' => (5, self.number(0..=61)),
            'a' | 'A' => (
                6,
                self.name(|it| Some(it.parse::<Weekday>().ok()?.num_days_from_sunday())),
            ),
            'p' => {
                let half = self.name(|it| {
                    ["am", "pm"]
                        .iter()
                        .position(|half| it.eq_ignore_ascii_case(half))
                });
                self.is_afternoon = half == Some(1);
                return Ok(half.is_some());
            }
            'F' => return self.follow("%Y-%m-%d"),
            'D' | 'x' => return self.follow("%m/%d/%y"),
            'T' | 'X' => return self.follow("%H:%M:%S"),
            'R' => return self.follow("%H:%M"),
            's' => return self.seconds(),
            'z' => return Ok(self.offset()),
            'Z' => return Ok(self.skip(is_space) && self.skip(|it| !is_space(it))),
            'n' | 't' => return Ok(self.skip(is_space)),
            '%' => return Ok(self.take('%')),
            _ => return unsupported(format_args!("strptime/1 does not support %{conversion}")),
        };
        self.has_date |= field <= 2;
        self.has_weekday |= field == 6;
        if field == 3 {
            self.is_twelve_hour = matches!(conversion, 'I' | 'l');
        }
        self.fields[field] = number.unwrap_or_default().into();
        Ok(number.is_some())
    }

    /// Takes another digit only while the number could stay in its range.
    fn number(&mut self, range: RangeInclusive<u32>) -> Option<u32> {
        self.skip(is_space);
        let mut number = None;
        for digit in self.rest.bytes().take(range.end().ilog10() as usize + 1) {
            let tens = number.unwrap_or(0) * 10;
            if !digit.is_ascii_digit() || tens > *range.end() {
                break;
            }
            (number, self.rest) = (Some(tens + u32::from(digit - b'0')), &self.rest[1..]);
        }
        number.filter(|it| range.contains(it))
    }

    /// Takes the longest beginning that is a name.
    fn name<T>(&mut self, parse: fn(&str) -> Option<T>) -> Option<T> {
        let (length, found) = (2..=9)
            .rev()
            .find_map(|it| Some((it, parse(self.rest.get(..it)?)?)))?;
        self.rest = &self.rest[length..];
        Some(found)
    }

    fn seconds(&mut self) -> Outcome<bool> {
        let before = self.rest;
        self.skip(|it| it.is_ascii_digit());
        let Ok(seconds) = before[..before.len() - self.rest.len()].parse() else {
            return Ok(false);
        };
        self.fields = fields_of(from_seconds(seconds)?);
        Ok(true)
    }

    /// jq checks the offset from UTC, but does not apply it.
    fn offset(&mut self) -> bool {
        self.skip(is_space);
        if self.take('Z') {
            return true;
        }
        if !(self.take('+') || self.take('-')) || self.two_digits().is_none() {
            return false;
        }
        self.take(':');
        if self.rest.starts_with(|it: char| it.is_ascii_digit()) {
            return self.two_digits().is_some_and(|it| it < 60);
        }
        true
    }

    fn two_digits(&mut self) -> Option<u8> {
        let (digits, rest) = self.rest.split_at_checked(2)?;
        self.rest = rest;
        digits.parse().ok().filter(|_| !digits.starts_with('+'))
    }

    fn take(&mut self, character: char) -> bool {
        let rest = self.rest.strip_prefix(character);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    /// Always succeeds.
    fn skip(&mut self, is_skipped: fn(char) -> bool) -> bool {
        self.rest = self.rest.trim_start_matches(is_skipped);
        true
    }
}
