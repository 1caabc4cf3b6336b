//! The keys of the configurations of share groups: Kafka 4.4's with its defaults, and our own.

use super::ConfigType;
use super::group_table::{GroupKey, GroupValueRule};

const DAY_MS: i64 = 86_400_000;

/// Ordered by name. Ours are described only where they are set, so that Kafka's tools show what they do on Kafka.
pub(super) const SHARE_KEYS: &[GroupKey] = &[
    GroupKey {
        name: "errors.deadletterqueue.copy.record.enable",
        kind: ConfigType::Boolean,
        setting: None,
        default: "false",
        min: None,
        max: None,
        rule: GroupValueRule::ByType,
        is_internal: false,
        documentation: "Whether a record in the dead-letter topic includes the key, value and headers of the \
            original record. If this is false, it only identifies the original record's topic, partition and \
            offset.",
    },
    GroupKey {
        name: "errors.deadletterqueue.topic.name",
        kind: ConfigType::String,
        setting: None,
        default: "",
        min: None,
        max: None,
        rule: GroupValueRule::DeadLetterTopic,
        is_internal: false,
        documentation: "The dead-letter topic for records that are rejected or reach the delivery limit. If it is not \
            set, those records are skipped.",
    },
    GroupKey {
        name: "ottla.share.backoff.max.ms",
        kind: ConfigType::Long,
        setting: None,
        default: "300000",
        min: None,
        max: None,
        rule: GroupValueRule::Within(0, 7 * DAY_MS),
        is_internal: true,
        documentation: "The maximum backoff before a share group delivers a failed record again. You can set \
            it to at most 7 days.",
    },
    GroupKey {
        name: "ottla.share.backoff.ms",
        kind: ConfigType::Long,
        setting: None,
        default: "0",
        min: None,
        max: None,
        rule: GroupValueRule::Within(0, 7 * DAY_MS),
        is_internal: true,
        documentation: "The delay before the second delivery of a record. The delay doubles with each further \
            delivery and varies randomly by up to 20%. You can set it to at most 7 days. The value 0 disables \
            the delay.",
    },
    GroupKey {
        name: "ottla.share.breaker.open.ms",
        kind: ConfigType::Long,
        setting: None,
        default: "30000",
        min: None,
        max: None,
        rule: GroupValueRule::Within(100, DAY_MS),
        is_internal: true,
        documentation: "How often a partition delivers one trial record while its circuit breaker is open, \
            that is, while normal delivery is paused after too many failures. It can be from 100 ms to 1 day.",
    },
    GroupKey {
        name: "ottla.share.breaker.percent",
        kind: ConfigType::Int,
        setting: None,
        default: "0",
        min: None,
        max: None,
        rule: GroupValueRule::Within(0, 100),
        is_internal: true,
        documentation: "The failure rate at which a partition's circuit breaker opens and pauses normal \
            delivery, as a percentage of the partition's last 50 deliveries. The value 0 disables the circuit \
            breaker.",
    },
    GroupKey {
        name: "ottla.share.order",
        kind: ConfigType::String,
        setting: None,
        default: "none",
        min: None,
        max: None,
        rule: GroupValueRule::OneOf(&["none", "key"]),
        is_internal: true,
        documentation: "The order in which a share group delivers records: none or key. With key, a record is \
            delivered only after all earlier records with the same key in its partition have been accepted, \
            skipped or dead-lettered.",
    },
    GroupKey {
        name: "ottla.share.waiting.max",
        kind: ConfigType::Int,
        setting: None,
        default: "10000",
        min: None,
        max: None,
        rule: GroupValueRule::Within(100, 30_000),
        is_internal: true,
        documentation: "The maximum number of waiting records in a partition, from 100 to 30000. At this \
            limit, no new records are delivered. A record can be waiting for redelivery, for an earlier record \
            with the same key, or for a write to the dead-letter topic.",
    },
    GroupKey {
        name: "share.assignment.interval.ms",
        kind: ConfigType::Int,
        setting: Some("group.share.assignment.interval.ms"),
        default: "1000",
        min: Some(("group.share.min.assignment.interval.ms", 0)),
        max: Some(("group.share.max.assignment.interval.ms", 15_000)),
        rule: GroupValueRule::ByType,
        is_internal: false,
        documentation: "The minimum time between two assignment calculations for a share group.",
    },
    GroupKey {
        name: "share.auto.offset.reset",
        kind: ConfigType::String,
        setting: None,
        default: "latest",
        min: None,
        max: None,
        rule: GroupValueRule::OffsetReset,
        is_internal: false,
        documentation: "Where a share group starts reading a topic: latest, earliest, or a time in the past such as \
            by_duration:PT1H for one hour ago.",
    },
    GroupKey {
        name: "share.delivery.count.limit",
        kind: ConfigType::Int,
        setting: Some("group.share.delivery.count.limit"),
        default: "5",
        min: Some(("group.share.min.delivery.count.limit", 2)),
        max: Some(("group.share.max.delivery.count.limit", 10)),
        rule: GroupValueRule::ByType,
        is_internal: false,
        documentation: "The maximum number of delivery attempts for a record in a share group. After that, the record \
            goes to the dead-letter topic, or is skipped if the group has none.",
    },
    GroupKey {
        name: "share.heartbeat.interval.ms",
        kind: ConfigType::Int,
        setting: Some("group.share.heartbeat.interval.ms"),
        default: "5000",
        min: Some(("group.share.min.heartbeat.interval.ms", 5_000)),
        max: Some(("group.share.max.heartbeat.interval.ms", 15_000)),
        rule: GroupValueRule::ByType,
        is_internal: false,
        documentation: "How often a member of a share group sends a heartbeat.",
    },
    GroupKey {
        name: "share.isolation.level",
        kind: ConfigType::String,
        setting: None,
        default: "read_uncommitted",
        min: None,
        max: None,
        rule: GroupValueRule::OneOf(&["read_committed", "read_uncommitted"]),
        is_internal: false,
        documentation: "Which transactional records are delivered. With read_committed, records are delivered only \
            after their transaction commits. With read_uncommitted, all records are delivered.",
    },
    GroupKey {
        name: "share.partition.max.record.locks",
        kind: ConfigType::Int,
        setting: Some("group.share.partition.max.record.locks"),
        default: "2000",
        min: Some(("group.share.min.partition.max.record.locks", 100)),
        max: Some(("group.share.max.partition.max.record.locks", 4_000)),
        rule: GroupValueRule::ByType,
        is_internal: false,
        documentation: "The maximum number of records in one partition that the members of a share group can have \
            locked at the same time.",
    },
    GroupKey {
        name: "share.record.lock.duration.ms",
        kind: ConfigType::Int,
        setting: Some("group.share.record.lock.duration.ms"),
        default: "30000",
        min: Some(("group.share.min.record.lock.duration.ms", 15_000)),
        max: Some(("group.share.max.record.lock.duration.ms", 60_000)),
        rule: GroupValueRule::ByType,
        is_internal: false,
        documentation: "How long a member of a share group can hold the lock on a record before the record is \
            delivered again.",
    },
    GroupKey {
        name: "share.renew.acknowledge.enable",
        kind: ConfigType::Boolean,
        setting: None,
        default: "true",
        min: None,
        max: None,
        rule: GroupValueRule::ByType,
        is_internal: false,
        documentation: "Whether members of a share group can renew their record locks.",
    },
    GroupKey {
        name: "share.session.timeout.ms",
        kind: ConfigType::Int,
        setting: Some("group.share.session.timeout.ms"),
        default: "45000",
        min: Some(("group.share.min.session.timeout.ms", 45_000)),
        max: Some(("group.share.max.session.timeout.ms", 60_000)),
        rule: GroupValueRule::ByType,
        is_internal: false,
        documentation: "How long a member of a share group can go without a heartbeat before it is removed.",
    },
];
