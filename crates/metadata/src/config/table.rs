//! The topic configuration keys: Kafka 4.4's 37 public ones, its internal one, and ours.

use super::{
    ConfigType, ConfigValidator, ConfigVisibility, Governs, Synonym, TopicConfigKey, Unit,
    forwarding, schema_rules,
};

const LONG_MAX: &str = "9223372036854775807";

/// Ordered by name.
pub const TOPIC_KEYS: &[TopicConfigKey] = &[
    public(
        (
            "cleanup.policy",
            ConfigType::List,
            "delete",
            ConfigValidator::EachOf(&["compact", "delete"]),
        ),
        Governs::Retention,
        &[same("log.cleanup.policy", "delete")],
        "How old records are removed. The delete policy removes old segments, and the compact policy keeps the latest \
         record for each key. You can specify both. An empty value keeps all records.",
    ),
    public(
        (
            "compression.gzip.level",
            ConfigType::Int,
            "-1",
            ConfigValidator::GzipLevel,
        ),
        Governs::Other,
        &[same("compression.gzip.level", "-1")],
        "The compression level when compression.type is gzip. The value -1 selects gzip's default level.",
    ),
    public(
        (
            "compression.lz4.level",
            ConfigType::Int,
            "9",
            ConfigValidator::Within(1, 17),
        ),
        Governs::Other,
        &[same("compression.lz4.level", "9")],
        "The compression level when compression.type is lz4.",
    ),
    public(
        (
            "compression.type",
            ConfigType::String,
            "producer",
            ConfigValidator::OneOf(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]),
        ),
        Governs::Other,
        &[same("compression.type", "producer")],
        "The compression codec for stored batches. The value producer keeps the codec that the producer used. With any \
         other value, the broker recompresses batches that use a different codec.",
    ),
    public(
        (
            "compression.zstd.level",
            ConfigType::Int,
            "3",
            ConfigValidator::Within(-131_072, 22),
        ),
        Governs::Other,
        &[same("compression.zstd.level", "3")],
        "The compression level when compression.type is zstd.",
    ),
    schema_rules::CONFLUENT_KEY_VALIDATION,
    schema_rules::KEY_STRATEGY,
    schema_rules::CONFLUENT_VALUE_VALIDATION,
    schema_rules::VALUE_STRATEGY,
    public(
        (
            "delete.retention.ms",
            ConfigType::Long,
            "86400000",
            ConfigValidator::AtLeast(0),
        ),
        Governs::Retention,
        &[same("log.cleaner.delete.retention.ms", "86400000")],
        "How long a compacted topic keeps the tombstones of deleted keys.",
    ),
    public(
        (
            "errors.deadletterqueue.group.enable",
            ConfigType::Boolean,
            "false",
            ConfigValidator::Any,
        ),
        Governs::Other,
        &[],
        "Whether share groups can use this topic as their dead-letter topic.",
    ),
    public(
        (
            "file.delete.delay.ms",
            ConfigType::Long,
            "60000",
            ConfigValidator::AtLeast(0),
        ),
        Governs::Other,
        &[same("log.segment.delete.delay.ms", "60000")],
        "How long the files of a deleted segment remain on disk.",
    ),
    public(
        (
            "flush.messages",
            ConfigType::Long,
            LONG_MAX,
            ConfigValidator::AtLeast(1),
        ),
        Governs::Storage,
        &[same("log.flush.interval.messages", LONG_MAX)],
        "The number of records after which a log is synced to disk. It applies only with ottla.flush=async.",
    ),
    public(
        (
            "flush.ms",
            ConfigType::Long,
            LONG_MAX,
            ConfigValidator::AtLeast(0),
        ),
        Governs::Storage,
        &[
            unset("log.flush.interval.ms"),
            same("log.flush.scheduler.interval.ms", LONG_MAX),
        ],
        "The time after which a written record is synced to disk. It applies only with ottla.flush=async.",
    ),
    public(
        (
            "follower.replication.throttled.replicas",
            ConfigType::List,
            "",
            ConfigValidator::ThrottledReplicas,
        ),
        Governs::Storage,
        &[],
        "The replicas whose replication is throttled on the follower side while they are out of sync. Give a list of \
         partition:broker pairs, or * for all replicas.",
    ),
    public(
        (
            "index.interval.bytes",
            ConfigType::Int,
            "4096",
            ConfigValidator::AtLeast(0),
        ),
        Governs::Other,
        &[same("log.index.interval.bytes", "4096")],
        "The number of log bytes between two entries in the offset index.",
    ),
    TopicConfigKey {
        name: "internal.segment.bytes",
        kind: ConfigType::Int,
        default: None,
        validator: ConfigValidator::AtLeast(1),
        synonyms: &[],
        visibility: ConfigVisibility::Internal,
        governs: Governs::Other,
        documentation: "The same as segment.bytes, but without its minimum value. It is intended for tests.",
    },
    public(
        (
            "leader.replication.throttled.replicas",
            ConfigType::List,
            "",
            ConfigValidator::ThrottledReplicas,
        ),
        Governs::Storage,
        &[],
        "The replicas whose replication is throttled on the leader side while they are out of sync. Give a list of \
         partition:broker pairs, or * for all replicas.",
    ),
    public(
        (
            "local.retention.bytes",
            ConfigType::Long,
            "-2",
            ConfigValidator::AtLeast(-2),
        ),
        Governs::LocalRetention,
        &[same("log.local.retention.bytes", "-2")],
        "How many bytes of each partition a tiered topic keeps on local disk. The value -2 means that retention.bytes \
         applies.",
    ),
    public(
        (
            "local.retention.ms",
            ConfigType::Long,
            "-2",
            ConfigValidator::AtLeast(-2),
        ),
        Governs::LocalRetention,
        &[same("log.local.retention.ms", "-2")],
        "How long a tiered topic keeps records on local disk. The value -2 means that retention.ms applies.",
    ),
    public(
        (
            "max.compaction.lag.ms",
            ConfigType::Long,
            LONG_MAX,
            ConfigValidator::AtLeast(1),
        ),
        Governs::Retention,
        &[same("log.cleaner.max.compaction.lag.ms", LONG_MAX)],
        "The age at which records are compacted even if the log has not reached min.cleanable.dirty.ratio.",
    ),
    public(
        (
            "max.decompressed.message.bytes",
            ConfigType::Int,
            "2147483639",
            ConfigValidator::Within(1, 2_147_483_639),
        ),
        Governs::Other,
        &[same("max.decompressed.message.bytes", "2147483639")],
        "The maximum size of a record after decompression.",
    ),
    public(
        (
            "max.message.bytes",
            ConfigType::Int,
            "1048588",
            ConfigValidator::AtLeast(0),
        ),
        Governs::Acceptance,
        &[same("message.max.bytes", "1048588")],
        "The maximum size of a record batch, measured after the producer has compressed it.",
    ),
    public(
        (
            "message.timestamp.after.max.ms",
            ConfigType::Long,
            "3600000",
            ConfigValidator::AtLeast(0),
        ),
        Governs::Other,
        &[same("log.message.timestamp.after.max.ms", "3600000")],
        "How far a record's timestamp can be ahead of the broker's clock before the record is rejected.",
    ),
    public(
        (
            "message.timestamp.before.max.ms",
            ConfigType::Long,
            LONG_MAX,
            ConfigValidator::AtLeast(0),
        ),
        Governs::Other,
        &[same("log.message.timestamp.before.max.ms", LONG_MAX)],
        "How far a record's timestamp can be behind the broker's clock before the record is rejected.",
    ),
    public(
        (
            "message.timestamp.type",
            ConfigType::String,
            "CreateTime",
            ConfigValidator::OneOf(&["CreateTime", "LogAppendTime"]),
        ),
        Governs::Acceptance,
        &[same("log.message.timestamp.type", "CreateTime")],
        "Whether record timestamps come from the producer (CreateTime) or from the broker's clock (LogAppendTime).",
    ),
    public(
        (
            "min.cleanable.dirty.ratio",
            ConfigType::Double,
            "0.5",
            ConfigValidator::Within(0, 1),
        ),
        Governs::Other,
        &[same("log.cleaner.min.cleanable.ratio", "0.5")],
        "The fraction of a log that must be uncompacted before the log is compacted.",
    ),
    public(
        (
            "min.compaction.lag.ms",
            ConfigType::Long,
            "0",
            ConfigValidator::AtLeast(0),
        ),
        Governs::Retention,
        &[same("log.cleaner.min.compaction.lag.ms", "0")],
        "The minimum age that a record must reach before it can be compacted.",
    ),
    public(
        (
            "min.insync.replicas",
            ConfigType::Int,
            "1",
            ConfigValidator::AtLeast(1),
        ),
        Governs::Storage,
        &[same("min.insync.replicas", "1")],
        "The number of replicas that must store a record before a write with acks=all succeeds. A value above \
         the replication factor means all replicas. With three or more replicas, writes wait for a majority \
         even if this value is lower. A partition with two replicas needs both, unless it has a witness (a \
         third broker that only votes in leader elections). With a witness and the value 1, the leader alone \
         stores records while its follower is unavailable.",
    ),
    super::growth::EARLIER,
    forwarding::EXPECTED,
    TopicConfigKey {
        name: "ottla.flush",
        kind: ConfigType::String,
        default: Some("fsync"),
        validator: ConfigValidator::OneOf(&["fsync", "async"]),
        synonyms: &[same("ottla.flush", "fsync")],
        visibility: ConfigVisibility::Ottla,
        governs: Governs::Storage,
        documentation: "When a replica counts a record as stored. With fsync, the record must be synced to disk, so it \
            survives a power failure. With async, it only has to be in the page cache, so it survives a crash of the \
            broker process but not a power failure.",
    },
    forwarding::BY_KEY,
    forwarding::DEAD_TO,
    forwarding::DELAY_MAX,
    forwarding::TO,
    super::growth::GROWN,
    forwarding::PRINCIPAL,
    super::key_index::INDEX,
    schema_rules::KEY_VALIDATION,
    super::mirror::LINK,
    super::mirror::HISTORY,
    super::mirror::ASIDE,
    super::mirror::SOURCE_ID,
    super::growth::GRACE,
    super::growth::HELD,
    super::growth::HOLD,
    super::growth::MAX,
    super::growth::QUIET,
    super::growth::REQUESTED,
    super::growth::RATE,
    super::growth::WINDOW,
    super::backup::ENABLED,
    super::backup::SOURCE,
    super::mirror::RESTORE,
    forwarding::ATTEMPTS,
    forwarding::BACKOFF_MAX,
    forwarding::BACKOFF,
    forwarding::GROUP,
    schema_rules::VALUE_VALIDATION,
    public(
        (
            "preallocate",
            ConfigType::Boolean,
            "false",
            ConfigValidator::Any,
        ),
        Governs::Other,
        &[same("log.preallocate", "false")],
        "Whether disk space for a whole segment is allocated when the segment is created.",
    ),
    public(
        (
            "remote.copy.lag.bytes",
            ConfigType::Long,
            "-1",
            ConfigValidator::AtLeast(-1),
        ),
        Governs::Uploads,
        &[same("log.remote.copy.lag.bytes", "-1")],
        "A closed segment is copied to the object store once this many bytes of newer records have been \
         written to the partition. The value 0 means immediately, and -1 means that local.retention.bytes \
         applies.",
    ),
    public(
        (
            "remote.copy.lag.ms",
            ConfigType::Long,
            "0",
            ConfigValidator::AtLeast(-1),
        ),
        Governs::Uploads,
        &[same("log.remote.copy.lag.ms", "0")],
        "The age at which a closed segment is copied to the object store. The value 0 means immediately, and -1 means \
         that local.retention.ms applies.",
    ),
    public(
        (
            "remote.log.copy.disable",
            ConfigType::Boolean,
            "false",
            ConfigValidator::Any,
        ),
        Governs::Storage,
        &[],
        "Whether copying to the object store is stopped. Records that were already copied remain readable.",
    ),
    public(
        (
            "remote.log.delete.on.disable",
            ConfigType::Boolean,
            "false",
            ConfigValidator::Any,
        ),
        Governs::Storage,
        &[],
        "Whether remote.storage.enable can be changed to false. That change deletes the records that exist only in the \
         object store.",
    ),
    public(
        (
            "remote.storage.enable",
            ConfigType::Boolean,
            "false",
            ConfigValidator::Any,
        ),
        Governs::Storage,
        &[],
        "Whether the topic uses tiered storage, which copies closed segments to the object store at ottla.remote.url.",
    ),
    public(
        (
            "retention.bytes",
            ConfigType::Long,
            "-1",
            ConfigValidator::Any,
        ),
        Governs::Retention,
        &[same("log.retention.bytes", "-1")],
        "The size that a partition can reach before its oldest segments are deleted. The value -1 means no size limit.",
    ),
    public(
        (
            "retention.ms",
            ConfigType::Long,
            "604800000",
            ConfigValidator::AtLeast(-1),
        ),
        Governs::Retention,
        &[
            unset("log.retention.ms"),
            Synonym {
                name: "log.retention.minutes",
                unit: Unit::Minutes,
                default: None,
            },
            hours("log.retention.hours", "168"),
        ],
        "How long a segment is kept before it is deleted. The value -1 means no time limit.",
    ),
    public(
        (
            "segment.bytes",
            ConfigType::Int,
            "1073741824",
            ConfigValidator::AtLeast(1_048_576),
        ),
        Governs::Other,
        &[same("log.segment.bytes", "1073741824")],
        "The size at which a segment is closed and a new one is started.",
    ),
    public(
        (
            "segment.index.bytes",
            ConfigType::Int,
            "10485760",
            ConfigValidator::AtLeast(4),
        ),
        Governs::Other,
        &[same("log.index.size.max.bytes", "10485760")],
        "The maximum size of a segment's index. A new segment is started when the index is full.",
    ),
    public(
        (
            "segment.jitter.ms",
            ConfigType::Long,
            "0",
            ConfigValidator::AtLeast(0),
        ),
        Governs::Other,
        &[
            unset("log.roll.jitter.ms"),
            hours("log.roll.jitter.hours", "0"),
        ],
        "The maximum random time subtracted from the segment age limit, so that partitions do not all start new \
         segments at once.",
    ),
    public(
        (
            "segment.ms",
            ConfigType::Long,
            "604800000",
            ConfigValidator::AtLeast(1),
        ),
        Governs::Other,
        &[unset("log.roll.ms"), hours("log.roll.hours", "168")],
        "The age at which a segment is closed and a new one is started.",
    ),
    public(
        (
            "unclean.leader.election.enable",
            ConfigType::Boolean,
            "false",
            ConfigValidator::Any,
        ),
        Governs::Storage,
        &[same("unclean.leader.election.enable", "false")],
        "This setting is accepted but has no effect. Ottla holds an unclean leader election only on request.",
    ),
];

pub fn topic_key(name: &str) -> Option<&'static TopicConfigKey> {
    let at = TOPIC_KEYS.binary_search_by(|key| key.name.cmp(name)).ok()?;
    Some(&TOPIC_KEYS[at])
}

const fn public(
    (name, kind, default, check): (&'static str, ConfigType, &'static str, ConfigValidator),
    governs: Governs,
    synonyms: &'static [Synonym],
    documentation: &'static str,
) -> TopicConfigKey {
    TopicConfigKey {
        name,
        kind,
        default: Some(default),
        validator: check,
        synonyms,
        visibility: ConfigVisibility::Public,
        governs,
        documentation,
    }
}

/// A broker setting of the same unit with a default.
const fn same(name: &'static str, default: &'static str) -> Synonym {
    Synonym {
        name,
        unit: Unit::Same,
        default: Some(default),
    }
}

/// A broker setting of the same unit that is not set by default.
const fn unset(name: &'static str) -> Synonym {
    Synonym {
        name,
        unit: Unit::Same,
        default: None,
    }
}

/// A broker setting in hours with a default.
const fn hours(name: &'static str, default: &'static str) -> Synonym {
    Synonym {
        name,
        unit: Unit::Hours,
        default: Some(default),
    }
}

#[cfg(test)]
mod tests;
