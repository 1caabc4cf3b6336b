//! The names of types, fields and symbols, and how messages quote a user's text.

use std::fmt;
use std::sync::Arc;

use crate::schema::SchemaRules;

/// Of a name, and of a namespace. Each type inherits its namespace, so a long one would multiply the work.
const NAME_BYTES_MAX: usize = 1024;

const QUOTED_CHARS_MAX: usize = 100;

#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) struct AvroName {
    pub(super) simple: String,
    /// Empty if there is none.
    pub(super) namespace: Arc<str>,
}

impl AvroName {
    /// A name with a dot brings its own namespace.
    pub(super) fn new(text: &str, namespace: &Arc<str>) -> AvroName {
        let (namespace, simple) = match text.rsplit_once('.') {
            Some((own, simple)) => (own.into(), simple),
            None => (namespace.clone(), text),
        };
        let simple = simple.to_owned();
        AvroName { simple, namespace }
    }

    pub(super) fn validate(&self, rules: SchemaRules) -> Result<(), String> {
        validate_name("name", &self.simple, rules)?;
        validate_length("namespace", &self.namespace)?;
        if rules == SchemaRules::Stored
            || self.namespace.is_empty()
            || self.namespace.split('.').all(is_identifier)
        {
            return Ok(());
        }
        let namespace = shortened(&self.namespace);
        Err(format!("each part of the namespace '{namespace}' {RULE}"))
    }

    pub(super) fn shortened(&self) -> String {
        shortened(&self.to_string())
    }
}

/// The full name.
impl fmt::Display for AvroName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.namespace.is_empty() {
            formatter.write_str(&self.simple)
        } else {
            write!(formatter, "{}.{}", self.namespace, self.simple)
        }
    }
}

const RULE: &str = "must begin with A-Z, a-z or _, and contain only A-Z, a-z, 0-9 and _";

/// `what` says what the name is for.
pub(super) fn validate_name(what: &str, name: &str, rules: SchemaRules) -> Result<(), String> {
    validate_length(what, name)?;
    if is_identifier(name) || (rules == SchemaRules::Stored && !name.is_empty()) {
        Ok(())
    } else {
        Err(format!("the {what} '{}' {RULE}", shortened(name)))
    }
}

pub(super) fn validate_length(what: &str, name: &str) -> Result<(), String> {
    if name.len() <= NAME_BYTES_MAX {
        return Ok(());
    }
    let name = shortened(name);
    Err(format!(
        "the {what} '{name}' is longer than {NAME_BYTES_MAX} bytes"
    ))
}

fn is_identifier(name: &str) -> bool {
    name.bytes()
        .next()
        .is_some_and(|first| !first.is_ascii_digit())
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

pub(super) fn shortened(text: &str) -> String {
    match text.char_indices().nth(QUOTED_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}
