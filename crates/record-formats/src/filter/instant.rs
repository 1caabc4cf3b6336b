//! Dates and times in text, which are compared as points in time whatever their zones and fractions of a second.

use chrono::{DateTime, FixedOffset, NaiveDate, NaiveDateTime, NaiveTime, Utc};

const WITHOUT_ZONE: [&str; 4] = ["%FT%T%.f", "%F %T%.f", "%FT%R", "%F %R"];

/// Text without a zone is in UTC, and a date stands for its midnight.
pub(super) fn instant_of(text: &str) -> Option<DateTime<Utc>> {
    if text.as_bytes().get(4) != Some(&b'-') {
        return None;
    }
    if let Ok(time) = text.parse::<DateTime<FixedOffset>>() {
        return Some(time.to_utc());
    }
    let text = text.strip_suffix('Z').unwrap_or(text);
    let time = WITHOUT_ZONE
        .iter()
        .find_map(|it| NaiveDateTime::parse_from_str(text, it).ok());
    let time = time.or_else(|| Some(text.parse::<NaiveDate>().ok()?.and_time(NaiveTime::MIN)))?;
    Some(time.and_utc())
}
