//! The records of a partition that were deleted before a group had committed them. Pure.
//!
//! A consumer that finds its records gone skips to the log start, and soon commits a later offset. That can happen between two
//! measurements, and is then recognized by a step that is far larger than the one before. An application that deletes what it has
//! committed, as Kafka Streams does, must not look like that. A loss stays on show for a while, so that a scrape finds it.

use ottla_protocol::Offset;
use ottla_protocol::extensions::lag::expired_records;

use super::log_probes::ProbedLog;

const SHOWN_FOR_MS: i64 = 300_000;
/// A consumer commits every 5 seconds by default, so it may well have read a record that is younger than this. Retention deletes such
/// records if their timestamps are old.
const COMMIT_DELAY_MAX_MS: i64 = 10_000;

/// What a measurement remembers for the next one.
#[derive(Clone, Copy, Debug)]
pub(super) struct ExpiryWatch {
    committed: Offset,
    /// A high watermark that is at least [`COMMIT_DELAY_MAX_MS`] old, and the next one with its time.
    overdue: (Offset, Offset, i64),
    /// How far the group has advanced since the measurement before, if there was one.
    step: Option<i64>,
    pub(super) expired_records: i64,
    expired_ms: i64,
}

impl ExpiryWatch {
    pub(super) fn next(
        before: Option<&ExpiryWatch>,
        committed: Offset,
        log: &ProbedLog,
        now_ms: i64,
    ) -> ExpiryWatch {
        let overdue = match before.map(|it| it.overdue) {
            Some((_, next, ms)) if now_ms - ms >= COMMIT_DELAY_MAX_MS => {
                (next, log.high_watermark, now_ms)
            }
            Some(same) => same,
            None => (log.high_watermark, log.high_watermark, now_ms),
        };
        let deleted_end = log.start.min(overdue.0);
        let may_have_skipped = log.has_retention && committed > log.start;
        let skipped = before.filter(|_| may_have_skipped).and_then(|it| {
            let read_at_most = it.step.filter(|step| *step > 0)?.saturating_mul(2);
            let unread = Offset(it.committed.0.saturating_add(read_at_most));
            Some(expired_records(unread, deleted_end))
        });
        let shown = before.filter(|it| now_ms - it.expired_ms < SHOWN_FOR_MS);
        let (expired_records, expired_ms) =
            match expired_records(committed, deleted_end).max(skipped.unwrap_or(0)) {
                0 => shown.map_or((0, 0), |it| (it.expired_records, it.expired_ms)),
                records => (records, now_ms),
            };
        ExpiryWatch {
            committed,
            overdue,
            step: before.map(|it| committed.saturating_sub(it.committed)),
            expired_records,
            expired_ms,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each measurement has the committed offset, the log start and the high watermark. They are 100 seconds apart.
    fn expired(measurements: &[(i64, i64, i64)]) -> Vec<i64> {
        let mut watch = None;
        let next = |(at, (committed, start, end)): (i64, &(i64, i64, i64))| {
            let log = &ProbedLog {
                start: Offset(*start),
                high_watermark: Offset(*end),
                written_ms: None,
                has_retention: true,
            };
            let next = ExpiryWatch::next(watch.as_ref(), Offset(*committed), log, at * 100_000);
            watch.insert(next).expired_records
        };
        (0..).zip(measurements).map(next).collect()
    }

    #[test]
    fn a_loss_is_shown_for_a_while_after_the_group_has_gone_on() {
        let gone_on = (100, 100, 100);
        let measured = [
            (0, 0, 100),
            (0, 100, 100),
            gone_on,
            gone_on,
            gone_on,
            gone_on,
            gone_on,
        ];
        assert_eq!(expired(&measured), [0, 100, 100, 100, 0, 0, 0]);
    }

    #[test]
    fn a_skip_between_two_measurements_is_found() {
        assert_eq!(
            expired(&[(0, 0, 900), (10, 0, 950), (510, 500, 999)]),
            [0, 0, 470]
        );
    }

    #[test]
    fn a_group_that_keeps_up_or_catches_up_loses_nothing() {
        assert_eq!(expired(&[(0, 0, 0), (0, 0, 0), (500, 500, 500)]), [0; 3]);
        assert_eq!(
            expired(&[(0, 0, 900), (300, 0, 900), (600, 500, 900)]),
            [0; 3]
        );
        // The application deletes what it has committed.
        assert_eq!(
            expired(&[(0, 0, 900), (10, 0, 900), (900, 900, 900)]),
            [0; 3]
        );
        // Records with old timestamps are deleted between their delivery and the next commit.
        assert_eq!(
            expired(&[(0, 0, 20), (480, 500, 500), (980, 500, 999)]),
            [0; 3]
        );
        // Only a transaction marker was left.
        assert_eq!(expired(&[(9, 0, 10), (9, 0, 10), (9, 10, 10)]), [0; 3]);
    }
}
