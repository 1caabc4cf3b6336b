//! All supported settings in one table.

use super::{
    groups, jobs, log, metadata_log, network, node, security, share, tenants, tiering, topics,
    transactions,
};
use crate::key::SettingDefinition;

/// All supported settings, by area.
pub fn all() -> impl Iterator<Item = &'static SettingDefinition> {
    [
        node::KEYS,
        network::KEYS,
        security::KEYS,
        topics::KEYS,
        groups::KEYS,
        share::KEYS,
        transactions::KEYS,
        log::KEYS,
        metadata_log::KEYS,
        tiering::KEYS,
        jobs::KEYS,
        tenants::KEYS,
    ]
    .into_iter()
    .flatten()
}

/// Finds a supported setting by name.
pub fn find(name: &str) -> Option<&'static SettingDefinition> {
    all().find(|key| key.name == name)
}

/// Whether a supported setting belongs to encryption, authentication or authorization.
pub(crate) fn is_security(name: &str) -> bool {
    security::KEYS.iter().any(|key| key.name == name)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn names_are_unique_and_documented() {
        let names: BTreeSet<_> = all().map(|key| key.name).collect();
        assert_eq!(names.len(), all().count());
        for key in all() {
            assert!(key.doc.ends_with('.'), "{} says what it does", key.name);
        }
    }

    #[test]
    fn environment_variables_are_unambiguous() {
        let short: BTreeSet<_> = all()
            .map(|key| key.name.strip_prefix("ottla.").unwrap_or(key.name))
            .collect();
        assert_eq!(short.len(), all().count());
    }

    #[test]
    fn every_default_is_valid() {
        for key in all() {
            if let Some(default) = key.default {
                let value = key.parse(default).unwrap();
                assert_eq!(value.to_string(), default, "{} is canonical", key.name);
            }
        }
    }
}
