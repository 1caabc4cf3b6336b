//! Validates a topic's overrides and resolves them to its effective configuration.

use std::collections::BTreeMap;

use super::forwarding::check_forwarding;
use super::key_index::own_default;
use super::resolved::ConfigValues;
use super::{ConfigValue, TopicConfig, TopicConfigDefaults, TopicConfigKey, topic_key};
use ottla_protocol::extensions::lookup::KEY_INDEX;
use ottla_protocol::extensions::store_report::BACKUP;

/// Why a topic configuration is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidConfig {
    #[error("unknown topic config name: {key}")]
    UnknownKey { key: String },
    #[error("these topic configs must have a value: {}", keys.join(","))]
    Null { keys: Vec<String> },
    /// The value is invalid for the key.
    #[error("invalid value {value} for configuration {key}: {reason}")]
    Value {
        key: &'static str,
        value: String,
        reason: String,
    },
    /// The minimum lag is above the maximum.
    #[error("min.compaction.lag.ms ({min_ms}) must not exceed max.compaction.lag.ms ({max_ms})")]
    CompactionLags { min_ms: i64, max_ms: i64 },
    /// The settings of tiered storage contradict each other.
    #[error("{0}")]
    Tiering(String),
    /// The settings for delayed delivery, retries or expected offsets cannot be used.
    #[error("{0}")]
    Forwarding(String),
    /// The key would have no effect; rejected instead of silently ignored.
    #[error("{key}{} cannot be set: {reason}", if *key == KEY_INDEX { "" } else { "=true" })]
    Unsupported {
        key: &'static str,
        reason: &'static str,
    },
}

pub(super) const NO_STORE: &str =
    "no object store is configured: start the brokers with ottla.remote.url";

impl TopicConfigDefaults {
    /// Validates all overrides of a topic and returns its effective configuration.
    pub fn validate(
        &self,
        overrides: &BTreeMap<String, String>,
    ) -> Result<TopicConfig, InvalidConfig> {
        let mut values = self.defaults_with(overrides);
        let keys = overrides
            .keys()
            .map(|name| find_key(name))
            .collect::<Result<Vec<_>, _>>()?;
        for (key, text) in keys.into_iter().zip(overrides.values()) {
            values.set(key, parse(key, text)?);
        }
        let config = values.to_config();
        check_tiering(&config, self.has_store)?;
        if config.remote_backup && !self.has_store && overrides.contains_key(BACKUP) {
            return Err(InvalidConfig::Unsupported {
                key: BACKUP,
                reason: NO_STORE,
            });
        }
        check_lags(&config)?;
        check_forwarding(&config, overrides)?;
        super::key_index::check_key_index(&config, overrides)?;
        Ok(config)
    }

    /// The effective configuration with these overrides. They were validated when they were
    /// written; one that this broker cannot parse, because a newer one wrote it, is ignored.
    pub fn resolve(&self, overrides: &BTreeMap<String, String>) -> TopicConfig {
        self.merged(overrides).to_config()
    }

    /// The value that one config has with these overrides.
    pub(crate) fn value_with(
        &self,
        overrides: &BTreeMap<String, String>,
        name: &str,
    ) -> Option<ConfigValue> {
        let key = topic_key(name)?;
        let own = overrides.get(name).and_then(|text| parse(key, text).ok());
        let default = || {
            let default = self.values().get(key)?;
            Some(own_default(overrides, name, default).unwrap_or_else(|| default.clone()))
        };
        own.or_else(default)
    }

    fn defaults_with(&self, overrides: &BTreeMap<String, String>) -> ConfigValues {
        let mut values = self.values().clone();
        let names = ["cleanup.policy", "retention.bytes", "retention.ms"];
        for key in names.into_iter().filter_map(topic_key) {
            if let Some(own) = values
                .get(key)
                .and_then(|it| own_default(overrides, key.name, it))
            {
                values.set(key, own);
            }
        }
        values
    }

    pub(super) fn merged(&self, overrides: &BTreeMap<String, String>) -> ConfigValues {
        let mut values = self.defaults_with(overrides);
        for (name, text) in overrides {
            if let Some(key) = topic_key(name)
                && let Ok(value) = parse(key, text)
            {
                values.set(key, value);
            }
        }
        values
    }
}

/// Validates one config without the others.
pub(crate) fn parse_topic_config(name: &str, text: &str) -> Result<ConfigValue, InvalidConfig> {
    parse(find_key(name)?, text)
}

fn find_key(name: &str) -> Result<&'static TopicConfigKey, InvalidConfig> {
    topic_key(name).ok_or_else(|| InvalidConfig::UnknownKey {
        key: name.to_owned(),
    })
}

fn parse(key: &'static TopicConfigKey, text: &str) -> Result<ConfigValue, InvalidConfig> {
    let invalid = |reason| InvalidConfig::Value {
        key: key.name,
        value: text.to_owned(),
        reason,
    };
    let mut value =
        ConfigValue::parse(key.kind, text).map_err(|error| invalid(error.to_string()))?;
    key.validator.apply(&mut value).map_err(invalid)?;
    Ok(value)
}

/// Kafka's rules.
fn check_tiering(config: &TopicConfig, has_store: bool) -> Result<(), InvalidConfig> {
    let unsupported = |reason| {
        Err(InvalidConfig::Unsupported {
            key: "remote.storage.enable",
            reason,
        })
    };
    if !config.remote_storage_enable {
        return Ok(());
    } else if !has_store {
        return unsupported(NO_STORE);
    } else if config.cleanup.compact {
        return unsupported(
            "tiered storage is not supported for compacted topics; to keep a copy of the topic in the object \
             store, set ottla.remote.backup=true instead",
        );
    }
    let limits = [
        (
            "ms",
            config.retention_ms,
            config.local_retention_ms,
            config.remote_copy_lag_ms,
        ),
        (
            "bytes",
            config.retention_bytes,
            config.local_retention_bytes,
            config.remote_copy_lag_bytes,
        ),
    ];
    for (unit, total, local, lag) in limits {
        let local = if local == -2 { total } else { local };
        let problem = if total >= 0 && !(0..=total).contains(&local) {
            format!(
                "local.retention.{unit} ({local}) must not be unlimited or exceed \
                 retention.{unit} ({total})"
            )
        } else if config.remote_log_copy_disable && local != total {
            format!(
                "with remote.log.copy.disable=true, local.retention.{unit} must be -2 or equal to retention.{unit}"
            )
        } else if local >= 0 && lag > local {
            format!(
                "remote.copy.lag.{unit} ({lag}) must not exceed local.retention.{unit} ({local})"
            )
        } else {
            continue;
        };
        return Err(InvalidConfig::Tiering(problem));
    }
    Ok(())
}

fn check_lags(config: &TopicConfig) -> Result<(), InvalidConfig> {
    let (min_ms, max_ms) = (config.min_compaction_lag_ms, config.max_compaction_lag_ms);
    if min_ms > max_ms {
        return Err(InvalidConfig::CompactionLags { min_ms, max_ms });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use ottla_protocol::types::NodeId;

    use super::*;
    use ottla_protocol::CleanupPolicy;

    use crate::config::{ThrottledReplicas, TopicCompression, TopicFlushMode};

    fn validate(overrides: &[(&str, &str)]) -> Result<TopicConfig, InvalidConfig> {
        let overrides = overrides
            .iter()
            .map(|(key, value)| ((*key).into(), (*value).into()));
        TopicConfigDefaults::default().validate(&overrides.collect())
    }

    #[track_caller]
    fn assert_accepted(key: &str, values: &[&str]) {
        for value in values {
            assert!(
                validate(&[(key, value)]).is_ok(),
                "{key}={value:?} was rejected"
            );
        }
    }

    #[track_caller]
    fn assert_rejected(key: &str, values: &[&str]) {
        for value in values {
            match validate(&[(key, value)]) {
                Err(InvalidConfig::Value {
                    key: named,
                    value: shown,
                    ..
                }) => {
                    assert_eq!((named, shown.as_str()), (key, *value));
                }
                other => panic!("{key}={value:?} gave {other:?}"),
            }
        }
    }

    #[test]
    fn lists_and_sizes_are_validated_like_kafka() {
        assert_accepted(
            "cleanup.policy",
            &[
                "",
                " ",
                "delete",
                " delete , compact ",
                "delete,delete,compact",
            ],
        );
        assert_rejected(
            "cleanup.policy",
            &[
                "x",
                ",",
                "Delete",
                "delete,",
                "delete,,compact",
                "compact,x",
            ],
        );
        assert_accepted(
            "retention.ms",
            &["-1", "0", " 5 ", "+5", "-0", "9223372036854775807"],
        );
        assert_rejected(
            "retention.ms",
            &[
                "-2",
                "1_000",
                "1.0",
                "",
                "9223372036854775808",
                "0x10",
                "5L",
            ],
        );
        assert_accepted("retention.bytes", &["-5", "-9223372036854775808", "0"]);
        assert_accepted("segment.bytes", &["1048576", "2147483647"]);
        assert_rejected("segment.bytes", &["1048575", "2147483648", "abc"]);
        assert_accepted("internal.segment.bytes", &["14"]);
        assert_rejected("internal.segment.bytes", &["", "0"]);
    }

    #[test]
    fn compression_is_validated_like_kafka() {
        assert_accepted(
            "compression.type",
            &["gzip", " gzip ", "uncompressed", "producer"],
        );
        assert_rejected("compression.type", &["GZIP", "none", ""]);
        assert_accepted("compression.gzip.level", &["-1", "1", "9"]);
        assert_rejected("compression.gzip.level", &["0", "10", "-2", ""]);
        assert_accepted("compression.lz4.level", &["1", "17"]);
        assert_rejected("compression.lz4.level", &["0", "18", "-1"]);
        assert_accepted("compression.zstd.level", &["0", "22", "-131072"]);
        assert_rejected("compression.zstd.level", &["23", "-131073"]);
    }

    #[test]
    fn other_types_are_validated_like_kafka() {
        assert_accepted(
            "min.cleanable.dirty.ratio",
            &["0", "1", "NaN", "1e-1", "0.5d", ".5", " +0.5 "],
        );
        assert_rejected(
            "min.cleanable.dirty.ratio",
            &["1.1", "-0.1", "5.", "Infinity", "1e", "nan", ""],
        );
        assert_accepted("preallocate", &["true", "TRUE", "False", " true "]);
        assert_rejected("preallocate", &["yes", "1", ""]);
        assert_accepted("message.timestamp.type", &["CreateTime", " LogAppendTime "]);
        assert_rejected("message.timestamp.type", &["createtime"]);
        for key in [
            "leader.replication.throttled.replicas",
            "follower.replication.throttled.replicas",
        ] {
            assert_accepted(
                key,
                &["", "*", " * ", "0:1", " 0:1 , 1:2 ", "0:1,0:1", "0:1,", ","],
            );
            assert_rejected(
                key,
                &[
                    "x", "0", "0:1:2", "a:b", "*,0:1", "0:1,*", "*,*", "-1:0", "0:", "none",
                ],
            );
        }
        assert_accepted("ottla.flush", &["fsync", "async"]);
        assert_rejected("ottla.flush", &["", "Fsync", "sync"]);
    }

    #[test]
    fn each_lower_bound_is_inclusive() {
        for (key, least) in [
            ("min.insync.replicas", 1),
            ("max.message.bytes", 0),
            ("max.decompressed.message.bytes", 1),
            ("local.retention.ms", -2),
            ("local.retention.bytes", -2),
            ("remote.copy.lag.ms", -1),
            ("remote.copy.lag.bytes", -1),
            ("segment.ms", 1),
            ("segment.jitter.ms", 0),
            ("segment.index.bytes", 4),
            ("flush.messages", 1),
            ("flush.ms", 0),
            ("max.compaction.lag.ms", 1),
            ("min.compaction.lag.ms", 0),
            ("index.interval.bytes", 0),
            ("file.delete.delay.ms", 0),
            ("delete.retention.ms", 0),
            ("message.timestamp.before.max.ms", 0),
            ("message.timestamp.after.max.ms", 0),
        ] {
            assert_accepted(key, &[&least.to_string()]);
            assert_rejected(key, &[&(least - 1).to_string()]);
        }
        assert_rejected("max.decompressed.message.bytes", &["2147483640"]);
    }

    #[test]
    fn valid_overrides_are_resolved_to_typed_values() {
        let config = validate(&[
            ("cleanup.policy", "compact"),
            ("compression.type", "zstd"),
            ("compression.zstd.level", "-5"),
            ("ottla.flush", "async"),
            ("leader.replication.throttled.replicas", "*"),
            (
                "follower.replication.throttled.replicas",
                "0:1,,7:99999999999",
            ),
            ("segment.bytes", "2000000"),
        ])
        .unwrap();
        assert_eq!(
            config.cleanup,
            CleanupPolicy {
                compact: true,
                delete: false
            }
        );
        assert_eq!(config.compression, TopicCompression::Zstd(-5));
        assert_eq!(config.flush, TopicFlushMode::Async);
        assert_eq!(config.leader_throttled_replicas, ThrottledReplicas::All);
        let one = ThrottledReplicas::Some(vec![(0, NodeId(1))]);
        assert_eq!(config.follower_throttled_replicas, one);
        assert_eq!(config.segment_bytes, 2_000_000);
        let small = validate(&[
            ("segment.bytes", "2000000"),
            ("internal.segment.bytes", "9"),
        ]);
        assert_eq!(small.unwrap().segment_bytes, 9);
        let keep = validate(&[("cleanup.policy", "")]).unwrap().cleanup;
        assert_eq!(
            keep,
            CleanupPolicy {
                compact: false,
                delete: false
            }
        );
    }

    #[test]
    fn compaction_lags_are_also_checked_against_broker_defaults() {
        let rejected = InvalidConfig::CompactionLags {
            min_ms: 10,
            max_ms: 5,
        };
        let both = [
            ("min.compaction.lag.ms", "10"),
            ("max.compaction.lag.ms", "5"),
        ];
        assert_eq!(validate(&both), Err(rejected.clone()));
        let broker = [(
            "log.cleaner.max.compaction.lag.ms".to_owned(),
            "5".to_owned(),
        )];
        let defaults = TopicConfigDefaults::new(&broker.into()).unwrap();
        let overrides = [("min.compaction.lag.ms".to_owned(), "10".to_owned())];
        assert_eq!(defaults.validate(&overrides.into()), Err(rejected));
    }

    #[test]
    fn unsupported_features_cannot_be_enabled_but_can_be_disabled() {
        let key = "remote.storage.enable";
        let rejected = validate(&[(key, "true")]).unwrap_err();
        assert!(matches!(rejected, InvalidConfig::Unsupported { .. }));
        assert!(
            rejected.to_string().starts_with(&format!("{key}=true")),
            "{rejected}"
        );
        assert_accepted(key, &["false"]);
    }

    #[test]
    fn an_unknown_key_is_named() {
        let rejected = validate(&[("retention.msec", "5")]).unwrap_err();
        assert_eq!(
            rejected.to_string(),
            "unknown topic config name: retention.msec"
        );
    }

    #[test]
    fn resolving_ignores_overrides_that_this_broker_cannot_parse() {
        let overrides = [
            ("from.the.future", "1"),
            ("segment.ms", "soon"),
            ("flush.ms", "7"),
        ];
        let overrides = overrides
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .into();
        let config = TopicConfigDefaults::default().resolve(&overrides);
        assert_eq!((config.segment_ms, config.flush_ms), (604_800_000, 7));
    }
}
