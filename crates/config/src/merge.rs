//! Merges the settings of all sources into [`MergedSettings`], and reports those that are unknown or have no effect.
//!
//! The settings of the broker come first, because they name the listeners that can have settings of their own.

use std::collections::{BTreeMap, BTreeSet};

use super::environment::mistyped_critical_setting;
use super::error::ConfigProblem;
use super::kafka::{SettingSupport, is_likely_mistake, setting_support, suggestion};
use super::listener_setting_names::{LISTENER_PREFIX, ListenerSettingName, resolve_name};
use super::listeners::ListenerNames;
use super::providers::ConfigProviders;
use super::raw_setting::{RawSetting, SettingSource};
use super::report::ConfigReport;
use super::settings::MergedSettings;

/// Settings that have no effect, by what is said about them.
#[derive(Default)]
struct SettingsWithoutEffect {
    not_needed: BTreeSet<String>,
    ignored: BTreeSet<String>,
}

impl MergedSettings {
    /// Merges the settings of all sources, given by increasing precedence.
    pub(super) fn merge(
        given: Vec<RawSetting>,
        providers: &ConfigProviders,
        report: &mut ConfigReport,
    ) -> MergedSettings {
        let (of_listeners, of_broker): (Vec<_>, Vec<_>) = given
            .into_iter()
            .partition(|given| given.key.starts_with(LISTENER_PREFIX));
        let mut settings = MergedSettings::default();
        let mut without_effect = SettingsWithoutEffect::default();
        for (name, given) in strongest(of_broker) {
            match setting_support(&name) {
                SettingSupport::Supported(key) => {
                    settings.insert(name, key, given, providers, report)
                }
                SettingSupport::NotNeeded => _ = without_effect.not_needed.insert(name),
                SettingSupport::Ignored => {
                    without_effect.ignored.insert(name);
                }
                SettingSupport::Unknown
                    if matches!(given.source, SettingSource::File { .. })
                        && !is_likely_mistake(&name) =>
                {
                    without_effect
                        .ignored
                        .insert(name.escape_debug().to_string());
                }
                SettingSupport::Unknown => report.problem(ConfigProblem::UnknownKey {
                    nearest: suggestion(&name),
                    key: name,
                    origin: given.source,
                }),
            }
        }
        settings.insert_for_listeners(of_listeners, providers, &mut without_effect, report);
        settings.drop_overridden(report);
        let SettingsWithoutEffect {
            not_needed,
            ignored,
        } = without_effect;
        if !not_needed.is_empty() {
            report.note(format!(
                "ignoring settings that Ottla does not need: {}",
                list(not_needed)
            ));
        }
        if !ignored.is_empty() {
            report.warn(format!("ignoring unsupported settings: {}", list(ignored)));
        }
        settings
    }

    /// Inserts the settings for single listeners. The names of the listeners are among the other settings.
    fn insert_for_listeners(
        &mut self,
        mut given: Vec<RawSetting>,
        providers: &ConfigProviders,
        without_effect: &mut SettingsWithoutEffect,
        report: &mut ConfigReport,
    ) {
        let mut names = ListenerNames::of(self);
        if super::http::uses_tls(self) {
            names.of_clients.push(super::http::HTTP_LISTENER.to_owned());
        }
        // Different spellings of a name are the same setting.
        for given in &mut given {
            if let ListenerSettingName::Supported { name, .. } =
                resolve_name(&given.key, &names.of_clients)
            {
                given.key = name;
            }
        }
        for (name, given) in strongest(given) {
            match resolve_name(&name, &names.of_clients) {
                ListenerSettingName::Supported { key, .. } => {
                    self.insert(name, key, given, providers, report);
                }
                ListenerSettingName::Other(rest) => match setting_support(&rest) {
                    SettingSupport::NotNeeded => _ = without_effect.not_needed.insert(name),
                    SettingSupport::Unknown if mistyped_critical_setting(&rest).is_some() => {
                        report.problem(ConfigProblem::UnknownKey {
                            nearest: suggestion(&rest),
                            key: name,
                            origin: given.source,
                        });
                    }
                    _ => _ = without_effect.ignored.insert(name),
                },
                ListenerSettingName::NoSuchListener => {
                    match resolve_name(&name, &names.of_controllers) {
                        ListenerSettingName::NoSuchListener => report.warn(format!(
                            "{name} ({}) has no effect: there is no such listener (configured listeners: {})",
                            given.source,
                            names.of_clients.join(", ")
                        )),
                        _ => _ = without_effect.not_needed.insert(name),
                    }
                }
            }
        }
    }
}

/// The last value of each setting, by name.
fn strongest(given: Vec<RawSetting>) -> BTreeMap<String, RawSetting> {
    given
        .into_iter()
        .map(|given| (given.key.clone(), given))
        .collect()
}

fn list(names: BTreeSet<String>) -> String {
    Vec::from_iter(names).join(", ")
}
