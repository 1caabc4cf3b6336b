//! The settings of the group coordinator. Those that a group can have for itself are read by the metadata, as
//! defaults of group configurations.

use ottla_group_coordinator::config::{GroupConfig, MigrationPolicy, PartitionAssignor};

use super::error::InvalidValueReason;
use super::numbers::{int, size};
use super::report::ConfigReport;
use super::settings::MergedSettings;

const MINUTE_MS: i64 = 60_000;
/// Kafka also takes the classes of its assignors for their names.
const ASSIGNOR_PACKAGE: &str = "org.apache.kafka.coordinator.group.assignor.";

pub(super) fn groups(settings: &MergedSettings, report: &mut ConfigReport) -> GroupConfig {
    check_heartbeats(settings, report);
    let others = settings.items("group.streams.assignors");
    for name in others.iter().filter(|name| *name != "sticky") {
        report.warn(format!(
            "group.streams.assignors: {name} is ignored, because only sticky is supported"
        ));
    }
    let protocols = settings.items("group.coordinator.rebalance.protocols");
    let serves = |protocol| protocols.iter().any(|it| it == protocol);
    GroupConfig {
        min_session_timeout_ms: int(settings.number("group.min.session.timeout.ms")),
        max_session_timeout_ms: int(settings.number("group.max.session.timeout.ms")),
        initial_rebalance_delay_ms: int(settings.number("group.initial.rebalance.delay.ms")),
        max_size: size(settings.number("group.max.size")),
        offset_metadata_max_bytes: size(settings.number("offset.metadata.max.bytes").max(0)),
        offsets_retention_ms: settings.number("offsets.retention.minutes") * MINUTE_MS,
        offsets_retention_check_interval_ms: settings.number("offsets.retention.check.interval.ms"),
        serves_consumer_groups: serves("consumer"),
        serves_streams_groups: serves("streams"),
        consumer_max_size: size(settings.number("group.consumer.max.size")),
        consumer_assignors: assignors(settings, report),
        migration_policy: match settings.text("group.consumer.migration.policy").as_deref() {
            Some("disabled") => MigrationPolicy::Disabled,
            Some("upgrade") => MigrationPolicy::Upgrade,
            Some("downgrade") => MigrationPolicy::Downgrade,
            _ => MigrationPolicy::Bidirectional,
        },
        regex_refresh_interval_ms: settings.number("group.consumer.regex.refresh.interval.ms"),
        share_max_size: size(settings.number("group.share.max.size")),
        streams_max_size: size(settings.number("group.streams.max.size")),
    }
}

/// With a session that is no longer than the time between two heartbeats, no member could stay.
fn check_heartbeats(settings: &MergedSettings, report: &mut ConfigReport) {
    for group_type in ["consumer", "share", "streams"] {
        let session = format!("group.{group_type}.session.timeout.ms");
        let heartbeat_ms = settings.number(&format!("group.{group_type}.heartbeat.interval.ms"));
        if settings.number(&session) <= heartbeat_ms {
            let reason = InvalidValueReason::BelowHeartbeat {
                group_type,
                heartbeat_ms,
            };
            settings.reject(&session, reason, report);
        }
    }
}

/// Java classes cannot be loaded; a file that names one still starts the broker.
fn assignors(settings: &MergedSettings, report: &mut ConfigReport) -> Vec<PartitionAssignor> {
    let mut assignors = Vec::new();
    for name in settings.items("group.consumer.assignors") {
        match name.strip_prefix(ASSIGNOR_PACKAGE).unwrap_or(&name) {
            "uniform" | "UniformAssignor" => assignors.push(PartitionAssignor::Uniform),
            "range" | "RangeAssignor" => assignors.push(PartitionAssignor::Range),
            _ => report.warn(format!(
                "group.consumer.assignors: {name} is ignored, because only uniform and range are supported"
            )),
        }
    }
    if assignors.is_empty() {
        GroupConfig::default().consumer_assignors
    } else {
        assignors
    }
}
