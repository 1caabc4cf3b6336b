//! The topic configs for delayed delivery, retries and expected offsets.

pub use ottla_protocol::extensions::jobs::JOB_PRINCIPAL;
use ottla_protocol::extensions::jobs::{
    EXPECTED_OFFSETS, FORWARD_BY_KEY, FORWARD_DEAD_TO, FORWARD_DELAY_MAX, FORWARD_TO,
    RETRY_ATTEMPTS, RETRY_BACKOFF, RETRY_BACKOFF_MAX, RETRY_GROUP, is_job_config,
};

use super::resolved::ConfigValues;
use super::{
    ConfigType, ConfigValidator, ConfigVisibility, Governs, InvalidConfig, TopicConfig,
    TopicConfigKey, TopicTimestampType,
};
use crate::config::is_true;
use crate::image::Configs;

/// A value of `ottla.expected.offsets` that means the same as `true`.
const STRICT: &str = "strict";

pub(super) const EXPECTED: TopicConfigKey = key(
    (
        EXPECTED_OFFSETS,
        ConfigType::String,
        "false",
        ConfigValidator::OneOfAnyCase(&["false", "true", STRICT]),
    ),
    "With true or strict, which mean the same, producers can use the headers ottla-expected-offset and \
     ottla-expected-key-offset. They reject a record if the partition or the key has a newer one.",
);
pub(super) const BY_KEY: TopicConfigKey = key(
    (
        FORWARD_BY_KEY,
        ConfigType::Boolean,
        "false",
        ConfigValidator::Any,
    ),
    "Whether a record replaces the waiting record with the same key. A record with a null value then cancels it.",
);
pub(super) const DEAD_TO: TopicConfigKey = key(
    (
        FORWARD_DEAD_TO,
        ConfigType::String,
        "",
        ConfigValidator::Any,
    ),
    "The dead-letter topic for records that the topic in ottla.forward.to rejects, or that reach ottla.retry.attempts. If \
     it is not set, forwarding waits at a rejected record.",
);
pub(super) const DELAY_MAX: TopicConfigKey = key(
    (
        FORWARD_DELAY_MAX,
        ConfigType::Long,
        "31536000000",
        ConfigValidator::AtLeast(0),
    ),
    "The longest delay of a record in a topic with ottla.forward.to. It replaces message.timestamp.after.max.ms there.",
);
pub(super) const TO: TopicConfigKey = key(
    (FORWARD_TO, ConfigType::String, "", ConfigValidator::Any),
    "The topic to which the brokers copy each record of this topic when it is due. A record is due at its timestamp, or \
     after the delay in its header ottla-delay-ms.",
);
pub(super) const PRINCIPAL: TopicConfigKey = TopicConfigKey {
    visibility: ConfigVisibility::Hidden,
    ..key(
        (JOB_PRINCIPAL, ConfigType::String, "", ConfigValidator::Any),
        "The user whose permissions the topic's job has.",
    )
};
pub(super) const ATTEMPTS: TopicConfigKey = key(
    (
        RETRY_ATTEMPTS,
        ConfigType::Long,
        "0",
        ConfigValidator::AtLeast(0),
    ),
    "Makes the topic a retry topic. This is how often a record is processed, including the first time, before it goes to \
     ottla.forward.dead.to. The value 0 means that the topic is not a retry topic.",
);
pub(super) const BACKOFF_MAX: TopicConfigKey = key(
    (
        RETRY_BACKOFF_MAX,
        ConfigType::Long,
        "3600000",
        ConfigValidator::AtLeast(0),
    ),
    "The maximum delay before a retry. If it equals ottla.retry.backoff.ms, all retries have exactly this delay.",
);
pub(super) const BACKOFF: TopicConfigKey = key(
    (
        RETRY_BACKOFF,
        ConfigType::Long,
        "1000",
        ConfigValidator::AtLeast(0),
    ),
    "The delay before the first retry. The delay doubles with each further retry and varies randomly by up to 20%. The \
     value 0 disables the delay.",
);
pub(super) const GROUP: TopicConfigKey = key(
    (RETRY_GROUP, ConfigType::String, "", ConfigValidator::Any),
    "The consumer group that a retry topic belongs to. It starts at offset 0 in ottla.forward.to, and owns the dead letters. \
     By default, they belong to the group of the job.",
);

/// The configs of a waiting topic.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Forwarding {
    pub to: String,
    pub dead_to: Option<String>,
    pub is_by_key: bool,
    pub delay_max_ms: i64,
    /// 0 if it is not a retry topic.
    pub attempts: i64,
    pub backoff_ms: i64,
    pub backoff_max_ms: i64,
    pub group: Option<String>,
    /// The value of [`JOB_PRINCIPAL`].
    pub principal: String,
}

impl ConfigValues {
    pub(super) fn forwarding(&self) -> Option<Forwarding> {
        let name = |key| {
            Some(self.text(key))
                .filter(|it| !it.is_empty())
                .map(str::to_owned)
        };
        Some(Forwarding {
            to: name(FORWARD_TO)?,
            dead_to: name(FORWARD_DEAD_TO),
            is_by_key: self.boolean(FORWARD_BY_KEY),
            delay_max_ms: self.long(FORWARD_DELAY_MAX),
            attempts: self.long(RETRY_ATTEMPTS),
            backoff_ms: self.long(RETRY_BACKOFF),
            backoff_max_ms: self.long(RETRY_BACKOFF_MAX),
            group: name(RETRY_GROUP),
            principal: self.text(JOB_PRINCIPAL).to_owned(),
        })
    }
}

impl TopicConfig {
    /// Whether the brokers look for the newest record of a key. All records of a key must then be in one partition.
    pub fn has_key_index(&self) -> bool {
        self.expected_offsets || self.forwarding.as_ref().is_some_and(|it| it.is_by_key)
    }
}

/// The topics that the job of a topic with these overrides writes to.
pub fn forwarding_targets(configs: &Configs) -> impl Iterator<Item = &str> {
    [FORWARD_TO, FORWARD_DEAD_TO]
        .into_iter()
        .filter_map(|key| Some(configs.get(key)?.trim()))
        .filter(|it| !it.is_empty())
}

/// Whether a topic with these overrides has a job, expected offsets or a key index.
pub(crate) fn is_job_topic(configs: &Configs) -> bool {
    forwarding_targets(configs).next().is_some()
        || key_index_config(configs) == Some(EXPECTED_OFFSETS)
        || super::key_index::needs_key_index(configs)
}

fn is_strict(configs: &Configs) -> bool {
    let value = configs.get(EXPECTED_OFFSETS);
    value.is_some_and(|it| it.trim().eq_ignore_ascii_case(STRICT))
}

/// The config, if there is one, because of which murmur2 must place the keys of a topic with these overrides.
pub(crate) fn key_index_config(configs: &Configs) -> Option<&'static str> {
    let is_set = |key: &&str| is_true(configs.get(*key));
    let strict = is_strict(configs).then_some(EXPECTED_OFFSETS);
    strict.or_else(|| [EXPECTED_OFFSETS, FORWARD_BY_KEY].into_iter().find(is_set))
}

pub(super) fn check_forwarding(
    config: &TopicConfig,
    overrides: &Configs,
) -> Result<(), InvalidConfig> {
    let conflict = |text: &str| Err(InvalidConfig::Forwarding(text.to_owned()));
    let Some(forwarding) = &config.forwarding else {
        let unused = overrides
            .keys()
            .find(|it| is_job_config(it) && ![FORWARD_TO, JOB_PRINCIPAL].contains(&it.as_str()));
        return unused.map_or(Ok(()), |it| {
            conflict(&format!(
                "{it} has no effect without {FORWARD_TO}: set or remove both"
            ))
        });
    };
    let is_retry = forwarding.attempts > 0;
    if config.remote_storage_enable {
        conflict("ottla.forward.to cannot be combined with remote.storage.enable")
    } else if config.cleanup.compact {
        conflict(
            "a topic with ottla.forward.to cannot be compacted: to replace records by key, set ottla.forward.by.key=true",
        )
    } else if config.message_timestamp_type == TopicTimestampType::LogAppendTime {
        conflict(
            "a topic with ottla.forward.to needs message.timestamp.type=CreateTime, because a record is due at its timestamp",
        )
    } else if forwarding.dead_to.as_ref() == Some(&forwarding.to) {
        conflict("ottla.forward.dead.to must name another topic than ottla.forward.to")
    } else if is_retry && forwarding.backoff_max_ms > forwarding.delay_max_ms {
        conflict("ottla.retry.backoff.max.ms must not exceed ottla.forward.delay.max.ms")
    } else if is_retry && forwarding.dead_to.is_none() {
        conflict("ottla.retry.attempts needs a dead-letter topic: set ottla.forward.dead.to")
    } else if is_retry && forwarding.is_by_key {
        conflict(
            "ottla.retry.attempts cannot be combined with ottla.forward.by.key, because retries would replace each other",
        )
    } else if let Some(unused) = [RETRY_BACKOFF, RETRY_BACKOFF_MAX, RETRY_GROUP]
        .iter()
        .find(|it| !is_retry && overrides.contains_key(**it))
    {
        conflict(&format!(
            "{unused} has no effect without {RETRY_ATTEMPTS}: set or remove both"
        ))
    } else if forwarding.backoff_ms > forwarding.backoff_max_ms {
        conflict("ottla.retry.backoff.ms must not exceed ottla.retry.backoff.max.ms")
    } else {
        Ok(())
    }
}

const fn key(
    (name, kind, default, validator): (&'static str, ConfigType, &'static str, ConfigValidator),
    documentation: &'static str,
) -> TopicConfigKey {
    TopicConfigKey {
        name,
        kind,
        default: Some(default),
        validator,
        synonyms: &[],
        visibility: ConfigVisibility::WhereSet,
        governs: Governs::Other,
        documentation,
    }
}
