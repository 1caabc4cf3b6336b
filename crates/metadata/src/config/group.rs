//! Group configurations: which are valid, and what is in effect for a group.
//!
//! Broker settings give the defaults and the bounds. The keys that have no effect in Kafka either are
//! known only to reject them by name.

use std::collections::BTreeSet;

use ottla_protocol::extensions::job_definition::{FUNCTION_JQ, is_job_secret};
use ottla_protocol::extensions::jobs::parse_partition_offset;

use super::group_table::{GROUP_KEYS, GroupKey, GroupValueRule};
use super::job_table::{BROKER_JOB_CONFIGS, JOB_KEYS, push_default};
use super::share_table::SHARE_KEYS;
use super::{
    ConfigType, ConfigValidator, ConfigValue, ConfigValueSource, DescribedConfig, DescribedSynonym,
    DynamicBrokerConfigs, ShareOffsetReset,
};
use crate::image::Configs;
use crate::topic_name::TopicName;

/// Prefixes of the Kafka group keys that are not supported.
const UNSUPPORTED_PREFIXES: &[&str] = &[
    "consumer.assignor.offload.",
    "share.assignor.offload.",
    "streams.assignor.offload.",
    "streams.num.warmup.",
];

/// The broker settings of groups that can change while it runs.
const DYNAMIC_SETTINGS: [&str; 3] = [
    "group.consumer.assignment.interval.ms",
    "group.share.assignment.interval.ms",
    "group.streams.assignment.interval.ms",
];

/// The settings of this broker that group configurations depend on.
#[derive(Clone, Debug, Default)]
pub struct GroupConfigDefaults {
    per_broker: Configs,
    cluster_wide: Configs,
    startup: Configs,
}

/// Why a group configuration is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidGroupConfig {
    #[error("unknown group config name: {key}")]
    UnknownKey { key: String },
    /// A Kafka key without effect in this broker; rejected instead of silently ignored.
    #[error("group config {key} is not supported by this broker")]
    Unsupported { key: String },
    /// The value is invalid for the key.
    #[error("invalid value {value} for group configuration {key}: {reason}")]
    Value {
        key: &'static str,
        value: String,
        reason: String,
    },
    /// Members would time out between two heartbeats.
    #[error(
        "{group_type}.session.timeout.ms ({session_ms}) must be greater than {group_type}.heartbeat.interval.ms ({heartbeat_ms})"
    )]
    SessionTooShort {
        group_type: &'static str,
        session_ms: i64,
        heartbeat_ms: i64,
    },
}

impl GroupConfigDefaults {
    /// From the settings that a broker was started with; unrelated ones are ignored.
    pub fn new(broker_values: &Configs) -> Self {
        Self {
            startup: only(Some(broker_values), |name| name.starts_with("group.")),
            ..Self::default()
        }
    }

    /// The defaults of the same broker with other dynamic configurations.
    pub fn with_dynamic_configs(&self, configs: DynamicBrokerConfigs<'_>) -> Self {
        let is_dynamic = |name: &str| DYNAMIC_SETTINGS.contains(&name);
        Self {
            per_broker: only(configs.per_broker, is_dynamic),
            cluster_wide: only(configs.cluster_wide, is_dynamic),
            startup: self.startup.clone(),
        }
    }

    /// Validates the whole configuration of a group.
    pub fn validate(&self, configs: &Configs) -> Result<(), InvalidGroupConfig> {
        // Secrets must not appear in an error. The brokers check them.
        let is_checked = |name: &str| !BROKER_JOB_CONFIGS.contains(&name) && !is_job_secret(name);
        for (name, text) in configs.iter().filter(|it| is_checked(it.0)) {
            let key = find_key(name)?;
            self.check(key, text)
                .map_err(|reason| InvalidGroupConfig::Value {
                    key: key.name,
                    value: text.clone(),
                    reason,
                })?;
        }
        for group_type in ["consumer", "share", "streams"] {
            let number = |what| self.number(configs, &format!("{group_type}.{what}"));
            let (session_ms, heartbeat_ms) = (
                number("session.timeout.ms"),
                number("heartbeat.interval.ms"),
            );
            if session_ms <= heartbeat_ms {
                return Err(InvalidGroupConfig::SessionTooShort {
                    group_type,
                    session_ms,
                    heartbeat_ms,
                });
            }
        }
        Ok(())
    }

    /// The number that is in effect for a group with these overrides. One that was set under other
    /// bounds is brought within today's.
    ///
    /// # Panics
    /// There is no such key.
    pub fn number(&self, configs: &Configs, name: &str) -> i64 {
        let key = find_key(name).expect("the key is in the table");
        let (min, max) = self.bounds(key);
        let own = configs.get(name).map(String::as_str);
        let own = own.or_else(|| push_default(configs, name)).and_then(number);
        let default = || self.defaults(key).find_map(|it| number(&it.value));
        own.map(|own| own.min(max).max(min))
            .or_else(default)
            .or_else(|| number(key.default))
            .unwrap_or(min)
    }

    /// The value that is in effect for a group with these overrides, as it is described.
    ///
    /// # Panics
    /// There is no such key.
    pub fn text(&self, configs: &Configs, name: &str) -> String {
        let key = find_key(name).expect("the key is in the table");
        let first = self.synonyms(key, configs).into_iter().next();
        first.map_or_else(|| key.default.to_owned(), |it| it.value)
    }

    /// The same for a list.
    pub fn list(&self, configs: &Configs, name: &str) -> Vec<String> {
        match ConfigValue::parse(ConfigType::List, &self.text(configs, name)) {
            Ok(ConfigValue::List(items)) => items,
            _ => Vec::new(),
        }
    }

    /// The DescribeConfigs entries of a group with these overrides, ordered by name.
    pub fn describe(&self, configs: &Configs) -> Vec<DescribedConfig> {
        self.describe_some(configs, |key| {
            !key.is_internal || configs.contains_key(key.name)
        })
    }

    /// The entries for the manual.
    pub fn documented(&self) -> Vec<DescribedConfig> {
        self.describe_some(&Configs::new(), |key| {
            !key.is_internal || key.name.starts_with("ottla.")
        })
    }

    fn describe_some(
        &self,
        configs: &Configs,
        is_shown: impl Fn(&GroupKey) -> bool,
    ) -> Vec<DescribedConfig> {
        let entries = all_keys().filter(|key| is_shown(key)).map(|key| {
            let (mut synonyms, sensitive) = (self.synonyms(key, configs), is_job_secret(key.name));
            let source = synonyms
                .first()
                .map_or(ConfigValueSource::Default, |it| it.source);
            synonyms.retain(|_| !sensitive);
            DescribedConfig {
                name: key.name,
                value: (!sensitive).then(|| self.text(configs, key.name)),
                source,
                kind: key.kind,
                read_only: false,
                sensitive,
                synonyms,
                documentation: key.documentation,
            }
        });
        let mut entries: Vec<_> = entries.collect();
        entries.sort_by_key(|entry| entry.name);
        entries
    }

    /// All values of a key, the one in effect first.
    fn synonyms(&self, key: &GroupKey, configs: &Configs) -> Vec<DescribedSynonym> {
        let own = configs.get(key.name).map(|text| DescribedSynonym {
            name: key.name,
            value: match ConfigValue::parse(key.kind, text) {
                // `ottla apply` compares a program with its file, including the last line break.
                _ if key.name == FUNCTION_JQ => text.clone(),
                Ok(
                    value @ (ConfigValue::String(_)
                    | ConfigValue::List(_)
                    | ConfigValue::Boolean(_)),
                ) => value.to_string(),
                _ => self.number(configs, key.name).to_string(),
            },
            source: ConfigValueSource::Group,
        });
        // Kafka names the default of a key without a broker setting after the key.
        let default = (own.is_some() && key.setting.is_none()).then(|| DescribedSynonym {
            name: key.name,
            value: key.default.to_owned(),
            source: ConfigValueSource::Default,
        });
        let of_push = push_default(configs, key.name).map(|value| DescribedSynonym {
            name: key.name,
            value: value.to_owned(),
            source: ConfigValueSource::Default,
        });
        let default = default.filter(|_| of_push.is_none());
        let defaults = self.defaults(key).chain(default);
        own.into_iter().chain(of_push).chain(defaults).collect()
    }

    fn defaults(&self, key: &GroupKey) -> impl Iterator<Item = DescribedSynonym> {
        let layers = [
            (ConfigValueSource::DynamicBroker, &self.per_broker),
            (ConfigValueSource::DynamicDefaultBroker, &self.cluster_wide),
            (ConfigValueSource::StaticBroker, &self.startup),
        ];
        let set = layers.into_iter();
        set.filter_map(|(source, layer)| Some((source, layer.get(key.setting?)?.as_str())))
            // The broker's list of assignors may name Java classes, which are ignored.
            .filter(|(_, value)| match key.rule {
                GroupValueRule::OneOf(valid) if key.name == "streams.assignor.name" => {
                    valid.contains(value)
                }
                _ => true,
            })
            .chain([(ConfigValueSource::Default, key.default)])
            .filter_map(|(source, value)| {
                Some(DescribedSynonym {
                    name: key.setting?,
                    value: value.to_owned(),
                    source,
                })
            })
    }

    fn bounds(&self, key: &GroupKey) -> (i64, i64) {
        let bound = |(setting, default): (&str, i64)| {
            let set = self.startup.get(setting);
            set.and_then(|text| number(text)).unwrap_or(default)
        };
        match key.rule {
            GroupValueRule::Within(min, max) => (min, max),
            _ => (key.min.map_or(0, bound), key.max.map_or(i64::MAX, bound)),
        }
    }

    fn check(&self, key: &GroupKey, text: &str) -> Result<(), String> {
        match ConfigValue::parse(key.kind, text).map_err(|error| error.to_string())? {
            ConfigValue::Boolean(_) => Ok(()),
            ConfigValue::String(text) => check_text(&key.rule, &text),
            ConfigValue::List(items) if matches!(key.rule, GroupValueRule::PartitionOffsets) => {
                let is_valid = items.iter().all(|it| parse_partition_offset(it).is_some());
                is_valid
                    .then_some(())
                    .ok_or_else(|| "the value must be a list of partition:offset pairs".to_owned())
            }
            ConfigValue::List(items) => {
                let mut seen = BTreeSet::new();
                if items
                    .iter()
                    .all(|item| !item.is_empty() && seen.insert(item))
                {
                    Ok(())
                } else {
                    Err("the list must not contain empty or duplicate items".to_owned())
                }
            }
            mut value => {
                let (min, max) = self.bounds(key);
                let settings = [key.min, key.max]
                    .into_iter()
                    .flatten()
                    .map(|(name, _)| name);
                let settings = settings.collect::<Vec<_>>().join(" and ");
                ConfigValidator::Within(min, max)
                    .apply(&mut value)
                    .map_err(|reason| {
                        if settings.is_empty() {
                            reason
                        } else {
                            format!("{reason} (limited by the broker's {settings})")
                        }
                    })
            }
        }
    }
}

fn check_text(rule: &GroupValueRule, text: &str) -> Result<(), String> {
    match rule {
        GroupValueRule::OneOf(known) if !known.contains(&text) => {
            Err(format!("the value must be {}", known.join(" or ")))
        }
        GroupValueRule::OffsetReset if ShareOffsetReset::parse(text).is_none() => Err(
            "the value must be latest, earliest, or a duration such as by_duration:PT1H".to_owned(),
        ),
        GroupValueRule::DeadLetterTopic if text.starts_with("__") => {
            Err("the name of a dead-letter topic must not start with __".to_owned())
        }
        GroupValueRule::DeadLetterTopic if !text.is_empty() => TopicName::parse(text)
            .map(drop)
            .map_err(|error| error.to_string()),
        _ => Ok(()),
    }
}

fn all_keys() -> impl Iterator<Item = &'static GroupKey> {
    GROUP_KEYS.iter().chain(SHARE_KEYS).chain(JOB_KEYS)
}

/// Whether items can be added to a key.
pub(crate) fn is_group_list(name: &str) -> bool {
    find_key(name).is_ok_and(|key| key.kind == ConfigType::List)
}

fn only(configs: Option<&Configs>, keep: impl Fn(&str) -> bool) -> Configs {
    let kept = configs.into_iter().flatten().filter(|(name, _)| keep(name));
    kept.map(|(name, text)| (name.clone(), text.clone()))
        .collect()
}

fn number(text: &str) -> Option<i64> {
    match ConfigValue::parse(ConfigType::Long, text) {
        Ok(ConfigValue::Long(number)) => Some(number),
        _ => None,
    }
}

fn find_key(name: &str) -> Result<&'static GroupKey, InvalidGroupConfig> {
    if let Some(key) = all_keys().find(|key| key.name == name) {
        return Ok(key);
    }
    let key = name.to_owned();
    if UNSUPPORTED_PREFIXES
        .iter()
        .any(|prefix| name.starts_with(prefix))
    {
        return Err(InvalidGroupConfig::Unsupported { key });
    }
    Err(InvalidGroupConfig::UnknownKey { key })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_java_class_in_the_brokers_assignors_is_not_shown_as_the_groups_assignor() {
        let mut defaults = GroupConfigDefaults::default();
        let (name, value) = ("group.streams.assignors", "sticky,com.example.Assignor");
        defaults.startup.insert(name.to_owned(), value.to_owned());
        let assignor = defaults.text(&Configs::new(), "streams.assignor.name");
        assert_eq!(assignor, "sticky");
    }

    const HEARTBEAT: &str = "consumer.heartbeat.interval.ms";
    const SESSION: &str = "consumer.session.timeout.ms";

    fn configs(pairs: &[(&str, &str)]) -> Configs {
        let pairs = pairs.iter();
        pairs
            .map(|(key, value)| ((*key).into(), (*value).into()))
            .collect()
    }

    #[track_caller]
    fn assert_rejected(key: &str, value: &str, words: &str) {
        let defaults = GroupConfigDefaults::default();
        let error = defaults.validate(&configs(&[(key, value)])).unwrap_err();
        assert!(error.to_string().contains(words), "{error}");
    }

    #[test]
    fn values_within_kafkas_bounds_are_accepted() {
        let both = [(SESSION, "50000"), (HEARTBEAT, " 6000 ")];
        assert_eq!(
            GroupConfigDefaults::default().validate(&configs(&both)),
            Ok(())
        );
        assert_rejected(
            SESSION,
            "44999",
            "at least 45000 (limited by the broker's group.consumer.min.",
        );
        assert_rejected(SESSION, "60001", "at most 60000");
        assert_rejected(HEARTBEAT, "soon", "not a number");
        assert_rejected("streams.num.standby.replicas", "3", "at most 2");
        assert_rejected("streams.initial.rebalance.delay.ms", "-1", "at least 0");
        assert_rejected("streams.assignor.name", "mine", "must be sticky");
        assert_rejected("share.delivery.count.limit", "11", "at most 10");
        assert_rejected("share.auto.offset.reset", "none", "latest, earliest");
        assert_rejected("errors.deadletterqueue.topic.name", "__t", "must not start");
        assert_rejected("errors.deadletterqueue.topic.name", "a b", "is invalid");
        assert_rejected("ottla.share.order", "offset", "must be none or key");
        assert_rejected("ottla.share.breaker.percent", "101", "at most 100");
        assert_rejected("streams.rack.aware.assignment.tags", "a, a", "duplicate");
    }

    #[test]
    fn unsupported_keys_are_rejected_by_name() {
        assert_rejected("share.assignor.offload.enable", "true", "not supported");
        assert_rejected("streams.num.warmup.replicas", "1", "not supported");
        assert_rejected("session.timeout.ms", "45000", "unknown group config name");
    }

    #[test]
    fn broker_settings_give_defaults_and_bounds() {
        let interval = "consumer.assignment.interval.ms";
        let defaults = GroupConfigDefaults::new(&configs(&[
            ("group.consumer.min.session.timeout.ms", "1000"),
            ("group.consumer.max.session.timeout.ms", "9000"),
            ("group.consumer.assignment.interval.ms", "7"),
        ]));
        assert_eq!(defaults.validate(&configs(&[(SESSION, "6000")])), Ok(()));
        let too_short = defaults.validate(&configs(&[(SESSION, "5000")]));
        assert!(matches!(
            too_short,
            Err(InvalidGroupConfig::SessionTooShort { .. })
        ));
        assert_eq!(
            defaults.number(&configs(&[(SESSION, "50000")]), SESSION),
            9_000
        );
        assert_eq!(defaults.number(&Configs::new(), interval), 7);
        let changed = defaults.with_dynamic_configs(DynamicBrokerConfigs {
            per_broker: None,
            cluster_wide: Some(&configs(&[("group.consumer.assignment.interval.ms", "8")])),
        });
        assert_eq!(changed.number(&Configs::new(), interval), 8);
    }

    #[test]
    fn an_override_is_shown_before_the_default() {
        let reset = "share.auto.offset.reset";
        let entries = GroupConfigDefaults::default()
            .describe(&configs(&[(SESSION, "50000"), (reset, "earliest")]));
        let shown = |name: &str| {
            let entry = entries.iter().find(|entry| entry.name == name).unwrap();
            (
                entry.value.as_deref().unwrap(),
                entry.source,
                entry.synonyms.len(),
            )
        };
        assert_eq!(shown(SESSION), ("50000", ConfigValueSource::Group, 2));
        assert_eq!(shown(reset), ("earliest", ConfigValueSource::Group, 2));
        assert_eq!(shown(HEARTBEAT), ("5000", ConfigValueSource::Default, 1));
        assert!(GROUP_KEYS.is_sorted_by(|one, next| one.name < next.name));
    }
}
