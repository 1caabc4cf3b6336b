//! The topic config of the index for lookups of keys.

use ottla_protocol::extensions::jobs::EXPECTED_OFFSETS;
use ottla_protocol::extensions::lookup::{KEY_INDEX, KeyIndex};
use ottla_protocol::extensions::partition_counts::{EARLIER_PARTITION_COUNTS, EarlierCounts};

use super::{
    ConfigType, ConfigValidator, ConfigValue, ConfigVisibility, InvalidConfig, TopicConfig,
    TopicConfigKey, is_true, key_index_config,
};
use crate::image::{Configs, TopicImage};

pub(super) const INDEX: TopicConfigKey = TopicConfigKey {
    name: KEY_INDEX,
    kind: ConfigType::String,
    default: Some("none"),
    validator: ConfigValidator::OneOfAnyCase(&["none", "latest", "history"]),
    synonyms: &[],
    visibility: ConfigVisibility::WhereSet,
    documentation: "Which records of a key can be looked up without reading the topic: none, the latest one, or the whole \
                    history. A topic with ottla.expected.offsets has at least latest. A compacted topic cannot have history.",
};

fn configured_index(configs: &Configs) -> KeyIndex {
    configs
        .get(KEY_INDEX)
        .map_or(KeyIndex::None, |it| KeyIndex::of_config(it))
}

impl TopicImage {
    /// What lookups of keys can find in the topic.
    pub fn key_index(&self) -> KeyIndex {
        configured_index(&self.configs).max(if self.has_expected_offsets() {
            KeyIndex::Latest
        } else {
            KeyIndex::None
        })
    }

    /// Such a topic accepts a key only in the partition of murmur2.
    pub fn has_expected_offsets(&self) -> bool {
        key_index_config(&self.configs) == Some(EXPECTED_OFFSETS)
    }

    /// Whether a key can be in another partition than its partitioner would choose now.
    pub fn may_have_moved_keys(&self) -> bool {
        super::uses_growth(&self.configs) || self.configs.contains_key(EARLIER_PARTITION_COUNTS)
    }

    pub fn earlier_counts(&self) -> EarlierCounts {
        let config = self.configs.get(EARLIER_PARTITION_COUNTS);
        EarlierCounts::of(config.map(String::as_str), self.partitions.len())
    }
}

/// Whether a topic with these overrides has a key index, or needs one because its old keys are only in the object store.
pub(super) fn needs_key_index(configs: &Configs) -> bool {
    let is_tiered = is_true(configs.get("remote.storage.enable"));
    configured_index(configs) != KeyIndex::None || is_tiered && key_index_config(configs).is_some()
}

/// The value that replaces the brokers' default for a topic with these overrides, so that no default removes its entities.
pub(super) fn own_default(
    overrides: &Configs,
    name: &str,
    default: &ConfigValue,
) -> Option<ConfigValue> {
    match (name, default) {
        _ if overrides.contains_key(name) => None,
        ("retention.ms" | "retention.bytes", _)
            if key_index_config(overrides) == Some(EXPECTED_OFFSETS) =>
        {
            Some(ConfigValue::Long(-1))
        }
        ("cleanup.policy", ConfigValue::List(policies))
            if configured_index(overrides) == KeyIndex::History =>
        {
            let others = policies.iter().filter(|it| *it != "compact");
            Some(ConfigValue::List(others.cloned().collect()))
        }
        _ => None,
    }
}

pub(super) fn check_key_index(
    config: &TopicConfig,
    overrides: &Configs,
) -> Result<(), InvalidConfig> {
    let reason = match configured_index(overrides) {
        KeyIndex::Latest | KeyIndex::History if config.forwarding.is_some() => {
            "a topic with ottla.forward.to cannot have a key index, because its records leave it: index the target instead"
        }
        KeyIndex::History if config.cleanup.compact => {
            "a compacted topic cannot have the index history, because its replicas keep different old records: use latest"
        }
        _ => return Ok(()),
    };
    Err(InvalidConfig::Unsupported {
        key: KEY_INDEX,
        reason,
    })
}
