//! The defaults of topic configs: broker settings in their layers, then Kafka's defaults.
//!
//! The layer of highest precedence that sets a key wins; within it, the first of the key's settings
//! (`log.retention.ms`, `.minutes`, `.hours`). Every setting must be valid, also those that are
//! overridden.

use std::collections::BTreeMap;

use ottla_protocol::extensions::store_report::BACKUP;

use super::broker::{
    BrokerSettingStatus, DynamicBrokerConfigs, InvalidBrokerConfig, Layers,
    dynamic_topic_default_setting, is_throttled_rate, read_throttled_rate, topic_default_setting,
};
use super::resolved::ConfigValues;
use super::{ConfigType, ConfigValue, Synonym, TOPIC_KEYS, TopicConfigKey, is_true};

/// The defaults of topic configs on this broker.
#[derive(Clone, Debug)]
pub struct TopicConfigDefaults {
    layers: Layers,
    values: ConfigValues,
    /// Whether the broker has an object store.
    pub has_store: bool,
}

/// A broker setting has a value that is invalid as a topic default.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{key}={value}: {reason}")]
pub struct InvalidDefault {
    pub key: String,
    pub value: String,
    pub reason: String,
}

impl Default for TopicConfigDefaults {
    /// Kafka's defaults, for a broker without settings.
    fn default() -> Self {
        Self::new(&BTreeMap::new()).expect("the table's defaults are valid values")
    }
}

impl TopicConfigDefaults {
    /// Reads the defaults from the settings that a broker was started with; unrelated settings are
    /// ignored.
    pub fn new(broker_values: &BTreeMap<String, String>) -> Result<Self, InvalidDefault> {
        let defaults = Self::read(Layers::from_startup(broker_values))?;
        defaults.check_lags()?;
        Ok(defaults)
    }

    /// The defaults of the same broker with other dynamic configurations. They were validated when
    /// they were written; what this broker cannot parse is ignored.
    pub fn with_dynamic_configs(&self, configs: DynamicBrokerConfigs<'_>) -> Self {
        let read = Self::read(self.layers.with_dynamic_configs(configs))
            .expect("every layer was read before");
        Self {
            has_store: self.has_store,
            ..read
        }
    }

    /// Validates dynamic broker configurations, of which those in `changed` are new. Settings
    /// unknown to brokers are accepted with any value.
    pub(crate) fn validate_broker<'a>(
        &self,
        configs: DynamicBrokerConfigs<'_>,
        changed: impl Iterator<Item = (&'a str, &'a str)>,
        other: fn(&str, &str) -> BrokerSettingStatus,
    ) -> Result<(), InvalidBrokerConfig> {
        let mut read_only = Vec::new();
        let mut invalid = None;
        for (name, text) in changed {
            let status = if name == BACKUP && is_true(Some(text)) && !self.has_store {
                BrokerSettingStatus::Dynamic(Err(super::validate::NO_STORE.to_owned()))
            } else {
                setting_status(name, text, other)
            };
            match status {
                BrokerSettingStatus::Unknown | BrokerSettingStatus::Dynamic(Ok(())) => {}
                BrokerSettingStatus::ReadOnly => read_only.push(name.to_owned()),
                BrokerSettingStatus::Dynamic(Err(reason)) => {
                    invalid.get_or_insert(InvalidDefault {
                        key: name.to_owned(),
                        value: text.to_owned(),
                        reason,
                    });
                }
            }
        }
        if !read_only.is_empty() {
            return Err(InvalidBrokerConfig::NotDynamic { keys: read_only });
        }
        match invalid {
            Some(invalid) => Err(invalid.into()),
            None => Ok(self.with_dynamic_configs(configs).check_lags()?),
        }
    }

    fn read(layers: Layers) -> Result<Self, InvalidDefault> {
        let mut values = ConfigValues::new();
        for key in TOPIC_KEYS {
            let mut chosen = None;
            for (_, layer) in layers.by_precedence() {
                for synonym in key.synonyms {
                    if let Some(text) = layer.get(synonym.name) {
                        let value = parse_setting(key, synonym, text)?;
                        chosen.get_or_insert(value);
                    }
                }
            }
            match chosen {
                Some(value) => values.set(key, value),
                None => values.set_default(key),
            }
        }
        Ok(Self {
            layers,
            values,
            has_store: false,
        })
    }

    pub(super) fn layers(&self) -> &Layers {
        &self.layers
    }

    pub(super) fn values(&self) -> &ConfigValues {
        &self.values
    }

    fn check_lags(&self) -> Result<(), InvalidDefault> {
        let config = self.values.to_config();
        if config.min_compaction_lag_ms <= config.max_compaction_lag_ms {
            return Ok(());
        }
        Err(InvalidDefault {
            key: "log.cleaner.min.compaction.lag.ms".to_owned(),
            value: config.min_compaction_lag_ms.to_string(),
            reason: format!(
                "the value must not exceed log.cleaner.max.compaction.lag.ms ({})",
                config.max_compaction_lag_ms
            ),
        })
    }
}

/// The status of any broker setting for a value; `other` decides for those that no topic config
/// depends on.
fn setting_status(
    name: &str,
    text: &str,
    other: fn(&str, &str) -> BrokerSettingStatus,
) -> BrokerSettingStatus {
    if is_throttled_rate(name) {
        let read = read_throttled_rate(name, text);
        return BrokerSettingStatus::Dynamic(read.map(drop).map_err(|invalid| invalid.reason));
    }
    match (
        dynamic_topic_default_setting(name),
        topic_default_setting(name),
    ) {
        (Some((key, synonym)), _) => {
            BrokerSettingStatus::Dynamic(parse(key, synonym, text).map(drop))
        }
        (None, Some(_)) => BrokerSettingStatus::ReadOnly,
        (None, None) => other(name, text),
    }
}

fn parse_setting(
    key: &TopicConfigKey,
    synonym: &Synonym,
    text: &str,
) -> Result<ConfigValue, InvalidDefault> {
    parse(key, synonym, text).map_err(|reason| InvalidDefault {
        key: synonym.name.to_owned(),
        value: text.to_owned(),
        reason,
    })
}

/// Parses a broker setting as the value of the topic config.
pub(super) fn parse(
    key: &TopicConfigKey,
    synonym: &Synonym,
    text: &str,
) -> Result<ConfigValue, String> {
    let mut value = match synonym.unit.milliseconds() {
        None => ConfigValue::parse(key.kind, text).map_err(|error| error.to_string())?,
        Some(unit_ms) => {
            match ConfigValue::parse(ConfigType::Int, text).map_err(|error| error.to_string())? {
                ConfigValue::Int(count) => ConfigValue::Long(i64::from(count) * unit_ms),
                _ => unreachable!("a number was parsed"),
            }
        }
    };
    if key.name == "retention.ms" {
        value = broker_retention(value)?;
    }
    key.validator.apply(&mut value)?;
    Ok(value)
}

/// Unlike for a topic, any negative retention of a broker means unlimited, and 0 is invalid.
fn broker_retention(value: ConfigValue) -> Result<ConfigValue, String> {
    match value {
        ConfigValue::Long(..=-1) => Ok(ConfigValue::Long(-1)),
        ConfigValue::Long(0) => Err("the value must be -1 (unlimited) or at least 1".to_owned()),
        other => Ok(other),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::TopicConfig;

    fn defaults(settings: &[(&str, &str)]) -> Result<TopicConfig, InvalidDefault> {
        let settings = settings
            .iter()
            .map(|(key, value)| ((*key).into(), (*value).into()));
        let settings: BTreeMap<String, String> = settings.collect();
        TopicConfigDefaults::new(&settings).map(|defaults| defaults.values().to_config())
    }

    #[test]
    fn topics_get_kafkas_defaults_without_broker_settings() {
        let config = defaults(&[]).unwrap();
        assert_eq!(config.retention_ms, 604_800_000);
        assert_eq!(config.segment_ms, 604_800_000);
        assert_eq!(config.segment_bytes, 1 << 30);
        assert_eq!(config.max_message_bytes, 1_048_588);
        assert_eq!(config.min_cleanable_dirty_ratio, 0.5);
    }

    #[test]
    fn of_several_settings_for_one_key_the_finer_unit_wins() {
        let retention = |settings: &[_]| defaults(settings).unwrap().retention_ms;
        let hours = ("log.retention.hours", "24");
        let minutes = ("log.retention.minutes", "10");
        let ms = ("log.retention.ms", "-1");
        assert_eq!(retention(&[hours]), 86_400_000);
        assert_eq!(retention(&[hours, minutes]), 600_000);
        assert_eq!(retention(&[hours, minutes, ms]), -1);
        let config = defaults(&[("log.roll.hours", "3"), ("log.roll.jitter.ms", "7")]).unwrap();
        assert_eq!(
            (config.segment_ms, config.segment_jitter_ms),
            (10_800_000, 7)
        );
        let flush = defaults(&[("log.flush.scheduler.interval.ms", "500")]).unwrap();
        assert_eq!(flush.flush_ms, 500);
    }

    #[test]
    fn a_negative_broker_retention_is_unlimited_and_zero_is_rejected() {
        for setting in [
            "log.retention.ms",
            "log.retention.minutes",
            "log.retention.hours",
        ] {
            assert_eq!(defaults(&[(setting, "-7")]).unwrap().retention_ms, -1);
            assert!(defaults(&[(setting, "0")]).is_err());
        }
    }

    #[test]
    fn every_setting_must_be_valid_even_if_it_is_overridden() {
        for (setting, value, reason) in [
            (
                "log.retention.hours",
                "x",
                "the value is not a number of type INT",
            ),
            (
                "log.segment.bytes",
                "1048575",
                "the value must be at least 1048576",
            ),
            ("log.roll.hours", "0", "the value must be at least 1"),
            ("log.cleanup.policy", "shred", "'shred' is not allowed"),
            (
                "ottla.flush",
                "never",
                "the value must be one of: fsync, async",
            ),
        ] {
            let error = defaults(&[("log.retention.ms", "5"), (setting, value)]).unwrap_err();
            assert_eq!((error.key.as_str(), error.value.as_str()), (setting, value));
            assert!(error.reason.starts_with(reason), "{error}");
        }
    }

    #[test]
    fn the_minimum_compaction_lag_cannot_exceed_the_maximum() {
        let settings = [
            ("log.cleaner.min.compaction.lag.ms", "9"),
            ("log.cleaner.max.compaction.lag.ms", "8"),
        ];
        let error = defaults(&settings).unwrap_err();
        assert_eq!(error.key, "log.cleaner.min.compaction.lag.ms");
    }
}
