//! Settings of tiered storage.

use crate::key::{SettingDefinition, SettingType, SettingValidator};

pub(super) static KEYS: &[SettingDefinition] = &[
    SettingDefinition::new(
        "ottla.remote.url",
        SettingType::String,
        None,
        SettingValidator::Any,
        "The object store for tiered topics, the same on all brokers: s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, \
         az://CONTAINER/PREFIX or file:///DIRECTORY. Credentials come from the environment.",
    ),
    SettingDefinition::new(
        "ottla.remote.restore.cluster.id",
        SettingType::String,
        None,
        SettingValidator::Any,
        "Restores the lost cluster with this id from the object store, onto brokers with empty log directories.",
    ),
    SettingDefinition::new(
        "ottla.remote.cache.bytes",
        SettingType::Long,
        Some("134217728"),
        SettingValidator::AtLeast(4 << 20),
        "Memory for records that are read from the object store.",
    ),
    SettingDefinition::new(
        "remote.log.storage.system.enable",
        SettingType::Boolean,
        Some("false"),
        SettingValidator::Any,
        "Whether the object store is used. Unless it is set, it is true with ottla.remote.url.",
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
        "How many partitions copy at once.",
    ),
    SettingDefinition::new(
        "remote.log.manager.copy.max.bytes.per.second",
        SettingType::Long,
        Some("9223372036854775807"),
        SettingValidator::AtLeast(1),
        "How fast a broker copies to the object store.",
    ),
    SettingDefinition::new(
        "remote.log.manager.fetch.max.bytes.per.second",
        SettingType::Long,
        Some("9223372036854775807"),
        SettingValidator::AtLeast(1),
        "How fast a broker reads from the object store.",
    ),
    SettingDefinition::new(
        "remote.log.reader.threads",
        SettingType::Int,
        Some("10"),
        SettingValidator::AtLeast(1),
        "How many reads from the object store run at once.",
    ),
    SettingDefinition::new(
        "remote.fetch.max.wait.ms",
        SettingType::Int,
        Some("500"),
        SettingValidator::AtLeast(1),
        "How long a fetch without other records waits for the object store, if that is longer than it has asked for.",
    ),
    SettingDefinition::new(
        "remote.list.offsets.request.timeout.ms",
        SettingType::Long,
        Some("30000"),
        SettingValidator::AtLeast(1),
        "How long a search by timestamp waits for the object store.",
    ),
];
