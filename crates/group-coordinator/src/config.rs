//! The settings of the group coordinator, with Kafka's names and defaults.

use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupConfig {
    /// `group.min.session.timeout.ms`
    pub min_session_timeout_ms: i32,
    /// `group.max.session.timeout.ms`
    pub max_session_timeout_ms: i32,
    /// `group.initial.rebalance.delay.ms`
    pub initial_rebalance_delay_ms: i32,
    /// `group.max.size`
    pub max_size: usize,
    /// `offset.metadata.max.bytes`, counted in UTF-16 code units as Kafka does.
    pub offset_metadata_max_bytes: usize,
    /// `offsets.retention.minutes`, in milliseconds.
    pub offsets_retention_ms: i64,
    /// `offsets.retention.check.interval.ms`
    pub offsets_retention_check_interval_ms: i64,
    /// Whether `group.coordinator.rebalance.protocols` has these two. The broker checks that.
    pub serves_consumer_groups: bool,
    pub serves_streams_groups: bool,
    /// `group.consumer.max.size`
    pub consumer_max_size: usize,
    /// `group.consumer.assignors`: never empty; the first one is the default.
    pub consumer_assignors: Vec<PartitionAssignor>,
    /// `group.consumer.migration.policy`
    pub migration_policy: MigrationPolicy,
    /// `group.consumer.regex.refresh.interval.ms`
    pub regex_refresh_interval_ms: i64,
    /// `group.share.max.size`
    pub share_max_size: usize,
    /// `group.streams.max.size`
    pub streams_max_size: usize,
}

/// The settings that a group can have for itself, and that can change while the broker runs: the
/// values that are in effect for one group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupSettings {
    /// `consumer.*`
    pub consumer: GroupTiming,
    /// `share.*`
    pub share: GroupTiming,
    /// `streams.*`
    pub streams: GroupTiming,
    /// `streams.initial.rebalance.delay.ms`
    pub initial_rebalance_delay_ms: i32,
    /// `streams.num.standby.replicas`
    pub standby_replicas: usize,
    /// `streams.rack.aware.assignment.tags`
    pub rack_aware_tags: Arc<[String]>,
    /// `streams.task.offset.interval.ms`
    pub task_offset_interval_ms: i32,
    /// `streams.acceptable.recovery.lag`
    pub acceptable_recovery_lag: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupTiming {
    /// `session.timeout.ms`
    pub session_timeout_ms: i32,
    /// `heartbeat.interval.ms`
    pub heartbeat_interval_ms: i32,
    /// `assignment.interval.ms`: the least time between two target assignments.
    pub assignment_interval_ms: i32,
}

/// The assignors of consumer groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PartitionAssignor {
    Uniform,
    Range,
}

/// In which directions a group with members may change between the classic and the consumer
/// protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MigrationPolicy {
    Disabled,
    Upgrade,
    Downgrade,
    Bidirectional,
}

impl PartitionAssignor {
    /// The name by which members ask for it.
    pub fn name(self) -> &'static str {
        match self {
            PartitionAssignor::Uniform => "uniform",
            PartitionAssignor::Range => "range",
        }
    }
}

impl MigrationPolicy {
    pub fn allows_upgrade(self) -> bool {
        matches!(self, Self::Upgrade | Self::Bidirectional)
    }

    pub fn allows_downgrade(self) -> bool {
        matches!(self, Self::Downgrade | Self::Bidirectional)
    }
}

impl Default for GroupConfig {
    fn default() -> Self {
        Self {
            min_session_timeout_ms: 6_000,
            max_session_timeout_ms: 1_800_000,
            initial_rebalance_delay_ms: 3_000,
            max_size: i32::MAX as usize,
            offset_metadata_max_bytes: 4_096,
            offsets_retention_ms: 10_080 * 60_000,
            offsets_retention_check_interval_ms: 600_000,
            serves_consumer_groups: true,
            serves_streams_groups: true,
            consumer_max_size: i32::MAX as usize,
            consumer_assignors: vec![PartitionAssignor::Uniform, PartitionAssignor::Range],
            migration_policy: MigrationPolicy::Bidirectional,
            regex_refresh_interval_ms: 600_000,
            share_max_size: 200,
            streams_max_size: i32::MAX as usize,
        }
    }
}

impl Default for GroupSettings {
    fn default() -> Self {
        let timing = GroupTiming {
            session_timeout_ms: 45_000,
            heartbeat_interval_ms: 5_000,
            assignment_interval_ms: 1_000,
        };
        Self {
            consumer: timing,
            share: timing,
            streams: timing,
            initial_rebalance_delay_ms: 3_000,
            standby_replicas: 0,
            rack_aware_tags: Arc::default(),
            task_offset_interval_ms: 60_000,
            acceptable_recovery_lag: 10_000,
        }
    }
}
