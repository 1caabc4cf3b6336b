//! The effective configuration of a topic: every key resolved to a typed value.

use ottla_protocol::CleanupPolicy;
use ottla_protocol::extensions::jobs::EXPECTED_OFFSETS;
use ottla_protocol::extensions::lookup::{KEY_INDEX, KeyIndex};
use ottla_protocol::types::NodeId;

use super::{ConfigValue, Forwarding, SchemaRule, TOPIC_KEYS, TopicConfigKey};

#[derive(Clone, Debug, PartialEq)]
pub struct TopicConfig {
    /// `cleanup.policy`.
    pub cleanup: CleanupPolicy,
    /// `compression.type` with its level.
    pub compression: TopicCompression,
    /// `delete.retention.ms`.
    pub delete_retention_ms: i64,
    /// `errors.deadletterqueue.group.enable`.
    pub dead_letter_queue_enabled: bool,
    /// `ottla.expected.offsets`.
    pub expected_offsets: bool,
    /// `ottla.key.index`, without regard to expected offsets.
    pub key_index: KeyIndex,
    /// `ottla.forward.to` and what goes with it.
    pub forwarding: Option<Forwarding>,
    /// `ottla.mirror` and what goes with it.
    pub mirror: Option<super::MirrorConfig>,
    /// `ottla.restoring`.
    pub is_restoring: bool,
    /// `file.delete.delay.ms`.
    pub file_delete_delay_ms: i64,
    /// `ottla.flush`.
    pub flush: TopicFlushMode,
    /// `flush.messages`.
    pub flush_messages: i64,
    /// `flush.ms`.
    pub flush_ms: i64,
    /// `follower.replication.throttled.replicas`.
    pub follower_throttled_replicas: ThrottledReplicas,
    /// `index.interval.bytes`.
    pub index_interval_bytes: i32,
    /// `ottla.key.schema.validation` and what goes with it.
    pub key_schema: Option<SchemaRule>,
    /// The same for values.
    pub value_schema: Option<SchemaRule>,
    /// `leader.replication.throttled.replicas`.
    pub leader_throttled_replicas: ThrottledReplicas,
    /// `local.retention.bytes`; -2 follows `retention_bytes`.
    pub local_retention_bytes: i64,
    /// `local.retention.ms`; -2 follows `retention_ms`.
    pub local_retention_ms: i64,
    /// `max.compaction.lag.ms`.
    pub max_compaction_lag_ms: i64,
    /// `max.decompressed.message.bytes`.
    pub max_decompressed_message_bytes: i32,
    /// `max.message.bytes`.
    pub max_message_bytes: i32,
    /// `message.timestamp.after.max.ms`.
    pub message_timestamp_after_max_ms: i64,
    /// `message.timestamp.before.max.ms`.
    pub message_timestamp_before_max_ms: i64,
    /// `message.timestamp.type`.
    pub message_timestamp_type: TopicTimestampType,
    /// `min.cleanable.dirty.ratio`.
    pub min_cleanable_dirty_ratio: f64,
    /// `min.compaction.lag.ms`.
    pub min_compaction_lag_ms: i64,
    /// `min.insync.replicas`.
    pub min_insync_replicas: i32,
    /// `preallocate`.
    pub preallocate: bool,
    /// `ottla.remote.backup`, which has no effect on a tiered topic.
    pub remote_backup: bool,
    /// `remote.copy.lag.bytes`.
    pub remote_copy_lag_bytes: i64,
    /// `remote.copy.lag.ms`.
    pub remote_copy_lag_ms: i64,
    /// `remote.log.copy.disable`.
    pub remote_log_copy_disable: bool,
    /// `remote.log.delete.on.disable`.
    pub remote_log_delete_on_disable: bool,
    /// `remote.storage.enable`.
    pub remote_storage_enable: bool,
    /// `retention.bytes`; unlimited if negative.
    pub retention_bytes: i64,
    /// `retention.ms`; unlimited if -1.
    pub retention_ms: i64,
    /// `segment.bytes`, or `internal.segment.bytes` where that is set.
    pub segment_bytes: i32,
    /// `segment.index.bytes`.
    pub segment_index_bytes: i32,
    /// `segment.jitter.ms`.
    pub segment_jitter_ms: i64,
    /// `segment.ms`.
    pub segment_ms: i64,
    /// `unclean.leader.election.enable`.
    pub unclean_leader_election_enable: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TopicCompression {
    /// As the producer compressed them.
    Producer,
    Uncompressed,
    /// At this level; -1 is the library's default.
    Gzip(i32),
    Snappy,
    Lz4(i32),
    Zstd(i32),
}

/// Where a record is when it is acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TopicFlushMode {
    /// On disk.
    Fsync,
    /// In the page cache.
    Async,
}

/// Where record timestamps come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TopicTimestampType {
    /// Set by the producer.
    CreateTime,
    /// Set by the broker on append.
    LogAppendTime,
}

/// Replicas whose replication is throttled while they are out of sync.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ThrottledReplicas {
    /// All replicas of the topic.
    All,
    /// These partitions on these brokers.
    Some(Vec<(i32, NodeId)>),
}

/// The value of each key that has one, in the order of the table.
#[derive(Clone, Debug)]
pub(super) struct ConfigValues(Vec<Option<ConfigValue>>);

impl ConfigValues {
    pub(super) fn new() -> Self {
        Self(vec![None; TOPIC_KEYS.len()])
    }

    pub(super) fn get(&self, key: &TopicConfigKey) -> Option<&ConfigValue> {
        self.0[index_of(key.name)].as_ref()
    }

    pub(super) fn set(&mut self, key: &TopicConfigKey, value: ConfigValue) {
        self.0[index_of(key.name)] = Some(value);
    }

    pub(super) fn set_default(&mut self, key: &TopicConfigKey) {
        let parse =
            |text| ConfigValue::parse(key.kind, text).expect("the table's defaults are valid");
        self.0[index_of(key.name)] = key.default.map(parse);
    }

    pub(super) fn to_config(&self) -> TopicConfig {
        TopicConfig {
            cleanup: self.cleanup(),
            compression: self.compression(),
            delete_retention_ms: self.long("delete.retention.ms"),
            dead_letter_queue_enabled: self.boolean("errors.deadletterqueue.group.enable"),
            key_index: KeyIndex::of_config(self.text(KEY_INDEX)),
            expected_offsets: !self.text(EXPECTED_OFFSETS).eq_ignore_ascii_case("false"),
            forwarding: self.forwarding(),
            mirror: super::MirrorConfig::read(|name| self.text(name)),
            is_restoring: self.boolean(super::mirror::RESTORE.name),
            file_delete_delay_ms: self.long("file.delete.delay.ms"),
            flush: self.flush(),
            flush_messages: self.long("flush.messages"),
            flush_ms: self.long("flush.ms"),
            follower_throttled_replicas: self.replicas("follower.replication.throttled.replicas"),
            index_interval_bytes: self.int("index.interval.bytes"),
            key_schema: self.key_schema(),
            value_schema: self.value_schema(),
            leader_throttled_replicas: self.replicas("leader.replication.throttled.replicas"),
            local_retention_bytes: self.long("local.retention.bytes"),
            local_retention_ms: self.long("local.retention.ms"),
            max_compaction_lag_ms: self.long("max.compaction.lag.ms"),
            max_decompressed_message_bytes: self.int("max.decompressed.message.bytes"),
            max_message_bytes: self.int("max.message.bytes"),
            message_timestamp_after_max_ms: self.long("message.timestamp.after.max.ms"),
            message_timestamp_before_max_ms: self.long("message.timestamp.before.max.ms"),
            message_timestamp_type: self.timestamp_type(),
            min_cleanable_dirty_ratio: self.double("min.cleanable.dirty.ratio"),
            min_compaction_lag_ms: self.long("min.compaction.lag.ms"),
            min_insync_replicas: self.int("min.insync.replicas"),
            preallocate: self.boolean("preallocate"),
            remote_backup: self.boolean(super::backup::ENABLED.name),
            remote_copy_lag_bytes: self.long("remote.copy.lag.bytes"),
            remote_copy_lag_ms: self.long("remote.copy.lag.ms"),
            remote_log_copy_disable: self.boolean("remote.log.copy.disable"),
            remote_log_delete_on_disable: self.boolean("remote.log.delete.on.disable"),
            remote_storage_enable: self.boolean("remote.storage.enable"),
            retention_bytes: self.long("retention.bytes"),
            retention_ms: self.long("retention.ms"),
            segment_bytes: self.segment_bytes(),
            segment_index_bytes: self.int("segment.index.bytes"),
            segment_jitter_ms: self.long("segment.jitter.ms"),
            segment_ms: self.long("segment.ms"),
            unclean_leader_election_enable: self.boolean("unclean.leader.election.enable"),
        }
    }

    fn cleanup(&self) -> CleanupPolicy {
        CleanupPolicy::of(self.list("cleanup.policy").iter().map(String::as_str))
    }

    fn compression(&self) -> TopicCompression {
        match self.text("compression.type") {
            "uncompressed" => TopicCompression::Uncompressed,
            "gzip" => TopicCompression::Gzip(self.int("compression.gzip.level")),
            "snappy" => TopicCompression::Snappy,
            "lz4" => TopicCompression::Lz4(self.int("compression.lz4.level")),
            "zstd" => TopicCompression::Zstd(self.int("compression.zstd.level")),
            _ => TopicCompression::Producer,
        }
    }

    fn flush(&self) -> TopicFlushMode {
        match self.text("ottla.flush") {
            "async" => TopicFlushMode::Async,
            _ => TopicFlushMode::Fsync,
        }
    }

    fn timestamp_type(&self) -> TopicTimestampType {
        match self.text("message.timestamp.type") {
            "LogAppendTime" => TopicTimestampType::LogAppendTime,
            _ => TopicTimestampType::CreateTime,
        }
    }

    fn segment_bytes(&self) -> i32 {
        match &self.0[index_of("internal.segment.bytes")] {
            Some(ConfigValue::Int(size)) => *size,
            _ => self.int("segment.bytes"),
        }
    }

    fn replicas(&self, name: &str) -> ThrottledReplicas {
        let items = self.list(name);
        if items.iter().any(|item| item == "*") {
            return ThrottledReplicas::All;
        }
        // A number out of range matches no partition or broker, so the item is dropped.
        let parse = |item: &String| {
            let (partition, broker) = item.split_once(':')?;
            Some((partition.parse().ok()?, NodeId(broker.parse().ok()?)))
        };
        ThrottledReplicas::Some(items.iter().filter_map(parse).collect())
    }

    pub(super) fn boolean(&self, name: &str) -> bool {
        match self.value(name) {
            ConfigValue::Boolean(value) => *value,
            other => mistyped(name, other),
        }
    }

    fn int(&self, name: &str) -> i32 {
        match self.value(name) {
            ConfigValue::Int(value) => *value,
            other => mistyped(name, other),
        }
    }

    pub(super) fn long(&self, name: &str) -> i64 {
        match self.value(name) {
            ConfigValue::Long(value) => *value,
            other => mistyped(name, other),
        }
    }

    fn double(&self, name: &str) -> f64 {
        match self.value(name) {
            ConfigValue::Double(value) => *value,
            other => mistyped(name, other),
        }
    }

    pub(super) fn text(&self, name: &str) -> &str {
        match self.value(name) {
            ConfigValue::String(value) => value,
            other => mistyped(name, other),
        }
    }

    fn list(&self, name: &str) -> &[String] {
        match self.value(name) {
            ConfigValue::List(value) => value,
            other => mistyped(name, other),
        }
    }

    fn value(&self, name: &str) -> &ConfigValue {
        self.0[index_of(name)]
            .as_ref()
            .expect("every key but the internal one has a default")
    }
}

fn index_of(name: &str) -> usize {
    TOPIC_KEYS
        .binary_search_by(|key| key.name.cmp(name))
        .expect("only keys of the table are looked up")
}

fn mistyped(name: &str, value: &ConfigValue) -> ! {
    panic!("{name} has another type in the table than {value:?}")
}
