//! Validators for configuration values, beyond their type.

use std::fmt;

use super::ConfigValue;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfigValidator {
    /// Any value of the type.
    Any,
    /// A number of at least this.
    AtLeast(i64),
    /// A number in this range, inclusive.
    Within(i64, i64),
    /// One of these strings.
    OneOf(&'static [&'static str]),
    /// The same, in any letter case.
    OneOfAnyCase(&'static [&'static str]),
    /// A list of these strings; duplicates are dropped, an empty list is allowed.
    EachOf(&'static [&'static str]),
    /// A gzip level: 1 to 9, or -1 for the library's default.
    GzipLevel,
    /// `*`, or a list of `partition:broker`.
    ThrottledReplicas,
}

impl ConfigValidator {
    /// Validates the value and removes duplicates from lists. The error is the reason.
    pub(super) fn apply(self, value: &mut ConfigValue) -> Result<(), String> {
        match (self, value) {
            (ConfigValidator::AtLeast(least), value) => at_least(number(value), least),
            (ConfigValidator::Within(least, most), value) => {
                at_least(number(value), least)?;
                at_most(number(value), most)
            }
            (ConfigValidator::OneOf(allowed), ConfigValue::String(text)) => one_of(text, allowed),
            (ConfigValidator::OneOfAnyCase(allowed), ConfigValue::String(text)) => {
                text.make_ascii_lowercase();
                one_of(text, allowed)
            }
            (ConfigValidator::EachOf(allowed), ConfigValue::List(items)) => each_of(items, allowed),
            (ConfigValidator::GzipLevel, ConfigValue::Int(level))
                if !matches!(level, -1 | 1..=9) =>
            {
                Err("the value must be -1 or between 1 and 9".to_owned())
            }
            (ConfigValidator::ThrottledReplicas, ConfigValue::List(items)) => {
                throttled_replicas(items)
            }
            _ => Ok(()),
        }
    }
}

impl fmt::Display for ConfigValidator {
    /// The allowed values, in the notation of Kafka's documentation.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ConfigValidator::Any => Ok(()),
            ConfigValidator::AtLeast(least) => write!(f, "[{least},...]"),
            ConfigValidator::Within(least, most) => write!(f, "[{least},...,{most}]"),
            ConfigValidator::OneOf(allowed)
            | ConfigValidator::OneOfAnyCase(allowed)
            | ConfigValidator::EachOf(allowed) => {
                write!(f, "[{}]", allowed.join(", "))
            }
            ConfigValidator::GzipLevel => f.write_str("[1,...,9] or -1"),
            ConfigValidator::ThrottledReplicas => {
                f.write_str("[partitionId]:[brokerId],[partitionId]:[brokerId],...")
            }
        }
    }
}

/// Kafka compares as floating-point numbers, so NaN passes every range check.
fn number(value: &ConfigValue) -> f64 {
    match value {
        ConfigValue::Int(value) => f64::from(*value),
        ConfigValue::Long(value) => *value as f64,
        ConfigValue::Double(value) => *value,
        ConfigValue::Boolean(_) | ConfigValue::String(_) | ConfigValue::List(_) => f64::NAN,
    }
}

fn at_least(value: f64, least: i64) -> Result<(), String> {
    if value < least as f64 {
        return Err(format!("the value must be at least {least}"));
    }
    Ok(())
}

fn at_most(value: f64, most: i64) -> Result<(), String> {
    if value > most as f64 {
        return Err(format!("the value must be at most {most}"));
    }
    Ok(())
}

fn one_of(text: &str, allowed: &[&str]) -> Result<(), String> {
    if allowed.contains(&text) {
        return Ok(());
    }
    Err(format!("the value must be one of: {}", allowed.join(", ")))
}

fn each_of(items: &mut Vec<String>, allowed: &[&str]) -> Result<(), String> {
    let mut kept: Vec<String> = Vec::with_capacity(items.len());
    for item in items.drain(..) {
        if item.is_empty() {
            return Err("the list must not contain empty items".to_owned());
        }
        one_of(&item, allowed).map_err(|reason| format!("'{item}' is not allowed: {reason}"))?;
        if !kept.contains(&item) {
            kept.push(item);
        }
    }
    *items = kept;
    Ok(())
}

fn throttled_replicas(items: &[String]) -> Result<(), String> {
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let is_replica = |item: &String| {
        item.is_empty()
            || item
                .split_once(':')
                .is_some_and(|(partition, broker)| is_number(partition) && is_number(broker))
    };
    if items.concat() == "*" || items.iter().all(is_replica) {
        return Ok(());
    }
    Err("the value must be '*' or a list of partition:broker pairs".to_owned())
}
