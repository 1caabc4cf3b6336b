//! The definition of a setting: name, type, default and valid values.
//!
//! A text is parsed to a [`SettingValue`] or rejected with a [`SettingValueError`]. The settings are defined in [`super::keys`], and the
//! sources of their texts are in [`super::source`]. Types and validation are those of Kafka's `ConfigDef`; the tests
//! compare them with facts/kafka-4.4-config-values.tsv.

use std::fmt;

use ottla_security::secret::Secret;

/// The definition of a setting that this broker supports.
#[derive(Debug)]
pub struct SettingDefinition {
    /// The name: that of Kafka, or one of our own, which start with `ottla.`.
    pub name: &'static str,
    pub kind: SettingType,
    /// The default as text; `None` if an unset value has a meaning of its own.
    pub default: Option<&'static str>,
    pub check: SettingValidator,
    /// A description in one line.
    pub doc: &'static str,
    pub scope: SettingScope,
}

/// What can have a value of its own of a setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettingScope {
    /// Only the broker.
    Broker,
    /// Also each listener.
    Listener,
    /// Also each listener, and there each SASL mechanism.
    Mechanism,
}

/// The types of Kafka's settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettingType {
    /// `true` or `false`, in upper or lower case.
    Boolean,
    /// Free text.
    String,
    /// 16 bits.
    Short,
    /// 32 bits.
    Int,
    /// 64 bits.
    Long,
    /// A decimal number.
    Double,
    /// A comma-separated list without empty or duplicate items.
    List,
    /// The name of a Java class.
    Class,
    /// A text that is never shown.
    Password,
}

/// Which values are valid.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum SettingValidator {
    Any,
    /// Numbers greater than or equal to this.
    AtLeast(i64),
    /// Numbers from the first to the second.
    Between(i64, i64),
    /// Numbers from the first to the second, or the third.
    BetweenOr(i64, i64, i64),
    /// Decimal numbers from 0 to 1.
    Fraction,
    /// One of these texts; for a list, any subset of them.
    OneOf(&'static [&'static str]),
    NotEmpty,
    /// A subset of these texts that is not empty.
    SomeOf(&'static [&'static str]),
    /// One of these texts, in upper or lower case. Kafka accepts it only as it is written here.
    OneOfAnyCase(&'static [&'static str]),
    /// One of these classes, whose work is done here as well, or nothing.
    Class {
        known: &'static [&'static str],
        /// What to do instead of using another class.
        instead: &'static str,
    },
}

/// A parsed value.
#[derive(Clone, Debug, PartialEq)]
pub enum SettingValue {
    /// For [`SettingType::Boolean`].
    Boolean(bool),
    /// For [`SettingType::String`] and [`SettingType::Class`], without surrounding white space.
    String(String),
    /// For [`SettingType::Short`], [`SettingType::Int`] and [`SettingType::Long`].
    Number(i64),
    /// For [`SettingType::Double`].
    Double(f64),
    /// For [`SettingType::List`].
    List(Vec<String>),
    /// For [`SettingType::Password`], without surrounding white space.
    Password(Secret),
}

/// Why a text is not a valid value of a setting.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum SettingValueError {
    /// For [`SettingType::Boolean`].
    #[error("the value must be true or false")]
    NotBoolean,
    /// For [`SettingType::Short`], [`SettingType::Int`] and [`SettingType::Long`].
    #[error("the value must be a {bits}-bit integer")]
    NotInteger { bits: u32 },
    /// For [`SettingType::Double`].
    #[error("the value must be a number")]
    NotNumber,
    /// The number is not valid by the setting's [`SettingValidator`].
    #[error("the value must be {0}")]
    OutOfRange(SettingValidator),
    /// The text is not valid by the setting's [`SettingValidator`].
    #[error("`{item}` is not one of {}", allowed.join(", "))]
    NotOneOf {
        item: String,
        allowed: &'static [&'static str],
    },
    /// There is nothing between two commas, or before or after the only one.
    #[error("the list contains an empty item")]
    EmptyItem,
    #[error("`{0}` is listed twice")]
    RepeatedItem(String),
    /// For [`SettingValidator::NotEmpty`].
    #[error("the value must not be empty")]
    Empty,
    /// For [`SettingValidator::Class`].
    #[error("Ottla cannot load custom Java classes: {instead}")]
    OtherClass { instead: &'static str },
}

impl SettingDefinition {
    pub(super) const fn new(
        name: &'static str,
        kind: SettingType,
        default: Option<&'static str>,
        check: SettingValidator,
        doc: &'static str,
    ) -> SettingDefinition {
        SettingDefinition {
            name,
            kind,
            default,
            check,
            doc,
            scope: SettingScope::Broker,
        }
    }

    /// This setting, which each listener can have as well.
    pub(super) const fn for_listeners(mut self) -> SettingDefinition {
        self.scope = SettingScope::Listener;
        self
    }

    /// This setting, which each listener and each of its SASL mechanisms can have as well.
    pub(super) const fn for_mechanisms(mut self) -> SettingDefinition {
        self.scope = SettingScope::Mechanism;
        self
    }

    /// Parses a text as Kafka does.
    pub fn parse(&self, text: &str) -> Result<SettingValue, SettingValueError> {
        let value = self.check.normalize(self.kind.read(trim(text))?);
        self.check.test(&value)?;
        Ok(value)
    }

    /// A text for this setting as it may be shown.
    pub(super) fn shown(&self, text: String) -> String {
        match self.kind {
            SettingType::Password => Secret::new(text).to_string(),
            _ => text,
        }
    }
}

impl SettingType {
    /// The code of the type in DescribeConfigs.
    pub fn code(self) -> i8 {
        match self {
            SettingType::Boolean => 1,
            SettingType::String => 2,
            SettingType::Int => 3,
            SettingType::Short => 4,
            SettingType::Long => 5,
            SettingType::Double => 6,
            SettingType::List => 7,
            SettingType::Class => 8,
            SettingType::Password => 9,
        }
    }

    fn read(self, text: &str) -> Result<SettingValue, SettingValueError> {
        match self {
            SettingType::Boolean if text.eq_ignore_ascii_case("true") => {
                Ok(SettingValue::Boolean(true))
            }
            SettingType::Boolean if text.eq_ignore_ascii_case("false") => {
                Ok(SettingValue::Boolean(false))
            }
            SettingType::Boolean => Err(SettingValueError::NotBoolean),
            SettingType::String | SettingType::Class => Ok(SettingValue::String(text.to_owned())),
            SettingType::Password => Ok(SettingValue::Password(Secret::new(text))),
            SettingType::Short => text
                .parse::<i16>()
                .map(|number| SettingValue::Number(i64::from(number)))
                .map_err(|_| SettingValueError::NotInteger { bits: 16 }),
            SettingType::Int => text
                .parse::<i32>()
                .map(|number| SettingValue::Number(i64::from(number)))
                .map_err(|_| SettingValueError::NotInteger { bits: 32 }),
            SettingType::Long => text
                .parse()
                .map(SettingValue::Number)
                .map_err(|_| SettingValueError::NotInteger { bits: 64 }),
            SettingType::Double => text
                .parse()
                .map(SettingValue::Double)
                .map_err(|_| SettingValueError::NotNumber),
            SettingType::List => list(text).map(SettingValue::List),
        }
    }
}

impl SettingValidator {
    /// The value with the case of letters that it has in the list of valid ones.
    fn normalize(self, value: SettingValue) -> SettingValue {
        match (self, value) {
            (SettingValidator::OneOfAnyCase(allowed), SettingValue::String(text)) => {
                let known = allowed
                    .iter()
                    .find(|known| text.eq_ignore_ascii_case(known));
                SettingValue::String(known.map_or(text, |known| (*known).to_owned()))
            }
            (_, value) => value,
        }
    }

    fn test(self, value: &SettingValue) -> Result<(), SettingValueError> {
        let within = match (self, value) {
            (SettingValidator::AtLeast(min), SettingValue::Number(number)) => *number >= min,
            (SettingValidator::Between(min, max), SettingValue::Number(number)) => {
                (min..=max).contains(number)
            }
            (SettingValidator::BetweenOr(min, max, or), SettingValue::Number(number)) => {
                (min..=max).contains(number) || *number == or
            }
            (SettingValidator::Fraction, SettingValue::Double(number)) => {
                (0.0..=1.0).contains(number)
            }
            (SettingValidator::NotEmpty | SettingValidator::SomeOf(_), value)
                if value.is_empty() =>
            {
                return Err(SettingValueError::Empty);
            }
            (
                SettingValidator::OneOf(allowed)
                | SettingValidator::SomeOf(allowed)
                | SettingValidator::OneOfAnyCase(allowed),
                value,
            ) => return value.test_items(allowed),
            (SettingValidator::Class { known, instead }, SettingValue::String(class)) => {
                let is_known = class.is_empty() || known.contains(&class.as_str());
                return is_known
                    .then_some(())
                    .ok_or(SettingValueError::OtherClass { instead });
            }
            _ => true,
        };
        within
            .then_some(())
            .ok_or(SettingValueError::OutOfRange(self))
    }
}

/// Completes "it must be …".
impl fmt::Display for SettingValidator {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SettingValidator::Any => write!(formatter, "anything"),
            SettingValidator::AtLeast(min) => write!(formatter, "{min} or more"),
            SettingValidator::Between(min, max) => write!(formatter, "from {min} to {max}"),
            SettingValidator::BetweenOr(min, max, or) => {
                write!(formatter, "from {min} to {max}, or {or}")
            }
            SettingValidator::Fraction => write!(formatter, "from 0 to 1"),
            SettingValidator::OneOf(allowed)
            | SettingValidator::SomeOf(allowed)
            | SettingValidator::OneOfAnyCase(allowed)
            | SettingValidator::Class { known: allowed, .. } => {
                write!(formatter, "one of {}", allowed.join(", "))
            }
            SettingValidator::NotEmpty => write!(formatter, "something"),
        }
    }
}

impl SettingValue {
    fn is_empty(&self) -> bool {
        match self {
            SettingValue::String(text) => text.is_empty(),
            SettingValue::List(items) => items.is_empty(),
            SettingValue::Password(password) => password.expose().is_empty(),
            SettingValue::Boolean(_) | SettingValue::Number(_) | SettingValue::Double(_) => false,
        }
    }

    fn test_items(&self, allowed: &'static [&'static str]) -> Result<(), SettingValueError> {
        let items = match self {
            SettingValue::String(text) => std::slice::from_ref(text),
            SettingValue::List(items) => items,
            SettingValue::Boolean(_)
            | SettingValue::Number(_)
            | SettingValue::Double(_)
            | SettingValue::Password(_) => &[],
        };
        match items.iter().find(|item| !allowed.contains(&item.as_str())) {
            Some(item) => Err(SettingValueError::NotOneOf {
                item: item.clone(),
                allowed,
            }),
            None => Ok(()),
        }
    }
}

/// The canonical text, which is parsed to the same value unless it is a password: that is hidden.
impl fmt::Display for SettingValue {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SettingValue::Boolean(value) => write!(formatter, "{value}"),
            SettingValue::String(text) => write!(formatter, "{text}"),
            SettingValue::Number(number) => write!(formatter, "{number}"),
            // In Java's format.
            SettingValue::Double(number) => {
                write!(
                    formatter,
                    "{}",
                    ottla_metadata::config::ConfigValue::Double(*number)
                )
            }
            SettingValue::List(items) => write!(formatter, "{}", items.join(",")),
            SettingValue::Password(password) => write!(formatter, "{password}"),
        }
    }
}

/// Like Java's `String.trim`, which removes all characters up to the space.
fn trim(text: &str) -> &str {
    text.trim_matches(|character| character <= ' ')
}

fn list(text: &str) -> Result<Vec<String>, SettingValueError> {
    if text.is_empty() {
        return Ok(Vec::new());
    }
    let mut items: Vec<String> = Vec::new();
    for item in text.split(',').map(trim) {
        if item.is_empty() {
            return Err(SettingValueError::EmptyItem);
        }
        if items.iter().any(|other| other == item) {
            return Err(SettingValueError::RepeatedItem(item.to_owned()));
        }
        items.push(item.to_owned());
    }
    Ok(items)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(kind: SettingType, check: SettingValidator, text: &str, expected: Result<&str, &str>) {
        let found = SettingDefinition::new("a.key", kind, None, check, "").parse(text);
        let found = found
            .map(|value| value.to_string())
            .map_err(|fault| fault.to_string());
        let expected = expected.map(str::to_owned).map_err(str::to_owned);
        assert_eq!(found, expected, "{kind:?} {check:?} {text:?}");
    }

    #[test]
    fn values_are_parsed_and_formatted_canonically() {
        check(
            SettingType::Boolean,
            SettingValidator::Any,
            " TRUE ",
            Ok("true"),
        );
        check(
            SettingType::String,
            SettingValidator::Any,
            "  a b ",
            Ok("a b"),
        );
        check(SettingType::Int, SettingValidator::Any, " +6 ", Ok("6"));
        check(
            SettingType::Long,
            SettingValidator::Any,
            "-9223372036854775808",
            Ok("-9223372036854775808"),
        );
        check(
            SettingType::Double,
            SettingValidator::Fraction,
            "1",
            Ok("1.0"),
        );
        check(
            SettingType::Double,
            SettingValidator::Fraction,
            "0.25",
            Ok("0.25"),
        );
        check(
            SettingType::List,
            SettingValidator::Any,
            " a , b,c",
            Ok("a,b,c"),
        );
        check(SettingType::List, SettingValidator::Any, "  ", Ok(""));
        check(
            SettingType::Int,
            SettingValidator::BetweenOr(1, 9, -1),
            "-1",
            Ok("-1"),
        );
        check(
            SettingType::List,
            SettingValidator::OneOf(&["a", "b"]),
            "b,a",
            Ok("b,a"),
        );
        check(
            SettingType::List,
            SettingValidator::OneOf(&["a", "b"]),
            "",
            Ok(""),
        );
    }

    #[test]
    fn errors_name_what_is_wrong_with_a_number() {
        let whole = |bits| format!("the value must be a {bits}-bit integer");
        check(
            SettingType::Int,
            SettingValidator::Any,
            "2147483648",
            Err(&whole(32)),
        );
        check(SettingType::Int, SettingValidator::Any, "", Err(&whole(32)));
        check(
            SettingType::Long,
            SettingValidator::Any,
            "1k",
            Err(&whole(64)),
        );
        check(
            SettingType::Double,
            SettingValidator::Any,
            "half",
            Err("the value must be a number"),
        );
        for (kind, range, text, words) in [
            (
                SettingType::Double,
                SettingValidator::Fraction,
                "1.1",
                "from 0 to 1",
            ),
            (
                SettingType::Double,
                SettingValidator::Fraction,
                "NaN",
                "from 0 to 1",
            ),
            (
                SettingType::Int,
                SettingValidator::AtLeast(1),
                "0",
                "1 or more",
            ),
            (
                SettingType::Int,
                SettingValidator::Between(1, 9),
                "10",
                "from 1 to 9",
            ),
            (
                SettingType::Int,
                SettingValidator::BetweenOr(1, 9, -1),
                "0",
                "from 1 to 9, or -1",
            ),
        ] {
            check(
                kind,
                range,
                text,
                Err(&format!("the value must be {words}")),
            );
        }
    }

    #[test]
    fn errors_name_what_is_wrong_with_a_text() {
        const AB: &[&str] = &["a", "b"];
        for (kind, allowed, text, why) in [
            (
                SettingType::Boolean,
                SettingValidator::Any,
                "yes",
                "the value must be true or false",
            ),
            (
                SettingType::String,
                SettingValidator::OneOf(AB),
                "A",
                "`A` is not one of a, b",
            ),
            (
                SettingType::List,
                SettingValidator::OneOf(AB),
                "a,c",
                "`c` is not one of a, b",
            ),
            (
                SettingType::List,
                SettingValidator::Any,
                "a,,b",
                "the list contains an empty item",
            ),
            (
                SettingType::List,
                SettingValidator::Any,
                "a,",
                "the list contains an empty item",
            ),
            (
                SettingType::List,
                SettingValidator::Any,
                "a,b,a",
                "`a` is listed twice",
            ),
            (
                SettingType::List,
                SettingValidator::NotEmpty,
                " ",
                "the value must not be empty",
            ),
            (
                SettingType::List,
                SettingValidator::SomeOf(AB),
                "",
                "the value must not be empty",
            ),
            (
                SettingType::List,
                SettingValidator::SomeOf(AB),
                "c",
                "`c` is not one of a, b",
            ),
        ] {
            check(kind, allowed, text, Err(why));
        }
    }
}
