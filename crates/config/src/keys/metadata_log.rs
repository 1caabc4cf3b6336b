//! Settings of the metadata log. Those of the broker that is the controller apply.

use crate::key::{SettingDefinition, SettingType, SettingValidator};

pub(super) static KEYS: &[SettingDefinition] = &[
    SettingDefinition::new(
        "metadata.log.max.record.bytes.between.snapshots",
        SettingType::Long,
        Some("20971520"),
        SettingValidator::AtLeast(1),
        "The controller takes a snapshot of the metadata at the latest when this many bytes of records follow the last \
         one. It takes one earlier if those records are larger than both 1 MiB and the last snapshot.",
    ),
    SettingDefinition::new(
        "metadata.log.max.snapshot.interval.ms",
        SettingType::Long,
        Some("3600000"),
        SettingValidator::AtLeast(0),
        "The controller takes a snapshot of the metadata when the last one is this old and the metadata has changed since. \
         If this is 0, only the size of the changes causes snapshots.",
    ),
    SettingDefinition::new(
        "metadata.max.retention.ms",
        SettingType::Long,
        Some("604800000"),
        SettingValidator::Any,
        "When a snapshot of the metadata is this old, the metadata log before it is deleted. -1 means no limit.",
    ),
    SettingDefinition::new(
        "metadata.max.retention.bytes",
        SettingType::Long,
        Some("104857600"),
        SettingValidator::Any,
        "When the metadata log is larger than this, its oldest records and snapshots are deleted. The newest snapshot \
         and the records after it always stay. -1 means no limit.",
    ),
];
