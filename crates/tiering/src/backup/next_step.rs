//! What a leader uploads next for a backup that its log continues. Pure.

use ottla_protocol::Offset;
use ottla_storage::SegmentSnapshot;

use super::manifest::BackupManifest;

/// An increment replaces so many small objects at the end of a backup.
const MERGED_OBJECTS: usize = if cfg!(ottla_sim) { 4 } else { 32 };
const SMALL_OBJECT_BYTES: u64 = if cfg!(ottla_sim) { 2 << 10 } else { 8 << 20 };
/// If compaction keeps small objects from being merged, a full copy replaces them.
const SMALL_OBJECTS_MAX: usize = 1_000;
/// After this time at the latest, a full copy drops the values that compaction has removed.
const FULL_COPY_AGE_MS_MAX: i64 = 7 * 24 * 3_600_000;

/// The log of the leader at one moment.
#[derive(Debug, Clone)]
pub(super) struct LogFacts {
    /// The part of a tiered log that is in the store already.
    pub(super) tiered: Option<SegmentSnapshot>,
    /// The log start offset, or the end of that part.
    pub(super) start: Offset,
    /// Below it, all records are committed and all transactions have ended.
    pub(super) stable_end: Offset,
    pub(super) size_bytes: u64,
    pub(super) compacted_to: Offset,
    pub(super) time_ms: i64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BackupStep {
    Nothing,
    /// It can be empty, if only the start has changed. It is tried first from `merged_from`, which replaces objects.
    Increment {
        merged_from: Option<Offset>,
    },
    FullCopy,
}

/// `compaction_lag_ms` is the topic's `max.compaction.lag.ms`.
pub(super) fn next_step(
    backup: &BackupManifest,
    log: &LogFacts,
    compaction_lag_ms: i64,
) -> BackupStep {
    let has_same_segments = match (&backup.tiered, &log.tiered) {
        (Some(old), Some(new)) => {
            old.log_start_offset == new.log_start_offset
                && old.remote.segments == new.remote.segments
        }
        (old, new) => old.is_none() && new.is_none(),
    };
    let is_unchanged =
        has_same_segments && (backup.start, backup.end) == (log.start, log.stable_end);
    let live = &backup.objects[backup
        .objects
        .partition_point(|it| it.next_offset <= log.start)..];
    let small = live.iter().filter(|it| it.size_bytes < SMALL_OBJECT_BYTES);
    let has_erased_values = log.compacted_to != backup.compacted_to
        && log.time_ms.saturating_sub(backup.full_copy_ms)
            >= compaction_lag_ms.min(FULL_COPY_AGE_MS_MAX);
    if (backup.end <= log.start && !is_unchanged)
        || log.start < backup.start
        || live.iter().map(|it| it.size_bytes).sum::<u64>() > log.size_bytes.saturating_mul(2)
        || has_erased_values
        || small.count() > SMALL_OBJECTS_MAX
    {
        return BackupStep::FullCopy;
    } else if is_unchanged {
        return BackupStep::Nothing;
    }
    let merged = live.last_chunk::<MERGED_OBJECTS>().filter(|objects| {
        backup.end < log.stable_end
            && objects[0].object.base_offset >= log.start
            && objects.iter().all(|it| it.size_bytes < SMALL_OBJECT_BYTES)
    });
    BackupStep::Increment {
        merged_from: merged.map(|objects| objects[0].object.base_offset),
    }
}

#[cfg(test)]
mod tests {
    use super::BackupStep::{FullCopy, Increment, Nothing};
    use super::*;
    use crate::backup::manifest::tests::{manifest, tiered};

    const PLAIN: BackupStep = Increment { merged_from: None };

    fn log(start: i64, stable_end: i64, size_bytes: u64) -> LogFacts {
        LogFacts {
            tiered: None,
            start: Offset(start),
            stable_end: Offset(stable_end),
            size_bytes,
            compacted_to: Offset::ZERO,
            time_ms: 1_000,
        }
    }

    #[test]
    fn only_a_change_is_uploaded() {
        for (what, log, expected) in [
            ("idle", log(0, 20, 200), Nothing),
            ("more records", log(0, 21, 200), PLAIN),
            ("deleted records", log(5, 20, 200), PLAIN),
            (
                "retention has passed the backup",
                log(20, 25, 200),
                FullCopy,
            ),
            ("compacted to half", log(0, 20, 100), Nothing),
            ("compacted to less", log(0, 20, 99), FullCopy),
            ("expired objects do not count", log(10, 20, 99), PLAIN),
        ] {
            assert_eq!(
                next_step(&manifest(&[100, 100]), &log, i64::MAX),
                expected,
                "{what}"
            );
        }
        assert_eq!(next_step(&manifest(&[]), &log(0, 0, 0), i64::MAX), Nothing);
    }

    #[test]
    fn the_backup_of_a_tiered_log_has_what_follows_its_segments() {
        let mut backup = manifest(&[100; 3]);
        backup.follow(&tiered(0, 10));
        for (what, segments, start, expected) in [
            ("idle", Some(tiered(0, 10)), 10, Nothing),
            ("trimmed", Some(tiered(5, 10)), 10, PLAIN),
            ("a further segment", Some(tiered(0, 20)), 20, PLAIN),
            ("no longer tiered", None, 0, FullCopy),
        ] {
            let log = LogFacts {
                tiered: segments,
                ..log(start, 30, 300)
            };
            assert_eq!(next_step(&backup, &log, i64::MAX), expected, "{what}");
        }
    }

    #[test]
    fn an_erased_value_leaves_the_store_after_the_compaction_lag_or_a_week() {
        let step = |compacted_to, time_ms, lag_ms| {
            let log = LogFacts {
                compacted_to: Offset(compacted_to),
                time_ms,
                ..log(0, 10, 100)
            };
            next_step(&manifest(&[100]), &log, lag_ms)
        };
        assert_eq!(
            [step(5, 999, 1_000), step(5, 1_000, 1_000)],
            [Nothing, FullCopy]
        );
        assert_eq!(step(5, FULL_COPY_AGE_MS_MAX, i64::MAX), FullCopy);
        assert_eq!(step(0, FULL_COPY_AGE_MS_MAX, 1), Nothing);
    }

    #[test]
    fn small_objects_at_the_end_are_merged_with_the_next_increment() {
        let step = |sizes: &[u64], start| {
            next_step(&manifest(sizes), &log(start, 1_000_000, u64::MAX), i64::MAX)
        };
        let sizes = [&[SMALL_OBJECT_BYTES][..], &[1; MERGED_OBJECTS]].concat();
        assert_eq!(
            step(&sizes, 0),
            Increment {
                merged_from: Some(Offset(10))
            }
        );
        assert_eq!(
            [step(&sizes[..MERGED_OBJECTS], 0), step(&sizes, 11)],
            [PLAIN; 2]
        );
        assert_eq!(step(&[1; SMALL_OBJECTS_MAX + 1], 0), FullCopy);
    }
}
