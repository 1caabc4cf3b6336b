//! The broker settings that topic configs take their defaults from, in layers.
//!
//! | layer | where it is set | precedence |
//! |---|---|---|
//! | per broker | the dynamic configuration of this broker | highest |
//! | cluster-wide | the dynamic default of all brokers | |
//! | static | this broker's settings file, flags and environment | lowest |
//!
//! The first two can change at runtime, and only some settings can be in them: see
//! [`Synonym::is_dynamic`].

use std::collections::BTreeMap;

use ottla_protocol::types::NodeId;

use super::{
    ConfigType, ConfigValue, ConfigValueSource, InvalidDefault, Synonym, TOPIC_KEYS,
    TopicConfigKey, defaults,
};
use crate::image::{ConfigResourceId, Configs, MetadataImage, ResourceType};

/// Dynamic broker configurations, as the metadata has them.
#[derive(Clone, Copy, Debug)]
pub struct DynamicBrokerConfigs<'a> {
    /// Those of one broker.
    pub per_broker: Option<&'a Configs>,
    /// The cluster-wide defaults.
    pub cluster_wide: Option<&'a Configs>,
}

impl<'a> DynamicBrokerConfigs<'a> {
    /// The configurations that apply to a broker.
    pub fn for_broker(image: &'a MetadataImage, broker: NodeId) -> Self {
        let configs = |name: String| {
            let kind = ResourceType::Broker;
            let configs = image.config(&ConfigResourceId { kind, name });
            configs.map(|configs| &**configs)
        };
        Self {
            per_broker: configs(broker.to_string()),
            cluster_wide: configs(String::new()),
        }
    }

    /// One of the throttle rates; `None` if it is not set or invalid.
    pub fn throttled_rate(&self, name: &str) -> Option<u64> {
        let mut layers = [self.per_broker, self.cluster_wide].into_iter().flatten();
        let text = layers.find_map(|configs| configs.get(name))?;
        read_throttled_rate(name, text).ok()
    }
}

/// Finds a broker setting that a topic config takes its default from, with the key of that config.
pub fn topic_default_setting(name: &str) -> Option<(&'static TopicConfigKey, &'static Synonym)> {
    TOPIC_KEYS.iter().find_map(|key| {
        let synonym = key.synonyms.iter().find(|synonym| synonym.name == name)?;
        Some((key, synonym))
    })
}

/// Like the function above, but only finds settings that can be changed at runtime.
pub fn dynamic_topic_default_setting(
    name: &str,
) -> Option<(&'static TopicConfigKey, &'static Synonym)> {
    topic_default_setting(name).filter(|(_, synonym)| synonym.is_dynamic())
}

/// The limit on what a broker, as a leader, sends to throttled out-of-sync replicas, in bytes per
/// second (KIP-73). Only a dynamic configuration can set it.
pub const LEADER_THROTTLED_RATE: &str = "leader.replication.throttled.rate";

/// The limit on what a broker receives as a follower.
pub const FOLLOWER_THROTTLED_RATE: &str = "follower.replication.throttled.rate";
/// The limit on what a broker copies between its log directories.
pub const LOG_DIR_MOVE_RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";
pub const CORDONED_LOG_DIRS: &str = "cordoned.log.dirs";
pub const LEAVING_BROKERS: &str = "ottla.balance.leaving.brokers";
pub const MAINTENANCE_BROKERS: &str = "ottla.balance.maintenance.brokers";

/// Parses one of the throttle rates.
///
/// # Errors
/// It is not a number, or it is negative.
pub(crate) fn read_throttled_rate(name: &str, text: &str) -> Result<u64, InvalidDefault> {
    let invalid = |reason: String| InvalidDefault {
        key: name.to_owned(),
        value: text.to_owned(),
        reason,
    };
    match ConfigValue::parse(ConfigType::Long, text).map_err(|error| invalid(error.to_string()))? {
        ConfigValue::Long(rate) => {
            u64::try_from(rate).map_err(|_| invalid("the value must be at least 0".into()))
        }
        _ => unreachable!("a number was parsed"),
    }
}

/// Whether this is one of the rates above.
pub fn is_throttled_rate(name: &str) -> bool {
    [
        LEADER_THROTTLED_RATE,
        FOLLOWER_THROTTLED_RATE,
        LOG_DIR_MOVE_RATE,
    ]
    .contains(&name)
}

/// The status of a broker setting that no topic config depends on, for a given value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BrokerSettingStatus {
    /// Unknown to this broker. It may belong to a plugin, so it is kept.
    Unknown,
    /// Read only at startup.
    ReadOnly,
    /// Can be changed at runtime; the result says whether the value is valid.
    Dynamic(Result<(), String>),
}

/// Why a change of broker settings is rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidBrokerConfig {
    /// Settings that are read only at startup.
    #[error("these configs cannot be changed while the broker is running: {}", keys.join(", "))]
    NotDynamic { keys: Vec<String> },
    #[error(transparent)]
    Value(#[from] InvalidDefault),
}

/// Settings by name, unparsed.
type RawSettings = BTreeMap<&'static str, String>;

/// The settings of each layer.
#[derive(Clone, Debug, Default)]
pub(super) struct Layers {
    per_broker: RawSettings,
    cluster_wide: RawSettings,
    startup: RawSettings,
}

impl Layers {
    /// Only the startup settings; those that no topic config depends on are dropped.
    pub(super) fn from_startup(broker_values: &BTreeMap<String, String>) -> Self {
        Self {
            startup: known_settings(broker_values, |_, _| true),
            ..Self::default()
        }
    }

    /// The same startup settings with other dynamic configurations. Invalid settings are dropped.
    pub(super) fn with_dynamic_configs(&self, configs: DynamicBrokerConfigs<'_>) -> Self {
        let readable = |key: &TopicConfigKey, synonym: &Synonym, text: &str| {
            synonym.is_dynamic() && defaults::parse(key, synonym, text).is_ok()
        };
        let layer = |configs: Option<&Configs>| {
            configs.map_or_else(RawSettings::new, |configs| {
                known_settings(configs, |(key, synonym), text| readable(key, synonym, text))
            })
        };
        Self {
            per_broker: layer(configs.per_broker),
            cluster_wide: layer(configs.cluster_wide),
            startup: self.startup.clone(),
        }
    }

    /// The layers, highest precedence first, with their source in DescribeConfigs.
    pub(super) fn by_precedence(&self) -> [(ConfigValueSource, &RawSettings); 3] {
        [
            (ConfigValueSource::DynamicBroker, &self.per_broker),
            (ConfigValueSource::DynamicDefaultBroker, &self.cluster_wide),
            (ConfigValueSource::StaticBroker, &self.startup),
        ]
    }
}

fn known_settings(
    configs: &BTreeMap<String, String>,
    keep: impl Fn((&TopicConfigKey, &Synonym), &str) -> bool,
) -> RawSettings {
    let known = configs.iter().filter_map(|(name, text)| {
        let (key, synonym) = topic_default_setting(name)?;
        keep((key, synonym), text).then(|| (synonym.name, text.clone()))
    });
    known.collect()
}

/// The default of a list-valued setting, to which items can be appended; `None` for others.
pub(crate) fn list_setting_default(name: &str) -> Option<&'static str> {
    let (key, synonym) = dynamic_topic_default_setting(name)?;
    (key.kind == ConfigType::List)
        .then_some(synonym.default)
        .flatten()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::TopicConfigDefaults;

    fn map(pairs: &[(&str, &str)]) -> Configs {
        let pairs = pairs.iter();
        pairs
            .map(|(key, value)| ((*key).into(), (*value).into()))
            .collect()
    }

    #[test]
    fn per_broker_settings_override_cluster_wide_and_static_ones() {
        let started = TopicConfigDefaults::new(&map(&[("log.retention.hours", "24")])).unwrap();
        let retention = |own: &Configs, all: &Configs| {
            let (own, all) = (Some(own), Some(all));
            let defaults = started.with_dynamic_configs(DynamicBrokerConfigs {
                per_broker: own,
                cluster_wide: all,
            });
            defaults.resolve(&Configs::new()).retention_ms
        };
        let (none, five, seven) = (
            map(&[]),
            map(&[("log.retention.ms", "5")]),
            map(&[("log.retention.ms", "7")]),
        );
        assert_eq!(retention(&none, &none), 86_400_000);
        assert_eq!(retention(&none, &five), 5);
        assert_eq!(retention(&seven, &five), 7);
        assert_eq!(retention(&seven, &none), 7);
    }

    #[test]
    fn invalid_and_read_only_dynamic_settings_are_ignored() {
        let all = map(&[
            ("log.retention.hours", "1"),
            ("log.segment.bytes", "small"),
            ("from.the.future", "1"),
            ("log.roll.ms", "9"),
        ]);
        let configs = DynamicBrokerConfigs {
            per_broker: None,
            cluster_wide: Some(&all),
        };
        let config = TopicConfigDefaults::default()
            .with_dynamic_configs(configs)
            .resolve(&Configs::new());
        assert_eq!(config.retention_ms, 604_800_000);
        assert_eq!((config.segment_bytes, config.segment_ms), (1 << 30, 9));
    }

    #[test]
    fn settings_in_other_units_are_read_only_at_startup() {
        for (name, dynamic) in [
            ("log.retention.ms", true),
            ("log.retention.minutes", false),
            ("log.retention.hours", false),
            ("log.flush.scheduler.interval.ms", false),
            ("log.flush.interval.ms", true),
            ("ottla.flush", true),
            ("retention.ms", false),
            ("listeners", false),
        ] {
            assert_eq!(
                dynamic_topic_default_setting(name).is_some(),
                dynamic,
                "{name}"
            );
        }
        assert_eq!(list_setting_default("log.cleanup.policy"), Some("delete"));
        assert_eq!(list_setting_default("log.segment.bytes"), None);
    }
}
