//! The settings of a single listener, which override those of the broker.
//!
//! | strength | name |
//! |---|---|
//! | 1 | `listener.name.<listener>.<mechanism>.<key>`, if the definition's scope is `Mechanism` |
//! | 2 | `listener.name.<listener>.<key>`, if it is `Listener` or `Mechanism` |
//! | 3 | `<key>` |
//!
//! An empty text or password counts as not set, also if it overrides another one.

use ottla_security::sasl::Mechanism;
use ottla_security::secret::Secret;

use super::error::InvalidValueReason;
use super::jaas_file::JaasFile;
use super::key::SettingValue;
use super::listener_setting_names::full_name;
use super::report::ConfigReport;
use super::settings::MergedSettings;

/// The setting in which a mechanism of a listener has its options.
pub(super) const JAAS: &str = "sasl.jaas.config";

/// The settings of one listener: its own ones, then those of the broker.
#[derive(Clone, Copy)]
pub(super) struct ListenerSettings<'a> {
    settings: &'a MergedSettings,
    /// The name in upper case.
    pub(super) listener: &'a str,
    mechanism: Option<Mechanism>,
}

impl<'a> ListenerSettings<'a> {
    pub(super) fn new(settings: &'a MergedSettings, listener: &'a str) -> ListenerSettings<'a> {
        ListenerSettings {
            settings,
            listener,
            mechanism: None,
        }
    }

    /// The settings for one of the listener's mechanisms.
    pub(super) fn with_mechanism(self, mechanism: Mechanism) -> ListenerSettings<'a> {
        ListenerSettings {
            mechanism: Some(mechanism),
            ..self
        }
    }

    /// The name by which the listener, or its mechanism if there is one, would have a setting of its own.
    pub(super) fn own_name(&self, key: &str) -> String {
        full_name(self.listener, self.mechanism, key)
    }

    /// Whether the listener, or its mechanism if there is one, has a value of its own.
    pub(super) fn has_own(&self, key: &str) -> bool {
        self.settings.is_explicit(&self.own_name(key))
    }

    pub(super) fn jaas_file(&self) -> &JaasFile {
        &self.settings.jaas_file
    }

    /// The name of the strongest setting that is set.
    fn effective_name(&self, key: &'static str) -> String {
        [self.mechanism, None]
            .into_iter()
            .map(|mechanism| full_name(self.listener, mechanism, key))
            .find(|name| self.settings.is_explicit(name))
            .unwrap_or_else(|| key.to_owned())
    }

    fn get(&self, key: &'static str) -> Option<SettingValue> {
        self.settings.get(&self.effective_name(key))
    }

    /// The value of a text setting; `None` if it is empty.
    pub(super) fn text(&self, key: &'static str) -> Option<String> {
        match self.get(key) {
            Some(SettingValue::String(text)) => Some(text).filter(|text| !text.is_empty()),
            None => None,
            other => unreachable!("{key} is a text, not {other:?}"),
        }
    }

    /// The value of a password setting; `None` if it is empty.
    pub(super) fn password(&self, key: &'static str) -> Option<Secret> {
        match self.get(key) {
            Some(SettingValue::Password(text)) => Some(text).filter(|it| !it.expose().is_empty()),
            None => None,
            other => unreachable!("{key} is a password, not {other:?}"),
        }
    }

    pub(super) fn items(&self, key: &'static str) -> Vec<String> {
        self.settings.items(&self.effective_name(key))
    }

    pub(super) fn boolean(&self, key: &'static str) -> bool {
        self.settings.boolean(&self.effective_name(key))
    }

    pub(super) fn number(&self, key: &'static str) -> i64 {
        self.settings.number(&self.effective_name(key))
    }

    /// Reports the effective value as invalid.
    pub(super) fn reject(
        &self,
        key: &'static str,
        why: impl Into<InvalidValueReason>,
        report: &mut ConfigReport,
    ) {
        self.settings.reject(&self.effective_name(key), why, report);
    }

    /// The effective setting in a warning: its name and source.
    pub(super) fn origin(&self, key: &'static str) -> String {
        let name = self.effective_name(key);
        format!("{name} ({})", self.settings.source(&name))
    }
}
