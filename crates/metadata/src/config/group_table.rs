//! The keys of group configurations that this broker supports, with Kafka 4.4's defaults.

use super::ConfigType;

#[derive(Debug)]
pub(super) struct GroupKey {
    pub(super) name: &'static str,
    pub(super) kind: ConfigType,
    /// The broker setting that gives the default, if there is one, and the default of that.
    pub(super) setting: Option<&'static str>,
    pub(super) default: &'static str,
    /// The broker settings that bound a number, with their defaults. None may be negative.
    pub(super) min: Option<(&'static str, i64)>,
    pub(super) max: Option<(&'static str, i64)>,
    pub(super) rule: GroupValueRule,
    /// Whether it is described only where it is set.
    pub(super) is_internal: bool,
    pub(super) documentation: &'static str,
}

/// What a value has to be, besides of its type and within the bounds of the broker settings.
#[derive(Debug)]
pub(super) enum GroupValueRule {
    ByType,
    Within(i64, i64),
    OneOf(&'static [&'static str]),
    OffsetReset,
    DeadLetterTopic,
    /// A list of `partition:offset`.
    PartitionOffsets,
}

/// Of consumer and streams groups, ordered by name.
pub(super) const GROUP_KEYS: &[GroupKey] = &[
    GroupKey {
        name: "consumer.assignment.interval.ms",
        kind: ConfigType::Int,
        setting: Some("group.consumer.assignment.interval.ms"),
        default: "1000",
        min: Some(("group.consumer.min.assignment.interval.ms", 0)),
        max: Some(("group.consumer.max.assignment.interval.ms", 15_000)),
        rule: GroupValueRule::ByType,
        is_internal: false,
        documentation: "The minimum time between two assignment calculations for a consumer group.",
    },
    GroupKey {
        name: "consumer.heartbeat.interval.ms",
        kind: ConfigType::Int,
        setting: Some("group.consumer.heartbeat.interval.ms"),
        default: "5000",
        min: Some(("group.consumer.min.heartbeat.interval.ms", 5_000)),
        max: Some(("group.consumer.max.heartbeat.interval.ms", 15_000)),
        rule: GroupValueRule::ByType,
        is_internal: false,
        documentation: "How often a member of a consumer group sends a heartbeat.",
    },
    GroupKey {
        name: "consumer.session.timeout.ms",
        kind: ConfigType::Int,
        setting: Some("group.consumer.session.timeout.ms"),
        default: "45000",
        min: Some(("group.consumer.min.session.timeout.ms", 45_000)),
        max: Some(("group.consumer.max.session.timeout.ms", 60_000)),
        rule: GroupValueRule::ByType,
        is_internal: false,
        documentation: "How long a member of a consumer group can go without a heartbeat before it is removed.",
    },
    GroupKey {
        name: "streams.acceptable.recovery.lag",
        kind: ConfigType::Long,
        setting: Some("group.streams.acceptable.recovery.lag"),
        default: "10000",
        min: None,
        max: None,
        rule: GroupValueRule::ByType,
        is_internal: true,
        documentation: "The maximum number of records by which a task's state store can lag behind its \
            changelog and still be considered caught up.",
    },
    GroupKey {
        name: "streams.assignment.interval.ms",
        kind: ConfigType::Int,
        setting: Some("group.streams.assignment.interval.ms"),
        default: "1000",
        min: Some(("group.streams.min.assignment.interval.ms", 0)),
        max: Some(("group.streams.max.assignment.interval.ms", 15_000)),
        rule: GroupValueRule::ByType,
        is_internal: false,
        documentation: "The minimum time between two assignment calculations for a streams group.",
    },
    GroupKey {
        name: "streams.assignor.name",
        kind: ConfigType::String,
        setting: Some("group.streams.assignors"),
        default: "sticky",
        min: None,
        max: None,
        rule: GroupValueRule::OneOf(&["sticky"]),
        is_internal: false,
        documentation: "The task assignor of a streams group. Only sticky is supported.",
    },
    GroupKey {
        name: "streams.heartbeat.interval.ms",
        kind: ConfigType::Int,
        setting: Some("group.streams.heartbeat.interval.ms"),
        default: "5000",
        min: Some(("group.streams.min.heartbeat.interval.ms", 5_000)),
        max: Some(("group.streams.max.heartbeat.interval.ms", 15_000)),
        rule: GroupValueRule::ByType,
        is_internal: false,
        documentation: "How often a member of a streams group sends a heartbeat.",
    },
    GroupKey {
        name: "streams.initial.rebalance.delay.ms",
        kind: ConfigType::Int,
        setting: Some("group.streams.initial.rebalance.delay.ms"),
        default: "3000",
        min: None,
        max: None,
        rule: GroupValueRule::ByType,
        is_internal: false,
        documentation: "How long an empty streams group waits for more members to join before it assigns tasks.",
    },
    GroupKey {
        name: "streams.num.standby.replicas",
        kind: ConfigType::Int,
        setting: Some("group.streams.num.standby.replicas"),
        default: "0",
        min: None,
        max: Some(("group.streams.max.standby.replicas", 2)),
        rule: GroupValueRule::ByType,
        is_internal: false,
        documentation: "The number of standby replicas of each task. A standby replica is a copy of the task's state \
            in another process.",
    },
    GroupKey {
        name: "streams.rack.aware.assignment.tags",
        kind: ConfigType::List,
        setting: Some("group.streams.rack.aware.assignment.tags"),
        default: "",
        min: None,
        max: None,
        rule: GroupValueRule::ByType,
        is_internal: false,
        documentation: "The client tags that every member of a streams group is expected to have. As in Kafka, a \
            missing tag is reported, but tags do not affect the assignment.",
    },
    GroupKey {
        name: "streams.session.timeout.ms",
        kind: ConfigType::Int,
        setting: Some("group.streams.session.timeout.ms"),
        default: "45000",
        min: Some(("group.streams.min.session.timeout.ms", 45_000)),
        max: Some(("group.streams.max.session.timeout.ms", 60_000)),
        rule: GroupValueRule::ByType,
        is_internal: false,
        documentation: "How long a member of a streams group can go without a heartbeat before it is removed.",
    },
    GroupKey {
        name: "streams.task.offset.interval.ms",
        kind: ConfigType::Int,
        setting: Some("group.streams.task.offset.interval.ms"),
        default: "60000",
        min: Some(("group.streams.min.task.offset.interval.ms", 15_000)),
        max: None,
        rule: GroupValueRule::ByType,
        is_internal: true,
        documentation: "How often members of a streams group report the changelog offsets of their tasks.",
    },
];
