//! A bound for a topic config, for the number of partitions or for the replication factor.

use std::fmt;

use ottla_protocol::extensions::tenants::with_unit;

use crate::config::{ConfigType, ConfigValue, topic_key};

pub(super) const PARTITIONS: &str = "partitions";
pub(super) const REPLICATION_FACTOR: &str = "replication.factor";

#[derive(Clone, Debug)]
pub(super) struct Bound {
    pub(super) name: String,
    relation: Relation,
    /// As it was written.
    text: String,
}

#[derive(Clone, Debug)]
enum Relation {
    AtLeast(f64),
    AtMost(f64),
    OneOf(Vec<ConfigValue>),
}

impl Bound {
    /// Reads `NAME>=NUMBER`, `NAME<=NUMBER` or `NAME=VALUE|VALUE`.
    pub(super) fn parse(text: &str) -> Result<Bound, String> {
        let form =
            || format!("{text:?} must have the form NAME>=NUMBER, NAME<=NUMBER or NAME=VALUE");
        let (left, value) = text.split_once('=').ok_or_else(form)?;
        let name = left.strip_suffix(['<', '>']).unwrap_or(left).trim();
        let kind = match topic_key(name) {
            Some(key) => key.kind,
            None if [PARTITIONS, REPLICATION_FACTOR].contains(&name) => ConfigType::Long,
            None => {
                return Err(format!(
                    "{name:?} is not a topic config, {PARTITIONS} or {REPLICATION_FACTOR}"
                ));
            }
        };
        let parse =
            |value| ConfigValue::parse(kind, value).map_err(|error| format!("{text:?}: {error}"));
        let number = || {
            magnitude(name, &parse(value)?)
                .ok_or_else(|| format!("{name} is not a number, so only = can be used with it"))
        };
        let relation = match left.chars().next_back() {
            Some('>') => Relation::AtLeast(number()?),
            Some('<') => Relation::AtMost(number()?),
            _ => Relation::OneOf(value.split('|').map(parse).collect::<Result<_, _>>()?),
        };
        Ok(Bound {
            name: name.to_owned(),
            relation,
            text: text.to_owned(),
        })
    }

    pub(super) fn allows(&self, value: &ConfigValue) -> bool {
        let number = magnitude(&self.name, value);
        match &self.relation {
            Relation::AtLeast(least) => number.is_some_and(|it| it >= *least),
            Relation::AtMost(most) => number.is_some_and(|it| it <= *most),
            Relation::OneOf(allowed) => allowed.iter().any(|it| is_same(it, value)),
        }
    }

    /// The highest whole number that the bound allows, if there is one.
    pub(super) fn maximum(&self) -> Option<i64> {
        let most = match &self.relation {
            Relation::AtLeast(_) => return None,
            Relation::AtMost(most) => *most,
            Relation::OneOf(allowed) => allowed
                .iter()
                .filter_map(|it| magnitude(&self.name, it))
                .reduce(f64::max)?,
        };
        most.is_finite().then_some(most as i64)
    }

    /// What to do about a violation. It has the plain number, because Kafka's tools accept no units.
    pub(super) fn advice(&self) -> String {
        let relation = match self.relation {
            Relation::AtLeast(_) => "at least ",
            Relation::AtMost(_) => "at most ",
            Relation::OneOf(_) => "",
        };
        let value = self.text.split_once('=').map_or("", |it| it.1.trim());
        format!(
            "set {} to {relation}{}",
            self.name,
            value.replace('|', " or ")
        )
    }

    /// Whether a topic that breaks the bound may still make this change: it keeps its value, or comes closer to the bound.
    pub(super) fn tolerates(&self, before: &ConfigValue, after: &ConfigValue) -> bool {
        let (old, new) = (magnitude(&self.name, before), magnitude(&self.name, after));
        match self.relation {
            Relation::AtLeast(_) => new >= old,
            Relation::AtMost(_) => new <= old,
            Relation::OneOf(_) => is_same(before, after),
        }
    }
}

impl fmt::Display for Bound {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&with_unit(&self.text))
    }
}

/// Except as a compression level, -1 means unlimited.
fn magnitude(name: &str, value: &ConfigValue) -> Option<f64> {
    let number = match value {
        ConfigValue::Int(number) => f64::from(*number),
        ConfigValue::Long(number) => *number as f64,
        ConfigValue::Double(number) => *number,
        ConfigValue::Boolean(_) | ConfigValue::String(_) | ConfigValue::List(_) => return None,
    };
    Some(if number < 0.0 && !name.starts_with("compression.") {
        f64::INFINITY
    } else {
        number
    })
}

/// The order of a list does not matter.
fn is_same(one: &ConfigValue, other: &ConfigValue) -> bool {
    match (one, other) {
        (ConfigValue::List(one), ConfigValue::List(other)) => {
            one.iter().all(|it| other.contains(it)) && other.iter().all(|it| one.contains(it))
        }
        _ => one == other,
    }
}
