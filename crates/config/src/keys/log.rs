//! Settings of logs. Except for the first six and those of the cleaner itself, these are the defaults for topic
//! settings: the metadata reads them by these names, and each topic can override them.

use crate::key::{SettingDefinition, SettingType, SettingValidator};

const FOREVER: Option<&str> = Some("9223372036854775807");

pub(super) static KEYS: &[SettingDefinition] = &[
    SettingDefinition::new(
        "ottla.flush",
        SettingType::String,
        Some("fsync"),
        SettingValidator::OneOf(&["fsync", "async"]),
        "Determines when a replica counts a record as stored. With fsync, the record must be synced to disk, so \
         it survives a power failure. With async, it only has to be in the page cache, so it survives a crash of \
         the broker process but not a power failure.",
    ),
    SettingDefinition::new(
        "ottla.wal.bytes",
        SettingType::Int,
        Some("134217728"),
        SettingValidator::AtLeast(0),
        "The size of the write-ahead log in each log directory. With ottla.flush=fsync, small writes to all partitions \
         share one sync of this log. A larger log needs fewer checkpoints and more memory. If this is 0, each write \
         syncs its partition's own file. On a large machine, the default grows with that of ottla.memory.budget.bytes.",
    ),
    SettingDefinition::new(
        "ottla.wal.start.after.syncs",
        SettingType::Long,
        Some("5000"),
        SettingValidator::AtLeast(1),
        "How many small writes sync their partition's own file before the broker creates the write-ahead log, so that \
         a broker with little traffic does not need the disk space.",
    ),
    SettingDefinition::new(
        "ottla.background.bytes.per.second",
        SettingType::Long,
        Some("67108864"),
        SettingValidator::AtLeast(0),
        "While producers write to a log directory, compaction and uploads to tiered storage together process this many \
         bytes of it per second, or eight times as many as the producers write, whichever is more. If this is 0, they do \
         not slow down for producers.",
    ),
    SettingDefinition::new(
        "ottla.scrub.bytes.per.second",
        SettingType::Long,
        Some("8388608"),
        SettingValidator::AtLeast(0),
        "The rate at which the broker reads all logs in the background to find and repair corruption. If this is 0, a \
         log is checked only after a read finds corruption in it.",
    ),
    SettingDefinition::new(
        "ottla.scrub.interval.ms",
        SettingType::Long,
        Some("86400000"),
        SettingValidator::AtLeast(1),
        "How long the broker waits before the first background check of all logs, and between checks.",
    ),
    SettingDefinition::new(
        "log.retention.check.interval.ms",
        SettingType::Long,
        Some("300000"),
        SettingValidator::AtLeast(1),
        "How often the broker deletes segments that have exceeded their retention limits.",
    ),
    SettingDefinition::new(
        "log.retention.ms",
        SettingType::Long,
        None,
        SettingValidator::Any,
        "How long a segment is kept before it is deleted. The value -1 means no time limit.",
    ),
    SettingDefinition::new(
        "log.retention.minutes",
        SettingType::Int,
        None,
        SettingValidator::Any,
        "The retention time in minutes. It is used only if log.retention.ms is not set.",
    ),
    SettingDefinition::new(
        "log.retention.hours",
        SettingType::Int,
        Some("168"),
        SettingValidator::Any,
        "The retention time in hours. It is used only if neither log.retention.ms nor log.retention.minutes is set.",
    ),
    SettingDefinition::new(
        "log.retention.bytes",
        SettingType::Long,
        Some("-1"),
        SettingValidator::Any,
        "The size that a partition can reach before its oldest segments are deleted. The value -1 means no size limit.",
    ),
    SettingDefinition::new(
        "log.cleanup.policy",
        SettingType::List,
        Some("delete"),
        SettingValidator::OneOf(&["compact", "delete"]),
        "How old records are removed. The delete policy removes old segments, and the compact policy keeps the latest \
         record for each key. You can specify both.",
    ),
    SettingDefinition::new(
        "log.segment.bytes",
        SettingType::Int,
        Some("1073741824"),
        SettingValidator::AtLeast(1024 * 1024),
        "The size at which a segment is closed and a new one is started.",
    ),
    SettingDefinition::new(
        "log.roll.ms",
        SettingType::Long,
        None,
        SettingValidator::Any,
        "The age at which a segment is closed and a new one is started.",
    ),
    SettingDefinition::new(
        "log.roll.hours",
        SettingType::Int,
        Some("168"),
        SettingValidator::AtLeast(1),
        "The maximum age of the active segment in hours. It is used only if log.roll.ms is not set.",
    ),
    SettingDefinition::new(
        "log.roll.jitter.ms",
        SettingType::Long,
        None,
        SettingValidator::Any,
        "The maximum random time subtracted from the segment age limit, so that partitions do not all start new \
         segments at once.",
    ),
    SettingDefinition::new(
        "log.roll.jitter.hours",
        SettingType::Int,
        Some("0"),
        SettingValidator::AtLeast(0),
        "The same as log.roll.jitter.ms, in hours. It is used only if log.roll.jitter.ms is not set.",
    ),
    SettingDefinition::new(
        "log.segment.delete.delay.ms",
        SettingType::Long,
        Some("60000"),
        SettingValidator::AtLeast(0),
        "How long the files of a deleted segment remain on disk.",
    ),
    SettingDefinition::new(
        "log.index.interval.bytes",
        SettingType::Int,
        Some("4096"),
        SettingValidator::AtLeast(0),
        "The number of log bytes between two entries in the offset index.",
    ),
    SettingDefinition::new(
        "log.index.size.max.bytes",
        SettingType::Int,
        Some("10485760"),
        SettingValidator::AtLeast(4),
        "The maximum size of a segment's index. A new segment is started when the index is full.",
    ),
    SettingDefinition::new(
        "log.preallocate",
        SettingType::Boolean,
        Some("false"),
        SettingValidator::Any,
        "Whether disk space for a whole segment is allocated when the segment is created.",
    ),
    SettingDefinition::new(
        "log.flush.interval.messages",
        SettingType::Long,
        FOREVER,
        SettingValidator::AtLeast(1),
        "The number of records after which a log is synced to disk. It applies only with ottla.flush=async.",
    ),
    SettingDefinition::new(
        "log.flush.interval.ms",
        SettingType::Long,
        None,
        SettingValidator::Any,
        "The time after which a written record is synced to disk. It applies only with ottla.flush=async.",
    ),
    SettingDefinition::new(
        "log.flush.scheduler.interval.ms",
        SettingType::Long,
        FOREVER,
        SettingValidator::Any,
        "The time after which a written record is synced to disk. It is used only if log.flush.interval.ms is \
         not set.",
    ),
    SettingDefinition::new(
        "log.message.timestamp.type",
        SettingType::String,
        Some("CreateTime"),
        SettingValidator::OneOf(&["CreateTime", "LogAppendTime"]),
        "Whether record timestamps come from the producer (CreateTime) or from the broker's clock (LogAppendTime).",
    ),
    SettingDefinition::new(
        "log.message.timestamp.before.max.ms",
        SettingType::Long,
        FOREVER,
        SettingValidator::AtLeast(0),
        "How far a record's timestamp can be behind the broker's clock before the record is rejected.",
    ),
    SettingDefinition::new(
        "log.message.timestamp.after.max.ms",
        SettingType::Long,
        Some("3600000"),
        SettingValidator::AtLeast(0),
        "How far a record's timestamp can be ahead of the broker's clock before the record is rejected.",
    ),
    SettingDefinition::new(
        "message.max.bytes",
        SettingType::Int,
        Some("1048588"),
        SettingValidator::AtLeast(0),
        "The maximum size of a record batch, measured after the producer has compressed it.",
    ),
    SettingDefinition::new(
        "max.decompressed.message.bytes",
        SettingType::Int,
        Some("2147483639"),
        SettingValidator::Between(1, 2_147_483_639),
        "The maximum size of a record after decompression.",
    ),
    SettingDefinition::new(
        "min.insync.replicas",
        SettingType::Int,
        Some("1"),
        SettingValidator::AtLeast(1),
        "The number of replicas that must store a record before a write with acks=all succeeds. A value above \
         the replication factor means all replicas. If a partition has two replicas and a witness (a third \
         broker that only votes), the value 1 lets the leader accept writes alone while the follower is \
         unavailable. In all other cases, writes also wait for a majority of the replicas.",
    ),
    SettingDefinition::new(
        "compression.type",
        SettingType::String,
        Some("producer"),
        SettingValidator::OneOf(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]),
        "The compression codec for stored batches. The value producer keeps the codec that the producer used. With any \
         other value, the broker recompresses batches that use a different codec.",
    ),
    SettingDefinition::new(
        "compression.gzip.level",
        SettingType::Int,
        Some("-1"),
        SettingValidator::BetweenOr(1, 9, -1),
        "The compression level when compression.type is gzip. The value -1 selects gzip's default level.",
    ),
    SettingDefinition::new(
        "compression.lz4.level",
        SettingType::Int,
        Some("9"),
        SettingValidator::Between(1, 17),
        "The compression level when compression.type is lz4.",
    ),
    SettingDefinition::new(
        "compression.zstd.level",
        SettingType::Int,
        Some("3"),
        SettingValidator::Between(-131_072, 22),
        "The compression level when compression.type is zstd.",
    ),
    SettingDefinition::new(
        "log.cleaner.enable",
        SettingType::Boolean,
        Some("true"),
        SettingValidator::Any,
        "Whether the broker compacts topics that have cleanup.policy=compact.",
    ),
    SettingDefinition::new(
        "log.cleaner.threads",
        SettingType::Int,
        Some("1"),
        SettingValidator::AtLeast(0),
        "The number of logs that can be compacted at the same time.",
    ),
    SettingDefinition::new(
        "log.cleaner.backoff.ms",
        SettingType::Long,
        Some("15000"),
        SettingValidator::AtLeast(0),
        "How long the log cleaner waits before it checks again when no log needs compaction.",
    ),
    SettingDefinition::new(
        "log.cleaner.dedupe.buffer.size",
        SettingType::Long,
        Some("134217728"),
        SettingValidator::AtLeast(1024 * 1024),
        "The memory for the keys of the logs that are being compacted. Each key takes 24 bytes.",
    ),
    SettingDefinition::new(
        "log.cleaner.io.buffer.load.factor",
        SettingType::Double,
        Some("0.9"),
        SettingValidator::Fraction,
        "The fraction of log.cleaner.dedupe.buffer.size that can be filled. A higher value fits more keys into one \
         compaction pass, but makes the pass slower.",
    ),
    SettingDefinition::new(
        "log.cleaner.io.max.bytes.per.second",
        SettingType::Double,
        Some("1.7976931348623157E308"),
        SettingValidator::Any,
        "The maximum rate at which compaction reads and writes.",
    ),
    SettingDefinition::new(
        "log.cleaner.delete.retention.ms",
        SettingType::Long,
        Some("86400000"),
        SettingValidator::AtLeast(0),
        "How long a compacted topic keeps the tombstones of deleted keys.",
    ),
    SettingDefinition::new(
        "log.cleaner.min.compaction.lag.ms",
        SettingType::Long,
        Some("0"),
        SettingValidator::AtLeast(0),
        "The minimum age that a record must reach before it can be compacted.",
    ),
    SettingDefinition::new(
        "log.cleaner.max.compaction.lag.ms",
        SettingType::Long,
        FOREVER,
        SettingValidator::AtLeast(1),
        "The age at which records are compacted even if the log has not reached log.cleaner.min.cleanable.ratio.",
    ),
    SettingDefinition::new(
        "log.cleaner.min.cleanable.ratio",
        SettingType::Double,
        Some("0.5"),
        SettingValidator::Fraction,
        "The fraction of a log that must be uncompacted before the log is compacted.",
    ),
    SettingDefinition::new(
        "unclean.leader.election.enable",
        SettingType::Boolean,
        Some("false"),
        SettingValidator::Any,
        "This setting is accepted but has no effect. Ottla holds an unclean leader election only on request.",
    ),
    SettingDefinition::new(
        "log.local.retention.ms",
        SettingType::Long,
        Some("-2"),
        SettingValidator::AtLeast(-2),
        "How long a tiered topic keeps records on local disk. The value -2 means that retention.ms applies.",
    ),
    SettingDefinition::new(
        "log.local.retention.bytes",
        SettingType::Long,
        Some("-2"),
        SettingValidator::AtLeast(-2),
        "How many bytes of each partition a tiered topic keeps on local disk. The value -2 means that retention.bytes \
         applies.",
    ),
    SettingDefinition::new(
        "log.remote.copy.lag.ms",
        SettingType::Long,
        Some("0"),
        SettingValidator::AtLeast(-1),
        "The age at which a closed segment is copied to the object store. The value 0 means immediately, and -1 means \
         that local.retention.ms applies.",
    ),
    SettingDefinition::new(
        "log.remote.copy.lag.bytes",
        SettingType::Long,
        Some("-1"),
        SettingValidator::AtLeast(-1),
        "A closed segment is copied to the object store once this many newer bytes have been written to its \
         partition. The value 0 means immediately, and -1 means that local.retention.bytes applies.",
    ),
];
