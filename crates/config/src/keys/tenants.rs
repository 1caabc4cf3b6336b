//! The rules for topics, and the settings that the limits of tenants depend on.

use crate::key::{SettingDefinition, SettingType, SettingValidator};

pub(super) static KEYS: &[SettingDefinition] = &[
    SettingDefinition::new(
        "ottla.topic.policy.pattern",
        SettingType::String,
        None,
        SettingValidator::Any,
        "A regular expression that the whole name of each new topic must match. It needs ottla.topic.policy.example.",
    ),
    SettingDefinition::new(
        "ottla.topic.policy.example",
        SettingType::String,
        None,
        SettingValidator::Any,
        "A name that matches ottla.topic.policy.pattern. It is shown to users whose topic is rejected.",
    ),
    SettingDefinition::new(
        "ottla.topic.policy.defaults",
        SettingType::String,
        None,
        SettingValidator::Any,
        "Values that are written into each new topic that does not set them, separated by semicolons, such as \
         partitions=6;retention.ms=86400000.",
    ),
    SettingDefinition::new(
        "ottla.topic.policy.bounds",
        SettingType::String,
        None,
        SettingValidator::Any,
        "Conditions for new and changed topics, separated by semicolons, such as replication.factor>=3;retention.ms<=604800000.",
    ),
    SettingDefinition::new(
        "ottla.topic.policy.mode",
        SettingType::String,
        Some("enforce"),
        SettingValidator::Any,
        "With enforce, a request that breaks the pattern or a bound is rejected. With log, the controller only logs it.",
    ),
    SettingDefinition::new(
        "ottla.capacity.produce.bytes.per.second",
        SettingType::Long,
        Some("0"),
        SettingValidator::AtLeast(0),
        "How much this broker can accept from producers. Tenants whose produce rate is a range share what is left of it. 0 means \
         that it is unknown, and no rate rises above what is reserved.",
    ),
    SettingDefinition::new(
        "ottla.capacity.consume.bytes.per.second",
        SettingType::Long,
        Some("0"),
        SettingValidator::AtLeast(0),
        "How much this broker can send to consumers. Tenants whose consume rate is a range share what is left of it. 0 means that \
         it is unknown, and no rate rises above what is reserved.",
    ),
];
