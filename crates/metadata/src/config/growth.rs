//! The topic configs of growth.

use ottla_protocol::extensions::growth::{
    GRACE_TIME, GROWTH_PREFIX, HELD_PARTITIONS, HOLD_MAX, PARTITIONS_MAX, QUIET_TIME,
    REQUESTED_PARTITIONS, TARGET_RATE, TARGET_WINDOW,
};
use ottla_protocol::extensions::partition_counts::{EARLIER_PARTITION_COUNTS, GROWN_AT};

use super::{ConfigType, ConfigValidator, ConfigVisibility, Governs, TopicConfigKey};
use crate::image::Configs;

pub(super) const MAX: TopicConfigKey = TopicConfigKey {
    name: PARTITIONS_MAX,
    kind: ConfigType::Int,
    default: Some("0"),
    validator: ConfigValidator::AtLeast(0),
    synonyms: &[],
    visibility: ConfigVisibility::WhereSet,
    governs: Governs::Other,
    documentation: "The number of partitions up to which the topic doubles by itself under load, while it keeps the order of \
                    each key for active consumer groups. The value 0 turns this off.",
};
pub(super) const RATE: TopicConfigKey = TopicConfigKey {
    name: TARGET_RATE,
    kind: ConfigType::Long,
    default: Some("10485760"),
    validator: ConfigValidator::AtLeast(1),
    documentation: "A topic with ottla.partitions.max doubles when its median partition receives more than this many bytes per \
                    second.",
    ..MAX
};
pub(super) const WINDOW: TopicConfigKey = TopicConfigKey {
    name: TARGET_WINDOW,
    default: Some("300000"),
    validator: ConfigValidator::AtLeast(1_000),
    documentation: "How long the load must stay above ottla.partitions.target.bytes.per.second before the topic doubles.",
    ..RATE
};
pub(super) const QUIET: TopicConfigKey = TopicConfigKey {
    name: QUIET_TIME,
    default: Some("10000"),
    documentation: "How long an old partition must receive no key of its new partition before a doubling assumes that all \
                    producers use the new one. It should be longer than a record can wait in a producer.",
    ..WINDOW
};
pub(super) const GRACE: TopicConfigKey = TopicConfigKey {
    name: GRACE_TIME,
    default: Some("60000"),
    validator: ConfigValidator::AtLeast(0),
    documentation: "How long a doubling still waits for a group after its last member has left. It should be longer than a \
                    restart of the consumers takes.",
    ..RATE
};
pub(super) const HOLD: TopicConfigKey = TopicConfigKey {
    name: HOLD_MAX,
    default: Some("300000"),
    validator: ConfigValidator::AtLeast(-1),
    documentation: "How long a doubling hides new partitions from consumers at most. After this time, they become readable even \
                    if that breaks the order of keys. The value -1 means no limit.",
    ..RATE
};
pub(super) const REQUESTED: TopicConfigKey = TopicConfigKey {
    name: REQUESTED_PARTITIONS,
    visibility: ConfigVisibility::Hidden,
    documentation: "The number of partitions up to which the topic doubles regardless of its load.",
    ..MAX
};
pub(super) const HELD: TopicConfigKey = TopicConfigKey {
    name: HELD_PARTITIONS,
    kind: ConfigType::String,
    default: Some(""),
    validator: ConfigValidator::Any,
    documentation: "The new partitions that consumers cannot read yet.",
    ..REQUESTED
};
pub(super) const EARLIER: TopicConfigKey = TopicConfigKey {
    name: EARLIER_PARTITION_COUNTS,
    kind: ConfigType::List,
    visibility: ConfigVisibility::WhereSet,
    documentation: "The numbers of partitions that the topic has had, from the first to the last. The controller adds to it when \
                    a topic doubles, or when a topic with a key index gets more partitions. Jobs and lookups take the order of a \
                    key's records from it. It cannot be removed.",
    ..HELD
};
pub(super) const GROWN: TopicConfigKey = TopicConfigKey {
    name: GROWN_AT,
    kind: ConfigType::Long,
    default: Some("0"),
    documentation: "When partitions were last added to the topic, which has moved its keys.",
    ..HELD
};

/// Whether a topic has any config of growth.
pub(crate) fn uses_growth(configs: &Configs) -> bool {
    configs.keys().any(|it| it.starts_with(GROWTH_PREFIX))
}

/// The effective configs of growth. Brokers have no defaults for them.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct GrowthConfig {
    /// It is `None` if the topic grows only on request.
    pub partitions_max: Option<usize>,
    pub requested_partitions: Option<usize>,
    pub target_bytes_per_second: u64,
    pub window_ms: i64,
    pub quiet_ms: i64,
    pub grace_ms: i64,
    /// It is `None` if partitions are held for as long as it takes.
    pub hold_ms_max: Option<i64>,
    /// A group that lags by more than this prevents a doubling.
    pub lag_ms_max: i64,
}

impl GrowthConfig {
    pub fn of(configs: &Configs) -> GrowthConfig {
        let default = |key: &TopicConfigKey| -> i64 {
            let parsed = key.default.and_then(|it| it.parse().ok());
            parsed.expect("the defaults are numbers")
        };
        let number = |key: &TopicConfigKey| {
            let own = configs.get(key.name).and_then(|it| it.trim().parse().ok());
            own.unwrap_or_else(|| default(key))
        };
        let count = |key| usize::try_from(number(key)).ok().filter(|it| *it > 0);
        let hold_ms_max = Some(number(&HOLD)).filter(|it| *it >= 0);
        GrowthConfig {
            partitions_max: count(&MAX),
            requested_partitions: count(&REQUESTED),
            target_bytes_per_second: number(&RATE).unsigned_abs(),
            window_ms: number(&WINDOW),
            quiet_ms: number(&QUIET),
            grace_ms: number(&GRACE),
            hold_ms_max,
            lag_ms_max: hold_ms_max.unwrap_or_else(|| default(&HOLD)) / 2,
        }
    }

    /// Whether a client has asked a topic with this many partitions to double.
    pub fn is_requested(&self, partitions: usize) -> bool {
        self.requested_partitions
            .is_some_and(|it| 2 * partitions <= it)
    }

    /// Whether a topic with this many partitions would exceed its maximum by doubling.
    pub fn is_at_maximum(&self, partitions: usize) -> bool {
        self.partitions_max.is_some_and(|it| 2 * partitions > it)
    }
}
