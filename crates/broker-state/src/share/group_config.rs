//! The configuration of a share group, from the cluster metadata.

use std::sync::Arc;

use ottla_metadata::config::ShareOffsetReset;
use ottla_metadata::image::{ConfigResourceId, Configs, MetadataImage, ResourceType};
use ottla_replication::FetchIsolation;
use ottla_share::partition::ShareSettings;

use crate::context::BrokerContext;

/// The feature of share groups: level 1 for them, 2 for their dead letters too.
pub const SHARE_VERSION: &str = "share.version";
const LOCK_DURATION: &str = "share.record.lock.duration.ms";

#[derive(Clone, Debug)]
pub(super) struct ShareGroupConfig {
    pub(super) settings: ShareSettings,
    pub(super) isolation: FetchIsolation,
    pub(super) offset_reset: ShareOffsetReset,
    /// Empty for none.
    pub(super) dead_letter_topic: String,
    pub(super) copies_records: bool,
}

impl ShareGroupConfig {
    pub(super) fn of(broker: &BrokerContext, group_id: &str) -> Self {
        let image = broker.metadata_cache.current();
        let (defaults, configs) = (
            broker.dynamic_config.topic_defaults(),
            overrides(&image, group_id),
        );
        let number = |name| defaults.groups.number(&configs, name);
        let text = |name| defaults.groups.text(&configs, name);
        let mut dead_letter_topic = text("errors.deadletterqueue.topic.name");
        if image.feature_level(SHARE_VERSION) < 2 {
            dead_letter_topic.clear();
        }
        let offset_reset = ShareOffsetReset::parse(&text("share.auto.offset.reset"));
        Self {
            settings: ShareSettings {
                lock_ms: number(LOCK_DURATION),
                allows_renewal: text("share.renew.acknowledge.enable") == "true",
                delivery_limit: i16::try_from(number("share.delivery.count.limit"))
                    .unwrap_or(i16::MAX),
                locks_max: number("share.partition.max.record.locks"),
                waiting_max: number("ottla.share.waiting.max"),
                backoff_ms: number("ottla.share.backoff.ms"),
                backoff_max_ms: number("ottla.share.backoff.max.ms"),
                is_ordered_by_key: text("ottla.share.order") == "key",
                breaker_percent: u32::try_from(number("ottla.share.breaker.percent")).unwrap_or(0),
                breaker_open_ms: number("ottla.share.breaker.open.ms"),
                has_dead_letters: !dead_letter_topic.is_empty(),
                #[cfg(ottla_sim)]
                ignores_holders: ottla_platform::planted::PlantedBug::LateFetchFreesLock
                    .is_active(),
            },
            isolation: match &*text("share.isolation.level") {
                "read_committed" => FetchIsolation::ReadCommitted,
                _ => FetchIsolation::Visible,
            },
            offset_reset: offset_reset.unwrap_or(ShareOffsetReset::Latest),
            dead_letter_topic,
            copies_records: text("errors.deadletterqueue.copy.record.enable") == "true",
        }
    }
}

/// How long the locks of a group last.
pub fn lock_duration_ms(broker: &BrokerContext, group_id: &str) -> i32 {
    let configs = overrides(&broker.metadata_cache.current(), group_id);
    let defaults = broker.dynamic_config.topic_defaults();
    i32::try_from(defaults.groups.number(&configs, LOCK_DURATION)).unwrap_or(i32::MAX)
}

fn overrides(image: &MetadataImage, group_id: &str) -> Arc<Configs> {
    let group = ConfigResourceId {
        kind: ResourceType::Group,
        name: group_id.to_owned(),
    };
    image.config(&group).cloned().unwrap_or_default()
}
