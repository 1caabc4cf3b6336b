//! Names of subjects: `orders-value` in the default context, `:.test:orders-value` in the context `.test`.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{RegistryError, RegistryErrorCode};

pub const DEFAULT_CONTEXT: &str = ".";
/// Confluent's context for the settings of the whole registry.
const GLOBAL_CONTEXT: &str = ".__GLOBAL";
const RESERVED_NAMES: [&str; 2] = ["__GLOBAL", "__EMPTY"];
const NAME_BYTES_MAX: usize = 1000;

/// A subject with its context, in its one spelling. Without a name it stands for the context, and in the default context
/// for the whole registry: those have settings too.
#[derive(Clone, Debug, Default, Eq, Ord, PartialEq, PartialOrd, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct SubjectName(Arc<str>);

impl From<String> for SubjectName {
    fn from(text: String) -> SubjectName {
        SubjectName::parse(&text, DEFAULT_CONTEXT)
    }
}

impl From<SubjectName> for String {
    fn from(subject: SubjectName) -> String {
        subject.as_str().to_owned()
    }
}

impl SubjectName {
    /// Reads a subject that is in `context` unless it names another one.
    pub fn parse(text: &str, context: &str) -> SubjectName {
        let (context, name) = split(text).unwrap_or((context, text));
        SubjectName(match (context, name) {
            (GLOBAL_CONTEXT, "") => "".into(),
            (DEFAULT_CONTEXT, _) if split(name).is_none() => name.into(),
            _ => format!(":{context}:{name}").into(),
        })
    }

    /// What stands for the whole context.
    pub fn of_context(context: &str) -> SubjectName {
        SubjectName::parse("", context)
    }

    /// Begins with a dot.
    pub fn context(&self) -> &str {
        split(&self.0).map_or(DEFAULT_CONTEXT, |(context, _)| context)
    }

    /// Without the context.
    pub fn name(&self) -> &str {
        split(&self.0).map_or(&self.0, |(_, name)| name)
    }

    /// The topic whose keys or values it describes, judging by its name.
    pub fn topic(&self) -> Option<&str> {
        let name = self.name();
        name.strip_suffix("-value")
            .or_else(|| name.strip_suffix("-key"))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether it may have settings.
    pub fn check_as_scope(&self) -> Result<(), RegistryError> {
        let why = if self.0.len() > NAME_BYTES_MAX {
            format!("is longer than {NAME_BYTES_MAX} bytes")
        } else if self.0.contains(char::is_control) {
            "contains a control character".to_owned()
        } else if RESERVED_NAMES.contains(&self.name()) || self.context() == GLOBAL_CONTEXT {
            "is reserved".to_owned()
        } else if self.0.starts_with(":*:") || split(self.name()).is_some() {
            "must specify exactly one context".to_owned()
        } else {
            return Ok(());
        };
        Err(self.invalid(&why))
    }

    /// Whether it may have schemas.
    pub fn check(&self) -> Result<(), RegistryError> {
        if self.name().is_empty() {
            Err(self.invalid("has no name after the context prefix"))
        } else {
            self.check_as_scope()
        }
    }

    fn invalid(&self, why: &str) -> RegistryError {
        let message = format!("The specified subject '{self}' is not valid: it {why}.");
        RegistryError::new(RegistryErrorCode::InvalidSubject, message)
    }
}

/// For messages: cut, and with control characters as escapes.
impl fmt::Display for SubjectName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = self.0.chars().take(NAME_BYTES_MAX);
        shown.try_for_each(|character| {
            if character.is_control() {
                write!(formatter, "{}", character.escape_default())
            } else {
                write!(formatter, "{character}")
            }
        })
    }
}

/// Context and name, if the text names a context.
fn split(text: &str) -> Option<(&str, &str)> {
    let rest = text.strip_prefix(':').filter(|it| it.starts_with('.'))?;
    Some(rest.split_once(':').unwrap_or((rest, "")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subject_has_one_spelling() {
        for (text, within, spelling, context, name) in [
            ("a", ".", "a", ".", "a"),
            (":.:a", ".x", "a", ".", "a"),
            ("a:b", ".x", ":.x:a:b", ".x", "a:b"),
            (":.y:a", ".x", ":.y:a", ".y", "a"),
            (":.y", ".", ":.y:", ".y", ""),
            (":.__GLOBAL:", ".", "", ".", ""),
            (":a", ".", ":a", ".", ":a"),
            (":.::.y:a", ".", ":.::.y:a", ".", ":.y:a"),
        ] {
            let subject = SubjectName::parse(text, within);
            let parts = (subject.as_str(), subject.context(), subject.name());
            assert_eq!(parts, (spelling, context, name), "{text}");
            assert_eq!(SubjectName::parse(spelling, DEFAULT_CONTEXT), subject);
        }
    }

    #[test]
    fn names_that_would_confuse_are_refused_with_the_reason() {
        let long = "x".repeat(1001);
        for (text, why) in [
            (
                "a\nb",
                "'a\\nb' is not valid: it contains a control character",
            ),
            ("__GLOBAL", "reserved"),
            (":.x:", "no name"),
            (":*:a", "one context"),
            (":.::.y:a", "one context"),
            (&long, "longer than 1000"),
        ] {
            let error = SubjectName::parse(text, ".").check().unwrap_err();
            assert!(error.message.contains(why), "{error}");
        }
        assert_eq!(SubjectName::parse("a/b c%ü", ".").check(), Ok(()));
    }
}
