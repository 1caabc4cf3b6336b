//! The topic configuration keys: Kafka 4.4's 37 public ones, its internal one, and ours.

use super::{
    ConfigType, ConfigValidator, ConfigVisibility, Synonym, TopicConfigKey, Unit, schema_rules,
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
        &[same("log.cleanup.policy", "delete")],
        "What happens to old records: delete removes old segments, compact keeps the last record \
         of each key. Both can be set; an empty value keeps everything.",
    ),
    public(
        (
            "compression.gzip.level",
            ConfigType::Int,
            "-1",
            ConfigValidator::GzipLevel,
        ),
        &[same("compression.gzip.level", "-1")],
        "Compression level if compression.type is gzip; -1 means the default of gzip.",
    ),
    public(
        (
            "compression.lz4.level",
            ConfigType::Int,
            "9",
            ConfigValidator::Within(1, 17),
        ),
        &[same("compression.lz4.level", "9")],
        "Compression level if compression.type is lz4.",
    ),
    public(
        (
            "compression.type",
            ConfigType::String,
            "producer",
            ConfigValidator::OneOf(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]),
        ),
        &[same("compression.type", "producer")],
        "How batches are stored: producer keeps the producer's compression, any other value makes \
         the broker recompress those that differ.",
    ),
    public(
        (
            "compression.zstd.level",
            ConfigType::Int,
            "3",
            ConfigValidator::Within(-131_072, 22),
        ),
        &[same("compression.zstd.level", "3")],
        "Compression level if compression.type is zstd.",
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
        &[],
        "Whether share groups may write their dead letters to the topic.",
    ),
    public(
        (
            "file.delete.delay.ms",
            ConfigType::Long,
            "60000",
            ConfigValidator::AtLeast(0),
        ),
        &[same("log.segment.delete.delay.ms", "60000")],
        "How long the files of a deleted segment stay on disk.",
    ),
    public(
        (
            "flush.messages",
            ConfigType::Long,
            LONG_MAX,
            ConfigValidator::AtLeast(1),
        ),
        &[same("log.flush.interval.messages", LONG_MAX)],
        "With ottla.flush=async, number of records after which a log is synced to disk.",
    ),
    public(
        (
            "flush.ms",
            ConfigType::Long,
            LONG_MAX,
            ConfigValidator::AtLeast(0),
        ),
        &[
            unset("log.flush.interval.ms"),
            same("log.flush.scheduler.interval.ms", LONG_MAX),
        ],
        "With ottla.flush=async, time after which a record is synced to disk.",
    ),
    public(
        (
            "follower.replication.throttled.replicas",
            ConfigType::List,
            "",
            ConfigValidator::ThrottledReplicas,
        ),
        &[],
        "Replicas whose replication is throttled on the follower's side while they are not in \
         sync, as partition:broker, or * for all.",
    ),
    public(
        (
            "index.interval.bytes",
            ConfigType::Int,
            "4096",
            ConfigValidator::AtLeast(0),
        ),
        &[same("log.index.interval.bytes", "4096")],
        "Bytes of a log between two entries of its offset index.",
    ),
    TopicConfigKey {
        name: "internal.segment.bytes",
        kind: ConfigType::Int,
        default: None,
        validator: ConfigValidator::AtLeast(1),
        synonyms: &[],
        visibility: ConfigVisibility::Internal,
        documentation: "Size at which a new segment is started, without the lower limit of \
                         segment.bytes; for tests.",
    },
    public(
        (
            "leader.replication.throttled.replicas",
            ConfigType::List,
            "",
            ConfigValidator::ThrottledReplicas,
        ),
        &[],
        "Replicas whose replication is throttled on the leader's side while they are not in sync, \
         as partition:broker, or * for all.",
    ),
    public(
        (
            "local.retention.bytes",
            ConfigType::Long,
            "-2",
            ConfigValidator::AtLeast(-2),
        ),
        &[same("log.local.retention.bytes", "-2")],
        "With tiered storage, how much of a partition stays on local disks; -2 follows retention.bytes.",
    ),
    public(
        (
            "local.retention.ms",
            ConfigType::Long,
            "-2",
            ConfigValidator::AtLeast(-2),
        ),
        &[same("log.local.retention.ms", "-2")],
        "With tiered storage, how long records stay on local disks; -2 follows retention.ms.",
    ),
    public(
        (
            "max.compaction.lag.ms",
            ConfigType::Long,
            LONG_MAX,
            ConfigValidator::AtLeast(1),
        ),
        &[same("log.cleaner.max.compaction.lag.ms", LONG_MAX)],
        "Age at which records are compacted even if the log is below min.cleanable.dirty.ratio.",
    ),
    public(
        (
            "max.decompressed.message.bytes",
            ConfigType::Int,
            "2147483639",
            ConfigValidator::Within(1, 2_147_483_639),
        ),
        &[same("max.decompressed.message.bytes", "2147483639")],
        "Maximum size of a decompressed record.",
    ),
    public(
        (
            "max.message.bytes",
            ConfigType::Int,
            "1048588",
            ConfigValidator::AtLeast(0),
        ),
        &[same("message.max.bytes", "1048588")],
        "Maximum size of a record batch, as the producer has compressed it.",
    ),
    public(
        (
            "message.timestamp.after.max.ms",
            ConfigType::Long,
            "3600000",
            ConfigValidator::AtLeast(0),
        ),
        &[same("log.message.timestamp.after.max.ms", "3600000")],
        "How far a producer's timestamp can be ahead of the broker's clock.",
    ),
    public(
        (
            "message.timestamp.before.max.ms",
            ConfigType::Long,
            LONG_MAX,
            ConfigValidator::AtLeast(0),
        ),
        &[same("log.message.timestamp.before.max.ms", LONG_MAX)],
        "How far a producer's timestamp can be behind the broker's clock.",
    ),
    public(
        (
            "message.timestamp.type",
            ConfigType::String,
            "CreateTime",
            ConfigValidator::OneOf(&["CreateTime", "LogAppendTime"]),
        ),
        &[same("log.message.timestamp.type", "CreateTime")],
        "Source of record timestamps: the producer's clock (CreateTime) or the broker's \
         (LogAppendTime).",
    ),
    public(
        (
            "min.cleanable.dirty.ratio",
            ConfigType::Double,
            "0.5",
            ConfigValidator::Within(0, 1),
        ),
        &[same("log.cleaner.min.cleanable.ratio", "0.5")],
        "Uncompacted share of a log above which it is compacted.",
    ),
    public(
        (
            "min.compaction.lag.ms",
            ConfigType::Long,
            "0",
            ConfigValidator::AtLeast(0),
        ),
        &[same("log.cleaner.min.compaction.lag.ms", "0")],
        "Age below which records are not compacted.",
    ),
    public(
        (
            "min.insync.replicas",
            ConfigType::Int,
            "1",
            ConfigValidator::AtLeast(1),
        ),
        &[same("min.insync.replicas", "1")],
        "Replicas that must have a record before a producer with acks=all gets its response. A \
         majority is always needed; a value above the number of replicas means all.",
    ),
    TopicConfigKey {
        name: "ottla.flush",
        kind: ConfigType::String,
        default: Some("fsync"),
        validator: ConfigValidator::OneOf(&["fsync", "async"]),
        synonyms: &[same("ottla.flush", "fsync")],
        visibility: ConfigVisibility::Ottla,
        documentation: "When a replica has a record: with fsync when it is synced to disk and \
                         survives a power cut, with async when it is in the page cache and \
                         survives a crash of the process.",
    },
    schema_rules::KEY_VALIDATION,
    schema_rules::VALUE_VALIDATION,
    public(
        (
            "preallocate",
            ConfigType::Boolean,
            "false",
            ConfigValidator::Any,
        ),
        &[same("log.preallocate", "false")],
        "Whether a new segment reserves its full size on disk at once.",
    ),
    public(
        (
            "remote.copy.lag.bytes",
            ConfigType::Long,
            "-1",
            ConfigValidator::AtLeast(-1),
        ),
        &[same("log.remote.copy.lag.bytes", "-1")],
        "A segment is copied to the object store once so much follows it; 0 is at once, -1 follows local.retention.bytes.",
    ),
    public(
        (
            "remote.copy.lag.ms",
            ConfigType::Long,
            "0",
            ConfigValidator::AtLeast(-1),
        ),
        &[same("log.remote.copy.lag.ms", "0")],
        "A segment is copied to the object store once it is so old; 0 is at once, -1 follows local.retention.ms.",
    ),
    public(
        (
            "remote.log.copy.disable",
            ConfigType::Boolean,
            "false",
            ConfigValidator::Any,
        ),
        &[],
        "Stops copying to the object store; what is there stays readable.",
    ),
    public(
        (
            "remote.log.delete.on.disable",
            ConfigType::Boolean,
            "false",
            ConfigValidator::Any,
        ),
        &[],
        "Allows switching remote.storage.enable off, which deletes the records that are only in the object store.",
    ),
    public(
        (
            "remote.storage.enable",
            ConfigType::Boolean,
            "false",
            ConfigValidator::Any,
        ),
        &[],
        "Whether closed segments are copied to the object store of ottla.remote.url.",
    ),
    public(
        (
            "retention.bytes",
            ConfigType::Long,
            "-1",
            ConfigValidator::Any,
        ),
        &[same("log.retention.bytes", "-1")],
        "Size of a partition above which its oldest segments are deleted; -1 means no limit.",
    ),
    public(
        (
            "retention.ms",
            ConfigType::Long,
            "604800000",
            ConfigValidator::AtLeast(-1),
        ),
        &[
            unset("log.retention.ms"),
            Synonym {
                name: "log.retention.minutes",
                unit: Unit::Minutes,
                default: None,
            },
            hours("log.retention.hours", "168"),
        ],
        "Age at which segments are deleted; -1 means never.",
    ),
    public(
        (
            "segment.bytes",
            ConfigType::Int,
            "1073741824",
            ConfigValidator::AtLeast(1_048_576),
        ),
        &[same("log.segment.bytes", "1073741824")],
        "Size at which a new segment is started.",
    ),
    public(
        (
            "segment.index.bytes",
            ConfigType::Int,
            "10485760",
            ConfigValidator::AtLeast(4),
        ),
        &[same("log.index.size.max.bytes", "10485760")],
        "Size of an index at which a new segment is started.",
    ),
    public(
        (
            "segment.jitter.ms",
            ConfigType::Long,
            "0",
            ConfigValidator::AtLeast(0),
        ),
        &[
            unset("log.roll.jitter.ms"),
            hours("log.roll.jitter.hours", "0"),
        ],
        "Maximum random time by which a new segment is started earlier, so that not all start at \
         once.",
    ),
    public(
        (
            "segment.ms",
            ConfigType::Long,
            "604800000",
            ConfigValidator::AtLeast(1),
        ),
        &[unset("log.roll.ms"), hours("log.roll.hours", "168")],
        "Age at which a new segment is started.",
    ),
    public(
        (
            "unclean.leader.election.enable",
            ConfigType::Boolean,
            "false",
            ConfigValidator::Any,
        ),
        &[same("unclean.leader.election.enable", "false")],
        "Has no effect: there are no unclean leader elections.",
    ),
];

pub fn topic_key(name: &str) -> Option<&'static TopicConfigKey> {
    let at = TOPIC_KEYS.binary_search_by(|key| key.name.cmp(name)).ok()?;
    Some(&TOPIC_KEYS[at])
}

const fn public(
    (name, kind, default, check): (&'static str, ConfigType, &'static str, ConfigValidator),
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
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    /// One row per key, taken from a released Kafka 4.4: name, type, default, valid values,
    /// importance, internal, broker settings.
    const KAFKA: &str = include_str!("../../testdata/kafka-4.4-topic-configs.tsv");

    #[test]
    fn the_table_is_ordered_by_name() {
        assert!(TOPIC_KEYS.is_sorted_by(|one, next| one.name < next.name));
    }

    #[test]
    fn kafkas_keys_have_kafkas_type_default_range_and_broker_settings() {
        let mut ours: BTreeMap<_, _> = TOPIC_KEYS.iter().map(|key| (key.name, key)).collect();
        for row in KAFKA.lines().skip(1) {
            let columns: Vec<&str> = row.split('\t').collect();
            let name = columns[0];
            let key = ours
                .remove(name)
                .unwrap_or_else(|| panic!("{name} is missing"));
            assert_eq!(key.kind.name(), columns[1], "{name}");
            let default = columns[2].trim_matches(['[', ']']);
            assert_eq!(key.default.unwrap_or("null"), default, "{name}");
            let internal = key.visibility == ConfigVisibility::Internal;
            assert_eq!(internal.to_string(), columns[5], "{name}");
            if !internal {
                assert_eq!(key.validator.to_string(), columns[3], "{name}");
            }
            let settings = columns[6].replace("(converted)", "");
            let settings: Vec<&str> = settings.split(',').filter(|one| !one.is_empty()).collect();
            let synonyms: Vec<&str> = key.synonyms.iter().map(|one| one.name).collect();
            assert_eq!(synonyms, settings, "{name}");
        }
        ours.retain(|_, key| key.visibility != ConfigVisibility::WhereSet);
        let rest: Vec<_> = ours.keys().copied().collect();
        assert_eq!(rest, ["ottla.flush"]);
        assert!(
            ours.values()
                .all(|key| key.visibility == ConfigVisibility::Ottla)
        );
    }

    #[test]
    fn each_key_is_documented_in_one_line() {
        for key in TOPIC_KEYS {
            let text = key.documentation;
            assert!(
                text.ends_with('.') && !text.contains(['\n', '\t']),
                "{}",
                key.name
            );
            assert!(!text.contains("  "), "{}", key.name);
        }
    }

    #[test]
    fn only_known_names_are_found() {
        assert_eq!(topic_key("segment.ms").unwrap().name, "segment.ms");
        assert!(topic_key("segment").is_none() && topic_key("").is_none());
    }
}
