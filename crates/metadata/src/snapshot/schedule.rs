//! When a snapshot is taken, and when the log before it is deleted. The settings mean what they do in Kafka.

use ottla_protocol::Offset;

use crate::record::SnapshotSummary;

/// A start replays the records after the newest snapshot, so a snapshot is taken as soon as they have this size, even
/// if the settings allow more. A larger snapshot waits for its own size, so snapshots never dominate the writes.
const REPLAYED_BYTES: u64 = 1 << 20;

/// The settings of the metadata log. `None` means that there is no such limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SnapshotSettings {
    /// `metadata.log.max.record.bytes.between.snapshots`.
    pub bytes_between_max: u64,
    /// `metadata.log.max.snapshot.interval.ms`.
    pub interval_ms: Option<u64>,
    /// `metadata.max.retention.ms`.
    pub retention_ms: Option<u64>,
    /// `metadata.max.retention.bytes`.
    pub retention_bytes: Option<u64>,
}

/// The log from the begin of its newest complete snapshot on, or the whole log if it has none.
#[derive(Clone, Copy, Debug)]
pub struct LogGrowth {
    pub snapshot: Option<SnapshotSummary>,
    pub end_offset: Offset,
    /// With the snapshot.
    pub size_bytes: u64,
    /// When the first segment of the whole log was created.
    pub log_created_ms: i64,
}

/// A snapshot that the log could begin with.
#[derive(Clone, Copy, Debug)]
pub struct RetainedSnapshot {
    pub begin_offset: Offset,
    pub time_ms: i64,
    /// The size that the log would have then.
    pub log_bytes: u64,
}

impl SnapshotSettings {
    pub fn is_snapshot_due(&self, log: &LogGrowth, now_ms: i64) -> bool {
        let (unchanged_end, time_ms, snapshot_bytes) = match log.snapshot {
            Some(it) => (
                it.begin_offset.0.saturating_add(i64::from(it.parts) + 2),
                it.time_ms,
                it.size_bytes,
            ),
            None => (0, log.log_created_ms, 0),
        };
        let bytes_max = REPLAYED_BYTES
            .max(snapshot_bytes)
            .min(self.bytes_between_max);
        let is_large = log.size_bytes.saturating_sub(snapshot_bytes) >= bytes_max;
        // A time in the future, from a clock that was wrong, must not postpone the next snapshot.
        let is_old = self
            .interval_ms
            .is_some_and(|limit| now_ms.abs_diff(time_ms) >= limit);
        log.end_offset.0 > unchanged_end && (is_large || is_old)
    }

    /// The snapshot before which the log is to be deleted. `snapshots` are those after the log start, oldest first.
    pub fn new_log_start(
        &self,
        snapshots: &[RetainedSnapshot],
        log_bytes: u64,
        now_ms: i64,
    ) -> Option<Offset> {
        let expired = self.retention_ms.and_then(|limit| {
            let kept_from_ms = now_ms.saturating_sub_unsigned(limit);
            snapshots.iter().rfind(|it| it.time_ms <= kept_from_ms)
        });
        let exceeded = self.retention_bytes.filter(|limit| log_bytes > *limit);
        let fitting = exceeded.and_then(|limit| {
            let first = snapshots.iter().find(|it| it.log_bytes <= limit);
            first.or(snapshots.last())
        });
        let both = expired.into_iter().chain(fitting);
        both.map(|it| it.begin_offset).max()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;
    const SETTINGS: SnapshotSettings = SnapshotSettings {
        bytes_between_max: 20 * MIB,
        interval_ms: Some(1_000),
        retention_ms: None,
        retention_bytes: None,
    };

    /// A snapshot at time 5,000 whose records end at offset 105.
    fn after_snapshot(snapshot_bytes: u64, records: i64, record_bytes: u64) -> LogGrowth {
        LogGrowth {
            snapshot: Some(SnapshotSummary {
                begin_offset: Offset(100),
                time_ms: 5_000,
                parts: 3,
                size_bytes: snapshot_bytes,
            }),
            end_offset: Offset(105 + records),
            size_bytes: snapshot_bytes + record_bytes,
            log_created_ms: 0,
        }
    }

    #[test]
    fn a_snapshot_is_due_when_the_records_after_the_last_one_are_large() {
        for (snapshot_bytes, record_bytes, is_due) in [
            (100, MIB - 1, false),
            (100, MIB, true),
            (5 * MIB, 5 * MIB - 1, false),
            (5 * MIB, 5 * MIB, true),
            (50 * MIB, 20 * MIB - 1, false),
            (50 * MIB, 20 * MIB, true),
        ] {
            let log = after_snapshot(snapshot_bytes, 1, record_bytes);
            assert_eq!(SETTINGS.is_snapshot_due(&log, 5_000), is_due, "{log:?}");
        }
    }

    #[test]
    fn a_snapshot_is_due_after_the_interval_only_if_something_has_changed() {
        let (changed, unchanged) = (after_snapshot(100, 1, 9), after_snapshot(100, 0, 2 * MIB));
        for (now_ms, is_due) in [(5_999, false), (6_000, true), (4_000, true)] {
            assert_eq!(SETTINGS.is_snapshot_due(&changed, now_ms), is_due);
            assert!(!SETTINGS.is_snapshot_due(&unchanged, now_ms));
        }
        let only_by_size = SnapshotSettings {
            interval_ms: None,
            ..SETTINGS
        };
        assert!(!only_by_size.is_snapshot_due(&changed, i64::MAX));
        let first = LogGrowth {
            snapshot: None,
            ..changed
        };
        assert!(!SETTINGS.is_snapshot_due(&first, 999));
        assert!(SETTINGS.is_snapshot_due(&first, 1_000));
    }

    #[test]
    fn the_log_is_deleted_up_to_the_snapshot_that_either_limit_requires() {
        let snapshots = [(10, 1_000, 90), (20, 2_000, 60), (30, 3_000, 30)];
        let snapshots = snapshots.map(|(offset, time_ms, log_bytes)| RetainedSnapshot {
            begin_offset: Offset(offset),
            time_ms,
            log_bytes,
        });
        for (retention_ms, retention_bytes, expected) in [
            (None, None, None),
            (Some(3_001), Some(100), None),
            (Some(3_000), None, Some(10)),
            (Some(1_500), None, Some(20)),
            (Some(0), None, Some(30)),
            (None, Some(99), Some(10)),
            (None, Some(60), Some(20)),
            (None, Some(0), Some(30)),
            (Some(3_000), Some(60), Some(20)),
            (Some(1_500), Some(99), Some(20)),
        ] {
            let settings = SnapshotSettings {
                retention_ms,
                retention_bytes,
                ..SETTINGS
            };
            let start = settings.new_log_start(&snapshots, 100, 4_000);
            assert_eq!(start, expected.map(Offset), "{settings:?}");
            assert_eq!(settings.new_log_start(&[], 100, 4_000), None);
        }
    }
}
