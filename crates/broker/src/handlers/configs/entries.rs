//! Entries of DescribeConfigs.

use std::collections::{BTreeMap, BTreeSet};

use ottla_broker_state::loggers::LogLevel;
use ottla_config::{
    DescribedSetting, SettingDefinition, SettingSource, SettingType, is_dynamic, is_known_setting,
    key_store_setting, keys, unneeded_tuning_setting,
};
use ottla_metadata::config::{
    ConfigType, ConfigValueSource, DescribedConfig, DescribedSynonym, TopicConfigDefaults,
    dynamic_topic_default_setting, is_throttled_rate, topic_default_setting,
};
use ottla_metadata::image::Configs;
use ottla_protocol::messages::StrBytes;
use ottla_protocol::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsSynonym,
};

/// The entries of one resource.
pub(super) type ConfigEntries = Vec<DescribeConfigsResourceResult>;

/// Optional parts of an entry.
#[derive(Clone, Copy)]
pub(super) struct EntryOptions {
    pub(super) synonyms: bool,
    pub(super) documentation: bool,
}

/// Entries of a topic, group or subscription.
pub(super) fn of_resource(entries: Vec<DescribedConfig>, shown: EntryOptions) -> ConfigEntries {
    entries.into_iter().map(|one| entry(one, shown)).collect()
}

fn entry(entry: DescribedConfig, shown: EntryOptions) -> DescribeConfigsResourceResult {
    DescribeConfigsResourceResult::default()
        .with_name(StrBytes::from_static_str(entry.name))
        .with_value(entry.value.map(StrBytes::from_string))
        .with_read_only(entry.read_only)
        .with_config_source(entry.source.code())
        .with_is_sensitive(entry.sensitive)
        .with_synonyms(synonyms(entry.synonyms, shown))
        .with_config_type(entry.kind.code())
        .with_documentation(documentation(entry.documentation, shown))
}

/// Entries of this broker: its dynamic configurations take precedence over what it was started
/// with. `dynamic` has the dynamic ones, highest precedence first.
pub(super) fn of_broker(
    keys: Vec<DescribedSetting<'_>>,
    defaults: &TopicConfigDefaults,
    dynamic: &[(ConfigValueSource, &Configs)],
    shown: EntryOptions,
) -> ConfigEntries {
    let entries = keys.iter().map(|view| {
        let name = view.name;
        let values = match defaults.describe_broker_setting(name) {
            Some(values) => values,
            None if is_dynamic(name) => {
                let changes = dynamic_values(view.key, dynamic);
                changes.chain(static_values(view)).collect()
            }
            None if name != view.key.name => {
                // A single listener's setting overrides the one with the definition's name.
                let overridden = keys.iter().find(|other| other.name == view.key.name);
                let own = static_values(view).into_iter().take(1);
                own.chain(overridden.into_iter().flat_map(static_values))
                    .collect()
            }
            None => static_values(view),
        };
        let source = values
            .first()
            .map_or(ConfigValueSource::Default, |first| first.source);
        let entry = DescribeConfigsResourceResult::default()
            .with_name(StrBytes::from_string(name.to_owned()))
            .with_value(
                broker_value(view.key, view.value.clone(), &values).map(StrBytes::from_string),
            )
            .with_read_only(
                dynamic_topic_default_setting(name).is_none()
                    && !is_dynamic(name)
                    && key_store_setting(name).is_none(),
            )
            .with_config_source(source.code())
            .with_synonyms(synonyms(values, shown))
            .with_config_type(view.key.kind.code())
            .with_documentation(documentation(view.key.doc, shown));
        let entry = if name == view.key.name {
            entry
        } else {
            named_for_listener(entry)
        };
        match view.key.kind {
            SettingType::Password => without_values(entry),
            _ => entry,
        }
    });
    entries.collect()
}

/// Puts the key stores that a broker's dynamic configs name before those that it was started with.
pub(super) fn add_key_stores(entries: &mut ConfigEntries, own: &Configs, shown: EntryOptions) {
    for (name, value) in own {
        let Some((_, key)) = key_store_setting(name) else {
            continue;
        };
        let started = match entries.iter().position(|entry| *entry.name == **name) {
            Some(position) => Some(entries.remove(position)),
            None => entries
                .iter()
                .find(|entry| *entry.name == *key.name)
                .cloned(),
        };
        let source = ConfigValueSource::DynamicBroker;
        let first = DescribedSynonym {
            name: key.name,
            value: value.clone(),
            source,
        };
        let mut synonyms = synonyms(vec![first], shown);
        synonyms.extend(started.into_iter().flat_map(|entry| entry.synonyms));
        let entry = DescribeConfigsResourceResult::default()
            .with_name(StrBytes::from_string(name.clone()))
            .with_value(Some(StrBytes::from_string(value.clone())))
            .with_config_source(source.code())
            .with_synonyms(synonyms)
            .with_config_type(key.kind.code())
            .with_documentation(documentation(key.doc, shown));
        entries.push(match key.kind {
            SettingType::Password => without_values(named_for_listener(entry)),
            _ => named_for_listener(entry),
        });
    }
}

/// The entry of a single listener's setting, whose first synonym is itself.
fn named_for_listener(mut entry: DescribeConfigsResourceResult) -> DescribeConfigsResourceResult {
    if let Some(own) = entry.synonyms.first_mut() {
        own.name.clone_from(&entry.name);
    }
    entry
}

/// The entry of a password, which tells only where it is set.
fn without_values(mut entry: DescribeConfigsResourceResult) -> DescribeConfigsResourceResult {
    for synonym in &mut entry.synonyms {
        synonym.value = None;
    }
    entry.with_value(None).with_is_sensitive(true)
}

/// Sets the effective default of a setting whose default depends on the cluster, unless another
/// value is configured.
pub(super) fn set_default(entries: &mut ConfigEntries, name: &str, value: impl ToString) {
    let default = ConfigValueSource::Default.code();
    let entry = entries.iter_mut().find(|entry| *entry.name == *name);
    if let Some(entry) = entry.filter(|entry| entry.config_source == default) {
        let value = Some(StrBytes::from_string(value.to_string()));
        let synonyms = entry.synonyms.iter_mut();
        synonyms.for_each(|synonym| synonym.value.clone_from(&value));
        entry.value = value;
    }
}

/// The effective value: the first one that is configured for the setting itself, normalized by its
/// type.
fn broker_value(
    key: &SettingDefinition,
    started: Option<String>,
    values: &[DescribedSynonym],
) -> Option<String> {
    match values.first() {
        Some(first) if first.source.is_dynamic() => {
            let read = key.parse(&first.value);
            Some(read.map_or_else(|_| first.value.clone(), |value| value.to_string()))
        }
        _ => started,
    }
}

fn dynamic_values(
    key: &SettingDefinition,
    dynamic: &[(ConfigValueSource, &Configs)],
) -> impl Iterator<Item = DescribedSynonym> {
    dynamic.iter().filter_map(|(source, configs)| {
        Some(DescribedSynonym {
            name: key.name,
            value: configs.get(key.name)?.clone(),
            source: *source,
        })
    })
}

fn static_values(view: &DescribedSetting<'_>) -> Vec<DescribedSynonym> {
    let synonym = |value: String, source| DescribedSynonym {
        name: view.key.name,
        value,
        source,
    };
    let configured = match view.source {
        SettingSource::Default => None,
        SettingSource::Flag { .. }
        | SettingSource::Image
        | SettingSource::MemoryLimit
        | SettingSource::MachineSize
        | SettingSource::Environment { .. }
        | SettingSource::File { .. } => {
            let value = view.value.clone().unwrap_or_default();
            Some(synonym(value, ConfigValueSource::StaticBroker))
        }
    };
    let default = view
        .key
        .default
        .map(|default| synonym(default.to_owned(), ConfigValueSource::Default));
    configured.into_iter().chain(default).collect()
}

/// Dynamic configurations of a broker that are not broker settings. Except for the throttles, they belong
/// to other software and may be secret. `values` has their sources, highest precedence first.
pub(super) fn unknown_settings(
    values: &[(ConfigValueSource, &Configs)],
    shown: EntryOptions,
) -> ConfigEntries {
    let names = values.iter().flat_map(|(_, configs)| configs.keys());
    let names: BTreeSet<&String> = names.filter(|name| !is_known_setting(name)).collect();
    let entries = names.into_iter().map(|name| {
        let is_own = is_throttled_rate(name);
        let sources = values.iter().filter_map(|(source, configs)| {
            let value = Some(StrBytes::from_string(configs.get(name)?.clone()));
            let synonym = DescribeConfigsSynonym::default()
                .with_name(StrBytes::from_string(name.clone()))
                .with_value(value.filter(|_| is_own));
            Some(synonym.with_source(source.code()))
        });
        let synonyms = Vec::from_iter(sources);
        DescribeConfigsResourceResult::default()
            .with_name(StrBytes::from_string(name.clone()))
            .with_value(synonyms[0].value.clone())
            .with_read_only(!is_own)
            .with_config_source(synonyms[0].source)
            .with_is_sensitive(!is_own)
            .with_config_type(if is_own { SettingType::Long.code() } else { 0 })
            .with_synonyms(if shown.synonyms { synonyms } else { Vec::new() })
            .with_documentation(None)
    });
    entries.collect()
}

/// Dynamic configurations of a broker that tune Kafka and have no effect here. `values` has their sources, highest
/// precedence first.
pub(super) fn unneeded_settings(
    values: &[(ConfigValueSource, &Configs)],
    shown: EntryOptions,
) -> ConfigEntries {
    let names = BTreeSet::from_iter(values.iter().flat_map(|(_, configs)| configs.keys()));
    let entries = names.into_iter().filter_map(|name| {
        let key = unneeded_tuning_setting(name)?;
        let values = Vec::from_iter(dynamic_values(&key, values));
        let first = values.first()?;
        let entry = DescribeConfigsResourceResult::default()
            .with_name(StrBytes::from_static_str(key.name))
            .with_value(Some(StrBytes::from_string(first.value.clone())))
            .with_config_source(first.source.code())
            .with_config_type(key.kind.code())
            .with_documentation(documentation(key.doc, shown));
        Some(entry.with_synonyms(synonyms(values, shown)))
    });
    entries.collect()
}

/// The dynamic default configuration of all brokers, as it was written.
pub(super) fn of_all_brokers(configs: &Configs, shown: EntryOptions) -> ConfigEntries {
    let entries = configs.iter().filter_map(|(name, value)| {
        let is_shown = topic_default_setting(name).is_some() || is_dynamic(name);
        let key = keys::find(name).filter(|_| is_shown)?;
        let values = DescribedSynonym {
            name: key.name,
            value: value.clone(),
            source: ConfigValueSource::DynamicDefaultBroker,
        };
        let entry = DescribeConfigsResourceResult::default()
            .with_name(StrBytes::from_static_str(key.name))
            .with_value(Some(StrBytes::from_string(value.clone())))
            .with_config_source(values.source.code())
            .with_synonyms(synonyms(vec![values], shown))
            .with_config_type(key.kind.code())
            .with_documentation(documentation(key.doc, shown));
        Some(entry)
    });
    let all = (ConfigValueSource::DynamicDefaultBroker, configs);
    let entries = entries.chain(unneeded_settings(&[all], shown));
    entries.chain(unknown_settings(&[all], shown)).collect()
}

/// Entries of the loggers; Kafka returns no type for them.
pub(super) fn of_loggers(loggers: BTreeMap<String, LogLevel>) -> ConfigEntries {
    let entries = loggers.into_iter().map(|(name, level)| {
        DescribeConfigsResourceResult::default()
            .with_name(StrBytes::from_string(name))
            .with_value(Some(StrBytes::from_static_str(level.name())))
            .with_config_source(ConfigValueSource::BrokerLogger.code())
    });
    entries.collect()
}

/// An entry of a resource that has no table of configs, such as a link.
pub(super) fn plain_entry(name: String, value: Option<String>) -> DescribeConfigsResourceResult {
    DescribeConfigsResourceResult::default()
        .with_name(StrBytes::from_string(name))
        .with_value(value.map(StrBytes::from_string))
        .with_config_source(ConfigValueSource::Default.code())
        .with_config_type(ConfigType::String.code())
        .with_documentation(None)
}

fn synonyms(values: Vec<DescribedSynonym>, shown: EntryOptions) -> Vec<DescribeConfigsSynonym> {
    let values = values.into_iter().filter(|_| shown.synonyms);
    values
        .map(|synonym| {
            DescribeConfigsSynonym::default()
                .with_name(StrBytes::from_static_str(synonym.name))
                .with_value(Some(StrBytes::from_string(synonym.value)))
                .with_source(synonym.source.code())
        })
        .collect()
}

fn documentation(text: &'static str, shown: EntryOptions) -> Option<StrBytes> {
    shown.documentation.then(|| StrBytes::from_static_str(text))
}
