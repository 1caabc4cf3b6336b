//! Numbers with a unit: `10M` and `10MiB` are 10,485,760, as in Java's options.

use super::durations::{format_seconds, parse_duration};

const UNITS: [(char, u64); 4] = [
    ('K', 1 << 10),
    ('M', 1 << 20),
    ('G', 1 << 30),
    ('T', 1 << 40),
];

/// Parses a number that is at least 0, and may have a fraction and a unit.
pub fn parse_quantity(text: &str) -> Result<f64, String> {
    if let Some(short) = text.strip_suffix('B')
        && short.ends_with(UNITS.map(|it| it.0))
        && parse_quantity(short).is_ok()
    {
        return Err(format!(
            "\"{text}\" could count in thousands, but sizes here are powers of 1,024: write {short} or {short}iB"
        ));
    }
    let short = text.strip_suffix("iB").unwrap_or(text);
    let unit = UNITS
        .into_iter()
        .find(|(unit, _)| short.ends_with([*unit, unit.to_ascii_lowercase()]));
    let (number, factor) = match unit {
        Some((_, factor)) => (&short[..short.len() - 1], factor as f64),
        None => (text, 1.0),
    };
    let is_plain = number
        .bytes()
        .all(|byte| byte.is_ascii_digit() || byte == b'.');
    let parsed = number.parse::<f64>().ok().filter(|_| is_plain);
    parsed
        .map(|number| number * factor)
        .ok_or_else(|| format!("\"{text}\" is not a number such as 500, 0.5, 64K, 10M or 1G"))
}

/// The value of a Kafka config without a unit: `7d` for `retention.ms` becomes `604800000`, and `1G` for
/// `retention.bytes` becomes `1073741824`. Any other value stays as it is, for the broker to check.
///
/// # Errors
/// The config is a time or a size, and its value is a number with an invalid unit.
pub fn without_unit(config: &str, value: &str) -> Result<String, String> {
    let text = value.trim();
    let has_unit = text.starts_with(|it: char| it.is_ascii_digit())
        && text.ends_with(|it: char| it.is_ascii_alphabetic());
    let number = match ConfigUnit::of(config).filter(|_| has_unit) {
        Some(ConfigUnit::Milliseconds) => parse_duration(text).map(|it| it.as_millis()),
        Some(ConfigUnit::Bytes) => parse_quantity(text).map(|it| it as u128),
        None => return Ok(value.to_owned()),
    };
    number
        .map(|it| it.to_string())
        .map_err(|why| format!("the value of {config} is invalid: {why}"))
}

/// The value of a Kafka config for people: `604800000 (7 days)` for `retention.ms`.
pub fn with_unit(config: &str, value: &str) -> String {
    let meaning = match (ConfigUnit::of(config), value.parse::<i64>()) {
        (Some(_), Ok(-1))
            if config.ends_with("retention.ms") || config.ends_with("retention.bytes") =>
        {
            "no limit".to_owned()
        }
        (Some(_), Ok(i64::MAX)) => "no limit".to_owned(),
        (Some(ConfigUnit::Milliseconds), Ok(ms @ 0..1_000)) => return format!("{ms} ms"),
        (Some(ConfigUnit::Milliseconds), Ok(ms @ 0..)) => format_seconds(ms as f64 / 1e3),
        (Some(ConfigUnit::Bytes), Ok(bytes @ 0..1_024)) => return format!("{bytes} B"),
        (Some(ConfigUnit::Bytes), Ok(bytes @ 0..)) => format_bytes(bytes as f64),
        _ => return value.to_owned(),
    };
    format!("{value} ({meaning})")
}

enum ConfigUnit {
    Milliseconds,
    Bytes,
}

impl ConfigUnit {
    fn of(config: &str) -> Option<ConfigUnit> {
        if config.ends_with(".ms") {
            return Some(ConfigUnit::Milliseconds);
        }
        (config.split('.').any(|it| it == "bytes") || config.ends_with(".throttled.rate"))
            .then_some(ConfigUnit::Bytes)
    }
}

/// Formats a number with the largest unit of which it is a multiple.
pub fn format_quantity(number: f64) -> String {
    let unit = UNITS
        .into_iter()
        .rev()
        .find(|(_, factor)| number > 0.0 && number % *factor as f64 == 0.0);
    match unit {
        Some((unit, factor)) => format!("{}{unit}", number / factor as f64),
        None => number.to_string(),
    }
}

/// Formats a size for people: `512 B`, `1.5 GiB`.
pub fn format_bytes(bytes: f64) -> String {
    let mut units = UNITS.into_iter().rev();
    match units.find(|(_, factor)| bytes >= *factor as f64) {
        Some((unit, factor)) => format!("{:.1} {unit}iB", bytes / factor as f64),
        None => format!("{bytes:.0} B"),
    }
}

/// For example `1 topic`, `2 topics`.
pub fn counted(count: impl TryInto<u64>, noun: &str) -> String {
    match count.try_into().unwrap_or(0) {
        1 => format!("1 {noun}"),
        count => format!("{count} {noun}s"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_configs_for_times_and_sizes_take_units() {
        for (config, value, expected) in [
            ("retention.ms", "7d", "604800000"),
            ("retention.ms", "7", "7"),
            ("retention.ms", "-1", "-1"),
            ("segment.bytes", "1.5K", "1536"),
            ("max.message.bytes", "2MiB", "2097152"),
            ("compression.type", "1d", "1d"),
        ] {
            assert_eq!(
                without_unit(config, value).unwrap(),
                expected,
                "{config}={value}"
            );
        }
        assert!(
            without_unit("retention.ms", "1w")
                .unwrap_err()
                .ends_with("use ms, s, m, h or d")
        );
        assert!(
            without_unit("retention.bytes", "1GB")
                .unwrap_err()
                .ends_with("write 1G or 1GiB")
        );
    }

    #[test]
    fn times_and_sizes_are_shown_with_their_units() {
        for (config, value, expected) in [
            ("retention.ms", "604800000", "604800000 (7 days)"),
            ("retention.ms", "7", "7 ms"),
            ("log.retention.bytes", "-1", "-1 (no limit)"),
            ("segment.bytes", "1536", "1536 (1.5 KiB)"),
            ("local.retention.ms", "-2", "-2"),
            ("min.insync.replicas", "2", "2"),
        ] {
            assert_eq!(with_unit(config, value), expected);
        }
    }

    #[test]
    fn units_are_powers_of_1024() {
        for (text, number, printed) in [
            ("0", 0.0, "0"),
            ("500", 500.0, "500"),
            ("0.5", 0.5, "0.5"),
            ("1.5k", 1536.0, "1536"),
            ("64K", 65_536.0, "64K"),
            ("1024K", 1_048_576.0, "1M"),
            ("10M", 10_485_760.0, "10M"),
            ("1G", 1_073_741_824.0, "1G"),
        ] {
            assert_eq!(parse_quantity(text), Ok(number), "{text}");
            assert_eq!(format_quantity(number), printed);
        }
        for wrong in ["", "M", "-1", "10 M", "10MB", "inf", "NaN", "1e3", "1.2.3"] {
            assert!(parse_quantity(wrong).is_err(), "{wrong}");
        }
    }
}
