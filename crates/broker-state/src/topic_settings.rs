//! A topic's configuration, converted for the storage, replication and protocol layers.

use std::sync::Arc;
use std::time::Duration;

use ottla_job_rules::retry::RetryPolicy;
use ottla_metadata::config::{
    Forwarding, ThrottledReplicas, TopicCompression as Stored, TopicConfig, TopicFlushMode,
    TopicTimestampType as Stamped,
};
use ottla_metadata::topic_name::{fixed_configs, is_internal, is_repartition_topic};
use ottla_protocol::NodeId;
use ottla_protocol::extensions::lookup::KeyIndex;
use ottla_protocol::records::commands::CommandKinds;
use ottla_protocol::records::{CheckRules, Compression, TimestampType};
use ottla_replication::{PartitionThrottle, ReplicaSelection};
use ottla_storage::{FlushPolicy, LogConfig, Retention, TieringConfig};

use crate::schemas::BatchValidation;

/// The configuration of a topic.
#[derive(Debug, PartialEq)]
pub struct TopicSettings {
    config: TopicConfig,
    log_config: LogConfig,
    recompress: Option<(Compression, Option<i32>)>,
}

impl TopicSettings {
    /// Combines the topic's configuration with settings that only the broker has.
    pub fn new(mut config: TopicConfig, producer_expiration: Duration) -> Self {
        if let Some(forwarding) = &config.forwarding {
            // The timestamps are due times, whatever the broker's defaults have become.
            config.message_timestamp_type = Stamped::CreateTime;
            config.message_timestamp_after_max_ms = forwarding.delay_max_ms;
            (config.min_compaction_lag_ms, config.max_compaction_lag_ms) = (0, i64::MAX);
            config.cleanup.compact = false;
        }
        let log_config = log_config(&config, producer_expiration);
        let recompress = recompress(config.compression);
        TopicSettings {
            config,
            log_config,
            recompress,
        }
    }

    /// Adds what follows from the topic's name.
    #[must_use]
    pub fn of_topic(mut self, name: &str) -> Self {
        self.log_config.may_use_reserve = is_internal(name);
        if is_internal(name) {
            // An earlier release may have let a client change the configs that keep the state.
            self.log_config.compact = fixed_configs(name).contains(&("cleanup.policy", "compact"));
            (
                self.log_config.retention_ms,
                self.log_config.retention_bytes,
            ) = (None, None);
        }
        self.log_config.retains_from_append = is_repartition_topic(name);
        self
    }

    /// The settings for a witness: small segments, so that what is committed is soon deleted.
    #[must_use]
    pub fn for_witness(mut self) -> Self {
        self.log_config = LogConfig {
            segment_bytes: 1 << 20,
            flush: self.log_config.flush,
            flush_ms: self.log_config.flush_ms,
            file_delete_delay_ms: 0,
            ..LogConfig::default()
        };
        self
    }

    pub fn log_config(&self) -> &LogConfig {
        &self.log_config
    }

    /// `None` if the topic takes any keys and values.
    pub fn schema_validation(&self, topic: &Arc<str>) -> Option<BatchValidation> {
        let (key, value) = (self.config.key_schema, self.config.value_schema);
        (key.is_some() || value.is_some()).then(|| BatchValidation {
            topic: Arc::clone(topic),
            key,
            value,
        })
    }

    /// The rules for validating batches of producers.
    pub fn check_rules(&self, now_ms: i64, zstd_allowed: bool) -> CheckRules {
        let config = &self.config;
        CheckRules {
            max_message_bytes: bytes(config.max_message_bytes),
            max_decompressed_bytes: bytes(config.max_decompressed_message_bytes),
            decompressed_batch_bytes_max: ottla_protocol::records::DECOMPRESSED_BYTES_MAX,
            timestamp_type: timestamp_type(config.message_timestamp_type),
            timestamp_before_max_ms: config.message_timestamp_before_max_ms,
            timestamp_after_max_ms: config.message_timestamp_after_max_ms,
            now_ms,
            compacted: config.cleanup.compact,
            recompress: self.recompress,
            zstd_allowed,
            commands: CommandKinds {
                delay: config.forwarding.is_some(),
                expected_offsets: config.expected_offsets,
            },
        }
    }

    /// Whether a feature of the topic holds whole records in the broker, so that producers must keep to the readers' limit.
    pub fn reads_records(&self) -> bool {
        let config = &self.config;
        let validates = config.key_schema.is_some() || config.value_schema.is_some();
        validates || self.has_commands() || config.key_index != KeyIndex::None
    }

    /// `None` if the topic is not a waiting topic.
    pub fn forwarding(&self) -> Option<&Forwarding> {
        self.config.forwarding.as_ref()
    }

    /// `None` if the topic has never been a mirror.
    pub fn mirror(&self) -> Option<&ottla_metadata::config::MirrorConfig> {
        self.config.mirror.as_ref()
    }

    /// Whether the topic accepts only the batches of a restore.
    pub fn is_restoring(&self) -> bool {
        self.config.is_restoring
    }

    /// `None` if the topic is not a retry topic.
    pub fn retry_policy(&self) -> Option<RetryPolicy> {
        let forwarding = self.forwarding().filter(|it| it.attempts > 0)?;
        Some(RetryPolicy {
            attempts: forwarding.attempts,
            backoff_ms: forwarding.backoff_ms,
            backoff_max_ms: forwarding.backoff_max_ms,
        })
    }

    /// Whether the topic accepts command headers.
    pub fn has_commands(&self) -> bool {
        self.config.expected_offsets || self.config.forwarding.is_some()
    }

    /// The replicas of a partition whose replication is throttled while they are not in sync (KIP-73).
    pub(crate) fn throttled_replicas(&self, partition: i32, paced: &[NodeId]) -> PartitionThrottle {
        let named = |replicas: &ThrottledReplicas| match replicas {
            ThrottledReplicas::All => ReplicaSelection::All,
            ThrottledReplicas::Some(replicas) => {
                let here = replicas.iter().filter(|(number, _)| *number == partition);
                ReplicaSelection::Brokers(here.map(|(_, node)| *node).collect())
            }
        };
        PartitionThrottle {
            leaders: named(&self.config.leader_throttled_replicas),
            followers: named(&self.config.follower_throttled_replicas),
            paced: paced.to_vec(),
        }
    }

    /// The segment size, which also limits the size of a batch.
    pub fn segment_bytes(&self) -> usize {
        bytes(self.config.segment_bytes)
    }

    /// `min.insync.replicas`, at most the number of replicas.
    pub fn min_insync_replicas(&self, replicas: usize) -> usize {
        bytes(self.config.min_insync_replicas).min(replicas)
    }

    pub(crate) fn retains_less_than(&self, other: &TopicSettings) -> bool {
        let (own, other) = (&self.log_config, &other.log_config);
        own.retention_ms.unwrap_or(i64::MAX) < other.retention_ms.unwrap_or(i64::MAX)
            || own.retention_bytes.unwrap_or(u64::MAX) < other.retention_bytes.unwrap_or(u64::MAX)
    }

    /// Whether DeleteRecords is allowed: not for topics that are only compacted.
    pub fn allows_deletion(&self) -> bool {
        self.config.cleanup.allows_deletion()
    }
}

fn log_config(config: &TopicConfig, producer_expiration: Duration) -> LogConfig {
    // Without "delete" there is no retention limit.
    let retained = config.cleanup.delete;
    LogConfig {
        segment_bytes: u32::try_from(config.segment_bytes).unwrap_or(u32::MAX),
        // Records that are due for compaction must not be in the active segment.
        segment_ms: if config.cleanup.compact {
            config.segment_ms.min(config.max_compaction_lag_ms)
        } else {
            config.segment_ms
        },
        segment_jitter_ms: config.segment_jitter_ms,
        index_interval_bytes: u32::try_from(config.index_interval_bytes).unwrap_or(0),
        segment_index_bytes: u32::try_from(config.segment_index_bytes).unwrap_or(0),
        retention_ms: (retained && config.retention_ms >= 0).then_some(config.retention_ms),
        retention_bytes: u64::try_from(config.retention_bytes)
            .ok()
            .filter(|_| retained),
        compact: config.cleanup.compact
            || config.forwarding.as_ref().is_some_and(|it| it.is_by_key),
        min_cleanable_dirty_ratio: config.min_cleanable_dirty_ratio,
        min_compaction_lag_ms: config.min_compaction_lag_ms,
        max_compaction_lag_ms: config.max_compaction_lag_ms,
        delete_retention_ms: config.delete_retention_ms,
        timestamp_type: timestamp_type(config.message_timestamp_type),
        flush: match config.flush {
            TopicFlushMode::Fsync => FlushPolicy::Fsync,
            TopicFlushMode::Async => FlushPolicy::Async,
        },
        flush_messages: or_never(config.flush_messages),
        flush_ms: or_never(config.flush_ms),
        file_delete_delay_ms: u64::try_from(config.file_delete_delay_ms).unwrap_or(0),
        preallocate: config.preallocate,
        producer_id_expiration_ms: i64::try_from(producer_expiration.as_millis())
            .unwrap_or(i64::MAX),
        may_use_reserve: false,
        retains_from_append: false,
        is_waiting: config.forwarding.is_some(),
        has_key_index: config.has_key_index(),
        key_index: config.key_index.max(if config.expected_offsets {
            KeyIndex::Latest
        } else {
            KeyIndex::None
        }),
        tiering: config.remote_storage_enable.then(|| tiering_config(config)),
    }
}

fn tiering_config(config: &TopicConfig) -> TieringConfig {
    let limits = |ms: i64, bytes: i64| Retention {
        ms: (ms >= 0).then_some(ms),
        bytes: bytes.try_into().ok(),
    };
    let unless =
        |follows: i64, value: i64, other: i64| if value == follows { other } else { value };
    let local_ms = unless(-2, config.local_retention_ms, config.retention_ms);
    let local_bytes = unless(-2, config.local_retention_bytes, config.retention_bytes);
    let lag = limits(
        unless(-1, config.remote_copy_lag_ms, local_ms),
        unless(-1, config.remote_copy_lag_bytes, local_bytes),
    );
    let is_at_once = lag.ms == Some(0) || lag.bytes == Some(0) || lag == Retention::default();
    TieringConfig {
        local_retention: limits(local_ms, local_bytes),
        copy_lag: (!is_at_once).then_some(lag),
        is_copy_disabled: config.remote_log_copy_disable,
    }
}

/// In Kafka, the largest value means never.
fn or_never(value: i64) -> u64 {
    match u64::try_from(value) {
        Ok(value) if value < i64::MAX as u64 => value,
        _ => u64::MAX,
    }
}

fn recompress(stored: Stored) -> Option<(Compression, Option<i32>)> {
    match stored {
        Stored::Producer => None,
        Stored::Uncompressed => Some((Compression::None, None)),
        // Without a level, the library chooses one.
        Stored::Gzip(-1) => Some((Compression::Gzip, None)),
        Stored::Gzip(level) => Some((Compression::Gzip, Some(level))),
        Stored::Snappy => Some((Compression::Snappy, None)),
        Stored::Lz4(level) => Some((Compression::Lz4, Some(level))),
        Stored::Zstd(level) => Some((Compression::Zstd, Some(level))),
    }
}

fn timestamp_type(stamped: Stamped) -> TimestampType {
    match stamped {
        Stamped::CreateTime => TimestampType::CreateTime,
        Stamped::LogAppendTime => TimestampType::LogAppendTime,
    }
}

fn bytes(size: i32) -> usize {
    usize::try_from(size).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use ottla_metadata::config::TopicConfigDefaults;

    use super::*;

    fn settings(overrides: &[(&str, &str)]) -> TopicSettings {
        let overrides: BTreeMap<String, String> = overrides
            .iter()
            .map(|&(key, value)| (key.to_owned(), value.to_owned()))
            .collect();
        let config = TopicConfigDefaults::default().validate(&overrides).unwrap();
        TopicSettings::new(config, Duration::from_secs(1))
    }

    #[test]
    fn the_defaults_of_kafka_are_those_of_the_storage() {
        let expected = LogConfig {
            producer_id_expiration_ms: 1_000,
            ..LogConfig::default()
        };
        assert_eq!(*settings(&[]).log_config(), expected);
    }

    #[test]
    fn a_topic_that_is_only_compacted_has_no_retention() {
        let compacted = settings(&[("cleanup.policy", "compact"), ("retention.bytes", "5")]);
        assert_eq!(compacted.log_config().retention_ms, None);
        assert_eq!(compacted.log_config().retention_bytes, None);
        assert!(!compacted.allows_deletion());
        assert!(compacted.check_rules(0, true).compacted);
        let both = settings(&[
            ("cleanup.policy", "compact,delete"),
            ("retention.bytes", "5"),
        ]);
        assert_eq!(both.log_config().retention_bytes, Some(5));
        assert!(both.allows_deletion());
    }

    #[test]
    fn without_a_cleanup_policy_records_are_only_deleted_on_request() {
        let kept = settings(&[("cleanup.policy", "")]);
        assert_eq!(kept.log_config().retention_ms, None);
        assert!(kept.allows_deletion());
    }

    #[test]
    fn minus_one_means_unlimited() {
        let unbounded = settings(&[("retention.ms", "-1")]);
        assert_eq!(unbounded.log_config().retention_ms, None);
    }

    #[test]
    fn the_compression_level_is_that_of_the_codec() {
        let gzip = settings(&[
            ("compression.type", "gzip"),
            ("compression.gzip.level", "3"),
        ]);
        assert_eq!(
            gzip.check_rules(0, true).recompress,
            Some((Compression::Gzip, Some(3)))
        );
        assert_eq!(settings(&[]).check_rules(0, true).recompress, None);
        let plain = settings(&[("compression.type", "uncompressed")]);
        assert_eq!(
            plain.check_rules(0, true).recompress,
            Some((Compression::None, None))
        );
    }
}
