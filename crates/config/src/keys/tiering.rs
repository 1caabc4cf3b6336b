//! Settings of tiered storage.

use crate::key::{SettingDefinition, SettingType, SettingValidator};

pub(super) static KEYS: &[SettingDefinition] = &[
    SettingDefinition::new(
        "ottla.remote.url",
        SettingType::String,
        None,
        SettingValidator::Any,
        "The object store for tiered topics: s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX or \
         file:///DIRECTORY. It must be the same on all brokers. Credentials are read from the environment.",
    ),
    SettingDefinition::new(
        "ottla.remote.restore.cluster.id",
        SettingType::String,
        None,
        SettingValidator::Any,
        "The id of a lost cluster to restore from the object store. The brokers must have empty log directories.",
    ),
    SettingDefinition::new(
        "ottla.remote.restore.allow.fewer.replicas",
        SettingType::Boolean,
        Some("false"),
        SettingValidator::Any,
        "Whether a cluster is restored although it has fewer brokers than its topics had replicas. The topics then \
         get more replicas as you add brokers.",
    ),
    SettingDefinition::new(
        "ottla.remote.max.lag.ms",
        SettingType::Long,
        Some("3600000"),
        SettingValidator::AtLeast(1),
        "How long a record of a tiered topic can wait before its segment is closed and copied to the object \
         store. This limits how much recent data is lost if you have to restore the cluster from the object \
         store.",
    ),
    SettingDefinition::new(
        "ottla.remote.backup",
        SettingType::Boolean,
        Some("false"),
        SettingValidator::Any,
        "Whether topics are backed up to the object store. Each topic can override this with the config of the same \
         name.",
    ),
    SettingDefinition::new(
        "ottla.remote.backup.interval.ms",
        SettingType::Long,
        Some("300000"),
        SettingValidator::AtLeast(100),
        "How often the topics with ottla.remote.backup=true are backed up. This limits how much of their recent data \
         is lost if you have to restore them. It should be the same on all brokers.",
    ),
    SettingDefinition::new(
        "ottla.remote.delete.delay.ms",
        SettingType::Long,
        Some("86400000"),
        SettingValidator::AtLeast(0),
        "How long a segment stays in the object store after it has expired or its topic has been deleted. Earlier rounds \
         of backups can be restored for as long.",
    ),
    SettingDefinition::new(
        "ottla.remote.cache.bytes",
        SettingType::Long,
        Some("134217728"),
        SettingValidator::AtLeast(4 << 20),
        "The memory for caching records that are read from the object store.",
    ),
    SettingDefinition::new(
        "remote.log.storage.system.enable",
        SettingType::Boolean,
        Some("false"),
        SettingValidator::Any,
        "Whether tiered storage is enabled. If this is not set, tiered storage is enabled when ottla.remote.url is \
         set.",
    ),
    SettingDefinition::new(
        "remote.log.manager.task.interval.ms",
        SettingType::Long,
        Some("30000"),
        SettingValidator::AtLeast(1),
        "How often segments, metadata and committed offsets are copied to the object store.",
    ),
    SettingDefinition::new(
        "remote.log.manager.copier.thread.pool.size",
        SettingType::Int,
        Some("10"),
        SettingValidator::AtLeast(1),
        "The maximum number of partitions that copy segments to the object store at the same time.",
    ),
    SettingDefinition::new(
        "remote.log.manager.copy.max.bytes.per.second",
        SettingType::Long,
        Some("9223372036854775807"),
        SettingValidator::AtLeast(1),
        "The maximum rate at which a broker copies data to the object store.",
    ),
    SettingDefinition::new(
        "remote.log.manager.fetch.max.bytes.per.second",
        SettingType::Long,
        Some("9223372036854775807"),
        SettingValidator::AtLeast(1),
        "The maximum rate at which a broker reads data from the object store.",
    ),
    SettingDefinition::new(
        "remote.log.reader.threads",
        SettingType::Int,
        Some("10"),
        SettingValidator::AtLeast(1),
        "The maximum number of concurrent reads from the object store.",
    ),
    SettingDefinition::new(
        "remote.fetch.max.wait.ms",
        SettingType::Int,
        Some("500"),
        SettingValidator::AtLeast(1),
        "How long a fetch waits for the object store when it has no other records to return. If the client asked for a \
         longer wait, the client's value applies.",
    ),
    SettingDefinition::new(
        "remote.list.offsets.request.timeout.ms",
        SettingType::Long,
        Some("30000"),
        SettingValidator::AtLeast(1),
        "How long an offset lookup by timestamp waits for the object store.",
    ),
];
