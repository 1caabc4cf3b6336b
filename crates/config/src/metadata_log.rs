//! The settings for snapshots of the metadata, and for the retention of its log.

use ottla_metadata::snapshot::SnapshotSettings;

use super::settings::MergedSettings;

pub(super) fn snapshots(settings: &MergedSettings) -> SnapshotSettings {
    // As in Kafka, any negative number means that there is no limit.
    let limit = |name| u64::try_from(settings.number(name)).ok();
    SnapshotSettings {
        bytes_between_max: settings
            .number("metadata.log.max.record.bytes.between.snapshots")
            .unsigned_abs(),
        interval_ms: limit("metadata.log.max.snapshot.interval.ms").filter(|it| *it > 0),
        retention_ms: limit("metadata.max.retention.ms"),
        retention_bytes: limit("metadata.max.retention.bytes"),
    }
}
