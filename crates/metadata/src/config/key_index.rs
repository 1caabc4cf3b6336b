//! The topic config of the index for lookups of keys.

use ottla_protocol::CleanupPolicy;
use ottla_protocol::extensions::jobs::EXPECTED_OFFSETS;
use ottla_protocol::extensions::lookup::{KEY_INDEX, KeyIndex};
use ottla_protocol::extensions::partition_counts::{
    EARLIER_PARTITION_COUNTS, EarlierCounts, GROWN_AT,
};

use super::{
    ConfigType, ConfigValidator, ConfigValue, ConfigVisibility, Governs, InvalidConfig,
    TopicConfig, TopicConfigKey, is_true, key_index_config,
};
use crate::image::{Configs, TopicImage};

pub(super) const INDEX: TopicConfigKey = TopicConfigKey {
    name: KEY_INDEX,
    kind: ConfigType::String,
    default: Some("none"),
    validator: ConfigValidator::OneOfAnyCase(&["none", "latest", "history"]),
    synonyms: &[],
    visibility: ConfigVisibility::WhereSet,
    governs: Governs::Other,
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
        super::uses_growth(&self.configs) || self.has_added_partitions()
    }

    pub(crate) fn has_added_partitions(&self) -> bool {
        self.listed_counts().is_some() || self.grown_at_ms().is_some()
    }

    /// When partitions were last added, if that is known.
    pub fn grown_at_ms(&self) -> Option<i64> {
        let time_ms = self.configs.get(GROWN_AT)?.trim().parse().ok();
        time_ms.filter(|it| *it > 0)
    }

    pub fn earlier_counts(&self) -> EarlierCounts {
        EarlierCounts::of(self.listed_counts().as_deref(), self.partitions.len())
    }

    /// The value of [`EARLIER_PARTITION_COUNTS`]. A topic that could grow before the controller kept that list counts as having
    /// doubled as often as its number of partitions allows.
    pub(crate) fn listed_counts(&self) -> Option<String> {
        let listed = self.configs.get(EARLIER_PARTITION_COUNTS).cloned();
        let is_known = self.configs.contains_key(GROWN_AT);
        let can_grow = super::uses_growth(&self.configs)
            && !self.has_expected_offsets()
            && !is_compacted(&self.configs);
        if listed.is_some() || is_known || !can_grow {
            return listed;
        }
        let count = self.partitions.len();
        let halves = (1..=count.max(1).trailing_zeros()).rev();
        let halves = halves.map(|it| (count >> it).to_string());
        halves.reduce(|list, next| format!("{list},{next}"))
    }
}

/// Whether a topic with these overrides has a policy of its own that compacts it.
pub(crate) fn is_compacted(configs: &Configs) -> bool {
    let policy = configs.get("cleanup.policy");
    policy.is_some_and(|it| CleanupPolicy::parse(it).compact)
}

/// Whether a topic with these overrides has a key index, or needs one because its old keys are only in the object store.
pub(super) fn needs_key_index(configs: &Configs) -> bool {
    let is_tiered = is_true(configs.get("remote.storage.enable"));
    configured_index(configs) != KeyIndex::None || is_tiered && key_index_config(configs).is_some()
}

/// The value that replaces the brokers' default for a topic with these overrides, so that no default removes its entities, or
/// brings back a key that has moved and was then deleted.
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
            if configured_index(overrides) == KeyIndex::History
                || overrides.contains_key(EARLIER_PARTITION_COUNTS) =>
        {
            let others = policies.iter().filter(|it| *it != "compact");
            Some(ConfigValue::List(others.cloned().collect()))
        }
        _ => None,
    }
}

/// What the defaults of a cluster are for a topic with these overrides.
pub fn defaults_for(overrides: &Configs, defaults: &Configs) -> Configs {
    let own = |name: &str, text: &str| {
        let default = ConfigValue::parse(super::topic_key(name)?.kind, text).ok()?;
        Some(own_default(overrides, name, &default)?.to_string())
    };
    let each = defaults.iter();
    each.map(|(name, text)| {
        (
            name.clone(),
            own(name, text).unwrap_or_else(|| text.clone()),
        )
    })
    .collect()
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
