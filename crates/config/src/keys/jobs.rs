//! Settings of functions and push subscriptions.

use crate::key::{SettingDefinition, SettingType, SettingValidator};

pub(super) static KEYS: &[SettingDefinition] = &[
    SettingDefinition::new(
        "ottla.functions.workers.max",
        SettingType::Int,
        Some("8"),
        SettingValidator::AtLeast(0),
        "The maximum number of worker processes. Each runs one function, and further functions take turns. The value 0 \
         disables functions on this broker.",
    ),
    SettingDefinition::new(
        "ottla.functions.memory.bytes",
        SettingType::Long,
        Some("134217728"),
        SettingValidator::AtLeast(32 << 20),
        "The maximum memory of each worker process, in addition to the memory of the broker.",
    ),
    SettingDefinition::new(
        "ottla.functions.record.cpu.ms",
        SettingType::Int,
        Some("1000"),
        SettingValidator::AtLeast(10),
        "How much CPU time a function can use for one record before that record fails.",
    ),
    SettingDefinition::new(
        "ottla.push.allowed.urls",
        SettingType::List,
        Some(""),
        SettingValidator::Any,
        "The URLs to which records can be pushed, such as https://ship.example/hooks. Longer paths are allowed too. A host \
         can be * or begin with *., but then matches only public addresses. If the list is empty, push is disabled.",
    ),
    SettingDefinition::new(
        "ottla.push.ssl.ca.location",
        SettingType::String,
        None,
        SettingValidator::Any,
        "A PEM file with the CA certificates for the endpoints of push subscriptions. By default, the CA certificates of \
         the operating system are used.",
    ),
];
