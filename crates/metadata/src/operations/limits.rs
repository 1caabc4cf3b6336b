//! Defaults and limits for creating topics and partitions.

use std::collections::BTreeSet;

use ottla_protocol::types::NodeId;

use crate::config::{BrokerSettingStatus, GroupConfigDefaults, TopicConfigDefaults};
use crate::image::Configs;

/// What a topic gets where its creation does not specify it.
#[derive(Clone, Debug)]
pub struct CreationDefaults {
    /// `num.partitions`.
    pub partitions: i32,
    /// `default.replication.factor`, if it is set; otherwise the factor is the number of brokers, at most 3,
    /// and grows as brokers join.
    pub replication_factor: Option<i16>,
    /// `ottla.witness.enable`.
    pub places_witnesses: bool,
    /// The brokers that the controller knows to be short of disk space.
    pub short_of_space: BTreeSet<NodeId>,
    /// Defaults of topic configs.
    pub configs: TopicConfigDefaults,
    /// Defaults and bounds of group configs.
    pub groups: GroupConfigDefaults,
    /// The status of a broker setting that no topic config depends on, for a given value.
    pub broker_setting_status: fn(&str, &str) -> BrokerSettingStatus,
    /// The `ottla.topic.policy.*` settings that the broker was started with.
    pub policy: Configs,
    /// Limits per request and for the cluster.
    pub limits: TopicLimits,
}

/// The highest automatic replication factor.
pub const AUTO_REPLICATION_FACTOR_MAX: i16 = 3;

impl CreationDefaults {
    /// The replication factor in a cluster with this many brokers.
    pub fn replication_factor_for(&self, brokers: usize) -> i16 {
        let automatic = || {
            i16::try_from(brokers).map_or(AUTO_REPLICATION_FACTOR_MAX, |all| {
                all.clamp(1, AUTO_REPLICATION_FACTOR_MAX)
            })
        };
        self.replication_factor.unwrap_or_else(automatic)
    }
}

impl Default for CreationDefaults {
    fn default() -> Self {
        Self {
            partitions: 1,
            replication_factor: None,
            places_witnesses: false,
            short_of_space: BTreeSet::new(),
            configs: TopicConfigDefaults::default(),
            groups: GroupConfigDefaults::default(),
            broker_setting_status: |_, _| BrokerSettingStatus::Unknown,
            policy: Configs::new(),
            limits: TopicLimits::default(),
        }
    }
}

/// The maximum number of unknown settings kept per broker.
pub(super) const UNKNOWN_SETTINGS_MAX: usize = 100;

/// Limits per request and for the cluster. A request that exceeds one is rejected as a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TopicLimits {
    /// The maximum number of partitions in a request, over all its topics; Kafka's value.
    pub partitions_per_request_max: usize,
    /// The maximum number of records that a request may write; Kafka's value.
    pub records_per_request_max: usize,
    /// `ottla.cluster.partitions.max`.
    pub partitions_total_max: usize,
    /// The simulator's `PlantedBug::GrantsNotCounted`, which a pure crate cannot ask for.
    #[cfg(ottla_sim)]
    pub forgets_grants: bool,
}

impl Default for TopicLimits {
    fn default() -> Self {
        Self {
            partitions_per_request_max: 10_000,
            records_per_request_max: 10_000,
            partitions_total_max: 1_000_000,
            #[cfg(ottla_sim)]
            forgets_grants: false,
        }
    }
}
