//! The values of all settings, after `merge` has combined the sources by precedence.
//!
//! The source with the highest precedence determines the value of a setting. Some settings are synonyms, for example
//! `log.retention.ms` and `log.retention.hours`: in Kafka the one with the smaller unit has precedence. Here the source
//! is compared first, so that a flag overrides a file whichever of the synonyms each of them uses.
//!
//! Invariants: there are only settings of [`keys::all`], for the broker or a listener; all values are valid; of synonyms,
//! only those from the source with the highest precedence remain.

use std::collections::BTreeMap;

use ottla_security::secret::{Secret, without_url_credentials};

use super::error::{ConfigProblem, InvalidValueReason};
use super::jaas_file::JaasFile;
use super::kafka::is_internal_setting;
use super::key::{SettingDefinition, SettingType, SettingValue};
use super::keys;
use super::listener_setting_names::LISTENER_PREFIX;
use super::providers::ConfigProviders;
use super::raw_setting::{RawSetting, SettingSource};
use super::report::ConfigReport;

/// Settings that are synonyms, by decreasing precedence.
const SYNONYMS: &[&[&str]] = &[
    &[
        "log.retention.ms",
        "log.retention.minutes",
        "log.retention.hours",
    ],
    &["log.roll.ms", "log.roll.hours"],
    &["log.roll.jitter.ms", "log.roll.jitter.hours"],
    &["log.flush.interval.ms", "log.flush.scheduler.interval.ms"],
    &["log.dirs", "log.dir"],
    NODE_ID,
];

/// Two names of the same setting: Kafka shows both with the same value.
const NODE_ID: &[&str] = &["node.id", "broker.id"];

/// A value that was set explicitly.
#[derive(Clone, Debug)]
struct Setting {
    key: &'static SettingDefinition,
    value: SettingValue,
    source: SettingSource,
}

/// The values of all settings.
#[derive(Clone, Debug, Default)]
pub(super) struct MergedSettings {
    /// The values that were set explicitly, by name. Those of a listener have names as in Kafka.
    explicit: BTreeMap<String, Setting>,
    /// Effective values that differ from what was configured, for display.
    effective: BTreeMap<&'static str, String>,
    /// The content of the JAAS file that they name.
    pub(super) jaas_file: JaasFile,
}

/// A setting with its effective value, for DescribeConfigs and `--print-config`.
#[derive(Clone, Debug)]
pub struct DescribedSetting<'a> {
    /// The definition's name, or `listener.name.<listener>.…` and that.
    pub name: &'a str,
    pub key: &'static SettingDefinition,
    /// The value as text; `None` if it is not set and has no default. A password is hidden.
    pub value: Option<String>,
    pub source: &'a SettingSource,
}

impl DescribedSetting<'_> {
    /// Whether DescribeConfigs leaves it out.
    pub fn is_hidden(&self) -> bool {
        matches!(self.source, SettingSource::Default) && is_internal_setting(self.name)
    }
}

fn shown(value: &SettingValue) -> String {
    without_url_credentials(&value.to_string())
}

impl MergedSettings {
    /// Parses and stores a value, or reports why it is invalid.
    pub(super) fn insert(
        &mut self,
        name: String,
        key: &'static SettingDefinition,
        given: RawSetting,
        providers: &ConfigProviders,
        report: &mut ConfigReport,
    ) {
        let RawSetting { value, source, .. } = given;
        let read = match providers.replace(&value) {
            Ok(provided) => {
                if provided.has_unknown {
                    report.warn(format!(
                        "{name} ({source}) has a placeholder whose provider is not in config.providers, so the \
                         placeholder is not replaced, as in Kafka: add the provider to config.providers"
                    ));
                }
                key.parse(&provided.text).map_err(InvalidValueReason::Parse)
            }
            Err(why) => Err(why.into()),
        };
        match read {
            Ok(value) => _ = self.explicit.insert(name, Setting { key, value, source }),
            Err(why) => report.problem(ConfigProblem::BadValue {
                key: name,
                value: key.shown(value),
                origin: source,
                why,
            }),
        }
    }

    /// Sets a value that follows from another setting, unless this one is set itself.
    pub(super) fn derive(&mut self, name: &'static str, text: &str, source: &SettingSource) {
        let key = keys::find(name).expect("only names of the table are derived");
        let value = key.parse(text).expect("derived values are valid");
        let source = source.clone();
        self.explicit
            .entry(name.to_owned())
            .or_insert(Setting { key, value, source });
    }

    /// Changes the value of a setting and keeps its source; ignores an invalid value.
    pub(super) fn override_value(&mut self, name: &str, text: &str) {
        let key = keys::find(name).expect("only names of the table are changed");
        self.override_with(name, key, text);
    }

    /// The same for a name that may have the prefix of a listener.
    pub(super) fn override_with(
        &mut self,
        name: &str,
        key: &'static SettingDefinition,
        text: &str,
    ) {
        if let Ok(value) = key.parse(text) {
            let source = self.source(name).clone();
            let setting = Setting { key, value, source };
            self.explicit.insert(name.to_owned(), setting);
        }
    }

    /// Resets a setting to its default.
    pub(super) fn remove(&mut self, name: &str) {
        self.explicit.remove(name);
    }

    /// Drops synonyms from sources with lower precedence.
    pub(super) fn drop_overridden(&mut self, report: &mut ConfigReport) {
        for synonyms in SYNONYMS {
            let rank = |name: &&&str| self.explicit.get(**name).map(|s| s.source.rank());
            // Reversed to get the first one of equal rank: `max_by_key` returns the last.
            let Some(strongest) = synonyms.iter().rev().max_by_key(rank) else {
                continue;
            };
            let Some(winner) = self.explicit.get(*strongest).cloned() else {
                continue;
            };
            for name in *synonyms {
                let weaker = |setting: &mut Setting| setting.source.rank() < winner.source.rank();
                let dropped = self.explicit.get_mut(*name).is_some_and(weaker);
                if let Some(setting) = dropped.then(|| self.explicit.remove(*name)).flatten() {
                    report.warn(format!(
                        "{name} ({}) has no effect: {strongest} ({}) overrides it",
                        setting.source, winner.source
                    ));
                }
            }
        }
    }

    /// Whether a synonym overrides this setting.
    pub(super) fn is_overridden(&self, name: &str) -> bool {
        SYNONYMS
            .iter()
            .find(|synonyms| synonyms.contains(&name))
            .is_some_and(|synonyms| self.effective_synonym(synonyms) != name)
    }

    /// The name of the synonym of this setting that is effective.
    pub(super) fn effective_name(&self, name: &'static str) -> &'static str {
        SYNONYMS
            .iter()
            .find(|synonyms| synonyms.contains(&name))
            .map_or(name, |synonyms| self.effective_synonym(synonyms))
    }

    /// The first synonym that is set explicitly, otherwise the first one with a default.
    fn effective_synonym(&self, synonyms: &[&'static str]) -> &'static str {
        let has_default = |name: &str| keys::find(name).is_some_and(|key| key.default.is_some());
        synonyms
            .iter()
            .find(|name| self.is_explicit(name))
            .or_else(|| synonyms.iter().find(|name| has_default(name)))
            .expect("one of the synonyms has a default")
    }

    /// Whether a listener has settings of its own.
    pub(super) fn has_any_of(&self, listener: &str) -> bool {
        let prefix = format!("{LISTENER_PREFIX}{}.", listener.to_ascii_lowercase());
        self.explicit.keys().any(|name| name.starts_with(&prefix))
    }

    /// Whether the setting was set explicitly.
    pub(super) fn is_explicit(&self, name: &str) -> bool {
        self.explicit.contains_key(name)
    }

    pub(super) fn source(&self, name: &str) -> &SettingSource {
        self.explicit
            .get(name)
            .map_or(&SettingSource::Default, |setting| &setting.source)
    }

    /// The parsed value; `None` if it is not set and has no default.
    pub(super) fn get(&self, name: &str) -> Option<SettingValue> {
        if let Some(setting) = self.explicit.get(name) {
            return Some(setting.value.clone());
        }
        let key = keys::find(name).expect("only names in the table are read");
        key.default
            .map(|default| key.parse(default).expect("a test reads every default"))
    }

    /// The value of a boolean setting.
    pub(super) fn boolean(&self, name: &str) -> bool {
        match self.get(name) {
            Some(SettingValue::Boolean(value)) => value,
            other => unreachable!("{name} is a boolean with a default, not {other:?}"),
        }
    }

    /// The value of a setting that is a decimal number.
    pub(super) fn double(&self, name: &str) -> f64 {
        match self.get(name) {
            Some(SettingValue::Double(value)) => value,
            other => unreachable!("{name} is a decimal number that is set, not {other:?}"),
        }
    }

    /// The value of an integer setting.
    pub(super) fn number(&self, name: &str) -> i64 {
        match self.get(name) {
            Some(SettingValue::Number(value)) => value,
            other => unreachable!("{name} is a number that is set, not {other:?}"),
        }
    }

    /// The value of a text setting, if it has one.
    pub(super) fn text(&self, name: &str) -> Option<String> {
        match self.get(name) {
            Some(SettingValue::String(text)) => Some(text),
            None => None,
            other => unreachable!("{name} is a text, not {other:?}"),
        }
    }

    /// The value of a password setting; `None` if it is empty.
    pub(super) fn password(&self, name: &str) -> Option<Secret> {
        match self.get(name) {
            Some(SettingValue::Password(text)) => Some(text).filter(|it| !it.expose().is_empty()),
            None => None,
            other => unreachable!("{name} is a password, not {other:?}"),
        }
    }

    /// The items of a list setting; empty if it has no value.
    pub(super) fn items(&self, name: &str) -> Vec<String> {
        match self.get(name) {
            Some(SettingValue::List(items)) => items,
            None => Vec::new(),
            other => unreachable!("{name} is a list, not {other:?}"),
        }
    }

    /// Records an effective value that differs from the configured one.
    pub(super) fn set_effective(&mut self, name: &'static str, text: String) {
        self.effective.insert(name, text);
    }

    /// Reports a value as invalid although its syntax is valid.
    pub(super) fn reject(
        &self,
        name: &str,
        why: impl Into<InvalidValueReason>,
        report: &mut ConfigReport,
    ) {
        report.problem(ConfigProblem::BadValue {
            key: name.to_owned(),
            value: self
                .get(name)
                .map(|value| shown(&value))
                .unwrap_or_default(),
            origin: self.source(name).clone(),
            why: why.into(),
        });
    }

    /// All settings of the broker, and those that are set for single listeners, sorted by name.
    pub(super) fn view(&self) -> Vec<DescribedSetting<'_>> {
        let of_listeners = self.explicit.iter();
        let of_listeners = of_listeners.filter(|(name, _)| name.starts_with(LISTENER_PREFIX));
        let of_listeners = of_listeners.map(|(name, setting)| DescribedSetting {
            name,
            key: setting.key,
            value: Some(shown(&setting.value)),
            source: &setting.source,
        });
        let of_broker = keys::all().map(|key| self.view_of(key));
        let mut views: Vec<_> = of_broker.chain(of_listeners).collect();
        views.sort_by_key(|view| view.name);
        views
    }

    fn view_of(&self, key: &'static SettingDefinition) -> DescribedSetting<'_> {
        let name = match key.name {
            name if NODE_ID.contains(&name) => self.effective_synonym(NODE_ID),
            name => name,
        };
        let effective = self.effective.get(name).cloned();
        DescribedSetting {
            name: key.name,
            key,
            value: effective.or_else(|| self.get(name).map(|value| shown(&value))),
            source: self.source(name),
        }
    }

    /// The explicitly set values as canonical text, without passwords.
    pub(super) fn explicit(&self) -> BTreeMap<String, String> {
        self.explicit
            .iter()
            .filter(|(_, setting)| setting.key.kind != SettingType::Password)
            .map(|(name, setting)| (name.clone(), setting.value.to_string()))
            .collect()
    }
}
